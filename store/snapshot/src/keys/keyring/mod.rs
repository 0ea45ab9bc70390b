//! Manages the epochs of erasure classes, which determine the keys and the capsule of an export.
//!
//! An epoch consists of a class identity and the recipients who can open it. It lasts until one of them is removed;
//! the next export then begins a new epoch. Class identities are only stored in sealed capsules. The table
//! [`store::Table::Epochs`] of the store, which is trusted like the rest of the home, contains for each class:
//!
//! - `current/CLASS`: the number of the current epoch;
//! - `epoch/CLASS/NUMBER`: its `EpochRecord`;
//! - `capsule/CLASS/NUMBER`: its sealed capsule, which is the only copy in erasable mode;
//! - `holders/HASH`: the recipients of the capsule with this hash;
//! - `destroyed/erasable/NUMBER`: a marker for an epoch whose keys were destroyed.
//!
//! Changes become durable with the next commit of the store, together with the blocks that need them.

use std::collections::BTreeSet;

use protocol::{
    capsule::{Capsule, CapsuleError, Epoch, Mode},
    keys::{ClassIdentity, ClassRecipient, KeyKind},
    seal::{OpenError, Sealed},
};
use store::{Store, StoreError};

use crate::{
    catalog::SourceId,
    keys::{Identities, RecipientError, RecipientSealError, RecipientSet},
};
use record::{EpochRecord, SealedTo};

mod change;
mod destroy;
mod record;
mod rewrite;
#[cfg(test)]
mod tests;

pub use change::{CapsuleRecipients, Change, KeyExposure};

/// Maximum number of identities in a capsule that an export creates.
pub(crate) const CAPSULE_EPOCHS_MAX: usize = 256;
/// Maximum number of earlier epochs among which an export looks for one with the same recipients.
const EPOCHS_SEARCHED_MAX: usize = 256;
/// Maximum number of stored capsules that one export tries to open.
const CAPSULES_TRIED_MAX: usize = 8;

/// Access to the epochs in a store.
#[derive(Clone, Copy, Debug)]
pub struct Keyring<'a> {
    store: &'a Store,
    dry_run: bool,
}

/// Keys for one export.
#[derive(Debug)]
pub struct ExportKeys {
    /// Epoch that all new data is sealed to.
    pub epoch: Epoch,
    pub recipient: ClassRecipient,
    /// Capsule of the snapshot. `None` in erasable mode, where the capsule must not become a public block.
    pub capsule: Option<Sealed>,
    /// Epochs whose identities are in the capsule, newest first. Segments that are sealed to them can be reused.
    pub reusable: Vec<Epoch>,
    /// Epoch that names the reuse domain. Exports of different domains cannot reuse each other's data, so each domain
    /// has its own records of known data: a single export to other recipients does not replace those of the usual ones.
    pub domain: Epoch,
}

#[derive(Debug, thiserror::Error)]
pub enum KeyringError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Recipients(#[from] RecipientError),
    #[error("cannot seal the capsule")]
    Seal(#[from] RecipientSealError),
    #[error(transparent)]
    Capsule(#[from] CapsuleError),
    /// The record of an epoch is malformed.
    #[error("the record of {what} is damaged")]
    Damaged { what: String },
    /// Another node sealed the capsule, so its recipients are unknown and cannot be kept.
    #[error("cannot change the recipients: this home does not know the present ones")]
    UnknownRecipients,
    /// A capsule that is sealed to a passphrase cannot have recipients.
    #[error("cannot combine a passphrase with recipients")]
    PassphraseNotCombinable,
    #[error("{given:?} is not a recipient of the snapshot")]
    NotARecipient { given: String },
    #[error("cannot remove the last recipient")]
    LastRecipient,
    /// The capsule of the erasable snapshot is not the stored one.
    #[error("cannot change the capsule: it differs from the stored one for {epoch}")]
    Stale { epoch: Epoch },
    #[error("the operating system gave no random bytes")]
    Random,
}

impl KeyringError {
    /// Returns advice for the user.
    #[must_use]
    pub fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::Recipients(cause) | Self::Seal(RecipientSealError::Recipients(cause)) => {
                return cause.hint();
            }
            Self::Capsule(CapsuleError::Open(OpenError::NoMatchingIdentity)) => {
                "pass `--identity FILE` with the identity of one of its recipients"
            }
            Self::UnknownRecipients => "run the command on the node that created the snapshot",
            Self::PassphraseNotCombinable => "export again with `--to RECIPIENT`",
            Self::NotARecipient { .. } => "`souverain recipients list CID` shows the recipients",
            Self::LastRecipient => "add another recipient first",
            _ => return None,
        };
        Some(hint.to_owned())
    }
}

