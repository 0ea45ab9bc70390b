//! Erases one person from the databases, and from later restores.
//!
//! [`prepare`] searches, and [`Planned::apply`] makes the changes that it found. [`run`] does both, without a question in between.

use common::{Error, ErrorCode, Session, copy, input::KeyOptions, text::Printable};
pub use persons::{Action, DatabasePlan, FileAction, Step};
use persons::{CompletedErasure, PlannedErasure};
use protocol::log::entry;
use serde::Serialize;

use super::{
    Consent, PersonOptions, Search, Who, download,
    forward::{Tenants, count_and_names, name_of},
    log_requests, mirrors, rows, warn_of_all, warn_of_gaps,
};

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Options {
    pub person: PersonOptions,
    pub dry_run: bool,
    pub keys: KeyOptions,
    /// See [`Search::same_person_in`].
    pub same_person_in: Vec<String>,
    /// See [`Search::allow_ownerless`].
    pub allow_ownerless: bool,
}

impl Options {
    pub fn new(who: Who) -> Self {
        Self {
            person: PersonOptions::new(who),
            dry_run: false,
            keys: KeyOptions::default(),
            same_person_in: Vec::new(),
            allow_ownerless: false,
        }
    }
}

/// Numbers of rows, files and views that an erasure has changed or kept.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    pub deleted: u64,
    pub overwritten: u64,
    pub kept: u64,
    pub unlinked: u64,
    pub files: usize,
    pub views: usize,
    /// Ids of the requests that the erasure answers.
    pub requests: Vec<u64>,
    /// False if these requests stay open.
    pub closed: bool,
    /// Names of the hosted tenants that get the erasure with their deliveries.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tenants: Vec<String>,
    /// Names of the hosted tenants with deliveries of an earlier release, in which the server cannot search for the person.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unsearched_tenants: Vec<String>,
    /// Those of `tenants` that only hold rows of the tenant to which the request is limited.
    #[serde(skip)]
    pub(super) third_parties: Vec<String>,
}

#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Event<'a> {
    /// Changes to one database, before any is made.
    Plan(&'a DatabasePlan),
    /// The result, before the log gets its entry.
    Erased(&'a Report),
}

type OnEvent<'a> = &'a mut dyn FnMut(Event<'_>) -> Result<(), Error>;

/// Erasure of a person whom the databases or an earlier erasure know.
pub struct Planned<'a> {
    search: &'a Search<'a>,
    erasure: PlannedErasure<'a>,
}

/// Erases a person, including rows that appear after the search. Returns `None` in a dry run, and for an unknown person.
pub fn run(
    session: &Session,
    options: &Options,
    on_event: OnEvent<'_>,
) -> Result<Option<Report>, Error> {
    let search = Search::new(session, &options.person)?.same_person_in(&options.same_person_in);
    let search = search.allow_ownerless(options.allow_ownerless);
    run_in(&search, &options.keys, options.dry_run, on_event)
}

pub(super) fn run_in(
    search: &Search<'_>,
    keys: &KeyOptions,
    dry_run: bool,
    on_event: OnEvent<'_>,
) -> Result<Option<Report>, Error> {
    let planned = Planned::new(search, keys, on_event)?;
    if dry_run {
        warn_of_gaps(search.session, &[], &planned.erasure.gaps)?;
        Tenants::read(&search.home).preview(search.session, search.tenants.limit())?;
    }
    match dry_run || !planned.erasure.knows_person() {
        true => Ok(None),
        false => planned.erase(false, on_event).map(Some),
    }
}

/// Searches the databases, and changes nothing. Returns `None` for an unknown person.
pub fn prepare<'a>(
    search: &'a Search<'a>,
    keys: &KeyOptions,
    on_event: OnEvent<'_>,
) -> Result<Option<Planned<'a>>, Error> {
    let planned = Planned::new(search, keys, on_event)?;
    Ok(planned.erasure.knows_person().then_some(planned))
}

/// Returns true if a plan changes and keeps nothing.
pub fn is_empty(plan: &DatabasePlan) -> bool {
    plan.steps.is_empty() && plan.views.is_empty() && plan.files.is_empty()
}

impl<'a> Planned<'a> {
    /// Makes the planned changes. Fails if the databases have changed, so that the erasure would differ from the plan.
    pub fn apply(self, on_event: OnEvent<'_>) -> Result<Report, Error> {
        self.erase(true, on_event)
    }

    fn new(
        search: &'a Search<'a>,
        keys: &KeyOptions,
        on_event: OnEvent<'_>,
    ) -> Result<Self, Error> {
        let Search { session, home, .. } = search;
        // Only an earlier erasure of the same person needs an identity.
        let identities = match keys.is_any_given() {
            true => Some(keys.load(Some(home), &session.reporter)?),
            false => keys.load_without_prompt(Some(home)).ok(),
        };
        let step = session.step("searching");
        let erasure = PlannedErasure::new(
            home,
            search.inquiry(),
            identities.as_ref(),
            &session.progress,
        )?;
        drop(step);
        for plan in &erasure.plans {
            on_event(Event::Plan(plan))?;
            warn_of_all(session, &plan.warnings)?;
        }
        for vacancy in &erasure.ownerless {
            let has_consent = search.consent == Consent::OfOperator
                || (search.consent == Consent::OfPerson && vacancy.is_last);
            if vacancy.is_leading && !has_consent {
                return Err(Error::failed(Printable(&vacancy.text))
                    .with_code(ErrorCode::LastOwner)
                    .with_hint("nothing was erased; name another owner in the application, or pass `--allow-ownerless`"));
            }
            session.caution("last-owner", Printable(&vacancy.text))?;
        }
        if erasure.plans.iter().all(is_empty) {
            session.warn("person-not-found", match erasure.has_unread_erasures() {
                true => "no database has a row of this person; to use the keys of earlier erasures too, pass `--identity FILE`",
                false => "no database has a row of this person",
            })?;
        }
        Ok(Self { search, erasure })
    }

