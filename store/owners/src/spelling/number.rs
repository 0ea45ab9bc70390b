//! Reads numbers such as `1 250,50 €`, `1.250,50` and `$1,250.50`, and writes new ones in the same way.

use std::{borrow::Cow, fmt};

use serde::Deserialize;

use super::letters::typed;
use crate::Problem;

/// Maximum length in bytes of a number with its unit.
const LEN_MAX: usize = 80;
/// Words and signs that can stand before or after a number, in lower case.
const UNITS: &str = "% ‰ € $ £ ¥ ₹ ₽ ₺ ₩ k€ m€ us$ $us ca$ $ca r$ eur euro euros usd gbp chf fr. sfr. cad aud jpy cny sek nok \
                     dkk pln czk huf ron mad tnd dzd xof xaf xpf fcfa kr kr. zł kč";
const SIGNS: [char; 6] = ['-', '\u{2212}', '\u{2013}', '+', '(', ')'];

/// Character between the whole part of a number and its decimals.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub enum DecimalMark {
    Point,
    Comma,
}

impl DecimalMark {
    fn char(self) -> char {
        ['.', ','][self as usize]
    }
}

impl TryFrom<String> for DecimalMark {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        match text.as_str() {
            "." => Ok(Self::Point),
            "," => Ok(Self::Comma),
            _ => Err("`decimal` must be \",\" or \".\""),
        }
    }
}

impl fmt::Display for DecimalMark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.char().fmt(f)
    }
}

/// Evidence about the numbers of a column.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NumberStyle {
    /// Mark that the rule names.
    given: Option<DecimalMark>,
    /// For each mark, true if a value can only be read with it.
    needed: [bool; 2],
    /// For each mark, the first separator of thousands in a value that is read with it.
    groups: [Option<char>; 2],
}

/// A number, and the way in which it was written.
#[derive(Clone, Debug)]
pub struct Number<'a> {
    /// The number as programs write it: `-1250.50`.
    pub plain: Cow<'a, str>,
    spelling: Option<Spelling<'a>>,
}

#[derive(Clone, Copy, Debug)]
struct Spelling<'a> {
    before: &'a str,
    /// Digits before the mark, with their separators.
    whole: &'a str,
    group: Option<char>,
    mark: DecimalMark,
    decimals: &'a str,
    /// The `,-` that stands for no cents in `1.250,- €`.
    dash: &'a str,
    after: &'a str,
}

impl NumberStyle {
    #[must_use]
    pub fn new(given: Option<DecimalMark>) -> Self {
        Self {
            given,
            ..Self::default()
        }
    }

    /// Adds the evidence in a value.
    pub fn observe(&mut self, text: &str) {
        let readings = readings(text);
        for (position, reading) in readings.iter().enumerate() {
            if let Some(reading) = reading {
                self.needed[position] |= readings[1 - position].is_none();
                self.groups[position] = self.groups[position].or(reading.group);
            }
        }
    }

    /// Returns the mark that the rule names, or that the values have settled.
    #[must_use]
    pub fn mark(&self) -> Option<DecimalMark> {
        self.given.or(match self.needed {
            [true, false] => Some(DecimalMark::Point),
            [false, true] => Some(DecimalMark::Comma),
            _ => None,
        })
    }

    /// Returns true if no value shows that a person wrote the numbers, and the rule does not say so.
    pub fn is_plain(&self) -> bool {
        match self.given {
            Some(DecimalMark::Comma) => false,
            _ => !self.needed[1] && self.groups[0].is_none(),
        }
    }

    /// Returns true if `1.250` is read with a decimal point, although each point of the column could separate thousands.
    pub fn guesses_point(&self) -> bool {
        self.given.is_none() && self.needed == [false; 2] && self.groups[1] == Some('.')
    }

    /// Reads a value. Returns `None` if it is no number.
    ///
    /// # Errors
    /// The value is like `1,250`, and the mark is unknown.
    pub fn read<'a>(&self, text: &'a str) -> Result<Option<Number<'a>>, Problem> {
        let plain = Number::from_plain(text);
        if plain.is_some() && self.is_plain() {
            return Ok(plain);
        }
        let mut spelling = match (readings(text), self.mark()) {
            ([None, None], _) => return Ok(plain),
            ([Some(only), None] | [None, Some(only)], _) => only,
            ([_, Some(comma)], Some(DecimalMark::Comma)) => comma,
            ([Some(point), _], Some(DecimalMark::Point)) => point,
            ([Some(point), Some(comma)], None) if point.whole == comma.whole => point,
            // Programs write `1.250`, and no value of the column has a decimal comma.
            ([Some(point), _], None) if plain.is_some() && !self.needed[1] => point,
            _ => return Err(self.ambiguity()),
        };
        let mut plain = String::from(if spelling.is_negative() { "-" } else { "" });
        plain.extend(spelling.whole.chars().filter(char::is_ascii_digit));
        if !spelling.decimals.is_empty() {
            plain.extend([".", spelling.decimals]);
        }
        // A number below 1,000 does not show how it would separate thousands.
        if spelling.whole.len() <= 3 {
            spelling.group = self.groups[spelling.mark as usize]
                .filter(|group| self.mark() == Some(spelling.mark) || !".,".contains(*group));
        }
        Ok(Some(Number {
            plain: plain.into(),
            spelling: Some(spelling),
        }))
    }

    fn ambiguity(&self) -> Problem {
        let reason = match self.needed {
            [true, true] => "the column has both decimal commas and decimal points",
            _ => "no value of the column shows it",
        };
        Problem::new(
            format!(
                "cannot tell if the comma or the point separates decimals or thousands: {reason}"
            ),
            "add `decimal = \",\"` to the rule for numbers like 1.250,50, or `decimal = \".\"` for 1,250.50",
        )
    }
}

