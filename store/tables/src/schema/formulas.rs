//! Computes generated columns from the rows of a snapshot, so that their values follow blanks and erasures.

use std::ops::Range;

use protocol::manifest::Column;

use super::{Condition, Fragment, GeneratedColumn, Schema};
use crate::rows::{MalformedRow, RowCodec, TableDescription, Value};

/// Words that end the type in the definition of a column.
const AFTER_TYPE: [&str; 10] = [
    "AS",
    "CHECK",
    "COLLATE",
    "CONSTRAINT",
    "DEFAULT",
    "GENERATED",
    "NOT",
    "NULL",
    "REFERENCES",
    "UNIQUE",
];

/// The generated columns of one table.
#[derive(Debug)]
pub struct Formulas {
    /// The table with the computed columns as ordinary ones, after the stored ones.
    pub table: TableDescription,
    /// Columns that only the database can compute.
    pub left_out: Vec<GeneratedColumn>,
    computed: Vec<Computed>,
    stored: RowCodec,
    widened: RowCodec,
    fields: Vec<Range<usize>>,
}

#[derive(Debug)]
struct Computed {
    name: String,
    formula: Condition,
    has_failed: bool,
}

impl Schema {
    /// Compiles the formulas of a table.
    #[must_use]
    pub fn formulas(&self, stored: &TableDescription) -> Formulas {
        let mut table = stored.clone();
        table.columns.retain(|column| column.generated.is_none());
        let mut left_out = self.generated_columns(&stored.name, &stored.columns);

        // A formula can read other generated columns, wherever they are declared.
        let mut computed = Vec::new();
        while let Some((position, formula)) = (0..left_out.len()).find_map(|position| {
            Some((position, self.compile(stored, &table, &left_out, position)?))
        }) {
            let name = left_out.remove(position).name;
            table.columns.push(self.as_ordinary(stored, &name));
            computed.push(Computed {
                name,
                formula,
                has_failed: false,
            });
        }

        Formulas {
            stored: RowCodec::new(self.syntax, stored),
            widened: RowCodec::new(self.syntax, &table),
            table,
            left_out,
            computed,
            fields: Vec::new(),
        }
    }

    /// Compiles the formula at a position among the `waiting` ones, if the columns of `known` are enough for it.
    fn compile(
        &self,
        stored: &TableDescription,
        known: &TableDescription,
        waiting: &[GeneratedColumn],
        position: usize,
    ) -> Option<Condition> {
        let GeneratedColumn { name, formula } = &waiting[position];
        let fragment = Fragment::parse(self.syntax, formula);
        let is_waiting = |operand: &str| {
            waiting
                .iter()
                .any(|one| one.name.eq_ignore_ascii_case(operand))
        };
        if fragment.is_empty() || fragment.operands().any(is_waiting) {
            return None;
        }

        let table_name = self.syntax.plain_name(&stored.name);
        let result = self.column_type(&table_name, &self.as_ordinary(stored, name));
        Condition::formula(self, &self.describe(0, known), formula, &result).ok()
    }

    /// Returns a generated column with only its name and its type. The manifests of SQLite do not list it.
    fn as_ordinary(&self, table: &TableDescription, name: &str) -> Column {
        let listed = table.columns.iter().find(|column| column.name == name);
        let declared = || {
            let body = &self
                .column(&self.syntax.plain_name(&table.name), name)?
                .body
                .0;
            let len = body.iter().position(|token| token.is_any(&AFTER_TYPE))?;
            (len > 0).then(|| self.text(&Fragment::of(&body[..len])).to_owned())
        };
        Column {
            name: name.to_owned(),
            native_type: listed
                .map(|column| column.native_type.clone())
                .or_else(declared)
                .unwrap_or_default(),
            labels: listed
                .map(|column| column.labels.clone())
                .unwrap_or_default(),
            ..Column::default()
        }
    }
}

impl Formulas {
    /// Iterates over the names of the computed columns.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.computed.iter().map(|column| column.name.as_str())
    }

    /// Iterates over the names of the columns whose values are missing in all rows, or in some.
    pub fn lacking(&self) -> impl Iterator<Item = &str> {
        let failed = self.computed.iter().filter(|column| column.has_failed);
        let left_out = self.left_out.iter().map(|column| &column.name);
        let names = left_out.chain(failed.map(|column| &column.name));
        names.map(String::as_str)
    }

    /// Appends the computed values to the stored ones. A value that cannot be computed is NULL.
    pub fn complete(&mut self, row: &mut Vec<Option<Value<'_>>>) {
        for column in &mut self.computed {
            let value = column.formula.compute(row);
            column.has_failed |= value.is_err();
            row.push(value.unwrap_or_default());
        }
    }

    /// Turns a line of the stream into one of [`Formulas::table`].
    pub fn widen(&mut self, line: &mut Vec<u8>) -> Result<(), MalformedRow> {
        if self.computed.is_empty() {
            return Ok(());
        }
        self.stored.split(line, &mut self.fields)?;

        let mut widened = Vec::with_capacity(2 * line.len());
        let mut row = Vec::with_capacity(self.table.columns.len());
        self.widened.begin_row(&mut widened);
        for (position, field) in self.fields.iter().enumerate() {
            let field = &line[field.clone()];
            let is_read = |column: &Computed| column.formula.columns.contains(&position);
            row.push(if self.computed.iter().any(is_read) {
                self.stored.decode(field)?
            } else {
                None
            });
            self.widened.write_field(position, field, &mut widened);
        }

        self.complete(&mut row);
        for (position, value) in row.iter().enumerate().skip(self.fields.len()) {
            self.widened
                .write_value(position, value.as_ref(), &mut widened);
        }
        self.widened.end_row(&mut widened);
        *line = widened;
        Ok(())
    }
}
