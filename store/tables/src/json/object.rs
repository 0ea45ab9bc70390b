//! Strict JSON objects: no name appears twice, and nesting is limited.

use std::{
    borrow::Cow,
    fmt,
    hash::{BuildHasher, RandomState},
};

use serde::de::{self, Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::string;

/// Maximum number of objects and arrays within each other.
pub const DEPTH_MAX: usize = 100;

/// String that is only copied if it has escapes.
#[derive(Debug)]
pub struct Text<'a>(pub Cow<'a, str>);

/// Members of an object in their order, with the exact text of their values.
#[derive(Debug)]
pub struct Members<'a>(pub Vec<(Text<'a>, &'a RawValue)>);

/// Error in an object.
#[derive(Debug)]
pub struct ObjectError {
    /// Offset in the text of the object.
    pub offset: usize,
    pub what: String,
}

/// Parses an object, and checks all objects in it too.
pub fn parse(text: &str) -> Result<Members<'_>, ObjectError> {
    let members = serde_json::from_str(text).map_err(|error| syntax(text, &error))?;
    check_valid(text)?;
    Ok(members)
}

/// Checks an object as [`parse`] does, with at most 16 bytes of memory for each member, and none for elements of arrays.
pub fn check(text: &str) -> Result<(), ObjectError> {
    visit_members(text, |_, _| {})?;
    check_valid(text)
}

/// Passes the members of an object to `visit`. Checks only the syntax.
pub fn visit_members<'a>(
    text: &'a str,
    visit: impl FnMut(Text<'a>, &'a RawValue),
) -> Result<(), ObjectError> {
    let mut deserializer = serde_json::Deserializer::from_str(text);
    let read = deserializer.deserialize_map(MemberVisitor(visit));
    read.and_then(|()| deserializer.end())
        .map_err(|error| syntax(text, &error))
}

/// Checks the levels, the names and the strings of JSON with valid syntax.
fn check_valid(text: &str) -> Result<(), ObjectError> {
    let (bytes, hasher) = (text.as_bytes(), RandomState::new());
    // Hashes and offsets of the names in all open objects, and the position in `names` where each level begins.
    let (mut names, mut levels) = (Vec::<(u32, u32)>::new(), Vec::new());
    let (mut at, mut last_string) = (0, 0..0);
    while let Some(byte) = bytes.get(at) {
        let failed = |offset, what| ObjectError { offset, what };
        match byte {
            b'"' => {
                let len = string::len(&bytes[at..]).map_err(|bad| half_pair(text, at + bad))?;
                last_string = at..at + len;
                at += len - 1;
            }
            b':' => {
                let hash = hasher.hash_one(string::decode(&text[last_string.clone()]));
                let offset = u32::try_from(last_string.start);
                let offset = offset.map_err(|_| failed(0, "it is too long".to_owned()))?;
                names.push((hash as u32, offset));
            }
            b'{' | b'[' if levels.len() == DEPTH_MAX => {
                return Err(failed(at, format!("it has more than {DEPTH_MAX} levels")));
            }
            b'{' | b'[' => levels.push(names.len()),
            b'}' | b']' => {
                let first = levels.pop().unwrap_or_default();
                check_names(text, &mut names[first..])?;
                names.truncate(first);
            }
            _ => {}
        }
        at += 1;
    }
    Ok(())
}

/// Refuses the first name of an object that repeats an earlier one. `names` has their hashes and offsets.
fn check_names(text: &str, names: &mut [(u32, u32)]) -> Result<(), ObjectError> {
    /// Number of characters of a name that a message shows.
    const SHOWN_LEN: usize = 100;
    let quoted = |offset: u32| {
        let rest = &text[offset as usize..];
        &rest[..string::len(rest.as_bytes()).unwrap_or_default()]
    };
    let name = |offset| string::decode(quoted(offset)).unwrap_or_default();
    names.sort_unstable();
    let repeated = names.chunk_by(|a, b| a.0 == b.0).filter_map(|alike| {
        let repeats = |&at: &usize| {
            alike[..at]
                .iter()
                .any(|(_, earlier)| name(*earlier) == name(alike[at].1))
        };
        (1..alike.len()).find(repeats).map(|at| alike[at].1)
    });
    let Some(offset) = repeated.min() else {
        return Ok(());
    };
    let after = &text[offset as usize + quoted(offset).len()..];
    let value = after.trim_start().trim_start_matches(':').trim_start();
    let shown: String = name(offset).chars().take(SHOWN_LEN).collect();
    Err(ObjectError {
        offset: offset_in(text, value),
        what: format!("the name {shown:?} appears twice in an object"),
    })
}

