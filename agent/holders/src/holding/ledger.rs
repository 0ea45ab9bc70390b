//! The copies that a holder has of one owner, and the rules for releasing them. Has no clock and no files.

use std::collections::{BTreeMap, BTreeSet};

use cid::Cid;
use jiff::{SignedDuration, Timestamp};
use libp2p::Multiaddr;
use network::control::hold::{Refusal, Registration, text};
use serde::{Deserialize, Serialize};

/// Maximum number of copies of one owner.
pub(super) const COPIES_MAX: usize = 16 << 10;
/// Maximum number of recipients that the copies of one owner were registered with.
const KEPT_RECIPIENTS_MAX: usize = 64;
/// Maximum number of recipients of one owner that may recover only some copies.
const READERS_MAX: usize = 256;
/// Time between a release and its effect, unless the minimum time of the copy is shorter.
const GRACE_PERIOD: SignedDuration = SignedDuration::from_hours(7 * 24);

/// State of an account.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Ledger {
    /// Complete copies, in the order of their arrival.
    pub copies: Vec<HeldCopy>,
    /// Attempt to release a copy too early. All releases are refused until the operator clears it.
    pub attempt: Option<Attempt>,
    /// Number of the last registration.
    registrations: u64,
    /// Recipients with the number of the last registration that named them.
    recipients: BTreeMap<String, u64>,
    /// Addresses of the owner's other holders.
    pub(super) holders: Vec<Multiaddr>,
    /// Recipients of single copies, with the roots of these copies.
    #[serde(default)]
    readers: BTreeMap<String, BTreeSet<String>>,
    /// Time since which copies are refused for lack of quota.
    #[serde(default)]
    pub over_quota_since: Option<Timestamp>,
    /// Number of times that files of the store were replaced. Readers must then open it again.
    #[serde(default)]
    pub(super) store_generation: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HeldCopy {
    #[serde(with = "text")]
    pub root: Cid,
    pub since: Timestamp,
    /// End of the minimum time.
    pub kept_until: Timestamp,
    /// Number of the registration that came with the copy.
    registration: u64,
    /// Index of the receipt in the log of the holder.
    pub(super) receipt: u64,
    pub(super) release: Option<Release>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Release {
    /// Index of the `copy.release` entry in the log of the owner.
    pub(super) entry: u64,
    /// End of the grace period.
    due: Timestamp,
}

/// First attempt to release a copy too early.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Attempt {
    pub time: Timestamp,
    #[serde(with = "text")]
    pub root: Cid,
}

impl HeldCopy {
    /// Returns the end of the grace period, if the owner has released the copy.
    #[must_use]
    pub fn released_from(&self) -> Option<Timestamp> {
        self.release.map(|release| release.due)
    }
}

impl Ledger {
    #[must_use]
    pub fn find(&self, root: &Cid) -> Option<&HeldCopy> {
        self.copies.iter().find(|copy| copy.root == *root)
    }

    pub(super) fn recipients(&self) -> impl Iterator<Item = &str> {
        let all = self.recipients.keys().chain(self.readers.keys());
        all.map(String::as_str)
    }

    /// Returns true if one of the proven recipients is one of the owner, and not only of some copies.
    pub(super) fn is_owner(&self, proven: &[String]) -> bool {
        proven.iter().any(|one| self.recipients.contains_key(one))
    }

    /// Returns true if one of the proven recipients may list and fetch a copy.
    pub(super) fn may_recover(&self, proven: &[String], root: &Cid) -> bool {
        let mut readable = proven.iter().filter_map(|one| self.readers.get(one));
        self.is_owner(proven) || readable.any(|roots| roots.contains(&root.to_string()))
    }

    /// Lets recipients recover a copy for as long as it stays. Returns false if there is no room for all of them.
    pub(super) fn add_readers(&mut self, root: &Cid, readers: &[String]) -> bool {
        for reader in readers {
            if self.readers.len() < READERS_MAX || self.readers.contains_key(reader) {
                let roots = self.readers.entry(reader.clone()).or_default();
                roots.insert(root.to_string());
            }
        }
        readers.iter().all(|one| self.readers.contains_key(one))
    }

    /// Removes copies, and the recipients that only they had.
    pub(super) fn remove(&mut self, roots: &BTreeSet<Cid>) {
        self.copies.retain(|copy| !roots.contains(&copy.root));
        let removed: BTreeSet<String> = roots.iter().map(Cid::to_string).collect();
        self.readers.retain(|_, readable| {
            readable.retain(|root| !removed.contains(root));
            !readable.is_empty()
        });
    }

    /// Replaces the registration. Keeps the recipients that any copy was registered with, so that a thief of the owner's node
    /// cannot lock the owner out. Changes nothing after an error.
    pub(super) fn register(&mut self, registration: &Registration) -> Result<(), Refusal> {
        let number = self.registrations + 1;
        let oldest = self.copies.iter().map(|copy| copy.registration).min();
        let mut recipients = self.recipients.clone();
        recipients.retain(|_, last| *last >= oldest.unwrap_or(number));
        let named = registration.recipients.iter();
        recipients.extend(named.map(|recipient| (recipient.clone(), number)));
        if recipients.len() > KEPT_RECIPIENTS_MAX {
            return Err(Refusal::TooMany);
        }
        (self.registrations, self.recipients) = (number, recipients);
        self.holders.clone_from(&registration.holders);
        Ok(())
    }