impl<'a> Number<'a> {
    /// Accepts only the numbers of programs, such as `1250.50`, `1e9` and `NaN`.
    pub fn from_plain(text: &'a str) -> Option<Self> {
        text.parse::<f64>().is_ok().then_some(Self {
            plain: text.into(),
            spelling: None,
        })
    }

    /// Returns true for a number with separators or a unit that cannot be a phone number or a code, as `612 345 678` can.
    pub(crate) fn is_amount(text: &str) -> bool {
        readings(text).iter().flatten().any(|reading| {
            let digits = reading.whole.bytes().filter(u8::is_ascii_digit).count();
            let has_unit = [reading.before, reading.after]
                .iter()
                .any(|affix| !unit(affix).is_empty());
            has_unit || digits <= 7 || !reading.decimals.is_empty()
        }) && text.parse::<f64>().is_err()
    }

    /// Writes another plain number without an exponent in the spelling of this one.
    #[must_use]
    pub fn write(&self, plain: String) -> String {
        let Some(spelling) = self.spelling else {
            return plain;
        };
        let unsigned = plain.trim_start_matches('-');
        let (whole, decimals) = unsigned.split_once('.').unwrap_or((unsigned, ""));
        let [mut out, after] = spelling.affixes(unsigned.len() < plain.len());
        if spelling.whole.starts_with('0') {
            let zeros = spelling.whole.len().saturating_sub(whole.len());
            out.extend(std::iter::repeat_n('0', zeros));
        }
        for (position, digit) in whole.chars().enumerate() {
            let begins_group = position > 0 && (whole.len() - position) % 3 == 0;
            out.extend(spelling.group.filter(|_| begins_group));
            out.push(digit);
        }
        out.extend((!decimals.is_empty()).then_some(spelling.mark.char()));
        let dash = if decimals.is_empty() {
            spelling.dash
        } else {
            ""
        };
        out + decimals + dash + &after
    }
}

impl Spelling<'_> {
    fn is_negative(&self) -> bool {
        [self.before, self.after]
            .iter()
            .any(|affix| affix.contains(|c| c != '+' && SIGNS.contains(&c)))
    }

    /// Returns the texts around the digits, with the sign of a new number.
    fn affixes(&self, is_negative: bool) -> [String; 2] {
        if is_negative == self.is_negative() {
            return [self.before, self.after].map(str::to_owned);
        }
        let [mut before, after] = [self.before, self.after].map(|affix| affix.replace(SIGNS, ""));
        if is_negative {
            // `CHF -5`, but `-$5`.
            let is_apart = before.ends_with(char::is_whitespace);
            before.insert(if is_apart { before.len() } else { 0 }, '-');
        }
        [before, after]
    }
}

/// Returns the meanings of a text with a decimal point, and with a decimal comma.
fn readings(text: &str) -> [Option<Spelling<'_>>; 2] {
    let is_other = |c: char| !c.is_ascii_digit();
    let (before, rest) = text.split_at(text.len() - text.trim_start_matches(is_other).len());
    let (digits, after) = rest.split_at(rest.trim_end_matches(is_other).len());
    let dashes = [
        ",--",
        ",-",
        ",\u{2013}",
        ",\u{2014}",
        ".--",
        ".-",
        ".\u{2013}",
    ];
    let dash = dashes.into_iter().find(|dash| after.starts_with(dash));
    let (dash, after) = after.split_at(dash.map_or(0, str::len));
    if text.len() > LEN_MAX || digits.is_empty() || !are_affixes(before, after) {
        return [None, None];
    }
    [DecimalMark::Point, DecimalMark::Comma].map(|mark| {
        let (whole, decimals) = digits.split_once(mark.char()).unwrap_or((digits, ""));
        let group = whole.chars().find(|c| is_other(*c));
        let is_valid =
            !decimals.contains(is_other) && group.is_none_or(|group| has_thousands(whole, group));
        let fits_dash = dash.is_empty() || (dash.starts_with(mark.char()) && decimals.is_empty());
        (is_valid && fits_dash).then_some(Spelling {
            before,
            whole,
            group,
            mark,
            decimals,
            dash,
            after,
        })
    })
}

fn has_thousands(whole: &str, separator: char) -> bool {
    let mut groups = whole.split(separator);
    " '.,".contains(typed(separator))
        && groups
            .next()
            .is_some_and(|first| first.len() <= 3 && !first.starts_with('0'))
        && groups.all(|group| group.len() == 3 && group.bytes().all(|byte| byte.is_ascii_digit()))
}

fn unit(affix: &str) -> &str {
    affix.trim_matches(|c: char| c.is_whitespace() || SIGNS.contains(&c))
}

/// Returns true for at most one unit and one sign. Accountants write a negative number in parentheses, or with the sign last.
fn are_affixes(before: &str, after: &str) -> bool {
    let signs = |affix: &str| -> String {
        let signs = affix.chars().filter(|c| SIGNS.contains(c));
        signs.map(typed).collect()
    };
    let has_one_sign = matches!(
        (&*signs(before), &*signs(after)),
        ("" | "+" | "-", "") | ("", "-") | ("(", ")")
    );
    has_one_sign
        && match (unit(before), unit(after)) {
            ("", "") => true,
            ("", unit) | (unit, "") => {
                let unit = unit.to_lowercase();
                UNITS.split(' ').any(|known| known == unit)
            }
            _ => false,
        }
}
