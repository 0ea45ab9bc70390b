//! Types of columns: the values that they accept, and those that they consider equal.

use std::{borrow::Cow, ops::RangeInclusive};

use protocol::manifest::Column;
use tables::rows::{ColumnDetails, ColumnType, Folding, Value, ValueKind};

use super::{Schema, collation};
use crate::json::Json;

/// Maximum number of domains that are based on each other.
const NESTING_MAX: usize = 16;

/// Set of the values that a column accepts.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Domain {
    pub(crate) kind: ColumnType,
    /// Name of the type in SQL, for messages.
    pub(crate) sql: String,
    /// Maximum number of characters.
    pub(crate) len_max: Option<usize>,
    pub(crate) is_required: bool,
    /// The engine refuses values of other types, which SQLite does not.
    pub(crate) is_strict: bool,
    pub(crate) ignores_case: bool,
    /// Spaces at the end of a text have no meaning.
    pub(crate) ignores_padding: bool,
    /// Number of decimals to which PostgreSQL rounds.
    pub(crate) scale: Option<i32>,
    /// Names of the domains of PostgreSQL whose checks apply.
    pub(crate) named: Vec<String>,
    /// Type of the elements of an array, or of the values of an `hstore`.
    pub(crate) element: Option<Box<Domain>>,
    /// Set if the engine is strict, and its rows tell numbers, texts and bytes apart.
    pub(crate) details: Option<Box<ColumnDetails>>,
}

impl Domain {
    pub(super) fn of(table: &str, column: &Column, schema: &Schema) -> Self {
        let mut domain = Self::of_type(&column.native_type, column.required, schema, 0);
        let Some(details) = schema.syntax.column_details(column) else {
            return domain;
        };
        let name = format!("{table}.{}", column.name);
        if let Some(labels) = schema.declared.enums.get(&name) {
            let labels = labels.iter().map(|label| label.text.clone()).collect();
            domain.kind = ColumnType::Enum { name, labels };
            // Labels can be personal data, which no message or report may have.
            domain
                .sql
                .truncate(domain.sql.find('(').unwrap_or(domain.sql.len()));
        }
        domain.ignores_case |= details.folding.is_some();
        domain.ignores_padding = details.ignores_padding;
        domain.details = Some(Box::new(details));
        domain
    }

    /// `depth` is the number of arrays around the type.
    fn of_type(sql: &str, is_required: bool, schema: &Schema, depth: usize) -> Self {
        let mut domain = Self {
            sql: sql.to_owned(),
            is_required,
            is_strict: schema.syntax.features().is_strict,
            ..Self::default()
        };
        while domain.named.len() < NESTING_MAX
            && !domain.sql.ends_with(']')
            && let Some((name, declared)) = schema
                .declared
                .domains
                .get_key_value(&schema.syntax.plain_name(&domain.sql))
        {
            domain.named.push(name.clone());
            domain.sql.clone_from(&declared.base);
            domain.is_required |= declared.is_required;
        }
        let inside = domain.sql.split(['(', ')']).nth(1).unwrap_or_default();
        let numbers: Vec<i32> = inside
            .split(',')
            .filter_map(|number| number.trim().parse().ok())
            .collect();
        let name = schema.syntax.plain_name(&domain.sql);
        let is_named = schema.syntax.features().has_schemas
            && domain.sql.contains('.')
            && !domain.sql.ends_with(']');
        domain.kind = match schema.declared.enums.get(&name).filter(|_| is_named) {
            Some(labels) => ColumnType::Enum {
                name,
                labels: labels.iter().map(|label| label.text.clone()).collect(),
            },
            None => schema.syntax.column_type(&domain.sql, &name, &numbers),
        };
        domain.len_max = numbers
            .first()
            .filter(|_| domain.kind == ColumnType::Text)
            .and_then(|len| usize::try_from(*len).ok());
        domain.ignores_padding = domain.is_strict && domain.sql.starts_with("character(");
        domain.scale = matches!(domain.kind, ColumnType::Decimal { digits: Some(_) })
            .then(|| *numbers.get(1).unwrap_or(&0));
        domain.ignores_case = domain.sql.ends_with("citext") || (domain.kind == ColumnType::Uuid);
        let element = match domain.kind {
            ColumnType::Array if depth < NESTING_MAX => domain.sql.strip_suffix("[]"),
            _ => domain.is_hstore().then_some("text"),
        };
        domain.element = element.map(|sql| Box::new(Self::of_type(sql, false, schema, depth + 1)));
        domain
    }

    /// Returns the type of the elements inside all arrays, or this type.
    pub(crate) fn innermost(&self) -> &Self {
        self.element.as_deref().map_or(self, Self::innermost)
    }

    /// Returns the labels of an enumerated type, or none.
    pub(crate) fn labels(&self) -> &[String] {
        match &self.kind {
            ColumnType::Enum { labels, .. } => labels,
            _ => &[],
        }
    }

