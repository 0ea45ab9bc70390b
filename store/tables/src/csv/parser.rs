//! Splits text into rows and values. The text comes in parts, and only the values of one row are kept.

use super::{CsvError, Separator, error::Place};

/// Maximum length of a row in bytes of UTF-8. An unclosed quote makes the rest of the file one row.
const ROW_LEN_MAX: usize = 256 << 20;
/// Maximum number of values in a row. A manifest has no room for more columns.
pub(super) const VALUES_MAX: usize = 700_000;

/// Rules by which text is split.
#[derive(Clone, Copy, Debug)]
pub(super) struct Syntax {
    pub(super) separator: Separator,
    /// True if a CR without LF ends a line. Otherwise it is a part of a value.
    pub(super) cr: bool,
    pub(super) trim: bool,
}

/// Values of a row.
#[derive(Clone, Debug, Default)]
pub(super) struct Row {
    /// Number of the first line.
    pub(super) line: u64,
    text: String,
    /// End of each value in `text`, and true if it was in quotes.
    values: Vec<(usize, bool)>,
}

impl Row {
    pub(super) fn len(&self) -> usize {
        self.values.len()
    }

    /// Returns `None` for NULL, and beyond the last value.
    pub(super) fn value(&self, index: usize) -> Option<&str> {
        let (end, is_quoted) = *self.values.get(index)?;
        let start = index.checked_sub(1).map_or(0, |at| self.values[at].0);
        (is_quoted || start < end).then(|| &self.text[start..end])
    }

    pub(super) fn values(&self) -> impl Iterator<Item = Option<&str>> {
        (0..self.len()).map(|index| self.value(index))
    }

    /// Returns the length of all values in bytes.
    pub(super) fn text_len(&self) -> usize {
        self.text.len()
    }

    /// Returns true if all values are NULL.
    pub(super) fn is_null(&self) -> bool {
        self.text.is_empty() && self.values.iter().all(|(_, is_quoted)| !is_quoted)
    }

    /// Returns true if the row has nothing but separators, spaces, and the sign with which MS-DOS ends a file.
    pub(super) fn is_blank(&self) -> bool {
        self.text.chars().all(|c| c.is_whitespace() || c == '\x1a')
            && self.values.iter().all(|(_, is_quoted)| !is_quoted)
    }

    /// Returns true if a value without quotes contains one.
    pub(super) fn has_stray_quote(&self) -> bool {
        let is_stray =
            |at: usize| !self.values[at].1 && self.value(at).is_some_and(|v| v.contains('"'));
        self.text.contains('"') && (0..self.len()).any(is_stray)
    }

    fn push(&mut self, text: &str) {
        let needed = self.text.len() + text.len();
        if needed > self.text.capacity() {
            // Doubling would reserve nearly twice the limit.
            let capacity = (needed * 2).min(ROW_LEN_MAX).max(needed);
            self.text.reserve_exact(capacity - self.text.len());
        }
        self.text.push_str(text);
    }

    fn value_start(&self) -> usize {
        self.values.last().map_or(0, |(end, _)| *end)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// Between rows. `after_cr` is true if an LF would belong to the last line end.
    Between {
        after_cr: bool,
    },
    ValueStart,
    Plain,
    Quoted,
    /// After a quote in a quoted value, which closes it or is doubled.
    Quote,
    /// After the closing quote.
    Closed,
    /// After a CR that follows the closing quote.
    ClosedCr,
}

#[derive(Debug)]
pub(super) struct Parser {
    syntax: Syntax,
    /// Number of values beyond which a row is an error.
    pub(super) values_max: usize,
    state: State,
    row: Row,
    /// Number of bytes of the row in earlier parts.
    row_len: usize,
    /// Place of the byte at the offset `anchor` of the current part. Columns are counted only when they are needed.
    place: Place,
    anchor: usize,
    /// Offset of the end of the last row, without its line end.
    end: usize,
    /// Opening quote, as the place of an anchor and the range from there to the quote.
    quote: (Place, usize, usize),
}

impl Parser {
    /// Creates a parser for a text that begins in the line with this number.
    pub(super) fn new(syntax: Syntax, line: u64) -> Self {
        let place = Place::start_of(line);
        Self {
            syntax,
            values_max: VALUES_MAX,
            state: State::Between { after_cr: false },
            row: Row::default(),
            row_len: 0,
            place,
            anchor: 0,
            end: 0,
            quote: (place, 0, 0),
        }
    }

    /// Returns the last row, or the values so far of an incomplete one.
    pub(super) fn row(&self) -> &Row {
        &self.row
    }

