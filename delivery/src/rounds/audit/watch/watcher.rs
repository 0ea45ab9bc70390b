//! Asks the server of each watched log for its size, and as an authorised auditor for the leaves of new rounds.

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{Arc, atomic::AtomicBool},
    time::{Duration, Instant},
};

use snapshot::{clock::now_ms, home::Home};

use super::health::{Findings, newest_round, watched};
use crate::{
    DeliveryError, files,
    format::round::{Label, LeafOutcome, Round},
    rounds::{
        Replica,
        audit::{
            calendar::{Calendar, lineage},
            fetch::{self, Source},
            ledger::Ledger,
            verdict::judge,
        },
        gossip::{Dialer, Followed},
        reading,
    },
};

/// Interval for asking the server of a log that has not grown.
const INTERVAL: Duration = Duration::from_secs(60);

/// Keeps the facts of each log between two looks, so that an agent verifies each round once.
#[derive(Debug, Default)]
pub struct Watcher {
    logs: BTreeMap<String, Watched>,
}

#[derive(Debug, Default)]
struct Watched {
    /// Size of the log at the last look, and its time.
    last: Option<(u64, Instant)>,
    ledger: Ledger,
}

/// Updates the findings about one log, if the home follows it by its key.
pub fn look_once(
    home: &Path,
    followed: &Followed,
    stop: &Arc<AtomicBool>,
) -> Result<(), DeliveryError> {
    if followed.key.is_none() {
        return Ok(());
    }
    Watched::default().look(&Home::open(home)?, followed, stop)
}

impl Watcher {
    /// Updates the findings about each log that has grown, or whose last look is a minute old. Gossip brings the entries.
    pub fn look(&mut self, home: &Home, stop: &Arc<AtomicBool>) -> Result<(), DeliveryError> {
        let all = watched(home.path())?;
        self.logs
            .retain(|origin, _| all.iter().any(|one| one.origin == *origin));
        let mut result = Ok(());
        for followed in all {
            let looked = self
                .logs
                .entry(followed.origin.clone())
                .or_default()
                .look(home, &followed, stop);
            result = result.and(looked);
        }
        result
    }
}

impl Watched {
    fn look(
        &mut self,
        home: &Home,
        followed: &Followed,
        stop: &Arc<AtomicBool>,
    ) -> Result<(), DeliveryError> {
        let replica = &Replica::in_home(home.path(), &followed.origin)?;
        let size = replica.size()?;
        if size == 0
            || self
                .last
                .is_some_and(|(old, time)| old == size && time.elapsed() < INTERVAL)
        {
            return Ok(());
        }
        self.last = Some((size, Instant::now()));
        let _lock = files::lock(&replica.directory().join("watch.lock"))?;
        let time_ms = now_ms();
        let newest = newest_round(replica)?;
        let mut findings = Findings::read(replica)?;
        findings.newest = newest.map(|round| (round.seq, findings.time_of(&round)));
        findings.looked_ms = time_ms;
        let dialer = Dialer::new(stop.clone())?;
        let mut sources = Vec::new();
        let mut entries = None;
        for address in followed.server.iter().chain(&followed.peers) {
            let source = Source {
                home,
                replica,
                dialer: &dialer,
                address,
            };
            if let Some(reply) = source.probe()? {
                entries = entries.max(Some(reply.entries));
                sources.extend(reply.allowed.then_some(source));
            }
        }
        if let Some(entries) = entries {
            findings.is_auditor |= !sources.is_empty();
            findings.is_revoked = findings.is_auditor && sources.is_empty();
            if entries <= size {
                findings.checked_ms = Some(time_ms);
            }
        }
        let mut audited = Ok(());
        if let Some(newest) =
            newest.filter(|round| findings.is_auditor && round.seq != findings.audited)
        {
            findings.lacking_ms.get_or_insert(time_ms);
            audited = self.audit(replica, &newest, &sources, &mut findings);
        }
        audited.and(findings.write(replica))
    }

    /// Judges all tenants, if the leaves up to the newest round arrive.
    fn audit(
        &mut self,
        replica: &Replica,
        newest: &Round,
        sources: &[Source<'_>],
        findings: &mut Findings,
    ) -> Result<(), DeliveryError> {
        let all = replica
            .reader()?
            .map_or(Ok(Vec::new()), |log| reading::rounds(&log, 0))?;
        let up_to = |seq| &all[..all.partition_point(|round| round.seq <= seq)];
        // A round that skips others must still have their tenants.
        let before = match self.advance(replica, up_to(findings.audited), &[]) {
            Ok(_) | Err(DeliveryError::FalseRound { .. }) => self.present(),
            Err(error) => return Err(error),
        };
        findings.fault = match self.advance(replica, up_to(newest.seq), sources) {
            Ok(false) => return Ok(()),
            Ok(true) => {
                findings.tenants = Some(self.present().len());
                findings.at_risk = self.at_risk(
                    &Calendar::new(up_to(newest.seq), None),
                    findings.time_of(newest),
                );
                let dropped = before
                    .iter()
                    .find(|label| !self.ledger.tenants.contains_key(label));
                dropped.map(|label| {
                    format!(
                        "round {} lacks the tenant {label}, without a removal",
                        newest.seq
                    )
                })
            }
            Err(error @ DeliveryError::FalseRound { .. }) => Some(error.to_string()),
            Err(error) => return Err(error),
        };
        findings.audited = newest.seq;
        findings.lacking_ms = None;
        Ok(())
    }

    /// Brings the ledger to the last of some rounds. Returns false if changes are lacking.
    fn advance(
        &mut self,
        replica: &Replica,
        rounds: &[Round],
        sources: &[Source<'_>],
    ) -> Result<bool, DeliveryError> {
        let lineage = lineage(rounds);
        let last = self
            .ledger
            .rounds
            .checked_sub(1)
            .and_then(|position| lineage.get(position));
        if last.is_none_or(|round| round.seq != self.ledger.seq()) {
            self.ledger = Ledger::default();
        }
        for round in lineage.into_iter().skip(self.ledger.rounds) {
            let mut changes = fetch::kept(replica, round)?;
            for source in sources {
                if changes.is_none() {
                    changes = source.fetch(round)?;
                }
            }
            let Some(changes) = changes else {
                return Ok(false);
            };
            self.ledger
                .add(round, &changes)
                .inspect_err(|_| self.ledger = Ledger::default())?;
        }
        Ok(true)
    }

    fn present(&self) -> Vec<Label> {
        let present = self
            .ledger
            .tenants
            .iter()
            .filter(|(_, track)| track.outcome != LeafOutcome::Removed);
        present.map(|(label, _)| *label).collect()
    }

    /// `newest_ms` is the time of the newest round by the clock of the node.
    fn at_risk(&self, calendar: &Calendar, newest_ms: u64) -> Vec<(String, u64)> {
        let tenants = self.ledger.tenants.iter().filter_map(|(label, track)| {
            let due = judge(track, calendar, None)
                .report
                .open
                .iter()
                .map(|one| one.due)
                .min()?;
            let due_ms = match due
                .as_millisecond()
                .cast_unsigned()
                .checked_sub(calendar.complete_ms)
            {
                None => 0,
                // A run that is under way may have delivered to it again, which only its round will show.
                Some(_)
                    if matches!(track.outcome, LeafOutcome::Delivered | LeafOutcome::Waiting) =>
                {
                    return None;
                }
                Some(left_ms) => newest_ms + left_ms,
            };
            Some((label.to_string(), due_ms))
        });
        tenants.collect()
    }
}
