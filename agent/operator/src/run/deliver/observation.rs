//! Everything that a round of a plan with `every` finds out before it opens the database.

use std::sync::Arc;

use common::{
    Error, Session,
    export::{Digest, Surroundings, Version},
};
use delivery::{
    roster::{Cause, Tenant},
    rounds::RoundLog,
};
use owners::tenant::{BrokenKeys, FileClaims, changes::Basis};
use persons::ErasureList;
use snapshot::{clock::now_ms, home::Home};

use super::{
    Continuity,
    batch::Scope,
    glance::{self, TermFiles},
    ledger::{Ledger, SharedLedger},
    stamps::Stamp,
    turn::{Step, Turn},
};
use crate::plan::{self, Plan, state};

const HOUR_MS: u64 = 3_600_000;
const RECHECK_MIN_MS: u64 = 10_000;
const DAY_MS: u64 = 24 * HOUR_MS;
/// Time after which a continuous run tries again to end the trouble of an unchanged tenant.
const RETRY_MS: u64 = 5 * 60_000;

/// Start of a round.
#[derive(Clone, Default)]
pub(super) struct Start {
    pub(super) ledger: SharedLedger,
    pub(super) round: u64,
    /// Time before the round has read anything.
    pub(super) time_ms: u64,
    pub(super) is_continuous: bool,
    /// Key of the log of rounds.
    rounds: Option<String>,
}

pub(super) struct Observation {
    pub(super) start: Start,
    pub(super) plan: String,
    /// Tenants that can get a delivery, each with the digest of its terms.
    pub(super) tenants: Vec<(Tenant, Digest)>,
    pub(super) ids: Vec<String>,
    pub(super) settings: Digest,
    /// Changes with each erasure in the home of the server.
    pub(super) erasures: Digest,
    pub(super) surroundings: Surroundings,
    /// Sum of each tenant, if a slot knows them.
    pub(super) sums: Option<Vec<Digest>>,
    pub(super) basis: Option<Arc<Basis>>,
    pub(super) broken: BrokenKeys,
    pub(super) day_ms: u64,
    /// True if the operator asks for deliveries, whatever has changed.
    pub(super) is_forced: bool,
}

/// Part of an [`Observation`] that the second pass needs on another server.
#[derive(serde::Serialize, serde::Deserialize)]
pub(super) struct Outline {
    rounds: Option<String>,
    settings: Digest,
    erasures: Digest,
    day_ms: u64,
    is_forced: bool,
}

impl Start {
    pub(super) fn new(home: &Home, plan: &Plan, continuity: Option<&Continuity>) -> Self {
        let ledger = continuity.map(Continuity::ledger).unwrap_or_default();
        ledger
            .lock()
            .stamps
            .refresh(&state::path(home.path(), &plan.name, "stamps"));
        let round = ledger.lock().begin_round();
        Self {
            ledger,
            round,
            time_ms: now_ms(),
            is_continuous: continuity.is_some(),
            rounds: None,
        }
    }

    /// Lets the tenants skip the first pass whose logs have all that it would add, or whose homes are in use.
    pub(super) fn admit(&mut self, plan: &Plan, rounds: Option<&RoundLog>, turns: &mut [Turn]) {
        self.rounds = rounds.map(|log| log.key().to_string());
        let ledger = self.ledger.lock();
        for turn in turns.iter_mut().filter(|turn| turn.next == Step::Promise) {
            let tenant = &turn.tenant;
            let is_settled = || {
                !tenant.is_leaving
                    && tenant.plan(&plan.name).and_then(|one| one.promise) == plan.promise()
                    && ledger
                        .stamp(tenant, &plan.name)
                        .is_some_and(|stamp| stamp.terms == self.terms(tenant))
            };
            if turn.is_served() && (!ledger.is_free(&tenant.name, self.round) || is_settled()) {
                turn.next = Step::Deliver;
                turn.is_unchecked = true;
            }
        }
    }

