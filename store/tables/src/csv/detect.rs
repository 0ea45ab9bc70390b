//! Chooses the dialect of a file from its sample.

use super::{
    CsvError, CsvOptions, Doubt, Separator, doubts,
    header::Signs,
    parser::{Row, Syntax},
    survey::{Sample, Shape, Survey, split_line},
    title::{self, Header},
};

/// Result of the detection.
#[derive(Debug)]
pub(super) struct Layout {
    pub(super) syntax: Syntax,
    /// Lines above the table.
    pub(super) skipped: Vec<String>,
    /// Offset of the table in the sample.
    pub(super) start: usize,
    /// Number of values in the rows of the sample, if it has a valid row.
    pub(super) row_len: Option<usize>,
    /// Number of columns up to the last one that has a name or a value in the sample.
    pub(super) used: usize,
    pub(super) doubts: Vec<Doubt>,
    /// Advice for a row with a wrong number of values, if a title is the likely cause.
    pub(super) title_hint: Option<String>,
}

/// Survey with the position of its header.
struct Reading {
    survey: Survey,
    header: Header,
}

impl Reading {
    fn of(sample: Sample<'_>, syntax: Syntax, options: &CsvOptions) -> Self {
        let survey = Survey::of(sample, syntax);
        let header = match options.skip_lines.is_some() || options.header == Some(false) {
            true => Header::At(0),
            false => title::find(&survey),
        };
        Self { survey, header }
    }

    fn separator(&self) -> Separator {
        self.survey.syntax.separator
    }

    /// Returns the number of values in the header.
    fn width(&self) -> usize {
        (self.survey.shapes.get(self.header.index())).map_or(0, |shape| shape.len)
    }

    fn rows(&self) -> &[Shape] {
        &self.survey.shapes[self.header.index() + 1..]
    }

    fn is_table(&self) -> bool {
        self.width() >= 2 && self.survey.misfits(self.header.index()) == 0
    }

    /// Returns the share of the rows that fit, in thousandths, if the separator occurs in the header and below it.
    fn fit(&self) -> Option<usize> {
        (self.width() >= 2 && self.rows().iter().any(|row| row.len >= 2))
            .then(|| 1000 - self.survey.misfits(self.header.index()) * 1000 / self.rows().len())
    }

    /// Returns true if each line could be one amount, such as `12,50`.
    fn is_one_decimal(&self) -> bool {
        let is_amount = |row: &Row| {
            let cents = row.value(1).filter(|cents| cents.len() == 2);
            let parts = [row.value(0), cents];
            row.len() == 2
                && parts
                    .iter()
                    .all(|part| part.is_some_and(|part| part.parse::<i64>().is_ok()))
        };
        self.separator() == Separator::COMMA
            && self.width() == 2
            && self.survey.rows.iter().all(is_amount)
    }

    /// Returns true if the commas of the first row are those of a sentence or of decimal numbers.
    fn has_only_inner_commas(&self) -> bool {
        let row = &self.survey.rows[self.header.index()];
        let is_digit = |c: char| c.is_ascii_digit();
        (1..row.len()).all(|index| match (row.value(index - 1), row.value(index)) {
            (Some(before), Some(after)) => {
                after.starts_with(' ')
                    || (before.ends_with(is_digit) && after.starts_with(is_digit))
            }
            _ => false,
        })
    }
}

/// Detects the parts of the dialect that `options` leave open.
pub(super) fn layout(text: &str, is_whole: bool, options: &CsvOptions) -> Result<Layout, CsvError> {
    let cr = ends_lines_with_cr(text, is_whole);
    let declared = declared_separator(split_line(text, cr).0);
    let count = (options.skip_lines.unwrap_or(0)).max(declared.is_some().into());
    let (mut skipped, mut rest) = (Vec::new(), text);
    while (skipped.len() as u64) < count {
        let (line, after) = split_line(rest, cr);
        if after.is_empty() {
            return Err(cannot_skip(count, is_whole, options));
        }
        skipped.push(line.to_owned());
        rest = after;
    }
    let sample = Sample {
        text: rest,
        line: count + 1,
        is_whole,
    };
    let read = |separator| {
        let trim = options.trim;
        Reading::of(
            sample,
            Syntax {
                separator,
                cr,
                trim,
            },
            options,
        )
    };
    let mut doubts = Vec::new();
    let reading = match options.separator.or(declared) {
        Some(separator) => read(separator),
        None => {
            let occurs =
                |s: &Separator| *s == Separator::COMMA || rest.as_bytes().contains(&s.byte());
            choose(
                Separator::USUAL
                    .into_iter()
                    .filter(occurs)
                    .map(read)
                    .collect(),
                &mut doubts,
            )?
        }
    };
    let Reading { survey, header } = &reading;
    let first = survey.shapes.get(header.index());
    // Empty values can be a row, or the header of a file that an import has written.
    let is_exact = options.header == Some(false) && survey.width == 1;
    while !is_exact && first.is_some_and(|first| first.line > skipped.len() as u64 + 1) {
        let (line, after) = split_line(rest, cr);
        if options.header == Some(false) && line.contains(char::from(reading.separator().byte())) {
            break;
        }
        skipped.push(line.to_owned());
        rest = after;
    }
    if options.skip_lines.is_some() && options.header.is_none() {
        let whole = Sample {
            text,
            line: 1,
            is_whole,
        };
        doubts.extend(doubts::skipped_header(
            &Survey::of(whole, survey.syntax),
            count,
        ));
    }
    if options.separator.is_none() && reading.is_one_decimal() {
        doubts.push(Doubt::OtherSeparator(Separator::SEMICOLON));
    }
    let title_hint = doubts::about_header(survey, *header, options, &mut doubts)?;
    let table = survey.shapes.get(header.index()..).unwrap_or_default();
    Ok(Layout {
        syntax: survey.syntax,
        skipped,
        start: text.len() - rest.len(),
        row_len: first.map(|_| survey.row_len(header.index())),
        used: table.iter().map(|row| row.used).max().unwrap_or(0),
        doubts,
        title_hint,
    })
}

