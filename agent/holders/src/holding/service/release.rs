//! Accepts the releases of owners, and deletes the copies after their grace period.

use cid::Cid;
use network::control::hold::{Answer, Refusal};
use protocol::log::{
    entry::{Action, Outcome, UnverifiedEntry},
    keys::Validity,
};
use snapshot::{catalog, clock};
use store::Store;
use tlog::{Event, key_history, open_followed};

use super::{Service, lock};
use crate::{
    holder::CopyError,
    holding::{Account, Ledger, genesis},
};

impl Service {
    pub(super) fn release(
        &self,
        account: &Account,
        root: &Cid,
        entry: u64,
    ) -> Result<Answer, CopyError> {
        let now = clock::now();
        // An early request is an attempt even without an entry: only the owner's node key can send it.
        if account.update(|ledger| ledger.freeze_if_early(root, now))? {
            let owner = account.label();
            tracing::warn!(owner, %root, "refused to release a copy before its minimum time");
            self.record(&[release_event(account, root, Outcome::Refused)])?;
        }
        let ledger = account.ledger()?;
        ledger.find(root).ok_or(Refusal::NotHeld)?;
        if ledger.attempt.is_some() {
            return Err(Refusal::Frozen.into());
        }
        self.verify_release(account, root, entry)?;
        account.update(|ledger| ledger.release(root, entry, now))??;
        Ok(Answer::Done)
    }

    /// Deletes the released copies of all owners whose grace period has ended.
    pub(super) fn free_released(&self) {
        let accounts = Account::list(self.home.path()).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read the accounts of held copies");
            Vec::new()
        });
        for account in &accounts {
            match self.free(account) {
                Ok(()) | Err(CopyError::Interrupted) => {}
                Err(error) => {
                    let owner = account.label();
                    tracing::warn!(owner, %error, "cannot delete released copies");
                }
            }
        }
    }

    fn free(&self, account: &Account) -> Result<(), CopyError> {
        let due = |ledger: &Ledger| -> std::collections::BTreeSet<Cid> {
            // The owner may have revoked the entry with the recovery key of its log.
            let due = ledger.due(clock::now());
            let valid = due.filter(|(root, release)| {
                self.verify_release(account, root, release.entry).is_ok()
            });
            valid.map(|(root, _)| root).collect()
        };
        if due(&account.ledger()?).is_empty() && !needs_prune(&*self.store(account)?)? {
            return Ok(());
        }
        let progress = self.progress();
        let locked = account.lock_store(None, &progress)?;
        let removed = account.remove(&locked.store, due)?;
        let event = |root| release_event(account, root, Outcome::Ok);
        let events: Vec<Event> = removed.iter().map(event).collect();
        if !events.is_empty() {
            self.record(&events)?;
        }
        account.prune(&locked.store, &progress)?;
        // The reader may keep deleted files open.
        lock(&self.stores).remove(&account.id());
        Ok(())
    }

    /// Fails unless the holder's copy of the owner's log has a valid `copy.release` entry for the snapshot at this index.
    fn verify_release(&self, account: &Account, root: &Cid, index: u64) -> Result<(), CopyError> {
        let log = open_followed(self.home.path(), &genesis(&account.terms.owner))?;
        let log = log.filter(|log| index < log.head().size);
        let log = log.ok_or(Refusal::LogBehind)?;
        let keys = key_history(&log)?;
        let entry = UnverifiedEntry::parse(&log.entry(index)?);
        let entry = entry.and_then(|entry| entry.verify(keys.key_at(index)));
        let is_release = entry.is_ok_and(|entry| {
            let fields = entry.fields();
            (&fields.action, fields.outcome) == (&Action::COPY_RELEASE, Outcome::Ok)
                && fields.subject.contains(root)
        });
        match is_release && keys.validity(index) == Validity::Valid {
            true => Ok(()),
            false => Err(Refusal::NoRelease.into()),
        }
    }
}

/// Returns true if a prune was interrupted, or if an interrupted copy has expired.
fn needs_prune(store: &Store) -> Result<bool, CopyError> {
    let expiry = clock::now_hour().saturating_sub(snapshot::prune::LEFTOVER_HOURS);
    let pulls = catalog::unfinished_pulls(store)?;
    Ok(pulls.iter().any(|(_, hour)| *hour < expiry) || !catalog::forgotten(store)?.is_empty())
}

fn release_event(account: &Account, root: &Cid, outcome: Outcome) -> Event {
    let owner = &account.terms.owner;
    Event {
        outcome,
        peer: Some(owner.peer.to_string()),
        subject: vec![*root, genesis(owner)],
        ..Event::success(Action::HOLD_RELEASE)
    }
}
