//! Measures the CAR file of a snapshot, and writes a part of it, for downloads that resume.
//!
//! Both read the directories of the snapshot, but no segment outside of the part.

use std::{cell::Cell, cell::RefCell, collections::HashSet, io::Write, ops::Range, path::Path};

use cid::Cid;
use protocol::{
    block::CODEC_DAG_PB,
    car::{header_bytes, section_bytes},
};
use snapshot::{
    progress::Progress,
    transfer::{Check, TransferError, for_each_unique_block},
};
use store::Store;

/// Returns the size of the CAR file in bytes.
pub fn size(store: &Store, root: &Cid) -> Result<u64, TransferError> {
    let (out, progress) = (std::io::sink(), Progress::default());
    write(store, root, 0..0, out, Path::new(""), &progress)
}

/// Writes these bytes of the file that `car export` writes, and returns the size of the whole file. `name` is for errors.
pub(crate) fn write(
    store: &Store,
    root: &Cid,
    part: Range<u64>,
    mut out: impl Write,
    name: &Path,
    progress: &Progress,
) -> Result<u64, TransferError> {
    let failed = |cause| TransferError::Write {
        path: name.to_owned(),
        cause,
    };
    let mut write_at = |offset: u64, bytes: &[u8]| {
        let within = |at: u64| at.saturating_sub(offset).min(bytes.len() as u64) as usize;
        let (start, end) = (within(part.start), within(part.end));
        out.write_all(&bytes[start.min(end)..end]).map_err(failed)
    };
    let header = header_bytes(&[*root]);
    write_at(0, &header)?;
    // The end of the last section that the walk has come to.
    let end = Cell::new(header.len() as u64);
    let nodes = RefCell::new(HashSet::new());
    let is_wanted = |cid: &Cid| {
        if cid.codec() == CODEC_DAG_PB && !nodes.borrow_mut().insert(*cid) {
            return false;
        }
        // Reading a block without a length reports its problem.
        let Ok(Some(len)) = store.block_len(cid) else {
            return true;
        };
        let next = end.get() + section_bytes(cid, len as usize).len() as u64 + len;
        let is_in_part = end.get() < part.end && part.start < next;
        if !is_in_part {
            end.set(next);
        }
        is_in_part
    };
    let take = |cid: &Cid, block: &[u8]| {
        [&section_bytes(cid, block.len())[..], block]
            .into_iter()
            .try_for_each(|bytes| write_at(end.replace(end.get() + bytes.len() as u64), bytes))
    };
    for_each_unique_block(store, root, Check::Cid, &is_wanted, progress, take)?;
    out.flush().map_err(failed)?;
    Ok(end.get())
}
