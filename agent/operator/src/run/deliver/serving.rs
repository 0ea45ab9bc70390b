//! Reads the database for the turns of a round, and hands them to the workers.

use std::mem;

use common::{
    Error,
    export::{self, Choice, Divided, Reading, Version},
    workers::{self, Worker},
};
use delivery::roster::Cause;
use owners::tenant::FileClaims;
use protocol::manifest::WarningKind;

use super::{
    Attempts, Outcome, Round,
    batch::{Batch, Scope},
    is_run,
    promise::FirstPass,
    retention::Knowledge,
    sharing::Leader,
    tenant::SecondPass,
    turn::{self, Step, Turn},
};
use crate::{
    plan::state,
    run::{Event, OnEvent},
};

impl Round<'_> {
    pub(super) fn read_and_serve(&mut self, on_event: OnEvent<'_>) -> Result<(), Error> {
        let Some(batch) = self.batch.clone() else {
            let ids = turn::number(&mut self.turns);
            let reading = if self.may_use_indexes() {
                Reading::Few
            } else {
                Reading::Whole
            };
            return self.read(&ids, &reading, on_event);
        };
        if batch.seen.ids.is_empty() {
            batch.choose(&[], &FileClaims::default());
        } else if batch.choose_nobody() {
            return self.serve(None, on_event);
        }
        let choice = Choice {
            is_whole: batch.is_whole(),
            sums: batch.seen.sums.as_deref(),
            basis: batch.seen.basis.as_deref(),
            broken: &batch.seen.broken,
            ownerless: batch.ownerless(),
            leaving: batch.seen.leaving(),
            choose: &|versions: &[Version], claims: &FileClaims| batch.choose(versions, claims),
        };
        self.read(&batch.seen.ids, &Reading::Chosen(choice), on_event)
    }

    /// Returns true for a run with `--only` that has no warning to end, nothing to forget, and no last delivery to make.
    fn may_use_indexes(&self) -> bool {
        let plan = self.plan;
        let once = &plan.export.one_time;
        let is_ordinary = |turn: &Turn| {
            let record = turn.tenant.plan(&plan.name);
            let failure = record.and_then(|record| record.attempt.as_ref()?.failure.as_ref());
            !turn.tenant.is_leaving
                && failure.is_none_or(|one| !one.cause.is_doubt() && one.cause != Cause::Forget)
        };
        is_run(plan)
            && !plan.export.tenant.only.is_empty()
            && !(once.accept_smaller
                || once.accept_gap
                || once.new_keys
                || once.purge_deleted.is_some())
            && self.turns.iter().all(is_ordinary)
    }

    fn read(
        &mut self,
        ids: &[String],
        reading: &Reading<'_>,
        on_event: OnEvent<'_>,
    ) -> Result<(), Error> {
        let plan = self.plan;
        if ids.is_empty() {
            plan.export.without_deliveries(self.session, self.home)?;
            return self.serve(None, on_event);
        }
        // The schema of a batch beside the rounds can be outdated.
        let keeps_tables = is_run(plan) && !self.batch.as_deref().is_some_and(Batch::is_beside);
        (plan.export).with_divided(self.session, self.home, ids, reading, |divided| {
            if let Some(divided) = divided.filter(|_| keeps_tables) {
                let json =
                    serde_json::to_vec(&divided.exportable()).expect("plain structures serialize");
                state::keep(self.home.path(), &plan.name, "tables", &json)?;
            }
            if let Some(divided) = divided.filter(|_| plan.export.dry_run) {
                on_event(Event::Export(export::Event::Owners(divided.owner_counts())))?;
            }
            self.serve(divided, on_event)
        })
    }

    fn serve(&mut self, divided: Option<&Divided<'_>>, on_event: OnEvent<'_>) -> Result<(), Error> {
        let session = self.session;
        let batch = self.batch.clone();
        let batch = batch.as_deref();
        let tenants = self.turns.len();
        let is_for_all = self.plan.export.tenant.only.is_empty();
        let mut pass = SecondPass::new(self.plan, self.home.path(), divided, &self.turns);
        pass.late = self.late_pass();
        // After a warning about the whole database, each tenant can lack data.
        self.tally.common_warnings = session.reporter.unaccepted();
        let common = |kind| {
            divided
                .map(|one| one.common_warnings(kind))
                .unwrap_or_default()
        };
        self.tally.undecided = common(WarningKind::Undecided);
        self.tally.hidden = common(WarningKind::HiddenObjects);
        if let Some(batch) = batch {
            batch.assign(&mut self.turns);
            let own = mem::replace(&mut self.tally.common_warnings, batch.earlier_warnings());
            self.tally.common_warnings.extend(own);
            if pass.late.is_none() {
                self.check_late();
            }
        }
        let full_pass = batch
            .zip(divided)
            .filter(|(batch, _)| batch.is_whole() && is_for_all);
        if let Some((batch, divided)) = full_pass {
            batch.keep_findings(&self.tally.common_warnings, divided.ownerless());
        } else if let Some((batch, divided)) = batch.zip(divided.filter(|one| one.has_all_rows())) {
            batch.add_ownerless(&self.tally.common_warnings, divided.ownerless());
        }
        let may_see_all = batch.is_none_or(|batch| batch.scope == Scope::Whole);
        pass.batch = batch;
        pass.retention.premises.may_lack_rows =
            batch.is_none() && divided.is_some_and(Divided::is_excerpt);
        pass.retention.premises.is_unchecked =
            divided.is_some_and(|one| one.orphan_check.is_some());
        pass.retention.premises.clean_ms = batch.map_or(0, Batch::clean_ms);
        pass.common_warnings = self
            .tally
            .common_warnings
            .keys()
            .map(ToString::to_string)
            .collect();
        pass.retention.premises.has_orphans = batch.is_some() && self.tally.has_only_unowned();
        if pass.has_warnings() && !pass.retention.premises.has_orphans {
            pass.retention.premises.knowledge = Knowledge::LacksData;
        } else if !may_see_all {
            pass.retention.premises.knowledge = Knowledge::Partial;
        }
        let has_all_turns = self.turns.len() == tenants;
        let _bar = session.step("delivering");
        self.serve_turns(&pass, on_event)?;
        // A pattern is unused only if all tenants were exported: some may have no files.
        let has_seen_all = is_for_all
            && may_see_all
            && has_all_turns
            && !self.tally.has_earlier_deliveries
            && self.tally.summary.failed + self.tally.summary.current == 0
            && self.attempts.as_ref().is_none_or(Attempts::is_empty);
        pass.retention.premises.knowledge = Knowledge::Partial;
        if let Some(divided) = divided.filter(|_| has_seen_all) {
            divided.warn_of_unused(session, pass.retention.has_files())?;
            let unused = session.reporter.unaccepted().remove_entry("unused-pattern");
            pass.retention.premises.knowledge = match unused {
                Some(_) => Knowledge::LacksData,
                None => Knowledge::Complete,
            };
            self.tally.common_warnings.extend(unused);
        }
        self.serve_turns(&pass, on_event)?;
        if let Some((batch, divided)) = full_pass {
            batch.keep_findings(&self.tally.common_warnings, divided.ownerless());
            batch.end_pass();
        }
        if let Some(divided) = divided {
            divided.strays.warn_of_doubts(session, &self.plan.name)?;
        }
        self.tally.warn_of_further_smaller()
    }

    fn check_late(&mut self) {
        let pass = FirstPass {
            plan: self.plan,
            roster: &self.tally.roster,
            promise: None,
            rounds: None,
            attempts: None,
        };
        pass.check_late(self.session, &mut self.turns);
    }

    /// Serves the waiting tenants. Those that depend on the exports of the others wait again.
    fn serve_turns(
        &mut self,
        pass: &SecondPass<'_, '_>,
        on_event: OnEvent<'_>,
    ) -> Result<(), Error> {
        let session = self.session;
        let (idle, mut turns): (Vec<_>, Vec<_>) = mem::take(&mut self.turns)
            .into_iter()
            .partition(|turn| turn.is_idle);
        let mut on_done = |mut turn: Turn| {
            if turn.next == Step::Done && session.stop_if_overdue().is_ok() {
                if let Some(batch) = pass.batch {
                    batch.settle(session, &mut turn, !self.tally.common_warnings.is_empty());
                }
                return self.tally.add(turn, on_event);
            }
            match pass.batch.filter(|_| turn.next == Step::Elsewhere) {
                Some(batch) => batch.release(&turn),
                None => self.turns.push(turn),
            }
            Ok(())
        };
        idle.into_iter().try_for_each(&mut on_done)?;
        let mut leader = Leader::begin(session, pass, &mut turns);
        let feed = &mut |room| leader.as_mut().map_or(Ok(None), |leader| leader.feed(room));
        let jobs = turns.into_iter().map(|turn| (pass.lane(&turn), turn));
        let serve = |worker: &Worker<'_>, turn: &mut Turn| pass.serve(worker, turn);
        let is_delivered = |turn: &Turn| turn.report.outcome == Outcome::Delivered;
        let served = workers::run_fed(
            pass.busy_max(),
            session,
            jobs,
            feed,
            serve,
            is_delivered,
            on_done,
        )
        .and(session.stop_if_overdue());
        self.tally.flush();
        if served.is_err() {
            // These deliveries are in the logs, although their later steps were stopped.
            for turn in self.turns.extract_if(.., |turn| is_delivered(turn)) {
                on_event(Event::Tenant(&turn.report))?;
            }
        }
        served
    }
}
