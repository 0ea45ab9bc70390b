//! Compares deliveries with their neighbours. Those around one that was missed are judged anew, as if all had come in order.

use std::{collections::BTreeSet, iter, mem};

use delivery::{
    Contents, TenantLog,
    rules::{Delivery, Shrinkage, loss},
    subscription::{Sizes, Spared, kept_contents},
};
use snapshot::catalog::{self, ListedSnapshot, circumstances, delivered};
use store::Store;

use super::{compare::gaps_of, receive::Receiver, sizes};
use crate::{Error, diff::remains::Part, further_keys::FurtherKeys, text::Printable};

/// Summary of a delivery that has arrived, even if the rules have forgotten it.
#[derive(Clone)]
struct Known<'a> {
    delivery: &'a Delivery,
    contents: Contents,
    /// `None` if it is forgotten.
    is_good: Option<bool>,
    /// Sizes of its sources. Without `has_own_sizes`, they are from the next delivery that has any.
    sizes: Sizes,
    has_own_sizes: bool,
}

/// The deliveries of a subscription, and the snapshots that the home has.
struct Series<'a> {
    store: &'a Store,
    history: &'a TenantLog,
    listed: Vec<ListedSnapshot>,
}

/// A loss between two deliveries.
struct Finding {
    /// The earlier delivery, and the table or source.
    root: String,
    name: String,
    text: String,
}

impl<'a> Series<'a> {
    fn read(store: &'a Store, history: &'a TenantLog) -> Result<Self, Error> {
        Ok(Self {
            store,
            history,
            listed: catalog::listed(store)?,
        })
    }
}

impl Finding {
    fn is_kept_by(&self, spared: &Spared) -> bool {
        spared.root == self.root && spared.table.name == self.name
    }
}

impl Receiver<'_, '_> {
    /// Keeps the sizes of the deliveries after a gap, because the rules can forget them before the gap is filled.
    pub(super) fn remember_sizes(&mut self, history: &TenantLog) -> Result<(), Error> {
        let after_gaps = self.subscription.after_gaps(self.home.path(), history);
        let kept = &mut self.subscription.mirrors.sizes_after_gaps;
        kept.retain(|seq, _| after_gaps.iter().any(|one| one.seq == *seq));
        if after_gaps.len() > kept.len() {
            let listed = catalog::listed(&self.session.open_store_to_read("sync")?)?;
            for one in after_gaps {
                let own = || find(&listed, one).map_or_else(Vec::new, delivered::sizes);
                kept.entry(one.seq).or_insert_with(own);
            }
        }
        Ok(())
    }

    /// Spares a delivery that was not good for what the next one lacks, if they have come in order.
    pub(super) fn spare_second_loss(
        &mut self,
        store: &Store,
        history: &TenantLog,
        earlier: &Delivery,
        later: &Delivery,
    ) -> Result<(), Error> {
        let series = &Series::read(store, history)?;
        let known = self.subscription.spared.clone();
        let mut findings = Vec::new();
        let earlier = self.know(series, earlier)?;
        self.spare_between(series, &earlier, &self.know(series, later)?, &mut findings)?;
        for one in findings {
            let is_it = |spared: &Spared| one.is_kept_by(spared);
            if !known.iter().any(is_it) && self.subscription.spared.iter().any(is_it) {
                let text = format!("{}; {} stays too", one.text, one.root);
                self.session.warn("delivery-smaller", Printable(&text))?;
            }
        }
        Ok(())
    }

    /// Spares the last delivery before each loss around a late one, and warns of the losses that are new.
    pub(super) fn fit_in(&mut self, history: &TenantLog, late: &Delivery) -> Result<(), Error> {
        let store = self.session.open_store_to_write("sync")?;
        let series = &Series::read(&store, history)?;
        let mut reported = self.subscription.spared.clone();
        reported.retain(|one| one.needs_consent);
        if self.subscription.has_accepted(late) {
            self.subscription.mirrors.unaccepted.insert(late.seq);
        }
        // From here on, it is no gap.
        self.subscription.mirrors.missed.remove(&late.seq);
        let judged = self.judge_around(series, late);
        self.subscription.mirrors.missed.insert(late.seq);
        let (findings, replaced) = judged?;
        series.store.commit()?;
        self.report(&late.plan, &findings, &reported, &replaced)
    }

