//! Parts of a sum that are the same for all tenants.

use std::collections::HashSet;

use tables::{
    database::Description,
    schema::{Bound, Schema, Statement},
};

use super::{Context, Sum};
use crate::{
    PrivacyError,
    input::Input,
    subset::{Scope, columns::is_unique, schemas::Schemas, settled::Settled},
};

/// Hashes all but the rows. It leaves out the counters that several tenants share, as an export does.
pub(super) fn of_schema(database: &Description, schema: &Schema, scope: &Scope) -> [u8; 32] {
    let mut edits = Vec::new();
    if schema.name.is_none() || scope.own_schema.is_none() {
        edits = schema.drop_statements(Statement::sets_counter);
        for sequence in schema.sequences() {
            edits.push(schema.statements()[sequence.statement].removal());
        }
    }
    let mut hasher = blake3::Hasher::new();
    let described = (
        &database.identity,
        &database.source,
        &database.tables,
        &database.collation,
    );
    hasher.update(format!("{described:?}").as_bytes());
    for script in schema.edited(edits) {
        hasher.update(blake3::hash(script.as_bytes()).as_bytes());
    }
    hasher.finalize().into()
}

/// Hashes the decisions that can depend on rows outside an excerpt.
pub(super) fn of_decisions(
    input: &mut Input<'_>,
    context: &Context<'_>,
    settled: &Settled,
) -> Result<Sum, PrivacyError> {
    let scope = &settled.scope;
    // The paths show a table that waits as a whole. Only a pass over all rows finds the lines that match none.
    let waiting_types = scope.undecided.iter().filter(|one| !one.types.is_empty());
    let decisions = (
        &settled.paths,
        Vec::from_iter(
            settled
                .map
                .references
                .iter()
                .map(|one| one.label(context.schema)),
        ),
        Vec::from_iter(waiting_types.map(|one| (one.table, &one.types))),
        &scope.columns.by_table,
        &scope.mentioned_keys,
        &scope.other_schemas,
    );
    let mut sum = of_labels(input, context, settled)?;
    sum.add_bytes(format!("{decisions:?}").as_bytes());
    Ok(sum)
}

/// Hashes the values in the table of tenants that name a schema or a partition, which the other tenants then do not get.
fn of_labels(
    input: &mut Input<'_>,
    context: &Context<'_>,
    settled: &Settled,
) -> Result<Sum, PrivacyError> {
    let mut sum = Sum::default();
    let Some((table, key)) = settled.labels.and(settled.scope.columns.key) else {
        return Ok(sum);
    };
    let schema = context.schema;
    let table = &schema.tables[table];
    let schemas = Schemas::new(schema, context.model);
    let mut names: HashSet<&str> = schemas.names().collect();
    for attachment in &schema.attachments {
        if let Bound::List(items) = &attachment.bound {
            names.extend(items.iter().filter_map(|item| item.text.as_deref()));
        }
    }
    let is_label =
        |&column: &usize| table.columns[column].domain.is_text() && is_unique(table, &[column]);
    let mut labels = Vec::from_iter((0..table.columns.len()).filter(is_label));
    if !schemas.is_empty() {
        labels.extend(
            schemas
                .columns_with_names(input, table)?
                .iter()
                .map(|found| found.column.1),
        );
    }
    input.rows(table, &[&labels[..], &[key]].concat(), |row| {
        for &column in &labels {
            if row
                .value(column)?
                .is_some_and(|value| names.contains(&*value.text))
            {
                sum.add_bytes(
                    format!("{:?}", (column, row.field(column), row.field(key))).as_bytes(),
                );
            }
        }
        Ok(())
    })?;
    Ok(sum)
}
