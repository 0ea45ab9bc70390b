//! Writes an export directly to a CAR file, or to standard output.

use std::{
    io::{self, BufWriter, Write},
    path::Path,
    time::Instant,
};

use operations::{Error, output_file::OutputFile};
use protocol::{block::Block, car};
use snapshot::export::{Destination, ExportReport};

use super::report;
use crate::context::Context;

pub(super) fn write_car(
    context: &Context,
    file: &Path,
    export: impl FnOnce(Destination<'_>) -> Result<ExportReport, Error>,
) -> Result<(), Error> {
    let started = Instant::now();
    if file == Path::new("-") {
        context.ui.require_binary_stdout()?;
        let mut writer = car::Writer::new(BufWriter::new(io::stdout()), &[])?;
        let mut put = |block: &Block| writer.write(block);
        let report = export(Destination::Car(&mut put))?;
        writer.finish()?.flush()?;
        if let Some(root) = &report.root {
            report::add_to_log(context, &report, root);
            // Standard output carries the CAR. Print the CID even with `--quiet`: the user needs it to restore.
            let line = format!("cid: {root}\n");
            let printed = context.ui.write_stderr(line.as_bytes());
            context
                .log_entry
                .record_printed(printed.map_err(Error::from))?;
        }
        report::print_summary(context, &report, started);
        return Ok(());
    }
    let mut out = OutputFile::create(file)?;
    let mut writer = car::Writer::with_root_later(out.writer())?;
    let mut put = |block: &Block| writer.write(block);
    let report = export(Destination::Car(&mut put))?;
    if let Some(root) = &report.root {
        writer.set_root(root)?;
    }
    writer.finish()?;
    out.sync()?;
    if let Some(root) = &report.root {
        report::add_to_log(context, &report, root);
    }
    // Record before publishing: an export that cannot be recorded must leave no file.
    context.log_entry.record_before_publishing()?;
    out.publish()?;
    report::print(context, &report, started)
}
