//! Makes the rounds of a plan with `every`, one after the other, until it is stopped.
//!
//! Each round reads the plan again, and has a session of its own. Between two rounds, other runs can take the lock of the plan.

use std::{
    thread,
    time::{Duration, Instant},
};

use common::{Error, ErrorCode, Session, input::TimeLimit, plans_file};
use snapshot::home::Home;
use system::Status;

use super::{
    OnEvent, Options, Run,
    deliver::{Continuity, upkeep::Upkeep},
    repeats::WithoutRepeats,
};
use crate::plan::{
    self, LastRun, Plan, frequent,
    state::{self, PlanLock},
};

/// Interval for looking for a signal, a changed plan, and another run that waits.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// State that one round of a continuous run leaves to the next.
#[derive(Default)]
pub(super) struct Carried {
    pub(super) continuity: Continuity,
    pub(super) upkeep: Upkeep,
    /// True if the last run in the log of the server has succeeded. `None` before the first entry.
    pub(super) logged_success: Option<bool>,
}

/// Succeeds after a signal, and when the plan is removed or loses `every`. A failed round is only a warning.
pub(super) fn run(
    session: &Session,
    options: &Options,
    on_event: OnEvent<'_>,
) -> Result<(), Error> {
    let home = session.open_home()?;
    let name = &options.name;
    let every = check(options, &plan::find(home.path(), name)?)?;
    let _only_one = state::lock_continuous(session, home.path(), name)?;
    session.note(format!(
        "making a round of {name} every {}",
        TimeLimit(every)
    ));
    let mut rounds = Rounds {
        session,
        home: &home,
        options,
        every,
        observer: WithoutRepeats::new(&session.reporter),
        failure: None,
        carried: Carried::default(),
        lock: None,
    };
    let ended = rounds
        .repeat(on_event)
        .and_then(|()| rounds.carried.continuity.finish(session, on_event));
    drop(rounds);
    // The last round can have renewed the promise after the plan was changed.
    if matches!(read_plan(&home, options), Ok(None)) {
        frequent::end_short_promise(home.path(), name, session.id.into_bytes())?;
        session.note(format!(
            "the plan {name} was removed, or no longer has `every`"
        ));
    }
    ended
}

/// Returns the interval of the plan.
fn check(options: &Options, plan: &Plan) -> Result<Duration, Error> {
    let name = &plan.name;
    let one_time = &options.one_time;
    let for_one_run = [
        ("dry-run", options.dry_run),
        ("only", !options.only.is_empty()),
        ("purge-deleted", one_time.purge_deleted.is_some()),
        ("accept-smaller", one_time.accept_smaller),
        ("accept-gap", one_time.accept_gap),
        ("new-keys", one_time.new_keys),
        ("reread", one_time.reread),
    ];
    if let Some((option, _)) = for_one_run.into_iter().find(|(_, is_set)| *is_set) {
        return Err(
            Error::usage(format!("'--continuous' cannot be used with '--{option}'"))
                .with_hint("pass it to a single run, which takes its turn between two rounds"),
        );
    }
    plan.every.ok_or_else(|| {
        Error::usage(format!(
            "cannot run the plan {name} continuously: it has no `every`"
        ))
        .with_hint(format!(
            "`souverain plan set {name} every=1min` adds it to a plan for all tenants"
        ))
    })
}

/// Returns `None` if the plan is gone, or has no `every`.
fn read_plan(home: &Home, options: &Options) -> Result<Option<Plan>, Error> {
    let mut plan = match plan::find(home.path(), &options.name) {
        Ok(plan) if plan.every.is_some() => plan,
        Err(error) if error.code() != ErrorCode::NoSuchPlan => return Err(error),
        _ => return Ok(None),
    };
    options.choose_tenants(&mut plan)?;
    Ok(Some(plan))
}

struct Rounds<'a> {
    session: &'a Session,
    home: &'a Home,
    options: &'a Options,
    every: Duration,
    observer: WithoutRepeats,
    /// Error of the last round.
    failure: Option<String>,
    /// Comes before the lock, so that the slow lane ends first.
    carried: Carried,
    lock: Option<PlanLock>,
}

