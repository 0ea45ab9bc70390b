//! `souverain status`: says whether the last runs and exports worked.

mod copies;
pub(super) mod erasures;
mod exports;
mod held;
mod scrub;

use std::collections::{BTreeMap, BTreeSet};

use jiff::{Timestamp, tz::TimeZone};
use operations::{
    Error,
    input::Age,
    text::{Printable, Size, SourceLabels},
};
use serde::Serialize;
use snapshot::{
    catalog::{self, SourceId},
    clock,
    retention::ClockDoubt,
};
use store::{Store, free_space};

use self::{
    copies::Copies,
    exports::{Export, LastTimes},
};
use super::{
    copy::day,
    plan::{self, Plan},
    run::LastRun,
};
use crate::context::Context;

/// Print when each plan and source was last exported, verified and copied
///
/// An export is good if it lacks no data, has a plausible date, and no later verification found damage. The exit code is 1 if the last run of a plan failed,
/// if the newest snapshot or the last verified one is damaged, if the dates of the exports show a wrong clock, or if the last good export of a plan is older than its `max-age` in
/// plans.toml. Without this key, the limit of a plan with a schedule is its interval and two hours. Sources that no plan exports have a line of their own.
///
/// Damage that the scrubber could not repair also gives the exit code 1. Members that have not confirmed an erasure are listed.
///
/// Each copy at a holder has a line too. The exit code is also 1 if a copy or its check failed, or if it has waited for 26 hours.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Plans to print [default: all plans and sources]
    #[arg(value_name = "PLAN")]
    plans: Vec<String>,
    /// Fail if the last good export of a plan is older than this, such as 26h. Without plans, this applies to all sources
    #[arg(long, value_name = "AGE")]
    max_age: Option<Age>,
}

/// A plan, or a source that no plan exports.
struct Subject {
    plan: Option<String>,
    sources: Vec<String>,
    max_age: Option<Age>,
    last: LastTimes,
    /// `None` if the plan never ran, and for sources without a plan.
    last_run: Option<LastRun>,
}

/// Reason for the exit code 1.
enum Problem<'a> {
    RunFailed(&'a str),
    Damaged,
    WrongClock(ClockDoubt),
    TooOld,
}

#[derive(Serialize)]
struct JsonStatus<'a> {
    plan: Option<&'a str>,
    sources: &'a [String],
    ok: bool,
    cid: Option<String>,
    exported: Option<&'a str>,
    verified: Option<&'a str>,
    damaged: bool,
    lacks_data: bool,
    /// Reason to think that the clock is or was wrong.
    clock_error: Option<String>,
    copied: Option<&'a str>,
    copied_to: Option<&'a str>,
    ran: Option<&'a str>,
    run_error: Option<&'a str>,
}

