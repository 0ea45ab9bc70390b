//! Reads and writes at an offset, and makes files and names durable.

use std::{
    fs::{File, OpenOptions},
    io,
    path::Path,
};

#[cfg(unix)]
pub use std::os::unix::fs::FileExt;

use crate::OsError;
#[cfg(windows)]
pub use crate::windows::offsets::FileExt;

/// Name that opens an empty file, and discards what is written.
pub const NOTHING: &str = if cfg!(windows) { "NUL" } else { "/dev/null" };

/// False on Windows, where a file that SQLite or Excel has open can be neither replaced nor deleted.
pub const ARE_REPLACED_WHILE_OPEN: bool = cfg!(unix);

/// Keeps options from following a symbolic link at the end of the path.
pub(crate) fn refuse_links(options: &mut OpenOptions) -> &mut OpenOptions {
    #[cfg(unix)]
    return with_flags(options, rustix::fs::OFlags::NOFOLLOW);
    #[cfg(windows)]
    return std::os::windows::fs::OpenOptionsExt::custom_flags(
        options,
        windows_sys::Win32::Storage::FileSystem::FILE_FLAG_OPEN_REPARSE_POINT,
    );
}

/// Returns options to read a file that somebody may have replaced. They follow no symbolic link, and do not wait for a pipe.
#[must_use]
pub fn careful_reading() -> OpenOptions {
    let mut options = OpenOptions::new();
    refuse_links(options.read(true));
    #[cfg(unix)]
    with_flags(
        &mut options,
        rustix::fs::OFlags::NOFOLLOW | rustix::fs::OFlags::NONBLOCK,
    );
    options
}

/// Opens a file for reading, and does not wait if it is a pipe.
pub fn open_without_waiting(path: &Path) -> io::Result<File> {
    let mut options = OpenOptions::new();
    #[cfg(unix)]
    with_flags(&mut options, rustix::fs::OFlags::NONBLOCK);
    options.read(true).open(path)
}

#[cfg(unix)]
fn with_flags(options: &mut OpenOptions, flags: rustix::fs::OFlags) -> &mut OpenOptions {
    std::os::unix::fs::OpenOptionsExt::custom_flags(options, flags.bits().cast_signed())
}

/// Returns standard output as a file of its own.
pub fn standard_output() -> io::Result<File> {
    #[cfg(unix)]
    let copy = std::os::fd::AsFd::as_fd(&io::stdout()).try_clone_to_owned();
    #[cfg(windows)]
    let copy = std::os::windows::io::AsHandle::as_handle(&io::stdout()).try_clone_to_owned();
    copy.map(File::from)
}

/// Opens a file so that it can be synced. Windows needs the right to write for that.
pub fn open_to_sync(path: impl AsRef<Path>) -> io::Result<File> {
    File::options().read(true).write(cfg!(windows)).open(path)
}

/// Makes the names in a directory durable.
#[cfg(unix)]
pub fn sync_directory(path: impl AsRef<Path>) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// Makes the names in a directory durable, if the file system and the rights of the user allow that.
#[cfg(windows)]
pub fn sync_directory(path: impl AsRef<Path>) -> io::Result<()> {
    use std::os::windows::fs::OpenOptionsExt;
    let opened = File::options()
        .write(true)
        .custom_flags(windows_sys::Win32::Storage::FileSystem::FILE_FLAG_BACKUP_SEMANTICS)
        .open(path);
    match opened.and_then(|directory| directory.sync_all()) {
        Err(cause)
            if matches!(
                OsError::of(&cause),
                Some(
                    OsError::DENIED
                        | OsError::INVALID
                        | OsError::NOT_IMPLEMENTED
                        | OsError::NOT_SUPPORTED
                )
            ) =>
        {
            Ok(())
        }
        result => result,
    }
}

/// Renames a file or directory, and replaces a file at the new path. On Windows, waits a moment for programs that have either open.
pub fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<()> {
    #[cfg(unix)]
    return std::fs::rename(from, to);
    #[cfg(windows)]
    return crate::windows::sharing::retry(&[from.as_ref(), to.as_ref()], || {
        std::fs::rename(&from, &to)
    });
}

