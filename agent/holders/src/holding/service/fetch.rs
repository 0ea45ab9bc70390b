//! Fetches copies from their owners, one at a time for each owner, and signs the receipts.

use std::{
    sync::{Arc, OnceLock, atomic::Ordering},
    thread::{self, JoinHandle},
};

use cid::Cid;
use network::{
    control::hold::{Answer, Blob, Refusal, Registration},
    lock::StartError,
};
use protocol::{
    log::{
        entry::{Action, UnverifiedEntry},
        keys::Validity,
    },
    snapshot::{Visit, walk},
};
use snapshot::{catalog, clock, progress::Progress};
use store::{Store, StoreError};
use tlog::{Event, LogError, key_history, open_own};

use super::{Service, check_recipients, lock, refuse};
use crate::{
    holder::CopyError,
    holding::{
        Account, PeerError, blocks::restore, genesis, ledger::COPIES_MAX, link::Remote,
        seconds_until,
    },
    pull::{PullError, PullReport, Scope},
};

/// Copy that is running, or has ended.
pub(super) struct Job {
    root: Cid,
    progress: Progress,
    result: Arc<OnceLock<Answer>>,
    thread: JoinHandle<()>,
}

/// Work of a job.
struct Fetch<'a> {
    service: &'a Service,
    account: &'a Account,
    root: Cid,
    progress: &'a Progress,
}

impl Job {
    fn is_running(&self) -> bool {
        self.result.get().is_none() && !self.thread.is_finished()
    }
}

impl Service {
    /// Starts a copy, unless one of this owner is running.
    pub(super) fn hold(
        self: &Arc<Self>,
        account: Account,
        root: Cid,
        bytes: u64,
        registration: Registration,
    ) -> Result<Answer, CopyError> {
        check_recipients(&registration)?;
        let (id, mut jobs) = (account.id(), lock(&self.jobs));
        if self.stop.load(Ordering::Relaxed) {
            return Err(CopyError::Interrupted);
        }
        if !jobs.get(&id).is_some_and(Job::is_running) {
            let (progress, result) = (self.progress(), Arc::new(OnceLock::new()));
            let shared = (self.clone(), progress.clone(), result.clone());
            let run = move || {
                let (service, progress, result) = shared;
                let fetch = Fetch {
                    service: &service,
                    account: &account,
                    root,
                    progress: &progress,
                };
                let answer = fetch.run(bytes, &registration);
                let peer = &account.terms.owner.peer;
                let answer = answer.unwrap_or_else(|error| refuse(peer, &error));
                fetch.note_lack_of_quota(&answer);
                result.get_or_init(|| answer);
            };
            let thread = thread::Builder::new().name("hold".to_owned()).spawn(run);
            let job = Job {
                root,
                progress,
                result,
                thread: thread.map_err(|error| PeerError::Start(StartError::Threads(error)))?,
            };
            jobs.insert(id, job);
        }
        Ok(Answer::Fetching { bytes: 0 })
    }

    pub(super) fn job_state(&self, account: &Account, root: &Cid) -> Result<Answer, CopyError> {
        let jobs = lock(&self.jobs);
        let job = jobs.get(&account.id()).ok_or(Refusal::NotHeld)?;
        if job.is_running() {
            let bytes = job.progress.bytes_read.load(Ordering::Relaxed);
            return Ok(Answer::Fetching { bytes });
        }
        match job.root == *root {
            true => Ok(job.result.get().ok_or(Refusal::Failed)?.clone()),
            false => Err(Refusal::NotHeld.into()),
        }
    }

    pub(super) fn join_jobs(&self) {
        let jobs = std::mem::take(&mut *lock(&self.jobs));
        for job in jobs.into_values() {
            if job.thread.join().is_err() {
                tracing::error!("a thread that fetches a copy panicked");
            }
        }
    }
}

