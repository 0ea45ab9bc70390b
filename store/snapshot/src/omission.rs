//! Records in a manifest what the export of a tenant has left out.
//!
//! The records are among the warnings of the source, because older programs refuse new members. Snapshots keep their texts
//! for ever, so the wording may not change.

use protocol::manifest::{SourceWarning, WarningKind};

/// Start of the record of each kind.
const STARTS: [(OmissionKind, &str); 9] = [
    (OmissionKind::Tables, "the operator withholds tables: "),
    (
        OmissionKind::Undecided,
        "the operator has yet to decide on: ",
    ),
    (OmissionKind::Columns, "the operator withholds columns: "),
    (
        OmissionKind::ColumnsOfOthers,
        "rows of others lack columns: ",
    ),
    (
        OmissionKind::Rows,
        "rows that concern others are withheld: ",
    ),
    (
        OmissionKind::OwnerlessRows,
        "rows without a tenant are withheld: ",
    ),
    (OmissionKind::Links, "links to withheld rows are empty: "),
    (OmissionKind::Files, "files of the tenant are missing: "),
    (OmissionKind::Code, "the operator withholds code: "),
];

/// Maximum number of characters of a recorded key, type or path. These are values of rows, and a manifest has a limited size.
const VALUE_LEN_MAX: usize = 500;
/// Maximum number of bytes of the keys or types in the record of a table.
const KEYS_SIZE_MAX: usize = 2 << 10;
/// Maximum number of bytes of the paths in the record of a source.
const PATHS_SIZE_MAX: usize = 64 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum OmissionKind {
    /// The items are tables of which the tenant gets no rows. The name is empty.
    Tables,
    /// The map does not decide on a table, or on the types of its rows that the items name.
    Undecided,
    /// The items are columns that have placeholders, even in the tenant's own rows.
    Columns,
    /// The items are columns that have placeholders in the rows of persons, of the operator or of other tenants.
    ColumnsOfOthers,
    /// The items are keys of some rows that are left out because they refer to others.
    Rows,
    /// The items are tables whose rows without a tenant are left out. The name is empty.
    OwnerlessRows,
    /// The items are columns that are NULL where they would refer to a withheld row.
    Links,
    /// The items are some paths of a source that rows of the tenant name, and that were not found.
    Files,
    /// The items are pieces of the schema, such as `trigger orders.audit`, or only their kinds. The name is empty.
    Code,
}

/// Something that the snapshot of a tenant lacks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Omission {
    pub kind: OmissionKind,
    /// Table or source.
    pub name: String,
    /// Keys of rows and paths of files must stay encrypted.
    pub items: Vec<String>,
    /// Number of the tenant's rows or files, or 0 if it does not apply.
    pub count: u64,
}

/// Returns true for the record of an omission or of [blanks](crate::blanks). The export that wrote it has told the operator.
#[must_use]
pub fn is_record(warning: &SourceWarning) -> bool {
    crate::blanks::is_record(warning) || Omission::parse(warning).is_some()
}

impl Omission {
    /// Returns the record. It has all names of tables and columns, but only the first keys, types or paths.
    #[must_use]
    pub fn record(&self) -> SourceWarning {
        let start = STARTS.iter().find(|(kind, _)| *kind == self.kind);
        let (_, start) = start.expect("each kind has a start");
        let json = serde_json::json!([self.name, self.recorded_items(), self.count]);
        WarningKind::Other.with(format!("{start}{json}"))
    }

    /// Returns `None` for another warning.
    #[must_use]
    pub fn parse(warning: &str) -> Option<Self> {
        STARTS.iter().find_map(|&(kind, start)| {
            let (name, items, count) = serde_json::from_str(warning.strip_prefix(start)?).ok()?;
            Some(Self {
                kind,
                name,
                items,
                count,
            })
        })
    }

    fn recorded_items(&self) -> Vec<String> {
        let size_max = match self.kind {
            OmissionKind::Files => PATHS_SIZE_MAX,
            OmissionKind::Rows | OmissionKind::Undecided => KEYS_SIZE_MAX,
            _ => return self.items.clone(),
        };
        let mut size = 0;
        self.items
            .iter()
            .map(|item| String::from_iter(item.chars().take(VALUE_LEN_MAX)))
            .take_while(|item| {
                size += item.len() + 1;
                size <= size_max
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn record_of_many_long_values_is_small_and_keeps_their_number() {
        for kind in [
            OmissionKind::Files,
            OmissionKind::Rows,
            OmissionKind::Undecided,
        ] {
            let omission = Omission {
                kind,
                name: "media".to_owned(),
                items: vec!["𝄞".repeat(1000); 1000],
                count: 1000,
            };
            let record = omission.record();
            let parsed = Omission::parse(&record).expect("is a record");
            assert!(record.len() < 2 * PATHS_SIZE_MAX && !parsed.items.is_empty());
            assert_eq!(parsed.count, 1000);
        }
    }
}
