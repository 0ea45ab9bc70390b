//! The legend of a delivery: labels and links for the reader, as one comment in its schema (`docs/labels.md`).
//!
//! Earlier releases refuse new members of a manifest. For SQLite, they accept a comment only as a part of a `CREATE` statement.

use std::{collections::BTreeMap, fmt::Write};

use protocol::manifest::ForeignKey;
use serde::Serialize;

use crate::rows::RowSyntax;

const START: &str = "-- souverain legend 1 ";
/// Maximum length of the comment in bytes. It is far below the limit of an import for one statement.
const LEN_MAX: usize = 4 << 20;

/// Texts by their language. The empty language stands for all.
pub type Label = BTreeMap<String, String>;

/// Entries by the name of the table's stream.
#[derive(Debug, Default, Serialize)]
pub struct Legend(pub BTreeMap<String, TableLegend>);

#[derive(Debug, Default, Serialize)]
pub struct TableLegend {
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub label: Label,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub columns: BTreeMap<String, ColumnLegend>,
    /// References that are no foreign keys.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<ForeignKey>,
}

#[derive(Debug, Default, Serialize)]
pub struct ColumnLegend {
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub label: Label,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub values: BTreeMap<String, Label>,
}

#[derive(Debug, thiserror::Error)]
#[error("the labels of the map are left out: they need more than {} MiB", LEN_MAX >> 20)]
pub struct LegendTooLarge;

impl Legend {
    /// Adds the legend to the SQL before the rows, unless the legend is empty or the SQL creates nothing.
    pub fn insert(&self, syntax: RowSyntax, before: &mut String) -> Result<(), LegendTooLarge> {
        if self.0.is_empty() {
            return Ok(());
        }
        let line = self.to_comment();
        if line.len() > LEN_MAX {
            return Err(LegendTooLarge);
        }
        if let Some(position) = position(syntax, before) {
            before.insert_str(position, &line);
        }
        Ok(())
    }

    /// Returns a line of ASCII without a semicolon, which means the same in each encoding and to each client.
    fn to_comment(&self) -> String {
        let json = serde_json::to_string(self).expect("plain structures serialize");
        let mut line = START.to_owned();
        for unit in json.encode_utf16() {
            match u8::try_from(unit) {
                Ok(byte @ b' '..=b'~') if byte != b';' => line.push(char::from(byte)),
                _ => write!(line, "\\u{unit:04x}").expect("a string takes all text"),
            }
        }
        line + "\n"
    }
}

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
