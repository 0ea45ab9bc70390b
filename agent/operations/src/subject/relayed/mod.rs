//! Answers a request that an application has sent to a server.
//!
//! The server stores all that this use case says. So no result, warning or error names the person or a file, and a tenant learns
//! nothing about other tenants.

mod outcome;

use common::{
    Error, Session, Warning, export::binding, input::KeyOptions, plain_files::warn_of_cautions,
    privacy_files::Xlsx,
};
use delivery::{account::Binding, roster::Roster};
use persons::{Language, PersonalData, Register, Scope};
use protocol::log::entry;
use serde::{Deserialize, Serialize};

use self::outcome::Outcome;
pub use self::outcome::{Erased, Step};
pub use super::discretion::Cause;
use super::{
    PersonOptions, Search, TenantName, Who,
    discretion::Censor,
    download::Writer,
    erase,
    export::Count,
    log_requests,
    requests::{self, Change},
    warn_of_all, warn_of_gaps,
};

const STAYS_OPEN: &str = "request-stays-open";

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Options {
    pub who: Who,
    pub task: Task,
    /// URLs of the databases to search. By default, these are all that have a map.
    pub databases: Vec<String>,
    pub tenant: Option<TenantName>,
    pub all_tenants: bool,
    /// True if a tenant has sent the request, and reads the results.
    pub is_from_tenant: bool,
    /// Text before the number in the id of each request.
    pub id_prefix: String,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "snake_case")]