    /// Returns true if a value has any number of labels.
    pub(crate) fn is_set(&self) -> bool {
        self.details.as_ref().is_some_and(|details| details.is_set)
    }

    pub(crate) fn folding(&self) -> Option<Folding> {
        self.details.as_ref()?.folding
    }

    /// Returns the limits of a number, if they are not those of its kind.
    pub(crate) fn range(&self) -> Option<&RangeInclusive<i128>> {
        self.details.as_ref()?.range.as_ref()
    }

    /// Returns the text of a binary value with as many of some hexadecimal digits as the column takes.
    pub(crate) fn binary(&self, digits: &str) -> String {
        let details = self.details.as_deref();
        let max = details
            .and_then(|details| details.bytes_max)
            .map_or(digits.len(), |max| 2 * max);
        let width = if details.is_some_and(|details| details.is_zero_filled) {
            max
        } else {
            0
        };
        format!("\\x{:0<width$}", &digits[..max.min(digits.len())])
    }

    /// Returns the kind that the rows of an engine with [`Domain::details`] need for a new value.
    pub(crate) fn kind_of(&self, text: &str) -> ValueKind {
        match self.kind {
            ColumnType::Binary | ColumnType::Other if text.starts_with("\\x") => ValueKind::Binary,
            _ if self.is_number() || self.kind == ColumnType::Boolean => ValueKind::Number,
            _ => ValueKind::Text,
        }
    }

    pub(crate) fn is_hstore(&self) -> bool {
        self.kind == ColumnType::Other && self.sql.rsplit('.').next() == Some("hstore")
    }

    pub(crate) fn is_tsvector(&self) -> bool {
        self.kind == ColumnType::Other && self.sql == "tsvector"
    }

    pub(crate) fn is_text(&self) -> bool {
        matches!(self.kind, ColumnType::Any | ColumnType::Text)
    }

    pub(crate) fn is_number(&self) -> bool {
        matches!(
            self.kind,
            ColumnType::Integer { .. } | ColumnType::Decimal { .. }
        )
    }

