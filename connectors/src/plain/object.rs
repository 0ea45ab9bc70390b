//! Decodes rows that are JSON objects.

use std::{collections::HashMap, ops::Range};

use protocol::manifest::StreamMeta;

use super::{
    decode::{RowDecoder, RowError},
    encode::Value,
    rows::Values,
};
use crate::json::object::{Text, offset_in, parse};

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
            let value = &row[range.clone()];
            out.value(match value.as_bytes().first() {
                None | Some(b'n') => Value::Null,
                Some(b't') => Value::Boolean(true),
                Some(b'f') => Value::Boolean(false),
                Some(b'[' | b'{') => Value::Json(value),
                Some(b'"') => {
                    let text: Text<'_> =
                        serde_json::from_str(value).map_err(|_| RowError::Malformed)?;
                    out.value(Value::Text(&text.0));
                    continue;
                }
                Some(_) => Value::Number(value),
            });
        }
        Ok(())
    }
}
