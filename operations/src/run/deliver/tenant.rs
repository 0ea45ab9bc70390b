//! Work in the home of one tenant, on the thread of a worker.

use std::{
    path::PathBuf,
    sync::{Arc, Mutex},
    time::Instant,
};

use cid::Cid;
use delivery::{Account, Promise, homes::Hosted};
use snapshot::home::Home;
use uuid::Uuid;

use super::{Attempts, Outcome, TenantReport, copies};
use crate::{
    Error, Session, Silent, Warning,
    export::{Divided, TenantExport},
    plan::Plan,
    run::stages::{Stages, assess},
    session::TenantSessions,
    verify,
};

/// Settings that are the same for all tenants of a round.
pub(super) struct Shared {
    pub(super) plan: Plan,
    /// `None` without a plan, and in a dry run.
    pub(super) promise: Option<Promise>,
    /// `None` unless the run is for all tenants.
    pub(super) attempts: Option<Attempts>,
    /// Home of the server.
    pub(super) server: PathBuf,
}

/// Work that a tenant needs.
pub(super) enum Task {
    /// A delivery of the share at this position in the divided database.
    Deliver(usize),
    /// The copies of a delivery that exists.
    Copy(Cid, Outcome),
    Skip(Outcome),
    Fail(Error),
}

/// Everything that the operator learns about one tenant.
pub(super) struct Finished {
    pub(super) report: TenantReport,
    pub(super) bytes_read: u64,
    pub(super) has_files: bool,
    pub(super) warnings: Vec<Warning>,
    pub(super) error: Option<Error>,
}

impl Shared {
    /// States the promise, and finds out what the tenant needs. The caller sets the position of a delivery.
    pub(super) fn find_task(
        &self,
        sessions: &TenantSessions,
        (hosted, clash): &(Hosted, Option<Error>),
    ) -> Task {
        let found = match (&hosted.state, clash) {
            (_, Some(error)) => Err(error.clone()),
            (Err(error), _) => {
                Err(Error::failed("cannot read the state of the tenant").with_cause(error))
            }
            _ if hosted.is_suspended => Ok(Task::Skip(Outcome::Suspended)),
            (Ok(state), _) if state.left().is_some() => Ok(Task::Skip(Outcome::Left)),
            _ if !hosted.has_key => Ok(Task::Skip(Outcome::NoKey)),
            _ => self.promise(&sessions.open(&hosted.path, Silent)),
        };
        found.unwrap_or_else(Task::Fail)
    }

    /// Does a task. Without `may_forget`, keeps all old snapshots.
    pub(super) fn serve(
        &self,
        sessions: &TenantSessions,
        hosted: &Hosted,
        task: &Task,
        divided: Option<&Divided<'_>>,
        may_forget: bool,
    ) -> Finished {
        let (began, warnings) = (Instant::now(), Arc::new(Mutex::new(Vec::new())));
        let collected = warnings.clone();
        let session = &sessions.open(&hosted.path, move |warning: &Warning| {
            collected
                .lock()
                .expect("no panic while it is held")
                .push(warning.clone());
        });
        session
            .reporter
            .accept_warnings(&self.plan.accepted_warnings);
        (session.reporter).expect_warnings(self.plan.expected_warnings().chain(["no-key"]));
        let mut finished = Finished {
            report: TenantReport::new(&hosted.name, Outcome::Failed),
            bytes_read: 0,
            has_files: false,
            warnings: Vec::new(),
            error: None,
        };
        let outcome = match task {
            Task::Skip(outcome) => Ok(*outcome),
            Task::Fail(error) => Err(error.clone()),
            Task::Copy(root, outcome) => {
                finished.report.cid = Some(root.to_string());
                self.in_stages(session, |stages, home| {
                    self.copy(stages, session, home, root)
                })
                .map(|()| *outcome)
            }
            Task::Deliver(position) => {
                let share = (
                    divided.expect("the database is read for any delivery"),
                    *position,
                );
                self.deliver(session, share, may_forget, &mut finished)
            }
        };
        let report = &mut finished.report;
        report.seconds = began.elapsed().as_secs_f64();
        match outcome {
            Ok(outcome) => report.outcome = outcome,
            Err(error) => (report.error, finished.error) = (Some(error.to_string()), Some(error)),
        }
        finished.warnings =
            std::mem::take(&mut warnings.lock().expect("no panic while it is held"));
        finished
    }

