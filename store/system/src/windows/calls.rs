//! Safe forms of the calls on files that the standard library lacks.

#![expect(unsafe_code, reason = "calls functions of Windows")]

use std::{
    fs::File,
    io,
    os::windows::{ffi::OsStrExt, io::AsRawHandle},
    path::Path,
};

use windows_sys::Win32::{
    Storage::FileSystem::{
        BY_HANDLE_FILE_INFORMATION, FILE_BASIC_INFO, FileBasicInfo, GetDiskFreeSpaceExW,
        GetFileInformationByHandle, GetFileInformationByHandleEx, LOCKFILE_EXCLUSIVE_LOCK,
        LOCKFILE_FAIL_IMMEDIATELY, LockFileEx, MoveFileExW, UnlockFileEx,
    },
    System::IO::{OVERLAPPED, OVERLAPPED_0, OVERLAPPED_0_0},
};

pub(crate) struct Identity {
    pub(crate) volume: u32,
    pub(crate) index: u64,
    pub(crate) links: u32,
    /// Time of the last change, in steps of 100 ns since 1601.
    pub(crate) changed: Option<i64>,
}

#[derive(Clone, Copy)]
pub(crate) struct LockRequest {
    pub(crate) is_exclusive: bool,
    pub(crate) waits: bool,
}

pub(crate) fn identity(file: &File) -> io::Result<Identity> {
    let handle = file.as_raw_handle();
    let mut found = BY_HANDLE_FILE_INFORMATION::default();
    // SAFETY: the handle is open, and the call fills a structure of this type.
    check(unsafe { GetFileInformationByHandle(handle, &raw mut found) })?;
    let mut times = FILE_BASIC_INFO::default();
    let size = size_of_val(&times) as u32;
    // SAFETY: the handle is open, and the buffer has the type and the size of this class.
    let has_times = unsafe {
        GetFileInformationByHandleEx(handle, FileBasicInfo, (&raw mut times).cast(), size)
    };
    Ok(Identity {
        volume: found.dwVolumeSerialNumber,
        index: u64::from(found.nFileIndexHigh) << 32 | u64::from(found.nFileIndexLow),
        links: found.nNumberOfLinks,
        changed: (has_times != 0 && times.ChangeTime != 0).then_some(times.ChangeTime),
    })
}

/// Locks the bytes with an offset and a length.
pub(crate) fn lock(file: &File, (offset, len): (u64, u32), request: LockRequest) -> io::Result<()> {
    let mut flags = 0;
    if request.is_exclusive {
        flags |= LOCKFILE_EXCLUSIVE_LOCK;
    }
    if !request.waits {
        flags |= LOCKFILE_FAIL_IMMEDIATELY;
    }
    let mut start = at(offset);
    // SAFETY: the program opens no file for overlapped use, so the call ends before `start` does.
    check(unsafe { LockFileEx(file.as_raw_handle(), flags, 0, len, 0, &raw mut start) })
}

/// Does nothing if these bytes are not locked.
pub(crate) fn unlock(file: &File, (offset, len): (u64, u32)) {
    let mut start = at(offset);
    // SAFETY: as in `lock`.
    unsafe { UnlockFileEx(file.as_raw_handle(), 0, len, 0, &raw mut start) };
}

/// Renames an entry, and fails if the new name exists. Both paths begin with `\\?\`.
pub(crate) fn rename_to_free(from: &Path, to: &Path) -> io::Result<()> {
    let from = wide(from);
    let to = wide(to);
    // SAFETY: both texts end with a zero, and outlive the call.
    check(unsafe { MoveFileExW(from.as_ptr(), to.as_ptr(), 0) })
}

/// Returns the bytes of a volume that are available to this user, that exist, and that are free.
pub(crate) fn space(directory: &Path) -> io::Result<[u64; 3]> {
    // A share needs a backslash at its end.
    let path = wide(directory.join(""));
    let [mut available, mut total, mut free] = [0; 3];
    // SAFETY: the text ends with a zero, and each pointer leads to a number of its own.
    check(unsafe {
        GetDiskFreeSpaceExW(
            path.as_ptr(),
            &raw mut available,
            &raw mut total,
            &raw mut free,
        )
    })?;
    Ok([available, total, free])
}

/// Converts the result of a call that returns zero after a failure.
pub(super) fn check(result: i32) -> io::Result<()> {
    if result == 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(())
}

pub(super) fn wide(text: impl AsRef<std::ffi::OsStr>) -> Vec<u16> {
    text.as_ref().encode_wide().chain([0]).collect()
}

fn at(offset: u64) -> OVERLAPPED {
    OVERLAPPED {
        Anonymous: OVERLAPPED_0 {
            Anonymous: OVERLAPPED_0_0 {
                Offset: offset as u32,
                OffsetHigh: (offset >> 32) as u32,
            },
        },
        ..OVERLAPPED::default()
    }
}
