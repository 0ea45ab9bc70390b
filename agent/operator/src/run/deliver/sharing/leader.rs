//! Divides the turns of a round between this process and the workers, as each becomes free.
//!
//! One batch waits for each worker that has joined. So the rows of the tenants that the leader serves are hardly ever uploaded.

use std::{
    collections::{BTreeMap, VecDeque},
    time::{Duration, Instant},
};

use common::{
    Error, Session,
    export::Divided,
    workers::{Arrivals, Lane},
};
use owners::tenant::FrameWriter;
use store::backing::{self, ObjectId};

use super::{
    messages::{Assignment, Briefing, RESULTS, Results, digest_of_plan},
    offer::{Offer, OwnOffer},
    parcel::{COMMON, Parcel, ParcelWriter},
    queue,
};
use crate::run::deliver::{
    is_run, report,
    tenant::SecondPass,
    turn::{Step, Turn},
};

/// Number of deliveries from which help is worth the start of the workers.
const TENANTS_MIN: usize = 32;
const BATCH_TENANTS_MAX: usize = 32;
/// Size in bytes of rows from which a batch gets no further tenant.
const BATCH_LEN: u64 = 32 << 20;
/// Number of batches that the remaining tenants would give each server. They shrink, so all servers end together.
const BATCHES_EACH: usize = 4;
const POLL_INTERVAL: Duration = Duration::from_millis(150);

pub(in crate::run::deliver) struct Leader<'p, 'a, 'b> {
    session: &'p Session,
    pass: &'p SecondPass<'a, 'b>,
    divided: &'a Divided<'b>,
    own: OwnOffer,
    pending: VecDeque<Turn>,
    offered: BTreeMap<i64, Offered>,
    last_number: i64,
    /// A batch that had no worker at the last poll.
    unclaimed: Option<i64>,
    can_upload: bool,
    polled: Instant,
    served_elsewhere: usize,
}

struct Offered {
    /// Turns without a result, by the names of their tenants.
    turns: BTreeMap<String, Turn>,
    objects: Vec<ObjectId>,
}

impl<'p, 'a, 'b> Leader<'p, 'a, 'b> {
    /// Takes the turns that other servers can serve. Returns `None` if this process serves all.
    pub(in crate::run::deliver) fn begin(
        session: &'p Session,
        pass: &'p SecondPass<'a, 'b>,
        turns: &mut Vec<Turn>,
    ) -> Option<Self> {
        let divided = pass
            .divided
            .filter(|_| pass.late.is_some() && is_run(pass.plan) && turns.len() >= TENANTS_MIN)?;
        let portable = divided.portable(pass.plan.before.is_some());
        let is_portable = |turn: &Turn| {
            turn.next == Step::Deliver && turn.position.is_some_and(|at| portable.contains(&at))
        };
        if turns.iter().filter(|turn| is_portable(turn)).count() < TENANTS_MIN {
            return None;
        }
        let own = open(session, pass, divided).unwrap_or_else(|error| {
            session.note(error.within("cannot share the round with other servers"));
            None
        })?;
        Some(Self {
            session,
            pass,
            divided,
            own,
            pending: turns.extract_if(.., |turn| is_portable(turn)).collect(),
            offered: BTreeMap::new(),
            last_number: COMMON,
            unclaimed: None,
            can_upload: true,
            polled: Instant::now(),
            served_elsewhere: 0,
        })
    }

    /// Returns the turns that have come back, and `room` new ones for this process. Returns `None` after the last.
    pub(in crate::run::deliver) fn feed(
        &mut self,
        room: usize,
    ) -> Result<Option<Arrivals<Turn>>, Error> {
        if self.pending.is_empty() && self.offered.is_empty() {
            self.own.offer.queue().close()?;
            // The leader goes on in the homes that the workers have changed.
            backing::refresh()?;
            if self.served_elsewhere > 0 && self.pass.batch.is_none_or(|batch| batch.is_whole()) {
                self.session.note(format!(
                    "other servers have served {}",
                    report::tenants(self.served_elsewhere)
                ));
            }
            return Ok(None);
        }
        let own = self.pending.drain(..room.min(self.pending.len()));
        let mut arrivals = Vec::from_iter(own.map(|turn| (Some(Lane::Local), turn)));
        if self.polled.elapsed() >= POLL_INTERVAL {
            if let Some(number) = self.unclaimed.filter(|_| arrivals.len() < room) {
                self.own.offer.queue().take_back(number)?;
            }
            self.poll(&mut arrivals)?;
            self.polled = Instant::now();
        }
        Ok(Some(arrivals))
    }

