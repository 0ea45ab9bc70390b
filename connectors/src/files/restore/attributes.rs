//! Gives restored entries their owners, permissions, extended attributes and times.

use std::{
    io,
    os::fd::{AsFd, OwnedFd},
};

use rustix::fs::{self as sys, AtFlags, Gid, Mode, Timespec, Timestamps, Uid, XattrFlags};
use snapshot::target::StreamReport;

use super::{
    reader::Attributes,
    skipped::{Skipped, WithheldPrivileges},
};
use crate::files::archive::owners::Owners;

/// The setuid and setgid bits. Only root restores them, and only from trusted snapshots.
const SETID_BITS: u32 = 0o6000;
/// Attribute with the capabilities of a program, which can give the same rights as the setuid bit.
const CAPABILITIES: &[u8] = b"security.capability";

/// Sets attributes, and remembers those that it cannot set. Its `path` arguments name entries in reports.
#[derive(Debug)]
pub(super) struct AttributeWriter {
    is_root: bool,
    /// True if root restores setuid bits, setgid bits and capabilities.
    is_trusted: bool,
    /// False on file systems such as FAT, which give all files the same owner and permissions.
    pub(super) stores_access: bool,
    owners: Owners,
    skipped: Skipped,
    withheld: WithheldPrivileges,
}

impl AttributeWriter {
    pub(super) fn new(is_trusted: bool, stores_access: bool) -> Self {
        Self {
            is_root: rustix::process::geteuid().is_root(),
            is_trusted,
            stores_access,
            owners: Owners::of_this_machine(),
            skipped: Skipped::default(),
            withheld: WithheldPrivileges::default(),
        }
    }

    /// Sets the attributes of a file or directory.
    pub(super) fn set(
        &mut self,
        fd: impl AsFd,
        path: &[u8],
        attributes: &Attributes,
    ) -> io::Result<()> {
        // These need the permission to write, which the mode can take away.
        self.set_xattrs(&fd, path, attributes, true);
        if self.stores_access {
            let (uid, gid) = self.ids(attributes);
            let has_owner = !self.is_root || sys::fchown(&fd, uid, gid).is_ok();
            sys::fchmod(&fd, self.mode(attributes, has_owner))?;
            self.report_access(path, attributes, has_owner);
            // A change of the owner removes capabilities.
            self.set_xattrs(&fd, path, attributes, false);
        }
        match sys::futimens(&fd, &times(attributes)) {
            // Only the user to whom such a file system gives all files can set times.
            Err(_) if !self.stores_access => Ok(()),
            result => Ok(result?),
        }
    }

    /// Sets the attributes of the FIFO at `place` below `root`.
    pub(super) fn set_on_fifo(
        &mut self,
        root: &OwnedFd,
        place: &[u8],
        path: &[u8],
        attributes: &Attributes,
    ) -> io::Result<()> {
        if self.stores_access {
            let has_owner = self.set_owner_at(root, place, attributes);
            let mode = self.mode(attributes, has_owner);
            sys::chmodat(root, place, mode, AtFlags::empty())?;
            self.report_access(path, attributes, has_owner);
        }
        self.set_times_at(root, place, attributes)
    }

    /// Sets the attributes of the symlink at `place` below `root`.
    pub(super) fn set_on_symlink(
        &mut self,
        root: &OwnedFd,
        place: &[u8],
        path: &[u8],
        attributes: &Attributes,
    ) -> io::Result<()> {
        if self.stores_access && !self.set_owner_at(root, place, attributes) {
            self.report_missing_owner(path);
        }
        self.set_times_at(root, place, attributes)
    }

    /// Adds the attributes that were not set to a report.
    pub(super) fn report(&mut self, report: &mut StreamReport) {
        report.skipped.extend(self.skipped.take());
        report.notes.extend(self.withheld.note());
    }

    /// Sets either the user attributes, or all others.
    fn set_xattrs(&mut self, fd: impl AsFd, path: &[u8], attributes: &Attributes, of_user: bool) {
        let xattrs = attributes.xattrs.iter();
        for (name, value) in xattrs.filter(|(name, _)| name.starts_with(b"user.") == of_user) {
            if name == CAPABILITIES && self.withholds_privileges(attributes) {
                continue;
            }
            let is_privilege = !of_user && !name.starts_with(b"system.posix_acl_");
            let problem = if is_privilege && !(self.is_root && name == CAPABILITIES) {
                "has an extended attribute that is not restored"
            } else if sys::fsetxattr(&fd, &**name, value, XattrFlags::empty()).is_err() {
                "has an extended attribute that cannot be restored here"
            } else {
                continue;
            };
            self.skipped.add_entry(path, problem);
        }
    }

    /// Returns false if root cannot set the owner.
    fn set_owner_at(&self, root: &OwnedFd, place: &[u8], attributes: &Attributes) -> bool {
        let (uid, gid) = self.ids(attributes);
        !self.is_root || sys::chownat(root, place, uid, gid, AtFlags::SYMLINK_NOFOLLOW).is_ok()
    }

    fn set_times_at(
        &self,
        root: &OwnedFd,
        place: &[u8],
        attributes: &Attributes,
    ) -> io::Result<()> {
        match sys::utimensat(root, place, &times(attributes), AtFlags::SYMLINK_NOFOLLOW) {
            Err(_) if !self.stores_access => Ok(()),
            result => Ok(result?),
        }
    }

    fn report_access(&mut self, path: &[u8], attributes: &Attributes, has_owner: bool) {
        if self.withholds_privileges(attributes) {
            self.withheld.add(path);
        }
        if !has_owner {
            self.report_missing_owner(path);
        }
    }

    fn report_missing_owner(&mut self, path: &[u8]) {
        self.skipped
            .add_entry(path, "cannot be given its original owner");
    }

    fn ids(&self, attributes: &Attributes) -> (Option<Uid>, Option<Gid>) {
        let uid = self.owners.user_id(&attributes.owner_name, attributes.uid);
        let gid = self.owners.group_id(&attributes.group_name, attributes.gid);
        (Some(Uid::from_raw(uid)), Some(Gid::from_raw(gid)))
    }

    /// Returns true if root could restore more rights of a file, but does not trust the snapshot.
    fn withholds_privileges(&self, attributes: &Attributes) -> bool {
        let is_privileged = attributes.mode & SETID_BITS != 0
            || attributes
                .xattrs
                .iter()
                .any(|(name, _)| name == CAPABILITIES);
        self.is_root && !self.is_trusted && is_privileged
    }

    fn mode(&self, attributes: &Attributes, has_owner: bool) -> Mode {
        let mode = if self.is_root && self.is_trusted && has_owner {
            attributes.mode
        } else {
            attributes.mode & !SETID_BITS
        };
        Mode::from_raw_mode(mode)
    }
}

/// Sets the times and user attributes of a directory, if the user is allowed to. Keeps its owner and permissions.
pub(super) fn set_except_access(directory: &OwnedFd, attributes: &Attributes) {
    let xattrs = attributes.xattrs.iter();
    for (name, value) in xattrs.filter(|(name, _)| name.starts_with(b"user.")) {
        let _ = sys::fsetxattr(directory, &**name, value, XattrFlags::empty());
    }
    let _ = sys::futimens(directory, &times(attributes));
}

fn times(attributes: &Attributes) -> Timestamps {
    let time = Timespec {
        tv_sec: attributes.mtime.seconds,
        tv_nsec: attributes.mtime.nanos.into(),
    };
    Timestamps {
        last_access: time,
        last_modification: time,
    }
}
