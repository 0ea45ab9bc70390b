//! Everything that the program prints, and its questions.

mod diagnostics;
mod error_report;
mod job;
mod lines;
mod options;
pub(crate) mod panic;
mod progress_bar;
mod short_list;
mod terminal;
mod ui;

pub(crate) use diagnostics::start_logging;
pub(crate) use error_report::report_error;
pub(crate) use job::print_job_event;
pub(crate) use lines::Lines;
pub(crate) use options::OutputOptions;
pub(crate) use progress_bar::ProgressBar;
pub(crate) use short_list::ShortList;
pub(crate) use terminal::{is_confirmed, terminal_prompt};
pub(crate) use ui::{Ui, stderr_is_terminal};
