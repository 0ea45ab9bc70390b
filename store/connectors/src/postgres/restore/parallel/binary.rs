//! Converts rows from the text format of COPY to the binary one, because the server is slow at parsing times and UUIDs.
//!
//! Only the usual spelling of a value is converted. All others are left to the server, so it accepts and refuses the same rows.

use std::collections::HashMap;

use tables::{
    rows::tab_separated::{split_at_tabs, unescape},
    values::{Decimal, number::parse_integer},
};

use crate::{
    postgres::{client::Client, failure::Failure, name::CopyHead, restore::existing},
    scalars,
};

/// Signature, no flags, and no extension.
pub(super) const HEAD: &[u8] = b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0";
pub(super) const TAIL: &[u8] = b"\xff\xff";
const NULL_LEN: i32 = -1;
const JSONB_VERSION: u8 = 1;
/// Number of days from 1970 to 2000, from which the server counts.
const EPOCH_DAYS: i64 = 10_957;
const EPOCH_MICROSECONDS: i64 = EPOCH_DAYS * scalars::MICROSECONDS_PER_DAY;
/// Maximum length of a `numeric` to convert. All counts in its header then fit.
const NUMERIC_LEN_MAX: usize = 1000;
/// Number of decimal digits in one digit of a `numeric`.
const GROUP_LEN: usize = 4;
const NUMERIC_NEGATIVE: u16 = 0x4000;

/// Types by their names in `pg_catalog`.
const KINDS: [(&str, Kind); 16] = [
    ("bool", Kind::Boolean),
    ("int2", Kind::Int2),
    ("int4", Kind::Int4),
    ("int8", Kind::Int8),
    ("float4", Kind::Float4),
    ("float8", Kind::Float8),
    ("numeric", Kind::Numeric),
    ("date", Kind::Date),
    ("timestamp", Kind::Timestamp),
    ("timestamptz", Kind::Instant),
    ("uuid", Kind::Uuid),
    ("text", Kind::Text),
    ("varchar", Kind::Text),
    ("bpchar", Kind::Text),
    ("json", Kind::Text),
    ("jsonb", Kind::Jsonb),
];

/// Converter for the rows of one table, which must be UTF-8 like its database.
pub(super) struct BinaryRows {
    kinds: Vec<Kind>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Boolean,
    Int2,
    Int4,
    Int8,
    Float4,
    Float8,
    Numeric,
    Date,
    Timestamp,
    Instant,
    Uuid,
    Text,
    Jsonb,
}

impl BinaryRows {
    /// Returns `None` if a column has another type, or if converting would cost as much as it saves.
    pub(super) fn of(client: &mut Client, head: &CopyHead) -> Result<Option<Self>, Failure> {
        let rows = client.query(&format!(
            "SELECT attname, CASE typtype WHEN 'e' THEN 'text' ELSE typname END FROM pg_attribute JOIN pg_type t ON t.oid = atttypid
             WHERE attrelid = {} AND (typtype = 'e' OR t.oid < 16384)",
            existing::id(&head.table)
        ))?;
        let mut types = HashMap::<String, String>::new();
        for row in rows {
            types.insert(row.get(0)?, row.get(1)?);
        }
        let kind = |column: &String| {
            let name = types.get(column)?.as_str();
            KINDS
                .iter()
                .find(|known| known.0 == name)
                .map(|known| known.1)
        };
        let kinds: Option<Vec<Kind>> = head.columns.iter().map(kind).collect();
        let is_slow = |kind: &Kind| {
            matches!(
                kind,
                Kind::Date | Kind::Timestamp | Kind::Instant | Kind::Uuid
            )
        };
        Ok(kinds
            .filter(|kinds| kinds.iter().any(is_slow))
            .map(|kinds| Self { kinds }))
    }

    /// Replaces the content of `out` by the rows. Returns `None` if one is incomplete or unusual.
    pub(super) fn convert(&self, rows: &[u8], out: &mut Vec<u8>) -> Option<()> {
        let count = i16::try_from(self.kinds.len()).ok()?;
        // For the server, a carriage return can end a row.
        let text = str::from_utf8(rows)
            .ok()
            .filter(|_| memchr::memchr(b'\r', rows).is_none())?;
        let mut fields = Vec::new();
        let mut buffer = Vec::new();
        let mut start = 0;
        out.clear();
        for end in memchr::memchr_iter(b'\n', rows) {
            let row = &text[start..end];
            start = end + 1;
            fields.clear();
            split_at_tabs(row.as_bytes(), &mut fields);
            if fields.len() != self.kinds.len() {
                return None;
            }
            out.extend_from_slice(&count.to_be_bytes());
            for (kind, field) in self.kinds.iter().zip(&fields) {
                let field = &row[field.clone()];
                out.extend_from_slice(&NULL_LEN.to_be_bytes());
                if field != "\\N" {
                    let value_start = out.len();
                    kind.put(field, &mut buffer, out)?;
                    let len = i32::try_from(out.len() - value_start).ok()?;
                    *out[..value_start].last_chunk_mut()? = len.to_be_bytes();
                }
            }
        }
        (start == rows.len()).then_some(())
    }
}

