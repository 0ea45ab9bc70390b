//! Keeps a copy of each stamp in the home of its tenant, in a shared state. It commits with its delivery.
//!
//! A killed server loses its newest stamps, and those of its workers. Without the copies, these tenants would get the same rows again.

use std::{fs, io::Write, path::Path};

use common::{
    Error, Session,
    workers::{self, Lane, Worker},
};
use store::{backing, private_file};

use super::{ledger::Ledger, observation::Start, stamps::Stamp, turn::Turn};
use crate::plan::state;

const EXTENSION: &str = "stamps";

/// Writes the stamp of a delivery that is about to be logged.
pub(super) fn keep(home: &Path, plan: &str, mut stamp: Stamp) -> Result<(), Error> {
    stamp.lacks_copy = true;
    let path = state::path(home, plan, EXTENSION);
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    let json = serde_json::to_vec(&stamp).expect("plain structures serialize");
    Ok(private_file()
        .create(true)
        .truncate(true)
        .open(path)?
        .write_all(&json)?)
}

/// Gives the ledger the missing stamps of the newest deliveries.
pub(super) fn recover(
    session: &Session,
    start: &Start,
    plan: &str,
    turns: &[Turn],
) -> Result<(), Error> {
    let is_missing = |ledger: &Ledger, turn: &Turn| {
        ledger.is_free(&turn.tenant.name, start.round) && ledger.stamp(&turn.tenant, plan).is_none()
    };
    let recover = |turn: &Turn| {
        let tenant = &turn.tenant;
        let newest = tenant.plan(plan)?.cid.as_ref()?;
        let _visit = backing::visit(&tenant.path).ok()?;
        let stamp: Stamp =
            serde_json::from_slice(&fs::read(state::path(&tenant.path, plan, EXTENSION)).ok()?)
                .ok()?;
        let mut ledger = start.ledger.lock();
        (stamp.root == *newest && is_missing(&ledger, turn))
            .then(|| ledger.stamps.set(&tenant.name, stamp))
    };
    let step = |_: &Worker<'_>, turn: &mut &Turn| {
        recover(turn);
        None
    };
    let missing = turns
        .iter()
        .filter(|turn| turn.is_served() && is_missing(&start.ledger.lock(), turn));
    workers::run(
        session,
        missing.map(|turn| (Lane::Local, turn)),
        step,
        |_| Ok(()),
    )
}
