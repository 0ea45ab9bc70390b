//! Rows in the syntax of their engine, and the questions that an engine answers about them.

mod array;
pub mod cell;
mod codec;
pub mod decode;
pub mod memory;
mod predicate;
mod row;
pub mod stand_ins;
mod syntax;
pub mod tab_separated;

use protocol::manifest::{Column, StreamMeta, TableKeys};

pub use array::{Array, read_quoted, write_quoted};
pub use codec::{Buffers, Codec, Slot, TypedRows};
pub use predicate::{Failure, Input, Predicate, Query, Role};
pub use row::{Frame, MalformedRow, RowCodec, Value, ValueKind};
pub use syntax::{
    Features, RowSyntax, SchemaObjects, SequenceSyntax, Syntax, TextVector, VectorSources,
    VectorTrigger,
};

/// Table with rows of its own.
#[derive(Clone, Debug)]
pub struct TableDescription {
    /// Name of its stream.
    pub name: String,
    /// Columns. The generated ones, which have no value in a row, come last.
    pub columns: Vec<Column>,
    pub keys: TableKeys,
}

impl TableDescription {
    #[must_use]
    pub fn of(stream: &StreamMeta) -> Self {
        Self {
            name: stream.name.clone(),
            columns: stream.columns.clone(),
            keys: stream.keys.clone(),
        }
    }

    /// Iterates over the columns that have a value in each row.
    pub fn row_columns(&self) -> impl Iterator<Item = &Column> {
        self.columns
            .iter()
            .filter(|column| column.generated.is_none())
    }
}