/// Waits a moment while another program keeps a file from being replaced or deleted. Fails only if it still does.
pub fn wait_until_replaceable(path: &Path) -> io::Result<()> {
    #[cfg(windows)]
    return crate::windows::sharing::wait_until_replaceable(path);
    #[cfg(unix)]
    {
        let _ = path;
        Ok(())
    }
}

/// Returns true if an operation has failed because another program has the file open.
#[must_use]
pub fn is_in_use(error: &io::Error) -> bool {
    !ARE_REPLACED_WHILE_OPEN && OsError::IN_USE.is(error)
}

/// Works like [`rename`] for a temporary file, which is deleted after a failure.
pub fn persist(file: tempfile::TempPath, to: impl AsRef<Path>) -> io::Result<()> {
    if cfg!(unix) {
        return Ok(file.persist(to)?);
    }
    // This also removes the attribute with which Windows avoids writing the file to the disk.
    let path = file.keep()?;
    rename(&path, to).inspect_err(|_| drop(std::fs::remove_file(&path)))
}

/// Exchanges two files or directories: after a crash, either both or none have changed places. Not all file systems can.
pub fn exchange(one: &Path, other: &Path) -> Result<(), OsError> {
    #[cfg(unix)]
    {
        use rustix::fs::{CWD, RenameFlags, renameat_with};
        Ok(renameat_with(CWD, one, CWD, other, RenameFlags::EXCHANGE)?)
    }
    #[cfg(windows)]
    {
        let _ = (one, other);
        Err(OsError::NOT_SUPPORTED)
    }
}

/// Creates a symbolic link. Fails on Windows: see [`HAS_LINKS`](crate::names::HAS_LINKS).
pub fn symlink(target: impl AsRef<Path>, link: impl AsRef<Path>) -> io::Result<()> {
    #[cfg(unix)]
    return std::os::unix::fs::symlink(target, link);
    #[cfg(windows)]
    {
        let _ = (target, link);
        Err(OsError::NOT_SUPPORTED.into())
    }
}

/// Returns the path of an open file, without symbolic links.
pub fn real_path(file: &File) -> io::Result<std::path::PathBuf> {
    #[cfg(target_os = "linux")]
    return std::fs::read_link(path_of_descriptor(file));
    #[cfg(not(target_os = "linux"))]
    {
        let _ = file;
        Err(OsError::NOT_SUPPORTED.into())
    }
}

/// Returns a path that leads to an open file for as long as it is open.
#[cfg(target_os = "linux")]
pub(crate) fn path_of_descriptor(file: &File) -> std::path::PathBuf {
    format!("/proc/self/fd/{}", std::os::fd::AsRawFd::as_raw_fd(file)).into()
}

/// Creates a file that never reaches a disk, as the input of a program.
pub fn in_memory(name: &str) -> io::Result<File> {
    #[cfg(target_os = "linux")]
    return Ok(rustix::fs::memfd_create(name, rustix::fs::MemfdFlags::CLOEXEC)?.into());
    #[cfg(not(target_os = "linux"))]
    {
        let _ = name;
        Err(OsError::NOT_SUPPORTED.into())
    }
}

#[cfg(all(test, windows))]
mod tests {
    use std::{fs, os::windows::fs::OpenOptionsExt, thread, time::Duration};

    use windows_sys::Win32::Storage::FileSystem::FILE_SHARE_READ;

    use super::*;

    #[test]
    fn file_that_is_open_as_in_excel_is_waited_for_and_then_named_as_in_use() {
        let directory = tempfile::tempdir().expect("creates");
        let [old, new] = ["old", "new"].map(|name| directory.path().join(name));
        fs::write(&old, "old")
            .and(fs::write(&new, "new"))
            .expect("writes");
        let open = File::options()
            .read(true)
            .write(true)
            .share_mode(FILE_SHARE_READ)
            .open(&old)
            .expect("opens");
        for result in [wait_until_replaceable(&old), rename(&new, &old)] {
            assert!(result.is_err_and(|cause| is_in_use(&cause)));
        }
        thread::spawn(move || {
            thread::sleep(Duration::from_millis(200));
            drop(open);
        });
        rename(&new, &old).expect("it is closed meanwhile");
        assert_eq!(fs::read(&old).expect("reads"), b"new");
    }
}