    fn erase(self, is_exact: bool, on_event: OnEvent<'_>) -> Result<Report, Error> {
        let Search { session, home, .. } = self.search;
        let mut mirrored = Vec::new();
        let erased = session.logged(|| {
            session
                .log_entry
                .begin(home, entry::Action::SUBJECT_ERASE)?;
            let step = session.step("erasing");
            let mut tenants = Tenants::read(home);
            for name in self.search.confirmed {
                tenants.confirm(name)?;
            }
            tenants.drop_replaced(session, &self.search.maps);
            tenants.excuse_others(home, self.search.tenants.limit());
            if let Some(limit) = self.search.tenants.limit() {
                tenants.cover_only(limit);
            }
            let (progress, marks) = (&session.progress, self.erasure.marks(home));
            let addressees = std::mem::take(&mut tenants.addressees);
            let publish = |forwarded| tenants.publish(session, forwarded);
            let result = self
                .erasure
                .run(home, &addressees, publish, is_exact, progress);
            mirrored.append(&mut tenants.told);
            let done = result.map_err(|error| self.search.censor(error.into()))?;
            let deleted = download::delete_marked(home, &marks, self.search.tenants.limit());
            drop(step);
            log_requests(session, &done.requests);
            let report = Report::new(&done, &tenants);
            let reported = (tenants.report_failures(session))
                .and(deleted.or_else(|error| warn_of_download(session, &error)))
                .and(report.send(session, &done, on_event));
            session.log_entry.record_printed(reported)?;
            Ok(report)
        });
        let sent = mirrors::update(session, home, mirrored);
        let sent = copy::erasures::exchange_with_all(session, home).and(sent);
        erased.and_then(|report| sent.map(|()| report))
    }
}

fn warn_of_download(session: &Session, error: &Error) -> Result<(), Error> {
    let text = format!("a download of the person may stay until its link expires: {error}");
    warn_of_all(session, &[text])
}

impl Report {
    /// Returns the numbers of rows, such as `2 rows deleted, 1 overwritten, 0 kept, 0 unlinked`.
    pub fn row_counts(&self) -> String {
        let (deleted, overwritten) = (rows(self.deleted), self.overwritten);
        let (kept, unlinked) = (self.kept, self.unlinked);
        format!("{deleted} deleted, {overwritten} overwritten, {kept} kept, {unlinked} unlinked")
    }

    fn new(erasure: &CompletedErasure, tenants: &Tenants) -> Self {
        let done = &erasure.plans;
        let files = done.iter().flat_map(|plan| &plan.files);
        let count = |actions: &[Action]| -> u64 {
            let steps = done.iter().flat_map(|plan| &plan.steps);
            steps
                .filter(|step| actions.contains(&step.action))
                .map(|step| step.rows)
                .sum()
        };
        Self {
            deleted: count(&[Action::Delete]),
            overwritten: count(&[Action::Overwrite, Action::OverwriteNeeded]),
            kept: count(&[
                Action::Keep,
                Action::KeepOverwritten,
                Action::KeepForTenants,
            ]),
            unlinked: count(&[Action::Unlink]),
            files: files
                .filter(|(_, action)| *action == FileAction::Delete)
                .count(),
            views: done.iter().map(|plan| plan.views.len()).sum(),
            requests: erasure.requests.clone(),
            closed: erasure.gaps.is_empty(),
            tenants: tenants.names.clone(),
            unsearched_tenants: tenants.unnoted.clone(),
            third_parties: erasure
                .third_parties
                .iter()
                .map(|home| name_of(home))
                .collect(),
        }
    }

    /// Gives the result to the log entry, the observer and `on_event`.
    fn send(
        &self,
        session: &Session,
        erasure: &CompletedErasure,
        on_event: OnEvent<'_>,
    ) -> Result<(), Error> {
        warn_of_gaps(session, &erasure.requests, &erasure.gaps)?;
        for plan in &erasure.plans {
            session.log_entry.add_detail("database", &plan.database);
            warn_of_all(session, &plan.warnings)?;
        }
        session.log_entry.add_detail("rows", &self.row_counts());
        if self.files > 0 {
            session
                .log_entry
                .add_detail("files", &self.files.to_string());
        }
        if !self.tenants.is_empty() {
            let names = self.tenants.join(", ");
            session.log_entry.add_detail("tenants", &names);
        }
        if !self.unsearched_tenants.is_empty() {
            let names = count_and_names(&self.unsearched_tenants);
            session.log_entry.add_detail("unsearched", &names);
        }
        on_event(Event::Erased(self))?;
        session.note("keep a new copy of the list of erasures outside this home: `souverain subject erasures FILE`");
        Ok(())
    }
}
