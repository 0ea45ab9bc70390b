//! Second pass of a round: the steps in the home of one tenant, on the threads of workers.

use std::{
    cell::Cell,
    path::{Path, PathBuf},
    sync::Once,
};

use cid::Cid;
use common::{
    Error, Session, Silent,
    copy::shared,
    export::{Content, Divided, TenantExport, Tracking},
    input::{KeyOptions, SnapshotInput},
    prune,
    session::Frequent,
    verify,
    workers::{Lane, Worker},
};
use delivery::roster::Cause;
use holders::copies::Settings;
use snapshot::{catalog::circumstances, home::Home, name::Name};
use store::{Store, backing};

use super::{
    Outcome,
    batch::Batch,
    copies::{Copies, Silences},
    failure::Failure,
    flaws::Flaws,
    glance::{self, Glance},
    late_pass::LatePass,
    retention::Retention,
    spare_stamps,
    turn::{Step, Turn},
};
use crate::{plan::Plan, run::stages::assess};

/// Maximum number of exports at once in a batch beside the rounds.
const BESIDE_BUSY_MAX: usize = 2;

pub(super) struct SecondPass<'a, 'b> {
    pub(super) plan: &'a Plan,
    /// Home of the server.
    server: &'a Path,
    /// `None` if no tenant needs a delivery.
    pub(super) divided: Option<&'a Divided<'b>>,
    /// `None` on a disk.
    pub(super) late: Option<LatePass<'a>>,
    /// `None` unless the plan has `every`.
    pub(super) batch: Option<&'a Batch>,
    /// Codes of the unaccepted warnings about the whole database.
    pub(super) common_warnings: Vec<String>,
    pub(super) retention: Retention<'a>,
    silences: Silences,
    /// Homes whose leftovers can go if a disk is full.
    homes: Vec<PathBuf>,
    cleanup: Once,
}

impl<'a, 'b> SecondPass<'a, 'b> {
    pub(super) fn new(
        plan: &'a Plan,
        server: &'a Path,
        divided: Option<&'a Divided<'b>>,
        turns: &[Turn],
    ) -> Self {
        let usable = turns.iter().filter(|turn| {
            turn.tenant.obstacle().is_none() && backing::of(&turn.tenant.path).is_none()
        });
        Self {
            plan,
            server,
            divided,
            late: None,
            batch: None,
            common_warnings: Vec::new(),
            retention: Retention::new(plan),
            silences: Silences::default(),
            homes: usable.map(|turn| turn.tenant.path.clone()).collect(),
            cleanup: Once::new(),
        }
    }

    pub(super) fn has_warnings(&self) -> bool {
        !self.common_warnings.is_empty()
    }

    pub(super) fn busy_max(&self) -> usize {
        if self.batch.is_some_and(Batch::is_beside) {
            BESIDE_BUSY_MAX
        } else {
            usize::MAX
        }
    }

    /// Returns the lane of the next step of a tenant.
    pub(super) fn lane(&self, turn: &Turn) -> Lane {
        let has_holders = || {
            let home = &turn.tenant.path;
            self.plan.copy.is_some()
                || (!glance::lacks_holders(home)
                    && Settings::names(home).is_ok_and(|names| !names.is_empty()))
        };
        match turn.next {
            Step::Copy(_) | Step::Forget if has_holders() => Lane::Remote,
            _ => Lane::Local,
        }
    }

    /// Does the steps of a tenant until it needs another lane. Leaves out [`Step::Forget`] if that has to wait for the others.
    pub(super) fn serve(&self, worker: &Worker<'_>, turn: &mut Turn) -> Option<Lane> {
        if turn.next == Step::Done {
            return None;
        }
        let _visit = backing::visit(&turn.tenant.path)
            .map_err(|cause| turn.fail(Failure::new(Cause::Other, cause.into())))
            .ok()?;
        let lane = self.take_steps(worker, turn);
        // The rest of the round then does not have to fetch the home again.
        if let Some(late) = self.late.as_ref().filter(|_| lane.is_none()) {
            let home = &turn.tenant.path;
            if let Err(error) = late.roster.commit_and_catch_up(home) {
                tracing::debug!(%error, "cannot update the roster");
            }
            let is_for_all =
                self.plan.export.tenant.only.is_empty() && self.batch.is_none_or(Batch::is_whole);
            Glance::renew(home, is_for_all.then(|| late.growth(home)).flatten());
        }
        lane
    }

    fn take_steps(&self, worker: &Worker<'_>, turn: &mut Turn) -> Option<Lane> {
        if turn.next == Step::Deliver && self.batch.is_some_and(|batch| !batch.begin(turn)) {
            turn.next = Step::Elsewhere;
            return None;
        }
        if let Some(late) = &self.late {
            late.visit(worker, turn);
        }
        if turn.next == Step::Deliver {
            self.forget_first_attempt(worker, turn);
            turn.in_session(worker, self.plan, |turn, session| {
                self.deliver(session, turn);
                if matches!(turn.cause(), Some(Cause::Quota | Cause::DiskFull)) {
                    self.free_leftovers(&worker.open(&turn.tenant.path, Silent));
                }
            });
            if self.lane(turn) == Lane::Remote {
                return Some(Lane::Remote);
            }
        }
        if let Step::Copy(root) = turn.next {
            turn.in_session(worker, self.plan, |turn, session| {
                self.copy(session, turn, root);
            });
        }
        if turn.next == Step::Forget {
            self.retention.apply(worker, turn);
        }
        second_attempt(turn)
    }

