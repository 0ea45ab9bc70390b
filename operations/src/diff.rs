//! `souverain diff`: compares two snapshots.

use operations::{
    Error,
    input::{KeyOptions, SnapshotRef},
    session::resolve_and_hold,
    text::{Printable, Size},
};
use protocol::manifest::{Stream, StreamKind};
use serde::Serialize;
use snapshot::{
    blocks::Blocks,
    diff::{self, RowDiff, StreamChange, StreamDiff, Table, Tree},
    disk::names::name_text,
    open::OpenSnapshot,
};

use crate::{context::Context, output::Lines};

/// Print the streams, files and rows that differ between two snapshots
///
/// Prints a line for each stream that was added (+), removed (-) or changed (~). Below a changed file tree, there is a line for
/// each file that differs, and below a changed table the number of added and removed rows. A changed row counts as both.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Earlier snapshot (see `souverain list --help`)
    #[arg(value_name = "OLD_CID")]
    before: SnapshotRef,
    /// Later snapshot (see `souverain list --help`)
    #[arg(value_name = "NEW_CID")]
    after: SnapshotRef,
    #[command(flatten)]
    keys: KeyOptions,
}

#[derive(Serialize)]
struct JsonFile<'a> {
    source: &'a str,
    name: &'a str,
    change: &'a str,
    bytes_before: Option<u64>,
    bytes_after: Option<u64>,
}

#[derive(Serialize)]
struct JsonRows<'a> {
    source: &'a str,
    stream: &'a str,
    added: u64,
    removed: u64,
}

#[derive(Serialize)]
struct JsonDifference<'a> {
    source: &'a str,
    stream: &'a str,
    change: &'a str,
    bytes_before: Option<u64>,
    bytes_after: Option<u64>,
    rows_before: Option<u64>,
    rows_after: Option<u64>,
    only_before: u64,
    only_after: u64,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        context.describe_with_named_keys(&self.keys);
        let store = context.open_store_to_read("diff")?;
        let mut opened = Vec::with_capacity(2);
        let mut held = Vec::with_capacity(2);
        for reference in [&self.before, &self.after] {
            let (root, in_use) = resolve_and_hold(reference, &store)?;
            held.push(in_use);
            opened.push(context.open_snapshot(&store, &root, &self.keys)?);
        }
        let bar = context.step("comparing");
        let differences = diff::diff(&store, &opened[0], &opened[1], &context.progress)?;
        drop(bar);
        context.stop_if_interrupted()?;
        let equal = differences
            .iter()
            .filter(|d| d.change == StreamChange::Same)
            .count();
        for diff in &differences {
            print(context, diff)?;
            if let [Some(old), Some(new)] = diff.streams
                && diff.change == StreamChange::Changed
            {
                let sides = [(&opened[0], old), (&opened[1], new)];
                match old.meta.kind {
                    StreamKind::Tree => print_files(context, &store, diff, sides)?,
                    StreamKind::Table => print_rows(context, &store, diff, sides)?,
                    StreamKind::Before | StreamKind::After => {}
                }
            }
        }
        let count = differences.len();
        context.note(match equal == count {
            true => format!("All {count} streams are the same."),
            false => format!("{equal} of {count} streams are the same."),
        });
        Ok(())
    }
}

/// A stream in both snapshots.
type Sides<'a> = [(&'a OpenSnapshot, &'a Stream); 2];

/// Prints the files of a tree that differ.
fn print_files(
    context: &Context,
    blocks: &dyn Blocks,
    diff: &StreamDiff<'_>,
    sides: Sides<'_>,
) -> Result<(), Error> {
    let trees = sides.map(|(snapshot, stream)| Tree { snapshot, stream });
    let mut lines = Lines::new(&context.ui);
    let progress = &context.progress;
    diff::diff_files(blocks, trees, progress, |before, after| {
        let path = before.or(after).map_or(&b""[..], |entry| &entry.path);
        let path = name_text(path.strip_prefix(b"./").unwrap_or(path));
        let bytes = [before, after].map(|entry| entry.map(|entry| entry.size));
        let (sign, change) = sign(match (before, after) {
            (None, _) => StreamChange::Added,
            (_, None) => StreamChange::Removed,
            _ => StreamChange::Changed,
        });
        let file = JsonFile {
            source: &diff.source,
            name: &path,
            change,
            bytes_before: bytes[0],
            bytes_after: bytes[1],
        };
        let sizes: Vec<_> = bytes
            .iter()
            .flatten()
            .map(|&size| Size(size).to_string())
            .collect();
        let text = format_args!("  {sign} {}: {}", Printable(&path), sizes.join(" -> "));
        lines.print("file", &file, text)
    })?;
    lines.finish()
}

/// Prints how many rows of a table differ.
fn print_rows(
    context: &Context,
    blocks: &dyn Blocks,
    diff: &StreamDiff<'_>,
    sides: Sides<'_>,
) -> Result<(), Error> {
    let tables = sides.map(|(snapshot, stream)| Table { snapshot, stream });
    let RowDiff { added, removed } = diff::diff_rows(blocks, tables, &context.progress)?;
    let rows = JsonRows {
        source: &diff.source,
        stream: &diff.stream,
        added,
        removed,
    };
    let unit = if added == 1 { "row" } else { "rows" };
    let text = format_args!("  {added} {unit} added, {removed} removed");
    context.ui.print_result("rows", &rows, text)
}

/// Returns the sign and the name of a change.
fn sign(change: StreamChange) -> (char, &'static str) {
    match change {
        StreamChange::Added => ('+', "added"),
        StreamChange::Removed => ('-', "removed"),
        StreamChange::Changed => ('~', "changed"),
        StreamChange::Same => (' ', "same"),
    }
}

fn print(context: &Context, diff: &StreamDiff<'_>) -> Result<(), Error> {
    let (sign, change) = sign(diff.change);
    let difference = JsonDifference {
        source: &diff.source,
        stream: &diff.stream,
        change,
        bytes_before: diff.bytes[0],
        bytes_after: diff.bytes[1],
        rows_before: diff.rows[0],
        rows_after: diff.rows[1],
        only_before: diff.only[0],
        only_after: diff.only[1],
    };
    if context.ui.is_json() {
        return context.ui.print_object("difference", &difference);
    }
    if diff.change == StreamChange::Same {
        return Ok(());
    }
    let rows = match diff.rows {
        [None, None] => String::new(),
        [before, after] => format!(", rows {} -> {}", format_rows(before), format_rows(after)),
    };
    let line = format!(
        "{sign} {}/{}: {} only before, {} only after{rows}\n",
        Printable(&diff.source),
        Printable(&diff.stream),
        Size(diff.only[0]),
        Size(diff.only[1])
    );
    context.ui.print_raw(line.as_bytes())
}

fn format_rows(rows: Option<u64>) -> String {
    rows.map_or_else(|| "none".to_owned(), |rows| rows.to_string())
}
