//! Repeats in a restored account the changes that its log already has.

use std::collections::BTreeMap;

use protocol::log::entry::{Action, EntryFields, UnverifiedEntry};
use snapshot::clock::now_ms;
use tlog::{LogError, OwnLog};

use super::{Account, Leaving, Subscriber};
use crate::{
    DeliveryError, Fingerprint, Promise, TenantLog, format::fingerprint, recap::Recap,
    rules::Subscribed,
};

/// Retrieval period of a tenant whose statement was lost, in seconds.
const RETRIEVAL_PERIOD_S: u64 = 30 * 24 * 60 * 60;

impl Account<'_> {
    /// Applies revocations, promises and a departure. Returns the subscribers that it has removed.
    pub(crate) fn replay(&self, recap: &Recap) -> Result<Vec<Fingerprint>, DeliveryError> {
        self.change(|state| {
            let is_ended = |one: &mut Subscriber| !recap.is_active(one.fingerprint);
            let ended = Vec::from_iter(state.subscribers.extract_if(.., is_ended));
            for one in &ended {
                for ticket in &mut state.tickets {
                    ticket.is_revoked |= ticket.used_by == Some(one.fingerprint);
                }
                // A change of keys can also have replaced those that the operator has named.
                let has_new_keys = recap.active().any(|(node, _)| *node == one.node);
                let keys = if has_new_keys {
                    &one.recipients
                } else {
                    &one.brought
                };
                self.withdraw(state, keys)?;
            }
            for stated in &recap.history.promises {
                let plan = stated.plan.clone();
                match stated.promise {
                    Some(promise) => state.promises.insert(plan, (promise, stated.time_ms)),
                    None => state.promises.remove(&plan),
                };
            }
            if recap.has_left && state.left().is_none() {
                let new = departure(&recap.history);
                let since = new.since;
                let leaving = state.leaving.get_or_insert(new);
                leaving.since = leaving.since.min(since);
            }
            Ok(ended.iter().map(|one| one.fingerprint).collect())
        })
    }

    /// Restores a subscriber that the account lacks, if `recipients` match its digest in the log. Returns true if it was added.
    pub(crate) fn readmit(
        &self,
        recap: &Recap,
        node: &str,
        recipients: &[String],
    ) -> Result<bool, DeliveryError> {
        let keys = tlog::key_history(&self.log()?)?;
        let digest = fingerprint::digest(keys.origin().as_str(), node, recipients);
        let fingerprint = Fingerprint::of(&digest);
        let logged = recap.history.subscribed().find(|one| one.node == node);
        let Some(logged) = logged.filter(|_| recap.is_active(fingerprint)) else {
            return Ok(false);
        };
        let entry = self.entry_of(logged)?;
        if entry.subject.first() != Some(&digest) {
            return Ok(false);
        }

        self.change(|state| {
            if state.subscribers.iter().any(|one| one.node == node) {
                return Ok(false);
            }
            let known = self.recipients()?;
            let mut brought = recipients.to_vec();
            brought.retain(|key| {
                !known.contains(key)
                    || (state.subscribers.iter()).any(|one| one.brought.contains(key))
            });
            let has_known_key = recipients.iter().any(|key| known.contains(key));
            let all = self.recipients_with(state, node, recipients)?;
            self.home.set_default_recipients(Some(&all))?;
            state.pending.retain(|one| one.fingerprint != fingerprint);
            state.subscribers.push(Subscriber {
                fingerprint,
                node: node.to_owned(),
                recipients: recipients.to_vec(),
                brought,
                since: if has_known_key { 0 } else { logged.seq },
                time_ms: entry.time_ms,
            });
            Ok(true)
        })
    }

    /// Ends open tickets and pending requests: no entry says which of them were used after the backup.
    pub(crate) fn close_tickets(&self) -> Result<(), DeliveryError> {
        self.change(|state| {
            for ticket in &mut state.tickets {
                let mut subscribers = state.subscribers.iter();
                ticket.is_revoked |= subscribers.all(|one| ticket.used_by != Some(one.fingerprint));
            }
            state.pending.clear();
            Ok(())
        })
    }

    /// Logs the end of the pause, and ends the logged subscriptions that the account lacks.
    pub(crate) fn resume_log(&self, recap: &Recap) -> Result<(), DeliveryError> {
        self.change(|state| {
            let mut events = vec![self.event(Action::DELIVER_RESUME, Vec::new())];
            for logged in recap.history.subscribed() {
                if state.subscribers.iter().all(|one| one.node != logged.node) {
                    let digest = self.entry_of(logged)?.subject[0];
                    events.push(self.event(Action::UNSUBSCRIBE, vec![digest]));
                }
            }
            if recap.has_left {
                let end =
                    |plan: String| self.event(Action::PROMISE, Promise::subjects(None, &plan));
                events.extend(std::mem::take(&mut state.promises).into_keys().map(end));
            }
            Ok(OwnLog::new(self.home, self.session).resume(now_ms(), &events)?)
        })
    }

    fn entry_of(&self, subscribed: &Subscribed) -> Result<EntryFields, DeliveryError> {
        let index = subscribed.seq;
        let entry = UnverifiedEntry::parse(&self.log()?.entry(index)?);
        let entry = entry.map_err(|reason| LogError::Entry { index, reason })?;
        Ok(entry.fields_unverified().clone())
    }
}

/// Returns the state in which a tenant that has left gets no delivery, and needs only a new statement.
fn departure(history: &TenantLog) -> Leaving {
    let last = BTreeMap::from_iter(history.deliveries.iter().map(|one| (&one.plan, one.seq)));
    Leaving {
        since: last.into_values().min().unwrap_or(0),
        keep_s: RETRIEVAL_PERIOD_S,
        saved: BTreeMap::new(),
        left: None,
    }
}
