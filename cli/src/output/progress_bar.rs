//! Progress bar of an operation.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::JoinHandle,
    time::Duration,
};

use indicatif::ProgressStyle;
use snapshot::progress::Progress;

use super::{job::JobProgress, ui::Ui};

/// Interval for reading the counters, in milliseconds.
const POLL_INTERVAL_MS: u64 = 100;

const UNKNOWN_TOTAL: &str = "{msg} {spinner} {binary_bytes} {binary_bytes_per_sec}";
const KNOWN_TOTAL: &str =
    "{msg} [{bar:30}] {binary_bytes}/{binary_total_bytes} {binary_bytes_per_sec} ETA {eta}";

/// Progress bar that follows the counters of an operation until it is dropped. Shows nothing without a terminal.
#[derive(Debug)]
pub(crate) struct ProgressBar {
    updater: Option<(Arc<AtomicBool>, JoinHandle<()>)>,
    bar: indicatif::ProgressBar,
}

impl ProgressBar {
    /// Shows a bar with `label` that follows the counters in `progress`.
    pub(crate) fn start(ui: &Ui, label: &'static str, progress: &Progress) -> Self {
        if !ui.shows_progress() && !ui.is_job() {
            return Self {
                updater: None,
                bar: indicatif::ProgressBar::hidden(),
            };
        }
        let bar = indicatif::ProgressBar::no_length().with_style(style(UNKNOWN_TOTAL));
        let bar = ui.bars().add(bar).with_message(label);
        let done = Arc::new(AtomicBool::new(false));
        let updater = std::thread::spawn({
            let (bar, done, progress) = (bar.clone(), done.clone(), progress.clone());
            let mut job = ui.is_job().then(|| JobProgress::new(ui, label));
            move || {
                while !done.load(Ordering::Relaxed) {
                    update(&bar, &progress);
                    if let Some(job) = &mut job {
                        job.print(bar.position(), bar.length());
                    }
                    std::thread::park_timeout(Duration::from_millis(POLL_INTERVAL_MS));
                }
            }
        });
        Self {
            updater: Some((done, updater)),
            bar,
        }
    }
}

fn update(bar: &indicatif::ProgressBar, progress: &Progress) {
    let total = progress.bytes_total.load(Ordering::Relaxed);
    if total > 0 && bar.length().is_none() {
        bar.set_style(style(KNOWN_TOTAL));
        bar.set_length(total);
    }
    let read = progress.bytes_read.load(Ordering::Relaxed);
    bar.set_position(read + progress.bytes_skipped.load(Ordering::Relaxed));
    bar.tick();
}

impl Drop for ProgressBar {
    fn drop(&mut self) {
        if let Some((done, updater)) = self.updater.take() {
            done.store(true, Ordering::Relaxed);
            updater.thread().unpark();
            // Joining fails only after a panic, which the panic hook has reported.
            let _ = updater.join();
        }
        self.bar.finish_and_clear();
    }
}

fn style(template: &str) -> ProgressStyle {
    ProgressStyle::with_template(template)
        .expect("templates are constants, tried by a test")
        .progress_chars("=> ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shows_total_and_position() {
        let progress = Progress::default();
        let bar = indicatif::ProgressBar::hidden().with_style(style(UNKNOWN_TOTAL));
        bar.unset_length();
        progress.bytes_read.store(40, Ordering::Relaxed);
        update(&bar, &progress);
        assert_eq!((bar.length(), bar.position()), (None, 40));
        progress.bytes_total.store(100, Ordering::Relaxed);
        progress.bytes_skipped.store(60, Ordering::Relaxed);
        update(&bar, &progress);
        assert_eq!((bar.length(), bar.position()), (Some(100), 100));
    }

    #[test]
    fn dropping_the_bar_ends_its_thread() {
        let progress = Progress::default();
        drop(ProgressBar::start(
            &Ui::plain().with_progress(),
            "reading",
            &progress,
        ));
        drop(ProgressBar::start(&Ui::plain(), "reading", &progress));
    }
}
