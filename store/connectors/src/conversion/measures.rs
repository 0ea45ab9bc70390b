//! Measures decimals and JSON for a target that limits them, and tells decimals from codes.

use tables::values::{Decimal, DecimalSize, TypeKind, Value};

/// Levels of JSON, and digits of its numbers, that all engines take.
const JSON_DEPTH_MAX: usize = 30;
const JSON_DIGITS_MAX: usize = 200;
/// Endings of the names of columns with codes such as `3.10`.
const CODE_NAMES: [&str; 6] = [
    "version", "release", "edition", "code", "section", "chapter",
];

/// Most digits that the numbers of a column have.
#[derive(Debug)]
pub(super) struct Digits {
    limit: DecimalSize,
    /// See [`Decimal::places`].
    places: [u16; 3],
    text: Vec<u8>,
}

impl Digits {
    pub(super) fn new(limit: DecimalSize) -> Self {
        Self {
            limit,
            places: [TypeKind::BIGINT_DIGITS, 0, 0],
            text: Vec::new(),
        }
    }

    pub(super) fn add(&mut self, value: Value<'_>) {
        if matches!(value, Value::Decimal(_) | Value::Float(_) | Value::Text(_))
            && let Some(number) = Decimal::of_text(value.text(&mut self.text))
        {
            for (most, count) in self.places.iter_mut().zip(number.places()) {
                *most = count.max((*most).into()).try_into().unwrap_or(u16::MAX);
            }
        }
    }

    pub(super) fn whole(&self) -> u16 {
        self.places[0]
    }

    /// Returns a size that holds all numbers, or `None` if the target has none.
    pub(super) fn size(&self) -> Option<DecimalSize> {
        let [whole, scale, written_scale] = self.places;
        let sizes = [written_scale, scale].map(|scale| DecimalSize {
            precision: whole.saturating_add(scale),
            scale,
        });
        sizes.into_iter().find(|size| size.is_within(self.limit))
    }
}

/// Numbers of digits after the points in a column.
#[derive(Debug, Default)]
pub(super) struct Fractions {
    shortest: Option<usize>,
    /// Length of the longest fraction that ends with a zero, but is not zero.
    longest_padded: usize,
}

impl Fractions {
    pub(super) fn add(&mut self, number: &str) {
        let Some((_, fraction)) = number.split_once('.') else {
            return;
        };
        let len = fraction.len();
        self.shortest = Some(self.shortest.unwrap_or(len).min(len));
        if (1..len).contains(&fraction.trim_end_matches('0').len()) {
            self.longest_padded = self.longest_padded.max(len);
        }
    }

    /// Returns true if a last zero is not there to give all numbers the same length, as in `3.9` and `3.10`.
    pub(super) fn may_be_codes(&self, column: &str) -> bool {
        let is_named = CODE_NAMES
            .iter()
            .any(|name| column.to_ascii_lowercase().ends_with(name));
        self.longest_padded > 0 && (is_named || self.shortest < Some(self.longest_padded))
    }
}

/// Returns true for JSON with many levels, a number that a double may not hold, or half a surrogate pair.
pub(super) fn is_unusual_json(json: &str) -> bool {
    let (mut rest, mut depth) = (json.as_bytes(), 0_usize);
    while let Some(first) = rest.first() {
        let len = match first {
            b'"' => tables::json::string::len(rest).ok(),
            b'[' | b'{' => {
                depth += 1;
                (depth <= JSON_DEPTH_MAX).then_some(1)
            }
            b']' | b'}' => {
                depth = depth.saturating_sub(1);
                Some(1)
            }
            b'0'..=b'9' | b'e' | b'E' => {
                let len = rest[1..]
                    .iter()
                    .take_while(|byte| matches!(byte, b'0'..=b'9' | b'+'))
                    .count();
                let digits = len - usize::from(rest.get(1) == Some(&b'+'));
                (digits
                    <= if first.is_ascii_digit() {
                        JSON_DIGITS_MAX
                    } else {
                        2
                    })
                .then_some(len + 1)
            }
            _ => Some(1),
        };
        let Some(len) = len else { return true };
        rest = &rest[len..];
    }
    false
}
