//! JSON inside values, and paths into it. Numbers keep their digits, and members their order.

use std::{borrow::Cow, fmt, str::FromStr};

use serde_json::value::RawValue;
use tables::{
    json::object::Members,
    rows::{Array, Value},
};

use crate::{Problem, spelling::letters::is_accent};

/// Maximum number of arrays and objects around a value.
const DEPTH_MAX: usize = 64;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Json<'a> {
    Object(Vec<(Cow<'a, str>, Json<'a>)>),
    Array(Vec<Json<'a>>),
    Scalar(Option<Value<'a>>),
}

impl<'a> Json<'a> {
    /// Returns `None` if the text is malformed or too deeply nested.
    #[must_use]
    pub fn parse(text: &'a str) -> Option<Self> {
        match text.starts_with(['{', '[']) {
            true => Self::read(text, 0),
            false => Self::read(serde_json::from_str::<&RawValue>(text).ok()?.get(), 0),
        }
    }

    fn read(text: &'a str, depth: usize) -> Option<Self> {
        let inner = |raw: &'a RawValue| Self::read(raw.get(), depth + 1);
        Some(match text.as_bytes().first()? {
            _ if depth > DEPTH_MAX => return None,
            b'{' => {
                let members = serde_json::from_str::<Members<'a>>(text)
                    .ok()?
                    .0
                    .into_iter();
                Self::Object(
                    members
                        .map(|(name, raw)| Some((name.0, inner(raw)?)))
                        .collect::<Option<_>>()?,
                )
            }
            b'[' => Self::Array(
                serde_json::from_str::<Vec<&RawValue>>(text)
                    .ok()?
                    .into_iter()
                    .map(inner)
                    .collect::<Option<_>>()?,
            ),
            _ => Self::Scalar(Value::from_json(text).ok()?),
        })
    }

    #[must_use]
    pub fn to_text(&self) -> String {
        let mut out = Vec::new();
        self.write(&mut out);
        String::from_utf8(out).expect("JSON is text")
    }

    fn write(&self, out: &mut Vec<u8>) {
        let [open, close] = match self {
            Self::Object(_) => *b"{}",
            Self::Array(_) => *b"[]",
            Self::Scalar(None) => return out.extend_from_slice(b"null"),
            Self::Scalar(Some(value)) => return value.write_json(out),
        };
        out.push(open);
        for (position, (step, child)) in self.children().enumerate() {
            if position > 0 {
                out.push(b',');
            }
            if let Step::Member(name) = step {
                Value::text(name).write_json(out);
                out.push(b':');
            }
            child.write(out);
        }
        out.push(close);
    }

    pub fn children(&self) -> impl Iterator<Item = (Step<'_>, &Self)> {
        let (members, elements) = match self {
            Self::Object(members) => (&members[..], &[][..]),
            Self::Array(elements) => (&[][..], &elements[..]),
            Self::Scalar(_) => (&[][..], &[][..]),
        };
        let members = members
            .iter()
            .map(|(name, child)| (Step::Member(name), child));
        members.chain(
            elements
                .iter()
                .enumerate()
                .map(|(index, child)| (Step::Element(index), child)),
        )
    }

    /// Passes each scalar other than `null` to `visit`, with its place.
    pub fn scalars<'s>(
        &'s self,
        place: &mut Vec<Step<'s>>,
        visit: &mut impl FnMut(&[Step<'s>], &'s Value<'a>),
    ) {
        if let Self::Scalar(Some(value)) = self {
            visit(place, value);
        }
        for (step, child) in self.children() {
            place.push(step);
            child.scalars(place, visit);
            place.pop();
        }
    }
}

/// Step from an object or an array to a value in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step<'a> {
    Member(&'a str),
    Element(usize),
}

impl Step<'_> {
    /// Returns true for a name that no programmer would choose, such as an e-mail address. Messages and drafts omit it.
    pub fn may_hold_data(&self) -> bool {
        let is_letter = |c: char| c.is_alphabetic() && c < 'ƀ';
        let is_plain = |name: &str| {
            name.len() <= 40
                && name.starts_with(|c: char| is_letter(c) || c == '_')
                && name
                    .chars()
                    .all(|c| is_letter(c) || c.is_ascii_digit() || is_accent(c) || "_-".contains(c))
                && name.bytes().filter(u8::is_ascii_digit).count() <= 3
        };
        matches!(self, Self::Member(name) if !is_plain(name))
    }
}

/// Pattern for places in JSON: `$.a.b`, `$["a.b"]`, `$.a[0]`, `$.a[*]`, `$.*`, and `$..a` for any depth.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct JsonPath(Vec<Selector>);

#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
enum Selector {
    Member(String),
    Element(usize),
    Any,
    /// Any number of steps. A path has at most one, so that matching takes linear time.
    Descent,
}

impl JsonPath {
    pub fn matches(&self, place: &[Step<'_>]) -> bool {
        let fits = |(selector, step): (&Selector, &Step<'_>)| match (selector, step) {
            (Selector::Member(wanted), Step::Member(name)) => wanted == name,
            (Selector::Element(wanted), Step::Element(index)) => wanted == index,
            _ => *selector == Selector::Any,
        };
        match self
            .0
            .iter()
            .position(|selector| *selector == Selector::Descent)
        {
            None => self.0.len() == place.len() && self.0.iter().zip(place).all(fits),
            Some(at) => {
                self.0.len() <= place.len() + 1
                    && self.0[..at].iter().zip(place).all(fits)
                    && self.0[at + 1..]
                        .iter()
                        .rev()
                        .zip(place.iter().rev())
                        .all(fits)
            }
        }
    }

    /// Passes the keys at the path to `visit`: each single value, and each element of an array there. With `is_array`, the text is
    /// an array of PostgreSQL. Returns `None` if it is malformed.
    pub fn keys(
        &self,
        text: &str,
        is_array: bool,
        mut visit: impl FnMut(&Value<'_>),
    ) -> Option<()> {
        if is_array {
            for element in Array::parse(text)?.elements() {
                visit(&Value::text(element));
            }
            return Some(());
        }

        Json::parse(text)?.scalars(&mut Vec::new(), &mut |place, key| {
            let is_element = matches!(place, [array @ .., Step::Element(_)] if self.matches(array));
            if is_element || self.matches(place) {
                visit(key);
            }
        });
        Some(())
    }

    /// Returns the number of names and indexes in the path.
    pub fn precision(&self) -> usize {
        self.0
            .iter()
            .filter(|selector| matches!(selector, Selector::Member(_) | Selector::Element(_)))
            .count()
    }

    /// Returns a place that the path matches.
    pub fn example(&self) -> Vec<Step<'_>> {
        let steps = self.0.iter().filter_map(|selector| match selector {
            Selector::Member(name) => Some(Step::Member(name)),
            Selector::Element(index) => Some(Step::Element(*index)),
            Selector::Any => Some(Step::Element(0)),
            Selector::Descent => None,
        });
        steps.collect()
    }

    /// Returns the path to a place and to the same place in the other elements of its arrays.
    pub fn of(place: &[Step<'_>]) -> Self {
        let selector = |step: &Step<'_>| match step {
            Step::Member(name) => Selector::Member((*name).to_owned()),
            Step::Element(_) => Selector::Any,
        };
        Self(place.iter().map(selector).collect())
    }

    fn read(text: &str) -> Option<Self> {
        let (mut rest, mut selectors) = (text.strip_prefix('$')?, Vec::new());
        while !rest.is_empty() {
            if rest.starts_with("..") && !selectors.contains(&Selector::Descent) {
                selectors.push(Selector::Descent);
                rest = &rest[if rest.starts_with("..[") { 2 } else { 1 }..];
            }
            let (selector, after) = if let Some(quoted) = rest.strip_prefix("[\"") {
                let (name, after) = quoted.split_once("\"]")?;
                (Selector::Member(name.to_owned()), after)
            } else if let Some(inner) = rest.strip_prefix('[') {
                match inner.split_once(']')? {
                    ("*", after) => (Selector::Any, after),
                    (index, after) => (Selector::Element(index.parse().ok()?), after),
                }
            } else {
                let inner = rest.strip_prefix('.')?;
                match inner.split_at(inner.find(['.', '[', ']']).unwrap_or(inner.len())) {
                    ("", _) => return None,
                    ("*", after) => (Selector::Any, after),
                    (name, after) => (Selector::Member(name.to_owned()), after),
                }
            };
            selectors.push(selector);
            rest = after;
        }
        Some(Self(selectors))
    }
}

impl FromStr for JsonPath {
    type Err = Problem;

    fn from_str(text: &str) -> Result<Self, Problem> {
        Self::read(text).ok_or_else(|| {
            Problem::new(
                format!("{text:?} is not a JSON path"),
                "write a path such as $.user.email, $.items[*].id or $..phone",
            )
        })
    }
}

impl fmt::Display for JsonPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("$")?;
        let mut dot = ".";
        for selector in &self.0 {
            match selector {
                Selector::Member(name)
                    if !name.is_empty()
                        && name.chars().all(|c| c.is_alphanumeric() || c == '_') =>
                {
                    write!(f, "{dot}{name}")?
                }
                Selector::Member(name) => write!(f, "[\"{name}\"]")?,
                Selector::Element(index) => write!(f, "[{index}]")?,
                Selector::Any => f.write_str("[*]")?,
                Selector::Descent => f.write_str("..")?,
            }
            dot = if *selector == Selector::Descent {
                ""
            } else {
                "."
            };
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_select_values() {
        let text = r#"{"a":1.50,"b":[{"a":2},{"a":3,"c.d":4}],"a":5,"e":null}"#;
        let json = Json::parse(text).unwrap();
        assert_eq!(json.to_text(), text);
        for (path, expected) in [
            ("$.a", "1.50 5"),
            ("$..a", "1.50 2 3 5"),
            ("$.b[*].a", "2 3"),
            ("$.*[1].*", "3 4"),
            ("$..[\"c.d\"]", "4"),
            ("$", ""),
        ] {
            let (path, mut found) = (path.parse::<JsonPath>().unwrap(), Vec::new());
            json.scalars(&mut Vec::new(), &mut |place, value| {
                found.extend(path.matches(place).then_some(&*value.text))
            });
            assert_eq!(found.join(" "), expected, "{path}");
        }
        for malformed in ["a", "$.", "$[x]", "$..a..b", "$.."] {
            assert!(malformed.parse::<JsonPath>().is_err(), "{malformed}");
        }
    }
}
