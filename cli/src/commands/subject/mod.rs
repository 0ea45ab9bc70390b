//! `souverain subject`: answers the requests of data subjects.

mod erase;
mod erasures;
mod export;
mod map;
mod requests;

use connectors::database::Location;
use privacy::subject::{StoredMap, Who};
use snapshot::{home::Home, location};

use crate::{context::Context, errors::CliError};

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
    pub(crate) fn run(self, context: &Context) -> Result<(), CliError> {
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
}

impl PersonOptions {
    /// Returns the maps of the databases to search, at least one.
    fn maps(&self, home: &Home) -> Result<Vec<StoredMap>, CliError> {
        let missing = |what: String, database: &str| {
            CliError::failed(what).with_hint(format!(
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

/// Adds requests to the log entry. Their ids are all that the log says about a person.
fn log_requests(context: &Context, ids: &[u64]) {
    ids.iter()
        .for_each(|id| context.log_entry.add_detail("request", &id.to_string()));
}