    /// Returns one text for all values that the database considers equal.
    pub(crate) fn canonical<'a>(&self, text: &'a str) -> Cow<'a, str> {
        if self.is_number() {
            let whole = match text.contains('.') && !text.contains(['e', 'E']) {
                true => text.trim_end_matches('0').trim_end_matches('.'),
                false => text,
            };
            let integer = whole
                .starts_with(['0', '+'])
                .then(|| whole.parse::<i64>().ok())
                .flatten();
            return integer.map_or(whole.into(), |integer| integer.to_string().into());
        }
        // Users write a binary key as their client shows it, or as the UUID that it holds.
        if self.details.is_some()
            && self.kind == ColumnType::Binary
            && let Some(digits) = text.strip_prefix("0x").or(is_uuid(text).then_some(text))
        {
            return format!("\\x{}", digits.replace('-', "").to_ascii_lowercase()).into();
        }
        if let Some(folding) = self.folding() {
            return collation::fold(self.without_padding(text), folding).into();
        }
        match self.ignores_case {
            // A date can refer to a timestamp.
            _ if self.is_strict && self.kind == ColumnType::Date => text
                .trim_end_matches("+00")
                .trim_end_matches(" 00:00:00")
                .into(),
            // SQLite knows only the case of ASCII letters.
            true if self.sql.ends_with("citext") => text.to_lowercase().into(),
            true => text.to_ascii_lowercase().into(),
            false => self.without_padding(text).into(),
        }
    }

    /// Removes the spaces that PostgreSQL adds to a text of fixed length.
    pub(crate) fn without_padding<'a>(&self, text: &'a str) -> &'a str {
        match self.ignores_padding {
            true => text.trim_end_matches(' '),
            false => text,
        }
    }

    /// Returns the reason why the column refuses a value, without the value.
    pub(crate) fn refusal(&self, value: Option<&Value<'_>>) -> Option<String> {
        let Some(Value { text, kind }) = value else {
            return self
                .is_required
                .then(|| "the column refuses NULL".to_owned());
        };
        if let Some(max) = self
            .len_max
            .filter(|max| text.len() > *max && text.chars().count() > *max)
        {
            return Some(format!(
                "the new value has {} characters, but the column takes {max}",
                text.chars().count()
            ));
        }
        let fits = match &self.kind {
            _ if self.scale.is_some_and(|scale| {
                text.split_once('.').is_some_and(|(_, decimals)| {
                    decimals.trim_end_matches('0').len() as i64 > scale.into()
                })
            }) =>
            {
                false
            }
            _ if self.exceeds_limits(text) => false,
            ColumnType::Integer { .. } | ColumnType::Boolean if self.range().is_some() => {
                text.parse::<i128>().is_ok()
            }
            ColumnType::Date if self.details.is_some() && text.starts_with("0000-00-00") => true,
            ColumnType::Enum { labels, .. } if self.is_set() => text
                .split_terminator(',')
                .all(|part| labels.iter().any(|label| label == part)),
            ColumnType::Any => true,
            ColumnType::Text => !text.contains('\0'),
            ColumnType::Integer { max } => text
                .parse::<i64>()
                .is_ok_and(|number| (-max - 1..=*max).contains(&number)),
            ColumnType::Decimal { digits } => text.parse::<f64>().is_ok_and(|number| {
                number.is_nan() || digits.is_none_or(|digits| number.abs() < 10_f64.powi(digits))
            }),
            ColumnType::Date => {
                *kind == ValueKind::Number
                    || text
                        .parse::<jiff::civil::DateTime>()
                        .is_ok_and(|time| time.year() > 0)
                    || text.parse::<jiff::Timestamp>().is_ok()
                    || ["infinity", "-infinity"].contains(&&**text)
            }
            ColumnType::Boolean => ["t", "f", "true", "false", "0", "1"].contains(&&**text),
            ColumnType::Uuid => is_uuid(text),
            ColumnType::Json => Json::parse(text).is_some(),
            ColumnType::Binary => {
                text.strip_prefix("\\x")
                    .map_or(!text.contains(['\\', '\0']), |digits| {
                        digits.len() % 2 == 0 && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
                    })
            }
            ColumnType::IpAddress => text.parse::<std::net::IpAddr>().is_ok(),
            ColumnType::Array => text == "{}",
            ColumnType::Enum { labels, .. } => labels.iter().any(|label| label == text),
            ColumnType::Other => self.neutral_value() == Some(text),
        };
        (!fits).then(|| format!("the new value does not fit the type {}", self.sql))
    }

    /// Returns true for a time or a letter that the column cannot have, although others of its kind can.
    pub(crate) fn lacks(&self, text: &str) -> bool {
        let Some(details) = &self.details else {
            return false;
        };
        let lacks_letter =
            |(last, others): (char, &str)| text.contains(|c| c > last && !others.contains(c));
        (details.times.as_ref())
            .is_some_and(|times| !times.contains(&text) && !text.starts_with("0000-00-00"))
            || details.letters.is_some_and(lacks_letter)
    }

    fn exceeds_limits(&self, text: &str) -> bool {
        let Some(details) = &self.details else {
            return false;
        };
        let digits = text
            .strip_prefix("\\x")
            .filter(|_| self.kind == ColumnType::Binary);
        let len = digits.map_or(text.len(), |digits| digits.len() / 2);
        let number = || {
            text.parse()
                .ok()
                .or_else(|| Some(text.parse::<f64>().ok()?.floor() as i128))
        };
        self.lacks(text)
            || details.bytes_max.is_some_and(|max| len > max)
            || self
                .range()
                .is_some_and(|range| number().is_some_and(|number| !range.contains(&number)))
    }

    /// Returns a value of the type that says nothing, if one is known.
    pub(crate) fn neutral_value(&self) -> Option<&str> {
        if let Some(neutral) = self
            .details
            .as_ref()
            .and_then(|details| details.neutral.as_ref())
        {
            return Some(neutral);
        }
        Some(match &self.kind {
            ColumnType::Any | ColumnType::Text => "",
            ColumnType::Integer { .. } | ColumnType::Decimal { .. } | ColumnType::Boolean => "0",
            ColumnType::Date => "2000-01-01",
            ColumnType::Uuid => "00000000-0000-0000-0000-000000000000",
            ColumnType::Json | ColumnType::Array => "{}",
            ColumnType::Binary => "\\x",
            ColumnType::IpAddress => "192.0.2.1",
            ColumnType::Enum { labels, .. } => labels.first()?,
            ColumnType::Other => match self.sql.split(['(', ' ']).next()?.rsplit('.').next()? {
                "tsvector" | "hstore" | "xml" | "ltree" => "",
                "time" | "interval" => "00:00:00",
                "money" | "oid" => "0",
                "point" => "(0,0)",
                "macaddr" => "00:00:00:00:00:00",
                "daterange" | "tsrange" | "tstzrange" | "int4range" | "int8range" | "numrange" => {
                    "empty"
                }
                _ => return None,
            },
        })
    }
}

pub(crate) fn is_uuid(text: &str) -> bool {
    text.len() == 36
        && text.bytes().enumerate().all(|(at, byte)| {
            if [8, 13, 18, 23].contains(&at) {
                byte == b'-'
            } else {
                byte.is_ascii_hexdigit()
            }
        })
}

/// Returns true if a text begins like `2026-01-31`.
pub(crate) fn starts_with_date(text: &str) -> bool {
    let fits = |(byte, pattern): (u8, u8)| {
        if pattern == b'0' {
            byte.is_ascii_digit()
        } else {
            byte == pattern
        }
    };
    text.len() >= 10 && text.bytes().zip(*b"0000-00-00").all(fits)
}
