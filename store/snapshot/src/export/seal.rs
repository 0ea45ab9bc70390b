//! Encrypts new segments.

use bytes::Bytes;
use crossbeam_channel::{Receiver, Sender};
use protocol::{
    block::{Block, digest_of},
    fingerprint::SmallChunk,
    keys::ClassIdentity,
    list::Segment,
    seal::Sealer,
};

use super::{ExportError, ExportOptions, collect::Event, previous::FingerprintFile};
use crate::{catalog::reuse::SegmentRecord, keys::keyring::ExportKeys};

/// Data of a new segment.
pub(super) struct SegmentData {
    pub(super) number: u64,
    /// Identity of its source.
    pub(super) source: u64,
    pub(super) bytes: Bytes,
    /// BLAKE3 hash of the data, if it is known already.
    pub(super) hash: Option<blake3::Hash>,
    pub(super) small_chunks: Vec<SmallChunk>,
}

pub(super) struct SealedSegment {
    pub(super) record: SegmentRecord,
    pub(super) block: Block,
    pub(super) fingerprints: Option<Block>,
}

/// Encrypts segments, lists and the manifest of one export.
#[derive(Clone, Copy)]
pub(super) struct SegmentSealer<'a> {
    pub(super) keys: &'a ExportKeys,
    pub(super) options: &'a ExportOptions,
    pub(super) private: &'a ClassIdentity,
    /// True if later exports can use the segments again.
    pub(super) keeps_fingerprints: bool,
}

impl SegmentSealer<'_> {
    pub(super) fn sealer(&self) -> Result<Sealer, ExportError> {
        let recipient = Box::new(self.keys.recipient.clone());
        let ExportOptions { level, padded, .. } = *self.options;
        Ok(Sealer::new(recipient, level, padded)?)
    }

    /// Encrypts segments until the channel is closed.
    pub(super) fn work(
        &self,
        segments: &Receiver<SegmentData>,
        events: &Sender<Event>,
    ) -> Result<(), ExportError> {
        let mut sealer = self.sealer()?;
        let mut fingerprint_sealer = FingerprintFile::sealer(self.private)?;
        for data in segments {
            let hash = data.hash.unwrap_or_else(|| blake3::hash(&data.bytes));
            let mut sealed = self.seal_hashed(&mut sealer, &data.bytes, hash, data.source)?;
            if self.keeps_fingerprints && !data.small_chunks.is_empty() {
                let file = FingerprintFile::seal(&mut fingerprint_sealer, &data.small_chunks)?;
                let block = file.into_block();
                sealed.record.fingerprints = digest(&block);
                sealed.fingerprints = Some(block);
            }
            let event = Event::Sealed {
                number: data.number,
                segment: sealed,
            };
            if events.send(event).is_err() {
                break;
            }
        }
        Ok(())
    }

    /// Encrypts one segment, without fingerprints.
    pub(super) fn seal(
        &self,
        sealer: &mut Sealer,
        bytes: &[u8],
        source: u64,
    ) -> Result<SealedSegment, ExportError> {
        self.seal_hashed(sealer, bytes, blake3::hash(bytes), source)
    }

    fn seal_hashed(
        &self,
        sealer: &mut Sealer,
        bytes: &[u8],
        hash: blake3::Hash,
        source: u64,
    ) -> Result<SealedSegment, ExportError> {
        let len = u32::try_from(bytes.len()).expect("a segment is below 1 MiB");
        let block = sealer.seal(bytes)?.into_block();
        let sealed_len = u32::try_from(block.bytes().len()).expect("a block is at most 1 MiB");
        let record = SegmentRecord {
            segment: Segment {
                block: digest(&block),
                hash: hash.into(),
                len,
            },
            sealed_len,
            epoch: self.keys.epoch.number,
            source,
            used: len,
            unused_since: 0,
            fingerprints: [0; 32],
        };
        Ok(SealedSegment {
            record,
            block,
            fingerprints: None,
        })
    }
}

fn digest(block: &Block) -> [u8; 32] {
    digest_of(block.cid()).expect("encrypted blocks use SHA-256")
}
