//! Creates the home that takes the place of a lost one.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use protocol::keys::ClassIdentity;
use snapshot::{
    catalog,
    home::{Home, HomeError, InitOptions, write_private},
    keys::RecipientSet,
};
use store::Store;
use zeroize::Zeroizing;

use super::RecoveryError;
use crate::copies::CopyError;

/// Start of the names of incomplete files, which [`Home::init`] accepts in its directory.
const INCOMPLETE: &str = ".new-";
/// Empty file that marks a home whose recovery has not ended.
const MARKER: &str = ".new-recovery";
/// Maximum size of an identity file in bytes.
const IDENTITY_SIZE_MAX: usize = 1 << 20;

/// Directory for a new home: it does not exist, is empty, or has an unfinished recovery.
pub struct NewHome {
    path: PathBuf,
    options: InitOptions,
    /// Text of `identity.txt`, unless the home is write-only.
    identity: Option<Zeroizing<String>>,
}

impl NewHome {
    /// Checks the directory and the keys, and changes nothing. The home gets the identities in `files`, or only the
    /// `recipients` if there are any.
    pub fn check(
        path: &Path,
        files: &[PathBuf],
        recipients: &[String],
    ) -> Result<Self, RecoveryError> {
        if !is_free(path).map_err(RecoveryError::io("read", path))? || has_exported(path)? {
            return Err(RecoveryError::Occupied(path.to_owned()));
        }
        let identity = match recipients {
            [] => Some(plain_identities(files).ok_or(RecoveryError::NoRecipient)?),
            _ => RecipientSet::parse(recipients)
                .map(|_| None)
                .map_err(HomeError::Recipients)?,
        };
        Ok(Self {
            path: path.to_owned(),
            options: InitOptions {
                recipients_only: recipients.to_vec(),
                post_quantum: false,
            },
            identity,
        })
    }

    /// Returns a place for incomplete files, on the disk of the home.
    pub(super) fn scratch(&self) -> PathBuf {
        self.path.join(format!("{INCOMPLETE}logs"))
    }

    /// Creates the home without a log, or opens the one that an earlier run has created.
    pub fn create(&self) -> Result<Home, RecoveryError> {
        write_private(&self.path.join(MARKER), &[])?;
        if let Some(identity) = &self.identity
            && !self.path.join("version").exists()
        {
            write_private(&self.path.join("identity.txt"), identity.as_bytes())?;
        }
        match Home::init(&self.path, &self.options) {
            Err(HomeError::Initialised { .. }) => Ok(Home::open(&self.path)?),
            home => Ok(home?),
        }
    }

    /// Makes the home an ordinary one, which no recovery touches again.
    pub fn finish(self) -> Result<(), RecoveryError> {
        let marker = self.path.join(MARKER);
        fs::remove_file(&marker).map_err(RecoveryError::io("remove", &marker))
    }
}

fn is_free(path: &Path) -> io::Result<bool> {
    let entries = match fs::read_dir(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(true),
        entries => entries?.collect::<io::Result<Vec<_>>>()?,
    };
    let is_incomplete =
        |entry: &fs::DirEntry| entry.file_name().to_string_lossy().starts_with(INCOMPLETE);
    Ok(entries.iter().all(is_incomplete) || path.join(MARKER).exists())
}

/// Returns true if the owner has begun to use a home whose recovery has not ended.
fn has_exported(path: &Path) -> Result<bool, CopyError> {
    // The store is complete before the log begins.
    if tlog::open_own(path)?.is_none() {
        return Ok(false);
    }
    let snapshots = catalog::snapshots(&Store::open_read(path, "recover")?)?;
    Ok(snapshots.iter().any(|(_, record)| record.epoch > 0))
}

/// Returns the lines of unencrypted age identities, or `None` if a file has anything else.
#[must_use]
pub fn plain_identities(files: &[PathBuf]) -> Option<Zeroizing<String>> {
    // The buffer never grows, which would leave copies of the keys in memory.
    let mut lines = Zeroizing::new(String::with_capacity(files.len() * (IDENTITY_SIZE_MAX + 1)));
    for file in files {
        let text = protocol::text::read(File::open(file).ok()?, IDENTITY_SIZE_MAX).ok()?;
        for line in text.lines().map(protocol::text::trim) {
            if !line.is_empty() && !line.starts_with('#') {
                line.parse::<ClassIdentity>().ok()?;
                lines.push_str(line);
                lines.push('\n');
            }
        }
    }
    (!lines.is_empty()).then_some(lines)
}
