//! Delivers to each hosted tenant its own rows and files, from one state of the database.
//!
//! [`run`](super::run) does this for a plan with `each-tenant`. A round has two passes over the
//! tenants of the roster. The first states the promise, and finds those that need a delivery. After the database was read, the
//! second runs the stages of the plan in each home. Errors and warnings can name any tenant, so only the operator gets them.
//!
//! A plan with `every` delivers only to the tenants that have changed:
//!
//! ```text
//! observation (files, map, keys, slot) -> batch (sums against stamps) -> second pass -> stamps -> "current as of" in the roster
//! ```

mod alike;
mod attempts;
mod batch;
mod copies;
mod failure;
mod findings;
mod flaws;
mod glance;
mod homes;
mod lanes;
mod late_pass;
mod ledger;
mod mirrors;
mod observation;
mod patience;
mod promise;
mod report;
mod retention;
mod root;
mod serving;
#[doc(hidden)]
pub mod sharing;
mod slot;
mod spare_stamps;
mod stamps;
mod tally;
mod tenant;
mod turn;
pub(super) mod upkeep;

use std::{mem, sync::Arc};

use common::{
    Error, Session, export,
    settings::required,
    workers::{self, Lane, Worker},
};
use delivery::roster::{Cause, Roster};
use delivery::rounds::{RoundLog, recall_short_promises};
use snapshot::home::Home;
use store::backing;

pub(super) use self::lanes::Continuity;
pub use self::report::{Outcome, Summary, TenantReport};
use self::{
    attempts::Attempts,
    batch::{Batch, Scope},
    failure::Failure,
    late_pass::LatePass,
    observation::{Observation, Start},
    promise::FirstPass,
    tally::Tally,
    turn::{Step, Turn},
};
use super::{Event, OnEvent};
use crate::plan::{Plan, promised, state};

/// Delivers without a plan, and so without a promise. The events are [`Event::Tenant`] and [`Event::Tenants`].
pub fn export(
    session: &Session,
    options: &export::Options,
    on_event: OnEvent<'_>,
) -> Result<(), Error> {
    options.check()?;
    required("'--each-tenant'", options.tenant.each_tenant.is_some())?;
    if options.tenant.draft {
        return Err(Error::usage("cannot export and draft a map at once"));
    }
    if !options.tenant.is_of_plan {
        options.tenant.refuse_unnamed_files(None)?;
    }
    options.warn_of_passwords(session)?;
    session.logged(|| at_once(session, &Plan::of_export("", options.clone()), on_event))
}

/// Makes both passes, with nothing between them.
pub(super) fn at_once(session: &Session, plan: &Plan, on_event: OnEvent<'_>) -> Result<(), Error> {
    let home = session.open_home()?;
    let mut round = Round::prepare(session, &home, plan, None)?;
    round.deliver(on_event).and(round.finish())
}

/// Delivers once to all tenants, or to the chosen ones.
pub(super) struct Round<'a> {
    session: &'a Session,
    home: &'a Home,
    plan: &'a Plan,
    /// `None` unless the run is for all tenants.
    attempts: Option<Attempts>,
    /// Tenants that wait for the second pass, by name.
    turns: Vec<Turn>,
    tally: Tally<'a>,
    mirrored: Vec<mirrors::Mirrored>,
    /// `None` in a dry run.
    rounds: Option<Result<RoundLog, Error>>,
    /// True if each tenant had its turn.
    is_complete: bool,
    has_failed_for_all: bool,
    continuity: Option<&'a Continuity>,
    /// `None` unless the plan has `every`.
    start: Option<Start>,
    batch: Option<Arc<Batch>>,
    is_explained_by_lanes: bool,
    is_daily: bool,
}

