//! Values that the columns of MySQL accept, and those that they consider equal.

use std::ops::RangeInclusive;

use protocol::manifest::Column;
use tables::values::{ColumnDetails, Folding, Type, TypeKind, type_numbers};

use crate::mysql::{column::Kind, convert::declared};

/// `POINT(0 0)` without a reference system.
const ORIGIN: &str = "\\x00000000010100000000000000000000000000000000000000";
/// The collations of `latin1` do not know that these letters are capitals.
const LATIN1_CAPITALS: &[(char, &str)] = &[('Œ', "Œ"), ('Š', "Š"), ('Ÿ', "Ÿ"), ('Ž', "Ž")];
const SWEDISH_LETTERS: &[(char, &str)] = &[
    ('Œ', "Œ"),
    ('Š', "Š"),
    ('Ÿ', "Ÿ"),
    ('Ž', "Ž"),
    ('Ð', "d"),
    ('ð', "d"),
    ('Ü', "y"),
    ('ü', "y"),
];
/// Unicode 4.0 has only the first eight.
const UNICODE_LETTERS: &[(char, &str)] = &[
    ('ß', "ss"),
    ('ς', "σ"),
    ('İ', "i"),
    ('ſ', "s"),
    ('Ĳ', "ij"),
    ('ĳ', "ij"),
    ('Œ', "oe"),
    ('œ', "oe"),
    ('Æ', "ae"),
    ('æ', "ae"),
    ('Ð', "d"),
    ('ð', "d"),
    ('Đ', "d"),
    ('đ', "d"),
    ('Ħ', "h"),
    ('ħ', "h"),
    ('Ŀ', "l"),
    ('ŀ', "l"),
    ('Ł', "l"),
    ('ł', "l"),
    ('Ø', "o"),
    ('ø', "o"),
];
const TURKISH_CAPITALS: &[(char, &str)] = &[
    ('I', "ı"),
    ('İ', "i"),
    ('Ì', "Ì"),
    ('Í', "Í"),
    ('Î', "Î"),
    ('Ï', "Ï"),
    ('Ĩ', "Ĩ"),
    ('Ī', "Ī"),
    ('Ĭ', "Ĭ"),
    ('Į', "Į"),
    ('Ḭ', "Ḭ"),
    ('Ḯ', "Ḯ"),
    ('Ỉ', "Ỉ"),
    ('Ị', "Ị"),
];

pub(super) fn of(column: &Column) -> Type {
    let sql = column.native_type.as_str();
    let kind = match (Kind::of(sql), declared(sql)) {
        _ if sql.starts_with("tinyint(1)") || sql.starts_with("bit(1)") => TypeKind::Boolean,
        // Other engines need a decimal for 64 bits without a sign, and get a shape as bytes.
        (Kind::Integer | Kind::Bit, TypeKind::Decimal { .. }) => TypeKind::BIGINT,
        (Kind::Spatial, _) => TypeKind::Other,
        (_, kind) => kind,
    };
    let details = column_details(column);
    let plain = Type::strict(kind, sql);
    Type {
        is_required: column.required,
        ignores_case: plain.ignores_case || details.folding.is_some(),
        ignores_padding: details.ignores_padding,
        details: Some(Box::new(details)),
        ..plain
    }
}

