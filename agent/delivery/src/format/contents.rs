//! List of what a delivery includes. The entry of the delivery contains its digest.

use std::collections::BTreeMap;

use protocol::manifest::{Omission, OmissionKind};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contents {
    pub tables: Vec<Table>,
    /// Hash of the columns of each table, in the same order. It shows a table that has got another name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub shapes: Vec<u32>,
    /// Names of the tables of which the tenant gets no rows.
    pub withheld: Vec<String>,
    /// Names of the tables whose rows the application deletes routinely.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub purged: Vec<String>,
    /// All that is withheld or missing, without keys and paths.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub omissions: Vec<Omission>,
    /// A random mark for each table with unexplained rows. It changes when rows of this tenant may have joined them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub orphan_marks: BTreeMap<String, u32>,
    /// `None` if this delivery itself tells of all rows that have lost their owner.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub orphan_check: Option<OrphanCheck>,
}

/// Delivery that tells of the rows which an earlier one lacks because of a broken foreign key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OrphanCheck {
    Next,
    /// The next one that does not say this too.
    #[serde(other)]
    Later,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Table {
    pub name: String,
    pub rows: u64,
}

#[derive(Serialize, Deserialize)]
struct Wire {
    v: u64,
    /// Keeps readers of the log from guessing the numbers.
    salt: String,
    /// True if the server has made notes of the persons in the delivery. Earlier releases made none.
    #[serde(default)]
    noted: bool,
    #[serde(flatten)]
    contents: Contents,
}

impl Contents {
    pub(crate) fn encode(&self, salt: &[u8]) -> Vec<u8> {
        let mut wire = Wire {
            v: 1,
            salt: data_encoding::HEXLOWER.encode(salt),
            noted: true,
            contents: self.clone(),
        };
        // A node shows the items of a kind that it does not know.
        let advice = vec!["upgrade it to open this delivery".to_owned()];
        let omissions = &mut wire.contents.omissions;
        omissions.push(Omission::new(OmissionKind::Format, advice));
        serde_json::to_vec(&wire).expect("plain structures serialize")
    }

    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        Self::parse_noted(bytes).map(|(contents, _)| contents)
    }

    /// Returns the list, and true if the server has made notes of the persons in its delivery.
    pub(crate) fn parse_noted(bytes: &[u8]) -> Option<(Self, bool)> {
        let mut wire: Wire = serde_json::from_slice(bytes).ok()?;
        let omissions = &mut wire.contents.omissions;
        omissions.retain(|omission| omission.kind != OmissionKind::Format);
        (wire.v == 1).then_some((wire.contents, wire.noted))
    }
}
