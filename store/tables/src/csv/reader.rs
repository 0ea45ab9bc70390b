//! Reads the table of a CSV file, and names the place of each error.

use std::{
    collections::HashSet,
    io::{Chain, Cursor, Read},
};

use protocol::{
    dialect::Dialect,
    manifest::MANIFEST_SIZE_MAX,
    text::{self, Encoding},
};

use super::{
    CsvError, CsvOptions, Doubt, Finding, Separator,
    detect::{self, Layout},
    error::Place,
    foreign,
    parser::{Parser, TOO_MANY_VALUES},
};

/// Number of bytes of text from which the dialect is detected.
const SAMPLE_LEN: usize = 1 << 20;

/// Reader for the rows of a CSV file in any dialect.
#[derive(Debug)]
pub struct Reader<R> {
    input: text::Reader<Chain<Cursor<Vec<u8>>, R>>,
    options: CsvOptions,
    layout: Layout,
    parser: Parser,
    /// Text from `input`. The parser's last part began at `part_start`, and it has taken the text up to `taken`.
    text: String,
    part_start: usize,
    taken: usize,
    names: Vec<String>,
    /// Number of values in the first line of the table.
    first_len: usize,
    /// True if the parser has a row that [`Self::next_row`] has not returned.
    is_ahead: bool,
    empty_lines: u64,
    skipped_rows: u64,
    /// Number of rows that were filled with NULL, and the line of the first.
    short_rows: Option<(u64, u64)>,
    /// Number of rows without values since the last other row.
    last_empty_rows: u64,
}

impl<R: Read> Reader<R> {
    /// Detects the dialect, and reads the names of the columns.
    ///
    /// # Errors
    /// The file is no CSV, has no header, or its dialect is unclear.
    pub fn open(mut input: R, options: CsvOptions) -> Result<Self, CsvError> {
        let mut start = Vec::new();
        (input.by_ref().take(foreign::START_LEN)).read_to_end(&mut start)?;
        foreign::check_bytes(&start)?;
        let mut input =
            text::Reader::with_encoding(Cursor::new(start).chain(input), options.encoding);
        let (text, is_whole) = read_sample(&mut input)?;
        if options.separator.is_none() {
            foreign::check_text(&text)?;
        }
        let layout = detect::layout(&text, is_whole, &options)?;
        let mut reader = Self {
            input,
            options,
            parser: Parser::new(layout.syntax, layout.skipped.len() as u64 + 1),
            text,
            part_start: layout.start,
            taken: layout.start,
            layout,
            names: Vec::new(),
            first_len: 0,
            is_ahead: options.header == Some(false),
            empty_lines: 0,
            skipped_rows: 0,
            short_rows: None,
            last_empty_rows: 0,
        };
        reader.read_names(is_whole)?;
        Ok(reader)
    }

