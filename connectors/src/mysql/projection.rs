//! Selects the exact values of columns, and writes them as fields.

use protocol::manifest::Column;

use crate::mysql::{
    client::Reader,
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
        for (position, &form) in self.forms.iter().enumerate() {
            if position > 0 {
                out.push(separator);
            }
            let (form, value) = match form {
                Form::Unused => (form, None),
                Form::TextOrBytes | Form::LabelOrNumber => match (row.value()?, row.value()?) {
                    (text, None) => (Form::Text, text),
                    (_, exact) => (form, exact),
                },
                _ => (form, row.value()?),
            };
            match (form, value) {
                (_, None) | (Form::Unused, _) => out.extend_from_slice(b"NULL"),
                (Form::Number | Form::LabelOrNumber, Some(digits)) => out.extend_from_slice(digits),
                (Form::Text, Some(text)) => literal::put_bytes(text, out),
                (Form::Binary | Form::TextOrBytes, Some(bytes)) => literal::put_binary(bytes, out),
                (Form::Float, Some(digits)) => literal::put_float(real(digits)? as f32, out),
                (Form::Double, Some(digits)) => literal::put_double(real(digits)?, out),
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

fn real(digits: &[u8]) -> Result<f64, Failure> {
    let number = std::str::from_utf8(digits)
        .ok()
        .and_then(|text| text.parse().ok());
    let number = number.filter(|number: &f64| number.is_finite());
    number.ok_or_else(|| {
        Failure::new(
            "a real number is not finite",
            "repair the table: the server cannot store such a number",
        )
    })
}
