//! Decides on the schemas that `--tenant-schema` cannot assign with certainty, such as that of a tenant without migrations.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use tables::schema::{Object, Schema};

use super::Hidden;
use crate::{
    PrivacyError,
    input::Input,
    model::{Model, TableKind, names::short_name},
    subset::{Subset, schemas::Schemas},
};

/// Adds the schemas to `hidden` that give the tenant nothing but the rows of a framework, and that nothing else needs.
pub(super) fn hide(schema: &Schema, model: &Model<'_>, subset: &mut Subset, hidden: &mut Hidden) {
    let Some(own) = subset.scope.own_schema.as_deref() else {
        return;
    };
    let (schemas, homes) = (Schemas::new(schema, model), &subset.scope.schemas);
    let mut doubtful: BTreeSet<&str> = schemas
        .names()
        .filter(|name| *name != own && !hidden.schemas.contains(*name))
        .collect();
    let mut namesakes = HashMap::<&str, usize>::new();
    for table in &schema.tables {
        *namesakes.entry(short_name(table)).or_default() += 1;
    }
    let mut needed = BTreeSet::new();
    for (table, home) in schema.tables.iter().zip(homes) {
        let is_framework = model.is(table, TableKind::Framework);
        if !is_framework && subset.count(table) > 0 {
            doubtful.remove(home.as_str());
        }
        // The application expects a table that can get rows of the tenant, and its only table of migrations or jobs.
        let is_only = namesakes[short_name(table)] == 1
            && (is_framework || model.is(table, TableKind::Transient));
        if is_only || (!is_framework && subset.has_table(table)) {
            needed.insert(home.clone());
        }
    }
    if doubtful.is_empty() {
        return;
    }
    let with_tables: BTreeSet<&String> = homes.iter().collect();
    let mut uses = BTreeMap::<String, BTreeSet<String>>::new();
    for statement in schema.statements() {
        let home = schema.mentions(statement).home.unwrap_or_default();
        if statement.creates(Object::Extension) {
            doubtful.remove(home.as_str());
        } else if statement.is_creation()
            && !statement.creates(Object::Namespace)
            && !with_tables.contains(&home)
        {
            // The application can call the functions and views of a schema without tables.
            needed.insert(home.clone());
        }
        if statement.is_creation() || statement.is_change() {
            uses.entry(home)
                .or_default()
                .extend(statement.used_schemas(&doubtful));
        }
    }
    for reference in subset.references() {
        let parents = reference.parents.iter().map(|key| homes[key.table].clone());
        uses.entry(homes[reference.child.table].clone())
            .or_default()
            .extend(parents);
    }
    let stays =
        |home: &&String| !doubtful.contains(home.as_str()) && !hidden.schemas.contains(*home);
    let mut pending: Vec<String> = uses.keys().filter(stays).chain(&needed).cloned().collect();
    while let Some(home) = pending.pop() {
        if !hidden.schemas.contains(&home) {
            pending.extend(uses.remove(&home).into_iter().flatten());
            needed.insert(home);
        }
    }
    let (kept, unused): (Vec<&str>, Vec<&str>) = doubtful
        .into_iter()
        .partition(|name| needed.contains(*name));
    hidden
        .unused
        .extend(unused.iter().map(|name| (*name).to_owned()));
    hidden.schemas.extend(hidden.unused.iter().cloned());
    let lists = [
        (
            "schemas that are left out, because the tenant has no data in them; `--shared TABLE` keeps one",
            unused,
        ),
        (
            "schemas without data of the tenant that stay, because the application may need them; check that they are not those of other tenants",
            kept,
        ),
    ];
    let lists = lists.into_iter().filter(|(_, names)| !names.is_empty());
    (subset.cautions).extend(lists.map(|(what, names)| format!("{what}: {}", names.join(", "))));
}

/// Warns of rows with a foreign key to the tenant in the schemas that only look like those of other tenants.
pub(super) fn warn_of_lost_rows(
    input: &mut Input<'_>,
    schema: &Schema,
    subset: &mut Subset,
) -> Result<(), PrivacyError> {
    let scope = &subset.scope;
    let Some(((tenants, key), tenant)) = scope.columns.key.zip(scope.tenant.as_ref()) else {
        return Ok(());
    };
    let tenants = &schema.tables[tenants];
    let is_named = |home: &String| {
        scope
            .registry
            .as_ref()
            .is_some_and(|found| found.rows.contains_key(home))
    };
    let mut lost = BTreeSet::new();
    for (table, home) in schema.tables.iter().zip(&scope.schemas) {
        let keys = table.description.keys.foreign.iter();
        for foreign in keys.filter(|_| scope.is_of_other(table.index) && !is_named(home)) {
            let target = match &foreign.references[..] {
                [] => &tenants.description.keys.primary[..],
                names => names,
            };
            let column = foreign
                .columns
                .first()
                .and_then(|name| table.column(name).ok());
            let Some(column) = column.filter(|_| {
                schema.syntax.plain_name(&foreign.table) == tenants.name()
                    && target == std::slice::from_ref(&tenants.columns[key].name)
            }) else {
                continue;
            };
            let domain = &table.columns[column].domain;
            input.rows(table, &[column], |row| {
                if row.value(column)?.is_some_and(|value| {
                    domain.canonical(&value.text) == domain.canonical(&tenant.value)
                }) {
                    lost.insert(table.name());
                }
                Ok(())
            })?;
        }
    }
    if !lost.is_empty() {
        subset.cautions.push(format!(
            "rows that refer to the tenant are left out, because their schema looks like that of another tenant: {}",
            Vec::from_iter(lost).join(", ")
        ));
    }
    Ok(())
}
