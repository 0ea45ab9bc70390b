//! `souverain ls`: lists the files and tables of a snapshot.

use operations::{
    Error,
    ls::{self, Item},
    text::{Printable, Size, file_time, iso_time},
};
use protocol::{
    manifest::StreamMeta,
    paths::{PathEntry, PathKind},
};
use serde::Serialize;
use snapshot::disk::names::name_text;

use crate::{context::Context, output::Lines};

/// List the files and tables of a snapshot
///
/// Prints the kind, size, time and name of each file, and the number of rows of each table. `souverain dump` accepts
/// these names. `souverain import` accepts files as --path NAME, and tables as --stream NAME. The kinds are: - file, d directory, l symbolic link, h hard link, p FIFO, t table.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    options: ls::Options,
}

#[derive(Serialize)]
struct JsonFile<'a> {
    name: &'a str,
    kind: &'static str,
    bytes: u64,
    modified: String,
    mode: String,
    hash: Option<String>,
}

#[derive(Serialize)]
struct JsonTable<'a> {
    name: &'a str,
    rows: u64,
    bytes: u64,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let mut lines = Lines::new(&context.ui);
        ls::run(context, &self.options, &mut |item| match item {
            Item::File { name, entry } => print_file(&mut lines, name, entry),
            Item::Table { name, meta } => print_table(&mut lines, name, meta),
            _ => Ok(()),
        })?;
        lines.finish()
    }
}

fn print_file(lines: &mut Lines<'_>, name: &[u8], entry: &PathEntry) -> Result<(), Error> {
    let name = name_text(name);
    // The root of the only tree has no name.
    let name = match &*name {
        "" => ".",
        name => name,
    };
    let (letter, kind) = ls::kind(entry.kind);
    let file = JsonFile {
        name,
        kind,
        bytes: entry.size,
        modified: iso_time(entry.seconds, entry.nanos),
        mode: format!("{:04o}", entry.mode),
        hash: entry.hash.map(|hash| blake3::Hash::from(hash).to_string()),
    };
    let slash = if entry.kind == PathKind::Directory {
        "/"
    } else {
        ""
    };
    let size = match entry.kind {
        PathKind::File => Size(entry.size).to_string(),
        _ => String::new(),
    };
    let time = file_time(entry.seconds);
    lines.print(
        "file",
        &file,
        format_args!("{letter} {size:>10}  {time:16}  {}{slash}", Printable(name)),
    )
}

fn print_table(lines: &mut Lines<'_>, name: &str, meta: &StreamMeta) -> Result<(), Error> {
    let table = JsonTable {
        name,
        rows: meta.rows.unwrap_or_default(),
        bytes: meta.bytes,
    };
    let (size, rows) = (
        Size(table.bytes).to_string(),
        match table.rows {
            1 => "1 row".to_owned(),
            rows => format!("{rows} rows"),
        },
    );
    lines.print(
        "table",
        &table,
        format_args!("t {size:>10}  {rows:16}  {}", Printable(name)),
    )
}
