//! Thread that archives old entries of an agent's log.

use std::{
    sync::atomic::Ordering,
    thread::{self, JoinHandle},
    time::Duration,
};

use crossbeam_channel::{RecvTimeoutError, Sender, bounded};
use jiff::Span;
use protocol::log::entry::Action;
use snapshot::{
    home::{Home, HomeError},
    progress::Progress,
};

use crate::{
    ArchiveLogError, ArchiveSelection, Event, LogError, OwnLog, age_to_time_ms, archivable_entries,
    archive,
    follower::{FollowerCommand, FollowerSender},
    now_ms,
};

/// Interval for checking for old entries.
const POLL_INTERVAL: Duration = Duration::from_secs(60 * 60);
/// Minimum number of entries to archive at once, so that archives have at least a few hundred KiB.
const ENTRIES_MIN: u64 = 4096;

/// Archives the log of a running agent. Dropping this stops the thread.
#[derive(Debug)]
pub struct Archiver {
    stop: Option<Sender<()>>,
    progress: Progress,
    thread: Option<JoinHandle<()>>,
}

impl Archiver {
    /// Starts the thread, which first archives the entries that are already old enough. Notifies `follower`
    /// when the log has grown.
    ///
    /// # Errors
    /// The home cannot be opened again, or the thread cannot be started.
    pub fn start(
        home: &Home,
        session: [u8; 16],
        age: Span,
        follower: FollowerSender,
    ) -> Result<Self, LogError> {
        let home = Home::open(home.path()).map_err(LogError::Key)?;
        let progress = Progress::default();
        let (stop, stopped) = bounded(0);
        let watched = progress.clone();
        let run = move || {
            loop {
                match archive_old_entries(&home, session, age, &watched) {
                    Ok(true) => drop(follower.send(FollowerCommand::LogGrew)),
                    Ok(false) | Err(ArchiveLogError::Interrupted) => {}
                    Err(error) => tracing::warn!(%error, "cannot archive old log entries"),
                }
                let waited = stopped.recv_timeout(POLL_INTERVAL);
                if waited != Err(RecvTimeoutError::Timeout) {
                    return;
                }
            }
        };
        let thread = thread::Builder::new().name("archive".to_owned()).spawn(run);
        let thread = thread.map_err(|cause| {
            LogError::Key(HomeError::Io {
                verb: "archive the log of",
                path: "the home".into(),
                cause,
            })
        })?;
        Ok(Self {
            stop: Some(stop),
            progress,
            thread: Some(thread),
        })
    }
}

impl Drop for Archiver {
    fn drop(&mut self) {
        self.progress.stop.store(true, Ordering::Relaxed);
        drop(self.stop.take());
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!("the thread that archives the log panicked");
        }
    }
}

/// Archives the old entries, if there are enough. Returns true if any were archived.
fn archive_old_entries(
    home: &Home,
    session: [u8; 16],
    age: Span,
    progress: &Progress,
) -> Result<bool, ArchiveLogError> {
    let which = ArchiveSelection {
        followed: None,
        before_ms: age_to_time_ms(age)?,
    };
    let mut any = false;
    while archivable_entries(home.path(), which)? >= ENTRIES_MIN {
        let done = archive(home.path(), which, progress)?;
        let event = Event {
            subject: done.archives.iter().map(|one| one.root).collect(),
            ..Event::success(Action::ARCHIVE)
        };
        OwnLog::new(home, session).record(now_ms(), &[event])?;
        any = true;
    }
    Ok(any)
}
