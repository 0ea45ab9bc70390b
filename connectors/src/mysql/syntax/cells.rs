//! Converts between the constants of MySQL and JSON.

use data_encoding::HEXLOWER;
use protocol::manifest::Column;
use tables::{
    rows::{
        MalformedRow,
        cell::{
            BYTES, Cell, Cells, NOT_PLAIN, PlainValue, Rewriter, Style, Unfit, decode_hex,
            is_safe_integer, put_string, put_tagged,
        },
    },
    values::{Decimal, Value, type_numbers},
};

use super::decoder::{DATE_LEN, UTC, is_binary, to_iso};
use crate::mysql::{
    column::Kind,
    literal::{self, Field},
};

/// Tag of a value of JSON as text.
const JSON: &str = "$json";
/// Tag of a constant that no other form gives back, such as the error value of an `ENUM`.
const SQL: &str = "$sql";
/// Maximum scale of `DECIMAL`, in MariaDB.
const SCALE_MAX: u32 = 38;
const NUMBER: Unfit = Unfit("a number");

pub(super) struct InsertCells {
    columns: Vec<Format>,
    text: String,
    /// Field that a value gives back.
    reversed: Vec<u8>,
    rewriter: Rewriter,
}

/// Spelling of the fields of a column.
#[derive(Clone, Copy, Debug)]
struct Format {
    kind: Kind,
    /// Number of digits after the point of a decimal or a time.
    scale: usize,
    style: Style,
    is_required: bool,
}

impl InsertCells {
    pub(super) fn new(columns: &[&Column]) -> Self {
        Self {
            columns: columns.iter().map(|column| Format::of(column)).collect(),
            text: String::new(),
            reversed: Vec::new(),
            rewriter: Rewriter::default(),
        }
    }
}

