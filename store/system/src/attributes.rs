//! Owners, modes, times and extended attributes of open files.
//!
//! Windows stores only the times. Only Linux has extended attributes with the names that snapshots contain.

use std::{fs::File, io};

pub use self::extended::{
    extended, extended_names, has_access_list, remove_access_lists, set_extended,
};
use crate::Time;

/// Changes the owner, the group, or both.
pub fn set_owner(file: &File, user: Option<u32>, group: Option<u32>) -> io::Result<()> {
    #[cfg(unix)]
    return std::os::unix::fs::fchown(file, user, group);
    #[cfg(windows)]
    {
        let _ = (file, user, group);
        Err(crate::OsError::NOT_SUPPORTED.into())
    }
}

/// On Windows, the file keeps the access list of the directory in which it was created.
pub fn set_mode(file: &File, mode: u32) -> io::Result<()> {
    #[cfg(unix)]
    return file.set_permissions(std::os::unix::fs::PermissionsExt::from_mode(mode));
    #[cfg(windows)]
    {
        let _ = (file, mode);
        Ok(())
    }
}

/// Sets the times of the last access and of the last modification.
#[cfg(unix)]
pub fn set_times(file: &File, time: Time) -> io::Result<()> {
    Ok(rustix::fs::futimens(file, &timestamps(time))?)
}

/// Sets the times of the last access and of the last modification. Moves a time into the years that NTFS has.
#[cfg(windows)]
pub fn set_times(file: &File, time: Time) -> io::Result<()> {
    use std::time::{Duration, SystemTime};
    const YEAR_1602: i64 = -11_612_937_600;
    const YEAR_9999: i64 = 253_370_764_800;
    let seconds = time.seconds.clamp(YEAR_1602, YEAR_9999);
    let time = SystemTime::UNIX_EPOCH - Duration::from_secs(YEAR_1602.unsigned_abs())
        + Duration::new(seconds.abs_diff(YEAR_1602), time.nanos);
    file.set_times((std::fs::FileTimes::new().set_accessed(time)).set_modified(time))
}

#[cfg(unix)]
pub(crate) fn timestamps(time: Time) -> rustix::fs::Timestamps {
    let time = rustix::fs::Timespec {
        tv_sec: time.seconds,
        tv_nsec: time.nanos.into(),
    };
    rustix::fs::Timestamps {
        last_access: time,
        last_modification: time,
    }
}

#[cfg(target_os = "linux")]
mod extended {
    use std::{fs::File, io, path::Path};

    use rustix::{fs as sys, io::Errno};

    /// Maximum size of one extended attribute, or of the list of names, in bytes.
    const SIZE_MAX: usize = 64 << 10;
    /// Access control lists, which let in more users than the mode says.
    const ACCESS_LISTS: [&str; 2] = ["system.posix_acl_access", "system.posix_acl_default"];

    /// Returns the sorted names of the extended attributes. There are none if they cannot be listed.
    #[must_use]
    pub fn extended_names(file: &File) -> Vec<Vec<u8>> {
        let Ok(1..) = sys::flistxattr_query(file) else {
            return Vec::new();
        };
        let mut list = vec![0; SIZE_MAX];
        let len = sys::flistxattr(file, &mut list[..]).unwrap_or(0);
        let names = list[..len].split(|byte| *byte == 0);
        let mut names = Vec::from_iter(names.filter(|one| !one.is_empty()).map(<[u8]>::to_vec));
        names.sort_unstable();
        names
    }

    pub fn extended(file: &File, name: &[u8]) -> io::Result<Vec<u8>> {
        let mut value = vec![0; SIZE_MAX];
        let len = sys::fgetxattr(file, name, &mut value[..])?;
        value.truncate(len);
        Ok(value)
    }

    pub fn set_extended(file: &File, name: &[u8], value: &[u8]) -> io::Result<()> {
        Ok(sys::fsetxattr(file, name, value, sys::XattrFlags::empty())?)
    }

    /// Returns true if a directory has a POSIX access control list.
    #[must_use]
    pub fn has_access_list(directory: &Path) -> bool {
        let mut size_only = [0_u8; 0];
        let mut lists = ACCESS_LISTS.into_iter();
        lists.any(|list| sys::getxattr(directory, list, &mut size_only[..]).is_ok())
    }

    pub fn remove_access_lists(directory: &Path) -> io::Result<()> {
        if !has_access_list(directory) {
            return Ok(());
        }
        for list in ACCESS_LISTS {
            match sys::removexattr(directory, list) {
                Ok(()) | Err(Errno::NODATA | Errno::NOTSUP) => {}
                Err(cause) => return Err(cause.into()),
            }
        }
        Ok(())
    }
}

#[cfg(not(target_os = "linux"))]
mod extended {
    use std::{fs::File, io, path::Path};

    use crate::OsError;

    #[must_use]
    pub fn extended_names(_file: &File) -> Vec<Vec<u8>> {
        Vec::new()
    }

    pub fn extended(_file: &File, _name: &[u8]) -> io::Result<Vec<u8>> {
        Err(OsError::NOT_SUPPORTED.into())
    }

    pub fn set_extended(_file: &File, _name: &[u8], _value: &[u8]) -> io::Result<()> {
        Err(OsError::NOT_SUPPORTED.into())
    }

    #[must_use]
    pub fn has_access_list(_directory: &Path) -> bool {
        false
    }

    pub fn remove_access_lists(_directory: &Path) -> io::Result<()> {
        Ok(())
    }
}