    fn poll(&mut self, arrivals: &mut Arrivals<Turn>) -> Result<(), Error> {
        let progress = self.own.offer.queue().progress()?;
        let before = arrivals.len();
        let results = Vec::from_iter(progress.results.keys().copied());
        for sealed in progress.results.into_values() {
            self.take_results(sealed, arrivals)?;
        }
        let mut ended = Vec::from_iter(self.offered.keys().copied());
        ended.retain(|number| {
            self.offered[number].turns.is_empty() || !progress.batches.contains_key(number)
        });
        for batch in ended
            .iter()
            .filter_map(|number| self.offered.remove(number))
        {
            for mut turn in batch.turns.into_values() {
                turn.retake();
                arrivals.push((Some(Lane::Local), turn));
            }
            batch
                .objects
                .into_iter()
                .try_for_each(|object| self.own.offer.discard(object))?;
        }
        if !results.is_empty() {
            self.own.offer.queue().acknowledge(&results, &ended)?;
        }
        if arrivals.len() > before {
            backing::refresh()?;
        }
        let unclaimed = Vec::from_iter(
            progress
                .batches
                .iter()
                .filter(|(_, is_claimed)| !**is_claimed)
                .map(|(number, _)| *number),
        );
        self.unclaimed = unclaimed.last().copied();
        for &number in unclaimed.iter().skip(progress.workers) {
            self.own.offer.queue().take_back(number)?;
        }
        for _ in unclaimed.len()..progress.workers {
            self.offer_batch(progress.workers + 1)?;
        }
        Ok(())
    }

    fn take_results(
        &mut self,
        sealed: Vec<u8>,
        arrivals: &mut Arrivals<Turn>,
    ) -> Result<(), Error> {
        let json = self.own.offer.open(RESULTS, sealed)?;
        let results: Results = serde_json::from_slice(&json)
            .map_err(|_| Error::failed("the result of a worker has an unknown form"))?;
        self.divided.add_findings(results.findings);
        for result in results.turns {
            // A result can be stored twice.
            let Some(mut turn) = self
                .offered
                .values_mut()
                .find_map(|batch| batch.turns.remove(&result.name))
            else {
                continue;
            };
            result.apply(&mut turn);
            self.pass.retention.count(&turn);
            let lane = match turn.next {
                Step::Deliver => Some(Lane::Local),
                Step::Copy(_) => Some(Lane::Remote),
                _ => None,
            };
            self.served_elsewhere += usize::from(lane.is_none());
            arrivals.push((lane, turn));
        }
        Ok(())
    }

    fn offer_batch(&mut self, servers: usize) -> Result<(), Error> {
        let count = self
            .pending
            .len()
            .div_ceil(BATCHES_EACH * servers)
            .clamp(2, BATCH_TENANTS_MAX);
        let mut turns = Vec::new();
        let mut len = 0;
        while self.can_upload
            && turns.len() < count
            && len < BATCH_LEN
            && let Some(turn) = self.pending.pop_front()
        {
            if self.pass.batch.is_none_or(|batch| batch.reserve(&turn)) {
                len += turn.position.map_or(0, |at| self.divided.share_len(at));
                turns.push(turn);
            }
        }
        if turns.is_empty() {
            return Ok(());
        }
        self.last_number += 1;
        match self.upload(&turns) {
            Ok(Parcel { label, objects }) => {
                let turns = turns
                    .into_iter()
                    .map(|turn| (turn.tenant.name.clone(), turn))
                    .collect();
                self.offered
                    .insert(self.last_number, Offered { turns, objects });
                self.own.offer.queue().add_batch(self.last_number, label)?;
            }
            Err(error) => {
                self.session
                    .note(error.within("cannot share the rest of the round with other servers"));
                self.can_upload = false;
                for turn in turns {
                    self.pending.push_front(turn);
                }
            }
        }
        Ok(())
    }

    fn upload(&self, turns: &[Turn]) -> Result<Parcel, Error> {
        let assignments = Vec::from_iter(turns.iter().map(Assignment::of));
        write_parcel(&self.own.offer, self.last_number, |frames| {
            frames.write_value(&assignments)?;
            assignments
                .iter()
                .try_for_each(|one| self.divided.send_share(one.position, frames))
        })
    }
}

/// Returns `None` if no other server runs.
fn open(
    session: &Session,
    pass: &SecondPass<'_, '_>,
    divided: &Divided<'_>,
) -> Result<Option<OwnOffer>, Error> {
    if !queue::has_other_servers()? {
        return Ok(None);
    }
    queue::prepare()?;
    let plan = pass.plan;
    let own = OwnOffer::create(&session.home()?, &plan.name)?;
    let parcel = write_parcel(&own.offer, COMMON, |frames| {
        frames.write_value(&Briefing {
            authorship: session.authorship(),
            plan: digest_of_plan(plan),
            one_time: plan.export.one_time,
            only: plan.export.tenant.only.clone(),
            attempts: pass.late.as_ref().and_then(|late| late.attempts.clone()),
            common_warnings: pass.common_warnings.clone(),
            retention: pass.retention.premises,
            batch: pass.batch.map(|batch| (batch.scope, batch.seen.outline())),
        })?;
        if let Some(batch) = pass.batch {
            frames.write_value(&batch.seen.surroundings)?;
        }
        divided.send(frames)
    })?;
    own.offer.queue().open(parcel.label)?;
    Ok(Some(own))
}

fn write_parcel(
    offer: &Offer,
    number: i64,
    write: impl FnOnce(&mut dyn FrameWriter) -> Result<(), Error>,
) -> Result<Parcel, Error> {
    let mut writer = ParcelWriter::new(offer, number);
    write(&mut writer)?;
    Ok(writer.finish()?)
}
