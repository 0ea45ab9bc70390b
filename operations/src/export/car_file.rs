//! Writes an export directly to a CAR file, or to standard output.

use std::{
    io::{self, BufWriter, Write},
    path::Path,
    time::Instant,
};

use protocol::{block::Block, car};
use snapshot::export::{Destination, ExportReport};

use super::{Event, OnEvent, exported, report};
use crate::{Error, Session, output_file::OutputFile};

pub(super) fn write_car(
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
