//! Reads the files that list the coarser labels of each value.

use std::{collections::HashMap, sync::Arc};

use super::{generalize::Level, invalid};
use crate::Problem;

/// Parses a hierarchy in the format of ARX: each line has a value and its labels, with `;` between them.
pub(super) fn parse_hierarchy(text: &str) -> Result<Vec<Level>, Problem> {
    let (mut lines, mut width) = (HashMap::new(), None);
    for (number, line) in (1..)
        .zip(text.trim_start_matches('\u{feff}').lines())
        .filter(|(_, line)| !line.is_empty())
    {
        let labels: Vec<String> = line.split(';').map(str::to_owned).collect();
        if labels.len() < 2 || labels.len() != *width.get_or_insert(labels.len()) {
            return Err(Problem::new(
                format!("line {number} has the wrong number of labels"),
                "write a value and the same number of labels in each line, with `;` between them",
            ));
        }
        if lines.insert(labels[0].clone(), labels).is_some() {
            return Err(Problem::new(
                format!("line {number} repeats a value"),
                "keep one line for each value",
            ));
        }
    }
    let (lines, width) = (
        Arc::new(lines),
        width.ok_or_else(|| invalid("the hierarchy is empty"))?,
    );
    let mut levels: Vec<Level> = (0..width)
        .map(|level| Level::Hierarchy(lines.clone(), level))
        .collect();
    let mut tops = lines.values().map(|line| &line[width - 1]);
    if let Some(top) = tops.next()
        && tops.all(|other| other == top)
    {
        levels[width - 1] = Level::Top(top.clone());
    }
    Ok(levels)
}
