//! Parts of a schema that no changed copy has.

use std::collections::BTreeSet;

use super::{Cursor, Edit, Schema};

impl Schema {
    /// Returns edits that remove what no copy may contain: passwords for other servers, definers, virtual tables, and the second text of
    /// a statement, which other edits would miss.
    pub(crate) fn common_edits(&self) -> Vec<Edit> {
        let shadows: BTreeSet<&String> = self
            .tables
            .iter()
            .filter(|table| table.is_shadow)
            .flat_map(|table| &table.names)
            .collect();
        let declared = shadows
            .iter()
            .filter_map(|name| self.declarations.virtual_tables.get(*name));
        let mut edits: Vec<Edit> = declared.cloned().map(Edit::remove).collect();
        let lower_case: BTreeSet<String> = shadows
            .iter()
            .map(|name| name.to_ascii_lowercase())
            .collect();
        for statement in &self.script.statements {
            let mut cursor = Cursor(&statement.tokens);
            let is_removed = if cursor.take("CREATE TABLE") {
                cursor.name().is_some_and(|name| shadows.contains(&name))
            } else if cursor.take("CREATE TRIGGER") || cursor.take("CREATE VIEW") {
                !statement.names().is_disjoint(&lower_case)
            } else {
                cursor.take("CREATE USER MAPPING") || cursor.take("UPDATE")
            };
            edits.extend(is_removed.then(|| Edit::remove(statement.span.clone())));
            edits.extend(statement.definer.clone().map(Edit::remove));
        }
        edits
    }
}
