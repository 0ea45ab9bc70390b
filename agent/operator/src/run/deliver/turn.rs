//! State of one tenant in a round.

use std::{
    sync::{Arc, Mutex},
    time::Instant,
};

use cid::Cid;
use common::{Error, Session, Warning, export::Content, workers::Worker};
use delivery::roster::{Cause, Tenant};
use snapshot::export::FileHash;

use super::{Outcome, TenantReport, batch::Task, failure::Failure, stamps::Stamp};
use crate::plan::Plan;

/// Warnings that say nothing about a delivery: the server has no key, and old damage goes with its snapshot.
const EXPECTED_WARNINGS: [&str; 3] = ["no-key", "unused-beside-damage", "not-repaired"];

pub(super) struct Turn {
    pub(super) tenant: Tenant,
    pub(super) next: Step,
    /// Position of the tenant's share in the divided database, if it gets a new delivery.
    pub(super) position: Option<usize>,
    pub(super) is_second_attempt: bool,
    /// True if it has skipped the first pass, which asks its holders for a newer log.
    pub(super) is_unchecked: bool,
    /// True if it has skipped that pass although its log can lack the promise.
    pub(super) is_deferred: bool,
    /// True if a worker has had it, and may have delivered.
    pub(super) is_retaken: bool,
    /// True if the round does nothing in its home.
    pub(super) is_idle: bool,
    /// Only a plan with `every` has these two.
    pub(super) task: Option<Task>,
    pub(super) content: Option<Content>,
    pub(super) report: TenantReport,
    pub(super) bytes_read: u64,
    pub(super) has_files: bool,
    pub(super) file_hash: Option<FileHash>,
    /// True if a file has changed, but not its size and times.
    pub(super) has_missed_file: bool,
    /// True if its delivery lacks files, so that it forgets nothing.
    pub(super) lacks_files: bool,
    /// See [`common::export::TenantExport::has_strays`].
    pub(super) has_strays: bool,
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
    /// Another batch serves the tenant.
    Elsewhere,
}

impl Turn {
    pub(super) fn new(tenant: Tenant) -> Self {
        Self {
            report: TenantReport::new(tenant.local_name(), Outcome::Failed),
            tenant,
            next: Step::Promise,
            position: None,
            is_second_attempt: false,
            is_unchecked: false,
            is_deferred: false,
            is_retaken: false,
            is_idle: false,
            task: None,
            content: None,
            bytes_read: 0,
            has_files: false,
            file_hash: None,
            has_missed_file: false,
            lacks_files: false,
            has_strays: false,
            large_loss: None,
            has_accepted_loss: false,
            warnings: Vec::new(),
            failure: None,
        }
    }

    /// Returns true if the roster knows no reason to leave the tenant out.
    pub(super) fn is_served(&self) -> bool {
        let tenant = &self.tenant;
        tenant.has_key && !tenant.is_suspended && !tenant.has_left && tenant.obstacle().is_none()
    }

    /// Makes the next step find out whether a worker has delivered.
    pub(super) fn retake(&mut self) {
        self.is_retaken = true;
        self.is_unchecked = true;
    }

    pub(super) fn skip(&mut self, outcome: Outcome) {
        self.report.outcome = outcome;
        self.next = Step::Done;
    }

    /// Leaves the tenant with the delivery of a stamp.
    pub(super) fn keep(&mut self, stamp: &Stamp, needs_copy: bool) {
        self.skip(Outcome::Current);
        self.report.cid = Some(stamp.root.clone());
        self.report.rows = stamp.rows;
        if needs_copy && let Ok(root) = stamp.root.parse() {
            self.next = Step::Copy(root);
        }
    }

    /// Ends the turn. A failure after the first becomes a warning.
    pub(super) fn fail(&mut self, failure: Failure) {
        self.next = Step::Done;
        if self.failure.is_none() {
            self.failure = Some(failure);
            return;
        }
        self.warnings.push(Warning::new(
            "stage-failed",
            failure.error.to_string(),
            true,
        ));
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

/// Gives a position to each turn that waits for a delivery, and returns the ids in that order.
pub(super) fn number(turns: &mut [Turn]) -> Vec<String> {
    let mut ids = Vec::new();
    for turn in turns.iter_mut().filter(|turn| turn.next == Step::Deliver) {
        turn.position = Some(ids.len());
        ids.push(turn.tenant.id.clone().expect("others have failed"));
    }
    ids
}