#[non_exhaustive]
pub enum Task {
    /// Writes a [download](super::download) with the id of the session.
    Export(Download),
    Erase {
        dry_run: bool,
        /// Request that was registered only for this task. It is closed if no row has the person.
        request: Option<u64>,
    },
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Download {
    /// Public part of the key in the link.
    pub recipient: String,
    pub portable: bool,
    pub xlsx: bool,
    pub language: Option<String>,
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Exported {
    pub requests: Vec<String>,
    pub closed: bool,
    pub files: usize,
    pub secrets: Vec<String>,
}

#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Event<'a> {
    Table(Count<'a>),
    Exported(&'a Exported),
    Step(&'a Step),
    Erased(&'a Erased),
    /// The result of a dry run.
    WouldErase(&'a Erased),
    /// The cause of the error that follows.
    Refused(Cause),
    /// An error or a warning that the tenant does not get.
    ForOperator(&'a str),
}

enum Answer {
    Export { is_closed: bool },
    Erasure(Outcome),
}

type OnEvent<'a> = &'a mut dyn FnMut(Event<'_>) -> Result<(), Error>;

pub fn run(session: &Session, options: &Options, on_event: OnEvent<'_>) -> Result<(), Error> {
    let person = options.person();
    let mut censor = Censor::new(&options.who, &[]);
    let answer = || {
        let mut search = Search::new(session, &person)?;
        censor = Censor::new(&options.who, &search.inquiry().file_roots());
        search.censor = Some(censor.clone());
        search.consent = super::Consent::OfPerson;
        options.require_row(&search)?;
        match &options.task {
            Task::Erase { dry_run, request } => options
                .erase(&search, *dry_run, *request)
                .map(Answer::Erasure),
            Task::Export(download) => session
                .logged(|| {
                    (options.export(&search, download, on_event))
                        .map_err(|error| censor.error(&error))
                })
                .map(|is_closed| Answer::Export { is_closed }),
        }
    };

    // These warnings do not end the task: the application still needs the steps, or the download.
    let reporter = &session.reporter;
    let (result, warnings) = reporter.counting_anew(|| reporter.holding_warnings(answer));
    reporter.counting_anew(|| options.pass_on(session, &warnings, &censor, on_event))?;
    match result {
        Ok(Answer::Erasure(outcome)) => outcome.report(&warnings, on_event),
        Ok(Answer::Export { is_closed: true }) => Ok(()),
        Ok(Answer::Export { is_closed: false }) => Err(Error::incomplete(
            "the export may lack data, so its request stays open",
        )
        .with_hint(
            "its link gives what was found, and the warnings of the job say what is missing",
        )),
        Err(error) => Err(options.explain(&error, &censor, on_event)),
    }
}

impl Options {
    pub fn new(who: Who, task: Task) -> Self {
        Self {
            who,
            task,
            databases: Vec::new(),
            tenant: None,
            all_tenants: false,
            is_from_tenant: false,
            id_prefix: String::new(),
        }
    }

    fn person(&self) -> PersonOptions {
        let who = match self.is_from_tenant {
            true => self.who.clone().chosen_by_tenant(),
            false => self.who.clone(),
        };
        PersonOptions {
            databases: self.databases.clone(),
            tenant: self.tenant.clone().into(),
            all_tenants: self.all_tenants,
            ..PersonOptions::new(who)
        }
    }

    /// Fails if the id of the tenant that asks has gone to another customer since the last round.
    fn require_row(&self, search: &Search<'_>) -> Result<(), Error> {
        let Some(name) = self.tenant.as_ref().filter(|_| self.is_from_tenant) else {
            return Ok(());
        };
        let mut bindings = vec![Binding::of_home(search.home.path())?];
        // Only the register of the server has no prefix.
        if self.id_prefix.is_empty()
            && let Some(roster) = Roster::current(search.home.path())?
        {
            for holder in roster.names_with_id(name.value())? {
                bindings.extend(
                    roster
                        .tenant(&holder)?
                        .as_ref()
                        .map(Binding::of)
                        .transpose()?,
                );
            }
        }
        let bound = bindings.iter().filter(|one| !one.rows.is_empty());
        let bound = Vec::from_iter(bound.map(|one| (name, one)));
        for stored in search.maps.iter().filter(|_| !bound.is_empty()) {
            if !binding::replaced(search.session, &mut *stored.open()?, &stored.map, &bound)?
                .is_empty()
            {
                return Err(Error::failed(
                    "the id of the tenant no longer leads to its row",
                ));
            }
        }
        Ok(())
    }

    /// Returns true if the export is complete, and has closed its request.
    fn export(
        &self,
        search: &Search<'_>,
        download: &Download,
        on_event: OnEvent<'_>,
    ) -> Result<bool, Error> {
        let Download {
            recipient,
            portable,
            xlsx,
            language,
        } = download;
        let Search { session, home, .. } = search;
        session
            .log_entry
            .begin(home, entry::Action::SUBJECT_EXPORT)?;
        let writer = Writer::new(home, session.id)?;
        let scope = if *portable {
            Scope::Provided
        } else {
            Scope::All
        };
        let step = session.step("searching");
        let mut data = PersonalData::collect(search.inquiry(), scope, &session.progress)?;
        drop(step);
        warn_of_all(session, &data.warnings)?;
        if !data.is_known {
            return Err(Cause::PersonNotFound.error());
        }
        warn_of_cautions(session, &data.cautions());
        if *xlsx {
            warn_of_cautions(session, &data.make_workbooks::<Xlsx>()?);
        }
        let language = language.as_deref().and_then(Language::of).or(data.language);
        let requests = writer
            .write(
                &data,
                language.unwrap_or_default(),
                self.tenant.as_ref(),
                recipient,
            )
            .and_then(|()| Ok(Register::open(home)?.answer(&self.who, &data)?))
            .inspect_err(|_| writer.discard())?;
        log_requests(session, &requests);
        warn_of_gaps(session, &requests, &data.gaps)?;
        let exported = Exported {
            requests: self.ids(&requests),
            closed: data.gaps.is_empty(),
            files: data.file_count(),
            secrets: data.secrets(),
        };
        let count = |(database, table, rows)| {
            Event::Table(Count {
                database,
                table,
                rows,
            })
        };
        let mut events = data.counts().map(count).chain([Event::Exported(&exported)]);
        session
            .log_entry
            .record_printed(events.try_for_each(on_event))?;
        Ok(exported.closed)
    }

    fn erase(
        &self,
        search: &Search<'_>,
        dry_run: bool,
        request: Option<u64>,
    ) -> Result<Outcome, Error> {
        let mut plans = Vec::new();
        let result = erase::run_in(search, &KeyOptions::default(), dry_run, &mut |event| {
            if let erase::Event::Plan(plan) = event {
                plans.push(plan.clone());
            }
            Ok(())
        });
        let report = match result {
            // The key of a row in another tenant gets the same answer as an address that only another tenant has.
            Err(error) if self.cause(&error) == Some(Cause::PersonNotFound) => None,
            result => result?,
        };
        let mut outcome = Outcome {
            steps: Vec::new(),
            erased: Erased::default(),
            dry_run,
        };
        for (plan, stored) in plans.iter().zip(&search.maps) {
            let name = stored.path.file_stem().unwrap_or_default();
            outcome.add(&name.to_string_lossy(), plan, self.is_from_tenant);
        }
        let erased = &mut outcome.erased;
        if let Some(report) = report {
            (erased.requests, erased.closed) = (self.ids(&report.requests), report.closed);
            (erased.files, erased.tenants) = (report.files, report.tenants);
            erased.unsearched_tenants = report.unsearched_tenants;
            if self.is_from_tenant {
                erased
                    .tenants
                    .retain(|name| !report.third_parties.contains(name));
                erased
                    .unsearched_tenants
                    .retain(|name| erased.tenants.contains(name));
            }
        } else if let Some(id) = request {
            close_unless_closed(search, id)?;
            (erased.requests, erased.closed) = (self.ids(&[id]), true);
        }
        Ok(outcome)
    }

    /// Shows the warnings without the person. A tenant learns only that the request stays open.
    fn pass_on(
        &self,
        session: &Session,
        warnings: &[Warning],
        censor: &Censor,
        on_event: OnEvent<'_>,
    ) -> Result<(), Error> {
        // The result says that.
        for warning in warnings.iter().filter(|one| one.code != "person-not-found") {
            let (code, text) = (warning.code, censor.text(&warning.text));
            match self.is_from_tenant {
                true => on_event(Event::ForOperator(&text))?,
                false => session.warn(code, text)?,
            }
        }
        match self.is_from_tenant && stays_open(warnings) {
            true => session.warn(
                "request-stays-open",
                "the answer is not complete, so the request stays open; the operator knows the cause",
            ),
            false => Ok(()),
        }
    }

    fn cause(&self, error: &Error) -> Option<Cause> {
        match Cause::of(error)? {
            // The name of a table can contain the schema of another tenant.
            Cause::UnknownColumn if self.is_from_tenant => Some(Cause::PersonNotFound),
            cause => Some(cause),
        }
    }

    /// Returns the error that the sender of the request may see.
    fn explain(&self, error: &Error, censor: &Censor, on_event: OnEvent<'_>) -> Error {
        // If the disk is full, the error says more than a failure to print these events.
        if let Some(cause) = self.cause(error) {
            let _ = on_event(Event::Refused(cause));
            return cause.error();
        }
        let error = censor.error(error);
        if !self.is_from_tenant {
            return error;
        }
        let _ = on_event(Event::ForOperator(&error.to_string()));
        Error::failed("the server cannot answer the request")
            .with_hint("give the id of this job to the operator, who finds the cause in the output of the server")
    }

    fn ids(&self, numbers: &[u64]) -> Vec<String> {
        let id = |number| format!("{}{number}", self.id_prefix);
        numbers.iter().map(id).collect()
    }
}

fn stays_open(warnings: &[Warning]) -> bool {
    warnings.iter().any(|warning| warning.code == STAYS_OPEN)
}

/// Closes the request of an unknown person. An earlier erasure of the person can have done so.
fn close_unless_closed(search: &Search<'_>, id: u64) -> Result<(), Error> {
    let all = requests::list_without_names(&search.home)?;
    if all.iter().any(|one| one.id == id && one.closed.is_none()) {
        let reason = Some(Cause::PersonNotFound.error().to_string());
        requests::change(search.session, &Change::Close { id, reason }, &mut |_| {
            Ok(())
        })?;
    }
    Ok(())
}
