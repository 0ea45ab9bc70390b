//! Finds the type of a column from its declaration and all its values.

use tables::{
    convert::{Column, ValueWriter},
    values::{CastBuffer, Decimal, TypeKind, Value, cast, number::parse_integer, time, whole},
};

use super::{
    measures::{Digits, Fractions, is_unusual_json},
    scan::Tally,
};

/// Way in which a source stores the values of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Storage {
    /// All values have the declared type.
    Strict,
    /// Each value is a number, a text or a blob, whatever the declaration says.
    Loose,
    Json,
    /// All values are text, and only their spelling shows a type.
    Text,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Class {
    Text,
    Number,
    Binary,
}

const CLASSES: [Class; 3] = [Class::Text, Class::Number, Class::Binary];
const DECIMAL: TypeKind = TypeKind::Decimal {
    size: None,
    is_long: false,
};

/// Knowledge about the values of a column so far.
#[derive(Debug)]
pub(super) struct ColumnSurvey {
    declared: TypeKind,
    storage: Storage,
    /// Nothing declares the size of a decimal, so the values decide it.
    is_unsized: bool,
    /// `None` unless only the spelling makes a value a number.
    pub(super) fractions: Option<Fractions>,
    /// Types that all values fit, the best first.
    candidates: Vec<TypeKind>,
    classes: [Tally; CLASSES.len()],
    /// Number of bytes of the longest value of each class.
    longest: [usize; CLASSES.len()],
    /// `None` if the target keeps decimals of any length.
    has_long_decimal: Option<bool>,
    /// `None` unless the target limits decimals.
    pub(super) digits: Option<Digits>,
    /// `None` unless the column can become JSON, and the target limits that.
    pub(super) has_unusual_json: Option<bool>,
    pub(super) nulls: Tally,
    pub(super) largest: Option<i64>,
    /// Each value is a whole number, or the text of an integer.
    pub(super) is_integral: bool,
}

impl ColumnSurvey {
    pub(super) fn new(column: &Column, storage: Storage, writer: &dyn ValueWriter) -> Self {
        let declared = &column.kind;
        let is_unsized = matches!(storage, Storage::Json | Storage::Text)
            && !matches!(declared, TypeKind::Decimal { size: Some(_), .. });
        let storage = if column.cast.is_some() {
            Storage::Strict
        } else {
            storage
        };
        let mut candidates = match (storage, declared) {
            (Storage::Strict, _) => {
                Vec::from_iter([declared].into_iter().chain(&column.fallback).cloned())
            }
            (Storage::Json, _) => {
                vec![
                    TypeKind::Boolean,
                    TypeKind::BIGINT,
                    DECIMAL,
                    TypeKind::TEXT,
                    TypeKind::Json,
                ]
            }
            (Storage::Text, _) => {
                let times = [TypeKind::Date, TypeKind::Timestamp, TypeKind::TimestampTz];
                [[TypeKind::Boolean, TypeKind::BIGINT, DECIMAL], times].concat()
            }
            (_, TypeKind::Mixed) => vec![TypeKind::BIGINT, TypeKind::DOUBLE, DECIMAL],
            (_, TypeKind::Decimal { .. }) => vec![declared.clone(), DECIMAL],
            (_, TypeKind::Date) => vec![
                TypeKind::Date,
                TypeKind::Timestamp,
                TypeKind::TimestampTz,
                TypeKind::BIGINT,
                DECIMAL,
            ],
            (_, TypeKind::Timestamp) => vec![
                TypeKind::Timestamp,
                TypeKind::TimestampTz,
                TypeKind::BIGINT,
                DECIMAL,
            ],
            _ => vec![declared.clone(), TypeKind::BIGINT, DECIMAL],
        };
        candidates.extend((storage == Storage::Text).then_some(TypeKind::Uuid));
        candidates.dedup();
        let measures_json = candidates.iter().any(|kind| {
            matches!(kind, TypeKind::Json | TypeKind::Array(_)) && writer.measures(kind, false)
        });
        Self {
            declared: declared.clone(),
            storage,
            is_unsized,
            fractions: (storage == Storage::Text).then(Fractions::default),
            candidates,
            classes: Default::default(),
            longest: Default::default(),
            has_long_decimal: (!writer.has_long_decimals()).then_some(false),
            digits: writer.decimal_limit().map(Digits::new),
            has_unusual_json: measures_json.then_some(false),
            nulls: Tally::default(),
            largest: None,
            is_integral: true,
        }
    }

