//! Encodes and decodes the messages of queries, in which all values are text.

use std::io;

use crate::postgres::{
    charset::Charset,
    failure::{Failure, Notice},
};
use crate::wire::Framing;

pub(super) const FRAMING: Framing = Framing {
    server: "PostgreSQL",
    header_len: 5,
    parse_header: |header| {
        let [kind, size @ ..] = *header.first_chunk::<5>()?;
        Some((
            kind,
            (u32::from_be_bytes(size) as usize).checked_sub(size.len())?,
        ))
    },
};

pub(super) fn unexpected() -> io::Error {
    FRAMING.unexpected()
}

/// Row of a result.
#[derive(Debug)]
pub(crate) struct Row(Vec<Option<String>>);

/// Type that a value of a result can have.
pub(crate) trait FromText: Sized {
    /// Converts a text, or `None` for NULL. Returns `None` if it does not fit.
    fn from_text(text: Option<&str>) -> Option<Self>;
}

impl Row {
    pub(crate) fn into_values(self) -> Vec<Option<String>> {
        self.0
    }

    pub(crate) fn get<T: FromText>(&self, index: usize) -> Result<T, Failure> {
        let value = self.0.get(index).ok_or_else(unexpected)?;
        Ok(T::from_text(value.as_deref()).ok_or_else(unexpected)?)
    }
}

macro_rules! from_text_by_parsing {
    ($($type:ty)*) => {$(
        impl FromText for $type {
            fn from_text(text: Option<&str>) -> Option<Self> {
                text?.parse().ok()
            }
        }
    )*};
}

from_text_by_parsing!(String u32 u64 i64 usize);

impl FromText for bool {
    fn from_text(text: Option<&str>) -> Option<Self> {
        Some(text? == "t")
    }
}

impl<T: FromText> FromText for Option<T> {
    fn from_text(text: Option<&str>) -> Option<Self> {
        text.map_or(Some(None), |_| T::from_text(text).map(Some))
    }
}

/// Reads an array that the query has converted with `to_json`.
impl FromText for Vec<String> {
    fn from_text(text: Option<&str>) -> Option<Self> {
        serde_json::from_str(text?).ok()
    }
}

/// Appends a message with its kind and its size. The body must be shorter than 2 GiB.
pub(crate) fn frame(kind: u8, parts: &[&[u8]], out: &mut Vec<u8>) {
    let size = 4 + parts.iter().map(|part| part.len()).sum::<usize>();
    out.push(kind);
    out.extend(u32::try_from(size).unwrap_or(u32::MAX).to_be_bytes());
    parts.iter().for_each(|part| out.extend_from_slice(part));
}

/// Returns the texts of a message, each of which ends with a zero byte.
pub(super) fn texts(body: &[u8]) -> impl Iterator<Item = &[u8]> {
    body.split(|byte| *byte == 0)
}

/// Returns the number of rows that a `CommandComplete` reports.
pub(super) fn changes(body: &[u8]) -> Option<u64> {
    let tag = str::from_utf8(texts(body).next()?).ok()?;
    tag.rsplit(' ').next()?.parse().ok()
}

pub(super) fn row(body: &[u8], charset: &Charset) -> io::Result<Row> {
    cells(body, |bytes| Some(charset.decode(bytes?).into_owned())).map(Row)
}

/// Converts each value of a `DataRow`. NULL is `None`.
pub(super) fn cells<T>(
    body: &[u8],
    mut convert: impl FnMut(Option<&[u8]>) -> T,
) -> io::Result<Vec<T>> {
    let (count, mut rest) = body.split_first_chunk().ok_or_else(unexpected)?;
    let mut values = Vec::new();
    for _ in 0..u16::from_be_bytes(*count) {
        let (len, after) = rest.split_first_chunk().ok_or_else(unexpected)?;
        rest = after;
        values.push(match usize::try_from(i32::from_be_bytes(*len)) {
            Ok(len) => {
                let bytes = rest.split_off(..len).ok_or_else(unexpected)?;
                convert(Some(bytes))
            }
            Err(_) => convert(None),
        });
    }
    Ok(values)
}

pub(super) fn notice(body: &[u8], charset: &Charset) -> Notice {
    let mut notice = Notice::default();
    for (field, text) in texts(body).filter_map(<[u8]>::split_first) {
        let text = charset.decode(text).into_owned();
        match field {
            b'C' => notice.code = text,
            b'M' => notice.message = text,
            b'D' => notice.detail = Some(text),
            b'W' => notice.context = text,
            b'n' => notice.constraint = Some(text),
            b'H' => notice.hint = Some(text),
            _ => {}
        }
    }
    notice
}

/// Decodes bytes as each kind of message, for the fuzzer.
pub(crate) fn decode_all(body: &[u8]) {
    let charset = Charset::utf8();
    drop((row(body, &charset), notice(body, &charset), changes(body)));
    super::values::decode_all(body);
}
