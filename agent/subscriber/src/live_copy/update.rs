//! Brings each live copy to the newest good delivery of each plan, and records the outcome for `status`.

use std::io;

use common::{Error, ErrorCode, Session, restore::begin_log_entry, text::Printable};
use connectors::live::Stamp;
use delivery::{
    live_copy::{LiveCopies, Lock, Position, erasures_count, health},
    periods::time,
    rules::Delivery,
    subscription::{Problem, Subscription},
};
use snapshot::{clock::now_ms, disk::parents::CreatedParents, home::Home};

use super::{
    OnReport, Outcome, Report, after, database, folder, keep_first, lock,
    target::{Deliveries, Target},
};

/// Updates the live copies of a subscription, and runs its command. Goes on after a failure, and fails if any needs attention.
pub fn update(
    session: &Session,
    home: &Home,
    subscription: &mut Subscription,
    on_report: OnReport<'_>,
) -> Result<(), Error> {
    let _turn = lock(session, home, subscription, Lock::Turn)?;
    let state = lock(session, home, subscription, Lock::State)?;
    // Under the lock, so that no process puts an older delivery over a newer one.
    if !subscription.reload(home.path())? {
        return Ok(());
    }
    let deliveries = &Deliveries::read(session, home, subscription)?;
    let mut live = LiveCopies::read(home.path(), subscription)?;
    let mut first = Ok(());
    for (index, copy) in live.copies.clone().iter().enumerate() {
        let mut plans = copy.plans(subscription);
        // In a new copy, an ended plan must not take the tables of its successor.
        plans.sort_by_key(|plan| !deliveries.is_promised(plan));
        for plan in plans {
            let mut writer = Writer {
                target: Target {
                    deliveries,
                    copy,
                    plan,
                },
                live: &mut live,
                index,
            };
            let mut reports = Vec::new();
            let done = writer.follow(&mut reports);
            session.stop_if_interrupted()?;
            reports.iter().try_for_each(&mut *on_report)?;
            keep_first(session, &mut first, done)?;
        }
    }
    drop(state);
    for plan in subscription.arrivals.plans() {
        let done = after::run(deliveries, &live, plan);
        session.stop_if_interrupted()?;
        keep_first(session, &mut first, done)?;
    }
    first?;
    match health(home.path(), subscription)?
        .into_iter()
        .find_map(|one| one.problem)
    {
        Some(Problem { what, hint }) => {
            Err(Error::failed(Printable(&what)).with_hint(Printable(&hint)))
        }
        None => Ok(()),
    }
}

/// Writes to a target, and keeps its position in the home. The caller holds [`Lock::State`].
pub(super) struct Writer<'a> {
    pub(super) target: Target<'a>,
    pub(super) live: &'a mut LiveCopies,
    /// Index of the copy in `live`.
    pub(super) index: usize,
}

impl<'a> Writer<'a> {
    pub(super) fn position(&mut self) -> &mut Position {
        self.live.copies[self.index]
            .positions
            .entry(self.target.plan.to_owned())
            .or_default()
    }

    pub(super) fn record(&mut self, change: impl FnOnce(&mut Position)) -> Result<(), Error> {
        let before = self.position().clone();
        change(self.position());
        if *self.position() != before {
            let Deliveries {
                home, subscription, ..
            } = self.target.deliveries;
            self.live.save(home.path(), subscription)?;
        }
        Ok(())
    }

    /// Asks the target, which may have been restored, emptied, or written by another node.
    pub(super) fn stamp(&self) -> Result<Option<Stamp>, Error> {
        if self.target.is_folder() {
            folder::stamp(self.target)
        } else {
            database::stamp(self.target)
        }
    }

