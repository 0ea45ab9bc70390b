//! The operator's server, and its mirror.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    rc::Rc,
};

use cid::Cid;
use protocol::{
    block::{raw_cid, sha256},
    log::{
        entry::Action,
        guard::{Consent, Evidence, Signing, guard},
    },
};
use souverain_delivery::{
    Fingerprint,
    rules::{Delivery, Offer, Policy, Source},
};

use crate::{
    Checked,
    application::Data,
    log::{Disk, Log, PLAN, Snapshot, inline, surplus},
    require,
};

/// A server or a mirror, as a node sees it.
#[derive(Clone, Default)]
pub(crate) struct Place {
    pub(crate) log: Log,
    pub(crate) disk: Disk,
    /// Deliveries that it lists, but cannot send now.
    pub(crate) hidden: BTreeSet<u64>,
    pub(crate) is_down: bool,
    /// Deliveries of which it has the list of tables, even without their data.
    pub(crate) lists: Disk,
}

pub(crate) struct Server {
    pub(crate) home: Place,
    pub(crate) pause: Option<Pause>,
    pub(crate) policy: Policy,
    /// Number of signatures in all histories.
    signatures: u64,
    /// Subscriptions and revocations in all histories: the id of the entry, the node, and the digest of its keys from then on.
    decisions: Vec<(Cid, usize, Option<Cid>)>,
}

#[derive(Default)]
pub(crate) struct Pause {
    heard: BTreeMap<String, u64>,
    pub(crate) is_confirmed: bool,
}

impl Place {
    pub(crate) fn send(&self, seq: u64) -> Option<&Rc<Snapshot>> {
        let is_available = !self.is_down && !self.hidden.contains(&seq);
        self.disk.get(&seq).filter(|_| is_available)
    }

    /// Sends a hidden delivery again, hides the nth newest, or does both.
    pub(crate) fn hide(&mut self, nth: u8) {
        if self.hidden.pop_first().is_none() || nth.is_multiple_of(2) {
            self.hidden.extend(self.disk.keys().nth_back(nth.into()));
        }
    }

    /// Lets a mirror follow its server. It keeps the deliveries that the server has lost.
    pub(crate) fn follow(&mut self, server: &Self, forgotten: &[u64]) -> Checked {
        if self.is_down {
            return Ok(());
        }
        self.disk.extend(server.disk.clone());
        self.disk.retain(|seq, _| !forgotten.contains(seq));
        self.log.take(&server.log)
    }
}

impl Source for Place {
    fn roots(&self) -> Option<HashSet<Cid>> {
        let sent = self.disk.keys().filter_map(|seq| self.send(*seq));
        Some(sent.map(|one| one.listed.root).collect())
    }

    fn contents(&self, delivery: &Delivery) -> Offer {
        let sent = self.send(delivery.seq);
        sent.map_or(Offer::Gone, |one| Offer::Sent(one.data.contents()))
    }
}

impl Server {
    pub(crate) fn new(policy: Policy) -> Self {
        Self {
            home: Place::default(),
            pause: None,
            policy,
            signatures: 0,
            decisions: Vec::new(),
        }
    }

    pub(crate) fn sign(
        &mut self,
        time_ms: u64,
        actor: &str,
        action: Action,
        subject: Vec<Cid>,
    ) -> Cid {
        self.signatures += 1;
        let id = inline(&self.signatures.to_string());
        self.home.log.sign(id, time_ms, actor, action, subject);
        id
    }

    pub(crate) fn subscribe(&mut self, node: usize, now_ms: u64) {
        if self.pause.is_none() {
            let keys = raw_cid(&sha256(&self.signatures.to_be_bytes()));
            let id = self.sign(now_ms, &node.to_string(), Action::SUBSCRIBE, vec![keys]);
            self.decisions.push((id, node, Some(keys)));
        }
    }

    pub(crate) fn revoke(&mut self, node: usize, now_ms: u64) {
        if let Some(keys) = self.keys_of(node).filter(|_| self.pause.is_none()) {
            let id = self.sign(now_ms, "server", Action::UNSUBSCRIBE, vec![keys]);
            self.decisions.push((id, node, None));
        }
    }

    /// Returns true if the log gives a node any keys, which must be those of the last decision that has survived.
    pub(crate) fn admits(&self, node: usize) -> Result<bool, String> {
        let logged = self.home.log.facts.fingerprint_of(&node.to_string());
        require(
            logged == self.keys_of(node).as_ref().map(Fingerprint::of),
            || format!("only its own: the node {node} has the keys {logged:?}"),
        )?;
        Ok(logged.is_some())
    }

