//! Verifies the statement that `souverain migrate` signed.

use std::path::Path;

use operations::{Error, input::read_signed, migrate, text::Printable};
use protocol::{
    manifest::StreamKind,
    migration::{Migrated, Omitted},
    note::NOTE_SIZE_MAX,
};
use serde::Serialize;

use crate::context::Context;

#[derive(Serialize)]
struct JsonStatement {
    cid: String,
    source: String,
    signer: String,
    began: String,
    ended: String,
    streams: usize,
    erased: u64,
    omitted: Vec<String>,
    differing: Vec<String>,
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

/// Verifies the statement in a file, and prints its content.
pub(super) fn verify_statement(context: &Context, path: &Path) -> Result<(), Error> {
    let note = read_signed(path, NOTE_SIZE_MAX)?;
    let migration = migrate::verify(&note).map_err(|cause| {
        Error::unverified(format!("cannot verify the statement {}", path.display()))
            .with_cause(&cause)
            .with_hint("get the original statement, as `souverain migrate` wrote it")
    })?;
    let differing = migration
        .streams
        .iter()
        .filter(|s| s.is_data() && !s.is_same());
    let differing: Vec<String> = differing.map(|s: &Migrated| s.name.clone()).collect();
    let has_other_schema = migration
        .streams
        .iter()
        .any(|s| !s.is_data() && s.restored.is_some() && !s.is_same());
    let omitted: Vec<String> = migration.omitted.iter().map(describe).collect();
    let (count, all) = (
        migration.streams.len(),
        migration.streams.len() + omitted.len(),
    );
    let mut text = format!(
        "signed by {}: {} streams of {} were migrated from {} and read back at {}: {}",
        context.label(&migration.target),
        match omitted.is_empty() {
            true => count.to_string(),
            false => format!("{count} of {all}"),
        },
        Printable(&migration.root),
        context.label(&migration.source),
        Printable(&migration.ended),
        match differing.len() {
            0 if has_other_schema =>
                "the data equals the snapshot, but the text of a schema differs".to_owned(),
            0 => "all equal the snapshot".to_owned(),
            count => format!(
                "{count} differ from the snapshot: {}",
                Printable(&differing.join(", "))
            ),
        }
    );
    let erased = migration
        .streams
        .iter()
        .map(|stream| stream.erased)
        .fold(0, u64::saturating_add);
    if erased > 0 {
        text.push_str(&format!("; rows erased again: {erased}"));
    }
    if !omitted.is_empty() {
        let omitted = omitted.join(", ");
        text.push_str(&format!("; not included: {}", Printable(&omitted)));
    }
    let statement = JsonStatement {
        cid: migration.root,
        source: migration.source,
        signer: migration.target,
        began: migration.began,
        ended: migration.ended,
        streams: count,
        erased,
        omitted,
        differing,
    };
    context.ui.print_result("statement", &statement, text)?;
    if statement.differing.is_empty() {
        return Ok(());
    }
    Err(Error::unverified(
        "the signature is valid, but the statement says that the restored data differs from \
         the snapshot",
    ))
}
