//! Makes the names of checks unique in a database, as MySQL needs. In MariaDB, each table can have a `CONSTRAINT_1`.

use std::collections::HashMap;

use tables::sql::ElementKind;

use crate::mysql::definition::Definition;

/// Number of characters of a name that leave room for a number.
const STEM_LEN_MAX: usize = 56;

#[derive(Default)]
pub(super) struct CheckNames {
    /// New name of each table's check. A table can be adapted twice.
    given: HashMap<(String, String), String>,
    /// Names in use, in lower case, each with the last number that was added to it.
    taken: HashMap<String, u32>,
}

impl CheckNames {
    /// Adds a number to the names that another table has. Returns a warning if there are any.
    pub(super) fn make_unique(&mut self, table: &mut Definition) -> Option<String> {
        let mut has_renamed = false;
        let checks = table
            .items
            .iter_mut()
            .filter(|item| item.kind == ElementKind::Check);
        for name in checks.filter_map(|item| item.name.as_mut()) {
            let key = (table.name.clone(), name.clone());
            let new = self
                .given
                .get(&key)
                .cloned()
                .unwrap_or_else(|| self.take(name));
            has_renamed |= new != *name;
            name.clone_from(&new);
            self.given.insert(key, new);
        }
        has_renamed.then(|| "in MySQL, checks of several tables cannot have one name: the later ones get a number".to_owned())
    }

    fn take(&mut self, name: &str) -> String {
        let mut new = name.to_owned();
        while self.taken.contains_key(&new.to_lowercase()) {
            let number = self.taken.entry(name.to_lowercase()).or_default();
            *number += 1;
            new = format!("{name:.STEM_LEN_MAX$}_{number}");
        }
        self.taken.insert(new.to_lowercase(), 1);
        new
    }
}
