//! Reads the objects of a JSON file one by one, and names the place of each error.

use std::io::{self, BufRead, Read};

use protocol::text::{self, TextError};
use tables::{json::object, rows::memory};

/// Maximum length of an object in bytes.
const OBJECT_LEN_MAX: usize = 256 << 20;

/// Layout of the objects in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layout {
    /// JSON Lines: an object per line.
    Lines,
    /// Array with all objects.
    Array,
}

/// Errors of reading JSON. `line` and `column` count from 1, and `column` counts characters.
#[derive(Debug, thiserror::Error)]
pub enum JsonError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("line {line}, column {column}: {problem}")]
    Malformed {
        line: u64,
        column: u64,
        problem: String,
    },
}

/// Place in a file.
#[derive(Clone, Copy, Debug)]
struct Place {
    line: u64,
    column: u64,
    /// True after CR, which ends a line with or without LF.
    follows_cr: bool,
}

impl Place {
    fn advance(&mut self, byte: u8) {
        match byte {
            b'\n' if self.follows_cr => {}
            b'\n' | b'\r' => (self.line, self.column) = (self.line + 1, 1),
            // Continuation byte of a character.
            0x80..=0xbf => {}
            _ => self.column += 1,
        }
        self.follows_cr = byte == b'\r';
    }

    /// Returns the place after some bytes.
    fn after(mut self, bytes: &[u8]) -> Self {
        bytes.iter().for_each(|byte| self.advance(*byte));
        self
    }

    /// Returns the error for input that fails at this place.
    fn unreadable(self, cause: io::Error) -> JsonError {
        match TextError::of(&cause) {
            Some(problem) => self.error(format!("{problem}; save the file as UTF-8")),
            None => cause.into(),
        }
    }

    fn error(self, problem: impl Into<String>) -> JsonError {
        JsonError::Malformed {
            line: self.line,
            column: self.column,
            problem: problem.into(),
        }
    }
}

/// Reader for the objects of a file.
#[derive(Debug)]
pub struct Reader<R> {
    input: text::Reader<R>,
    layout: Layout,
    /// Place of the next byte.
    place: Place,
    /// True after the start of the array.
    has_begun: bool,
    object: String,
}

impl<R: Read> Reader<R> {
    pub fn new(input: R, layout: Layout) -> Self {
        Self {
            input: text::Reader::new(input),
            layout,
            place: Place {
                line: 1,
                column: 1,
                follows_cr: false,
            },
            has_begun: false,
            object: String::new(),
        }
    }

    /// Reads the next object. Returns its text in one line, or `None` at the end of the file.
    ///
    /// # Errors
    /// The file is malformed, a name appears twice in an object, or an object has too many levels.
    pub fn next_object(&mut self) -> Result<Option<&str>, JsonError> {
        let has_more = match self.layout {
            Layout::Lines => self.skip_space()?.is_some(),
            Layout::Array => self.next_element()?,
        };
        if !has_more {
            return Ok(None);
        }
        let start = self.place;
        let found = self.skip_space()?;
        if found != Some(b'{') {
            let cause = self.likely_cause(found);
            return Err(start.error(format!("expected an object, which begins with `{{`{cause}")));
        }
        self.read_object()?;
        if let Err(error) = object::check(&self.object) {
            let before = &self.object.as_bytes()[..error.offset];
            return Err(start.after(before).error(error.what));
        }
        if self.object.contains(['\n', '\r']) {
            compact(&mut self.object);
        }
        Ok(Some(&self.object))
    }