    /// Returns the place after the text so far.
    pub(super) fn place(&self) -> Place {
        match self.state {
            State::Between { .. } => Place::start_of(self.next_line()),
            _ => self.place,
        }
    }

    /// Returns the place where the last row ends. `part` is the text that completed it.
    pub(super) fn end_place(&self, part: &str) -> Place {
        advance(self.place, part, self.anchor, self.end)
    }

    /// Takes text up to the end of a row, and returns its length. Returns `None` if it has taken all of `part`, and needs more.
    pub(super) fn feed(&mut self, part: &str) -> Result<Option<usize>, CsvError> {
        let (bytes, mut at) = (part.as_bytes(), 0);
        self.anchor = 0;
        while let Some(&byte) = bytes.get(at) {
            at = match self.state {
                State::Between { after_cr: true } if byte == b'\n' => {
                    self.state = State::Between { after_cr: false };
                    at + 1
                }
                State::Between { .. } => self.begin_row(at),
                State::ValueStart | State::Closed if self.is_padding(byte) => at + 1,
                State::ValueStart if byte == b'"' => {
                    (self.state, self.quote) = (State::Quoted, (self.place, self.anchor, at));
                    at + 1
                }
                State::ValueStart | State::Plain => {
                    self.state = State::Plain;
                    let (separator, cr) = (self.syntax.separator.byte(), self.line_end());
                    let len = memchr::memchr3(separator, b'\n', cr, &bytes[at..]);
                    let end = len.map_or(bytes.len(), |len| at + len);
                    self.row.push(&part[at..end]);
                    if len.is_some() && self.end_value(part, end)? {
                        return self.end_row(part, end);
                    }
                    end + 1
                }
                State::Quoted => self.take_quoted(part, at),
                State::Quote if byte == b'"' => {
                    self.row.push("\"");
                    self.state = State::Quoted;
                    at + 1
                }
                State::Quote => {
                    self.state = State::Closed;
                    at
                }
                State::Closed if byte == b'\r' && !self.syntax.cr => {
                    self.state = State::ClosedCr;
                    at + 1
                }
                State::Closed | State::ClosedCr => {
                    let is_separator = byte == self.syntax.separator.byte();
                    let may_separate = self.state == State::Closed;
                    if !(byte == b'\n' || byte == self.line_end() || is_separator && may_separate) {
                        return Err(self.text_after_quote(part, at));
                    }
                    if self.end_value(part, at)? {
                        return self.end_row(part, at);
                    }
                    at + 1
                }
            };
        }
        self.leave(part).map(|()| None)
    }

    /// Ends the text. Returns true if a last row without a line end is now complete.
    pub(super) fn finish(&mut self) -> Result<bool, CsvError> {
        match self.state {
            State::Between { .. } => Ok(false),
            State::Quoted => Err(self.quote.0.error("this quote is never closed")),
            _ => {
                (self.anchor, self.end) = (0, 0);
                self.end_value("\n", 0)?;
                self.state = State::Between { after_cr: false };
                Ok(true)
            }
        }
    }

    fn next_line(&self) -> u64 {
        self.place.line + u64::from(self.row.line > 0)
    }

    fn begin_row(&mut self, at: usize) -> usize {
        (self.place, self.anchor) = (Place::start_of(self.next_line()), at);
        self.row.line = self.place.line;
        self.row.text.clear();
        self.row.values.clear();
        (self.row_len, self.state) = (0, State::ValueStart);
        at
    }

    /// Returns the byte that ends a line besides LF.
    fn line_end(&self) -> u8 {
        if self.syntax.cr { b'\r' } else { b'\n' }
    }

    fn is_padding(&self, byte: u8) -> bool {
        self.syntax.trim && matches!(byte, b' ' | b'\t') && byte != self.syntax.separator.byte()
    }

    /// Takes text in quotes up to the next quote. Returns the offset after it.
    fn take_quoted(&mut self, part: &str, at: usize) -> usize {
        let rest = &part.as_bytes()[at..];
        let mut len = memchr::memchr3(b'"', b'\n', self.line_end(), rest).unwrap_or(rest.len());
        if rest.get(len).is_some_and(|byte| *byte != b'"') {
            len = memchr::memchr(b'"', rest).unwrap_or(rest.len());
            self.count_lines(&rest[..len], at);
        }
        self.row.push(&part[at..at + len]);
        if len < rest.len() {
            self.state = State::Quote;
        }
        at + len + 1
    }

