//! `souverain import`: restores a snapshot into a database or a directory.

use std::io::{self, IsTerminal, Write};

use operations::{
    Error, ErrorCode,
    restore::{self, Contents, Options, Planned, Preview, Restored, StreamKind},
    text::{Printable, Size},
};
use serde::Serialize;

use crate::{context::Context, output::stderr_is_terminal};

/// Restore a snapshot, or some of its streams, into a target
///
/// A TARGET is a directory, s3://BUCKET/PREFIX, or sqlite:PATH, postgres://USER@HOST/DATABASE, mysql://… or env:VARIABLE for a database. Tables of
/// another engine, and of CSV and JSON files, are converted; the import is refused if that would lose something. In a
/// directory, a PostgreSQL or MySQL database becomes schema.sql and a file for each table. The target must be empty, unless you pass --merge, --data-only or
/// --replace. The data appears all at once at the end. If an import fails, the target is unchanged; only a bucket keeps what was written.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain import bafybei… --into ./restored\n  \
    souverain import bafybei… --source shop --into sqlite:shop.sqlite\n  \
    souverain import latest --into files=/srv/files --into shop=postgres://me@db/shop\n  \
    souverain import --input shop.json --into postgres://me@db/shop\n  \
    souverain import backup.car -i identity.txt --into postgres://me@db/shop --stream public.orders")]
pub(crate) struct Args {
    #[command(flatten)]
    options: Options,
}

#[derive(Serialize)]
struct WouldDelete<'a> {
    target: &'a str,
    files: u64,
    directories: u64,
    bytes: u64,
    objects: &'a [String],
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        if self.options.tenant.is_given() {
            return super::put_back::run(context, &self.options);
        }
        finish(context, restore::prepare(context, &self.options)?)
    }
}

/// Prints a dry run. Otherwise asks before data is deleted, restores, and prints the result.
pub(super) fn finish(context: &Context, planned: Planned<'_>) -> Result<(), Error> {
    let preview = planned.preview();
    match review(context, &preview) {
        printed if preview.is_dry_run => printed,
        Err(reason) => planned.cancel(reason),
        Ok(()) if planned.needs_writer() => {
            planned.write_to(&|is_binary| standard_output(context, is_binary))
        }
        Ok(()) => planned
            .apply_with(&mut |stream| {
                context
                    .ui
                    .print_result("restored", stream, describe(stream))
            })
            .map(drop),
    }
}

/// Prints a dry run. Otherwise fails unless there is nothing to delete, or the user agrees to delete it.
pub(super) fn review(context: &Context, preview: &Preview) -> Result<(), Error> {
    if preview.is_dry_run {
        return print_preview(context, preview);
    }
    let Some(lost) = preview.lost().filter(|_| !preview.is_confirmed) else {
        return Ok(());
    };
    if !(io::stdin().is_terminal() && stderr_is_terminal()) {
        let option = if preview.is_data_only {
            "--data-only"
        } else {
            "--replace"
        };
        return Err(Error::failed(format!("`{option}` would delete {lost}"))
            .with_code(ErrorCode::NotConfirmed)
            .with_hint("add `--yes` to delete this data, or choose an empty target"));
    }
    let (prompt, question) = (
        context.reporter.prompt(),
        format!("This deletes {lost}. Continue?"),
    );
    match prompt.confirm(&question, "delete", Some("cancel")) {
        Some(true) => Ok(()),
        _ => Err(Error::failed("cancelled; nothing was deleted")
            .with_code(ErrorCode::NotConfirmed)
            .with_hint("choose an empty target to keep this data")),
    }
}

/// Returns standard output, if it can take the data.
pub(super) fn standard_output(context: &Context, is_binary: bool) -> Result<Box<dyn Write>, Error> {
    if context.ui.is_json() {
        return Err(
            Error::usage("cannot write both JSON and data to standard output")
                .with_hint("leave out `--json`"),
        );
    }
    if is_binary && io::stdout().is_terminal() {
        return Err(Error::usage(
            "cannot write a workbook to the terminal, nor a Parquet file: they are binary",
        )
        .with_hint("redirect the output: add `> FILE.xlsx` or `> FILE.parquet`"));
    }
    Ok(Box::new(io::stdout()))
}

fn print_preview(context: &Context, preview: &Preview) -> Result<(), Error> {
    for stream in &preview.streams {
        let rows = stream.rows.map(|rows| format!(", {rows} rows"));
        let text = format!(
            "would restore {}/{} to {}: {}{}{}",
            Printable(&stream.source),
            Printable(&stream.stream),
            Printable(&stream.target),
            schema_prefix(stream.kind),
            Size(stream.bytes),
            rows.unwrap_or_default()
        );
        context.ui.print_result("would_restore", stream, text)?;
    }
    for report in &preview.conversions {
        super::import_conversion::print(context, report)?;
    }
    for deletion in &preview.deletions {
        let object = WouldDelete {
            target: &deletion.target,
            files: deletion.files,
            directories: deletion.directories,
            bytes: deletion.bytes,
            objects: &deletion.objects,
        };
        let text = format!("would delete {}", Contents(deletion));
        context.ui.print_result("would_delete", &object, text)?;
    }
    super::import_conversion::conclude(&preview.conversions)
}

pub(super) fn describe(stream: &Restored<'_>) -> String {
    let what = match (stream.rows, stream.entries) {
        (0, 0) => schema_prefix(stream.kind).to_owned(),
        (rows, 0) => format!("{rows} rows, "),
        (_, 1) => "1 file or directory, ".to_owned(),
        (_, entries) => format!("{entries} files and directories, "),
    };
    let erased = match stream.erased {
        0 => String::new(),
        rows => format!("; rows erased again: {rows}"),
    };
    format!(
        "restored {}/{} to {}: {what}{}{erased}",
        Printable(stream.source),
        Printable(stream.stream),
        Printable(stream.target),
        Size(stream.bytes)
    )
}

/// Returns a text that distinguishes the two schema streams of a database, which have the same name.
fn schema_prefix(kind: StreamKind) -> &'static str {
    match kind {
        StreamKind::Before => "schema, ",
        StreamKind::After => "indexes and constraints, ",
        StreamKind::Table | StreamKind::Tree => "",
    }
}
