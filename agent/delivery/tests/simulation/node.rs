//! A subscriber, and what its tenant may expect of it.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    rc::Rc,
};

use serde_json::json;
use souverain_delivery::{
    Contents,
    rules::{
        Action, Arrival, Delivery, Gap, Inspector, NEAR_GAP_MAX, Part, Policy, Question, Series,
        Spared, next,
    },
    subscription::{Subscription, Trouble, View, findings},
};

use crate::{
    Checked,
    application::len,
    log::{Disk, Log, PLAN, Snapshot, surplus},
    require,
    server::Place,
};

const PARTS: [&str; 2] = ["orders", "uploads"];

#[derive(Clone)]
pub(crate) struct Node {
    pub(crate) log: Log,
    pub(crate) has_mirror: bool,
    subscription: Subscription,
    policy: Policy,
    disk: Disk,
    /// Deliveries that the catalog marks as lacking data.
    lacking: BTreeSet<u64>,
    /// All that has ever arrived. The rules see only the lists of tables.
    arrived: Disk,
    /// Missing deliveries of which it has the list of tables.
    lists: Disk,
    /// For each delivery, the index up to which the tenant has accepted its losses.
    accepted: BTreeMap<u64, u64>,
    /// Deliveries and parts of which the node has seen the repair.
    repaired: Vec<(u64, Part)>,
    /// True once a delivery has come after more later ones than a series remembers.
    has_very_late: bool,
    /// True once a gap was closed. A source can still bring its delivery.
    has_closed_gap: bool,
}

struct Reader<'a> {
    handled: u64,
    disk: &'a Disk,
    arrived: &'a Disk,
    lists: &'a Disk,
    repaired: &'a mut Vec<(u64, Part)>,
}

impl Node {
    pub(crate) fn new(policy: Policy, has_mirror: bool, now_ms: u64) -> Self {
        let subscription = json!({
            "tenant": "acme", "log": "", "addresses": [], "is_pending": false, "keep": {}, "handled": 0,
            "fingerprint": souverain_delivery::Fingerprint::of(&protocol::block::raw_cid(&[0; 32])), "subscribed_ms": now_ms,
        });
        Self {
            log: Log::default(),
            has_mirror,
            subscription: serde_json::from_value(subscription).expect("is a subscription"),
            policy,
            disk: Disk::new(),
            lacking: BTreeSet::new(),
            arrived: Disk::new(),
            lists: Disk::new(),
            accepted: BTreeMap::new(),
            repaired: Vec::new(),
            has_very_late: false,
            has_closed_gap: false,
        }
    }

    pub(crate) fn replaced(&self, now_ms: u64) -> Self {
        Self::new(self.policy.clone(), self.has_mirror, now_ms)
    }

    pub(crate) fn add_mirror(&mut self) {
        self.has_mirror = true;
        self.subscription.arrivals.reopen();
    }

    /// Asks the server, if it admits the node, and after a failure the mirror. Stops after `budget` deliveries.
    pub(crate) fn sync(
        &mut self,
        server: Option<&Place>,
        mirror: &Place,
        mut budget: usize,
        now_ms: u64,
    ) -> Checked {
        let mirror = self.has_mirror.then_some(mirror);
        if let Some(server) = server.filter(|server| !server.is_down)
            && self.ask(server, mirror, true, &mut budget, now_ms)?
        {
            return Ok(());
        }
        if let Some(mirror) = mirror.filter(|mirror| !mirror.is_down) {
            self.ask(mirror, None, false, &mut budget, now_ms)?;
        }
        Ok(())
    }

