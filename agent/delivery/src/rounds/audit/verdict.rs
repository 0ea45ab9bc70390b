//! Judges the periods of one tenant at a time, so that those of all tenants are never in memory together.

use std::{collections::BTreeMap, path::Path};

use cid::Cid;
use jiff::Timestamp;
use protocol::log::{keys::origin_of, policy::Policy};
use serde::Serialize;
use tlog::{LogError, OwnPolicy, WitnessedTimes};

use super::{
    calendar::{Calendar, RoundsSummary, Witnesses},
    census::{self, Unaccounted},
    fetch,
    lapses::ShortVerdict,
    ledger::{EventKind, ItemKind, Ledger, Track},
    progress::{self, Progress},
    writer::no_rounds,
};
use crate::{
    DeliveryError, TenantLog,
    format::{
        entries::Receipt,
        round::{Label, LeafOutcome, Round},
    },
    periods::{self, Doubt, Horizon, time},
    rounds::{Replica, RoundLog, reading},
    rules::{Delivery, Promised},
};

/// Time by which a delivery must precede the first round to be of an earlier run.
const RUN_MAX_MS: u64 = 12 * 3_600_000;

/// Verified rounds with the facts of all their tenants.
#[derive(Debug)]
pub struct Audit {
    /// Names that the operator states for labels.
    pub names: BTreeMap<Label, String>,
    /// Rounds because of which the audit is incomplete.
    pub unaccounted: Vec<Unaccounted>,
    /// Lost and revoked rounds, whose roots the audit could not check.
    unchecked: Vec<u64>,
    calendar: Calendar,
    ledger: Ledger,
}

#[derive(Clone, Debug)]
pub struct JudgedTenant {
    pub report: periods::Report,
    /// Time until which its periods are judged.
    pub until: Timestamp,
    /// State in its last leaf. It excuses no period.
    pub outcome: LeafOutcome,
    pub events: Vec<TenantEvent>,
    pub short: Vec<ShortVerdict>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct TenantEvent {
    pub event: EventKind,
    /// Index and date of the round that states it.
    pub round: u64,
    pub time: Timestamp,
}

impl Audit {
    /// Audits the rounds in the home of their server. `trusted` has the witnesses whose times count.
    pub fn of_server(log: &RoundLog, trusted: Option<&Policy>) -> Result<Self, DeliveryError> {
        Self::read_own(log, trusted, None)
    }

    /// Works like [`Self::of_server`], but trusts the last audit in this home for the rounds that it has verified.
    pub fn resume_at_server(
        log: &RoundLog,
        trusted: Option<&Policy>,
    ) -> Result<Self, DeliveryError> {
        Self::read_own(log, trusted, Some(&log.server().join(progress::FILE)))
    }

    fn read_own(
        log: &RoundLog,
        trusted: Option<&Policy>,
        cache: Option<&Path>,
    ) -> Result<Self, DeliveryError> {
        let own = OwnPolicy::read_home(log.path()).map_err(LogError::Policy)?;
        let audit = Self::read(
            &log.replica(),
            cache,
            trusted,
            own.as_ref().map(OwnPolicy::policy),
            |round| log.changes(round),
            |round| log.report_loss(round),
        )?;
        Ok(Self {
            names: log.names(),
            ..audit
        })
    }

    /// Audits the rounds with the changes that an auditor's node has fetched.
    pub fn of_follower(replica: &Replica, trusted: Option<&Policy>) -> Result<Self, DeliveryError> {
        let missing = |round: &Round| {
            DeliveryError::not_allowed(
                format!("this home lacks the leaves of round {}", round.seq),
                "`souverain sync` fetches them, once the operator has run `souverain log auditor add PEER_ID --all-tenants`",
            )
        };
        Self::read(
            replica,
            Some(&replica.directory().join(progress::FILE)),
            trusted,
            replica.policy()?.as_ref(),
            |round| fetch::kept(replica, round),
            missing,
        )
    }

    pub(super) fn new(
        ledger: Ledger,
        rounds: &[Round],
        revoked: &[Round],
        witnesses: Option<&Witnesses>,
    ) -> Self {
        Self {
            names: BTreeMap::new(),
            unaccounted: census::unaccounted(&ledger, rounds, revoked),
            unchecked: revoked
                .iter()
                .map(|round| round.seq)
                .chain(ledger.skipped.lost.iter().copied())
                .collect(),
            calendar: Calendar::new(rounds, &ledger.skipped.lost, witnesses),
            ledger,
        }
    }

    /// Makes the audit incomplete unless `accepted` is the last lost or revoked round, whose commitment to its labels could be false.
    /// A higher number does not count, because it would accept future losses.
    pub fn doubt_lost_rounds(&mut self, accepted: Option<u64>) {
        let last = self.unchecked.iter().max().copied();
        if let Some(round) = last
            && last != accepted
            && self.unaccounted.is_empty()
        {
            self.unaccounted.push(Unaccounted {
                round,
                label: None,
                is_denied: true,
            });
        }
    }

    /// Returns the origins of the earlier logs of rounds, as the operator states them.
    #[must_use]
    pub fn former_logs(&self) -> Vec<String> {
        self.ledger
            .former
            .iter()
            .map(|genesis| origin_of(genesis).to_string())
            .collect()
    }

