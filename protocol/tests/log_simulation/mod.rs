//! Replicas of logs in a simulated network, seeded: the same seed is the same history.
//!
//! What runs by default takes seconds. All of it: `SOUVERAIN_SEEDS=10000 cargo test --release -p souverain-protocol
//! --test protocol -- log_simulation --nocapture`, which also makes the networks of a thousand replicas. One seed again:
//! `SOUVERAIN_SEED=N`.

mod byzantine;
mod logs;
#[cfg(target_os = "linux")]
mod memory;
mod random;
mod world;

use std::{
    collections::{BTreeMap, BTreeSet},
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
};

use crate::log_simulation::{
    byzantine::Liar,
    random::Random,
    world::{Event, SECOND, Settings, World},
};

/// How soon a fork that an honest path can see is proven.
const PROVEN_WITHIN: u64 = 10 * SECOND;
/// How soon all frontiers are equal when all is well again.
const EQUAL_WITHIN: u64 = 60 * SECOND;

fn variable(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

/// Whether everything is to be run.
fn is_full() -> bool {
    variable("SOUVERAIN_SEEDS").is_some()
}

/// A small network to which everything happens, and until when.
fn troubled(seed: u64) -> (World, u64) {
    let mut random = Random(!seed);
    let nodes = random.between(4, 8) as usize;
    let settings = Settings {
        nodes,
        degree: 3,
        logs: random.between(2, 4) as usize,
        delay_us: SECOND / 20,
        loss_per_mille: random.below(100),
        duplicates_per_mille: random.below(50),
        range_max: if random.chance(500) {
            4096
        } else {
            random.between(1, 8)
        },
    };
    let logs = settings.logs;
    let roles = BTreeMap::from([(0, 1000), (1, 1001)]);
    let mut world = World::new(seed, settings, roles);
    let over = 60 * SECOND;
    for log in 0..logs {
        let mut at = 3 * SECOND;
        while at < over {
            at += random.between(SECOND / 2, 8 * SECOND);
            let entries = random.between(1, 3);
            let rotate = random.chance(60);
            world.at(
                at,
                Event::Append {
                    log,
                    entries,
                    rotate,
                },
            );
            let witness = random.below(2) as usize;
            world.at(at + SECOND / 3, Event::AskWitness { log, witness });
        }
    }
    if random.chance(700) {
        let log = random.below(logs as u64) as usize;
        world.at(random.between(5 * SECOND, 50 * SECOND), Event::Fork(log));
    }
    if random.chance(300) {
        world.nodes[nodes - 1].liar = Some(Liar::Forger);
    }
    let parts = random.chance(500);
    if parts {
        let begin = random.between(5 * SECOND, 40 * SECOND);
        let groups = (0..nodes).map(|_| random.below(2) as usize).collect();
        world.at(begin, Event::Part(groups));
        let end = random.between(begin, over);
        world.at(end, Event::Part(vec![0; nodes]));
    }
    for _ in 0..random.below(4) {
        let node = random.below(nodes as u64) as usize;
        let at = random.between(5 * SECOND, 50 * SECOND);
        world.at(at, Event::Crash(node));
        // Who comes back with an old disk is not alone with it.
        if !parts && random.chance(300) {
            world.at(random.between(3 * SECOND, at), Event::Backup(node));
            world.at(at + 4 * SECOND, Event::Rollback(node));
        }
        world.at(
            at + random.between(5 * SECOND, 9 * SECOND),
            Event::Start(node),
        );
    }
    for _ in 0..random.below(6) {
        let node = random.below(nodes as u64) as usize;
        let peers = world.links[node].clone();
        let peer = peers[random.below(peers.len() as u64) as usize];
        world.at(random.below(over), Event::Reset(node, peer));
    }
    (world, over)
}

/// The groups of honest nodes that reach one another by honest nodes.
fn components(world: &World) -> Vec<BTreeSet<usize>> {
    let honest = |node: &usize| world.nodes[*node].up && world.is_honest(*node);
    let mut left: BTreeSet<usize> = (0..world.nodes.len()).filter(honest).collect();
    let mut components = Vec::new();
    while let Some(first) = left.pop_first() {
        let mut component = BTreeSet::from([first]);
        let mut next = vec![first];
        while let Some(node) = next.pop() {
            for peer in &world.links[node] {
                if world.linked(node, *peer) && left.remove(peer) {
                    component.insert(*peer);
                    next.push(*peer);
                }
            }
        }
        components.push(component);
    }
    components
}

/// Since when some honest nodes could know of a fork and one of them does not.
fn unproven(world: &World, log: usize, component: &BTreeSet<usize>) -> bool {
    let truth = &world.logs[log];
    let mut sides = BTreeSet::new();
    let mut ignorant = false;
    for node in component {
        let Some(disk) = world.nodes[*node].disk.logs.get(&log) else {
            continue;
        };
        if disk.size > truth.common {
            sides.insert(disk.branch);
        }
        ignorant |= disk.size > 0 && disk.fork.is_none();
    }
    sides.len() > 1 && ignorant
}

/// What a seed led to.
struct Outcome {
    digest: u64,
    forked: bool,
    /// Forks that somebody proved.
    proven: bool,
    /// How long it took from when it could be known at the most, in microseconds.
    slowest: u64,
    accused: bool,
    behind: usize,
    healed: usize,
}

fn run_troubled(seed: u64) -> Outcome {
    let (mut world, over) = troubled(seed);
    let step = SECOND / 20;
    let mut since: Option<u64> = None;
    let mut slowest = 0;
    while world.now < over + EQUAL_WITHIN {
        let now = world.now;
        world.run(now + step);
        let forked: Vec<usize> = (0..world.logs.len())
            .filter(|log| !world.is_honest_log(*log))
            .collect();
        if forked.is_empty() {
            continue;
        }
        let components = components(&world);
        let open = forked.iter().any(|log| {
            let mut components = components.iter();
            components.any(|component| unproven(&world, *log, component))
        });
        since = match (open, since) {
            (false, _) => None,
            (true, None) => Some(world.now),
            (true, Some(since)) => {
                let since = since.max(world.changed);
                slowest = slowest.max(world.now - since);
                assert!(world.now - since <= PROVEN_WITHIN, "a fork is not proven");
                Some(since)
            }
        };
    }
    check_equal(&world);
    check_witnesses(&world);
    let nodes = 0..world.nodes.len();
    let proven = nodes.clone().any(|node| {
        let logs = world.nodes[node].disk.logs.values();
        world.is_honest(node) && logs.into_iter().any(|log| log.fork.is_some())
    });
    Outcome {
        digest: world.digest(),
        forked: (0..world.logs.len()).any(|log| !world.is_honest_log(log)),
        proven,
        slowest,
        accused: nodes
            .clone()
            .any(|node| !world.replica(node).accused().is_empty()),
        behind: world.behind.len(),
        healed: world.healed,
    }
}

/// All honest nodes that reach one another have all of the honest logs, and have accused none.
fn check_equal(world: &World) {
    for log in (0..world.logs.len()).filter(|log| world.is_honest_log(*log)) {
        for component in components(world) {
            let others = component.iter().filter(|node| **node != log);
            let held: BTreeSet<u64> = others.map(|node| world.holds(*node, log)).collect();
            assert!(
                held.len() <= 1,
                "log {log} is not everywhere the same: {held:?}"
            );
            // An owner who was put back from a backup has again what the others have.
            if component.contains(&log) && component.len() > 1 {
                let own = world.logs[log].branches[0].size();
                assert_eq!(held, BTreeSet::from([own]), "log {log} is not everywhere");
                assert_eq!(world.holds(log, log), own, "log {log} is not whole");
                assert!(!world.nodes[log].stopped, "log {log} does not go on");
            }
        }
        for node in 0..world.nodes.len() {
            assert!(world.replica(node).fork(&world.logs[log].origin).is_none());
        }
    }
}

/// Every witness cosigned one history of each log.
fn check_witnesses(world: &World) {
    for node in world.nodes.iter() {
        for log in &world.logs {
            let of_log = |checkpoint: &&souverain_protocol::log::checkpoint::SignedCheckpoint| {
                *checkpoint.checkpoint().origin() == log.origin
            };
            let cosigned: Vec<_> = node.cosigned.iter().filter(of_log).collect();
            let one = log.branches.iter().any(|branch| {
                cosigned.iter().all(|checkpoint| {
                    let said = checkpoint.checkpoint();
                    branch.size() >= said.size() && branch.root(said.size()) == *said.root()
                })
            });
            assert!(one, "a witness cosigned two histories");
        }
    }
}

fn with_seed<T>(seed: u64, run: impl FnOnce(u64) -> T) -> T {
    match catch_unwind(AssertUnwindSafe(|| run(seed))) {
        Ok(outcome) => outcome,
        Err(cause) => {
            report(&format!("failed with SOUVERAIN_SEED={seed}"));
            resume_unwind(cause)
        }
    }
}

#[expect(
    clippy::print_stderr,
    reason = "the figures that are documented, and the seed that failed"
)]
fn report(line: &str) {
    eprintln!("{line}");
}

