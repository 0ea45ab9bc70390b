//! Failures of the audit log and of evidence about logs.

use std::io;

use protocol::{
    car::CarError,
    log::{
        bundle::BundleError,
        chain::{ChainError, ChainReason},
        checkpoint::{CheckpointError, Origin},
        entry::EntryError,
        fork::ForkError,
        keys::KeyError,
        policy::PolicyError,
        proof::ProofError,
    },
    note::NoteError,
    seal::OpenError,
};
use snapshot::{
    blocks::BlocksError,
    federation::{FederationError, InviteError},
    home::HomeError,
    keys::RecipientError,
};
use store::StoreError;
use tlog::{
    ArchiveLogError, BundleFileError, ForgetError, LogError, PolicyFileError, ProveError,
    PublishLogError, VerifyError, details::DetailsError,
};

use super::{cid, disk_full, entry, in_use};

/// Returns each failure with its advice.
pub(super) fn table() -> Vec<String> {
    [logs(), evidence(), policies(), wrapped_log_errors()].concat()
}

fn origin() -> Origin {
    Origin::new("example.org/log").expect("valid")
}

#[rustfmt::skip]
fn logs() -> Vec<String> {
    let path = || "x".into();
    let chain = ChainError { index: 1, reason: ChainReason::Seq { expected: 1, found: 2 } };
    vec![
        entry(LogError::Chain(chain)),
        entry(LogError::Keys { index: 1, reason: KeyError::NoGenesis }),
        entry(LogError::Entry { index: 1, reason: EntryError::Unsigned }),
        entry(LogError::Checkpoint(CheckpointError::TooLong)),
        entry(LogError::Behind { seen: 2, size: 1 }),
        entry(LogError::Copied),
        entry(LogError::Forked { proof: path() }),
        entry(LogError::OtherKey { epoch: 1 }),
        entry(LogError::ClaimedNewer { witness: "w".into(), seen: 2, size: 1 }),
        entry(LogError::ClaimedFork { witness: "w".into(), seen: 2 }),
        entry(LogError::NoKey { epoch: 1 }),
        entry(LogError::NoRecovery { path: path() }),
        entry(LogError::OtherRecovery),
        entry(LogError::Missing),
        entry(LogError::Empty),
        entry(LogError::NotWritable { cause: disk_full() }),
        entry(ForgetError::Followed(origin())),
        entry(ForgetError::Unknown(origin())),
        entry(DetailsError::Damaged { cid: cid() }),
        entry(DetailsError::Open { cid: cid(), cause: OpenError::NoMatchingIdentity.into() }),
        entry(DetailsError::Write { path: path(), cause: disk_full() }),
        entry(FederationError::Malformed { path: path(), line: 1 }),
        entry(FederationError::Full),
        entry(FederationError::Io { path: path(), cause: disk_full() }),
        entry(InviteError::TooLong),
    ]
}

#[rustfmt::skip]
fn evidence() -> Vec<String> {
    let other_origin = || CheckpointError::OtherOrigin { expected: "a".into(), found: "b".into() };
    let name = || "a".to_owned();
    vec![
        entry(VerifyError::OtherLog { expected: "a".into(), found: "b".into() }),
        entry(VerifyError::Checkpoint(other_origin())),
        entry(VerifyError::OtherKey { origin: name() }),
        entry(VerifyError::OtherCheckpointKey { origin: name() }),
        entry(VerifyError::NoCheckpoint),
        entry(VerifyError::Interrupted),
        entry(ProofError::Malformed { line: 1 }),
        entry(ProofError::TooLong),
        entry(ProofError::Checkpoint(CheckpointError::Note(NoteError::Unsigned(name())))),
        entry(ProofError::Checkpoint(other_origin())),
        entry(ProofError::Checkpoint(CheckpointError::TooLong)),
        entry(ProofError::Policy(PolicyError::Quorum { found: 1 })),
        entry(BundleError::LaterVersion { version: 9 }),
        entry(BundleError::OtherLog { expected: "a".into(), found: "b".into() }),
        entry(BundleError::OtherKey { origin: name() }),
        entry(BundleError::Policy(PolicyError::Quorum { found: 1 })),
        entry(BundleError::Malformed),
        entry(BundleFileError::Range { first: 0, last: 9, size: 5 }),
        entry(BundleFileError::Car(CarError::CutOff { offset: 9 })),
        entry(BundleFileError::Block { number: 1, cid: cid() }),
        entry(BundleFileError::Entry { number: 1, reason: EntryError::Unsigned }),
        entry(BundleFileError::CutOff { expected: 2, found: 1 }),
        entry(BundleFileError::Write(disk_full())),
        entry(BundleFileError::Read { path: "x".into(), cause: io::ErrorKind::PermissionDenied.into() }),
        entry(ForkError::NoFork),
    ]
}

#[rustfmt::skip]
fn policies() -> Vec<String> {
    let path = || "x".into();
    vec![
        entry(PolicyError::TooLong),
        entry(PolicyError::Line { line: 1, reason: "unknown" }),
        entry(PolicyError::Key { line: 1, error: NoteError::TooLong }),
        entry(PolicyError::NoQuorum),
        entry(PolicyError::Quorum { found: 1 }),
        entry(PolicyFileError::Read { path: path(), cause: io::ErrorKind::NotFound.into() }),
        entry(PolicyFileError::Write { path: path(), cause: disk_full() }),
        entry(PolicyFileError::Policy { path: path(), error: PolicyError::NoQuorum }),
        entry(PolicyFileError::NotText { path: path() }),
        entry(PolicyFileError::Url { url: "ftp:x".into() }),
    ]
}

#[rustfmt::skip]
fn wrapped_log_errors() -> Vec<String> {
    let empty = || LogError::Empty;
    let damaged = || DetailsError::Damaged { cid: cid() };
    vec![
        entry(LogError::Store(in_use())),
        entry(LogError::Key(HomeError::NotInitialised { path: "x".into() })),
        entry(LogError::Details(damaged())),
        entry(LogError::Federation(FederationError::Full)),
        entry(LogError::Policy(PolicyFileError::Policy { path: "x".into(), error: PolicyError::NoQuorum })),
        entry(ProveError::Log(empty())),
        entry(ProveError::Proof(ProofError::TooLong)),
        entry(ProveError::NoAction { action: "x".into(), cid: cid() }),
        entry(PublishLogError::Log(empty())),
        entry(PublishLogError::Store(in_use())),
        entry(ArchiveLogError::Log(empty())),
        entry(ArchiveLogError::Details(damaged())),
        entry(ForgetError::Log(empty())),
        entry(BundleFileError::Log(empty())),
        entry(BundleFileError::Details(damaged())),
        entry(BundleFileError::Bundle(BundleError::Malformed)),
        entry(VerifyError::Source(tlog::SourceError::Store(in_use()))),
        entry(tlog::SourceError::Store(in_use())),
        entry(tlog::SourceError::Store(StoreError::Damaged { path: "x".into(), what: "it ends too early".into() })),
        entry(tlog::SourceError::Blocks(BlocksError::Store(in_use()))),
        entry(tlog::SourceError::Io { path: "x".into(), cause: io::ErrorKind::PermissionDenied.into() }),
        entry(DetailsError::Store(in_use())),
        entry(DetailsError::Recipients(RecipientError::None)),
        entry(DetailsError::Home(HomeError::NotInitialised { path: "x".into() })),
    ]
}
