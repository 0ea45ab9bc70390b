//! Searches a directory, a bucket or a snapshot for paths.

use std::{
    collections::BTreeSet,
    ffi::OsStr,
    fs, io,
    path::{Path, PathBuf},
};

use globset::{GlobBuilder, GlobMatcher};
use protocol::paths::PathKind;
use snapshot::source::SourceError;
use system::Status;

use super::{FileDigest, FileDigests, FilePattern, SPECIAL, covers, normal};
use crate::files::{BucketFiles, DiskFiles, StoredFiles};

/// Directory with the files of all tenants.
#[derive(Debug)]
pub enum Tree<'a> {
    Live(PathBuf, Box<dyn DiskFiles>),
    Bucket(Box<dyn BucketFiles>),
    Stored(Box<dyn StoredFiles + 'a>),
}

impl Tree<'_> {
    /// Returns a path or a pattern relative to the tree, if it begins with the path of the tree. A snapshot knows only the name.
    pub(super) fn below<'p>(&self, path: &'p Path) -> Option<&'p Path> {
        let is_root = |start: &&Path| match self {
            Self::Live(root, _) => std::path::absolute(start)
                .is_ok_and(|start| std::path::absolute(root).is_ok_and(|root| root == start)),
            Self::Bucket(tree) => *start == Path::new(tree.url()),
            Self::Stored(tree) => start.file_name() == Some(OsStr::new(tree.name())),
        };
        path.strip_prefix(path.ancestors().filter(is_root).last()?)
            .ok()
    }

    pub(super) fn name(&self) -> String {
        match self {
            Self::Live(root, _) => root.display().to_string(),
            Self::Bucket(tree) => tree.url().to_owned(),
            Self::Stored(tree) => tree.name().to_owned(),
        }
    }

    /// Returns the patterns that apply to this one of the `trees`, relative to it.
    pub(super) fn relative(&self, patterns: &[FilePattern], trees: &[Self]) -> Vec<String> {
        let relative = patterns.iter().filter_map(|pattern| {
            let pattern = Path::new(pattern.as_str());
            let is_relative = trees.iter().all(|tree| tree.below(pattern).is_none());
            self.below(pattern).or(is_relative.then_some(pattern))
        });
        relative
            .map(|path| path.to_string_lossy().into_owned())
            .collect()
    }

    /// Returns the name that an export gives the tree, unless another source has it too.
    pub(super) fn source_name(&self) -> String {
        let path = match self {
            Self::Live(root, _) => root.canonicalize().unwrap_or_else(|_| root.clone()),
            Self::Bucket(_) | Self::Stored(_) => self.name().into(),
        };
        path.file_name()
            .map_or("root".into(), OsStr::to_string_lossy)
            .into_owned()
    }

    /// Returns a symbolic link on a disk that is at a path, or above it. An export follows none.
    pub(super) fn link_in<'p>(&self, path: &'p Path) -> Option<&'p Path> {
        let Self::Live(root, _) = self else {
            return None;
        };
        path.ancestors()
            .find(|step| !step.as_os_str().is_empty() && root.join(step).is_symlink())
    }

    /// Returns the regular files among some paths. A row that names a directory must not bring in the files of others.
    pub(super) fn regular_files(
        &self,
        paths: &BTreeSet<PathBuf>,
    ) -> Result<BTreeSet<PathBuf>, SourceError> {
        let mut found = BTreeSet::new();
        match self {
            Self::Live(root, _) => {
                let is_file =
                    |path: &&PathBuf| self.link_in(path).is_none() && root.join(path).is_file();
                found.extend(paths.iter().filter(is_file).cloned());
            }
            Self::Bucket(tree) => {
                for path in paths {
                    found.extend(tree.has_file(path)?.then(|| path.clone()));
                }
            }
            Self::Stored(_) => self.visit(paths, false, |path, kind| {
                found.extend(is_regular(kind).then(|| path.to_owned()));
            })?,
        }
        Ok(found)
    }

    /// Returns the directories among some paths that contain a file.
    pub(super) fn folders_with_files(
        &self,
        paths: &BTreeSet<PathBuf>,
    ) -> Result<BTreeSet<PathBuf>, SourceError> {
        let mut paths = paths.clone();
        paths.retain(|path| self.link_in(path).is_none());
        let mut found = BTreeSet::new();
        self.visit(&paths, true, |path, kind| {
            if kind != PathKind::Directory {
                found.extend(
                    path.ancestors()
                        .skip(1)
                        .filter_map(|above| paths.get(above))
                        .cloned(),
                );
            }
        })?;
        if let Self::Live(root, _) = self {
            // An unreadable folder must not pass for an empty one.
            for path in paths.difference(&found).map(|path| root.join(path)) {
                if let Err(cause) = fs::read_dir(&path)
                    && cause.kind() == io::ErrorKind::PermissionDenied
                {
                    return Err(SourceError::Io { path, cause });
                }
            }
        }
        Ok(found)
    }

    /// Passes some paths to `visit` and, if the visit `is_deep`, everything below them.
    pub(super) fn visit(
        &self,
        paths: &BTreeSet<PathBuf>,
        is_deep: bool,
        mut visit: impl FnMut(&Path, PathKind),
    ) -> Result<(), SourceError> {
        let mut offer = |path: &Path, kind: PathKind| {
            if paths.contains(path) || (is_deep && covers(paths, path)) {
                visit(path, kind);
            }
        };
        match self {
            Self::Live(root, _) => {
                let mut pending = Vec::from_iter(paths.iter().cloned());
                // The export itself reports what has vanished or is unreadable.
                while let Some(path) = pending.pop() {
                    let Ok(found) = root.join(&path).symlink_metadata() else {
                        continue;
                    };
                    offer(&path, kind_of(found.file_type()));
                    if is_deep
                        && found.is_dir()
                        && let Ok(entries) = fs::read_dir(root.join(&path))
                    {
                        pending.extend(entries.flatten().map(|entry| path.join(entry.file_name())));
                    }
                }
                Ok(())
            }
            Self::Bucket(tree) => paths
                .iter()
                .try_for_each(|path| tree.visit(path, &mut offer)),
            Self::Stored(_) if paths.is_empty() => Ok(()),
            Self::Stored(tree) => tree.list(&mut offer),
        }
    }

    /// Returns a digest of each path that is no directory, at or below some paths that [`Self::find`] has returned. On a disk, it leaves
    /// out empty files, because a failed copy or a crash can leave nothing else.
    pub(super) fn path_digests(
        &self,
        paths: &BTreeSet<PathBuf>,
    ) -> Result<FileDigests, SourceError> {
        let mut digests = FileDigests::new();
        if let Self::Live(root, _) = self {
            for path in paths {
                if let Ok(found) = root.join(path).symlink_metadata() {
                    add_digests(root, path, &found, &mut digests);
                }
            }
        } else {
            self.visit(paths, true, |path, kind| {
                digests.extend(
                    (kind != PathKind::Directory)
                        .then(|| (digest(path), FileDigest::Bare(digest(path)))),
                );
            })?;
        }
        Ok(digests)
    }

    /// Returns the paths that any of some patterns selects.
    pub(super) fn find(&self, globs: &[Glob]) -> Result<BTreeSet<PathBuf>, SourceError> {
        let (mut found, mut refusal) = (BTreeSet::new(), None);
        if globs.is_empty() {
            return Ok(found);
        }
        match self {
            Self::Live(root, _) => {
                for glob in globs {
                    walk(root, glob, &mut found)?;
                }
            }
            Self::Bucket(tree) => {
                for glob in globs {
                    tree.visit(&glob.fixed_start(), &mut |path, kind| {
                        // A bucket has no symbolic links, which alone are refused.
                        if matches!(glob.selects(path, kind), Ok(true)) {
                            found.insert(path.to_owned());
                        }
                    })?;
                }
            }
            Self::Stored(tree) => tree.list(&mut |path, kind| {
                if globs.iter().any(|glob| {
                    glob.selects(path, kind)
                        .map_err(|error| refusal = Some(error))
                        == Ok(true)
                }) {
                    found.insert(path.to_owned());
                }
            })?,
        }
        refusal.map_or(Ok(found), Err)
    }

    /// Removes a file with the rows of all tenants from the `found` paths. Each directory above it is replaced by its entries.
    pub(super) fn leave_out(
        &self,
        file: &Path,
        found: &mut BTreeSet<PathBuf>,
    ) -> Result<(), SourceError> {
        let Self::Live(root, _) = self else {
            return Ok(());
        };
        if found.is_empty() {
            return Ok(());
        }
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

pub(super) struct Glob {
    /// Directory in which the search starts.
    start: PathBuf,
    matcher: GlobMatcher,
    /// The pattern ended in `/**`.
    needs_directory: bool,
}

impl Glob {
    pub(super) fn new(pattern: &str) -> Result<Self, globset::Error> {
        // A directory includes everything below it.
        let text = pattern
            .trim_start_matches("./")
            .trim_end_matches("/**")
            .trim_end_matches('/');
        let glob = GlobBuilder::new(text).literal_separator(true).build()?;
        Ok(Self {
            start: normal(&FilePattern(text.to_owned()).directory()),
            matcher: glob.compile_matcher(),
            needs_directory: pattern.ends_with("/**"),
        })
    }

    /// Returns the pattern without its `/**` or `/*`, if it selects whole directories.
    pub(super) fn folder(&self) -> Option<&str> {
        let text = self.matcher.glob().glob();
        self.needs_directory
            .then_some(text)
            .or(text.strip_suffix("/*"))
    }

    /// Returns the longest path at or below which all matches are.
    fn fixed_start(&self) -> PathBuf {
        match self.matcher.glob().glob() {
            text if text.contains(SPECIAL) => self.start.clone(),
            text => text.into(),
        }
    }

    /// Returns true if the pattern selects a path, with everything below it.
    pub(super) fn selects(&self, path: &Path, kind: PathKind) -> Result<bool, SourceError> {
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
            let kind = kind_of(entry.file_type().map_err(failed)?);
            if glob.selects(&path, kind)? {
                found.insert(path);
            } else if kind == PathKind::Directory && path.components().count() < depth_max {
                directories.push(path);
            }
        }
    }
    Ok(())
}

