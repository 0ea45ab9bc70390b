//! `souverain dump`: writes one file or table to standard output.

use std::io::{self, IsTerminal, Write};

use cid::Cid;
use connectors::plain::TableTarget;
use operations::{
    Error,
    erasures::ErasureOptions,
    input::{KeyOptions, SnapshotInput, path_pattern},
    restore::{Format as FormatArg, gaps::warn_of_gaps},
    text::Printable,
};
use protocol::{
    log::entry::Action,
    manifest::{Stream, StreamKind},
    paths::PathKind,
};
use snapshot::{
    blocks::Blocks,
    contents::{self, Item, PathPattern},
    import::{self, PlannedSource, Selection},
    open::OpenSnapshot,
    reading::Excerpt,
    target::{Content, ImportOptions, TableFormat, Target, TargetError},
};

use crate::context::Context;

/// Write one file or table of a snapshot to standard output
///
/// Without --format, a table is written as SQL, which the program of the database can load into an existing table: INSERT
/// statements for sqlite3, or COPY for psql. With --format xlsx and no table, all tables of a source become one workbook.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain dump latest uploads/42/contract.txt | less\n  \
    souverain dump latest~3 public.orders | psql shop\n  \
    souverain dump latest public.orders --format csv > orders.csv\n  \
    souverain dump latest --format xlsx > shop.xlsx")]
pub(crate) struct Args {
    /// Snapshot (see `souverain list --help`), or a CAR file
    #[arg(value_name = "CID|FILE.car")]
    input: SnapshotInput,
    /// File or table, as `souverain ls` prints it; if both have this name, the table. The schema of a table can be left out
    #[arg(value_name = "PATH|TABLE", value_parser = path_pattern(), required_unless_present = "format")]
    item: Option<PathPattern>,
    /// Look only in this source (see `souverain show`); can be repeated
    #[arg(long = "source", value_name = "NAME")]
    sources: Vec<String>,
    /// Write a table in this plain format
    #[arg(long, value_name = "FORMAT", value_enum)]
    format: Option<FormatArg>,
    #[command(flatten)]
    keys: KeyOptions,
    #[command(flatten)]
    erasures: ErasureOptions,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        if self.item.is_none() && self.format != Some(FormatArg::Xlsx) {
            return Err(Error::usage("this format takes only one table").with_hint(
                "name a table (see `souverain ls`), or write all with `--format xlsx`",
            ));
        }
        context.with_blocks(&self.input, &self.keys, "dump", |blocks, root| {
            begin_log_entry(context, &root, "standard output")?;
            let snapshot = context.open_snapshot(blocks, &root, &self.keys)?;
            let selection = Selection {
                sources: self.sources.clone(),
                format: self.format.map(Into::into),
                ..Selection::default()
            };
            let sources = connectors::PLANNER.select(&snapshot, &selection)?;
            let Some(item) = &self.item else {
                let source = std::slice::from_ref(only_source_with_tables(&sources)?);
                let erasures = self.erasures.load(context, &self.keys)?;
                erasures.apply(context, blocks, &snapshot, source)?;
                write_plain(context, blocks, &snapshot, source, TableFormat::Xlsx)?;
                return context.log_entry.record_restore();
            };
            let (tables, name) = (contents::tables(&sources), item.to_string());
            let mut table = tables.iter().find(|table| table.name == name);
            if table.is_none() {
                let (into, files) = (
                    import::Targets::Common("-".into()),
                    std::slice::from_ref(item),
                );
                warn_of_gaps(context, &sources, files)?;
                let progress = &context.progress;
                match connectors::PLANNER
                    .plan_files(blocks, &snapshot, &into, &selection, files, progress)
                {
                    Ok(files) => write_file(context, blocks, &snapshot, &files)?,
                    Err(error) => {
                        table = find_table(&snapshot, &tables, &name)?;
                        if table.is_none() {
                            return Err(error.into());
                        }
                    }
                }
            }
            if let Some(table) = table {
                let has_table = |part: &PlannedSource<'_>| {
                    part.streams
                        .iter()
                        .any(|stream| std::ptr::eq(*stream, table.stream))
                };
                let source = sources
                    .iter()
                    .find(|part| has_table(part))
                    .map_or(&[][..], std::slice::from_ref);
                let erasures = self.erasures.load(context, &self.keys)?;
                erasures.apply(context, blocks, &snapshot, source)?;
                write_table(context, blocks, &snapshot, table.stream, selection.format)?;
            }
            context.log_entry.record_restore()
        })
    }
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
            Err(Error::failed(message).with_hint(format!("choose one: {}", names.join(", "))))
        }
    }
}

/// Returns the source whose tables become a workbook.
fn only_source_with_tables<'p, 's>(
    sources: &'p [PlannedSource<'s>],
) -> Result<&'p PlannedSource<'s>, Error> {
    let has_tables = |part: &&PlannedSource<'_>| {
        let mut streams = part.streams.iter();
        streams.any(|stream| stream.meta.kind == StreamKind::Table)
    };
    match sources.iter().filter(has_tables).collect::<Vec<_>>()[..] {
        [] => Err(Error::failed("cannot write a workbook: there is no table")
            .with_hint("`souverain ls` lists the contents of the snapshot")),
        [source] => Ok(source),
        ref several => {
            let names: Vec<_> = several.iter().map(|part| &*part.source.name).collect();
            let message = format!(
                "a workbook takes one source, but {} have tables",
                names.len()
            );
            let hint = format!(
                "choose one with `--source`: {}",
                Printable(&names.join(", "))
            );
            Err(Error::usage(message).with_hint(hint))
        }
    }
}

