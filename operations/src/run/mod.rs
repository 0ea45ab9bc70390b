//! `souverain run`: executes a plan.
//!
//! Each stage calls the code of its command in this process. So a run has one session in the log, and one set of signal
//! handlers.

mod dialects;
mod hook;
mod state;

use std::time::Instant;

use cid::Cid;
use operations::export::{OneTimeOptions, SizeUpdate};
use operations::{Error, input::TimeLimit, text::Printable};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::{
    catalog::{circumstances, recovered, series},
    export::ExportReport,
    home::Home,
};

use self::{hook::Hook, state::PlanLock};
use super::{
    car, copy, drill, export, forget, pin,
    plan::{self, Plan, Stage},
    verify,
};
use crate::context::Context;

pub(super) use self::state::LastRun;

/// Run a plan: export, verify, copy the snapshot, drill, and forget old ones
///
/// If a stage fails, or gives a warning that the plan does not accept, the run keeps all old snapshots and the old CAR file, and ends
/// with an error.
/// `souverain plan add` adds a plan, and `souverain plan timer` runs it every day.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Name of the plan
    #[arg(value_name = "PLAN")]
    name: String,
    /// Print what would be exported and forgotten, and change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    one_time: OneTimeOptions,
}

#[derive(Serialize)]
struct Summary<'a> {
    plan: &'a str,
    ok: bool,
    cid: Option<String>,
    /// Number of warnings that the plan does not accept.
    warnings: u64,
    seconds: f64,
    stages: &'a [FinishedStage],
}

#[derive(Serialize)]
struct FinishedStage {
    stage: &'static str,
    ok: bool,
    /// True if the agent does the work later.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    queued: bool,
    seconds: f64,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let plan = plan::find(home.path(), &self.name)?;
        if self.dry_run {
            return dry_run(context, &plan, self.one_time);
        }
        // Otherwise one run could forget the snapshot that the other one still verifies or copies.
        let lock = PlanLock::take(context, home.path(), &plan.name)?;
        context.reporter.accept_warnings(&plan.accepted_warnings());
        if home.identity_path().is_none() {
            // Taking the identity offline must not break the plans.
            context
                .reporter
                .accept_warnings(&["no key in this home can decrypt the snapshot".to_owned()]);
        }
        let mut run = Run {
            context,
            home: &home,
            plan: &plan,
            lock,
            one_time: self.one_time,
            began: Instant::now(),
            exported: None,
            stages: Vec::new(),
            error: None,
        };
        run.run_stages();
        run.finish()
    }
}

fn dry_run(context: &Context, plan: &Plan, one_time: OneTimeOptions) -> Result<(), Error> {
    let mut export = plan.export(&["--dry-run"])?;
    export.one_time = one_time.or(export.one_time);
    let accepts_gap = export.one_time.accept_gap;
    export::Args { options: export }.run(context)?;
    if plan.includes(Stage::Forget) {
        let mut more = vec!["--tag", &plan.name, "--dry-run", "--prune"];
        more.extend(accepts_gap.then_some("--accept-gap"));
        let forget: forget::Args = plan.arguments(Stage::Forget, &more)?;
        forget.run_in_plan(context, Some(&plan.name))?;
    }
    Ok(())
}

/// Records whether the new snapshot of a plan can take the place of older ones. After a warning that the plan does not accept,
/// the sizes to compare with stay, so that every run fails until the user accepts that a source is much smaller.
fn assess(context: &Context, plan: &Plan, report: &ExportReport) -> Result<(), Error> {
    let Some(root) = &report.root else {
        return Ok(());
    };
    let store = context.open_store_to_write("run")?;
    if context.reporter.unaccepted_warnings() == 0 {
        circumstances::set_lacks_data(&store, root, false)?;
        series::accept_sizes(&store, &report.sizes)?;
    } else if report.coverage.left_out > 0 {
        circumstances::set_lacks_data(&store, root, true)?;
        store.commit()?;
    }
    Ok(recovered::join_series(&store, &plan.name, root)?)
}

/// State of a run.
struct Run<'a> {
    context: &'a Context,
    home: &'a Home,
    plan: &'a Plan,
    lock: PlanLock,
    one_time: OneTimeOptions,
    began: Instant,
    exported: Option<ExportReport>,
    stages: Vec<FinishedStage>,
    /// First error.
    error: Option<Error>,
}

