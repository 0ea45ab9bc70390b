//! Reads JSON from a file in parts, and names the line of each error.

use std::io::Read;

use serde::de::DeserializeOwned;
use tables::rows::{
    cell::{Cursor, Stop},
    memory,
};

use super::DocumentError;
use crate::lines::ROW_LEN_MAX;

/// Number of bytes to read at once.
const READ_LEN: usize = 256 << 10;

/// Reader that keeps only the value at hand in memory.
pub(super) struct Scanner {
    input: Box<dyn Read + Send>,
    /// Name of the file in messages.
    pub(super) name: String,
    text: String,
    /// Start of the text that is not parsed yet, and its line.
    at: usize,
    pub(super) line: u64,
    /// Bytes after `text`: the start of a character, or bytes that are not UTF-8.
    rest: Vec<u8>,
    is_broken: bool,
    is_at_start: bool,
}

impl Scanner {
    pub(super) fn new(input: Box<dyn Read + Send>, name: String) -> Self {
        Self {
            input,
            name,
            text: String::new(),
            at: 0,
            line: 1,
            rest: Vec::new(),
            is_broken: false,
            is_at_start: true,
        }
    }

    /// Calls `parse`, and calls it again with more text for as long as the text ends too early.
    pub(super) fn parse<T>(
        &mut self,
        mut parse: impl FnMut(&mut Cursor<'_>) -> Result<T, Stop>,
    ) -> Result<T, DocumentError> {
        loop {
            let mut cursor = Cursor::new(&self.text[self.at..], self.line);
            match parse(&mut cursor) {
                Ok(parsed) => {
                    (self.at, self.line) = (self.at + cursor.at, cursor.line);
                    return Ok(parsed);
                }
                Err(Stop::Malformed(problem)) => return Err(self.malformed(cursor.line, problem)),
                Err(Stop::Incomplete) => {
                    if !self.fill()? {
                        let (name, line) = (self.name.clone(), self.last_line());
                        return Err(DocumentError::Truncated { name, line });
                    }
                }
            }
        }
    }

    pub(super) fn expect(&mut self, byte: u8) -> Result<(), DocumentError> {
        self.parse(|cursor| cursor.expect(byte))
    }

    /// See [`Cursor::next_element`].
    pub(super) fn next_element(&mut self, is_first: bool, end: u8) -> Result<bool, DocumentError> {
        self.parse(|cursor| cursor.next_element(is_first, end))
    }

    /// Goes to the value of the next member of an object, if that has this name.
    pub(super) fn has_member(&mut self, name: &str, is_first: bool) -> Result<bool, DocumentError> {
        self.parse(|cursor| {
            let start = *cursor;
            let is_next =
                cursor.next_element(is_first, b'}')? && cursor.name(&mut Vec::new())? == name;
            match is_next {
                true => drop(cursor.peek()?),
                false => *cursor = start,
            }
            Ok(is_next)
        })
    }

    /// Goes to the value of the next member of an object, which must have this name.
    pub(super) fn member(&mut self, name: &str, is_first: bool) -> Result<(), DocumentError> {
        if self.has_member(name, is_first)? {
            return Ok(());
        }
        self.next_element(is_first, b'}')?;
        let problem = format!("expected the member `{name}`; members must keep their order");
        Err(self.malformed(self.line, problem))
    }

    /// Reads a value that fits into memory.
    pub(super) fn value<T: DeserializeOwned>(&mut self) -> Result<T, DocumentError> {
        self.parse(|cursor| {
            cursor.peek()?;
            let line = cursor.line;
            serde_json::from_str(cursor.raw_value()?).map_err(|error| {
                cursor.line = line + (error.line() as u64).saturating_sub(1);
                let message = error.to_string();
                Stop::malformed(message.split(" at line ").next().unwrap_or_default())
            })
        })
    }

    /// Skips white space. Returns true if the file has nothing else.
    pub(super) fn is_at_end(&mut self) -> Result<bool, DocumentError> {
        loop {
            let mut cursor = Cursor::new(&self.text[self.at..], self.line);
            let has_more = cursor.peek().is_ok();
            (self.at, self.line) = (self.at + cursor.at, cursor.line);
            if has_more {
                return Ok(false);
            }
            if !self.fill()? {
                return Ok(self.rest.is_empty());
            }
        }
    }

    pub(super) fn malformed(&self, line: u64, problem: impl std::fmt::Display) -> DocumentError {
        DocumentError::Malformed {
            name: self.name.clone(),
            line,
            problem: problem.to_string(),
        }
    }

    /// Returns the number of the last line that has text.
    fn last_line(&self) -> u64 {
        let text = &self.text[self.at..];
        let text = text
            .strip_suffix('\n')
            .filter(|_| !self.is_broken)
            .unwrap_or(text);
        self.line + memchr::memchr_iter(b'\n', text.as_bytes()).count() as u64
    }

    /// Reads more text: at least as much again as is waiting. Returns false at the end of the file.
    fn fill(&mut self) -> Result<bool, DocumentError> {
        if self.is_broken {
            return Err(self.malformed(self.last_line(), "the text is not UTF-8"));
        }
        self.text.drain(..std::mem::take(&mut self.at));
        if self.text.len() > ROW_LEN_MAX {
            return Err(self.malformed(self.line, "the value is too long"));
        }
        let len = READ_LEN.max(self.text.len());
        let read = memory::reserve(&mut self.rest, len)
            .and_then(|()| (self.input.by_ref().take(len as u64)).read_to_end(&mut self.rest))
            .and_then(|read| Ok(self.text.try_reserve(self.rest.len()).map(|()| read)?));
        let read = read.map_err(|cause| DocumentError::Io {
            name: self.name.clone(),
            cause,
        })?;
        let text = match std::str::from_utf8(&self.rest) {
            Ok(text) => text,
            Err(error) => {
                self.is_broken = error.error_len().is_some();
                std::str::from_utf8(&self.rest[..error.valid_up_to()]).expect("valid up to there")
            }
        };
        self.text.push_str(text);
        self.rest.drain(..text.len());
        self.rest.shrink_to(2 * READ_LEN);
        if std::mem::take(&mut self.is_at_start) && self.text.starts_with('\u{feff}') {
            self.at = '\u{feff}'.len_utf8();
        }
        Ok(read > 0)
    }
}
