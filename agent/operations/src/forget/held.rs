//! Keeps the last complete deliveries in a tenant's own bucket. Without a node, the tenant has nothing else that guards them.

use std::collections::HashMap;

use delivery::{Contents, subscription::kept_contents};
use holders::copies::{CopyState, Records};
use snapshot::{
    catalog::{ListedSnapshot, delivered},
    retention::Reason,
};

use crate::{Error, Session, copy};

/// In the home of a hosted tenant with a holder of its own, adds a reason for each delivery that no later one replaces.
///
/// A later one must stay, and have lost nothing by the measures of a subscriber. If the holder has anything newer, the later one
/// must have reached it too. Otherwise the server needs no old delivery: [`holders::copies::Due`] leaves the last copy at the holder
/// until its successor arrives.
pub(super) fn keep_complete(
    session: &Session,
    snapshots: &[ListedSnapshot],
    reasons: &mut [Vec<Reason>],
) -> Result<(), Error> {
    let home = session.open_home()?;
    let account = session.account(&home);
    let holders = copy::automatic_holders(&home)?;
    if holders.is_empty() || account.state()?.selections.is_empty() {
        return Ok(());
    }
    let history = account.history()?.deliveries.into_iter();
    let digests: HashMap<_, _> = history.map(|one| (one.root, one.contents)).collect();
    let mut deliveries = Vec::new();
    for (place, snapshot) in snapshots.iter().enumerate().rev() {
        if let Some(digest) = digests.get(&snapshot.root) {
            deliveries.push((
                place,
                kept_contents(home.path(), digest)?.unwrap_or_default(),
            ));
        }
    }
    for holder in holders {
        let records = Records::read(home.path(), &holder.name)?;
        let state = |one: &ListedSnapshot| records.get(&one.root).map(|copy| records.state(copy));
        let is_held = |one: &ListedSnapshot| {
            matches!(state(one), Some(CopyState::Copied | CopyState::Unconfirmed))
        };
        let complete = records.copies().filter(|(_, copy)| copy.since.is_some());
        let numbers = complete.map(|(root, copy)| {
            let listed = snapshots.iter().find(|one| one.root == root);
            listed.map_or(copy.number, ListedSnapshot::number)
        });
        let newest = numbers.max();
        let mut kept: Vec<(&ListedSnapshot, &Contents)> = Vec::new();
        for (place, contents) in &deliveries {
            let snapshot = &snapshots[*place];
            let is_overtaken = newest > Some(snapshot.number());
            let replaces = |(later, tables): &(&ListedSnapshot, &Contents)| {
                (is_held(later) || !is_overtaken)
                    && (later.is_good() || !snapshot.is_good())
                    && !delivered::has_shrunk(later, snapshot)
                    && tables.losses(contents).is_empty()
            };
            if reasons[*place].is_empty() && !kept.iter().any(replaces) {
                let what = format!("the complete deliveries at {}", holder.name);
                reasons[*place].push(Reason::Newest(what));
            }
            if !reasons[*place].is_empty() {
                kept.push((snapshot, contents));
            }
        }
    }
    Ok(())
}