    /// Returns a digest of the keys, the erasures and the account of a tenant. Opens no file.
    pub(super) fn terms(&self, tenant: &Tenant) -> Digest {
        self.terms_with(tenant, glance::known_terms(&tenant.path))
    }

    /// Does the same as [`Start::terms`], but also sees a change in a shared state since the round began.
    pub(super) fn present_terms(&self, tenant: &Tenant) -> Digest {
        self.terms_with(tenant, glance::present_terms(&tenant.path))
    }

    fn terms_with(&self, tenant: &Tenant, files: TermFiles) -> Digest {
        Digest::of(&(files, &tenant.id, tenant.subscribers, &self.rounds))
    }

    /// Returns true if work that has failed at a time is due again.
    pub(super) fn retries(&self, tenant: &Tenant, plan: &str, time_ms: u64) -> bool {
        // A failure of a whole round takes the place of the tenant's own in the roster, which must get that back.
        let is_hidden = matches!(
            last_cause(tenant, plan),
            None | Some(Cause::Database | Cause::Hook | Cause::SameId)
        );
        is_hidden || self.has_waited(time_ms)
    }

    pub(super) fn has_waited(&self, time_ms: u64) -> bool {
        !self.is_continuous || self.time_ms.abs_diff(time_ms) >= RETRY_MS
    }
}

impl Observation {
    /// Gives a position to each turn that can get a delivery, and begins a new day if it is time.
    pub(super) fn make(
        mut start: Start,
        session: &Session,
        home: &Home,
        plan: &Plan,
        continuity: Option<&Continuity>,
        turns: &mut [Turn],
    ) -> Result<Self, Error> {
        let erasures = Digest::of(&glance::file_version(&ErasureList::path(home.path())));
        let ids = super::turn::number(turns);
        let numbered = turns.iter().filter(|turn| turn.position.is_some());
        let tenants = numbered
            .map(|turn| (turn.tenant.clone(), start.terms(&turn.tenant)))
            .collect();
        // An edit that has broken the map can be meant to withhold data.
        let surroundings = (plan.export.surroundings(session, home))
            .inspect_err(|_| continuity.into_iter().for_each(Continuity::stop_slow_lane))?;
        let settings = Digest::of(&(
            env!("CARGO_PKG_VERSION"),
            surroundings.options,
            surroundings.map,
            &plan.accepted_warnings,
            &plan.copy,
        ));
        let mut sums = None;
        let mut basis = None;
        let mut broken = BrokenKeys::default();
        if let Some(continuity) = continuity {
            continuity.adopt(settings);
            let poll = || continuity.slot().poll(session, home, plan, &ids);
            if let Some(polled) = start.in_time(session, plan, Scope::Changed, poll)? {
                start.time_ms = start.time_ms.min(polled.as_of_ms);
                sums = Some(polled.sums.iter().map(Digest::of).collect());
                basis = Some(polled.basis);
                broken = polled.broken;
            }
        }
        let is_for_all = plan.export.tenant.only.is_empty();
        let mut ledger = start.ledger.lock();
        let day = ledger.stamps.day();
        // The next round would be too late. A clock that was set back begins a new day too.
        let next_ms = start.time_ms + plan.every_s().unwrap_or(0) * 1000;
        let period = day.began_ms.saturating_sub(HOUR_MS)..=day.began_ms.saturating_add(DAY_MS);
        if day.settings != settings || !period.contains(&next_ms) {
            if is_for_all {
                ledger
                    .stamps
                    .retain(&turns.iter().map(|turn| turn.tenant.name.as_str()).collect());
            }
            ledger.stamps.change_day(|day| {
                day.began_ms = start.time_ms;
                day.settings = settings;
                day.passed_ms = None;
            });
        }
        let day_ms = ledger.stamps.day().began_ms;
        drop(ledger);
        Ok(Self {
            is_forced: !is_for_all || (continuity.is_none() && has_own_options(home, plan)),
            start,
            plan: plan.name.clone(),
            tenants,
            ids,
            settings,
            erasures,
            surroundings,
            sums,
            basis,
            broken,
            day_ms,
        })
    }