impl<'a> Round<'a> {
    /// Finds the tenants, and states the promise of the plan in their logs. Does not open the database.
    pub(super) fn prepare(
        session: &'a Session,
        home: &'a Home,
        plan: &'a Plan,
        continuity: Option<&'a Continuity>,
    ) -> Result<Self, Error> {
        let is_frequent = plan.every.is_some() && is_run(plan);
        let mut start = is_frequent.then(|| Start::new(home, plan, continuity));
        if is_run(plan) && backing::of(home.path()).is_some() {
            sharing::end_abandoned(session, home.path(), &plan.name)?;
            backing::refresh()?;
        }
        let options = &plan.export.tenant;
        let directory = homes::directory(home, options);
        if directory.is_err() && plan.export.dry_run {
            plan.export.trial(session, home).report(session)?;
        }
        let directory = directory?;
        let roster = if plan.export.dry_run {
            Roster::open_read_only(home.path())?
        } else {
            delivery::state::ask_once(home, session.id.into_bytes());
            Roster::open(home.path())?
        };
        let mut chosen = homes::choose(roster.for_round(&directory, &plan.name)?, &options.only)?;
        let promise = plan.promise().filter(|_| is_run(plan));
        if promise.is_some() {
            promised::remember(home.path(), &plan.name, &directory)?;
        }
        let file = state::path(home.path(), &plan.name, "round");
        // Stamps make a round resumable by themselves.
        let resumable = promise.filter(|_| options.only.is_empty() && !is_frequent);
        let attempts = resumable.map(|promise| Attempts::read(file, promise.interval_s));
        let rounds = (!plan.export.dry_run).then(|| root::open(session, home.path()));
        let pass = FirstPass {
            rounds: rounds.as_ref().and_then(|log| log.as_ref().ok()),
            plan,
            roster: &roster,
            promise,
            attempts: attempts.as_ref(),
        };
        if let Some(start) = &mut start {
            if let Some(backing) = backing::of(&directory) {
                glance::survey(session, &backing.revisions(&directory)?, &chosen)?;
                spare_stamps::recover(session, start, &plan.name, &chosen)?;
            }
            start.admit(plan, pass.rounds, &mut chosen);
        }
        late_pass::defer(plan, &roster, &mut chosen, |name| {
            start
                .as_ref()
                .is_some_and(|start| start.ledger.lock().stamps.of(name).is_some())
        });
        let (mut turns, chosen): (Vec<_>, Vec<_>) =
            chosen.into_iter().partition(|turn| turn.is_unchecked);
        pass.ask_buckets(session, chosen.iter());
        let visit = |worker: &Worker<'_>, turn: &mut Turn| {
            pass.visit(worker, turn);
            None
        };
        let jobs = chosen.into_iter().map(|turn| (Lane::Local, turn));
        workers::run(session, jobs, visit, |turn| {
            turns.push(turn);
            Ok(())
        })?;
        turns.sort_by(|a, b| a.tenant.name.cmp(&b.tenant.name));
        Ok(Self {
            attempts,
            mirrored: turns
                .iter()
                .filter(|_| continuity.is_none())
                .filter_map(mirrors::Mirrored::of)
                .collect(),
            rounds,
            continuity,
            start,
            ..Self::new(session, home, plan, roster, turns)
        })
    }

    fn new(
        session: &'a Session,
        home: &'a Home,
        plan: &'a Plan,
        roster: Roster,
        turns: Vec<Turn>,
    ) -> Self {
        Self {
            session,
            home,
            plan,
            attempts: None,
            mirrored: Vec::new(),
            turns,
            tally: Tally::new(session, plan, roster),
            rounds: None,
            is_complete: false,
            has_failed_for_all: false,
            continuity: None,
            start: None,
            batch: None,
            is_explained_by_lanes: false,
            is_daily: false,
        }
    }

    /// Reads the database, and runs the stages for each tenant. Fails at the end if any tenant has failed.
    pub(super) fn deliver(&mut self, on_event: OnEvent<'_>) -> Result<(), Error> {
        let session = self.session;
        if self.turns.is_empty() {
            session.note(
                "no tenant has an id yet; `souverain tenant invite NAME --id VALUE` adds one",
            );
        }
        let Some(start) = self.start.clone() else {
            return self.deliver_here(on_event);
        };
        let seen = Observation::make(
            start,
            session,
            self.home,
            self.plan,
            self.continuity,
            &mut self.turns,
        );
        let seen = Arc::new(seen.map_err(|error| self.fail_all(Cause::Database, error))?);
        // The command `before` prepares the sources for one round, so no work may outlast that.
        let delivered = if let Some(lanes) = self.continuity.filter(|_| self.plan.before.is_none())
        {
            self.deliver_in_lanes(lanes, &seen, on_event)
        } else {
            let scope = if seen.is_pass_due() {
                Scope::Whole
            } else {
                Scope::Changed
            };
            let batch = self
                .batch
                .insert(Arc::new(Batch::new(seen.clone(), scope)))
                .clone();
            let delivered = self.deliver_here(on_event);
            batch.abandon();
            delivered
        };
        self.is_daily = mem::take(&mut seen.start.ledger.lock().has_passed);
        delivered
    }

    /// Serves the turns, and waits for all of them.
    fn deliver_here(&mut self, on_event: OnEvent<'_>) -> Result<(), Error> {
        let session = self.session;
        let begun = self
            .attempts
            .iter()
            .try_for_each(|one| one.begin(session.id));
        begun.map_err(|error| self.fail_all(Cause::Other, error))?;
        let served = match self.batch.clone() {
            Some(batch) => batch
                .seen
                .start
                .in_time(session, self.plan, batch.scope, || {
                    self.read_and_serve(on_event)
                }),
            None => self.read_and_serve(on_event),
        };
        served
            .and(self.tally.report_alike())
            .map_err(|error| self.fail_all(Cause::Database, error))?;
        self.is_complete = true;
        if let Some(attempts) = &self.attempts {
            attempts.end()?;
        }
        session
            .log_entry
            .add_detail("tenants", &self.tally.summary.to_string());
        on_event(Event::Tenants(&self.tally.summary))?;
        match self.tally.error() {
            None => session.log_entry.record_success(),
            Some(error) => Err(error),
        }
    }

    /// Adds the round to the log of rounds, whatever has failed in it.
    pub(super) fn finish(&mut self) -> Result<(), Error> {
        let Some(log) = self.rounds.take() else {
            return Ok(());
        };
        let recorded = self.record_current();
        let sealed = log
            .and_then(|log| root::seal(self.session, &log))
            .and(recorded);
        // A continuous run does this beside its rounds.
        let mirrored = if self.continuity.is_some() {
            Ok(())
        } else {
            let outdated = root::save(self.session, self.home);
            let tenants = mem::take(&mut self.mirrored);
            mirrors::update(
                self.session,
                self.home.path(),
                self.plan,
                &outdated,
                tenants,
            )
        };
        sealed
            .map_err(|error| error.within("cannot add the round to the log of rounds"))
            .and(mirrored)
            .and(root::warn_of_lost_erasures(self.session, self.home.path()))
    }

    /// Records an error for all tenants that still wait for their delivery, unless the user has asked to stop. Returns it.
    pub(super) fn fail_all(&mut self, cause: Cause, error: Error) -> Error {
        let failure = Failure::new(cause, error);
        // Other batches keep the remaining tenants current.
        if let Some(batch) = self
            .batch
            .as_ref()
            .filter(|one| one.is_beside() || one.has_chosen())
        {
            self.turns.retain(|turn| batch.has_claimed(turn));
        }
        if self.session.stop_if_interrupted().is_ok() {
            if let Some(late) = self.late_pass()
                && let Err(error) = late.visit_deferred(self.session, &mut self.turns)
            {
                tracing::info!(%error, "cannot state all promises");
            }
            self.has_failed_for_all = self.turns.iter().any(|turn| turn.next == Step::Deliver);
            self.tally.fail_all(mem::take(&mut self.turns), &failure);
        }
        failure.error
    }

    /// Returns true if each tenant had its turn, and not all that needed a delivery have failed.
    pub(super) fn has_delivered(&self) -> bool {
        let summary = &self.tally.summary;
        self.is_complete && (summary.delivered + summary.current > 0 || summary.failed == 0)
    }

    /// Returns true if the roster has all that went wrong in the round, as failures of tenants.
    pub(super) fn is_explained(&self) -> bool {
        self.is_explained_by_lanes
            || ((self.is_complete || self.has_failed_for_all) && self.tally.has_recorded_failures())
    }

    /// Returns true if the first full pass of a day has ended since the round before.
    pub(super) fn is_daily(&self) -> bool {
        self.is_daily
    }

    fn late_pass(&self) -> Option<LatePass<'a>> {
        LatePass::new(self.plan, &self.tally.roster, self.attempts.as_ref())
    }

    /// Gives the roster the times up to which the deliveries are current.
    fn record_current(&self) -> Result<(), Error> {
        let plan = self.plan;
        let roster = &self.tally.roster;
        if let Some((start, promise)) = self.start.as_ref().zip(plan.short_promise()) {
            let current = start.ledger.lock().take_current();
            roster.record_current(&plan.name, promise.max_age_s, &current)?;
            start.ledger.lock().stamps.tidy();
        } else if is_run(plan) {
            recall_short_promises(roster)?;
            roster.end_short_promise(&plan.name)?;
        }
        Ok(())
    }
}

/// Returns true for a run of a plan, and false for a single export and for a dry run.
fn is_run(plan: &Plan) -> bool {
    !plan.name.is_empty() && !plan.export.dry_run
}
