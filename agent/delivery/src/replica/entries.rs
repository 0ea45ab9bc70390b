//! Adds entries to a copy. They become readable with their checkpoint, once all have arrived.

use std::io::{Read, Seek, Write};

use protocol::log::{chain::Chain, checkpoint::UnverifiedCheckpoint};
use serde_bytes::ByteBuf;
use store::log::{LogReader, LogWriter};
use tlog::state::{continue_chain, is_control};

use super::{Replica, bare};
use crate::{DeliveryError, format::round::Part};

impl Replica {
    /// Stages the entries of a part. Writes nothing unless the part has a signed entry beyond the checkpoint of the copy.
    pub(super) fn append(
        &self,
        part: &Part,
        checkpoint: &UnverifiedCheckpoint,
    ) -> Result<u64, DeliveryError> {
        self.create()?;
        let (mut writer, mut staged) = LogWriter::open(&self.directory, is_control)?;
        let size = writer.size();
        let offered = entries_from(part, size);
        let start = part.first.saturating_sub(size);
        if offered.is_empty() || start > staged.len() as u64 {
            return Ok(size);
        }
        let start = start as usize;
        let same = staged[start..]
            .iter()
            .zip(&offered)
            .take_while(|(old, new)| old == new)
            .count();
        // A part that only repeats staged entries must not cut off later ones.
        let mut needed = start + same;
        if same < offered.len() {
            staged.truncate(start);
            staged.extend(offered);
            needed += 1;
        }
        let mut chain = chain_of(writer.reader()?.as_ref())?;
        let valid = continue_chain(&mut chain, staged, u64::MAX)?;
        let Some(chain) = chain.filter(|chain| valid.len() >= needed && self.owns(chain)) else {
            return Ok(size);
        };
        let missing = checkpoint
            .checkpoint_unverified()
            .size()
            .saturating_sub(size);
        let (covered, later) = valid.split_at(valid.len().min(missing as usize));
        for entries in [covered, later]
            .into_iter()
            .filter(|entries| !entries.is_empty())
        {
            writer.stage(entries)?;
            publish(&mut writer, &chain, checkpoint)?;
        }
        Ok(writer.size())
    }

    /// Fetches all entries up to a checkpoint. They wait in a file of their own, so that a slow peer blocks no other.
    pub(super) fn download(
        &self,
        checkpoint: &UnverifiedCheckpoint,
        ask: &mut dyn FnMut(u64) -> Result<Part, DeliveryError>,
    ) -> Result<(), DeliveryError> {
        let failed = DeliveryError::io("keep entries in", &self.directory);
        let size = checkpoint.checkpoint_unverified().size();
        let mut chain = chain_of(self.reader()?.as_ref())?;
        let mut next = chain.as_ref().map_or(0, Chain::next);
        let mut spool = tempfile::tempfile_in(&self.directory).map_err(&failed)?;
        let mut lengths = Vec::new();
        while next < size {
            let entries = continue_chain(&mut chain, entries_from(&ask(next)?, next), size - next)?;
            if entries.is_empty() || !chain.as_ref().is_some_and(|chain| self.owns(chain)) {
                return Ok(());
            }
            let batch = Part {
                first: next,
                entries: entries.into_iter().map(ByteBuf::from).collect(),
                ..Part::default()
            };
            let bytes = serde_ipld_dagcbor::to_vec(&batch).expect("plain structures serialize");
            spool.write_all(&bytes).map_err(&failed)?;
            lengths.push(bytes.len());
            next += batch.entries.len() as u64;
        }
        spool.rewind().map_err(&failed)?;
        let (mut writer, _) = LogWriter::open(&self.directory, is_control)?;
        let Some(chain) = chain.filter(|_| writer.size() < size) else {
            return Ok(());
        };
        for length in lengths {
            let mut bytes = vec![0; length];
            spool.read_exact(&mut bytes).map_err(&failed)?;
            let batch: Part = serde_ipld_dagcbor::from_slice(&bytes)
                .map_err(|_| DeliveryError::Damaged(self.directory.clone()))?;
            writer.stage(&entries_from(&batch, writer.size()))?;
        }
        publish(&mut writer, &chain, checkpoint)
    }

    fn owns(&self, chain: &Chain) -> bool {
        chain.keys().origin().as_str() == self.origin
    }
}

fn chain_of(log: Option<&LogReader>) -> Result<Option<Chain>, DeliveryError> {
    Ok(log.map(tlog::key_history).transpose()?.map(Chain::resume))
}

fn entries_from(part: &Part, index: u64) -> Vec<Vec<u8>> {
    let entries = part
        .entries
        .iter()
        .skip(index.saturating_sub(part.first) as usize);
    entries.map(|entry| entry.to_vec()).collect()
}

/// Publishes a checkpoint if it is signed, and covers exactly the staged entries.
fn publish(
    writer: &mut LogWriter,
    chain: &Chain,
    checkpoint: &UnverifiedCheckpoint,
) -> Result<(), DeliveryError> {
    if let Some(signed) = bare(chain.keys(), checkpoint)
        && signed.checkpoint().size() == writer.size()
        && *signed.checkpoint().root() == writer.root()
    {
        writer.publish(signed.to_string().as_bytes())?;
    }
    Ok(())
}
