//! Reads the rows of any engine as neutral values.

use std::{mem::discriminant, ops::Range};

use super::{CastMemory, ColumnCast, Part, Table};
use crate::{
    database::Description,
    rows::{MalformedRow, RowCodec, RowSyntax},
    values::{CastBuffer, TypeKind, Value, cast},
};

/// Reader for some columns of one table.
pub struct RowReader {
    syntax: RowSyntax,
    is_strict: bool,
    codec: RowCodec,
    columns: Vec<(usize, TypeKind)>,
    fields: Vec<Range<usize>>,
    decoded: Vec<u8>,
    cast: CastBuffer,
    /// Cast of each column. Empty if none has one.
    chosen: Vec<Option<ColumnCast>>,
    memory: CastMemory,
}

impl RowReader {
    /// Prepares to read `columns`: each is a position among the values of a row, and the type that its values get.
    pub fn new(description: &Description, table: usize, columns: Vec<(usize, TypeKind)>) -> Self {
        Self {
            syntax: description.syntax,
            is_strict: description.syntax.features().is_strict,
            codec: RowCodec::new(description.syntax, &description.tables[table]),
            columns,
            fields: Vec::new(),
            decoded: Vec::new(),
            cast: CastBuffer::default(),
            chosen: Vec::new(),
            memory: CastMemory::default(),
        }
    }

    /// Prepares to read the columns with these indexes in one stream of a table. A column with a cast gives values of its own type.
    pub fn for_table(
        description: &Description,
        table: &Table,
        part: &Part,
        columns: &[(usize, TypeKind)],
    ) -> Self {
        let place = |(at, wanted): &(usize, TypeKind)| {
            let column = &table.columns[*at];
            let kind = match &column.cast {
                None => wanted.clone(),
                Some(own) if discriminant(&own.cast.kind) == discriminant(&column.kind) => {
                    TypeKind::Mixed
                }
                // A survey has found that the target needs another type for these values.
                Some(_) => column.kind.clone(),
            };
            (part.positions[*at], kind)
        };
        let mut reader = Self::new(description, part.table, columns.iter().map(place).collect());
        let casts = columns.iter().map(|(at, _)| &table.columns[*at].cast);
        if casts.clone().any(Option::is_some) {
            reader.chosen = casts.cloned().collect();
        }
        reader
    }

    /// Passes each value of a line to `visit`, with the index of its column in the reader.
    #[inline]
    pub fn read(
        &mut self,
        line: &[u8],
        mut visit: impl FnMut(usize, Value<'_>),
    ) -> Result<(), MalformedRow> {
        self.split(line)?;
        for index in 0..self.columns.len() {
            visit(index, self.value(line, index)?);
        }
        Ok(())
    }

    /// Finds the fields of a line, for [`RowReader::value`].
    #[inline]
    pub fn split(&mut self, line: &[u8]) -> Result<(), MalformedRow> {
        self.codec.split(line, &mut self.fields)
    }

    /// Returns a value of the line that was split last. Fails if it does not have the type of its column.
    #[inline]
    pub fn value<'a>(
        &'a mut self,
        line: &'a [u8],
        index: usize,
    ) -> Result<Value<'a>, MalformedRow> {
        let (position, kind) = &self.columns[index];
        let field = &line[self.fields.get(*position).ok_or(MalformedRow)?.clone()];
        if let Some(Some(chosen)) = self.chosen.get(index) {
            let value = self.syntax.read(field, &chosen.stored, &mut self.decoded)?;
            let value = chosen.apply(value, &mut self.memory).ok_or(MalformedRow)?;
            return cast(value, kind, &mut self.cast).ok_or(MalformedRow);
        }
        let value = self.syntax.read(field, kind, &mut self.decoded)?;
        match self.is_strict {
            true => Ok(value),
            false => cast(value, kind, &mut self.cast).ok_or(MalformedRow),
        }
    }
}
