//! Results of updating and verifying a live copy.

use std::fmt;

use serde::Serialize;

use crate::text::Printable;

/// Maximum number of differences that a report names.
const NAMED_MAX: usize = 1000;

#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct Report {
    pub tenant: String,
    pub target: String,
    pub plan: String,
    pub cid: String,
    pub outcome: Outcome,
    /// Number of tables or files that differed from the delivery.
    pub differing: usize,
    /// The first 1,000 of them.
    pub differences: Vec<Difference>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Outcome {
    #[default]
    Updated,
    Verified,
    Edited,
    Repaired,
}

/// A change that was written, or that a repair would write.
#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
#[non_exhaustive]
pub enum Difference {
    Table {
        table: String,
        inserted: u64,
        updated: u64,
        deleted: u64,
        schema_differs: bool,
    },
    File {
        file: String,
        deleted: bool,
    },
}

impl Report {
    pub fn add(&mut self, difference: Difference) {
        self.differing += 1;
        if self.differences.len() < NAMED_MAX {
            self.differences.push(difference);
        }
    }

    pub fn add_file(&mut self, path: &[u8], deleted: bool) {
        let file = String::from_utf8_lossy(path).into_owned();
        self.add(Difference::File { file, deleted });
    }
}

/// Prints one line, and for edits one more for each table or file.
impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = match self.outcome {
            Outcome::Updated => "updated",
            Outcome::Verified => "verified",
            Outcome::Edited => "edited",
            Outcome::Repaired => "repaired",
        };
        write!(
            f,
            "{verb}: live copy {} of {}",
            Printable(&self.target),
            self.cid
        )?;
        match self.differences.first() {
            Some(Difference::Table { .. }) => write!(f, ", changed tables: {}", self.differing)?,
            Some(Difference::File { .. }) => write!(f, ", changed files: {}", self.differing)?,
            None => {}
        }
        if self.outcome == Outcome::Updated {
            return Ok(());
        }
        for difference in &self.differences {
            match difference {
                Difference::File { file, .. } => write!(f, "\n  {}", Printable(file))?,
                Difference::Table {
                    table,
                    inserted,
                    updated,
                    deleted,
                    schema_differs,
                } => {
                    let schema = if *schema_differs {
                        "the table is gone or altered; "
                    } else {
                        ""
                    };
                    write!(
                        f,
                        "\n  {}: {schema}rows missing: {inserted}, changed: {updated}, added: {deleted}",
                        Printable(table)
                    )?;
                }
            }
        }
        Ok(())
    }
}