/// Readers of an export. Exports with the same audience share keys.
struct Audience<'a> {
    kind: KeyKind,
    recipients: &'a RecipientSet,
    /// Sources of the snapshots that share the keys; see `EpochRecord::sources`.
    sources: BTreeSet<SourceId>,
}

/// An epoch with its record and capsule.
struct StoredEpoch {
    epoch: Epoch,
    record: EpochRecord,
    capsule: Vec<u8>,
}

impl<'a> Keyring<'a> {
    #[must_use]
    pub fn new(store: &'a Store) -> Self {
        Self {
            store,
            dry_run: false,
        }
    }

    /// Returns a keyring for a dry run. It never writes, so the store can be open for reading only.
    #[must_use]
    pub fn dry_run(store: &'a Store) -> Self {
        Self {
            store,
            dry_run: true,
        }
    }

    /// Returns the keys for an export of `sources` in `mode` to `recipients`, with class keys of `kind`.
    ///
    /// If the recipients are the same as before, the export continues the current epoch with the same capsule, and
    /// needs no identity. If a recipient was added or removed, a new epoch begins: new recipients must not be able
    /// to read earlier exports. Segments of an older epoch can be reused if `identities` open its capsule, and
    /// exactly the `recipients` can open it too. Without identities, the export continues the last epoch with the same recipients.
    ///
    /// Epochs are separate for each set of `sources`; see [`crate::export::key_sources`]. In erasable mode, nothing older is
    /// reused. So the keys of an epoch can be destroyed as soon as its own snapshots are forgotten. `renew` begins a new epoch
    /// in any case.
    pub fn for_export(
        &self,
        mode: Mode,
        kind: KeyKind,
        recipients: &RecipientSet,
        identities: Option<&Identities>,
        sources: &BTreeSet<SourceId>,
        renew: bool,
    ) -> Result<ExportKeys, KeyringError> {
        recipients.check_kind(kind)?;
        if mode == Mode::Erasable && self.store.is_shared() {
            return Err(StoreError::Erasable.into());
        }
        let class = mode.into();
        let _turn = match self.dry_run {
            true => None,
            false => Some(self.store.keep_turn()?),
        };
        let next = Epoch {
            class,
            number: self.next_number(class)?,
        };
        let audience = Audience {
            kind,
            recipients,
            sources: sources.clone(),
        };
        let current = self.current(class, &audience.sources)?;
        let Some(current) = current.filter(|_| !renew) else {
            return self.begin(next, &audience, Capsule::default(), next.number);
        };
        let opener = Opener::new(recipients, identities);
        if current.record.can_continue(kind, recipients) {
            if current.record.sealed_to == SealedTo::of(recipients) {
                if opener.knows_passphrase(&current)? {
                    return current.keys();
                }
            } else if current.record.is_readable_by_all(recipients)
                && let Some(capsule) = opener.open(&current.capsule)?
            {
                let domain = current.record.domain;
                return self.seal(current.epoch, &audience, &capsule, domain);
            }
        }
        let reusable = match mode {
            Mode::Portable => self.reusable(&current, &audience, &opener)?,
            Mode::Erasable => Capsule::default(),
        };
        let newest = reusable.iter().last().map(|(epoch, _)| epoch);
        let domain = match newest {
            Some(epoch) => self.stored(epoch)?.map(|stored| stored.record.domain),
            None => match self.with_same_recipients(&current, &audience)? {
                Some(earlier) => return earlier.keys(),
                None => None,
            },
        };
        let domain = domain.unwrap_or(next.number);
        self.begin(next, &audience, reusable, domain)
    }

    /// Begins an epoch for an isolated copy of a snapshot, whose keys decrypt nothing else. Its recipients are those of
    /// `capsule` after a change. Exports never use the epoch, because `copy` is none of their sources.
    pub(crate) fn for_copy(
        &self,
        recipients: &RecipientSet,
        mode: Mode,
        kind: KeyKind,
        copy: SourceId,
    ) -> Result<ExportKeys, KeyringError> {
        let _turn = self.store.keep_turn()?;
        let class = mode.into();
        let epoch = Epoch {
            class,
            number: self.next_number(class)?,
        };
        let audience = Audience {
            kind,
            recipients,
            sources: BTreeSet::from([copy]),
        };
        self.begin(epoch, &audience, Capsule::default(), epoch.number)
    }

