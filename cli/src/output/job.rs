//! Objects that only jobs of `souverain serve` print. With them, a new server can follow a job that is not its child.

use std::time::{Duration, Instant};

use operations::Error;
use serde_json::json;

use super::ui::Ui;

const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// Prints `job_started` or `job_done`, with the id of the process.
pub(crate) fn print_job_event(ui: &Ui, kind: &str) -> Result<(), Error> {
    match ui.is_job() {
        true => ui.print_object(kind, &json!({ "pid": std::process::id() })),
        false => Ok(()),
    }
}

/// Progress of one step of a job.
pub(super) struct JobProgress {
    ui: Ui,
    step: &'static str,
    began: Instant,
    next: Instant,
}

impl JobProgress {
    pub(super) fn new(ui: &Ui, step: &'static str) -> Self {
        let now = Instant::now();
        Self {
            ui: ui.clone(),
            step,
            began: now,
            next: now,
        }
    }

    /// Prints the progress, unless it was printed a moment ago.
    pub(super) fn print(&mut self, bytes: u64, total: Option<u64>) {
        if Instant::now() < self.next {
            return;
        }
        self.next = Instant::now() + PROGRESS_INTERVAL;
        let seconds = self.began.elapsed().as_secs();
        let progress =
            json!({ "step": self.step, "bytes": bytes, "total": total, "seconds": seconds });
        // The job can succeed without its progress.
        let _ = self.ui.print_object("job_progress", &progress);
    }
}
