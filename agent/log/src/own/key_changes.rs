//! Key changes of a log: rotation, and recovery from a stolen key.
//!
//! A new key is durable in the home before the entry that names it is signed. After a crash in between, the
//! same key is used again.

use std::path::Path;

use protocol::log::{
    chain::Chain,
    entry::{Action, Control, EntryFields},
    keys::{key_statement, recovery_commitment},
};
use snapshot::{home::log_keys::read_log_key, keys::log::LogKey};

use super::{Event, OwnLog, Recorded};
use crate::LogError;

impl OwnLog<'_> {
    /// Replaces the key of the log. Later signatures of the old key are not valid.
    ///
    /// # Errors
    /// The log or the home cannot be written, or the key is not in the home.
    pub fn rotate(&self, now_ms: u64) -> Result<Recorded, LogError> {
        let (mut writer, mut chain) = self.open(now_ms)?;
        let old = self.key(&chain)?;
        let (key, proof) = self.next_key(&chain)?;
        let draft = EntryFields {
            control: Some(Control::Rotate {
                key: *key.public().as_bytes(),
                proof,
            }),
            epoch: chain.keys().epoch(),
            ..self.control(Action::KEY_ROTATE, &chain, now_ms)?
        };
        let first = chain.next();
        let failed = |reason| LogError::Entry {
            index: first,
            reason,
        };
        let entry = draft.sign(&old.public(), |message| old.sign(message));
        let entry = entry.map_err(failed)?;
        writer.stage(&[entry.bytes()])?;
        chain.push(entry.clone().into())?;
        self.publish(&mut writer, &chain, first, &[entry.bytes()])
    }

    /// Replaces the log's key with the help of its recovery key, and revokes the entries from `from` on. By
    /// default, the recovery key is read from the home. Also creates the next recovery key, in a new file.
    ///
    /// # Errors
    /// Same as [`OwnLog::rotate`]. Also fails if the recovery key is missing or wrong, or if `from` cannot be
    /// revoked.
    pub fn recover_key(
        &self,
        now_ms: u64,
        from: u64,
        recovery: Option<&Path>,
    ) -> Result<Recorded, LogError> {
        let (mut writer, mut chain) = self.open(now_ms)?;
        let made = self.home.log_recovery_path(chain.keys().recovery_epoch());
        if recovery.is_none() && !made.exists() {
            return Err(LogError::NoRecovery { path: made });
        }
        let recovery = read_log_key(recovery.unwrap_or(&made)).map_err(LogError::Key)?;
        if recovery_commitment(recovery.public().as_bytes()) != *chain.keys().commitment() {
            return Err(LogError::OtherRecovery);
        }
        let epoch = chain.keys().epoch() + 1;
        let next = self.home.new_log_recovery_key(epoch);
        let next = next.map_err(LogError::Key)?;
        let (key, proof) = self.next_key(&chain)?;
        let draft = EntryFields {
            control: Some(Control::Recover {
                from,
                key: *key.public().as_bytes(),
                proof,
                reveal: *recovery.public().as_bytes(),
                recovery: recovery_commitment(next.public().as_bytes()),
            }),
            epoch,
            ..self.control(Action::KEY_RECOVER, &chain, now_ms)?
        };
        let first = chain.next();
        let entry = draft.sign(&recovery.public(), |message| recovery.sign(message));
        let entry = entry.map_err(|reason| LogError::Entry {
            index: first,
            reason,
        })?;
        // Check the entry first: a durable but invalid entry would block the log.
        chain.push(entry.clone().into())?;
        writer.stage(&[entry.bytes()])?;
        self.publish(&mut writer, &chain, first, &[entry.bytes()])
    }

    /// Returns the next key, with its signed statement that it belongs to the log.
    fn next_key(&self, chain: &Chain) -> Result<(LogKey, [u8; 64]), LogError> {
        let keys = chain.keys();
        let key = self.home.new_log_key(keys.epoch() + 1);
        let key = key.map_err(LogError::Key)?;
        let (tenant, public) = (keys.tenant(), key.public());
        let statement = key_statement(
            tenant,
            keys.origin(),
            chain.next(),
            keys.head(),
            public.as_bytes(),
        );
        let proof = key.sign(&statement);
        Ok((key, proof))
    }

    fn control(&self, action: Action, chain: &Chain, now_ms: u64) -> Result<EntryFields, LogError> {
        let (draft, _) = self.prepare(&Event::success(action))?;
        Ok(EntryFields {
            tenant: chain.keys().tenant(),
            seq: chain.next(),
            prev: Some(*chain.keys().head()),
            time_ms: now_ms,
            ..draft
        })
    }
}
