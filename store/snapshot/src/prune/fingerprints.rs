//! Keeps the fingerprints of segments that an export can use again. No snapshot contains them, because they never leave
//! the home.

use store::{DigestSet, ShortDigest, Store};

use super::{PruneError, records::SEGMENTS_MAX};
use crate::{catalog::reuse, clock};

/// Adds the blocks with the fingerprints of such segments in `needed` to `kept`, and returns the others. Also adds the
/// segments that are not needed to `unneeded`, because reading all records takes long.
pub(super) fn keep(
    store: &Store,
    needed: &mut DigestSet,
    kept: &mut DigestSet,
    unneeded: &mut Vec<[u8; 32]>,
) -> Result<DigestSet, PruneError> {
    let today = clock::today();
    let mut others = DigestSet::default();
    let mut needed = needed.cursor().map_err(PruneError::Temporary)?;
    // The records are in the order of the digests, as the cursor requires.
    for record in reuse::segments(store) {
        let record = record?;
        let segment = short(&record.segment.block);
        let is_needed = needed.contains(&segment).map_err(PruneError::Temporary)?;
        if !is_needed && unneeded.len() < SEGMENTS_MAX {
            unneeded.push(record.segment.block);
        }
        let is_reusable = record.is_half_used() && !record.is_expired(today);
        let set = if is_needed && is_reusable {
            &mut *kept
        } else {
            &mut others
        };
        let inserted = set.insert(short(&record.fingerprints));
        inserted.map_err(PruneError::Temporary)?;
    }
    Ok(others)
}

pub(super) fn short(digest: &[u8; 32]) -> ShortDigest {
    let (halves, _) = digest.as_chunks();
    halves[0]
}
