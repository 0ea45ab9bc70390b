//! Records one log entry for each command that changes or transfers data.
//!
//! A command calls `begin` before it does anything, and `record_success` or `record_printed` when it is done. If it ends
//! without that call, `Session::logged` records a failure.

use std::{cell::RefCell, error::Error as StdError, io, iter, path::Path};

use cid::Cid;
use owners::subset::TableCount;
use protocol::log::entry::{Action, Outcome};
use snapshot::home::Home;
use tlog::{
    Event, LogError, OwnLog,
    clear_details::{HOLDER, READERS, abbreviated},
    now_ms,
};
use uuid::Uuid;

use super::running_export::{self, RunningExport};
use crate::{Error, Reporter, error::redact};

/// Maximum size of a detail, in bytes. Longer ones are truncated.
const TEXT_SIZE_MAX: usize = 4096;
/// Maximum number of details, and of further CIDs, per entry.
const PARTS_MAX: usize = 15;

/// The log entry of the running command.
pub struct LogEntry {
    session: Uuid,
    /// Id of the token that started this command as a job.
    actor: Option<String>,
    reporter: Reporter,
    /// True if the readers of the log must not see the causes of failures, which can name the rows of others.
    pub(super) conceals_errors: bool,
    pending: RefCell<Option<PendingEntry>>,
}

pub struct PendingEntry {
    home: Home,
    event: Event,
    /// Leads to an entry in the log if this program is killed. Removed after the entry was recorded.
    running_export: Option<RunningExport>,
    /// True if other nodes can have copies of the log, or `None` if they have not been asked for a newer version yet.
    has_followers: Option<bool>,
}

impl LogEntry {
    pub fn new(session: Uuid, actor: Option<String>, reporter: Reporter) -> Self {
        Self {
            session,
            actor,
            reporter,
            conceals_errors: false,
            pending: RefCell::new(None),
        }
    }

    /// Begins an entry. Fails if other nodes have a newer version of the log: then the command must not run.
    pub fn begin(&self, home: &Home, action: Action) -> Result<(), Error> {
        delivery::state::ask_for_hosted(home.path(), self.session.into_bytes());
        delivery::rollback::check(home.path())?;
        let has_followers = tlog::confirm_log(home)?;
        self.record_killed_exports(home);
        self.set_pending(home, action, Some(has_followers))
    }

    /// Begins an entry for a command that must run in any case. Other nodes are asked for a newer version of the log only when
    /// the entry is recorded.
    pub fn begin_with_late_check(&self, home: &Home, action: Action) -> Result<(), Error> {
        self.set_pending(home, action, None)
    }

    fn set_pending(
        &self,
        home: &Home,
        action: Action,
        has_followers: Option<bool>,
    ) -> Result<(), Error> {
        let pending = PendingEntry {
            running_export: RunningExport::begin(home.path(), self.session, &action),
            home: Home::open(home.path())?,
            event: Event {
                peer: self.actor.clone(),
                ..Event::success(action)
            },
            has_followers,
        };
        *self.pending.borrow_mut() = Some(pending);
        Ok(())
    }

    /// Records exports that were killed before they could add an entry. Failures are tried again by the next command.
    fn record_killed_exports(&self, home: &Home) {
        let record = |session: Uuid, action: Action, sources: &str| -> Result<(), LogError> {
            let session = session.into_bytes();
            if tlog::has_entry_of_run(home, session, |entry| entry.action == action)? {
                return Ok(());
            }
            let error = "the program was killed, or the machine stopped";
            let event = Event {
                outcome: Outcome::Failed,
                details: vec![("error", error.to_owned()), ("source", truncate(sources))],
                ..Event::success(action)
            };
            OwnLog::new(home, session).record(now_ms(), &[event])?;
            self.reporter
                .note("an earlier export was killed; the log now has an entry for it");
            Ok(())
        };
        if let Err(error) = running_export::take_killed(home.path(), record) {
            tracing::info!(%error, "cannot record a killed export");
        }
    }

    /// Takes the entry out of the session, so that other use cases can run before it is resumed.
    pub fn set_aside(&self) -> Option<PendingEntry> {
        self.pending.take()
    }

    pub(crate) fn resume(&self, entry: Option<PendingEntry>) {
        self.pending.replace(entry);
    }

