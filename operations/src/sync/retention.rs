//! Forgets old deliveries by the rules of a subscription.

use std::collections::BTreeSet;

use cid::Cid;
use delivery::{History, live_copy::LiveCopies, subscription::Subscription};
use snapshot::{catalog, home::Home};

use super::{Event, OnEvent};
use crate::{Error, Session, forget, settings, text::Printable};

/// Applies the rules. Keeps the deliveries that live copies have, because later erasures and repairs need them.
pub(super) fn forget(
    session: &Session,
    home: &Home,
    subscription: &Subscription,
    history: &History,
    on_event: OnEvent<'_>,
) -> Result<(), Error> {
    // Deliveries for other keys must not replace those that the tenant can open.
    if subscription.keep.is_empty() || subscription.keys.are_wrong() {
        return Ok(());
    }
    let mut options: forget::Options = settings::read(&subscription.keep)?;
    options.tag = Some(tag(subscription));
    options.prune = true;
    let series = history
        .deliveries
        .iter()
        .map(|one| subscription.series(one));
    options.series = Some(Vec::from_iter(BTreeSet::from_iter(series)));
    let mut spare = |root: &str, what: String| {
        options
            .spared
            .extend(root.parse::<Cid>().ok().map(|root| (root, what)))
    };
    for spared in &subscription.spared {
        spare(
            &spared.root,
            format!("the former data of {}", Printable(&spared.table.name)),
        );
    }
    let live = LiveCopies::read(home.path(), subscription)?;
    for root in BTreeSet::from_iter(live.held().map(|held| &held.root)) {
        spare(root, "a live copy".to_owned());
    }
    forget::run(session, &options, &mut |event| {
        on_event(Event::Forget(event))
    })?;
    let store = session.open_store_to_read("sync")?;
    Ok(subscription.trim_brought(home.path(), &store)?)
}

/// Returns the tag that the deliveries get in this home. Those of another subscription can have it too.
pub(super) fn tag(subscription: &Subscription) -> String {
    format!(
        "{}{:.55}",
        catalog::delivered::TAG_PREFIX,
        subscription.tenant.replace('.', "-")
    )
}
