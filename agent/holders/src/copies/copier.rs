//! Makes, checks and releases the copies at one holder, and records the results in the home and its log.

use std::{error::Error, thread, time::Duration};

use cid::Cid;
use jiff::SignedDuration;
use protocol::log::entry::{Action, Outcome, SUBJECTS_MAX};
use snapshot::{catalog, clock};
use store::{
    Store,
    backing::{self, Access, Lease, Wait},
};
use tlog::{Event, HOLDER_NAME, clear_details::HOLDER};

use super::{
    Address, Caller, Copied, CopyError, Depth, Due, Holder, Problem, Records, Settings, Verdict,
    connect,
    lock_file::{LockFile, WAITING},
    packs::{Finder, random},
};
use crate::holder::error::storage::check_leases;

/// Shortest time between two checks. The longest is three times as long.
const CHECK_INTERVAL_MIN_S: u32 = 12 * 60 * 60;
/// Time after which a holder that did not answer is checked again.
const RECHECK_DELAY: SignedDuration = SignedDuration::from_mins(10);
const LOCK_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Time after which a wait for another server looks for an interruption.
const LEASE_WAIT: Wait = Wait::AtMost(Duration::from_secs(1));

/// The only user of a holder in this home, for as long as it exists.
pub struct Copier<'a> {
    caller: Caller<'a>,
    settings: Settings,
    /// `None` until the first use, so that a failure to connect is recorded like any other.
    holder: Option<Box<dyn Holder + 'a>>,
    _lease: Lease,
    _lock: LockFile,
}

/// Result of a check.
#[derive(Debug, Default)]
pub struct Checked {
    pub intact: usize,
    /// Copies that failed, with the reasons.
    pub failed: Vec<(Cid, String)>,
}

impl<'a> Copier<'a> {
    /// Waits until no other command uses the holder, and makes the agent pause. Calls `on_wait` once if it has to wait.
    pub fn open(
        caller: Caller<'a>,
        settings: &Settings,
        on_wait: impl FnOnce(),
    ) -> Result<Self, CopyError> {
        let directory = settings.directory(caller.home.path());
        let (lock, waiting) = (
            LockFile::open(&directory, "lock")?,
            LockFile::open(&directory, WAITING)?,
        );
        let mut on_wait = Some(on_wait);
        while !lock.try_lock(Access::Exclusive)? {
            if let Some(notify) = on_wait.take() {
                notify();
            }
            waiting.try_lock(Access::Shared)?;
            caller.stop_if_interrupted()?;
            thread::sleep(LOCK_POLL_INTERVAL);
        }
        let path = directory.join("lock");
        let lease = loop {
            let lease = backing::lease(&path, Access::Exclusive, LEASE_WAIT);
            if let Some(lease) = lease.map_err(CopyError::io("lock", &path))? {
                break lease;
            }
            if let Some(notify) = on_wait.take() {
                notify();
            }
            caller.stop_if_interrupted()?;
        };
        Ok(Self {
            caller,
            // The holder may have been changed or removed meanwhile.
            settings: Settings::find(caller.home.path(), &settings.name)?,
            holder: None,
            _lease: lease,
            _lock: lock,
        })
    }

    /// Returns the work that the holder needs now.
    pub fn due(&self) -> Result<Due, CopyError> {
        Due::find(self.caller.home.path(), &self.settings)
    }

    /// See [`Holder::test`].
    pub fn test(&mut self) -> Result<Vec<String>, CopyError> {
        self.holder()?.test()
    }