    /// Returns false if the newest delivery has not arrived.
    fn ask(
        &mut self,
        source: &Place,
        stand_in: Option<&Place>,
        is_server: bool,
        budget: &mut usize,
        now_ms: u64,
    ) -> Result<bool, String> {
        self.log.take(&source.log)?;
        let log = self.log.facts.clone();
        let subscription = &self.subscription;
        let told = self.series();
        let lists = self.lists.len();
        let mut is_complete = true;
        for action in next(
            &log,
            &subscription.arrivals,
            subscription.handled,
            source,
            is_server,
        ) {
            let (Action::Hurry(delivery) | Action::Fetch(delivery) | Action::GiveUp(delivery)) =
                action;
            if matches!(action, Action::GiveUp(_)) {
                self.subscription.arrivals.miss(delivery, Gap::Closed);
                continue;
            }

            let is_in_turn = matches!(action, Action::Fetch(_));
            let seq = delivery.seq;
            let stand_in = stand_in.filter(|_| is_in_turn && !delivery.is_thinned());
            let sent = source.send(seq).or_else(|| stand_in?.send(seq));
            if *budget == 0 || (sent.is_none() && log.is_newest(delivery) && is_in_turn) {
                is_complete = false;
                break;
            }

            if let Some(snapshot) = sent {
                *budget -= 1;
                self.has_very_late |= self.arrived.range(seq + 1..).count() > NEAR_GAP_MAX;
                self.disk.insert(seq, snapshot.clone());
                self.arrived.insert(seq, snapshot.clone());
                let arrival = self.arrival(seq, now_ms);
                self.change(|series, reader| series.add(arrival, reader));
            } else if is_in_turn {
                let may_have = |mirror: &Place| {
                    mirror.is_down || mirror.log.size() <= seq || mirror.disk.contains_key(&seq)
                };
                let is_damaged = source.disk.contains_key(&seq);
                let is_open = !is_server || is_damaged || stand_in.is_some_and(may_have);
                let gap = if is_open { Gap::Open } else { Gap::Closed };
                self.subscription.arrivals.miss(delivery, gap);
                self.lists
                    .extend(source.lists.get(&seq).map(|one| (seq, one.clone())));
            }
            if is_in_turn {
                self.subscription.handled = self.subscription.handled.max(seq + 1);
            }
        }

        let gaps = self.series().gaps;
        self.has_closed_gap |= gaps.values().any(|gap| *gap == Gap::Closed);
        if self.series() != told || self.lists.len() != lists {
            self.change(|series, reader| series.judge(reader).map(drop));
        }
        let asked = gaps
            .into_iter()
            .filter(|(_, gap)| is_complete && (is_server || *gap == Gap::Open));
        let skipped = asked
            .map(|(seq, _)| seq)
            .find(|seq| source.send(*seq).is_some());
        require(skipped.is_none(), || {
            format!("green means arrived: nobody asks for {skipped:?}")
        })?;

        let tried = 0..self.subscription.handled;
        let outstanding = self.subscription.arrivals.outstanding(&log, PLAN, &tried);
        self.change(|series, reader| series.compact(&outstanding, reader));
        Ok(is_complete)
    }

    pub(crate) fn series(&self) -> Series {
        let series = self.subscription.arrivals.0.get(PLAN);
        series.cloned().unwrap_or_default()
    }

    /// Accepts all losses. `seen` is the series before the last sync.
    pub(crate) fn accept(&mut self, seen: &Series) -> Checked {
        let newest = self.arrived.keys().next_back().copied().unwrap_or(0);
        let on_time = self
            .arrived
            .keys()
            .filter(|seq| !seen.gaps.contains_key(seq));
        self.accepted.extend(on_time.map(|seq| (*seq, newest)));
        self.change(|series, reader| series.accept(seen, reader));

        let series = self.series();
        let has_late = seen.gaps.keys().any(|seq| self.arrived.contains_key(seq));
        require(
            !series.is_smaller() && (has_late || series.verdict.spared.is_empty()),
            || "red means act: the consent has not ended the alarm".to_owned(),
        )
    }

    pub(crate) fn forget_by_name(&mut self, nth: usize) {
        if let Some(&seq) = self.disk.keys().nth_back(nth + 1) {
            self.disk.remove(&seq);
            self.accepted.insert(seq, u64::MAX);
        }
    }

