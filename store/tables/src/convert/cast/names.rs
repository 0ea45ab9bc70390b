//! Names of casts: a type, then perhaps a notation, then perhaps a size, as in `decimal-comma(10,2)`.

use std::{fmt, str::FromStr};

use super::{Cast, Notation};
use crate::values::{DecimalSize, TypeKind};

/// Endings of names. Messages use the first one of each notation.
const ENDINGS: [(&str, Notation); 14] = [
    ("-dmy", Notation::DayFirst),
    ("-mdy", Notation::MonthFirst),
    ("-comma", Notation::DecimalComma),
    ("-point", Notation::DecimalPoint),
    ("-s", Notation::Unix(0)),
    ("-ms", Notation::Unix(3)),
    ("-us", Notation::Unix(6)),
    ("-ns", Notation::Unix(9)),
    ("-\u{b5}s", Notation::Unix(6)),
    ("-\u{3bc}s", Notation::Unix(6)),
    ("-seconds", Notation::Unix(0)),
    ("-milliseconds", Notation::Unix(3)),
    ("-microseconds", Notation::Unix(6)),
    ("-nanoseconds", Notation::Unix(9)),
];
const UNIX_NAMES: [&str; 5] = ["unix", "unixtime", "unix-time", "unixepoch", "epoch"];
/// Largest length of a text that all engines can declare.
const TEXT_LEN_MAX: u32 = 10 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "unknown type; use boolean, integer, numeric, float, text, bytes, uuid, json, date, time, timestamp, timestamptz, \
     unix-s, unix-ms, unix-us, unix-ns, decimal-comma, decimal-point, date-dmy, date-mdy, timestamp-dmy or timestamp-mdy"
)]
pub struct UnknownCast;

impl FromStr for Cast {
    type Err = UnknownCast;

    fn from_str(text: &str) -> Result<Self, UnknownCast> {
        parse(text).ok_or(UnknownCast)
    }
}

impl fmt::Display for Cast {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match (&self.kind, self.notation) {
            (TypeKind::TimestampTz, Notation::Unix(_)) => "unix".to_owned(),
            (TypeKind::TimestampTz, _) => "timestamptz".to_owned(),
            (TypeKind::Integer { bytes: bytes @ ..8 }, _) => format!("int{bytes}"),
            (kind, _) => kind.to_string(),
        };
        let (name, size) = kind.split_at(kind.find('(').unwrap_or(kind.len()));
        let ending = ENDINGS
            .iter()
            .find(|(_, notation)| *notation == self.notation);
        write!(f, "{name}{}{size}", ending.map_or("", |(ending, _)| ending))
    }
}

fn parse(text: &str) -> Option<Cast> {
    let (name, size) = match text.split_once('(') {
        Some((name, rest)) => {
            let numbers = rest.strip_suffix(')')?.split(',');
            (
                name,
                numbers
                    .map(|number| number.trim().parse().ok())
                    .collect::<Option<_>>()?,
            )
        }
        None => (text, Vec::new()),
    };
    let name = name
        .trim()
        .to_ascii_lowercase()
        .replace([' ', '_', ':'], "-");
    let split = ENDINGS
        .iter()
        .find_map(|(ending, notation)| Some((name.strip_suffix(ending)?, *notation)));
    let (name, notation) = match split.unwrap_or((&name, Notation::Standard)) {
        (name, Notation::Standard) if UNIX_NAMES.contains(&name) => {
            ("timestamptz", Notation::Unix(0))
        }
        (name, unit @ Notation::Unix(_)) if UNIX_NAMES.contains(&name) => ("timestamptz", unit),
        other => other,
    };
    let kind = kind(name, &size)?;
    (notation == Notation::Standard || Notation::of(&kind).contains(&notation))
        .then_some(Cast { kind, notation })
}

fn kind(name: &str, size: &[u32]) -> Option<TypeKind> {
    let decimal = |precision: u32, scale: u32| {
        DecimalSize::new(precision.into(), scale.into()).map(|size| TypeKind::decimal(Some(size)))
    };
    Some(match (name, size) {
        ("boolean" | "bool", []) => TypeKind::Boolean,
        ("smallint" | "int2", []) => TypeKind::Integer { bytes: 2 },
        ("int4", []) => TypeKind::Integer { bytes: 4 },
        ("integer" | "int" | "bigint" | "int8", []) => TypeKind::BIGINT,
        ("decimal" | "numeric" | "number", []) => TypeKind::decimal(None),
        ("decimal" | "numeric", &[precision]) => decimal(precision, 0)?,
        ("decimal" | "numeric", &[precision, scale]) => decimal(precision, scale)?,
        ("float" | "float8" | "real" | "double" | "double-precision", []) => TypeKind::DOUBLE,
        ("text" | "varchar" | "string", []) => TypeKind::TEXT,
        ("text" | "varchar", &[len @ 1..=TEXT_LEN_MAX]) => TypeKind::Text { len_max: Some(len) },
        ("binary" | "bytes" | "bytea" | "blob", []) => TypeKind::Binary,
        ("uuid" | "guid", []) => TypeKind::Uuid,
        ("json", []) => TypeKind::Json,
        ("date", []) => TypeKind::Date,
        ("time", [] | [6]) => TypeKind::Time,
        ("timestamp" | "datetime" | "timestamp-without-time-zone", [] | [6]) => TypeKind::Timestamp,
        ("timestamptz" | "timestamp-with-time-zone", [] | [6]) => TypeKind::TimestampTz,
        _ => return None,
    })
}