    /// Returns the names of the columns.
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// Reads the next row. Returns false at the end of the file.
    ///
    /// # Errors
    /// The row is malformed, or does not fit the columns.
    pub fn next_row(&mut self) -> Result<bool, CsvError> {
        while std::mem::take(&mut self.is_ahead) || self.parse_row()? {
            let row = self.parser.row();
            let fits = row.len() == self.first_len
                || Some(row.len()) == self.layout.row_len
                || (row.len() == self.names.len() && row.value(row.len() - 1).is_some());
            if !fits && row.is_blank() {
                self.empty_lines += 1;
                continue;
            }
            if !fits && !self.options.fill_short_rows {
                let problem = format!("the row has {} of {} values", row.len(), self.first_len);
                let fill = "; `--fill-short-rows` fills the end of such rows with NULL";
                return Err(self.misfit(self.end_place().error(problem), fill));
            }
            if !fits {
                self.short_rows.get_or_insert((0, row.line)).0 += 1;
            }
            if let Some(extra) = (self.names.len()..row.len()).find(|at| row.value(*at).is_some()) {
                let problem = format!("column {} has a value, but no name", extra + 1);
                let hint = "give the column a name in the header, or put quotes around values that contain the separator";
                return Err(Place::start_of(row.line).error(problem).with_hint(hint));
            } else if !row.is_null() {
                self.last_empty_rows = 0;
                return Ok(true);
            } else if self.options.skip_empty_rows {
                self.skipped_rows += 1;
            } else {
                self.last_empty_rows += 1;
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns a value for each column of the current row. NULL is `None`.
    pub fn values(&self) -> impl Iterator<Item = Option<&str>> {
        (0..self.names.len()).map(|index| self.parser.row().value(index))
    }

    /// Returns the number of the line in which the current row begins.
    pub fn line(&self) -> u64 {
        self.parser.row().line
    }

    /// Returns the dialect and the doubts. They are complete at the end of the file.
    pub fn finding(&self) -> Finding {
        let mut doubts = self.layout.doubts.clone();
        if self.last_empty_rows > 0 {
            doubts.push(Doubt::EmptyRows(self.last_empty_rows));
        }
        doubts.extend((self.short_rows).map(|(count, line)| Doubt::ShortRows { count, line }));
        if self.input.resembles_utf8() {
            doubts.push(Doubt::ResemblesUtf8);
        }
        let (syntax, encoding) = (self.layout.syntax, self.input.encoding());
        let dialect = Dialect {
            separator: syntax.separator.byte().into(),
            encoding: encoding
                .or(self.options.encoding)
                .unwrap_or(Encoding::UTF_8)
                .to_string(),
            header: self.options.header != Some(false),
            cr: syntax.cr,
            trimmed: syntax.trim,
            skipped: self.layout.skipped.clone(),
            empty_lines: self.empty_lines,
            empty_rows: self.skipped_rows,
            empty_columns: (self.parser.values_max - self.names.len()) as u64,
            short_rows: self.short_rows.map_or(0, |(count, _)| count),
        };
        Finding {
            dialect,
            is_ascii: encoding.is_none(),
            doubts,
        }
    }

    fn read_names(&mut self, is_whole: bool) -> Result<(), CsvError> {
        let has_header = self.options.header != Some(false);
        let start = self.parser.place();
        if !self.parse_row()? || (has_header && self.parser.row().is_blank()) {
            return Err(start.error(match has_header {
                true => "the file has no first line with names: it is empty",
                false => "the file is empty",
            }));
        }
        let row = self.parser.row();
        if has_header && row.text_len() > MANIFEST_SIZE_MAX {
            let limit = MANIFEST_SIZE_MAX >> 20;
            let error = start.error(format!(
                "the names of the columns are longer than {limit} MiB"
            ));
            return Err(error.with_hint("pass `--no-header` if the first line is a row"));
        }
        self.first_len = row.len();
        let named = (0..row.len()).rfind(|at| row.value(*at).is_some());
        let used = self
            .layout
            .used
            .max(named.map_or(0, |last| last + 1))
            .min(row.len());
        // One column without a name is valid in plain CSV, and can have values beyond the sample.
        let is_open =
            !is_whole && used + 1 == row.len() && self.layout.syntax.separator == Separator::COMMA;
        let width = if !has_header || is_open {
            row.len()
        } else {
            used
        };
        let name = |at: usize| {
            row.value(at)
                .filter(|name| has_header && !name.trim().is_empty())
        };
        let unnamed = (0..width).filter(|at| name(*at).is_none()).count();
        self.names = (0..width)
            .map(|at| match name(at) {
                Some(name) => name.to_owned(),
                None if has_header && unnamed == 1 => row.value(at).unwrap_or_default().to_owned(),
                None => format!("column_{}", at + 1),
            })
            .collect();
        if has_header && unnamed > 1 {
            self.layout.doubts.push(Doubt::Unnamed(unnamed as u64));
        }
        let mut known = HashSet::new();
        if let Some(name) = self.names.iter().find(|name| !known.insert(name.as_str())) {
            let name: String = name.chars().take(100).collect();
            let hint = "rename one of them; if the line is a row, pass `--no-header`, and if it is a title, `--skip-lines`";
            return Err(start
                .error(format!("two columns have the name {name:?}"))
                .with_hint(hint));
        }
        self.parser.values_max = self.first_len.max(self.layout.row_len.unwrap_or(0));
        Ok(())
    }

    /// Lets the parser complete a row. Returns false at the end of the file.
    fn parse_row(&mut self) -> Result<bool, CsvError> {
        loop {
            self.part_start = self.taken;
            match self.parser.feed(&self.text[self.taken..]) {
                Ok(Some(len)) => {
                    self.taken += len;
                    return Ok(true);
                }
                Ok(None) => {}
                Err(error) if matches!(&error, CsvError::Malformed { problem, .. } if problem == TOO_MANY_VALUES) =>
                {
                    return Err(self.misfit(error, ""));
                }
                Err(error) => return Err(error),
            }
            let part = self.input.next_part();
            let part = part.map_err(|error| self.parser.place().explain(error))?;
            self.text.clear();
            self.text.push_str(part);
            (self.part_start, self.taken) = (0, 0);
            if self.text.is_empty() {
                return self.parser.finish();
            }
        }
    }

    fn end_place(&self) -> Place {
        self.parser.end_place(&self.text[self.part_start..])
    }

    /// Adds advice to the error of a row with a wrong number of values.
    fn misfit(&self, error: CsvError, more_advice: &str) -> CsvError {
        let separator = self.layout.syntax.separator;
        let has_cr = self
            .parser
            .row()
            .values()
            .flatten()
            .any(|value| value.contains('\r'));
        let hint = match &self.layout.title_hint {
            _ if has_cr && !self.layout.syntax.cr => {
                "some lines end with CR alone, and others do not; save the file with one kind of line end".to_owned()
            }
            Some(hint) => hint.clone(),
            None => format!(
                "correct or remove the line, and put quotes around values that contain {separator}; `--separator` names another \
                 separator, and `--skip-lines` skips a title{more_advice}"
            ),
        };
        error.with_hint(hint)
    }
}

/// Returns the start of the text, and true if that is all of it.
fn read_sample(input: &mut text::Reader<impl Read>) -> Result<(String, bool), CsvError> {
    let mut text = String::new();
    while text.len() < SAMPLE_LEN {
        match input.next_part() {
            Ok("") => return Ok((text, true)),
            Ok(part) => text.push_str(part),
            Err(error) => {
                let line_end = if text.contains('\n') { '\n' } else { '\r' };
                let last = text.rsplit(line_end).next().unwrap_or_default();
                let place = Place {
                    line: text.matches(line_end).count() as u64 + 1,
                    column: last.chars().count() as u64 + 1,
                };
                return Err(place.explain(error));
            }
        }
    }
    Ok((text, false))
}
