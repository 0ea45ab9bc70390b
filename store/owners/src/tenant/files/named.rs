//! Finds the files and folders that the rows of a tenant name, and those that it cannot get.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use protocol::manifest::{Omission, OmissionKind};
use protocol::{manifest::WarningKind, paths::PathKind};

use super::{
    FileClaims, Tree,
    claims::Rivals,
    covers,
    mentions::Mentions,
    row_pattern::{RowPattern, Target},
};
use crate::{PrivacyError, input::Row, subset::Subset, tenant::TenantSource};

/// Maximum number of paths in a warning.
const WARNED_PATHS_MAX: usize = 20;
/// Maximum number of paths in a manifest.
const RECORDED_PATHS_MAX: usize = 100;
/// Maximum number of characters that a message shows of a path or a key.
const TEXT_LEN_MAX: usize = 300;

/// Paths that the rows of one tenant name in one tree.
#[derive(Default)]
pub(super) struct Named {
    pub(super) mentions: Mentions,
    /// Existing paths, each with its text in the row. That text shows no name that a wildcard has found.
    pub(super) files: BTreeMap<PathBuf, String>,
    pub(super) folders: BTreeMap<PathBuf, String>,
    /// Paths of each pattern whose loss no row would show.
    pub(super) watched: BTreeMap<String, BTreeSet<PathBuf>>,
    /// Texts of the paths that were not found, each with its row and the cause.
    pub(super) missing: BTreeMap<String, String>,
}

/// Rows with the same target.
#[derive(Default)]
pub(super) struct Rows {
    count: u64,
    /// Key of the first row that gives the tenant the target.
    first: Option<String>,
}

impl TenantSource<'_> {
    /// Adds the paths that the selected rows name through a pattern, whose text is `text`.
    pub(super) fn add_named(
        &mut self,
        tree: &Tree<'_>,
        claims: &FileClaims,
        text: &str,
        pattern: &RowPattern,
        named: &mut Named,
    ) -> Result<(), PrivacyError> {
        let mut wanted = Vec::new();
        let targets = self.targets(pattern)?;
        claims.refresh(tree, pattern, targets.keys());
        for (target, rows) in targets {
            let paths = claims.locate(tree, pattern, &target)?;
            for path in &paths {
                named.mentions.add(path, pattern.is_folder, rows.count);
            }
            wanted.extend(rows.first.map(|row| (target, row, paths)));
        }
        let mut existing =
            BTreeSet::from_iter(wanted.iter().flat_map(|(.., paths)| paths).cloned());
        if pattern.is_folder {
            existing = tree.folders_with_files(&existing)?;
        } else if !pattern.has_wildcards() || matches!(tree, Tree::Live(..)) {
            existing = tree.regular_files(&existing)?;
        }
        // A tenant has no folder before its first upload.
        let key = self.subset.scope.columns.key;
        let is_own_folder = (pattern.is_folder
            || text.rsplit('}').next().is_some_and(|end| end.contains('*')))
            && key.is_some_and(|(at, _)| {
                self.schema
                    .named(&pattern.table)
                    .iter()
                    .any(|table| table.index == at)
            });
        for (target, row, paths) in wanted {
            let mut shown = target.text();
            shown.extend(pattern.is_folder.then_some('/'));
            let found = if pattern.is_folder {
                &mut named.folders
            } else {
                &mut named.files
            };
            found.extend(
                paths
                    .iter()
                    .filter(|path| existing.contains(*path))
                    .map(|path| (path.clone(), shown.clone())),
            );
            if paths.iter().any(|path| existing.contains(path)) {
                continue;
            }
            if let Some(link) = tree.link_in(paths.first().unwrap_or(&pattern.start())) {
                named.missing.insert(
                    shown,
                    format!("{row}; {link:?} is a symbolic link: mount its target there"),
                );
            } else if !(target.is_optional || (is_own_folder && target.is_valid)) {
                named.missing.insert(shown, row);
            }
        }
        if is_own_folder || pattern.fields.iter().any(|field| field.is_optional) {
            named
                .watched
                .insert(text.trim_end_matches("/**").to_owned(), existing);
        }
        Ok(())
    }

    /// Tells both sides of the `missing` paths, and the tenant of the `disputed` ones. `source` is the name of the tree in the snapshot.
    pub(super) fn report_missing(
        &mut self,
        tree: &Tree<'_>,
        source: &str,
        missing: &BTreeMap<String, String>,
        disputed: &BTreeMap<PathBuf, String>,
    ) {
        let short = |text: &String| format!("{text:.TEXT_LEN_MAX$}");
        if !missing.is_empty() {
            let examples = missing
                .iter()
                .take(WARNED_PATHS_MAX)
                .map(|(path, row)| format!("{:?} ({row})", short(path)));
            let mut text = format!(
                "paths in rows of the tenant that are not files in {}: {}, such as {}",
                tree.name(),
                missing.len(),
                Vec::from_iter(examples).join(", ")
            );
            if missing.keys().any(|path| path.ends_with('/')) {
                text += "; if a row needs no folder, write {TABLE.COLUMN|optional} in the pattern";
            }
            self.subset
                .warnings
                .push(WarningKind::MissingFile.with(text));
        }
        let all = BTreeSet::from_iter(missing.keys().chain(disputed.values()));
        if !all.is_empty() {
            self.omissions.push(Omission {
                kind: OmissionKind::Files,
                name: source.to_owned(),
                count: all.len() as u64,
                items: all
                    .into_iter()
                    .take(RECORDED_PATHS_MAX)
                    .map(short)
                    .collect(),
            });
        }
    }

    pub(super) fn targets(
        &mut self,
        pattern: &RowPattern,
    ) -> Result<BTreeMap<Target, Rows>, PrivacyError> {
        let mut targets = BTreeMap::<Target, Rows>::new();
        let subset = &self.subset;
        for table in pattern.tables(&self.schema, subset.scope.own_schema.as_deref())? {
            let columns = pattern.columns(table)?;
            let read = Vec::from_iter(BTreeSet::from_iter(
                columns.iter().chain(&table.primary).copied(),
            ));
            let is_by_key =
                pattern.is_folder || columns.iter().all(|column| table.primary.contains(column));
            if !subset.has_table(table) {
                continue;
            }
            // The real values of withheld columns show that no other tenant names these files.
            self.input.rows(table, &read, |row| {
                if !subset.is_selected(table, row.number) {
                    return Ok(());
                }
                let unlinked = subset.unlinked_columns(table, row.number);
                let hides = |column: usize| subset.hides(table, row.number, column);
                let is_hidden = columns
                    .iter()
                    .any(|column| hides(*column) || unlinked.contains(column));
                // The key of somebody else's row gives no right to its files.
                if !subset.owns_alone(table, row.number)
                    && (is_hidden
                        || (is_by_key && (0..table.columns.len()).any(hides))
                        || ((pattern.is_folder || pattern.has_wildcards())
                            && is_of_other_tenant(subset, row)))
                {
                    return Ok(());
                }
                for target in pattern.targets_of(row, &columns)? {
                    let rows = targets.entry(target).or_default();
                    rows.count += 1;
                    if !is_hidden && rows.first.is_none() {
                        rows.first = Some(name_of(row)?);
                    }
                }
                Ok(())
            })?;
        }
        Ok(targets)
    }
}

