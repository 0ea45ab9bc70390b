//! Fuzz targets for the decoders of Souverain: decode, encode again, compare.
//!
//! `tests/inputs.rs` passes the seeds and some random inputs through each target. `tests/fuzz/run TARGET`
//! searches for new inputs with libFuzzer.

/// Function that panics if an input shows a fault.
pub type Target = fn(&[u8]);

macro_rules! targets {
    ($($name:ident)*) => {
        mod targets {
            $(pub(crate) mod $name;)*
        }

        /// All targets by name. The seeds of a target are in `seeds/NAME`.
        pub const TARGETS: &[(&str, Target)] = &[$((stringify!($name), targets::$name::run)),*];
    };
}

targets! {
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

/// Returns the target with this name.
#[must_use]
pub fn target(name: &str) -> Option<Target> {
    let found = TARGETS.iter().find(|(target, _)| *target == name);
    found.map(|(_, run)| *run)
}
