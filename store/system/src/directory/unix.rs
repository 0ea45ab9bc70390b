use std::{
    fs::File,
    io,
    os::fd::AsFd,
    path::{Path, PathBuf},
};

use rustix::fs::{self as sys, Access, AtFlags, Gid, Mode, OFlags, RenameFlags, Uid};

use crate::{OsError, Placement, Status, Time, attributes, files};

type Result<T> = std::result::Result<T, OsError>;

/// Opens a directory only as the base of other calls, which needs no right to list it.
#[cfg(target_os = "linux")]
const BASE: OFlags = OFlags::PATH;
#[cfg(not(target_os = "linux"))]
const BASE: OFlags = OFlags::RDONLY;

/// A directory in which entries are read and changed.
#[derive(Debug)]
pub struct Directory(File);

impl Directory {
    /// Opens a directory as the base of other calls. Follows a symbolic link.
    pub fn open(path: &Path) -> Result<Self> {
        Self::open_at(sys::CWD, bytes(path), BASE)
    }

    /// Opens a directory so that it can also be listed, synced and locked. Follows no symbolic link at the end of the path.
    pub fn open_to_list(path: &Path) -> Result<Self> {
        Self::open_at(sys::CWD, bytes(path), OFlags::NOFOLLOW)
    }

    /// Opens an entry as the base of other calls.
    pub fn enter(&self, name: &[u8]) -> Result<Self> {
        Self::open_at(&self.0, name, BASE | OFlags::NOFOLLOW)
    }

    /// Opens an entry so that it can also be listed, synced and locked.
    pub fn enter_to_list(&self, name: &[u8]) -> Result<Self> {
        Self::open_at(&self.0, name, OFlags::NOFOLLOW)
    }

    /// Opens the directory above as the base of other calls.
    pub fn parent(&self) -> Result<Self> {
        Self::open_at(&self.0, b"..", BASE)
    }

    fn open_at(base: impl AsFd, name: &[u8], flags: OFlags) -> Result<Self> {
        let flags = flags | OFlags::DIRECTORY | OFlags::CLOEXEC;
        Ok(Self(sys::openat(base, name, flags, Mode::empty())?.into()))
    }

    /// Returns a file through which the [`attributes`] of a listable directory can be set.
    pub fn into_file(self) -> Result<File> {
        Ok(self.0)
    }

    /// Returns a file that stands for a listable directory in [`locks`](crate::locks).
    pub fn into_lockable(self) -> Result<File> {
        Ok(self.0)
    }

    /// Returns the path of the directory, without symbolic links.
    pub fn real_path(&self) -> io::Result<PathBuf> {
        files::real_path(&self.0)
    }

    /// Lists the names, sorted by their bytes.
    pub fn names(&self) -> Result<Vec<Box<[u8]>>> {
        let mut names = Vec::new();
        for entry in sys::Dir::read_from(&self.0)? {
            match entry?.file_name().to_bytes() {
                b"." | b".." => {}
                name => names.push(name.into()),
            }
        }
        names.sort_unstable();
        Ok(names)
    }

    pub fn own_status(&self) -> Result<Status> {
        Ok(Status::of_file(&self.0)?)
    }

    pub fn status(&self, name: &[u8]) -> Result<Status> {
        let found = sys::statat(&self.0, name, AtFlags::SYMLINK_NOFOLLOW)?;
        Ok(Status::from_stat(&found))
    }

    /// Reads an entry, or the directory itself if `name` is empty.
    pub fn placement(&self, name: &[u8]) -> Result<Placement> {
        Placement::at(&self.0, name)
    }

    pub fn read_link(&self, name: &[u8]) -> Result<Vec<u8>> {
        Ok(sys::readlinkat(&self.0, name, Vec::new())?.into_bytes())
    }

    /// Opens a file for reading. Does not wait if it is a pipe.
    pub fn open_file(&self, name: &[u8]) -> Result<File> {
        let flags = OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
        Ok(sys::openat(&self.0, name, flags, Mode::empty())?.into())
    }