impl Run<'_> {
    fn run_stages(&mut self) {
        let (context, home, plan) = (self.context, self.home, self.plan);
        if let Some(command) = &plan.before {
            let hook = hook("before", command, plan.hook_timeout);
            let variables = [("SOUVERAIN_PLAN", plan.name.clone())];
            if !self.stage("before", || hook.run(context, &variables, true)) {
                return;
            }
        }
        let (one_time, mut exported) = (self.one_time, None);
        self.stage("export", || {
            let mut export = plan.export(&[])?;
            export.one_time = one_time.or(export.one_time);
            let report = exported.insert(export.run_to_store(
                context,
                SizeUpdate::Later,
                &mut |event| export::print(context, event),
            )?);
            assess(context, plan, report)?;
            let record = state::path(home.path(), &plan.name, "dialects");
            dialects::compare(context, &record, &export.csv.findings)
        });
        self.exported = exported;
        let Some(root) = self.root() else {
            return;
        };
        let cid = root.to_string();
        // A damaged snapshot must not replace good copies.
        if plan.includes(Stage::Verify)
            && !self.stage("verify", || {
                let verify: verify::Args = plan.arguments(Stage::Verify, &[&cid])?;
                verify.run(context)
            })
        {
            return;
        }
        self.copy(&root);
        if plan.includes(Stage::Pin) {
            self.stage("pin", || {
                let pin: pin::AddArgs = plan.arguments(Stage::Pin, &[&cid])?;
                pin.run(context)
            });
        }
        // The last copy may be the only one with data that the source has lost.
        if let Some(file) = &plan.car
            && self.is_clean()
        {
            self.stage("car", || car::replace_copy(context, home, &root, file));
        }
        // After the copies, so that the drill can use them. If it fails, the old snapshots stay.
        if plan.includes(Stage::Drill) && self.is_clean() {
            self.stage("drill", || {
                let drill: drill::Args = plan.arguments(Stage::Drill, &[&cid])?;
                drill.run_in_plan(context, &plan.sources)
            });
        }
        if plan.includes(Stage::Forget) && self.is_clean() {
            self.stage("forget", || {
                let more = ["--tag", &plan.name, "--yes", "--prune"];
                let forget: forget::Args = plan.arguments(Stage::Forget, &more)?;
                forget.run_in_plan(context, Some(&plan.name))
            });
        }
    }

    /// Copies the snapshot to the holders that the plan names, and to those that get every export.
    fn copy(&mut self, root: &Cid) {
        let (context, home, plan) = (self.context, self.home, self.plan);
        let automatic = copy::automatic_holders(home);
        if !plan.includes(Stage::Copy) && automatic.as_ref().is_ok_and(Vec::is_empty) {
            return;
        }
        let mut is_queued = false;
        self.stage("copy", || {
            let (mut holders, mut named) = (automatic?, Ok(()));
            if plan.includes(Stage::Copy) {
                let args: copy::SendArgs = plan.arguments(Stage::Copy, &[&root.to_string()])?;
                // A holder that was removed must not keep the snapshot from the others.
                for found in args.holders(home) {
                    match found {
                        Ok(found) if holders.iter().any(|known| known.name == found.name) => {}
                        Ok(found) => holders.push(found),
                        Err(error) => named = Err(error),
                    }
                }
            }
            is_queued =
                copy::run_in_plan(context, home, root, &holders, plan.includes(Stage::Drill))?;
            Ok(named?)
        });
        if let Some(stage) = self.stages.last_mut() {
            stage.queued = is_queued;
        }
    }

    /// Runs one stage. Returns true if it succeeded.
    fn stage(&mut self, stage: &'static str, work: impl FnOnce() -> Result<(), Error>) -> bool {
        let context = self.context;
        let began = Instant::now();
        context.progress.reset();
        let done = context.stop_if_interrupted().and_then(|()| work());
        self.stages.push(FinishedStage {
            stage,
            ok: done.is_ok(),
            queued: false,
            seconds: began.elapsed().as_secs_f64(),
        });
        let Err(error) = done else {
            return true;
        };
        if let Err(log_error) = context.log_entry.record_failure(&error) {
            self.add_error(log_error);
        }
        self.add_error(error);
        false
    }

    /// Keeps the first error, and prints others as warnings.
    fn add_error(&mut self, error: Error) {
        match self.error {
            None => self.error = Some(error),
            // The run fails anyway, also if the warning cannot be printed.
            Some(_) => drop(self.context.ui.warn(error)),
        }
    }

    fn root(&self) -> Option<Cid> {
        self.exported.as_ref().and_then(|report| report.root)
    }

    fn is_clean(&self) -> bool {
        self.error.is_none() && self.context.reporter.unaccepted_warnings() == 0
    }

    /// Runs the last command, adds the run to the log, and prints the summary.
    fn finish(mut self) -> Result<(), Error> {
        let (context, plan) = (self.context, self.plan);
        let warnings = context.reporter.unaccepted_warnings();
        if self.error.is_none() && warnings > 0 {
            self.error = Some(self.unaccepted(warnings));
        }
        if let Some(command) = &plan.after {
            let hook = hook("after", command, plan.hook_timeout);
            let variables = self.outcome();
            // After an interruption, the command must still run, for example to start a service again.
            let began = Instant::now();
            let done = hook.run(context, &variables, false);
            self.stages.push(FinishedStage {
                stage: "after",
                ok: done.is_ok(),
                queued: false,
                seconds: began.elapsed().as_secs_f64(),
            });
            if let Err(error) = done {
                self.add_error(error);
            }
        }
        if let Err(error) = self.record() {
            self.add_error(error);
        }
        let result = LastRun {
            time: context.now(),
            is_job: context.ui.is_job(),
            error: self.error.as_ref().map(ToString::to_string),
        };
        if let Err(error) = self.lock.record(&result) {
            self.add_error(error);
        }
        self.print_summary(warnings)?;
        self.error.map_or(Ok(()), Err)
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
        let solution = match is_smaller {
            true => format!(
                "find out whether data was lost; if not, `souverain run {name} --accept-smaller` accepts the new size"
            ),
            false => {
                "solve the problem, or add a part of the warning to `accept-warnings` in plans.toml"
                    .to_owned()
            }
        };
        let kept = match (self.plan.includes(Stage::Forget), self.plan.car.is_some()) {
            (true, true) => "; old snapshots and the old CAR file were kept",
            (true, false) => "; old snapshots were kept",
            (false, true) => "; the old CAR file was kept",
            (false, false) => "",
        };
        Error::failed(format!("the plan {name} does not accept {count}"))
            .with_hint(format!("{solution}{kept}"))
    }

    /// Returns the environment variables that tell the last command what happened.
    fn outcome(&self) -> Vec<(&'static str, String)> {
        let outcome = match self.error {
            None => "ok",
            Some(_) => "failed",
        };
        let error = self.error.as_ref().map(ToString::to_string);
        let cid = self.root().map(|root| root.to_string());
        vec![
            ("SOUVERAIN_PLAN", self.plan.name.clone()),
            ("SOUVERAIN_OUTCOME", outcome.to_owned()),
            ("SOUVERAIN_CID", cid.unwrap_or_default()),
            ("SOUVERAIN_ERROR", error.unwrap_or_default()),
        ]
    }

    /// Adds an entry for the whole run to the log. Each stage has its own entry before.
    fn record(&self) -> Result<(), Error> {
        let entry = &self.context.log_entry;
        entry.begin_with_late_check(self.home, Action::RUN)?;
        entry.add_detail("plan", &self.plan.name);
        for stage in &self.stages {
            entry.add_detail("stages", &stage.to_string());
        }
        if let Some(root) = self.root() {
            entry.add_subject(&root);
        }
        match &self.error {
            None => entry.record_success(),
            Some(error) => entry.record_failure(error),
        }
    }

    fn print_summary(&self, warnings: u64) -> Result<(), Error> {
        let summary = Summary {
            plan: &self.plan.name,
            ok: self.error.is_none(),
            cid: self.root().map(|root| root.to_string()),
            warnings,
            seconds: self.began.elapsed().as_secs_f64(),
            stages: &self.stages,
        };
        let stages: Vec<String> = self.stages.iter().map(ToString::to_string).collect();
        let text = format!(
            "{} {} in {:.1} s: {}",
            Printable(&self.plan.name),
            if summary.ok { "succeeded" } else { "failed" },
            summary.seconds,
            stages.join(", ")
        );
        self.context.ui.print_result("run", &summary, text)
    }
}

impl std::fmt::Display for FinishedStage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let outcome = match (self.ok, self.queued) {
            (true, true) => "queued",
            (true, false) => "ok",
            (false, _) => "failed",
        };
        write!(f, "{} {outcome}", self.stage)
    }
}

fn hook<'a>(key: &'static str, command: &'a str, timeout: TimeLimit) -> Hook<'a> {
    Hook {
        key,
        command,
        timeout,
    }
}
