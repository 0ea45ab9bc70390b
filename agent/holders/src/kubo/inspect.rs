//! Reads blocks back from Kubo, to find out whether its copies are intact.

use cid::Cid;
use libp2p::futures::{StreamExt, TryStreamExt, stream};
use protocol::block::{Block, FOREIGN_BLOCK_SIZE_MAX};

use super::{Kubo, KuboError, QUERIES_MAX};

impl Kubo {
    /// Returns true if a root is pinned under any name.
    pub(crate) fn is_pinned(&self, root: &Cid) -> Result<bool, KuboError> {
        self.runtime.block_on(self.rpc.is_pinned(&root.to_string()))
    }

    /// Downloads a block from Kubo's own store. Returns `None` if it is missing or does not match its CID.
    pub(crate) fn block(&self, cid: &Cid) -> Result<Option<Block>, KuboError> {
        match self.runtime.block_on(self.read_block(cid)) {
            Err(KuboError::Reported { .. }) => Ok(None),
            bytes => Ok(Block::verify(*cid, bytes?).ok()),
        }
    }

    /// Downloads blocks, and returns those that are missing or do not match their CID.
    pub(crate) fn bad_blocks(&self, blocks: Vec<Cid>) -> Result<Vec<Cid>, KuboError> {
        let bad = stream::iter(blocks)
            .map(|cid| async move {
                match self.read_block(&cid).await {
                    Ok(bytes) => Ok(Block::verify(cid, bytes).is_err().then_some(cid)),
                    Err(KuboError::Reported { .. }) => Ok(Some(cid)),
                    Err(error) => Err(error),
                }
            })
            .buffer_unordered(QUERIES_MAX)
            .try_filter_map(|bad| async move { Ok(bad) });
        self.runtime.block_on(bad.try_collect())
    }

    /// Stops reading as soon as the answer is longer than any block.
    async fn read_block(&self, cid: &Cid) -> Result<Vec<u8>, KuboError> {
        let mut reply = self.rpc.block_get(&cid.to_string()).await?;
        let mut bytes = Vec::new();
        while bytes.len() <= FOREIGN_BLOCK_SIZE_MAX
            && let Some(part) = reply.bytes().await?
        {
            self.rpc.stop_if_interrupted()?;
            bytes.extend_from_slice(&part);
        }
        Ok(bytes)
    }
}
