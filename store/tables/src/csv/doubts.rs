//! Finds the reasons to doubt the header that was chosen.

use super::{CsvError, CsvOptions, Doubt, Separator, header::Signs, survey::Survey, title::Header};

/// Adds the doubts about the header. Returns advice for the case that the rows do not fit it.
pub(super) fn about_header(
    survey: &Survey,
    header: Header,
    options: &CsvOptions,
    doubts: &mut Vec<Doubt>,
) -> Result<Option<String>, CsvError> {
    let separator = survey.syntax.separator;
    let rows = survey.rows.get(header.index()..).unwrap_or_default();
    let Some(first) = rows.first() else {
        return Ok(None);
    };
    let is_spaced = |value: Option<&str>| value.is_some_and(|value| value.starts_with(' '));
    if first.len() > 1 && first.values().skip(1).all(is_spaced) {
        doubts.push(Doubt::Spaces);
    }
    if options.header.is_none() && Signs::of(rows).is_data() {
        doubts.push(Doubt::HeaderIsData { line: first.line });
    }
    let line = |index: usize| survey.shapes[index].line;
    match header {
        Header::At(0) => {}
        Header::At(index) => doubts.push(Doubt::SkippedTitle {
            header: line(index),
        }),
        Header::FirstOr(index) => doubts.push(Doubt::Title {
            header: line(index),
            separator,
        }),
        Header::Unclear(index) => {
            let (header, count) = (line(index), line(index) - 1);
            let mut hint =
                format!("if the table begins in line {header}, pass `--skip-lines {count}`");
            if Signs::of(&survey.rows[index..]).is_data() {
                hint += ", with `--no-header` if that line is a row";
            }
            if (2..survey.width).contains(&first.len()) {
                hint =
                    format!("if the first line is the header, add the names that it lacks; {hint}");
            }
            if first.len() == survey.width {
                return Err(CsvError::Unreadable {
                    problem: format!(
                        "line {} names only one column, and may be a title",
                        first.line
                    ),
                    hint: format!("{hint}; otherwise pass `--skip-lines {}`", first.line - 1),
                });
            }
            if first.len() == 1 {
                let other = if separator == Separator::COMMA {
                    Separator::SEMICOLON
                } else {
                    Separator::COMMA
                };
                hint += &format!("; if the file has one column, pass `--separator {other}`");
            }
            return Ok(Some(hint));
        }
    }
    Ok(None)
}

/// Returns a doubt if the last of `count` skipped lines has more common names than the line below it.
pub(super) fn skipped_header(whole: &Survey, count: u64) -> Option<Doubt> {
    let index = whole
        .rows
        .iter()
        .rposition(|row| (1..=count).contains(&row.line))?;
    let (row, below) = (&whole.rows[index], whole.rows.get(index + 1)?);
    let common_names = |index: usize| Signs::of(&whole.rows[index..]).common_names;
    let is_complete = row.len() == below.len() && row.values().all(|value| value.is_some());
    (is_complete && common_names(index) > common_names(index + 1))
        .then_some(Doubt::SkippedHeader { line: row.line })
}
