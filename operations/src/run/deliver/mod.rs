//! Delivers to each hosted tenant its own rows and files, from one state of the database.
//!
//! [`run`](super::run) does this for a plan with `each-tenant`. A round has two passes over the
//! homes of the tenants. The first states the promise, and finds those that need a delivery. After the database was read, the
//! second runs the stages of the plan in each home. Errors and warnings can name any tenant, so only the operator gets them.

mod attempts;
mod copies;
mod homes;
mod report;
mod tenant;
mod workers;

use std::sync::atomic::Ordering;

use delivery::homes::Hosted;
use snapshot::home::Home;

pub use self::report::{Outcome, Summary, TenantReport};
use self::{
    attempts::Attempts,
    tenant::{Finished, Shared, Task},
};
use super::{Event, OnEvent};
use crate::{
    Error, Session, Warning,
    export::{self, Divided},
    input::KeyOptions,
    plan::{Plan, promised, state},
    settings::required,
    text::Printable,
};

/// Maximum number of tenants that an error names.
const NAMES_MAX: usize = 10;

/// Delivers without a plan, and so without a promise. The events are [`Event::Tenant`] and [`Event::Tenants`].
pub fn export(
    session: &Session,
    options: &export::Options,
    on_event: OnEvent<'_>,
) -> Result<(), Error> {
    options.check()?;
    required("'--each-tenant'", options.tenant.each_tenant.is_some())?;
    if options.tenant.draft {
        return Err(Error::usage("cannot export and draft a map at once"));
    }
    if !options.tenant.is_of_plan {
        options.tenant.refuse_unnamed_files(None)?;
    }
    options.warn_of_passwords(session)?;
    session.logged(|| at_once(session, &Plan::of_export("", options.clone()), on_event))
}

/// Makes both passes, with nothing between them.
pub(super) fn at_once(session: &Session, plan: &Plan, on_event: OnEvent<'_>) -> Result<(), Error> {
    Round::prepare(session, &session.open_home()?, plan)?.deliver(on_event)
}

/// Delivers once to all tenants, or to the chosen ones.
pub(super) struct Round<'a> {
    session: &'a Session,
    home: &'a Home,
    plan: &'a Plan,
    shared: Shared,
    tenants: Vec<(Hosted, Task)>,
    /// Ids of the tenants with [`Task::Deliver`].
    ids: Vec<String>,
    tally: Tally,
}

#[derive(Default)]
struct Tally {
    summary: Summary,
    has_files: bool,
    failures: Vec<(String, Error)>,
    /// True if each tenant had its turn.
    is_complete: bool,
}

impl<'a> Round<'a> {
    /// Finds the tenants, and states the promise of the plan in their logs. Does not open the database.
    pub(super) fn prepare(
        session: &'a Session,
        home: &'a Home,
        plan: &'a Plan,
    ) -> Result<Self, Error> {
        let options = &plan.export.tenant;
        let directory = homes::directory(home, options)?;
        let hosted = homes::choose(&directory, &options.only)?;
        let promise = plan.promise().filter(|_| is_run(plan));
        if promise.is_some() {
            promised::remember(home.path(), &plan.name, &directory)?;
        }
        let file = state::path(home.path(), &plan.name, "round");
        let resumable = promise.filter(|_| options.only.is_empty());
        let mut shared = Shared {
            plan: plan.clone(),
            promise,
            attempts: resumable.map(|promise| Attempts::read(file, promise.interval_s)),
            server: home.path().to_owned(),
        };
        // The server has no key to a delivery.
        if let Some(verify) = &mut shared.plan.verify {
            (verify.keyless, verify.keys) = (true, KeyOptions::default());
        }
        let mut tasks = Vec::new();
        let find_task =
            |sessions: &_, position| (position, shared.find_task(sessions, &hosted[position]));
        workers::run(session, hosted.len(), find_task, |task| {
            tasks.push(task);
            Ok(())
        })?;
        tasks.sort_by_key(|(position, _)| *position);
        let tasks = tasks.into_iter().map(|(_, task)| task);
        let mut tenants = Vec::from_iter(hosted.into_iter().map(|(hosted, _)| hosted).zip(tasks));
        let mut ids = Vec::new();
        for (hosted, task) in &mut tenants {
            if let Task::Deliver(position) = task {
                *position = ids.len();
                ids.push(homes::id(hosted).expect("others have failed").to_owned());
            }
        }
        let mut tally = Tally::default();
        tally.summary.dry_run = plan.export.dry_run;
        Ok(Self {
            session,
            home,
            plan,
            shared,
            tenants,
            ids,
            tally,
        })
    }

