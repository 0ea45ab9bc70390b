//! Executes a [`plan`]: exports, verifies, copies the snapshot, drills, and forgets old snapshots.
//!
//! Each stage calls its use case, which has its own entry in the log. After a stage that fails, or a warning that the plan does
//! not accept, the run keeps all old snapshots and the old CAR file.

mod continuous;
pub mod deliver;
mod dialects;
mod repeats;
mod report;
mod stages;

use std::{path::PathBuf, time::Instant};

use cid::Cid;
use common::{
    Error, ErrorCode, Session, car, drill,
    export::{self, ExportReport, OneTimeOptions, SizeUpdate},
    forget,
    hook::Hook,
    input::{SnapshotRef, TimeLimit},
    pin,
};
use delivery::{roster::Cause, state::Extent};
use protocol::log::entry::Action;
use snapshot::home::Home;

use self::{
    continuous::Carried,
    deliver::{Continuity, Round},
    stages::{Stages, assess},
};
use crate::plan::{
    self, LastRun, Plan,
    state::{self, PlanLock},
};

pub use self::report::{Event, FinishedStage, Report};

#[derive(Clone, Debug, Default, clap::Args, serde::Deserialize)]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Options {
    /// Name of the plan
    #[arg(value_name = "PLAN")]
    pub name: String,
    /// Print what would be exported and forgotten, and change nothing
    #[arg(long)]
    pub dry_run: bool,
    /// Directory with the homes of the tenants, for a plan with --each-tenant [default: that of the plan, SOUVERAIN_TENANTS, or that of `souverain serve`]
    #[arg(long, value_name = "DIR")]
    pub tenants: Option<PathBuf>,
    /// Deliver only to the tenant of this name; can be repeated
    #[arg(long, value_name = "NAME")]
    pub only: Vec<String>,
    /// Make rounds until stopped, for a plan with --every
    #[arg(long)]
    pub continuous: bool,
    #[command(flatten)]
    pub one_time: OneTimeOptions,
    /// Keeps a dry run from finding out how much space would be freed, which takes as long as a prune.
    #[arg(skip)]
    #[serde(skip)]
    pub skips_estimate: bool,
}

type OnEvent<'a> = &'a mut dyn FnMut(Event<'_>) -> Result<(), Error>;

/// Runs a plan of the home, and returns the first error. The output of its shell commands goes to standard error.
pub fn run(session: &Session, options: &Options, on_event: OnEvent<'_>) -> Result<(), Error> {
    if options.continuous {
        return continuous::run(session, options, on_event);
    }
    session.reporter.counting_anew(|| {
        let home = session.open_home()?;
        let mut plan = plan::find(home.path(), &options.name)?;
        plan.export.one_time = options.one_time.or(plan.export.one_time);
        options.choose_tenants(&mut plan)?;
        if options.dry_run {
            return dry_run(session, plan, options.skips_estimate, on_event);
        }
        // Otherwise one run could forget the snapshot that the other one still verifies or copies.
        let lock = PlanLock::take(session, home.path(), &plan.name)?;
        let mut run = Run::new(session, &home, &plan, &lock, on_event);
        run.run_stages();
        run.finish()
    })
}

impl Options {
    fn choose_tenants(&self, plan: &mut Plan) -> Result<(), Error> {
        if !plan.delivers() && (self.tenants.is_some() || !self.only.is_empty()) {
            return Err(Error::usage(format!(
                "cannot choose tenants: the plan {} has no `each-tenant`",
                plan.name
            ))
            .with_hint("leave out `--tenants` and `--only`"));
        }
        let tenant = &mut plan.export.tenant;
        tenant.tenants = self.tenants.clone().or(tenant.tenants.take());
        tenant.only.clone_from(&self.only);
        Ok(())
    }
}

fn dry_run(
    session: &Session,
    mut plan: Plan,
    skips_estimate: bool,
    on_event: OnEvent<'_>,
) -> Result<(), Error> {
    plan.export.dry_run = true;
    if plan.delivers() {
        return deliver::at_once(session, &plan, on_event);
    }
    export::run(session, &plan.export, &mut |event| {
        on_event(Event::Export(event))
    })?;
    let Some(mut rules) = plan.forget else {
        return Ok(());
    };
    (rules.dry_run, rules.skips_estimate) = (true, skips_estimate);
    rules.accept_gap |= plan.export.one_time.accept_gap;
    forget::run(session, &rules, &mut |event| on_event(Event::Forget(event)))
}

/// State of a run.
struct Run<'a> {
    session: &'a Session,
    home: &'a Home,
    plan: &'a Plan,
    lock: &'a PlanLock,
    /// `None` unless this is a round of a continuous run.
    carried: Option<&'a mut Carried>,
    stages: Stages<'a>,
    began: Instant,
    exported: Option<ExportReport>,
    has_delivered: bool,
    /// See [`LastRun::is_of_tenants`].
    is_of_tenants: bool,
    /// True if the daily pass of a plan with `every` has ended in this run.
    is_daily: bool,
}

