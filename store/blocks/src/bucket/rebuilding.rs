//! Finds lost objects of the index, and builds their entries anew from the packs.

use std::{
    io,
    ops::Range,
    sync::atomic::{AtomicBool, Ordering},
};

use cid::Cid;
use protocol::block::check;

use super::{
    BucketStore, Head, Pack, block_key,
    entries::{LOST_PACK, PACK, REBUILDS, take_u32},
    objects::if_intact,
    pack_key,
};
use crate::{
    error::StoreError,
    index::{BlockTotals, Compaction, Location, checksum},
    pack::{HEADER, hour},
};

impl BucketStore {
    /// Reads the whole index from the bucket, also if this server has a copy.
    pub(crate) fn check_index(&self) -> Result<(), StoreError> {
        self.query(|head| head.check(&self.objects))
    }

    /// Returns true if a part of the index is lost, or if a pack is back that the last rebuild could not read.
    pub(crate) fn needs_rebuild(&self) -> Result<bool, StoreError> {
        match self.check_index() {
            Err(StoreError::Damaged { .. }) => return Ok(true),
            checked => checked?,
        }
        self.query(|head| {
            for (_, pack) in self.listed_packs(head, &[LOST_PACK])? {
                let end = pack.len.saturating_sub(1)..pack.len;
                if if_intact(self.objects.read(pack.id, end))?.is_some() {
                    return Ok(true);
                }
            }
            Ok(false)
        })
    }

    /// Replaces all derived entries by the locations of the intact blocks, in one commit. Changes nothing if `stop` is set before.
    /// No other commit may run.
    pub(crate) fn rebuild(&self, stop: &AtomicBool) -> Result<(), StoreError> {
        self.index_packs(stop).map_err(|cause| self.error(cause))
    }

    fn index_packs(&self, stop: &AtomicBool) -> io::Result<()> {
        let mut head = Head::clone(&*self.head.read()?);
        head.drop_derived();
        head.blocks = BlockTotals::default();
        // Of several copies of a block, the newest one was in use.
        for (number, pack) in self
            .listed_packs(&head, &[PACK, LOST_PACK])?
            .into_iter()
            .rev()
        {
            if stop.load(Ordering::Relaxed) {
                return Ok(());
            }
            let content = if_intact(self.objects.read(pack.id, 0..pack.len))?;
            head.recent
                .insert(pack_key(number), content.is_some().then(|| pack.encode()));
            head.recent.insert(
                [&[LOST_PACK][..], &number.to_be_bytes()].concat(),
                content.is_none().then(|| pack.encode()),
            );
            self.index_pack(&mut head, number, &content.unwrap_or_default())?;
            head.shrink(&self.objects)?;
        }
        let rebuilds = self.count_rebuilds(&head)?.wrapping_add(1);
        head.recent
            .insert(vec![REBUILDS], Some(rebuilds.to_be_bytes().to_vec()));
        self.head.publish(head)?;
        *self.rebuilds.lock().expect("no panic while it is held") = Some(rebuilds);
        self.compact(Compaction::IfMostlyUnused).map(drop)
    }

    fn index_pack(&self, head: &mut Head, pack: u32, content: &[u8]) -> io::Result<()> {
        for (cid, range) in intact_blocks(content) {
            let key = block_key(&cid.hash().to_bytes());
            if head.find(&self.objects, &key)?.is_some() {
                continue;
            }
            let location = Location {
                pack,
                offset: range.start as u64,
                size: u32::try_from(range.len()).expect("a block is at most 2 MiB"),
                codec: cid.codec(),
                checksum: Some(checksum(&content[range])),
                hour: hour(),
            };
            head.recent.insert(key, Some(location.to_bytes()));
            head.blocks.count += 1;
            head.blocks.size_bytes += u64::from(location.size);
        }
        Ok(())
    }

    /// Fails if another process has rebuilt the index since the first turn. A pack that a prune has found empty can have blocks
    /// again, and a block that an export relies on can be gone.
    pub(super) fn refuse_rebuilt(&self, head: &Head) -> io::Result<()> {
        let rebuilds = self.count_rebuilds(head)?;
        let mut known = self.rebuilds.lock().expect("no panic while it is held");
        if *known.get_or_insert(rebuilds) != rebuilds {
            return Err(io::Error::other(
                "another process has rebuilt its index meanwhile",
            ));
        }
        Ok(())
    }

    fn count_rebuilds(&self, head: &Head) -> io::Result<u32> {
        head.find(&self.objects, &[REBUILDS])?
            .map_or(Ok(0), |bytes| take_u32(&mut bytes.as_slice()))
    }

    /// Returns the packs of some kinds, in the order of their numbers.
    pub(super) fn listed_packs(&self, head: &Head, kinds: &[u8]) -> io::Result<Vec<(u32, Pack)>> {
        let mut packs = Vec::new();
        for &kind in kinds {
            for (number, pack) in self.scan(head, &[kind], None, usize::MAX)?.entries {
                packs.push((take_u32(&mut number.as_slice())?, Pack::decode(&pack)?));
            }
        }
        packs.sort_unstable_by_key(|(number, _)| *number);
        Ok(packs)
    }
}

/// Finds the blocks of a pack that match their CIDs, also behind damaged bytes. Public for the fuzzer.
#[doc(hidden)]
#[must_use]
pub fn intact_blocks(pack: &[u8]) -> Vec<(Cid, Range<usize>)> {
    let mut blocks = Vec::new();
    let mut offset = HEADER.len();
    while offset < pack.len() {
        let found = block_at(pack, offset);
        offset = found.as_ref().map_or(offset + 1, |(_, range)| range.end);
        blocks.extend(found);
    }
    blocks
}

fn block_at(pack: &[u8], offset: usize) -> Option<(Cid, Range<usize>)> {
    let (len, rest) = unsigned_varint::decode::usize(&pack[offset..]).ok()?;
    let mut bytes = rest.get(..len)?;
    let cid = Cid::read_bytes(&mut bytes).ok()?;
    let end = pack.len() - rest.len() + len;
    check(&cid, bytes)
        .is_ok()
        .then_some((cid, end - bytes.len()..end))
}
