//! Finds the files that the rows of a person name, by patterns such as `uploads/{attachments.path}`.

mod disk;
mod pattern;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use snapshot::disk::deletion::refuse_home;

use self::pattern::Target;
pub(crate) use self::{
    disk::{Kind, OwnFile, delete},
    pattern::{Pattern, TablePattern},
};
use super::{found::Found, search::Search};
use crate::StoredMap;
use owners::{PrivacyError, Problem, subset::RowSet};

/// Files by their absolute paths.
pub(crate) type Files = BTreeMap<PathBuf, OwnFile>;

/// Adds a pattern to each database that has its columns. Fails if none has them.
pub(crate) fn add_to_all(pattern: &Pattern, searches: &mut [Search<'_>]) -> Result<(), Problem> {
    let results: Vec<_> = searches
        .iter_mut()
        .map(|search| search.add_pattern(pattern))
        .collect();
    results.into_iter().reduce(Result::or).unwrap_or(Ok(()))
}

impl Search<'_> {
    pub(crate) fn add_pattern(&mut self, pattern: &Pattern) -> Result<(), Problem> {
        if (self.patterns.iter()).all(|known| known.is_upload || known.pattern != *pattern) {
            let resolved = pattern.resolve(self)?;
            self.patterns.extend(resolved);
        }
        Ok(())
    }

    /// Adds the uploads of the plan. Those in the records of tenants only keep their files from being erased.
    pub(crate) fn add_uploads(&mut self, stored: &StoredMap) {
        let tenant = format!("{{{}}}", stored.map.tenant.as_deref().unwrap_or("id"));
        for text in stored.uploads() {
            let names = text.split('{').skip(1);
            let names = names.filter_map(|rest| rest.split(['|', '}']).next());
            let name = names.filter(|name| name.contains('.')).last();
            let columns = name.iter().flat_map(|name| self.schema.columns_named(name));
            let mut columns: Vec<_> = columns.map(|(table, at)| (table.index, at)).collect();
            // The folder of a tenant is no person's, and protects none of her files in it.
            if (columns.iter())
                .all(|(table, _)| self.is_tenant_table[*table] && !self.has_own_files(*table))
            {
                continue;
            }

            let pattern = Pattern::new(&text.replace("{id}", &tenant));
            let Ok(resolved) = pattern.and_then(|pattern| pattern.resolve(self)) else {
                columns.retain(|(table, _)| self.has_own_files(*table));
                self.remote_uploads.extend(columns);
                continue;
            };
            for mut pattern in resolved {
                pattern.is_upload = true;
                pattern.only_protects = !self.has_own_files(pattern.table);
                self.patterns.push(pattern);
            }
        }
    }

    /// Returns true if rows of a table can be a person's as a whole.
    fn has_own_files(&self, table: usize) -> bool {
        self.map.rules[table].as_ref().is_some_and(|rule| {
            rule.treatment.is_some()
                && rule.overwrite.is_empty()
                && (!self.map.has_records(table)
                    || rule.personal_without.is_some()
                    || !rule.personal_via.is_empty())
        })
    }

    /// Returns the existing files that some rows name.
    pub(crate) fn files_of(&mut self, found: &Found, rows: &RowSet) -> Result<Files, PrivacyError> {
        for &(table, column) in &self.remote_uploads {
            let table = &self.schema.tables[table];
            Self::read(&mut self.input, &found.graph, table, rows, |_, row| {
                if row.value(column)?.is_some_and(|path| !path.text.is_empty()) {
                    self.missed_uploads.insert(table.label(column));
                }
                Ok(())
            })?;
        }

        let (mut files, database) = (Files::new(), self.input.database.files());
        for pattern in self.patterns.iter().filter(|known| !known.only_protects) {
            let (table, mut targets) = (&self.schema.tables[pattern.table], Vec::new());
            Self::read(&mut self.input, &found.graph, table, rows, |_, row| {
                targets.extend(pattern.targets(row, &mut self.tenants)?);
                Ok(())
            })?;
            let (root, mut missing) = (pattern.pattern.root(), 0);
            for target in targets {
                let mut named = disk::find(root, &target)?;
                named.retain(|file| {
                    !database.contains(&file.path()) && refuse_home(&file.path()).is_ok()
                });
                missing += u64::from(named.is_empty() && !matches!(target, Target::Glob(_)));
                for mut file in named {
                    // Nobody has confirmed that users cannot write the column of an upload.
                    file.is_exact &= !pattern.is_upload;
                    let known = files.entry(file.path()).or_insert(file.clone());
                    known.is_exact |= file.is_exact;
                }
            }
            self.warnings.extend((missing > 0).then(|| {
                format!(
                    "paths in rows of {} that are not files in {}: {missing}",
                    table.name(),
                    root.display()
                )
            }));
        }
        Ok(files)
    }

    /// Returns those of the paths that a row outside of `rows` names.
    pub(crate) fn named_by_others(
        &mut self,
        found: &Found,
        rows: &RowSet,
        files: &Files,
    ) -> Result<BTreeSet<PathBuf>, PrivacyError> {
        let mut named = BTreeSet::new();
        let texts: BTreeMap<&[u8], &Path> = files
            .keys()
            .map(|path| (path.as_os_str().as_encoded_bytes(), &**path))
            .collect();
        for pattern in self.patterns.iter().filter(|_| !files.is_empty()) {
            let (table, root) = (&self.schema.tables[pattern.table], pattern.pattern.root());
            // The graph has no rows of a table that is not linked to personal data.
            let numbers = &found.graph.rows[table.index];
            self.input.rows(table, &pattern.columns(), |row| {
                if !numbers.is_empty() && rows.contains(numbers.start + row.number) {
                    return Ok(());
                }
                for target in pattern.targets(row, &mut self.tenants)? {
                    match target {
                        Target::File(path) => named
                            .extend(Some(root.join(path)).filter(|path| files.contains_key(path))),
                        // The application would follow such a path.
                        Target::Outside(path) => named.extend(
                            root.join(path)
                                .canonicalize()
                                .ok()
                                .filter(|path| files.contains_key(path)),
                        ),
                        Target::Glob(glob) => {
                            let prefix = root.join(&glob.prefix);
                            let prefix = prefix.as_os_str().as_encoded_bytes();
                            let near = texts
                                .range(prefix..)
                                .take_while(|(text, _)| text.starts_with(prefix));
                            let near = near.filter_map(|(_, path)| path.strip_prefix(root).ok());
                            named.extend(
                                near.filter(|path| glob.selects(path))
                                    .map(|path| root.join(path)),
                            );
                        }
                    }
                }
                Ok(())
            })?;
        }
        Ok(named)
    }
}
