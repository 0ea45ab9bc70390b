//! Fetches, checks and decrypts the segments that the planner asks for.

use crossbeam_channel::{Receiver, Sender};
use protocol::{
    block::{FOREIGN_BLOCK_SIZE_MAX, sha256},
    keys::ClassIdentity,
    list::Segment,
    seal::Opener,
};

use super::{Opened, WRONG_CID, decrypt, fetch, planner::Job, with_hash};
use crate::{blocks::Blocks, progress::Progress};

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
    /// Works until the planner or the reader ends.
    pub(super) fn run(self) {
        let mut opener = Opener::new(self.identities).ok();
        while self.permits.send(()).is_ok()
            && let Ok(job) = self.jobs.recv()
        {
            let fetched = fetch(self.blocks, &job.segment.cid(), self.progress);
            let opened = fetched.map(|sealed| {
                let plain =
                    sealed.and_then(|sealed| self.open(&sealed, &job.segment, opener.as_mut()));
                Opened::new(plain, job.parts)
            });
            // If the reader has ended, the next permit fails.
            let _ = job.result.send(opened);
        }
    }

    fn open(
        &self,
        sealed: &[u8],
        segment: &Segment,
        opener: Option<&mut Opener<'_>>,
    ) -> Result<Vec<u8>, String> {
        let is_other = !self.blocks.is_checked() && sha256(sealed) != segment.block;
        if sealed.len() > FOREIGN_BLOCK_SIZE_MAX || is_other {
            return Err(WRONG_CID.to_owned());
        }
        with_hash(decrypt(opener, sealed, segment.len as usize)?, segment)
    }
}
