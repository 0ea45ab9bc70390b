//! Everything that the program prints or writes to files.

mod diagnostics;
mod error_report;
mod file;
mod job;
mod lines;
mod options;
pub(crate) mod panic;
mod progress_bar;
mod source_labels;
mod text;
mod time;
mod ui;

pub(crate) use diagnostics::start_logging;
pub(crate) use error_report::report_error;
pub(crate) use file::OutputFile;
pub(crate) use job::print_job_event;
pub(crate) use lines::Lines;
pub(crate) use options::OutputOptions;
pub(crate) use progress_bar::ProgressBar;
pub(crate) use source_labels::SourceLabels;
pub(crate) use text::{Printable, Size, short_cid, short_cids, tag_list};
pub(crate) use time::{file_time, iso_time, local_time};
pub(crate) use ui::{Ui, stderr_is_terminal};
