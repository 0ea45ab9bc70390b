//! Proposes the map of a database's personal data.

use common::{Error, Session, text::Printable};
use connectors::AllEngines;
pub use persons::MapUpdate;
use persons::{Decisions, StoredMap};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::{home::Home, location};

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// sqlite:PATH, env:VARIABLE, mysql://…, or postgres://USER@HOST/DATABASE with the password in PGPASSWORD, PGPASSFILE or ~/.pgpass
    #[arg(value_name = "DATABASE")]
    pub database: String,
    /// Declare that a table, or the unclassified tables that match a pattern, have no personal data; can be repeated
    #[arg(long, value_name = "TABLE")]
    pub not_personal: Vec<String>,
    /// Declare that a column of an unclassified table identifies persons; can be repeated
    #[arg(long = "identifier", value_name = "TABLE.COLUMN")]
    pub identifiers: Vec<String>,
    /// Declare that the rows of an unclassified table belong to the rows that a column refers to; can be repeated
    #[arg(long = "reference", value_name = "TABLE.COLUMN=TABLE.COLUMN", value_parser = reference)]
    pub references: Vec<(String, String)>,
}

/// Table that has got a rule.
#[derive(Clone, Copy, Debug, Serialize)]
#[non_exhaustive]
pub struct Classified<'a> {
    pub table: &'a str,
    pub rule: &'a str,
}

/// Creates the map, or adds the tables that it does not classify yet.
pub fn run(
    session: &Session,
    options: &Options,
    on_classified: &mut dyn FnMut(Classified<'_>) -> Result<(), Error>,
) -> Result<MapUpdate, Error> {
    let home = &session.open_home()?;
    session.warn_of_password(&options.database)?;
    session.log_entry.begin(home, Action::CONFIG)?;
    session
        .log_entry
        .add_detail("map", &location::redact(&options.database));
    let decisions = Decisions {
        not_personal: options.not_personal.clone(),
        identifiers: options.identifiers.clone(),
        references: options.references.clone(),
    };
    let update = session.logged(|| {
        let plan = super::plans::map_for(session, home, &options.database, None)?;
        Ok(StoredMap::update(
            home,
            &AllEngines,
            &options.database,
            &decisions,
            plan.as_ref(),
        )?)
    })?;
    session.log_entry.record_success()?;
    for (table, rule) in &update.added {
        on_classified(Classified { table, rule })?;
    }
    let tenant = update
        .tenant
        .iter()
        .map(|key| format!("{key} names the tenants"));
    for line in tenant.chain(
        update
            .doubts
            .iter()
            .map(|doubt| format!("unclear reference {doubt}")),
    ) {
        session.note(Printable(&line));
    }
    if update.lacks_identifiers {
        session.note("no column identifies persons: add `identifiers` to the map, or name a person by her row, as in users.id=7");
    }
    if !update.unclassified.is_empty() {
        session.warn("unclassified-tables", format!(
                "not classified: {}; edit the map, or pass `--not-personal`, `--identifier` or `--reference`",
                Printable(&update.unclassified.join(", "))
            ))?;
    }
    Ok(update)
}

fn reference(text: &str) -> Result<(String, String), &'static str> {
    let (from, to) = text
        .split_once('=')
        .ok_or("not two columns, such as visits.who=users.id")?;
    Ok((from.to_owned(), to.to_owned()))
}

/// Database of which a home has a map.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Mapped {
    /// URL without a password.
    pub database: String,
    /// Column that names the tenants. It is empty if the map says that there are none.
    pub tenant: Option<String>,
}

impl Mapped {
    /// Returns true if a source of a plan is this database.
    pub fn is_source(&self, source: &str) -> bool {
        let identity = |url| {
            connectors::database::locate(url)
                .ok()
                .map(|own| own.identity)
        };
        identity(source).is_some_and(|other| identity(&self.database) == Some(other))
    }
}

/// Returns the databases of which a home has a map, without opening them.
pub fn list(home: &Home) -> Result<Vec<Mapped>, Error> {
    let mapped = |stored: StoredMap| Mapped {
        database: stored.database,
        tenant: stored.map.tenant,
    };
    Ok(StoredMap::all(home, &AllEngines)?
        .into_iter()
        .map(mapped)
        .collect())
}
