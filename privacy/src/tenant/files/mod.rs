//! Selects the files of a tenant by patterns such as `uploads/{tenant_id}/**` and `uploads/{attachments.path}`.

use std::{
    collections::BTreeSet,
    ffi::OsStr,
    fs, io,
    os::unix::ffi::OsStrExt,
    path::{Component, Path, PathBuf},
    str::FromStr,
};

use connectors::{
    SourceOptions,
    files::{
        bucket::BucketTree,
        selection::{FileRules, PathList},
        source::{BucketSource, StoredTree},
    },
};
use globset::{GlobBuilder, GlobMatcher};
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

use super::TenantSource;
use crate::{PrivacyError, Problem};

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

/// Directory with the files of all tenants.
#[derive(Debug)]
pub enum Tree<'a> {
    Live(PathBuf),
    Bucket(BucketTree),
    Stored(Box<StoredTree<'a>>),
}

impl Tree<'_> {
    /// Returns a path or a pattern relative to the tree, if it begins with the path of the tree. A snapshot knows only the name.
    fn below<'p>(&self, path: &'p Path) -> Option<&'p Path> {
        let is_root = |start: &&Path| match self {
            Self::Live(root) => std::path::absolute(start)
                .is_ok_and(|start| std::path::absolute(root).is_ok_and(|root| root == start)),
            Self::Bucket(tree) => *start == Path::new(tree.url()),
            Self::Stored(tree) => start.file_name() == Some(OsStr::new(tree.name())),
        };
        path.strip_prefix(path.ancestors().filter(is_root).last()?)
            .ok()
    }

    fn name(&self) -> String {
        match self {
            Self::Live(root) => root.display().to_string(),
            Self::Bucket(tree) => tree.url().to_owned(),
            Self::Stored(tree) => tree.name().to_owned(),
        }
    }

    /// Returns the existing paths among those that are wanted.
    fn find(&self, wanted: &Wanted) -> Result<BTreeSet<PathBuf>, SourceError> {
        let (mut found, mut refusal) = (BTreeSet::new(), None);
        match self {
            Self::Live(root) => {
                // A row that names a directory must not bring in the files of others.
                let is_file = |path: &&PathBuf| {
                    root.join(path)
                        .symlink_metadata()
                        .is_ok_and(|found| found.is_file())
                };
                found.extend(wanted.files.iter().filter(is_file).cloned());
                for glob in &wanted.globs {
                    walk(root, glob, &mut found)?;
                }
            }
            Self::Bucket(tree) => {
                for path in &wanted.files {
                    found.extend(tree.has_file(path)?.then(|| path.clone()));
                }
                for glob in &wanted.globs {
                    tree.visit(&glob.fixed_start(), |path, kind| {
                        // A bucket has no symbolic links, which alone are refused.
                        if matches!(glob.selects(path, kind), Ok(true)) {
                            found.insert(path.to_owned());
                        }
                    })?;
                }
            }
            Self::Stored(tree) => tree.list(|path, entry| {
                let path = Path::new(OsStr::from_bytes(path));
                let is_file = matches!(entry.entry.kind, PathKind::File | PathKind::HardLink);
                if (is_file && wanted.files.contains(path))
                    || wanted.globs.iter().any(|glob| {
                        glob.selects(path, entry.entry.kind)
                            .map_err(|error| refusal = Some(error))
                            == Ok(true)
                    })
                {
                    found.insert(path.to_owned());
                }
            })?,
        }
        refusal.map_or(Ok(found), Err)
    }

    /// Removes a file with the rows of all tenants from the `found` paths. Each directory above it is replaced by its entries.
    fn leave_out(&self, file: &Path, found: &mut BTreeSet<PathBuf>) -> Result<(), SourceError> {
        let Self::Live(root) = self else {
            return Ok(());
        };
        let failed = |path: &Path, cause| SourceError::Io {
            path: path.to_owned(),
            cause,
        };
        let root = root.canonicalize().map_err(|cause| failed(root, cause))?;
        let Ok(file) = file.strip_prefix(&root) else {
            return Ok(());
        };
        let above: Vec<&Path> = file.ancestors().skip(1).collect();
        for directory in above.into_iter().rev() {
            if found.remove(directory) {
                let path = root.join(directory);
                for entry in fs::read_dir(&path).map_err(|cause| failed(&path, cause))? {
                    found.insert(
                        directory.join(entry.map_err(|cause| failed(&path, cause))?.file_name()),
                    );
                }
            }
        }
        found.remove(file);
        Ok(())
    }
}

