//! Lists, opens and deletes files below the directory of a pattern. Follows no link.

use std::{
    ffi::OsString,
    fs::File,
    io::{self, ErrorKind},
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use snapshot::disk::dirs::Root;
use system::{Directory, FileKind, names};

use super::{Files, pattern::Target};
use crate::folder::cannot;
use owners::PrivacyError;

/// A file of the person, or a directory that holds such files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OwnFile {
    root: OsString,
    relative: OsString,
    pub(crate) kind: Kind,
    /// A row has the whole name, so no wildcard found the file.
    pub(crate) is_exact: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Kind {
    File,
    Directory,
    /// A symbolic link, something behind one, or a special file.
    Link,
}

impl OwnFile {
    pub(crate) fn path(&self) -> PathBuf {
        self.root().join(&self.relative)
    }

    pub(crate) fn root(&self) -> &Path {
        Path::new(&self.root)
    }

    pub(crate) fn relative(&self) -> &Path {
        Path::new(&self.relative)
    }

    /// Opens a regular file, and returns it with its size.
    pub(crate) fn open(&self) -> io::Result<(File, u64)> {
        let (directory, name) =
            Root::open(self.root())?.parent(self.relative.as_encoded_bytes())?;
        let file = directory.open_file(name)?;
        match file.metadata()? {
            metadata if metadata.is_file() => Ok((file, metadata.len())),
            _ => Err(io::Error::other("it is not a regular file")),
        }
    }

    /// Returns the kind of the file as it is now, or `None` if it is gone. Fails if the directory of the pattern is gone.
    pub(crate) fn current(&self) -> io::Result<Option<Kind>> {
        kind(&mut Root::open(self.root())?, self.root(), self.relative())
    }

    fn delete(&self) -> io::Result<()> {
        let remove = match (self.kind, self.current()?) {
            (_, Some(Kind::Link)) => {
                return Err(io::Error::other(
                    "it is a link, behind one, or not a regular file",
                ));
            }
            (Kind::Directory, Some(Kind::Directory)) => Directory::remove_directory,
            (Kind::File | Kind::Link, Some(Kind::File)) => Directory::remove_file,
            _ => return Ok(()),
        };
        let (directory, name) =
            Root::open(self.root())?.parent(self.relative.as_encoded_bytes())?;
        remove(&directory, name)?;
        Ok(directory.enter_to_list(b".")?.sync()?)
    }

    /// Iterates over the directories between the file and that of its pattern, from the inside.
    fn folders(&self) -> impl Iterator<Item = Self> {
        let above = self.relative().ancestors().skip(1);
        above
            .filter(|path| path.file_name().is_some())
            .map(|path| Self {
                relative: path.into(),
                kind: Kind::Directory,
                ..self.clone()
            })
    }
}

/// Deletes files durably, and their directories if these are then empty. Returns the files that stay, each with the cause.
pub(crate) fn delete(files: &Files) -> Vec<(OwnFile, io::Error)> {
    // The name of a folder can be hers too.
    let folders = files.values().flat_map(OwnFile::folders);
    let mut all: Files = folders.map(|folder| (folder.path(), folder)).collect();
    all.extend(files.clone());

    let failed = all.into_values().rev().filter_map(|file| {
        let cause = file.delete().err()?;
        Some((file, cause))
    });
    // A directory stays if it has files of others, or one that is reported by itself.
    failed
        .filter(|(file, _)| file.kind != Kind::Directory)
        .collect()
}

/// Returns what exists of a target.
pub(super) fn find(root: &Path, target: &Target) -> Result<Vec<OwnFile>, PrivacyError> {
    let mut directory = Root::open(root).map_err(cannot("read", root))?;
    let own = |path: &Path, kind| OwnFile {
        root: root.into(),
        relative: path.into(),
        kind,
        is_exact: matches!(target, Target::File(_)),
    };
    let glob = match target {
        Target::Outside(_) => return Ok(Vec::new()),
        Target::File(path) => {
            let kind =
                kind(&mut directory, root, path).map_err(cannot("read", &root.join(path)))?;
            // A row that names a directory must not bring in the files of others.
            return Ok(Vec::from_iter(
                kind.filter(|kind| *kind != Kind::Directory)
                    .map(|kind| own(path, kind)),
            ));
        }
        Target::Glob(glob) => glob,
    };
    let start = Path::new(match glob.is_literal {
        true => &*glob.prefix,
        false => glob.prefix.rsplit_once('/').map_or("", |(start, _)| start),
    });
    let depth_max = match glob.text.contains("**") {
        true => usize::MAX,
        false => glob.text.split('/').count(),
    };
    // Each path has true if a directory above it matches.
    let (mut pending, mut found) = (vec![(start.to_owned(), false)], Vec::new());
    while let Some((path, is_inside)) = pending.pop() {
        let failed = || cannot("read", &root.join(&path));
        let Some(kind) = kind(&mut directory, root, &path).map_err(failed())? else {
            continue;
        };
        let is_selected =
            is_inside || (glob.matches(&path) && !(glob.needs_directory && kind == Kind::File));
        if is_selected || (kind == Kind::Link && path == start) {
            found.push(own(&path, kind));
        }
        if kind == Kind::Directory && (is_selected || path.components().count() < depth_max) {
            let names = directory
                .names(path.as_os_str().as_encoded_bytes())
                .map_err(failed())?;
            let is_last = !is_selected && path.components().count() + 1 == depth_max;
            let below = names.iter().map(|name| path.join(names::os_str(name)));
            let below = below.filter(|path| !is_last || glob.matches(path));
            pending.extend(below.map(|path| (path, is_selected)));
        }
    }
    Ok(found)
}

fn kind(directory: &mut Root, root: &Path, path: &Path) -> io::Result<Option<Kind>> {
    match directory.stat(path.as_os_str().as_encoded_bytes()) {
        Ok(stat) => Ok(Some(match stat.kind() {
            FileKind::File => Kind::File,
            FileKind::Directory => Kind::Directory,
            _ => Kind::Link,
        })),
        Err(cause)
            if matches!(
                cause.kind(),
                ErrorKind::NotFound | ErrorKind::InvalidFilename
            ) =>
        {
            Ok(None)
        }
        Err(cause) if cause.kind() == ErrorKind::NotADirectory => {
            Ok(root.join(path).symlink_metadata().ok().map(|_| Kind::Link))
        }
        Err(cause) => Err(cause),
    }
}
