//! The witnesses of a copy, and their cosignatures. A part adds at most one for each entry and each witness on the operator's list.

use std::{collections::BTreeMap, path::Path};

use protocol::{
    log::{
        checkpoint::{SignedCheckpoint, UnverifiedCheckpoint},
        cosignature::{self, CosignerKey},
        keys::KeyHistory,
        policy::Policy,
    },
    note::SignatureLine,
};
use serde::{Deserialize, Serialize};
use snapshot::keys::log::WitnessKey;
use store::{
    Disk,
    log::{LogReader, LogWriter},
};
use tlog::{
    LogError, cosigned_checkpoints, excerpt::contains, now_ms, state::is_control, witness_journal,
};

use super::{Replica, bare};
use crate::{
    DeliveryError, files,
    format::round::{Part, WITNESSES_MAX, WitnessList},
};

pub(super) const LIST: &str = "witnesses";
pub(super) const NEWEST: &str = "witnessed.json";

/// Size and note of the largest checkpoint that each witness has cosigned, by its key.
#[derive(Default, Serialize, Deserialize)]
struct Newest {
    notes: BTreeMap<String, (u64, String)>,
}

impl Newest {
    fn size(&self, witness: &CosignerKey) -> u64 {
        self.notes
            .get(&witness.to_string())
            .map_or(0, |(size, _)| *size)
    }
}

impl Replica {
    /// Returns the policy that the operator has signed, if it names a witness.
    pub fn policy(&self) -> Result<Option<Policy>, DeliveryError> {
        Ok(self
            .witness_list()?
            .map(|list| list.policy)
            .filter(|policy| !policy.witnesses().is_empty()))
    }

    /// Returns the number of entries that a quorum has cosigned, or `None` for a log without witnesses.
    pub fn witnessed(&self) -> Result<Option<u64>, DeliveryError> {
        let newest = self.newest();
        Ok(self.policy()?.map(|policy| {
            let sizes = Vec::from_iter(policy.witnesses().iter().map(|one| newest.size(&one.key)));
            let is_quorum = |size: &u64| policy.is_quorum(|witness| sizes[witness] >= *size);
            sizes.iter().copied().filter(is_quorum).max().unwrap_or(0)
        }))
    }

    /// Returns the number of entries that one witness has cosigned.
    #[must_use]
    pub fn cosigned_by(&self, witness: &CosignerKey) -> u64 {
        self.newest().size(witness)
    }

    /// Cosigns a new checkpoint, if the operator's list has the witness, and the log has one history.
    pub(crate) fn cosign(&self, home: &Path, witness: &WitnessKey) -> Result<(), DeliveryError> {
        if !self.witness_keys()?.contains(witness.key())
            || self.cosigned_by(witness.key()) >= self.size()?
        {
            return Ok(());
        }
        let lock = self.lock()?;
        let Some(log) = self.reader()? else {
            return Ok(());
        };
        let keys = tlog::key_history(&log)?;
        let failed = DeliveryError::io("use the cosigned checkpoints of", home);
        // This record outlives the copy, which can be forgotten, and fetched again from another branch.
        if let Some(last) = cosigned_checkpoints::last(home, keys.key()).map_err(&failed)?
            && !contains(
                &log,
                last.checkpoint_unverified().size(),
                last.checkpoint_unverified().root(),
            )?
        {
            drop(lock);
            return self.take_forks(&log, &keys, &Part::of_checkpoint(last.to_string()));
        }
        if self.fork()?.is_some() {
            return Ok(());
        }
        let (key, mut signed) = keys
            .verify(&self.head(&log, &keys)?.into())
            .map_err(LogError::from)?;
        let line = witness
            .cosign(signed.checkpoint(), now_ms() / 1000)
            .map_err(LogError::from)?;
        cosignature::add(&mut signed, witness.key(), line).map_err(LogError::from)?;
        cosigned_checkpoints::store(&Disk::default(), home, key, &signed).map_err(&failed)?;
        drop(lock);
        self.take_cosignatures(&log, &keys, &Part::of_checkpoint(signed.to_string()))
    }

    /// Keeps the answer of a witness for the checkpoint of `log`, also if it only has a later time.
    pub(crate) fn add_cosignature(
        &self,
        log: &LogReader,
        witness: &CosignerKey,
        line: &SignatureLine,
    ) -> Result<(), DeliveryError> {
        let keys = tlog::key_history(log)?;
        self.keep(&keys, self.head(log, &keys)?, witness, line)
    }

    /// Treats a damaged file as missing: the next part replaces it.
    pub(crate) fn witness_list(&self) -> Result<Option<WitnessList>, DeliveryError> {
        Ok(files::read(&self.directory.join(LIST))?.and_then(|bytes| WitnessList::parse(&bytes)))
    }

    pub(super) fn newest_notes(&self) -> Result<Vec<String>, DeliveryError> {
        let mut newest = self.newest();
        Ok(self
            .witness_keys()?
            .iter()
            .filter_map(|key| Some(newest.notes.remove(&key.to_string())?.1))
            .collect())
    }