/// Chooses among the readings of several separators, of which the first is the comma.
fn choose(mut readings: Vec<Reading>, doubts: &mut Vec<Doubt>) -> Result<Reading, CsvError> {
    // A reading that skips lines, or has quotes in odd places, yields to one that does not.
    let rank = |reading: &Reading| (reading.survey.stray_quotes > 0, reading.header.index());
    let best = readings
        .iter()
        .filter(|reading| reading.is_table())
        .map(rank)
        .min();
    let is_best =
        |index: &usize| readings[*index].is_table() && Some(rank(&readings[*index])) == best;
    let mut tables: Vec<usize> = (0..readings.len()).filter(is_best).collect();
    if tables == [0] {
        // A title and decimal numbers can have as many commas as each other.
        let is_clean = |index: &usize| readings[*index].is_table() && !rank(&readings[*index]).0;
        tables.extend((1..readings.len()).filter(is_clean));
    }
    let (chosen, other) = match tables[..] {
        [only] => (only, None),
        [0, other] if readings[0].has_only_inner_commas() => (other, Some(0)),
        [0, other, ..] => (0, Some(other)),
        [first, second, ..] => {
            let (first, second) = (readings[first].separator(), readings[second].separator());
            return Err(CsvError::Unreadable {
                problem: format!("the separator could be {first} or {second}"),
                hint: format!("pass `--separator {first}` or `--separator {second}`"),
            });
        }
        [] => {
            let fits =
                (readings.iter().enumerate().rev()).filter_map(|(at, r)| Some((at, r.fit()?)));
            match fits.max_by_key(|(_, fit)| *fit) {
                Some((index, _)) => (index, None),
                None => return Ok(one_column(readings, doubts)),
            }
        }
    };
    doubts.extend(other.map(|other| Doubt::OtherSeparator(readings[other].separator())));
    Ok(readings.swap_remove(chosen))
}

/// Returns the reading for a file in which no separator is both in the header and in the rows.
fn one_column(mut readings: Vec<Reading>, doubts: &mut Vec<Doubt>) -> Reading {
    for (index, other) in readings.iter().enumerate().skip(1) {
        let separator = other.separator();
        if let Header::Unclear(row) = other.header
            && other.survey.misfits(row) == 0
        {
            // Commas in the values would be an error, whose hint must name the right separator.
            if readings[0].survey.shapes.iter().any(|row| row.len != 1) {
                return readings.swap_remove(index);
            }
            if !Signs::of(&other.survey.rows[row..]).is_data() || other.survey.width > 2 {
                let header = other.survey.shapes[row].line;
                doubts.push(Doubt::Title { header, separator });
            }
        } else if other.width().max(other.survey.width) >= 2 && readings[0].width() == 1 {
            doubts.push(Doubt::OtherSeparator(separator));
        }
    }
    readings.swap_remove(0)
}

/// Returns true if the first line ends with a CR that no LF follows.
fn ends_lines_with_cr(text: &str, is_whole: bool) -> bool {
    let (bytes, mut is_quoted, mut before) = (text.as_bytes(), false, b',');
    for (at, &byte) in bytes.iter().enumerate() {
        match byte {
            // A quote opens a value only at its start, or is the second of a pair.
            b'"' => is_quoted = !is_quoted && b",;\t| \"".contains(&before),
            b'\n' if !is_quoted => return false,
            b'\r' if !is_quoted => {
                return bytes.get(at + 1).map_or(is_whole, |next| *next != b'\n');
            }
            _ => {}
        }
        before = byte;
    }
    bytes.contains(&b'\r') && !bytes.contains(&b'\n')
}

/// Returns the separator that a line such as `sep=;` names. Excel pads that line when it saves the file again.
fn declared_separator(line: &str) -> Option<Separator> {
    let (key, rest) = line.trim_start_matches('"').split_at_checked(4)?;
    let mut signs = rest.chars();
    let separator = Separator::new(signs.next()?)?;
    let is_padding = |c: char| "\" ,;\t".contains(c) || c == char::from(separator.byte());
    (key.eq_ignore_ascii_case("sep=") && signs.all(is_padding)).then_some(separator)
}

fn cannot_skip(count: u64, is_whole: bool, options: &CsvOptions) -> CsvError {
    let problem = match is_whole {
        true => format!("the file has no table below line {count}"),
        false => format!("cannot skip {count} lines: they are longer than 1 MiB"),
    };
    let hint = match options.skip_lines {
        Some(_) => "give `--skip-lines` the number of lines above the table",
        None => "check that the file was saved completely",
    };
    CsvError::Unreadable {
        problem,
        hint: hint.to_owned(),
    }
}