    /// Returns true if the server has delivered before it had this log.
    #[must_use]
    pub fn has_earlier_deliveries(&self) -> bool {
        let (_, first_ms) = self.calendar.round(0);
        let mut items = self.ledger.tenants.values().flat_map(|track| &track.items);
        items.any(|item| {
            item.arrival.round == 0
                && matches!(item.kind, ItemKind::Delivery { .. })
                && item.time_ms + RUN_MAX_MS < first_ms
        })
    }

    #[must_use]
    pub fn summary(&self) -> &RoundsSummary {
        &self.calendar.summary
    }

    /// Iterates over all tenants, also removed ones.
    pub fn labels(&self) -> impl Iterator<Item = &Label> {
        self.ledger.tenants.keys()
    }

    /// Returns `None` for an unknown label. `until_ms` replaces the time until which the rounds are complete.
    #[must_use]
    pub fn judge(&self, label: &Label, until_ms: Option<u64>) -> Option<JudgedTenant> {
        Some(judge(
            self.ledger.tenants.get(label)?,
            &self.calendar,
            until_ms,
        ))
    }

    fn read(
        replica: &Replica,
        cache: Option<&Path>,
        trusted: Option<&Policy>,
        stated: Option<&Policy>,
        changes: impl Fn(&Round) -> Result<Option<Vec<u8>>, DeliveryError>,
        missing: impl Fn(&Round) -> DeliveryError,
    ) -> Result<Self, DeliveryError> {
        let log = replica.reader()?.ok_or_else(no_rounds)?;
        let has_changes = |round: &Round| matches!(changes(round), Ok(Some(_)));
        let mut progress = cache
            .and_then(|path| Progress::load(path, &log, has_changes))
            .unwrap_or_default();
        if let Some(round) = progress.advance(&log, log.head().size, changes)? {
            return Err(missing(&round));
        }
        if let Some(path) = cache {
            progress.save(path);
        }
        let Progress { ledger, rounds, .. } = progress;
        if rounds.is_empty() {
            return Err(no_rounds());
        }
        let witnesses = Witnesses::policy(trusted, stated)
            .map(|(policy, are_trusted)| {
                WitnessedTimes::read(policy, replica.directory(), &log)
                    .map(|times| Witnesses { times, are_trusted })
            })
            .transpose()?;
        Ok(Self::new(
            ledger,
            &rounds,
            &reading::revoked_rounds(&log)?,
            witnesses.as_ref(),
        ))
    }
}

pub(super) fn judge(track: &Track, calendar: &Calendar, until_ms: Option<u64>) -> JudgedTenant {
    let is_removed = track.outcome == LeafOutcome::Removed;
    let removal = track.events.last().filter(|_| is_removed);
    let removed_ms = removal.map_or(u64::MAX, |(position, _)| calendar.certain_ms(*position));
    let complete_ms = until_ms.unwrap_or(calendar.complete_ms).min(removed_ms);
    let dating = |position: u64| {
        let item = &track.items[position as usize];
        let mut dating = calendar.dating(item.time_ms, item.arrival);
        if matches!(
            item.kind,
            ItemKind::Delivery {
                is_withdrawn: true,
                ..
            }
        ) {
            dating.doubt = Some(Doubt::Withdrawn);
        }
        dating
    };
    let horizon = Horizon {
        complete_ms,
        witnessed_ms: None,
    };
    let mut report = periods::judge_dated(&history(track, calendar.complete_ms), horizon, &dating);
    for period in &mut report.periods {
        period.entry = period
            .entry
            .map(|position| track.items[position as usize].seq);
        period.cid = None;
        period.contents = None;
    }
    if is_removed {
        report.open.clear();
    }
    let events = track.events.iter().map(|&(position, event)| {
        let (round, time_ms) = calendar.round(position);
        TenantEvent {
            event,
            round,
            time: time(time_ms),
        }
    });
    JudgedTenant {
        report,
        until: time(complete_ms),
        outcome: track.outcome,
        events: events.collect(),
        short: track.short.judge(calendar, complete_ms),
    }
}

/// Numbers the entries by their positions, because a restarted log uses indices again. Facts name no snapshot and no node.
fn history(track: &Track, end_ms: u64) -> TenantLog {
    let mut history = TenantLog::default();
    let plans = BTreeMap::from_iter(track.plans.iter().map(|(name, number)| (*number, name)));
    for (seq, item) in (0..).zip(&track.items) {
        let time_ms = item.time_ms;
        let plan = plans[&item.plan].clone();
        match item.kind {
            ItemKind::Promise(promise) => history.promises.push(Promised {
                seq,
                time_ms,
                plan,
                promise,
            }),
            ItemKind::Delivery { received_ms, .. } => history.deliveries.push(Delivery {
                is_frequent: false,
                is_forgotten: false,
                seq,
                entry: Cid::default(),
                time_ms,
                session: [0; 16],
                root: Cid::default(),
                contents: Cid::default(),
                plan,
                receipts: Vec::from_iter(received_ms.map(|time_ms| Receipt {
                    node: String::new(),
                    time_ms,
                    signature: Vec::new(),
                })),
            }),
        }
    }
    history.end_ms = end_ms;
    history
}
