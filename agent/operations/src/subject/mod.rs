//! Answers the requests of data subjects: finds, exports and erases the data of one person.
//!
//! Each database first needs a [`map`] of its personal data.

mod discretion;
pub mod download;
pub mod erase;
pub mod erasures;
pub mod export;
mod forward;
pub mod map;
mod mirrors;
mod plans;
pub mod relayed;
pub mod requests;

use common::{Error, ErrorCode, Session, text::Printable};
use connectors::AllEngines;
use owners::Problem;
pub use owners::subset::Tenant;
use persons::{Inquiry, StoredMap, TenantScope};
pub use persons::{TenantName, Who};
use snapshot::{home::Home, location};

use self::discretion::Censor;

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct PersonOptions {
    /// Value of an identity column, such as alice@example.org, or a row, such as users.id=7
    #[arg(value_name = "WHO")]
    pub who: Who,
    /// Search only this database; can be repeated [default: all that have a map]
    #[arg(long = "database", value_name = "URL")]
    pub databases: Vec<String>,
    #[command(flatten)]
    pub tenant: TenantOptions,
    /// Cover the rows of all tenants [default: stop if the person has rows in several]
    #[arg(long, conflicts_with_all = ["tenant", "tenant_schema"])]
    pub all_tenants: bool,
    /// Include the person's files, as in 'uploads/{attachments.path}' or 'avatars/{users.id}/**'; can be repeated
    #[arg(long, value_name = "PATTERN")]
    pub files: Vec<String>,
}

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct TenantOptions {
    /// Limit the request to one tenant, as in tenant_id=42 or tenants.id=42
    #[arg(long, value_name = "COLUMN=VALUE")]
    pub tenant: Option<Tenant>,
    /// Limit the request to the tenant that has this schema of PostgreSQL or database of MySQL
    #[arg(long, value_name = "NAME", conflicts_with = "tenant")]
    pub tenant_schema: Option<String>,
}

impl From<Option<TenantName>> for TenantOptions {
    fn from(name: Option<TenantName>) -> Self {
        let (tenant, tenant_schema) = match name {
            Some(TenantName::Key { column, value }) => (Some(Tenant { column, value }), None),
            Some(TenantName::Schema(name)) => (None, Some(name)),
            None => (None, None),
        };
        Self {
            tenant,
            tenant_schema,
        }
    }
}

impl TenantOptions {
    fn name(&self) -> Option<TenantName> {
        let schema = self.tenant_schema.clone().map(TenantName::Schema);
        self.tenant.clone().map(TenantName::from).or(schema)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Consent {
    None,
    /// The last member of a tenant needs nobody else's.
    OfPerson,
    OfOperator,
}

/// A person, with the maps of the databases to search.
pub struct Search<'a> {
    session: &'a Session,
    person: &'a PersonOptions,
    home: Home,
    maps: Vec<StoredMap>,
    tenants: TenantScope,
    /// Filter for errors, before the log gets them.
    censor: Option<Censor>,
    confirmed: &'a [String],
    /// Decides on an erasure that leaves a tenant without an owner.
    consent: Consent,
}

impl<'a> Search<'a> {
    /// Reads the maps. Fails if the home has none, or none of a named database.
    pub fn new(session: &'a Session, person: &'a PersonOptions) -> Result<Self, Error> {
        let home = session.open_home()?;
        Ok(Self {
            session,
            person,
            maps: person.maps(session, &home)?,
            home,
            tenants: person.tenants(),
            censor: None,
            confirmed: &[],
            consent: Consent::None,
        })
    }

    /// Names the hosted tenants in whose deliveries an erasure takes the rows in doubt for the person's.
    #[must_use]
    pub fn same_person_in(self, tenants: &'a [String]) -> Self {
        Self {
            confirmed: tenants,
            ..self
        }
    }

    /// Lets an erasure remove the last owner or administrator of a tenant.
    #[must_use]
    pub fn allow_ownerless(self, is_allowed: bool) -> Self {
        let consent = if is_allowed {
            Consent::OfOperator
        } else {
            Consent::None
        };
        Self { consent, ..self }
    }

