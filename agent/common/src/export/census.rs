//! Looks at the database of `each-tenant` without an export: lists its tenants, and finds the settings that cannot work.

use connectors::{SourceOptions, database::DatabasePattern};
use delivery::homes;
use owners::{
    PrivacyError,
    subset::Request,
    tenant::{self, Census, CensusRequest, FileClaims, Survey},
};
use snapshot::home::Home;
use tables::database::Database;

use super::{
    Options, TenantOptions,
    binding::{Bindings, Doubts, database_name},
    databases,
    plan_map::Occasion,
    tenant_files::NO_FILES,
};
use crate::{Error, ErrorCode, Session, text::Printable};

/// Result of trying the options without a tenant.
#[derive(Default)]
pub struct Trial {
    pub problems: Vec<Error>,
    /// Patterns that select no file, which can be right for a new application.
    unmatched: Vec<String>,
    /// True if there are hosted tenants and no pattern has a match, so that each run gives a warning.
    lacks_files: bool,
    /// See [`Census::blind_spot`].
    pub blind_spot: Option<String>,
    customers: Doubts,
    /// True for a new or changed plan. An unknown name in its map is a typing error, and no trace of a migration.
    is_new: bool,
}

impl Trial {
    /// Fails with the first problem, after a warning for each other one.
    pub fn check(&self, session: &Session) -> Result<(), Error> {
        self.warn_of_doubts(session)?;
        let Some((first, others)) = self.problems.split_first() else {
            return Ok(());
        };
        warn_of(session, others)?;
        Err(first.clone())
    }

    /// Fails if each run would, because it finds no file and the plan has not `accepted` that.
    pub fn check_files(&self, accepted: &[String]) -> Result<(), Error> {
        let accepts = |one: &String| one == "unused-pattern" || NO_FILES.contains(one.as_str());
        if !self.lacks_files || accepted.iter().any(accepts) {
            return Ok(());
        }
        Err(Error::failed(format!("each run would fail: {NO_FILES}")).with_hint(
            "correct the pattern; if the tenants have no files yet, add unused-pattern to `accept-warnings` in plans.toml"))
    }

    pub fn report(&self, session: &Session) -> Result<(), Error> {
        self.warn_of_doubts(session)?;
        warn_of(session, &self.problems)
    }

    /// Iterates over the findings that fail no check.
    pub fn doubts(&self) -> impl Iterator<Item = Error> {
        self.unmatched_patterns().chain(self.customers.findings())
    }

    fn unmatched_patterns(&self) -> impl Iterator<Item = Error> {
        self.unmatched.iter().map(|pattern| {
            Error::failed(format!(
                "the pattern '{}' matches no file of any tenant",
                Printable(pattern)
            ))
            .with_hint("correct it, unless the tenants have no such files yet")
        })
    }

    fn warn_of_doubts(&self, session: &Session) -> Result<(), Error> {
        self.customers.report(session)?;
        self.unmatched_patterns().try_for_each(|doubt| {
            let hint = doubt.hint().unwrap_or_default();
            session.caution("unworkable-plan", format!("{doubt}; {hint}"))
        })
    }
}

impl Options {
    /// Returns the name of the database for bindings, and its tenants. See [`CensusRequest`] for the arguments.
    pub fn census(
        &self,
        session: &Session,
        ids: &[String],
        known_column: Option<&str>,
    ) -> Result<(String, Census), Error> {
        if let Some(pattern) = self.database_pattern() {
            return databases::census(session, &pattern, ids);
        }
        let options = self.source_options(session, Some(&session.open_home()?))?;
        self.tenant
            .with_database(session, &self.sources, &options, |mut database, _| {
                let (request, _) = self.tenant.request(session, &*database, &options)?;
                self.tenant
                    .census(session, &mut *database, &request, ids, known_column)
            })
    }

    /// Compares the tenants with their rows in a round that delivers nothing. A dry run checks the options instead.
    pub fn without_deliveries(&self, session: &Session, home: &Home) -> Result<(), Error> {
        if self.dry_run {
            return self.trial(session, home).check(session);
        }
        let bindings = Bindings::read(session, home, self)?;
        let ids = bindings.ids();
        if ids.is_empty() {
            return Ok(());
        }
        match self.census(session, &ids, bindings.known_column()) {
            Ok((database, census)) => bindings.compare(&database, &census, None),
            // Only a warning, because no delivery is due.
            Err(error) => warn_of(session, &[error]),
        }
    }

