//! Selects the files of a tenant by patterns such as `uploads/{tenant_id}/**` and `uploads/{attachments.path}`.

mod claims;
mod digests;
mod expanded;
mod neighbours;
mod template;
mod tree;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Component, Path, PathBuf},
    str::FromStr,
};

use protocol::{
    manifest::{SourceMeta, WarningKind},
    paths::PathKind,
    selection::Selection,
};
use snapshot::{
    catalog::series::{FileSizes, Mount},
    source::{Source, SourceError},
    writing::SnapshotWriter,
};

pub use self::digests::{FileDigest, FileDigests};
pub use self::{claims::FileClaims, tree::Tree};
use self::{expanded::Expanded, tree::Glob};
use super::TenantSource;
use crate::PrivacyError;

/// Characters with a special meaning in patterns.
const SPECIAL: [char; 5] = ['*', '?', '[', '{', '\\'];

/// Pattern for paths, in which `{NAME}` stands for the tenant or for the values of a column.
#[derive(Clone, Debug)]
pub struct FilePattern(String);

impl FromStr for FilePattern {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        (!text.is_empty())
            .then(|| Self(text.to_owned()))
            .ok_or("the pattern is empty")
    }
}

impl FilePattern {
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns true if the pattern names neither the tenant nor a column.
    #[must_use]
    pub fn is_unnamed(&self) -> bool {
        !self.0.contains('{')
    }

    /// Returns the directory before the first special character.
    #[must_use]
    pub fn directory(&self) -> PathBuf {
        let plain = self.0.split(SPECIAL).next().unwrap_or_default();
        plain
            .rfind('/')
            .map_or(".", |slash| &plain[..slash.max(1)])
            .into()
    }
}

/// Paths in one tree.
#[derive(Default)]
struct Wanted {
    globs: Vec<Glob>,
    /// Paths from columns, each with the number of the rows that name it.
    files: BTreeMap<PathBuf, u64>,
    /// Number of paths from columns that lead out of the tree.
    outside: usize,
}

/// Files of a tenant.
#[derive(Default)]
pub struct SelectedFiles<'a> {
    /// A source for each tree in which the tenant has files. They follow its rows in the export.
    pub sources: Vec<Box<dyn Source + 'a>>,
    /// Warnings about the files that are left out because others have them too.
    pub disputes: Vec<String>,
    /// Number of the files of others that a pattern without the tenant matches, and that are left out.
    pub withheld: usize,
    /// Digests of the paths in each whole folder of the tenant, by its tree and its pattern in that tree.
    pub folders: BTreeMap<(String, String), FileDigests>,
}

