//! Lists, adds and removes the recipients of a snapshot.

use std::collections::BTreeSet;

use protocol::{
    capsule::{Capsule, Class, Epoch, Mode},
    keys::KeyKind,
    seal::Sealed,
};

use super::{Keyring, KeyringError, StoredEpoch, record::SealedTo};
use crate::keys::{Identities, RecipientSet};

/// Known facts about the recipients of a capsule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CapsuleRecipients {
    /// Type of each stanza in the age file: `X25519`, `mlkem768x25519`, `scrypt` or the type of a plugin. For SSH
    /// keys, the tag of the key follows. The file contains nothing else about its recipients.
    pub stanzas: Vec<String>,
    /// The recipients, if this node sealed the capsule. Empty for a passphrase.
    pub known: Option<Vec<String>>,
}

/// Facts about the class identities that the snapshots of one epoch need.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyExposure {
    pub is_post_quantum: bool,
    /// Recipients who ever received one of the identities, as far as the home still knows them.
    pub readers: BTreeSet<String>,
    /// Numbers of the epochs that began before a recipient was removed from them.
    pub retired: Vec<u32>,
}

/// Change to the recipients of a snapshot.
#[derive(Clone, Debug)]
pub enum Change {
    Add(RecipientSet),
    /// Removes recipients. Earlier snapshots stay readable to them.
    Remove(RecipientSet),
}

