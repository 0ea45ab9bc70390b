//! The legend of a snapshot of version 2, which is a comment in its schema (`docs/labels.md`).

use crate::rows::RowSyntax;

const START: &str = "-- souverain legend 1 ";

/// Removes the legend from the SQL before the rows. A copy that is made from this SQL can lack some of its tables.
pub fn remove(syntax: RowSyntax, before: &mut String) {
    let Some((start, rest)) = before.split_once(START) else {
        return;
    };
    let Some((_, end)) = rest.split_once('\n') else {
        return;
    };
    let without = [start, end].concat();
    // In any other place, the same words belong to the database.
    if position(syntax, &without) == Some(start.len()) {
        *before = without;
    }
}

fn position(syntax: RowSyntax, sql: &str) -> Option<usize> {
    let mut starts = syntax
        .statements(sql)
        .ok()?
        .into_iter()
        .map(|span| span.start);
    starts.find(|&start| sql[start..].starts_with("CREATE "))
}