    pub(super) fn outline(&self) -> Outline {
        Outline {
            rounds: self.start.rounds.clone(),
            settings: self.settings,
            erasures: self.erasures,
            day_ms: self.day_ms,
            is_forced: self.is_forced,
        }
    }

    /// Returns an observation without tenants and stamps. The leader of the round chooses and stamps.
    pub(super) fn of_outline(outline: Outline, surroundings: Surroundings) -> Self {
        Self {
            start: Start {
                rounds: outline.rounds,
                ..Start::default()
            },
            plan: String::new(),
            tenants: Vec::new(),
            ids: Vec::new(),
            settings: outline.settings,
            erasures: outline.erasures,
            surroundings,
            sums: None,
            basis: None,
            broken: BrokenKeys::default(),
            day_ms: outline.day_ms,
            is_forced: outline.is_forced,
        }
    }

    /// Returns the positions of the tenants that wait for their last delivery.
    pub(super) fn leaving(&self) -> Vec<usize> {
        (0..self.tenants.len())
            .filter(|&at| self.tenants[at].0.is_leaving)
            .collect()
    }

    /// Returns true if all rows must be read: once a day, after a doubt, and to see whether the cause of a warning has ended.
    pub(super) fn is_pass_due(&self) -> bool {
        let ledger = self.start.ledger.lock();
        let day = ledger.stamps.day();
        // Only a pass shows that the cause of a warning has ended. Such passes take a twentieth of the time, unless they are long.
        let pause_ms = (20 * ledger.pass_ms).clamp(RECHECK_MIN_MS, HOUR_MS);
        day.passed_ms.is_none_or(|passed_ms| {
            day.has_warnings
                && (ledger.warnings.is_empty()
                    || self.start.time_ms.abs_diff(passed_ms) >= pause_ms)
        })
    }

    /// Returns true if rounds can go on without the result of a full pass.
    pub(super) fn can_pass_wait(&self) -> bool {
        let ledger = self.start.ledger.lock();
        let stamps = self
            .tenants
            .iter()
            .filter_map(|(tenant, _)| ledger.stamp(tenant, &self.plan));
        let known = stamps
            .filter(|stamp| stamp.settings == self.settings)
            .count();
        // Only the exports of all tenants show whether a pattern is still unused.
        let is_unclear =
            ledger.warnings.is_empty() || ledger.warnings.contains_key("unused-pattern");
        known * 2 > self.tenants.len() && !(ledger.stamps.day().has_warnings && is_unclear)
    }

    /// Returns the stamp of the tenant at a position, unless its keys, its erasures, the plan or the map have changed.
    pub(super) fn stamp<'l>(
        &self,
        ledger: &'l Ledger,
        position: usize,
        version: Version,
    ) -> Option<&'l Arc<Stamp>> {
        let (tenant, terms) = &self.tenants[position];
        ledger.stamp(tenant, &self.plan).filter(|stamp| {
            stamp.terms == *terms
                && stamp.settings == self.settings
                && stamp.version.map == version.map
        })
    }

    /// Returns true if no row, no file and no claim to a file has changed since a stamp was made.
    pub(super) fn matches(&self, stamp: &Stamp, version: Version, claims: &FileClaims) -> bool {
        let files = &self.surroundings.files;
        version.sum.is_some()
            && stamp.version.sum == version.sum
            && stamp.watch.as_ref().is_some_and(|(watch, sum)| {
                files.sum(watch) == *sum && claims.sum(watch) == stamp.claims
            })
    }
}

fn last_cause(tenant: &Tenant, plan: &str) -> Option<Cause> {
    Some(tenant.plan(plan)?.attempt.as_ref()?.failure.as_ref()?.cause)
}

/// Returns true if a run has options such as `--reread`, which its plan lacks.
fn has_own_options(home: &Home, plan: &Plan) -> bool {
    !plan::find(home.path(), &plan.name).is_ok_and(|saved| {
        let saved = saved.export.one_time;
        Digest::of(&saved.or(saved)) == Digest::of(&plan.export.one_time)
    })
}
