//! Stages of a plan in its home.

use std::time::Instant;

use cid::Cid;
use common::{Error, Session, copy, export::ExportReport, forget, input::SnapshotInput, verify};
use protocol::manifest::WarningKind;
use snapshot::{
    catalog::{circumstances, recovered, series},
    home::Home,
};
use store::Store;

use super::{Event, FinishedStage, OnEvent};
use crate::plan::Plan;

/// Results of the stages that have run.
pub(super) struct Stages<'a> {
    session: &'a Session,
    home: &'a Home,
    plan: &'a Plan,
    pub(super) on_event: OnEvent<'a>,
    pub(super) finished: Vec<FinishedStage>,
    /// First error.
    pub(super) error: Option<Error>,
}

impl<'a> Stages<'a> {
    pub(super) fn new(
        session: &'a Session,
        home: &'a Home,
        plan: &'a Plan,
        on_event: OnEvent<'a>,
    ) -> Self {
        Self {
            session,
            home,
            plan,
            on_event,
            finished: Vec::new(),
            error: None,
        }
    }

    /// Verifies the snapshot, if the plan does so. Returns false if that fails.
    pub(super) fn verify(&mut self, root: &Cid) -> bool {
        let session = self.session;
        let Some(mut options) = self.plan.verify.clone() else {
            return true;
        };
        options.input = Some(SnapshotInput::from(*root));
        self.run("verify", |on_event| {
            verify::run(session, &options, &mut |event| {
                on_event(Event::Verify(event))
            })
        })
    }

    /// Applies the rules of the plan, unless a stage has failed or warned.
    pub(super) fn forget(&mut self) {
        let (session, plan) = (self.session, self.plan);
        if let Some(options) = plan.forget.as_ref().filter(|_| self.is_clean()) {
            self.run("forget", |on_event| {
                forget::run(session, options, &mut |event| {
                    on_event(Event::Forget(event))
                })
            });
        }
    }

    /// Copies the snapshot to the holders that the plan names, and to those that get every export.
    pub(super) fn copy(&mut self, root: &Cid) {
        let (session, home, plan) = (self.session, self.home, self.plan);
        let automatic = copy::automatic_holders(home);
        if plan.copy.is_none() && automatic.as_ref().is_ok_and(Vec::is_empty) {
            return;
        }
        let mut is_queued = false;
        self.run("copy", |on_event| {
            let (mut holders, mut named) = (automatic?, Ok(()));
            // A holder that was removed must not keep the snapshot from the others.
            for found in plan
                .copy
                .iter()
                .flat_map(|options| options.find_holders(home))
            {
                match found {
                    Ok(found) if holders.iter().any(|known| known.name == found.name) => {}
                    Ok(found) => holders.push(found),
                    Err(error) => named = Err(error),
                }
            }
            let on_event = &mut |event: copy::Event<'_>| on_event(Event::Copy(event));
            is_queued = copy::run_in_plan(
                session,
                home,
                root,
                &holders,
                plan.drill.is_some(),
                on_event,
            )?;
            Ok(named?)
        });
        if let Some(stage) = self.finished.last_mut() {
            stage.queued = is_queued;
        }
    }

    /// Runs one stage. Returns true if it succeeded.
    pub(super) fn run(
        &mut self,
        stage: &'static str,
        work: impl FnOnce(OnEvent<'_>) -> Result<(), Error>,
    ) -> bool {
        let session = self.session;
        let began = Instant::now();
        session.progress.reset();
        let done = session
            .stop_if_interrupted()
            .and_then(|()| work(self.on_event));
        self.finished.push(FinishedStage {
            stage,
            ok: done.is_ok(),
            queued: false,
            seconds: began.elapsed().as_secs_f64(),
        });
        let Err(error) = done else {
            return true;
        };
        if let Err(log_error) = session.log_entry.record_failure(&error) {
            self.add_error(log_error);
        }
        self.add_error(error);
        false
    }

    /// Keeps the first error, and reports others as warnings.
    pub(super) fn add_error(&mut self, error: Error) {
        match self.error {
            None => self.error = Some(error),
            // The run fails anyway, also if the warning cannot be shown.
            Some(_) => drop(self.session.warn("stage-failed", error)),
        }
    }

    pub(super) fn is_clean(&self) -> bool {
        self.error.is_none() && self.session.reporter.unaccepted_warnings() == 0
    }
}

/// Records whether the new snapshot of a plan can take the place of older ones. After a warning that the plan does not accept,
/// the sizes to compare with stay, so that every run fails until the user accepts that a source is much smaller.
pub(super) fn assess(
    session: &Session,
    store: &Store,
    plan: &Plan,
    report: &ExportReport,
) -> Result<(), Error> {
    let Some(root) = &report.root else {
        return Ok(());
    };
    if session.reporter.unaccepted_warnings() == 0 {
        circumstances::set_lacks_data(store, root, false)?;
        series::accept_sizes(store, &report.sizes)?;
    } else if report.coverage.left_out > 0
        || (report.warnings.iter()).any(|one| one.kind == WarningKind::HiddenObjects)
    {
        circumstances::set_lacks_data(store, root, true)?;
        store.commit()?;
    }
    Ok(recovered::join_series(store, &plan.name, root)?)
}