    /// Reads the database, and runs the stages for each tenant. Fails at the end if any tenant has failed.
    pub(super) fn deliver(&mut self, on_event: OnEvent<'_>) -> Result<(), Error> {
        let (session, plan) = (self.session, self.plan);
        if self.tenants.is_empty() {
            session.note(
                "no tenant has an id yet; `souverain tenant invite NAME --id VALUE` adds one",
            );
        }
        if let Some(attempts) = &self.shared.attempts {
            attempts.begin(session.id)?;
        }
        let ids = std::mem::take(&mut self.ids);
        match ids.is_empty() {
            true => self.serve(None, on_event)?,
            false => (plan.export).with_divided(session, self.home, &ids, |divided| {
                self.serve_from(divided, on_event)
            })?,
        }
        self.tally.is_complete = true;
        if let Some(attempts) = &self.shared.attempts {
            attempts.end()?;
        }
        session
            .log_entry
            .add_detail("tenants", &self.tally.summary.to_string());
        on_event(Event::Tenants(&self.tally.summary))?;
        match self.failure() {
            None => session.log_entry.record_success(),
            Some(error) => Err(error),
        }
    }

    /// Returns true if each tenant had its turn, and not all that needed a delivery have failed.
    pub(super) fn has_delivered(&self) -> bool {
        let summary = &self.tally.summary;
        self.tally.is_complete && (summary.delivered > 0 || summary.failed == 0)
    }

    fn serve_from(&mut self, divided: &Divided<'_>, on_event: OnEvent<'_>) -> Result<(), Error> {
        if is_run(self.plan) {
            let json =
                serde_json::to_vec(&divided.exportable()).expect("plain structures serialize");
            state::keep(self.home.path(), &self.plan.name, "tables", &json)?;
        }
        self.serve(Some(divided), on_event)?;
        // A part of the tenants may well have no file.
        let has_seen_all = self.plan.export.tenant.only.is_empty()
            && self.tally.failures.is_empty()
            && self.shared.attempts.as_ref().is_none_or(Attempts::is_empty);
        match has_seen_all {
            true => divided.warn_of_unused(self.session, self.tally.has_files),
            false => Ok(()),
        }
    }

    fn serve(&mut self, divided: Option<&Divided<'_>>, on_event: OnEvent<'_>) -> Result<(), Error> {
        let (session, shared, tenants) = (self.session, &self.shared, &self.tenants);
        // After a warning about the whole database, each tenant can lack data.
        let may_forget = session.reporter.unaccepted_warnings() == 0;
        let serve = |sessions: &_, position: usize| {
            let (hosted, task) = &tenants[position];
            shared.serve(sessions, hosted, task, divided, may_forget)
        };
        let _bar = session.step("delivering");
        workers::run(session, tenants.len(), serve, |finished| {
            self.tally.add(session, finished, on_event)
        })
    }

    /// Returns the error that names the tenants that have failed.
    fn failure(&mut self) -> Option<Error> {
        let Tally {
            failures, summary, ..
        } = &mut self.tally;
        failures.sort_by(|a, b| a.0.cmp(&b.0));
        let (first, error) = failures.first()?;
        let mut names = Vec::from_iter(failures.iter().take(NAMES_MAX).map(|(name, _)| &**name));
        names.extend((failures.len() > NAMES_MAX).then_some("…"));
        let failed = Error::failed(format!(
            "cannot deliver to {} of {}: {} ({first}: {error})",
            failures.len(),
            report::tenants(summary.tenants),
            names.join(", "),
        ));
        let again = match is_run(self.plan) {
            true => format!(
                "`souverain run {} --only {first}` tries again for one tenant",
                self.plan.name
            ),
            false => "the line of each tenant has its cause".to_owned(),
        };
        Some(
            failed.with_hint(
                error
                    .hint()
                    .map_or(again.clone(), |hint| format!("{hint}; {again}")),
            ),
        )
    }
}

impl Tally {
    /// Counts a tenant, and shows its warnings and its result to the operator.
    fn add(
        &mut self,
        session: &Session,
        finished: Finished,
        on_event: OnEvent<'_>,
    ) -> Result<(), Error> {
        let Finished {
            report,
            bytes_read,
            has_files,
            warnings,
            error,
        } = finished;
        for Warning {
            code,
            text,
            is_serious,
        } in warnings
        {
            let text = format!("tenant {}: {text}", Printable(&report.tenant));
            match is_serious {
                true => session.warn(code, text)?,
                false => session.caution(code, text)?,
            }
        }
        let progress = &session.progress;
        progress.bytes_read.fetch_add(bytes_read, Ordering::Relaxed);
        progress
            .bytes_written
            .fetch_add(report.bytes_written, Ordering::Relaxed);
        self.has_files |= has_files;
        self.summary.count(report.outcome);
        self.failures
            .extend(error.map(|error| (report.tenant.clone(), error)));
        on_event(Event::Tenant(&report))
    }
}

/// Returns true for a run of a plan, and false for a single export and for a dry run.
fn is_run(plan: &Plan) -> bool {
    !plan.name.is_empty() && !plan.export.dry_run
}