impl<'a> Run<'a> {
    /// Also makes the session accept the warnings that the plan accepts.
    fn new(
        session: &'a Session,
        home: &'a Home,
        plan: &'a Plan,
        lock: &'a PlanLock,
        on_event: OnEvent<'a>,
    ) -> Self {
        session.reporter.accept_warnings(&plan.accepted_warnings);
        // Taking the identity offline must not break the plans.
        let no_key = home.identity_path().is_none().then_some("no-key");
        session
            .reporter
            .expect_warnings(plan.expected_warnings().chain(no_key));
        Self {
            session,
            home,
            plan,
            lock,
            carried: None,
            stages: Stages::new(session, home, plan, on_event),
            began: Instant::now(),
            exported: None,
            has_delivered: false,
            is_of_tenants: false,
            is_daily: false,
        }
    }

    fn run_stages(&mut self) {
        let (session, home, plan) = (self.session, self.home, self.plan);
        if plan.delivers() {
            let carried = self.carried.take();
            self.deliver(carried.as_ref().map(|carried| &carried.continuity));
            self.carried = carried;
            return;
        }
        if !self.before() {
            return;
        }
        let mut exported = None;
        self.stages.run("export", |on_event| {
            let on_event = &mut |event: export::Event<'_>| on_event(Event::Export(event));
            let report = exported.insert(plan.export.run_to_store(
                session,
                SizeUpdate::Later,
                on_event,
            )?);
            assess(session, &session.open_store_to_write("run")?, plan, report)?;
            let record = state::path(home.path(), &plan.name, "dialects");
            dialects::compare(session, &record, &plan.export.csv.findings)
        });
        self.exported = exported;
        if let Some(root) = self.root() {
            self.run_stages_with(&root);
        }
    }

    /// Runs the first command. Returns false if it fails.
    fn before(&mut self) -> bool {
        let (session, plan) = (self.session, self.plan);
        plan.before.as_ref().is_none_or(|command| {
            let hook = hook("before", command, plan.hook_timeout);
            let variables = [("SOUVERAIN_PLAN", plan.name.clone())];
            (self.stages).run("before", |_| hook.run(session, &variables, true))
        })
    }

    /// Runs the stages in the home of each tenant.
    fn deliver(&mut self, continuity: Option<&Continuity>) {
        // The promise comes first, so that the tenants can see a night on which nothing else works.
        let mut round = match Round::prepare(self.session, self.home, self.plan, continuity) {
            Ok(round) => round,
            Err(error) => {
                self.stages.run("deliver", |_| Err(error));
                return;
            }
        };
        if self.before() {
            self.stages
                .run("deliver", |on_event| round.deliver(on_event));
        } else if let Some(error) = self.stages.error.take() {
            self.stages.error = Some(round.fail_all(Cause::Hook, error));
        }
        self.has_delivered = round.has_delivered();
        self.is_daily = round.is_daily();
        self.is_of_tenants = round.is_explained();
        if let Err(error) = round.finish() {
            self.is_of_tenants &= self.stages.error.is_some();
            self.stages.run("round", |_| Err(error));
        }
    }

