//! Says whether the last runs, exports, verifications and copies worked.

mod copies;
mod exports;
mod findings;
mod held;
mod node;
mod scrub;
mod server;
mod subscriptions;
mod tenants;
mod watched;
mod witnessed;

use std::collections::{BTreeMap, BTreeSet};

use cid::Cid;
use common::{
    Error, Session,
    erased_keys::{self, Unconfirmed},
    hosted::Hosted,
    input::Age,
    text::{Printable, SourceLabels},
};
use delivery::{Severity, roster::Cause};
use jiff::{Timestamp, tz::TimeZone};
use operator::plan::{self, LastRun, Plan};
use snapshot::{
    catalog::{self, SourceId},
    clock,
    retention::ClockDoubt,
};
use store::{Store, free_space};
use subscriber::live_copy;

use self::{copies::Copies, exports::Export, findings::Findings};

pub use delivery::rounds::audit::watch::Health as Watched;
pub use holders::copies::CopyState;

pub use self::{
    copies::HeldCopy,
    exports::LastTimes,
    findings::Finding,
    held::{Held, Unreadable},
    node::Node,
    server::StateCopy,
    subscriptions::Subscribed,
    tenants::{TenantProblem, TenantState, Tenants},
    witnessed::Witnessed,
};
pub use common::hosted::TenantDisk;

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Plans to print [default: all plans and sources]
    #[arg(value_name = "PLAN")]
    pub plans: Vec<String>,
    /// Fail if the last good export of a plan is older than this, such as 26h. Without plans, this applies to all sources
    #[arg(long, value_name = "AGE")]
    pub max_age: Option<Age>,
}

/// A plan, or a source that no plan exports.
#[derive(Debug)]
#[non_exhaustive]
pub struct Subject {
    pub plan: Option<String>,
    pub sources: Vec<String>,
    pub max_age: Option<Age>,
    pub last: LastTimes,
    /// True for a plan whose snapshots are in the homes of tenants. Its last run says when it has delivered.
    pub delivers: bool,
    /// `None` if the plan never ran, and for sources without a plan.
    pub last_run: Option<LastRun>,
    /// Number of tenants to which the plan does not deliver as it should.
    pub failing_tenants: usize,
}

/// Reason why a subject needs attention.
#[derive(Clone, Copy, Debug)]
pub enum Problem<'a> {
    RunFailed(&'a str),
    Damaged,
    WrongClock(ClockDoubt),
    TooOld,
}

/// Describes the losses of a restored server that no node or holder reports.
#[doc(hidden)]
#[must_use]
pub fn undone_by_restore() -> String {
    // The bucket of a shared state keeps the revocations.
    let tokens = if store::backing::installed().is_some() {
        ""
    } else {
        "Tokens that you have revoked since then work again once you confirm. Check `souverain token list` first, and repeat `souverain token revoke ID`.\n  "
    };
    format!(
        "If the server was restored from a backup:\n  {tokens}\
        The register lacks later erasures, as does the server's own list unless a directory or bucket of `souverain copy add` has them. Add your newest copy of the list with `souverain subject erasures --add FILE`, or repeat each `souverain subject erase WHO`."
    )
}