    /// Applies the rules. `can_get` tells the deliveries that a source of the node still has.
    pub(crate) fn forget(&mut self, can_get: impl Fn(&Delivery) -> bool, now_ms: u64) -> Checked {
        if self.policy.rules.is_empty() && !self.policy.thins {
            return Ok(());
        }
        let listed = self
            .disk
            .iter()
            .map(|(seq, one)| one.listed(self.lacking.contains(seq)));
        let listed: Vec<_> = listed.collect();
        let log = &self.log.facts;
        let pins = self
            .subscription
            .arrivals
            .pins(log, self.subscription.handled, &listed);
        let forgotten = surplus(&self.disk, listed, log, (&self.policy, &pins), now_ms);

        self.disk.retain(|seq, _| !forgotten.contains(seq));
        for seq in forgotten {
            let Some(next) = log.deliveries.iter().find(|one| one.seq > seq) else {
                return Err("held stays held: the newest delivery is forgotten".to_owned());
            };
            if self.accepted.get(&seq) >= Some(&next.seq) {
                continue;
            }
            let data = &self.arrived[&seq].data;
            let listed = self.lists.get(&next.seq);
            let hides_loss = listed.is_some_and(|later| data.loses(&later.data, "orders"));
            require(
                !hides_loss || self.has_elsewhere(seq, next.seq, "orders"),
                || {
                    format!(
                        "held stays held: the list of {} shows that {seq} had the last orders",
                        next.seq
                    )
                },
            )?;

            match self.arrived.get(&next.seq) {
                Some(later) => {
                    let is_lost = |part: &&str| {
                        data.loses(&later.data, part) && !self.has_elsewhere(seq, next.seq, part)
                    };
                    let lost = PARTS.into_iter().find(is_lost);
                    require(lost.is_none(), || {
                        format!("held stays held: {seq} had the last {lost:?}")
                    })?;
                }
                None => require(self.may_give_up(next, &can_get), || {
                    format!(
                        "held stays held: {seq} is forgotten before {} has come",
                        next.seq
                    )
                })?,
            }
        }
        Ok(())
    }

    /// Returns true if the server has forgotten a delivery, and no source had it when the node last asked.
    fn may_give_up(&self, missing: &Delivery, can_get: impl Fn(&Delivery) -> bool) -> bool {
        let is_closed = self.subscription.arrivals.gap(missing) == Some(Gap::Closed);
        missing.is_thinned() || (missing.is_forgotten && (is_closed || !can_get(missing)))
    }

    /// Returns true if a delivery with all of a part is still here, was repaired, or was given up by the tenant.
    fn has_elsewhere(&self, seq: u64, next: u64, part: &str) -> bool {
        let own = &self.arrived[&seq].data;
        let mut fuller = self
            .arrived
            .iter()
            .filter(|(_, one)| own.missing_in(&one.data, part) == 0);
        fuller.any(|(other, one)| {
            let mut later = self.arrived.range(seq + 1..);
            let changed_max = len(one.data.part(part)) / 10;
            self.disk.contains_key(other)
                || self.accepted.get(other) >= Some(&next)
                || later.any(|(_, later)| one.data.missing_in(&later.data, part) <= changed_max)
        })
    }

    /// Compares the findings with the truth. With a wrong date in the log, a node can take a new delivery for an old one.
    pub(crate) fn check_findings(
        &self,
        max_age_ms: u64,
        has_true_dates: bool,
        now_ms: u64,
    ) -> Checked {
        let view = View {
            subscription: &self.subscription,
            log: &self.log.facts,
            is_forked: false,
            forked_rounds: None,
            lacking: None,
            failing_copy: None,
            waiting_copy: None,
        };
        let found = findings(&view, now_ms);
        let has = |cause| found.iter().any(|finding| finding.cause == cause);

        let newest = self.subscription.arrivals.last();
        let arrived_ms = newest.map_or(self.subscription.subscribed_ms, |one| one.time_ms);
        let made_ms = newest.map_or(arrived_ms, |one| self.arrived[&one.seq].made_ms);
        let is_late = now_ms > arrived_ms + max_age_ms + 1000;
        require(
            has(Trouble::Overdue) || !is_late || self.log.size() == 0,
            || "green means arrived: a late node is green".to_owned(),
        )?;
        require(
            !has(Trouble::Overdue) || now_ms >= made_ms + max_age_ms || !has_true_dates,
            || "red means act: a current node is overdue".to_owned(),
        )?;

        let repaired = self
            .subscription
            .arrivals
            .losses()
            .find(|loss| self.has_seen_repair(loss));
        require(repaired.is_none(), || {
            format!("red means act: {repaired:?} was repaired")
        })?;

        let mut backwards = self.arrived.iter().rev();
        let Some((&last, newest)) = backwards.next() else {
            return Ok(());
        };
        let has_halved = |(_, one): (_, &Rc<Snapshot>)| {
            PARTS
                .iter()
                .any(|part| len(newest.data.part(part)) <= len(one.data.part(part)) / 2)
        };
        let has_cause = newest.data.lacks_file || backwards.clone().any(has_halved);
        require(has_cause || !has(Trouble::Smaller), || {
            "red means act: nothing was lost".to_owned()
        })?;

        let previous = backwards
            .next()
            .filter(|(seq, _)| !self.lacking.contains(seq));
        let has_lost = previous.is_some_and(|(_, one)| {
            PARTS.iter().any(|part| one.data.loses(&newest.data, part))
                || (newest.data.lacks_file && !one.data.lacks_file)
        });
        let is_accepted = self.series().accepted.contains(&last);
        require(!has_lost || is_accepted || has(Trouble::Smaller), || {
            "all of its own: no word of the loss".to_owned()
        })
    }

