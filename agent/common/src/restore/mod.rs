//! Restores a snapshot into databases and directories: `souverain import`.
//!
//! [`prepare`] reads and checks, and changes nothing. [`Planned::apply`] writes. The rows of erased persons are left out, a
//! snapshot of others gets no privileges in the target, and the log of the home gets an entry.
//!
//! ```no_run
//! # use souverain_common::{Session, Silent, restore};
//! let session = Session::open("/var/lib/souverain", Silent)?;
//! let options = restore::Options::new("latest".parse()?, "sqlite:shop.sqlite");
//! let report = restore::prepare(&session, &options)?.apply()?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod casts;
mod conversion;
mod conversion_report;
pub(crate) mod file;
mod format;
pub(crate) mod gaps;
mod loads;
mod losses;
mod options;
pub(crate) mod output;
mod parts;
mod replace;
pub(crate) mod report;
mod sequence;
mod table_reader;
mod targets;
pub(crate) mod tenant_options;
mod trust;

use std::{collections::BTreeSet, path::PathBuf};

use cid::Cid;
use protocol::log::entry::Action;
use snapshot::{blocks::Blocks, import::Targets, open::OpenSnapshot};

use self::output::Output;
use crate::{
    Error, Session, buckets,
    erasures::Erased,
    session::{HeldBlocks, PendingEntry},
    text::Printable,
};

pub use self::{
    conversion::ConversionOptions,
    conversion_report::{ConversionReport, ConvertedColumn, ConvertedTable},
    format::Format,
    options::{Options, Settings},
    output::OpenWriter,
    replace::{Contents, ReplaceOptions},
    report::{PlannedStream, Preview, Restored},
    trust::TrustOptions,
};
pub(crate) use self::{
    sequence::{Checked, Sequence},
    targets::parse_targets,
};
pub use connectors::conversion::{Loss, Retyped};
pub use connectors::loader::{LoadedColumn, LoadedTable};
pub use protocol::manifest::StreamKind;
pub use snapshot::{
    contents::PathPattern,
    import::{RestoredStream, SourceReport},
    target::Deletion,
};
pub use tables::{
    convert::{LeftOut, Renamed},
    values::LossKind,
};

/// Opens a snapshot, selects the data, searches it for erased persons, and checks the targets.
pub fn prepare<'a>(session: &'a Session, options: &Options) -> Result<Planned<'a>, Error> {
    if options.tenant.is_given() {
        return Err(
            Error::usage("a restore cannot write one tenant into a live database")
                .with_hint("call `put_back::run`"),
        );
    }
    let into = parse_targets(session, &options.into)?;
    let (input, opening) = file::hold(session, options)?;
    let (inputs, in_buckets) = match &opening {
        file::Opening::AtPlace(place) => place.folders(),
        _ => Default::default(),
    };
    let mut settings = Settings {
        buckets: buckets::access_except(session, &options.storage, in_buckets)?,
        ..options.settings.clone()
    };
    settings.trust.is_for_folder = matches!(opening, file::Opening::Folder(_));
    let open = |blocks: &dyn Blocks, root: &Cid| opening.open(session, blocks, root);
    Planned::new(session, input, open, into, &settings, &inputs)
}

/// A restore that is checked, and has not begun. Dropping it leaves no trace.
pub struct Planned<'a> {
    session: &'a Session,
    input: HeldBlocks,
    selected: Selected,
    into: Targets,
    settings: Settings,
    erased: Erased,
    /// `None` if the data goes to a writer.
    checked: Option<Checked>,
    log_entry: Option<PendingEntry>,
}

self_cell::self_cell!(
    struct Selected {
        owner: OpenSnapshot,
        #[covariant]
        dependent: Sequence,
    }
);

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Report {
    pub sources: Vec<SourceReport>,
}

impl<'a> Planned<'a> {
    /// Prepares the restore of a snapshot, which `open` decrypts after the log entry has begun. The restore may not delete
    /// `inputs`.
    pub(crate) fn new(
        session: &'a Session,
        input: HeldBlocks,
        open: impl FnOnce(&dyn Blocks, &Cid) -> Result<OpenSnapshot, Error>,
        into: Targets,
        settings: &Settings,
        inputs: &[PathBuf],
    ) -> Result<Self, Error> {
        let (blocks, has_targets) = (&*input.blocks, into.locations() != ["-"]);
        let prepare = || {
            if !settings.dry_run {
                begin_log_entry(session, &input.root, &into.to_string())?;
            }
            let selected = Selected::try_new(open(blocks, &input.root)?, |snapshot| {
                Sequence::plan(session, blocks, snapshot, &into, has_targets, settings)
            })?;
            let sequence = selected.borrow_dependent();
            let erasures = settings.erasures.load(session, &settings.keys)?;
            let erased = erasures.apply(session, blocks, sequence.snapshot, &sequence.sources)?;
            if !has_targets && !settings.dry_run {
                casts::refuse_unused(&settings.conversion.casts, [], false)?;
                return Ok((selected, erased, None));
            }
            if let Some(format) = sequence.sources.iter().find_map(|part| part.format) {
                session.log_entry.add_detail("format", format.name());
            }
            let checked = sequence.check(session, blocks, settings, inputs)?;
            if settings.dry_run {
                sequence.rehearse(session, blocks, &checked)?;
            }
            Ok((selected, erased, Some(checked)))
        };
        let (selected, erased, checked) =
            session.logged(|| prepare().map_err(|error| input.explain(error)))?;
        Ok(Self {
            session,
            input,
            selected,
            into,
            settings: settings.clone(),
            erased,
            checked,
            log_entry: session.log_entry.set_aside(),
        })
    }

