//! Reads one file or table of a snapshot: as bytes with [`run`], or as values with [`rows`].
//!
//! The rows of erased persons are left out, and the log of the home gets an entry. Nothing is written to a database or a directory,
//! so a snapshot of others needs no `--trust-snapshot`.

use std::{ops::ControlFlow, slice};

use connectors::{PLANNER, database::StoredDatabase};
use protocol::manifest::Stream;
use snapshot::{
    blocks::Blocks,
    contents::{self, Item},
    import::{PlannedSource, Selection, Targets},
    open::OpenSnapshot,
    target::TableFormat,
};
use tables::{
    database::{Database, Scan},
    rows::{MalformedRow, RowCodec},
};

pub use tables::rows::{Value, ValueKind};

use crate::{
    Error, ErrorCode, Session,
    erasures::ErasureOptions,
    input::{KeyOptions, SnapshotInput, path_pattern},
    place::PlaceOptions,
    restore::{
        Format, OpenWriter, PathPattern, begin_log_entry,
        file::hold_snapshot,
        gaps::warn_of_gaps,
        output::{Output, only_source_with_tables},
    },
};

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Snapshot (see `souverain list --help`), or a CAR file
    #[arg(value_name = "CID|FILE.car")]
    pub input: SnapshotInput,
    /// File or table, as `souverain ls` prints it; if both have this name, the table. The schema of a table can be left out
    #[arg(value_name = "PATH|TABLE", value_parser = path_pattern(), required_unless_present = "format")]
    pub item: Option<PathPattern>,
    /// Look only in this source (see `souverain show`); can be repeated
    #[arg(long = "source", value_name = "NAME")]
    pub sources: Vec<String>,
    /// Write a table in this plain format
    #[arg(long, value_name = "FORMAT", value_enum)]
    pub format: Option<Format>,
    #[command(flatten)]
    pub keys: KeyOptions,
    #[command(flatten)]
    pub place: PlaceOptions,
    #[command(flatten)]
    pub erasures: ErasureOptions,
}

/// Row of a table, without its generated columns.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Row<'a> {
    pub columns: &'a [String],
    /// Value of each column, or `None` for NULL.
    pub values: &'a [Option<Value<'a>>],
}

impl Options {
    /// Reads a snapshot with the identity of the home.
    pub fn new(input: SnapshotInput) -> Self {
        Self {
            input,
            item: None,
            sources: Vec::new(),
            format: None,
            keys: KeyOptions::default(),
            place: PlaceOptions::default(),
            erasures: ErasureOptions::default(),
        }
    }

    fn selection(&self) -> Selection {
        Selection {
            sources: self.sources.clone(),
            format: self.format.map(Into::into),
            ..Selection::default()
        }
    }

