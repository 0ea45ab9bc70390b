//! Values for columns of texts, bytes, labels, UUIDs and addresses.

use std::{fmt::Write, net::IpAddr};

use data_encoding::HEXLOWER;
use tables::values::{
    LossKind, TypeKind, Value, is_uuid,
    time::{is_infinite, split_era},
    type_numbers,
};

use super::{Buffers, Fitted, Framework, Rule, json, times};

const UUID_SIZE: usize = 16;
const UUID_DIGITS: usize = 32;
const UUID_LEN: usize = 36;
const UTC: &str = "+00:00";

pub(super) fn text<'a>(
    rule: &Rule,
    len_max: Option<u32>,
    value: Value<'a>,
    buffers: &'a mut Buffers,
) -> Fitted<'a> {
    let len_max = len_max.map_or(usize::MAX, |max| max as usize);
    let out = &mut buffers.input;
    out.clear();
    let uuid = match value {
        Value::Uuid(_) => read_uuid(value),
        Value::Text(text) if len_max == UUID_DIGITS && is_uuid(text) => read_uuid(value),
        Value::Binary(_)
            if matches!(len_max, UUID_DIGITS | UUID_LEN)
                && type_numbers(&rule.origin.sql)[0] == Some(UUID_SIZE) =>
        {
            read_uuid(value)
        }
        _ => None,
    };
    let mut loss = None;
    let text = match (value, uuid) {
        (_, Some(uuid)) => write_uuid(uuid, len_max >= UUID_LEN, out),
        (Value::MalformedText(_), _) => return Fitted::exact(value),
        (Value::Boolean(truth), _) => Value::Integer(truth.into()).text(&mut buffers.digits),
        (Value::Binary(bytes), _) => str::from_utf8(bytes).unwrap_or_else(|_| {
            loss = Some(LossKind::MixedTypes);
            value.text(&mut buffers.digits)
        }),
        (Value::Json(text), _) => json::for_application(rule, text, out),
        (Value::Text(text), _) if rule.origin.kind == TypeKind::Json => {
            json::for_application(rule, text, out)
        }
        (Value::Time(text) | Value::Timestamp(text) | Value::TimestampTz(text), _)
            if !is_infinite(text) =>
        {
            let (time, era) = split_era(text);
            out.push_str(time);
            if rule.is_loose() {
                times::fill_fraction(rule, out);
            }
            // All values of a column get the offset, or none.
            if matches!(value, Value::TimestampTz(_))
                && len_max >= "2000-01-01 00:00:00.000000".len() + UTC.len()
            {
                out.push_str(UTC);
            }
            out.push_str(era);
            out
        }
        _ => value.text(&mut buffers.digits),
    };
    if rule.is_loose() {
        return Fitted {
            value: Value::Text(text),
            loss,
        };
    }
    let limited = limit(rule, len_max, text, &mut buffers.output);
    Fitted {
        loss: limited.loss.or(loss),
        ..limited
    }
}

pub(super) fn binary<'a>(rule: &Rule, value: Value<'a>, buffers: &'a mut Buffers) -> Fitted<'a> {
    let accepts = &rule.accepts;
    let size_max = accepts
        .bytes_max
        .filter(|_| !rule.is_loose())
        .and_then(|max| usize::try_from(max).ok());
    let uuid = match value {
        Value::Uuid(_) if size_max.is_none_or(|max| max < UUID_LEN) => read_uuid(value),
        Value::Text(_) if type_numbers(&accepts.sql)[0] == Some(UUID_SIZE) => read_uuid(value),
        _ => None,
    };
    let bytes: &[u8] = match (value, uuid) {
        (_, Some(uuid)) => {
            uuid[..].clone_into(&mut buffers.digits);
            &buffers.digits
        }
        (Value::Binary(bytes) | Value::MalformedText(bytes), _) => bytes,
        (Value::Boolean(truth), _) => Value::Integer(truth.into())
            .text(&mut buffers.digits)
            .as_bytes(),
        _ => value.text(&mut buffers.digits).as_bytes(),
    };
    match size_max {
        Some(max) if bytes.len() > max => {
            Fitted::lossy(Value::Binary(&bytes[..max]), LossKind::TooLong)
        }
        Some(max) if bytes.len() < max && accepts.is_padded => {
            bytes.clone_into(&mut buffers.bytes);
            buffers.bytes.resize(max, 0);
            Fitted::lossy(Value::Binary(&buffers.bytes), LossKind::Padding)
        }
        _ => Fitted::exact(Value::Binary(bytes)),
    }
}

pub(super) fn uuid<'a>(
    rule: &Rule,
    value: Value<'_>,
    buffers: &'a mut Buffers,
) -> Option<Fitted<'a>> {
    let has_hyphens = !rule.is_loose() || rule.conventions.framework != Framework::SqlAlchemy;
    let text = write_uuid(read_uuid(value)?, has_hyphens, &mut buffers.output);
    Some(Fitted::exact(if has_hyphens {
        Value::Uuid(text)
    } else {
        Value::Text(text)
    }))
}

