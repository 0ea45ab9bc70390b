//! Brings a paused home up to date, and ends its pause.

use std::path::Path;

use snapshot::home::Home;
use store::{backing, file_lock::FileLock};
use tlog::{
    LogError,
    excerpt::{Excerpt, Relation},
    hosted,
};

use super::{Awaited, LostDeliveries, Review, is_stopped, leftovers, mirrors};
use crate::{
    Account, DeliveryError, Fingerprint,
    account::Binding,
    files, lost_erasures,
    pause::{Overruled, Pause, Reason, own_log},
    recap::Recap,
    roster::{Roster, Tenant, pauses::show_in_roster},
};

/// The operator's answer to a [`Review`].
#[derive(Clone, Debug, Default)]
pub struct Decision {
    pub revoke: Vec<Fingerprint>,
    /// True to sign again although somebody may have further entries. After a fork, this revokes all subscribers.
    pub force: bool,
}

/// Confirms the restore of a home. It signs again as soon as nothing is awaited, now or later.
pub fn confirm(
    home: &Path,
    session: [u8; 16],
    actor: Option<&str>,
    decision: &Decision,
) -> Result<Review, DeliveryError> {
    let mut restore = Restore::lock(home, session)?;
    if !is_stopped(home)? {
        return Err(DeliveryError::not_allowed(
            "the tenant has no restore to confirm",
            "`souverain tenant confirm-restore --dry-run` lists the tenants that have",
        ));
    }
    if decision.force {
        restore.take_from_mirrors()?;
    } else if let Some(rival) = restore.pause.rival {
        return Err(DeliveryError::not_allowed(rival.text(), rival.hint()));
    }
    let recap = restore.recap()?;
    let subscribers = restore.account().state()?.subscribers;
    for &fingerprint in &decision.revoke {
        if !recap.is_active(fingerprint)
            && !restore.pause.revoked.contains(&fingerprint)
            && subscribers.iter().all(|one| one.fingerprint != fingerprint)
        {
            return Err(DeliveryError::UnknownFingerprint(fingerprint));
        }
    }
    restore.pause.revoked.extend(&decision.revoke);
    if decision.force && restore.pause.is_forked {
        // The other history may have revoked any of them.
        let all = subscribers.iter().map(|one| one.fingerprint);
        restore.pause.revoked.extend(all);
    }
    restore.pause.is_confirmed = true;
    restore.pause.actor = actor.map(str::to_owned);
    let mut review = restore.settle()?;
    if decision.force && !review.awaited.is_empty() {
        restore.overrule()?;
        restore.resume()?;
        review.awaited.clear();
    }
    Ok(review)
}

/// Takes the entries that a home lacks from a bundle of its log.
pub fn take_bundle(home: &Path, session: [u8; 16], bundle: &Excerpt) -> Result<(), DeliveryError> {
    let mut restore = Restore::lock(home, session)?;
    restore.take(bundle)?;
    if !is_stopped(home)? {
        return Ok(());
    }
    // A bundle does not say who wrote it, so it can answer only for a single node.
    let recap = restore.recap()?;
    if bundle.size() == recap.size
        && recap.size > restore.pause.from
        && let [node] = Vec::from_iter(recap.nodes())[..]
    {
        restore.pause.hear(node, recap.size);
    }
    // The operator is about to see the list again.
    restore.pause.is_confirmed = false;
    restore.settle().map(drop)
}

/// Takes the entries that these homes and the log of rounds lack from their mirrors.
pub fn ask_mirrors(homes: &[&Path], session: [u8; 16]) {
    // A refused confirmation changes nothing.
    let mut homes = homes.to_vec();
    homes.retain(|home| Pause::read(home).is_ok_and(|pause| pause.rival.is_none()));
    let unread = mirrors::each_longer_copy(&homes, |home, copy| {
        let mut restore = Restore::lock(home, session)?;
        restore.take(&copy)?;
        if is_stopped(home)? {
            restore.replay()?;
            restore.save()?;
        }
        Ok(())
    });

    let record = |home: &Path, unread| -> Result<(), DeliveryError> {
        if is_stopped(home)? && Pause::read(home)?.unread_mirrors != unread {
            let mut restore = Restore::lock(home, session)?;
            restore.pause.unread_mirrors = unread;
            // The pause can have ended while this waited for the lock.
            if is_stopped(home)? {
                restore.save()?;
            }
        }
        Ok(())
    };
    for (home, unread) in unread {
        if let Err(error) = record(home, unread) {
            tracing::warn!(%error, "cannot record which mirrors have answered");
        }
    }
}

/// Exclusive access to the pause of a home, which need not have begun.
pub(super) struct Restore {
    home: Home,
    session: [u8; 16],
    pub(super) pause: Pause,
    /// Taken before the lock of the account.
    _lock: FileLock,
}

impl Restore {
    pub(super) fn lock(home: &Path, session: [u8; 16]) -> Result<Self, DeliveryError> {
        let lock = files::lock(&files::path(home, "restore.lock"))?;
        Ok(Self {
            home: Home::open(home)?,
            session,
            pause: Pause::read(home)?,
            _lock: lock,
        })
    }

