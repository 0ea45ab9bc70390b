//! Plans: named exports with their verification, copies, drills and retention, in `plans.toml` of the home.
//!
//! Each table of a plan has the options of the use case with its name. [`crate::run`] executes a plan.

mod accept;
mod deliveries;
mod edit;
mod entry;
mod file;
pub(crate) mod frequent;
mod intake;
mod lines;
mod owners;
pub(crate) mod promised;
mod removal;
mod rows;
mod schedule;
mod setting;
mod stage;
pub mod state;
pub mod timer;

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use common::{
    Error, ErrorCode, Session, copy, drill,
    export::{
        self,
        binding::{OTHER_CUSTOMERS, warn_if_unbound},
    },
    forget,
    input::{Age, TimeLimit, nearest},
    pin,
    text::Printable,
    verify,
};
use jiff::Span;
use protocol::manifest::WarningKind;

#[doc(hidden)]
pub use self::intake::Intake;
pub(crate) use self::owners::UNDECIDED;
pub use self::{
    accept::{Acceptance, prepare_accept},
    deliveries::DatabaseTenant,
    edit::{Planned, prepare_add, prepare_set},
    frequent::Changes,
    owners::{MigrationOptions, Owners, TableOwner},
    removal::{Removal, prepare_remove},
    rows::{bind_tenants, check_tenant, is_spelling_of_tenant},
    schedule::{Schedule, ScheduleError},
    setting::Setting,
    stage::Stage,
    state::{LastRun, is_running},
};

/// Default time limit of the commands before and after a run.
const HOOK_TIMEOUT: TimeLimit = TimeLimit(Duration::from_secs(600));

/// A named export with everything that belongs to it. A run gives each stage its snapshot.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Plan {
    pub name: String,
    pub sources: Vec<String>,
    /// Age of the last good export at which `souverain status` fails.
    pub max_age: Option<Age>,
    /// Cron expression by which `souverain serve` runs the plan.
    pub schedule: Option<String>,
    pub time_zone: Option<String>,
    /// Time between the starts of two rounds, which deliver only to the tenants that have changed.
    pub every: Option<Duration>,
    pub changes: Changes,
    /// Codes, and parts of texts, of warnings that do not make a run fail.
    pub accepted_warnings: Vec<String>,
    /// File that each run replaces by a copy of the new snapshot.
    pub car: Option<PathBuf>,
    /// Shell command to run before the export.
    pub before: Option<String>,
    /// Shell command to run at the end, also after a failure.
    pub after: Option<String>,
    pub hook_timeout: TimeLimit,
    /// Makes `souverain serve` keep an agent running for the home.
    pub agent: bool,
    /// Lets the tenant of a server change the plan, which may then use only the roots and URLs of that tenant.
    pub restricted: bool,
    /// Lets the tenant of a server have all rows of a database that other tenants use too.
    pub whole_database: bool,
    /// Options of the export, with the sources, and with the name of the plan as a tag.
    pub export: export::Options,
    pub verify: Option<verify::Options>,
    pub copy: Option<copy::Options>,
    pub pin: Option<pin::Options>,
    pub drill: Option<drill::Options>,
    /// Rules for the snapshots with the tag of the plan.
    pub forget: Option<forget::Options>,
}

/// Returns the plans of a home, in the order of the file.
pub fn read(home: &Path) -> Result<Vec<Plan>, Error> {
    let _visit = store::backing::visit(home)?;
    let path = file::path(home);
    file::parse(&path, &file::text(&path)?)
}

/// Returns the plans in the text of a file.
pub fn parse(text: &str) -> Result<Vec<Plan>, Error> {
    file::parse(&file::path(Path::new("")), text)
}

/// Returns the plan with this name.
pub fn find(home: &Path, name: &str) -> Result<Plan, Error> {
    select(read(home)?, name)
}

/// Returns the plans with these names. Without names, returns all.
pub fn find_all(home: &Path, names: &[String]) -> Result<Vec<Plan>, Error> {
    match names {
        [] => read(home),
        names => names.iter().map(|name| find(home, name)).collect(),
    }
}

