//! Decides which nodes and keys get the deliveries of a tenant.
//!
//! A ticket alone is enough only for the first key. Later, somebody who is known must agree: a subscriber, the holder of a key
//! of the tenant, or the operator.

use cid::Cid;
use data_encoding::HEXLOWER;
use protocol::log::entry::{Action, Outcome};
use snapshot::{clock::now_ms, keys::RecipientSet};
use tlog::Event;

use super::{Account, Pending, State, Subscriber};
use crate::{
    DeliveryError, Fingerprint,
    error::random,
    format::{
        fingerprint,
        ticket::is_proof,
        wire::{Answer, Application, RECIPIENTS_MAX, Refusal, solve},
    },
};

/// Maximum number of subscribers, and of pending requests.
pub(crate) const SUBSCRIBERS_MAX: usize = 16;
/// Maximum number of further uses of one ticket that get a log entry and an alert.
const REFUSED_MAX: usize = 8;

impl Account<'_> {
    /// Answers the request of a node for a subscription. A repeated request changes nothing.
    pub(crate) fn apply(
        &self,
        origin: &str,
        node: &str,
        application: &Application,
    ) -> Result<Answer, DeliveryError> {
        let digest = fingerprint::digest(origin, node, &application.recipients);
        if !is_proof(&application.ticket, &digest, &application.proof) {
            return Err(Refusal::Unknown.into());
        }
        let (account, fingerprint) = (self.by(Some(node)), Fingerprint::of(&digest));
        self.change(|state| {
            if !account.use_ticket(state, application, digest)? {
                return Ok(Answer::Refused(Refusal::Used));
            }
            if (state.subscribers.iter()).any(|one| one.fingerprint == fingerprint) {
                return Ok(Answer::Done);
            }
            self.recipients_with(state, node, &application.recipients)?;
            let request = pending(state, fingerprint, node, &application.recipients)?;
            let solution = solve(request.challenge.as_bytes(), &digest);
            let reason = if self.home.lacks_recipients() {
                "first key"
            } else if state.subscribers.iter().any(|one| one.node == node) {
                "known node"
            } else if (application.solution.as_ref()).is_some_and(|given| **given == solution) {
                "known key"
            } else {
                let known = self.home.default_recipients()?;
                let challenge = known.encrypt(request.challenge.as_bytes())?;
                return Ok(Answer::Challenge(challenge.into()));
            };
            self.admit(state, origin, fingerprint, reason)?;
            Ok(Answer::Done)
        })
    }

    /// Lets the request with this fingerprint have deliveries.
    pub fn confirm(&self, fingerprint: Fingerprint) -> Result<Subscriber, DeliveryError> {
        let keys = tlog::key_history(&self.log()?)?;
        let reason = format!("confirmed by {}", self.actor.unwrap_or("the operator"));
        self.change(|state| {
            let mut known = state.subscribers.iter();
            if let Some(known) = known.find(|one| one.fingerprint == fingerprint) {
                return Ok(known.clone());
            }
            let request = state
                .pending
                .iter()
                .find(|one| one.fingerprint == fingerprint);
            // A node cannot consent to its own new keys.
            let request = request.filter(|one| Some(one.node.as_str()) != self.actor);
            let request = request.ok_or(DeliveryError::UnknownFingerprint(fingerprint))?;
            let subscriber = |node: &str| state.subscribers.iter().find(|one| one.node == node);
            let is_operator = self.actor.and_then(subscriber).is_none();
            // The operator's consent also covers replaced keys that the operator has named.
            let replaced = subscriber(&request.node).filter(|_| is_operator);
            let replaced = replaced
                .map(|one| one.recipients.clone())
                .unwrap_or_default();
            let admitted = self.admit(state, keys.origin().as_str(), fingerprint, &reason)?;
            self.withdraw(state, &replaced)?;
            Ok(admitted)
        })
    }

    /// Ends a subscription or a request. Later deliveries are not encrypted to the keys that only this subscriber brought.
    pub fn remove_subscriber(&self, fingerprint: Fingerprint) -> Result<(), DeliveryError> {
        let keys = tlog::key_history(&self.log()?)?;
        self.change(|state| {
            let is_it = |other: Fingerprint| other == fingerprint;
            let requests =
                Vec::from_iter(state.pending.extract_if(.., |one| is_it(one.fingerprint)));
            let gone = (state
                .subscribers
                .extract_if(.., |one| is_it(one.fingerprint)))
            .next();
            let (node, recipients) = match (&gone, requests.first()) {
                (Some(one), _) => (&one.node, &one.recipients),
                (None, Some(one)) => (&one.node, &one.recipients),
                (None, None) => return Err(DeliveryError::UnknownFingerprint(fingerprint)),
            };
            let digest = fingerprint::digest(keys.origin().as_str(), node, recipients);
            self.record(vec![self.event(Action::UNSUBSCRIBE, vec![digest])])?;
            for ticket in &mut state.tickets {
                ticket.is_revoked |= ticket.used_by.is_some_and(is_it);
            }
            if let Some(gone) = &gone {
                state.pending.retain(|one| one.node != gone.node);
            }
            state.misuse = None;
            self.withdraw(state, &gone.map(|one| one.brought).unwrap_or_default())
        })
    }

    /// Marks a ticket as used. Returns false if it was used for another subscription, and records that.
    fn use_ticket(
        &self,
        state: &mut State,
        application: &Application,
        digest: Cid,
    ) -> Result<bool, DeliveryError> {
        let (id, fingerprint) = (
            HEXLOWER.encode(&application.ticket),
            Fingerprint::of(&digest),
        );
        let ticket = state.tickets.iter_mut().find(|ticket| ticket.id == id);
        let ticket = ticket.ok_or(Refusal::Unknown)?;
        match ticket.used_by {
            _ if ticket.is_revoked => return Err(Refusal::Revoked.into()),
            None if now_ms() >= ticket.expires_ms => return Err(Refusal::Expired.into()),
            None => ticket.used_by = Some(fingerprint),
            Some(first) if first == fingerprint => {
                // The node may have subscribed with other keys since. The old ticket must not bring these back.
                let is_known = state.subscribers.iter().any(|one| one.fingerprint == first)
                    || state.pending.iter().any(|one| one.fingerprint == first);
                return Ok(is_known);
            }
            Some(_) if ticket.refused.len() >= REFUSED_MAX => return Ok(false),
            Some(_) if ticket.refused.contains(&fingerprint) => return Ok(false),
            Some(_) => {
                self.record(vec![Event {
                    outcome: Outcome::Refused,
                    ..self.event(Action::SUBSCRIBE, vec![digest])
                }])?;
                ticket.refused.push(fingerprint);
                state.misuse = Some(now_ms());
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Turns a pending request into a subscriber, in place of an earlier subscription of its node.
    pub(super) fn admit(
        &self,
        state: &mut State,
        origin: &str,
        fingerprint: Fingerprint,
        reason: &str,
    ) -> Result<Subscriber, DeliveryError> {
        let mut requests = state
            .pending
            .extract_if(.., |one| one.fingerprint == fingerprint);
        let request = (requests.next()).ok_or(DeliveryError::UnknownFingerprint(fingerprint))?;
        drop(requests);
        let known = self.recipients()?;
        let all = self.recipients_with(state, &request.node, &request.recipients)?;
        let earlier = state
            .subscribers
            .iter()
            .find(|one| one.node == request.node);
        let was_brought = |key| {
            state
                .subscribers
                .iter()
                .any(|one| one.brought.contains(key))
        };
        let brought = request.recipients.iter();
        let brought = brought.filter(|key| !known.contains(key) || was_brought(*key));
        let has_key = |keys: &[String]| request.recipients.iter().any(|key| keys.contains(key));
        let subscriber = Subscriber {
            fingerprint,
            brought: brought.cloned().collect(),
            since: if let Some(earlier) = earlier {
                // The node may not have fetched all deliveries for its former keys.
                earlier.since
            } else if has_key(&known) {
                0
            } else {
                self.log()?.head().size
            },
            time_ms: now_ms(),
            node: request.node,
            recipients: request.recipients,
        };
        state.subscribers.retain(|one| one.node != subscriber.node);
        state.pending.retain(|one| one.node != subscriber.node);
        if state.subscribers.len() >= SUBSCRIBERS_MAX {
            return Err(Refusal::TooMany.into());
        }
        let digest = fingerprint::digest(origin, &subscriber.node, &subscriber.recipients);
        self.record(vec![Event {
            details: vec![("reason", reason.to_owned())],
            ..self
                .by(Some(&subscriber.node))
                .event(Action::SUBSCRIBE, vec![digest])
        }])?;
        state.subscribers.push(subscriber.clone());
        // After a crash between the two files, the node can still show that it has a key.
        self.home.set_default_recipients(Some(&all))?;
        Ok(subscriber)
    }

    /// Takes those of some keys out of the recipients that no subscriber has.
    pub(super) fn withdraw(&self, state: &State, keys: &[String]) -> Result<(), DeliveryError> {
        if keys.is_empty() {
            return Ok(());
        }
        let is_used = |key| {
            state
                .subscribers
                .iter()
                .any(|one| one.recipients.contains(key))
        };
        let all = self.recipients()?;
        let kept = Vec::from_iter(
            all.iter()
                .filter(|key| !keys.contains(key) || is_used(*key)),
        );
        let kept = (!kept.is_empty()).then(|| RecipientSet::parse(&kept));
        Ok((self.home).set_default_recipients(kept.transpose()?.as_ref())?)
    }

    pub(super) fn recipients(&self) -> Result<Vec<String>, DeliveryError> {
        Ok(match self.home.lacks_recipients() {
            true => Vec::new(),
            false => Vec::from_iter(self.home.default_recipients()?.strings().map(str::to_owned)),
        })
    }

    /// Returns the recipients of the home once a node has those of a request, in place of the keys that only this node brought.
    /// The request must have public keys in their canonical form and order.
    pub(super) fn recipients_with(
        &self,
        state: &State,
        node: &str,
        sent: &[String],
    ) -> Result<RecipientSet, DeliveryError> {
        let parsed = (sent.len() <= RECIPIENTS_MAX).then(|| RecipientSet::parse_untrusted(sent));
        let parsed = (parsed.and_then(Result::ok)).filter(|set| set.strings().eq(sent));
        let parsed = parsed.ok_or(Refusal::Recipients)?;
        let (own, others): (Vec<_>, Vec<_>) =
            state.subscribers.iter().partition(|one| one.node == node);
        let mut kept = self.recipients()?;
        kept.retain(|key| {
            !own.iter().any(|one| one.brought.contains(key))
                || others.iter().any(|one| one.recipients.contains(key))
        });
        if kept.is_empty() {
            return Ok(parsed);
        }
        let all = RecipientSet::parse(&kept)?.union(&parsed);
        Ok(all.map_err(|_| Refusal::Recipients)?)
    }
}

/// Returns the pending request with a fingerprint, and adds it if it is new.
pub(super) fn pending(
    state: &mut State,
    fingerprint: Fingerprint,
    node: &str,
    recipients: &[String],
) -> Result<Pending, DeliveryError> {
    if let Some(known) = (state.pending.iter()).find(|one| one.fingerprint == fingerprint) {
        return Ok(known.clone());
    }
    if state.pending.len() >= SUBSCRIBERS_MAX {
        return Err(Refusal::TooMany.into());
    }
    let request = Pending {
        fingerprint,
        node: node.to_owned(),
        recipients: recipients.to_vec(),
        time_ms: now_ms(),
        challenge: HEXLOWER.encode(&random::<32>()?),
    };
    state.pending.push(request.clone());
    Ok(request)
}