impl Named {
    pub(super) fn paths(&self) -> impl Iterator<Item = PathBuf> {
        self.files.keys().chain(self.folders.keys()).cloned()
    }

    /// Adds the paths that only this tenant gets to those that it has `found`. Returns the others, each with its text in the row.
    pub(super) fn settle(
        &self,
        tree: &Tree<'_>,
        rivals: &mut Rivals<'_>,
        found: &mut BTreeSet<PathBuf>,
    ) -> Result<BTreeMap<PathBuf, String>, PrivacyError> {
        let name = tree.name();
        let mut is_disputed = |path: &Path, kind: PathKind| {
            let is_folder = kind == PathKind::Directory;
            !covers(found, path)
                && (rivals.claims.mentions(&name, path, is_folder)
                    > self.mentions.count(path, is_folder)
                    || rivals.of(path, kind).is_some())
        };
        let mut own = Vec::new();
        let mut disputed = BTreeMap::new();
        for (path, text) in &self.files {
            if is_disputed(path, PathKind::File) {
                disputed.insert(path.clone(), text.clone());
            } else {
                own.push(path.clone());
            }
        }
        let mut contents = BTreeMap::new();
        tree.visit(
            &self.folders.keys().cloned().collect(),
            true,
            |path, kind| {
                if kind != PathKind::Directory {
                    contents.insert(path.to_owned(), is_disputed(path, kind));
                }
            },
        )?;
        for (folder, text) in &self.folders {
            let inside = contents
                .range(folder.clone()..)
                .take_while(|(path, _)| path.starts_with(folder));
            let (lost, kept): (Vec<_>, Vec<_>) = inside.partition(|(_, is_disputed)| **is_disputed);
            if lost.is_empty() {
                own.push(folder.clone());
            } else if lost.len() < kept.len() {
                own.extend(kept.into_iter().map(|(path, _)| path.clone()));
                disputed.extend(
                    lost.into_iter()
                        .map(|(path, _)| (path.clone(), format!("{text}*"))),
                );
            } else {
                // The tenant may have taken the name of a common folder, so the files that no row names stay behind too.
                disputed.insert(folder.clone(), text.clone());
            }
        }
        found.extend(own);
        Ok(disputed)
    }
}

/// Takes a row that is not the tenant's alone.
fn is_of_other_tenant(subset: &Subset, row: Row<'_>) -> bool {
    subset.is_foreign(row.table, row.number)
        || subset
            .scope
            .columns
            .key
            .is_some_and(|(table, _)| table == row.table.index)
}

/// Names a row by its key, as in `docs id=7`.
fn name_of(row: Row<'_>) -> Result<String, PrivacyError> {
    let mut words = vec![row.table.name().to_owned()];
    for &column in &row.table.primary {
        let value = row
            .value(column)?
            .map(|value| value.text)
            .unwrap_or_default();
        words.push(format!(
            "{}={value:.TEXT_LEN_MAX$}",
            row.table.columns[column].name
        ));
    }
    Ok(words.join(" "))
}
