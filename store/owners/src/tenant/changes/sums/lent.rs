//! Hashes the part of a row that matters to the tenants that do not own it. So a person's login changes none of their sums.

use tables::schema::{ConstraintKind, Schema, Table};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::Context;
use crate::{
    PrivacyError,
    input::Row,
    map::{Foreign, Owner},
    subset::{ForeignRows, settled::Settled, withheld::Detail},
};

/// Columns of a table that can affect the export of a tenant that only refers to the row.
#[derive(Default)]
pub(super) struct LentColumns {
    values: Vec<usize>,
    /// Hidden columns whose placeholders keep the kind of the value, and the brackets of JSON.
    outlines: Vec<usize>,
}

impl LentColumns {
    /// Returns `None` if a tenant can get the whole row of another one. `keys` are the columns that the rule for rows reads.
    pub(super) fn new(
        context: &Context<'_>,
        settled: &Settled,
        table: &Table,
        keys: &[usize],
    ) -> Option<Self> {
        let scope = &settled.scope;
        let at = table.index;
        let includes = context.request.foreign_rows == ForeignRows::Include
            || settled.map.references.iter().any(|link| {
                link.foreign == Some(Foreign::Include)
                    && link.parents.iter().any(|key| key.table == at)
            });
        if includes && settled.paths[at].has_owners() && scope.owner(at) != Some(Owner::Person) {
            return None;
        }
        let mut lent = Self::default();
        for (column, own) in table.columns.iter().enumerate() {
            let is_checked = is_checked(context.schema, table, column);
            // To satisfy a CHECK, a placeholder can take on the shape or the length of a text.
            let keeps_shape = is_checked && !own.domain.is_number() && !own.domain.is_date();
            if keys.contains(&column) || !scope.hides(at, column, Detail::Listed) || keeps_shape {
                lent.values.push(column);
            } else if is_checked
                || own.domain.is_required
                || context.schema.may_have_equal_nulls(&own.name)
            {
                lent.outlines.push(column);
            }
        }
        Some(lent)
    }

    /// `objects` is the hash of the large objects of the row.
    pub(super) fn hash(&self, row: Row<'_>, objects: u64) -> Result<u64, PrivacyError> {
        // The result must differ from the hash of the whole row.
        let mut hash = !objects;
        for &column in &self.values {
            hash = xxh3_64_with_seed(row.field(column), hash);
        }
        for &column in &self.outlines {
            let outline = row.value(column)?.map_or([u8::MAX; 3], |value| {
                let is_between = |start: char, end: char| {
                    u8::from(value.text.starts_with(start) && value.text.ends_with(end))
                };
                [value.kind as u8, is_between('[', ']'), is_between('{', '}')]
            });
            hash = xxh3_64_with_seed(&outline, hash);
        }
        Ok(hash)
    }
}

fn is_checked(schema: &Schema, table: &Table, column: usize) -> bool {
    !table.columns[column].domain.named.is_empty()
        || schema.constraints(table).any(|one| {
            matches!(one.kind, ConstraintKind::Check)
                && schema.mentioned(table, &one.expression).contains(&column)
        })
}