    /// Moves the place behind the last line end of `text`, which begins at the offset `at`. It counts all lines at once, because an
    /// unclosed quote can have a hundred million.
    fn count_lines(&mut self, text: &[u8], at: usize) {
        let mut count = memchr::memchr_iter(b'\n', text).count();
        if self.syntax.cr {
            let is_split_pair = text.starts_with(b"\n") && self.row.text.ends_with('\r');
            count += memchr::memchr_iter(b'\r', text).count();
            count -= memchr::memmem::find_iter(text, b"\r\n").count() + usize::from(is_split_pair);
        }
        self.place = Place::start_of(self.place.line + count as u64);
        let last = memchr::memrchr2(b'\n', self.line_end(), text);
        self.anchor = at + last.map_or(0, |last| last + 1);
    }

    /// Ends the value before the separator or line end at `at`. Returns true if the row ends there.
    fn end_value(&mut self, part: &str, at: usize) -> Result<bool, CsvError> {
        let is_last = part.as_bytes()[at] != self.syntax.separator.byte();
        let is_quoted = !matches!(self.state, State::ValueStart | State::Plain);
        if !is_quoted {
            let start = self.row.value_start();
            let mut value = &self.row.text[start..];
            if is_last {
                value = value.strip_suffix('\r').unwrap_or(value);
            }
            if self.syntax.trim {
                value = value.trim_end_matches([' ', '\t']);
            } else if value.starts_with(' ') && value.trim_start_matches(' ').starts_with('"') {
                let place = advance(self.place, part, self.anchor, at);
                let error = place.error("the value before has a space before its opening quote");
                return Err(error.with_hint("pass `--trim` to remove the spaces around values"));
            }
            self.row.text.truncate(start + value.len());
        }
        self.row.values.push((self.row.text.len(), is_quoted));
        self.state = State::ValueStart;
        if !is_last && self.row.len() >= self.values_max {
            let problem = match self.values_max {
                VALUES_MAX => format!("the row has more than {VALUES_MAX} values"),
                _ => TOO_MANY_VALUES.to_owned(),
            };
            return Err(advance(self.place, part, self.anchor, at + 1).error(problem));
        }
        Ok(is_last)
    }

    fn end_row(&mut self, part: &str, at: usize) -> Result<Option<usize>, CsvError> {
        let after_cr = part.as_bytes()[at] == b'\r';
        self.state = State::Between { after_cr };
        self.end = at - usize::from(at > self.anchor && part.as_bytes()[at - 1] == b'\r');
        self.count(at + 1).map(|()| Some(at + 1))
    }

    /// Keeps the places that errors need after the end of `part`.
    fn leave(&mut self, part: &str) -> Result<(), CsvError> {
        if matches!(self.state, State::Between { .. }) {
            return Ok(());
        }
        let (place, from, to) = self.quote;
        if matches!(self.state, State::Quoted | State::Quote) {
            self.quote = (advance(place, part, from, to), 0, 0);
        }
        self.place = advance(self.place, part, self.anchor, part.len());
        self.count(part.len())
    }

    fn count(&mut self, len: usize) -> Result<(), CsvError> {
        self.row_len += len;
        if self.row_len <= ROW_LEN_MAX {
            return Ok(());
        }
        let limit = format!("the row is longer than {} MiB", ROW_LEN_MAX >> 20);
        Err(match self.state {
            State::Quoted => {
                (self.quote.0).error(format!("{limit}; this quote may never be closed"))
            }
            _ => Place::start_of(self.row.line).error(limit),
        })
    }

    fn text_after_quote(&self, part: &str, at: usize) -> CsvError {
        let place = advance(self.place, part, self.anchor, at);
        let error = place.error("text after a closing quote; a quote in a value must be doubled");
        match part.as_bytes()[at] {
            b' ' if part[at..]
                .trim_start_matches(' ')
                .starts_with(['\r', '\n', ',', ';', '|']) =>
            {
                error.with_hint("pass `--trim` to remove the spaces around values")
            }
            b',' | b';' | b'\t' | b'|' => error.with_hint(format!(
                "if the separator is not {}, pass `--separator`",
                self.syntax.separator
            )),
            _ => error,
        }
    }
}

/// Problem of a row that has more than [`Parser::values_max`] values.
pub(super) const TOO_MANY_VALUES: &str = "the row has more values than the first line";

/// Returns the place of the offset `to`, where `place` is that of `from` in the same line.
fn advance(place: Place, part: &str, from: usize, to: usize) -> Place {
    let column = place.column + part[from..to].chars().count() as u64;
    Place { column, ..place }
}
