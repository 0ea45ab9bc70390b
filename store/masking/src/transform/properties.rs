//! Declared properties of the transformers, by which rules are checked before any row is read.

use tables::values::{Purpose, Type, TypeKind};

use super::{HASH_LEN, Rule, Transformer, constant, fake::FakeKind};
use owners::{Problem, schema::refusal};

/// Number of hexadecimal digits from which hashes count as unique. Among 100 million values, the chance of a collision is then
/// below 1 in 100 million.
const UNIQUE_HASH_LEN: usize = 20;

impl Transformer {
    pub(crate) fn is_keep(&self) -> bool {
        matches!(self, Self::Keep {})
    }

    pub(crate) fn removes_values(&self) -> bool {
        matches!(self, Self::Null {} | Self::Drop {})
    }

    /// Returns true if the transformer needs the values of many rows at once.
    pub(crate) fn needs_batches(&self) -> bool {
        match self {
            Self::Elements(elements) => elements.rule.transformer.needs_batches(),
            _ => matches!(self, Self::Shuffle {} | Self::Command(_)),
        }
    }

    /// Returns true if the search for k-anonymity must choose the level.
    pub(crate) fn lacks_level(&self) -> bool {
        matches!(self, Self::Generalize(generalize) if generalize.level.is_none())
    }

    /// Returns true if exactly the same rows are NULL afterwards.
    pub(crate) fn keeps_null(&self) -> bool {
        match self {
            Self::Password(password) => password.format.is_none(),
            Self::Elements(elements) => !matches!(elements.rule.transformer, Self::Json(_)),
            Self::Json(rules) => rules
                .invalid
                .iter()
                .all(|rule| rule.transformer.keeps_null()),
            Self::Generalize(generalize) => matches!(generalize.apply(None), Ok(None)),
            _ => !self.removes_values() && !self.needs_batches(),
        }
    }

    /// Returns true if the new value depends only on the old one and on the pseudonym domain.
    pub(crate) fn is_deterministic(&self) -> bool {
        match self {
            Self::Noise(_)
            | Self::Shuffle {}
            | Self::Redact { .. }
            | Self::Password(_)
            | Self::Rebuild(_) => false,
            Self::Elements(elements) => elements.rule.transformer.is_deterministic(),
            Self::ShiftDate(shift) => shift.person.is_none(),
            Self::Command(command) => command.deterministic,
            Self::Json(rules) => rules
                .rules()
                .all(|rule| rule.transformer.is_deterministic()),
            _ => true,
        }
    }

    /// Returns true if different values stay different.
    pub(crate) fn is_unique(&self) -> bool {
        match self {
            Self::Keep {} | Self::Permute { .. } => true,
            Self::Hash { length } => length.is_none_or(|length| length >= UNIQUE_HASH_LEN),
            Self::Fake(fake) => fake.is_unique(),
            Self::ShiftDate(shift) => shift.person.is_none(),
            Self::Command(command) => command.unique,
            Self::Elements(elements) => elements.rule.transformer.is_unique(),
            _ => false,
        }
    }

    /// Returns true if the key of the domain decides on the new value. It can equal an original only by chance.
    pub(crate) fn is_keyed(&self) -> bool {
        matches!(
            self,
            Self::Hash { .. }
                | Self::Fake(_)
                | Self::Permute { .. }
                | Self::Noise(_)
                | Self::ShiftDate(_)
        )
    }

    /// Returns true if a new value can contain a part of the old one, or any other text.
    pub(crate) fn can_leak(&self) -> bool {
        match self {
            Self::Elements(elements) => elements.rule.transformer.can_leak(),
            Self::Password(_) | Self::Rebuild(_) => false,
            _ => !self.is_keyed() || matches!(self, Self::Permute { first: 1.., .. }),
        }
    }

    /// Returns true if the form of the new value does not depend on the old one, so that any input is a valid trial.
    pub(crate) fn has_own_form(&self) -> bool {
        matches!(
            self,
            Self::Null {} | Self::Replace { .. } | Self::Hash { .. } | Self::Fake(_)
        )
    }

    /// Returns true if each result fits a column that [`Transformer::check_type`] accepts.
    pub(crate) fn keeps_type(&self) -> bool {
        matches!(
            self,
            Self::Keep {}
                | Self::Shuffle {}
                | Self::Replace { .. }
                | Self::Partial { .. }
                | Self::Redact { .. }
                | Self::Fake(_)
                | Self::ShiftDate(_)
                | Self::Rebuild(_)
                | Self::Elements(_)
        )
    }