impl Plan {
    fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            sources: Vec::new(),
            max_age: None,
            schedule: None,
            time_zone: None,
            every: None,
            changes: Changes::Auto,
            accepted_warnings: Vec::new(),
            car: None,
            before: None,
            after: None,
            hook_timeout: HOOK_TIMEOUT,
            agent: false,
            restricted: false,
            whole_database: false,
            export: export::Options::default(),
            verify: None,
            copy: None,
            pin: None,
            drill: None,
            forget: None,
        }
    }

    /// Returns a plan that has only an export.
    pub(crate) fn of_export(name: &str, export: export::Options) -> Self {
        Self {
            export,
            ..Self::new(name)
        }
    }

    /// Checks that the sources can be opened.
    pub fn check_sources(&self, session: &Session) -> Result<(), Error> {
        if self.delivers() {
            return self.check_database(session);
        }
        if self.export.tenant.rows.has_tenant() {
            warn_if_unbound(session, &self.name)?;
        }
        session.reporter.counting_anew(|| {
            // This consent decides whether a run can read the database. A check still shows all other warnings.
            if self
                .accepted_warnings
                .iter()
                .any(|one| one == OTHER_CUSTOMERS || one.is_empty())
            {
                session.reporter.expect_warnings([OTHER_CUSTOMERS]);
            }
            self.export.check_sources(session, &session.open_home()?)
        })
    }

    /// Returns the greatest age of the last export if the schedule works: its interval, and two hours for the run.
    #[must_use]
    pub fn scheduled_age(&self) -> Option<Age> {
        let schedule = Schedule::new(self.schedule.as_ref()?, self.time_zone.as_deref()).ok()?;
        let hours = (schedule.current_interval()? + 3599) / 3600 + 2;
        Span::new().try_hours(hours).ok().map(Age)
    }

    /// Returns the codes of the warnings that mean no lost data, or that follow from the options in every run.
    pub(crate) fn expected_warnings(&self) -> impl Iterator<Item = &'static str> {
        let (export, selection) = (&self.export, &self.export.selection);
        let chooses_tables = !selection.tables.is_empty() || !selection.exclude_tables.is_empty();
        let kinds = [
            // Other errors than missing permissions stay warnings, because the disk may be failing.
            (WarningKind::Denied, export.skip_unreadable),
            (
                WarningKind::Unlinked,
                export.tenant.rows.foreign_rows.is_some(),
            ),
            (WarningKind::DanglingKey, chooses_tables),
            (WarningKind::Grants, true),
            (WarningKind::OwnCopies, true),
            (WarningKind::UntestedExtension, true),
        ];
        let expected = kinds.into_iter().filter(|(_, is_expected)| *is_expected);
        expected.map(|(kind, _)| kind.code())
    }
}

fn select(mut plans: Vec<Plan>, name: &str) -> Result<Plan, Error> {
    match plans.iter().position(|plan| plan.name == name) {
        Some(place) => Ok(plans.swap_remove(place)),
        None => Err(unknown(name, plans.iter().map(|plan| plan.name.as_str()))),
    }
}

fn unknown<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> Error {
    let known: Vec<&str> = known.collect();
    let error = Error::failed(format!("there is no plan {}", Printable(name)))
        .with_code(ErrorCode::NoSuchPlan);
    match (nearest(name, known.iter().copied()), known.as_slice()) {
        (Some(meant), _) => error.with_hint(format!("did you mean `{meant}`?")),
        (None, []) => error.with_hint("`souverain plan add NAME SOURCE…` adds a plan"),
        (None, known) => error.with_hint(format!("the plans of this home: {}", known.join(", "))),
    }
}

/// Splits a source into its prefix, such as `sqlite:` or nothing, and its path. Returns `None` for an address.
fn split_source(source: &str) -> Option<(&str, &str)> {
    if source.contains("://") || connectors::is_remote(source.as_ref()) {
        return None;
    }
    let prefix_len = match connectors::has_prefix(source.as_ref()) {
        true => source.find(':').map_or(0, |colon| colon + 1),
        false => 0,
    };
    Some(source.split_at(prefix_len))
}