    /// Returns the losses, and the reasons for which the last good delivery was spared while the late one was missing.
    fn judge_around<'a>(
        &mut self,
        series: &Series<'a>,
        late: &'a Delivery,
    ) -> Result<(Vec<Finding>, Vec<Spared>), Error> {
        let held = |one: &&Delivery| find(&series.listed, one).is_some();
        let subscription = &*self.subscription;
        let earlier = iter::successors(Some(late), |one| {
            subscription.before(self.home.path(), series.history, one)
        });
        let earlier = earlier.skip(1).take_while(held);
        let mut earlier = earlier
            .filter(|one| !subscription.has_accepted_loss(one, late))
            .peekable();
        let last = earlier.peek().copied();
        let good =
            earlier.find(|one| find(&series.listed, one).is_some_and(ListedSnapshot::is_good));
        let mut findings = Vec::new();
        if let Some(good) = good {
            let root = good.root.to_string();
            let (replaced, others) = mem::take(&mut self.subscription.spared)
                .into_iter()
                .partition(|one| one.root == root);
            self.subscription.spared = others;
            self.judge_after(series, self.know(series, good)?, late, &mut findings)?;
            return Ok((findings, replaced));
        }
        let own = self.know(series, late)?;
        if let Some(last) = last {
            self.spare_between(series, &self.know(series, last)?, &own, &mut findings)?;
        }
        if own.is_good == Some(true) {
            self.judge_after(series, own, late, &mut findings)?;
        } else if let Some(next) = self.next(series, &own)? {
            self.spare_between(series, &own, &next, &mut findings)?;
        }
        Ok((findings, Vec::new()))
    }

    /// Compares each later delivery with the last good one, up to the first after the `late` one that was good before and still is.
    fn judge_after<'a>(
        &mut self,
        series: &Series<'a>,
        mut good: Known<'a>,
        late: &Delivery,
        findings: &mut Vec<Finding>,
    ) -> Result<(), Error> {
        let plan = &good.delivery.plan;
        let mut last = good.clone();
        while let Some(next) = self.next(series, &last)? {
            let Shrinkage { lost, routine, .. } = loss(&good.contents, &next.contents);
            let halved = self.halved(series, &good, &next);
            let is_accepted = self.subscription.accepted.get(plan) == Some(&next.delivery.seq);
            // Without its sizes, nothing shows that the cause of its first verdict is gone.
            let is_unknown = next.is_good == Some(false) && !next.has_own_sizes;
            let is_incomplete = self.has_new_gaps(series.store, good.delivery, next.delivery)?;
            let lacks_data = !lost.is_empty() || !halved.is_empty() || is_incomplete || is_unknown;
            if good.is_good.is_some() {
                self.subscription.spare_for(good.delivery, &lost);
                for name in &halved {
                    self.subscription.spare_source(good.delivery, name.clone());
                }
                let found = lost
                    .iter()
                    .map(|loss| (loss.table.name.clone(), loss.to_string()));
                let found = found.chain(halved.iter().map(|name| (name.clone(), halving(name))));
                findings.extend(found.map(|(name, what)| finding(&good, &next, name, &what)));
            }
            let follows_loss = last.delivery.seq > good.delivery.seq;
            if follows_loss {
                self.spare_between(series, &last, &next, findings)?;
            }
            let is_good = !lacks_data || is_accepted;
            if next.is_good.is_some() {
                circumstances::set_lacks_data(series.store, &next.delivery.root, !is_good)?;
            }
            if is_good {
                if good.is_good.is_some() {
                    if follows_loss || lacks_data {
                        self.end_loss(series, &good, &next)?;
                    }
                    self.subscription.spare_routine(good.delivery, &routine);
                }
                let is_settled = self.subscription.good.get(plan) >= Some(&next.delivery.seq)
                    && next.is_good != Some(false)
                    && next.delivery.seq > late.seq;
                if is_settled {
                    return Ok(());
                }
                good = next.clone();
            }
            last = next;
        }
        self.subscription
            .good
            .insert(plan.clone(), good.delivery.seq);
        Ok(())
    }

    /// Keeps the last good delivery only for what the next good one has not brought back.
    fn end_loss(
        &mut self,
        series: &Series<'_>,
        good: &Known<'_>,
        next: &Known<'_>,
    ) -> Result<(), Error> {
        // If the rules have forgotten the next one, a later one can show the repair.
        let is_later_good = |one: &&Delivery| {
            one.plan == next.delivery.plan
                && one.seq > next.delivery.seq
                && find(&series.listed, one).is_some_and(ListedSnapshot::is_good)
        };
        let held = next.is_good.map(|_| next.delivery);
        if let Some(held) = held.or_else(|| series.history.deliveries.iter().find(is_later_good)) {
            self.release_repaired(series.store, good.delivery, &next.contents, &held.root)?;
        }
        for name in sizes::below_nine_tenths(&good.sizes, &next.sizes) {
            self.subscription.spare_source(good.delivery, name);
        }
        Ok(())
    }

    /// Spares a delivery that was not good for what the next one lacks. A second loss can follow before the tenant has seen the first.
    fn spare_between(
        &mut self,
        series: &Series<'_>,
        earlier: &Known<'_>,
        later: &Known<'_>,
        findings: &mut Vec<Finding>,
    ) -> Result<(), Error> {
        if earlier.is_good.is_none() {
            return Ok(());
        }
        let home = self.home.path();
        self.subscription
            .spare_between(home, series.history, earlier.delivery, later.delivery)?;
        for loss in loss(&earlier.contents, &later.contents).lost {
            let name = &loss.table.name;
            findings.push(finding(earlier, later, name.clone(), &loss.to_string()));
            if !self.is_kept_elsewhere(series.store, earlier.delivery, Part::Table(name))? {
                self.subscription.spare_for(earlier.delivery, &[loss]);
            }
        }
        for name in self.halved(series, earlier, later) {
            if !self.is_kept_elsewhere(series.store, earlier.delivery, Part::Source(&name))? {
                findings.push(finding(earlier, later, name.clone(), &halving(&name)));
                self.subscription.spare_source(earlier.delivery, name);
            }
        }
        Ok(())
    }

    /// Warns once for each table or source, unless the tenant knows of its loss.
    fn report(
        &self,
        plan: &str,
        findings: &[Finding],
        reported: &[Spared],
        replaced: &[Spared],
    ) -> Result<(), Error> {
        let subscription = &self.subscription;
        let newest = subscription.received.get(plan).map(|one| &one.seq);
        let is_waiting = subscription.good.get(plan) < newest;
        let mut seen = BTreeSet::new();
        for finding in findings {
            let Finding { root, name, text } = finding;
            if reported.iter().any(|one| finding.is_kept_by(one))
                || replaced
                    .iter()
                    .any(|one| one.needs_consent && one.table.name == *name)
                || !seen.insert((root, name))
            {
                continue;
            }
            let text = if is_waiting || subscription.spared.iter().any(|one| one.root == *root) {
                format!(
                    "{text}; the last one before that stays until you run `souverain sync --accept-smaller`"
                )
            } else {
                format!("{text}; another delivery has that data")
            };
            let text = format!("an older delivery has come late, and shows that {text}");
            self.session.warn("delivery-smaller", Printable(&text))?;
        }
        Ok(())
    }

    fn know<'a>(&self, series: &Series<'a>, delivery: &'a Delivery) -> Result<Known<'a>, Error> {
        let sizes_of = |one: &Delivery| {
            let kept = self.subscription.mirrors.sizes_after_gaps.get(&one.seq);
            let sizes = find(&series.listed, one).map(delivered::sizes);
            sizes.or(kept.cloned()).filter(|sizes| !sizes.is_empty())
        };
        let all = series.history.deliveries.iter();
        let mut later = all.filter(|one| one.plan == delivery.plan && one.seq >= delivery.seq);
        Ok(Known {
            delivery,
            contents: kept_contents(self.home.path(), &delivery.contents)?.unwrap_or_default(),
            is_good: find(&series.listed, delivery).map(ListedSnapshot::is_good),
            sizes: later.find_map(sizes_of).unwrap_or_default(),
            has_own_sizes: sizes_of(delivery).is_some(),
        })
    }

    fn next<'a>(&self, series: &Series<'a>, after: &Known<'_>) -> Result<Option<Known<'a>>, Error> {
        let home = self.home.path();
        let next = self
            .subscription
            .arrived_after(home, series.history, after.delivery)?;
        next.map(|next| self.know(series, next)).transpose()
    }

    /// Returns the sources that have lost half of their size, and not only by routine losses.
    fn halved(&self, series: &Series<'_>, earlier: &Known<'_>, later: &Known<'_>) -> Vec<String> {
        let mut halved = sizes::halved(&earlier.sizes, &later.sizes);
        let roots = [&earlier.delivery.root, &later.delivery.root];
        let routine = loss(&earlier.contents, &later.contents).routine;
        if !halved.is_empty() && self.is_routine(series.store, roots, &halved, &routine) {
            halved.clear();
        }
        halved
    }

    /// Returns true if the operator says that the later delivery lacks something which the earlier one has.
    fn has_new_gaps(
        &self,
        store: &Store,
        earlier: &Delivery,
        later: &Delivery,
    ) -> Result<bool, Error> {
        let keys = FurtherKeys::of(self.subscription).load_ready(self.home);
        let gaps = |one: &Delivery| {
            let open = snapshot::open::open(store, &one.root, keys.as_ref()?, None).ok()?;
            Some(gaps_of(&open.manifest))
        };
        let new = gaps(later).filter(|new| !new.is_empty());
        let has_new = new.is_some_and(|new| {
            gaps(earlier).is_none_or(|old| new.iter().any(|gap| !old.contains(gap)))
        });
        Ok(has_new || self.lacks_further_files(store, earlier, later)?)
    }
}

fn find<'a>(listed: &'a [ListedSnapshot], delivery: &Delivery) -> Option<&'a ListedSnapshot> {
    listed.iter().find(|one| one.root == delivery.root)
}

fn halving(source: &str) -> String {
    format!("the source {source} is gone, or has less than half of its size")
}

fn finding(earlier: &Known<'_>, later: &Known<'_>, name: String, what: &str) -> Finding {
    let root = earlier.delivery.root.to_string();
    let text = format!("by the delivery {}, {what}", later.delivery.root);
    Finding { root, name, text }
}
