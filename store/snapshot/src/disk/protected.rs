//! Finds data that no import may delete.

use std::path::{Path, PathBuf};

use crate::{
    disk::home_files::is_home,
    disk::{
        file_tree::{self, Entry, Step, WalkError},
        staging_marker,
    },
};

/// Reason to keep a directory tree.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Protected {
    #[error("{} is the home of a node", .0.display())]
    Home(PathBuf),
    #[error("another import uses {}", .0.display())]
    InUse(PathBuf),
    #[error("{} cannot be deleted: it is immutable", .0.display())]
    Immutable(PathBuf),
    #[error("{} is a device", .0.display())]
    Device(PathBuf),
    #[error("{} is neither a directory nor a regular file", .0.display())]
    Special(PathBuf),
    #[error("this would delete {}", .0.display())]
    NeededFile(PathBuf),
    #[error("this user has no permission to delete the files in {}", .0.display())]
    OtherOwner(PathBuf),
    #[error(transparent)]
    Walk(#[from] WalkError),
}

/// Checks that everything in the directory `root` can be deleted, and calls `visit` for each entry in it.
pub(crate) fn check(root: &Path, visit: &mut dyn FnMut(Step, &Entry<'_>)) -> Result<(), Protected> {
    if is_home(root) {
        return Err(Protected::Home(root.to_owned()));
    }
    // An empty directory of another user can be deleted, one with files cannot.
    let mut other_owner = None;
    file_tree::walk(root, &mut |step, entry| {
        if let Some(directory) = other_owner.take()
            && step != Step::Leave
        {
            return Err(Protected::OtherOwner(directory));
        }
        if entry.is_immutable() {
            return Err(Protected::Immutable(entry.path()));
        }
        if entry.is_device() {
            return Err(Protected::Device(entry.path()));
        }
        visit(step, entry);
        if step == Step::Enter {
            let path = entry.path();
            if is_home(&path) {
                return Err(Protected::Home(path));
            }
            if staging_marker::is_in_use(&path) {
                return Err(Protected::InUse(path));
            }
            other_owner = (!entry.can_be_emptied()).then_some(path);
        }
        Ok(())
    })
}