    /// Runs the stages after the export.
    fn run_stages_with(&mut self, root: &Cid) {
        let (session, home, plan) = (self.session, self.home, self.plan);
        // A damaged snapshot must not replace good copies.
        if !self.stages.verify(root) {
            return;
        }
        self.stages.copy(root);
        if let Some(mut options) = plan.pin.clone() {
            options.snapshot = SnapshotRef::Cid(*root);
            self.stages.run("pin", |on_event| {
                pin::run(session, &options, &mut |event| on_event(Event::Pin(event)))
            });
        }
        // The last copy may be the only one with data that the source has lost.
        if let Some(file) = plan.car.as_ref().filter(|_| self.stages.is_clean()) {
            self.stages.run("car", |on_event| {
                car::replace_copy(session, home, root, file, &mut |file| {
                    on_event(Event::Car(file))
                })
            });
        }
        // After the copies, so that the drill can use them. If it fails, the old snapshots stay.
        if let Some(mut options) = plan.drill.clone().filter(|_| self.stages.is_clean()) {
            options.snapshot = SnapshotRef::Cid(*root);
            self.stages.run("drill", |on_event| {
                drill::run(session, &options, &mut |event| {
                    on_event(Event::Drill(event))
                })
            });
        }
        self.stages.forget();
    }

    fn root(&self) -> Option<Cid> {
        self.exported.as_ref().and_then(|report| report.root)
    }

    /// Runs the last command, adds the run to the log, and reports it.
    fn finish(mut self) -> Result<(), Error> {
        let (session, plan) = (self.session, self.plan);
        let warnings = session.reporter.unaccepted_warnings();
        if self.stages.error.is_none() && warnings > 0 {
            self.stages.error = Some(self.unaccepted(warnings));
        }
        if let Some(carried) = &mut self.carried {
            carried.upkeep.is_daily_due |= self.is_daily;
        }
        if let Some(command) = &plan.after {
            let hook = hook("after", command, plan.hook_timeout);
            let variables = self.outcome();
            // After an interruption, the command must still run, for example to start a service again.
            let began = Instant::now();
            let done = hook.run(session, &variables, false);
            self.stages.finished.push(FinishedStage {
                stage: "after",
                ok: done.is_ok(),
                queued: false,
                seconds: began.elapsed().as_secs_f64(),
            });
            if let Err(error) = done {
                self.is_of_tenants = false;
                self.stages.add_error(error);
            }
        }
        if self.carried.is_some() {
            // A signal is the usual end of a continuous run, so the result of the last whole round stays.
            session.stop_if_interrupted()?;
        }
        if let Err(error) = self.record_if_news() {
            self.is_of_tenants = false;
            self.stages.add_error(error);
        }
        if let Err(error) = self.record_result() {
            self.stages.add_error(error);
        }
        if let Err(error) = self.send_state() {
            self.stages.add_error(error);
        }
        let report = self.report(warnings);
        (self.stages.on_event)(Event::Finished(&report))?;
        self.stages.error.map_or(Ok(()), Err)
    }

    /// Comes last, so that the state of the server has the whole run. A continuous run has a thread for this.
    fn send_state(&self) -> Result<(), Error> {
        if self.carried.is_some() {
            return Ok(());
        }
        let is_round = self.plan.delivers() && self.plan.export.tenant.only.is_empty();
        let extent = if is_round && (self.plan.every.is_none() || self.is_daily) {
            Extent::All
        } else {
            Extent::Changes
        };
        deliver::upkeep::send_state(self.session, self.home.path(), extent)
    }

    /// Keeps the result for `souverain status`.
    fn record_result(&self) -> Result<(), Error> {
        // A run for some tenants must not hide that the others got nothing.
        if !self.plan.export.tenant.only.is_empty() {
            return self.lock.keep_last_result();
        }
        let time = self.session.now();
        self.lock.record(LastRun {
            delivered: self.has_delivered.then(|| time.clone()),
            time,
            is_of_tenants: self.is_of_tenants,
            is_job: self.session.is_job(),
            error: self.stages.error.as_ref().map(ToString::to_string),
        })
    }

