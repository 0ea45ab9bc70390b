//! Reads the public parts of each listed snapshot, and the records of the home about it.

use std::collections::{BTreeMap, BTreeSet, btree_map::Entry};

use cid::Cid;
use jiff::Timestamp;
use protocol::capsule::Epoch;
use snapshot::{
    catalog::{self, ListedSnapshot, history},
    export::Coverage,
    keys::keyring::{KeyExposure, Keyring},
    open,
};
use store::Store;

use super::log::{EntryRef, LogFacts};
use crate::AuditError;

#[derive(Debug)]
pub(crate) struct Snapshot {
    pub(crate) listed: ListedSnapshot,
    pub(crate) created: Timestamp,
    pub(crate) fully_verified: Option<Timestamp>,
    /// `None` if the capsule cannot be read, or is in another home.
    pub(crate) capsule: Option<Vec<u8>>,
    pub(crate) readers: Readers,
    /// `None` for a snapshot of another home.
    pub(crate) exposure: Option<KeyExposure>,
    pub(crate) has_script: bool,
    /// Entry of the export of this snapshot, or of its version with other recipients.
    pub(crate) export: Option<EntryRef>,
    pub(crate) coverage: Option<Coverage>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Readers {
    Recipients(BTreeSet<String>),
    Passphrase,
    Unknown,
}

impl Snapshot {
    pub(crate) fn root(&self) -> Cid {
        self.listed.root
    }

    pub(crate) fn is_own(&self) -> bool {
        self.listed.record.epoch > 0
    }

    pub(crate) fn recipients(&self) -> impl Iterator<Item = &String> {
        let known = match &self.readers {
            Readers::Recipients(recipients) => Some(recipients),
            Readers::Passphrase | Readers::Unknown => None,
        };
        known.into_iter().flatten()
    }
}

pub(super) fn read(store: &Store, log: &LogFacts) -> Result<Vec<Snapshot>, AuditError> {
    let (keyring, mut exposures, mut snapshots) =
        (Keyring::new(store), BTreeMap::new(), Vec::new());
    for listed in catalog::listed(store)? {
        let epoch = Epoch {
            class: listed.record.mode.into(),
            number: listed.record.epoch,
        };
        if let Entry::Vacant(vacant) = exposures.entry(epoch) {
            vacant.insert(keyring.exposure(epoch)?);
        }
        // Damage is a finding, not an error.
        let files = open::layout(store, &listed.root).ok();
        let script = files.as_ref().map(|files| files.recover_script());
        let capsule = match files {
            Some(files) if files.capsule.is_none() => keyring.capsule_for(epoch)?,
            files => files.and_then(|files| files.capsule),
        };
        let export = log.exports.get(&listed.root);
        let fully_verified = history::history(store, &listed.root)?.fully_verified;
        snapshots.push(Snapshot {
            created: listed
                .record
                .created
                .parse()
                .unwrap_or(Timestamp::UNIX_EPOCH),
            fully_verified: fully_verified.and_then(|time| time.parse().ok()),
            readers: readers(&keyring, capsule.as_deref())?,
            exposure: exposures[&epoch].clone(),
            has_script: script.map_or(Ok(false), |script| {
                catalog::contains_undamaged(store, &script)
            })?,
            export: export.map(|(entry, _)| *entry),
            coverage: export
                .and_then(|(_, facts)| Some(facts.as_ref()?.coverage.clone()))
                .or_else(|| listed.coverage().cloned()),
            capsule,
            listed,
        });
    }
    Ok(snapshots)
}

fn readers(keyring: &Keyring<'_>, capsule: Option<&[u8]>) -> Result<Readers, AuditError> {
    let known = capsule
        .map(|capsule| keyring.recipients(capsule))
        .transpose()?;
    Ok(match known.and_then(|recipients| recipients.known) {
        Some(recipients) if recipients.is_empty() => Readers::Passphrase,
        Some(recipients) => Readers::Recipients(recipients.into_iter().collect()),
        None => Readers::Unknown,
    })
}
