//! Lets the newest frequent delivery pass those that a node has missed.
//!
//! The node fetches the newest first, and accepts it at once only if no data was lost in between. Otherwise each delivery is
//! compared with the one before it, so that the last good one is found.

use std::collections::{BTreeMap, BTreeSet};

use delivery::{
    Contents, DeliveryError, TenantLog,
    fetch::{self, Fetched},
    follow,
    format::wire::Refusal,
    rules::{Delivery, loss},
};
use snapshot::catalog::{self, circumstances, delivered};
use store::Store;

use super::{receive::Receiver, retention, sizes};
use crate::{Error, further_keys::FurtherKeys, omissions, text::Printable};

/// Deliveries that have come before their turn, by the indexes of their entries.
#[derive(Default)]
pub(super) struct Ahead {
    pub(super) fetched: BTreeMap<u64, Fetched>,
    pub(super) accepted: BTreeSet<u64>,
}

impl Receiver<'_, '_> {
    /// Fetches the newest delivery of each plan, if it is frequent and others wait before it.
    pub(super) fn receive_newest(
        &mut self,
        history: &TenantLog,
        wanted: &[&Delivery],
    ) -> Result<Ahead, Error> {
        let mut ahead = Ahead::default();
        let plans: BTreeMap<_, _> = wanted.iter().skip(1).map(|one| (&one.plan, *one)).collect();
        for newest in plans.into_values().filter(|one| one.is_frequent) {
            let store = self.session.open_store_to_write("sync")?;
            let (fetched, contents) = match self.fetch(&store, newest) {
                // The attempt in its turn reports this, after the others have arrived.
                Err(
                    DeliveryError::Refused(_)
                    | DeliveryError::Invalid(_)
                    | DeliveryError::Mirror(_),
                ) => continue,
                fetched => fetched?,
            };
            ahead.fetched.insert(newest.seq, fetched);
            let good = self.subscription.good_before(history, newest);
            let since = wanted.iter().copied().filter(|one| {
                one.plan == newest.plan && good.is_none_or(|good| good.seq < one.seq)
            });
            if self.keeps_sizes(&store, good, newest)?
                && self.keeps_rows(good.into_iter().chain(since), &contents)
                && self.accept(store, history, newest, &contents)?
            {
                ahead.accepted.insert(newest.seq);
                self.subscription.save(self.home.path())?;
                self.announce(newest, contents, fetched)?;
            }
        }
        Ok(ahead)
    }

    /// Records a delivery that is older than the last `good` one. Returns false if the key of the home does not open it.
    pub(super) fn accept_earlier(
        &mut self,
        store: &Store,
        history: &TenantLog,
        delivery: &Delivery,
        good: &Delivery,
    ) -> Result<bool, Error> {
        let root = &delivery.root;
        let gaps = self.describe(store, delivery, Some(good))?;
        // One that was missed is compared with its neighbours instead.
        let was_passed = !self.subscription.mirrors.missed.contains(&delivery.seq);
        if gaps.is_some() && was_passed {
            self.spare_tables(history, delivery, good)?;
        }
        let series = self.subscription.series(delivery);
        let tag = retention::tag(self.subscription);
        delivered::join_series(store, root, (&series, tag), delivery.seq, false)?;
        store.commit()?;
        let mut listed = catalog::listed(store)?;
        listed.retain(|one| delivered::is_in_series(&one.record, &series));
        let Some(place) = listed.iter().position(|one| one.root == *root) else {
            return Ok(gaps.is_some());
        };
        let own = &listed[place];
        let before = listed[..place].iter().rfind(|one| one.is_good());
        let lacks_data = gaps.as_ref().is_none_or(|gaps| !gaps.is_empty())
            || before.is_some_and(|before| {
                !delivered::halved(&delivered::sizes(before), &delivered::sizes(own)).is_empty()
            });
        circumstances::set_lacks_data(store, root, lacks_data)?;
        store.commit()?;
        // Files that came and went while the node was away show only here.
        if was_passed && let Some(newest) = listed.iter().find(|one| one.root == good.root) {
            for name in sizes::halved(&delivered::sizes(own), &delivered::sizes(newest)) {
                let text = format!(
                    "in the delivery {}, the source {name} is gone, or has less than half of its size in {root}; that one stays until you run `souverain sync --accept-smaller`",
                    good.root
                );
                if self.subscription.spare_source(delivery, name) {
                    self.session.warn("delivery-smaller", Printable(&text))?;
                }
            }
        }
        Ok(gaps.is_some())
    }

    fn spare_tables(
        &mut self,
        history: &TenantLog,
        passed: &Delivery,
        good: &Delivery,
    ) -> Result<(), Error> {
        let home = self.home.path();
        for loss in self.subscription.spare_late(home, history, passed, good)? {
            let text = format!(
                "an older delivery has come late, and shows that by {}, {loss}; the last one before that stays until you run `souverain sync --accept-smaller`",
                good.root
            );
            self.session.warn("delivery-smaller", Printable(&text))?;
        }
        Ok(())
    }

    /// Returns true if the server has made a frequent delivery since the node last asked for the log.
    pub(super) fn is_overtaken(&self) -> Result<bool, DeliveryError> {
        let home = self.home.path();
        let newest = |history: TenantLog| {
            history
                .deliveries
                .iter()
                .rfind(|one| one.is_frequent)
                .map(|one| one.seq)
        };
        let known = newest(self.subscription.history(home)?);
        if known.is_none() {
            return Ok(false);
        }
        follow::update(home, self.subscription, self.client)?;
        Ok(newest(self.subscription.history(home)?) > known)
    }

    fn keeps_sizes(
        &self,
        store: &Store,
        good: Option<&Delivery>,
        newest: &Delivery,
    ) -> Result<bool, Error> {
        if let Some(identities) = FurtherKeys::of(self.subscription).load_ready(self.home)
            && let Ok(open) = snapshot::open::open(store, &newest.root, &identities, None)
        {
            delivered::describe(store, &newest.root, &open.manifest)?;
            store.commit()?;
        }
        let listed = catalog::listed(store)?;
        Ok(good
            .is_none_or(|good| sizes::still_smaller(&listed, &good.root, &newest.root).is_none()))
    }

    /// Returns true if no delivery of a chain has data that the next one or the newest lacks. A lost one can have any.
    fn keeps_rows<'d>(&self, chain: impl Iterator<Item = &'d Delivery>, newest: &Contents) -> bool {
        let mut previous = None;
        for one in chain {
            let contents = match fetch::contents(self.client, self.home.path(), &one.contents) {
                Ok(contents) => contents,
                Err(DeliveryError::Refused(Refusal::Gone)) if one.is_thinned => continue,
                Err(_) => return false,
            };
            if loses(newest, &contents)
                || previous
                    .as_ref()
                    .is_some_and(|previous| loses(&contents, previous))
            {
                return false;
            }
            previous = Some(contents);
        }
        true
    }
}

fn loses(later: &Contents, earlier: &Contents) -> bool {
    let mut missing = later
        .omissions
        .iter()
        .filter(|one| omissions::is_loss(one) || omissions::is_gap(one));
    !loss(earlier, later).lost.is_empty() || missing.any(|one| !earlier.omissions.contains(one))
}
