//! The part of a map that declares personal data.

use std::collections::BTreeMap;

use serde::Deserialize;

/// A `[personal.TABLE]` table. `docs/subjects.md` describes the keys.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct PersonalTable {
    pub(crate) identifiers: Vec<String>,
    pub(crate) via: Vec<String>,
    pub(crate) about: Vec<String>,
    pub(crate) shared: bool,
    #[serde(rename = "names-owner")]
    pub(crate) names_owner: bool,
    #[serde(rename = "personal-without")]
    pub(crate) personal_without: Option<String>,
    #[serde(rename = "personal-via")]
    pub(crate) personal_via: Vec<String>,
    pub(crate) verified: Option<String>,
    pub(crate) provided: Vec<String>,
    pub(crate) hidden: Vec<String>,
    pub(crate) language: Option<String>,
    pub(crate) purpose: Option<String>,
    pub(crate) descriptions: BTreeMap<String, String>,
    pub(crate) erase: Option<Treatment>,
    pub(crate) overwrite: Vec<String>,
    pub(crate) replacements: BTreeMap<String, String>,
    pub(crate) ground: Option<String>,
    pub(crate) until: Option<String>,
    pub(crate) years: Option<u8>,
    pub(crate) since: Option<String>,
    /// `when` of the line in `[owners]`, for a stored erasure, whose map has no owners.
    #[serde(rename = "tenants-when")]
    pub(crate) tenants_when: BTreeMap<String, Vec<String>>,
}

/// Effect of an erasure on the rows of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Treatment {
    Delete,
    Overwrite,
    Keep,
}

impl PersonalTable {
    /// Returns true if the table has one row for each person.
    pub(crate) fn has_persons(&self) -> bool {
        let has_no_owner = self.about.is_empty() && self.personal_via.is_empty();
        !self.shared && self.via.is_empty() && (has_no_owner || !self.identifiers.is_empty())
    }

    pub(crate) fn has_links(&self) -> bool {
        !(self.via.is_empty() && self.identifiers.is_empty())
    }
}
