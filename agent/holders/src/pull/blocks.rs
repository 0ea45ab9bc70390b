//! Fetches a few blocks from a peer into memory.

use std::{collections::HashSet, sync::atomic::Ordering, time::Instant};

use cid::Cid;
use network::node::{Session, SessionEvent};
use protocol::{bitswap::Wanted, block::Block};
use snapshot::progress::Progress;

use super::{POLL_INTERVAL, PullError, peers::Peers};

/// Returns those of the blocks that the only peer of a new session has.
pub(crate) fn blocks_from(
    session: &Session,
    cids: &[Cid],
    progress: &Progress,
) -> Result<Vec<Block>, PullError> {
    session.want(cids.iter().map(|&cid| Wanted { cid, size: None }).collect())?;
    let mut wanted: HashSet<Cid> = cids.iter().copied().collect();
    let (mut peers, mut found, mut is_connected) = (Peers::new(&[], true), Vec::new(), false);
    while let Some(&next) = wanted.iter().next() {
        if progress.stop.load(Ordering::Relaxed) {
            return Err(PullError::Interrupted);
        }
        match session.next(POLL_INTERVAL)? {
            Some(SessionEvent::Block { block, .. }) => {
                peers.sent(Instant::now(), None, block.bytes().len());
                found.extend(wanted.remove(block.cid()).then_some(block));
            }
            Some(SessionEvent::Missing(cids)) if is_connected => {
                wanted.retain(|cid| !cids.contains(cid))
            }
            Some(SessionEvent::Refused { cid, reason }) => {
                return Err(PullError::Refused { cid, reason });
            }
            Some(event) => {
                match event {
                    SessionEvent::Connected(_) => is_connected = true,
                    SessionEvent::Disconnected(_) | SessionEvent::Misbehaved { .. } => {
                        is_connected = false
                    }
                    _ => {}
                }
                peers.on_event(Instant::now(), event);
            }
            None => peers.check(Instant::now(), &next)?,
        }
    }
    Ok(found)
}
