//! Values for columns of JSON, and for arrays.

use std::{
    collections::BTreeMap,
    fmt::Write,
    hash::{BuildHasher, RandomState},
};

use serde_json::value::RawValue;
use tables::{
    json::{object::DEPTH_MAX, string},
    values::{Decimal, LossKind, TypeKind, Value, is_json},
};

use super::{Buffers, Fitted, Fitter, Framework, Rule, Texts, numbers};
use crate::load::{
    catalog::{Accepts, Affinity, Special},
    spellings::shortest_double,
};

/// Maximum number of dimensions of an array.
const DIMENSIONS_MAX: usize = 6;

/// Names of the members of the objects that a check has entered.
#[derive(Default)]
pub(super) struct OpenObjects {
    hasher: RandomState,
    names: Vec<u64>,
    /// Position in `names` at which each level begins.
    levels: Vec<usize>,
}

/// Strings, numbers, words and signs of valid JSON.
struct Tokens<'a>(&'a str);

pub(super) fn document<'a>(
    rule: &Rule,
    value: Value<'a>,
    buffers: &'a mut Buffers,
) -> Option<Fitted<'a>> {
    let is_document = |text: &str| text.starts_with(['{', '[']) && is_json(text);
    let text = match value {
        Value::Text(text) if rule.origin.texts == Texts::Strings && !is_document(text) => {
            buffers.digits.clear();
            serde_json::to_writer(&mut buffers.digits, text).ok()?;
            str::from_utf8(&buffers.digits).ok()?
        }
        Value::Binary(bytes) => str::from_utf8(bytes).ok()?,
        _ => value.text(&mut buffers.digits),
    };
    if !is_json(text) {
        return None;
    }
    if rule.accepts.affinity == Some(Affinity::Numeric)
        && Decimal::parse(text.trim().as_bytes()).is_some()
    {
        return numbers::integer_or_float(text.trim());
    }
    let Some(special) = &rule.accepts.special else {
        return Some(Fitted::exact(Value::Json(for_application(
            rule,
            text,
            &mut buffers.output,
        ))));
    };
    let is_changed = buffers
        .members
        .is_changed(text, *special == Special::RoundedJson)?;
    Some(Fitted {
        value: Value::Json(text),
        loss: is_changed.then_some(LossKind::ChangedJson),
    })
}

/// Spells JSON as Python does, if Django compares it as text.
pub(super) fn for_application<'a>(rule: &Rule, text: &'a str, out: &'a mut String) -> &'a str {
    if rule.conventions.framework != Framework::Django || !is_json(text) {
        return text;
    }
    out.clear();
    for token in Tokens(text) {
        for letter in token.chars() {
            if letter <= '~' {
                out.push(letter);
                continue;
            }
            for unit in letter.encode_utf16(&mut [0; 2]) {
                write!(out, "\\u{unit:04x}").expect("a string takes all text");
            }
        }
        out.extend(matches!(token, "," | ":").then_some(' '));
    }
    out
}

/// Fits each element of an array in JSON, or in the text of the engine.
pub(super) fn array<'a>(
    rule: &Rule,
    element: &mut Fitter,
    value: Value<'a>,
    buffers: &'a mut Buffers,
) -> Option<Fitted<'a>> {
    let mut text = value.as_str()?;
    // JSON has no form for an array whose indexes do not begin at 1.
    if text.starts_with('"') && rule.origin.sql == rule.accepts.sql {
        return Some(Fitted::exact(value));
    }
    let mut decoded = Vec::new();
    if text.starts_with('{') && matches!(value, Value::Text(_)) {
        let syntax = rule.conventions.syntax;
        buffers.digits.clear();
        syntax.write(value, &TypeKind::TEXT, &mut buffers.digits);
        let kind = TypeKind::Array(Box::new(TypeKind::TEXT));
        text = syntax
            .read(&buffers.digits, &kind, &mut decoded)
            .ok()?
            .as_str()?;
    }
    let mut tokens = Tokens(text);
    if tokens.next() != Some("[") || !is_json(text) {
        return None;
    }
    buffers.bytes.clear();
    let mut array = ArrayWriter {
        tokens,
        element,
        out: &mut buffers.bytes,
        loss: None,
    };
    array.dimension(0)?;
    let loss = array.loss;
    Some(Fitted {
        value: Value::Json(str::from_utf8(&buffers.bytes).ok()?),
        loss,
    })
}

