//! Counts remarkable cells by table and column, for one warning.

use std::fmt;

/// Maximum number of columns that a warning names.
const NAMED_MAX: usize = 10;

#[derive(Debug, Default)]
pub(crate) struct Tally {
    named: Vec<String>,
    other_columns: u64,
    other_cells: u64,
}

impl Tally {
    pub(crate) fn add(&mut self, table: &str, column: &str, cells: u64) {
        if cells == 0 {
            return;
        }
        if self.named.len() < NAMED_MAX {
            let cells = counted(cells, "cell");
            let place = format!("{cells} in column \"{column:.80}\" of {table:.130}");
            self.named.push(place);
        } else {
            self.other_columns += 1;
            self.other_cells += cells;
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.named.is_empty()
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.named.join(", "))?;
        if self.other_columns > 0 {
            let cells = counted(self.other_cells, "cell");
            let columns = counted(self.other_columns, "other column");
            write!(f, ", and {cells} in {columns}")?;
        }
        Ok(())
    }
}

fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
