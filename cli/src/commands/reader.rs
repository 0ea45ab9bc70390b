//! `souverain reader`: writes the page that opens snapshots in a browser.

use std::{io::Write, path::PathBuf};

use operations::{Error, output_file::OutputFile};
use serde_json::json;

use crate::context::Context;

/// Write the reader: one HTML file that opens snapshots in a browser, also offline
///
/// The file contains no data and no key. Keep it with the CAR files that you give to people without this program.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain reader reader.html\n  \
    souverain car export latest snapshot.car   # a file that it opens")]
pub(crate) struct Args {
    /// New file, or `-` for standard output
    #[arg(value_name = "FILE")]
    file: PathBuf,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let page = serve::pages::reader()?.as_bytes();
        if self.file.as_os_str() == "-" {
            return context.ui.print_raw(page);
        }
        let path = self.file.display().to_string();
        let mut file = OutputFile::create(&self.file)?;
        (file.writer().write_all(page))
            .map_err(|cause| Error::failed(format!("cannot write {path}")).with_cause(&cause))?;
        file.publish()?;
        context
            .ui
            .print_result("reader", &json!({ "path": path }), &path)
    }
}