    fn forget_first_attempt(&self, worker: &Worker<'_>, turn: &mut Turn) {
        let Some(failure) = turn.failure.take() else {
            return;
        };
        // The second export compares its sizes with those of the first.
        turn.warnings.retain(|warning| warning.code == "smaller");
        match failure.cause {
            // A run that was killed can have left blocks in any home.
            Cause::DiskFull => self.cleanup.call_once(|| {
                for home in &self.homes {
                    self.free_leftovers(&worker.open(home, Silent));
                }
            }),
            Cause::Damage => turn.report.cid = None,
            _ => {}
        }
    }

    fn free_leftovers(&self, session: &Session) {
        if !self.plan.export.dry_run
            && session.stop_if_interrupted().is_ok()
            && let Err(error) = prune::free_leftovers(session)
        {
            tracing::info!(%error, "cannot free the leftovers of a delivery");
        }
    }

    fn deliver(&self, session: &Session, turn: &mut Turn) -> Option<()> {
        let home = &turn.check(session, Cause::Other, session.open_home())?;
        // A recovered home needs its last delivery, to compare the new one with it.
        let refilled = session.refill(|remote| {
            let newest = remote.iter().rfind(|one| {
                one.record.tags.contains(&self.plan.name) && !self.plan.export.dry_run
            });
            *remote = Vec::from_iter(newest.cloned());
        });
        turn.check(session, Cause::Other, refilled)?;
        let (root, export) = self.export(session, home, turn)?;
        let delivered = session
            .stop_if_interrupted()
            .and_then(|()| self.prepare_takeover(session, turn, root))
            .and_then(|()| session.deliver(home, &self.plan.name, root, &export));
        turn.check(session, Cause::Other, delivered)?;
        turn.report.outcome = Outcome::Delivered;
        turn.report.cid = Some(root.to_string());
        turn.next = Step::Copy(root);
        Some(())
    }

    /// Stores what the next attempt needs if this one is killed right after the delivery.
    fn prepare_takeover(&self, session: &Session, turn: &Turn, root: Cid) -> Result<(), Error> {
        // On a disk, a frequent round exports again if a kill has left no stamp.
        if self.plan.name.is_empty() || (self.late.is_none() && self.batch.is_some()) {
            return Ok(());
        }
        let own = session
            .reporter
            .unaccepted_codes()
            .into_iter()
            .map(str::to_owned);
        let flaws = Flaws {
            root: root.to_string(),
            codes: own.chain(self.common_warnings.iter().cloned()).collect(),
            large_loss: turn.large_loss.clone(),
        };
        if let (Some(batch), Some(task), Some(content)) = (self.batch, &turn.task, &turn.content) {
            let stamp = batch.new_stamp(turn, task, content, &flaws.root, !flaws.codes.is_empty());
            spare_stamps::keep(&turn.tenant.path, &self.plan.name, stamp)?;
        }
        flaws.keep(&turn.tenant.path, &self.plan.name)
    }

    /// Exports and verifies the share of a tenant. Returns `None` after a failure, in a dry run, and if the tenant is current.
    fn export(
        &self,
        session: &Session,
        home: &Home,
        turn: &mut Turn,
    ) -> Option<(Cid, TenantExport)> {
        let share = self.divided.zip(turn.position);
        let (divided, position) = share.expect("the database is read for any delivery");
        if Store::has_seen_damage(home.path()) {
            let text = "its home has a damaged block, which new deliveries do not use; earlier ones may be damaged";
            turn.check(
                session,
                Cause::Other,
                session.caution("tenant-damage", text),
            )?;
        }
        let exported = session
            .stop_if_interrupted()
            .and_then(|()| self.export_if_changed(divided, position, session, home, turn));
        let is_stopped = exported.is_err() && divided.is_stopped(position);
        let cause = if is_stopped {
            Cause::Row
        } else {
            Cause::Export
        };
        let (store, export) = turn.check(session, cause, exported)??;
        let report = &export.report;
        turn.report.rows = report.rows;
        turn.report.bytes_written += report.bytes_written;
        turn.bytes_read += report.bytes_read;
        turn.has_files = export.has_files;
        turn.file_hash = report.file_hash;
        turn.has_missed_file = self
            .batch
            .is_some_and(|batch| batch.has_missed_file(divided, turn));
        turn.lacks_files = export.missing_files.has_any;
        turn.has_strays = export.has_strays;
        turn.large_loss.clone_from(&export.missing_files.large_loss);
        turn.has_accepted_loss = export.missing_files.are_accepted;
        self.retention.count(turn);
        let Some(root) = report.root.filter(|_| !self.plan.export.dry_run) else {
            turn.skip(Outcome::WouldDeliver);
            return None;
        };
        turn.check(session, cause, assess(session, &store, self.plan, report))?;
        if turn.lacks_files {
            let mark = || -> Result<(), Error> {
                circumstances::set_lacks_data(&store, &root, true)?;
                Ok(store.commit()?)
            };
            turn.check(session, cause, mark())?;
        }
        let failed = self.plan.verify.clone().and_then(|mut options| {
            // The server has no key to a delivery.
            options.keyless = true;
            options.keys = KeyOptions::default();
            let verified = verify::run_in_store(session, &options, &store, root);
            verified.is_err().then_some(options)
        });
        // In a shared state, this commits the snapshot and the result of its verification too.
        turn.check(session, cause, session.record_export())?;
        if let Some(mut options) = failed {
            drop(store);
            // This records the damage. Another sample could miss it.
            options.sample = None;
            options.input = Some(SnapshotInput::from(root));
            let verified = verify::run(session, &options, &mut |_| Ok(()));
            let is_damaged = verified.as_ref().is_err_and(Error::is_unverified);
            let cause = if is_damaged { Cause::Damage } else { cause };
            turn.check(session, cause, verified)?;
        }
        Some((root, export))
    }