/// Returns JSON without blanks, with sorted members, and with one spelling for each string and number.
pub(super) fn canonical<'a>(
    accepts: &Accepts,
    text: &str,
    out: &'a mut Vec<u8>,
) -> Option<&'a str> {
    out.clear();
    let rounds = accepts.special == Some(Special::RoundedJson);
    write_canonical(serde_json::from_str(text).ok()?, rounds, DEPTH_MAX, out)?;
    str::from_utf8(out).ok()
}

fn write_canonical(
    value: &RawValue,
    rounds: bool,
    levels_left: usize,
    out: &mut Vec<u8>,
) -> Option<()> {
    let text = value.get();
    match text.as_bytes().first()? {
        b'{' => {
            let members: BTreeMap<String, &RawValue> = serde_json::from_str(text).ok()?;
            out.push(b'{');
            for (at, (name, member)) in members.into_iter().enumerate() {
                out.extend((at > 0).then_some(b','));
                serde_json::to_writer(&mut *out, &name).ok()?;
                out.push(b':');
                write_canonical(member, rounds, levels_left.checked_sub(1)?, out)?;
            }
            out.push(b'}');
        }
        b'[' => {
            let elements: Vec<&RawValue> = serde_json::from_str(text).ok()?;
            out.push(b'[');
            for (at, element) in elements.into_iter().enumerate() {
                out.extend((at > 0).then_some(b','));
                write_canonical(element, rounds, levels_left.checked_sub(1)?, out)?;
            }
            out.push(b']');
        }
        b'"' => serde_json::to_writer(out, &*string::decode(text)?).ok()?,
        b't' | b'f' | b'n' => out.extend(text.bytes()),
        _ if rounds && !is_integer(text) => {
            Decimal::of_text(&format!("{:e}", text.parse::<f64>().ok()?))?.write_canonical(out);
        }
        _ => Decimal::of_text(text)?.write_canonical(out),
    }
    Some(())
}

fn is_integer(number: &str) -> bool {
    number.parse::<i64>().is_ok() || number.parse::<u64>().is_ok()
}

impl OpenObjects {
    /// Returns true if an engine that parses JSON loses a member or a digit, and `None` if it refuses the text.
    fn is_changed(&mut self, text: &str, rounds: bool) -> Option<bool> {
        self.names.clear();
        self.levels.clear();
        let mut is_changed = false;
        let mut tokens = Tokens(text);
        while let Some(token) = tokens.next() {
            match token.as_bytes().first()? {
                b'{' | b'[' if rounds && self.levels.len() == DEPTH_MAX => return None,
                b'{' | b'[' => self.levels.push(self.names.len()),
                b'}' | b']' => {
                    let start = self.levels.pop()?;
                    self.names[start..].sort_unstable();
                    is_changed |= self.names[start..]
                        .windows(2)
                        .any(|pair| pair[0] == pair[1]);
                    self.names.truncate(start);
                }
                b'"' => {
                    let content = string::decode(token)
                        .filter(|content| rounds || !content.contains('\0'))?;
                    if tokens.0.trim_ascii_start().starts_with(':') {
                        self.names.push(self.hasher.hash_one(&*content));
                    }
                }
                b'-' | b'0'..=b'9' if !is_integer(token) => {
                    let number = Decimal::of_text(token).filter(|number| number.fits(None))?;
                    if rounds && !number.fits_double() {
                        number.to_double().is_finite().then_some(())?;
                        is_changed |= shortest_double(token).is_none();
                    }
                }
                _ => {}
            }
        }
        Some(is_changed)
    }
}

struct ArrayWriter<'a> {
    tokens: Tokens<'a>,
    element: &'a mut Fitter,
    out: &'a mut Vec<u8>,
    loss: Option<LossKind>,
}

