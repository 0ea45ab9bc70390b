//! Verifies the statements that `souverain migrate`, `souverain drill` and `souverain tenant leave` signed.

use std::{collections::BTreeSet, path::Path};

use protocol::{
    manifest::StreamKind,
    migration::{Migrated, Omitted},
    note::NOTE_SIZE_MAX,
};
use serde::Serialize;
use tlog::statement::{drill::Drill, migration};

use super::{Event, Verifier};
use crate::{Error, input::read_signed};

/// Statement of a migration with a valid signature.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct MigrationStatement {
    pub cid: String,
    /// Peer id of the node that made the snapshot.
    pub source: String,
    pub signer: String,
    pub began: String,
    pub ended: String,
    /// Number of migrated streams.
    pub streams: usize,
    /// Number of rows that were erased again.
    pub erased: u64,
    pub omitted: Vec<String>,
    /// Streams whose restored data differs from the snapshot.
    pub differing: Vec<String>,
    /// Engines to which sources were converted.
    pub converted_to: Vec<String>,
    /// Columns whose loss was allowed in a conversion.
    pub lost: Vec<String>,
    #[serde(skip)]
    pub has_other_schema: bool,
}

/// Statement that a tenant has left, with a valid signature.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct DepartureStatement {
    /// Peer id of the tenant's home at the server.
    pub signer: String,
    /// The entry `leave` in the operator's log has this digest.
    pub digest: String,
    pub text: String,
}

pub(super) fn verify_departure(verifier: &Verifier<'_>, path: &Path) -> Result<(), Error> {
    let note = read_signed(path, NOTE_SIZE_MAX)?;
    let (signer, text) = delivery::account::verify_departure(&note).ok_or_else(|| {
        Error::unverified(format!("cannot verify the statement {}", path.display()))
            .with_hint("get the original statement, as `souverain tenant leave` wrote it")
    })?;
    verifier.emit(Event::Departure(&DepartureStatement {
        signer,
        digest: tlog::statement::stored::digest(&note).to_string(),
        text,
    }))
}

pub(super) fn verify_migration(verifier: &Verifier<'_>, path: &Path) -> Result<(), Error> {
    let note = read_signed(path, NOTE_SIZE_MAX)?;
    let migration = migration::verify(&note).map_err(|cause| invalid(path, &cause, "migrate"))?;
    let streams = || migration.streams.iter();
    let differing = streams().filter(|s| s.is_data() && !s.is_same());
    let engines = streams().filter_map(|s| Some(s.converted.as_ref()?.engine.to_string()));
    let statement = MigrationStatement {
        converted_to: Vec::from_iter(BTreeSet::from_iter(engines)),
        lost: streams().flat_map(losses).collect(),
        streams: migration.streams.len(),
        erased: streams().map(|s| s.erased).fold(0, u64::saturating_add),
        omitted: migration.omitted.iter().map(describe).collect(),
        differing: differing.map(|s| s.name.clone()).collect(),
        has_other_schema: streams().any(|s| !s.is_data() && s.restored.is_some() && !s.is_same()),
        cid: migration.root,
        source: migration.source,
        signer: migration.target,
        began: migration.began,
        ended: migration.ended,
    };
    verifier.emit(Event::Migration(&statement))?;
    if statement.differing.is_empty() {
        return Ok(());
    }
    Err(Error::unverified(
        "the signature is valid, but the statement says that the restored data differs from \
         the snapshot",
    ))
}

pub(super) fn verify_drill(verifier: &Verifier<'_>, path: &Path) -> Result<(), Error> {
    let note = read_signed(path, NOTE_SIZE_MAX)?;
    let drill = Drill::verify(&note).map_err(|cause| invalid(path, &cause, "drill"))?;
    verifier.emit(Event::Drill(&drill, &String::from_utf8_lossy(&note)))?;
    match drill.passed() {
        true => Ok(()),
        false => Err(Error::unverified(
            "the signature is valid, but the statement says that the drill failed",
        )),
    }
}

fn invalid(path: &Path, cause: &(dyn std::error::Error + 'static), command: &str) -> Error {
    Error::unverified(format!("cannot verify the statement {}", path.display()))
        .with_cause(cause)
        .with_hint(format!(
            "get the original statement, as `souverain {command}` wrote it"
        ))
}

/// Names the allowed losses of a stream as `--allow-loss` does.
fn losses(stream: &Migrated) -> impl Iterator<Item = String> {
    let lost = stream
        .converted
        .iter()
        .flat_map(|converted| &converted.lost);
    lost.map(|name| match stream.is_data() {
        true => format!("{}.{name}", stream.name),
        false => name.clone(),
    })
}

/// Names a stream that was not migrated.
fn describe(stream: &Omitted) -> String {
    let Omitted { source, kind, name } = stream;
    match kind {
        StreamKind::Tree | StreamKind::Table => format!("{source}/{name}"),
        StreamKind::Before => format!("schema of {source}"),
        StreamKind::After => format!("indexes and constraints of {source}"),
    }
}
