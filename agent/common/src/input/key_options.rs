//! Options that name the keys to decrypt a snapshot with.

use std::{fs, path::PathBuf, sync::Arc};

use snapshot::{
    home::Home,
    keys::{Identities, IdentityError, NoPrompt, Passphrase, Prompt},
};

use super::{passphrase, secrets};
use crate::{Error, Reporter};

#[derive(Clone, Debug, Default, clap::Args, serde::Deserialize)]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct KeyOptions {
    /// Decrypt with the identities in this file, in addition to the home's own; can be repeated
    #[arg(long = "identity", short = 'i', value_name = "FILE")]
    #[serde(rename = "identity")]
    pub identities: Vec<PathBuf>,
    /// Decrypt with the passphrase in the first line of this file (or set SOUVERAIN_PASSPHRASE)
    #[arg(long, value_name = "FILE")]
    pub passphrase_file: Option<PathBuf>,
}

impl KeyOptions {
    pub fn with_identities(files: &[PathBuf]) -> Self {
        Self {
            identities: files.to_vec(),
            passphrase_file: None,
        }
    }

    /// Returns true if the options or the environment name a key.
    pub fn is_any_given(&self) -> bool {
        !self.identities.is_empty()
            || self.passphrase_file.is_some()
            || std::env::var_os(passphrase::VARIABLE).is_some()
    }

    /// Returns false if a named file is a pipe, which gives its secret only once.
    pub fn can_be_read_again(&self) -> bool {
        let mut files = self.identities.iter().chain(&self.passphrase_file);
        files.all(|file| file.is_file())
    }

    pub fn identity_files(&self) -> &[PathBuf] {
        &self.identities
    }

    /// Returns the canonical paths of the named files that exist.
    pub fn files(&self) -> Vec<PathBuf> {
        let files = self.identities.iter().chain(&self.passphrase_file);
        files.flat_map(fs::canonicalize).collect()
    }

    /// Loads the named keys, and the identity of the home if it has one.
    pub fn load(&self, home: Option<&Home>, reporter: &Reporter) -> Result<Identities, Error> {
        self.load_with(home, self.given_passphrase()?, reporter.prompt())
    }

    /// Loads the same keys as [`KeyOptions::load`], and also returns the passphrase. Asks for it if none is given.
    pub fn load_with_passphrase(
        &self,
        home: Option<&Home>,
        reporter: &Reporter,
    ) -> Result<(Identities, Passphrase), Error> {
        let passphrase = match self.given_passphrase()? {
            Some(given) => given,
            None => passphrase::ask(reporter, "Passphrase of the snapshots: ")?
                .as_str()
                .into(),
        };
        let identities = self.load_with(home, Some(passphrase.clone()), reporter.prompt())?;
        Ok((identities, passphrase))
    }

    /// Loads the same keys as [`KeyOptions::load`], but fails instead of asking for a passphrase.
    pub fn load_without_prompt(&self, home: Option<&Home>) -> Result<Identities, Error> {
        self.load_with(home, self.given_passphrase()?, Arc::new(NoPrompt))
    }

    /// Fails if a named file can give no identity. Asks for nothing, and leaves a pipe unread.
    pub fn check_identities(&self) -> Result<(), Error> {
        for file in &self.identities {
            secrets::require_file("--identity", file)?;
            if file.is_file() || file.is_dir() {
                match Identities::load(&[file], None, Arc::new(NoPrompt)) {
                    Ok(_) | Err(IdentityError::NoPassphrase { .. }) => {}
                    Err(error) => return Err(error.into()),
                }
            }
        }
        Ok(())
    }

    fn given_passphrase(&self) -> Result<Option<Passphrase>, Error> {
        passphrase::read_without_prompt(self.passphrase_file.as_deref())
    }

    fn load_with(
        &self,
        home: Option<&Home>,
        passphrase: Option<Passphrase>,
        prompt: Arc<dyn Prompt>,
    ) -> Result<Identities, Error> {
        for file in &self.identities {
            secrets::require_file("--identity", file)?;
        }
        let mut files = self.identities.clone();
        files.extend(home.and_then(Home::identity_path));
        Ok(Identities::load(&files, passphrase, prompt)?)
    }
}
