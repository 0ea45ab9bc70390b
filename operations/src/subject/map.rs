//! `souverain subject map`: proposes the map of a database's personal data.

use std::path::Path;

use operations::{Error, text::Printable};
use privacy::subject::{Decisions, StoredMap};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::{home::Home, location};

use crate::context::Context;

/// Create or complete the map of a database's personal data, and print its path
///
/// The rules are proposed from foreign keys, the conventions of frameworks, and names. Check them, and edit the file. If the map
/// exists, only tables that it does not classify yet are added.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain subject map postgres://app@db/shop\n  \
    souverain subject map sqlite:shop.sqlite --not-personal settings --reference visits.who=users.id")]
pub(crate) struct Args {
    /// sqlite:PATH, env:VARIABLE, or postgres://USER@HOST/DATABASE with the password in PGPASSWORD, PGPASSFILE or ~/.pgpass
    #[arg(value_name = "DATABASE")]
    database: String,
    /// Declare that a table, or the unclassified tables that match a pattern, have no personal data; can be repeated
    #[arg(long, value_name = "TABLE")]
    not_personal: Vec<String>,
    /// Declare that a column of an unclassified table identifies persons; can be repeated
    #[arg(long = "identifier", value_name = "TABLE.COLUMN")]
    identifiers: Vec<String>,
    /// Declare that the rows of an unclassified table belong to the rows that a column refers to; can be repeated
    #[arg(long = "reference", value_name = "TABLE.COLUMN=TABLE.COLUMN", value_parser = reference)]
    references: Vec<(String, String)>,
}

#[derive(Serialize)]
struct Classified<'a> {
    table: &'a str,
    rule: &'a str,
}

#[derive(Serialize)]
struct Mapped<'a> {
    path: &'a Path,
    unclassified: &'a [String],
}

impl Args {
    pub(super) fn run(self, context: &Context, home: &Home) -> Result<(), Error> {
        context.warn_of_password(&self.database)?;
        context.log_entry.begin(home, Action::CONFIG)?;
        context
            .log_entry
            .add_detail("map", &location::redact(&self.database));
        let decisions = Decisions {
            not_personal: self.not_personal,
            identifiers: self.identifiers,
            references: self.references,
        };
        let update = StoredMap::update(home, &self.database, &decisions)?;
        context.log_entry.record_success()?;
        for (table, rule) in &update.added {
            match context.ui.is_json() {
                true => context
                    .ui
                    .print_object("classified", &Classified { table, rule })?,
                false => context.note(Printable(&format!("{table}: {rule}"))),
            }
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
            context.note(Printable(&line));
        }
        if !update.unclassified.is_empty() {
            context.ui.warn(format!(
                "not classified: {}; edit the map, or pass `--not-personal`, `--identifier` or `--reference`",
                Printable(&update.unclassified.join(", "))
            ))?;
        }
        let mapped = Mapped {
            path: &update.path,
            unclassified: &update.unclassified,
        };
        context
            .ui
            .print_result("map", &mapped, update.path.display())
    }
}

fn reference(text: &str) -> Result<(String, String), &'static str> {
    let (from, to) = text
        .split_once('=')
        .ok_or("not two columns, such as visits.who=users.id")?;
    Ok((from.to_owned(), to.to_owned()))
}
