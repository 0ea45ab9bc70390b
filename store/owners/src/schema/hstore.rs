//! Converts between the type `hstore` of PostgreSQL, such as `"a"=>"1", "b"=>NULL`, and objects of JSON.

use tables::rows::{Value, read_quoted, write_quoted};

use crate::json::Json;

/// Returns an object of strings and nulls, or `None` if the server cannot have written the text.
#[must_use]
pub fn to_json(mut text: &str) -> Option<String> {
    let mut members = Vec::new();
    while !text.is_empty() {
        if !members.is_empty() {
            text = text.strip_prefix(", ")?;
        }
        let (key, len) = read_quoted(text)?;
        text = text[len..].strip_prefix("=>")?;
        let (value, len) = match text.starts_with("NULL") {
            true => (None, "NULL".len()),
            false => read_quoted(text).map(|(value, len)| (Some(Value::text(value)), len))?,
        };
        members.push((key, Json::Scalar(value)));
        text = &text[len..];
    }
    Some(Json::Object(members).to_text())
}

/// Returns `None` unless the text is an object of scalars.
#[must_use]
pub fn from_json(json: &str) -> Option<String> {
    let Json::Object(members) = Json::parse(json)? else {
        return None;
    };
    let mut out = String::with_capacity(json.len());
    for (key, value) in members {
        out.push_str(if out.is_empty() { "" } else { ", " });
        write_quoted(&key, &mut out);
        out.push_str("=>");
        match value {
            Json::Scalar(Some(value)) => write_quoted(&value.text, &mut out),
            Json::Scalar(None) => out.push_str("NULL"),
            _ => return None,
        }
    }
    Some(out)
}