    /// Copies a listed snapshot. If that fails, the copy stays wanted.
    pub fn copy(&mut self, root: &Cid) -> Result<Copied, CopyError> {
        let record = catalog::snapshot(&Store::open_read(self.caller.home.path(), "copy")?, root)?;
        if record.is_none_or(|record| record.is_partial) {
            return Err(CopyError::NotListed(*root));
        }
        let before = self.update(|records| records.want(root).clone())?;
        let mut copied = match self.holder().and_then(|holder| holder.copy(root)) {
            Ok(copied) => copied,
            // This is no fault of the holder.
            Err(error) if backing::is_outage(&error) => return Err(error),
            Err(error) => return self.fail_copy(root, error),
        };
        let is_new = before.since.is_none() || before.problem.is_some() || copied.blocks > 0;
        if is_new {
            let subject = [*root].into_iter().chain(copied.receipt).collect();
            self.record(Action::COPY, subject, None)?;
        }
        let since = before.since.unwrap_or_else(clock::now);
        copied.kept_until = copied
            .kept_until
            .max(self.settings.kept_until(since))
            .max(before.kept_until);
        self.update(|records| {
            match records.problem {
                // The holder answers again, so the other copies can be confirmed.
                Some(_) => records.next_check = Some(clock::now()),
                None => drop(records.next_check.get_or_insert_with(next_check)),
            }
            if let Some(copy) = records.get_mut(root) {
                (copy.since, copy.kept_until, copy.problem) =
                    (Some(since), copied.kept_until, None);
            }
        })?;
        Ok(copied)
    }

    /// Checks the complete copies of listed snapshots. A copy that fails is wanted again.
    pub fn check(&mut self, depth: Depth) -> Result<Checked, CopyError> {
        let roots = self.due()?.complete;
        if roots.is_empty() {
            self.update(|records| (records.problem, records.next_check) = (None, None))?;
            return Ok(Checked::default());
        }
        let verdicts = match self.holder().and_then(|holder| holder.check(&roots, depth)) {
            Ok(verdicts) => verdicts,
            Err(error) if backing::is_outage(&error) => return Err(error),
            Err(error) => return self.fail_check(error),
        };
        let mut checked = Checked::default();
        let had_problem = self.update(|records| {
            for (root, verdict) in roots.iter().zip(verdicts) {
                let Some(copy) = records.get_mut(root) else {
                    continue;
                };
                match verdict {
                    Verdict::Intact { kept_until } => {
                        (copy.checked, copy.kept_until) =
                            (Some(clock::now()), kept_until.max(copy.kept_until));
                        copy.failed_check = None;
                        checked.intact += 1;
                    }
                    Verdict::Failed(reason) => {
                        Problem::set(&mut copy.problem, reason.clone());
                        Problem::set(&mut copy.failed_check, reason.clone());
                        checked.failed.push((*root, reason));
                    }
                }
            }
            records.next_check = Some(next_check());
            records.problem.take().is_some()
        })?;
        if had_problem {
            self.record(Action::COPY_CHECK, Vec::new(), None)?;
        }
        for some in checked.failed.chunks(SUBJECTS_MAX) {
            self.record(
                Action::COPY_CHECK,
                some.iter().map(|(root, _)| *root).collect(),
                Some(&some[0].1),
            )?;
        }
        Ok(checked)
    }

    /// Marks a copy in a directory or bucket as forgotten, if a restored home has no record of it.
    pub fn forget_lost(&self, root: &Cid) -> Result<(), CopyError> {
        let home = self.caller.home;
        let settings = &self.settings;
        if !matches!(settings.address, Address::Directory(_) | Address::Bucket(_))
            || Records::read(home.path(), &settings.name)?
                .get(root)
                .is_some()
        {
            return Ok(());
        }
        let environment = settings.environment(home, self.caller.environment);
        let mut finder = Finder::open(
            &settings.address,
            &settings.options,
            environment,
            self.caller.progress,
        )?;
        finder.adopt_forgotten(home.path(), settings, &settings.folder(home), root)
    }