struct Glob {
    /// Directory in which the search starts.
    start: PathBuf,
    matcher: GlobMatcher,
    /// The pattern ended in `/**`.
    needs_directory: bool,
}

impl Glob {
    /// Returns the longest path at or below which all matches are.
    fn fixed_start(&self) -> PathBuf {
        match self.matcher.glob().glob() {
            text if text.contains(SPECIAL) => self.start.clone(),
            text => text.into(),
        }
    }

    /// Returns true if the pattern selects a path, with everything below it.
    fn selects(&self, path: &Path, kind: PathKind) -> Result<bool, SourceError> {
        match (self.matcher.is_match(path), self.needs_directory, kind) {
            (true, true, PathKind::Symlink) => Err(SourceError::Unsupported {
                what: format!(
                    "cannot select the files in {path:?}: it is a symbolic link; name its target in `--files`"
                ),
            }),
            (is_match, needs_directory, _) => {
                Ok(is_match && (!needs_directory || kind == PathKind::Directory))
            }
        }
    }
}

/// Paths in one tree.
#[derive(Default)]
struct Wanted {
    globs: Vec<Glob>,
    /// Paths from columns.
    files: BTreeSet<PathBuf>,
    /// Number of paths from columns that lead out of the tree.
    outside: usize,
}

impl<'a> TenantSource<'a> {
    /// Returns a source for each tree in which the tenant has files. They follow this source in the export.
    ///
    /// A pattern applies to the trees whose path it begins with. If there is none, it is relative to each tree.
    pub fn select_files(
        &mut self,
        trees: &[Tree<'a>],
        patterns: &[FilePattern],
        options: &SourceOptions,
    ) -> Result<Vec<Box<dyn Source + 'a>>, PrivacyError> {
        let mut sources: Vec<Box<dyn Source + 'a>> = Vec::new();
        for tree in trees {
            let mut wanted = Wanted::default();
            for FilePattern(pattern) in patterns {
                let pattern = Path::new(pattern);
                let is_relative = trees.iter().all(|tree| tree.below(pattern).is_none());
                if let Some(relative) = tree.below(pattern).or(is_relative.then_some(pattern)) {
                    self.expand(tree, &relative.to_string_lossy(), &mut wanted)?;
                }
            }
            let mut found = tree.find(&wanted)?;
            for file in self.input.database.files() {
                tree.leave_out(&file, &mut found)?;
            }
            let (missing, name) = (
                wanted.files.difference(&found).count() + wanted.outside,
                tree.name(),
            );
            if missing > 0 {
                self.subset
                    .warnings
                    .push(WarningKind::MissingFile.with(format!(
                        "paths in rows of the tenant that are not files in {name}: {missing}"
                    )));
            }
            if found.is_empty() {
                let what = format!("{name} is left out: no `--files` pattern matches a file in it");
                // Among all tenants, some have no files.
                (self.subset.warnings)
                    .extend((!self.is_divided).then(|| WarningKind::Other.with(what)));
                continue;
            }
            let list: Vec<u8> = found
                .iter()
                .flat_map(|path| path.as_os_str().as_bytes().iter().chain(&[0]))
                .copied()
                .collect();
            let (files, index) = (
                FileRules {
                    only: Some(PathList::parse(&list)),
                    ..options.files.clone()
                },
                sources.len() as u32 + 1,
            );
            let options = SourceOptions {
                files,
                ..options.clone()
            };
            let inner: Box<dyn Source + 'a> = match tree {
                Tree::Live(root) => {
                    connectors::open_source(Path::new(".").join(root).as_os_str(), index, &options)?
                }
                Tree::Bucket(tree) => Box::new(BucketSource::new(tree.clone(), index, &options)?),
                Tree::Stored(tree) => Box::new(tree.clone().select(options.files, index)),
            };
            sources.push(Box::new(TenantFiles {
                inner,
                scope: self.scope(),
            }));
        }
        Ok(sources)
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
        let names = self.placeholders();
        let name = &names[0].0;
        let replaced = |encode: fn(&str) -> String| {
            let start = pattern.to_owned();
            (names.iter()).fold(start, |text, (name, value)| {
                text.replace(name, &encode(value))
            })
        };
        let invalid = |what: &str| {
            Problem::new(
                format!("cannot select files with {pattern:?}: {what}"),
                format!(
                    "write a pattern such as 'uploads/{name}/**' or 'uploads/{{TABLE.COLUMN}}'"
                ),
            )
        };
        if names.iter().any(|(name, value)| {
            pattern.contains(name)
                && (value.contains(['/', '{', '}', '\\']) || value == "." || value == "..")
        }) {
            return Err(invalid("the tenant is not the name of a file").into());
        }
        if !is_inside(Path::new(pattern)) {
            return Err(invalid(&format!("it is not below {}", tree.name())).into());
        }
        let plain = replaced(str::to_owned);
        let Some((before, (column, after))) = plain
            .split_once('{')
            .and_then(|(before, rest)| Some((before, rest.split_once('}')?)))
        else {
            let escaped = replaced(globset::escape);
            // A directory includes everything below it.
            let text = escaped
                .trim_start_matches("./")
                .trim_end_matches("/**")
                .trim_end_matches('/');
            let glob = GlobBuilder::new(text)
                .literal_separator(true)
                .build()
                .map_err(|error| invalid(&error.kind().to_string()))?;
            wanted.globs.push(Glob {
                start: normal(&FilePattern(text.to_owned()).directory()),
                matcher: glob.compile_matcher(),
                needs_directory: escaped.ends_with("/**"),
            });
            return Ok(());
        };
        if !column.contains('.') || before.contains(SPECIAL) || after.contains(SPECIAL) {
            return Err(invalid("it has an unknown name, or a column and another wildcard").into());
        }
        // A table of the tenant's schema needs no qualifier, so that a pattern serves each tenant.
        let own = self.subset.scope.own_schema.iter();
        let mut own =
            own.filter_map(|own| self.schema.find_column(&format!("{own}.{column}")).ok());
        for (table, column) in own
            .next()
            .map_or_else(|| self.schema.find_column(column), Ok)?
        {
            self.subset.rows(&mut self.input, table, &[column], |row| {
                if let Some(value) = row.value(column)? {
                    let path = PathBuf::from([before, &value.text, after].concat());
                    // The value must not replace the start of the pattern, which can name the tenant.
                    let relative = tree
                        .below(&path)
                        .filter(|_| before.is_empty())
                        .unwrap_or(&path);
                    match is_inside(relative) && !value.text.contains('\0') {
                        true => drop(wanted.files.insert(normal(relative))),
                        false => wanted.outside += 1,
                    }
                }
                Ok(())
            })?;
        }
        Ok(())
    }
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