    fn promise(&self, session: &Session) -> Result<Task, Error> {
        let (home, plan) = (session.open_home()?, &self.plan.name);
        let account = session.account(&home);
        if let Some(promise) = self.promise {
            account.promise(plan, promise)?;
        }
        if let Some(attempts) = self
            .attempts
            .as_ref()
            .filter(|attempts| !attempts.is_empty())
            && let Some(newest) = account.settle_log().and_then(|()| account.newest(plan))?
            && attempts.contains(Uuid::from_bytes(newest.session))
        {
            return Ok(Task::Copy(newest.root, Outcome::DeliveredBefore));
        }
        if account.needs_delivery(plan)? {
            return Ok(Task::Deliver(0));
        }
        // The last delivery of a leaving tenant may not have reached its bucket.
        let last = account.newest(plan)?.filter(|_| !self.plan.export.dry_run);
        Ok(last.map_or(Task::Skip(Outcome::Left), |last| {
            Task::Copy(last.root, Outcome::Left)
        }))
    }

    fn deliver(
        &self,
        session: &Session,
        (divided, position): (&Divided<'_>, usize),
        may_forget: bool,
        finished: &mut Finished,
    ) -> Result<Outcome, Error> {
        let plan = &self.plan;
        if plan.export.dry_run {
            finished.add(&divided.export(position, session, &session.open_home()?)?.1);
            return Ok(Outcome::WouldDeliver);
        }
        self.in_stages(session, |stages, home| {
            let (mut exported, mut is_verified) = (None, false);
            stages.run("export", |_| {
                let (store, export) = divided.export(position, session, home)?;
                finished.add(&export);
                assess(session, &store, plan, &export.report)?;
                if let (Some(options), Some(root)) = (&plan.verify, export.report.root) {
                    is_verified = verify::run_in_store(session, options, &store, root).is_ok();
                }
                exported = export.report.root.map(|root| (root, export));
                Ok(())
            });
            let Some((root, export)) =
                exported.filter(|(root, _)| is_verified || stages.verify(root))
            else {
                return;
            };
            let deliver = |account: Account<'_>| {
                let (selection, reach) = (export.selection, export.reach);
                Ok(account.deliver(&plan.name, root, &export.contents, selection, reach)?)
            };
            if !stages.run("deliver", |_| deliver(session.account(home))) {
                return;
            }
            finished.report.cid = Some(root.to_string());
            self.copy(stages, session, home, &root);
            if may_forget {
                stages.forget();
            }
        })?;
        Ok(Outcome::Delivered)
    }

    /// Offers the erasures, and copies a delivery to the holders of the plan and of the tenant.
    fn copy(&self, stages: &mut Stages<'_>, session: &Session, home: &Home, root: &Cid) {
        stages.run("erasures", |_| {
            Ok(session.account(home).publish_erasures()?)
        });
        let named = self
            .plan
            .copy
            .as_ref()
            .map_or(&[][..], |copy| &copy.holders);
        if stages.run("holders", |_| {
            copies::share_holders(session, home, &self.server, named)
        }) {
            stages.copy(root, Ok(Vec::new()));
        }
        stages.run("own copies", |_| {
            copies::send_to_own(session, home, root, named)
        });
    }

    /// Calls `work` with the stages of the tenant, and returns their first error.
    fn in_stages(
        &self,
        session: &Session,
        work: impl FnOnce(&mut Stages<'_>, &Home),
    ) -> Result<(), Error> {
        let (home, on_event) = (session.open_home()?, &mut |_: crate::run::Event<'_>| Ok(()));
        let mut stages = Stages::new(session, &home, &self.plan, on_event);
        work(&mut stages, &home);
        stages.error.map_or(Ok(()), Err)
    }
}

impl Finished {
    fn add(&mut self, export: &TenantExport) {
        let report = &export.report;
        (self.report.rows, self.report.bytes_written) = (report.rows, report.bytes_written);
        (self.bytes_read, self.has_files) = (report.bytes_read, export.has_files);
    }
}