    /// Adds a complete copy with the last registration. A known copy keeps its times, and is no longer released.
    pub(super) fn add(
        &mut self,
        root: &Cid,
        since: Timestamp,
        kept_until: Timestamp,
        receipt: u64,
    ) {
        match self.copies.iter_mut().find(|copy| copy.root == *root) {
            Some(copy) => (copy.receipt, copy.release) = (receipt, None),
            None => self.copies.push(HeldCopy {
                root: *root,
                since,
                kept_until,
                registration: self.registrations,
                receipt,
                release: None,
            }),
        }
    }

    /// Freezes the account if it is too early to release a copy. Returns true if this is the first attempt.
    pub(super) fn freeze_if_early(&mut self, root: &Cid, now: Timestamp) -> bool {
        let is_early = self.find(root).is_some_and(|copy| now < copy.kept_until);
        if !is_early || self.attempt.is_some() {
            return false;
        }
        let root = *root;
        self.attempt = Some(Attempt { time: now, root });
        self.cancel_releases();
        true
    }

    /// Begins the grace period of a copy. The caller has verified the entry.
    pub(super) fn release(
        &mut self,
        root: &Cid,
        entry: u64,
        now: Timestamp,
    ) -> Result<(), Refusal> {
        let copy = self.copies.iter_mut().find(|copy| copy.root == *root);
        let copy = copy.ok_or(Refusal::NotHeld)?;
        if self.attempt.is_some() || now < copy.kept_until {
            return Err(Refusal::Frozen);
        }
        let grace = copy.kept_until.duration_since(copy.since).min(GRACE_PERIOD);
        let due = now.checked_add(grace).unwrap_or(Timestamp::MAX);
        copy.release.get_or_insert(Release { entry, due });
        Ok(())
    }

    pub(super) fn cancel_releases(&mut self) {
        self.copies.iter_mut().for_each(|copy| copy.release = None);
    }

    /// Returns the released copies whose grace period has ended, except for the newest copy.
    pub(super) fn due(&self, now: Timestamp) -> impl Iterator<Item = (Cid, Release)> {
        let older = self.copies.iter().rev().skip(1);
        let released = older.filter_map(|copy| Some((copy.root, copy.release?)));
        released.filter(move |(_, release)| release.due <= now)
    }
}

#[cfg(test)]
mod tests {
    use protocol::block::raw_cid;

    use super::*;

    fn day(number: i64) -> Timestamp {
        Timestamp::from_second(number * 24 * 60 * 60).expect("in range")
    }

    fn root(number: u8) -> Cid {
        raw_cid(&[number; 32])
    }

    fn register(ledger: &mut Ledger, recipient: &str) -> Result<(), Refusal> {
        ledger.register(&Registration {
            recipients: vec![recipient.to_owned()],
            ..Registration::default()
        })
    }

    /// Returns a ledger with copies that arrived on the days 0, 1 and 2.
    fn ledger(minimum_days: i64) -> Ledger {
        let mut ledger = Ledger::default();
        register(&mut ledger, "owner").expect("registers");
        for number in 0..3 {
            let since = i64::from(number);
            ledger.add(&root(number), day(since), day(since + minimum_days), 0);
        }
        ledger
    }

    fn due(ledger: &Ledger, now: i64) -> Vec<Cid> {
        ledger.due(day(now)).map(|(root, _)| root).collect()
    }

    #[test]
    fn release_takes_effect_after_the_grace_period() {
        for (minimum, grace) in [(30, 7), (2, 2)] {
            let mut ledger = ledger(minimum);
            assert!(!ledger.freeze_if_early(&root(0), day(minimum)));
            assert_eq!(ledger.release(&root(0), 1, day(minimum)), Ok(()));
            assert_eq!(due(&ledger, minimum + grace - 1), []);
            assert_eq!(due(&ledger, minimum + grace), [root(0)]);
        }
    }

    #[test]
    fn newest_copy_stays_until_another_arrives() {
        let mut ledger = ledger(30);
        assert_eq!(ledger.release(&root(2), 1, day(100)), Ok(()));
        assert_eq!(due(&ledger, 200), []);
        ledger.add(&root(3), day(200), day(230), 0);
        assert_eq!(due(&ledger, 200), [root(2)]);
    }

    #[test]
    fn attempt_cancels_and_refuses_all_releases() {
        let mut ledger = ledger(30);
        assert_eq!(ledger.release(&root(0), 1, day(30)), Ok(()));
        assert!(ledger.freeze_if_early(&root(1), day(30)));
        assert!(!ledger.freeze_if_early(&root(2), day(30)));
        assert_eq!(ledger.release(&root(1), 2, day(99)), Err(Refusal::Frozen));
        assert_eq!(due(&ledger, 999), []);
    }

    #[test]
    fn repeated_copy_keeps_its_times_and_cancels_its_release() {
        let mut ledger = ledger(30);
        assert_eq!(ledger.release(&root(0), 1, day(30)), Ok(()));
        ledger.add(&root(0), day(31), day(61), 0);
        assert_eq!(ledger.copies[0].kept_until, day(30));
        assert_eq!(due(&ledger, 999), []);
    }

    #[test]
    fn recipients_stay_as_long_as_their_copies() {
        let mut ledger = ledger(30);
        let refused = (0..100).filter(|n| register(&mut ledger, &n.to_string()).is_err());
        assert_eq!(refused.count(), 101 - KEPT_RECIPIENTS_MAX);
        assert!(ledger.recipients().any(|recipient| recipient == "owner"));
        ledger.copies.clear();
        register(&mut ledger, "new").expect("registers");
        assert!(ledger.recipients().eq(["new"]));
    }
}
