//! Selects the exact values of columns, and writes them as fields.

use protocol::manifest::Column;
use tables::values::number::{write_integer, write_unsigned};

use crate::mysql::{
    client::{
        Reader,
        binary::{BinaryRow, Value},
        packet::unexpected,
    },
    column::Kind,
    failure::Failure,
    literal::{self, quote},
};

/// Character sets whose bytes all come back from UTF-8.
const EXACT_CHARSETS: [&str; 5] = ["utf8mb4", "utf8mb3", "utf8", "latin1", "binary"];

/// Values of a query, and the way to turn its rows into fields.
#[derive(Clone, Debug)]
pub(crate) struct Projection {
    /// SQL between `SELECT` and `FROM`.
    pub(crate) sql: String,
    forms: Vec<Form>,
}

#[derive(Clone, Copy, Debug)]
enum Form {
    /// The query has no value, and the field is NULL.
    Unused,
    Number,
    Float,
    Double,
    Text,
    Binary,
    /// Text, followed by its stored bytes if UTF-8 does not lead back to them.
    TextOrBytes,
    /// Label, followed by 0 for the error value of an enumeration in which the empty text is a label.
    LabelOrNumber,
}

impl Projection {
    /// Selects columns. The field for `None` is NULL.
    pub(crate) fn new<'a>(columns: impl IntoIterator<Item = Option<&'a Column>>) -> Self {
        let select = |column: Option<&Column>| column.map_or((Form::Unused, String::new()), select);
        let (forms, mut values): (Vec<_>, Vec<_>) = columns.into_iter().map(select).unzip();
        values.retain(|value| !value.is_empty());
        let sql = if values.is_empty() {
            "NULL".to_owned()
        } else {
            values.join(",")
        };
        Self { sql, forms }
    }

    /// Appends the fields of a row, with a separator between them.
    pub(crate) fn write(
        &self,
        row: &mut Reader<'_>,
        separator: u8,
        out: &mut Vec<u8>,
    ) -> Result<(), Failure> {
        let next = || Some(row.value().ok()?.map_or(Value::Null, Value::Bytes));
        self.write_values(next, separator, out)
    }

    /// Appends the same fields as [`Projection::write`].
    pub(crate) fn write_binary(
        &self,
        mut row: BinaryRow<'_>,
        separator: u8,
        out: &mut Vec<u8>,
    ) -> Result<(), Failure> {
        // With a call for each value, a row takes a fifth longer.
        self.write_values(
            #[inline(always)]
            || row.value(),
            separator,
            out,
        )?;
        (row.unread_len() == 0).then_some(()).ok_or_else(unexpected)
    }

    fn write_values<'a>(
        &self,
        mut next: impl FnMut() -> Option<Value<'a>>,
        separator: u8,
        out: &mut Vec<u8>,
    ) -> Result<(), Failure> {
        for (position, &form) in self.forms.iter().enumerate() {
            if position > 0 {
                out.push(separator);
            }
            let (form, value) = match form {
                Form::Unused => (form, Some(Value::Null)),
                Form::TextOrBytes | Form::LabelOrNumber => match (next(), next()) {
                    (text @ None, _) | (text, Some(Value::Null)) => (Form::Text, text),
                    (_, exact) => (form, exact),
                },
                _ => (form, next()),
            };
            match (form, value.ok_or_else(unexpected)?) {
                (_, Value::Null) => out.extend_from_slice(b"NULL"),
                (Form::Number | Form::LabelOrNumber, Value::Bytes(digits)) => {
                    out.extend_from_slice(digits)
                }
                (Form::Number | Form::LabelOrNumber, Value::Signed(number)) => {
                    write_integer(number, out)
                }
                (Form::Number | Form::LabelOrNumber, Value::Unsigned(number)) => {
                    write_unsigned(number, out)
                }
                (Form::Text, Value::Bytes(text)) => literal::put_bytes(text, out),
                (Form::Text, Value::Time(time)) => {
                    out.push(b'\'');
                    time.put(out).ok_or_else(unexpected)?;
                    out.push(b'\'');
                }
                (Form::Binary | Form::TextOrBytes, Value::Bytes(bytes)) => {
                    literal::put_binary(bytes, out)
                }
                (Form::Float, value) => literal::put_float(real(value)? as f32, out),
                (Form::Double, value) => literal::put_double(real(value)?, out),
                _ => return Err(unexpected()),
            }
        }
        Ok(())
    }
}

fn select(column: &Column) -> (Form, String) {
    let name = quote(&column.name);
    let charset = column
        .collation
        .as_ref()
        .and_then(|collation| collation.split('_').next());
    let charset = charset.filter(|charset| !EXACT_CHARSETS.contains(charset));
    match (Kind::of(&column.native_type), charset) {
        (Kind::Integer | Kind::Decimal, _) if !column.native_type.contains("zerofill") => {
            (Form::Number, name)
        }
        (Kind::Decimal, _) => (Form::Number, format!("{name}+0")),
        (Kind::Integer | Kind::Bit | Kind::Year, _) => {
            (Form::Number, format!("CAST({name} AS UNSIGNED)"))
        }
        // The server prints only six digits of a FLOAT. Unlike a sum, a product keeps the sign of zero.
        (Kind::Float, _) => (Form::Float, format!("{name}*1e0")),
        (Kind::Double, _) => (Form::Double, format!("{name}*1e0")),
        (Kind::Binary | Kind::Spatial, _) => (Form::Binary, name),
        (Kind::Enum, _) if column.labels.iter().any(String::is_empty) => {
            (Form::LabelOrNumber, format!("{name},IF({name}+0=0,0,NULL)"))
        }
        (Kind::Text | Kind::Json, Some(charset)) => {
            let back = format!("CONVERT(CONVERT({name} USING utf8mb4) USING {charset})");
            (
                Form::TextOrBytes,
                format!("{name},NULLIF(CAST({name} AS BINARY),CAST({back} AS BINARY))"),
            )
        }
        _ => (Form::Text, name),
    }
}

#[inline]
fn real(value: Value<'_>) -> Result<f64, Failure> {
    let number = match value {
        Value::Double(number) => Some(number),
        Value::Bytes(digits) => str::from_utf8(digits)
            .ok()
            .and_then(|text| text.parse().ok()),
        _ => return Err(unexpected()),
    };
    let number = number.filter(|number: &f64| number.is_finite());
    number.ok_or_else(|| {
        Failure::new(
            "a real number is not finite",
            "repair the table: the server cannot store such a number",
        )
    })
}
