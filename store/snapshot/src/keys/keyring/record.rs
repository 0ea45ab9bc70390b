//! Stores epochs in the table [`Table::Epochs`].

use std::collections::BTreeSet;

use protocol::{
    capsule::{Class, Epoch, Mode},
    keys::{ClassRecipient, KeyKind},
};
use serde::{Deserialize, Serialize};
use store::Table;

use super::{Keyring, KeyringError, StoredEpoch, damaged};
use crate::{catalog::SourceId, keys::RecipientSet};

/// Facts about an epoch that can be read without opening its capsule.
pub(super) struct EpochRecord {
    pub(super) kind: KeyKind,
    /// Public key of the class identity.
    pub(super) recipient: ClassRecipient,
    /// Recipients of the stored capsule.
    pub(super) sealed_to: SealedTo,
    /// Recipients who received the class identity in other capsules.
    pub(super) others: Vec<String>,
    /// Sources, or chosen parts of sources, whose snapshots use the epoch. For an isolated copy, an id of its own. Empty for
    /// portable snapshots of whole sources, which all share their keys.
    pub(super) sources: BTreeSet<SourceId>,
    /// Numbers of the epochs whose identities are in the stored capsule, newest first.
    pub(super) members: Vec<u32>,
    /// Number of the first epoch whose data this one could reuse; see [`super::ExportKeys::domain`].
    pub(super) domain: u32,
    /// True if no more data may be sealed to the epoch.
    pub(super) retired: bool,
}

/// Recipients of a capsule, as canonical strings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum SealedTo {
    Recipients(BTreeSet<String>),
    Passphrase,
}

impl SealedTo {
    pub(super) fn of(set: &RecipientSet) -> Self {
        if set.as_passphrase().is_some() {
            return Self::Passphrase;
        }
        Self::Recipients(set.strings().map(str::to_owned).collect())
    }
}

impl EpochRecord {
    /// Returns true if an export to `recipients` can continue the epoch, because they include everyone who can open
    /// it.
    pub(super) fn can_continue(&self, kind: KeyKind, recipients: &RecipientSet) -> bool {
        let wanted = SealedTo::of(recipients);
        let all_wanted = match (&self.sealed_to, &wanted) {
            (SealedTo::Recipients(had), SealedTo::Recipients(wanted)) => {
                had.is_subset(wanted) && self.others.iter().all(|other| wanted.contains(other))
            }
            (SealedTo::Passphrase, SealedTo::Passphrase) => self.others.is_empty(),
            _ => false,
        };
        self.kind == kind && !self.retired && all_wanted
    }

    /// Returns true if all `recipients` can open the stored capsule or have its identities already.
    ///
    /// Always returns true for two passphrases: only opening the capsule shows if they are equal.
    pub(super) fn is_readable_by_all(&self, recipients: &RecipientSet) -> bool {
        match (&self.sealed_to, SealedTo::of(recipients)) {
            (SealedTo::Recipients(had), SealedTo::Recipients(wanted)) => wanted
                .iter()
                .all(|one| had.contains(one) || self.others.contains(one)),
            (SealedTo::Passphrase, SealedTo::Passphrase) => true,
            _ => false,
        }
    }

    /// Returns true if a recipient can open the epoch.
    pub(super) fn is_readable_by(&self, one: &str) -> bool {
        let sealed_to = match &self.sealed_to {
            SealedTo::Recipients(had) => had.contains(one),
            SealedTo::Passphrase => false,
        };
        sealed_to || self.others.iter().any(|other| other == one)
    }
}

/// JSON encoding of a [`EpochRecord`].
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct EncodedRecord {
    v: u8,
    kind: String,
    recipient: String,
    sealed_to: SealedTo,
    #[serde(default)]
    others: Vec<String>,
    #[serde(default)]
    sources: BTreeSet<SourceId>,
    members: Vec<u32>,
    /// Missing in the epochs of snapshot format 1.
    domain: Option<u32>,
    #[serde(default)]
    retired: bool,
}

const RECORD_VERSION: u8 = 1;

impl EpochRecord {
    fn encode(&self) -> Vec<u8> {
        let encoded = EncodedRecord {
            v: RECORD_VERSION,
            kind: kind_name(self.kind).to_owned(),
            recipient: self.recipient.to_string(),
            sealed_to: self.sealed_to.clone(),
            others: self.others.clone(),
            sources: self.sources.clone(),
            members: self.members.clone(),
            domain: Some(self.domain),
            retired: self.retired,
        };
        serde_json::to_vec(&encoded).expect("strings and numbers encode")
    }

    fn decode(bytes: &[u8], epoch: Epoch) -> Option<Self> {
        let encoded: EncodedRecord = serde_json::from_slice(bytes).ok()?;
        let recipient: ClassRecipient = encoded.recipient.parse().ok()?;
        let kind = recipient.kind();
        let sound = encoded.v == RECORD_VERSION
            && encoded.kind == kind_name(kind)
            && encoded.members.first() == Some(&epoch.number);
        let domain = encoded.domain.or(encoded.members.last().copied())?;
        sound.then_some(Self {
            kind,
            recipient,
            sealed_to: encoded.sealed_to,
            others: encoded.others,
            sources: encoded.sources,
            members: encoded.members,
            domain,
            retired: encoded.retired,
        })
    }
}

