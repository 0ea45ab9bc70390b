//! Writes an export directly to a CAR file, or to standard output.

use std::{
    io::{self, BufWriter, Write},
    path::Path,
    time::Instant,
};

use protocol::{block::Block, capsule::Mode, car};
use snapshot::{
    export::{Destination, ExportReport},
    home::ClassSecrets,
    keys::keyring::ExportKeys,
};

use super::{Event, OnEvent, Options, exported, report};
use crate::{Error, Session, output_file::OutputFile};

impl Options {
    /// Exports to a CAR file. This needs no store, and with named recipients also no home.
    pub(super) fn to_car(
        &self,
        session: &Session,
        file: &Path,
        on_event: OnEvent<'_>,
    ) -> Result<ExportReport, Error> {
        self.check_selection()?;
        if self.encryption.mode() == Mode::Erasable {
            return Err(Error::usage(
                "cannot export an erasable snapshot directly to a CAR file",
            )
            .with_hint(
                "leave out `--car`, then run `souverain car export`; the keys of the snapshot \
                 stay in the home",
            ));
        }
        let home = session.open_home_if_any()?;
        if home.is_none() && !self.encryption.names_readers() {
            session.open_home()?;
        }
        if let Some(home) = &home {
            self.begin_log_entry(session, home)?;
            session.log_entry.add_holder_path(file);
            tlog::check_disk_space(home)?;
        }
        let recipients = self.encryption.recipients(session, home.as_ref())?;
        session.log_entry.add_readers(recipients.strings());
        let keys = ExportKeys::once(self.encryption.kind(&recipients), &recipients)?;
        let secrets = match &home {
            Some(home) => home.class_secrets(keys.domain),
            None => ClassSecrets::generate()?,
        };
        self.with_sources(session, home.as_ref(), |sources, exclude| {
            write_car(session, file, on_event, |destination, on_event| {
                let report = self.export(
                    session,
                    home.as_ref(),
                    sources,
                    (&keys, &secrets),
                    destination,
                    on_event,
                )?;
                self.selection.warn_of_unused(session, exclude)?;
                Ok(report)
            })
        })
    }
}

fn write_car(
    session: &Session,
    file: &Path,
    on_event: OnEvent<'_>,
    export: impl FnOnce(Destination<'_>, OnEvent<'_>) -> Result<ExportReport, Error>,
) -> Result<ExportReport, Error> {
    let started = Instant::now();
    if file == Path::new("-") {
        on_event(Event::Streaming)?;
        let mut writer = car::Writer::new(BufWriter::new(io::stdout()), &[])?;
        let mut put = |block: &Block| writer.write(block);
        let report = export(Destination::Car(&mut put), on_event)?;
        writer.finish()?.flush()?;
        if let Some(root) = &report.root {
            report::add_to_log(session, &report, root);
        }
        (session.log_entry).record_printed(on_event(exported(&report, started)))?;
        return Ok(report);
    }
    let mut out = OutputFile::create(file)?;
    let mut writer = car::Writer::with_root_later(out.writer())?;
    let mut put = |block: &Block| writer.write(block);
    let report = export(Destination::Car(&mut put), on_event)?;
    if let Some(root) = &report.root {
        writer.set_root(root)?;
    }
    writer.finish()?;
    out.sync()?;
    if let Some(root) = &report.root {
        report::add_to_log(session, &report, root);
    }
    // Record before publishing: an export that cannot be recorded must leave no file.
    session.log_entry.record_before_publishing()?;
    out.publish()?;
    on_event(exported(&report, started))?;
    Ok(report)
}
