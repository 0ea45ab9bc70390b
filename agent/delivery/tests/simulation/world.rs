//! All parties of a life, and what each event does to them.

use fastrand::Rng;
use protocol::log::entry::Action;
use snapshot::retention::Period;
use souverain_delivery::{
    periods::{self, Horizon, State},
    rules::{Delivery, Policy, Role},
};

use crate::{
    Checked,
    application::{Application, Change},
    event::{AtNode, Event, NODES},
    log::{Log, PLAN, inline},
    node::Node,
    require,
    server::{Pause, Place, Server},
};

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;
const MAX_AGE_MS: u64 = 26 * HOUR_MS;
const START_MS: u64 = 1_800_000_000_000;

pub(crate) struct World {
    now_ms: u64,
    interval_ms: u64,
    /// Error of the server's clock in its next round.
    skew_days: i16,
    has_true_dates: bool,
    application: Application,
    server: Server,
    backup: Place,
    mirror: Place,
    /// Each with its backup.
    nodes: Vec<[Node; 2]>,
    /// The auditor's bundle, whose end the witness has signed.
    audited: Log,
}

impl World {
    pub(crate) fn new(seed: u64) -> Self {
        let mut random = Rng::with_seed(!seed);
        let is_frequent = random.u8(0..3) == 0;
        let mut policy = |role| {
            let mut policy = Policy {
                role,
                plan: (role == Role::Server).then(|| PLAN.to_owned()),
                thins: is_frequent,
                ..Policy::default()
            };
            let has_none = is_frequent || role == Role::Subscriber;
            let rules = [
                (Period::Snapshot, 1),
                (Period::Snapshot, 4),
                (Period::Day, 3),
            ];
            let rule = rules.get(random.usize(0..rules.len() + usize::from(has_none)));
            policy.rules.periods.extend(rule.copied());
            policy
        };

        let mut server = Server::new(policy(Role::Server));
        let promise = inline(&format!("{} {} {PLAN}", MAX_AGE_MS / 1000, DAY_MS / 1000));
        server.sign(START_MS, "server", Action::PROMISE, vec![promise]);
        let mut nodes = Vec::new();
        for number in 0..NODES {
            server.subscribe(number, START_MS);
            let node = Node::new(policy(Role::Subscriber), number == 0, START_MS);
            nodes.push([node.clone(), node]);
        }
        Self {
            now_ms: START_MS,
            interval_ms: if is_frequent { HOUR_MS / 3 } else { DAY_MS },
            skew_days: 0,
            has_true_dates: true,
            application: Application::new(),
            backup: server.home.clone(),
            server,
            mirror: Place::default(),
            nodes,
            audited: Log::default(),
        }
    }

    pub(crate) fn apply(&mut self, event: Event) -> Checked {
        let home = &mut self.server.home;
        match event {
            Event::Round(change) => self.round(change)?,
            Event::BusyDay if self.server.policy.has_default_rules() => {
                (0..30).try_for_each(|_| self.round(Change::Growth(0)))?;
            }
            Event::BusyDay => {}
            Event::Silence(hours) => self.now_ms += u64::from(hours) * HOUR_MS,
            Event::WrongClock(days) => self.skew_days = days,
            Event::ServerOutage => home.is_down ^= true,
            Event::Backup => self.backup = home.clone(),
            Event::OlderServer => {
                *home = self.backup.clone();
                self.server.pause = Some(Pause::default());
            }
            Event::ConfirmRestore => {
                home.is_down = false;
                if let Some(pause) = &mut self.server.pause {
                    pause.is_confirmed = true;
                }
            }
            Event::LostStore => home.disk.clear(),
            Event::Rot(nth) => {
                let rotten = home.disk.keys().nth_back(nth.into()).copied();
                home.disk.retain(|seq, _| Some(*seq) != rotten);
            }
            Event::MirrorOutage => self.mirror.is_down ^= true,
            Event::Damage(nth) => home.hide(nth),
            Event::GapAtMirror(nth) => self.mirror.hide(nth),
            Event::Audit => self.audit()?,
            Event::Node(number, event) => self.at_node(number, event)?,
        }
        self.server
            .settle(&self.mirror, self.audited.size(), self.now_ms)?;

        for [node, _] in &self.nodes {
            node.log.check_same_history(&self.server.home.log)?;
        }
        self.mirror.log.check_same_history(&self.server.home.log)?;
        self.audited.check_same_history(&self.server.home.log)
    }