fn kind_name(kind: KeyKind) -> &'static str {
    match kind {
        KeyKind::X25519 => "x25519",
        KeyKind::Hybrid => "hybrid",
    }
}

fn current_key(class: Class) -> Vec<u8> {
    format!("current/{class}").into_bytes()
}

pub(super) fn epoch_key(epoch: Epoch) -> Vec<u8> {
    format!("epoch/{}/{}", epoch.class, epoch.number).into_bytes()
}

pub(super) fn capsule_key(epoch: Epoch) -> Vec<u8> {
    format!("capsule/{}/{}", epoch.class, epoch.number).into_bytes()
}

pub(super) fn sealed_to_key(capsule: &[u8]) -> Vec<u8> {
    format!("holders/{}", blake3::hash(capsule)).into_bytes()
}

impl Keyring<'_> {
    /// Returns the last epoch of a class for these sources. Returns `None` if there was none yet, or if its keys were
    /// destroyed.
    pub(super) fn current(
        &self,
        class: Class,
        sources: &BTreeSet<SourceId>,
    ) -> Result<Option<StoredEpoch>, KeyringError> {
        let last = self.current_number(class)?.unwrap_or(0);
        for number in (1..=last).rev() {
            let epoch = Epoch { class, number };
            if class.mode() == Mode::Erasable && self.is_destroyed(number)? {
                continue;
            }
            let record = self.record(epoch)?.ok_or_else(|| damaged(epoch))?;
            if &record.sources == sources {
                return Ok(Some(self.stored(epoch)?.ok_or_else(|| damaged(epoch))?));
            }
        }
        Ok(None)
    }

    /// Returns the number for a new epoch. Numbers are never used again, because the records of sealed chunks contain
    /// them.
    pub(super) fn next_number(&self, class: Class) -> Result<u32, KeyringError> {
        let number = self.current_number(class)?.unwrap_or(0);
        let next = number.checked_add(1);
        next.ok_or_else(|| damaged(Epoch { class, number }))
    }

    pub(super) fn current_number(&self, class: Class) -> Result<Option<u32>, KeyringError> {
        let Some(bytes) = self.store.value(Table::Epochs, &current_key(class))? else {
            return Ok(None);
        };
        let number = std::str::from_utf8(&bytes)
            .ok()
            .and_then(|n| n.parse().ok());
        let number = number.ok_or_else(|| KeyringError::Damaged {
            what: format!("the current epoch of class {class}"),
        })?;
        Ok(Some(number))
    }

    pub(super) fn set_current(&self, epoch: Epoch) -> Result<(), KeyringError> {
        let number = epoch.number.to_string();
        let key = current_key(epoch.class);
        Ok(self.store.set(Table::Epochs, &key, number.as_bytes())?)
    }

    /// Returns an epoch, or `None` if its record or capsule is missing.
    pub(super) fn stored(&self, epoch: Epoch) -> Result<Option<StoredEpoch>, KeyringError> {
        let Some(record) = self.record(epoch)? else {
            return Ok(None);
        };
        let capsule = self.capsule_for(epoch)?;
        Ok(capsule.map(|capsule| StoredEpoch {
            epoch,
            record,
            capsule,
        }))
    }

    pub(super) fn record(&self, epoch: Epoch) -> Result<Option<EpochRecord>, KeyringError> {
        let bytes = self.store.value(Table::Epochs, &epoch_key(epoch))?;
        let record = bytes.map(|bytes| EpochRecord::decode(&bytes, epoch));
        record
            .map(|record| record.ok_or_else(|| damaged(epoch)))
            .transpose()
    }

    pub(super) fn set_stored(&self, stored: &StoredEpoch) -> Result<(), KeyringError> {
        let StoredEpoch {
            epoch,
            record,
            capsule,
        } = stored;
        self.set_record(*epoch, record)?;
        self.set_capsule(*epoch, capsule)?;
        self.set_sealed_to(capsule, &record.sealed_to)
    }

    pub(super) fn set_record(
        &self,
        epoch: Epoch,
        record: &EpochRecord,
    ) -> Result<(), KeyringError> {
        let key = epoch_key(epoch);
        Ok(self.store.set(Table::Epochs, &key, &record.encode())?)
    }

    /// Returns the recipients of a capsule, if this node sealed it.
    pub(super) fn sealed_to(&self, capsule: &[u8]) -> Result<Option<SealedTo>, KeyringError> {
        let Some(bytes) = self.store.value(Table::Epochs, &sealed_to_key(capsule))? else {
            return Ok(None);
        };
        let holders = serde_json::from_slice(&bytes).map_err(|_| KeyringError::Damaged {
            what: "the recipients of a capsule".to_owned(),
        })?;
        Ok(Some(holders))
    }

    pub(super) fn set_sealed_to(
        &self,
        capsule: &[u8],
        holders: &SealedTo,
    ) -> Result<(), KeyringError> {
        let encoded = serde_json::to_vec(holders).expect("strings encode");
        let key = sealed_to_key(capsule);
        Ok(self.store.set(Table::Epochs, &key, &encoded)?)
    }
}