    /// Returns the last epoch before the current one that has exactly these recipients.
    fn with_same_recipients(
        &self,
        current: &StoredEpoch,
        audience: &Audience<'_>,
    ) -> Result<Option<StoredEpoch>, KeyringError> {
        if audience.recipients.as_passphrase().is_some() {
            // Only opening each capsule would show if the passphrases are equal.
            return Ok(None);
        }
        let class = current.epoch.class;
        let numbers = (1..current.epoch.number).rev().take(EPOCHS_SEARCHED_MAX);
        for number in numbers {
            let stored = self.stored(Epoch { class, number })?.filter(|stored| {
                stored.record.sources == audience.sources
                    && stored
                        .record
                        .can_continue(audience.kind, audience.recipients)
                    && stored.record.sealed_to == SealedTo::of(audience.recipients)
            });
            if stored.is_some() {
                return Ok(stored);
            }
        }
        Ok(None)
    }

    /// Begins an epoch. Its capsule contains a new identity and those of `older`.
    fn begin(
        &self,
        epoch: Epoch,
        audience: &Audience<'_>,
        older: Capsule,
        domain: u32,
    ) -> Result<ExportKeys, KeyringError> {
        let mut capsule = older;
        capsule.insert(epoch, ClassIdentity::generate(audience.kind));
        let keys = self.seal(epoch, audience, &capsule, domain)?;
        if !self.dry_run {
            self.set_current(epoch)?;
        }
        tracing::info!(%epoch, reusable = keys.reusable.len(), "epoch begun");
        Ok(keys)
    }

    /// Seals and stores the capsule of an epoch.
    fn seal(
        &self,
        epoch: Epoch,
        audience: &Audience<'_>,
        capsule: &Capsule,
        domain: u32,
    ) -> Result<ExportKeys, KeyringError> {
        let (kind, recipients) = (audience.kind, audience.recipients);
        let identity = capsule.identity(epoch).ok_or_else(|| damaged(epoch))?;
        let mut members: Vec<u32> = capsule.iter().map(|(member, _)| member.number).collect();
        members.reverse();
        let stored = StoredEpoch {
            epoch,
            record: EpochRecord {
                kind,
                recipient: identity.to_public(),
                sealed_to: SealedTo::of(recipients),
                others: Vec::new(),
                sources: audience.sources.clone(),
                members,
                domain,
                retired: false,
            },
            capsule: recipients.seal(capsule, kind)?.into_bytes(),
        };
        if !self.dry_run {
            self.set_stored(&stored)?;
        }
        stored.keys()
    }

    /// Returns the identities of older epochs that all recipients can open already, and nobody else.
    fn reusable(
        &self,
        current: &StoredEpoch,
        audience: &Audience<'_>,
        opener: &Opener<'_>,
    ) -> Result<Capsule, KeyringError> {
        let (kind, recipients) = (audience.kind, audience.recipients);
        let mut gathered = Capsule::default();
        let (mut held, mut tried) = (0, 0);
        for number in (1..=current.epoch.number).rev() {
            let class = current.epoch.class;
            let epoch = Epoch { class, number };
            if held >= CAPSULE_EPOCHS_MAX - 1 || tried >= CAPSULES_TRIED_MAX {
                break;
            }
            if gathered.identity(epoch).is_some() {
                continue;
            }
            let Some(stored) = self.stored(epoch)? else {
                continue;
            };
            if stored.record.sources != audience.sources
                || !stored.record.can_continue(kind, recipients)
                || !stored.record.is_readable_by_all(recipients)
            {
                continue;
            }
            tried += 1;
            let Some(capsule) = opener.open(&stored.capsule)? else {
                continue;
            };
            for (epoch, identity) in capsule.iter().collect::<Vec<_>>().into_iter().rev() {
                if held < CAPSULE_EPOCHS_MAX - 1 && gathered.identity(epoch).is_none() {
                    gathered.insert(epoch, identity.clone());
                    held += 1;
                }
            }
        }
        Ok(gathered)
    }
}

