//! Reads the rows of a source as the values that its target gets.

use snapshot::{source::SourceError, target::TargetError};
use tables::{
    convert::{Part, RowReader, Table},
    database::Database,
    rows::MalformedRow,
    values::{LossKind, TypeKind, Value},
};

use super::{
    Load,
    compare::Readback,
    pairing::{ColumnPair, TablePair},
};
use crate::load::{
    fit::{Fitted, Fitter},
    session::Encoder,
};

impl Load {
    /// Adds to each index of a column the kind in which all its values can be read.
    pub(super) fn typed(
        &self,
        table: &Table,
        columns: impl Iterator<Item = usize>,
    ) -> Vec<(usize, TypeKind)> {
        let is_strict = self.description.syntax.features().is_strict;
        let with_kind = |at: usize| {
            let column = &table.columns[at];
            let declared = column.fallback.as_ref().unwrap_or(&column.kind);
            (
                at,
                if is_strict {
                    declared.clone()
                } else {
                    TypeKind::Mixed
                },
            )
        };
        columns.map(with_kind).collect()
    }

    fn fitter(&self, pair: &TablePair, column: &ColumnPair) -> Fitter {
        Fitter::new(
            column.origin.clone(),
            pair.accepts(column),
            self.conventions,
        )
    }

    /// Passes each value of some columns to `visit`, with the position of its row, and its index in `columns`.
    pub(super) fn scan_fitted(
        &self,
        database: &mut dyn Database,
        pair: &TablePair,
        columns: &[&ColumnPair],
        mut visit: impl FnMut(u64, usize, Fitted<'_>),
    ) -> Result<(), SourceError> {
        let table = &self.schema.tables[pair.source];
        let typed = self.typed(table, columns.iter().map(|column| column.source));
        let mut fitters = Vec::from_iter(columns.iter().map(|column| self.fitter(pair, column)));
        self.scanner(database)
            .scan(table, &typed, |reader, line, row| {
                reader.read(line, |at, value| visit(row, at, fitters[at].fit(value)))
            })
    }
}

/// Converter from the lines of one stream to the batches of a session.
pub(super) struct RowConverter<'a> {
    load: &'a Load,
    pair: &'a TablePair,
    reader: RowReader,
    fitters: Vec<Fitter>,
    encoder: Box<dyn Encoder>,
    readback: &'a mut Readback,
    /// Number of converted rows.
    pub(super) rows: u64,
}

impl<'a> RowConverter<'a> {
    pub(super) fn new(
        load: &'a Load,
        pair: &'a TablePair,
        part: &Part,
        encoder: Box<dyn Encoder>,
        readback: &'a mut Readback,
    ) -> Self {
        let table = &load.schema.tables[pair.source];
        let typed = load.typed(table, pair.columns.iter().map(|column| column.source));
        Self {
            load,
            pair,
            reader: RowReader::for_table(&load.description, table, part, &typed),
            fitters: pair
                .columns
                .iter()
                .map(|column| load.fitter(pair, column))
                .collect(),
            encoder,
            readback,
            rows: 0,
        }
    }

    pub(super) fn convert_line(
        &mut self,
        line: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<(), TargetError> {
        let pair = self.pair;
        let table = &self.load.schema.tables[pair.source];
        let mut refused = None;
        let read = self.reader.read(line, |at, value| {
            let Fitted { value, loss } = self.fitters[at].fit(value);
            let column = &pair.columns[at];
            if (loss.is_some() && !column.may_change)
                || (matches!(value, Value::Null) && pair.needs_value(column))
            {
                refused = Some((column.source, loss.unwrap_or(LossKind::MissingValue)));
            }
            self.readback.add(at, value);
            self.encoder.value(at, value, out);
        });
        read.map_err(|MalformedRow| {
            TargetError::hostile(&table.source_name, "a row is malformed")
        })?;
        self.encoder.end_row(out);
        self.rows += 1;
        refused.map_or(Ok(()), |(column, kind)| {
            Err(TargetError::Unsuitable(format!(
                "cannot load column {:?} of table {:?}: row {} has {}",
                table.columns[column].name,
                table.source_name,
                self.rows,
                kind.cause()
            )))
        })
    }
}
