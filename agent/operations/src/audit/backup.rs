//! Tests a copy of the identity, and records the test.

use std::{fs, path::PathBuf, slice};

use common::{Error, ErrorCode, Session, input::KeyOptions};
use protocol::{keys::ClassIdentity, log::entry::Action};
use serde::Serialize;
use snapshot::{
    home::Home,
    keys::{Identities, RecipientSet},
};
use system::Status;
use zeroize::Zeroizing;

use super::open_home;

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// File with the copy
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    /// Recipients of the home for which the copy decrypts.
    pub recipients: Vec<String>,
}

pub fn run(session: &Session, options: &Options) -> Result<Report, Error> {
    session.logged(|| options.test(session, &open_home(session)?))
}

impl Options {
    pub fn new(file: impl Into<PathBuf>) -> Self {
        Self { file: file.into() }
    }

    fn test(&self, session: &Session, home: &Home) -> Result<Report, Error> {
        if self.file.ends_with("OFFLINE_COPY") {
            return Err(Error::usage("OFFLINE_COPY stands for a path of your own")
                .with_hint("delete the file OFFLINE_COPY if you made one, and run the commands again with a path on an offline medium"));
        }
        let copy = KeyOptions::with_identities(slice::from_ref(&self.file))
            .load(None, &session.reporter)?;
        self.refuse_original(home)?;
        session.log_entry.begin(home, Action::IDENTITY_BACKUP)?;
        let (all, mut opened) = (home.default_recipients()?, Vec::new());
        for recipient in all.strings() {
            // The plugin of another recipient may be missing here.
            if RecipientSet::parse(&[recipient])?
                .includes_any_of(&copy)
                .unwrap_or(false)
            {
                opened.push(recipient);
            }
        }
        let file = self.file.display();
        if opened.is_empty() {
            return Err(Error::unverified(format!("{file} does not decrypt the exports of this home")).with_code(ErrorCode::WrongKey)
                .with_hint("the copy must belong to a recipient in recipients.txt in the home; keep the original until a copy passes"));
        }
        if !self.has_all_keys(home, &copy)? {
            return Err(Error::unverified(format!(
                "{file} lacks a key that the identity in the home has"
            ))
            .with_code(ErrorCode::WrongKey)
            .with_hint(
                "copy the whole file identity.txt to a new path: it can contain several keys",
            ));
        }
        session.log_entry.add_readers(opened.iter().copied());
        session.log_entry.record_before_publishing()?;
        if Status::of(&self.file)?.device == Status::of(home.path())?.device {
            session.warn(
                "same-file-system",
                "the copy is on the same file system as the home; keep one on another medium",
            )?;
        }
        let recipients = opened.into_iter().map(str::to_owned).collect();
        Ok(Report { recipients })
    }

    fn refuse_original(&self, home: &Home) -> Result<(), Error> {
        let inode = |path: &PathBuf| Status::of(path).ok().map(|file| file.id());
        let is_link = home
            .identity_path()
            .is_some_and(|original| inode(&original) == inode(&self.file));
        if is_link
            || self
                .file
                .canonicalize()?
                .starts_with(home.path().canonicalize()?)
        {
            return Err(Error::usage(format!(
                "{} is no backup: it is in the home, or a link to its identity",
                self.file.display()
            ))
            .with_hint("copy the identity to another medium, and pass the path of that copy"));
        }
        Ok(())
    }

    /// Returns true if the copy can replace the identity of the home, which the user may delete next.
    fn has_all_keys(&self, home: &Home, copy: &Identities) -> Result<bool, Error> {
        let Some(path) = home.identity_path() else {
            return Ok(true);
        };
        let read = |path: &PathBuf| {
            fs::read(path)
                .map(Zeroizing::new)
                .map_err(|cause| Error::cannot_read(path, &cause))
        };
        let original = read(&path)?;
        if self.file.is_file() && original == read(&self.file)? {
            return Ok(true);
        }
        // Only the same bytes can replace other kinds of keys.
        let Ok(text) = protocol::text::decode(&original) else {
            return Ok(false);
        };
        for line in text
            .lines()
            .map(str::trim)
            .filter(|line| !line.is_empty() && !line.starts_with('#'))
        {
            let Ok(key) = line.parse::<ClassIdentity>() else {
                return Ok(false);
            };
            if !RecipientSet::parse(&[key.to_public().to_string()])?.includes_any_of(copy)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
