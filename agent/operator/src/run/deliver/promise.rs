//! First pass of a round: states the promise to a tenant, and finds out what the tenant needs.

use cid::Cid;
use common::{Error, Session, input::SnapshotInput, verify, workers::Worker};
use delivery::{
    Promise, rollback,
    roster::{Cause, PlanRecord, Roster, StopKind, Tenant},
};
use snapshot::catalog;
use store::{Store, backing};
use uuid::Uuid;

use super::{
    Attempts, Outcome,
    failure::Failure,
    is_run,
    turn::{Step, Turn},
};
use crate::plan::Plan;

pub(super) struct FirstPass<'a> {
    pub(super) plan: &'a Plan,
    pub(super) roster: &'a Roster,
    /// `None` without a plan, and in a dry run.
    pub(super) promise: Option<Promise>,
    pub(super) rounds: Option<&'a delivery::rounds::RoundLog>,
    pub(super) attempts: Option<&'a Attempts>,
}

impl FirstPass<'_> {
    /// Stops the tenants whose buckets or holders are ahead of their homes.
    pub(super) fn ask_buckets<'t>(&self, session: &Session, turns: impl Iterator<Item = &'t Turn>) {
        let tenants = turns.map(|turn| &turn.tenant);
        let signing = tenants.filter(|tenant| self.signs_for(tenant));
        let homes = Vec::from_iter(signing.map(|tenant| tenant.path.as_path()));
        rollback::ask_buckets(&homes, session.id.into_bytes());
        if let Some(copy) = &self.plan.copy {
            rollback::ask_holders(
                self.roster.home(),
                &copy.holders,
                &homes,
                session.environment(),
                session.id.into_bytes(),
            );
        }
    }

    /// Catches up on the check for a rollback, for the tenants that have skipped this pass and need work after all.
    pub(super) fn check_late(&self, session: &Session, turns: &mut [Turn]) {
        let is_due = |turn: &Turn| turn.is_unchecked && turn.next != Step::Done;
        self.ask_buckets(session, turns.iter().filter(|turn| is_due(turn)));
        for turn in turns.iter_mut().filter(|turn| is_due(turn)) {
            if let Some(failure) = self.check_rollback(&turn.tenant) {
                turn.fail(failure);
            }
        }
    }

    pub(super) fn visit(&self, worker: &Worker<'_>, turn: &mut Turn) {
        if turn.next != Step::Promise {
            return;
        }
        let tenant = &turn.tenant;
        let _visit = match self
            .signs_for(tenant)
            .then(|| backing::visit(&tenant.path))
            .transpose()
        {
            Ok(visit) => visit,
            Err(cause) => return turn.fail(Failure::new(Cause::Other, cause.into())),
        };
        if let Some(failure) = self.check_rollback(tenant) {
            return turn.fail(failure);
        }
        // A leaving tenant may have its last delivery, and then needs no row.
        let may_be_done = tenant.is_leaving
            && tenant.defect.is_none()
            && !tenant.is_behind
            && tenant.stops.iter().all(|stop| stop.kind == StopKind::Row);
        match tenant.obstacle().map(Failure::of_obstacle) {
            Some(obstacle) if !may_be_done => turn.fail(obstacle),
            _ if tenant.is_suspended => turn.skip(Outcome::Suspended),
            _ if tenant.has_left => turn.skip(Outcome::Left),
            _ if !tenant.has_key => turn.skip(Outcome::NoKey),
            obstacle => turn.in_session(worker, self.plan, |turn, session| {
                let promised = self.promise(session, turn);
                turn.check(session, Cause::Other, promised);
                if let Some(obstacle) = obstacle.filter(|_| turn.next == Step::Deliver) {
                    turn.fail(obstacle);
                }
            }),
        }
    }

    fn signs_for(&self, tenant: &Tenant) -> bool {
        let is_skipped = tenant.is_suspended || tenant.has_left || !tenant.has_key;
        !self.plan.export.dry_run && tenant.defect.is_none() && !is_skipped
    }

    pub(super) fn check_rollback(&self, tenant: &Tenant) -> Option<Failure> {
        if !self.signs_for(tenant) {
            return None;
        }
        let error = rollback::check(&tenant.path).err()?;
        let stopped = self.roster.tenant(&tenant.name).ok().flatten();
        Some(match stopped.and_then(|tenant| tenant.obstacle()) {
            Some(obstacle) => Failure::of_obstacle(obstacle),
            None => Failure::of_tenant(tenant, Cause::Other, error.into()),
        })
    }

    fn promise(&self, session: &Session, turn: &mut Turn) -> Result<(), Error> {
        let home = session.open_home()?;
        let plan = &self.plan.name;
        let account = session.account(&home);
        if let Some(rounds) = self.rounds {
            account.join(rounds.key())?;
        }
        if let Some(promise) = self.promise {
            account.promise(plan, promise)?;
        }
        let attempts = self.attempts.filter(|attempts| !attempts.is_empty());
        // In a shared state, another server can have worked under the id of this session.
        let is_shared = is_run(self.plan) && backing::of(home.path()).is_some();
        if attempts.is_some()
            || turn.is_retaken
            || (is_shared && !self.plan.export.tenant.only.is_empty())
        {
            account.settle_log()?;
        }
        let is_of_round = |id: Uuid| {
            (is_shared && id == session.id) || attempts.is_some_and(|all| all.contains(id))
        };
        if (is_shared || attempts.is_some())
            && let Some(newest) = account.newest(plan)?
            && is_of_round(Uuid::from_bytes(newest.session))
            && !Store::has_seen_damage(home.path())
            && !(turn.tenant.plan(plan)).is_some_and(PlanRecord::has_lost_delivery)
        {
            turn.report.outcome = Outcome::DeliveredBefore;
            turn.next = Step::Copy(newest.root);
        } else if account.needs_delivery(plan)? {
            turn.next = Step::Deliver;
        } else {
            // The last delivery of a leaving tenant may not have reached its bucket.
            let last = account.newest(plan)?.filter(|_| !self.plan.export.dry_run);
            if let Some(last) = &last
                && turn.tenant.stop(StopKind::Row).is_none()
                && account.unconfirmed()?.contains(&last.root)
                && is_lost(session, last.root)?
            {
                turn.next = Step::Deliver;
                return Ok(());
            }
            turn.report.outcome = Outcome::Left;
            turn.next = last.map_or(Step::Done, |last| Step::Copy(last.root));
        }
        Ok(())
    }
}

/// Returns true if a delivery is gone or damaged. Records the damage, so that the next one does not use these blocks.
fn is_lost(session: &Session, root: Cid) -> Result<bool, Error> {
    session.refill(|remote| remote.retain(|one| one.root == root))?;
    if catalog::snapshot(&session.open_store_to_read("verify")?, &root)?.is_none() {
        return Ok(true);
    }
    let mut options = verify::Options::default();
    options.input = Some(SnapshotInput::from(root));
    options.keyless = true;
    match verify::run(session, &options, &mut |_| Ok(())) {
        Err(error) if error.is_unverified() => Ok(true),
        result => result.map(|()| false),
    }
}
