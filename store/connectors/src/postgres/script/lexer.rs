//! Splits SQL into tokens, as the server does.

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Token {
    /// Word in lower case.
    Word(String),
    /// String or quoted identifier.
    Quoted,
    Symbol(u8),
}

pub(super) struct Lexer<'a> {
    script: &'a [u8],
    pub(super) at: usize,
    /// True if the script ends, or may end, inside a token or a comment.
    pub(super) is_cut_off: bool,
}

fn begins_word(byte: u8) -> bool {
    byte.is_ascii_alphabetic() || byte == b'_' || byte >= 0x80
}

fn is_in_word(byte: u8) -> bool {
    begins_word(byte) || byte.is_ascii_digit() || byte == b'$'
}

impl<'a> Lexer<'a> {
    pub(super) fn new(script: &'a [u8]) -> Self {
        Self {
            script,
            at: 0,
            is_cut_off: false,
        }
    }

    /// Returns the next token with its start. Returns `None` at the end of the script, even inside a token.
    pub(super) fn next(&mut self) -> Result<Option<(usize, Token)>, String> {
        loop {
            let start = self.at;
            let Some(&byte) = self.script.get(start) else {
                return Ok(None);
            };
            let next = self.script.get(start + 1).copied();
            let complete = match (byte, next) {
                (0, _) => return Err("a NUL byte".into()),
                (b'-' | b'/', None) => false,
                (b'-', Some(b'-')) => {
                    self.line_comment();
                    continue;
                }
                (b'/', Some(b'*')) => {
                    self.block_comment();
                    continue;
                }
                (b'\'', _) => self.string(false),
                (b'"', _) => self.quoted_until(b'"', false),
                (b'$', _) => match self.dollar_tag() {
                    Some(tag) => self.dollar_quoted(tag),
                    None => return Ok(Some(self.symbol(byte))),
                },
                (byte, _)
                    if byte.is_ascii_whitespace() || byte == 0x0b || byte.is_ascii_digit() =>
                {
                    self.at += 1;
                    continue;
                }
                (byte, _) if begins_word(byte) => {
                    let word = self.word();
                    if self.at == self.script.len() {
                        false
                    } else if word == "e" && self.script.get(self.at) == Some(&b'\'') {
                        self.string(true)
                    } else {
                        return Ok(Some((start, Token::Word(word))));
                    }
                }
                _ => return Ok(Some(self.symbol(byte))),
            };
            if !complete {
                self.at = self.script.len();
                self.is_cut_off = true;
                return Ok(None);
            }
            return Ok(Some((start, Token::Quoted)));
        }
    }

    fn symbol(&mut self, byte: u8) -> (usize, Token) {
        self.at += 1;
        (self.at - 1, Token::Symbol(byte))
    }

    fn word(&mut self) -> String {
        let rest = &self.script[self.at..];
        let len = rest.iter().take_while(|&&b| is_in_word(b)).count();
        self.at += len;
        String::from_utf8_lossy(&rest[..len]).to_ascii_lowercase()
    }

    fn line_comment(&mut self) {
        let rest = &self.script[self.at..];
        let end = rest.iter().position(|b| matches!(b, b'\n' | b'\r'));
        self.at += end.unwrap_or(rest.len());
    }

    fn block_comment(&mut self) {
        let mut depth = 0u32;
        while let Some(pair) = self.script.get(self.at..self.at + 2) {
            match pair {
                b"/*" => depth += 1,
                b"*/" => depth -= 1,
                _ => {
                    self.at += 1;
                    continue;
                }
            }
            self.at += 2;
            if depth == 0 {
                return;
            }
        }
        self.at = self.script.len();
        self.is_cut_off = true;
    }

    /// Skips a string with its continuations: further strings after white space that contains a line break.
    fn string(&mut self, escapes: bool) -> bool {
        loop {
            if !self.quoted_until(b'\'', escapes) {
                return false;
            }
            let end = self.at;
            let mut broken = false;
            while let Some(&byte) = self.script.get(self.at) {
                match byte {
                    b'\n' | b'\r' => broken = true,
                    b' ' | b'\t' | 0x0b | 0x0c => {}
                    b'-' if self.script.get(self.at + 1) == Some(&b'-') => {
                        self.line_comment();
                        continue;
                    }
                    _ => break,
                }
                self.at += 1;
            }
            if !broken || self.script.get(self.at) != Some(&b'\'') {
                self.at = end;
                return true;
            }
        }
    }

    fn quoted_until(&mut self, quote: u8, escapes: bool) -> bool {
        self.at += 1;
        while let Some(&byte) = self.script.get(self.at) {
            self.at += 1;
            if byte == b'\\' && escapes {
                self.at += 1;
            } else if byte == quote {
                if self.script.get(self.at) != Some(&quote) {
                    return true;
                }
                self.at += 1;
            }
        }
        false
    }

    /// Returns the length of the `$tag$` at this position, if there is one.
    fn dollar_tag(&self) -> Option<usize> {
        let rest = &self.script[self.at + 1..];
        let len = rest
            .iter()
            .take_while(|&&b| is_in_word(b) && b != b'$')
            .count();
        let named = len == 0 || begins_word(rest[0]);
        (named && rest.get(len) == Some(&b'$')).then_some(len + 2)
    }

    fn dollar_quoted(&mut self, tag_len: usize) -> bool {
        let (tag, rest) = self.script[self.at..].split_at(tag_len);
        match memchr::memmem::find(rest, tag) {
            Some(end) => {
                self.at += tag_len + end + tag_len;
                true
            }
            None => false,
        }
    }
}
