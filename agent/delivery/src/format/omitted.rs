//! Data that a delivery lacks, as its signed contents name it.

use serde::{Deserialize, Serialize};
use snapshot::omission::{Omission, OmissionKind};

/// Part of the data that is withheld or missing. The fields are those of an [`Omission`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Omitted {
    pub kind: OmittedKind,
    pub name: String,
    pub items: Vec<String>,
    pub count: u64,
}

/// The kinds of [`OmissionKind`], and those of the other records in a manifest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum OmittedKind {
    Undecided,
    Files,
    Tables,
    Columns,
    ColumnsOfOthers,
    /// The items are columns, as `TABLE.COLUMN`, whose secrets are blank in rows of others.
    Secrets,
    Rows,
    OwnerlessRows,
    Links,
    HiddenObjects,
    LostFolder,
    OwnerlessFiles,
    Code,
    /// Kind of a later version.
    #[serde(other)]
    Other,
}

impl Omitted {
    #[must_use]
    pub fn new(kind: OmittedKind, items: Vec<String>) -> Self {
        Self {
            kind,
            name: String::new(),
            items,
            count: 0,
        }
    }

    /// Removes the keys of rows and the paths of files, because the contents are not encrypted.
    #[must_use]
    pub fn for_contents(mut self) -> Self {
        if self.kind.has_private_items() {
            self.items.clear();
        }
        self
    }
}

impl OmittedKind {
    #[must_use]
    pub fn has_private_items(self) -> bool {
        matches!(self, Self::Files | Self::Rows)
    }
}

impl From<Omission> for Omitted {
    fn from(omission: Omission) -> Self {
        let kind = match omission.kind {
            OmissionKind::Tables => OmittedKind::Tables,
            OmissionKind::Undecided => OmittedKind::Undecided,
            OmissionKind::Columns => OmittedKind::Columns,
            OmissionKind::ColumnsOfOthers => OmittedKind::ColumnsOfOthers,
            OmissionKind::Rows => OmittedKind::Rows,
            OmissionKind::OwnerlessRows => OmittedKind::OwnerlessRows,
            OmissionKind::Links => OmittedKind::Links,
            OmissionKind::Files => OmittedKind::Files,
            OmissionKind::Code => OmittedKind::Code,
        };
        Self {
            kind,
            name: omission.name,
            items: omission.items,
            count: omission.count,
        }
    }
}
