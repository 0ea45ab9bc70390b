//! Decides what a node asks a source for.

use std::{
    cell::LazyCell,
    collections::{BTreeMap, HashSet},
};

use cid::Cid;

use super::{Arrivals, Gap};
use crate::{
    Contents, TenantLog,
    rules::{Delivery, is_gap, is_loss, loss},
};

/// A server or a mirror.
pub trait Source {
    /// Returns the deliveries that it claims to have.
    fn roots(&self) -> Option<HashSet<Cid>>;

    fn contents(&self, delivery: &Delivery) -> Offer;
}

/// Answer to a request for the list of the tables of a delivery.
pub enum Offer {
    Sent(Contents),
    Gone,
    Failed,
}

#[derive(Clone, Copy, Debug)]
pub enum Action<'a> {
    /// Try the newest frequent delivery before those that wait. After a failure, it still has its turn.
    Hurry(&'a Delivery),
    Fetch(&'a Delivery),
    /// Stop asking for a delivery that the server has thinned.
    GiveUp(&'a Delivery),
}

/// Returns the actions for the deliveries from an index on, and for the open gaps.
///
/// The node asks for a closed gap only if the source lists it, as after a restore. Without `retries`, that holds for older open gaps too.
#[must_use]
pub fn next<'a>(
    log: &'a TenantLog,
    arrivals: &Arrivals,
    from: u64,
    source: &impl Source,
    retries: bool,
) -> Vec<Action<'a>> {
    // The list costs a request, which most syncs can do without.
    let listed = LazyCell::new(|| {
        let roots = source.roots()?;
        let kept = log
            .deliveries
            .iter()
            .filter(|one| roots.contains(&one.root));
        let newest: BTreeMap<&str, u64> = kept.map(|one| (&*one.plan, one.seq)).collect();
        Some((roots, newest))
    });

    let mut actions = Vec::new();
    let mut wanted = Vec::new();
    for one in &log.deliveries {
        let gap = arrivals.gap(one);
        if one.seq < from && gap != Some(Gap::Open) {
            if gap.is_some() && one.is_thinned() {
                actions.push(Action::GiveUp(one));
            } else if gap.is_some()
                && retries
                && let Some((roots, _)) = &*listed
                && roots.contains(&one.root)
            {
                wanted.push(one);
            }
            continue;
        }

        let may_wait = !retries && gap.is_some() && arrivals.has_reached(one);
        if (one.is_thinned() || may_wait)
            && let Some((roots, newest)) = &*listed
            && !roots.contains(&one.root)
        {
            // A source that is behind has not replaced it.
            let is_replaced = one.is_thinned() && newest.get(&*one.plan) > Some(&one.seq);
            actions.extend((is_replaced && gap.is_some()).then_some(Action::GiveUp(one)));
            if is_replaced || may_wait {
                continue;
            }
        }
        wanted.push(one);
    }

    let waiting = wanted.iter().skip(1);
    let newest: BTreeMap<_, _> = waiting.map(|one| (&one.plan, *one)).collect();
    for newest in newest.into_values() {
        let good = arrivals.good(&newest.plan);
        let since = wanted.iter().copied();
        let since = since.filter(|one| one.plan == newest.plan && Some(one.seq) > good);
        let chain = good.and_then(|seq| log.delivery(seq)).into_iter();
        if newest.is_frequent
            && !arrivals.has_reached(newest)
            && keeps_rows(source, chain.chain(since), newest)
        {
            actions.push(Action::Hurry(newest));
        }
    }
    actions.extend(wanted.into_iter().map(Action::Fetch));
    actions
}

/// Returns true if no delivery of a chain has data that the next one or the newest lacks. A lost one can have any.
///
/// A live copy never goes back, so it must not get a delivery that the others would show to be smaller.
fn keeps_rows<'a>(
    source: &impl Source,
    chain: impl Iterator<Item = &'a Delivery>,
    newest: &Delivery,
) -> bool {
    let Offer::Sent(newest) = source.contents(newest) else {
        return false;
    };

    let mut previous = None;
    for one in chain {
        let contents = match source.contents(one) {
            Offer::Sent(contents) => contents,
            Offer::Gone if one.is_thinned() => continue,
            Offer::Gone | Offer::Failed => return false,
        };
        if loses(&contents, &newest) || previous.is_some_and(|old| loses(&old, &contents)) {
            return false;
        }
        previous = Some(contents);
    }
    true
}

fn loses(earlier: &Contents, later: &Contents) -> bool {
    let mut missing = later
        .omissions
        .iter()
        .filter(|one| is_loss(one) || is_gap(one));
    !loss(earlier, later).lost.is_empty() || missing.any(|one| !earlier.omissions.contains(one))
}
