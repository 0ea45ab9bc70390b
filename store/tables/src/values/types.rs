//! Types of columns: the values that they accept, and those that they consider equal.

use std::{borrow::Cow, ops::RangeInclusive};

use super::{ColumnDetails, Folding, Purpose, TypeKind};

/// Type of a column: the engine's own, and its meaning in terms that all engines share.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Type {
    pub kind: TypeKind,
    /// The engine's own type. For a domain, this is its base.
    pub sql: String,
    pub purpose: Option<Purpose>,
    pub is_required: bool,
    /// The engine refuses values of other types, which SQLite does not.
    pub is_strict: bool,
    pub ignores_case: bool,
    /// Spaces at the end of a text have no meaning.
    pub ignores_padding: bool,
    /// Maximum number of digits before the decimal point.
    pub whole_digits: Option<i32>,
    /// Number of decimals to which the engine rounds.
    pub scale: Option<i32>,
    /// Names of the domains whose checks apply.
    pub named: Vec<String>,
    /// Type of the elements of an array, or of the values of a map.
    pub element: Option<Box<Type>>,
    /// Set if the engine is strict, and its rows tell numbers, texts and bytes apart.
    pub details: Option<Box<ColumnDetails>>,
}

impl Type {
    /// Returns a type whose columns also take other values.
    #[must_use]
    pub fn loose(kind: TypeKind, sql: &str) -> Self {
        Self {
            ignores_case: sql.ends_with("citext") || kind == TypeKind::Uuid,
            kind,
            sql: sql.to_owned(),
            purpose: Purpose::of(sql),
            ..Self::default()
        }
    }

    /// Returns a type that its engine enforces.
    #[must_use]
    pub fn strict(kind: TypeKind, sql: &str) -> Self {
        let has_fraction = matches!(kind, TypeKind::Decimal { .. } | TypeKind::Float { .. });
        let [precision, scale] = type_numbers::<i32>(sql);
        let precision = precision.filter(|_| has_fraction);
        let scale = scale.unwrap_or(0);
        Self {
            is_strict: true,
            whole_digits: precision.map(|digits| digits.saturating_sub(scale)),
            scale: precision.map(|_| scale),
            ..Self::loose(kind, sql)
        }
    }

    /// Returns the maximum number of characters.
    #[inline]
    pub fn len_max(&self) -> Option<usize> {
        match self.kind {
            TypeKind::Text { len_max } => len_max?.try_into().ok(),
            _ => None,
        }
    }

    /// Returns the largest value of an integer, up to that of `i64`.
    #[inline]
    pub fn integer_max(&self) -> i64 {
        match (self.range(), &self.kind) {
            (Some(range), _) => i64::try_from(*range.end()).unwrap_or(i64::MAX),
            (None, TypeKind::Integer { bytes }) => i64::MAX >> (64 - 8 * bytes),
            (None, _) => i64::MAX,
        }
    }

    #[inline]
    pub fn is_number(&self) -> bool {
        self.kind.is_number()
    }

    /// Returns true for a date, with or without a time.
    #[inline]
    pub fn is_date(&self) -> bool {
        matches!(
            self.kind,
            TypeKind::Date | TypeKind::Timestamp | TypeKind::TimestampTz
        )
    }

    #[inline]
    pub fn is_array(&self) -> bool {
        matches!(self.kind, TypeKind::Array(_))
    }

    /// Returns false for a column without a type, unlike [`Type::is_text`].
    #[inline]
    pub fn is_declared_text(&self) -> bool {
        matches!(self.kind, TypeKind::Text { .. })
    }

    /// Returns the type of the elements inside all arrays, or this type.
    #[inline]
    pub fn innermost(&self) -> &Self {
        self.element.as_deref().map_or(self, Self::innermost)
    }

    /// Returns the labels of an enumerated type, or none.
    #[inline]
    pub fn labels(&self) -> &[String] {
        match &self.kind {
            TypeKind::Enum { labels, .. } => labels,
            _ => &[],
        }
    }

    /// Returns true if a value has any number of labels.
    #[inline]
    pub fn is_set(&self) -> bool {
        self.details.as_ref().is_some_and(|details| details.is_set)
    }

    #[inline]
    pub fn folding(&self) -> Option<Folding> {
        self.details.as_ref()?.folding
    }

    /// Returns the limits of a number, if they are not those of its kind.
    #[inline]
    pub fn range(&self) -> Option<&RangeInclusive<i128>> {
        self.details.as_ref()?.range.as_ref()
    }

    /// Returns the text of a binary value with as many of some hexadecimal digits as the column takes.
    #[inline]
    pub fn binary(&self, digits: &str) -> String {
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

    #[inline]
    pub fn is_text(&self) -> bool {
        matches!(self.kind, TypeKind::Mixed | TypeKind::Text { .. })
    }

    /// Returns one text for all values that the database considers equal.
    #[inline]
    pub fn canonical<'a>(&self, text: &'a str) -> Cow<'a, str> {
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
            && self.kind == TypeKind::Binary
            && let Some(digits) = text.strip_prefix("0x").or(is_uuid(text).then_some(text))
        {
            return format!("\\x{}", digits.replace('-', "").to_ascii_lowercase()).into();
        }
        if let Some(folding) = self.folding() {
            return folding.apply(self.without_padding(text)).into();
        }
        match self.ignores_case {
            // A date can refer to a timestamp.
            _ if self.is_strict && self.is_date() => text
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
    #[inline]
    pub fn without_padding<'a>(&self, text: &'a str) -> &'a str {
        match self.ignores_padding {
            true => text.trim_end_matches(' '),
            false => text,
        }
    }

    /// Returns true for a time or a letter that the column cannot have, although others of its kind can.
    #[inline]
    pub fn lacks(&self, text: &str) -> bool {
        let Some(details) = &self.details else {
            return false;
        };
        let lacks_letter =
            |(last, others): (char, &str)| text.contains(|c| c > last && !others.contains(c));
        (details.times.as_ref())
            .is_some_and(|times| !times.contains(&text) && !text.starts_with("0000-00-00"))
            || details.letters.is_some_and(lacks_letter)
    }

    #[inline]
    pub fn exceeds_limits(&self, text: &str) -> bool {
        let Some(details) = &self.details else {
            return false;
        };
        let digits = text
            .strip_prefix("\\x")
            .filter(|_| self.kind == TypeKind::Binary);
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
}

/// Returns the numbers in the parentheses of a type.
pub fn type_numbers<N: std::str::FromStr>(sql: &str) -> [Option<N>; 2] {
    let mut numbers = sql.split(['(', ')']).nth(1).unwrap_or_default().split(',');
    [(); 2].map(|()| numbers.next()?.trim().parse().ok())
}

#[inline]
pub fn is_uuid(text: &str) -> bool {
    text.len() == 36
        && text.bytes().enumerate().all(|(at, byte)| {
            if [8, 13, 18, 23].contains(&at) {
                byte == b'-'
            } else {
                byte.is_ascii_hexdigit()
            }
        })
}