#[test]
fn proves_visible_forks_and_blames_no_honest_log() {
    let seeds = match variable("SOUVERAIN_SEED") {
        Some(seed) => seed..seed + 1,
        None => 0..variable("SOUVERAIN_SEEDS").unwrap_or(part::size(50, 200)),
    };
    let count = seeds.end - seeds.start;
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let outcomes = |thread: usize| {
        let mine = seeds.clone().skip(thread).step_by(threads);
        mine.map(|seed| with_seed(seed, run_troubled))
            .collect::<Vec<_>>()
    };
    let outcomes: Vec<Outcome> = std::thread::scope(|scope| {
        let outcomes = &outcomes;
        let run = (0..threads).map(|thread| scope.spawn(move || outcomes(thread)));
        let run: Vec<_> = run.collect();
        let each = run.into_iter().map(|thread| match thread.join() {
            Ok(outcomes) => outcomes,
            Err(cause) => resume_unwind(cause),
        });
        each.flatten().collect()
    });
    let with = |what: fn(&Outcome) -> bool| outcomes.iter().filter(|o| what(o)).count() as u64;
    let (forked, proven) = (with(|o| o.forked), with(|o| o.proven));
    let (accused, behind) = (with(|o| o.accused), with(|o| o.behind > 0));
    let healed = with(|o| o.healed > 0);
    let slowest = outcomes.iter().map(|o| o.slowest).max().unwrap_or(0);
    report(&format!(
        "{count} seeds: {forked} with a fork, {proven} with one proven, the slowest within {} ms; {accused} with a witness \
         accused; {behind} with a node that found itself rolled back, {healed} with one that has all again",
        slowest / 1000,
    ));
    assert!(count < 50 || (proven > count / 3 && accused > 0 && healed > 0));
}

