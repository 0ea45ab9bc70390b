//! The life of a service: random events hit a server, its subscribers and a bucket, and a model says what must hold after each.
//!
//! ```text
//! event -> actions -> night -> invariants
//!             |         '-> world: the real program
//!             '-> model -> application
//! ```
//!
//! A new event needs a line in `event`, and its arm in `actions`.

mod actions;
mod application;
mod download;
mod event;
mod invariants;
mod live_copies;
mod machines;
mod migration;
mod minutes;
mod model;
mod night;
mod rounds;
mod servers;
mod world;

use std::{
    env,
    ops::Range,
    panic,
    sync::{LazyLock, Mutex},
    thread,
};

use souverain_tests::{
    program::{Random, note},
    s3::S3,
};

use self::{event::Event, model::Model, world::World};

/// Number of short lives. Together, they have each event once.
const SHORT_LIVES: usize = 3;
const LONG_SEEDS: Range<u64> = 0..100;
const LONG_EVENTS: usize = 100;

static BUCKETS: LazyLock<S3> = LazyLock::new(S3::start_public);

struct Life {
    world: World,
    model: Model,
    random: Random,
}

#[test]
fn invariants_hold_after_each_kind_of_event() {
    let all = Event::shuffled(&mut Random::seeded("events", 0));
    let lives = all.chunks(all.len().div_ceil(SHORT_LIVES));
    live_all((0..).zip(lives.map(<[Event]>::to_vec)).collect());
}

/// `LIFE_SEEDS=7..8` and `LIFE_EVENTS=Arrival,Merger` replay a failure. `LIFE_PROGRAM` names another build.
#[test]
#[ignore = "takes hours"]
fn invariants_hold_in_long_lives() {
    let seeds = env::var("LIFE_SEEDS").map_or(LONG_SEEDS, |text| {
        let (first, end) = text.split_once("..").expect("LIFE_SEEDS is a range");
        first.parse().expect("a number")..end.parse().expect("a number")
    });
    let events = |seed| match env::var("LIFE_EVENTS") {
        Ok(names) => names.split(',').map(Event::named).collect(),
        Err(_) => Event::drawn(&mut Random::seeded("events", seed), LONG_EVENTS),
    };
    live_all(seeds.map(|seed| (seed, events(seed))).collect());
}

/// Runs several lives at once, because each often waits for its server.
fn live_all(lives: Vec<(u64, Vec<Event>)>) {
    assert!(!lives.is_empty());
    let waiting = Mutex::new(lives.into_iter());
    let next = || waiting.lock().expect("not poisoned").next();
    let failures = Mutex::new(Vec::new());
    let work = || {
        while let Some((seed, events)) = next() {
            if let Err(replay) = live(seed, &events) {
                note(&replay);
                failures.lock().expect("not poisoned").push(replay);
            }
        }
    };
    thread::scope(|scope| {
        for _ in 0..3 * thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    let failures = failures.into_inner().expect("not poisoned");
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// After a failure, returns the command that replays it.
fn live(seed: u64, events: &[Event]) -> Result<(), String> {
    let mut past = Vec::new();
    let outcome = panic::catch_unwind(panic::AssertUnwindSafe(|| {
        let Some(world) = World::new(&BUCKETS) else {
            return;
        };
        let mut life = Life {
            world,
            model: Model::default(),
            random: Random::seeded("life", seed),
        };
        life.begin();
        for event in events {
            past.push(format!("{event:?}"));
            life.undergo(*event);
        }
        life.save_download();
        life.add_a_foreign_shard();
        life.lie(seed);
        life.end_with_a_second_history();
        note(format_args!("seed {seed} passed {} events", events.len()));
    }));
    outcome.map_err(|_| {
        let end = seed + 1;
        let events = past.join(",");
        format!("LIFE_SEEDS={seed}..{end} LIFE_EVENTS={events} tests/run long life::invariants")
    })
}
