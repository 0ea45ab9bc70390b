//! Packs the records of one update into parts, and sends them.

use std::{
    mem,
    path::{Path, PathBuf},
};

use holders::copies::{
    Caller,
    state::{FILE_SIZE_MAX, StateHolder},
};
use jiff::Timestamp;
use protocol::{
    keys::ClassRecipient,
    seal::{LEVEL_DEFAULT, Sealer},
};

use super::{
    format::{Body, Content, Layout, PartName, Record, encode},
    keys::Signer,
    ledger::Chain,
};
use crate::DeliveryError;

/// Maximum number of bytes in one record.
pub(super) const CHUNK_SIZE: usize = FILE_SIZE_MAX / 8;
/// Size of the records at which a part is full. The rest is for one more record, the padding and the capsule.
pub(super) const PART_FILL: usize = FILE_SIZE_MAX / 2;
/// Upper limit for the encoding of a record beside its name and bytes.
pub(super) const RECORD_OVERHEAD: usize = 32;

pub(super) struct Writer<'a> {
    pub(super) caller: Caller<'a>,
    pub(super) holder: &'a mut dyn StateHolder,
    pub(super) signer: &'a Signer<'a>,
    pub(super) layout: Layout,
    pub(super) chain: Chain,
    pub(super) serial: u64,
    /// Time at which a new chain is due.
    pub(super) needed_until: Timestamp,
    /// Empty unless the next part begins a chain.
    pub(super) capsule: Vec<u8>,
    pub(super) pending: Pending,
}

#[derive(Default)]
pub(super) struct Pending {
    records: Vec<Record>,
    len: usize,
    /// Home of the last record of this update.
    home: Option<PathBuf>,
    /// True if a part was not sent, so that no later one may follow.
    pub(super) has_failed: bool,
}

impl Writer<'_> {
    pub(super) fn push(&mut self, home: &Path, record: Record) -> Result<(), DeliveryError> {
        let pending = &mut self.pending;
        if pending.home.as_deref() != Some(home) {
            pending.home = Some(home.to_owned());
            pending.len += RECORD_OVERHEAD + home.as_os_str().len();
            pending.records.push(Record::Home(home.to_owned()));
        }
        pending.len += RECORD_OVERHEAD
            + match &record {
                Record::Write(name, _, bytes) | Record::Start(name, bytes) => {
                    name.len() + bytes.len()
                }
                Record::Remove(name) => name.len(),
                Record::Home(_) | Record::RemoveHome => 0,
            };
        pending.records.push(record);
        if pending.len < PART_FILL {
            return Ok(());
        }
        self.send(false)
            .inspect_err(|_| self.pending.has_failed = true)
    }

    /// Completes the update at the holder, unless it is empty.
    pub(super) fn finish(mut self) -> Result<Chain, DeliveryError> {
        if self.pending.home.is_some() {
            self.send(true)?;
            self.holder.commit(&self.chain.files)?;
        }
        Ok(self.chain)
    }

    fn send(&mut self, ends_update: bool) -> Result<(), DeliveryError> {
        self.caller.stop_if_interrupted()?;
        let body = Body {
            layout: self.layout.clone(),
            records: mem::take(&mut self.pending.records),
        };
        let name = PartName {
            chain: self.chain.serial,
            index: self.chain.files.len() as u32,
            serial: self.serial,
        };
        let unsealable = || {
            DeliveryError::not_allowed(
                "cannot encrypt the state",
                "check recipients.txt in the home of the server",
            )
        };
        let part = self.signer.sign(Content {
            name,
            previous: self.chain.last,
            ends_update,
            capsule: mem::take(&mut self.capsule).into(),
            body: self.seal(&body).ok_or_else(unsealable)?.into(),
            ..Content::default()
        });
        let bytes = part.encode();
        if bytes.len() > FILE_SIZE_MAX {
            return Err(unsealable());
        }
        self.chain.last = Some(part.content.digest());
        self.chain.written += mem::take(&mut self.pending.len) as u64;
        self.chain
            .files
            .insert(name.to_string(), bytes.len() as u64);
        Ok(self
            .holder
            .put(&name.to_string(), bytes, self.needed_until)?)
    }

    fn seal(&self, body: &Body) -> Option<Vec<u8>> {
        let recipient: ClassRecipient = self.chain.recipient.parse().ok()?;
        let mut sealer = Sealer::new(Box::new(recipient), LEVEL_DEFAULT, true).ok()?;
        Some(sealer.seal(&encode(body)).ok()?.into_bytes())
    }
}
