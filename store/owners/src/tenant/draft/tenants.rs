//! Finds the table of tenants, or proposes one.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use tables::schema::{Schema, Table};

use crate::{
    PrivacyError, Problem,
    input::Input,
    map::{ResolvedMap, Role},
    model::{
        Guess, Model, TableKind, is_lookup,
        names::{short_name, words},
        purposes,
    },
    subset::{Request, Scope, Tenant, columns::ColumnId, objections::is_choice, transient},
};

/// Stands for the id if the command names no tenant.
pub(super) const ANY_ID: &str = "ID";

/// Number of the tables with the most children among which the table of tenants is searched.
const CANDIDATES_MAX: usize = 30;

pub(super) struct Tenants {
    pub(super) scope: Scope,
    /// Key of the table of tenants, if there is one.
    pub(super) key: Option<ColumnId>,
    /// Values that mark the tenants, if their table also holds persons.
    pub(super) when: BTreeMap<String, Vec<String>>,
    /// References without a constraint that need no knowledge of the tenants.
    pub(super) guesses: Vec<Guess>,
    /// Name of the tenant column, as the command has it.
    pub(super) column: Option<String>,
    /// The draft has chosen the table. These are the next best.
    pub(super) rivals: Option<Vec<String>>,
    /// True for each table of sessions, jobs or a cache.
    pub(super) is_transient: Vec<bool>,
}

impl Tenants {
    /// Completes a request without a tenant, and excludes the schemas of other tenants from `base`.
    pub(super) fn find(
        input: &mut Input<'_>,
        schema: &Schema,
        model: &Model<'_>,
        base: &mut ResolvedMap,
        request: &mut Request,
    ) -> Result<Self, PrivacyError> {
        let mut all = model.guess_abbreviations(input)?;
        let mixed = model.find_mixed(input, &mut all)?;
        let plain = request.map.plain_columns(schema);
        all.retain(|guess| !plain.contains(&guess.child));
        let guesses = model.guesses.iter();
        all.extend(
            guesses
                .filter(|one| !is_foreign_relative(schema, one))
                .cloned(),
        );

        let mut map = base.clone();
        let denied = |label: &String| request.map.not_tenant.contains(label);
        let guesses = all
            .iter()
            .filter(|guess| !guess.reference.from.as_slice().iter().any(denied));
        let guessed = guesses.flat_map(|guess| guess.reference.resolve(schema).unwrap_or_default());
        map.references
            .extend(guessed.filter(|one| base.roles[one.child.table] != Role::Excluded));
        let in_map = request.map.tenant.clone().filter(|key| !key.is_empty());
        let mut rivals = None;
        if !request.has_tenant() {
            let home = mixed.as_ref().map(|mixed| mixed.key.0);
            let mut found = in_map
                .clone()
                .map_or_else(|| candidates(schema, model, &map, home), |key| vec![key])
                .into_iter();
            let column = found
                .next()
                .or(model.tenant().map(|key| key.value))
                .ok_or_else(|| {
                    Problem::new(
                        "cannot tell which table holds the tenants",
                        "name its key, as in `--each-tenant tenants.id`",
                    )
                })?;
            request.tenant = Some(Tenant {
                column,
                value: ANY_ID.to_owned(),
            });
            rivals = in_map.is_none().then(|| found.collect());
        }
        let scope = Scope::find(input, schema, model, &mut map, request)?;
        if !request.map.has_owners() {
            scope.check_map(schema, &map, request)?;
            scope.refuse_pairs(input, schema, model, request)?;
        }
        for at in (0..schema.tables.len()).filter(|&at| scope.is_of_other(at)) {
            base.roles[at] = Role::Excluded;
        }
        let named = |name: &str| {
            schema
                .columns_named(name)
                .first()
                .map(|(table, column)| (table.index, *column))
        };
        let asked = scope.tenant.as_ref().map(|tenant| tenant.column.as_str());
        let label = asked
            .and_then(named)
            .filter(|&(at, column)| !purposes::looks_like_key(&schema.tables[at], column));
        let of_pair = all
            .iter()
            .find(|guess| scope.columns.by_table[guess.child.0] == Some(guess.child.1));
        let key = scope
            .columns
            .key
            .or(label)
            .or_else(|| named(&of_pair?.reference.to.as_slice()[0]));
        let referred = map.key_columns();
        // Other tables have the number of a tenant, even if the command names its slug.
        let key = key.map(|(at, column)| match schema.tables[at].primary[..] {
            [primary] if !referred.contains(&(at, column)) => (at, primary),
            _ => (at, column),
        });
        let key = in_map
            .filter(|_| request.map.has_owners())
            .map_or(key, |name| named(&name));

        let given = key.and_then(|key| request.map.owner_lines(schema)[key.0]);
        let when = match (given, mixed) {
            (Some((_, line)), _) => line.when.clone(),
            (None, Some(mixed)) if key == Some(mixed.key) => {
                let name = &schema.tables[mixed.key.0].columns[mixed.column].name;
                [(name.clone(), vec![mixed.value])].into()
            }
            (None, _) => BTreeMap::new(),
        };
        Ok(Self {
            key,
            when,
            guesses: all,
            column: asked
                .filter(|name| key.is_none() || !name.contains('.'))
                .and_then(|name| name.rsplit('.').next())
                .map(str::to_owned),
            rivals,
            is_transient: transient::find(schema, model, &map, &scope),
            scope,
        })
    }

