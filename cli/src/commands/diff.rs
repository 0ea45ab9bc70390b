//! `souverain diff`: compares two snapshots.

use operations::{
    Error,
    diff::{self, Event, Report},
    text::{Printable, Size},
};
use protocol::paths::PathEntry;
use serde::Serialize;
use snapshot::{
    diff::{RowDiff, StreamChange, StreamDiff},
    disk::names::name_text,
};

use crate::{context::Context, output::Lines};

/// Print the streams, files and rows that differ between two snapshots
///
/// Prints a line for each stream that was added (+), removed (-) or changed (~). Below a changed file tree, there is a line for
/// each file that differs, and below a changed table the number of added and removed rows. A changed row counts as both.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    options: diff::Options,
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
        let mut lines = Lines::new(&context.ui);
        let Report { count, equal, .. } =
            diff::run(context, &self.options, &mut |event| match event {
                Event::Stream(diff) => lines.flush().and_then(|()| print(context, diff)),
                Event::File(diff, entries) => print_file(&mut lines, diff, entries),
                Event::Rows(diff, rows) => print_rows(context, diff, rows),
                _ => Ok(()),
            })?;
        lines.finish()?;
        context.note(match equal == count {
            true => format!("All {count} streams are the same."),
            false => format!("{equal} of {count} streams are the same."),
        });
        Ok(())
    }
}

fn print_file(
    lines: &mut Lines<'_>,
    diff: &StreamDiff<'_>,
    [before, after]: [Option<&PathEntry>; 2],
) -> Result<(), Error> {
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
}

fn print_rows(context: &Context, diff: &StreamDiff<'_>, rows: RowDiff) -> Result<(), Error> {
    let RowDiff { added, removed } = rows;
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
