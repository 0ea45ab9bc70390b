//! Conceals other tenants in an engine whose tables contain their partitions and counters.

use tables::sql::{Token, TokenKind};

use super::Hidden;
use crate::{
    schema::{ColumnType, Cursor, Edit, Schema, Statement, Table},
    subset::{Scope, Subset},
};

/// Returns the edits that remove the counters, and the partitions whose bounds are no dates. Such bounds and the names of their
/// partitions can name or count tenants. A table without a counter continues after its highest value.
pub(super) fn hide(schema: &Schema, subset: &mut Subset, hidden: &mut Hidden) -> Vec<Edit> {
    let counters = schema.script.statements.iter().filter(|statement| {
        statement.starts_with("ALTER TABLE") && Cursor(&statement.tokens).find("AUTO_INCREMENT =")
    });
    let mut edits: Vec<Edit> = counters.map(|one| Edit::remove(one.span.clone())).collect();
    for table in &schema.tables {
        let Some(partitions) = schema.declarations.partitions.get(table.own_name()) else {
            continue;
        };
        let key = schema.mentioned(table, &partitions.key);
        let is_date = |&column: &usize| table.columns[column].domain.kind == ColumnType::Date;
        if !partitions.has_bounds || (!key.is_empty() && key.iter().all(is_date)) {
            continue;
        }
        edits.push(Edit::remove(partitions.span.clone()));
        hidden.unpartitioned.insert(table.own_name().to_owned());
        if partitions.key.len() == 1
            && key.first() == subset.scope.columns.by_table[table.index].as_ref()
        {
            let others = partitions.lists.iter().filter(|(_, values)| {
                values
                    .iter()
                    .all(|value| is_of_other(&subset.scope, table, value))
            });
            hidden
                .partitions
                .extend(others.map(|(name, _)| name.clone()));
        }
    }
    let naming = schema.tables.iter().filter_map(|table| {
        let column = subset.scope.columns.by_table[table.index]?;
        let definition = schema
            .declarations
            .column(table.own_name(), &table.columns[column].name)?;
        let tokens = definition
            .tokens
            .iter()
            .take_while(|token| !token.is("COMMENT"));
        let mut values = tokens.filter(|token| {
            token.kind == TokenKind::Literal && token.text.contains(char::is_alphabetic)
        });
        values
            .any(|value| is_of_other(&subset.scope, table, &value.text))
            .then(|| table.label(column))
    });
    let naming = Vec::from_iter(naming).join(", ");
    subset.cautions.extend((!naming.is_empty()).then(|| {
        format!("the labels or defaults of these columns may name other tenants: {naming}")
    }));
    edits
}

impl Hidden {
    /// Returns the tokens of a statement without the partitions that its table loses.
    pub(super) fn remaining<'s>(&self, statement: &'s Statement) -> &'s [Token] {
        let mut cursor = Cursor(&statement.tokens);
        let is_cut = cursor.take("CREATE TABLE")
            && cursor
                .name()
                .is_some_and(|name| self.unpartitioned.contains(&name));
        let mut parts = statement
            .tokens
            .split(|token| is_cut && token.is("PARTITION"));
        parts.next().unwrap_or_default()
    }

    /// Returns true for a view that reads a partition that the copy does not have.
    pub(super) fn lacks_partition_of(&self, statement: &Statement) -> bool {
        statement.starts_with("CREATE VIEW")
            && statement
                .tokens
                .windows(2)
                .any(|pair| pair[1].is("PARTITION") && self.unpartitioned.contains(&pair[0].text))
    }
}

/// Returns true if a value in the tenant column of a table is not that of the tenant.
fn is_of_other(scope: &Scope, table: &Table, value: &str) -> bool {
    let own = scope.columns.by_table[table.index].zip(scope.value_in(table.index));
    own.is_some_and(|(column, own)| {
        let domain = &table.columns[column].domain;
        domain.canonical(own) != domain.canonical(value)
    })
}
