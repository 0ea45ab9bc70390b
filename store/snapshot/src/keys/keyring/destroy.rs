//! Destroys the keys of erasable snapshots.
//!
//! The store keeps old values on disk for a while, so a removed capsule could be found there. The capsules of erasable
//! epochs are therefore encrypted once more, each with a key in a file of its own. Destroying this file makes every
//! copy of the capsule in the store unreadable.

use std::collections::BTreeSet;

use age_core::primitives::{aead_decrypt, aead_encrypt, hkdf};
use protocol::capsule::{Class, Epoch, Mode};
use store::{SECRET_SIZE, StoreError, Table};
use zeroize::Zeroizing;

use super::{
    Keyring, KeyringError, damaged,
    record::{capsule_key, epoch_key, sealed_to_key},
};

const SALT_SIZE: usize = 32;
/// Size in bytes that the encryption adds, in addition to the salt.
const TAG_SIZE: usize = 16;
const LABEL: &[u8] = b"souverain/erasable-capsule/v1";
/// Start of an age file. Earlier versions stored the capsules of erasable epochs without further encryption.
const AGE_MAGIC: &[u8] = b"age-encryption.org/v1";
/// Key in [`Table::Epochs`] that is set as long as the files of the index can contain such a capsule after its removal.
const KEY_IN_INDEX: &[u8] = b"removed-capsule-in-index";

impl Keyring<'_> {
    /// Returns the stored capsule of an epoch of this node, which opens its erasable snapshots. Returns `None` if it does
    /// not exist, or was destroyed.
    pub fn capsule_for(&self, epoch: Epoch) -> Result<Option<Vec<u8>>, KeyringError> {
        let Some(stored) = self.store.value(Table::Epochs, &capsule_key(epoch))? else {
            return Ok(None);
        };
        // A key may exist already if a command was killed while it replaced the capsule of an earlier version.
        if epoch.class.mode() == Mode::Portable || stored.starts_with(AGE_MAGIC) {
            return Ok(Some(stored));
        }
        let Some(key) = self.secret(epoch.number)? else {
            return Ok(None);
        };
        let opened = stored.split_first_chunk().and_then(|(salt, sealed)| {
            let size = sealed.len().checked_sub(TAG_SIZE)?;
            aead_decrypt(&derived(&key, salt), size, sealed).ok()
        });
        opened.map(Some).ok_or_else(|| damaged(epoch))
    }

    /// Stages the capsule of an epoch.
    pub(super) fn set_capsule(&self, epoch: Epoch, capsule: &[u8]) -> Result<(), KeyringError> {
        let place = capsule_key(epoch);
        if epoch.class.mode() == Mode::Portable {
            return Ok(self.store.set(Table::Epochs, &place, capsule)?);
        }
        if self.store.is_shared() {
            return Err(StoreError::Erasable.into());
        }
        let key = match self.secret(epoch.number)? {
            Some(key) => key,
            None => {
                let key = random()?;
                self.store.set_secret(&name(epoch.number), &key)?;
                key
            }
        };
        self.note_removal(epoch)?;
        // A new salt for each capsule, because the derived key can encrypt only one.
        let salt = random::<SALT_SIZE>()?;
        let sealed = aead_encrypt(&derived(&key, &salt), capsule);
        let stored = [salt.as_slice(), &sealed].concat();
        Ok(self.store.set(Table::Epochs, &place, &stored)?)
    }

    /// Returns erasable epochs together with all that share a class identity with them, so that they can only be destroyed
    /// together. In snapshot format 1, the capsule of an erasable epoch also contained the identities of earlier ones.
    pub(crate) fn with_shared_keys(
        &self,
        mut numbers: BTreeSet<u32>,
    ) -> Result<BTreeSet<u32>, KeyringError> {
        if numbers.is_empty() {
            return Ok(numbers);
        }
        let class = Class::from(Mode::Erasable);
        let mut capsules = Vec::new();
        for number in 1..=self.current_number(class)?.unwrap_or(0) {
            let members = self
                .record(Epoch { class, number })?
                .map(|record| record.members);
            capsules.extend(members.filter(|members| members.len() > 1));
        }
        while let Some(linked) = capsules
            .iter()
            .position(|members| members.iter().any(|one| numbers.contains(one)))
        {
            numbers.extend(capsules.swap_remove(linked));
        }
        Ok(numbers)
    }

    /// Stages the removal of capsules. Call [`Keyring::finish_destroying`] after the commit.
    pub fn destroy(&self, capsules: &BTreeSet<u32>) -> Result<(), KeyringError> {
        let class = Class::from(Mode::Erasable);
        for &number in capsules {
            let epoch = Epoch { class, number };
            let Some(stored) = self.stored(epoch)? else {
                continue;
            };
            self.store.set(Table::Epochs, &destroyed_key(number), &[])?;
            self.note_removal(epoch)?;
            for key in [
                capsule_key(epoch),
                epoch_key(epoch),
                sealed_to_key(&stored.capsule),
            ] {
                self.store.remove(Table::Epochs, &key)?;
            }
        }
        Ok(())
    }

    /// Destroys the keys of all removed capsules, also of those that an interrupted run has left.
    pub fn finish_destroying(&self) -> Result<(), KeyringError> {
        for secret in self.store.secrets()? {
            if let Ok(number) = secret.parse()
                && self.is_destroyed(number)?
            {
                self.store.destroy_secret(&secret)?;
                tracing::info!(epoch = number, "keys of erasable snapshots destroyed");
            }
        }
        if self.store.value(Table::Epochs, KEY_IN_INDEX)?.is_some() {
            let _turn = self.store.keep_turn()?;
            if self.store.rewrite_index()? {
                self.store.remove(Table::Epochs, KEY_IN_INDEX)?;
            } else {
                tracing::warn!(
                    "cannot write the index anew, so its files can still contain destroyed keys; the next prune tries again"
                );
            }
        }
        Ok(())
    }

    /// Stages that the index must be written anew, if the capsule that is about to be removed has no key of its own.
    fn note_removal(&self, epoch: Epoch) -> Result<(), StoreError> {
        match self.store.value(Table::Epochs, &capsule_key(epoch))? {
            Some(stored) if stored.starts_with(AGE_MAGIC) => {
                self.store.set(Table::Epochs, KEY_IN_INDEX, &[])
            }
            _ => Ok(()),
        }
    }

    /// Returns true if the keys of an erasable epoch were destroyed, or will be with the next commit.
    pub(crate) fn is_destroyed(&self, number: u32) -> Result<bool, StoreError> {
        let marker = self.store.value(Table::Epochs, &destroyed_key(number))?;
        Ok(marker.is_some())
    }

    fn secret(&self, number: u32) -> Result<Option<Zeroizing<[u8; SECRET_SIZE]>>, StoreError> {
        Ok(self.store.secret(&name(number))?.map(Zeroizing::new))
    }
}

fn name(number: u32) -> String {
    number.to_string()
}

fn destroyed_key(number: u32) -> Vec<u8> {
    format!("destroyed/{}/{number}", Mode::Erasable).into_bytes()
}

fn derived(key: &[u8; SECRET_SIZE], salt: &[u8; SALT_SIZE]) -> Zeroizing<[u8; 32]> {
    Zeroizing::new(hkdf(salt, LABEL, key))
}

fn random<const N: usize>() -> Result<Zeroizing<[u8; N]>, KeyringError> {
    let mut bytes = Zeroizing::new([0; N]);
    getrandom::fill(&mut *bytes).map_err(|_| KeyringError::Random)?;
    Ok(bytes)
}
