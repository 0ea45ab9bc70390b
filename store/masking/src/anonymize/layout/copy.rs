//! Describes a table as it is in the copy.

use tables::{
    rows::{RowCodec, RowSyntax},
    schema::{Column, Table},
    values::{Type, TypeKind},
};

use super::numbered_label;
use crate::{
    anonymize::{check::Check, columns::ColumnRules, mask::TablePlan},
    rules::{Labels, Rules},
    transform::Transformer,
};

/// Returns the plan for masking a table. It contains a second description of the table, so only one should exist at a time.
pub(crate) fn plan_table<'a>(
    syntax: RowSyntax,
    rules: &Rules,
    table: &Table,
    columns: &'a [ColumnRules],
    checks: &'a [Check],
) -> TablePlan<'a> {
    let (mut copy, mut relabelled) = (table.clone(), Vec::new());
    for (position, (column, own)) in table.columns.iter().zip(columns).enumerate() {
        let described = copy
            .description
            .columns
            .iter_mut()
            .find(|described| described.name == column.name)
            .expect("it is a column of the table");
        if let TypeKind::Enum { name, .. } = &column.domain.innermost().kind
            && rules.enums.get(name) == Some(&Labels::Number)
        {
            described.labels = (0..described.labels.len()).map(numbered_label).collect();
            if syntax.features().has_inline_definitions {
                described.native_type =
                    with_numbered_labels(&described.native_type, column.domain.labels().len());
            }
            relabelled.push(position);
        }
        if becomes_text(column, own) {
            *described = protocol::manifest::Column {
                name: column.name.clone(),
                native_type: "text".to_owned(),
                ..Default::default()
            };
            copy.columns[position].domain = Type {
                kind: TypeKind::TEXT,
                ..Type::default()
            };
        }
    }
    remove_columns(syntax, &mut copy, |name| is_dropped(table, columns, name));
    copy.codec = RowCodec::new(syntax, &copy.description);
    TablePlan {
        columns,
        checks,
        copy,
        relabelled,
    }
}

pub(super) fn becomes_text(column: &Column, rules: &ColumnRules) -> bool {
    match rules.only() {
        Some(Transformer::Generalize(generalize)) => generalize.needs_text(&column.domain),
        _ => false,
    }
}

pub(super) fn is_dropped(table: &Table, rules: &[ColumnRules], column: &str) -> bool {
    table
        .column(column)
        .is_ok_and(|column| rules[column].is_dropped())
}

/// Replaces the labels in a type such as `enum('a','b')`.
fn with_numbered_labels(sql: &str, count: usize) -> String {
    let labels = Vec::from_iter((0..count).map(numbered_label)).join("','");
    let [name, options] =
        [sql.split('(').next(), sql.rsplit(')').next()].map(Option::unwrap_or_default);
    format!("{name}('{labels}'){options}")
}

fn remove_columns(syntax: RowSyntax, copy: &mut Table, is_dropped: impl Fn(&String) -> bool) {
    copy.columns.retain(|column| !is_dropped(&column.name));
    let (columns, keys) = (&mut copy.description.columns, &mut copy.description.keys);
    keys.unique.retain(|key| !key.iter().any(&is_dropped));
    keys.foreign
        .retain(|key| !key.columns.iter().any(&is_dropped));
    // The manifest would repeat expressions that the rules may have changed.
    for column in &mut *columns {
        column.default = None;
        column.generated.iter_mut().for_each(String::clear);
    }
    // The rows of these engines name their columns if the table has generated ones.
    let needs_generated = syntax.features().has_inline_definitions;
    columns.retain(|column| {
        !is_dropped(&column.name) && (column.generated.is_none() || needs_generated)
    });
}