    /// Returns this transformer, and those that it applies inside JSON and arrays.
    pub(crate) fn with_inner(&self) -> Vec<&Self> {
        let mut all = vec![self];
        match self {
            Self::Json(rules) => {
                all.extend(rules.rules().flat_map(|rule| rule.transformer.with_inner()))
            }
            Self::Elements(elements) => all.extend(elements.rule.transformer.with_inner()),
            _ => {}
        }
        all
    }

    /// Checks that the transformer takes the values of a column, and that its results fit the column.
    pub(crate) fn check_type(&self, domain: &Type) -> Result<(), Problem> {
        let (is_text, kind) = (domain.is_text(), &domain.kind);
        let (takes_type, len) = match self {
            Self::Null {} if domain.is_required => {
                return Err(Problem::new(
                    "the column refuses NULL",
                    "use the rule `replace` for a column that is NOT NULL",
                ));
            }
            Self::Replace { value } => {
                let hint = domain
                    .neutral_value()
                    .map_or("use the rule `null` or `drop`".to_owned(), |value| {
                        format!("the type {} takes a value such as {value:?}", domain.sql)
                    });
                return refusal(domain, Some(&constant(value, domain)))
                    .map_or(Ok(()), |reason| Err(Problem::new(reason, hint)));
            }
            Self::Keep {} | Self::Null {} | Self::Drop {} | Self::Shuffle {} | Self::Command(_) => {
                (true, 0)
            }
            Self::Redact { pseudonyms: true } => {
                (is_text || domain.purpose == Some(Purpose::TreePath), 0)
            }
            Self::Partial { .. } | Self::Redact { .. } => (is_text, 0),
            Self::Hash { length } => (
                is_text || (length.is_none() && matches!(kind, TypeKind::Uuid | TypeKind::Binary)),
                length.unwrap_or(HASH_LEN),
            ),
            Self::Fake(fake) => (is_text, fake.len_max()),
            Self::Permute { .. } => (is_text || domain.is_number() || *kind == TypeKind::Uuid, 0),
            Self::Noise(_) => (is_text || domain.is_number(), 0),
            Self::ShiftDate(_) => (
                is_text
                    || matches!(
                        kind,
                        TypeKind::Date
                            | TypeKind::Timestamp
                            | TypeKind::TimestampTz
                            | TypeKind::Integer { .. }
                    ),
                0,
            ),
            Self::Generalize(generalize) => (generalize.takes(domain), 0),
            Self::Json(_) => (is_text || *kind == TypeKind::Json, 0),
            Self::Password(_) => (is_text || *kind == TypeKind::Binary, 0),
            Self::Rebuild(_) => (domain.is_search_vector(), 0),
            Self::Elements(elements) => match &elements.rule.transformer {
                Self::Rebuild(_) => (false, 0),
                Self::Generalize(generalize) if generalize.needs_text(&elements.domain) => {
                    (false, 0)
                }
                inner => return inner.check_type(&elements.domain),
            },
        };
        if !takes_type {
            return Err(Problem::new(
                format!("the rule does not fit the type {}", domain.sql),
                "docs/anonymize.md lists the types of each transformer",
            ));
        }
        match domain.len_max().filter(|max| len > *max) {
            Some(max) => Err(Problem::new(
                format!("new values can have {len} characters, but the column takes {max}"),
                "for a short column, use `permute`, or `hash` with a `length`",
            )),
            None => Ok(()),
        }
    }
}

impl Rule {
    pub(crate) fn has_unsearched_parts(&self) -> bool {
        self.allows_identifiers
            || match &self.transformer {
                Transformer::Json(rules) => rules.rules().any(Self::has_unsearched_parts),
                Transformer::Elements(elements) => elements.rule.has_unsearched_parts(),
                _ => false,
            }
    }

    /// Returns true if the leak check searches for the original values.
    pub(crate) fn hides_identifiers(&self) -> bool {
        self.identifier.unwrap_or(match &self.transformer {
            Transformer::Keep {}
            | Transformer::Shuffle {}
            | Transformer::Noise(_)
            | Transformer::ShiftDate(_)
            | Transformer::Generalize(_)
            | Transformer::Rebuild(_) => false,
            Transformer::Elements(elements) => elements.rule.hides_identifiers(),
            Transformer::Fake(fake) => fake.kind != FakeKind::City,
            _ => true,
        })
    }
}
