//! Options that say who can decrypt a new snapshot, and its labels.

use std::path::PathBuf;

use operations::{
    Error,
    input::{new_tag, passphrase},
};
use protocol::{capsule::Mode, keys::KeyKind, manifest::SnapshotMeta};
use snapshot::{home::Home, keys::RecipientSet};

use crate::context::Context;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct EncryptionOptions {
    /// Also encrypt to this recipient: age1…, the name of a peer, an SSH public key, a recipient of an age plugin, or a file with recipients; can be repeated
    #[arg(long, value_name = "RECIPIENT")]
    to: Vec<String>,
    /// Encrypt only to a passphrase, from SOUVERAIN_PASSPHRASE or the prompt
    #[arg(long, conflicts_with = "to")]
    passphrase: bool,
    /// Encrypt only to the passphrase in the first line of this file
    #[arg(long, value_name = "FILE", conflicts_with = "to")]
    passphrase_file: Option<PathBuf>,
    /// Choose where the keys of the snapshot are stored
    #[arg(long, value_enum, default_value_t = ModeArg::Portable)]
    mode: ModeArg,
    /// Encrypt with post-quantum keys; all recipients must support them
    #[arg(long)]
    post_quantum: bool,
    /// Label the snapshot; other commands accept the label in place of the CID; can be repeated
    #[arg(long = "tag", value_name = "TAG", value_parser = new_tag)]
    tags: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum ModeArg {
    /// In the snapshot, encrypted: a CID and an identity are enough to restore
    Portable,
    /// Only in this home: destroying them makes every copy unreadable
    Erasable,
}

impl EncryptionOptions {
    pub(crate) fn mode(&self) -> Mode {
        match self.mode {
            ModeArg::Portable => Mode::Portable,
            ModeArg::Erasable => Mode::Erasable,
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
        context: &Context,
        home: Option<&Home>,
    ) -> Result<RecipientSet, Error> {
        if self.is_for_passphrase() {
            let chosen = passphrase::choose(self.passphrase_file.as_deref(), &context.reporter)?;
            return Ok(RecipientSet::passphrase(chosen));
        }
        let own = home.map(Home::default_recipients).transpose()?;
        let named = match self.to.as_slice() {
            [] => None,
            to => Some(context.recipients(to)?),
        };
        let all = match (own, named) {
            (Some(own), Some(named)) => own.union(&named)?,
            (Some(one), None) | (None, Some(one)) => one,
            (None, None) => return Err(Error::usage("cannot export without a recipient")),
        };
        Ok(all.with_prompt(context.reporter.prompt()))
    }

    pub(crate) fn kind(&self, recipients: &RecipientSet) -> KeyKind {
        match self.post_quantum {
            true => KeyKind::Hybrid,
            false => recipients.kind().unwrap_or(KeyKind::X25519),
        }
    }

    /// Returns the origin of a snapshot that begins now.
    pub(crate) fn snapshot(&self, context: &Context, home: Option<&Home>) -> SnapshotMeta {
        let mut tags = self.tags.clone();
        tags.sort();
        tags.dedup();
        SnapshotMeta {
            // The export sets the key.
            key: String::new(),
            tags,
            created: context.now(),
            mode: self.mode(),
            node: home.map_or_else(|| "none".to_owned(), |home| home.peer_id().to_string()),
            program: concat!("souverain ", env!("CARGO_PKG_VERSION")).to_owned(),
            session: context.id.to_string(),
        }
    }
}
