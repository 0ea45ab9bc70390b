//! Parses JSON from a text that may end too early, and counts its lines.

use crate::{
    json::string,
    values::{Decimal, Value},
};

/// Maximum number of arrays and objects within each other.
pub(super) const DEPTH_MAX: usize = 200;

/// Reason why parsing cannot go on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The text ends before the value does.
    Incomplete,
    Malformed(Box<str>),
}

impl Stop {
    #[cold]
    pub fn malformed(problem: impl std::fmt::Display) -> Self {
        Self::Malformed(problem.to_string().into())
    }
}

/// Position in a text.
#[derive(Clone, Copy, Debug)]
pub struct Cursor<'a> {
    text: &'a str,
    pub at: usize,
    pub line: u64,
}

impl<'a> Cursor<'a> {
    pub fn new(text: &'a str, line: u64) -> Self {
        Self { text, at: 0, line }
    }

    /// Skips white space, and returns the next byte.
    #[inline]
    pub fn peek(&mut self) -> Result<u8, Stop> {
        loop {
            match self.text.as_bytes().get(self.at) {
                None => return Err(Stop::Incomplete),
                Some(b'\n') => self.line += 1,
                Some(b' ' | b'\t' | b'\r') => {}
                Some(&byte) => return Ok(byte),
            }
            self.at += 1;
        }
    }

    /// Takes the next byte, if it is this one.
    #[inline]
    pub fn eat(&mut self, byte: u8) -> Result<bool, Stop> {
        let is_next = self.peek()? == byte;
        self.at += usize::from(is_next);
        Ok(is_next)
    }

    /// Takes these bytes, if they come next. They may not contain a newline.
    #[inline]
    pub fn eat_all(&mut self, bytes: &[u8]) -> bool {
        let is_next = self.text.as_bytes()[self.at..].starts_with(bytes);
        self.at += if is_next { bytes.len() } else { 0 };
        is_next
    }

    #[inline]
    pub fn expect(&mut self, byte: u8) -> Result<(), Stop> {
        match self.eat(byte)? {
            true => Ok(()),
            false => Err(Stop::malformed(format!("expected `{}`", char::from(byte)))),
        }
    }

    /// Goes to the next element of an array or object that ends with `end`. Returns false after the last one.
    #[inline]
    pub fn next_element(&mut self, is_first: bool, end: u8) -> Result<bool, Stop> {
        if self.eat(end)? {
            return Ok(false);
        }
        if !is_first && !self.eat(b',')? {
            let end = char::from(end);
            return Err(Stop::malformed(format!("expected `,` or `{end}`")));
        }
        self.peek().map(|_| true)
    }

