//! Hashes the values of converted tables in a form that belongs to no engine. `docs/format.md` specifies it.

use protocol::{
    content::{ContentHash, ContentKey},
    migration::Content,
};
use snapshot::source::SourceError;
use tables::{
    convert::{Column, Part, Table},
    database::Database,
    values::{CastBuffer, TypeKind, Value, cast, number::write_integer},
};

use super::{
    Conversion,
    scan::{self, Scanner},
};
use crate::registry;

impl Conversion {
    /// Returns the content of a table of the schema in its source, after the losses that were allowed.
    pub fn source_content(
        &self,
        source: &mut dyn Database,
        table: usize,
        key: &ContentKey,
    ) -> Result<Content, SourceError> {
        let mut scanner = Scanner {
            database: source,
            description: &self.description,
            writer: self.writer,
        };
        let table = &self.schema.tables[table];
        let columns = scan::typed(table, 0..table.stored().len());
        let (mut sum, mut buffer) = (ValueHash::new(key), String::new());
        scanner.scan(table, &columns, |reader, line, _| {
            let read = reader.read(line, |_, value| {
                let replaced = self.writer.replace(value, &mut buffer);
                sum.add(replaced.map_or(value, |(_, other)| other));
            });
            read.map(|()| sum.end_row())
        })?;
        Ok(sum.finish())
    }

    /// Returns the content of a table of the schema in the target. It is empty, without a number of rows, if the target lacks
    /// the table or one of its columns.
    pub fn target_content(
        &self,
        target: &mut dyn Database,
        table: usize,
        key: &ContentKey,
    ) -> Result<Content, SourceError> {
        let description = target.description().clone();
        let converter = registry::of(&description.source.engine)?.converter();
        let (written, mut sum) = (&self.written.tables[table], ValueHash::new(key));
        let locate = || {
            let mut tables = description.tables.iter();
            let table = tables.position(|found| found.name == written.description.name)?;
            let found = Vec::from_iter(description.tables[table].row_columns());
            let (mut positions, mut columns) = (Vec::new(), Vec::new());
            for wanted in written.description.row_columns().skip(written.padding) {
                let position = found.iter().position(|c| c.name == wanted.name)?;
                let kind = match description.syntax.features().is_strict {
                    true => converter?.declared_type(found[position]),
                    false => TypeKind::Mixed,
                };
                columns.push((positions.len(), kind));
                positions.push(position);
            }
            Some((Part { table, positions }, columns))
        };
        let Some((part, columns)) = locate() else {
            let empty = sum.finish();
            return Ok(Content {
                rows: None,
                ..empty
            });
        };
        let found = Table {
            source_name: written.description.name.clone(),
            parts: vec![part],
            columns: vec![Column::new("", TypeKind::Mixed, 0); columns.len()],
            ..Table::default()
        };
        let mut scanner = Scanner {
            database: target,
            description: &description,
            writer: self.writer,
        };
        let (wanted, mut buffer) = (self.schema.tables[table].stored(), CastBuffer::default());
        scanner.scan(&found, &columns, |reader, line, _| {
            // A value of another type is no error: it changes the hash.
            let read = reader.read(line, |column, value| {
                sum.add(cast(value, &wanted[column].kind, &mut buffer).unwrap_or(value));
            });
            read.map(|()| sum.end_row())
        })?;
        Ok(sum.finish())
    }
}

/// Sum of the hashes of some rows.
pub(crate) struct ValueHash<'a> {
    key: &'a ContentKey,
    sum: ContentHash,
    bytes: u64,
    rows: u64,
    row: Vec<u8>,
    text: Vec<u8>,
    digits: Vec<u8>,
}

impl<'a> ValueHash<'a> {
    pub(crate) fn new(key: &'a ContentKey) -> Self {
        Self {
            key,
            sum: ContentHash::default(),
            bytes: 0,
            rows: 0,
            row: Vec::new(),
            text: Vec::new(),
            digits: Vec::new(),
        }
    }

    pub(crate) fn add(&mut self, value: Value<'_>) {
        self.text.clear();
        let (tag, bytes) = match value {
            Value::Null => return self.row.push(b'N'),
            Value::Binary(bytes) | Value::MalformedText(bytes) => (b'B', bytes),
            Value::Text(text) | Value::Json(text) => (b'T', text.as_bytes()),
            // One engine has a decimal where another has a floating-point number.
            Value::Float(_) => {
                Value::Decimal(value.text(&mut self.digits)).write_canonical(&mut self.text);
                (b'T', &self.text[..])
            }
            _ => {
                value.write_canonical(&mut self.text);
                (b'T', &self.text[..])
            }
        };
        self.row.push(tag);
        write_integer(bytes.len() as i64, &mut self.row);
        self.row.push(b':');
        self.row.extend_from_slice(bytes);
    }

    pub(crate) fn end_row(&mut self) {
        self.sum += self.key.item(&self.row);
        self.bytes += self.row.len() as u64;
        self.rows += 1;
        self.row.clear();
    }

    pub(crate) fn finish(self) -> Content {
        Content {
            bytes: self.bytes,
            rows: Some(self.rows),
            hash: self.sum.to_string(),
        }
    }
}
