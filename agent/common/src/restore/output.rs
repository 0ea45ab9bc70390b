//! Writes one file or table, or a workbook, to a writer.

use std::io::Write;

use connectors::plain::TableTarget;
use protocol::{
    manifest::{Stream, StreamKind},
    paths::PathKind,
};
use snapshot::{
    blocks::Blocks,
    import::{self, PlannedSource, Selection},
    open::OpenSnapshot,
    reading::Excerpt,
    target::{Content, ImportOptions, TableFormat, Target, TargetError},
};

use crate::{Error, Session, plain_files::warn_of_format, text::Printable};

/// Function that returns the writer just before the data comes. Its argument is true for a binary format. Errors and
/// the log call the writer "standard output".
pub type OpenWriter<'a> = dyn Fn(bool) -> Result<Box<dyn Write>, Error> + 'a;

type Sink<'a> = dyn FnMut(&[u8]) -> Result<(), TargetError> + 'a;

pub(crate) struct Output<'a> {
    pub(crate) session: &'a Session,
    pub(crate) blocks: &'a dyn Blocks,
    pub(crate) snapshot: &'a OpenSnapshot,
    pub(crate) open: &'a OpenWriter<'a>,
}

impl Output<'_> {
    /// Writes the only selected file or table, or a workbook with all selected tables.
    pub(super) fn write_selected(
        &self,
        sources: &[PlannedSource<'_>],
        selection: &Selection,
    ) -> Result<(), Error> {
        if sources.iter().any(|part| part.files.is_some()) {
            return self.write_file(sources);
        }
        if selection.format == Some(TableFormat::Xlsx) {
            let source = std::slice::from_ref(only_source_with_tables(sources)?);
            return self.write_plain(source, TableFormat::Xlsx);
        }
        let streams = sources.iter().flat_map(|part| &part.streams);
        let is_wanted = |stream: &&&_| {
            let Stream { meta, .. } = **stream;
            meta.kind == StreamKind::Table && selection.streams.contains(&meta.name)
        };
        match streams.filter(is_wanted).collect::<Vec<_>>()[..] {
            [&table] => self.write_table(table, selection.format),
            _ => Err(
                Error::usage("only one file or table can be written to standard output")
                    .with_hint("choose one with `--path PATH` or `--stream TABLE`"),
            ),
        }
    }

    pub(crate) fn write_file(&self, sources: &[PlannedSource<'_>]) -> Result<(), Error> {
        let files: Vec<_> = sources.iter().flat_map(|part| &part.files).collect();
        let count: u64 = files.iter().map(|files| files.count).sum();
        let file = match files[..] {
            [file] if count == 1 => file,
            _ => {
                let message = format!("cannot write {count} files to standard output");
                return Err(Error::failed(message).with_hint(
                    "`souverain ls` lists them; `souverain import --path` restores them",
                ));
            }
        };
        if !matches!(file.kind, PathKind::File | PathKind::HardLink) {
            let message = format!(
                "cannot write a {} to standard output",
                crate::ls::kind(file.kind).1
            );
            return Err(Error::failed(message).with_hint("`souverain import --path` restores it"));
        }
        let excerpt = file.excerpt();
        self.write(excerpt, |content, out| {
            connectors::tree::read_file(&excerpt.stream.meta, content, out)
        })
    }

    pub(crate) fn write_table(
        &self,
        table: &Stream,
        format: Option<TableFormat>,
    ) -> Result<(), Error> {
        if let Some(format) = format {
            return self.write_plain_table(table, format);
        }
        self.write(table.into(), |content, out| {
            loop {
                let bytes = content
                    .fill_buf()
                    .map_err(TargetError::unreadable(&table.meta.name))?;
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
    fn write_plain_table(&self, table: &Stream, format: TableFormat) -> Result<(), Error> {
        let source = &self.snapshot.manifest.sources[table.meta.source as usize];
        let selection = Selection {
            sources: vec![source.name.clone()],
            streams: vec![table.meta.name.clone()],
            ..Selection::default()
        };
        let planned = connectors::PLANNER.select(self.snapshot, &selection)?;
        self.write_plain(&planned, format)
    }

    /// Writes the selected tables of one source in a plain format.
    pub(crate) fn write_plain(
        &self,
        planned: &[PlannedSource<'_>],
        format: TableFormat,
    ) -> Result<(), Error> {
        let out = (self.open)(format.is_binary())?;
        self.session.log_entry.add_detail("format", format.name());
        let target = TableTarget::new(out, "standard output", format);
        let (options, progress) = (ImportOptions::default(), &self.session.progress);
        let targets: Vec<Box<dyn Target>> = vec![Box::new(target)];
        for report in import::import(
            self.blocks,
            self.snapshot,
            planned,
            targets,
            options,
            progress,
        )? {
            warn_of_format(self.session, &report)?;
        }
        Ok(())
    }

    fn write(
        &self,
        excerpt: Excerpt<'_>,
        copy: impl FnOnce(&mut dyn Content, &mut Sink<'_>) -> Result<(), TargetError>,
    ) -> Result<(), Error> {
        let mut writer = (self.open)(false)?;
        let mut out = |bytes: &[u8]| {
            writer
                .write_all(bytes)
                .map_err(TargetError::unwritable("standard output".as_ref()))
        };
        let progress = &self.session.progress;
        import::read(self.blocks, self.snapshot, excerpt, progress, |content| {
            copy(content, &mut out)
        })?;
        writer.flush()?;
        Ok(())
    }
}

/// Returns the source whose tables become a workbook.
pub(crate) fn only_source_with_tables<'p, 's>(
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
