//! Neutral values of JSON and CSV files, whose rows are JSON objects.

use protocol::manifest::Column;
use snapshot::source::SourceError;
use tables::{
    convert::{Blueprint, Converter, SchemaReader, ValueWriter},
    database::Database,
    json::string,
    rows::{MalformedRow, RowSyntax},
    schema::Schema,
    values::{TypeKind, Value, number::parse_integer},
};

pub(crate) struct Values;

impl SchemaReader for Values {
    fn read_schema(
        &self,
        _: &Schema,
        database: &mut dyn Database,
    ) -> Result<Blueprint, SourceError> {
        let declared = |column: &Column| self.declared_type(column);
        Ok(Blueprint::of_plain_tables(
            database.description(),
            &declared,
        ))
    }
}

impl Converter for Values {
    fn schema(&self) -> &dyn SchemaReader {
        self
    }

    fn declared_type(&self, _: &Column) -> TypeKind {
        TypeKind::Mixed
    }

    fn read<'a>(
        &self,
        _: RowSyntax,
        field: &'a [u8],
        kind: &TypeKind,
        buffer: &'a mut Vec<u8>,
    ) -> Result<Value<'a>, MalformedRow> {
        let json = str::from_utf8(field).map_err(|_| MalformedRow)?.trim_end();
        Ok(match json.as_bytes() {
            [] | b"null" => Value::Null,
            _ if *kind == TypeKind::Json => Value::Json(json),
            [b'{' | b'[', ..] => Value::Json(json),
            b"true" | b"false" => Value::Boolean(json == "true"),
            [b'"', text @ .., b'"'] if !text.contains(&b'\\') => Value::Text(&json[1..=text.len()]),
            [b'"', text @ .., b'"'] => {
                text.clone_into(buffer);
                let len = string::unescape(buffer).ok_or(MalformedRow)?;
                Value::from_utf8(&buffer[..len])
            }
            _ => parse_integer(json).map_or(Value::Decimal(json), Value::Integer),
        })
    }

    fn writer(&self) -> Option<&dyn ValueWriter> {
        None
    }
}
