//! Describes a restore before and after it runs.

use protocol::manifest::StreamKind;
use serde::Serialize;
use snapshot::{import::SourceReport, location, target::Deletion};

use super::{Checked, Contents, ConversionReport, Sequence, Settings};
use crate::{Error, Session, plain_files::warn_of_format, text::Printable};

/// The data that a restore would write and delete.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Preview {
    pub streams: Vec<PlannedStream>,
    pub deletions: Vec<Deletion>,
    /// Reports for the sources that go to another engine.
    pub conversions: Vec<ConversionReport>,
    pub is_dry_run: bool,
    /// True if the deletions are only rows of existing tables.
    pub is_data_only: bool,
    /// True if the options agree to the deletions. Otherwise, ask the user.
    pub is_confirmed: bool,
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct PlannedStream {
    pub source: String,
    /// Path or URL, without secrets.
    pub target: String,
    pub stream: String,
    pub kind: StreamKind,
    pub bytes: u64,
    pub rows: Option<u64>,
}

/// Result for one stream.
#[derive(Clone, Copy, Debug, Serialize)]
#[non_exhaustive]
pub struct Restored<'a> {
    pub source: &'a str,
    /// Path or URL, without secrets.
    pub target: &'a str,
    pub stream: &'a str,
    pub kind: StreamKind,
    pub bytes: u64,
    pub rows: u64,
    /// Number of rows that were erased again.
    pub erased: u64,
    /// Number of files, links and directories.
    pub entries: u64,
    pub skipped: &'a [String],
    pub notes: &'a [String],
}

impl Preview {
    pub(crate) fn new(
        sequence: &Sequence<'_>,
        checked: Option<&Checked>,
        settings: &Settings,
    ) -> Self {
        let mut streams = Vec::new();
        for (position, part) in sequence.sources.iter().enumerate() {
            let target = location::redact(&part.target.to_string_lossy());
            let excerpts = part.excerpts().into_iter().filter(|excerpt| {
                let meta = &excerpt.stream.meta;
                checked.is_none_or(|checked| {
                    !checked.conversions.ignores(position, meta.kind, &meta.name)
                })
            });
            streams.extend(excerpts.map(|excerpt| {
                let meta = sequence.snapshot.restored_meta(excerpt.stream);
                PlannedStream {
                    source: part.source.name.clone(),
                    target: target.clone(),
                    stream: meta.name.clone(),
                    kind: meta.kind,
                    bytes: meta.bytes,
                    rows: meta.rows,
                }
            }));
        }
        Self {
            streams,
            deletions: checked.map_or_else(Vec::new, |checked| checked.deletions.clone()),
            conversions: checked.map_or_else(Vec::new, |checked| {
                checked.conversions.reports(&sequence.sources)
            }),
            is_dry_run: settings.dry_run,
            is_data_only: settings.replace.data_only,
            is_confirmed: settings.replace.yes,
        }
    }

    /// Describes all deletions in one line. Returns `None` if there are none.
    pub fn lost(&self) -> Option<String> {
        let lost: Vec<_> = self
            .deletions
            .iter()
            .map(|one| Contents(one).to_string())
            .collect();
        (!lost.is_empty()).then(|| lost.join("; "))
    }

    /// Says what is deleted, if nobody was asked.
    pub(crate) fn warn_of_deletions(&self, session: &Session) -> Result<(), Error> {
        match self.lost().filter(|_| self.is_confirmed) {
            Some(lost) => session.warn("deletes-data", format!("This deletes {lost}")),
            None => Ok(()),
        }
    }
}

/// Returns true if nothing was left out.
pub(crate) fn is_complete(reports: &[SourceReport]) -> bool {
    let mut streams = reports.iter().flat_map(|source| &source.streams);
    streams.all(|stream| stream.skipped.is_empty())
}

/// Reports each stream, followed by its warnings. Fails if something was left out.
pub(crate) fn report_streams(
    session: &Session,
    reports: &[SourceReport],
    on_stream: &mut dyn FnMut(&Restored<'_>) -> Result<(), Error>,
) -> Result<(), Error> {
    let mut skipped = 0;
    for source in reports {
        let connector = connectors::of(&source.engine);
        let notes_are_warnings = connector.is_ok_and(|known| known.about().notes_are_warnings);
        for stream in &source.streams {
            let restored = Restored {
                source: &source.source,
                target: &source.target,
                stream: &stream.name,
                kind: stream.kind,
                bytes: stream.bytes,
                rows: stream.rows,
                erased: stream.erased,
                entries: stream.entries,
                skipped: &stream.skipped,
                notes: &stream.notes,
            };
            on_stream(&restored)?;
            for note in &stream.notes {
                // `--quiet` must not hide a note that asks the user to act.
                match notes_are_warnings {
                    true => session.warn("needs-action", Printable(note))?,
                    false => session.note(Printable(note)),
                }
            }
            for reason in &stream.skipped {
                // The reason already names the file.
                let what = match stream.kind {
                    StreamKind::Tree if reason.starts_with("./") => "",
                    _ => "left out: ",
                };
                session.warn("left-out", format!("{what}{}", Printable(reason)))?;
            }
            skipped += stream.skipped.len();
        }
        for warning in &source.warnings {
            session.warn("restore-differs", Printable(warning))?;
        }
        let engine = connectors::engine_of(source.target.as_ref());
        let target = engine.and_then(|engine| connectors::of(&engine).ok());
        if target.is_some_and(|target| target.dbms().is_some()) {
            for caution in &source.cautions {
                session.caution("existing-schema", Printable(caution))?;
            }
            for gap in &source.gaps {
                session.warn("left-out", Printable(gap))?;
            }
        } else {
            warn_of_format(session, source)?;
        }
    }
    if skipped == 0 {
        return Ok(());
    }
    let streams = reports.iter().flat_map(|source| &source.streams);
    if streams.map(|stream| stream.unfit).sum::<usize>() == skipped {
        let message = format!("entries that are renamed or left out: {skipped}");
        return Err(Error::incomplete(message).with_hint(
            "the content of all files is restored, and the snapshot is undamaged; for an exact \
             copy, restore to a Linux file system such as ext4",
        ));
    }
    Err(Error::unverified(match skipped {
        1 => "1 part was left out".to_owned(),
        _ => format!("{skipped} parts were left out"),
    })
    .with_hint(
        "everything else is restored, and the warnings give the reasons; if parts of the \
         snapshot are damaged, get an undamaged copy",
    ))
}
