//! List of what a delivery includes. The entry of the delivery contains its digest.

use std::{collections::BTreeMap, fmt};

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contents {
    pub tables: Vec<Table>,
    /// Names of the tables of which the tenant gets no rows.
    pub withheld: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Table {
    pub name: String,
    pub rows: u64,
}

/// Change from one delivery to the next that can mean lost data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    /// The table as it was.
    pub table: Table,
    /// `None` if the table is gone or withheld.
    pub rows: Option<u64>,
}

#[derive(Serialize, Deserialize)]
struct Wire {
    v: u64,
    /// Keeps readers of the log from guessing the numbers.
    salt: String,
    #[serde(flatten)]
    contents: Contents,
}

impl Contents {
    pub(crate) fn encode(&self, salt: &[u8]) -> Vec<u8> {
        let wire = Wire {
            v: 1,
            salt: data_encoding::HEXLOWER.encode(salt),
            contents: self.clone(),
        };
        serde_json::to_vec(&wire).expect("plain structures serialize")
    }

    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        let wire: Wire = serde_json::from_slice(bytes).ok()?;
        (wire.v == 1).then_some(wire.contents)
    }

    /// Returns the tables of an earlier delivery that have disappeared, or lost at least half of their rows.
    #[must_use]
    pub fn losses(&self, earlier: &Self) -> Vec<Loss> {
        let now = self.tables.iter().map(|table| (&table.name, table.rows));
        let now: BTreeMap<_, _> = now.collect();
        let loss = |table: &Table| {
            let rows = now.get(&table.name).copied();
            let table = table.clone();
            (rows.is_none_or(|rows| table.rows > 0 && rows <= table.rows / 2))
                .then_some(Loss { table, rows })
        };
        earlier.tables.iter().filter_map(loss).collect()
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Table { name, rows: before } = &self.table;
        match self.rows {
            None => write!(
                f,
                "the table {name} has disappeared (rows before: {before})"
            ),
            Some(rows) => write!(
                f,
                "the table {name} has shrunk from {before} rows to {rows}"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_tables_that_disappear_or_shrink_by_half() {
        let contents = |tables: &[(&str, u64)]| Contents {
            tables: Vec::from_iter(tables.iter().map(|&(name, rows)| Table {
                name: name.to_owned(),
                rows,
            })),
            withheld: Vec::new(),
        };
        let before = contents(&[("a", 10), ("b", 10), ("c", 0), ("d", 0), ("e", 1), ("f", 3)]);
        let now = contents(&[("a", 5), ("b", 6), ("c", 0), ("e", 0), ("f", 2), ("g", 0)]);
        let losses = now.losses(&before).into_iter();
        let losses = Vec::from_iter(losses.map(|loss| (loss.table.name, loss.rows)));
        let expected = [("a", Some(5)), ("d", None), ("e", Some(0))];
        assert_eq!(losses, expected.map(|(name, rows)| (name.to_owned(), rows)));
    }
}
