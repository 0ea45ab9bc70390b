//! Owner and permissions of a target directory that existed before the import.

use std::{io, path::Path};

use system::{OsError, Status, access, attributes, users};

/// Permissions of the group and of other users.
const SHARED: u32 = 0o077;
/// Permissions that let every user list and enter a directory.
const PUBLIC: u32 = 0o005;

/// Returns true if the directory `existing` keeps its owner and permissions: those of `new`, the restored directory, would
/// give rights to more users, or this user cannot change them.
pub(super) fn must_be_kept(existing: &Path, new: &Path) -> io::Result<bool> {
    let (old, restored) = (Status::of(existing)?, Status::of(new)?);
    let has_other_owner = !users::is_root() && !old.is_own();
    let adds_rights = restored.mode & !old.mode & SHARED != 0;
    let has_other_users = (old.user, old.group) != (restored.user, restored.group)
        || attributes::has_access_list(new);
    let is_public = old.mode & PUBLIC == PUBLIC;
    Ok(has_other_owner || adds_rights || (has_other_users && !is_public))
}

/// Gives the directory `new` the owner and permissions of `existing`.
///
/// # Errors
/// This user may not do so, or `existing` has an access control list.
pub(super) fn copy(existing: &Path, new: &Path) -> io::Result<()> {
    if attributes::has_access_list(existing) {
        return Err(OsError::NOT_SUPPORTED.into());
    }
    attributes::remove_access_lists(new)?;
    let old = Status::of(existing)?;
    access::set_owner(new, old.user, old.group)?;
    access::set_mode(new, old.permissions())
}