/// Returns the error for half of a surrogate pair, which is valid syntax, but no text.
fn half_pair(text: &str, offset: usize) -> ObjectError {
    let escapes: String = std::iter::once('"')
        .chain(text[offset..].chars().take(12))
        .collect();
    let error = serde_json::from_str::<Text<'_>>(&escapes).expect_err("it begins with half a pair");
    let inner = syntax(&escapes, &error);
    ObjectError {
        offset: offset + inner.offset.saturating_sub(1),
        ..inner
    }
}

/// Returns the offset of a part of `text`.
pub fn offset_in(text: &str, part: &str) -> usize {
    part.as_ptr().addr() - text.as_ptr().addr()
}

fn syntax(text: &str, error: &serde_json::Error) -> ObjectError {
    let lines = text
        .split_inclusive('\n')
        .take(error.line().saturating_sub(1));
    let before: usize = lines.map(str::len).sum();
    let offset = before + error.column().saturating_sub(1);
    let message = error.to_string();
    let what = message.split(" at line ").next().unwrap_or_default();
    ObjectError {
        offset: offset.min(text.len()),
        what: what.to_owned(),
    }
}

impl<'de> Deserialize<'de> for Text<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct TextVisitor;
        impl<'de> Visitor<'de> for TextVisitor {
            type Value = Text<'de>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a string")
            }

            fn visit_borrowed_str<E: de::Error>(self, text: &'de str) -> Result<Text<'de>, E> {
                Ok(Text(Cow::Borrowed(text)))
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<Text<'de>, E> {
                Ok(Text(Cow::Owned(text.to_owned())))
            }
        }
        deserializer.deserialize_str(TextVisitor)
    }
}

impl<'de> Deserialize<'de> for Members<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut members = Vec::new();
        deserializer.deserialize_map(MemberVisitor(|name, value| members.push((name, value))))?;
        Ok(Self(members))
    }
}

struct MemberVisitor<F>(F);

impl<'de, F: FnMut(Text<'de>, &'de RawValue)> Visitor<'de> for MemberVisitor<F> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<(), A::Error> {
        while let Some((name, value)) = map.next_entry()? {
            self.0(name, value);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_the_text_of_values() {
        let text = r#"{"a\n":1.50, "b" : [1e400, {"a": null}], "c":"\ud83d\ude00"}"#;
        let members = parse(text).expect("it is valid").0;
        let pairs: Vec<_> = members
            .iter()
            .map(|(name, value)| (&*name.0, value.get()))
            .collect();
        let nested = r#"[1e400, {"a": null}]"#;
        assert_eq!(
            pairs,
            [("a\n", "1.50"), ("b", nested), ("c", r#""\ud83d\ude00""#)]
        );
    }

    #[test]
    fn names_the_place_of_an_error() {
        let nested = |levels: usize| {
            let (open, close) = ("[".repeat(levels), "]".repeat(levels));
            format!("{{\"a\":{open}1{close}}}")
        };
        assert!(parse(&nested(DEPTH_MAX - 1)).is_ok());
        let twice = "the name \"a\" appears twice in an object";
        for (text, offset, what) in [
            (r#"{"a":1,"b":2,"a":3}"#, 17, twice),
            (r#"{"b":[{"a":1,"\u0061":2}]}"#, 22, twice),
            ("{\"a\":1\n,}", 8, "trailing comma"),
            (r#"{"a":"\ud800"}"#, 12, "unexpected end of hex escape"),
            (&nested(1000), 104, "it has more than 100 levels"),
            (r#"{"a":01}"#, 6, "invalid number"),
            ("[1]", 0, "invalid type: sequence, expected an object"),
        ] {
            let error = parse(text).expect_err(text);
            assert_eq!(
                (error.offset, error.what.as_str()),
                (offset, what),
                "{text}"
            );
        }
    }
}
