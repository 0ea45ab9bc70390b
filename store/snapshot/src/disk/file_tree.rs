//! Walks and deletes directory trees. Neither follows symlinks or enters another file system.

use std::{
    io,
    path::{Path, PathBuf},
};

use system::{Directory, FileKind, OsError, Placement, names, users};

/// Reason to visit an entry. Directories are visited before and after their contents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    File,
    Enter,
    Leave,
}

/// An entry of a tree, and the open directory that holds it.
pub(crate) struct Entry<'a> {
    parent: &'a Directory,
    parent_path: &'a Path,
    name: &'a [u8],
    stat: &'a Placement,
}

impl Entry<'_> {
    pub(crate) fn path(&self) -> PathBuf {
        self.parent_path.join(names::os_str(self.name))
    }

    /// Size of a file in bytes.
    pub(crate) fn size(&self) -> u64 {
        self.stat.status.size
    }

    /// Lets the owner list a directory and what is in it, if permissions forbid that.
    pub(crate) fn allow_reading(&self) -> io::Result<()> {
        if self.stat.status.mode & 0o500 == 0o500 {
            return Ok(());
        }
        allow_removal(self.stat, || self.parent.enter(self.name))
    }

    /// Returns true if not even root can delete the entry.
    pub(crate) fn is_immutable(&self) -> bool {
        self.stat.has_fixed_name()
    }

    /// Returns true for a device node, which no snapshot can restore.
    pub(crate) fn is_device(&self) -> bool {
        self.stat.status.kind() == FileKind::Device
    }

    /// Returns false if this user can neither delete files in a directory nor change its permissions.
    pub(crate) fn can_be_emptied(&self) -> bool {
        users::is_root()
            || self.stat.status.is_own()
            || self.parent.allows_changes(self.name).is_ok()
    }
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum WalkError {
    #[error("another file system begins at {}", .0.display())]
    Mounted(PathBuf),
    #[error("cannot read {}", path.display())]
    Io {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
}

impl From<WalkError> for io::Error {
    fn from(error: WalkError) -> Self {
        match error {
            WalkError::Io { cause, .. } => cause,
            mounted @ WalkError::Mounted(_) => Self::new(io::ErrorKind::CrossesDevices, mounted),
        }
    }
}

/// Visits everything below a directory, in reverse order of the names, and stops at the first error.
///
/// Entries that vanish meanwhile are skipped.
pub(crate) fn walk<E: From<WalkError>>(
    root: &Path,
    visit: &mut dyn FnMut(Step, &Entry<'_>) -> Result<(), E>,
) -> Result<(), E> {
    Walk::begin(root)?.run(visit)
}

/// Deletes a file, a symlink, or a directory with its contents, even if permissions of its directories forbid it.
///
/// # Errors
/// Fails if an entry cannot be deleted, or if a file system is mounted in the directory. Other entries may be
/// deleted by then.
pub fn remove(path: &Path) -> io::Result<()> {
    let metadata = path.symlink_metadata()?;
    if !metadata.is_dir() {
        return std::fs::remove_file(path);
    }
    if let Some((parent, name)) = std::path::absolute(path)?.parent().zip(path.file_name()) {
        let open = || Directory::open(parent)?.enter(name.as_encoded_bytes());
        allow_removal(&Placement::of(path)?, open)?;
    }
    walk(path, &mut |step, entry| {
        let Entry { parent, name, .. } = *entry;
        match step {
            Step::File => Ok(parent.remove_file(name)?),
            Step::Enter => allow_removal(entry.stat, || parent.enter(name)),
            Step::Leave => Ok(parent.remove_directory(name)?),
        }
    })?;
    std::fs::remove_dir(path)
}

/// Lets the owner list a directory and change what is in it.
fn allow_removal(
    found: &Placement,
    open: impl FnOnce() -> Result<Directory, OsError>,
) -> io::Result<()> {
    if found.status.mode & 0o700 == 0o700 {
        return Ok(());
    }
    // A plain chmod would follow a symlink that replaced the directory meanwhile.
    Ok(open()?.set_own_mode(0o700)?)
}

/// A walk under way. Only one directory is open at a time, so that a deep tree exhausts neither descriptors nor
/// the stack.
struct Walk {
    directory: Directory,
    path: PathBuf,
    device: u64,
    /// The directories from the root to the open one.
    levels: Vec<Level>,
}

struct Level {
    name: Box<[u8]>,
    stat: Placement,
    unvisited: Vec<Box<[u8]>>,
}

impl Walk {
    fn begin(root: &Path) -> Result<Self, WalkError> {
        let stat = Placement::of(root).map_err(|cause| failed(root, cause))?;
        let device = stat.status.device;
        if begins_file_system(&stat, device) {
            return Err(WalkError::Mounted(root.to_owned()));
        }
        let directory = Directory::open_to_list(root).map_err(|cause| failed(root, cause))?;
        let unvisited = directory.names().map_err(|cause| failed(root, cause))?;
        let name = Box::default();
        Ok(Self {
            directory,
            path: root.to_owned(),
            device,
            levels: vec![Level {
                name,
                stat,
                unvisited,
            }],
        })
    }

    fn run<E: From<WalkError>>(
        mut self,
        visit: &mut dyn FnMut(Step, &Entry<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        while let Some(level) = self.levels.last_mut() {
            let Some(name) = level.unvisited.pop() else {
                if let Some(left) = self.leave()? {
                    visit(Step::Leave, &self.entry(&left.name, &left.stat))?;
                }
                continue;
            };
            let stat = match self.directory.placement(&name) {
                Err(OsError::NOT_FOUND) => continue,
                stat => stat.map_err(|cause| failed(&self.path, cause))?,
            };
            let entry = self.entry(&name, &stat);
            if begins_file_system(&stat, self.device) {
                return Err(WalkError::Mounted(entry.path()).into());
            }
            if is_directory(&stat) {
                visit(Step::Enter, &entry)?;
                self.enter(name, stat)?;
            } else {
                visit(Step::File, &entry)?;
            }
        }
        Ok(())
    }

    fn entry<'a>(&'a self, name: &'a [u8], stat: &'a Placement) -> Entry<'a> {
        Entry {
            parent: &self.directory,
            parent_path: &self.path,
            name,
            stat,
        }
    }

    fn enter(&mut self, name: Box<[u8]>, stat: Placement) -> Result<(), WalkError> {
        self.path.push(names::os_str(&name));
        let opened = self.directory.enter_to_list(&name);
        self.directory = opened.map_err(|cause| failed(&self.path, cause))?;
        let unvisited = self
            .directory
            .names()
            .map_err(|cause| failed(&self.path, cause))?;
        self.levels.push(Level {
            name,
            stat,
            unvisited,
        });
        Ok(())
    }

    /// Goes back to the parent directory. Returns `None` from the root.
    fn leave(&mut self) -> Result<Option<Level>, WalkError> {
        let left = self.levels.pop();
        let Some(above) = self.levels.last() else {
            return Ok(None);
        };
        let parent = self
            .directory
            .parent()
            .map_err(|cause| failed(&self.path, cause))?;
        // Another process may have moved the directory that was open.
        let found = parent
            .own_status()
            .map_err(|cause| failed(&self.path, cause))?;
        if found.inode != above.stat.status.inode {
            let moved = io::Error::other("the directory was moved meanwhile");
            return Err(failed(&self.path, moved));
        }
        self.directory = parent;
        self.path.pop();
        Ok(left)
    }
}

fn failed(path: &Path, cause: impl Into<io::Error>) -> WalkError {
    WalkError::Io {
        path: path.to_owned(),
        cause: cause.into(),
    }
}

/// Returns true if not even root can delete or rename the file or directory at a path.
pub(crate) fn is_immutable(path: &Path) -> io::Result<bool> {
    Ok(Placement::of(path)?.has_fixed_name())
}

fn is_directory(stat: &Placement) -> bool {
    stat.status.kind() == FileKind::Directory
}

/// Returns true if something is mounted there, or if the device differs.
///
/// The device alone does not show a bind mount. Only directories are compared by device: overlayfs reports the
/// devices of its layers for files.
fn begins_file_system(stat: &Placement, device: u64) -> bool {
    stat.is_mount_root == Some(true) || (is_directory(stat) && stat.status.device != device)
}

#[cfg(test)]
mod tests {
    use std::{
        fs::{create_dir, set_permissions, write},
        os::unix::fs::{PermissionsExt, symlink},
    };

    use super::*;

    #[test]
    fn removes_a_tree_deeper_than_any_path_or_descriptor_limit() {
        const DEPTH: usize = 5000;
        let directory = tempfile::tempdir().expect("a directory");
        let root = directory.path().join("root");
        create_dir(&root).expect("creates");
        let mut below = Directory::open_to_list(&root).expect("opens");
        for _ in 0..DEPTH {
            below.create_directory(b"d", 0o700).expect("creates");
            below = below.enter_to_list(b"d").expect("opens");
        }
        let mut entered = 0;
        let count = &mut |step: Step, _: &Entry<'_>| {
            entered += usize::from(step == Step::Enter);
            Ok::<_, WalkError>(())
        };
        walk(&root, count).expect("walks");
        assert_eq!(entered, DEPTH);
        remove(&root).expect("removes");
        assert!(!root.exists());
    }

    #[test]
    fn removes_symlinks_but_not_their_targets() {
        let directory = tempfile::tempdir().expect("a directory");
        let (root, kept) = (directory.path().join("root"), directory.path().join("kept"));
        create_dir(&root).expect("creates");
        create_dir(&kept).expect("creates");
        write(kept.join("file"), "kept").expect("writes");
        symlink(&kept, root.join("link")).expect("links");
        set_permissions(&root, PermissionsExt::from_mode(0o000)).expect("changes");
        remove(&root).expect("removes");
        symlink(&kept, &root).expect("links");
        remove(&root).expect("removes");
        assert!(!root.is_symlink() && kept.join("file").exists());
    }
}
