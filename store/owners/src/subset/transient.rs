//! Finds the sessions, caches and queues that no tenant needs. A way to a tenant outranks the name of such a table.

use tables::schema::{Schema, Table};

use super::{
    Scope,
    objections::is_choice,
    paths::{self, Path},
};
use crate::{
    map::{ResolvedMap, Role},
    model::{Model, TableKind},
};

/// Returns for each table if a convention may leave it empty.
///
/// That holds if nothing suggests a way to a tenant. It also holds for logins: rows with secrets, which need nothing of a
/// tenant but a person.
pub(crate) fn find(
    schema: &Schema,
    model: &Model<'_>,
    map: &ResolvedMap,
    scope: &Scope,
) -> Vec<bool> {
    let is = |table: usize, kind| model.is(&schema.tables[table], kind);
    let declared = map.references.iter().filter(|reference| reference.is_owned);
    let declared = declared.map(|own| {
        (
            (own.child.table, own.child.columns[0]),
            own.parents[0].table,
        )
    });
    // Possible parents of each first partition, each with the column that leads to it.
    let mut parents = vec![Vec::new(); schema.tables.len()];
    for ((table, column), parent) in declared.chain(suggested(model)) {
        let table = &schema.tables[table];
        parents[model.first(table).index].push((parent, (table, column)));
    }
    let paths = paths::trace(map, scope);
    let is_login = |table: &Table| {
        let names_tenant = (paths[table.index].and_then(Path::column))
            .is_some_and(|column| table.columns[column].domain.is_required);
        let parents = &parents[model.first(table).index];
        let has_person = parents
            .iter()
            .any(|(parent, _)| is(*parent, TableKind::Persons));
        let binds = |&(parent, (own, column)): &(usize, (&Table, usize))| {
            (own.columns[column].domain.is_required
                || !(has_person
                    || is_choice(own, column)
                    || scope.columns.key.is_some_and(|key| key.0 == parent)))
                && paths[parent].is_some_and(Path::has_owners)
                && !is(parent, TableKind::Persons)
                && !is(parent, TableKind::Transient)
        };
        is(table.index, TableKind::Transient)
            && (0..table.columns.len()).any(|column| model.secret(table, column).is_some())
            && !names_tenant
            && !parents.iter().any(binds)
    };
    let logins: Vec<bool> = schema.tables.iter().map(is_login).collect();
    let has_owners = owned_without(map, scope, &logins);
    let is_dispensable = |table: &Table| {
        let is_linked = has_owners[table.index]
            || parents[model.first(table).index]
                .iter()
                .any(|(parent, _)| has_owners[*parent]);
        logins[table.index] || (is(table.index, TableKind::Transient) && !is_linked)
    };
    schema.tables.iter().map(is_dispensable).collect()
}

/// Returns the columns whose names suggest a reference, each with a possible parent.
fn suggested(model: &Model<'_>) -> impl Iterator<Item = ((usize, usize), usize)> {
    let guessed = model
        .guesses
        .iter()
        .map(|guess| (guess.child, guess.parent));
    let open = model.open.iter().flat_map(|open| {
        open.candidates
            .iter()
            .map(|parent| ((open.table, open.column), *parent))
    });
    guessed.chain(open)
}

/// Returns for each table if it has a way to a tenant through none of the `avoided` ones.
pub(crate) fn owned_without(map: &ResolvedMap, scope: &Scope, avoided: &[bool]) -> Vec<bool> {
    let mut map = map.clone();
    for (role, _) in map.roles.iter_mut().zip(avoided).filter(|(_, is)| **is) {
        *role = Role::Excluded;
    }
    let paths = paths::trace(&map, scope).into_iter();
    paths
        .map(|path| path.is_some_and(Path::has_owners))
        .collect()
}