impl ExportKeys {
    /// Returns keys for a single portable export without a store, such as an export to a CAR file.
    pub fn once(kind: KeyKind, recipients: &RecipientSet) -> Result<Self, KeyringError> {
        recipients.check_kind(kind)?;
        let epoch = first(Mode::Portable);
        let identity = ClassIdentity::generate(kind);
        let recipient = identity.to_public();
        let mut capsule = Capsule::default();
        capsule.insert(epoch, identity);
        Ok(Self {
            epoch,
            recipient,
            capsule: Some(recipients.seal(&capsule, kind)?),
            reusable: vec![epoch],
            domain: epoch,
        })
    }
}

impl StoredEpoch {
    fn keys(self) -> Result<ExportKeys, KeyringError> {
        let class = self.epoch.class;
        let capsule = match class.mode() {
            Mode::Portable => {
                Some(Sealed::from_age(self.capsule).map_err(|_| damaged(self.epoch))?)
            }
            Mode::Erasable => None,
        };
        let members = self.record.members.into_iter();
        Ok(ExportKeys {
            epoch: self.epoch,
            recipient: self.record.recipient,
            capsule,
            reusable: members.map(|number| Epoch { class, number }).collect(),
            domain: Epoch {
                class,
                number: self.record.domain,
            },
        })
    }
}

/// Opens stored capsules with the identities or the passphrase of an export.
struct Opener<'a> {
    given: Option<&'a Identities>,
    /// The passphrase of the recipient set, which also opens capsules.
    passphrase: Option<Identities>,
    /// Identity for the passphrase as typed, without a byte order mark.
    typed: Option<age::scrypt::Identity>,
}

impl<'a> Opener<'a> {
    fn new(recipients: &RecipientSet, given: Option<&'a Identities>) -> Self {
        let passphrase = recipients.as_passphrase().cloned();
        Self {
            given,
            typed: passphrase
                .as_ref()
                .map(|given| super::identities::scrypt(given.typed().clone())),
            passphrase: passphrase.map(Identities::passphrase),
        }
    }

    /// Opens a stored capsule. Returns `None` if it is sealed to others.
    fn open(&self, sealed: &[u8]) -> Result<Option<Capsule>, KeyringError> {
        // Try the passphrase alone: this proves that the capsule is sealed to it.
        let Some(identities) = self.passphrase.as_ref().or(self.given) else {
            return Ok(None);
        };
        Self::open_with(identities.iter(), sealed)
    }

    fn open_with<'i>(
        identities: impl Iterator<Item = &'i dyn age::Identity>,
        sealed: &[u8],
    ) -> Result<Option<Capsule>, KeyringError> {
        match Capsule::open(identities, sealed) {
            Ok(capsule) => Ok(Some(capsule)),
            // Only the typed form of a passphrase fails with the second error, and other forms follow it.
            Err(CapsuleError::Open(
                OpenError::NoMatchingIdentity
                | OpenError::Decrypt(age::DecryptError::DecryptionFailed),
            )) => Ok(None),
            Err(CapsuleError::Open(OpenError::Decrypt(cause))) if is_key_problem(&cause) => {
                tracing::warn!(%cause, "cannot use an identity");
                Ok(None)
            }
            Err(err) => Err(err.into()),
        }
    }

    /// Returns true if the export uses no passphrase, or if its passphrase opens the capsule as typed. A capsule with a byte order
    /// mark in its passphrase gets a successor, which can reuse its data.
    fn knows_passphrase(&self, stored: &StoredEpoch) -> Result<bool, KeyringError> {
        let Some(typed) = &self.typed else {
            return Ok(true);
        };
        let identities = std::iter::once(typed as &dyn age::Identity);
        Ok(Self::open_with(identities, &stored.capsule)?.is_some())
    }
}

/// Returns true if the key is missing or wrong, and false if the capsule is damaged.
fn is_key_problem(cause: &age::DecryptError) -> bool {
    use age::DecryptError as Error;
    matches!(
        cause,
        Error::KeyDecryptionFailed
            | Error::DecryptionFailed
            | Error::ExcessiveWork { .. }
            | Error::Plugin(_)
            | Error::PluginResolve(_)
    )
}

fn first(mode: Mode) -> Epoch {
    let class = mode.into();
    Epoch { class, number: 1 }
}

fn damaged(epoch: Epoch) -> KeyringError {
    KeyringError::Damaged {
        what: epoch.to_string(),
    }
}
