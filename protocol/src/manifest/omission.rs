//! Data that the snapshot of a tenant lacks, as its manifest and the signed contents of its delivery name it.

use serde::{Deserialize, Serialize};

/// Maximum number of characters of a recorded key, type or path. These are values of rows, and a manifest has a limited size.
const VALUE_LEN_MAX: usize = 500;
/// Maximum number of bytes of the keys or types in the omission of a table.
const KEYS_SIZE_MAX: usize = 2 << 10;
/// Maximum number of bytes of the paths in the omission of a source.
const PATHS_SIZE_MAX: usize = 64 << 10;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Omission {
    pub kind: OmissionKind,
    /// Table or source, or empty if the items name them.
    pub name: String,
    /// Keys of rows and paths of files must stay encrypted.
    pub items: Vec<String>,
    /// Number of the tenant's rows or files, or 0 if it does not apply.
    pub count: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OmissionKind {
    /// The map does not decide on a table, or on the types of its rows that the items name.
    Undecided,
    /// The items are some paths of a source that rows of the tenant name, and that were not found.
    Files,
    /// The items are tables of which the tenant gets no rows.
    Tables,
    /// The items are columns that have placeholders, even in the tenant's own rows.
    Columns,
    /// The items are columns that have placeholders in the rows of persons, of the operator or of other tenants.
    ColumnsOfOthers,
    /// The item is a `TABLE.COLUMN` that is blank in the rows of others.
    Secrets,
    /// The item is a `TABLE.COLUMN` whose secret members of JSON are blank.
    SecretMembers,
    /// The item is a `TABLE.COLUMN` that is blank in settings with the name of a secret.
    SecretSettings,
    /// The item is a `TABLE.COLUMN` that is blank in settings with a secret in their text.
    SecretTexts,
    /// The items are keys of some rows that are left out because they refer to others.
    Rows,
    /// The items are tables whose rows without a tenant are left out.
    OwnerlessRows,
    /// The items are columns that are NULL where they would refer to a withheld row.
    Links,
    /// This and the next two stand for [warnings](super::WarningKind::gap) in the signed contents.
    HiddenObjects,
    LostFolder,
    OwnerlessFiles,
    /// The items are pieces of the schema, such as `trigger orders.audit`, or only their kinds.
    Code,
    /// All data, for a program that cannot read the manifest. Only the encoded contents have it.
    Format,
    /// Kind of a later version.
    #[serde(other)]
    Other,
}

impl Omission {
    #[must_use]
    pub fn new(kind: OmissionKind, items: Vec<String>) -> Self {
        Self {
            kind,
            name: String::new(),
            items,
            count: 0,
        }
    }

    /// Keeps all names of tables and columns, but only the first keys, types or paths.
    #[must_use]
    pub fn for_manifest(&self) -> Self {
        let size_max = match self.kind {
            OmissionKind::Files => PATHS_SIZE_MAX,
            OmissionKind::Rows | OmissionKind::Undecided => KEYS_SIZE_MAX,
            _ => return self.clone(),
        };

        let mut size = 0;
        let items = self
            .items
            .iter()
            .map(|item| item.chars().take(VALUE_LEN_MAX).collect::<String>())
            .take_while(|item| {
                size += item.len() + 1;
                size <= size_max
            });
        Self {
            items: items.collect(),
            name: self.name.clone(),
            ..*self
        }
    }

    /// Removes the keys of rows and the paths of files, because the contents are not encrypted.
    #[must_use]
    pub fn for_contents(mut self) -> Self {
        self.kind = self.kind.general();
        if self.kind.has_private_items() {
            self.items.clear();
        }
        self
    }
}

impl OmissionKind {
    /// Returns [`Self::Secrets`] for each kind of blank. Only a put-back tells them apart.
    #[must_use]
    pub fn general(self) -> Self {
        match self {
            Self::SecretMembers | Self::SecretSettings | Self::SecretTexts => Self::Secrets,
            other => other,
        }
    }

    #[must_use]
    pub fn has_private_items(self) -> bool {
        matches!(self, Self::Files | Self::Rows)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn omission_of_many_long_values_is_small_and_keeps_their_number() {
        for kind in [
            OmissionKind::Files,
            OmissionKind::Rows,
            OmissionKind::Undecided,
        ] {
            let omission = Omission {
                count: 1000,
                ..Omission::new(kind, vec!["𝄞".repeat(1000); 1000])
            };
            let Omission { items, count, .. } = omission.for_manifest();
            assert!((1..=PATHS_SIZE_MAX).contains(&items.concat().len()));
            assert_eq!(count, 1000);
        }
    }
}
