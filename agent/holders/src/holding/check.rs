//! Checks that a peer has the blocks of a copy: it must return the hashes of ranges that a fresh nonce selects.

use std::{
    thread,
    time::{Duration, Instant},
};

use cid::Cid;
use network::{
    control::hold::{Answer, CHECKED_BLOCKS_MAX, Check, Refusal, Request},
    links::short_digest,
    shared_blocks::{SHARED_BLOCKS_MAX, blocks_under},
};
use snapshot::progress::Progress;
use store::{Store, StoreError};

use super::{
    PeerError,
    blocks::{for_each_block, links_of, range_hash},
    error::refusal,
    link::{Link, Remote},
    random,
};
use crate::holder::{CopyError, Verdict};

/// Number of random segments in a sample.
const SAMPLED_SEGMENTS: usize = 8;
/// Length of the ranges in bytes, unless whole blocks are checked.
const RANGE_LEN: u32 = 16 << 10;
/// Time limit for the answer to one request.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// Blocks to check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Extent {
    /// A few random segments, and the directories above them.
    Sample,
    /// A sample, and a range of each block that is not in an earlier snapshot.
    NewSince(Option<Cid>),
    /// All bytes of all blocks.
    All,
}

pub(super) struct Checker<'a> {
    pub(super) link: &'a Link,
    pub(super) remote: &'a Remote,
    /// Store with the original blocks.
    pub(super) store: &'a Store,
    pub(super) progress: &'a Progress,
}

impl Checker<'_> {
    /// Checks one copy. An error means that the peer did not answer.
    pub(super) fn check(&self, root: &Cid, extent: Extent) -> Result<Verdict, CopyError> {
        let reason = match self.check_blocks(root, extent) {
            Ok(()) => return Ok(Verdict::Intact { kept_until: None }),
            Err(CopyError::Peer(PeerError::Unproven(reason))) => reason,
            Err(CopyError::Peer(PeerError::Unexpected)) => "its answer is malformed".to_owned(),
            Err(error) if refusal(&error) == Some(&Refusal::NotHeld) => {
                "it does not list the snapshot".to_owned()
            }
            Err(error) => return Err(error),
        };
        Ok(Verdict::Failed(reason))
    }

    fn check_blocks(&self, root: &Cid, extent: Extent) -> Result<(), CopyError> {
        if extent != Extent::All {
            for blocks in sample(self.store, root)?.chunks(CHECKED_BLOCKS_MAX) {
                self.compare(root, blocks, extent)?;
            }
        }
        let known = match extent {
            Extent::Sample => return Ok(()),
            Extent::NewSince(Some(earlier)) => {
                blocks_under(self.store, vec![earlier], SHARED_BLOCKS_MAX)?
            }
            Extent::NewSince(None) | Extent::All => Vec::new(),
        };
        let mut blocks = Vec::new();
        for_each_block(self.store, root, self.progress, |cid| {
            if short_digest(cid).is_none_or(|short| known.binary_search(&short).is_err()) {
                blocks.push(*cid);
            }
            match blocks.len() {
                CHECKED_BLOCKS_MAX => self.compare(root, &std::mem::take(&mut blocks), extent),
                _ => Ok(()),
            }
        })?;
        self.compare(root, &blocks, extent)
    }

    /// Compares the hashes of the peer with those of the original blocks.
    fn compare(&self, root: &Cid, blocks: &[Cid], extent: Extent) -> Result<(), CopyError> {
        let (nonce, store) = (blake3::Hash::from(random()?), self.store);
        let length = match extent {
            Extent::All => u32::MAX,
            Extent::Sample | Extent::NewSince(_) => RANGE_LEN,
        };
        let request = Request::Check(Check {
            root: *root,
            nonce,
            blocks: blocks.to_vec(),
            length,
        });
        let (answer, took, expected) = thread::scope(|scope| {
            let hash = |cid| range_hash(store, cid, &nonce, length);
            let expected = scope.spawn(move || blocks.iter().map(hash).collect());
            let began = Instant::now();
            let answer = self.link.ask(self.remote, &request, self.progress);
            let took = began.elapsed();
            let expected = expected.join().unwrap_or(Err(StoreError::Stopped));
            (answer, took, expected)
        });
        judge(blocks, expected?, answer?, took, extent)
    }
}

/// Fails unless an answer came in time, and has the expected hashes. These are `None` for damaged original blocks.
fn judge(
    blocks: &[Cid],
    expected: Vec<Option<blake3::Hash>>,
    answer: Answer,
    took: Duration,
    extent: Extent,
) -> Result<(), CopyError> {
    let found = match answer {
        Answer::Hashes(found) if found.len() == blocks.len() => found,
        _ => return Err(PeerError::Unexpected.into()),
    };
    for ((cid, expected), found) in blocks.iter().zip(expected).zip(found) {
        match (expected, extent) {
            (Some(expected), _) if expected != found => {
                let reason = format!("its block {cid} is missing or damaged");
                return Err(PeerError::Unproven(reason).into());
            }
            // Without the original, nothing proves a new copy. In a later check, the peer is not to blame for that.
            (None, Extent::NewSince(_)) => {
                return Err(StoreError::DamagedBlock { cid: *cid }.into());
            }
            _ => {}
        }
    }
    if took > ANSWER_TIMEOUT {
        let reason = format!("its answer took {} seconds", took.as_secs());
        return Err(PeerError::Unproven(reason).into());
    }
    Ok(())
}

/// Descends from the root to random blocks, each with a chance by its size. Reads only the directories on these paths.
fn sample(store: &Store, root: &Cid) -> Result<Vec<Cid>, CopyError> {
    let mut found = vec![*root];
    for _ in 0..SAMPLED_SEGMENTS {
        let mut links = links_of(store, root)?.unwrap_or_default();
        while !links.is_empty() {
            let ends = links.iter().scan(0, |end, link| {
                *end += u128::from(link.tsize.max(1));
                Some(*end)
            });
            let ends: Vec<u128> = ends.collect();
            let byte = u128::from_le_bytes(random()?) % ends[ends.len() - 1];
            let cid = links[ends.partition_point(|end| *end <= byte)].cid;
            if !found.contains(&cid) {
                found.push(cid);
            }
            links = links_of(store, &cid)?.unwrap_or_default();
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_only_timely_answers_with_all_hashes() {
        let blocks = [protocol::block::raw_cid(&[1; 32])];
        let (right, wrong) = (blake3::hash(b"right"), blake3::hash(b"wrong"));
        let (copy, check) = (Extent::NewSince(None), Extent::Sample);
        for (original, found, seconds, extent, passes) in [
            (Some(right), vec![right], 1, check, true),
            (Some(right), vec![right], 11, check, false),
            (Some(right), vec![wrong], 1, check, false),
            (Some(right), vec![], 1, check, false),
            (None, vec![wrong], 1, check, true),
            (None, vec![wrong], 1, copy, false),
        ] {
            let (answer, took) = (Answer::Hashes(found.clone()), Duration::from_secs(seconds));
            let judged = judge(&blocks, vec![original], answer, took, extent);
            assert_eq!(judged.is_ok(), passes, "{found:?} {seconds} {extent:?}");
        }
    }
}
