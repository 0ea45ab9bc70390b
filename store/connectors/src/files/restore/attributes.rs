//! Gives restored entries their owners, permissions, extended attributes and times.

use std::{fs::File, io};

use snapshot::target::StreamReport;
use system::{Directory, Time, attributes, users};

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
            is_root: users::is_root(),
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
        file: &File,
        path: &[u8],
        attributes: &Attributes,
    ) -> io::Result<()> {
        // These need the permission to write, which the mode can take away.
        self.set_xattrs(file, path, attributes, true);
        if self.stores_access {
            let (uid, gid) = self.ids(attributes);
            let has_owner =
                !self.is_root || attributes::set_owner(file, Some(uid), Some(gid)).is_ok();
            attributes::set_mode(file, self.mode(attributes, has_owner))?;
            self.report_access(path, attributes, has_owner);
            // A change of the owner removes capabilities.
            self.set_xattrs(file, path, attributes, false);
        }
        match attributes::set_times(file, time(attributes)) {
            // Only the user to whom such a file system gives all files can set times.
            Err(_) if !self.stores_access => Ok(()),
            result => result,
        }
    }

    /// Sets the attributes of the FIFO at `place` below `root`.
    pub(super) fn set_on_fifo(
        &mut self,
        root: &Directory,
        place: &[u8],
        path: &[u8],
        attributes: &Attributes,
    ) -> io::Result<()> {
        if self.stores_access {
            let has_owner = self.set_owner_at(root, place, attributes);
            let mode = self.mode(attributes, has_owner);
            root.set_mode(place, mode)?;
            self.report_access(path, attributes, has_owner);
        }
        self.set_times_at(root, place, attributes)
    }

    /// Sets the attributes of the symlink at `place` below `root`.
    pub(super) fn set_on_symlink(
        &mut self,
        root: &Directory,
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
    fn set_xattrs(&mut self, file: &File, path: &[u8], attributes: &Attributes, of_user: bool) {
        let xattrs = attributes.xattrs.iter();
        for (name, value) in xattrs.filter(|(name, _)| name.starts_with(b"user.") == of_user) {
            if name == CAPABILITIES && self.withholds_privileges(attributes) {
                continue;
            }
            let is_privilege = !of_user && !name.starts_with(b"system.posix_acl_");
            let problem = if is_privilege && !(self.is_root && name == CAPABILITIES) {
                "has an extended attribute that is not restored"
            } else if attributes::set_extended(file, name, value).is_err() {
                "has an extended attribute that cannot be restored here"
            } else {
                continue;
            };
            self.skipped.add_entry(path, problem);
        }
    }

    /// Returns false if root cannot set the owner.
    fn set_owner_at(&self, root: &Directory, place: &[u8], attributes: &Attributes) -> bool {
        let (uid, gid) = self.ids(attributes);
        !self.is_root || root.set_owner(place, uid, gid).is_ok()
    }

    fn set_times_at(
        &self,
        root: &Directory,
        place: &[u8],
        attributes: &Attributes,
    ) -> io::Result<()> {
        match root.set_times(place, time(attributes)) {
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

    fn ids(&self, attributes: &Attributes) -> (u32, u32) {
        let uid = self.owners.user_id(&attributes.owner_name, attributes.uid);
        let gid = self.owners.group_id(&attributes.group_name, attributes.gid);
        (uid, gid)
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

    fn mode(&self, attributes: &Attributes, has_owner: bool) -> u32 {
        if self.is_root && self.is_trusted && has_owner {
            attributes.mode
        } else {
            attributes.mode & !SETID_BITS
        }
    }
}

/// Sets the times and user attributes of a directory, if the user is allowed to. Keeps its owner and permissions.
pub(super) fn set_except_access(directory: &File, attributes: &Attributes) {
    let xattrs = attributes.xattrs.iter();
    for (name, value) in xattrs.filter(|(name, _)| name.starts_with(b"user.")) {
        let _ = attributes::set_extended(directory, name, value);
    }
    let _ = attributes::set_times(directory, time(attributes));
}

fn time(attributes: &Attributes) -> Time {
    Time {
        seconds: attributes.mtime.seconds,
        nanos: attributes.mtime.nanos,
    }
}
