//! Lists the files and tables of a snapshot.

use protocol::{
    manifest::StreamMeta,
    paths::{PathEntry, PathKind},
};
use snapshot::{
    contents::{self, PathPattern},
    import::Selection,
};

use crate::{
    Error, Session,
    erasures::ErasureOptions,
    input::{KeyOptions, SnapshotInput, path_pattern},
    place::PlaceOptions,
};

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Snapshot (see `souverain list --help`), or a CAR file
    #[arg(value_name = "CID|FILE.car")]
    pub input: SnapshotInput,
    /// List only this file, or this directory and everything in it; can be a glob, such as '**/*.pdf'
    #[arg(value_name = "PATH", value_parser = path_pattern())]
    pub path: Option<PathPattern>,
    /// List only this source (see `souverain show`); can be repeated
    #[arg(long = "source", value_name = "NAME")]
    pub sources: Vec<String>,
    #[command(flatten)]
    pub keys: KeyOptions,
    #[command(flatten)]
    pub erasures: ErasureOptions,
    #[command(flatten)]
    pub place: PlaceOptions,
}

impl Options {
    pub fn new(input: SnapshotInput) -> Self {
        Self {
            input,
            path: None,
            sources: Vec::new(),
            keys: KeyOptions::default(),
            erasures: ErasureOptions::default(),
            place: PlaceOptions::default(),
        }
    }
}

/// File or table of a snapshot.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Item<'a> {
    /// The root of the only tree has an empty name.
    File {
        name: &'a [u8],
        entry: &'a PathEntry,
    },
    Table {
        name: &'a str,
        meta: &'a StreamMeta,
    },
}

/// Passes first the files to `on_item`, without erased ones, and then the tables. Fails if a pattern matches nothing.
pub fn run(
    session: &Session,
    options: &Options,
    on_item: &mut dyn FnMut(Item<'_>) -> Result<(), Error>,
) -> Result<(), Error> {
    let (input, keys, place) = (&options.input, &options.keys, &options.place);
    options.erasures.check()?;
    let erasures = options.erasures.load(session, keys)?;
    place.with_snapshot(session, input, keys, "ls", |blocks, snapshot| {
        erasures.apply_to_files(session, blocks, &snapshot)?;

        let selection = Selection {
            sources: options.sources.clone(),
            ..Selection::default()
        };
        let sources = connectors::PLANNER.select(&snapshot, &selection)?;
        let (trees, pattern) = (contents::trees(&sources), options.path.as_ref());

        let mut count = 0;
        for tree in &trees {
            let progress = &session.progress;
            count +=
                contents::list_files(blocks, &snapshot, tree, pattern, progress, |name, entry| {
                    on_item(Item::File {
                        name,
                        entry: &entry.entry,
                    })
                })?;
        }
        for table in contents::tables(&sources) {
            if pattern.is_none_or(|pattern| pattern.matches(table.name.as_bytes())) {
                on_item(Item::Table {
                    name: &table.name,
                    meta: &table.stream.meta,
                })?;
                count += 1;
            }
        }

        match pattern {
            Some(pattern) if count == 0 => {
                let progress = &session.progress;
                Err(contents::no_match(blocks, &snapshot, &trees, pattern, progress).into())
            }
            _ => Ok(()),
        }
    })
}

/// Returns the letter and the name of a kind.
pub fn kind(kind: PathKind) -> (char, &'static str) {
    match kind {
        PathKind::Directory => ('d', "directory"),
        PathKind::File => ('-', "file"),
        PathKind::HardLink => ('h', "hard link"),
        PathKind::Symlink => ('l', "symbolic link"),
        PathKind::Fifo => ('p', "FIFO"),
    }
}
