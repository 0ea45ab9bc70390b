//! Proposes rules from the model, the names, the types and the values of a database. `docs/anonymize.md` describes the result.
//!
//! 1. A first pass summarises the values of each column, and gives it a list of rules, from the most useful one to the last resort.
//! 2. A trial checks the text of the draft like any rules, masks all rows, and runs the leak check.
//! 3. Each failure changes the draft, until the trial passes.

mod cache;
mod candidates;
mod choice;
mod clues;
mod document;
mod facts;
mod in_json;
mod keys;
mod leaks;
mod profile;
mod render;
mod repair;
mod review;
mod schema_rules;
mod standing;
mod units;
mod values;
mod verdict;
mod words;

use std::collections::{BTreeMap, BTreeSet};

use snapshot::progress::Progress;
use tables::{
    database::Database,
    schema::{Schema, Table},
};

use self::{cache::Cached, choice::Choice, facts::TableFacts, keys::KeyColumns, units::Unit};
use crate::anonymize::columns::ColumnId;
use owners::{
    PrivacyError, detect,
    input::Input,
    map::{DeclaredReference, Map, Role},
    model::{Guess, Model, TableKind},
};

pub struct Draft {
    /// Text of a rules file.
    pub rules: String,
    /// Reasons why the rules will fail, which no rule can remove.
    pub warnings: Vec<String>,
}

/// Reads all rows, and returns rules that pass all checks. `has_files` is true if the database is in a snapshot with files.
pub fn draft(
    database: Box<dyn Database + '_>,
    has_files: bool,
    mut map: Map,
    progress: &Progress,
) -> Result<Draft, PrivacyError> {
    let schema = Schema::read(database.description())?;
    let mut excluded = exclusions(&schema, &map);
    let roles = loop {
        map.exclude = excluded.keys().cloned().collect();
        let error = match map.resolve(&schema) {
            Ok(resolved) => break resolved.roles,
            Err(error) => error,
        };
        let reason = "REVIEW: one of its foreign keys has a generated column";
        if table_to_exclude(&schema, &error).is_none_or(|name| {
            excluded
                .insert(name.to_owned(), reason.to_owned())
                .is_some()
        }) {
            return Err(error);
        }
    };
    let map = &map;
    let copied = (schema.user_tables()).filter(|table| roles[table.index] != Role::Excluded);
    detect::header::check_names(copied, database.description(), &[])?;
    let parts = [
        ("files", has_files),
        ("large-objects", database.description().has_large_objects),
        ("comments", !schema.drop_comments().is_empty()),
    ];
    let mut input = Input::new(Box::new(Cached::new(database)), progress);
    let mut model = Model::read(&mut input, &schema, map)?;
    model.guess_by_values(&mut input, |table| roles[table.index] != Role::Excluded)?;
    let mut drafter = Drafter::new(&schema, &model, map, roles);
    drafter.excluded = excluded;
    drafter.exclude_transient_tables();
    drafter.removed_parts = (parts.into_iter())
        .filter_map(|(name, exists)| exists.then_some(name))
        .collect();
    drafter.choose_columns(&mut input)?;
    drafter.choose_schema_rules();
    drafter.settle(&mut input)
}

/// Returns the names and patterns of the tables that stay empty in any case, each with its reason.
fn exclusions(schema: &Schema, map: &Map) -> BTreeMap<String, String> {
    let shadows = schema.user_tables().filter(|table| table.is_shadow);
    let shadows = shadows.map(|table| {
        (
            table.name(),
            "a virtual table; create it again after the import",
        )
    });
    let asked =
        (map.exclude.iter()).map(|pattern| (&**pattern, "the command or the map excludes it"));
    (shadows.chain(asked))
        .map(|(name, reason)| (name.to_owned(), reason.to_owned()))
        .collect()
}

/// Returns the table whose foreign key the map cannot follow.
fn table_to_exclude<'a>(schema: &'a Schema, error: &PrivacyError) -> Option<&'a str> {
    let PrivacyError::Rules(problems) = error else {
        return None;
    };
    Some(schema.tables[problems.first()?.origin.table?].name())
}

/// Rule for a default or an enumerated type, and its reason.
type SchemaRule = (&'static str, String);

struct Drafter<'a> {
    schema: &'a Schema,
    model: &'a Model<'a>,
    units: Vec<Unit<'a>>,
    /// Position in `units` of each table of the user.
    unit_of: Vec<Option<usize>>,
    keys: KeyColumns,
    /// References of the draft, each with its reason.
    references: Vec<(DeclaredReference, String)>,
    /// Guesses that the draft does not need so far.
    guesses: Vec<&'a Guess>,
    removed_parts: Vec<&'static str>,
    /// Names and patterns of the tables that stay empty, each with its reason.
    excluded: BTreeMap<String, String>,
    roles: Vec<Role>,
    /// Constraints that the copy does not have.
    dropped: BTreeSet<String>,
    /// Texts that the leak check ignores, each with its reason.
    not_identifiers: BTreeMap<String, String>,
    defaults: BTreeMap<String, SchemaRule>,
    enums: BTreeMap<String, SchemaRule>,
}