pub(crate) fn column_details(column: &Column) -> ColumnDetails {
    let (sql, kind) = (&*column.native_type, Kind::of(&column.native_type));
    let is_unsigned = sql.contains(" unsigned");
    let collation = column.collation.as_deref();
    let collation = collation.filter(|_| matches!(kind, Kind::Text | Kind::Enum | Kind::Set));
    ColumnDetails {
        range: match kind {
            Kind::Integer if !is_unsigned && ["smallint", "int", "bigint"].contains(&name(sql)) => {
                None
            }
            Kind::Integer | Kind::Bit | Kind::Year => Some(integers(sql)),
            Kind::Decimal | Kind::Float | Kind::Double if is_unsigned => Some(0..=i128::MAX),
            _ => None,
        },
        bytes_max: match name(sql) {
            "binary" | "varbinary" => Some(number(sql, 0)),
            "tinytext" | "tinyblob" => Some(0xff),
            "text" | "blob" => Some(0xffff),
            _ => None,
        },
        is_zero_filled: name(sql) == "binary",
        is_set: kind == Kind::Set,
        is_shape: kind == Kind::Spatial,
        fraction_len: match kind {
            Kind::Decimal => number(sql, 1),
            Kind::DateTime | Kind::Timestamp | Kind::Time => number(sql, 0),
            _ => 0,
        },
        // Only in MariaDB does JSON have a collation.
        keeps_json: column.collation.is_some(),
        ignores_padding: collation.is_some_and(ignores_padding),
        folding: collation.and_then(folding),
        neutral: neutral(sql),
        times: (kind == Kind::Timestamp).then_some("1970-01-01 00:00:01".."2038-01-19 03:14:08"),
        letters: match collation.and_then(|name| name.split('_').next()) {
            Some("ascii") => Some(('\x7f', "")),
            Some("latin1") => Some(('ÿ', "€‚ƒ„…†‡ˆ‰Š‹ŒŽ‘’“”•–—˜™š›œžŸ")),
            Some("utf8" | "utf8mb3" | "ucs2") => Some(('\u{ffff}', "")),
            _ => None,
        },
    }
}

fn name(sql: &str) -> &str {
    sql.split(['(', ' ']).next().unwrap_or_default()
}

/// Returns a number in the parentheses of a type, or 0.
fn number(sql: &str, position: usize) -> usize {
    type_numbers::<u16>(sql)[position].map_or(0, usize::from)
}

pub(crate) fn integers(sql: &str) -> RangeInclusive<i128> {
    let bits = match name(sql) {
        "year" => return 1901..=2155,
        "bit" => return 0..=(1 << number(sql, 0).clamp(1, 64)) - 1,
        "tinyint" => 8,
        "smallint" => 16,
        "mediumint" => 24,
        "int" => 32,
        _ => 64,
    };
    match sql.contains(" unsigned") {
        true => 0..=(1 << bits) - 1,
        false => -(1 << (bits - 1))..=(1 << (bits - 1)) - 1,
    }
}

fn neutral(sql: &str) -> Option<String> {
    let with_fraction = |whole: &str, position| match number(sql, position) {
        0 => whole.to_owned(),
        digits => format!("{whole}.{}", "0".repeat(digits)),
    };
    Some(match name(sql) {
        "decimal" => with_fraction("0", 1),
        "float" | "double" => "0.0".to_owned(),
        "datetime" | "timestamp" => with_fraction("2000-01-01 00:00:00", 0),
        "time" => with_fraction("00:00:00", 0),
        "year" => "2000".to_owned(),
        "set" => String::new(),
        "binary" => format!("\\x{}", "00".repeat(number(sql, 0))),
        "point" | "geometry" => ORIGIN.to_owned(),
        "inet6" => "2001:db8::1".to_owned(),
        _ => return None,
    })
}

pub(super) fn ignores_padding(collation: &str) -> bool {
    !collation.contains("_0900_") && !collation.contains("_nopad_")
}

/// Returns the equal letters of a collation. In that of a language, all accents count here, because each has its own rules.
pub(super) fn folding(collation: &str) -> Option<Folding> {
    let name = collation.strip_suffix("_ci")?.replace("_nopad", "");
    let (charset, rules) = name.split_once('_')?;
    let is_unicode = charset.starts_with("utf") || charset == "ucs2";
    let (accented, exceptions): (_, &[_]) = match rules {
        "swedish" if charset == "latin1" => (Some("äåöüÿšž"), SWEDISH_LETTERS),
        _ if charset == "latin1" => (None, LATIN1_CAPITALS),
        _ if rules.contains("turkish") || rules.starts_with("tr_") => (None, TURKISH_CAPITALS),
        "general" if is_unicode => (
            Some("й"),
            &[('ß', "s"), ('ς', "σ"), ('İ', "i"), ('ı', "i"), ('ſ', "s")],
        ),
        "unicode" => (Some("йѓїќў"), &UNICODE_LETTERS[..8]),
        "unicode_520" => (Some("йѓїќў"), UNICODE_LETTERS),
        "0900_ai" | "uca1400_ai" => (Some("й"), UNICODE_LETTERS),
        _ => (None, &[]),
    };
    Some(Folding {
        ignores_accents: accented.is_some(),
        accented: accented.unwrap_or_default(),
        exceptions,
    })
}
