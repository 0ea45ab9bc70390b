//! Asks the server of each watched log for its size, and as an authorised auditor for the leaves of new rounds.

use std::{
    collections::BTreeMap,
    mem,
    path::Path,
    sync::{Arc, atomic::AtomicBool},
    time::{Duration, Instant},
};

use snapshot::{clock::now_ms, home::Home};

use super::health::{Findings, newest_round, watched};
use crate::{
    DeliveryError, files,
    format::round::{LeafOutcome, Round},
    rounds::{
        Replica,
        audit::{
            calendar::Calendar,
            census,
            fetch::{self, Source},
            ledger::Track,
            progress::{self, Progress},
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
    progress: Progress,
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
        let Some(log) = replica.reader()? else {
            return Ok(());
        };
        let cache = replica.directory().join(progress::FILE);
        if self.progress.rounds.is_empty() {
            let has_changes = |round: &Round| matches!(fetch::kept(replica, round), Ok(Some(_)));
            self.progress = Progress::load(&cache, &log, has_changes).unwrap_or_default();
        }
        let read = |round: &Round| {
            let mut changes = fetch::kept(replica, round)?;
            for source in sources {
                if changes.is_none() {
                    changes = source.fetch(round)?;
                }
            }
            Ok(changes)
        };
        findings.fault = match self.progress.advance(&log, newest.seq + 1, read) {
            Ok(Some(_)) => return Ok(()),
            Ok(None) => {
                self.progress.save(&cache);
                let Progress { ledger, rounds, .. } = &self.progress;
                findings.tenants = Some(ledger.hosted_before(rounds.len()).len());
                findings.at_risk = self.at_risk(
                    &Calendar::new(rounds, &ledger.skipped.lost, None),
                    findings.time_of(newest),
                );
                let mut revoked = reading::revoked_rounds(&log)?;
                // Only the next round can state the tenants of a revoked one again.
                revoked.retain(|round| round.seq < newest.seq);
                let unaccounted = census::unaccounted(ledger, rounds, &revoked);
                let known = mem::replace(&mut findings.unaccounted, unaccounted.len());
                unaccounted.get(known).map(ToString::to_string)
            }
            Err(error @ DeliveryError::FalseRound { .. }) => Some(error.to_string()),
            Err(error) => return Err(error),
        };
        findings.audited = newest.seq;
        findings.lacking_ms = None;
        Ok(())
    }

    /// `newest_ms` is the time of the newest round by the clock of the node.
    fn at_risk(&self, calendar: &Calendar, newest_ms: u64) -> Vec<(String, u64)> {
        let logged_due_ms = |track: &Track| {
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
            Some(due_ms)
        };
        let tenants = self
            .progress
            .ledger
            .tenants
            .iter()
            .filter_map(|(label, track)| {
                let short_ms = track.short.due_ms().map(|due_ms| {
                    due_ms
                        .checked_sub(calendar.complete_ms)
                        .map_or(0, |left_ms| newest_ms + left_ms)
                });
                Some((
                    label.to_string(),
                    logged_due_ms(track).into_iter().chain(short_ms).min()?,
                ))
            });
        tenants.collect()
    }
}