    /// Creates a file for writing. Fails if the name exists.
    pub fn create_file(&self, name: &[u8], mode: u32) -> Result<File> {
        let flags =
            OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        Ok(sys::openat(&self.0, name, flags, raw(mode))?.into())
    }

    pub fn create_directory(&self, name: &[u8], mode: u32) -> Result<()> {
        Ok(sys::mkdirat(&self.0, name, raw(mode))?)
    }

    pub fn create_symlink(&self, name: &[u8], target: &[u8]) -> Result<()> {
        Ok(sys::symlinkat(target, &self.0, name)?)
    }

    /// Gives the file `original` a further name.
    pub fn create_hard_link(&self, name: &[u8], original: &[u8]) -> Result<()> {
        let flags = AtFlags::empty();
        Ok(sys::linkat(&self.0, original, &self.0, name, flags)?)
    }

    pub fn create_fifo(&self, name: &[u8], mode: u32) -> Result<()> {
        #[cfg(target_os = "linux")]
        return Ok(sys::mkfifoat(&self.0, name, raw(mode))?);
        #[cfg(not(target_os = "linux"))]
        {
            let _ = (name, mode);
            Err(OsError::NOT_SUPPORTED)
        }
    }

    /// Moves an entry, and replaces a file that has the new name.
    pub fn rename(&self, name: &[u8], to: &Self, new_name: &[u8]) -> Result<()> {
        Ok(sys::renameat(&self.0, name, &to.0, new_name)?)
    }

    /// Moves an entry to a name that must be free. Some file systems cannot, and fail in several ways.
    pub fn rename_to_free(&self, name: &[u8], to: &Self, new_name: &[u8]) -> Result<()> {
        let flags = RenameFlags::NOREPLACE;
        Ok(sys::renameat_with(&self.0, name, &to.0, new_name, flags)?)
    }

    /// Deletes anything but a directory.
    pub fn remove_file(&self, name: &[u8]) -> Result<()> {
        Ok(sys::unlinkat(&self.0, name, AtFlags::empty())?)
    }

    pub fn remove_directory(&self, name: &[u8]) -> Result<()> {
        Ok(sys::unlinkat(&self.0, name, AtFlags::REMOVEDIR)?)
    }

    /// Checks that this user may create and delete entries in the directory with this name.
    pub fn allows_changes(&self, name: &[u8]) -> Result<()> {
        let access = Access::WRITE_OK | Access::EXEC_OK;
        Ok(sys::accessat(&self.0, name, access, AtFlags::EACCESS)?)
    }

    /// Changes the mode of an entry. Unlike the other calls, it follows a symbolic link.
    pub fn set_mode(&self, name: &[u8], mode: u32) -> Result<()> {
        Ok(sys::chmodat(&self.0, name, raw(mode), AtFlags::empty())?)
    }

    pub fn set_own_mode(&self, mode: u32) -> Result<()> {
        // `fchmod` refuses a directory that is open only as a base.
        #[cfg(target_os = "linux")]
        return Ok(sys::chmod(files::path_of_descriptor(&self.0), raw(mode))?);
        #[cfg(not(target_os = "linux"))]
        return Ok(sys::fchmod(&self.0, raw(mode))?);
    }

    pub fn set_owner(&self, name: &[u8], user: u32, group: u32) -> Result<()> {
        let user = Some(Uid::from_raw(user));
        let group = Some(Gid::from_raw(group));
        let flags = AtFlags::SYMLINK_NOFOLLOW;
        Ok(sys::chownat(&self.0, name, user, group, flags)?)
    }

    /// Sets the times of the last access and of the last modification.
    pub fn set_times(&self, name: &[u8], time: Time) -> Result<()> {
        let times = attributes::timestamps(time);
        let flags = AtFlags::SYMLINK_NOFOLLOW;
        Ok(sys::utimensat(&self.0, name, &times, flags)?)
    }

    /// Makes the names of a listable directory durable.
    pub fn sync(&self) -> Result<()> {
        Ok(self.0.sync_all()?)
    }
}

fn bytes(path: &Path) -> &[u8] {
    path.as_os_str().as_encoded_bytes()
}

fn raw(mode: u32) -> Mode {
    Mode::from_raw_mode(mode as sys::RawMode)
}