    fn censor(&self, error: Error) -> Error {
        match &self.censor {
            Some(censor) => censor.error(&error),
            None => error,
        }
    }

    fn inquiry(&self) -> Inquiry<'_> {
        Inquiry {
            who: &self.person.who,
            maps: &self.maps,
            tenants: &self.tenants,
            files: &self.person.files,
            engines: &AllEngines,
        }
    }
}

impl PersonOptions {
    /// Returns the options to search all databases that have a map.
    pub fn new(who: Who) -> Self {
        Self {
            who,
            databases: Vec::new(),
            tenant: TenantOptions::default(),
            all_tenants: false,
            files: Vec::new(),
        }
    }

    fn tenants(&self) -> TenantScope {
        match self.tenant.name() {
            Some(tenant) => TenantScope::One(tenant),
            None if self.all_tenants => TenantScope::All,
            None => TenantScope::Unspecified,
        }
    }

    /// Returns the maps of the databases to search, at least one.
    fn maps(&self, session: &Session, home: &Home) -> Result<Vec<StoredMap>, Error> {
        let missing = |what: String, database: &str| {
            Error::failed(what)
                .with_code(ErrorCode::NotFound)
                .with_hint(format!(
                    "run `souverain subject map {database}`, and check the map"
                ))
        };
        let mut maps = StoredMap::all(home, &AllEngines)?;
        let mut chosen = Vec::new();
        for url in &self.databases {
            let shown = location::redact(url);
            let found = StoredMap::find(
                home,
                &AllEngines,
                &connectors::database::locate(url)?.identity,
            )?;
            let found =
                found.ok_or_else(|| missing(format!("this home has no map of {shown}"), &shown))?;
            // Only a variable adds something: the password.
            let given = connectors::environment::variable(url).map(|_| url.clone());
            chosen.push((found.path, given));
        }
        maps.retain_mut(|map| {
            let found = chosen.iter().find(|(path, _)| *path == map.path);
            map.given = found.and_then(|(_, given)| given.clone());
            chosen.is_empty() || found.is_some()
        });
        for map in &mut maps {
            if let Some(plan) =
                plans::map_for(session, home, &map.database, self.tenant.name().as_ref())?
            {
                map.follow(&plan);
            }
        }
        match maps.is_empty() {
            true => Err(missing(
                "this home has no map of personal data".to_owned(),
                "DATABASE",
            )),
            false => Ok(maps),
        }
    }
}

/// Formats a number of rows, such as `1 row`.
pub fn rows(count: u64) -> String {
    format!("{count} {}", if count == 1 { "row" } else { "rows" })
}

/// Warns that requests stay open, once for each reason.
fn warn_of_gaps(session: &Session, ids: &[u64], gaps: &[Problem]) -> Result<(), Error> {
    let ids: Vec<String> = ids.iter().map(u64::to_string).collect();
    let start = match &ids[..] {
        [] => "the request would stay open".to_owned(),
        [id] => format!("request {id} stays open"),
        _ => format!("requests {} stay open", ids.join(", ")),
    };
    let mut seen = std::collections::BTreeSet::new();
    let mut gaps = gaps.iter().filter(|gap| seen.insert(&gap.what));
    gaps.try_for_each(|Problem { what, hint, .. }| {
        session.warn(
            "request-stays-open",
            Printable(&format!("{start}, because {what}; {hint}")),
        )
    })
}

fn warn_of_all(session: &Session, warnings: &[String]) -> Result<(), Error> {
    let mut warnings = warnings.iter();
    warnings.try_for_each(|warning| session.warn("personal-data", Printable(warning)))
}

/// Adds requests to the log entry. Their ids are all that the log says about a person.
fn log_requests(session: &Session, ids: &[u64]) {
    ids.iter()
        .for_each(|id| session.log_entry.add_detail("request", &id.to_string()));
}