    fn keys_of(&self, node: usize) -> Option<Cid> {
        let mut all = self.decisions.iter();
        all.rfind(|(id, other, _)| *other == node && self.home.log.has(id))?
            .2
    }

    /// Delivers and applies the rules. Returns the indexes of the deliveries that it has forgotten.
    pub(crate) fn deliver(
        &mut self,
        data: Data,
        dated_ms: u64,
        now_ms: u64,
    ) -> Result<Vec<u64>, String> {
        let seq = self.home.log.size();
        let root = inline(&format!("snapshot {}", self.signatures));
        let snapshot = Snapshot::new(root, seq, data, dated_ms, now_ms);
        let snapshot = Rc::new(snapshot);
        if !self.policy.thins {
            self.home.lists.insert(seq, snapshot.clone());
        }
        self.home.disk.insert(seq, snapshot);
        let mut subject = vec![root, root, inline(PLAN)];
        if self.policy.thins {
            subject.push(raw_cid(&sha256(b"souverain/frequent/v1\n")));
        }
        self.sign(dated_ms, "server", Action::DELIVER, subject);

        let Place { log, disk, .. } = &self.home;
        let listed = disk.values().map(|one| one.listed(false)).collect();
        let forgotten = surplus(disk, listed, &log.facts, (&self.policy, &[]), dated_ms);
        self.check_forgotten(&forgotten)?;
        let gone = forgotten
            .iter()
            .filter_map(|seq| self.home.disk.remove(seq));
        let roots: Vec<_> = gone.map(|one| one.listed.root).collect();
        if !roots.is_empty() {
            self.sign(dated_ms, "server", Action::FORGET, roots);
        }
        Ok(forgotten)
    }

    /// Takes the entries that a node returns to a restored server.
    pub(crate) fn hear(&mut self, node: &str, log: &Log) -> Checked {
        let Some(pause) = &mut self.pause else {
            return Ok(());
        };
        pause.heard.insert(node.to_owned(), log.size());
        self.home.log.take(log)
    }

    /// Ends the pause if the guard allows that.
    pub(crate) fn settle(&mut self, mirror: &Place, witnessed: u64, now_ms: u64) -> Checked {
        let Some(pause) = &self.pause else {
            return Ok(());
        };

        let mut seen = vec![Evidence::Size(witnessed, ())];
        if mirror.is_down {
            seen.push(Evidence::Open(()));
        } else {
            self.home.log.take(&mirror.log)?;
        }
        for subscriber in self.home.log.facts.subscribed() {
            let heard = pause.heard.get(&subscriber.node);
            seen.push(heard.map_or(Evidence::Open(()), |size| Evidence::Size(*size, ())));
        }

        // As `confirm-restore` says, the operator lets the nodes sync that have subscribed after the backup.
        let is_unheard = |(id, node, keys): &(Cid, usize, Option<Cid>)| {
            keys.is_some() && !self.home.log.has(id) && !pause.heard.contains_key(&node.to_string())
        };
        seen.extend(
            self.decisions
                .iter()
                .any(is_unheard)
                .then_some(Evidence::Open(())),
        );

        let consent = Consent::given_if(pause.is_confirmed);
        let has_all = seen.iter().all(|one| !matches!(one, Evidence::Open(_)))
            && witnessed <= self.home.log.size();
        if guard(self.home.log.size(), seen, consent) != Signing::Clear {
            return require(!(has_all && pause.is_confirmed), || {
                "red means act: one confirmation has not ended the restore".to_owned()
            });
        }
        require(pause.is_confirmed, || {
            "only its own: an old account is served without a review".to_owned()
        })?;
        self.pause = None;
        self.decisions.retain(|(id, ..)| self.home.log.has(id));
        self.sign(now_ms, "server", Action::DELIVER_RESUME, Vec::new());
        Ok(())
    }

    /// The default rules limit the losses that they keep, but never give up the latest.
    fn check_forgotten(&self, forgotten: &[u64]) -> Checked {
        let held: Vec<_> = self.home.disk.iter().collect();
        let pairs = held.windows(2).rev();
        let losses = pairs.filter(|pair| pair[0].1.data.loses(&pair[1].1.data, "orders"));
        let count = if self.policy.has_default_rules() {
            1
        } else {
            usize::MAX
        };
        let newest = held.last().map(|(seq, _)| **seq);
        let mut needed = losses.take(count).map(|pair| *pair[0].0).chain(newest);
        let lost = needed.find(|seq| forgotten.contains(seq));
        require(lost.is_none(), || {
            format!("held stays held: the server forgets {lost:?}")
        })
    }
}