    /// Goes to the next element of the array. Returns false at its end.
    fn next_element(&mut self) -> Result<bool, JsonError> {
        let separator = if self.has_begun { b',' } else { b'[' };
        let found = self.skip_space()?;
        if found == Some(separator) {
            self.skip_byte();
            let is_empty = !self.has_begun && self.skip_space()? == Some(b']');
            self.has_begun = true;
            self.skip_space()?;
            if !is_empty {
                return Ok(true);
            }
        } else if found != Some(b']') || !self.has_begun {
            let expected = if self.has_begun {
                "expected `,` or `]` after an object"
            } else {
                "expected an array, which begins with `[`"
            };
            let cause = self.likely_cause(found);
            return Err(self.place.error(format!("{expected}{cause}")));
        }
        self.skip_byte();
        match self.skip_space()? {
            None => Ok(false),
            Some(_) => Err(self.place.error("text after the end of the array")),
        }
    }

    /// Explains an unexpected byte between objects, as the end of a message.
    fn likely_cause(&self, found: Option<u8>) -> &'static str {
        match (found, self.layout) {
            (Some(b'/' | b'#'), _) => "; JSON has no comments",
            (Some(b'['), Layout::Lines) => "; read an array as `json:PATH`",
            (Some(b','), Layout::Lines) => "; JSON Lines has no commas between objects",
            (Some(b'{'), Layout::Array) if !self.has_begun => {
                "; read objects without an array as `jsonl:PATH`"
            }
            _ => "",
        }
    }

    /// Skips white space. Returns the next byte without skipping it, or `None` at the end of the file.
    fn skip_space(&mut self) -> Result<Option<u8>, JsonError> {
        loop {
            match self
                .input
                .fill_buf()
                .map_err(|cause| self.place.unreadable(cause))?
            {
                [b' ' | b'\t' | b'\r' | b'\n', ..] => self.skip_byte(),
                // Files that were joined keep their byte order marks.
                [0xef, 0xbb, 0xbf, ..] => self.input.consume(3),
                next => return Ok(next.first().copied()),
            }
        }
    }

    /// Skips a byte that was returned by [`Reader::skip_space`], or white space.
    fn skip_byte(&mut self) {
        if let Ok([byte, ..]) = self.input.fill_buf() {
            self.place.advance(*byte);
            self.input.consume(1);
        }
    }

    /// Reads from `{` to the matching `}`.
    fn read_object(&mut self) -> Result<(), JsonError> {
        let start = self.place;
        let mut bytes = std::mem::take(&mut self.object).into_bytes();
        bytes.clear();
        let mut scan = ObjectScan::default();
        while !scan.has_ended {
            let buffer = self
                .input
                .fill_buf()
                .map_err(|cause| self.place.unreadable(cause))?;
            if buffer.is_empty() {
                return Err(start.error("this object never ends"));
            }
            let len = scan.len_in(buffer);
            memory::append(&mut bytes, &buffer[..len])?;
            self.place = self.place.after(&buffer[..len]);
            self.input.consume(len);
            if bytes.len() > OBJECT_LEN_MAX {
                let limit = OBJECT_LEN_MAX >> 20;
                return Err(start.error(format!("this object is longer than {limit} MiB")));
            }
        }
        self.object = String::from_utf8(bytes).expect("the input is decoded");
        Ok(())
    }
}

/// Finds the end of an object.
#[derive(Debug, Default)]
struct ObjectScan {
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
    has_ended: bool,
}

impl ObjectScan {
    /// Returns the number of bytes that belong to the object.
    fn len_in(&mut self, bytes: &[u8]) -> usize {
        for (at, byte) in bytes.iter().enumerate() {
            let is_escaped = std::mem::take(&mut self.is_escaped);
            match byte {
                b'"' if !is_escaped => self.is_in_string = !self.is_in_string,
                b'\\' if self.is_in_string => self.is_escaped = !is_escaped,
                b'{' | b'[' if !self.is_in_string => self.depth += 1,
                b'}' | b']' if !self.is_in_string => self.depth -= 1,
                _ => {}
            }
            if self.depth == 0 {
                self.has_ended = true;
                return at + 1;
            }
        }
        bytes.len()
    }
}

