//! Runs the batches of a continuous run on threads, so that slow work does not hold up the next round.
//!
//! A round waits a while for its batches. Later rounds leave their unfinished tenants alone, and report their results.

use std::{
    cell::{Cell, RefCell, RefMut},
    collections::BTreeMap,
    mem, panic,
    sync::{Arc, Mutex, PoisonError},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use common::{Error, Observer, Session, Warning, export::Digest, session::TenantSessions};
use delivery::roster::Roster;

use super::{
    Outcome, Round, TenantReport,
    batch::{Batch, Scope},
    ledger::SharedLedger,
    observation::Observation,
    slot::Slot,
    turn::{Step, Turn},
};
use crate::{
    plan::Plan,
    run::{Event, OnEvent},
};

const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Least time for which a round waits for its batches.
const PATIENCE_MIN: Duration = Duration::from_secs(5);
/// Maximum number of earlier rounds whose first batch is still at work.
const LATE_ROUNDS_MAX: usize = 2;

/// State that a continuous run keeps from round to round. Dropping it stops the work that still goes on.
#[derive(Default)]
pub(in crate::run) struct Continuity {
    ledger: SharedLedger,
    settings: Cell<Digest>,
    slot: RefCell<Slot>,
    lanes: RefCell<Vec<Running>>,
    inbox: Inbox,
}

struct Running {
    batch: Arc<Batch>,
    sessions: Arc<TenantSessions>,
    thread: JoinHandle<Result<(), Failed>>,
}

struct Failed {
    error: Error,
    /// See [`Round::is_explained`].
    is_explained: bool,
}

/// Messages that the next round shows. A batch has a few for each tenant.
#[derive(Clone, Default)]
struct Inbox(Arc<Mutex<Vec<Message>>>);

enum Message {
    Warning(Warning),
    Note(String),
    Tenant(TenantReport),
}

impl Continuity {
    /// Returns true while a batch is at work. Until then, no other process may run the plan.
    pub(in crate::run) fn is_busy(&self) -> bool {
        self.count(|_| true) > 0
    }

    /// Interrupts the batches, and waits for their end. A later round does the rest of their work.
    pub(in crate::run) fn stop_slow_lane(&self) {
        let mut lanes = self.lanes.borrow_mut();
        let busy = Vec::from_iter(lanes.extract_if(.., |lane| !lane.thread.is_finished()));
        for lane in &busy {
            lane.sessions.interrupt();
        }
        for lane in busy {
            // The roster has the failures of tenants, and a panic has printed its message.
            let _ = lane.thread.join();
            lane.batch.abandon();
        }
    }

    /// Ends the batches, and shows the results that no round has shown.
    pub(in crate::run) fn finish(
        &self,
        session: &Session,
        on_event: OnEvent<'_>,
    ) -> Result<(), Error> {
        self.stop_slow_lane();
        self.inbox.show(session, &mut BTreeMap::new(), on_event)
    }

    pub(super) fn ledger(&self) -> SharedLedger {
        self.ledger.clone()
    }

    pub(super) fn slot(&self) -> RefMut<'_, Slot> {
        self.slot.borrow_mut()
    }

    /// Ends all that works by an earlier plan or map, which may give away more than the new one.
    pub(super) fn adopt(&self, settings: Digest) {
        if self.settings.replace(settings) != settings {
            self.stop_slow_lane();
            self.slot.take();
        }
    }

    fn count(&self, is_counted: impl Fn(&Batch) -> bool) -> usize {
        let lanes = self.lanes.borrow();
        lanes
            .iter()
            .filter(|lane| !lane.thread.is_finished() && is_counted(&lane.batch))
            .count()
    }

    fn spawn(&self, round: &Round<'_>, batch: Arc<Batch>, turns: Vec<Turn>) -> Result<(), Error> {
        let sessions = Arc::new(TenantSessions::of(round.session));
        let work = {
            let sessions = sessions.clone();
            let batch = batch.clone();
            let inbox = self.inbox.clone();
            let plan = round.plan.clone();
            let home = round.home.path().to_owned();
            move || {
                let session = sessions.open(&home, inbox.clone());
                let served = serve(&session, &plan, batch.clone(), turns, &inbox);
                batch.abandon();
                served
            }
        };
        let thread = thread::Builder::new()
            .name("batch".to_owned())
            .spawn(work)?;
        self.lanes.borrow_mut().push(Running {
            batch,
            sessions,
            thread,
        });
        Ok(())
    }

    /// Returns the failures of the batches that have ended.
    fn reap(&self) -> Vec<Failed> {
        let mut lanes = self.lanes.borrow_mut();
        let ended = lanes.extract_if(.., |lane| lane.thread.is_finished());
        ended
            .filter_map(|lane| {
                lane.thread
                    .join()
                    .unwrap_or_else(|payload| panic::resume_unwind(payload))
                    .err()
            })
            .collect()
    }
}

impl Drop for Continuity {
    fn drop(&mut self) {
        self.stop_slow_lane();
    }
}

