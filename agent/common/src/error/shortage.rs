//! Shortages of disk space or file descriptors, which can cause any error.

use std::{error::Error, io};

use system::OsError;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shortage {
    Space,
    Descriptors,
}

impl Shortage {
    pub const MORE_DESCRIPTORS: &str = "raise the limit of open files: ulimit -n in a shell, or LimitNOFILE in a service of systemd";

    pub(super) fn of(error: &(dyn Error + 'static)) -> Option<Self> {
        match OsError::of(error.downcast_ref::<io::Error>()?)? {
            OsError::NO_SPACE | OsError::OVER_QUOTA => Some(Self::Space),
            OsError::TOO_MANY_FILES | OsError::TOO_MANY_FILES_IN_SYSTEM => Some(Self::Descriptors),
            _ => None,
        }
    }
}