impl Cells for InsertCells {
    fn put_json(
        &mut self,
        column: usize,
        field: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<(), MalformedRow> {
        let format = self.columns[column];
        let unescaped;
        let cell = match Field::parse(field).ok_or(MalformedRow)? {
            Field::Null => Cell::Null,
            Field::Number("-0e0") => Cell::Number("-0.0"),
            Field::Number(digits) if format.survives_double(field) => Cell::Number(digits),
            Field::Number(digits) => Cell::Text(digits),
            Field::Text(text) => {
                unescaped = literal::unescape(text);
                match format.kind {
                    Kind::Json => Cell::Tagged(JSON, &unescaped),
                    kind => Cell::Text(to_iso(kind, &unescaped, &mut self.text)),
                }
            }
            Field::Hex(digits) => {
                decode_hex(digits, &mut self.reversed).map_err(|_| MalformedRow)?;
                "\\x".clone_into(&mut self.text);
                HEXLOWER.encode_append(&self.reversed, &mut self.text);
                match is_binary(format.kind) {
                    true => Cell::Text(&self.text),
                    false => Cell::Tagged(BYTES, &self.text[2..]),
                }
            }
        };
        self.reversed.clear();
        let put = format.put_cell(cell, &mut self.rewriter, &mut self.reversed);
        let mut is_plain = |json: &str| {
            json != "null"
                && !json.starts_with("{\"$")
                && self.rewriter.is_stable(json, format.style)
        };
        match cell {
            _ if put.is_err() || self.reversed != field => {
                put_tagged(SQL, &String::from_utf8_lossy(field), out)
            }
            Cell::Tagged(JSON, json) if is_plain(json) => out.extend_from_slice(json.as_bytes()),
            Cell::Tagged(tag, text) => put_tagged(tag, text, out),
            Cell::Number(digits) => out.extend_from_slice(digits.as_bytes()),
            Cell::Text(text) => put_string(text, out),
            _ => out.extend_from_slice(b"null"),
        }
        Ok(())
    }

    fn put_field(&mut self, column: usize, cell: Cell<'_>, out: &mut Vec<u8>) -> Result<(), Unfit> {
        self.columns[column].put_cell(cell, &mut self.rewriter, out)
    }

    fn put_plain(
        &mut self,
        column: usize,
        value: PlainValue<'_>,
        out: &mut Vec<u8>,
    ) -> Result<bool, Unfit> {
        let format = self.columns[column];
        let is_json = format.kind == Kind::Json;
        match value {
            PlainValue::Json(Cell::Null, _) if !(is_json && format.is_required) => {
                out.extend_from_slice(b"NULL");
                return Ok(is_json);
            }
            PlainValue::Json(_, json) if is_json => literal::put_text(json, out),
            PlainValue::Csv(None) | PlainValue::Exact(Value::Null) => {
                out.extend_from_slice(b"NULL")
            }
            PlainValue::Exact(Value::MalformedText(bytes))
            | PlainValue::Exact(Value::Binary(bytes)) => literal::put_binary(bytes, out),
            PlainValue::Json(Cell::Boolean(truth), _)
            | PlainValue::Exact(Value::Boolean(truth)) => {
                format.put_cell(Cell::Boolean(truth), &mut self.rewriter, out)?;
            }
            PlainValue::Json(Cell::Number("0"), _) | PlainValue::Exact(Value::Decimal("0"))
                if format.kind == Kind::Enum =>
            {
                out.push(b'0');
            }
            // No JSON begins with a backslash.
            PlainValue::Csv(Some(text)) | PlainValue::Exact(Value::Text(text))
                if is_json && text.starts_with("\\x") =>
            {
                put_hex(text.strip_prefix("\\x"), out)?;
            }
            PlainValue::Csv(Some(text))
            | PlainValue::Json(Cell::Text(text), _)
            | PlainValue::Json(_, text)
            | PlainValue::Exact(Value::Text(text) | Value::Decimal(text) | Value::Json(text)) => {
                format.put_text(text, out)?
            }
            PlainValue::Exact(_) => return Err(NOT_PLAIN),
        }
        Ok(false)
    }
}

impl Format {
    fn of(column: &Column) -> Self {
        let (kind, [first, second]) = (
            Kind::of(&column.native_type),
            type_numbers::<u32>(&column.native_type),
        );
        let scale = match kind {
            Kind::Decimal => second,
            Kind::DateTime | Kind::Timestamp | Kind::Time => first,
            _ => None,
        };
        Self {
            kind,
            scale: scale.unwrap_or(0).min(SCALE_MAX) as usize,
            // MariaDB keeps the text of the application, and MySQL writes its own.
            style: match column.collation {
                Some(_) => Style::Compact,
                None => Style::Spaced,
            },
            is_required: column.required,
        }
    }

    fn is_number(self) -> bool {
        use Kind::{Bit, Decimal, Double, Float, Integer, Year};
        matches!(self.kind, Integer | Decimal | Float | Double | Bit | Year)
    }

    fn survives_double(self, digits: &[u8]) -> bool {
        match self.kind {
            Kind::Float | Kind::Double => true,
            Kind::Decimal => Decimal::parse(digits).is_some_and(|number| number.fits_double()),
            _ => is_safe_integer(digits),
        }
    }

