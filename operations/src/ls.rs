//! `souverain ls`: lists the files and tables of a snapshot.

use operations::{
    Error,
    input::{KeyOptions, SnapshotInput, path_pattern},
    text::{Printable, Size, file_time, iso_time},
};
use protocol::{
    manifest::StreamMeta,
    paths::{PathEntry, PathKind},
};
use serde::Serialize;
use snapshot::{
    contents::{self, PathPattern},
    disk::names::name_text,
    import::{self, Selection},
};

use crate::{context::Context, output::Lines};

/// List the files and tables of a snapshot
///
/// Prints the kind, size, time and name of each file, and the number of rows of each table. `souverain dump` accepts
/// these names. `souverain import` accepts files as --path NAME, and tables as --stream NAME. The kinds are: - file, d directory, l symbolic link, h hard link, p FIFO, t table.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Snapshot (see `souverain list --help`), or a CAR file
    #[arg(value_name = "CID|FILE.car")]
    input: SnapshotInput,
    /// List only this file, or this directory and everything in it; can be a glob, such as '**/*.pdf'
    #[arg(value_name = "PATH", value_parser = path_pattern())]
    path: Option<PathPattern>,
    /// List only this source (see `souverain show`); can be repeated
    #[arg(long = "source", value_name = "NAME")]
    sources: Vec<String>,
    #[command(flatten)]
    keys: KeyOptions,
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
        context.with_blocks(&self.input, &self.keys, "ls", |blocks, root| {
            let snapshot = context.open_snapshot(blocks, &root, &self.keys)?;
            let selection = Selection {
                sources: self.sources.clone(),
                ..Selection::default()
            };
            let sources = import::select(&snapshot, &selection)?;
            let (trees, pattern) = (contents::trees(&sources), self.path.as_ref());
            let mut lines = Lines::new(&context.ui);
            let mut count = 0;
            for tree in &trees {
                let progress = &context.progress;
                count += contents::list_files(
                    blocks,
                    &snapshot,
                    tree,
                    pattern,
                    progress,
                    |name, entry| print_file(&mut lines, name, &entry.entry),
                )?;
            }
            for table in contents::tables(&sources) {
                if pattern.is_none_or(|pattern| pattern.matches(table.name.as_bytes())) {
                    print_table(&mut lines, &table.name, &table.stream.meta)?;
                    count += 1;
                }
            }
            lines.finish()?;
            match pattern {
                Some(pattern) if count == 0 => {
                    let progress = &context.progress;
                    Err(contents::no_match(blocks, &snapshot, &trees, pattern, progress).into())
                }
                _ => Ok(()),
            }
        })
    }
}

fn print_file(lines: &mut Lines<'_>, name: &[u8], entry: &PathEntry) -> Result<(), Error> {
    let name = name_text(name);
    // The root of the only tree has no name.
    let name = match &*name {
        "" => ".",
        name => name,
    };
    let (letter, kind) = kind(entry.kind);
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

/// Returns the letter and the name of a kind.
pub(super) fn kind(kind: PathKind) -> (char, &'static str) {
    match kind {
        PathKind::Directory => ('d', "directory"),
        PathKind::File => ('-', "file"),
        PathKind::HardLink => ('h', "hard link"),
        PathKind::Symlink => ('l', "symbolic link"),
        PathKind::Fifo => ('p', "FIFO"),
    }
}