    /// Tries the tables, folders and patterns. Needs no tenant, and reads only few rows.
    pub fn trial(&self, session: &Session, home: &Home) -> Trial {
        self.complete_trial(session, home, Trial::default())
    }

    /// Does the same as [`Options::trial`] for settings that the user has just given.
    pub fn first_trial(&self, session: &Session, home: &Home) -> Trial {
        self.complete_trial(
            session,
            home,
            Trial {
                is_new: true,
                ..Trial::default()
            },
        )
    }

    /// Returns the owners of the tables.
    pub fn survey(&self, session: &Session) -> Result<Survey, Error> {
        let tenant = &self.tenant;
        let options = self.table_options();
        let example = self.example(session, &tenant.known_ids(session)?)?;
        tenant.with_database(session, &example.sources, &options, |mut database, _| {
            let occasion = Occasion::dry(example.id.as_slice());
            let request = tenant.mapped_request(session, &mut *database, &options, occasion)?;
            tenant.survey(session, database, request, example.id.clone())
        })
    }

    /// Fails unless the map decides on each table of another database.
    pub fn check_decisions(&self, session: &Session, address: &str) -> Result<(), Error> {
        let options = self.table_options();
        let database = connectors::open_database_with(address.as_ref(), &options)?;
        // The home keeps its maps under the identity of the real database.
        let real = self
            .sources
            .iter()
            .find_map(|source| connectors::database::locate(&source.to_string_lossy()).ok());
        let identity = real.map(|found| found.identity).unwrap_or_default();
        let (request, _) = self.tenant.request_for(session, &identity, &options)?;
        require_decisions(
            session,
            self.tenant.survey(session, database, request, None)?,
        )
    }

    pub(super) fn table_options(&self) -> SourceOptions {
        SourceOptions {
            tables: self.selection.tables(),
            ..SourceOptions::default()
        }
    }

    fn complete_trial(&self, session: &Session, home: &Home, mut trial: Trial) -> Trial {
        let ids = self.tenant.hosted_ids(home).unwrap_or_else(|error| {
            // A server creates its own directory with the first tenant.
            let is_new = self.tenant.tenants.is_none()
                && homes::directory(home.path(), None)
                    .is_ok_and(|path| path.is_some_and(|path| !path.exists()));
            trial.problems.extend((!is_new).then_some(error));
            Vec::new()
        });
        if let Err(error) = self.try_sources(session, home, &ids, &mut trial) {
            trial.problems.insert(0, error);
        }
        trial.lacks_files = !ids.is_empty()
            && self.tenant.has_files()
            && trial.unmatched.len() == self.tenant.file_patterns().count();
        trial
    }

    pub fn database_pattern(&self) -> Option<DatabasePattern> {
        self.sources
            .iter()
            .find_map(|source| DatabasePattern::parse(source))
    }

    /// Returns no doubts if the bindings cannot be read, because a run then delivers nothing.
    fn doubts(&self, session: &Session, home: &Home, database: &str, census: &Census) -> Doubts {
        let dry = Self {
            dry_run: true,
            ..self.clone()
        };
        Bindings::read(session, home, &dry)
            .map(|bindings| bindings.doubts(database, census))
            .unwrap_or_default()
    }