/// Part of the status.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub enum Event<'a> {
    /// A plan or source, and its problems.
    Subject(&'a Subject, &'a [Problem<'a>]),
    /// A copy at a holder. With `forgotten`, the home no longer has the snapshot.
    Copy {
        root: &'a Cid,
        copy: &'a HeldCopy,
        forgotten: bool,
    },
    Subscription(&'a Subscribed),
    /// A live copy or the command of the subscription before it.
    LiveCopy(&'a live_copy::Health),
    Witnessed(&'a Witnessed),
    /// The promises in a log of rounds that this node follows by its key.
    Watched(&'a Watched),
    Held(&'a Held),
    Unreadable(&'a Unreadable),
    /// A snapshot that is not repaired. With `held`, it is a copy for a peer.
    Damaged {
        root: Cid,
        held: bool,
    },
    /// A member that has not confirmed an erasure.
    Unconfirmed(&'a Unconfirmed),
    /// The tenants that this home hosts.
    Tenants(&'a Tenants<'a>),
    StateCopy(&'a StateCopy),
    /// The reason for which the server signs no round.
    RoundsHeld(&'a str),
}

pub type OnEvent<'a> = &'a mut dyn FnMut(Event<'_>) -> Result<(), Error>;

#[derive(Debug)]
#[non_exhaustive]
pub struct Report {
    /// Free space on the disk of the home.
    pub free_bytes: u64,
    /// Most important problem, with a hint. `None` if all is well.
    pub problem: Option<Error>,
    /// All causes, with the most important one first.
    pub findings: Vec<Finding>,
    pub(crate) concerns: Vec<subscriptions::Concern>,
}

/// Reports each part as soon as it is read, so that a damaged file does not hide the parts before it.
pub fn run(session: &Session, options: &Options, on_event: OnEvent<'_>) -> Result<Report, Error> {
    let home = session.open_home()?;
    session.skip_refill();
    let listed = catalog::snapshots(&session.open_store_to_read("status")?)?;
    let copies = Copies::read(&home, &listed)?;
    let mut subjects = options.subjects(session, &copies)?;
    let hosted = if options.plans.is_empty() || subjects.iter().any(|one| one.delivers) {
        Hosted::find(home.path())
    } else {
        Ok(None)
    };
    for subject in subjects.iter_mut().filter(|one| one.delivers) {
        if let (Ok(Some(hosted)), Some(plan)) = (&hosted, &subject.plan) {
            subject.last_run = subject.last_run.take().map(|run| run.amended(hosted, plan));
            subject.failing_tenants = hosted.failing(plan).count();
        }
    }
    let mut failing = Vec::new();
    for subject in &subjects {
        let problems = subject.problems();
        on_event(Event::Subject(subject, &problems))?;
        failing.extend(problems.into_iter().next().map(|first| (subject, first)));
    }
    let hosted = hosted?;
    let mut groups = Vec::new();
    let mut hold_error = None;
    if let Some(hosted) = &hosted {
        groups = hosted.groups(&options.plans);
        on_event(Event::Tenants(&Tenants::of(hosted, &groups)?))?;
        hold_error = server::report(home.path(), hosted, on_event)?;
        if groups.iter().any(|group| group.cause == Cause::Rollback) {
            session.note(undone_by_restore());
        }
        hosted
            .overview
            .notes
            .iter()
            .for_each(|note| session.note(note));
    }
    let mut concerns = Vec::new();
    let mut subscribed = Findings::default();
    if options.plans.is_empty() {
        subscriptions::report(session, &home, &mut subscribed, &mut concerns, on_event)?;
        let watched = watched::report(home.path(), on_event).unwrap_or_else(Some);
        subscribed.add_error("watched", watched);
    }
    let fork_error = if options.plans.is_empty() || hosted.is_some() {
        witnessed::report(session, home.path(), on_event).unwrap_or_else(Some)
    } else {
        None
    };
    let copy_error = copies.report(&listed, &options.plans, on_event)?;
    let copy_error =
        copy_error.or_else(|| common::copy::erasures::first_behind(&home).unwrap_or_else(Some));
    let held_error = if options.plans.is_empty() {
        held::report(&home, on_event)?.or(scrub::report(session, &home, on_event)?)
    } else {
        None
    };
    for member in erased_keys::unconfirmed(&home)? {
        on_event(Event::Unconfirmed(&member))?;
    }

    // The cause of a tenant says more than the failure of its run, which says more than a passed promise.
    let mut found = Findings::default();
    let (overdue, others): (Vec<_>, Vec<_>) = groups
        .into_iter()
        .partition(|group| group.cause == Cause::Overdue || group.severity != Severity::Problem);
    for group in others {
        found.add(group.clone().with_cause(group.cause.name()));
    }
    for (subject, problem) in &failing {
        let is_explained = matches!(problem, Problem::RunFailed(_))
            && subject
                .last_run
                .as_ref()
                .is_some_and(|run| run.is_of_tenants);
        if !is_explained || found.error.is_none() {
            let error = explain(
                session,
                subject,
                problem,
                failing.len() - 1,
                held_error.is_some(),
            );
            let has_overdue = overdue
                .iter()
                .any(|group| group.cause == Cause::Overdue && group.plan == subject.plan);
            if matches!(problem, Problem::TooOld) && has_overdue {
                found.error.get_or_insert(error);
            } else {
                let can_run = matches!(problem, Problem::RunFailed(_) | Problem::TooOld);
                found.add_plan(subject.plan.as_deref(), can_run, error);
            }
        }
    }
    for group in overdue {
        found.add(group.clone().with_cause(group.cause.name()));
    }
    found.add_error("rounds", hold_error);
    found.all.extend(subscribed.all);
    found.error = found.error.or(subscribed.error);
    found.add_error("forked", fork_error);
    found.add_error("held", held_error);
    found.add_error("copy", copy_error);

    Ok(Report {
        free_bytes: free_space(home.path()),
        problem: found.error,
        findings: found.all,
        concerns,
    })
}

/// Returns the error for the first subject with a problem. `more` is the number of the others.
fn explain(
    session: &Session,
    first: &Subject,
    problem: &Problem<'_>,
    more: usize,
    can_repair: bool,
) -> Error {
    let name = first.name();
    let mut message = match problem {
        Problem::RunFailed(error) => format!("the last run of {name} failed: {error}"),
        Problem::Damaged => format!("a snapshot of {name} is damaged"),
        Problem::WrongClock(doubt) => {
            format!("the dates of {name} show a wrong clock: {doubt}")
        }
        Problem::TooOld if first.delivers => format!("the last delivery of {name} is too old"),
        Problem::TooOld => format!("the last good export of {name} is too old"),
    };
    if more > 0 {
        message.push_str(&format!(" ({more} more with problems are listed above)"));
    }
    Error::failed(message).with_hint(match &first.plan {
            _ if matches!(problem, Problem::Damaged) && can_repair => {
                "`souverain verify --all --repair` fetches the damaged blocks from holders"
                    .to_owned()
            }
            plan if matches!(problem, Problem::WrongClock(_)) => format!(
                "the clock shows {}; once it is right, `souverain {} --accept-gap` exports now, and confirms the time",
                session.now(),
                plan.as_ref().map_or("export SOURCE".to_owned(), |plan| format!("run {plan}"))
            ),
            Some(plan) => format!("`souverain run {plan}` exports now, and shows errors"),
            None => "`souverain export` exports now, and shows errors".to_owned(),
        })
}

impl Options {
    fn subjects(&self, session: &Session, copies: &Copies) -> Result<Vec<Subject>, Error> {
        let home = session.open_home()?;
        let plans = plan::find_all(home.path(), &self.plans)?;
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
            max_age: self.max_age.or_else(|| plan.allowed_age()),
            delivers: plan.delivers(),
            last: LastTimes::of(exports),
            last_run,
            failing_tenants: 0,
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
            delivers: false,
            last_run: None,
            failing_tenants: 0,
        });
        let mut sources: Vec<Subject> = sources.collect();
        sources.sort_by(|a, b| a.sources.cmp(&b.sources));
        sources
    }
}

impl Subject {
    pub fn name(&self) -> String {
        let name = self.plan.clone().unwrap_or_else(|| self.sources.join(", "));
        Printable(&name).to_string()
    }

    /// Returns the time of the last good export, or of the last run that delivered.
    pub fn exported(&self) -> Option<&str> {
        if self.delivers {
            self.last_run.as_ref()?.delivered.as_deref()
        } else {
            Some(&self.last.export.as_ref()?.1)
        }
    }

    fn is_overdue(&self) -> bool {
        let Some(Age(max_age)) = self.max_age else {
            return false;
        };
        let exported = (self.exported()).and_then(|time| time.parse::<Timestamp>().ok());
        let oldest = clock::now().to_zoned(TimeZone::UTC).checked_sub(max_age);
        // A span beyond the range of the calendar allows any age.
        let oldest = oldest.map_or(Timestamp::MIN, |oldest| oldest.timestamp());
        exported.is_none_or(|exported| exported < oldest || clock::is_ahead(exported, clock::now()))
    }

    /// Returns the problems, with the most important one first.
    pub fn problems(&self) -> Vec<Problem<'_>> {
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
}
