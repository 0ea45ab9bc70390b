//! Shortages of disk space or file descriptors, which can cause any error.

use std::{error::Error, io};

use rustix::io::Errno;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shortage {
    Space,
    Descriptors,
}

impl Shortage {
    pub(crate) const MORE_DESCRIPTORS: &str = "raise the limit of open files: ulimit -n in a shell, or LimitNOFILE in a service of systemd";

    pub(super) fn of(error: &(dyn Error + 'static)) -> Option<Self> {
        match Errno::from_io_error(error.downcast_ref::<io::Error>()?)? {
            Errno::NOSPC | Errno::DQUOT => Some(Self::Space),
            Errno::MFILE | Errno::NFILE => Some(Self::Descriptors),
            _ => None,
        }
    }
}
