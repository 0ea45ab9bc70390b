//! Errors of the operating system, by their meaning.

use std::{fmt, io};

/// An error number. The constants have the same meaning on each system, and can be used in patterns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OsError(i32);

/// Defines each constant by its name on Unix, and its number on Windows.
macro_rules! meanings {
    ($($(#[$doc:meta])* $name:ident = $unix:ident, $windows:literal;)+) => {
        impl OsError {
            $(
                $(#[$doc])*
                #[cfg(unix)]
                pub const $name: Self = Self(rustix::io::Errno::$unix.raw_os_error());
                $(#[$doc])*
                #[cfg(windows)]
                pub const $name: Self = Self($windows);
            )+
        }
    };
}

meanings! {
    NOT_FOUND = NOENT, 2;
    EXISTS = EXIST, 183;
    NOT_DIRECTORY = NOTDIR, 267;
    NOT_EMPTY = NOTEMPTY, 145;
    /// A symbolic link is where none may be followed.
    LINK = LOOP, 1921;
    TOO_MANY_LINKS = MLINK, 1142;
    INVALID = INVAL, 87;
    ILLEGAL_NAME = ILSEQ, 123;
    NAME_TOO_LONG = NAMETOOLONG, 206;
    NOT_IMPLEMENTED = NOSYS, 120;
    NOT_SUPPORTED = NOTSUP, 50;
    NOT_PERMITTED = PERM, 1314;
    DENIED = ACCESS, 5;
    /// Another program has the file open, in a way that excludes the operation.
    IN_USE = BUSY, 32;
    WOULD_BLOCK = WOULDBLOCK, 33;
    OTHER_DEVICE = XDEV, 17;
    NO_SPACE = NOSPC, 112;
    OVER_QUOTA = DQUOT, 1295;
    TOO_MANY_FILES = MFILE, 4;
    TOO_MANY_FILES_IN_SYSTEM = NFILE, 1450;
    /// The disk has failed.
    DEVICE = IO, 1117;
}

impl OsError {
    /// Returns `None` if the error is not one of the operating system.
    #[must_use]
    pub fn of(error: &io::Error) -> Option<Self> {
        error.raw_os_error().map(Self::from_number)
    }

    #[must_use]
    pub fn is(self, error: &io::Error) -> bool {
        Self::of(error) == Some(self)
    }

    /// Returns true if the process or the system has no free file descriptors.
    #[must_use]
    pub fn lacks_descriptors(self) -> bool {
        matches!(self, Self::TOO_MANY_FILES | Self::TOO_MANY_FILES_IN_SYSTEM)
    }

    #[cfg(unix)]
    fn from_number(number: i32) -> Self {
        // macOS has two numbers for it.
        if number == rustix::io::Errno::OPNOTSUPP.raw_os_error() {
            return Self::NOT_SUPPORTED;
        }
        Self(number)
    }

    #[cfg(windows)]
    fn from_number(number: i32) -> Self {
        use windows_sys::Win32::Foundation as codes;
        match number.cast_unsigned() {
            codes::ERROR_PATH_NOT_FOUND => Self::NOT_FOUND,
            codes::ERROR_FILE_EXISTS => Self::EXISTS,
            codes::ERROR_INVALID_FUNCTION => Self::NOT_IMPLEMENTED,
            codes::ERROR_HANDLE_DISK_FULL => Self::NO_SPACE,
            codes::ERROR_CRC => Self::DEVICE,
            _ => Self(number),
        }
    }
}

impl From<OsError> for io::Error {
    fn from(error: OsError) -> Self {
        Self::from_raw_os_error(error.0)
    }
}

/// The standard library refuses some arguments itself, such as a name with a zero byte. These count as [`OsError::INVALID`].
impl From<io::Error> for OsError {
    fn from(error: io::Error) -> Self {
        Self::of(&error).unwrap_or(Self::INVALID)
    }
}

#[cfg(unix)]
impl From<rustix::io::Errno> for OsError {
    fn from(errno: rustix::io::Errno) -> Self {
        Self::from_number(errno.raw_os_error())
    }
}

impl fmt::Display for OsError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        io::Error::from(*self).fmt(formatter)
    }
}

impl std::error::Error for OsError {}