#[test]
#[ignore = "long: takes minutes"]
fn same_seed_gives_same_history() {
    for seed in [3, 17] {
        let digest = || run_troubled(seed).digest;
        assert_eq!(digest(), digest());
    }
    assert_ne!(run_troubled(3).digest, run_troubled(17).digest);
}

/// A network without trouble but lost packets.
fn large(seed: u64, nodes: usize, logs: usize) -> World {
    let settings = Settings {
        nodes,
        degree: 6,
        logs,
        delay_us: SECOND / 20,
        loss_per_mille: 10,
        duplicates_per_mille: 0,
        range_max: 4096,
    };
    World::new(seed, settings, BTreeMap::new())
}

#[test]
#[ignore = "long: takes minutes"]
fn checkpoints_spread_quickly() {
    let nodes = if is_full() { 1000 } else { part::size(40, 100) };
    let logs = 10;
    let mut world = large(1, nodes, logs);
    world.run(30 * SECOND);
    world.latencies.clear();
    for i in 0..200 {
        let log = i as usize % logs;
        let (entries, rotate) = (1 + i % 3, false);
        let at = world.now + i * SECOND / 5;
        world.at(
            at,
            Event::Append {
                log,
                entries,
                rotate,
            },
        );
    }
    world.run(100 * SECOND);
    let mut latencies = std::mem::take(&mut world.latencies);
    latencies.sort_unstable();
    assert_eq!(latencies.len(), 200 * (nodes - 1));
    let at = |per_mille: usize| latencies[latencies.len() * per_mille / 1000] / 1000;
    let (half, p99, most) = (at(500), at(990), latencies[latencies.len() - 1] / 1000);
    report(&format!(
        "{nodes} replicas: checkpoints kept after {half} ms (p50), {p99} ms (p99), {most} ms (max)"
    ));
    assert!(p99 <= 3000);
}