    /// Opens the snapshot for `work`, and logs that its data went to `target`.
    fn read(
        &self,
        session: &Session,
        target: &str,
        work: impl FnOnce(&dyn Blocks, &OpenSnapshot, &[PlannedSource<'_>]) -> Result<(), Error>,
    ) -> Result<(), Error> {
        self.erasures.check()?;
        let (held, opening) = hold_snapshot(session, &self.input, &self.place, &self.keys, "dump")?;
        let read = || {
            begin_log_entry(session, &held.root, target)?;
            let snapshot = opening.open(session, &*held.blocks, &held.root)?;
            let sources = PLANNER.select(&snapshot, &self.selection())?;
            work(&*held.blocks, &snapshot, &sources)?;
            session.log_entry.record_restore()
        };
        session.logged(|| read().map_err(|error| held.explain(error)))
    }

    fn apply_erasures(
        &self,
        session: &Session,
        blocks: &dyn Blocks,
        snapshot: &OpenSnapshot,
        source: &[PlannedSource<'_>],
    ) -> Result<(), Error> {
        let erasures = self.erasures.load(session, &self.keys)?;
        erasures.apply(session, blocks, snapshot, source).map(drop)
    }
}

/// Writes [`Options::item`], or without it a workbook with all tables of a source.
pub fn run(session: &Session, options: &Options, open: &OpenWriter<'_>) -> Result<(), Error> {
    if options.item.is_none() && options.format != Some(Format::Xlsx) {
        return Err(Error::usage("this format takes only one table")
            .with_hint("name a table (see `souverain ls`), or write all with `--format xlsx`"));
    }
    options.read(session, "standard output", |blocks, snapshot, sources| {
        let output = Output {
            session,
            blocks,
            snapshot,
            open,
        };
        let Some(item) = &options.item else {
            let source = slice::from_ref(only_source_with_tables(sources)?);
            options.apply_erasures(session, blocks, snapshot, source)?;
            return output.write_plain(source, TableFormat::Xlsx);
        };
        let (tables, name) = (contents::tables(sources), item.to_string());
        let selection = options.selection();
        let table = match tables.iter().find(|table| table.name == name) {
            Some(table) => table,
            None => {
                let (into, files) = (Targets::Common("-".into()), slice::from_ref(item));
                warn_of_gaps(session, &snapshot.manifest, sources, files)?;
                let progress = &session.progress;
                match PLANNER.plan_files(blocks, snapshot, &into, &selection, files, progress) {
                    Ok(files) => {
                        options.apply_erasures(session, blocks, snapshot, &files)?;
                        // The file may be an erased person's.
                        let files = match snapshot.erased_files() {
                            0 => files,
                            _ => PLANNER.plan_files(
                                blocks,
                                snapshot,
                                &into,
                                &selection,
                                slice::from_ref(item),
                                progress,
                            )?,
                        };
                        return output.write_file(&files);
                    }
                    Err(error) => find_table(snapshot, &tables, &name)?.ok_or(error)?,
                }
            }
        };
        options.apply_erasures(session, blocks, snapshot, source_of(sources, table.stream))?;
        output.write_table(table.stream, selection.format)
    })
}

/// Passes each row of a table to `visit`, and stops at its first error. The name of the table can lack the schema.
///
/// The observer gets a warning if the export left out data of the source. [`Options::item`] and [`Options::format`] have no effect.
pub fn rows(
    session: &Session,
    options: &Options,
    table: &str,
    mut visit: impl FnMut(Row<'_>) -> Result<(), Error>,
) -> Result<(), Error> {
    let options = &Options {
        format: None,
        ..options.clone()
    };
    let unknown = || {
        Error::failed(format!("the snapshot has no table {table}"))
            .with_code(ErrorCode::NoSuchTable)
            .with_hint("`souverain ls` lists the contents of the snapshot")
    };
    let malformed = |_: MalformedRow| Error::unverified(format!("a row of {table} is malformed"));
    options.read(session, "a program", |blocks, snapshot, sources| {
        let tables = contents::tables(sources);
        let found = match tables.iter().find(|known| known.name == table) {
            None => find_table(snapshot, &tables, table)?,
            exact => exact,
        };
        let stream = found.ok_or_else(unknown)?.stream;
        let source = source_of(sources, stream);
        warn_of_gaps(session, &snapshot.manifest, source, &[])?;
        options.apply_erasures(session, blocks, snapshot, source)?;

        let source = stream.meta.source as usize;
        let mut database = StoredDatabase::open(blocks, snapshot, source, &session.progress)?;
        let description = database.description();
        let mut known = description.tables.iter().enumerate();
        let (index, described) = known
            .find(|(_, known)| known.name == stream.meta.name)
            .ok_or_else(unknown)?;
        let codec = RowCodec::new(description.syntax, described);
        let columns: Vec<_> = described
            .row_columns()
            .map(|column| column.name.clone())
            .collect();
        let (mut fields, mut outcome) = (Vec::new(), Ok(()));
        database.read_rows(Scan::all(index), &mut |line| {
            let values = codec.split(line, &mut fields).and_then(|()| {
                let values = fields
                    .iter()
                    .map(|field| codec.decode(&line[field.clone()]));
                values.collect::<Result<Vec<_>, _>>()
            });
            outcome = values.map_err(malformed).and_then(|values| {
                visit(Row {
                    columns: &columns,
                    values: &values,
                })
            });
            match outcome {
                Ok(()) => ControlFlow::Continue(()),
                Err(_) => ControlFlow::Break(()),
            }
        })?;
        outcome
    })
}

/// Returns the source that has this stream.
fn source_of<'p, 's>(sources: &'p [PlannedSource<'s>], table: &Stream) -> &'p [PlannedSource<'s>] {
    let has_table =
        |part: &&PlannedSource<'_>| part.streams.iter().any(|own| std::ptr::eq(*own, table));
    sources.iter().find(has_table).map_or(&[], slice::from_ref)
}

/// Finds a table by a name that can contain the source, as in `shop/orders`, and can lack the schema.
fn find_table<'a>(
    snapshot: &OpenSnapshot,
    tables: &'a [Item<'a>],
    name: &str,
) -> Result<Option<&'a Item<'a>>, Error> {
    let is_named = |table: &&Item<'_>| {
        let meta = &table.stream.meta;
        let source = &snapshot.manifest.sources[meta.source as usize].name;
        let own = name
            .strip_prefix(source)
            .and_then(|rest| rest.strip_prefix('/'));
        let without_schema = meta.name.split_once('.').map(|(_, table)| table);
        [Some(name), own]
            .into_iter()
            .flatten()
            .any(|name| name == meta.name || Some(name) == without_schema)
    };
    match tables.iter().filter(is_named).collect::<Vec<_>>()[..] {
        [] => Ok(None),
        [table] => Ok(Some(table)),
        ref several => {
            let names: Vec<_> = several.iter().map(|table| table.name.as_str()).collect();
            let message = format!("{} tables have the name {name}", names.len());
            Err(Error::failed(message)
                .with_code(ErrorCode::AmbiguousName)
                .with_hint(format!("choose one: {}", names.join(", "))))
        }
    }
}
