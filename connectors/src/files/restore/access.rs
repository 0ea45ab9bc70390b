//! Owner and permissions of a target directory that existed before the import.

use std::{
    fs, io,
    os::unix::fs::{MetadataExt, chown},
    path::Path,
};

use rustix::{fs as sys, io::Errno};

/// Permissions of the group and of other users.
const SHARED: u32 = 0o077;
/// Permissions that let every user list and enter a directory.
const PUBLIC: u32 = 0o005;
/// Access control lists, which let in more users than the mode says.
const ACLS: [&str; 2] = ["system.posix_acl_access", "system.posix_acl_default"];

/// Returns true if the directory `existing` keeps its owner and permissions: those of `new`, the restored directory, would
/// give rights to more users, or this user cannot change them.
pub(super) fn must_be_kept(existing: &Path, new: &Path) -> io::Result<bool> {
    let (old, restored) = (fs::metadata(existing)?, fs::metadata(new)?);
    let user = rustix::process::geteuid();
    let has_other_owner = !user.is_root() && old.uid() != user.as_raw();
    let adds_rights = restored.mode() & !old.mode() & SHARED != 0;
    let has_other_users =
        (old.uid(), old.gid()) != (restored.uid(), restored.gid()) || has_acl(new);
    let is_public = old.mode() & PUBLIC == PUBLIC;
    Ok(has_other_owner || adds_rights || (has_other_users && !is_public))
}

/// Gives the directory `new` the owner and permissions of `existing`.
///
/// # Errors
/// This user may not do so, or `existing` has an access control list.
pub(super) fn copy(existing: &Path, new: &Path) -> io::Result<()> {
    if has_acl(existing) {
        return Err(Errno::NOTSUP.into());
    }
    remove_acls(new)?;
    let access = fs::metadata(existing)?;
    chown(new, Some(access.uid()), Some(access.gid()))?;
    fs::set_permissions(new, access.permissions())
}

pub(super) fn remove_acls(directory: &Path) -> io::Result<()> {
    if !has_acl(directory) {
        return Ok(());
    }
    for acl in ACLS {
        match sys::removexattr(directory, acl) {
            Ok(()) | Err(Errno::NODATA | Errno::NOTSUP) => {}
            Err(cause) => return Err(cause.into()),
        }
    }
    Ok(())
}

fn has_acl(directory: &Path) -> bool {
    let mut size_only = [0_u8; 0];
    let mut acls = ACLS.into_iter();
    acls.any(|acl| sys::getxattr(directory, acl, &mut size_only[..]).is_ok())
}
