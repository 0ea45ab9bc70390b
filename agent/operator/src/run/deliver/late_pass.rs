//! Makes the first pass of a tenant right before its export. In a shared state, its home is then fetched only once.

use std::{
    iter, mem,
    path::Path,
    sync::{
        OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use common::{
    Error, Session, Silent,
    workers::{self, Lane, Worker},
};
use delivery::{
    roster::Roster,
    rounds::{Baseline, Growth, RoundLog},
};

use super::{
    Attempts, is_run,
    promise::FirstPass,
    turn::{Step, Turn},
};
use crate::plan::Plan;

/// Time after which the holders of a tenant count as silent.
const SILENCE: Duration = Duration::from_secs(2);
/// Number of such tenants in a row after which the first signature in each home asks instead, and skips the silent holders.
const SILENCES_MAX: usize = 16;

pub(super) struct LatePass<'a> {
    plan: &'a Plan,
    pub(super) roster: Roster,
    rounds: Option<RoundLog>,
    baseline: OnceLock<Option<Baseline>>,
    pub(super) attempts: Option<Attempts>,
    silences: AtomicUsize,
}

impl<'a> LatePass<'a> {
    /// Returns `None` on a disk, and in a dry run.
    pub(super) fn new(
        plan: &'a Plan,
        roster: &Roster,
        attempts: Option<&Attempts>,
    ) -> Option<Self> {
        is_possible(plan, roster).then(|| Self {
            plan,
            roster: roster.clone(),
            // The end of the round reports a log that cannot be opened.
            rounds: RoundLog::open(roster.home()).ok().flatten(),
            baseline: OnceLock::new(),
            attempts: attempts.cloned(),
            silences: AtomicUsize::new(0),
        })
    }

    pub(super) fn visit(&self, worker: &Worker<'_>, turn: &mut Turn) {
        turn.is_deferred = false;
        if !mem::take(&mut turn.is_unchecked) {
            return;
        }
        let pass = FirstPass {
            plan: self.plan,
            roster: &self.roster,
            promise: self.plan.promise().filter(|_| is_run(self.plan)),
            rounds: self.rounds.as_ref(),
            attempts: self.attempts.as_ref(),
        };
        let session = worker.open(&turn.tenant.path, Silent);
        if self.silences.load(Ordering::Relaxed) < SILENCES_MAX {
            let began = Instant::now();
            pass.ask_buckets(&session, iter::once(&*turn));
            if began.elapsed() >= SILENCE {
                self.silences.fetch_add(1, Ordering::Relaxed);
            } else {
                self.silences.store(0, Ordering::Relaxed);
            }
        }
        if turn.next == Step::Deliver {
            turn.next = Step::Promise;
            pass.visit(worker, turn);
        } else if let Some(failure) = pass.check_rollback(&turn.tenant) {
            turn.fail(failure);
        }
    }

    /// Reads a home for the seal. The first call reads the leaves of all tenants, which only a round for all of them repays.
    pub(super) fn growth(&self, home: &Path) -> Option<Growth> {
        let read = || Baseline::read(self.rounds.as_ref()?).ok();
        self.baseline.get_or_init(read).as_ref()?.growth(home)
    }

    /// States the promises of a round that has failed as a whole.
    pub(super) fn visit_deferred(
        &self,
        session: &Session,
        turns: &mut [Turn],
    ) -> Result<(), Error> {
        let deferred = turns.iter_mut().filter(|turn| turn.is_deferred);
        let visit = |worker: &Worker<'_>, turn: &mut &mut Turn| {
            self.visit(worker, turn);
            None
        };
        workers::run(
            session,
            deferred.map(|turn| (Lane::Local, turn)),
            visit,
            |_| Ok(()),
        )
    }
}

/// Lets the tenants skip the first pass that are sure to get a second one. `may_idle` is true for the others.
pub(super) fn defer(
    plan: &Plan,
    roster: &Roster,
    turns: &mut [Turn],
    may_idle: impl Fn(&str) -> bool,
) {
    if !is_possible(plan, roster) {
        return;
    }
    for turn in turns {
        if turn.next == Step::Promise
            && turn.is_served()
            && !turn.tenant.is_leaving
            && turn.tenant.id.is_some()
            && !may_idle(&turn.tenant.name)
        {
            turn.next = Step::Deliver;
            turn.is_unchecked = true;
            turn.is_deferred = true;
        }
    }
}

fn is_possible(plan: &Plan, roster: &Roster) -> bool {
    store::backing::of(roster.home()).is_some() && !plan.export.dry_run
}
