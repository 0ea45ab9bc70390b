//! Prints proposed rules.

use std::fmt::Write;

use toml_edit::{Array, Key};

use super::{PersonalTable, Treatment};

impl PersonalTable {
    /// Encodes the keys that a proposal can have.
    pub fn to_toml(&self, name: &str) -> String {
        let mut text = format!("\n[personal.{}]\n", Key::new(name));
        if self.shared {
            text += "shared = true\n";
        }
        if self.erase == Some(Treatment::Delete) {
            text += "erase = \"delete\"\n";
        }
        if self.erase == Some(Treatment::Overwrite) {
            text += "erase = \"overwrite\"\n";
        }
        for (key, columns) in [
            ("identifiers", &self.identifiers),
            ("via", &self.via),
            ("about", &self.about),
            ("personal-via", &self.personal_via),
            ("overwrite", &self.overwrite),
            ("provided", &self.provided),
            ("hidden", &self.hidden),
        ] {
            if !columns.is_empty() {
                let _ = writeln!(text, "{key} = {}", Array::from_iter(columns));
            }
        }
        if self.names_owner {
            text += "names-owner = true\n";
        }
        for (key, column) in [
            ("verified", &self.verified),
            ("language", &self.language),
            ("personal-without", &self.personal_without),
        ] {
            if let Some(column) = column {
                let _ = writeln!(text, "{key} = {}", toml_edit::Value::from(column));
            }
        }
        text
    }

    pub fn summary(&self) -> String {
        if let Some(column) = &self.personal_without {
            return format!(
                "records of tenants; without {column}, rows of persons, by {}",
                self.about.join(", ")
            );
        }
        if !self.overwrite.is_empty() {
            return format!(
                "records of tenants, in which an erasure overwrites {}",
                self.overwrite.join(", ")
            );
        }
        match (self.via.first(), self.identifiers.join(", ")) {
            _ if self.shared && self.erase.is_some() => {
                "shared: a row goes with the only person who refers to it".to_owned()
            }
            _ if self.shared => "shared: rows of persons refer to it".to_owned(),
            (Some(via), columns) if self.names_owner => {
                format!("rows of persons, via {via}, who are identified by {columns}")
            }
            (Some(via), _) => format!("rows of persons, via {via}"),
            _ if !self.personal_via.is_empty() => format!(
                "records of tenants, or rows of persons, via {}",
                self.personal_via.join(", ")
            ),
            _ if !self.has_persons() => {
                format!("rows that persons worked on, by {}", self.about.join(", "))
            }
            (None, columns) if columns.is_empty() => "persons".to_owned(),
            (None, columns) => format!("persons, identified by {columns}"),
        }
    }
}