/// Removes white space between the tokens of a valid object.
fn compact(object: &mut String) {
    let mut is_in_string = false;
    let mut is_escaped = false;
    let is_kept = |c: char| {
        let was_escaped = std::mem::take(&mut is_escaped);
        match c {
            '"' if !was_escaped => is_in_string = !is_in_string,
            '\\' => is_escaped = !was_escaped,
            _ => {}
        }
        is_in_string || !c.is_ascii_whitespace()
    };
    object.retain(is_kept);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn objects(layout: Layout, bytes: &[u8]) -> Result<Vec<String>, String> {
        let mut reader = Reader::new(bytes, layout);
        let mut objects = Vec::new();
        while let Some(object) = reader.next_object().map_err(|error| error.to_string())? {
            objects.push(object.to_owned());
        }
        Ok(objects)
    }

    #[test]
    fn reads_objects() {
        let expected = [
            r#"{"a": "}\"\\", "n":1.50}"#.to_owned(),
            r#"{"b":[1,{"c":"x y"}]}"#.to_owned(),
            "{}".to_owned(),
        ];
        let lines = format!("{}\r\n\n {}\n{}", expected[0], expected[1], expected[2]);
        assert_eq!(
            objects(Layout::Lines, lines.as_bytes()).as_deref(),
            Ok(&expected[..])
        );
        let pretty = expected[1].replace(':', ": ").replace('[', "[\n  ");
        let array = format!(" [{} ,\n{pretty}\n,{{ }}\n]\n", expected[0]);
        let read = objects(Layout::Array, array.as_bytes());
        assert_eq!(
            read.map(|read| read[..2].to_vec()).as_deref(),
            Ok(&expected[..2])
        );
        // These objects span several buffers.
        let many = objects(
            Layout::Lines,
            format!("\u{feff}{lines}\r").repeat(9999).as_bytes(),
        );
        assert!(many.expect("reads").chunks(3).eq([&expected[..]; 9999]));
        assert_eq!(objects(Layout::Array, b"[ ]"), Ok(vec![]));
        assert_eq!(objects(Layout::Lines, b"\n"), Ok(vec![]));
    }

    #[test]
    fn names_line_and_column_of_an_error() {
        use Layout::{Array, Lines};
        let deep = format!("[{{\"a\":{}", "[".repeat(1000) + &"]".repeat(1000) + "}]");
        for (layout, bytes, error) in [
            (
                Lines,
                &b"{}\n1"[..],
                "line 2, column 1: expected an object, which begins with `{`",
            ),
            (
                Lines,
                b"{\"a\":1}\n {\"b\":1,\n\"b\":2}",
                "line 3, column 5: the name \"b\" appears twice in an object",
            ),
            (
                Lines,
                b"{\"a\":[1}",
                "line 1, column 1: this object never ends",
            ),
            (
                Lines,
                b"{\"\xc3\xa9\":\"\xff\"}",
                "line 1, column 7: invalid UTF-8; save the file as UTF-8",
            ),
            (
                Lines,
                b"\xef\xbb\xbf{}\r{}\r\n\r {\"a\":nil}",
                "line 4, column 8: expected ident",
            ),
            (
                Lines,
                b"[{}]",
                "line 1, column 1: expected an object, which begins with `{`; read an array as `json:PATH`",
            ),
            (Lines, b"{\"a\":nil}", "line 1, column 7: expected ident"),
            (
                Array,
                b"",
                "line 1, column 1: expected an array, which begins with `[`",
            ),
            (
                Array,
                b"[{},]",
                "line 1, column 5: expected an object, which begins with `{`",
            ),
            (
                Array,
                b"[{}\n{}]",
                "line 2, column 1: expected `,` or `]` after an object",
            ),
            (
                Array,
                b"[{}",
                "line 1, column 4: expected `,` or `]` after an object",
            ),
            (
                Array,
                b"[] 1",
                "line 1, column 4: text after the end of the array",
            ),
            (
                Array,
                deep.as_bytes(),
                "line 1, column 106: it has more than 100 levels",
            ),
        ] {
            assert_eq!(objects(layout, bytes), Err(error.to_owned()));
        }
    }
}
