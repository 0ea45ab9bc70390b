//! State of one tenant in a round.

use std::{
    sync::{Arc, Mutex},
    time::Instant,
};

use cid::Cid;
use delivery::roster::{Cause, Tenant};

use super::{Outcome, TenantReport, failure::Failure};
use crate::{Error, Session, Warning, plan::Plan, workers::Worker};

/// Warnings that say nothing about a delivery: the server has no key, and old damage goes with its snapshot.
const EXPECTED_WARNINGS: [&str; 3] = ["no-key", "unused-beside-damage", "not-repaired"];

pub(super) struct Turn {
    pub(super) tenant: Tenant,
    pub(super) next: Step,
    /// Position of the tenant's share in the divided database, if it gets a new delivery.
    pub(super) position: Option<usize>,
    pub(super) is_second_attempt: bool,
    pub(super) report: TenantReport,
    pub(super) bytes_read: u64,
    pub(super) has_files: bool,
    /// True if its delivery lacks files, so that it forgets nothing.
    pub(super) lacks_files: bool,
    /// Describes these files, if they are so many that the operator must look.
    pub(super) large_loss: Option<String>,
    /// True if the operator has accepted each loss of its files.
    pub(super) has_accepted_loss: bool,
    pub(super) warnings: Vec<Warning>,
    /// First failure.
    pub(super) failure: Option<Failure>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Promise,
    Deliver,
    Copy(Cid),
    Forget,
    Done,
}

impl Turn {
    pub(super) fn new(tenant: Tenant) -> Self {
        Self {
            report: TenantReport::new(tenant.local_name(), Outcome::Failed),
            tenant,
            next: Step::Promise,
            position: None,
            is_second_attempt: false,
            bytes_read: 0,
            has_files: false,
            lacks_files: false,
            large_loss: None,
            has_accepted_loss: false,
            warnings: Vec::new(),
            failure: None,
        }
    }

    pub(super) fn skip(&mut self, outcome: Outcome) {
        self.report.outcome = outcome;
        self.next = Step::Done;
    }

    /// Ends the turn. A failure after the first becomes a warning.
    pub(super) fn fail(&mut self, failure: Failure) {
        self.next = Step::Done;
        if self.failure.is_none() {
            self.failure = Some(failure);
            return;
        }
        self.warnings.push(Warning {
            code: "stage-failed",
            text: failure.error.to_string(),
            is_serious: true,
        });
    }

    pub(super) fn cause(&self) -> Option<Cause> {
        self.failure.as_ref().map(|failure| failure.cause)
    }

    /// Returns the first warning that the plan does not accept.
    pub(super) fn unaccepted(&self) -> Option<&Warning> {
        self.warnings.iter().find(|warning| warning.is_serious)
    }

    /// Calls `work` with a session in the home of the tenant, and keeps its warnings.
    pub(super) fn in_session(
        &mut self,
        worker: &Worker<'_>,
        plan: &Plan,
        work: impl FnOnce(&mut Self, &Session),
    ) {
        let began = Instant::now();
        let warnings = Arc::new(Mutex::new(Vec::new()));
        let collected = warnings.clone();
        let session = worker.open(&self.tenant.path, move |warning: &Warning| {
            let mut collected = collected.lock().expect("no panic while it is held");
            collected.push(warning.clone());
        });
        let reporter = &session.reporter;
        reporter.accept_warnings(&plan.accepted_warnings);
        reporter.expect_warnings(plan.expected_warnings().chain(EXPECTED_WARNINGS));
        work(self, &session);
        let mut warnings = warnings.lock().expect("no panic while it is held");
        self.warnings.append(&mut warnings);
        self.report.seconds += began.elapsed().as_secs_f64();
    }

    /// Returns the result of a stage. An error goes to the log of the tenant, and ends the turn.
    pub(super) fn check<T>(
        &mut self,
        session: &Session,
        cause: Cause,
        result: Result<T, Error>,
    ) -> Option<T> {
        session.progress.reset();
        let logged = session.logged(|| result);
        logged
            .map_err(|error| self.fail(Failure::of_tenant(&self.tenant, cause, error)))
            .ok()
    }
}