/// Finds the label of an enumeration. A number is a label, never a position.
pub(super) fn label<'a>(
    labels: &[String],
    value: Value<'a>,
    buffers: &'a mut Buffers,
) -> Option<Fitted<'a>> {
    let spellings = match value {
        Value::Boolean(true) => ["1", "true"],
        Value::Boolean(false) => ["0", "false"],
        Value::Binary(bytes) => [str::from_utf8(bytes).ok()?; 2],
        _ => [value.text(&mut buffers.digits); 2],
    };
    let found = spellings
        .into_iter()
        .find(|text| labels.iter().any(|label| label == text))?;
    Some(Fitted::exact(Value::Text(found)))
}

/// Puts the members of a set into the order of its labels.
pub(super) fn set<'a>(
    labels: &[String],
    value: Value<'a>,
    buffers: &'a mut Buffers,
) -> Option<Fitted<'a>> {
    let text = if let Value::Json(array) = value {
        let members: Vec<String> = serde_json::from_str(array).ok()?;
        if !members.iter().all(|member| labels.contains(member)) {
            return None;
        }
        buffers.input = members.join(",");
        &*buffers.input
    } else {
        value.text(&mut buffers.digits)
    };
    let out = &mut buffers.output;
    out.clear();
    for label in labels
        .iter()
        .filter(|label| text.split(',').any(|member| member == *label))
    {
        out.extend([label, ","]);
    }
    out.pop();
    (out.len() == text.len()).then_some(Fitted::exact(Value::Text(out)))
}

pub(super) fn address<'a>(value: Value<'_>, buffers: &'a mut Buffers) -> Option<Fitted<'a>> {
    let (address, prefix_len): (IpAddr, Option<u8>) = match value {
        Value::Binary(&[a, b, c, d]) => ([a, b, c, d].into(), None),
        Value::Binary(bytes) => (<[u8; 16]>::try_from(bytes).ok()?.into(), None),
        Value::Text(text) => match text.split_once('/') {
            Some((address, len)) => (address.parse().ok()?, Some(len.parse().ok()?)),
            None => (text.parse().ok()?, None),
        },
        _ => return None,
    };
    let bits = if address.is_ipv4() { 32 } else { 128 };
    let out = &mut buffers.output;
    out.clear();
    match prefix_len.filter(|len| *len != bits) {
        None => write!(out, "{address}").ok()?,
        Some(len) if len < bits => write!(out, "{address}/{len}").ok()?,
        Some(_) => return None,
    }
    Some(Fitted::exact(Value::Text(out)))
}

/// Applies the character set, the length and the padding of a column.
#[inline]
fn limit<'a>(rule: &Rule, len_max: usize, mut text: &'a str, buffer: &'a mut String) -> Fitted<'a> {
    let accepts = &rule.accepts;
    let mut loss = None;
    if let Some((last, others)) = accepts.letters.filter(|_| !text.is_ascii()) {
        let is_missing = |letter: char| letter > last && !others.contains(letter);
        if text.contains(is_missing) {
            *buffer = text.replace(is_missing, "?");
            text = buffer;
            loss = Some(LossKind::MissingCharacter);
        }
    }
    let mut end = accepts
        .bytes_max
        .map_or(text.len(), |max| max.min(text.len() as u64) as usize);
    if end > len_max
        && let Some((at, _)) = text.char_indices().nth(len_max)
    {
        end = end.min(at);
    }
    if end < text.len() {
        text = (0..=end)
            .rev()
            .find_map(|end| text.get(..end))
            .unwrap_or_default();
        loss = Some(LossKind::TooLong);
    }
    if accepts.is_padded && text.ends_with(' ') {
        text = text.trim_end_matches(' ');
        loss = loss.or(Some(LossKind::Padding));
    }
    Fitted {
        value: Value::Text(text),
        loss,
    }
}

/// Reads 16 bytes, or 32 digits with all hyphens or none.
fn read_uuid(value: Value<'_>) -> Option<[u8; UUID_SIZE]> {
    if let Value::Binary(bytes) = value {
        return bytes.try_into().ok();
    }
    let text = value
        .as_str()
        .filter(|text| text.len() == UUID_DIGITS || is_uuid(text))?;
    let mut digits = text
        .bytes()
        .filter(|byte| *byte != b'-' || text.len() == UUID_DIGITS);
    let number = digits.try_fold(0_u128, |number, digit| {
        Some((number << 4) | u128::from(char::from(digit).to_digit(16)?))
    });
    number.map(u128::to_be_bytes)
}

fn write_uuid(uuid: [u8; UUID_SIZE], has_hyphens: bool, out: &mut String) -> &str {
    out.clear();
    HEXLOWER.encode_append(&uuid, out);
    if has_hyphens {
        for at in [8, 13, 18, 23] {
            out.insert(at, '-');
        }
    }
    out
}
