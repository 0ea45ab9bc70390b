//! Fetches damaged and missing blocks from holders, for `verify --repair` and `prune`.

use cid::Cid;
use holders::{
    copies::Settings,
    holding::{self, Account},
    repair::Repairer,
};
use serde::Serialize;
use snapshot::home::Home;

use crate::{Error, ErrorCode, Session};

/// Result of the repair of one snapshot.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Repaired {
    pub cid: String,
    /// False if it is still damaged.
    pub ok: bool,
    /// Number of fetched blocks.
    pub blocks: u64,
    /// Names of the holders that sent them.
    pub holders: Vec<String>,
}

/// Repairs those of some snapshots that are damaged. Returns true if any block was repaired.
pub(crate) fn repair_snapshots(
    session: &Session,
    home: &Home,
    roots: &[Cid],
    on_result: &mut dyn FnMut(&Repaired) -> Result<(), Error>,
) -> Result<bool, Error> {
    if Settings::names(home.path())?.is_empty() {
        session.note("this home has no holder to repair from");
        return Ok(false);
    }
    let mut repairer = Repairer::new(session.caller(home), session.wait_limit());
    let mut has_repaired = false;
    for root in roots {
        session.progress.reset();
        let step = session.step("repairing");
        let repair = repairer.repair(root)?;
        drop(step);
        let Some(repair) = repair else { continue };
        has_repaired |= repair.repaired > 0;
        for (holder, error) in repair.failures {
            let error = Error::from(error);
            // Another holder can have the blocks.
            session.caution(
                "not-repaired",
                format!("cannot repair {root} from {holder}: {error}"),
            )?;
        }
        on_result(&Repaired {
            cid: root.to_string(),
            ok: repair.damaged.is_empty(),
            blocks: repair.repaired,
            holders: repair
                .sources
                .iter()
                .map(|holder| holder.name.to_string())
                .collect(),
        })?;
    }
    Ok(has_repaired)
}

/// Verifies and repairs the copies that this node holds for peers.
pub(crate) fn repair_held(
    session: &Session,
    home: &Home,
    on_result: &mut dyn FnMut(&Repaired) -> Result<(), Error>,
) -> Result<(), Error> {
    let mut result = Ok(());
    for account in Account::list(home.path())? {
        let roots = account.roots().unwrap_or_else(|error| {
            result = Err(error.into());
            Vec::new()
        });
        for root in roots {
            session.stop_if_interrupted()?;
            match holding::repair(session.caller(home), &root) {
                Ok(0) => {}
                Ok(blocks) => on_result(&Repaired {
                    cid: root.to_string(),
                    ok: true,
                    blocks,
                    holders: Vec::new(),
                })?,
                Err(error) => {
                    let error = Error::from(error);
                    session.warn("not-repaired", format!("cannot repair {root}: {error}"))?;
                    result = Err(Error::unverified(
                        "a copy that this node holds for a peer is damaged",
                    )
                    .with_code(ErrorCode::Damaged)
                    .with_hint("run the same command again when its owner is online"));
                }
            }
        }
    }
    result
}
