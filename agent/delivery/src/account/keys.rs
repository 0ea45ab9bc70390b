//! Keys that a tenant enters in the portal. Each is a subscriber without a node, and needs the same consent as one with a node.

use cid::Cid;
use data_encoding::HEXLOWER;
use protocol::{block::sha256, log::entry::Action};
use snapshot::keys::RecipientSet;

use super::{Account, Pending, State, subscribers::pending};
use crate::{
    DeliveryError, Fingerprint,
    format::{
        fingerprint,
        wire::{Refusal, solve},
    },
};

/// Start of the name that such a subscriber has in place of a peer id. No peer id begins so, so nobody can sign for it.
const NODE_PREFIX: &str = "portal";

/// Returns false for the `node` of a subscriber that is only a key.
#[must_use]
pub fn is_node(node: &str) -> bool {
    !node.starts_with(NODE_PREFIX)
}

/// Result of entering a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddedKey {
    /// Deliveries were already encrypted to the key.
    Known,
    Accepted(Fingerprint),
    Pending(Fingerprint),
}

/// Task that only the holder of a key of the tenant can solve.
#[derive(Clone, Debug)]
pub struct Challenge {
    /// Digest of the subscription that waits.
    pub subscription: Cid,
    /// Secret, encrypted with age.
    pub encrypted: Vec<u8>,
}

impl Account<'_> {
    /// Accepts the first key of a tenant. A later one waits for a confirmation. A repeated request changes nothing.
    pub fn add_key(&self, recipient: &str) -> Result<AddedKey, DeliveryError> {
        let parsed = RecipientSet::parse_untrusted(&[recipient])?;
        let recipients = Vec::from_iter(parsed.strings().map(str::to_owned));
        let hash = HEXLOWER.encode(&sha256(recipients.concat().as_bytes()));
        let (node, origin) = (format!("{NODE_PREFIX}{hash:.32}"), self.origin()?);
        let fingerprint = Fingerprint::of(&fingerprint::digest(&origin, &node, &recipients));
        self.change(|state| {
            if state.leaving.is_some() {
                let hint = "open the last delivery with one of the present keys";
                let what = "the tenant is leaving, so it gets no new key";
                return Err(DeliveryError::not_allowed(what, hint));
            }
            let known = self.recipients()?;
            if recipients.iter().all(|key| known.contains(key)) {
                return Ok(AddedKey::Known);
            }
            self.recipients_with(state, &node, &recipients)?;
            pending(state, fingerprint, &node, &recipients)?;
            if !known.is_empty() {
                return Ok(AddedKey::Pending(fingerprint));
            }
            self.admit(state, &origin, fingerprint, &self.reason("first key"))?;
            Ok(AddedKey::Accepted(fingerprint))
        })
    }

    /// Returns the challenge for a pending key or node.
    pub fn challenge(&self, fingerprint: Fingerprint) -> Result<Challenge, DeliveryError> {
        let state = self.state()?;
        let request = state.request(fingerprint)?;
        if self.home.lacks_recipients() {
            let hint = "withdraw the request, and make it again";
            return Err(DeliveryError::not_allowed("the tenant has no key", hint));
        }
        Ok(Challenge {
            subscription: request.digest(&self.origin()?),
            encrypted: (self.home.default_recipients()?).encrypt(request.challenge.as_bytes())?,
        })
    }

    /// Confirms a pending key or node. Returns false if the solution of its challenge is wrong.
    pub fn confirm_by_key(
        &self,
        fingerprint: Fingerprint,
        solution: &[u8],
    ) -> Result<bool, DeliveryError> {
        let origin = self.origin()?;
        self.change(|state| {
            let request = state.request(fingerprint)?;
            let expected = solve(request.challenge.as_bytes(), &request.digest(&origin));
            // The time to compare hashes reveals nothing about the solution.
            if sha256(solution) != sha256(&expected) {
                return Ok(false);
            }
            self.admit(state, &origin, fingerprint, &self.reason("known key"))?;
            Ok(true)
        })
    }

    /// Refuses a pending key or node. Never removes a subscriber: after the last one, any key would be the first.
    pub fn refuse_request(&self, fingerprint: Fingerprint) -> Result<(), DeliveryError> {
        let origin = self.origin()?;
        self.change(|state| {
            let digest = state.request(fingerprint)?.digest(&origin);
            self.record(vec![self.event(Action::UNSUBSCRIBE, vec![digest])])?;
            state.pending.retain(|one| one.fingerprint != fingerprint);
            for ticket in &mut state.tickets {
                ticket.is_revoked |= ticket.used_by == Some(fingerprint);
            }
            Ok(())
        })
    }

    fn origin(&self) -> Result<String, DeliveryError> {
        Ok(tlog::key_history(&self.log()?)?.origin().to_string())
    }

    fn reason(&self, reason: &str) -> String {
        format!(
            "{reason}, in the portal session {}",
            self.actor.unwrap_or("-")
        )
    }
}

impl State {
    /// Returns true if a subscriber can sign receipts.
    #[must_use]
    pub fn has_node(&self) -> bool {
        self.subscribers.iter().any(|one| is_node(&one.node))
    }

    fn request(&self, fingerprint: Fingerprint) -> Result<&Pending, Refusal> {
        let mut requests = self.pending.iter();
        (requests.find(|one| one.fingerprint == fingerprint)).ok_or(Refusal::NotPending)
    }
}

impl Pending {
    fn digest(&self, origin: &str) -> Cid {
        fingerprint::digest(origin, &self.node, &self.recipients)
    }
}