    /// Compares the verdict with that of a node which has got the same deliveries in their order, and remembers them all.
    pub(crate) fn check_order_of_arrival(&self) -> Checked {
        let own = self.series();
        if !own.accepted.is_empty() || self.has_very_late {
            return Ok(());
        }
        let mut in_order = Series::default();
        in_order.gaps.clone_from(&own.gaps);
        in_order.arrivals = self
            .arrived
            .keys()
            .map(|seq| self.arrival(*seq, 0))
            .collect();
        let mut reader = Reader {
            handled: self.subscription.handled,
            disk: &self.arrived,
            arrived: &self.arrived,
            lists: &self.lists,
            repaired: &mut Vec::new(),
        };
        let Ok(_) = in_order.judge(&mut reader);

        // A repair counts across a closed gap.
        if self.has_closed_gap {
            in_order
                .verdict
                .spared
                .retain(|one| !self.has_seen_repair(one));
        }
        // A repair stays one, even if a late delivery shows that the repaired one was not good.
        let lacking = &in_order.verdict.lacking;
        let has_all = self.disk.len() == self.arrived.len()
            && !self.repaired.iter().any(|(seq, _)| lacking.contains(seq));
        let is_same = in_order.verdict.good == own.verdict.good
            && (!has_all || in_order.verdict.spared == own.verdict.spared);
        require(is_same, || {
            format!(
                "the order of arrival matters: {:?}, not {:?}",
                own.verdict, in_order.verdict
            )
        })
    }

    fn has_seen_repair(&self, loss: &Spared) -> bool {
        loss.needs_consent && self.repaired.contains(&(loss.seq, loss.part.clone()))
    }

    fn arrival(&self, seq: u64, time_ms: u64) -> Arrival {
        let snapshot = &self.arrived[&seq];
        Arrival {
            seq,
            root: snapshot.listed.root.to_string(),
            time_ms,
            sizes: vec![("uploads".to_owned(), len(&snapshot.data.uploads))],
            has_omissions: snapshot.data.lacks_file,
            ..Arrival::default()
        }
    }

    fn change(
        &mut self,
        change: impl FnOnce(&mut Series, &mut Reader<'_>) -> Result<(), Infallible>,
    ) {
        let series = self.subscription.arrivals.series_mut(PLAN);
        let mut reader = Reader {
            handled: self.subscription.handled,
            disk: &self.disk,
            arrived: &self.arrived,
            lists: &self.lists,
            repaired: &mut self.repaired,
        };
        let Ok(()) = change(series, &mut reader);

        for arrival in &series.arrivals {
            self.lacking.remove(&arrival.seq);
        }
        self.lacking.extend(&series.verdict.lacking);
    }
}

impl Inspector for Reader<'_> {
    type Error = Infallible;

    fn handled(&self) -> u64 {
        self.handled
    }

    fn contents(&mut self, seq: u64) -> Result<Option<Rc<Contents>>, Infallible> {
        let found = self.arrived.get(&seq).or(self.lists.get(&seq));
        Ok(found.map(|one| one.contents.clone()))
    }

    fn answer(&mut self, question: &Question) -> Result<Option<bool>, Infallible> {
        let (earlier, later) = question.pair();
        let old = earlier.and_then(|seq| self.disk.get(&seq));
        let both = old.zip(self.disk.get(&later));
        let answer = match question {
            Question::OmitsNoMore { .. } => {
                Some(earlier.is_none_or(|seq| self.arrived[&seq].data.lacks_file))
            }
            Question::KeepsRows { .. } => Some(false),
            Question::Repairs { part, .. } => both.map(|(old, new)| {
                old.data.missing_in(&new.data, part.name()) <= len(old.data.part(part.name())) / 10
            }),
            Question::Contains { part, .. } => {
                both.map(|(old, new)| new.data.missing_in(&old.data, part.name()) == 0)
            }
        };

        if let Question::Repairs { earlier, part, .. } = question
            && answer == Some(true)
        {
            self.repaired.push((*earlier, part.clone()));
        }
        Ok(answer)
    }
}
