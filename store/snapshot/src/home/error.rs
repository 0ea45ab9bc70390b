//! Errors of creating and opening a home.

use std::{
    io,
    path::{Path, PathBuf},
};

use store::StoreError;
use system::access;

use crate::keys::RecipientError;

const RECOVER: &str =
    "make a new home with `souverain --home NEW recover --from HOLDER -i IDENTITY --new-home`";

/// Errors of creating or opening a home.
#[derive(Debug, thiserror::Error)]
pub enum HomeError {
    #[error("{} is already initialised", path.display())]
    Initialised { path: PathBuf },
    #[error("{} is not the home of a node", path.display())]
    NotInitialised { path: PathBuf },
    #[error("cannot create a home in {}: it contains other files, such as {found:?}", path.display())]
    Occupied {
        path: PathBuf,
        /// Name of one of the files.
        found: String,
    },
    #[error("the home {} has moved to {}", path.display(), to.display())]
    Moved { path: PathBuf, to: PathBuf },
    #[error("the home {} is a link to {}, which does not exist", path.display(), to.display())]
    BrokenLink { path: PathBuf, to: PathBuf },
    #[error("the move of a home to {} has not ended", path.display())]
    IncompleteCopy { path: PathBuf },
    #[error("the move would break the relative link {}", path.display())]
    RelativeLink { path: PathBuf },
    #[error("cannot move the home to {}: {reason}", path.display())]
    Destination { path: PathBuf, reason: &'static str },
    #[error("cannot open the home: unknown version {found:?}")]
    UnknownVersion { found: String },
    #[error("other users can access {} (mode {mode:04o})", path.display())]
    Permissions {
        path: PathBuf,
        mode: u32,
        /// Mode that the file should have.
        wanted: u32,
    },
    #[error("cannot keep keys in {}: its file system does not store permissions", path.display())]
    NoPermissions { path: PathBuf },
    /// Another user owns the home or a key in it, and could control this program.
    #[error("{} belongs to another user (uid {owner})", path.display())]
    Owner { path: PathBuf, owner: u32 },
    #[error("{} is damaged", path.display())]
    Damaged { path: PathBuf },
    #[error("cannot use the recipients of the home")]
    Recipients(#[source] RecipientError),
    #[error("cannot {verb} {}", path.display())]
    Io {
        verb: &'static str,
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    /// A symbolic link replaces a file or directory of the store or the logs.
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("cannot get random bytes from the operating system")]
    Random,
}

impl HomeError {
    /// Returns advice for the user.
    #[must_use]
    pub fn hint(&self) -> Option<String> {
        Some(match self {
            Self::Initialised { .. } => "use it as it is, or choose another `--home DIR`".into(),
            Self::NotInitialised { .. } => "run `souverain init` first".into(),
            Self::Moved { to, .. } if to.starts_with(store::backing::PORTABLE_ROOT) => {
                "use `--state` instead of this home; if `souverain home move --to-state` was interrupted, run it again".into()
            }
            Self::Moved { to, .. } => format!(
                "if the move was interrupted, `souverain home move {0}` finishes it; otherwise pass `--home {0}`. If that directory is lost for good, rename `version.moved` in the old one to `version`",
                to.display()
            ),
            Self::IncompleteCopy { path } => format!(
                "run `souverain --home OLD_DIR home move {}` again",
                path.display()
            ),
            Self::RelativeLink { .. } => "give the link an absolute target, with `ln -sf`".into(),
            Self::BrokenLink { .. } => "mount its disk, or choose another `--home DIR`".into(),
            Self::Destination { .. } => {
                "choose an empty or a new directory, on a disk with room for the home".into()
            }
            Self::Occupied { .. } => "choose an empty or a new directory".into(),
            Self::UnknownVersion { .. } => format!("use a later version of souverain; if the file is damaged, {RECOVER}"),
            Self::Permissions { path, wanted, .. } => {
                format!("run `{}`", access::command_to_protect(path, *wanted))
            }
            Self::NoPermissions { .. } => {
                "choose a Linux file system, such as ext4, for the home; this disk can hold copies: see `souverain copy add`".into()
            }
            Self::Owner { owner, .. } => {
                format!("run souverain as that user: `sudo -u '#{owner}' souverain …`")
            }
            Self::Damaged { .. } => format!("restore the file from a backup of the home, or {RECOVER}"),
            Self::Recipients(cause) => return cause.hint(),
            Self::Io { .. } | Self::Store(_) | Self::Random => return None,
        })
    }
}

pub(super) fn io_error(verb: &'static str, path: &Path, cause: io::Error) -> HomeError {
    HomeError::Io {
        verb,
        path: path.to_owned(),
        cause,
    }
}
