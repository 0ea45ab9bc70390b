//! Records verifications and copies of snapshots, which `souverain status` shows.

use std::{os::unix::fs::MetadataExt, sync::Arc, time::Duration};

use cid::Cid;
use snapshot::catalog::{
    self,
    history::{self, Copy, History, Verification},
};
use store::{Store, WaitLimit, WaitNotice};

use crate::{Error, Session};

/// Maximum time to wait for other commands that write to the home.
const WAIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Result of the verification of a snapshot.
#[derive(Clone, Copy, Debug)]
pub struct Verified {
    pub root: Cid,
    pub is_damaged: bool,
    /// False if parts were left out. Then earlier damage stays recorded.
    pub is_complete: bool,
    pub is_sample: bool,
}

/// Records that snapshots were verified, and whether they are damaged.
pub fn record_verifications(session: &Session, verified: &[Verified]) {
    let change = |place: usize, history: &mut History| {
        let result = &verified[place];
        let was_damaged = (history.verified.as_ref()).is_some_and(|before| before.is_damaged);
        if !result.is_damaged && !result.is_sample {
            history.fully_verified = Some(session.now());
        }
        history.verified = Some(Verification {
            time: session.now(),
            is_damaged: result.is_damaged || (was_damaged && !result.is_complete),
        });
    };
    let roots: Vec<Cid> = verified.iter().map(|result| result.root).collect();
    record(session, &roots, change);
}

/// Records that a snapshot was copied to a place outside the home.
pub fn record_copy(session: &Session, root: &Cid, place: &str) {
    let copy = Copy {
        time: session.now(),
        place: place.to_owned(),
    };
    record(session, &[*root], |_, history| {
        history.copied = Some(copy.clone())
    });
}

/// Changes the history of each listed snapshot. `change` gets its place in `roots`. Errors are only logged: the command itself has succeeded, and the home may be
/// on a full or read-only disk.
fn record(session: &Session, roots: &[Cid], change: impl Fn(usize, &mut History)) {
    if let Err(error) = try_record(session, roots, change) {
        tracing::info!(%error, "`souverain status` will not show this verification or copy");
    }
}

fn try_record(
    session: &Session,
    roots: &[Cid],
    change: impl Fn(usize, &mut History),
) -> Result<(), Error> {
    let home = session.open_home()?;
    // Files that another user writes could make the home unusable for its owner.
    let owner = home.path().metadata()?.uid();
    if owner != rustix::process::geteuid().as_raw() {
        return Ok(());
    }
    let limit = WaitLimit {
        time: Some(WAIT_TIMEOUT),
        // The result of the command is complete: do not mention the waiting.
        notice: Some(WaitNotice(Arc::new(|_, _| {}))),
        ..session.wait_limit()
    };
    // Keep the blocks of a killed pull, which the next pull continues.
    let (store, _) = Store::open_salvaging(home.path(), "status", &limit)?;
    let turn = store.keep_turn()?;
    for (place, root) in roots.iter().enumerate() {
        if catalog::snapshot(&store, root)?.is_some() {
            let mut history = history::history(&store, root)?;
            change(place, &mut history);
            history::set_history(&store, root, &history)?;
        }
    }
    drop(turn);
    Ok(store.commit()?)
}