#[derive(Serialize)]
struct JsonDisk {
    free_bytes: u64,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let listed = catalog::snapshots(&context.open_store_to_read("status")?)?;
        let copies = Copies::read(&home, &listed)?;
        let subjects = self.subjects(context, &copies)?;
        let mut failing = Vec::new();
        for subject in &subjects {
            let problems = subject.problems();
            subject.print(context, &problems)?;
            failing.extend(problems.into_iter().next().map(|first| (subject, first)));
        }
        let copy_error = copies.print(context, &listed, &self.plans)?;
        let held_error = match self.plans.is_empty() {
            true => held::print(context, &home)?.or(scrub::print(context, &home)?),
            false => None,
        };
        erasures::print(context, &home)?;
        let free_bytes = free_space(home.path());
        let text = format!("free space: {}", Size(free_bytes));
        context
            .ui
            .print_result("disk", &JsonDisk { free_bytes }, text)?;
        let Some((first, problem)) = failing.first() else {
            return held_error.or(copy_error).map_or(Ok(()), Err);
        };
        let name = first.name();
        let mut message = match problem {
            Problem::RunFailed(error) => format!("the last run of {name} failed: {error}"),
            Problem::Damaged => format!("a snapshot of {name} is damaged"),
            Problem::WrongClock(doubt) => {
                format!("the dates of {name} show a wrong clock: {doubt}")
            }
            Problem::TooOld => format!("the last good export of {name} is too old"),
        };
        if failing.len() > 1 {
            let more = failing.len() - 1;
            message.push_str(&format!(" ({more} more with problems are listed above)"));
        }
        Err(Error::failed(message).with_hint(match &first.plan {
            _ if matches!(problem, Problem::Damaged) && held_error.is_some() => {
                "`souverain verify --all --repair` fetches the damaged blocks from holders"
                    .to_owned()
            }
            plan if matches!(problem, Problem::WrongClock(_)) => format!(
                "the clock shows {}; once it is right, `souverain {} --accept-gap` exports now, and confirms the time",
                context.now(),
                plan.as_ref().map_or("export SOURCE".to_owned(), |plan| format!("run {plan}"))
            ),
            Some(plan) => format!("`souverain run {plan}` exports now, and shows errors"),
            None => "`souverain export` exports now, and shows errors".to_owned(),
        }))
    }

    fn subjects(&self, context: &Context, copies: &Copies) -> Result<Vec<Subject>, Error> {
        let home = context.open_home()?;
        let plans = match self.plans.as_slice() {
            [] => plan::read(home.path())?,
            names => {
                let plans = names.iter().map(|name| plan::find(home.path(), name));
                plans.collect::<Result<_, _>>()?
            }
        };
        let store = Store::open_read(home.path(), "status")?;
        let exports = Export::all(&store, copies)?;
        let mut subjects: Vec<Subject> = Vec::new();
        let mut planned = BTreeSet::new();
        for plan in &plans {
            let of_plan = exports
                .iter()
                .filter(|export| export.snapshot.record.tags.contains(&plan.name));
            planned.extend(
                of_plan
                    .clone()
                    .flat_map(|export| &export.snapshot.record.source_ids),
            );
            let last_run = LastRun::read(home.path(), &plan.name)?;
            subjects.push(self.plan(plan, last_run, of_plan));
        }
        if self.plans.is_empty() {
            let labels = SourceLabels::read(&store)?;
            let has_plans = !plans.is_empty();
            subjects.extend(self.sources(&exports, &planned, &labels, has_plans));
        }
        Ok(subjects)
    }

    fn plan<'a>(
        &self,
        plan: &Plan,
        last_run: Option<LastRun>,
        exports: impl Iterator<Item = &'a Export>,
    ) -> Subject {
        Subject {
            plan: Some(plan.name.clone()),
            sources: plan.sources.clone(),
            max_age: self.max_age.or(plan.max_age).or(plan.scheduled_age()),
            last: LastTimes::of(exports),
            last_run,
        }
    }

    /// Returns the sources that no plan exports.
    fn sources(
        &self,
        exports: &[Export],
        planned: &BTreeSet<&SourceId>,
        labels: &SourceLabels,
        has_plans: bool,
    ) -> Vec<Subject> {
        let mut names = BTreeMap::new();
        for Export { snapshot, .. } in exports {
            let ids = snapshot.record.source_ids.iter();
            names.extend(ids.zip(labels.of(&snapshot.record)));
        }
        names.retain(|id, _| !planned.contains(id));
        let sources = names.into_iter().map(|(id, name)| Subject {
            plan: None,
            sources: vec![name],
            max_age: self.max_age.filter(|_| !has_plans),
            last: LastTimes::of(
                exports
                    .iter()
                    .filter(|export| export.snapshot.record.source_ids.contains(id)),
            ),
            last_run: None,
        });
        let mut sources: Vec<Subject> = sources.collect();
        sources.sort_by(|a, b| a.sources.cmp(&b.sources));
        sources
    }
}

impl Subject {
    fn name(&self) -> String {
        let name = self.plan.clone().unwrap_or_else(|| self.sources.join(", "));
        Printable(&name).to_string()
    }

    fn is_overdue(&self) -> bool {
        let Some(Age(max_age)) = self.max_age else {
            return false;
        };
        let exported = self.last.export.as_ref();
        let exported = exported.and_then(|(_, created)| created.parse::<Timestamp>().ok());
        let oldest = clock::now().to_zoned(TimeZone::UTC).checked_sub(max_age);
        // A span beyond the range of the calendar allows any age.
        let oldest = oldest.map_or(Timestamp::MIN, |oldest| oldest.timestamp());
        exported.is_none_or(|exported| exported < oldest || clock::is_ahead(exported, clock::now()))
    }

