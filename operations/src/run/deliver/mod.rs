//! Delivers to each hosted tenant its own rows and files, from one state of the database.
//!
//! [`run`](super::run) does this for a plan with `each-tenant`. A round has two passes over the
//! tenants of the roster. The first states the promise, and finds those that need a delivery. After the database was read, the
//! second runs the stages of the plan in each home. Errors and warnings can name any tenant, so only the operator gets them.

mod alike;
mod attempts;
mod copies;
mod failure;
mod homes;
mod mirrors;
mod promise;
mod report;
mod retention;
mod root;
mod tally;
mod tenant;
mod turn;

use std::mem;

use delivery::roster::{Cause, Roster};
use delivery::rounds::RoundLog;
use snapshot::home::Home;

pub use self::report::{Outcome, Summary, TenantReport};
use self::{
    attempts::Attempts,
    failure::Failure,
    promise::FirstPass,
    retention::Knowledge,
    tally::Tally,
    tenant::SecondPass,
    turn::{Step, Turn},
};
use super::{Event, OnEvent};
use crate::{
    Error, Session,
    export::{self, Divided},
    plan::{Plan, promised, state},
    settings::required,
    workers::{self, Lane, Worker},
};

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
    let mut round = Round::prepare(session, &home, plan)?;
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
}