    pub fn preview(&self) -> Preview {
        Preview::new(
            self.selected.borrow_dependent(),
            self.checked.as_ref(),
            &self.settings,
        )
    }

    /// Restores the data, and deletes [`Preview::deletions`]. Fails with the option `dry_run`. It asks nobody, also without
    /// the option `yes`, which only adds a warning of the deletions.
    ///
    /// If parts are left out, the rest is restored, the observer gets a warning for each part, and the result is an error for
    /// which [`Error::is_unverified`] is true. After other errors, the targets are unchanged, unless the error says otherwise:
    /// a bucket keeps the objects that were written.
    pub fn apply(self) -> Result<Report, Error> {
        self.apply_with(&mut |_| Ok(()))
    }

    /// Does the same as [`Planned::apply`], and passes the result of each stream to `on_stream`, also if parts are left out.
    pub fn apply_with(
        self,
        on_stream: &mut dyn FnMut(&Restored<'_>) -> Result<(), Error>,
    ) -> Result<Report, Error> {
        self.finish(|planned| {
            let (session, sequence) = (planned.session, planned.selected.borrow_dependent());
            let Some(checked) = &planned.checked else {
                return Err(Error::usage("the target `-` needs a writer"));
            };
            let conversions = &checked.conversions;
            let script = conversions.write_script(&sequence.sources)?;
            planned.preview().warn_of_deletions(session)?;
            let (step, blocks) = (session.step("restoring"), &*planned.input.blocks);
            let sources = sequence.write(blocks, checked, planned.erased, &session.progress);
            drop(step);
            let sources = sources.map_err(|error| {
                let error =
                    conversions.explain(session, blocks, (sequence, &planned.settings), error);
                checked.explain(session, error)
            })?;
            planned.warn_of_plain_tables()?;
            if report::is_complete(&sources) {
                session.log_entry.record_restore()?;
            }
            let reported = report::report_streams(session, &sources, on_stream);
            conversions.conclude(session, script)?;
            reported?;
            Ok(Report { sources })
        })
    }

    /// Returns true if the target is `-`, which needs [`Planned::write_to`] instead of [`Planned::apply`].
    pub fn needs_writer(&self) -> bool {
        self.checked.is_none()
    }

    /// Writes the only selected file or table, or a workbook with all selected tables.
    pub fn write_to(self, open: &OpenWriter<'_>) -> Result<(), Error> {
        self.finish(|planned| {
            if !planned.needs_writer() {
                return Err(Error::usage("only the target `-` goes to a writer"));
            }
            let (session, sequence) = (planned.session, planned.selected.borrow_dependent());
            let output = Output {
                session,
                blocks: &*planned.input.blocks,
                snapshot: sequence.snapshot,
                open,
            };
            output.write_selected(&sequence.sources, &planned.settings.selection())?;
            session.log_entry.record_restore()
        })
    }

    /// Logs that the restore did not begin, and returns `reason` as the error.
    pub fn cancel(self, reason: Error) -> Result<(), Error> {
        self.finish(|_| Err(reason))
    }

    /// Continues the log entry, and records the failure of `work`.
    fn finish<T>(mut self, work: impl FnOnce(&Self) -> Result<T, Error>) -> Result<T, Error> {
        if self.settings.dry_run {
            return Err(Error::usage("a dry run cannot be applied"));
        }
        self.session.log_entry.resume(self.log_entry.take());
        self.session
            .logged(|| work(&self).map_err(|error| self.input.explain(error)))
    }

    fn warn_of_plain_tables(&self) -> Result<(), Error> {
        let sources = &self.selected.borrow_dependent().sources;
        let plain = sources.iter().filter(|part| part.format.is_some());
        let directories: BTreeSet<_> = plain
            .filter_map(|part| self.into.of(&part.source.name))
            .collect();
        directories.into_iter().try_for_each(|directory| {
            let target = directory.to_string_lossy();
            let text = format!("the tables in {} are not encrypted", Printable(&target));
            self.session.warn("not-encrypted", text)
        })
    }
}

/// Begins the log entry of a restore.
pub fn begin_log_entry(session: &Session, root: &Cid, target: &str) -> Result<(), Error> {
    if let Some(home) = session.open_home_if_any()? {
        // A restore must work even if others have to confirm the log first.
        session
            .log_entry
            .begin_with_late_check(&home, Action::IMPORT)?;
        session.log_entry.add_subject(root);
        session.log_entry.add_detail("target", target);
    }
    Ok(())
}