    /// Releases the copy of a forgotten snapshot. Returns false if the holder keeps it for some more time.
    pub fn release(&mut self, root: &Cid) -> Result<bool, CopyError> {
        let records = Records::read(self.caller.home.path(), &self.settings.name)?;
        let Some(copy) = records.get(root).filter(|copy| copy.is_forgotten) else {
            return Ok(false);
        };
        let entry = match copy.release {
            Some(entry) => entry,
            None => self.record(Action::COPY_RELEASE, vec![*root], None)?,
        };
        self.update(|records| {
            records
                .get_mut(root)
                .map(|copy| (copy.release, copy.is_kept) = (Some(entry), false))
        })?;
        check_leases(self.settings.name.as_str())?;
        match self.holder()?.release(root, entry) {
            Ok(()) => self.update(|records| records.remove(root)).map(|()| true),
            Err(CopyError::Kept(until)) => {
                // After a second refusal, the clocks may disagree. The holder must not be asked without a pause.
                let until = if copy.is_kept {
                    until.max(clock::now() + RECHECK_DELAY)
                } else {
                    until
                };
                self.update(|records| {
                    records
                        .get_mut(root)
                        .map(|copy| (copy.kept_until, copy.is_kept) = (Some(until), true))
                })?;
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }

    /// See [`Holder::take_warnings`].
    pub fn take_warnings(&mut self) -> Vec<String> {
        let holder = self.holder.as_mut();
        holder
            .map(|holder| holder.take_warnings())
            .unwrap_or_default()
    }

    /// Removes the holder from the home. Its copies stay where they are.
    pub fn remove(self) -> Result<(), CopyError> {
        self.record(Action::HOLDER_REMOVE, Vec::new(), None)?;
        Settings::remove(self.caller.home.path(), &self.settings.name)
    }

    fn fail_copy<T>(&self, root: &Cid, error: CopyError) -> Result<T, CopyError> {
        self.caller.stop_if_interrupted()?;
        let reason = describe(&error);
        let is_first = self.update(|records| {
            records
                .get_mut(root)
                .is_some_and(|copy| Problem::set(&mut copy.problem, reason.clone()))
        })?;
        // A holder that is away for a month must not fill the log.
        if is_first {
            self.record(Action::COPY, vec![*root], Some(&reason))?;
        }
        Err(error)
    }

    fn fail_check<T>(&self, error: CopyError) -> Result<T, CopyError> {
        self.caller.stop_if_interrupted()?;
        let reason = describe(&error);
        let is_first = self.update(|records| {
            records.next_check = Some(clock::now() + RECHECK_DELAY);
            Problem::set(&mut records.problem, reason.clone())
        })?;
        if is_first {
            self.record(Action::COPY_CHECK, Vec::new(), Some(&reason))?;
        }
        Err(error)
    }

    fn holder(&mut self) -> Result<&mut Box<dyn Holder + 'a>, CopyError> {
        let holder = match self.holder.take() {
            Some(holder) => holder,
            None => connect(self.caller, &self.settings)?,
        };
        Ok(self.holder.insert(holder))
    }

    fn update<T>(&self, change: impl FnOnce(&mut Records) -> T) -> Result<T, CopyError> {
        Records::update(self.caller.home.path(), &self.settings.name, change)
    }

    fn record(
        &self,
        action: Action,
        subject: Vec<Cid>,
        error: Option<&str>,
    ) -> Result<u64, CopyError> {
        let mut details = vec![
            (HOLDER, self.settings.address.in_log()),
            (HOLDER_NAME, self.settings.name.to_string()),
        ];
        details.extend(error.map(|error| ("error", error.to_owned())));
        self.caller.record(Event {
            outcome: error.map_or(Outcome::Ok, |_| Outcome::Failed),
            subject,
            details,
            ..Event::success(action)
        })
    }
}

/// Returns a time in 12 to 36 hours, which the holder cannot predict.
fn next_check() -> jiff::Timestamp {
    let seconds = CHECK_INTERVAL_MIN_S + u32::from_le_bytes(random()) % (2 * CHECK_INTERVAL_MIN_S);
    clock::now() + SignedDuration::from_secs(seconds.into())
}

/// Returns an error with its causes as one line.
pub(super) fn describe(error: &CopyError) -> String {
    let causes = std::iter::successors(Some(error as &dyn Error), |&error| error.source());
    let texts: Vec<String> = causes.map(ToString::to_string).collect();
    network::web::printable(&texts.join(": "))
}
