//! Finds the patterns that begin in the folder of another tenant, as `repos/acme/{pushes.ref}` does for all but acme.

use std::{ffi::OsStr, fs, path::Path};

use super::{FilePattern, Tree, claims::Rivals};

impl Rivals<'_> {
    /// Returns true if a directory at the start of a pattern is named after another tenant, and one beside it after this one.
    ///
    /// The first sign alone would let a tenant that calls itself `uploads` take the files of all others away.
    pub(super) fn begins_at_neighbour(&self, tree: &Tree<'_>, pattern: &str) -> bool {
        let Tree::Live(root, _) = tree else {
            return false;
        };
        let start = root.join(FilePattern(pattern.to_owned()).directory());
        let has_own_neighbour = |folder: &Path| {
            let entries = fs::read_dir(folder.join("..")).into_iter().flatten();
            entries
                .flatten()
                .any(|entry| self.is_own_name(&entry.file_name()) == Some(true))
        };
        start.ancestors().any(|folder| {
            let name = folder.file_name().unwrap_or_default();
            self.is_own_name(name) == Some(false) && has_own_neighbour(folder)
        })
    }

    /// Returns `None` if a name is neither the id nor the label of any tenant.
    fn is_own_name(&self, name: &OsStr) -> Option<bool> {
        let ids = self.claims.labels.get(&name.to_str()?.to_lowercase())?;
        Some(ids.iter().any(|id| self.own.contains(&id.as_str())))
    }
}
