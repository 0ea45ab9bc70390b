//! Reads the schema of a database from its server, and writes it as the SQL before and after the rows.

mod constants;
pub(super) mod grant;
mod inventory;
pub(super) mod languages;
pub(crate) mod objects;
mod rights;
pub(crate) mod tables;

use protocol::manifest::{SourceWarning, WarningKind};

pub(crate) use self::{
    inventory::{Inventory, staging_name},
    rights::Rights,
    tables::Table,
};
use super::{
    client::Client,
    failure::Failure,
    literal::quote,
    object::{Object, ObjectKind},
    old_collation::OldCollation,
    script::PREAMBLE,
};

/// Maximum number of names in a warning.
const NAMES_MAX: usize = 10;

#[derive(Debug, Default)]
pub(crate) struct Catalog {
    /// Tables with rows of their own.
    pub(crate) tables: Vec<Table>,
    pub(crate) objects: Vec<Object>,
    /// Titles of the objects whose code the account may not read.
    pub(crate) unreadable: Vec<String>,
    pub(crate) before: String,
    pub(crate) after: String,
    pub(crate) warnings: Vec<SourceWarning>,
    /// Set for MySQL 5, so that the script also keeps its meaning when a stock client loads it.
    old_collation: Option<OldCollation>,
}

impl Catalog {
    pub(crate) fn read(
        client: &mut Client,
        database: &str,
        inventory: &Inventory,
    ) -> Result<Self, Failure> {
        let mut catalog = Self {
            old_collation: client.version.starts_with("5.").then(OldCollation::default),
            ..Self::default()
        };
        for [charset, collation] in
            client.rows("SELECT @@character_set_database, @@collation_database")?
        {
            catalog.before =
                format!("{PREAMBLE}ALTER DATABASE CHARACTER SET {charset} COLLATE {collation};\n");
        }
        for name in inventory.sequences.iter().map(|name| quote(name)) {
            for [_, sql] in client.rows(&format!("SHOW CREATE SEQUENCE {name}"))? {
                catalog.before += &format!("{sql};\n");
            }
            let next: i128 = client.value(&format!("SELECT next_not_cached_value FROM {name}"))?;
            catalog.after += &format!("DO SETVAL({name}, {next}, 0);\n");
        }
        let collations = tables::collations(client)?;
        for name in &inventory.tables {
            catalog.add_table(Table::read(client, database, name, &collations)?);
        }
        catalog.warn_of_engines();
        for (kind, name) in &inventory.objects {
            match objects::read(client, database, *kind, name)? {
                None => catalog.unreadable.push(kind.title(name)),
                Some(view) if *kind == ObjectKind::View && objects::is_broken(client, &view)? => {
                    catalog.warn(format!("{view} needs a table, a column or a function that does not exist, and is exported only as a comment"));
                    catalog.after += &format!("-- {}\n", view.sql.replace('\n', "\n-- "));
                }
                Some(object) => {
                    let object = objects::with_stored_table(object, inventory);
                    let sql = catalog.with_collations(object.sql.clone());
                    catalog.objects.push(object.with_sql(&sql));
                }
            }
        }
        objects::sort(&mut catalog.objects);
        for object in &catalog.objects {
            catalog.after += &format!("{};\n{}", object.context.sql(), object.statement());
        }
        Ok(catalog)
    }

    pub(crate) fn warn(&mut self, text: String) {
        self.warnings.push(WarningKind::Other.with(text));
    }

    fn with_collations(&mut self, sql: String) -> String {
        match &mut self.old_collation {
            Some(old) => old.write_out(&sql),
            None => sql,
        }
    }

    fn add_table(&mut self, table: Table) {
        let (definition, name) = (&table.definition, &table.definition.name);
        // Its definition can contain the password of another server.
        if definition.is_remote() {
            let text =
                format!("the definition and the rows of foreign table {name} are not exported");
            return self.warnings.push(WarningKind::MissingRows.with(text));
        }
        if definition.has("WITH SYSTEM VERSIONING") {
            let text = format!(
                "the history of versioned table {name} is not exported, only its current rows"
            );
            self.warnings.push(WarningKind::MissingRows.with(text));
        }
        let sql = self.with_collations(definition.sql());
        self.before += &format!("{sql};\n");
        if !definition.is_union() {
            let counter = table
                .counter
                .map(|next| format!("ALTER TABLE {} AUTO_INCREMENT={next};\n", quote(name)));
            self.after.extend(counter);
            self.tables.push(table);
        }
    }

    fn warn_of_engines(&mut self) {
        let tables = self.tables.iter().map(|table| &table.definition);
        let tables = tables.filter(|table| !table.has_transactions());
        let names = Vec::from_iter(
            tables.map(|t| format!("{} ({})", t.name, t.option("ENGINE").unwrap_or_default())),
        );
        if !names.is_empty() {
            self.warn(format!(
                "tables without transactions can be newer than the other tables: {}; `ALTER TABLE … ENGINE=InnoDB` makes them consistent",
                listed(&names)
            ));
        }
    }
}

/// Returns the first of some names for a message.
pub(crate) fn listed(names: &[String]) -> String {
    match names.split_at_checked(NAMES_MAX) {
        Some((first, rest @ [_, ..])) => format!("{} and {} others", first.join(", "), rest.len()),
        _ => names.join(", "),
    }
}

/// Returns the row of `SHOW CREATE` without a conversion, which would damage binary constants.
fn show_as_stored(client: &mut Client, sql: &str) -> Result<Vec<Vec<u8>>, Failure> {
    // MariaDB knows packages only in this mode.
    let mode = if sql.starts_with("SHOW CREATE PACKAGE") {
        "ORACLE"
    } else {
        ""
    };
    client.execute(format!("SET @mode=@@sql_mode, sql_mode='{mode}'"))?;
    // Vitess ignores or refuses this setting.
    client.attempt("SET character_set_results='binary'")?;
    let rows = client.raw_rows(sql);
    let reset = client.execute("SET sql_mode=@mode, character_set_results=utf8mb4");
    rows.and_then(|mut rows| reset.map(|_| rows.pop().unwrap_or_default()))
}

fn unknown_syntax(query: &str) -> Failure {
    Failure::new(
        format!("cannot parse the result of {query}"),
        "report this as a bug, with that result",
    )
}