/// Adds the paths that match a pattern. Follows no links, and enters no directory that matches.
fn walk(root: &Path, glob: &Glob, found: &mut BTreeSet<PathBuf>) -> Result<(), SourceError> {
    let text = glob.matcher.glob().glob();
    let depth_max = if text.contains("**") {
        usize::MAX
    } else {
        text.split('/').count()
    };
    let mut directories = vec![glob.start.clone()];
    while let Some(directory) = directories.pop() {
        let failed = |cause| SourceError::Io {
            path: root.join(&directory),
            cause,
        };
        let entries = match fs::read_dir(root.join(&directory)) {
            Err(cause) if cause.kind() == io::ErrorKind::NotFound && root.is_dir() => continue,
            entries => entries.map_err(failed)?,
        };
        for entry in entries {
            let entry = entry.map_err(failed)?;
            let path = directory.join(entry.file_name());
            let kind = match entry.file_type().map_err(failed)? {
                kind if kind.is_dir() => PathKind::Directory,
                kind if kind.is_symlink() => PathKind::Symlink,
                _ => PathKind::File,
            };
            if glob.selects(&path, kind)? {
                found.insert(path);
            } else if kind == PathKind::Directory && path.components().count() < depth_max {
                directories.push(path);
            }
        }
    }
    Ok(())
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