impl Round<'_> {
    /// Does the same as [`Round::deliver`], but does not wait for slow work.
    pub(super) fn deliver_in_lanes(
        &mut self,
        lanes: &Continuity,
        seen: &Arc<Observation>,
        on_event: OnEvent<'_>,
    ) -> Result<(), Error> {
        let session = self.session;
        let mut outcomes = BTreeMap::new();
        let mut wait_until = |is_over: &dyn Fn() -> bool| loop {
            let was_over = is_over();
            let shown = lanes.inbox.show(session, &mut outcomes, on_event);
            if let Err(error) = shown.and(session.stop_if_interrupted()) {
                lanes.stop_slow_lane();
                return Err(error);
            }
            if was_over {
                return Ok(());
            }
            thread::sleep(POLL_INTERVAL);
        };
        let is_done = || lanes.count(|batch| Arc::ptr_eq(&batch.seen, seen)) == 0;
        let batch = |scope| Arc::new(Batch::new(seen.clone(), scope));
        let needs_pass = lanes.count(Batch::is_whole) == 0 && seen.is_pass_due();
        let first = if needs_pass && !seen.can_pass_wait() {
            batch(Scope::Whole)
        } else {
            batch(Scope::Small)
        };
        let turns = mem::take(&mut self.turns);
        lanes.spawn(self, first.clone(), turns)?;
        wait_until(&|| first.has_chosen() || is_done())?;
        if first.has_left_large() && lanes.count(|batch| batch.scope == Scope::Large) == 0 {
            lanes.spawn(self, batch(Scope::Large), all_turns(seen))?;
        }
        if needs_pass && first.has_chosen() && !first.is_whole() {
            lanes.spawn(self, batch(Scope::Unchanged), all_turns(seen))?;
        }
        let deadline = Instant::now() + PATIENCE_MIN.max(self.plan.every.unwrap_or_default() / 2);
        let has_room = || lanes.count(|batch| !batch.is_beside()) <= LATE_ROUNDS_MAX;
        wait_until(&|| is_done() || (Instant::now() >= deadline && has_room()))?;
        let mut failures = lanes.reap();
        wait_until(&|| true)?;
        for outcome in outcomes.into_values() {
            self.tally.summary.count(outcome);
        }
        self.is_complete = first.has_chosen();
        self.is_explained_by_lanes =
            !failures.is_empty() && failures.iter().all(|one| one.is_explained);
        if self.is_complete {
            on_event(Event::Tenants(&self.tally.summary))?;
        }
        failures.sort_by_key(|one| !one.is_explained);
        failures.pop().map_or(Ok(()), |failed| Err(failed.error))
    }
}

impl Inbox {
    fn push(&self, message: Message) {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(message);
    }

    fn show(
        &self,
        session: &Session,
        outcomes: &mut BTreeMap<String, Outcome>,
        on_event: OnEvent<'_>,
    ) -> Result<(), Error> {
        let messages = mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        for message in messages {
            match message {
                Message::Warning(Warning {
                    code,
                    text,
                    is_serious: true,
                    ..
                }) => session.warn(code, text)?,
                Message::Warning(Warning { code, text, .. }) => session.caution(code, text)?,
                Message::Note(text) => session.note(text),
                Message::Tenant(report) if report.outcome == Outcome::Current => {
                    outcomes.entry(report.tenant).or_insert(Outcome::Current);
                }
                Message::Tenant(report) => {
                    on_event(Event::Tenant(&report))?;
                    outcomes.insert(report.tenant, report.outcome);
                }
            }
        }
        Ok(())
    }
}

impl Observer for Inbox {
    fn warning(&self, warning: &Warning) -> Result<(), Error> {
        self.push(Message::Warning(warning.clone()));
        Ok(())
    }

    fn note(&self, text: &str) {
        self.push(Message::Note(text.to_owned()));
    }
}

fn serve(
    session: &Session,
    plan: &Plan,
    batch: Arc<Batch>,
    turns: Vec<Turn>,
    inbox: &Inbox,
) -> Result<(), Failed> {
    session.reporter.accept_warnings(&plan.accepted_warnings);
    session
        .reporter
        .expect_warnings(plan.expected_warnings().chain(["no-key"]));
    let mut is_explained = false;
    let served = session.logged(|| {
        let home = session.open_home()?;
        let mut round = Round::new(session, &home, plan, Roster::open(home.path())?, turns);
        round.batch = Some(batch);
        let served = round.deliver_here(&mut |event| {
            if let Event::Tenant(report) = event {
                inbox.push(Message::Tenant(report.clone()));
            }
            Ok(())
        });
        is_explained = round.is_explained();
        served
    });
    served.map_err(|error| Failed {
        error,
        is_explained,
    })
}

fn all_turns(seen: &Observation) -> Vec<Turn> {
    let turns = seen
        .tenants
        .iter()
        .enumerate()
        .map(|(position, (tenant, _))| Turn {
            next: Step::Deliver,
            position: Some(position),
            is_unchecked: true,
            ..Turn::new(tenant.clone())
        });
    turns.collect()
}
