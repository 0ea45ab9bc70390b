//! Begins the epoch that replaces one whose keys are about to be destroyed.

use std::collections::BTreeSet;

use protocol::capsule::{Capsule, Epoch};

use super::{Audience, ExportKeys, Keyring, KeyringError, damaged, record::SealedTo};
use crate::{
    catalog::SourceId,
    keys::{Passphrase, RecipientSet},
};

impl Keyring<'_> {
    /// Begins an epoch with a new class identity and the recipients of `old`. If exports would continue `old`, they continue
    /// the new epoch instead.
    ///
    /// # Errors
    /// Fails if the capsule of `old` is sealed to a passphrase, and `passphrase` is `None`.
    pub(crate) fn for_rewrite(
        &self,
        old: Epoch,
        passphrase: Option<&Passphrase>,
    ) -> Result<ExportKeys, KeyringError> {
        let _turn = self.store.keep_turn()?;
        let record = self.stored(old)?.ok_or_else(|| damaged(old))?.record;
        let recipients = match (&record.sealed_to, passphrase) {
            (SealedTo::Recipients(strings), _) => RecipientSet::parse(&Vec::from_iter(strings))?,
            (SealedTo::Passphrase, Some(given)) => RecipientSet::passphrase(given.clone()),
            (SealedTo::Passphrase, None) => return Err(KeyringError::UnknownRecipients),
        };
        let epoch = Epoch {
            class: old.class,
            number: self.next_number(old.class)?,
        };
        let current = self.current(old.class, &record.sources)?;
        let sources = match current.is_some_and(|current| current.epoch == old) {
            true => record.sources,
            false => BTreeSet::from([SourceId::new(format!("rewrite\0{epoch}").as_bytes())]),
        };
        let audience = Audience {
            kind: record.kind,
            recipients: &recipients,
            sources,
        };
        self.begin(epoch, &audience, Capsule::default(), epoch.number)
    }
}
