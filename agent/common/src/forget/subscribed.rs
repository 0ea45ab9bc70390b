//! The deliveries that a subscriber keeps, whatever the rules say.

use std::{collections::BTreeSet, path::Path};

use cid::Cid;
use delivery::{
    TenantLog,
    live_copy::LiveCopies,
    rules::{Arrival, Keep, Pin},
    subscription::{self, Subscription},
};
use snapshot::catalog::ListedSnapshot;

use crate::{Error, Session, omissions, text::Printable};

pub fn pins(
    home: &Path,
    subscription: &Subscription,
    history: &TenantLog,
    listed: &[ListedSnapshot],
) -> Result<Vec<Pin>, Error> {
    let mut all = subscription
        .arrivals
        .pins(history, subscription.handled, listed);
    let live = LiveCopies::read(home, subscription)?;
    let roots: BTreeSet<Cid> = live
        .held()
        .filter_map(|held| held.root.parse().ok())
        .collect();
    all.extend(roots.into_iter().map(|root| Pin {
        root,
        reason: Keep::LiveCopy,
    }));
    Ok(all)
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
        for series in subscription.arrivals.0.values() {
            for Arrival { seq, root, .. } in &series.arrivals {
                let losses = series.verdict.losses().filter(|loss| loss.seq == *seq);
                let names = omissions::names(losses);
                if !names.is_empty() && root.parse().is_ok_and(|root| roots.contains(&root)) {
                    let text =
                        format!("{root} is the last delivery before a loss of data of {names}");
                    session.caution("earlier-loss", Printable(&text))?;
                }
            }
        }
    }
    Ok(())
}