    /// Reads a string. Uses `buffer` if it has escapes.
    #[inline]
    pub fn string<'b>(&mut self, buffer: &'b mut Vec<u8>) -> Result<&'b str, Stop>
    where
        'a: 'b,
    {
        let (inner, has_escapes) = self.raw_string()?;
        if !has_escapes {
            return Ok(inner);
        }
        buffer.clear();
        buffer.extend_from_slice(inner.as_bytes());
        let len = string::unescape(buffer);
        len.and_then(|len| std::str::from_utf8(&buffer[..len]).ok())
            .ok_or_else(|| Stop::malformed("a string has an invalid escape"))
    }

    /// Reads the name of a member, and its colon.
    pub fn name<'b>(&mut self, buffer: &'b mut Vec<u8>) -> Result<&'b str, Stop>
    where
        'a: 'b,
    {
        let name = self.string(buffer)?;
        self.expect(b':').map(|()| name)
    }

    /// Reads a value. An object whose first name begins with `$` is a text with that tag.
    #[inline]
    pub fn cell<'b>(
        &mut self,
        buffer: &'b mut Vec<u8>,
    ) -> Result<(Option<&'a str>, Value<'b>), Stop>
    where
        'a: 'b,
    {
        if self.peek()? == b'{' {
            let mut inner = *self;
            inner.at += 1;
            if inner.peek()? == b'"' && self.text[inner.at + 1..].starts_with('$') {
                *self = inner;
                let (tag, _) = self.raw_string()?;
                self.expect(b':')?;
                let text = self.string(buffer)?;
                return self.expect(b'}').map(|()| (Some(tag), Value::Text(text)));
            }
        }
        Ok((None, self.untagged_cell(buffer)?))
    }

    /// Reads a value, and takes no object for a tagged text.
    #[inline]
    pub fn untagged_cell<'b>(&mut self, buffer: &'b mut Vec<u8>) -> Result<Value<'b>, Stop>
    where
        'a: 'b,
    {
        match self.peek()? {
            b'"' => self.string(buffer).map(Value::Text),
            b'[' | b'{' => self.raw_value().map(Value::Json),
            _ => self.word(),
        }
    }

    /// Returns the text of the next value. Does not check the escapes in its strings.
    pub fn raw_value(&mut self) -> Result<&'a str, Stop> {
        self.peek()?;
        let start = self.at;
        self.skip_value(0)?;
        Ok(self.since(start))
    }

    /// Returns the text from an earlier position to this one.
    pub fn since(&self, start: usize) -> &'a str {
        &self.text[start..self.at]
    }

    fn skip_value(&mut self, depth: usize) -> Result<(), Stop> {
        let end = match self.peek()? {
            b'"' => return self.raw_string().map(drop),
            b'[' | b'{' if depth == DEPTH_MAX => {
                return Err(Stop::malformed(format!(
                    "a value has more than {DEPTH_MAX} levels"
                )));
            }
            b'[' => b']',
            b'{' => b'}',
            _ => return self.word().map(drop),
        };
        self.at += 1;
        let mut is_first = true;
        while self.next_element(std::mem::take(&mut is_first), end)? {
            if end == b'}' {
                self.raw_string()?;
                self.expect(b':')?;
            }
            self.skip_value(depth + 1)?;
        }
        Ok(())
    }

    /// Reads a number, a truth value or `null`.
    #[inline]
    fn word(&mut self) -> Result<Value<'a>, Stop> {
        let rest = &self.text.as_bytes()[self.at..];
        let digits = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
        let is_part = |byte: &u8| byte.is_ascii_alphanumeric() || b"+-.".contains(byte);
        let others = rest[digits..].iter().position(|byte| !is_part(byte));
        let len = digits + others.ok_or(Stop::Incomplete)?;
        let word = &self.text[self.at..self.at + len];
        self.at += len;
        Ok(match word.as_bytes() {
            [b'1'..=b'9', ..] if len == digits => Value::Decimal(word),
            b"null" => Value::Null,
            b"true" => Value::Boolean(true),
            b"false" => Value::Boolean(false),
            number if Decimal::parse(number).is_some() => Value::Decimal(word),
            _ => return Err(Stop::malformed("expected a value")),
        })
    }

    /// Returns the text between the quotes of a string, and true if it has escapes.
    #[inline]
    fn raw_string(&mut self) -> Result<(&'a str, bool), Stop> {
        self.expect(b'"')?;
        let (bytes, start, mut has_escapes) = (self.text.as_bytes(), self.at, false);
        let mut at = start;
        loop {
            at += bytes.get(at..).and_then(special).ok_or(Stop::Incomplete)?;
            match bytes[at] {
                b'"' => {
                    self.at = at + 1;
                    return Ok((&self.text[start..at], has_escapes));
                }
                b'\\' if bytes.get(at + 1).is_none_or(|next| *next >= b' ') => {
                    (at, has_escapes) = (at + 2, true);
                }
                _ => {
                    return Err(Stop::malformed(
                        "a string does not end in its line, or has a control character",
                    ));
                }
            }
        }
    }
}

/// Finds the first quote, backslash or control character. Tests eight bytes at a time.
#[inline]
fn special(bytes: &[u8]) -> Option<usize> {
    const ONES: u64 = u64::from_ne_bytes([1; 8]);
    let below = |word: u64, limit: u8| word.wrapping_sub(ONES * u64::from(limit)) & !word;
    let (words, rest) = bytes.as_chunks::<8>();
    for (index, word) in words.iter().enumerate() {
        let word = u64::from_le_bytes(*word);
        let equal = |byte: u8| below(word ^ (ONES * u64::from(byte)), 1);
        let found = (below(word, b' ') | equal(b'"') | equal(b'\\')) & (ONES << 7);
        if found != 0 {
            return Some(8 * index + found.trailing_zeros() as usize / 8);
        }
    }
    let found = rest
        .iter()
        .position(|byte| matches!(byte, ..b' ' | b'"' | b'\\'));
    found.map(|at| 8 * words.len() + at)
}