    /// Returns the delivery that a stamp names, or without one the last that was written.
    pub(super) fn held(&mut self, stamp: Option<&Stamp>) -> Option<&'a Delivery> {
        let deliveries = self.target.deliveries;
        match stamp {
            Some(stamp) => deliveries.find(&stamp.delivery),
            None => deliveries.find(&self.position().held.as_ref()?.root),
        }
    }

    /// Writes a delivery, with an entry in the log. `outcome` chooses between an update and a repair.
    pub(super) fn write(
        &mut self,
        new: &Delivery,
        previous: Option<&Delivery>,
        outcome: Outcome,
    ) -> Result<Report, Error> {
        let target = self.target;
        let session = target.deliveries.session;
        self.record(|position| position.unfinished_ms = position.unfinished_ms.or(Some(now_ms())))?;
        let has_failed_before = self.position().failure.is_some();
        let report = session.logged(|| {
            begin_log_entry(session, &new.root, &target.copy.target)?;
            let written = write(target, new, previous, outcome);
            if written.is_ok() {
                session
                    .log_entry
                    .record_or_warn("the live copy is updated")?;
            } else if has_failed_before {
                // The attempts of an agent would fill the log.
                session.log_entry.set_aside();
            }
            written
        })?;
        self.record(|position| {
            position.held = Some(target.deliveries.version(new));
            position.unfinished_ms = None;
        })?;
        Ok(report)
    }

    fn follow(&mut self, reports: &mut Vec<Report>) -> Result<(), Error> {
        let target = self.target;
        let position = target.copy.positions.get(target.plan);
        let position = position.cloned().unwrap_or_default();
        let Some(wanted) = target.deliveries.wanted(target.plan, &position) else {
            return Ok(());
        };
        let done = self
            .catch_up(wanted, reports)
            .map_err(|error| explain(target, error));
        target.deliveries.session.stop_if_interrupted()?;
        if done
            .as_ref()
            .is_err_and(|error| error.code() == ErrorCode::TargetExists)
            && self.is_replaced()
        {
            let Deliveries {
                session,
                subscription,
                ..
            } = target.deliveries;
            session.note(Printable(&format!(
                "{} does without the ended plan {}, whose tables are taken",
                target.copy.target, target.plan
            )));
            let left_out = subscription.arrivals.newest(target.plan).map(|one| one.seq);
            return self.record(|position| {
                *position = Position {
                    left_out,
                    ..Position::default()
                }
            });
        }
        let failure = done.as_ref().err().map(after::problem);
        done.and(self.record(|position| position.failure = failure))
    }

    /// Returns true if the plan has ended without any row in the database, which follows a plan that goes on.
    fn is_replaced(&mut self) -> bool {
        let Target {
            deliveries, plan, ..
        } = self.target;
        let mut positions = self.live.copies[self.index].positions.iter();
        positions.any(|(other, position)| position.held.is_some() && deliveries.is_promised(other))
            && !deliveries.is_promised(plan)
            && !self.target.is_folder()
            && self.position().held.is_none()
            && matches!(self.stamp(), Ok(None))
    }

    fn catch_up(&mut self, wanted: &Delivery, reports: &mut Vec<Report>) -> Result<(), Error> {
        let deliveries = self.target.deliveries;
        let version = deliveries.version(wanted);
        let stamp = self.stamp()?;
        let held = self.held(stamp.as_ref());
        let has_erasures = stamp
            .as_ref()
            .is_some_and(|stamp| stamp.erasures == version.erasures);
        if let Some(stamp) = &stamp {
            refuse_older(deliveries, stamp, wanted)?;
            let position = self.position();
            if stamp.delivery == version.root
                && has_erasures
                && position.unfinished_ms.is_none()
                && position.held.as_ref() == Some(&version)
            {
                return Ok(());
            }
        }
        let previous = held.filter(|held| held.root != wanted.root);
        let written = self
            .write(wanted, previous, Outcome::Updated)
            .map(|report| reports.push(report));
        let had_erasures = self
            .position()
            .held
            .as_ref()
            .is_some_and(|held| held.erasures == version.erasures);
        let lacks_erasures = if stamp.is_some() {
            !has_erasures
        } else {
            !had_erasures
        };
        if written.is_ok() || !lacks_erasures || held.is_none() {
            return written;
        }
        deliveries.session.stop_if_interrupted()?;
        // A delivery that the target refuses must not keep erased persons in it.
        if let Some(previous) = previous
            && let Ok(report) = self.write(previous, None, Outcome::Updated)
        {
            reports.push(report);
            return written;
        }
        written.map_err(|error| error.within("it lacks the newest erasures"))
    }
}

fn write(
    target: Target<'_>,
    new: &Delivery,
    previous: Option<&Delivery>,
    outcome: Outcome,
) -> Result<Report, Error> {
    target.refuse_path_of_other_system()?;
    let deliveries = target.deliveries;
    let opened = deliveries.open(new)?;
    let stamp = deliveries.stamp(new, &opened);
    let mut report = target.report(new, outcome);
    let _step = deliveries.session.step("updating a live copy");
    if target.is_folder() {
        folder::write(target, &opened, &stamp, &mut report)?;
    } else {
        // It only saves time, and none of its rows is written.
        let previous = previous.and_then(|previous| deliveries.open_unerased(previous).ok());
        database::write(target, &opened, previous.as_ref(), &stamp, &mut report)?;
    }
    Ok(report)
}

/// Fails if the target is ahead of this home, which could bring erased persons back.
pub(super) fn refuse_older(
    deliveries: &Deliveries<'_>,
    stamp: &Stamp,
    wanted: &Delivery,
) -> Result<(), Error> {
    let is_ahead = match deliveries.find(&stamp.delivery) {
        Some(held) if held.root == wanted.root => {
            erasures_count(&stamp.erasures) > erasures_count(&deliveries.erasures)
        }
        Some(held) => held.plan == wanted.plan && held.seq > wanted.seq,
        None => stamp.as_of >= time(wanted.time_ms - wanted.time_ms % 1000),
    };
    if !is_ahead {
        return Ok(());
    }
    Err(Error::failed("it has a later delivery or more erasures than this home").with_hint(
        "this home was restored, or another node writes there; `souverain sync` gets them, and needs `--accept-smaller` if the delivery may lack data",
    ))
}

fn explain(target: Target<'_>, error: Error) -> Error {
    let name = &target.copy.target;
    let error = error.within(format!("cannot update the live copy {}", Printable(name)));
    let access = connectors::source_path(name).and_then(|mut path| {
        if !target.is_folder() {
            path.pop();
        }
        CreatedParents::check(&path).err()
    });
    if access.is_some_and(|cause| cause.kind() == io::ErrorKind::ReadOnlyFilesystem) {
        error.with_hint("the folder is read-only here; a service of systemd needs it in `ReadWritePaths=`, see docs/live-copy.md")
    } else if error.hint().is_none() {
        error.with_hint("`souverain sync` tries again; the deliveries are in the home")
    } else {
        error
    }
}