    fn export_if_changed(
        &self,
        divided: &Divided<'_>,
        position: usize,
        session: &Session,
        home: &Home,
        turn: &mut Turn,
    ) -> Result<Option<(Store, TenantExport)>, Error> {
        let plan = &self.plan.name;
        let (Some(batch), Some(mut task)) = (self.batch, turn.task.clone()) else {
            return divided.export(plan, position, session, home, None);
        };
        task.renew_seed()?;
        let terms = batch.terms(turn, &task);
        let found = Cell::new(None);
        let equal = Cell::new(None);
        let is_needed = |content: Content| {
            let has_warnings = self.has_warnings() || session.reporter.unaccepted_warnings() > 0;
            equal.set(task.equal_delivery(&content, has_warnings));
            session.set_frequent(Frequent {
                plan: plan.clone(),
                terms,
                is_daily: task.renews,
                is_unchanged: task.is_unchanged(&content),
            });
            found.set(Some(content));
            equal.get().is_none()
        };
        let tracking = Tracking {
            seed: task.seed,
            is_new_day: task.is_new_day,
            files: &batch.seen.surroundings.files,
            is_needed: &is_needed,
        };
        let exported = divided.export(plan, position, session, home, Some(&tracking))?;
        if let Some(stamp) = equal.get() {
            turn.keep(stamp, stamp.lacks_copy);
        }
        turn.content = found.take();
        turn.task = Some(task);
        Ok(exported)
    }

    /// Offers the erasures, and copies a delivery to the holders of the plan and of the tenant. Goes on after one has failed.
    fn copy(&self, session: &Session, turn: &mut Turn, root: Cid) -> Option<()> {
        turn.report.cid = Some(root.to_string());
        let is_new = turn.report.outcome == Outcome::Delivered;
        turn.next = if is_new { Step::Forget } else { Step::Done };
        let home = &turn.check(session, Cause::Other, session.open_home())?;
        if turn.report.outcome == Outcome::DeliveredBefore {
            let recalled = Flaws::recall(turn, &self.plan.name, root, &self.common_warnings);
            turn.check(session, Cause::Other, recalled.map_err(Error::from));
        }
        let published = session.account(home).publish_erasures();
        turn.check(session, Cause::Other, published.map_err(Error::from));
        let copies = Copies {
            session,
            home,
            root,
        };
        let mut check = |sent: Result<(), Error>| {
            let is_damage = sent.as_ref().is_err_and(|error| copies.is_damage(error));
            let cause = if is_damage {
                Cause::Damage
            } else {
                Cause::Holder
            };
            turn.check(session, cause, sent)
        };
        let named: &[Name] = self.plan.copy.as_ref().map_or(&[], |copy| &copy.holders);
        if check(shared::follow(session, home, self.server)).is_some() {
            for name in named {
                check(copies.send_to_named(self.server, name, &self.silences));
            }
        }
        check(copies.send_to_own(named))
    }
}

/// Returns the lane in which a tenant begins again, if the round can end the cause of its failure.
fn second_attempt(turn: &mut Turn) -> Option<Lane> {
    if turn.is_second_attempt || turn.position.is_none() {
        return None;
    }
    let lane = match turn.cause()? {
        Cause::Damage => Lane::Local,
        _ if turn.report.cid.is_some() => return None,
        Cause::Quota => Lane::Local,
        // A concurrent export may have used up the resource.
        Cause::DiskFull | Cause::Descriptors => Lane::Alone,
        _ => return None,
    };
    turn.is_second_attempt = true;
    turn.next = Step::Deliver;
    Some(lane)
}
