//! The binary JSON of SQLite, as <https://sqlite.org/jsonb.html> describes it.

use std::borrow::Cow;

use tables::rows::{Value, ValueKind};

use crate::json::Json;

/// Maximum number of arrays and objects around a value.
const DEPTH_MAX: usize = 64;
/// Largest size that fits into the first byte of an element.
const SHORT_LEN_MAX: u8 = 11;

const NULL: u8 = 0;
const TRUE: u8 = 1;
const FALSE: u8 = 2;
const INT: u8 = 3;
const FLOAT: u8 = 5;
const FLOAT5: u8 = 6;
const TEXTJ: u8 = 8;
const TEXT5: u8 = 9;
const TEXTRAW: u8 = 10;
const ARRAY: u8 = 11;
const OBJECT: u8 = 12;

/// Returns `None` unless the bytes are one array or object. Numbers and escapes that only JSON5 has become plain text.
#[must_use]
pub fn decode(mut bytes: &[u8]) -> Option<Json<'_>> {
    let json = read(&mut bytes, 0)?;
    (bytes.is_empty() && !matches!(json, Json::Scalar(_))).then_some(json)
}

#[must_use]
pub fn encode(json: &Json<'_>) -> Vec<u8> {
    match json {
        Json::Object(members) => {
            let mut payload = Vec::new();
            for (name, child) in members {
                payload.extend(element(TEXTRAW, name.as_bytes()));
                payload.extend(encode(child));
            }
            element(OBJECT, &payload)
        }
        Json::Array(children) => element(ARRAY, &Vec::from_iter(children.iter().flat_map(encode))),
        Json::Scalar(None) => vec![NULL],
        Json::Scalar(Some(value)) => match (value.kind, &*value.text) {
            (ValueKind::Json, "true") => vec![TRUE],
            (ValueKind::Json, "false") => vec![FALSE],
            (ValueKind::Number, text) if text.contains(['.', 'e', 'E']) => {
                element(FLOAT, text.as_bytes())
            }
            (ValueKind::Number, text) => element(INT, text.as_bytes()),
            (_, text) => element(TEXTRAW, text.as_bytes()),
        },
    }
}

fn element(kind: u8, payload: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    match u8::try_from(payload.len()) {
        Ok(len) if len <= SHORT_LEN_MAX => bytes.push((len << 4) | kind),
        Ok(len) => bytes.extend([0xc0 | kind, len]),
        Err(_) => {
            bytes.push(0xf0 | kind);
            bytes.extend((payload.len() as u64).to_be_bytes());
        }
    }
    bytes.extend_from_slice(payload);
    bytes
}

/// Returns the type and the payload of the first element, and the bytes after it.
fn split(bytes: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (&first, mut rest) = bytes.split_first()?;
    let mut len = u64::from(first >> 4);
    if let Some(power) = (first >> 4).checked_sub(SHORT_LEN_MAX + 1) {
        let (size, after) = rest.split_at_checked(1_usize << power)?;
        len = size
            .iter()
            .fold(0_u64, |len, &byte| (len << 8) | u64::from(byte));
        rest = after;
    }
    let (payload, rest) = rest.split_at_checked(usize::try_from(len).ok()?)?;
    Some((first & 0x0f, payload, rest))
}

/// Takes one element from the start of `bytes`.
fn read<'a>(bytes: &mut &'a [u8], depth: usize) -> Option<Json<'a>> {
    let (kind, mut payload, rest) = split(std::mem::take(bytes))?;
    *bytes = rest;
    match kind {
        _ if depth > DEPTH_MAX || kind > OBJECT => None,
        ARRAY => {
            let mut children = Vec::new();
            while !payload.is_empty() {
                children.push(read(&mut payload, depth + 1)?);
            }
            Some(Json::Array(children))
        }
        OBJECT => {
            let mut members = Vec::new();
            while !payload.is_empty() {
                let Json::Scalar(Some(name)) = read(&mut payload, depth + 1)? else {
                    return None;
                };
                members.push((name.text, read(&mut payload, depth + 1)?));
            }
            Some(Json::Object(members))
        }
        NULL => Some(Json::Scalar(None)),
        _ => Some(Json::Scalar(Some(scalar(
            kind,
            String::from_utf8_lossy(payload),
        )))),
    }
}

fn scalar(kind: u8, text: Cow<'_, str>) -> Value<'_> {
    match kind {
        TRUE => Value::new(ValueKind::Json, "true"),
        FALSE => Value::new(ValueKind::Json, "false"),
        INT..=FLOAT5 if text.parse::<serde_json::Number>().is_ok() => {
            Value::new(ValueKind::Number, text)
        }
        TEXTJ | TEXT5 => {
            let plain = serde_json::from_str::<String>(&format!("\"{text}\""));
            Value::text(plain.map_or(text, Cow::Owned))
        }
        _ => Value::text(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agrees_with_sqlite() {
        let text = format!(
            r#"{{"a":[1,-2.5,true,false,null,"é\n\""],"b":{{}},"c":"{}"}}"#,
            "x".repeat(300)
        );
        let sqlite = rusqlite::Connection::open_in_memory().expect("opens");
        let bytes: Vec<u8> = sqlite
            .query_row("SELECT jsonb(?)", [&text], |row| row.get(0))
            .expect("runs");
        assert_eq!(decode(&bytes).expect("is valid").to_text(), text);
        assert!((0..bytes.len()).all(|len| decode(&bytes[..len]).is_none()));
        let own = encode(&Json::parse(&text).expect("is valid"));
        let read: String = sqlite
            .query_row("SELECT json(?)", [&own], |row| row.get(0))
            .expect("runs");
        assert_eq!(read, text);
    }
}
