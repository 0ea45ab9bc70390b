use std::{
    fs::{self, File},
    io,
    os::windows::fs::OpenOptionsExt,
    path::{Path, PathBuf},
};

use windows_sys::Win32::Storage::FileSystem::{
    FILE_FLAG_BACKUP_SEMANTICS, FILE_FLAG_OPEN_REPARSE_POINT, FILE_READ_ATTRIBUTES,
    FILE_WRITE_ATTRIBUTES,
};

use crate::{
    OsError, Placement, Status, Time, access, attributes, files, locks, names,
    windows::{self, sharing::retry},
};

type Result<T> = std::result::Result<T, OsError>;

/// A directory in which entries are read and changed. Its path begins with `\\?\`, and so has no limit of 260 characters.
#[derive(Debug)]
pub struct Directory(PathBuf);

impl Directory {
    pub fn open(path: &Path) -> Result<Self> {
        Self::checked(path.canonicalize()?)
    }

    pub fn open_to_list(path: &Path) -> Result<Self> {
        require_directory(path)?;
        Self::open(path)
    }

    pub fn enter(&self, name: &[u8]) -> Result<Self> {
        Self::checked(self.path(name)?)
    }

    pub fn enter_to_list(&self, name: &[u8]) -> Result<Self> {
        self.enter(name)
    }

    pub fn parent(&self) -> Result<Self> {
        Self::checked(self.0.parent().unwrap_or(&self.0).to_owned())
    }

    fn checked(path: PathBuf) -> Result<Self> {
        require_directory(&path).map(|()| Self(path))
    }

    /// Returns the path of a name. Fails if a part could lead elsewhere, or if Windows would store it as another one.
    fn path(&self, name: &[u8]) -> Result<PathBuf> {
        let mut path = self.0.clone();
        let parts = name.split(|byte| *byte == b'/');
        for (depth, part) in parts.filter(|one| !matches!(*one, b"" | b".")).enumerate() {
            if !names::fits_windows(part) {
                return Err(OsError::ILLEGAL_NAME);
            }
            if depth > 0 {
                require_directory(&path)?;
            }
            path.push(names::os_str(part));
        }
        Ok(path)
    }

    pub fn into_file(self) -> Result<File> {
        open_attributes(&self.0)
    }

    pub fn into_lockable(self) -> Result<File> {
        Ok(locks::open_directory(&self.0)?)
    }

    pub fn real_path(&self) -> io::Result<PathBuf> {
        Ok(self.0.clone())
    }

    pub fn names(&self) -> Result<Vec<Box<[u8]>>> {
        let mut names = Vec::new();
        for entry in self.0.read_dir()? {
            names.push(entry?.file_name().into_encoded_bytes().into());
        }
        names.sort_unstable();
        Ok(names)
    }

    pub fn own_status(&self) -> Result<Status> {
        self.status(b"")
    }

    pub fn status(&self, name: &[u8]) -> Result<Status> {
        Ok(Status::of_entry(self.path(name)?)?)
    }

    pub fn placement(&self, name: &[u8]) -> Result<Placement> {
        Ok(Placement::of(&self.path(name)?)?)
    }

    pub fn read_link(&self, name: &[u8]) -> Result<Vec<u8>> {
        let target = self.path(name)?.read_link()?;
        Ok(target.into_os_string().into_encoded_bytes())
    }

    pub fn open_file(&self, name: &[u8]) -> Result<File> {
        let path = self.path(name)?;
        if path.symlink_metadata()?.is_symlink() {
            return Err(OsError::LINK);
        }
        Ok(retry(&[&path], || File::open(&path))?)
    }

    pub fn create_file(&self, name: &[u8], _mode: u32) -> Result<File> {
        let path = self.path(name)?;
        match File::create_new(&path).map_err(OsError::from) {
            // Windows gives this error for a directory with the name.
            Err(OsError::DENIED) if path.is_dir() => Err(OsError::EXISTS),
            created => created,
        }
    }

    pub fn create_directory(&self, name: &[u8], _mode: u32) -> Result<()> {
        Ok(fs::create_dir(self.path(name)?)?)
    }

    pub fn create_symlink(&self, _name: &[u8], _target: &[u8]) -> Result<()> {
        Err(OsError::NOT_SUPPORTED)
    }

    pub fn create_hard_link(&self, name: &[u8], original: &[u8]) -> Result<()> {
        Ok(fs::hard_link(self.path(original)?, self.path(name)?)?)
    }

    pub fn create_fifo(&self, _name: &[u8], _mode: u32) -> Result<()> {
        Err(OsError::NOT_SUPPORTED)
    }

    pub fn rename(&self, name: &[u8], to: &Self, new_name: &[u8]) -> Result<()> {
        Ok(files::rename(self.path(name)?, to.path(new_name)?)?)
    }

    pub fn rename_to_free(&self, name: &[u8], to: &Self, new_name: &[u8]) -> Result<()> {
        let from = self.path(name)?;
        let to = to.path(new_name)?;
        Ok(retry(&[&from], || windows::rename_to_free(&from, &to))?)
    }

    pub fn remove_file(&self, name: &[u8]) -> Result<()> {
        let path = self.path(name)?;
        // A link to a directory is deleted like one, which leaves its target alone.
        if path.is_symlink() && fs::remove_dir(&path).is_ok() {
            return Ok(());
        }
        Ok(retry(&[&path], || fs::remove_file(&path))?)
    }

    pub fn remove_directory(&self, name: &[u8]) -> Result<()> {
        let path = self.path(name)?;
        require_directory(&path)?;
        Ok(fs::remove_dir(path)?)
    }

    pub fn allows_changes(&self, name: &[u8]) -> Result<()> {
        Ok(access::allows_changes(&self.path(name)?)?)
    }

    pub fn set_mode(&self, _name: &[u8], _mode: u32) -> Result<()> {
        Ok(())
    }

    pub fn set_own_mode(&self, _mode: u32) -> Result<()> {
        Ok(())
    }

    pub fn set_owner(&self, _name: &[u8], _user: u32, _group: u32) -> Result<()> {
        Err(OsError::NOT_SUPPORTED)
    }

    pub fn set_times(&self, name: &[u8], time: Time) -> Result<()> {
        let file = open_attributes(&self.path(name)?)?;
        Ok(attributes::set_times(&file, time)?)
    }

    pub fn sync(&self) -> Result<()> {
        Ok(files::sync_directory(&self.0)?)
    }
}

fn require_directory(path: &Path) -> Result<()> {
    match path.symlink_metadata()?.file_type() {
        kind if kind.is_symlink() => Err(OsError::LINK),
        kind if kind.is_dir() => Ok(()),
        _ => Err(OsError::NOT_DIRECTORY),
    }
}

fn open_attributes(path: &Path) -> Result<File> {
    Ok(File::options()
        .access_mode(FILE_READ_ATTRIBUTES | FILE_WRITE_ATTRIBUTES)
        .custom_flags(FILE_FLAG_BACKUP_SEMANTICS | FILE_FLAG_OPEN_REPARSE_POINT)
        .open(path)?)
}
