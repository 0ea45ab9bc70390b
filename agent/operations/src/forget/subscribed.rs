//! The deliveries that a subscriber keeps, whatever the rules say.

use std::{collections::BTreeSet, path::Path};

use cid::Cid;
use delivery::{
    TenantLog,
    live_copy::LiveCopies,
    rules::{Keep, Pin},
    subscription::{self, Spared, Subscription},
};
use snapshot::catalog::ListedSnapshot;

use crate::{Error, Session, text::Printable};

pub(crate) fn pins(
    home: &Path,
    subscription: &Subscription,
    history: &TenantLog,
    listed: &[ListedSnapshot],
) -> Result<Vec<Pin>, Error> {
    let mut all = Vec::new();
    let mut spare = |root: &str, reason: Keep| {
        all.extend(root.parse().ok().map(|root| Pin { root, reason }));
    };
    for spared in &subscription.spared {
        let what = Keep::FormerData(spared.table.name.clone());
        let heir = heir(spared, history, listed).map(|root| root.to_string());
        spare(heir.as_ref().unwrap_or(&spared.root), what);
    }
    for delivery in subscription.before_gaps(home, history) {
        spare(&delivery.root.to_string(), Keep::BeforeGap);
    }
    let live = LiveCopies::read(home, subscription)?;
    for root in BTreeSet::from_iter(live.held().map(|held| &held.root)) {
        spare(root, Keep::LiveCopy);
    }
    Ok(all)
}

/// Returns the last good delivery before a spared one, if the tenant has forgotten that by name.
pub(crate) fn heir(spared: &Spared, history: &TenantLog, listed: &[ListedSnapshot]) -> Option<Cid> {
    let root: Cid = spared.root.parse().ok()?;
    if listed.iter().any(|one| one.root == root) {
        return None;
    }
    let good = listed.iter().filter(|one| one.is_good());
    let good = BTreeSet::from_iter(good.map(|one| one.root));
    let backwards = history.deliveries.iter().rev();
    let mut earlier = backwards.skip_while(|one| one.root != root);
    let heir = earlier.find(|one| one.plan == spared.plan && good.contains(&one.root));
    heir.map(|one| one.root)
}

/// Returns the [`pins`] of all subscriptions of a home.
pub(super) fn all_pins(home: &Path, listed: &[ListedSnapshot]) -> Result<Vec<Pin>, Error> {
    let mut all = Vec::new();
    for one in subscription::list(home)? {
        all.extend(pins(home, &one, &one.history(home)?, listed)?);
    }
    Ok(all)
}

/// Warns of the deliveries that the user has named, and that are the last ones before a loss.
pub(super) fn warn_of_losses(session: &Session, roots: &BTreeSet<Cid>) -> Result<(), Error> {
    // A damaged subscription must not keep the user from freeing space.
    for subscription in subscription::list(&session.home()?).unwrap_or_default() {
        for root in roots {
            let names = Spared::names(subscription.losses_after(root));
            if !names.is_empty() {
                let text = format!("{root} is the last delivery before a loss of data of {names}");
                session.caution("earlier-loss", Printable(&text))?;
            }
        }
    }
    Ok(())
}