impl<'a> Round<'a> {
    /// Finds the tenants, and states the promise of the plan in their logs. Does not open the database.
    pub(super) fn prepare(
        session: &'a Session,
        home: &'a Home,
        plan: &'a Plan,
    ) -> Result<Self, Error> {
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
        let chosen = homes::choose(roster.for_round(&directory, &plan.name)?, &options.only)?;
        let promise = plan.promise().filter(|_| is_run(plan));
        if promise.is_some() {
            promised::remember(home.path(), &plan.name, &directory)?;
        }
        let file = state::path(home.path(), &plan.name, "round");
        let resumable = promise.filter(|_| options.only.is_empty());
        let attempts = resumable.map(|promise| Attempts::read(file, promise.interval_s));
        let rounds = (!plan.export.dry_run).then(|| root::open(session, home.path()));
        let pass = FirstPass {
            rounds: rounds.as_ref().and_then(|log| log.as_ref().ok()),
            plan,
            roster: &roster,
            promise,
            attempts: attempts.as_ref(),
        };
        pass.ask_buckets(session, &chosen);
        let visit = |worker: &Worker<'_>, turn: &mut Turn| {
            pass.visit(worker, turn);
            None
        };
        let jobs = chosen.into_iter().map(|turn| (Lane::Local, turn));
        let mut turns = Vec::new();
        workers::run(session, jobs, visit, |turn| {
            turns.push(turn);
            Ok(())
        })?;
        turns.sort_by(|a, b| a.tenant.name.cmp(&b.tenant.name));
        Ok(Self {
            session,
            home,
            plan,
            attempts,
            mirrored: turns.iter().filter_map(mirrors::Mirrored::of).collect(),
            turns,
            tally: Tally::new(session, plan, roster),
            rounds,
            is_complete: false,
            has_failed_for_all: false,
        })
    }

    /// Reads the database, and runs the stages for each tenant. Fails at the end if any tenant has failed.
    pub(super) fn deliver(&mut self, on_event: OnEvent<'_>) -> Result<(), Error> {
        let session = self.session;
        if self.turns.is_empty() {
            session.note(
                "no tenant has an id yet; `souverain tenant invite NAME --id VALUE` adds one",
            );
        }
        let begun = self
            .attempts
            .iter()
            .try_for_each(|one| one.begin(session.id));
        begun.map_err(|error| self.fail_all(Cause::Other, error))?;
        let served = self.read_and_serve(on_event);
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
        let sealed = log.and_then(|log| root::seal(self.session, &log));
        let outdated = root::save(self.session, self.home);
        let tenants = mem::take(&mut self.mirrored);
        let mirrored = mirrors::update(
            self.session,
            self.home.path(),
            &self.plan.name,
            &outdated,
            tenants,
        );
        sealed
            .map_err(|error| error.within("cannot add the round to the log of rounds"))
            .and(mirrored)
            .and(root::warn_of_lost_erasures(self.session, self.home.path()))
    }

    /// Records an error for all tenants that still wait for their delivery, unless the user has asked to stop. Returns it.
    pub(super) fn fail_all(&mut self, cause: Cause, error: Error) -> Error {
        let failure = Failure::new(cause, error);
        if self.session.stop_if_interrupted().is_ok() {
            self.has_failed_for_all = self.turns.iter().any(|turn| turn.next == Step::Deliver);
            self.tally.fail_all(mem::take(&mut self.turns), &failure);
        }
        failure.error
    }

    /// Returns true if each tenant had its turn, and not all that needed a delivery have failed.
    pub(super) fn has_delivered(&self) -> bool {
        let summary = &self.tally.summary;
        self.is_complete && (summary.delivered > 0 || summary.failed == 0)
    }

    /// Returns true if the roster has all that went wrong in the round, as failures of tenants.
    pub(super) fn is_explained(&self) -> bool {
        (self.is_complete || self.has_failed_for_all) && self.tally.has_recorded_failures()
    }

    fn read_and_serve(&mut self, on_event: OnEvent<'_>) -> Result<(), Error> {
        let plan = self.plan;
        let mut ids = Vec::new();
        for turn in &mut self.turns {
            if turn.next == Step::Deliver {
                turn.position = Some(ids.len());
                ids.push(turn.tenant.id.clone().expect("others have failed"));
            }
        }
        if ids.is_empty() {
            plan.export.without_deliveries(self.session, self.home)?;
            return self.serve(None, on_event);
        }
        (plan.export).with_divided(self.session, self.home, &ids, |divided| {
            if is_run(plan) {
                let json =
                    serde_json::to_vec(&divided.exportable()).expect("plain structures serialize");
                state::keep(self.home.path(), &plan.name, "tables", &json)?;
            }
            if plan.export.dry_run {
                on_event(Event::Export(crate::export::Event::Owners(
                    divided.owner_counts(),
                )))?;
            }
            self.serve(Some(divided), on_event)
        })
    }

    fn serve(&mut self, divided: Option<&Divided<'_>>, on_event: OnEvent<'_>) -> Result<(), Error> {
        let session = self.session;
        let mut pass = SecondPass::new(self.plan, self.home.path(), divided, &self.turns);
        // After a warning about the whole database, each tenant can lack data.
        self.tally.common_warnings = session.reporter.unaccepted_codes();
        self.tally.undecided = divided.map(Divided::undecided).unwrap_or_default();
        if !self.tally.common_warnings.is_empty() {
            pass.retention.knowledge = Knowledge::LacksData;
        }
        let _bar = session.step("delivering");
        self.serve_turns(&pass, on_event)?;
        // A pattern is unused only if all tenants were exported: some may have no files.
        let has_seen_all = self.plan.export.tenant.only.is_empty()
            && self.tally.summary.failed == 0
            && self.attempts.as_ref().is_none_or(Attempts::is_empty);
        pass.retention.knowledge = Knowledge::Partial;
        if let Some(divided) = divided.filter(|_| has_seen_all) {
            let before = session.reporter.unaccepted_warnings();
            divided.warn_of_unused(session, pass.retention.has_files())?;
            pass.retention.knowledge = if session.reporter.unaccepted_warnings() == before {
                Knowledge::Complete
            } else {
                self.tally.common_warnings.push("unused-pattern");
                Knowledge::LacksData
            };
        }
        self.serve_turns(&pass, on_event)?;
        self.tally.warn_of_further_smaller()
    }

    /// Serves the waiting tenants. Those that depend on the exports of the others wait again.
    fn serve_turns(
        &mut self,
        pass: &SecondPass<'_, '_>,
        on_event: OnEvent<'_>,
    ) -> Result<(), Error> {
        let turns = mem::take(&mut self.turns);
        let jobs = turns.into_iter().map(|turn| (pass.lane(&turn), turn));
        let serve = |worker: &Worker<'_>, turn: &mut Turn| pass.serve(worker, turn);
        workers::run(self.session, jobs, serve, |turn| {
            if turn.next == Step::Done {
                return self.tally.add(turn, on_event);
            }
            self.turns.push(turn);
            Ok(())
        })
    }
}

/// Returns true for a run of a plan, and false for a single export and for a dry run.
fn is_run(plan: &Plan) -> bool {
    !plan.name.is_empty() && !plan.export.dry_run
}