/// Follows no links. The export reports what cannot be read.
fn add_digests(root: &Path, path: &Path, found: &fs::Metadata, digests: &mut FileDigests) {
    if !found.is_dir() {
        let name = digest(Path::new(path.file_name().unwrap_or_default()));
        // Tiles and chunks have the same names and sizes in each directory, and an archive gives them one time.
        let status = Status::from(found);
        let time = status.modified.packed();
        digests.extend((found.len() > 0).then(|| {
            (
                digest(path),
                FileDigest::Sized(
                    name ^ found.len() ^ time ^ status.inode.reverse_bits(),
                    found.len(),
                ),
            )
        }));
        return;
    }
    for entry in fs::read_dir(root.join(path))
        .into_iter()
        .flatten()
        .flatten()
    {
        if let Ok(inner) = entry.metadata() {
            add_digests(root, &path.join(entry.file_name()), &inner, digests);
        }
    }
}

/// Homes store these digests, so the function may not change.
fn digest(path: &Path) -> u64 {
    let hash = blake3::hash(path.as_os_str().as_encoded_bytes());
    u64::from_le_bytes(std::array::from_fn(|index| hash.as_bytes()[index]))
}

pub(super) fn is_regular(kind: PathKind) -> bool {
    matches!(kind, PathKind::File | PathKind::HardLink)
}

fn kind_of(kind: fs::FileType) -> PathKind {
    match kind {
        _ if kind.is_dir() => PathKind::Directory,
        _ if kind.is_symlink() => PathKind::Symlink,
        _ => PathKind::File,
    }
}
