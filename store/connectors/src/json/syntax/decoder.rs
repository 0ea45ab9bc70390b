//! Decodes rows that are JSON objects.

use tables::{
    json::{
        object::{offset_in, parse},
        string,
    },
    rows::{
        TypedRows,
        decode::{RowError, Values},
    },
    values::Value,
};

pub(super) fn read_row(
    table: &mut TypedRows,
    line: &mut [u8],
    out: &mut dyn Values,
) -> Result<(), RowError> {
    let row = std::str::from_utf8(line).map_err(|_| RowError::NotUtf8)?;
    let row = row.trim_end();
    let members = parse(row).map_err(|_| RowError::Malformed)?;
    if out.object(row) {
        return Ok(());
    }
    table.fields.clear();
    table.fields.resize(table.types.len(), 0..0);
    for (name, value) in &members.0 {
        let column = table
            .codec
            .positions
            .get(&*name.0)
            .ok_or(RowError::Malformed)?;
        let start = offset_in(row, value.get());
        table.fields[*column] = start..start + value.get().len();
    }
    for range in &table.fields {
        out.value(value(&mut line[range.clone()]).ok_or(RowError::Malformed)?);
    }
    Ok(())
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