impl ArrayWriter<'_> {
    /// Writes the array whose bracket was just read, and returns the length of each dimension. Fails if its parts differ in these.
    fn dimension(&mut self, level: usize) -> Option<[usize; DIMENSIONS_MAX]> {
        let mut inner = None;
        let mut len = 0;
        self.out.push(b'[');
        loop {
            let lengths = match self.tokens.next_element()? {
                "]" => break,
                "," => {
                    self.out.push(b',');
                    continue;
                }
                "[" if level + 1 == DIMENSIONS_MAX => return None,
                "[" => self.dimension(level + 1)?,
                token => self.write_element(token).map(|()| [0; DIMENSIONS_MAX])?,
            };
            if *inner.get_or_insert(lengths) != lengths {
                return None;
            }
            len += 1;
        }
        self.out.push(b']');
        let mut lengths = inner.unwrap_or_default();
        lengths[level] = len;
        (len > 0 || level == 0).then_some(lengths)
    }

    fn write_element(&mut self, token: &str) -> Option<()> {
        let content;
        let kind = &self.element.rule.accepts.kind;
        let is_text = matches!(kind, TypeKind::Text { .. });
        let value = match token.as_bytes().first()? {
            b'n' => Value::Null,
            b'"' if *kind == TypeKind::Binary && token.starts_with(r#""\\x"#) => {
                self.out.extend(token.bytes());
                return Some(());
            }
            b'"' => {
                content = string::decode(token)?;
                Value::Text(&content)
            }
            _ if is_text => Value::Text(token),
            b'{' => Value::Json(token),
            b't' | b'f' => Value::Boolean(token == "true"),
            _ => token.parse().map_or(Value::Decimal(token), Value::Integer),
        };
        let fitted = self.element.fit(value);
        self.loss = self.loss.or(fitted.loss);
        let is_bare = match fitted.value {
            Value::Null if fitted.loss.is_some() => return None,
            Value::Null => {
                self.out.extend(b"null");
                return Some(());
            }
            Value::Boolean(_) | Value::Integer(_) => true,
            Value::Float(float) => float.is_finite(),
            Value::Decimal(text) => Decimal::of_text(text).is_some(),
            Value::Json(text) => text.starts_with('{'),
            _ => false,
        };
        if is_bare {
            fitted.value.write_text(self.out);
            return Some(());
        }
        serde_json::to_writer(&mut *self.out, fitted.value.text(&mut Vec::new())).ok()
    }
}

impl<'a> Tokens<'a> {
    /// Returns the next token, or a whole object.
    fn next_element(&mut self) -> Option<&'a str> {
        let start = self.0.trim_ascii_start();
        let mut depth = 0_usize;
        loop {
            match self.next()? {
                "{" => depth += 1,
                "}" => depth = depth.checked_sub(1)?,
                _ => {}
            }
            if depth == 0 {
                return Some(&start[..start.len() - self.0.len()]);
            }
        }
    }
}

impl<'a> Iterator for Tokens<'a> {
    type Item = &'a str;

    fn next(&mut self) -> Option<&'a str> {
        let text = self.0.trim_ascii_start();
        let bytes = text.as_bytes();
        let ends_word =
            |byte: &u8| matches!(byte, 0..=b' ' | b',' | b':' | b'[' | b']' | b'{' | b'}');
        let len = if *bytes.first()? == b'"' {
            string_len(bytes)?
        } else {
            bytes
                .iter()
                .position(ends_word)
                .unwrap_or(bytes.len())
                .max(1)
        };
        let (token, rest) = text.split_at_checked(len)?;
        self.0 = rest;
        Some(token)
    }
}

/// Returns the length of a string with its quotes, also if it has half a surrogate pair.
fn string_len(bytes: &[u8]) -> Option<usize> {
    let mut at = 1;
    loop {
        at += memchr::memchr2(b'"', b'\\', bytes.get(at..)?)?;
        if bytes[at] == b'"' {
            return Some(at + 1);
        }
        at += 2;
    }
}
