//! Parts of JSON documents. They keep the text that the server wrote.

use std::{cmp::Ordering, collections::BTreeMap};

use serde_json::{Value, value::RawValue};
use tables::{expression::Constant, rows::Failure};

use super::{casts::MALFORMED, numbers, term::Kind};

pub(crate) fn is_valid(text: &str) -> bool {
    serde_json::from_str::<&RawValue>(text).is_ok()
}

pub(crate) fn member<'j>(json: &'j str, key: &str) -> Option<&'j str> {
    let members: BTreeMap<String, &RawValue> = serde_json::from_str(json).ok()?;
    Some(members.get(key)?.get())
}

pub(crate) fn elements(json: &str) -> Option<Vec<&str>> {
    let elements: Vec<&RawValue> = serde_json::from_str(json).ok()?;
    Some(elements.into_iter().map(RawValue::get).collect())
}

/// Returns the content of a string, and any other value as it is.
pub(crate) fn unquoted(json: &str) -> Constant {
    Constant::Text(serde_json::from_str(json).unwrap_or_else(|_| json.to_owned()))
}

pub(crate) fn type_name(json: &str) -> &'static str {
    match json.trim_start().chars().next() {
        Some('{') => "object",
        Some('[') => "array",
        Some('"') => "string",
        Some('t' | 'f') => "boolean",
        Some('n') => "null",
        _ => "number",
    }
}

pub(super) fn are_equal(texts: [&str; 2]) -> Result<bool, Failure> {
    if let Ok(order) = order(texts) {
        return Ok(order.is_eq());
    }
    let [left, right] = texts.map(|text| serde_json::from_str(text).map_err(|_| MALFORMED));
    Ok(same(&left?, &right?))
}

pub(super) fn order(texts: [&str; 2]) -> Result<Ordering, Failure> {
    match texts.map(|text| numbers::parse(&Kind::Decimal, text.trim())) {
        [Ok(left), Ok(right)] => Ok(numbers::order([&left, &right])),
        _ => Err("it orders JSON values that are not numbers; take their text with ->>"),
    }
}

fn same(left: &Value, right: &Value) -> bool {
    match (left, right) {
        (Value::Number(left), Value::Number(right)) if left.is_f64() || right.is_f64() => {
            left.as_f64() == right.as_f64()
        }
        (Value::Array(left), Value::Array(right)) => {
            left.len() == right.len()
                && left
                    .iter()
                    .zip(right)
                    .all(|(left, right)| same(left, right))
        }
        (Value::Object(left), Value::Object(right)) => {
            left.len() == right.len()
                && left
                    .iter()
                    .all(|(key, left)| right.get(key).is_some_and(|right| same(left, right)))
        }
        _ => left == right,
    }
}
