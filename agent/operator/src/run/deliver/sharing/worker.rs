//! Serves batches of a round that another server leads.

use std::{
    cell::RefCell,
    collections::BTreeMap,
    mem,
    sync::Arc,
    time::{Duration, Instant},
};

use common::{
    Error, Session,
    export::Divided,
    workers::{self, Arrivals, Lane, Worker},
};
use delivery::roster::{Roster, Tenant};
use owners::tenant::FrameReader;
use store::backing;

use super::{
    messages::{Assignment, Briefing, RESULTS, Results, TurnResult, digest_of_plan},
    offer::Offer,
    parcel::{COMMON, ParcelReader},
};
use crate::{
    plan,
    run::deliver::{
        Outcome,
        batch::Batch,
        late_pass::LatePass,
        observation::Observation,
        tenant::SecondPass,
        turn::{Step, Turn},
    },
};

/// Interval for sending results, and for checking that the round goes on.
const POLL_INTERVAL: Duration = Duration::from_millis(400);
/// Value of [`POLL_INTERVAL`] while the queue is empty, as at the end of the round.
const IDLE_INTERVAL: Duration = Duration::from_millis(90);
/// Number of failed tenants in a row after which this machine seems to lack something.
const FAILURES_MAX: usize = 8;

/// Helps with an offer until it ends. The caller then calls [`leave`](super::leave), also after a kill.
pub fn work(session: &Session, offer: &str) -> Result<(), Error> {
    backing::refresh()?;
    let Some(offer) = Offer::find(&session.home()?, offer)? else {
        return Ok(());
    };
    let lock = offer.lock_as_worker()?;
    let mut worked = Ok(());
    if lock.is_some()
        && let Some(label) = offer.queue().parcel()?
    {
        worked = join(
            session,
            &offer,
            &mut ParcelReader::new(&offer, COMMON, label)?,
        );
    }
    drop(lock);
    let was_open = is_open(&offer)?;
    offer.end_if_abandoned()?;
    offer.remove_locks()?;
    if was_open { worked } else { Ok(()) }
}

fn is_open(offer: &Offer) -> Result<bool, Error> {
    Ok(offer.queue().parcel()?.is_some() && offer.is_led_elsewhere()?)
}

fn join(session: &Session, offer: &Offer, frames: &mut dyn FrameReader) -> Result<(), Error> {
    let briefing: Briefing = frames.read_value()?;
    let session = &session.on_behalf_of(briefing.authorship);
    let home = session.open_home()?;
    let mut plan = plan::find(home.path(), &offer.plan)?;
    plan.export.one_time = briefing.one_time;
    plan.export.tenant.only = briefing.only;
    if digest_of_plan(&plan) != briefing.plan {
        return Err(Error::failed("the plan has changed since the round began"));
    }
    let batch = match briefing.batch {
        Some((scope, outline)) => Some(Batch::new(
            Arc::new(Observation::of_outline(outline, frames.read_value()?)),
            scope,
        )),
        None => None,
    };
    let roster = Roster::open(home.path())?;
    plan.export
        .with_received(session, &home, frames, |divided| {
            let mut pass = SecondPass::new(&plan, home.path(), Some(divided), &[]);
            pass.late = LatePass::new(&plan, &roster, briefing.attempts.as_ref());
            pass.batch = batch.as_ref();
            pass.common_warnings = briefing.common_warnings;
            pass.retention.premises = briefing.retention;
            offer.queue().join()?;
            let shift = RefCell::new(Shift {
                session,
                offer,
                divided,
                tenants: roster
                    .tenants()?
                    .into_iter()
                    .map(|one| (one.name.clone(), one))
                    .collect(),
                last_number: COMMON,
                results: Vec::new(),
                polled: Instant::now(),
                is_idle: false,
                failures: 0,
                obstacle: None,
            });
            let served = workers::run_fed(
                pass.busy_max(),
                session,
                Vec::new(),
                &mut |room| shift.borrow_mut().feed(room),
                |worker: &Worker<'_>, turn: &mut Turn| pass.serve(worker, turn),
                |turn| turn.report.outcome == Outcome::Delivered,
                |turn| shift.borrow_mut().add(turn),
            );
            shift.into_inner().send_results()?;
            served
        })
}

/// Work of this process for one offer.
struct Shift<'a, 'b> {
    session: &'a Session,
    offer: &'a Offer,
    divided: &'a Divided<'b>,
    /// Tenants that no batch has named yet.
    tenants: BTreeMap<String, Tenant>,
    last_number: i64,
    results: Vec<TurnResult>,
    polled: Instant,
    /// True if the last claim has found no batch.
    is_idle: bool,
    failures: usize,
    /// Reason to stop.
    obstacle: Option<Error>,
}

impl Shift<'_, '_> {
    fn feed(&mut self, room: usize) -> Result<Option<Arrivals<Turn>>, Error> {
        if let Some(error) = self.obstacle.take() {
            return Err(error);
        }
        let interval = if self.is_idle {
            IDLE_INTERVAL
        } else {
            POLL_INTERVAL
        };
        if self.polled.elapsed() >= interval {
            self.send_results()?;
            if !is_open(self.offer)? {
                return Err(Error::failed("the round has ended"));
            }
            self.polled = Instant::now();
            self.is_idle = false;
        }
        if room > 0 && !self.is_idle {
            if let Some((number, label)) = self.offer.queue().claim(self.last_number)? {
                backing::refresh()?;
                let turns = self.unpack(&mut ParcelReader::new(self.offer, number, label)?)?;
                self.last_number = number;
                return Ok(Some(turns));
            }
            self.is_idle = true;
        }
        Ok(Some(Vec::new()))
    }

    fn unpack(&mut self, frames: &mut dyn FrameReader) -> Result<Arrivals<Turn>, Error> {
        let mut turns = Vec::new();
        for assignment in frames.read_value::<Vec<Assignment>>()? {
            let Assignment {
                name,
                position,
                is_unchecked,
                task,
            } = assignment;
            let tenant = self.tenants.remove(&name).ok_or_else(|| {
                Error::failed(format!("the tenant {name} was removed during the run"))
            })?;
            self.divided.receive_share(
                position,
                tenant.id.as_deref().unwrap_or_default(),
                frames,
            )?;
            if self.last_number == COMMON && turns.is_empty() {
                self.divided.try_share(self.session, position)?;
            }
            turns.push((
                Some(Lane::Local),
                Turn {
                    next: Step::Deliver,
                    position: Some(position),
                    is_unchecked,
                    task,
                    ..Turn::new(tenant)
                },
            ));
        }
        Ok(turns)
    }

    fn add(&mut self, turn: Turn) -> Result<(), Error> {
        self.failures = if turn.failure.is_some() {
            self.failures + 1
        } else {
            0
        };
        if let Some(failure) = turn
            .failure
            .as_ref()
            .filter(|_| self.failures == FAILURES_MAX)
        {
            self.obstacle = Some(failure.error.clone());
        }
        // After a kill, the leader would find only the codes of these warnings.
        let is_urgent = turn.unaccepted().is_some();
        self.results.push(TurnResult::of(turn));
        if is_urgent {
            self.send_results()?;
        }
        Ok(())
    }

    fn send_results(&mut self) -> Result<(), Error> {
        if self.results.is_empty() {
            return Ok(());
        }
        let results = Results {
            turns: mem::take(&mut self.results),
            findings: self.divided.take_findings(),
        };
        let json = serde_json::to_vec(&results).expect("plain structures serialize");
        Ok(self
            .offer
            .queue()
            .add_result(self.offer.seal(RESULTS, json)?)?)
    }
}
