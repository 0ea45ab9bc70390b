//! An operator, its subscribers, a mirror, a witness and an auditor run the rules of deliveries in one process.
//!
//! ```text
//! seed -> events -> world -> application -> server -> log -> mirror, nodes, auditor
//! ```
//!
//! Only the disks, the network and the clock are made up. Each message begins with the invariant of `docs/contributing.md`
//! that is broken. `SIMULATION_SEEDS=7..8` repeats a life.

mod application;
mod event;
mod log;
mod node;
mod server;
mod world;

use std::{
    env,
    ops::Range,
    sync::atomic::{AtomicBool, Ordering},
    thread,
};

use self::{event::Event, world::World};

const LIFE_EVENTS: usize = 100;

/// Broken invariant.
type Checked = Result<(), String>;

/// Slow, because it has 100,000 events.
#[test]
fn invariants_hold_after_each_event() {
    let lives = part::size(1000, 100_000);
    let seeds = env::var("SIMULATION_SEEDS").map_or(0..lives, |text| {
        let (first, end) = text.split_once("..").expect("FIRST..END");
        first.parse().expect("a number")..end.parse().expect("a number")
    });

    let threads = thread::available_parallelism().map_or(1, usize::from);
    let has_failed = &AtomicBool::new(false);
    let failure = thread::scope(|scope| {
        let spawn = |first| {
            let seeds = seeds.clone();
            scope.spawn(move || first_failure(seeds, first, threads, has_failed))
        };
        let all: Vec<_> = (0..threads).map(spawn).collect();
        all.into_iter().find_map(|one| one.join().expect("ends"))
    });
    assert!(failure.is_none(), "{}", failure.unwrap_or_default());
}

#[test]
fn late_delivery_is_judged_with_all_since_the_last_good_one() {
    use application::Change::{Cleanup, Growth, LostOrders, LostUploads};
    use event::{
        AtNode::Sync,
        Event::{GapAtMirror, Node, Round, ServerOutage},
    };

    let losses = [
        LostUploads(4),
        Growth(79),
        Growth(38),
        LostOrders(1),
        LostUploads(3),
    ];
    let mut events = Vec::from(losses.map(Round));
    events.push(GapAtMirror(0));
    events.extend([Growth(43), Growth(67), Cleanup, Growth(11)].map(Round));
    events.extend([GapAtMirror(3), Round(Cleanup), ServerOutage, GapAtMirror(3)]);
    events.extend([Node(0, Sync), GapAtMirror(0), Node(0, Sync)]);
    assert_eq!(live(68044, &events), Ok(()));
}

#[test]
fn shrinking_leaves_only_the_events_that_a_failure_needs() {
    let fails = |events: &[u32]| events.contains(&3) && events.contains(&40);
    assert_eq!(shrink((0..100).collect(), fails), [3, 40]);
}

fn first_failure(
    seeds: Range<u64>,
    first: usize,
    step: usize,
    has_failed: &AtomicBool,
) -> Option<String> {
    let own = seeds.skip(first).step_by(step);
    own.take_while(|_| !has_failed.load(Ordering::Relaxed))
        .find_map(|seed| {
            let mut random = fastrand::Rng::with_seed(seed);
            let events: Vec<_> = (0..LIFE_EVENTS).map(|_| Event::draw(&mut random)).collect();
            live(seed, &events).err()?;
            has_failed.store(true, Ordering::Relaxed);

            let events = shrink(events, |events| live(seed, events).is_err());
            let fault = live(seed, &events).err()?;
            Some(format!("{fault}\nseed {seed}, with only {events:?}"))
        })
}

fn live(seed: u64, events: &[Event]) -> Checked {
    let mut world = World::new(seed);
    events.iter().try_for_each(|event| world.apply(*event))?;
    world.check_order_of_arrival()
}

/// Removes one event after the other, as long as the life still fails.
fn shrink<T: Clone>(mut events: Vec<T>, fails: impl Fn(&[T]) -> bool) -> Vec<T> {
    loop {
        let before = events.len();
        for place in (0..before).rev() {
            let shorter = [&events[..place], &events[place + 1..]].concat();
            if fails(&shorter) {
                events = shorter;
            }
        }
        if events.len() == before {
            return events;
        }
    }
}

fn require(holds: bool, fault: impl FnOnce() -> String) -> Checked {
    if holds { Ok(()) } else { Err(fault()) }
}
