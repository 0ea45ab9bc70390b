//! Loans: temporary access of one peer to one snapshot, for copies between owners and holders.
//!
//! Unlike a share, a loan is only in memory, and its snapshot can be in another store than that of the home.

use std::{
    sync::{Arc, Mutex, MutexGuard},
    time::{Duration, Instant},
};

use cid::Cid;
use libp2p::PeerId;
use store::{Store, StoreError};

use super::{SHARED_BLOCKS_MAX, SharedBlocks, blocks_under};
use crate::links;

/// Time without a request after which a loan ends.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60 * 60);
/// Maximum number of loans of one sponsor. Further ones replace the oldest.
const LOANS_PER_SPONSOR_MAX: usize = 8;

/// Access of a peer to a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Loan {
    pub root: Cid,
    /// Peer that may fetch the snapshot.
    pub to: PeerId,
    /// Peer whose limit the loan counts against, so that no peer can end the loans of others.
    pub sponsor: PeerId,
}

/// Blocks of a lent snapshot.
#[derive(Debug)]
pub(super) struct LentBlocks {
    pub(super) store: Arc<Store>,
    /// Shortened digests, sorted.
    blocks: Vec<[u8; 16]>,
}

#[derive(Debug, Default)]
pub(super) struct Loans(Mutex<Vec<ActiveLoan>>);

#[derive(Debug)]
struct ActiveLoan {
    loan: Loan,
    blocks: Arc<LentBlocks>,
    used_at: Instant,
}

impl SharedBlocks {
    /// Lets a peer fetch a snapshot from `store`, or by default from the store of the home. Reads its directories.
    pub fn lend(&self, loan: Loan, store: Option<Arc<Store>>) -> Result<(), StoreError> {
        let Some(store) = store.or_else(|| self.store.clone()) else {
            return Ok(());
        };
        let blocks = blocks_under(&store, vec![loan.root], SHARED_BLOCKS_MAX)?;
        let mut loans = self.loans.active();
        loans.retain(|other| other.loan != loan);
        let is_sponsored = |other: &ActiveLoan| other.loan.sponsor == loan.sponsor;
        if loans.iter().filter(|other| is_sponsored(other)).count() >= LOANS_PER_SPONSOR_MAX
            && let Some(oldest) = loans.iter().position(is_sponsored)
        {
            loans.remove(oldest);
        }
        loans.push(ActiveLoan {
            loan,
            blocks: Arc::new(LentBlocks { store, blocks }),
            used_at: Instant::now(),
        });
        Ok(())
    }
}

impl Loans {
    /// Returns the blocks that are lent to a peer, the newest loan first, and extends these loans.
    pub(super) fn of(&self, peer: &PeerId) -> Vec<Arc<LentBlocks>> {
        let mut found = Vec::new();
        for active in self.active().iter_mut().rev() {
            if active.loan.to == *peer {
                active.used_at = Instant::now();
                found.push(active.blocks.clone());
            }
        }
        found
    }

    fn active(&self) -> MutexGuard<'_, Vec<ActiveLoan>> {
        let mut loans = self.0.lock().expect("no panic while it is held");
        loans.retain(|loan| loan.used_at.elapsed() < IDLE_TIMEOUT);
        loans
    }
}

impl LentBlocks {
    pub(super) fn contains(&self, cid: &Cid) -> bool {
        links::short_digest(cid).is_some_and(|short| self.blocks.binary_search(&short).is_ok())
    }
}
