//! Splits the sample of a file by one separator, and measures its rows.

use std::collections::HashMap;

use super::parser::{Parser, Row, Syntax};

/// Number of rows whose values are kept.
const ROWS_KEPT: usize = 200;
/// Number of rows among which the header is looked for.
pub(super) const TITLE_ROWS_MAX: usize = 50;

/// Start of a text.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sample<'a> {
    pub(super) text: &'a str,
    /// Number of the first line.
    pub(super) line: u64,
    /// True if the text ends with the sample.
    pub(super) is_whole: bool,
}

/// Measures of a row.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Shape {
    pub(super) line: u64,
    /// Number of values, or 0 if the line is malformed.
    pub(super) len: usize,
    /// Number of values up to the last one that is not NULL.
    pub(super) used: usize,
    /// True if a blank line is above the row.
    pub(super) follows_gap: bool,
}

/// Rows of a sample, without the blank ones.
#[derive(Debug)]
pub(super) struct Survey {
    pub(super) syntax: Syntax,
    pub(super) shapes: Vec<Shape>,
    /// Values of the first rows. A malformed line has none.
    pub(super) rows: Vec<Row>,
    /// Most frequent number of values.
    pub(super) width: usize,
    /// Number of rows with a quote in a value without quotes. With a wrong separator, quoted values look like that.
    pub(super) stray_quotes: usize,
}

impl Survey {
    pub(super) fn of(sample: Sample<'_>, syntax: Syntax) -> Self {
        let mut survey = Self {
            syntax,
            shapes: Vec::new(),
            rows: Vec::new(),
            width: 0,
            stray_quotes: 0,
        };
        let (mut parser, mut rest) = (Parser::new(syntax, sample.line), sample.text);
        let mut follows_gap = false;
        while !rest.is_empty() {
            let line = parser.place().line;
            let parsed = parser.feed(rest).and_then(|len| match len {
                None if sample.is_whole => Ok(parser.finish()?.then_some(rest.len())),
                // The first row counts even if the sample ends in it.
                None if survey.shapes.is_empty() => Ok(parser.finish().ok().map(|_| rest.len())),
                len => Ok(len),
            });
            match parsed {
                Ok(None) => break,
                Ok(Some(len)) => {
                    rest = &rest[len..];
                    let is_blank = parser.row().is_blank();
                    if !is_blank {
                        survey.add(parser.row(), line, follows_gap);
                    }
                    follows_gap = is_blank;
                }
                // A title need not be valid CSV.
                Err(_) => {
                    survey.add(&Row::default(), line, follows_gap);
                    if survey.shapes.len() > TITLE_ROWS_MAX {
                        break;
                    }
                    let start = rest.strip_prefix('\n').filter(|_| syntax.cr);
                    rest = split_line(start.unwrap_or(rest), syntax.cr).1;
                    (parser, follows_gap) = (Parser::new(syntax, line + 1), false);
                }
            }
        }
        let most = most_frequent(survey.shapes.iter().map(|shape| shape.len));
        survey.width = survey
            .width_below_gap()
            .map_or(most, |width| width.max(most));
        survey
    }

    /// Returns the number of values, if all rows below a blank line near the start have the same. The details above a short
    /// bank statement can outnumber its rows.
    fn width_below_gap(&self) -> Option<usize> {
        let start = (self.shapes.iter().take(TITLE_ROWS_MAX)).rposition(|row| row.follows_gap)?;
        let (first, rest) = self.shapes[start..].split_first()?;
        (!rest.is_empty() && rest.iter().all(|row| row.len == first.len)).then_some(first.len)
    }

    fn add(&mut self, row: &Row, line: u64, follows_gap: bool) {
        let last = (0..row.len()).rfind(|index| row.value(*index).is_some());
        self.shapes.push(Shape {
            line,
            len: row.len(),
            used: last.map_or(0, |last| last + 1),
            follows_gap,
        });
        self.stray_quotes += usize::from(row.has_stray_quote());
        if self.rows.len() < ROWS_KEPT {
            self.rows.push(row.clone());
        }
    }

    /// Returns the number of values that the rows below the header with this index have. It differs from that of the header only by empty
    /// values at the end of all rows, or of the header.
    pub(super) fn row_len(&self, header: usize) -> usize {
        let (first, rows) = (self.shapes[header], &self.shapes[header + 1..]);
        let len = rows.first().map_or(first.len, |row| row.len);
        let is_uniform = rows
            .iter()
            .all(|row| row.len == len && row.used <= first.len);
        match is_uniform && len >= first.used {
            true => len,
            false => first.len,
        }
    }

    /// Returns the number of rows that do not fit below the header with this index.
    pub(super) fn misfits(&self, header: usize) -> usize {
        let (first, len) = (self.shapes[header], self.row_len(header));
        let fits = |row: &Shape| {
            row.len > 0 && (row.len == len || (row.len, row.used) == (first.used, first.used))
        };
        (self.shapes[header + 1..].iter())
            .filter(|row| !fits(row))
            .count()
    }
}

/// Returns the first line without its end, and the text after it.
pub(super) fn split_line(text: &str, cr: bool) -> (&str, &str) {
    let Some(end) = text.find(|c| c == '\n' || (cr && c == '\r')) else {
        return (text, "");
    };
    let (line, rest) = text.split_at(end);
    let rest = rest.strip_prefix("\r\n").unwrap_or(&rest[1..]);
    (line.strip_suffix('\r').unwrap_or(line), rest)
}

/// Returns the most frequent number, and of several the one that occurs last.
fn most_frequent(numbers: impl Iterator<Item = usize>) -> usize {
    let mut counts = HashMap::new();
    for (position, number) in numbers.enumerate() {
        let (count, last) = counts.entry(number).or_insert((0, 0));
        (*count, *last) = (*count + 1, position);
    }
    let most = counts.into_iter().max_by_key(|(_, count)| *count);
    most.map_or(0, |(number, _)| number)
}