    pub(super) fn account(&self) -> Account<'_> {
        Account::new(&self.home, self.session).by(self.pause.actor.as_deref())
    }

    pub(super) fn recap(&self) -> Result<Recap, DeliveryError> {
        Recap::read(self.home.path(), &self.pause)
    }

    /// Pauses the home if a copy proves that it lacks entries, and takes these. Returns the index of the next missing one.
    pub(super) fn take(&mut self, copy: &Excerpt) -> Result<Option<u64>, DeliveryError> {
        let home = self.home.path();
        let relation = copy.compare(&own_log(home)?)?;
        if matches!(relation, Relation::Unproven | Relation::Contained)
            || Overruled::read(home)?.covers(copy)
        {
            return Ok(None);
        }
        self.pause.remember(copy);
        if relation == Relation::Contradicts {
            self.pause.is_forked = true;
            return self.save().map(|()| None);
        }
        self.pause.proven = self.pause.proven.max(copy.size());
        self.save()?;
        let next = tlog::replica::take(&tlog::paths::own_dir(home), copy)?;
        Ok((next < copy.size()).then_some(next))
    }

    /// Begins the pause, or records its changes.
    pub(super) fn save(&self) -> Result<(), DeliveryError> {
        let home = self.home.path();
        if !hosted::pause_file(home).exists() {
            let reason = self.pause.reason(home)?.text();
            tracing::info!(home = %home.display(), reason, "signing nothing for a tenant");
        }
        self.pause.write(home)?;
        show_in_roster(home);
        Ok(())
    }

    /// Applies the changes in the log to the account.
    pub(super) fn replay(&mut self) -> Result<Recap, DeliveryError> {
        let recap = self.recap()?;
        let removed = self.account().replay(&recap)?;
        self.pause.revoked.extend(removed);
        Ok(recap)
    }

    /// Applies and saves all that is known. Ends the pause if it is confirmed, and nothing is awaited.
    pub(super) fn settle(&mut self) -> Result<Review, DeliveryError> {
        let mut review = self.review()?;
        // The mirrors come last: they have only the end of the log, which must join the entries from the nodes.
        if self.pause.is_confirmed
            && review
                .awaited
                .iter()
                .all(|one| matches!(one, Awaited::Proven { .. } | Awaited::Mirror { .. }))
            && self.take_from_mirrors()?
        {
            review = self.review()?;
        }
        if review.is_clear {
            self.resume()?;
        }
        Ok(review)
    }

    fn review(&mut self) -> Result<Review, DeliveryError> {
        let recap = self.replay()?;
        self.save()?;
        Review::new(&self.home, &self.pause, &recap)
    }

    /// Returns true if the answers can have changed what is awaited.
    fn take_from_mirrors(&mut self) -> Result<bool, DeliveryError> {
        let answers = mirrors::ask(self.home.path());
        for copy in &answers.longer {
            self.take(copy)?;
        }
        let has_news = !answers.longer.is_empty() || answers.unread != self.pause.unread_mirrors;
        self.pause.unread_mirrors = answers.unread;
        Ok(has_news)
    }

    fn overrule(&self) -> Result<(), DeliveryError> {
        let home = self.home.path();
        let size = own_log(home)?.head().size;
        let mut overruled = Overruled::read(home)?;
        let claims = self.pause.heard.iter().filter(|(_, seen)| **seen > size);
        overruled.nodes.extend(claims.map(|(node, _)| node.clone()));
        if self.pause.is_forked || self.pause.proven > size {
            overruled.checkpoints.extend(self.pause.checkpoints.clone());
        }
        if self.recap()?.was_removed {
            overruled.taken_back_ms = snapshot::clock::now_ms();
        }
        overruled.write(home)
    }

    /// Ends the pause, in the last of its steps. The others are idempotent, so a retry is safe.
    fn resume(&mut self) -> Result<(), DeliveryError> {
        // Members of the federation can have further entries.
        match tlog::confirm_log(&self.home) {
            Ok(_) | Err(LogError::Paused | LogError::Copied) => {}
            Err(error) => return Err(error.into()),
        }
        // An interrupted transfer can have left entries that revoke something.
        tlog::OwnLog::new(&self.home, self.session).publish_returned(tlog::now_ms())?;
        let recap = self.replay()?;
        let home = self.home.path();
        if self.pause.reason(home)? != Reason::Claim {
            self.account().close_tickets()?;
        }
        leftovers::set_aside(home)?;
        lost_erasures::mark(home)?;
        // A damaged list must not keep the tenant stopped.
        let mut lost = LostDeliveries::read(home).unwrap_or_default();
        let delivered = recap.history.deliveries.iter().map(|one| one.seq);
        lost.entries
            .extend(delivered.filter(|seq| *seq >= self.pause.from));
        lost.write(home)?;
        let mut tenant = Tenant {
            path: home.to_owned(),
            ..Tenant::default()
        };
        let hosting = match Roster::of_hosted(home) {
            Err(error) if backing::is_outage(&error) => return Err(error),
            found => found.ok().flatten(),
        };
        if let Some((roster, name)) = hosting {
            roster.accept_home(&name)?;
            tenant = roster.tenant(&name)?.unwrap_or(tenant);
            if recap.lost_row.is_none() {
                Binding::doubt_rows(&roster, &tenant)?;
            }
        }
        if let Some((change, plan)) = &recap.lost_row {
            Binding::recall_loss(&tenant, *change, plan)?;
        }
        let resumed = self.account().resume_log(&recap);
        // Erasures have waited for this. The next round tries again, and reports a failure.
        if resumed.is_ok()
            && let Err(error) = self.account().publish_erasures()
        {
            tracing::info!(%error, "cannot offer the erasures");
        }
        show_in_roster(home);
        resumed
    }
}
