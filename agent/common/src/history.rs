//! Records verifications and copies of snapshots, which `souverain status` shows.

use std::{sync::Arc, time::Duration};

use cid::Cid;
use holders::copies::UnnamedCopies;
use snapshot::{
    catalog::{
        self,
        history::{self, Verification},
    },
    home::Home,
};
use store::{Store, WaitLimit, WaitNotice};
use system::Status;

use crate::{Error, Session};

/// Maximum time to wait for other commands that write to the home.
const WAIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Result of the verification of a snapshot.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Verified {
    pub root: Cid,
    pub is_damaged: bool,
    /// False if parts were left out. Then earlier damage stays recorded.
    pub is_complete: bool,
    pub is_sample: bool,
}

/// Records that snapshots were verified, and whether they are damaged.
pub(crate) fn record_verifications(session: &Session, verified: &[Verified]) {
    record(session, |home| {
        let limit = WaitLimit {
            time: Some(WAIT_TIMEOUT),
            // The result of the command is complete: do not mention the waiting.
            notice: Some(WaitNotice(Arc::new(|_, _| {}))),
            ..session.wait_limit()
        };
        // Keep the blocks of a killed pull, which the next pull continues.
        let (store, _) = Store::open_salvaging(home.path(), "status", &limit)?;
        record_verifications_in(session, &store, verified)
    });
    // A round records its own result.
    if !session.is_in_round() {
        let certain = (verified.iter()).filter(|one| one.is_damaged || !one.is_sample);
        let found = Vec::from_iter(certain.map(|one| (one.root, one.is_damaged)));
        record(session, |home| {
            delivery::roster::report_damage(home.path(), &found);
            Ok(())
        });
    }
}

/// Records verifications in a store that is open for writing. Durable on return.
pub(crate) fn record_verifications_in(
    session: &Session,
    store: &Store,
    verified: &[Verified],
) -> Result<(), Error> {
    let turn = store.keep_turn()?;
    for result in verified {
        if catalog::snapshot(store, &result.root)?.is_none() {
            continue;
        }
        let mut history = history::history(store, &result.root)?;
        let was_damaged = (history.verified.as_ref()).is_some_and(|before| before.is_damaged);
        if !result.is_damaged && !result.is_sample {
            history.fully_verified = Some(session.now());
        }
        history.verified = Some(Verification {
            time: session.now(),
            is_damaged: result.is_damaged || (was_damaged && !result.is_complete),
        });
        history::set_history(store, &result.root, &history)?;
    }
    drop(turn);
    Ok(store.commit()?)
}

/// Records that a snapshot was copied to a place that is no holder of the home.
pub(crate) fn record_copy(session: &Session, root: &Cid, place: &str) {
    record(session, |home| {
        Ok(UnnamedCopies::add(home.path(), root, place)?)
    });
}

/// Writes to the home. Errors are only logged: the command itself has succeeded, and the home may be on a full or read-only disk.
fn record(session: &Session, write: impl FnOnce(&Home) -> Result<(), Error>) {
    let written = session.open_home().and_then(|home| {
        // Files that another user writes could make the home unusable for its owner.
        match Status::of(home.path())?.is_own() {
            true => write(&home),
            false => Ok(()),
        }
    });
    if let Err(error) = written {
        tracing::info!(%error, "`souverain status` will not show this verification or copy");
    }
}
