//! Transformers, which replace single values.
//!
//! Users store pseudonyms, so no result may ever change. `store/masking/vectors.toml` has examples of each transformer.

mod command;
mod elements;
mod fake;
mod ff1;
mod generalize;
mod hierarchy;
mod in_json;
mod password;
mod permute;
mod properties;
mod rule;
mod shift;
mod spellings;
#[cfg(test)]
mod tests;

use std::ops::RangeInclusive;

use serde::Deserialize;
use tables::{
    rows::{Value, ValueKind},
    values::{Type, TypeKind},
};
use zeroize::Zeroizing;

pub use self::password::Format as PasswordFormat;
pub(crate) use self::{
    command::Command,
    generalize::{Generalize, Level},
    in_json::JsonRules,
    password::Secret,
    rule::{Criterion, Rule},
};
use self::{
    elements::Elements,
    fake::Fake,
    ff1::Ff1,
    password::Password,
    shift::{Noise, ShiftDate},
};
use crate::leak::Filter;
use owners::{
    Problem, detect,
    input::Row,
    toml_file::{OneOrMany, Scalar},
};

/// Default number of hexadecimal digits of a hash.
const HASH_LEN: usize = 32;
/// Replacement of an identifier in free text. No identifier is shorter, so the text fits its column.
const REDACTED: &str = "***";

// Serde accepts unknown fields in variants without braces.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(tag = "rule", rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum Transformer {
    Keep {},
    Null {},
    Drop {},
    Replace {
        value: Scalar,
    },
    Partial {
        #[serde(default)]
        first: usize,
        #[serde(default)]
        last: usize,
    },
    Hash {
        length: Option<usize>,
    },
    Noise(Noise),
    Shuffle {},
    Redact {
        #[serde(default)]
        pseudonyms: bool,
    },
    Fake(Fake),
    Permute {
        #[serde(default)]
        first: usize,
        /// Limits of an integer type that the permutation does not know. References inherit them with the rule of their key.
        #[serde(skip)]
        range: Option<RangeInclusive<i128>>,
    },
    ShiftDate(ShiftDate),
    Generalize(Generalize),
    Json(JsonRules),
    Command(Command),
    Password(Password),
    Rebuild(Rebuild),
    /// [`Rule::for_domain`] puts the rule of an array or an `hstore` into this one.
    #[serde(skip)]
    Elements(Box<Elements>),
}

/// Options of a `tsvector` that the server computes from the masked text.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Rebuild {
    pub(crate) from: Option<OneOrMany<String>>,
    pub(crate) config: Option<String>,
}

/// Keys of the transformers in one pseudonym domain.
pub(crate) struct Keys {
    hash: Zeroizing<[u8; 32]>,
    fake: Zeroizing<[u8; 32]>,
    noise: Zeroizing<[u8; 32]>,
    redact: Zeroizing<[u8; 32]>,
    shift_date: Zeroizing<[u8; 32]>,
    permute: Ff1,
}

impl Keys {
    pub(crate) fn derive(secret: &[u8; 32]) -> Self {
        let key = |name: &str| {
            Zeroizing::new(blake3::derive_key(
                &format!("souverain 1 pseudonyms {name}"),
                secret,
            ))
        };
        Self {
            hash: key("hash"),
            fake: key("fake"),
            noise: key("noise"),
            redact: key("redact"),
            shift_date: key("shift_date"),
            permute: Ff1::new(&key("permute")),
        }
    }
}

/// Surroundings of a value.
#[derive(Clone, Copy)]
pub(crate) struct Context<'a> {
    pub(crate) keys: &'a Keys,
    pub(crate) domain: &'a Type,
    /// Row of the value. Trials of a rule have none.
    pub(crate) row: Option<Row<'a>>,
    pub(crate) identifiers: Option<&'a Filter>,
}

impl Transformer {
    /// Checks the options, and loads hierarchies with `read`.
    pub(crate) fn complete(
        &mut self,
        read: &mut dyn FnMut(&str) -> Result<String, Problem>,
    ) -> Result<(), Problem> {
        match self {
            Self::Hash {
                length: Some(0 | 65..),
            } => Err(invalid("`length` must be from 1 to 64")),
            Self::Command(command) if command.run.is_empty() => {
                Err(invalid("`run` must name a program"))
            }

            Self::Noise(noise) => noise.complete(),
            Self::ShiftDate(shift) => {
                shift.complete();
                Ok(())
            }
            Self::Generalize(generalize) => generalize.complete(read),
            Self::Json(rules) => rules.complete(read),
            _ => Ok(()),
        }
    }

    /// Returns the length in bytes of the start of a new value that can show an original other than by chance.
    pub(crate) fn exposed_len(&self, new: &str, keys: &Keys) -> usize {
        match self {
            Self::Permute { first, range } => {
                permute::exposed_len(new, *first, range.as_ref(), &keys.permute)
            }
            _ => new.len(),
        }
    }

