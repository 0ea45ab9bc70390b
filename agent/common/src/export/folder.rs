//! `--format parquet --output DIR`: writes a database as a folder of plain files, through a temporary snapshot.

use std::{path::Path, time::Instant};

use connectors::{Buckets, PLANNER};
use protocol::manifest::{SourceMeta, StreamKind};
use snapshot::{
    disk::deletion::refuse_home,
    export::ExportReport,
    home::Home,
    import::{self, Selection, Targets},
    source::{Source, SourceError},
    target::{ImportOptions, TableFormat},
    writing::SnapshotWriter,
};

use super::{FileReport, OnEvent, Options, report};
use crate::{
    Error, ErrorCode, Session, own_sql,
    plain_files::{self, warn_of_format},
    temporary_snapshot::encrypt,
};

impl Options {
    /// Writes a file for each table, and completes the entry of the log.
    pub(super) fn write_folder(
        &self,
        session: &Session,
        home: Option<&Home>,
        (path, format): (&Path, TableFormat),
        on_event: OnEvent<'_>,
    ) -> Result<FileReport, Error> {
        if path == Path::new("-") {
            let message = format!("cannot write {} files to standard output", format.name());
            return Err(Error::usage(message).with_hint("name a new directory with `--output`"));
        }
        refuse_home(path)?;
        if path
            .read_dir()
            .is_ok_and(|mut entries| entries.next().is_some())
            || path.is_file()
        {
            let message = format!("{} already exists", path.display());
            return Err(Error::failed(message)
                .with_code(ErrorCode::TargetExists)
                .with_hint("name a new or empty directory"));
        }
        let (started, origin) = (Instant::now(), self.origin(session, home));
        let (blocks, snapshot) = self.with_only_source(session, home, on_event, |source, _| {
            encrypt(session, Box::new(Borrowed(source)), origin, None)
        })?;
        self.report_source(session, &snapshot.manifest.sources[0], on_event)?;
        let streams = || snapshot.manifest.streams.iter().map(|stream| &stream.meta);
        let counts = ExportReport {
            bytes: streams().map(|meta| meta.bytes).sum(),
            streams: streams().count() as u64,
            rows: streams().filter_map(|meta| meta.rows).sum(),
            ..ExportReport::default()
        };
        let mut written = FileReport {
            path: path.display().to_string(),
            id: None,
            tables: streams()
                .filter(|meta| meta.kind == StreamKind::Table)
                .count() as u64,
            rows: counts.rows,
            bytes: counts.bytes,
            seconds: 0.0,
        };
        let selection = Selection {
            format: Some(format),
            ..Selection::default()
        };
        let planned = PLANNER.plan(&snapshot, &Targets::Common(path.into()), &selection)?;
        if self.dry_run {
            plain_files::rehearse(session, &blocks, &snapshot, &planned)?;
        } else {
            let open = || connectors::open_targets(&planned, &Buckets::default());
            let (options, progress) = (ImportOptions::default(), &session.progress);
            import::check(&blocks, &snapshot, &planned, open()?, options, progress)?;
            let id = own_sql::id(session, &blocks, &snapshot, 0)?;
            report::add_to_log(session, &counts, &id);
            // An export that cannot be recorded must leave no file.
            session.log_entry.record_before_publishing()?;
            let _step = session.step("writing");
            for source in import::import(&blocks, &snapshot, &planned, open()?, options, progress)?
            {
                warn_of_format(session, &source)?;
            }
            let files = path.read_dir().into_iter().flatten().flatten();
            written.bytes = files
                .filter_map(|file| Some(file.metadata().ok()?.len()))
                .sum();
            written.id = Some(id.to_string());
        }
        written.seconds = started.elapsed().as_secs_f64();
        Ok(written)
    }
}

/// Source that its owner keeps.
struct Borrowed<'a>(&'a mut dyn Source);

impl Source for Borrowed<'_> {
    fn size_hint(&self) -> Option<u64> {
        self.0.size_hint()
    }

    fn identity(&self) -> Vec<u8> {
        self.0.identity()
    }

    fn selection(&self) -> protocol::selection::Selection {
        self.0.selection()
    }

    fn read(&mut self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError> {
        self.0.read(output)
    }
}
