//! The one trait through which all features read and write the rows of an engine.

use std::ops::Range;

use super::{
    Frame, MalformedRow, RowCodec, RowSyntax, TableDescription,
    cell::{Origin, Rewriter, Unfit},
    decode::{RowError, Values},
};
use crate::values::{Type, TypeKind, Value};

/// Converts between the fields of an engine and values. A field that nobody touches is only split off and copied.
pub trait Codec {
    fn frame(&self, table: &TableDescription) -> Frame;

    /// Adds the position of each field of a line to `fields`. Returns `None` if the line is malformed.
    fn split(&self, codec: &RowCodec, line: &[u8], fields: &mut Vec<Range<usize>>) -> Option<()>;

    /// See [`RowCodec::verbatim`].
    fn is_verbatim(&self, line: &[u8]) -> bool;

    /// Returns the text of a field, or `None` for NULL. Stored digests and pseudonyms depend on its exact spelling.
    fn decode<'a>(&self, field: &'a [u8]) -> Result<Option<super::Value<'a>>, MalformedRow>;

    fn encode(&self, value: Option<&super::Value<'_>>, out: &mut Vec<u8>);

    /// Returns the value of a field in a column of this kind. An engine that is not strict returns the value as it is stored.
    fn read<'a>(
        &self,
        field: &'a [u8],
        kind: &TypeKind,
        buffer: &'a mut Vec<u8>,
    ) -> Result<Value<'a>, MalformedRow>;

    /// Appends a value that the engine can store: see [`ValueWriter::replace`](crate::convert::ValueWriter::replace).
    fn write(&self, value: Value<'_>, kind: &TypeKind, out: &mut Vec<u8>);

    /// Passes the values of a line to a plain file. Decodes them in the line, because a field can have a gigabyte.
    fn read_plain(
        &self,
        table: &mut TypedRows,
        line: &mut [u8],
        out: &mut dyn Values,
    ) -> Result<(), RowError>;

    /// Appends the field of a value in a plain file. Returns true if another field has the same form there.
    fn put_plain(
        &self,
        slot: Slot<'_>,
        origin: Origin<'_>,
        value: Value<'_>,
        out: &mut Vec<u8>,
    ) -> Result<bool, Unfit>;

    /// Appends a field as exact JSON in one line.
    fn put_json(&self, slot: Slot<'_>, field: &[u8], out: &mut Vec<u8>)
    -> Result<(), MalformedRow>;

    /// Reverses [`Codec::put_json`] byte for byte. `{"$blob":"00ff"}` arrives as a text with a tag.
    fn put_field(
        &self,
        slot: Slot<'_>,
        tag: Option<&str>,
        value: Value<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), Unfit>;
}

/// Rows of one table, with the types that files need to show their values.
#[derive(Debug)]
pub struct TypedRows {
    pub codec: RowCodec,
    pub types: Vec<Type>,
    /// Positions of the fields in the last line.
    pub fields: Vec<Range<usize>>,
    pub buffers: Buffers,
}

/// Memory that a codec reuses from one field to the next.
#[derive(Debug, Default)]
pub struct Buffers {
    pub bytes: Vec<u8>,
    pub text: String,
    pub rewriter: Rewriter,
}

/// Column of [`TypedRows`].
#[derive(Debug)]
pub struct Slot<'a> {
    pub domain: &'a Type,
    pub buffers: &'a mut Buffers,
}

impl TypedRows {
    #[must_use]
    pub fn new(syntax: RowSyntax, table: &TableDescription) -> Self {
        Self {
            codec: RowCodec::new(syntax, table),
            types: table
                .row_columns()
                .map(|column| syntax.column_type(column))
                .collect(),
            fields: Vec::new(),
            buffers: Buffers::default(),
        }
    }

    #[inline]
    pub fn slot(&mut self, column: usize) -> Slot<'_> {
        Slot {
            domain: &self.types[column],
            buffers: &mut self.buffers,
        }
    }
}