#[test]
#[ignore = "long: takes minutes"]
fn frontiers_converge_after_partition() {
    let nodes = if is_full() { 1000 } else { part::size(30, 60) };
    let logs = 10;
    let mut world = large(2, nodes, logs);
    world.run(30 * SECOND);
    let minutes = if is_full() { 30 } else { 10 };
    // The logs are on both sides.
    let groups = (0..nodes).map(|node| node % 2).collect();
    world.at(world.now, Event::Part(groups));
    let healed = world.now + minutes * 60 * SECOND;
    let mut at = world.now + SECOND;
    while at < healed - SECOND {
        for log in 0..logs {
            let (entries, rotate) = (5, false);
            at += 3 * SECOND;
            world.at(
                at,
                Event::Append {
                    log,
                    entries,
                    rotate,
                },
            );
        }
    }
    world.run(healed - 1);
    let held: Vec<Vec<u64>> = (0..nodes)
        .map(|n| (0..logs).map(|l| world.holds(n, l)).collect())
        .collect();
    let before = world.traffic;
    world.at(healed, Event::Part(vec![0; nodes]));
    let mut equal_after = None;
    while world.now < healed + EQUAL_WITHIN && equal_after.is_none() {
        world.run(world.now + SECOND / 10);
        let all = |log: usize| {
            let size = world.logs[log].branches[0].size();
            (0..nodes).all(|node| world.holds(node, log) == size)
        };
        if (0..logs).all(all) {
            equal_after = Some(world.now - healed);
        }
    }
    let equal_after = equal_after.expect("all frontiers are equal");
    let entries =
        |log: usize, from: u64| world.logs[log].branches[0].entries[from as usize..].iter();
    let missing =
        |(log, from): (usize, &u64)| entries(log, *from).map(|e| e.len() as u64).sum::<u64>();
    let missing: u64 = held
        .iter()
        .map(|held| held.iter().enumerate().map(missing).sum::<u64>())
        .sum();
    let now = world.traffic;
    let caught_up = (now.ranges - before.ranges) + (now.requests - before.requests);
    let told = (now.frontiers - before.frontiers) + (now.gossip - before.gossip);
    let ratio = |bytes: u64| bytes as f64 / missing as f64;
    report(&format!(
        "{nodes} replicas, {minutes} minutes apart: equal after {} ms; {missing} bytes were missing, entries {:.4}, ranges and \
         requests {:.4}, with frontiers and gossip {:.4} times as many were sent",
        equal_after / 1000,
        ratio(now.entries - before.entries),
        ratio(caught_up),
        ratio(caught_up + told),
    ));
    // What it takes to find out who has what is the same, however much is missing.
    let counted = if is_full() {
        caught_up + told
    } else {
        caught_up
    };
    assert!(ratio(counted) <= 1.1);
}