    fn put_cell(
        self,
        cell: Cell<'_>,
        rewriter: &mut Rewriter,
        out: &mut Vec<u8>,
    ) -> Result<(), Unfit> {
        match (self.kind, cell) {
            (_, Cell::Null) => out.extend_from_slice(b"NULL"),
            (_, Cell::Tagged(BYTES, digits)) => put_hex(Some(digits), out)?,
            (_, Cell::Tagged(SQL, field)) => {
                let constant = Field::parse(field.as_bytes()).filter(|_| !field.contains('\n'));
                constant.ok_or(Unfit("one constant"))?;
                out.extend_from_slice(field.as_bytes());
            }
            (Kind::Json, Cell::Tagged(JSON, json)) => literal::put_text(json, out),
            (Kind::Json, Cell::Boolean(truth)) => literal::put_text(&truth.to_string(), out),
            (Kind::Json, Cell::Number(json) | Cell::Nested(json)) => {
                let rewritten = rewriter.rewrite(json, self.style);
                literal::put_bytes(rewritten.map_err(|_| Unfit("valid JSON"))?, out);
            }
            (Kind::Json, Cell::Text(text)) => {
                let mut json = Vec::new();
                put_string(text, &mut json);
                literal::put_bytes(&json, out);
            }
            (Kind::Json, _) => return Err(Unfit("JSON, or its text with the tag `$json`")),
            (_, Cell::Text(text)) => self.put_text(text, out)?,
            _ if !self.is_number() => return Err(Unfit("a string")),
            (_, Cell::Number(digits)) => self.put_number(digits, out)?,
            (Kind::Integer | Kind::Bit, Cell::Boolean(truth)) => out.push(b'0' + u8::from(truth)),
            _ => return Err(NUMBER),
        }
        Ok(())
    }

    /// Appends a value from the text that CSV has for it.
    fn put_text(self, text: &str, out: &mut Vec<u8>) -> Result<(), Unfit> {
        match self.kind {
            _ if self.is_number() => self.put_number(text, out)?,
            Kind::Binary | Kind::Spatial => put_hex(text.strip_prefix("\\x"), out)?,
            Kind::DateTime | Kind::Timestamp | Kind::Time => self.put_time(text, out),
            _ => literal::put_text(text, out),
        }
        Ok(())
    }

    /// Appends any spelling of a number as an export writes it.
    fn put_number(self, text: &str, out: &mut Vec<u8>) -> Result<(), Unfit> {
        if self.kind == Kind::Integer && is_safe_integer(text.as_bytes()) {
            out.extend_from_slice(text.as_bytes());
            return Ok(());
        }
        let number = Decimal::parse(text.as_bytes()).ok_or(NUMBER)?;
        let too_large = Unfit("a number in the range of its type");
        match self.kind {
            Kind::Float => {
                let float = text.parse().ok().filter(|float: &f32| float.is_finite());
                literal::put_float(float.ok_or(too_large)?, out);
            }
            Kind::Double => {
                let float = text.parse().ok().filter(|float: &f64| float.is_finite());
                literal::put_double(float.ok_or(too_large)?, out);
            }
            kind if kind == Kind::Decimal || number.is_integer() => {
                number.put_plain(self.scale, out)
            }
            // The server would round it without a warning.
            _ => return Err(Unfit("an integer")),
        }
        Ok(())
    }

    /// Appends a time of ISO 8601 as the server writes it, with all digits of its column.
    fn put_time(self, text: &str, out: &mut Vec<u8>) {
        let (text, start) = (text.strip_suffix(UTC).unwrap_or(text), out.len() + 1);
        literal::put_text(text, out);
        if let Some(separator @ b'T') = out.get_mut(start + DATE_LEN) {
            *separator = b' ';
        }
        let Some(seconds) = text.splitn(3, ':').nth(2).filter(|_| self.scale > 0) else {
            return;
        };
        if seconds
            .bytes()
            .all(|byte| byte.is_ascii_digit() || byte == b'.')
        {
            let digits = seconds.split_once('.').map(|(_, fraction)| fraction.len());
            out.pop();
            out.extend(digits.is_none().then_some(b'.'));
            out.resize(
                out.len() + self.scale.saturating_sub(digits.unwrap_or(0)),
                b'0',
            );
            out.push(b'\'');
        }
    }
}

fn put_hex(digits: Option<&str>, out: &mut Vec<u8>) -> Result<(), Unfit> {
    let (digits, mut bytes) = (digits.ok_or(Unfit("bytes such as `\\x00ff`"))?, Vec::new());
    decode_hex(digits.as_bytes(), &mut bytes)?;
    literal::put_binary(&bytes, out);
    Ok(())
}
