//! Decodes a stream of text.

use std::io::{self, BufRead, Read};

use super::{Conversion, Encoding, TextError, detect};

/// Number of bytes that are decoded at once.
const BUFFER_LEN: usize = 64 << 10;
/// Number of bytes from which the encoding is chosen.
const SAMPLE_LEN: usize = 1 << 20;

/// Reader that returns text as UTF-8 without a byte order mark. It leaves line ends as they are.
///
/// ASCII is the same in UTF-8 and in Windows-1252, so the reader chooses between them at the first other byte. It returns all text
/// before an invalid byte, and then an error that [`TextError::of`] recognises. So the caller can name line and column.
pub struct Reader<R> {
    input: R,
    given: Option<Encoding>,
    has_started: bool,
    has_ended: bool,
    /// `None` while all bytes were ASCII.
    conversion: Option<Conversion>,
    resembles_utf8: bool,
    bytes: Vec<u8>,
    text: String,
    /// Number of bytes of `text` that the caller has taken.
    taken: usize,
    /// Error that follows `text`.
    error: Option<TextError>,
}

impl<R: Read> Reader<R> {
    /// Creates a reader that detects the encoding.
    pub fn new(input: R) -> Self {
        Self::with_encoding(input, None)
    }

    /// Creates a reader for an encoding that the user has named. A byte order mark outranks it.
    pub fn with_encoding(input: R, given: Option<Encoding>) -> Self {
        Self {
            input,
            given,
            has_started: false,
            has_ended: false,
            conversion: None,
            resembles_utf8: false,
            bytes: Vec::new(),
            text: String::new(),
            taken: 0,
            error: None,
        }
    }

    /// Returns the encoding, or `None` if all bytes so far were ASCII.
    pub fn encoding(&self) -> Option<Encoding> {
        self.conversion.as_ref().map(|chosen| chosen.encoding)
    }

    /// Returns true if the user has named another encoding than UTF-8 for a text that looks like UTF-8.
    pub fn resembles_utf8(&self) -> bool {
        self.resembles_utf8
    }

    /// Returns the next part of the text, which is empty at its end. Use it instead of [`BufRead`], not beside it.
    pub fn next_part(&mut self) -> io::Result<&str> {
        self.fill()?;
        let start = std::mem::replace(&mut self.taken, self.text.len());
        Ok(&self.text[start..])
    }

    fn fill(&mut self) -> io::Result<()> {
        while self.taken == self.text.len() {
            if let Some(error) = self.error {
                return Err(io::Error::new(io::ErrorKind::InvalidData, error));
            }
            if self.has_ended {
                break;
            }
            self.bytes.clear();
            self.text.clear();
            self.taken = 0;
            self.read_up_to(BUFFER_LEN)?;
            if self.conversion.is_none() {
                self.choose()?;
            }
            match &mut self.conversion {
                Some(chosen) => {
                    self.error = (chosen.append(&self.bytes, self.has_ended, &mut self.text)).err();
                }
                None => self.text.push_str(super::ascii_start(&self.bytes)),
            }
        }
        Ok(())
    }

    /// Chooses the encoding, if `bytes` show it.
    fn choose(&mut self) -> io::Result<()> {
        if !std::mem::replace(&mut self.has_started, true) {
            match detect::by_start(&self.bytes) {
                Ok(Some((encoding, mark_len))) if mark_len > 0 || self.given.is_none() => {
                    self.bytes.drain(..mark_len);
                    self.conversion = Some(Conversion::certain(encoding));
                    return Ok(());
                }
                // The name `utf-16` does not say the byte order.
                Ok(found) if self.given.is_some_and(Encoding::is_utf16) => {
                    let encoding = found.map(|(encoding, _)| encoding).or(self.given);
                    self.conversion = encoding.map(Conversion::certain);
                    return Ok(());
                }
                Ok(_) => {}
                Err(error) => {
                    self.bytes.clear();
                    self.error = Some(error);
                    return Ok(());
                }
            }
        }
        let is_stateful = |given: Encoding| given == encoding_rs::ISO_2022_JP.into();
        if self.bytes.is_ascii() && !self.given.is_some_and(is_stateful) {
            return Ok(());
        }
        self.read_up_to(SAMPLE_LEN)?;
        if let Some(given) = self.given {
            self.resembles_utf8 = given != Encoding::UTF_8
                && !self.bytes.is_ascii()
                && detect::begins_as_utf8(&self.bytes);
            self.conversion = Some(Conversion::certain(given));
            return Ok(());
        }
        match detect::by_content(&self.bytes, self.has_ended) {
            Ok(encoding) => self.conversion = Some(Conversion::detected(encoding)),
            Err(error) => self.error = Some(error),
        }
        Ok(())
    }

    fn read_up_to(&mut self, len: usize) -> io::Result<()> {
        let wanted = len - self.bytes.len();
        if !self.has_ended {
            self.bytes.reserve_exact(wanted);
            let mut input = self.input.by_ref().take(wanted as u64);
            self.has_ended = input.read_to_end(&mut self.bytes)? < wanted;
        }
        Ok(())
    }
}

impl<R: Read> BufRead for Reader<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        self.fill()?;
        Ok(&self.text.as_bytes()[self.taken..])
    }

    fn consume(&mut self, len: usize) {
        self.taken += len;
    }
}

impl<R: Read> Read for Reader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = self.fill_buf()?.read(buffer)?;
        self.consume(len);
        Ok(len)
    }
}

impl<R> std::fmt::Debug for Reader<R> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Reader").finish_non_exhaustive()
    }
}