impl<'a> Drafter<'a> {
    fn new(schema: &'a Schema, model: &'a Model<'a>, map: &Map, roles: Vec<Role>) -> Self {
        // The map can say other things about one of the same tables.
        let named = map
            .references
            .iter()
            .flat_map(|reference| reference.from.as_slice());
        let named = named.chain(&map.secret).chain(&map.not_secret);
        let apart: BTreeSet<usize> = (named.flat_map(|name| schema.columns_named(name)))
            .map(|(table, _)| table.index)
            .collect();
        let units = units::group(schema, |table| apart.contains(&table.index));
        let mut unit_of = vec![None; schema.tables.len()];
        for (position, unit) in units.iter().enumerate() {
            unit.tables
                .iter()
                .for_each(|table| unit_of[table.index] = Some(position));
        }
        let declared =
            |reference: &DeclaredReference| (reference.clone(), "the map declares it".to_owned());
        Self {
            schema,
            model,
            units,
            unit_of,
            keys: KeyColumns::default(),
            references: map.references.iter().map(declared).collect(),
            guesses: model.guesses.iter().collect(),
            removed_parts: Vec::new(),
            excluded: BTreeMap::new(),
            roles,
            dropped: BTreeSet::new(),
            not_identifiers: BTreeMap::new(),
            defaults: BTreeMap::new(),
            enums: BTreeMap::new(),
        }
    }

    fn exclude_transient_tables(&mut self) {
        for table in self.schema.user_tables() {
            if let Some(kind) = self
                .model
                .kind(table)
                .filter(|kind| kind.value == TableKind::Transient)
            {
                self.exclude(
                    table,
                    format!("sessions, a cache or a queue: {}", kind.reason),
                );
            }
        }
    }

    /// Leaves out the rows of a table, with all its partitions.
    fn exclude(&mut self, table: &Table, reason: String) {
        if !self.is_excluded(table) {
            for partition in self.schema.named(table.name()) {
                self.roles[partition.index] = Role::Excluded;
            }
            self.excluded.insert(table.name().to_owned(), reason);
        }
    }

    fn choose_columns(&mut self, input: &mut Input<'_>) -> Result<(), PrivacyError> {
        for position in 0..self.units.len() {
            let unit = &self.units[position];
            if !self.is_copied(unit) {
                continue;
            }
            let table = unit.tables[0];
            let facts = TableFacts::new(self.schema, self.model, table);
            let all = Vec::from_iter(0..table.columns.len());
            let profiles = profile::read(input, table, &self.copied(unit), &all, None, None)?;
            let choices = profiles.iter().enumerate().map(|(column, profile)| {
                let facts = facts.column(column, &profile.content.values);
                Choice::new(&facts, &table.columns[column].domain, profile, 0).0
            });
            self.units[position].choices = choices.collect();
        }
        Ok(())
    }

    fn is_excluded(&self, table: &Table) -> bool {
        self.roles[table.index] == Role::Excluded
    }

    fn copied(&self, unit: &Unit<'a>) -> Vec<&'a Table> {
        let tables = unit.tables.iter().copied();
        tables.filter(|table| !self.is_excluded(table)).collect()
    }

    fn is_copied(&self, unit: &Unit<'_>) -> bool {
        unit.tables.iter().any(|table| !self.is_excluded(table))
    }

    /// Returns the position of the unit of a column, and that of its choice.
    fn own_slot(&self, (table, column): ColumnId) -> (usize, usize) {
        let unit = self.unit_of[table].expect("only tables of the user are copied");
        let first = self.units[unit].tables[0];
        (
            unit,
            profile::same_column(&self.schema.tables[table], column, first),
        )
    }

    /// Returns the slot of the choice that decides on a column. For a reference, it is that of its key.
    fn slot(&self, column: ColumnId) -> (usize, usize) {
        self.own_slot(self.keys.root(column))
    }

    fn choice(&self, column: ColumnId) -> &Choice {
        let (unit, position) = self.slot(column);
        &self.units[unit].choices[position]
    }

    /// Describes the key whose rule a column inherits in all tables of a unit.
    fn inherited_from(&self, unit: &Unit<'_>, column: usize) -> Option<String> {
        let mut parents =
            (unit.tables.iter().filter(|table| !self.is_excluded(table))).map(|table| {
                self.keys.parent((
                    table.index,
                    profile::same_column(unit.tables[0], column, table),
                ))
            });
        let (table, position) = parents.next()??;
        let table = &self.schema.tables[table];
        let name = &self.units[self.unit_of[table.index]?].name;
        (parents.all(|parent| parent.is_some()))
            .then(|| format!("{name}.{}", table.columns[position].name))
    }
}
