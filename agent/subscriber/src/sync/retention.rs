//! Forgets old deliveries by the rules of a subscription.

use std::collections::BTreeSet;

use common::{
    Error, Session,
    forget::{self, Scope},
    settings,
};
use delivery::{TenantLog, subscription::Subscription};
use snapshot::{catalog, home::Home};

use super::{Event, OnEvent};

/// Returns true if [`forget()`] has work. Frequent deliveries wait until there are several.
pub(super) fn is_due(subscription: &Subscription, history: &TenantLog) -> Result<bool, Error> {
    if !history.has_frequent() {
        return Ok(!subscription.keep.is_empty());
    }
    let options: forget::Options = settings::read(&subscription.keep)?;
    Ok(history.is_due(None, subscription.origin(), &options.rules.rules(None)))
}

/// Applies the rules. Keeps the deliveries that live copies have, because later erasures and repairs need them.
pub(super) fn forget(
    session: &Session,
    home: &Home,
    subscription: &Subscription,
    history: &TenantLog,
    on_event: OnEvent<'_>,
) -> Result<(), Error> {
    // Deliveries for other keys must not replace those that the tenant can open.
    if subscription.keys.are_wrong() || !is_due(subscription, history)? {
        return Ok(());
    }
    let mut options: forget::Options = settings::read(&subscription.keep)?;
    options.tag = Some(tag(subscription));
    options.prune = true;
    let series = history
        .deliveries
        .iter()
        .map(|one| subscription.series(&one.plan));
    let listed = catalog::listed(&session.open_store_to_read("sync")?)?;
    options.scope = Scope {
        series: Some(Vec::from_iter(BTreeSet::from_iter(series))),
        deliveries: Some(history.deliveries.clone()),
        pins: forget::subscribed::pins(home.path(), subscription, history, &listed)?,
        thins: history.has_frequent(),
        has_orphans: true,
        ..Scope::default()
    };

    let has_surplus = history.has_surplus(None);
    let has_rules = !subscription.keep.is_empty() || (subscription.thins && has_surplus);
    if has_rules {
        forget::run(session, &options, &mut |event| {
            on_event(Event::Forget(event))
        })?;
    } else if has_surplus {
        session.caution("deliveries-pile-up", format!(
            "{} gets many deliveries a day, and this home keeps all; `souverain subscribe --name {} --keep-hourly 24 --keep-daily 36500` forgets all but one of each day and recent hour",
            subscription.tenant, subscription.fingerprint
        ))?;
    }
    let store = session.open_store_to_read("sync")?;
    let before_gaps = subscription
        .arrivals
        .before_gaps(history, subscription.handled);
    if has_rules && !before_gaps.is_empty() {
        let mut held = catalog::listed(&store)?;
        held.retain(|own| {
            before_gaps
                .iter()
                .any(|one| one.root == own.root.to_string())
        });
        if !held.is_empty() {
            session.note(format!(
                "deliveries for {} that stay because the next one is missing and could show a loss: {}; after `souverain sync --accept-smaller`, the next delivery can replace them",
                subscription.tenant,
                held.len()
            ));
        }
    }
    if history.has_frequent() {
        subscription.abridge(home.path(), &store)?;
    }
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