    fn try_sources(
        &self,
        session: &Session,
        home: &Home,
        ids: &[String],
        trial: &mut Trial,
    ) -> Result<(), Error> {
        self.check_selection()?;
        let tenant = &self.tenant;
        let each = tenant.each();
        let options = self.source_options(session, Some(home))?;
        if self.database_pattern().is_some() && each.is_schema() {
            trial.blind_spot = Census::of_databases(ids).blind_spot().map(str::to_owned);
            if ids.is_empty() {
                session.note("the database is not checked: no tenant has an id yet");
                let trees = tenant.live_trees(&self.sources, &options)?;
                let request = each.request(Request::default(), "");
                let claims =
                    FileClaims::new(&tenant.files, &request).with_shared(&tenant.shared_files);
                trial.problems.extend(
                    claims
                        .problems(None, &request, &trees)
                        .into_iter()
                        .map(of_files),
                );
                trial.unmatched = claims.unmatched(&[], &trees);
                return Ok(());
            }
        }
        let example = self.example(session, ids)?;
        tenant.with_database_and_trees(
            session,
            &example.sources,
            &options,
            |mut database, trees| {
                let occasion = Occasion::dry(example.id.as_slice());
                let mut request =
                    tenant.mapped_request(session, &mut *database, &options, occasion)?;
                request.map.is_lenient &= !trial.is_new;
                let of_any = each.request(request.clone(), "");
                let claims =
                    FileClaims::new(&tenant.files, &of_any).with_shared(&tenant.shared_files);
                let problems = claims.problems(Some(database.description()), &of_any, trees);
                trial.problems.extend(problems.into_iter().map(of_files));
                let (name, census) = tenant.census(session, &mut *database, &request, ids, None)?;
                if !ids.is_empty() && example.pattern.is_none() {
                    trial.customers = self.doubts(session, home, &name, &census);
                }
                let all = census.tenants().map(|row| &row.id).chain(ids);
                let all = Vec::from_iter(all.map(String::as_str));
                trial.unmatched = claims.unmatched(&all, trees);
                let hosted = Vec::from_iter(ids.iter().map(String::as_str));
                let tried = if hosted.is_empty() { &all } else { &hosted };
                trial
                    .problems
                    .extend(claims.overlap(tried, &all, trees).map(of_files));
                trial.blind_spot = trial
                    .blind_spot
                    .take()
                    .or(census.blind_spot().map(str::to_owned));
                let id = (ids.iter().find(|id| census.find(id).is_some()))
                    .or(example.id.as_ref())
                    .or(census.tenants().next().map(|row| &row.id));
                if id.is_none() && each.is_schema() {
                    session.note(
                        "the tables are not checked: the database has no schema of a tenant yet",
                    );
                    return Ok(());
                }
                if request.map.is_lenient {
                    return require_decisions(
                        session,
                        tenant.survey(session, database, request, id.cloned())?,
                    );
                }
                tenant::describe(
                    database,
                    request,
                    each,
                    id.map(String::as_str),
                    &session.progress,
                )?;
                Ok(())
            },
        )
    }
}

impl TenantOptions {
    /// Does the same as [`Options::census`] in an open transaction.
    pub(super) fn census(
        &self,
        session: &Session,
        database: &mut dyn Database,
        request: &Request,
        ids: &[String],
        known_column: Option<&str>,
    ) -> Result<(String, Census), Error> {
        let wanted = CensusRequest {
            each: self.each(),
            map: &request.map,
            ids,
            known_column,
        };
        let name = database_name(&database.description().identity);
        Ok((name, Census::read(database, wanted, &session.progress)?))
    }

    /// Without an `id`, the first schema of a tenant is the example, or else the whole database.
    fn survey(
        &self,
        session: &Session,
        mut database: Box<dyn Database + '_>,
        mut request: Request,
        mut id: Option<String>,
    ) -> Result<Survey, Error> {
        request.map.is_lenient = true;
        let mut lacks_schema = false;
        if id.is_none() && self.each().is_schema() {
            let (_, census) = self.census(session, &mut *database, &request, &[], None)?;
            let first = census.tenants().next().map(|row| &row.id);
            lacks_schema = first.is_none();
            id = Some(first.unwrap_or(&database.description().source.name).clone());
        }
        match tenant::survey(
            database,
            request,
            self.each(),
            id.as_deref(),
            &session.progress,
        ) {
            Err(error) if lacks_schema => Err(Error::from(error)
                .with_hint("the database needs the schema of one tenant, and the map must fit it")),
            survey => Ok(survey?),
        }
    }
}

pub fn require_decisions(session: &Session, survey: Survey) -> Result<(), Error> {
    for note in &survey.notes {
        session.note(Printable(note));
    }
    let Some(first) = survey.undecided.first() else {
        return Ok(());
    };
    let hint = first.hint.clone();
    let lines = Vec::from_iter(
        survey
            .undecided
            .into_iter()
            .map(|problem| Printable(&problem.what).to_string()),
    );
    Err(Error::failed(format!(
        "the map leaves decisions open:\n  {}",
        lines.join("\n  ")
    ))
    .with_code(ErrorCode::InvalidRules)
    .with_hint(hint))
}

fn of_files(problem: PrivacyError) -> Error {
    if matches!(problem, PrivacyError::Rules(_)) {
        return problem.into();
    }
    Error::from(problem)
        .with_hint("create or mount the folder, or correct the pattern of `--files`")
}

fn warn_of(session: &Session, problems: &[Error]) -> Result<(), Error> {
    problems.iter().try_for_each(|error| {
        let separator = if error.message().contains('\n') {
            "\n"
        } else {
            "; "
        };
        let hint = error
            .hint()
            .map(|hint| format!("{separator}{hint}"))
            .unwrap_or_default();
        let text = format!("the plan cannot deliver yet: {error}{hint}");
        session.caution("unworkable-plan", crate::text::printable_lines(&text))
    })
}