impl<'a> TenantSource<'a> {
    /// A pattern applies to the trees whose path it begins with. If there is none, it is relative to each tree.
    pub fn select_files(
        &mut self,
        trees: &[Tree<'a>],
        claims: &FileClaims,
    ) -> Result<SelectedFiles<'a>, PrivacyError> {
        let mut selected = SelectedFiles::default();
        for tree in trees {
            let withheld = selected.withheld;
            let found = self.find_files(tree, trees, claims, &mut selected)?;
            if found.is_empty() {
                let name = tree.name();
                let what = format!("{name} is left out: no `--files` pattern matches a file in it");
                // Among all tenants, some have no files.
                if !self.is_divided && selected.withheld == withheld {
                    self.subset.warnings.push(WarningKind::Other.with(what));
                }
                continue;
            }
            let index = selected.sources.len() as u32 + 1;
            let inner: Box<dyn Source + 'a> = match tree {
                Tree::Live(root, disk) => disk.source(root, &found, index)?,
                Tree::Bucket(tree) => tree.source(&found, index)?,
                Tree::Stored(tree) => tree.source(Some(&found), index),
            };
            selected.sources.push(Box::new(TenantFiles {
                inner,
                scope: self.scope(),
            }));
        }
        Ok(selected)
    }

    /// Returns the paths of the tenant in one of the `trees`.
    ///
    /// A wildcard that reaches the files of others is a mistake of the operator, and fails. Users can write a column, and must
    /// not stop an export with it, so a disputed path in a row only gives a warning.
    fn find_files(
        &mut self,
        tree: &Tree<'a>,
        trees: &[Tree<'a>],
        claims: &FileClaims,
        selected: &mut SelectedFiles<'a>,
    ) -> Result<BTreeSet<PathBuf>, PrivacyError> {
        let names = self.placeholders();
        let patterns = tree.relative(&claims.patterns, trees);
        let mut wanted: [Wanted; 3] = Default::default();
        let [shared, by_id, by_column] = &mut wanted;
        for pattern in tree.relative(&claims.shared, trees) {
            self.expand(tree, &pattern, shared)?;
        }
        for pattern in &patterns {
            if names.iter().any(|(name, _)| pattern.contains(name)) {
                self.expand(tree, pattern, by_id)?;
            } else if pattern.contains('{') {
                self.expand(tree, pattern, by_column)?;
            }
        }
        let mut rivals =
            claims.rivals(&patterns, names.iter().map(|(_, id)| id.as_str()).collect());
        let mut found = tree.find(shared)?;
        let mut own = tree.find(by_id)?;
        rivals.refuse_overlap(tree, &own, &found)?;
        let name = tree.name();
        for glob in &by_id.globs {
            if let Some(folder) = glob.folder() {
                let mut matched = own.clone();
                matched.retain(|path| matches!(glob.selects(path, PathKind::Directory), Ok(true)));
                selected.folders.insert(
                    (name.to_string(), folder.to_owned()),
                    tree.path_digests(&matched)?,
                );
            }
        }
        found.append(&mut own);
        let mut withheld = BTreeSet::new();
        for pattern in patterns.iter().filter(|pattern| !pattern.contains('{')) {
            let mut unnamed = Wanted::default();
            self.expand(tree, pattern, &mut unnamed)?;
            let mut common = tree.find(&unnamed)?;
            common.retain(|path| !covers(&found, path));
            let whole = format!("{name}/{pattern}");
            if claims.is_for_all || !(rivals.has_own_id(&whole) || self.is_named_in(&whole)?) {
                if !claims.tolerates_unnamed {
                    rivals.refuse_neighbours(tree, pattern, &common, &found)?;
                }
                withheld.extend(rivals.withhold(tree, pattern, &mut common, &by_column.files)?);
            }
            found.append(&mut common);
        }
        let mut disputed = BTreeSet::new();
        for path in tree.find(by_column)? {
            if !covers(&found, &path)
                && (claims.mentions(&name, &path) > by_column.files[&path]
                    || rivals.of(&path, PathKind::File).is_some())
            {
                disputed.insert(path);
            } else {
                found.insert(path);
            }
        }
        selected.withheld += withheld.iter().filter(|path| !covers(&found, path)).count();
        for file in self.input.database.files() {
            tree.leave_out(&file, &mut found)?;
        }
        let named = BTreeSet::from_iter(wanted.iter().flat_map(|one| one.files.keys()));
        let missing =
            (named.into_iter()).filter(|path| !found.contains(*path) && !disputed.contains(*path));
        let missing = missing.count() + wanted.iter().map(|one| one.outside).sum::<usize>();
        if missing > 0 {
            self.subset
                .warnings
                .push(WarningKind::MissingFile.with(format!(
                    "paths in rows of the tenant that are not files in {name}: {missing}"
                )));
        }
        if let Some(first) = disputed.first() {
            selected.disputes.push(format!(
                "files in {name} that are left out because `--files` gives them to others too: {}, such as {first:?}; if several \
                 tenants may have them, name them with `--shared-files`",
                disputed.len()));
        }
        Ok(found)
    }

    /// Returns true if a directory in a pattern is a value in the tenant's own row, such as its slug.
    fn is_named_in(&mut self, pattern: &str) -> Result<bool, PrivacyError> {
        let Some((table, _)) = self.subset.scope.columns.key else {
            return Ok(false);
        };
        let table = &self.schema.tables[table];
        let columns = Vec::from_iter(0..table.columns.len());
        let names = Vec::from_iter(
            pattern
                .split('/')
                .filter(|name| name.contains(char::is_alphabetic)),
        );
        let mut is_named = false;
        self.subset.rows(&mut self.input, table, &columns, |row| {
            for &column in columns
                .iter()
                .filter(|_| self.subset.owns_alone(table, row.number))
            {
                is_named |= row.value(column)?.is_some_and(|value| {
                    names
                        .iter()
                        .any(|name| name.eq_ignore_ascii_case(&value.text))
                });
            }
            Ok(())
        })?;
        Ok(is_named)
    }

    /// Returns the names in braces that stand for the tenant, each with its value.
    fn placeholders(&self) -> Vec<(String, String)> {
        let tenant = self
            .tenant
            .iter()
            .map(|tenant| (format!("{{{}}}", tenant.column), tenant.value.clone()));
        let schema = self
            .subset
            .scope
            .own_schema
            .iter()
            .map(|name| ("{schema}".to_owned(), name.clone()));
        let mut names: Vec<_> = tenant.chain(schema).collect();
        let id = self.id.as_ref().unwrap_or(&names[0].1).clone();
        names.push(("{id}".to_owned(), id));
        names
    }

    /// Replaces the names in a pattern that is relative to a tree.
    fn expand(
        &mut self,
        tree: &Tree<'_>,
        pattern: &str,
        wanted: &mut Wanted,
    ) -> Result<(), PrivacyError> {
        let (before, column, after) = match Expanded::new(tree, pattern, &self.placeholders())? {
            Expanded::Glob(glob) => {
                wanted.globs.push(glob);
                return Ok(());
            }
            Expanded::Column {
                before,
                column,
                after,
            } => (before, column, after),
        };
        // A table of the tenant's schema needs no qualifier, so that a pattern serves each tenant.
        let own = self.subset.scope.own_schema.iter();
        let mut own =
            own.filter_map(|own| self.schema.find_column(&format!("{own}.{column}")).ok());
        for (table, column) in own
            .next()
            .map_or_else(|| self.schema.find_column(&column), Ok)?
        {
            self.subset.rows(&mut self.input, table, &[column], |row| {
                if let Some(value) = row.value(column)? {
                    match tree.path_of(&before, &value.text, &after) {
                        Some(path) => *wanted.files.entry(path).or_default() += 1,
                        None => wanted.outside += 1,
                    }
                }
                Ok(())
            })?;
        }
        Ok(())
    }
}

