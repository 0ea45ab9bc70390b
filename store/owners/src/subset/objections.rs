//! Finds the entries of a map that contradict `--tenant`, and the foreign keys that must not decide on the tenant unasked.

use std::collections::BTreeSet;

use tables::schema::{Schema, Table};

use super::{
    Request, Scope,
    columns::ColumnId,
    paths::{self, Path},
};
use crate::{
    PrivacyError, Problem,
    detect::column_name::has_word,
    input::Input,
    map::{Map, Reference, ResolvedMap, Role},
    model::{Model, TableKind, names::words},
};

/// First words in the names of references that only remember a choice, such as `current_team_id`.
const CHOICES: &str = "current default last active selected previous recent";

/// Returns true for an optional column whose name says that it only remembers a choice.
pub(crate) fn is_choice(table: &Table, column: usize) -> bool {
    let column = &table.columns[column];
    !column.domain.is_required
        && (words(&column.name).first()).is_some_and(|first| has_word(CHOICES, first))
}

impl Scope {
    /// Fails if `tenant` in the map names other tenants than `--tenant`, or `not-tenant` denies a foreign key.
    pub(crate) fn check_map(
        &self,
        schema: &Schema,
        resolved: &ResolvedMap,
        request: &Request,
    ) -> Result<(), PrivacyError> {
        let (map, key, mut problems) = (&request.map, self.columns.key, Vec::new());
        let names_tenant =
            |id: ColumnId| Some(id) == key || self.columns.by_table[id.0] == Some(id.1);
        // With the name of a table, `--tenant` leaves no doubt about its meaning.
        let asked = (request.tenant.as_ref()).filter(|tenant| !tenant.column.contains('.'));
        let given = map.tenant.as_ref().filter(|name| !name.is_empty());
        if let (Some(asked), Some(given), Some(key)) = (asked, given, key) {
            let fits = match given.contains('.') {
                true => (schema.columns_named(given).iter())
                    .any(|(table, column)| names_tenant((table.index, *column))),
                false => schema.user_tables().any(|table| {
                    (table.column(given)).is_ok_and(|column| names_tenant((table.index, column)))
                }),
            };
            if !fits {
                let (key, column) = (schema.tables[key.0].label(key.1), &asked.column);
                let problem = Problem::new(
                    format!(
                        "the map says that {given} names the tenants, but {column} refers to {key}"
                    ),
                    format!(
                        "correct `tenant` in the map, or pass `--tenant {key}={}`",
                        asked.value
                    ),
                );
                problems.push(map.places.locate("tenant", given, problem));
            }
        }
        let tenants = key.map(|(table, _)| schema.tables[table].name());
        let mut proven = BTreeSet::new();
        for reference in resolved
            .references
            .iter()
            .filter(|found| found.is_constraint)
        {
            let (child, parent) = (&reference.child, &reference.parents[0]);
            let pairs = child.columns.iter().zip(&parent.columns);
            let pairs = pairs.filter(|(_, to)| {
                key.is_some()
                    && reference.is_owned
                    && resolved.roles[child.table] == Role::Ordinary
                    && names_tenant((parent.table, **to))
                    && Some(schema.tables[child.table].name()) != tenants
            });
            proven.extend(pairs.map(|(from, _)| (child.table, *from)));
        }
        for name in &map.not_tenant {
            let mut columns = schema.columns_named(name).into_iter();
            if columns.any(|(table, column)| proven.contains(&(table.index, column))) {
                let problem = Problem::new(
                    format!(
                        "`not-tenant` contradicts the foreign key of {name}, which refers to the tenants"
                    ),
                    "remove the entry; if the column does not decide on the tenant, declare its [[reference]] with `owned = false`",
                );
                problems.push(map.places.locate("not-tenant", name, problem));
            }
        }
        PrivacyError::check(problems)
    }

    /// Fails if the tenant columns are keys of polymorphic pairs with several types, whose equal numbers are different tenants.
    pub(crate) fn refuse_pairs(
        &self,
        input: &mut Input<'_>,
        schema: &Schema,
        model: &Model<'_>,
        request: &Request,
    ) -> Result<(), PrivacyError> {
        let names_tenant = |(table, column): ColumnId| self.columns.by_table[table] == Some(column);
        let is_pair = |table: &Table| {
            self.columns.by_table[table.index].is_some_and(|column| table.looks_polymorphic(column))
        };
        if !schema.user_tables().any(is_pair)
            && !model
                .open
                .iter()
                .any(|open| open.is_unused && names_tenant((open.table, open.column)))
        {
            return Ok(());
        }
        let guesses = Model::read(input, schema, &Map::default())?.guesses;
        let typed = guesses
            .iter()
            .filter(|guess| guess.reference.has_condition() && names_tenant(guess.child));
        let parents = BTreeSet::from_iter(typed.map(|guess| schema.tables[guess.parent].name()));
        let (Some(tenant), [first, _, ..]) = (&request.tenant, &Vec::from_iter(&parents)[..])
        else {
            return Ok(());
        };
        let hint = format!(
            "name one table of tenants, as in `--tenant {first}.id={}`, and draft a map for it",
            tenant.value
        );
        let names = Vec::from_iter(parents).join(" and ");
        Err(Problem::new(
            format!(
                "the column {} names rows of several tables: {names}",
                tenant.column
            ),
            hint,
        )
        .into())
    }

    /// Fails if a foreign key such as `current_team_id` would give rows to a tenant, and the map does not declare it.
    pub(super) fn refuse_choices(
        &self,
        schema: &Schema,
        model: &Model<'_>,
        map: &ResolvedMap,
    ) -> Result<(), PrivacyError> {
        let asked = (self.tenant.as_ref()).and_then(|tenant| tenant.column.rsplit('.').next());
        let is_undecided = |reference: &Reference| {
            let table = &schema.tables[reference.child.table];
            matches!(reference.child.columns[..], [column] if is_choice(table, column)
                && asked.is_none_or(|asked| !asked.eq_ignore_ascii_case(&table.columns[column].name)))
                && reference.is_constraint
                && schema.tables[reference.parents[0].table].name() != table.name()
        };
        let mut without = map.clone();
        without.references.retain(|found| !is_undecided(found));
        let (with, without) = (paths::trace(map, self), paths::trace(&without, self));
        let mut labels = BTreeSet::new();
        for reference in map.references.iter().filter(|found| is_undecided(found)) {
            let (child, parent) = (&reference.child, with[reference.parents[0].table]);
            let decides = match with[child.table] {
                Some(Path::Column(column)) => column == child.columns[0],
                Some(Path::Child(_)) if without[child.table].is_some_and(Path::has_owners) => {
                    model.is(&schema.tables[child.table], TableKind::Persons)
                        && parent.is_some_and(|path| path.column().is_some())
                }
                Some(Path::Child(_)) => parent.is_some_and(Path::has_owners),
                _ => false,
            };
            labels.extend(decides.then(|| reference.label(schema)));
        }
        let problem = |label| {
            Problem::new(
                format!(
                    "cannot tell if {label} gives rows to a tenant: its name says that it only remembers a choice"
                ),
                "declare its [[reference]] in `--map FILE`, with `owned = false` if it does not; `--draft` prints a map",
            )
        };
        PrivacyError::check(labels.into_iter().map(problem).collect())
    }
}