    #[inline]
    pub(super) fn add(&mut self, value: Value<'_>, row: u64, buffer: &mut CastBuffer) {
        let class = match value {
            Value::Null => return self.nulls.count(row),
            Value::Integer(_) | Value::Float(_) | Value::Decimal(_) => Class::Number,
            Value::Binary(_) => Class::Binary,
            _ => Class::Text,
        };
        self.classes[class as usize].count(row);
        let len = match value {
            Value::Text(text) | Value::Json(text) | Value::Decimal(text) => text.len(),
            Value::Binary(bytes) | Value::MalformedText(bytes) => bytes.len(),
            _ => 0,
        };
        self.longest[class as usize] = self.longest[class as usize].max(len);
        match value {
            Value::Float(float) if self.is_integral => self.is_integral = whole(float).is_some(),
            Value::Integer(integer) => self.largest = self.largest.max(Some(integer)),
            Value::Text(text) if self.is_integral => {
                self.is_integral = parse_integer(text).is_some()
            }
            _ => self.is_integral = false,
        }
        if self.storage != Storage::Strict {
            let (declared, storage) = (&self.declared, self.storage);
            (self.candidates).retain(|kind| fits(value, kind, declared, storage, buffer));
        } else if self.candidates.len() > 1 && cast(value, &self.declared, buffer).is_none() {
            self.candidates.remove(0);
        }
        if let (Some(fractions), Value::Text(text), [TypeKind::Decimal { .. }, ..]) =
            (&mut self.fractions, value, &self.candidates[..])
        {
            fractions.add(text);
        }
        if let Some(digits) = &mut self.digits
            && self.candidates.iter().any(TypeKind::is_number)
        {
            digits.add(value);
        }
        if self.has_unusual_json == Some(false)
            && !(self.storage == Storage::Json && matches!(value, Value::Text(_)))
        {
            self.has_unusual_json = Some(value.as_str().is_some_and(is_unusual_json));
        }
        if self.has_long_decimal == Some(false) {
            let is_long =
                |number: Decimal<'_>| !number.fits_double() && number.to_integer().is_none();
            self.has_long_decimal = Some(
                value
                    .as_str()
                    .and_then(Decimal::of_text)
                    .is_some_and(is_long),
            );
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.classes.iter().all(|class| class.count == 0)
    }

    /// Returns the number of bytes of the longest value, if the column gets this type.
    pub(super) fn longest(&self, kind: &TypeKind) -> usize {
        let digits = if *kind == TypeKind::Binary { 1 } else { 2 };
        let [text, number, binary] = self.longest;
        text.max(number).max(digits * binary)
    }

    /// Returns the type of the column, and the rows whose values keep it from having a type without a loss.
    pub(super) fn conclude(&self) -> (TypeKind, Tally) {
        let kind = match (self.is_empty(), &self.declared) {
            (true, TypeKind::Mixed) => Some(&TypeKind::TEXT),
            (true, declared) => Some(declared),
            (false, _) => self.candidates.first(),
        };
        let Some(mut kind) = kind.cloned() else {
            return self.conclude_by_class();
        };
        if let TypeKind::Decimal { size, .. } = kind {
            let measured = |is_long| TypeKind::Decimal { size, is_long };
            kind = (self.has_long_decimal).map_or_else(|| TypeKind::decimal(size), measured);
            match self.digits.as_ref().map(Digits::size) {
                Some(None) => kind = TypeKind::TEXT,
                Some(size) if self.is_unsized => kind = TypeKind::decimal(size),
                _ => {}
            }
        }
        (kind, Tally::default())
    }

    fn conclude_by_class(&self) -> (TypeKind, Tally) {
        let count = |class: &Class| self.classes[*class as usize].count;
        let declared = match &self.declared {
            TypeKind::Mixed => None,
            TypeKind::Binary => Some(Class::Binary),
            kind if kind.is_number() || *kind == TypeKind::Boolean => Some(Class::Number),
            _ => Some(Class::Text),
        };
        let most_frequent = CLASSES.into_iter().rev().max_by_key(count);
        let usual = declared.filter(|class| count(class) > 0).or(most_frequent);
        let mut odd = Tally::default();
        for class in CLASSES.into_iter().filter(|class| Some(*class) != usual) {
            odd.add(self.classes[class as usize]);
        }
        match usual {
            Some(Class::Binary) => (TypeKind::Binary, odd),
            _ => (TypeKind::TEXT, odd),
        }
    }
}

/// Returns true if a value is one of a type, in the way in which its source stores such values.
#[inline]
fn fits(
    value: Value<'_>,
    kind: &TypeKind,
    declared: &TypeKind,
    storage: Storage,
    buffer: &mut CastBuffer,
) -> bool {
    let is_plausible = match (kind, value) {
        (TypeKind::Integer { bytes: 8 }, Value::Integer(_))
        | (TypeKind::Decimal { size: None, .. }, Value::Integer(_) | Value::Float(_))
        | (TypeKind::Float { .. }, Value::Float(_)) => return true,
        (TypeKind::Json, _) if storage == Storage::Json => return true,
        (_, Value::Text(text)) if storage == Storage::Text => is_spelled_as(text, kind),
        (TypeKind::Boolean, Value::Boolean(_))
        | (TypeKind::Integer { .. }, Value::Integer(_))
        | (TypeKind::Decimal { .. }, Value::Integer(_) | Value::Float(_) | Value::Decimal(_))
        | (TypeKind::Text { .. }, Value::Text(_) | Value::MalformedText(_))
        | (TypeKind::Binary, Value::Binary(_)) => true,
        (TypeKind::Integer { .. } | TypeKind::Text { .. } | TypeKind::Binary, _) => false,
        (TypeKind::Decimal { .. }, _) => matches!(declared, TypeKind::Decimal { .. }),
        (TypeKind::Timestamp, _) => true,
        (TypeKind::TimestampTz, Value::Text(text)) => kind == declared || time::has_offset(text),
        _ => kind == declared,
    };
    is_plausible && cast(value, kind, buffer).is_some()
}

/// Returns false for spellings that a cast accepts, but that could as well be a code or a word.
fn is_spelled_as(text: &str, kind: &TypeKind) -> bool {
    let has_time = || text.contains(':');
    match kind {
        TypeKind::Boolean => matches!(text, "true" | "false" | "True" | "False" | "TRUE" | "FALSE"),
        TypeKind::Decimal { .. } => text != "-0" && !text.bytes().any(|b| b.is_ascii_alphabetic()),
        TypeKind::Date => text.len() == "2000-01-01".len(),
        TypeKind::Timestamp => has_time(),
        TypeKind::TimestampTz => time::has_offset(text),
        TypeKind::Uuid => text.contains('-') && !text.bytes().any(|b| b.is_ascii_uppercase()),
        _ => true,
    }
}
