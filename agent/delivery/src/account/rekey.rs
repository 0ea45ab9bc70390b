//! Changes the keys of a subscribed node.
//!
//! The node's signature is not enough: a thief who has the home but not the identity must not be able to add a key.

use protocol::{block::sha256, log::entry::Action};
use serde_bytes::ByteBuf;
use snapshot::keys::RecipientSet;
use tlog::{Event, statement::stored};

use super::{Account, Subscriber, is_node, subscribers::pending};
use crate::{
    DeliveryError, Fingerprint, TenantLog,
    format::{
        fingerprint, sign,
        wire::{Answer, KeyChange, Refusal, solve},
    },
};

impl Account<'_> {
    /// Replaces the recipients of a node, or answers with a challenge. Withdraws an earlier request of the node.
    pub(crate) fn rekey(
        &self,
        origin: &str,
        node: &str,
        change: &KeyChange,
    ) -> Result<Answer, DeliveryError> {
        let recipients = &change.recipients;
        let digest = fingerprint::digest(origin, node, recipients);
        let fingerprint = Fingerprint::of(&digest);
        self.change(|state| {
            let own = state.subscribers.iter().find(|one| one.node == node);
            let own = own.cloned().ok_or(Refusal::Unknown)?;
            // Somebody who has seen an old request could repeat it.
            let later = TenantLog::read_from(&self.log()?, change.seen)?.subscribers;
            if (later.iter()).any(|one| one.node == node && one.fingerprint != fingerprint) {
                return Err(Refusal::Expired.into());
            }
            (state.pending).retain(|one| one.node != node || one.fingerprint == fingerprint);
            if own.fingerprint == fingerprint {
                return Ok(Answer::Done);
            }
            self.recipients_with(state, node, recipients)?;
            let request = pending(state, fingerprint, node, recipients)?;
            let secret = request.challenge.as_bytes();
            let reason = if recipients.iter().all(|key| own.recipients.contains(key)) {
                "fewer keys"
            } else if is_solution(change.solution.as_ref(), solve(secret, &digest)) {
                "known key"
            } else {
                let challenge = self.home.default_recipients()?.encrypt(secret)?;
                return Ok(Answer::Challenge(challenge.into()));
            };
            self.admit(state, origin, fingerprint, reason)?;
            Ok(Answer::Done)
        })
    }

    /// Removes a recipient that the operator or the portal has added, if the node proves that it has the secret key.
    pub(crate) fn retire(
        &self,
        origin: &str,
        node: &str,
        recipient: &str,
        solution: Option<&ByteBuf>,
    ) -> Result<Answer, DeliveryError> {
        let key = recipient.to_owned();
        self.change(|state| {
            let own = state.subscribers.iter().find(|one| one.node == node);
            let since_ms = own.ok_or(Refusal::Unknown)?.time_ms;
            if !self.recipients()?.contains(&key) {
                return Ok(Answer::Done);
            }
            let has_it = |one: &Subscriber| one.recipients.contains(&key);
            if (state.subscribers.iter()).any(|one| is_node(&one.node) && has_it(one)) {
                return Err(Refusal::Used.into());
            }
            // Signatures of Ed25519 are deterministic, so the secret needs no state.
            let text = format!("souverain/retire/v1\n{node}\n{since_ms}\n{key}\n");
            let secret = sha256(&sign(self.home.node_key(), text.as_bytes()));
            if !is_solution(solution, solve(&secret, &stored::digest(key.as_bytes()))) {
                let challenge = RecipientSet::parse_untrusted(&[&key])?.encrypt(&secret)?;
                return Ok(Answer::Challenge(challenge.into()));
            }
            let account = self.by(Some(node));
            let mut events = vec![Event {
                details: vec![("retired", key.clone())],
                ..account.event(Action::CONFIG, Vec::new())
            }];
            for gone in state.subscribers.extract_if(.., |one| has_it(one)) {
                let digest = fingerprint::digest(origin, &gone.node, &gone.recipients);
                events.push(account.event(Action::UNSUBSCRIBE, vec![digest]));
            }
            self.record(events)?;
            self.withdraw(state, std::slice::from_ref(&key))?;
            Ok(Answer::Done)
        })
    }
}

/// Checks a solution by comparing hashes, so that the timing reveals nothing about it.
fn is_solution(given: Option<&ByteBuf>, expected: [u8; 32]) -> bool {
    given.is_some_and(|given| sha256(given) == sha256(&expected))
}
