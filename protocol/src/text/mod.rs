//! Text as people save it: with a byte order mark, in UTF-16 or Windows-1252, with CRLF or CR.
//!
//! Every file that a person writes is read through this module: a small one with [`decode`], a large one with [`Reader`].

mod detect;
mod document;
mod encoding;
mod reader;
#[cfg(test)]
mod tests;
mod whole;

pub use document::document_kind;
pub use encoding::{Encoding, UnknownEncoding};
pub use reader::Reader;
pub use whole::{as_written, decode_unless_binary, read, trim};

use std::io;

use zeroize::Zeroizing;

/// Reason why bytes are no text. The messages contain nothing of the text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TextError {
    #[error("invalid {}", .0.to_string().replace("utf", "UTF"))]
    Invalid(Encoding),
    /// Text that began as Windows-1252 goes on in another encoding.
    #[error("the file has another encoding than UTF-8 and Windows-1252, or mixes encodings")]
    Mixed,
    #[error("invalid UTF-8, and the text does not look like Windows-1252 either; it may be {0}")]
    Unclear(Encoding),
    #[error("the encoding UTF-32 is not supported")]
    Utf32,
}

impl TextError {
    /// Returns the reason of an error of [`Reader`], or `None` if its input failed.
    #[must_use]
    pub fn of(error: &io::Error) -> Option<Self> {
        error.get_ref()?.downcast_ref().copied()
    }
}

/// Error of [`decode`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {problem}; save the file as UTF-8")]
pub struct DecodeError {
    /// Line number, from 1.
    pub line: usize,
    pub problem: TextError,
}

impl From<DecodeError> for io::Error {
    fn from(error: DecodeError) -> Self {
        Self::new(io::ErrorKind::InvalidData, error)
    }
}

/// Decodes a whole file. The result has no byte order mark, and LF as its only line end. No copy of it stays in memory.
pub fn decode(bytes: &[u8]) -> Result<Zeroizing<String>, DecodeError> {
    // The buffer never grows, which would leave a copy behind.
    let mut text = Zeroizing::new(String::with_capacity(bytes.len() * 3 + 16));
    let decoded = append_whole(bytes, &mut text);
    let mut unified = Zeroizing::new(String::with_capacity(text.len()));
    for (index, part) in text.split('\r').enumerate() {
        if index > 0 && !part.starts_with('\n') {
            unified.push('\n');
        }
        unified.push_str(part);
    }
    match decoded {
        Ok(()) => Ok(unified),
        Err(problem) => Err(DecodeError {
            line: unified.matches('\n').count() + 1,
            problem,
        }),
    }
}

/// Returns the encoding that the first bytes of a file prove: by a byte order mark, or by the zeros of UTF-16.
#[must_use]
pub fn evident_encoding(bytes: &[u8]) -> Option<Encoding> {
    Some(detect::by_start(bytes).ok()??.0)
}

fn append_whole(bytes: &[u8], text: &mut String) -> Result<(), TextError> {
    if let Some((encoding, mark_len)) = detect::by_start(bytes)? {
        return Conversion::certain(encoding).append(&bytes[mark_len..], true, text);
    }
    match detect::by_content(bytes, true) {
        Ok(encoding) => Conversion::detected(encoding).append(bytes, true, text),
        Err(error) => {
            text.push_str(ascii_start(bytes));
            Err(error)
        }
    }
}

fn ascii_start(bytes: &[u8]) -> &str {
    let len = encoding_rs::Encoding::ascii_valid_up_to(bytes);
    std::str::from_utf8(&bytes[..len]).expect("ASCII is UTF-8")
}

/// Conversion from the chosen encoding to UTF-8.
struct Conversion {
    encoding: Encoding,
    decoder: encoding::Decoder,
    /// True if Windows-1252 was chosen from a sample. Its decoder takes any byte, so later text needs a check.
    is_guess: bool,
}

impl Conversion {
    fn certain(encoding: Encoding) -> Self {
        Self {
            encoding,
            decoder: encoding.decoder(),
            is_guess: false,
        }
    }

    fn detected(encoding: Encoding) -> Self {
        Self {
            is_guess: encoding == Encoding::WINDOWS_1252,
            ..Self::certain(encoding)
        }
    }

    /// Appends the text of `bytes`, up to the first error.
    fn append(&mut self, bytes: &[u8], is_last: bool, text: &mut String) -> Result<(), TextError> {
        let end = (self.is_guess).then(|| detect::end_of_windows_1252(bytes));
        let end = end.flatten();
        if !(self.decoder).append(&bytes[..end.unwrap_or(bytes.len())], is_last, text) {
            return Err(TextError::Invalid(self.encoding));
        }
        end.map_or(Ok(()), |_| Err(TextError::Mixed))
    }
}
