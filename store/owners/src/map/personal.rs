//! The part of a map that declares personal data.

use std::collections::BTreeMap;

use serde::Deserialize;

/// A `[personal.TABLE]` table. `docs/subjects.md` describes the keys.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct PersonalTable {
    pub identifiers: Vec<String>,
    pub via: Vec<String>,
    pub about: Vec<String>,
    pub shared: bool,
    #[serde(rename = "names-owner")]
    pub names_owner: bool,
    #[serde(rename = "personal-without")]
    pub personal_without: Option<String>,
    #[serde(rename = "personal-via")]
    pub personal_via: Vec<String>,
    pub verified: Option<String>,
    pub provided: Vec<String>,
    pub hidden: Vec<String>,
    pub language: Option<String>,
    pub purpose: Option<String>,
    pub descriptions: BTreeMap<String, String>,
    pub erase: Option<Treatment>,
    pub overwrite: Vec<String>,
    pub replacements: BTreeMap<String, String>,
    pub ground: Option<String>,
    pub until: Option<String>,
    pub years: Option<u8>,
    pub since: Option<String>,
    /// `when` of the line in `[owners]`, for a stored erasure, whose map has no owners.
    #[serde(rename = "tenants-when")]
    pub tenants_when: BTreeMap<String, Vec<String>>,
}

/// Effect of an erasure on the rows of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Treatment {
    Delete,
    Overwrite,
    Keep,
}

impl PersonalTable {
    /// Returns true if the table has one row for each person.
    pub fn has_persons(&self) -> bool {
        let has_no_owner = self.about.is_empty() && self.personal_via.is_empty();
        !self.shared && self.via.is_empty() && (has_no_owner || !self.identifiers.is_empty())
    }

    pub fn has_links(&self) -> bool {
        !(self.via.is_empty() && self.identifiers.is_empty())
    }
}