impl Keyring<'_> {
    /// Returns the recipients of a capsule, as far as they are known.
    pub fn recipients(&self, capsule: &[u8]) -> Result<CapsuleRecipients, KeyringError> {
        let known = self.sealed_to(capsule)?.map(|holders| match holders {
            SealedTo::Recipients(strings) => strings.into_iter().collect(),
            SealedTo::Passphrase => Vec::new(),
        });
        Ok(CapsuleRecipients {
            stanzas: stanzas(capsule),
            known,
        })
    }

    /// Returns who received the identities in the capsule of an epoch, or `None` if this home does not have the epoch.
    pub fn exposure(&self, epoch: Epoch) -> Result<Option<KeyExposure>, KeyringError> {
        let Some(newest) = self.stored(epoch)? else {
            return Ok(None);
        };
        let mut exposure = KeyExposure {
            is_post_quantum: newest.record.kind == KeyKind::Hybrid,
            ..KeyExposure::default()
        };
        for number in newest.record.members {
            let Some(StoredEpoch { record, .. }) = self.stored(Epoch { number, ..epoch })? else {
                continue;
            };
            exposure.retired.extend(record.retired.then_some(number));
            exposure.readers.extend(record.others);
            if let SealedTo::Recipients(recipients) = record.sealed_to {
                exposure.readers.extend(recipients);
            }
        }
        Ok(Some(exposure))
    }

    /// Seals the identities of a capsule to other recipients.
    ///
    /// Returns the new capsule of a portable snapshot, which must be added to a new root. The new capsule of an
    /// erasable snapshot is stored here, and the result is `None`.
    ///
    /// After a removal, the next export begins a new epoch, so that removed recipients cannot read new data.
    ///
    /// # Errors
    /// Fails if `identities` cannot open the capsule, if its recipients are unknown, if none would be left, or if
    /// the recipients cannot be combined.
    pub fn change(
        &self,
        capsule: &[u8],
        identities: &Identities,
        change: &Change,
    ) -> Result<Option<Sealed>, KeyringError> {
        let recipients = self.recipients_after(capsule, change)?;
        let opened = Capsule::open(identities.iter(), capsule)?;
        let Some((newest, identity)) = opened.iter().max_by_key(|(epoch, _)| *epoch) else {
            return Err(KeyringError::Damaged {
                what: "the capsule".to_owned(),
            });
        };
        let kind = identity.to_public().kind();
        if newest.class.mode() == Mode::Erasable {
            return self
                .replace(newest, capsule, &opened, kind, &recipients, change)
                .map(|()| None);
        }
        let sealed = recipients.seal(&opened, kind)?;
        self.set_sealed_to(sealed.bytes(), &SealedTo::of(&recipients))?;
        self.update_epochs(&opened, change)?;
        Ok(Some(sealed))
    }

    /// Returns the recipients after a change.
    pub(crate) fn recipients_after(
        &self,
        capsule: &[u8],
        change: &Change,
    ) -> Result<RecipientSet, KeyringError> {
        let had = match self.sealed_to(capsule)? {
            Some(SealedTo::Recipients(strings)) => strings,
            Some(SealedTo::Passphrase) => return Err(KeyringError::PassphraseNotCombinable),
            None if stanzas(capsule) == ["scrypt"] => {
                return Err(KeyringError::PassphraseNotCombinable);
            }
            None => return Err(KeyringError::UnknownRecipients),
        };
        let strings: Vec<String> = had.into_iter().collect();
        match change {
            Change::Add(more) => {
                if more.as_passphrase().is_some() {
                    return Err(KeyringError::PassphraseNotCombinable);
                }
                Ok(more.union(&RecipientSet::parse(&strings)?)?)
            }
            Change::Remove(gone) => {
                let gone: BTreeSet<&str> = gone.strings().collect();
                if let Some(given) = gone.iter().find(|one| !strings.iter().any(|s| s == *one)) {
                    return Err(KeyringError::NotARecipient {
                        given: (*given).to_owned(),
                    });
                }
                let left = |one: &&String| !gone.contains(one.as_str());
                let left: Vec<&String> = strings.iter().filter(left).collect();
                if left.is_empty() {
                    return Err(KeyringError::LastRecipient);
                }
                Ok(RecipientSet::parse(&left)?)
            }
        }
    }

    /// Replaces the capsule of an erasable epoch by one for other recipients.
    fn replace(
        &self,
        epoch: Epoch,
        capsule: &[u8],
        opened: &Capsule,
        kind: KeyKind,
        recipients: &RecipientSet,
        change: &Change,
    ) -> Result<(), KeyringError> {
        let stored = self.stored(epoch)?;
        let Some(stored) = stored.filter(|stored| stored.capsule == capsule) else {
            return Err(KeyringError::Stale { epoch });
        };
        // Do this first, while the record still contains the previous recipients.
        self.update_epochs(opened, change)?;
        let mut record = self.stored(epoch)?.unwrap_or(stored).record;
        record.sealed_to = SealedTo::of(recipients);
        self.set_stored(&StoredEpoch {
            epoch,
            record,
            capsule: recipients.seal(opened, kind)?.into_bytes(),
        })
    }

    /// Records in each epoch who received its identity, and retires epochs that removed recipients can open.
    fn update_epochs(&self, opened: &Capsule, change: &Change) -> Result<(), KeyringError> {
        for class in [Mode::Portable, Mode::Erasable].map(Class::from) {
            for number in 1..=self.current_number(class)?.unwrap_or(0) {
                let Some(mut stored) = self.stored(Epoch { class, number })? else {
                    continue;
                };
                // Compare keys, not numbers: the capsule of another node may use the same epoch numbers.
                let held = opened
                    .identity(stored.epoch)
                    .is_some_and(|identity| identity.to_public() == stored.record.recipient);
                let record = &mut stored.record;
                match change {
                    Change::Add(more) if held => {
                        let more = more.strings().map(str::to_owned);
                        record.others.extend(more);
                        record.others.sort();
                        record.others.dedup();
                    }
                    Change::Remove(gone)
                        if held || gone.strings().any(|one| record.is_readable_by(one)) =>
                    {
                        record.retired = true;
                    }
                    _ => continue,
                }
                self.set_record(stored.epoch, record)?;
            }
        }
        Ok(())
    }
}

/// Returns the stanza types in the header of an age file.
fn stanzas(file: &[u8]) -> Vec<String> {
    let mut lines = file.split(|&byte| byte == b'\n');
    let Some(b"age-encryption.org/v1") = lines.next() else {
        return Vec::new();
    };
    lines
        .take_while(|line| !line.starts_with(b"---"))
        .filter_map(|line| std::str::from_utf8(line.strip_prefix(b"-> ")?).ok())
        .filter_map(|stanza| {
            let mut words = stanza.split(' ');
            match (words.next()?, words.next()) {
                (grease, _) if grease.ends_with("-grease") => None,
                (ssh @ ("ssh-ed25519" | "ssh-rsa"), Some(tag)) => Some(format!("{ssh} {tag}")),
                (kind, _) => Some(kind.to_owned()),
            }
        })
        .collect()
}