    pub(super) fn take_witnesses(
        &self,
        keys: &KeyHistory,
        part: &Part,
    ) -> Result<(), DeliveryError> {
        let new = part
            .witnesses
            .as_ref()
            .and_then(|text| WitnessList::parse(text.as_bytes()));
        let Some(new) = new.filter(|new| new.is_signed_by(keys.key())) else {
            return Ok(());
        };
        let _lock = self.lock()?;
        if self
            .witness_list()?
            .is_none_or(|old| old.serial < new.serial || !old.is_signed_by(keys.key()))
        {
            files::write(&self.directory.join(LIST), new.to_string().as_bytes())?;
        }
        Ok(())
    }

    pub(super) fn take_cosignatures(
        &self,
        log: &LogReader,
        keys: &KeyHistory,
        part: &Part,
    ) -> Result<(), DeliveryError> {
        let witnesses = self.witness_keys()?;
        for shown in part
            .cosigned
            .iter()
            .take(WITNESSES_MAX)
            .filter_map(|note| self.checkpoint(note.as_bytes()))
        {
            let stated = shown.checkpoint_unverified();
            let newest = self.newest();
            for witness in witnesses
                .iter()
                .filter(|one| newest.size(one) < stated.size())
            {
                if cosignature::verify(shown.note(), witness).is_ok()
                    && contains(log, stated.size(), stated.root())?
                    && let Some(signed) = bare(keys, &shown)
                    && let Some(line) = line_of(keys, &shown, witness)
                {
                    self.keep(keys, signed, witness, &line)?;
                }
            }
        }
        Ok(())
    }

    fn keep(
        &self,
        keys: &KeyHistory,
        mut signed: SignedCheckpoint,
        witness: &CosignerKey,
        line: &SignatureLine,
    ) -> Result<(), DeliveryError> {
        cosignature::add(&mut signed, witness, line.clone()).map_err(LogError::from)?;
        let _lock = self.lock()?;
        witness_journal::append(&self.directory, signed.to_string().as_bytes())?;
        // Other verifiers expect the cosignatures in the latest checkpoint.
        let (mut writer, _) = LogWriter::open(&self.directory, is_control)?;
        if let Some(head) = writer.head().and_then(|head| self.checkpoint(&head.note))
            && let Ok((_, mut head)) = keys.verify(&head)
            && cosignature::add(&mut head, witness, line.clone()).is_ok()
        {
            writer.publish(head.to_string().as_bytes())?;
        }
        let size = signed.checkpoint().size();
        let mut newest = self.newest();
        if size > newest.size(witness) {
            newest
                .notes
                .insert(witness.to_string(), (size, signed.to_string()));
            files::write_state(&self.directory.join(NEWEST), &newest)?;
        }
        Ok(())
    }

    /// Returns a checkpoint with one valid cosignature. A witness of this copy still counts after the operator has taken it off the list.
    pub(super) fn with_cosignature(
        &self,
        keys: &KeyHistory,
        note: &[u8],
    ) -> Result<Option<SignedCheckpoint>, DeliveryError> {
        let mut witnesses = self.witness_keys()?;
        witnesses.extend(
            self.newest()
                .notes
                .keys()
                .flat_map(|key| key.parse::<CosignerKey>()),
        );
        let (Some(shown), Some(mut signed)) =
            (self.checkpoint(note), self.signed_by_any(keys, note))
        else {
            return Ok(None);
        };
        let whole = keys.keys().find_map(|key| shown.clone().verify(key).ok());
        let is_cosigned = witnesses.iter().any(|witness| {
            let line = whole.as_ref().and_then(|whole| first_line(whole, witness));
            line.is_some_and(|line| cosignature::add(&mut signed, witness, line).is_ok())
        });
        Ok(is_cosigned.then_some(signed))
    }

    fn witness_keys(&self) -> Result<Vec<CosignerKey>, DeliveryError> {
        Ok(self
            .policy()?
            .iter()
            .flat_map(Policy::witnesses)
            .map(|one| one.key.clone())
            .collect())
    }

    /// Treats a damaged file as empty, and leaves out the notes that outlived a restore of the entries.
    fn newest(&self) -> Newest {
        let mut newest: Newest = files::read_state(&self.directory.join(NEWEST))
            .ok()
            .flatten()
            .unwrap_or_default();
        if !newest.notes.is_empty()
            && let Ok(Some(log)) = self.reader()
        {
            newest.notes.retain(|_, (size, note)| {
                self.checkpoint(note.as_bytes()).is_some_and(|kept| {
                    contains(&log, *size, kept.checkpoint_unverified().root()).unwrap_or(false)
                })
            });
        }
        newest
    }
}

fn line_of(
    keys: &KeyHistory,
    checkpoint: &UnverifiedCheckpoint,
    witness: &CosignerKey,
) -> Option<SignatureLine> {
    first_line(&keys.verify(checkpoint).ok()?.1, witness)
}

fn first_line(signed: &SignedCheckpoint, witness: &CosignerKey) -> Option<SignatureLine> {
    signed
        .only(witness)
        .ok()?
        .note()
        .signatures()
        .first()
        .cloned()
}
