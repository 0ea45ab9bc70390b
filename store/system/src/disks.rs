//! File systems: their space, their types, their mounts, and the flush of many files at once.

use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
};

/// Directory in memory. It exists only on Linux.
pub const SHARED_MEMORY: &str = "/dev/shm";

/// Sizes of a file system in bytes. A tmpfs without a limit has 0 in all.
#[derive(Clone, Copy, Debug)]
pub struct Space {
    pub total: u64,
    /// Includes the part that is reserved for root.
    pub free: u64,
    pub available: u64,
}

/// Measures the file system of a file or directory.
#[cfg(unix)]
pub fn space(path: impl AsRef<Path>) -> io::Result<Space> {
    let found = rustix::fs::statvfs(path.as_ref())?;
    Ok(Space {
        total: found.f_blocks.saturating_mul(found.f_frsize),
        free: found.f_bfree.saturating_mul(found.f_frsize),
        available: found.f_bavail.saturating_mul(found.f_frsize),
    })
}

/// Measures the file system of a file or directory.
#[cfg(windows)]
pub fn space(path: impl AsRef<Path>) -> io::Result<Space> {
    let path = path.as_ref().canonicalize()?;
    let directory = path.parent().filter(|_| !path.is_dir()).unwrap_or(&path);
    let [available, total, free] = crate::windows::space(directory)?;
    Ok(Space {
        total,
        free,
        available,
    })
}

/// Returns the number by which Linux names the type of a file system, as in `man 2 statfs`. Other systems have none.
#[must_use]
pub fn kind(path: &Path) -> Option<u32> {
    // The field is signed on some architectures, but the types have 32 bits.
    #[cfg(target_os = "linux")]
    return Some(rustix::fs::statfs(path).ok()?.f_type as u32);
    #[cfg(not(target_os = "linux"))]
    {
        let _ = path;
        None
    }
}

/// Works like [`kind`] for an open file.
#[must_use]
pub fn kind_of_file(file: &File) -> Option<u32> {
    #[cfg(target_os = "linux")]
    return Some(rustix::fs::fstatfs(file).ok()?.f_type as u32);
    #[cfg(not(target_os = "linux"))]
    {
        let _ = file;
        None
    }
}

/// Writes all changed pages of the file system of a file. Only Linux can.
pub fn flush_around(file: &File) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    return Ok(rustix::fs::syncfs(file)?);
    #[cfg(not(target_os = "linux"))]
    {
        let _ = file;
        Err(io::ErrorKind::Unsupported.into())
    }
}

/// A directory whose files are made durable together, which is faster than a sync of each.
///
/// Open it before the writes: Linux reports only the errors that occur after that.
#[derive(Debug)]
pub struct Tree {
    #[cfg(unix)]
    root: File,
    #[cfg(windows)]
    root: PathBuf,
}

impl Tree {
    pub fn open(directory: impl Into<PathBuf>) -> io::Result<Self> {
        let root = directory.into();
        #[cfg(unix)]
        let root = File::open(root)?;
        Ok(Self { root })
    }

    /// Writes what has changed so far, so that [`Tree::flush`] has less to do. Does nothing where that would be slower.
    pub fn flush_early(&self) -> io::Result<()> {
        if cfg!(target_os = "linux") {
            self.flush()?;
        }
        Ok(())
    }

    /// Makes all files and names below the directory durable.
    pub fn flush(&self) -> io::Result<()> {
        #[cfg(target_os = "linux")]
        return flush_around(&self.root);
        #[cfg(target_os = "macos")]
        {
            // The second call empties the cache of the drive.
            rustix::fs::sync();
            self.root.sync_all()
        }
        #[cfg(windows)]
        return flush_each(&self.root);
    }

    /// Makes the names below the directory durable, after durable files were moved there.
    pub fn flush_names(&self) -> io::Result<()> {
        #[cfg(unix)]
        return self.flush();
        // NTFS has one journal for all names. The other files are those of the user, and must not be opened for writing.
        #[cfg(windows)]
        return crate::files::sync_directory(&self.root);
    }
}

/// Only an administrator may flush a whole volume on Windows.
#[cfg(windows)]
fn flush_each(root: &Path) -> io::Result<()> {
    let mut directories = vec![root.to_owned()];
    while let Some(directory) = directories.pop() {
        for entry in directory.read_dir()? {
            let entry = entry?;
            let path = entry.path();
            match entry.file_type()? {
                kind if kind.is_dir() => directories.push(path),
                kind if kind.is_file() => {
                    let open = || crate::files::open_to_sync(&path);
                    crate::windows::sharing::retry(&[&path], open)?.sync_all()?;
                }
                _ => {}
            }
        }
        crate::files::sync_directory(directory)?;
    }
    Ok(())
}

/// The thing by which a mount is found.
#[derive(Clone, Copy, Debug)]
pub enum Mount<'a> {
    /// The topmost mount at a canonical path.
    At(&'a Path),
    OfDevice(u64),
}

/// Returns true if a mount is one of FUSE with this source.
#[cfg(target_os = "linux")]
#[must_use]
pub fn is_fuse_mount(mount: Mount<'_>, source: &str) -> bool {
    use rustix::fs::{major, minor};
    let escape = |&byte: &u8| match byte {
        b' ' | b'\t' | b'\n' | b'\\' => format!("\\{byte:03o}").into_bytes(),
        _ => vec![byte],
    };
    let (column, value) = match mount {
        Mount::OfDevice(device) => (2, format!("{}:{}", major(device), minor(device)).into()),
        Mount::At(path) => {
            let bytes = path.as_os_str().as_encoded_bytes().iter();
            (4, Vec::from_iter(bytes.flat_map(escape)))
        }
    };
    let table = std::fs::read("/proc/self/mountinfo").unwrap_or_default();
    let lines = table.rsplit(|&byte| byte == b'\n');
    let mut rows = lines.map(|line| Vec::from_iter(line.split(|&byte| byte == b' ')));
    match rows
        .find(|row| row.get(column) == Some(&&*value))
        .as_deref()
    {
        Some([.., kind, found, _]) => kind.starts_with(b"fuse") && *found == source.as_bytes(),
        _ => false,
    }
}

/// Returns false, because the program mounts only on Linux.
#[cfg(not(target_os = "linux"))]
#[must_use]
pub fn is_fuse_mount(_mount: Mount<'_>, _source: &str) -> bool {
    false
}
