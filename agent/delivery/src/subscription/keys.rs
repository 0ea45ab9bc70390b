//! Tracks whether the server encrypts to the recipients of the home.

use serde::{Deserialize, Serialize};

use super::{Problem, Subscription};
use crate::{Fingerprint, format::wire::Refusal};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Keys {
    /// Recipients behind the fingerprint of the subscription. Empty if an earlier version has subscribed.
    pub accepted: Vec<String>,
    /// Former recipients that the server may still use.
    pub retiring: Vec<String>,
    /// Former recipients that it no longer uses, unless a restore brings them back.
    pub retired: Vec<String>,
    pub mismatch: Option<Mismatch>,
    /// True if the pending change removes no key.
    pub only_adds: bool,
}

/// Reason for which the server has other recipients for this node than the home.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mismatch {
    Pending(Fingerprint),
    Refused(Refusal),
    /// A copy of the home has changed the recipients.
    Superseded(Fingerprint),
}

impl Keys {
    /// Records that the server has these recipients.
    pub fn accept(&mut self, recipients: Vec<String>) {
        self.retiring.append(&mut self.accepted);
        self.retiring.retain(|key| !recipients.contains(key));
        self.retired.retain(|key| !recipients.contains(key));
        self.accepted = recipients;
        self.mismatch = None;
        self.only_adds = false;
    }

    /// Returns true if deliveries are encrypted to a key that this home does not want.
    #[must_use]
    pub fn are_wrong(&self) -> bool {
        self.mismatch.is_some() && !self.only_adds
    }
}

impl Subscription {
    /// Explains a [`Mismatch`].
    #[must_use]
    pub fn key_problem(&self) -> Option<Problem> {
        let tenant = &self.tenant;
        let old = format!("the deliveries for {tenant} are still encrypted to the old recipients");
        let (what, hint) = match self.keys.mismatch? {
            Mismatch::Pending(new) => (
                format!("{old}: the new ones, with the fingerprint {new}, are not confirmed yet"),
                format!(
                    "the operator runs `souverain tenant confirm {tenant} {new}`; then run `souverain sync`. With the old key, `souverain subscribe --identity FILE` is enough"
                ),
            ),
            Mismatch::Refused(refusal @ Refusal::Recipients) => (
                format!("{old}: {refusal}"),
                "correct recipients.txt, and run `souverain sync`: it can have up to 16 keys without plugins, and a tenant's keys are all post-quantum, or none is".to_owned(),
            ),
            Mismatch::Refused(refusal) => (
                format!("{old}: {refusal}"),
                "`souverain sync` tries again; if it stays so, tell the operator".to_owned(),
            ),
            Mismatch::Superseded(new) => (
                format!("a copy of this home has changed the recipients for {tenant}, and has the fingerprint {new}"),
                format!(
                    "take recipients.txt and identity.txt from that copy, and run `souverain sync`; if it is not yours, the operator runs `souverain tenant revoke {tenant} {new}`"
                ),
            ),
        };
        Some(Problem { what, hint })
    }
}
