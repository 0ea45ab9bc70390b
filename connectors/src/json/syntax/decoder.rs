//! Decodes rows that are JSON objects.

use std::{collections::HashMap, ops::Range};

use protocol::manifest::StreamMeta;
use tables::{
    json::{
        object::{offset_in, parse},
        string,
    },
    rows::decode::{RowDecoder, RowError, Values},
    values::Value,
};

/// Decoder for the rows of one table.
pub(super) struct ObjectRows {
    /// Positions of the columns by name.
    columns: HashMap<String, usize>,
    /// Places of the values in the row, by column. Empty if the object has no such member.
    values: Vec<Range<usize>>,
}

impl ObjectRows {
    pub(super) fn new(table: &StreamMeta) -> Self {
        let names = table.row_columns().map(|column| column.name.clone());
        Self {
            columns: names.zip(0..).collect(),
            values: Vec::new(),
        }
    }
}

impl RowDecoder for ObjectRows {
    fn decode(&mut self, line: &mut [u8], out: &mut dyn Values) -> Result<(), RowError> {
        let row = std::str::from_utf8(line).map_err(|_| RowError::NotUtf8)?;
        let row = row.trim_end();
        let members = parse(row).map_err(|_| RowError::Malformed)?;
        if out.object(row) {
            return Ok(());
        }
        self.values.clear();
        self.values.resize(self.columns.len(), 0..0);
        for (name, value) in &members.0 {
            let column = self.columns.get(&*name.0).ok_or(RowError::Malformed)?;
            let start = offset_in(row, value.get());
            self.values[*column] = start..start + value.get().len();
        }
        for range in &self.values {
            out.value(value(&mut line[range.clone()]).ok_or(RowError::Malformed)?);
        }
        Ok(())
    }
}

/// Returns the value of valid JSON, or NULL for nothing. Decodes a string in place.
fn value(json: &mut [u8]) -> Option<Value<'_>> {
    let text = |bytes| std::str::from_utf8(bytes).ok();
    Some(match json {
        [] | [b'n', ..] => Value::Null,
        [b't', ..] => Value::Boolean(true),
        [b'f', ..] => Value::Boolean(false),
        [b'"', inner @ .., b'"'] => {
            let len = string::unescape(inner)?;
            Value::Text(text(&inner[..len])?)
        }
        [b'[' | b'{', ..] => Value::Json(text(json)?),
        _ => Value::Decimal(text(json)?),
    })
}
