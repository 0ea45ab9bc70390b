//! Keeps a kill between forgetting and its log entry from hiding the loss of a tenant's newest delivery.

use cid::Cid;
use delivery::forgetting;
use protocol::log::entry::{Action, SUBJECTS_MAX};
use snapshot::{catalog, home::Home};
use store::Store;

use super::{Options, lock};
use crate::{Error, Session};

/// Returns true if a command can forget the newest delivery of a plan. Rules without `--all` cannot, so a round pays nothing.
pub(super) fn is_risky(options: &Options, home: &Home) -> bool {
    (options.all || !options.snapshots.is_empty()) && tlog::hosted::is_hosted(home.path())
}

/// Adds the entries that a killed `forget` owes, before those of a command that brings snapshots back.
pub fn settle(session: &Session) -> Result<(), Error> {
    let path = session.home()?;
    if forgetting::roots(&path)?.is_empty() {
        return Ok(());
    }
    let home = session.open_home()?;
    let _lock = lock(session, &home)?;
    settle_locked(session, &home)
}

/// Works like [`settle`] for a caller that has the lock of `forget`.
pub(super) fn settle_locked(session: &Session, home: &Home) -> Result<(), Error> {
    if forgetting::roots(home.path())?.is_empty() {
        return Ok(());
    }
    // The killed command can have left an entry that readers do not see yet.
    session.account(home).settle_log()?;
    let store = Store::open_read(home.path(), "forget")?;
    let mut gone = Vec::new();
    for root in forgetting::unlogged(home)? {
        if catalog::snapshot(&store, &root)?.is_none() {
            gone.push(root);
        }
    }
    drop(store);
    record(session, home, &gone)?;
    Ok(forgetting::end(home.path())?)
}

/// Logs that snapshots are forgotten.
pub(super) fn record(session: &Session, home: &Home, roots: &[Cid]) -> Result<(), Error> {
    for some in roots.chunks(SUBJECTS_MAX) {
        session.log_entry.begin(home, Action::FORGET)?;
        some.iter()
            .for_each(|root| session.log_entry.add_subject(root));
        session.log_entry.record_success()?;
    }
    Ok(())
}
