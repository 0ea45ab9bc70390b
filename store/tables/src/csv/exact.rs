//! Reads a CSV file that a restore wrote. Nothing is detected, and each line is a row.

use std::io::BufRead;

use super::{
    CsvError, Separator,
    error::Place,
    parser::{Parser, Syntax},
};

/// Reader for UTF-8 with commas.
pub struct ExactReader<R> {
    input: R,
    parser: Parser,
    line: Vec<u8>,
}

impl<R: BufRead> ExactReader<R> {
    pub fn new(input: R) -> Self {
        let syntax = Syntax {
            separator: Separator::COMMA,
            cr: false,
            trim: false,
        };
        Self {
            input,
            parser: Parser::new(syntax, 1),
            line: Vec::new(),
        }
    }

    /// Reads the next row, which must have `len` values. Returns false at the end of the file.
    pub fn next_row(&mut self, len: usize) -> Result<bool, CsvError> {
        // The line of a table without columns looks like one NULL.
        let len = len.max(1);
        loop {
            self.line.clear();
            if self.input.read_until(b'\n', &mut self.line)? == 0 {
                let place = self.parser.place();
                return match self.parser.finish()? {
                    true => Err(place.error("the file ends within a row")),
                    false => Ok(false),
                };
            }
            let text = std::str::from_utf8(&self.line);
            let text = text.map_err(|_| self.parser.place().error("the text is not UTF-8"))?;
            if self.parser.feed(text)?.is_some() {
                let row = self.parser.row();
                let problem = || format!("the row has {} values instead of {len}", row.len());
                return match row.len() == len {
                    true => Ok(true),
                    false => Err(Place::start_of(row.line).error(problem())),
                };
            }
        }
    }

    /// Returns the values of the current row. NULL is `None`.
    pub fn values(&self) -> impl Iterator<Item = Option<&str>> {
        self.parser.row().values()
    }

    /// Returns the number of the line in which the current row begins.
    pub fn line(&self) -> u64 {
        self.parser.row().line
    }
}
