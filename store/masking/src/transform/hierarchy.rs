//! Reads the files that list the coarser labels of each value.

use std::{
    collections::{HashMap, hash_map::Entry},
    sync::Arc,
};

use tables::csv::{CsvError, CsvOptions, Reader, Separator};

use super::{generalize::Level, invalid};
use owners::Problem;

type Lines = HashMap<String, Vec<String>>;

/// Parses a hierarchy in the format of ARX: a CSV file without a header, in which each line has a value and its labels.
pub(super) fn parse_hierarchy(text: &str) -> Result<Vec<Level>, Problem> {
    let read = |separator, trim| read_lines(text, separator, trim);
    // Labels such as `[10, 20[` would leave the separator in doubt, so the one of ARX goes first. Spaces stay where they tell
    // two values apart.
    let arx = Some(Separator::SEMICOLON);
    let lines = (read(arx, true).or_else(|_| read(arx, false))).or_else(|_| read(None, true))?;
    let width = lines.values().next().map(Vec::len);
    let (lines, width) = (
        Arc::new(lines),
        width.ok_or_else(|| invalid("the hierarchy is empty"))?,
    );
    let mut levels: Vec<Level> = (0..width)
        .map(|level| Level::Hierarchy(lines.clone(), level))
        .collect();
    // A spreadsheet saves a title, or an empty row, as a line without labels.
    let has_labels = |line: &&Vec<String>| line[1..].iter().any(|label| !label.is_empty());
    let tops = lines.values().filter(has_labels);
    let mut tops = tops.map(|line| &line[width - 1]);
    if let Some(top) = tops.next()
        && tops.all(|other| other == top)
    {
        levels[width - 1] = Level::Top(top.clone());
    }
    Ok(levels)
}

fn read_lines(text: &str, separator: Option<Separator>, trim: bool) -> Result<Lines, Problem> {
    let hint = "write a value and the same number of labels in each line, with `;` between them, and no title";
    let malformed = |error: CsvError| Problem::new(error.to_string(), hint);
    let options = CsvOptions {
        separator,
        trim,
        header: Some(false),
        ..CsvOptions::default()
    };
    let mut lines = Lines::new();
    if text.trim().is_empty() {
        return Ok(lines);
    }
    let mut reader = Reader::open(text.as_bytes(), options).map_err(malformed)?;
    while reader.next_row().map_err(malformed)? {
        let number = reader.line();
        let labels: Vec<String> = reader
            .values()
            .map(|label| label.unwrap_or_default().to_owned())
            .collect();
        if labels.len() < 2 {
            return Err(Problem::new(
                format!("line {number} has the wrong number of labels"),
                hint,
            ));
        }
        let is_empty = labels.iter().all(String::is_empty);
        match lines.entry(labels[0].clone()) {
            Entry::Vacant(entry) => drop(entry.insert(labels)),
            Entry::Occupied(_) if is_empty => {}
            Entry::Occupied(_) => {
                return Err(Problem::new(
                    format!("line {number} repeats a value"),
                    "keep one line for each value",
                ));
            }
        }
    }
    Ok(lines)
}

#[cfg(test)]
mod tests {
    use tables::rows::Value;

    use super::*;

    #[test]
    fn reads_each_dialect() {
        for text in [
            "Lyon;Rhône, 69;*\nParis;Seine;*\n",
            "\"Lyon\";\"Rhône, 69\";\"*\"\r\n\"Paris\";\"Seine\";\"*\"\r\n\r\n",
            "Lyon ; Rhône, 69; *\nParis; \"Seine\";*",
            "Lyon,\"Rhône, 69\",*\nParis,Seine,*\n",
            "Lyon\tRhône, 69\t*\nParis\tSeine\t*\n",
            "sep=;\nVilles;;\n;;\nLyon;Rhône, 69;*\nParis;Seine;*\n;;\n",
        ] {
            let levels = parse_hierarchy(text).expect(text);
            let [_, Level::Hierarchy(lines, 1), Level::Top(top)] = &levels[..] else {
                panic!("{text}: {levels:?}");
            };
            assert_eq!(lines["Lyon"], ["Lyon", "Rhône, 69", "*"], "{text}");
            assert_eq!((&*lines["Paris"][1], &**top), ("Seine", "*"), "{text}");
        }
    }

    #[test]
    fn finds_a_value_with_spaces() {
        let levels = parse_hierarchy(" Lyon;Rhône;*\nParis;Seine;*\n").expect("parses");
        let apply = |level: usize| {
            let result = levels[level].apply(Some(Value::text(" Lyon")), &Default::default());
            result.expect("has a line").expect("a value").text
        };
        assert_eq!([apply(0), apply(1)], [" Lyon", "Rhône"]);
    }

    #[test]
    fn refuses_lines_that_do_not_fit() {
        for (text, problem) in [
            (
                "a;b;*\nc;*\n",
                "line 2, column 4: the row has 2 of 3 values",
            ),
            ("a;*\n\na;*\n", "line 3 repeats a value"),
            ("a\nb\n", "line 1 has the wrong number of labels"),
            ("\n", "the hierarchy is empty"),
        ] {
            let error = parse_hierarchy(text).expect_err(text).to_string();
            assert!(error.contains(problem), "{error}");
        }
    }
}