    /// Returns the entry so far, for a caller that appends it itself.
    pub(crate) fn without_details(&self) -> Option<Event> {
        self.pending.borrow().as_ref().map(|pending| Event {
            details: Vec::new(),
            ..pending.event.clone()
        })
    }

    /// Adds a CID that the operation is about.
    pub fn add_subject(&self, cid: &Cid) {
        if let Some(pending) = &mut *self.pending.borrow_mut() {
            let subject = &mut pending.event.subject;
            if subject.len() <= PARTS_MAX && !subject.contains(cid) {
                subject.push(*cid);
            }
        }
    }

    /// Returns the CIDs that the entry has so far.
    pub(crate) fn subjects(&self) -> Vec<Cid> {
        let pending = self.pending.borrow();
        (pending.as_ref()).map_or(Vec::new(), |pending| pending.event.subject.clone())
    }

    /// Adds a detail, which can be personal: the log contains only a salted hash of it, and the text is stored encrypted.
    /// Passwords from the arguments are removed.
    pub fn add_detail(&self, name: &'static str, value: &str) {
        let value = &redact(value.to_owned());
        if let Some(pending) = &mut *self.pending.borrow_mut() {
            if name == "source"
                && let Some(running) = &mut pending.running_export
            {
                running.add_source(value);
            }
            let details = &mut pending.event.details;
            if details.len() >= PARTS_MAX {
                return;
            }
            match details.iter_mut().find(|(known, _)| *known == name) {
                Some((_, known)) => *known = truncate(&format!("{known}\n{value}")),
                None => details.push((name, truncate(value))),
            }
        }
    }

    /// Names a holder that gets, gives or drops a copy of the subjects. The audit finds it there.
    pub(crate) fn add_holder(&self, holder: &str) {
        self.add_detail(HOLDER, &holder.replace('\n', " "));
    }