impl Fetch<'_> {
    /// `bytes` is the size of the snapshot according to the owner.
    fn run(&self, bytes: u64, registration: &Registration) -> Result<Answer, CopyError> {
        let (account, root) = (self.account, &self.root);
        let mut ledger = account.ledger()?;
        let is_held = ledger.find(root).is_some();
        if !is_held && account.terms.quota == 0 {
            return Err(Refusal::NoQuota.into());
        }
        if !is_held && ledger.copies.len() >= COPIES_MAX {
            return Err(Refusal::TooMany.into());
        }
        // Fail before the transfer. The registration is stored with the copy.
        ledger.register(registration)?;
        // The store enforces the quota, whatever sizes the owner and its directories claim.
        let quota = (!is_held).then_some(account.terms.quota);
        let locked = account.lock_store(quota, self.progress)?;
        let report = match is_held {
            true => self.fetch_again(&locked.store)?,
            false => match self.fetch_new(&locked.store, bytes) {
                Ok(report) => report,
                Err(error) => {
                    // As long as this store is open, a prune would keep the blocks that it has received.
                    drop(locked);
                    return self.discard_if_hopeless(&error);
                }
            },
        };
        let (index, receipt) = self.receipt()?;
        let now = clock::now();
        let kept_until = account.update(|ledger| {
            ledger.register(registration)?;
            ledger.add(root, now, account.terms.kept_until(now), index);
            if !ledger.add_readers(root, &registration.readers) {
                tracing::warn!(%root, "cannot register all recipients of a copy: its owner has too many");
            }
            ledger.over_quota_since.take_if(|_| !is_held);
            Ok::<_, Refusal>(ledger.find(root).map_or(now, |copy| copy.kept_until))
        })??;
        Ok(Answer::Held {
            receipt: Blob(receipt),
            kept_for_s: seconds_until(now, kept_until),
            blocks: report.blocks,
            bytes: report.bytes,
        })
    }

    fn note_lack_of_quota(&self, answer: &Answer) {
        if let Answer::Refused(Refusal::OverQuota { .. } | Refusal::NoQuota) = answer {
            let noted = self.account.update(|ledger| {
                ledger.over_quota_since.get_or_insert_with(clock::now);
            });
            if let Err(error) = noted {
                tracing::warn!(%error, "cannot record a refused copy");
            }
        }
    }

    fn pull(&self, store: &Store, scope: &Scope) -> Result<PullReport, CopyError> {
        let (owner, agent) = (&self.account.terms.owner, &self.service.agent);
        let remote = Remote {
            peer: owner.peer,
            addresses: owner.addresses.clone(),
        };
        let node = (&agent.node, &agent.runtime);
        remote.pull(node, &self.root, scope, store, self.progress)
    }

    /// Verifies all blocks, and fetches the damaged ones.
    fn fetch_again(&self, store: &Store) -> Result<PullReport, CopyError> {
        let pull = || self.pull(store, &Scope::Whole);
        let mut report = restore(store, &self.root, self.progress, pull)?;
        // This lists the snapshot again if its removal was interrupted.
        report.add(pull()?);
        Ok(report)
    }

    fn fetch_new(&self, store: &Store, bytes: u64) -> Result<PullReport, CopyError> {
        let fetch = || {
            let mut report = self.reserve(store, bytes)?;
            report.add(self.pull(store, &Scope::Whole)?);
            Ok(report)
        };
        match fetch() {
            // The snapshot may only look malformed, because it shares a damaged file with an older one.
            Err(CopyError::Peer(PeerError::Pull(error)))
                if matches!(*error, PullError::NotSnapshot { .. }) =>
            {
                self.fetch_again(store)
            }
            fetched => fetched,
        }
    }

    /// Deletes the blocks of a new copy that cannot succeed. Those of an interrupted copy stay for the next attempt.
    fn discard_if_hopeless(&self, error: &CopyError) -> Result<Answer, CopyError> {
        let answer = refuse(&self.account.terms.owner.peer, error);
        if let Answer::Refused(Refusal::OverQuota { .. } | Refusal::NotSnapshot) = answer {
            let locked = self.account.lock_store(None, self.progress)?;
            catalog::remove_snapshot(&locked.store, &self.root)?;
            locked.store.commit()?;
            if let Err(error) = self.account.prune(&locked.store, self.progress) {
                tracing::warn!(%error, "cannot delete the blocks of a refused copy");
            }
        }
        Ok(answer)
    }

    /// Fails if the missing blocks do not fit into the quota. Fetches the directories if the whole snapshot would not fit.
    fn reserve(&self, store: &Store, bytes: u64) -> Result<PullReport, CopyError> {
        let quota = self.account.terms.quota;
        let fits = |bytes: u64| -> Result<bool, StoreError> {
            Ok(store.blocks()?.size_bytes.saturating_add(bytes) <= quota)
        };
        if fits(bytes)? {
            return Ok(PullReport::default());
        }
        let mut report = self.pull(store, &Scope::Top)?;
        report.add(self.pull(store, &Scope::Directories)?);
        let mut missing = 0;
        walk(&self.root, &mut |cid| store.get(cid), &mut |visit| {
            if let Visit::Object(object) = visit
                && store.block_len(&object.cid())?.is_none()
            {
                missing += u64::from(object.len);
            }
            Ok(())
        })?;
        match fits(missing)? {
            true => Ok(report),
            false => Err(Refusal::OverQuota { quota }.into()),
        }
    }

    /// Returns the index and the bytes of the receipt. Signs one only once, so that an owner cannot flood the log.
    fn receipt(&self) -> Result<(u64, Vec<u8>), CopyError> {
        let owner = &self.account.terms.owner;
        let subject = vec![self.root, genesis(owner)];
        let log = || -> Result<_, LogError> {
            open_own(self.service.home.path())?.ok_or(LogError::Empty)
        };
        if let Some(index) = self
            .account
            .ledger()?
            .find(&self.root)
            .map(|copy| copy.receipt)
        {
            let log = log()?;
            let entry = log.entry(index).unwrap_or_default();
            let parsed = UnverifiedEntry::parse(&entry);
            if parsed.is_ok_and(|parsed| parsed.fields_unverified().subject == subject)
                && key_history(&log)?.validity(index) == Validity::Valid
            {
                return Ok((index, entry));
            }
        }
        let index = self.service.record(&[Event {
            peer: Some(owner.peer.to_string()),
            subject,
            ..Event::success(Action::HOLD)
        }])?;
        Ok((index, log()?.entry(index)?))
    }
}