    /// Returns the problems, with the most important one first.
    fn problems(&self) -> Vec<Problem<'_>> {
        let error = self.last_run.as_ref().and_then(|run| run.error.as_deref());
        let mut problems: Vec<Problem<'_>> = error.map(Problem::RunFailed).into_iter().collect();
        problems.extend(self.last.is_damaged().then_some(Problem::Damaged));
        // Without a plan, a source can well be exported once in some years.
        let is_expected =
            |doubt: &ClockDoubt| self.plan.is_none() && matches!(doubt, ClockDoubt::Gap { .. });
        let doubt = self
            .last
            .doubt
            .filter(|doubt| doubt.is_serious() && !is_expected(doubt));
        problems.extend(doubt.map(Problem::WrongClock));
        problems.extend(self.is_overdue().then_some(Problem::TooOld));
        problems
    }

    fn print(&self, context: &Context, problems: &[Problem<'_>]) -> Result<(), Error> {
        let LastTimes {
            export,
            verified,
            copied,
            ..
        } = &self.last;
        let last_run = self.last_run.as_ref();
        let status = JsonStatus {
            plan: self.plan.as_deref(),
            sources: &self.sources,
            ok: problems.is_empty(),
            cid: export.as_ref().map(|(root, _)| root.to_string()),
            exported: export.as_ref().map(|(_, created)| created.as_str()),
            verified: verified.as_ref().map(|verified| verified.time.as_str()),
            damaged: self.last.is_damaged(),
            lacks_data: self.last.newest_lacks_data,
            clock_error: problems.iter().find_map(|problem| match problem {
                Problem::WrongClock(doubt) => Some(doubt.to_string()),
                _ => None,
            }),
            copied: copied.as_ref().map(|copied| copied.time.as_str()),
            copied_to: copied.as_ref().map(|copied| copied.place.as_str()),
            ran: last_run.map(|run| run.time.as_str()),
            run_error: last_run.and_then(|run| run.error.as_deref()),
        };
        let checked = match verified {
            Some(verified) if verified.is_damaged => "found damaged",
            _ => "verified",
        };
        let mut text = format!(
            "{}  {}  {}  {}",
            self.name(),
            event("exported", status.exported),
            event(checked, status.verified),
            event("copied", status.copied)
        );
        if let Some(place) = status.copied_to {
            text.push_str(&format!(" to {}", Printable(place)));
        }
        if status.lacks_data {
            text.push_str("  the newest snapshot may lack data");
        }
        if let (Some(ClockDoubt::Gap { from, to, .. }), None) =
            (self.last.doubt, &status.clock_error)
        {
            text.push_str(&format!("  after a gap from {} to {}", day(from), day(to)));
        }
        for problem in problems {
            text.push_str(&match problem {
                Problem::RunFailed(error) => {
                    format!("  {}: {}", event("FAILED", status.ran), Printable(error))
                }
                Problem::Damaged => "  DAMAGED".to_owned(),
                Problem::WrongClock(doubt) => format!("  WRONG CLOCK: {doubt}"),
                Problem::TooOld => "  TOO OLD".to_owned(),
            });
        }
        context.ui.print_result("status", &status, text)
    }
}

/// Returns a text such as `verified 5 hours ago` or `never copied`.
fn event(event: &str, time: Option<&str>) -> String {
    let Some(time) = time else {
        return format!("never {event}");
    };
    let Ok(then) = time.parse::<Timestamp>() else {
        return format!("{event} {}", Printable(time));
    };
    if clock::is_ahead(then, clock::now()) {
        return format!("{event} in the future ({})", day(then));
    }
    let minutes = clock::now().duration_since(then).as_mins();
    let (count, unit) = match minutes {
        ..1 => return format!("{event} just now"),
        1..120 => (minutes, "minutes"),
        120..2880 => (minutes / 60, "hours"),
        _ => (minutes / 1440, "days"),
    };
    match count {
        1 => format!("{event} 1 minute ago"),
        _ => format!("{event} {count} {unit} ago"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_have_an_age() {
        let ago = |minutes: i64| {
            let time = clock::now() - jiff::SignedDuration::from_mins(minutes);
            event("exported", Some(&time.to_string()))
        };
        for (minutes, expected) in [
            (-5, "exported just now"),
            (0, "exported just now"),
            (1, "exported 1 minute ago"),
            (119, "exported 119 minutes ago"),
            (1560, "exported 26 hours ago"),
            (2880, "exported 2 days ago"),
        ] {
            assert_eq!(ago(minutes), expected);
        }
        assert!(ago(-1440).starts_with("exported in the future (2"));
        assert_eq!(event("copied", None), "never copied");
    }
}
