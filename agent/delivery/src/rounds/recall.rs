//! Gives a rebuilt or recovered roster the short promises of the last round.

use std::path::Path;

use tlog::excerpt;

use super::{RoundLog, change_files, reading};
use crate::{
    DeliveryError,
    format::round::Leaves,
    roster::{Roster, recall::Stated},
};

/// Completes the short promises in a roster. Call it before you judge, state or end them.
pub fn recall_short_promises(roster: &Roster) -> Result<(), DeliveryError> {
    if !change_files::has_packs(&RoundLog::path_in(roster.home())) {
        return Ok(());
    }
    let tenants = roster.unrecalled()?;
    if tenants.is_empty() {
        return Ok(());
    }
    // A round reports damaged logs, and the next call tries again.
    let Ok(Some(rounds)) = RoundLog::open(roster.home()) else {
        return Ok(());
    };
    let Ok(leaves) = rounds.leaves() else {
        return Ok(());
    };
    let found = tenants
        .into_iter()
        .filter_map(|(name, path)| Some((name, read(&rounds, &leaves, &path).ok()?)));
    roster.recall(&Vec::from_iter(found))
}

fn read(rounds: &RoundLog, leaves: &Leaves, home: &Path) -> Result<Stated, DeliveryError> {
    let Some(log) = tlog::open_own(home)? else {
        return Ok(Stated::default());
    };
    let Some(leaf) = leaves.by_label.get(&reading::label(rounds.origin(), &log)?) else {
        return Ok(Stated::default());
    };
    Ok(Stated {
        plans: leaf.fresh.clone(),
        is_in_log: excerpt::contains(&log, leaf.size, &leaf.root)?,
    })
}
