//! Everything that the entries of a tenant's log say about deliveries.

use std::collections::{BTreeMap, HashMap};

use cid::Cid;
use protocol::log::entry::{Action, EntryFields, Outcome};
use serde::{Deserialize, Serialize};

use crate::{
    Address,
    format::{
        announcement,
        entries::{Promise, Receipt, frequent_mark, inlined},
        fingerprint::Fingerprint,
        round::joined_log,
    },
};

const DAY_MS: u64 = 86_400_000;

/// Facts in the order of their entries. Times are in milliseconds since 1970, by the clock of the operator.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct TenantLog {
    pub deliveries: Vec<Delivery>,
    pub promises: Vec<Promised>,
    pub subscribers: Vec<Subscribed>,
    /// Each list of addresses that the server has stated.
    pub announcements: Vec<Vec<Address>>,
    /// Index and digest of the newest list of erasures.
    pub erasures: Option<(u64, Cid)>,
    /// Index and digest of the statement that the tenant has left.
    pub left: Option<(u64, Cid)>,
    /// Index of the first entry after the last restore of the server.
    pub resumed: Option<u64>,
    /// Index of the first entry after each earlier restore.
    #[serde(default)]
    pub(crate) resumed_before: Vec<u64>,
    /// Key of each log of rounds that the operator has named.
    #[serde(skip)]
    pub rounds: Vec<protocol::note::VerifierKey>,
    /// Index of the entry that names the last of them.
    pub joined: Option<u64>,
    /// Time of the last entry.
    pub end_ms: u64,
    /// Position in `deliveries`, by the CID of the entry.
    #[serde(skip)]
    pub(crate) positions: HashMap<Cid, usize>,
    /// Position of each delivery that is not forgotten, by its root.
    #[serde(skip)]
    pub(crate) kept: HashMap<Cid, usize>,
    /// Size of the log when each set of rules was last applied. Only an [abridged](Self::abridged) history knows it.
    pub thinned: BTreeMap<String, u64>,
    /// Index of the last delivery that was left out only because the home lacked it. A server can still have such a delivery.
    #[serde(default)]
    pub(crate) skipped: Option<u64>,
    /// True if a node that never subscribed has confirmed a delivery that is not in `deliveries`.
    #[serde(skip)]
    pub(crate) has_stray_receipt: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Delivery {
    pub seq: u64,
    /// CID of the entry.
    pub entry: Cid,
    pub time_ms: u64,
    pub session: [u8; 16],
    pub root: Cid,
    /// Digest of its [`Contents`](crate::Contents).
    pub contents: Cid,
    /// Empty for an export without a plan.
    pub plan: String,
    /// True if its plan has `every`, so that default rules thin it.
    pub is_frequent: bool,
    /// True if a later entry forgets it, or delivers it again. If the server lacks any other, it has lost that.
    #[serde(default, rename = "is_thinned")]
    pub is_forgotten: bool,
    /// Receipts with a valid signature.
    pub receipts: Vec<Receipt>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Promised {
    pub seq: u64,
    pub time_ms: u64,
    pub plan: String,
    /// `None` if the promise ends.
    pub promise: Option<Promise>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Subscribed {
    pub seq: u64,
    pub node: String,
    pub fingerprint: Fingerprint,
    /// Index of the entry that revoked it, or that gave its node other keys.
    pub ended: Option<u64>,
}

impl Delivery {
    /// Returns the number of its day in UTC, since 1970.
    #[must_use]
    pub fn day(&self) -> u64 {
        self.time_ms / DAY_MS
    }

    /// Returns true for a frequent delivery that a later one has replaced.
    #[must_use]
    pub fn is_thinned(&self) -> bool {
        self.is_frequent && self.is_forgotten
    }

    pub(crate) fn of(entry: Cid, fields: &EntryFields) -> Option<Self> {
        let [root, contents, plan @ ..] = &fields.subject[..] else {
            return None;
        };
        (fields.action == Action::DELIVER && fields.outcome == Outcome::Ok).then(|| Self {
            seq: fields.seq,
            entry,
            time_ms: fields.time_ms,
            session: fields.session.0,
            root: *root,
            contents: *contents,
            plan: String::from_utf8_lossy(&inlined(plan)).into_owned(),
            is_frequent: plan.contains(&frequent_mark()),
            is_forgotten: false,
            receipts: Vec::new(),
        })
    }
}

impl TenantLog {
    /// Adds the next verified entry. Ignores malformed ones, which promise and prove nothing.
    pub fn apply(&mut self, entry: Cid, fields: &EntryFields) {
        let EntryFields { seq, time_ms, .. } = *fields;
        self.end_ms = time_ms;
        if fields.action == Action::DELIVER_RESUME {
            self.resumed_before.extend(self.resumed.replace(seq));
        }
        let (Outcome::Ok, Some(first)) = (fields.outcome, fields.subject.first()) else {
            return;
        };
        if let Some(delivery) = Delivery::of(entry, fields) {
            self.positions.insert(entry, self.deliveries.len());
            self.forget(&delivery.root);
            self.kept.insert(delivery.root, self.deliveries.len());
            self.deliveries.push(delivery);
        } else if fields.action == Action::FORGET {
            fields.subject.iter().for_each(|root| self.forget(root));
        } else if fields.action == Action::DELIVER_RECEIPT {
            if let Some((entry, receipt)) = Receipt::verify(&fields.actor, &fields.subject)
                && let Some(&position) = self.positions.get(&entry)
            {
                self.deliveries[position].receipts.push(receipt);
            } else {
                self.has_stray_receipt |=
                    self.subscribers.iter().all(|one| one.node != fields.actor);
            }
        } else if fields.action == Action::PROMISE {
            let promised = |(plan, promise)| Promised {
                seq,
                time_ms,
                plan,
                promise,
            };
            (self.promises).extend(Promise::parse(&fields.subject).map(promised));
        } else if fields.action == Action::SUBSCRIBE {
            self.end_subscription(seq, |one| one.node == fields.actor);
            self.subscribers.push(Subscribed {
                seq,
                node: fields.actor.clone(),
                fingerprint: Fingerprint::of(first),
                ended: None,
            });
        } else if fields.action == Action::UNSUBSCRIBE {
            self.end_subscription(seq, |one| one.fingerprint == Fingerprint::of(first));
        } else if fields.action == Action::ANNOUNCE {
            self.announcements
                .push(announcement::parse(&fields.subject));
        } else if fields.action == Action::DELIVER_ERASURES {
            self.erasures = Some((seq, *first));
        } else if fields.action == Action::ROUND_JOIN {
            if let Some(key) = joined_log(&fields.subject) {
                self.rounds.push(key);
                self.joined = Some(seq);
            }
        } else if fields.action == Action::LEAVE {
            self.left = Some((seq, *first));
        }
    }

    #[must_use]
    pub fn delivery(&self, seq: u64) -> Option<&Delivery> {
        let place = self.deliveries.binary_search_by_key(&seq, |one| one.seq);
        self.deliveries.get(place.ok()?)
    }

    #[must_use]
    pub fn is_newest(&self, delivery: &Delivery) -> bool {
        self.deliveries
            .last()
            .is_some_and(|last| last.seq == delivery.seq)
    }

    /// Returns true for the newest delivery of a plan with a promise.
    #[must_use]
    pub fn keeps_promise(&self, delivery: &Delivery) -> bool {
        let newest = self
            .deliveries
            .iter()
            .rfind(|one| one.plan == delivery.plan);
        let promised = self.promises.iter().rfind(|one| one.plan == delivery.plan);
        newest.is_some_and(|newest| newest.seq == delivery.seq)
            && promised.is_some_and(|last| last.promise.is_some())
    }

    /// Returns the plans whose newest delivery no present subscriber has confirmed.
    #[must_use]
    pub fn unconfirmed_plans(&self) -> Vec<String> {
        let all = self.deliveries.iter();
        let mut newest: BTreeMap<_, _> = all.map(|one| (&one.plan, &one.receipts)).collect();
        let has_ended = |receipt: &Receipt| self.fingerprint_of(&receipt.node).is_none();
        newest.retain(|_, receipts| receipts.iter().all(has_ended));
        newest.into_keys().cloned().collect()
    }

    /// Returns true if a plan with `every` has made any of the deliveries.
    #[must_use]
    pub fn has_frequent(&self) -> bool {
        self.deliveries.iter().any(|one| one.is_frequent)
    }

    /// Iterates over the subscriptions that have not ended.
    pub fn subscribed(&self) -> impl Iterator<Item = &Subscribed> {
        self.subscribers.iter().filter(|one| one.ended.is_none())
    }

    /// Returns the fingerprint with which a node is subscribed now.
    #[must_use]
    pub fn fingerprint_of(&self, node: &str) -> Option<Fingerprint> {
        let newest = self.subscribers.iter().rfind(|one| one.node == node)?;
        newest.ended.is_none().then_some(newest.fingerprint)
    }

    fn forget(&mut self, root: &Cid) {
        if let Some(position) = self.kept.remove(root) {
            self.deliveries[position].is_forgotten = true;
        }
    }

    fn end_subscription(&mut self, seq: u64, is_it: impl Fn(&Subscribed) -> bool) {
        if let Some(newest) = self.subscribers.iter_mut().rfind(|one| is_it(one)) {
            newest.ended.get_or_insert(seq);
        }
    }
}