/// Prints remarks about data that is complete. They change no exit code, even if nobody can read them.
pub(super) fn print_cautions(context: &Context, cautions: &[String]) {
    for caution in cautions {
        let _ = context.ui.caution(Printable(caution));
    }
}

/// Begins the log entry of a restore.
pub(super) fn begin_log_entry(context: &Context, root: &Cid, target: &str) -> Result<(), Error> {
    if let Some(home) = context.open_home_if_any()? {
        // A restore must work even if others have to confirm the log first.
        context
            .log_entry
            .begin_with_late_check(&home, Action::IMPORT)?;
        context.log_entry.add_subject(root);
        context.log_entry.add_detail("target", target);
    }
    Ok(())
}

fn write_file(
    context: &Context,
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    sources: &[PlannedSource<'_>],
) -> Result<(), Error> {
    let files: Vec<_> = sources.iter().flat_map(|part| &part.files).collect();
    let count: u64 = files.iter().map(|files| files.count).sum();
    let file = match files[..] {
        [file] if count == 1 => file,
        _ => {
            let message = format!("cannot write {count} files to standard output");
            return Err(Error::failed(message)
                .with_hint("`souverain ls` lists them; `souverain import --path` restores them"));
        }
    };
    if !matches!(file.kind, PathKind::File | PathKind::HardLink) {
        let message = format!(
            "cannot write a {} to standard output",
            super::ls::kind(file.kind).1
        );
        return Err(Error::failed(message).with_hint("`souverain import --path` restores it"));
    }
    let excerpt = file.excerpt();
    write(context, blocks, snapshot, excerpt, |content, out| {
        connectors::files::restore::read_file(&excerpt.stream.meta, content, out)
    })
}

fn write_table(
    context: &Context,
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    table: &Stream,
    format: Option<TableFormat>,
) -> Result<(), Error> {
    if let Some(format) = format {
        return write_plain_table(context, blocks, snapshot, table, format);
    }
    write(context, blocks, snapshot, table.into(), |content, out| {
        loop {
            let bytes = content.fill_buf().map_err(|cause| TargetError::Content {
                stream: table.meta.name.clone(),
                cause,
            })?;
            if bytes.is_empty() {
                return Ok(());
            }
            out(bytes)?;
            let len = bytes.len();
            content.consume(len);
        }
    })
}

/// Writes a table in a plain format. This also reads the schema, which has the encoding of the text.
fn write_plain_table(
    context: &Context,
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    table: &Stream,
    format: TableFormat,
) -> Result<(), Error> {
    let source = &snapshot.manifest.sources[table.meta.source as usize];
    let selection = Selection {
        sources: vec![source.name.clone()],
        streams: vec![table.meta.name.clone()],
        ..Selection::default()
    };
    let planned = connectors::PLANNER.select(snapshot, &selection)?;
    write_plain(context, blocks, snapshot, &planned, format)
}

/// Writes the selected tables of one source in a plain format.
fn write_plain(
    context: &Context,
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    planned: &[PlannedSource<'_>],
    format: TableFormat,
) -> Result<(), Error> {
    refuse_json(context)?;
    if format == TableFormat::Xlsx && io::stdout().is_terminal() {
        return Err(
            Error::usage("cannot write a workbook to the terminal: it is binary")
                .with_hint("redirect the output: add `> FILE.xlsx`"),
        );
    }
    context.log_entry.add_detail("format", format.name());
    let target = TableTarget::new(io::stdout(), "standard output", format);
    let (options, progress) = (ImportOptions::default(), &context.progress);
    let targets: Vec<Box<dyn Target>> = vec![Box::new(target)];
    for report in import::import(blocks, snapshot, planned, targets, options, progress)? {
        print_cautions(context, &report.cautions);
    }
    Ok(())
}

/// Refuses `--json`: standard output is for the data.
fn refuse_json(context: &Context) -> Result<(), Error> {
    match context.ui.is_json() {
        true => Err(
            Error::usage("cannot write both JSON and data to standard output")
                .with_hint("leave out `--json`"),
        ),
        false => Ok(()),
    }
}

type Output<'a> = dyn FnMut(&[u8]) -> Result<(), TargetError> + 'a;

fn write(
    context: &Context,
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    excerpt: Excerpt<'_>,
    copy: impl FnOnce(&mut dyn Content, &mut Output<'_>) -> Result<(), TargetError>,
) -> Result<(), Error> {
    refuse_json(context)?;
    let mut stdout = io::stdout().lock();
    let mut out = |bytes: &[u8]| {
        stdout.write_all(bytes).map_err(|cause| TargetError::Io {
            path: "standard output".into(),
            cause,
        })
    };
    let progress = &context.progress;
    import::read(blocks, snapshot, excerpt, progress, |content| {
        copy(content, &mut out)
    })?;
    stdout.flush()?;
    Ok(())
}