    pub(crate) fn check_order_of_arrival(&self) -> Checked {
        self.nodes
            .iter()
            .try_for_each(|[node, _]| node.check_order_of_arrival())
    }

    fn round(&mut self, change: Change) -> Checked {
        self.now_ms += self.interval_ms;
        self.application.change(change);
        if self.server.pause.is_some() {
            return Ok(());
        }

        let skew_ms = i64::from(std::mem::take(&mut self.skew_days)) * DAY_MS.cast_signed();
        self.has_true_dates &= skew_ms == 0;
        let dated_ms = self.now_ms.saturating_add_signed(skew_ms);
        let data = self.application.data.clone();
        let forgotten = self.server.deliver(data, dated_ms, self.now_ms)?;
        self.mirror.follow(&self.server.home, &forgotten)
    }

    fn at_node(&mut self, number: usize, event: AtNode) -> Checked {
        let [node, backup] = &mut self.nodes[number];
        node.check_findings(MAX_AGE_MS, self.has_true_dates, self.now_ms)?;

        let mut budget = usize::MAX;
        match event {
            AtNode::Sync | AtNode::SyncAndAccept => {}
            AtNode::BrokenSync(count) => budget = count.into(),
            AtNode::Forget(nth) => node.forget_by_name(nth.into()),
            AtNode::NewMirror => node.add_mirror(),
            AtNode::Backup => *backup = node.clone(),
            AtNode::OlderDisk => *node = backup.clone(),
            AtNode::ReplacedHome => {
                *node = node.replaced(self.now_ms);
                *backup = node.clone();
            }
            AtNode::KeyChange => self.server.subscribe(number, self.now_ms),
            AtNode::Revocation => self.server.revoke(number, self.now_ms),
        }

        let seen = node.series();
        if !self.server.home.is_down {
            self.server.hear(&number.to_string(), &node.log)?;
        }
        let server = &self.server.home;
        let is_admitted = self.server.admits(number)?;
        node.sync(
            is_admitted.then_some(server),
            &self.mirror,
            budget,
            self.now_ms,
        )?;
        if matches!(event, AtNode::SyncAndAccept) {
            node.accept(&seen)?;
        }

        node.check_findings(MAX_AGE_MS, self.has_true_dates, self.now_ms)?;

        let mirror = node.has_mirror.then_some(&self.mirror);
        let can_get = |one: &Delivery| {
            let mut sources = mirror.into_iter().chain([server]);
            sources.any(|source| source.disk.contains_key(&one.seq))
        };
        node.forget(can_get, self.now_ms)
    }

    /// Checks that the auditor reports a period exactly if the operator has broken its promise.
    fn audit(&mut self) -> Checked {
        let log = &mut self.server.home.log;
        if self.server.pause.is_some() {
            return log.take(&self.audited);
        }
        self.audited.take(log)?;

        let facts = &self.audited.facts;
        let horizon = Horizon {
            complete_ms: self.now_ms,
            witnessed_ms: Some(self.now_ms),
        };
        let periods = periods::judge(facts, horizon).periods;
        let accuses = periods
            .iter()
            .any(|one| matches!(one.state, State::Late | State::Missing));
        let delivered = facts.deliveries.iter().map(|one| one.time_ms);
        let times: Vec<_> = [START_MS]
            .into_iter()
            .chain(delivered)
            .chain([self.now_ms])
            .collect();
        let is_broken = times.windows(2).any(|pair| pair[1] > pair[0] + MAX_AGE_MS);
        require(accuses == is_broken || !self.has_true_dates, || {
            format!(
                "one history: the auditor accuses: {accuses}, and the promise is broken: {is_broken}"
            )
        })
    }
}