    /// Returns the new value. `shuffle` and `command` work on many rows at once, so callers apply them.
    pub(crate) fn apply<'v>(
        &self,
        value: Option<Value<'v>>,
        context: Context<'_>,
    ) -> Result<Option<Value<'v>>, Problem> {
        let Some(value) = value else {
            return match self {
                Self::Generalize(generalize) => generalize.apply(None),
                Self::Password(password) => password.apply(None, context.domain),
                _ => Ok(None),
            };
        };
        let (text, keys) = (context.domain.without_padding(&value.text), context.keys);
        let is_binary = value.kind == ValueKind::Binary || context.domain.kind == TypeKind::Binary;
        Ok(Some(match self {
            Self::Keep {} => value,
            // Many applications store an empty text instead of NULL.
            Self::Hash { .. } | Self::Fake(_) if text.is_empty() => value,
            Self::Null {} | Self::Drop {} | Self::Shuffle {} | Self::Command(_) => return Ok(None),
            Self::Replace { value } => constant(value, context.domain),
            Self::Hash { length } if context.domain.kind == TypeKind::Binary => Value::new(
                ValueKind::Binary,
                context.domain.binary(&hash(text, *length, keys)),
            ),
            Self::Hash { length } => Value::text(hash(text, *length, keys)),
            Self::Fake(fake) => Value::text(fake.apply(text, &keys.fake)),
            Self::Password(password) => return password.apply(Some(value), context.domain),
            Self::Rebuild(_) => Value::text(""),
            _ if is_binary => {
                return Err(Problem::new(
                    "the value is binary, or malformed text",
                    "use the rule `hash`, `replace` or `null`",
                ));
            }
            Self::Partial { first, last } => Value::text(partial(text, *first, *last)),
            Self::Redact { pseudonyms } => {
                redact(text, pseudonyms.then_some(keys), context.identifiers)
                    .map_or(value, Value::text)
            }
            Self::Permute { first, range } => Value::new(
                value.kind,
                permute::within(text, *first, range.as_ref(), &keys.permute)?,
            ),
            Self::Noise(noise) => Value::new(value.kind, noise.apply(value.kind, text, context)?),
            Self::ShiftDate(shift) => Value::new(value.kind, shift.apply(text, context)?),
            Self::Generalize(generalize) => {
                return generalize.apply(Some(Value::new(value.kind, text.to_owned())));
            }
            Self::Json(rules) => return rules.apply(value, context),
            Self::Elements(elements) => {
                let domain = &elements.domain;
                return elements.map(text, |part| {
                    elements
                        .rule
                        .apply(Some(part), Context { domain, ..context })
                });
            }
        }))
    }
}

fn invalid(what: impl Into<String>) -> Problem {
    Problem::new(
        what,
        "docs/anonymize.md lists the options of each transformer",
    )
}

fn constant(value: &Scalar, domain: &Type) -> Value<'static> {
    let kind = match (value, &domain.kind) {
        (Scalar::Boolean(value), TypeKind::Boolean | TypeKind::Integer { .. }) => {
            return Value::new(ValueKind::Number, u8::from(*value).to_string());
        }
        (_, TypeKind::Binary) => ValueKind::Binary,
        _ if domain.is_number() => ValueKind::Number,
        (Scalar::Boolean(_), _) => ValueKind::Json,
        (Scalar::Number(_), TypeKind::Mixed) => ValueKind::Number,
        _ => ValueKind::Text,
    };
    Value::new(kind, value.to_string())
}

/// Returns hexadecimal digits of a keyed hash. Without a length, a UUID becomes a UUID.
fn hash(text: &str, length: Option<usize>, keys: &Keys) -> String {
    let mut digits =
        data_encoding::HEXLOWER.encode(blake3::keyed_hash(&keys.hash, text.as_bytes()).as_bytes());
    match length {
        None if tables::values::is_uuid(text) => format!(
            "{}-{}-4{}-8{}-{}",
            &digits[..8],
            &digits[8..12],
            &digits[12..15],
            &digits[15..18],
            &digits[18..30]
        ),
        _ => {
            digits.truncate(length.unwrap_or(HASH_LEN));
            digits
        }
    }
}

/// Hides the middle of a text, or all of it if it has no middle.
fn partial(text: &str, first: usize, last: usize) -> String {
    let len = text.chars().count();
    if len <= first.saturating_add(last) {
        return "*".repeat(len);
    }
    let offset = |position| {
        text.char_indices()
            .nth(position)
            .map_or(text.len(), |(at, _)| at)
    };
    let mut out = String::with_capacity(text.len());
    out.push_str(&text[..offset(first)]);
    out.extend(std::iter::repeat_n('*', len - first - last));
    out + &text[offset(len - last)..]
}

/// Removes structured identifiers, and those of other columns. Returns `None` if the text has none.
fn redact(text: &str, keys: Option<&Keys>, identifiers: Option<&Filter>) -> Option<String> {
    let mut spans: Vec<_> = detect::find(text)
        .into_iter()
        .map(|(span, _)| span)
        .collect();
    spans.extend(
        identifiers
            .into_iter()
            .flat_map(|filter| filter.spans(text)),
    );
    spans.sort_by_key(|span| span.start);
    spans.dedup_by(|next, span| {
        let overlaps = next.start < span.end;
        span.end = span.end.max(if overlaps { next.end } else { 0 });
        overlaps
    });
    let (mut out, mut at) = (String::new(), 0);
    for span in spans {
        out.push_str(&text[at..span.start]);
        at = span.end;
        match keys {
            Some(keys) => out.push_str(&letters(&text[span], keys, identifiers)),
            None => out.push_str(REDACTED),
        }
    }
    (at > 0).then(|| out + &text[at..])
}

/// Returns a letter for each character of a text, from its keyed hash. Draws again if the letters spell an identifier.
fn letters(text: &str, keys: &Keys, identifiers: Option<&Filter>) -> String {
    const REDRAWS_MAX: usize = 8;
    let mut bytes = vec![0; text.chars().count()];
    let mut hasher = blake3::Hasher::new_keyed(&keys.redact);
    let mut stream = hasher.update(text.as_bytes()).finalize_xof();
    let mut draw = || -> String {
        stream.fill(&mut bytes);
        let letters = bytes.iter().map(|byte| char::from(b'a' + byte % 26));
        letters.collect()
    };
    let is_free = |word: &String| identifiers.is_none_or(|filter| filter.spans(word).is_empty());
    let free = std::iter::repeat_with(&mut draw)
        .take(REDRAWS_MAX)
        .find(is_free);
    free.unwrap_or_else(draw)
}
