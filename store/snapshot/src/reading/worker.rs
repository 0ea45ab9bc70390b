//! Fetches, checks and decrypts the segments that the planner asks for.

use crossbeam_channel::{Receiver, Sender};
use protocol::{
    block::{FOREIGN_BLOCK_SIZE_MAX, sha256_each},
    keys::ClassIdentity,
    seal::Opener,
};

use super::{Opened, SEGMENTS_AHEAD_MAX, WRONG_CID, decrypt, fetch, planner::Job, with_hash};
use crate::{blocks::Blocks, progress::Progress};

/// Maximum number of blocks that are hashed together.
pub(super) const GROUP_LEN_MAX: usize = 8;

#[derive(Clone)]
pub(super) struct Worker<'a> {
    pub(super) blocks: &'a dyn Blocks,
    pub(super) identities: &'a [ClassIdentity],
    pub(super) progress: &'a Progress,
    pub(super) jobs: Receiver<Job>,
    /// Gets a message before each job is taken. In the other order, later segments could use up the room.
    pub(super) permits: Sender<()>,
}

impl Worker<'_> {
    /// Works as one of `workers`, until the planner or the reader ends.
    pub(super) fn run(self, workers: usize) {
        let mut opener = Opener::new(self.identities).ok();
        let is_local = self.blocks.store().is_some() || self.blocks.file().is_some();
        let len_max = if is_local {
            (SEGMENTS_AHEAD_MAX / workers).clamp(1, GROUP_LEN_MAX)
        } else {
            1
        };
        // The first groups are small, so that all workers get a part of a short stream.
        let mut len = 1;
        let mut has_permit = false;
        while (has_permit || self.permits.send(()).is_ok())
            && let Ok(first) = self.jobs.recv()
        {
            let mut group = vec![first];
            has_permit = false;
            while !has_permit && group.len() < len && self.permits.try_send(()).is_ok() {
                match self.jobs.try_recv() {
                    Ok(job) => group.push(job),
                    Err(_) => has_permit = true,
                }
            }
            self.open(group, &mut opener);
            len = len_max.min(len + 1);
        }
    }

    fn open(&self, jobs: Vec<Job>, opener: &mut Option<Opener<'_>>) {
        let read = |job: &Job| fetch(self.blocks, &job.segment.cid(), self.progress);
        let fetched = Vec::from_iter(jobs.iter().map(read));
        let digests = (!self.blocks.is_checked()).then(|| {
            let bytes = fetched.iter().map(|one| match one {
                Ok(Ok(bytes)) => &bytes[..],
                _ => &[],
            });
            sha256_each(&Vec::from_iter(bytes))
        });
        for (number, (job, fetched)) in jobs.into_iter().zip(fetched).enumerate() {
            let segment = job.segment;
            let open = |sealed: Vec<u8>| {
                let is_other = |digests: &Vec<_>| digests.get(number) != Some(&segment.block);
                if sealed.len() > FOREIGN_BLOCK_SIZE_MAX || digests.as_ref().is_some_and(is_other) {
                    return Err(WRONG_CID.to_owned());
                }
                with_hash(
                    decrypt(opener.as_mut(), &sealed, segment.len as usize)?,
                    &segment,
                )
            };
            let opened = fetched.map(|sealed| Opened::new(sealed.and_then(open), job.parts));
            if job.result.send(opened).is_err() {
                return;
            }
        }
    }
}
