//! Seeds and random inputs pass through every fuzz target. The random inputs are the same in every
//! run; `tests/fuzz/run` searches for new ones.

use std::{
    fs,
    panic::{AssertUnwindSafe, catch_unwind},
    path::Path,
};

use operations::run::deliver::sharing::{first_frame, recode_message};
use souverain_fuzz::{TARGETS, Target, target};

const RANDOM_INPUTS: usize = 300;
const RANDOM_INPUTS_LONG: usize = 5000;
const LEN_MAX: usize = 4096;

macro_rules! tests {
    ($($name:ident)*) => {
        $(#[test]
        fn $name() {
            pass_inputs(stringify!($name));
        })*

        #[test]
        fn every_target_has_a_test() {
            let tested = [$(stringify!($name)),*];
            assert!(TARGETS.iter().map(|(name, _)| *name).eq(tested));
        }
    };
}

tests! {
    api
    audit
    bitswap_engine
    bitswap_message
    capsule
    car
    cast
    class_key
    cluster
    condition
    csv
    database
    delivery
    division
    document
    drill
    elements
    erasures
    federation
    fit
    format1
    gateway_request
    hold_message
    json
    list
    log_archive
    log_bundle
    log_checkpoint
    log_entry
    log_fork
    log_message
    log_policy
    log_proof
    log_tile
    log_witness
    manifest
    map
    migration
    mysql
    neutral
    note
    objects
    omission
    packs
    parquet
    password_format
    paths
    plain
    plan
    portal_zip
    postgres
    profiles
    round_bundle
    round_changes
    round_files
    round_entry
    round_part
    round_proof
    rules
    schema
    sealed
    secrets_in_text
    server_state
    shared_round
    shared_state
    size
    snapshot_walk
    spelling
    store_head
    text
    unixfs_node
    uploads
    value
    variables
}

/// These forms can change freely, and an outdated seed would reach little of its decoder.
#[test]
fn seeds_of_shared_rounds_have_the_present_form() {
    for seed in seeds("shared_round") {
        let message = first_frame(&seed).unwrap_or(&seed);
        assert!(recode_message(message).is_some(), "{}", seed.escape_ascii());
    }
}

fn pass_inputs(name: &str) {
    let run = target(name).expect("a target");
    let seeds = seeds(name);
    for seed in &seeds {
        pass(run, seed);
    }
    let mut random = fastrand::Rng::with_seed(1);
    for _ in 0..part::size(RANDOM_INPUTS, RANDOM_INPUTS_LONG) {
        pass(run, &mutate(&seeds, &mut random));
    }
}

fn pass(run: Target, input: &[u8]) {
    if catch_unwind(AssertUnwindSafe(|| run(input))).is_err() {
        panic!("the input was b\"{}\"", input.escape_ascii());
    }
}

fn seeds(name: &str) -> Vec<Vec<u8>> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("seeds")
        .join(name);
    let files = fs::read_dir(folder).expect("a folder of seeds");
    let mut paths: Vec<_> = files.map(|file| file.expect("a file").path()).collect();
    paths.sort();
    assert!(!paths.is_empty(), "{name} has no seeds");
    let read = |path| fs::read(path).expect("a readable file");
    paths.into_iter().map(read).collect()
}

/// Copy of a seed with up to eight random changes.
fn mutate(seeds: &[Vec<u8>], random: &mut fastrand::Rng) -> Vec<u8> {
    let mut input = seeds[random.usize(..seeds.len())].clone();
    for _ in 0..random.usize(1..=8) {
        let at = random.usize(..=input.len());
        let end = random.usize(at..=input.len().min(at + 64));
        match random.u8(..6) {
            0 => input.truncate(at),
            1 => drop(input.drain(at..end)),
            2 => input.extend_from_within(at..end),
            3 => input.insert(at, random.u8(..)),
            4 if at < input.len() => input[at] ^= 1 << random.u8(..8),
            _ => {
                let other = &seeds[random.usize(..seeds.len())];
                let from = random.usize(..=other.len());
                input.splice(at..end, other[from..].iter().copied().take(64));
            }
        }
        input.truncate(LEN_MAX);
    }
    input
}