impl Kind {
    #[inline]
    fn put(self, field: &str, buffer: &mut Vec<u8>, out: &mut Vec<u8>) -> Option<()> {
        let bytes = field.as_bytes();
        // The server refuses a number that rounds to zero or to infinity.
        let is_in_range = |is_normal: bool| {
            (is_normal && Decimal::is_valid(bytes)) || matches!(field, "0" | "0.0")
        };
        match self {
            Self::Boolean => {
                out.push(matches!(field, "t" | "f").then_some(u8::from(field == "t"))?)
            }
            Self::Int2 => out.extend(i16::try_from(parse_integer(field)?).ok()?.to_be_bytes()),
            Self::Int4 => out.extend(i32::try_from(parse_integer(field)?).ok()?.to_be_bytes()),
            Self::Int8 => out.extend(parse_integer(field)?.to_be_bytes()),
            Self::Float4 => {
                let number: f32 = field.parse().ok()?;
                out.extend(is_in_range(number.is_normal()).then_some(number.to_be_bytes())?);
            }
            Self::Float8 => {
                let number: f64 = field.parse().ok()?;
                out.extend(is_in_range(number.is_normal()).then_some(number.to_be_bytes())?);
            }
            Self::Numeric => put_numeric(bytes, out)?,
            Self::Date => out.extend(
                i32::try_from(scalars::date(bytes)? - EPOCH_DAYS)
                    .ok()?
                    .to_be_bytes(),
            ),
            Self::Timestamp => {
                out.extend((scalars::timestamp(field)? - EPOCH_MICROSECONDS).to_be_bytes())
            }
            Self::Instant => {
                let time = scalars::timestamp(field.strip_suffix("+00")?)?;
                out.extend((time - EPOCH_MICROSECONDS).to_be_bytes());
            }
            Self::Uuid => out.extend(scalars::uuid(bytes)?),
            Self::Text | Self::Jsonb => {
                if self == Self::Jsonb {
                    out.push(JSONB_VERSION);
                }
                unescape(bytes, buffer, |_, _| None)?;
                out.extend_from_slice(buffer);
            }
        }
        Some(())
    }
}

/// Appends a number without an exponent: a header, and digits to the base 10,000. The server removes zeros at both ends.
fn put_numeric(text: &[u8], out: &mut Vec<u8>) -> Option<()> {
    let (sign, unsigned) = match text {
        [b'-', rest @ ..] => (NUMERIC_NEGATIVE, rest),
        _ => (0, text),
    };
    let mut parts = unsigned.splitn(2, |byte| *byte == b'.');
    let whole = parts.next()?;
    let fraction = parts.next().unwrap_or_default();
    if whole.is_empty()
        || text.len() > NUMERIC_LEN_MAX
        || !whole.iter().chain(fraction).all(u8::is_ascii_digit)
    {
        return None;
    }
    let whole_groups = whole.len().div_ceil(GROUP_LEN) as u16;
    let groups = whole_groups + fraction.len().div_ceil(GROUP_LEN) as u16;
    for part in [groups, whole_groups - 1, sign, fraction.len() as u16] {
        out.extend(part.to_be_bytes());
    }
    let value = |digits: &[u8]| {
        digits
            .iter()
            .fold(0_u16, |sum, digit| 10 * sum + u16::from(digit - b'0'))
    };
    for digits in whole.rchunks(GROUP_LEN).rev() {
        out.extend(value(digits).to_be_bytes());
    }
    for digits in fraction.chunks(GROUP_LEN) {
        let padding = 10_u16.pow((GROUP_LEN - digits.len()) as u32);
        out.extend((value(digits) * padding).to_be_bytes());
    }
    Some(())
}

/// Converts each line as a value of each type, for the fuzzer.
pub(crate) fn convert_all(input: &[u8]) {
    for (_, kind) in KINDS {
        let rows = BinaryRows { kinds: vec![kind] };
        for line in input.split_inclusive(|byte| *byte == b'\n') {
            rows.convert(line, &mut Vec::new());
        }
    }
}
