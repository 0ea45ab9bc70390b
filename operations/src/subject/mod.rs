//! `souverain subject`: answers the requests of data subjects.

mod erase;
mod erasures;
mod export;
mod map;
mod requests;

use connectors::database::Location;
use operations::{Error, text::Printable};
use privacy::{
    Problem,
    subject::{Inquiry, StoredMap, TenantName, TenantScope, Who},
    subset::Tenant,
};
use snapshot::{home::Home, location};

use crate::context::Context;

/// Find, export and erase the data of one person
///
/// First describe each database with `souverain subject map`. Restores of older snapshots leave erased persons out.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    Map(map::Args),
    Export(export::Args),
    Erase(erase::Args),
    Erasures(erasures::Args),
    Requests(requests::Args),
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let home = &context.open_home()?;
        match self {
            Self::Map(args) => args.run(context, home),
            Self::Export(args) => args.run(context, home),
            Self::Erase(args) => args.run(context, home),
            Self::Erasures(args) => args.run(context, home),
            Self::Requests(args) => args.run(context, home),
        }
    }
}

#[derive(Debug, clap::Args)]
struct PersonOptions {
    /// Value of an identity column, such as alice@example.org, or a row, such as users.id=7
    #[arg(value_name = "WHO")]
    who: Who,
    /// Search only this database; can be repeated [default: all that have a map]
    #[arg(long = "database", value_name = "URL")]
    databases: Vec<String>,
    #[command(flatten)]
    tenant: TenantOptions,
    /// Cover the rows of all tenants [default: stop if the person has rows in several]
    #[arg(long, conflicts_with_all = ["tenant", "tenant_schema"])]
    all_tenants: bool,
    /// Include the person's files, as in 'uploads/{attachments.path}' or 'avatars/{users.id}/**'; can be repeated
    #[arg(long, value_name = "PATTERN")]
    files: Vec<String>,
}

#[derive(Debug, clap::Args)]
struct TenantOptions {
    /// Limit the request to one tenant, as in tenant_id=42 or tenants.id=42
    #[arg(long, value_name = "COLUMN=VALUE")]
    tenant: Option<Tenant>,
    /// Limit the request to the tenant that has this schema of PostgreSQL
    #[arg(long, value_name = "NAME", conflicts_with = "tenant")]
    tenant_schema: Option<String>,
}

impl TenantOptions {
    fn name(&self) -> Option<TenantName> {
        let schema = self.tenant_schema.clone().map(TenantName::Schema);
        self.tenant.clone().map(TenantName::from).or(schema)
    }
}

impl PersonOptions {
    fn inquiry<'a>(&'a self, maps: &'a [StoredMap], tenants: &'a TenantScope) -> Inquiry<'a> {
        Inquiry {
            who: &self.who,
            maps,
            tenants,
            files: &self.files,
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
    fn maps(&self, home: &Home) -> Result<Vec<StoredMap>, Error> {
        let missing = |what: String, database: &str| {
            Error::failed(what).with_hint(format!(
                "run `souverain subject map {database}`, and check the map"
            ))
        };
        let mut maps = StoredMap::all(home)?;
        let mut chosen = Vec::new();
        for url in &self.databases {
            let shown = location::redact(url);
            let found = StoredMap::find(home, &Location::parse(url)?.identity)?;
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
fn rows(count: u64) -> String {
    format!("{count} {}", if count == 1 { "row" } else { "rows" })
}

/// Warns that requests stay open, once for each reason.
fn warn_of_gaps(context: &Context, ids: &[u64], gaps: &[Problem]) -> Result<(), Error> {
    let ids: Vec<String> = ids.iter().map(u64::to_string).collect();
    let start = match &ids[..] {
        [] => "the request would stay open".to_owned(),
        [id] => format!("request {id} stays open"),
        _ => format!("requests {} stay open", ids.join(", ")),
    };
    let mut seen = std::collections::BTreeSet::new();
    let mut gaps = gaps.iter().filter(|gap| seen.insert(&gap.what));
    gaps.try_for_each(|Problem { what, hint, .. }| {
        context
            .ui
            .warn(Printable(&format!("{start}, because {what}; {hint}")))
    })
}

/// Adds requests to the log entry. Their ids are all that the log says about a person.
fn log_requests(context: &Context, ids: &[u64]) {
    ids.iter()
        .for_each(|id| context.log_entry.add_detail("request", &id.to_string()));
}
