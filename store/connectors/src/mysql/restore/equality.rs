//! Decides which spellings are one value: a column prints `1.5` as `1.50`, but `01000` is not `1000`.

use std::{borrow::Cow, net::IpAddr};

use serde_json::value::RawValue;
use tables::{
    json::object::{DEPTH_MAX, Members},
    values::{CastBuffer, Decimal, TypeKind, Value, cast},
};

use crate::{
    load::spellings::{shortest_double, usual_instant, usual_time, with_zeros},
    mysql::{column::Kind, literal},
};

#[derive(Clone, Copy, Debug)]
pub(crate) enum Equality {
    Bytes,
    Number,
    /// A number, but not a text such as `1e3`, which is more likely a code than an integer.
    Digits,
    /// A `FLOAT` has its own shortest digits, and those of the equal double.
    Float,
    Time,
    Instant,
    /// The order of the members does not count.
    Set,
    Json,
    /// A UUID or an IP address, as text or as bytes.
    Identifier,
}

impl Equality {
    pub(super) fn between(source: Kind, target: Kind) -> Self {
        match (source, target) {
            (_, Kind::Other) => Self::Identifier,
            (_, Kind::Json) => Self::Json,
            (_, Kind::Set) => Self::Set,
            (_, Kind::Time) => Self::Time,
            (_, Kind::Date | Kind::DateTime | Kind::Timestamp) => Self::Instant,
            (Kind::Binary, _) | (_, Kind::Enum) => Self::Bytes,
            (_, Kind::Float) => Self::Float,
            (_, Kind::Double) => Self::Number,
            _ if source.is_number() => Self::Number,
            _ if target.is_number() => Self::Digits,
            _ => Self::Bytes,
        }
    }

    /// Returns the same bytes for all equal values. A malformed value equals only itself.
    pub(crate) fn canonical<'a>(self, value: &'a [u8], buffer: &'a mut Vec<u8>) -> &'a [u8] {
        buffer.clear();
        let text = str::from_utf8(value).ok();
        match text.and_then(|text| self.write(text, buffer)) {
            Some(()) => buffer,
            None => value,
        }
    }

    fn write(self, text: &str, out: &mut Vec<u8>) -> Option<()> {
        let mut buffer = CastBuffer::default();
        match self {
            Self::Bytes => return None,
            Self::Digits if text.contains(['e', 'E']) && !text.contains(['.', '-', '+']) => {
                return None;
            }
            Self::Number | Self::Digits => {
                Decimal::of_text(&with_zeros(text))?.write_canonical(out)
            }
            Self::Float => {
                Decimal::of_text(&shortest_float(&with_zeros(text))?)?.write_canonical(out)
            }
            Self::Time | Self::Instant => {
                let (kind, usual) = match self {
                    Self::Time => (TypeKind::Time, usual_time(text)),
                    _ => (TypeKind::TimestampTz, usual_instant(text)),
                };
                let text = usual.as_deref().unwrap_or(text);
                // The server also keeps zero dates and durations, which have no neutral form.
                let neutral = cast(Value::Text(text), &kind, &mut buffer).and_then(Value::as_str);
                let mut time = neutral.unwrap_or(text);
                if time.contains('.') {
                    time = time.trim_end_matches('0').trim_end_matches('.');
                }
                out.extend(time.trim_end_matches(" 00:00:00").bytes());
            }
            Self::Set => {
                let mut members = Vec::from_iter(text.split(','));
                members.sort_unstable();
                out.extend(members.join(",").bytes());
            }
            Self::Json => write_json(serde_json::from_str(text).ok()?, DEPTH_MAX, out)?,
            Self::Identifier => match text.parse() {
                Ok(IpAddr::V4(address)) => out.extend(address.octets()),
                Ok(IpAddr::V6(address)) => out.extend(address.octets()),
                Err(_) => {
                    let uuid = cast(Value::Text(text), &TypeKind::Uuid, &mut buffer)?.as_str()?;
                    out.extend(literal::unhex(uuid.replace('-', "").as_bytes())?);
                }
            },
        }
        Some(())
    }
}

/// Returns the shortest digits of the `FLOAT` that a number equals, or else the number.
fn shortest_float(text: &str) -> Option<Cow<'_, str>> {
    let number = Decimal::of_text(text)?;
    let float = number.to_double() as f32;
    if number.fits_double() && f64::from(float) == number.to_double() {
        return Some(format!("{float:e}").into());
    }
    Some(text.into())
}

/// Writes JSON with sorted members. Keeps repeated members and digits beyond a double, which the server does not.
fn write_json(value: &RawValue, levels_left: usize, out: &mut Vec<u8>) -> Option<()> {
    let text = value.get();
    match *text.as_bytes().first()? {
        b'{' => {
            let Members(mut members) = serde_json::from_str(text).ok()?;
            members.sort_by(|(one, _), (other, _)| one.0.cmp(&other.0));
            out.push(b'{');
            for (name, member) in members {
                literal::put_text(&name.0, out);
                out.push(b':');
                write_json(member, levels_left.checked_sub(1)?, out)?;
            }
        }
        b'[' => {
            out.push(b'[');
            for element in serde_json::from_str::<Vec<&RawValue>>(text).ok()? {
                write_json(element, levels_left.checked_sub(1)?, out)?;
            }
        }
        b'"' => literal::put_text(&serde_json::from_str::<String>(text).ok()?, out),
        b't' | b'f' | b'n' => out.extend(text.bytes()),
        _ => {
            Decimal::of_text(shortest_double(text).as_deref().unwrap_or(text))?.write_canonical(out)
        }
    }
    out.push(b';');
    Some(())
}