    /// Names recipients for the audit.
    pub fn add_readers<'a>(&self, recipients: impl IntoIterator<Item = &'a str>) {
        for recipient in recipients {
            self.add_detail(READERS, abbreviated(recipient));
        }
    }

    /// Names a file or directory as a holder, or standard input or output for `-`.
    pub(crate) fn add_holder_path(&self, path: &Path) {
        if path == Path::new("-") {
            return self.add_holder("pipe");
        }
        // The file may not exist yet.
        let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        let directory = absolute
            .parent()
            .and_then(|parent| parent.canonicalize().ok());
        let resolved = directory
            .zip(absolute.file_name())
            .map(|(directory, name)| directory.join(name));
        self.add_holder(&resolved.unwrap_or(absolute).to_string_lossy());
    }

    /// Adds the number of rows of each table.
    pub(crate) fn add_counts(&self, counts: &[TableCount]) {
        self.add_tables(counts.iter().map(|count| (&*count.table, count.rows)));
    }

    /// Adds names of tables with their rows. Hundreds of tables need several details.
    pub(crate) fn add_tables<'a>(&self, tables: impl Iterator<Item = (&'a str, u64)>) {
        let mut lines = tables
            .map(|(table, rows)| format!("{table} {rows}\n"))
            .peekable();
        for name in [
            "tables", "tables.2", "tables.3", "tables.4", "tables.5", "tables.6", "tables.7",
            "tables.8",
        ] {
            let Some(mut text) = lines.next() else { return };
            while let Some(line) = lines.next_if(|line| text.len() + line.len() <= TEXT_SIZE_MAX) {
                text += &line;
            }
            self.add_detail(name, text.trim_end());
        }
    }

    /// Records success. Later errors of the command are not recorded.
    pub fn record_success(&self) -> Result<(), Error> {
        match self.pending.take() {
            Some(pending) => self.record(&pending).map_err(explain_missing_entry),
            None => Ok(()),
        }
    }

    /// Records success after the result was printed, even if printing failed. So the user has the result even if the log
    /// cannot be written.
    pub fn record_printed(&self, printed: Result<(), Error>) -> Result<(), Error> {
        self.record_success()?;
        printed
    }

    /// Records an operation as done before its result is published. If that fails, the caller must not publish it.
    pub fn record_before_publishing(&self) -> Result<(), Error> {
        match self.pending.take() {
            Some(pending) => Ok(self.record(&pending)?),
            None => Ok(()),
        }
    }

    /// Records that a restore is done. If the log cannot have an entry now, this only warns: the data is restored.
    pub(crate) fn record_restore(&self) -> Result<(), Error> {
        self.record_or_warn("the data is restored")
    }

    /// Records that a snapshot was written to a file or folder. If the log cannot have an entry now, this only warns: the
    /// copy may be the rescue from a failing disk.
    pub(crate) fn record_copy(&self, home: &Home, root: &Cid, path: &Path) -> Result<(), Error> {
        self.begin_with_late_check(home, Action::COPY)?;
        self.add_subject(root);
        self.add_holder_path(path);
        self.record_or_warn("the copy is complete")
    }

    /// Records success. If the log cannot have an entry now, warns with a sentence that begins with `done`.
    pub fn record_or_warn(&self, done: &str) -> Result<(), Error> {
        match self
            .pending
            .take()
            .map_or(Ok(()), |pending| self.record(&pending))
        {
            Err(error) if is_unwritable(&error) || is_unconfirmed(&error) => self.reporter.warn(
                "not-logged",
                format!(
                    "{done}, but the log has no entry for it: {}",
                    Error::from(error)
                ),
            ),
            recorded => recorded.map_err(explain_missing_entry),
        }
    }

    /// Makes the failure of this command count as a refusal, although it is no error of usage.
    pub(crate) fn mark_refused(&self) {
        if let Some(pending) = &mut *self.pending.borrow_mut() {
            pending.event.outcome = Outcome::Refused;
        }
    }

    /// Records a failure, unless the entry was already recorded.
    pub fn record_failure(&self, error: &Error) -> Result<(), Error> {
        let text = match self.conceals_errors {
            false => &error.to_string(),
            true if error.is_over_quota() => "the home has reached its quota",
            true => "the operator knows the cause",
        };
        self.add_detail("error", text);
        match self.pending.take() {
            Some(mut pending) => {
                let is_refused = error.is_usage() || pending.event.outcome == Outcome::Refused;
                pending.event.outcome = if is_refused {
                    Outcome::Refused
                } else {
                    Outcome::Failed
                };
                Ok(self.record(&pending)?)
            }
            None => Ok(()),
        }
    }

    fn record(&self, pending: &PendingEntry) -> Result<(), LogError> {
        let has_followers = match pending.has_followers {
            Some(has_followers) => has_followers,
            None => {
                delivery::state::ask_for_hosted(pending.home.path(), self.session.into_bytes());
                delivery::rollback::check(pending.home.path())?;
                tlog::confirm_log(&pending.home)?
            }
        };
        let log = OwnLog::new(&pending.home, self.session.into_bytes());
        log.record(now_ms(), std::slice::from_ref(&pending.event))?;
        // The first member that is added does not know the log yet: it gets all entries later.
        if has_followers {
            self.submit(&pending.home);
        }
        Ok(())
    }

    /// Hands new log entries to witnesses and members. Failures are only warnings, because the entries are durable.
    pub fn submit(&self, home: &Home) {
        let problem = match tlog::submit_log(home) {
            Ok(true) => return,
            Ok(false) => "no member or witness could confirm the new log entries; until one does, an older copy of this home can fork the log".to_owned(),
            Err(error) => format!(
                "cannot submit the new log entries to members and witnesses: {}",
                Error::from(error)
            ),
        };
        // The command still succeeds if the warning cannot be printed.
        let _ = self.reporter.warn("log-unconfirmed", problem);
    }
}

fn explain_missing_entry(error: LogError) -> Error {
    Error::from(error)
        .with_more_hints("the command itself succeeded, but the log has no entry for it")
}

/// Returns true if a file of the home could not be written because its disk is full or read-only, or for lack of
/// permission.
fn is_unwritable(error: &LogError) -> bool {
    let causes = iter::successors(Some(error as &dyn StdError), |&error| error.source());
    causes
        .filter_map(|cause| cause.downcast_ref::<io::Error>())
        .any(store::is_unwritable)
}

/// Returns true if the log must be confirmed, completed or put back before anything is signed.
fn is_unconfirmed(error: &LogError) -> bool {
    matches!(
        error,
        LogError::Missing
            | LogError::Copied
            | LogError::Paused
            | LogError::Behind { .. }
            | LogError::ClaimedNewer { .. }
            | LogError::ClaimedFork { .. }
    )
}

fn truncate(text: &str) -> String {
    let ends = text.char_indices().map(|(at, c)| at + c.len_utf8());
    let end = ends.take_while(|end| *end <= TEXT_SIZE_MAX).last();
    text[..end.unwrap_or(0)].to_owned()
}