/// Returns the text before the first name in braces, that name, and the rest.
fn split_column(pattern: &str) -> Option<(&str, &str, &str)> {
    let (before, rest) = pattern.split_once('{')?;
    let (column, after) = rest.split_once('}')?;
    Some((before, column, after))
}

/// Returns true if a path is one of `paths`, or below one.
fn covers(paths: &BTreeSet<PathBuf>, path: &Path) -> bool {
    path.ancestors().any(|path| paths.contains(path))
}

fn is_inside(path: &Path) -> bool {
    path.components()
        .all(|part| matches!(part, Component::Normal(_) | Component::CurDir))
}

fn normal(path: &Path) -> PathBuf {
    path.components()
        .filter(|part| *part != Component::CurDir)
        .collect()
}

/// Files of one tenant, as a source that shares nothing with other exports of the tree.
struct TenantFiles<'a> {
    inner: Box<dyn Source + 'a>,
    scope: String,
}

impl Source for TenantFiles<'_> {
    fn size_hint(&self) -> Option<u64> {
        self.inner.size_hint()
    }

    fn identity(&self) -> Vec<u8> {
        [&self.inner.identity()[..], b"\0", self.scope.as_bytes()].concat()
    }

    fn part_identity(&self) -> Vec<u8> {
        self.identity()
    }

    fn selection(&self) -> Selection {
        Selection {
            only: [self.scope.clone()].into(),
            ..self.inner.selection()
        }
    }

    fn watch_mounts(&mut self, former: &[Mount]) {
        self.inner.watch_mounts(former);
    }

    fn file_sizes(&self) -> FileSizes {
        self.inner.file_sizes()
    }

    fn read(&mut self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError> {
        Ok(SourceMeta {
            selection: self.selection(),
            ..self.inner.read(output)?
        })
    }
}
