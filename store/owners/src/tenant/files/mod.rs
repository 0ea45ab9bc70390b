//! Selects the files of a tenant by patterns such as `uploads/{tenant_id}/**` and `uploads/{attachments.path}`.

mod claims;
mod digests;
mod expanded;
mod folder_index;
pub(super) mod listing;
mod mentions;
mod named;
mod neighbours;
pub(super) mod places;
mod propose;
pub(super) mod row_pattern;
pub(super) mod sample;
mod template;
mod tree;
mod watch;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Component, Path, PathBuf},
    str::FromStr,
};

use protocol::{
    manifest::{SourceMeta, TenantScope, WarningKind},
    paths::PathKind,
    selection::Selection,
};
use snapshot::{
    catalog::series::{FileSizes, Mount},
    source::{Source, SourceError},
    source_names::unique_names,
    writing::SnapshotWriter,
};

pub use self::digests::{FileDigest, FileDigests};
pub(super) use self::propose::{Proposal, propose};
pub use self::watch::{FileIndex, FileWatch};
pub use self::{claims::FileClaims, tree::Tree};
use self::{
    expanded::Expanded,
    named::Named,
    row_pattern::{RowPattern, Target},
    tree::Glob,
};
use super::TenantSource;
use crate::PrivacyError;

/// Characters with a special meaning in patterns.
const SPECIAL: [char; 5] = ['*', '?', '[', '{', '\\'];

/// Pattern for paths, in which `{NAME}` stands for the tenant or for the values of a column.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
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

    /// Returns true if the pattern names neither the tenant nor a column, and does not begin in a folder with the `own` id.
    #[must_use]
    pub fn is_unnamed(&self, own: Option<&str>) -> bool {
        let directory = self.directory();
        !self.0.contains('{') && own.is_none_or(|id| directory.iter().all(|name| name != id))
    }

    /// Returns the paths that a row names if each column of the pattern has this value. Wildcards stay as they are.
    #[must_use]
    pub fn paths(&self, value: &str) -> Vec<String> {
        let Ok(Some(pattern)) = RowPattern::parse(&self.0, &[]) else {
            return Vec::new();
        };
        let targets = pattern.targets(&vec![value.to_owned(); pattern.fields.len()]);
        targets
            .iter()
            .filter(|target| target.is_valid)
            .map(Target::text)
            .collect()
    }

    /// Returns the pattern below a directory, unless it is absolute.
    #[must_use]
    pub fn within(&self, directory: &Path) -> Self {
        Self(
            directory
                .join(self.0.trim_start_matches("./"))
                .to_string_lossy()
                .into_owned(),
        )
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
    named: Named,
}

impl Wanted {
    fn find(&self, tree: &Tree<'_>) -> Result<BTreeSet<PathBuf>, SourceError> {
        let mut found = tree.find(&self.globs)?;
        found.extend(self.named.paths());
        Ok(found)
    }
}

/// Files of a tenant.
#[derive(Default)]
pub struct SelectedFiles<'a> {
    /// A source for each tree in which the tenant has files. They follow its rows in the export.
    pub sources: Vec<Box<dyn Source + 'a>>,
    /// Warnings about the files that are left out because others have them too.
    pub disputes: Vec<String>,
    /// True if a pattern selects nothing, because its files can be those of others.
    pub has_withheld: bool,
    /// Digests of the paths in each whole folder of the tenant, by its tree and its pattern in that tree.
    pub folders: BTreeMap<(String, String), FileDigests>,
    /// Selected paths in each tree.
    paths: Vec<BTreeSet<PathBuf>>,
}