    /// Returns the error of a run that gave warnings.
    fn unaccepted(&self, warnings: u64) -> Error {
        let name = &self.plan.name;
        let count = match warnings {
            1 => "1 warning".to_owned(),
            count => format!("{count} warnings"),
        };
        let is_smaller =
            (self.exported.as_ref()).is_some_and(|report| !report.shrinkage.is_empty());
        let codes = self.session.reporter.unaccepted_codes();
        let solution = match is_smaller {
            true => format!(
                "find out whether data was lost; if not, `souverain run {name} --accept-smaller` accepts the new size"
            ),
            false if codes.contains(&plan::UNDECIDED) => self.plan.hint_to_decide(),
            false if codes.contains(&"disputed-file") => format!(
                "if several tenants may have the disputed files, give the plan `--shared-files`: `souverain plan set {name} \
                 export.shared-files=PATTERN`; if not, correct the rows that name them"
            ),
            false => format!(
                "solve the problem, or add a part of the warning, or its code ({}), to `accept-warnings` in plans.toml",
                codes.join(", ")
            ),
        };
        let kept = match (self.plan.forget.is_some(), self.plan.car.is_some()) {
            (true, _) if self.plan.delivers() => {
                "; old snapshots were kept for the tenants concerned"
            }
            (true, true) => "; old snapshots and the old CAR file were kept",
            (true, false) => "; old snapshots were kept",
            (false, true) => "; the old CAR file was kept",
            (false, false) => "",
        };
        Error::failed(format!("the plan {name} does not accept {count}"))
            .with_code(ErrorCode::WarningNotAccepted)
            .with_hint(format!("{solution}{kept}"))
    }

    /// Returns the environment variables that tell the last command what happened.
    fn outcome(&self) -> Vec<(&'static str, String)> {
        let outcome = match self.stages.error {
            None => "ok",
            Some(_) => "failed",
        };
        let error = self.stages.error.as_ref().map(ToString::to_string);
        let cid = self.root().map(|root| root.to_string());
        vec![
            ("SOUVERAIN_PLAN", self.plan.name.clone()),
            ("SOUVERAIN_OUTCOME", outcome.to_owned()),
            ("SOUVERAIN_CID", cid.unwrap_or_default()),
            ("SOUVERAIN_ERROR", error.unwrap_or_default()),
        ]
    }

    /// Logs the run. Of a continuous run, logs only the daily passes and each change of the outcome: the log of rounds has the rest.
    fn record_if_news(&mut self) -> Result<(), Error> {
        let success = Some(self.stages.error.is_none());
        let logged = self
            .carried
            .as_ref()
            .and_then(|carried| carried.logged_success);
        if self.is_daily || logged != success {
            self.record()?;
        }
        if let Some(carried) = &mut self.carried {
            carried.logged_success = success;
        }
        Ok(())
    }

    /// Adds an entry for the whole run to the log. Each stage has its own entry before.
    fn record(&self) -> Result<(), Error> {
        let entry = &self.session.log_entry;
        entry.begin_with_late_check(self.home, Action::RUN)?;
        entry.add_detail("plan", &self.plan.name);
        for stage in &self.stages.finished {
            entry.add_detail("stages", &stage.to_string());
        }
        if let Some(root) = self.root() {
            entry.add_subject(&root);
        }
        match &self.stages.error {
            None => entry.record_success(),
            Some(error) => entry.record_failure(error),
        }
    }

    fn report(&self, warnings: u64) -> Report {
        Report {
            plan: self.plan.name.clone(),
            ok: self.stages.error.is_none(),
            cid: self.root().map(|root| root.to_string()),
            warnings,
            seconds: self.began.elapsed().as_secs_f64(),
            stages: self.stages.finished.clone(),
        }
    }
}

fn hook<'a>(key: &'static str, command: &'a str, timeout: TimeLimit) -> Hook<'a> {
    Hook {
        name: format!("the command `{key}` of the plan"),
        command,
        directory: None,
        timeout,
        timeout_hint: "`hook-timeout` in plans.toml sets the limit",
    }
}
