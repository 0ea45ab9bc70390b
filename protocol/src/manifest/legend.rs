//! Labels and links of a delivery, for the reader (`docs/labels.md`).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::ForeignKey;

/// Texts by their language. The empty language stands for all.
pub type Label = BTreeMap<String, String>;

/// Entries by the name of the table's stream.
pub type Legend = BTreeMap<String, TableLegend>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct TableLegend {
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub label: Label,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub columns: BTreeMap<String, ColumnLegend>,
    /// References that are no foreign keys.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<ForeignKey>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ColumnLegend {
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub label: Label,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub values: BTreeMap<String, Label>,
}