impl<'a> TenantSource<'a> {
    /// A pattern applies to the trees whose path it begins with. If there is none, it is relative to each tree.
    pub fn select_files(
        &mut self,
        trees: &[Tree<'a>],
        claims: &FileClaims,
    ) -> Result<SelectedFiles<'a>, PrivacyError> {
        let mut selected = SelectedFiles {
            has_withheld: claims.has_unnamed,
            ..SelectedFiles::default()
        };
        // A name must not depend on the trees in which the tenant has files today.
        let mut names = vec![self.input.database.description().source.name.clone()];
        names.extend(trees.iter().map(Tree::source_name));
        let names = unique_names(names.iter().map(String::as_str));
        for (tree, name) in trees.iter().zip(names.into_iter().skip(1)) {
            let found = self.find_files(tree, &name, trees, claims, &mut selected)?;
            selected.paths.push(found.clone());
            if found.is_empty() {
                let name = tree.name();
                let what = format!("{name} is left out: no `--files` pattern matches a file in it");
                // Among all tenants, some have no files.
                if !self.is_divided && claims.expects_files() && !selected.has_withheld {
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
                name,
                scope: self.scope(),
            }));
        }
        Ok(selected)
    }

    /// Returns the paths of the tenant in one of the `trees`, which the snapshot calls `source`.
    ///
    /// A wildcard that reaches the files of others is a mistake of the operator, and fails. Users can write a column, and must
    /// not stop an export with it, so a disputed path in a row only gives a warning.
    fn find_files(
        &mut self,
        tree: &Tree<'a>,
        source: &str,
        trees: &[Tree<'a>],
        claims: &FileClaims,
        selected: &mut SelectedFiles<'a>,
    ) -> Result<BTreeSet<PathBuf>, PrivacyError> {
        let names = self.placeholders();
        let patterns = tree.relative(&claims.patterns, trees);
        // Without its disk, each tenant would seem to have no folder yet.
        if let Tree::Live(root, _) = tree
            && patterns
                .iter()
                .any(|pattern| pattern.contains('*') || pattern.contains("|optional"))
        {
            root.metadata().map_err(SourceError::unreadable(root))?;
        }
        let mut wanted: [Wanted; 3] = Default::default();
        let [shared, by_id, by_column] = &mut wanted;
        for pattern in tree.relative(&claims.shared, trees) {
            self.expand(tree, claims, &pattern, shared)?;
        }
        let mut rivals =
            claims.rivals(&patterns, names.iter().map(|(_, id)| id.as_str()).collect());
        for pattern in &patterns {
            if !pattern.contains('{') || names.iter().any(|(name, _)| pattern.contains(name)) {
                self.expand(tree, claims, pattern, by_id)?;
            } else if rivals.begins_at_neighbour(tree, pattern) {
                selected.has_withheld = true;
                selected.disputes.push(format!(
                    "the pattern {pattern:?} selects no files in {}, because it begins in the folder of another tenant; \
                     replace the name of that folder with {{id}} or a column",
                    tree.name()
                ));
            } else {
                self.expand(tree, claims, pattern, by_column)?;
            }
        }
        let mut found = shared.find(tree)?;
        let mut own = by_id.find(tree)?;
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
        let disputed = by_column.named.settle(tree, &mut rivals, &mut found)?;
        for (pattern, paths) in by_id.named.watched.iter().chain(&by_column.named.watched) {
            selected
                .folders
                .insert((name.clone(), pattern.clone()), tree.path_digests(paths)?);
        }
        for file in self.input.database.files() {
            tree.leave_out(&file, &mut found)?;
        }
        let mut missing = BTreeMap::new();
        for Wanted { named, .. } in wanted {
            missing.extend(named.missing);
            let databases = named
                .files
                .into_iter()
                .filter(|(path, _)| !covers(&found, path) && !disputed.contains_key(path));
            missing.extend(databases.map(|(_, text)| (text, "the database itself".to_owned())));
        }
        // A wildcard can select a directory or a link that a row names.
        missing.retain(|text, _| !found.contains(Path::new(text)));
        let dropped = tree.relative(&claims.without_column, trees).into_iter();
        let dropped = dropped.map(|pattern| (PathBuf::from(&pattern), pattern));
        self.report_missing(
            tree,
            source,
            &missing,
            &dropped.chain(disputed.clone()).collect(),
        );
        if let Some(first) = disputed.keys().next() {
            selected.disputes.push(format!(
                "files in {name} that are left out because `--files` gives them to others too: {}, such as {first:?}; if several \
                 tenants may have them, name them with `--shared-files`",
                disputed.len()));
        }
        Ok(found)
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
        claims: &FileClaims,
        pattern: &str,
        wanted: &mut Wanted,
    ) -> Result<(), PrivacyError> {
        match Expanded::new(tree, pattern, &self.placeholders())? {
            Expanded::Glob(glob) => wanted.globs.push(glob),
            Expanded::Rows(rows) => {
                self.add_named(tree, claims, pattern, &rows, &mut wanted.named)?
            }
        }
        Ok(())
    }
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
    name: String,
    scope: TenantScope,
}

impl Source for TenantFiles<'_> {
    fn size_hint(&self) -> Option<u64> {
        self.inner.size_hint()
    }

    fn identity(&self) -> Vec<u8> {
        [
            &self.inner.identity()[..],
            b"\0",
            self.scope.to_string().as_bytes(),
        ]
        .concat()
    }

    fn part_identity(&self) -> Vec<u8> {
        self.identity()
    }

    fn selection(&self) -> Selection {
        Selection {
            only: [self.scope.to_string()].into(),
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
            name: self.name.clone(),
            selection: self.selection(),
            tenant: Some(self.scope.clone()),
            ..self.inner.read(output)?
        })
    }
}