    pub(super) fn are_in(&self, table: usize) -> bool {
        self.key.is_some_and(|key| key.0 == table)
    }

    /// Returns true for a table of tenants that also holds persons.
    pub(super) fn are_mixed_in(&self, table: usize) -> bool {
        self.are_in(table) && !self.when.is_empty()
    }
}

/// Returns the keys of the tables from which most others descend, the likeliest first. The table `mixed` holds
/// organisations beside persons.
fn candidates(
    schema: &Schema,
    model: &Model<'_>,
    map: &ResolvedMap,
    mixed: Option<usize>,
) -> Vec<String> {
    let mut children = BTreeMap::<usize, BTreeSet<usize>>::new();
    let mut direct = BTreeMap::<usize, usize>::new();
    for reference in &map.references {
        let table = &schema.tables[reference.child.table];
        let column = reference.child.columns[0];
        let parent = reference.parents[0].table;
        let is_required = table.columns[column].domain.is_required;
        let points_back = !is_required
            && model.is(table, TableKind::Tenants)
            && !model.is(&schema.tables[parent], TableKind::Tenants);
        if !is_choice(table, column)
            && !points_back
            && parent != table.index
            && children
                .entry(parent)
                .or_default()
                .insert(model.first(table).index)
        {
            *direct.entry(parent).or_default() += 1;
        }
    }
    let is_named = |table: &Table| {
        mixed == Some(table.index)
            || (model.is(table, TableKind::Tenants)
                && !purposes::ends_with(short_name(table), &["supplier", "vendor", "merchant"]))
            || purposes::ends_with(
                short_name(table),
                &["organizer", "organiser", "family", "household"],
            )
    };
    let is_possible = |table: &&Table| {
        let is_plain =
            !is_lookup(table) && !purposes::is_public_list(table) && !purposes::is_part(table);
        table.primary.len() == 1
            && (is_named(table)
                || (model.kind(table).is_none() && is_plain && direct[&table.index] > 1))
    };
    let mut tables = Vec::from_iter(
        direct
            .keys()
            .map(|&at| &schema.tables[at])
            .filter(is_possible),
    );
    tables.sort_by_key(|table| Reverse((is_named(table), direct[&table.index])));
    tables.truncate(CANDIDATES_MAX);
    let score = |table: &Table| {
        let mut seen = BTreeSet::new();
        let mut pending = vec![table.index];
        while let Some(at) = pending.pop() {
            pending.extend(
                children
                    .get(&at)
                    .into_iter()
                    .flatten()
                    .filter(|&&child| seen.insert(child)),
            );
        }
        seen.len() * if is_named(table) { 3 } else { 1 }
    };
    tables.sort_by_cached_key(|table| Reverse(score(table)));
    let by_column = model
        .tenant()
        .map(|key| key.value)
        .filter(|name| !name.contains('.') && mixed.is_none());
    by_column
        .into_iter()
        .chain(
            tables
                .iter()
                .take(3)
                .map(|table| table.label(table.primary[0])),
        )
        .collect()
}

/// Returns true if a guess takes `pages.parent_id` for a reference to `issues`, only because `issues.parent_id` is one.
fn is_foreign_relative(schema: &Schema, guess: &Guess) -> bool {
    let (table, column) = guess.child;
    let name = &schema.tables[table].columns[column].name;
    let relatives = ["parent", "root", "previous", "next"];
    guess.parent != table
        && purposes::has_any(name, &relatives)
        && words(name).len() <= 2
        && schema.tables[guess.parent].has_column(name)
}
