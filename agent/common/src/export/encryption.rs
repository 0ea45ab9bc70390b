//! Options that say who can decrypt a new snapshot, and its labels.

use std::path::PathBuf;

use protocol::{capsule::Mode, keys::KeyKind, manifest::SnapshotMeta};
use snapshot::{home::Home, keys::RecipientSet};

use crate::{
    Error, Session,
    input::{new_tag, passphrase},
    settings::{InvalidOption, conflict},
};

#[derive(Clone, Debug, Default, clap::Args, serde::Deserialize)]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct EncryptionOptions {
    /// Also encrypt to this recipient: age1…, the name of a peer, an SSH public key, a recipient of an age plugin, or a file with recipients; can be repeated
    #[arg(long, value_name = "RECIPIENT")]
    pub to: Vec<String>,
    /// Encrypt only to a passphrase, from SOUVERAIN_PASSPHRASE or the prompt
    #[arg(long, conflicts_with = "to")]
    pub passphrase: bool,
    /// Encrypt only to the passphrase in the first line of this file
    #[arg(long, value_name = "FILE", conflicts_with = "to")]
    pub passphrase_file: Option<PathBuf>,
    /// Choose where the keys of the snapshot are stored
    #[arg(long, value_enum, default_value_t = KeyMode::Portable)]
    pub mode: KeyMode,
    /// Encrypt with post-quantum keys; all recipients must support them
    #[arg(long)]
    pub post_quantum: bool,
    /// Label the snapshot; other commands accept the label in place of the CID; can be repeated
    #[arg(long = "tag", value_name = "TAG", value_parser = new_tag)]
    #[serde(rename = "tag")]
    pub tags: Vec<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum KeyMode {
    /// In the snapshot, encrypted: a CID and an identity are enough to restore
    #[default]
    Portable,
    /// Only in this home: destroying them makes every copy unreadable
    Erasable,
}

impl EncryptionOptions {
    pub(crate) fn check(&self) -> Result<(), InvalidOption> {
        let to = ("to", !self.to.is_empty());
        conflict(("passphrase", self.passphrase), to)?;
        conflict(("passphrase-file", self.passphrase_file.is_some()), to)?;
        self.tags.iter().try_for_each(|tag| {
            let checked = new_tag(tag).map(drop);
            checked.map_err(|cause| InvalidOption::value("tag <TAG>", tag, cause))
        })
    }

    pub(crate) fn mode(&self) -> Mode {
        match self.mode {
            KeyMode::Portable => Mode::Portable,
            KeyMode::Erasable => Mode::Erasable,
        }
    }

    /// Returns true if the options name recipients or a passphrase, so that no home is needed.
    pub(crate) fn names_readers(&self) -> bool {
        !self.to.is_empty() || self.is_for_passphrase()
    }

    fn is_for_passphrase(&self) -> bool {
        self.passphrase || self.passphrase_file.is_some()
    }

    /// Returns the recipients of the home and of `--to`, or the passphrase.
    pub(crate) fn recipients(
        &self,
        session: &Session,
        home: Option<&Home>,
    ) -> Result<RecipientSet, Error> {
        if self.is_for_passphrase() {
            let chosen = passphrase::choose(self.passphrase_file.as_deref(), &session.reporter)?;
            return Ok(RecipientSet::passphrase(chosen));
        }
        let own = home.map(Home::default_recipients).transpose()?;
        let named = match self.to.as_slice() {
            [] => None,
            to => Some(session.recipients(to)?),
        };
        let all = match (own, named) {
            (Some(own), Some(named)) => own.union(&named)?,
            (Some(one), None) | (None, Some(one)) => one,
            (None, None) => return Err(Error::usage("cannot export without a recipient")),
        };
        Ok(all.with_prompt(session.reporter.prompt()))
    }

    pub(crate) fn kind(&self, recipients: &RecipientSet) -> KeyKind {
        match self.post_quantum {
            true => KeyKind::Hybrid,
            false => recipients.kind().unwrap_or(KeyKind::X25519),
        }
    }

    /// Returns the origin of a snapshot that begins now.
    pub(crate) fn snapshot(&self, session: &Session, home: Option<&Home>) -> SnapshotMeta {
        let mut tags = self.tags.clone();
        tags.sort();
        tags.dedup();
        SnapshotMeta {
            // The export sets the key.
            key: String::new(),
            tags,
            created: session.now(),
            mode: self.mode(),
            node: home.map_or_else(|| "none".to_owned(), |home| home.peer_id().to_string()),
            program: concat!("souverain ", env!("CARGO_PKG_VERSION")).to_owned(),
            session: session.id.to_string(),
        }
    }
}
