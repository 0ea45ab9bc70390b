//! Parts that the sessions of all engines share.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::{ControlFlow, Range},
};

use snapshot::{disk::deletion::list_objects, target::TargetError};
use tables::{
    rows::RowSyntax,
    values::{TypeKind, Value},
};

use super::{
    catalog::{Table, TableName},
    session::{Encoder, RowVisitor},
};

/// Hint for rows that a constraint refuses.
pub(crate) const REFUSED_ROW: &str = "the rows of the target are unchanged; correct the row in the source, or change the column or the constraint in the target";

/// Hint for rows that break a foreign key.
pub(crate) const MISSING_PARENT: &str = "the rows of the target are unchanged; load both tables together, or correct the rows that refer to nothing";

/// Encoder that writes the fields of an engine's codec, with a separator between them.
pub(crate) struct FieldEncoder {
    syntax: RowSyntax,
    separator: u8,
    pub(crate) kinds: Vec<TypeKind>,
}

/// Passes rows of an engine's codec to a visitor, and keeps the error that ends the pass.
pub(crate) struct FieldDecoder<'a> {
    syntax: RowSyntax,
    table: &'a Table,
    columns: Vec<(&'a TypeKind, Vec<u8>)>,
    pub(crate) result: Result<(), TargetError>,
}

/// Next values of the source's counters, by table and column.
#[derive(Default)]
pub(crate) struct NextValues(BTreeMap<(TableName, String), i128>);

impl FieldEncoder {
    pub(crate) fn new(syntax: RowSyntax, separator: u8, table: &Table, columns: &[usize]) -> Self {
        let kind = |&at: &usize| table.columns[at].accepts.kind.clone();
        Self {
            syntax,
            separator,
            kinds: columns.iter().map(kind).collect(),
        }
    }
}

impl Encoder for FieldEncoder {
    #[inline]
    fn value(&mut self, position: usize, value: Value<'_>, out: &mut Vec<u8>) {
        if position > 0 {
            out.push(self.separator);
        }
        self.syntax.write(value, &self.kinds[position], out);
    }
}

impl<'a> FieldDecoder<'a> {
    pub(crate) fn new(syntax: RowSyntax, table: &'a Table, columns: &[usize]) -> Self {
        let column = |&at: &usize| (&table.columns[at].accepts.kind, Vec::new());
        Self {
            syntax,
            table,
            columns: columns.iter().map(column).collect(),
            result: Ok(()),
        }
    }

    pub(crate) fn pass(
        &mut self,
        line: &[u8],
        fields: &[Range<usize>],
        visit: &mut RowVisitor<'_>,
    ) -> ControlFlow<()> {
        let width = self.columns.len();
        let mut values = Vec::with_capacity(width);
        for ((kind, buffer), field) in self.columns.iter_mut().zip(fields) {
            let field = &line[field.clone()];
            // A column of truth values can be an integer to its engine.
            let is_integer =
                **kind == TypeKind::Boolean && !matches!(field, b"t" | b"f" | b"0" | b"1");
            let kind = if is_integer { &TypeKind::BIGINT } else { *kind };
            values.extend(self.syntax.read(field, kind, buffer).ok());
        }
        self.result = if values.len() == width {
            visit(&values)
        } else {
            Err(malformed_row(self.table))
        };
        if self.result.is_ok() {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    }
}

impl NextValues {
    pub(crate) fn set(&mut self, table: &Table, column: usize, next: i128) {
        let column = &table.columns[column];
        if column.has_counter {
            self.0
                .insert((table.name.clone(), column.name.clone()), next);
        }
    }

    pub(crate) fn of(&self, table: &TableName, column: &str) -> Option<i128> {
        self.0.get(&(table.clone(), column.to_owned())).copied()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&TableName, i128)> {
        self.0.iter().map(|((table, _), next)| (table, *next))
    }
}

/// Returns the length of the first line of a batch, without its newline.
pub(crate) fn line_len(batch: &[u8], table: &Table) -> Result<usize, TargetError> {
    memchr::memchr(b'\n', batch).ok_or_else(|| malformed_row(table))
}

pub(crate) fn malformed_row(table: &Table) -> TargetError {
    TargetError::hostile(&table.name.to_string(), "a row is malformed")
}

/// Returns `orders.shop, orders.day` for a message.
pub(crate) fn column_names(
    table: &str,
    columns: impl IntoIterator<Item = impl AsRef<str>>,
) -> String {
    let names = columns
        .into_iter()
        .map(|name| format!("{table}.{}", name.as_ref()));
    Vec::from_iter(names).join(", ")
}

/// Returns the remark about triggers that were off, if there are any.
pub(crate) fn skipped_triggers(names: &BTreeSet<String>) -> Option<String> {
    let list = list(names)?;
    Some(format!(
        "triggers of the target did not run for the loaded rows: {list}"
    ))
}

/// Returns the remark about triggers that were on, if there are any.
pub(crate) fn fired_triggers(names: &BTreeSet<String>) -> Option<String> {
    let list = list(names)?;
    Some(format!(
        "triggers of the target ran for the loaded rows, and may have changed or added rows: {list}"
    ))
}

/// Returns the first names for a message, or `None` without names.
pub(crate) fn list(names: &BTreeSet<String>) -> Option<String> {
    (!names.is_empty()).then(|| list_objects(&Vec::from_iter(names.iter().cloned())))
}
