//! Finds the header of a table below a title.
//!
//! Lines are skipped only if they cannot be the header, and the line below them looks like one.

use super::{
    Separator,
    header::{Signs, cell},
    parser::Row,
    survey::{Survey, TITLE_ROWS_MAX},
};

/// Number of rows below a complete first row that are checked for a better header.
const RIVALS_MAX: usize = 10;

/// Position of the header among the rows of a survey.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Header {
    At(usize),
    /// The first row or the one with this index. The file can be read with the first.
    FirstOr(usize),
    /// The first row cannot name the columns, but the one with this index does not look like a header.
    Unclear(usize),
}

impl Header {
    /// Returns the index of the row with which the table is read.
    pub(super) fn index(self) -> usize {
        match self {
            Self::At(index) => index,
            Self::FirstOr(_) | Self::Unclear(_) => 0,
        }
    }
}

pub(super) fn find(survey: &Survey) -> Header {
    let Some(index) = first_complete_row(survey).filter(|index| *index > 0) else {
        return rival(survey).map_or(Header::At(0), Header::FirstOr);
    };
    let index = sparse_header(survey, index).unwrap_or(index);
    let (title, first) = (&survey.rows[..index], &survey.rows[0]);
    let signs = Signs::of(&survey.rows[index..]);
    let has_names = signs.names > 0 && !signs.is_data();
    let has_gap = survey.shapes[index].follows_gap;
    let is_phrase = filled(first) == 1 && cell(first, 0).is_some_and(|text| text.contains(' '));
    let is_comment = |row: &Row| cell(row, 0).is_some_and(|text| text.starts_with(['#', '`']));
    let could_be_header = |(at, row): (usize, &Row)| {
        row.len() >= survey.width
            && filled(row) >= 2
            && !has_gap
            && (filled(row) > survey.width || Signs::of(&survey.rows[at..]).names >= signs.names)
    };
    let is_wide = survey.width >= 3;
    let is_padded = first.len() == survey.width;
    // A header can lack one name, as that of the index in files of pandas.
    let lacks_one_name = is_padded && filled(first) + 1 == survey.width;
    let is_title = if signs.is_data() || title.iter().enumerate().any(could_be_header) {
        false
    } else if lacks_one_name {
        has_names && (has_gap || is_phrase)
    } else if first.len() == 1 && survey.syntax.separator != Separator::COMMA {
        // The file could have one column, with lists as values.
        let evidence = [
            has_names,
            signs.common_names >= 2,
            has_gap,
            is_phrase,
            is_wide,
        ];
        let count = evidence.into_iter().filter(|sign| *sign).count();
        title.iter().all(is_comment) || (count >= 2 && (has_names || has_gap))
    } else {
        // One text above numbers can also be a row.
        let is_clear = signs.names >= 2 || signs.common_names > 0 || is_phrase;
        (has_names && is_clear) || has_gap || title.iter().all(is_comment) || (is_phrase && is_wide)
    };
    match () {
        () if is_title => Header::At(index),
        () if !is_padded || (filled(first) == 1 && !lacks_one_name) => Header::Unclear(index),
        () if has_names => Header::FirstOr(index),
        () => Header::At(0),
    }
}

/// Returns the index of the first row that has a value in each column that is usually filled. The first column may lack it.
fn first_complete_row(survey: &Survey) -> Option<usize> {
    let table: Vec<&Row> = survey
        .rows
        .iter()
        .filter(|row| row.len() == survey.width)
        .collect();
    let later = &table[table.len() / 2..];
    let is_usual = |column: &usize| {
        later.iter().filter_map(|row| cell(row, *column)).count() * 2 > later.len()
    };
    let usual: Vec<usize> = (1..survey.width).filter(is_usual).collect();
    let used = survey
        .shapes
        .iter()
        .filter(|row| row.len == survey.width)
        .map(|row| row.used)
        .max()?;
    let is_complete = |(index, row): (usize, &Row)| {
        (row.len() == survey.width || survey.row_len(index) == survey.width)
            && row.len() >= used.min(2)
            && usual.iter().all(|column| cell(row, *column).is_some())
            && (filled(row) > 1 || used == 1 || cell(row, 0).is_none())
    };
    (survey.rows.iter().take(TITLE_ROWS_MAX).enumerate()).position(is_complete)
}

/// Returns the index of a header with gaps between a title and the first complete row, if that row is data.
fn sparse_header(survey: &Survey, complete: usize) -> Option<usize> {
    let index = (survey.rows[..complete].iter()).position(|row| filled(row) > 1)?;
    let is_data = |index: usize| Signs::of(&survey.rows[index..]).is_data();
    (index > 0 && survey.rows[index].len() == survey.width && is_data(complete) && !is_data(index))
        .then_some(index)
}

/// Returns the index of a later row with common names, if the first one has hardly any.
fn rival(survey: &Survey) -> Option<usize> {
    let first = Signs::of(&survey.rows);
    let is_better = |index: &usize| {
        let signs = Signs::of(&survey.rows[*index..]);
        let is_enough = match survey.width {
            1 => {
                first.names == 0 && cell(&survey.rows[0], 0).is_some_and(|text| text.contains(' '))
            }
            _ => first.names <= 1 && signs.common_names >= 2,
        };
        is_enough && signs.common_names > first.common_names && !signs.is_data()
    };
    (1..survey.rows.len().min(RIVALS_MAX)).find(is_better)
}

fn filled(row: &Row) -> usize {
    (0..row.len())
        .filter_map(|column| cell(row, column))
        .count()
}
