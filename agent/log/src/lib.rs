//! Audit log of a node, with a signed entry for each operation.
//!
//! [`OwnLog`] appends to the node's own log. Any process of the home can do so, one at a time. The thread in
//! `follower` keeps copies of the logs of other nodes. `protocol::log` defines and verifies the entries, and
//! `store::log` manages the files.

mod archive;
mod bundle;
mod bundled_times;
mod cache;
pub mod clear_details;
pub mod comparison;
mod copies;
pub mod cosigned_checkpoints;
pub mod details;
mod error;
pub mod excerpt;
mod file;
pub mod follower;
mod forget;
mod fork_proofs;
mod last_cosignatures;
pub(crate) mod own;
mod packed_details;
mod partial_tree;
pub mod paths;
mod policy;
mod prove;
mod publish;
pub mod replica;
mod search;
mod standalone;
pub mod state;
pub mod statement;
pub mod threads;
mod verify;
mod witness_client;
pub mod witness_journal;
mod witnessed_times;

pub use archive::{
    ArchiveLogError, ArchiveReport, ArchiveSelection, age_to_time_ms, archivable_entries, archive,
};
pub use bundle::{
    BundleFileError, Inclusions, WrittenBundle, claimed_log_size, is_bundle, read_excerpt,
    verify_bundle, write_bundle,
};
pub use bundled_times::bundled_cosignatures;
pub use copies::{CopyEvent, CopyKind, HOLDER_NAME, LoggedCopy, copies, pinned};
pub use details::{add_auditors, auditors, remove_auditors};
pub use error::LogError;
pub use forget::{ForgetError, LogRemoval};
pub use fork_proofs::{StoredFork, read_forks, store as store_fork, stored_forks};
pub use last_cosignatures::last_quorum_s;
pub use own::{
    Announce, Event, OwnLog, Recorded, check_disk_space, check_not_lost,
    copy_detection::confirm_move,
    evidence::{check_may_sign, record_witness_answers},
    hosted,
};
pub use partial_tree::PartialTree;
pub use paths::{open_followed, open_own};
pub use policy::{OwnPolicy, PolicyFileError, Witness};
pub use prove::entries_with;
pub use prove::{
    ProveError, find, has_entry_of_run, has_exported, pick_newest, pick_newest_since, prove,
    prove_entry,
};
pub use publish::{PublishLogError, Published, publish, publish_rounds, published};
pub use search::{pick_newest_of, rare_entries};
pub use standalone::confirm_before_start;
pub use standalone::{confirm_log, submit_log};
pub use state::key_history;
pub use state::signing_key;
pub use verify::{
    Depth, LogFolder, LogSource, SourceError, Verified, VerifiedArchive, VerifyError, verify,
};
pub use witness_client::{Answers, CosignError, add_cosignatures, cosign, cosign_with_timeout};
pub use witnessed_times::{Cosignature, WitnessedTimes};

pub use snapshot::clock::now_ms;