impl Rounds<'_> {
    fn repeat(&mut self, on_event: OnEvent<'_>) -> Result<(), Error> {
        while self.is_wanted() {
            let began = Instant::now();
            let plans = self.plans_stamp();
            let mut refusal = None;
            let outcome = match self.lock_and_read() {
                Ok(Some(plan)) => self.round(&plan, &mut |event| {
                    on_event(event).inspect_err(|error| refusal = Some(error.clone()))
                }),
                Ok(None) => break,
                Err(error) => Err(error),
            };
            if !self.is_wanted() {
                break;
            }
            // The caller takes no more events, for example because its output is closed.
            if let Some(error) = refusal {
                return Err(error);
            }
            self.report(outcome)?;
            self.wait(began + self.every, plans);
        }
        Ok(())
    }

    fn is_wanted(&self) -> bool {
        self.session.stop_if_interrupted().is_ok()
    }

    fn lock_and_read(&mut self) -> Result<Option<Plan>, Error> {
        if self.lock.is_none() {
            let lock = PlanLock::take(self.session, self.home.path(), &self.options.name)?;
            // The short promise shows a run that has died. With the mark of a running plan, alerts would wait for its end.
            lock.keep_last_result()?;
            self.lock = Some(lock);
        }
        store::backing::refresh()?;
        let plan = read_plan(self.home, self.options);
        if let (Err(error), Some(lock)) = (&plan, &self.lock) {
            // The edit can be meant to withhold data, so the earlier plan must not go on.
            self.carried.continuity.stop_slow_lane();
            lock.record(LastRun::failed(error.to_string()))?;
        }
        plan
    }

    fn round(&mut self, plan: &Plan, on_event: OnEvent<'_>) -> Result<(), Error> {
        self.every = plan.every.unwrap_or(self.every);
        self.observer.expire();
        let session = self.session.for_round(self.observer.clone())?;
        let home = session.open_home()?;
        let lock = self
            .lock
            .as_ref()
            .expect("it was taken before the plan was read");
        let mut run = Run::new(&session, &home, plan, lock, on_event);
        run.carried = Some(&mut self.carried);
        run.run_stages();
        let outcome = run.finish();
        let started = self
            .carried
            .upkeep
            .start_if_due(&session, plan, self.observer.clone());
        outcome.and(started)
    }

    /// Reports the start and the end of a series of equal failures.
    fn report(&mut self, outcome: Result<(), Error>) -> Result<(), Error> {
        let failure = outcome.err().map(|error| match error.hint() {
            Some(hint) => format!("{error}; {hint}"),
            None => error.to_string(),
        });
        if failure == self.failure {
            return Ok(());
        }
        self.failure = failure;
        let Some(cause) = &self.failure else {
            self.session.note("the rounds succeed again");
            return Ok(());
        };
        self.session.caution(
            "round-failed",
            format!("a round has failed, and the next one tries again: {cause}"),
        )
    }

    /// Waits for the next round. A changed plan begins it as soon as the file is no longer being written.
    fn wait(&mut self, due: Instant, plans: Option<FileStamp>) {
        let mut last = plans;
        while self.is_wanted() {
            self.give_way();
            let present = self.plans_stamp();
            if present == last && (present != plans || Instant::now() >= due) {
                return;
            }
            last = present;
            let left = due.checked_duration_since(Instant::now());
            thread::sleep(left.map_or(POLL_INTERVAL, |left| left.min(POLL_INTERVAL)));
        }
    }

    /// Releases the lock, unless the slow lane needs it and nobody waits.
    fn give_way(&mut self) {
        if self.lock.is_some() && self.carried.continuity.is_busy() {
            if !state::is_awaited(self.home.path(), &self.options.name) {
                return;
            }
            self.carried.continuity.stop_slow_lane();
        }
        self.lock = None;
    }

    fn plans_stamp(&self) -> Option<FileStamp> {
        let file = Status::of(plans_file::path(self.home.path())).ok()?;
        Some((
            file.inode,
            file.changed.seconds,
            i64::from(file.changed.nanos),
        ))
    }
}

/// Inode of a file, and the seconds and nanoseconds of its last change.
type FileStamp = (u64, i64, i64);
