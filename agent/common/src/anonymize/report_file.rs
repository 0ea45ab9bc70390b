//! Writes the risk report to a file.

use std::{
    io::{self, Write},
    path::Path,
};

use super::Report;
use crate::{Error, output_file::OutputFile};

/// File for the report. It is created first, so that a wrong path fails before the work.
pub(super) struct ReportFile {
    file: OutputFile,
    render: fn(&Report) -> io::Result<String>,
}

impl ReportFile {
    pub(super) fn create(path: &Path) -> Result<Self, Error> {
        let render: fn(&Report) -> io::Result<String> =
            match path.extension().and_then(|ending| ending.to_str()) {
                Some("html") => |report| Ok(report.to_html()),
                Some("json") => |report| Ok(serde_json::to_string_pretty(report)? + "\n"),
                Some("txt") => |report| Ok(report.to_text()),
                _ => {
                    return Err(Error::usage(format!(
                        "cannot tell the format of the report {}",
                        path.display()
                    ))
                    .with_hint("end its name with .html, .json or .txt"));
                }
            };
        Ok(Self {
            file: OutputFile::create(path)?,
            render,
        })
    }

    pub(super) fn write(mut self, report: &Report) -> Result<(), Error> {
        self.file
            .writer()
            .write_all((self.render)(report)?.as_bytes())?;
        self.file.publish()
    }
}
