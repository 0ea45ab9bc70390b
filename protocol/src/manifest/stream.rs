//! The `stream`, `list` and `index` lines of a manifest.

use cid::Cid;
use serde::{Deserialize, Serialize};

use super::Format;
use crate::{
    block::raw_cid,
    list::{List, Segment},
};

/// Type of the content of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum StreamKind {
    /// A file tree as a tar archive.
    Tree,
    /// SQL to run before inserting rows: types and tables.
    Before,
    /// Rows of a table.
    Table,
    /// SQL to run after inserting rows: sequences, indexes, constraints and triggers.
    After,
}

/// Column of a table. Expressions are in the SQL of the engine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Column {
    pub name: String,
    #[serde(rename = "type")]
    pub native_type: String,
    /// True if the column refuses NULL.
    #[serde(skip_serializing_if = "is_false", default)]
    pub required: bool,
    /// Expression for the default value.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub default: Option<String>,
    /// Expression of a generated column.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub generated: Option<String>,
    /// `always` or `by default`, for an identity column.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub identity: Option<String>,
    /// Collation, if it is not the default of the type.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub collation: Option<String>,
    /// Values of an enumerated type, in their order.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub labels: Vec<String>,
}

/// Unique, primary and foreign keys of a table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TableKeys {
    /// Columns of the primary key.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub primary: Vec<String>,
    /// Columns of each unique constraint or unique index without conditions.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub unique: Vec<Vec<String>>,
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub foreign: Vec<ForeignKey>,
}

impl TableKeys {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ForeignKey {
    pub columns: Vec<String>,
    /// Name of the referenced table, as in [`StreamMeta::name`].
    pub table: String,
    /// Referenced columns, in the order of `columns`. Empty if they are the primary key of the table.
    pub references: Vec<String>,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde passes a reference"
)]
pub(super) fn is_false(value: &bool) -> bool {
    !value
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StreamMeta {
    /// Index of the source in [`super::Manifest::sources`].
    pub source: u32,
    pub kind: StreamKind,
    /// Name of the table, or of the source for other streams. Unique for each source and kind.
    pub name: String,
    /// Length in bytes of the part before the first row, which `psql` or `sqlite3` needs to read the rows.
    pub head: u32,
    /// Length in bytes of the part after the last row.
    pub tail: u32,
    /// Length of the whole stream in bytes.
    pub bytes: u64,
    /// Number of rows, if the stream is a table.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub rows: Option<u64>,
    /// Columns of a table, in the order of the values in a row. Generated columns, which have no value there, come
    /// last.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub columns: Vec<Column>,
    /// Keys of a table.
    #[serde(skip_serializing_if = "TableKeys::is_empty", default)]
    pub keys: TableKeys,
    /// Content hash in hexadecimal; see [`crate::content`]. Readers cannot rely on it: it serves to compare streams.
    pub content: String,
}

impl StreamMeta {
    /// Iterates over the columns that have a value in each row.
    pub fn row_columns(&self) -> impl Iterator<Item = &Column> {
        let is_generated = |column: &&Column| column.generated.is_some();
        self.columns
            .iter()
            .filter(move |column| !is_generated(column))
    }
}

/// A stream and its segment lists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stream {
    /// File to which `recover.sh` appends the stream.
    pub file: String,
    pub meta: StreamMeta,
    pub lists: Vec<ListRef>,
    /// Lists of the path index, if the stream is a file tree; see [`crate::paths`].
    pub index: Vec<ListRef>,
}

impl Stream {
    /// Returns the path index as a stream of its own, if the stream has one.
    #[must_use]
    pub fn path_index(&self) -> Option<Self> {
        // Nothing else limits the sum in a malicious manifest.
        let bytes = self.index.iter().map(|list| list.bytes);
        let bytes = bytes.fold(0, u64::saturating_add);
        (!self.index.is_empty()).then(|| Self {
            file: self.file.clone(),
            meta: StreamMeta {
                bytes,
                ..self.meta.clone()
            },
            lists: self.index.clone(),
            index: Vec::new(),
        })
    }
}

/// Reference to an encrypted segment list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListRef {
    pub block: [u8; 32],
    /// Length of the decrypted list in bytes.
    pub len: u32,
    pub extents: u32,
    /// Number of bytes of the stream in its extents.
    pub bytes: u64,
    /// Format of the list, which is that of its manifest.
    pub format: Format,
}

impl ListRef {
    /// Refers to a new list. `sealed` is its encrypted text.
    #[must_use]
    pub fn new(sealed: &Segment, list: &List) -> Self {
        Self {
            block: sealed.block,
            len: sealed.len,
            extents: list.extents,
            bytes: list.bytes,
            format: Format::V2,
        }
    }

    /// Returns the CID of the encrypted list.
    #[must_use]
    pub fn cid(&self) -> Cid {
        raw_cid(&self.block)
    }
}
