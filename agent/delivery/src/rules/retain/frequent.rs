//! Rules for frequent deliveries, which plans with `every` make.
//!
//! Only a neighbour in the log replaces a delivery, and only one with the same date. So no clock, and no date that an
//! operator invents, removes the delivery of an earlier day.

use std::collections::{BTreeMap, HashMap};

use jiff::Timestamp;
use snapshot::retention::{Period, Reason, Rules};

use super::{Candidate, Holder, Keep, Policy};
use crate::{
    Contents, Table,
    rules::{Delivery, Summary, TenantLog, loss},
};

/// Number of the newest deliveries that the default rules keep.
const LAST: usize = 30;
/// Number of hours of which they keep one delivery.
const HOURS: usize = 24;
/// Maximum number of frequent deliveries between two applications of the rules, which read all snapshots of the home.
const BATCH_MAX: usize = 30;
/// Number of the latest losses of a table for which they keep deliveries, besides the first of each day. It can fill and empty all day.
const LOSSES_MAX: usize = 7;
const HOUR_MS: u64 = 3_600_000;

/// Describes the rules for the deliveries of a plan with `every`, which hold unless the user has given others.
#[must_use]
pub fn default_rules() -> String {
    format!(
        "the last {LAST} deliveries, one of each of the last {HOURS} hours, and one of each day"
    )
}

/// A delivery, and the position of its snapshot.
type Placed<'a> = (&'a Delivery, usize);

impl TenantLog {
    /// Counts the frequent deliveries of one plan, or of all.
    #[must_use]
    pub fn count_frequent(&self, plan: Option<&str>) -> usize {
        let own = self.deliveries.iter().filter(|one| one.is_of(plan));
        own.filter(|one| one.is_frequent).count()
    }

    /// Returns false if the default rules keep all deliveries of one plan, or of all.
    #[must_use]
    pub fn has_surplus(&self, plan: Option<&str>) -> bool {
        self.count_frequent(plan) > LAST
    }

    /// Returns true if enough has happened since the rules of a scope were last applied to frequent deliveries.
    #[must_use]
    pub fn is_due(&self, plan: Option<&str>, scope: &str, rules: &Rules) -> bool {
        let applied = self.thinned.get(scope).copied().unwrap_or(0);
        let own = self.deliveries.iter().filter(|one| one.is_of(plan));
        let (old, new): (Vec<_>, Vec<_>) = own.partition(|one| one.seq < applied);

        let day = old.last().map(|one| one.day());
        new.len() >= batch(rules)
            || new
                .iter()
                .any(|one| !one.is_frequent || Some(one.day()) != day)
            || self.erasures.is_some_and(|(seq, _)| seq >= applied)
    }
}

impl Delivery {
    fn is_of(&self, plan: Option<&str>) -> bool {
        plan.is_none_or(|plan| self.plan == plan)
    }
}

/// Applies the default rules.
pub(super) fn thin(all: &mut [Candidate<'_>], holders: &[Holder], policy: &Policy) {
    let placed = newest_first(all, policy);
    let mut is_thinned = vec![false; all.len()];

    // A delivery replaces only one that is as good, and in the same places.
    let mut classes = BTreeMap::<_, Vec<Placed<'_>>>::new();
    for &(one, place) in &placed {
        let snapshot = all[place].snapshot;
        let sources = &snapshot.record.source_ids;
        if one.is_frequent && !sources.is_empty() {
            let copies = holders
                .iter()
                .map(|holder| holder.reached.contains(&one.root));
            let state = (snapshot.is_damaged, snapshot.lacks_data());
            let class = (&one.plan, sources, state, Vec::from_iter(copies));
            classes.entry(class).or_default().push((one, place));
            is_thinned[place] = true;
        }
    }
    for (one, _) in all.iter_mut().zip(is_thinned).filter(|(_, is)| !is) {
        one.reasons.push(Keep::NotFrequent);
    }
    for class in classes.values() {
        thin_class(all, class);
    }

    let mut plans = BTreeMap::<_, Vec<Placed<'_>>>::new();
    for &(one, place) in placed.iter().rev() {
        plans.entry(&one.plan).or_default().push((one, place));
    }
    for plan in plans.values() {
        keep_losses(all, plan);
    }
}

/// Lets `keep-last` and `keep-hourly` reach as far back as they do with one delivery a day. Otherwise an operator that
/// begins to deliver each minute would turn the week that a tenant keeps into seven minutes.
pub(super) fn keep_days(all: &mut [Candidate<'_>], policy: &Policy) {
    let counts = [Period::Snapshot, Period::Hour].map(|one| policy.rules.periods.get(&one));
    let days = counts.into_iter().flatten().max().copied().unwrap_or(0);

    let mut plans = HashMap::new();
    for (one, place) in newest_first(all, policy) {
        if !all[place].snapshot.is_good() {
            continue;
        }
        let (count, day) = plans.entry(&one.plan).or_insert((0, None));
        let is_new_day = day.replace(one.day()) != Some(one.day());
        if *count < days && (is_new_day || !one.is_frequent) {
            *count += 1;
            all[place].keep_at_least(period(one, "day %F"));
        }
    }
}

fn newest_first<'a>(all: &[Candidate<'a>], policy: &Policy) -> Vec<Placed<'a>> {
    let placed = all.iter().zip(0..);
    let mut placed = Vec::from_iter(placed.filter_map(|(one, place)| Some((one.delivery?, place))));
    placed.retain(|(one, _)| one.is_of(policy.plan.as_deref()));
    placed.sort_by_key(|(one, _)| std::cmp::Reverse(one.seq));
    placed
}

/// The deliveries of the class come newest first.
fn thin_class(all: &mut [Candidate<'_>], class: &[Placed<'_>]) {
    let mut later = class[0].0;
    let mut hours = 1;
    // The delivery that stands for this hour or day, and those that stay beside it.
    let mut staying = Vec::new();
    for (number, &(one, place)) in (1..).zip(class) {
        let is_new_hour = one.time_ms / HOUR_MS != later.time_ms / HOUR_MS;
        let reason = if number <= LAST {
            Keep::Rule(Reason::Period(format!("last {number}")))
        } else if one.day() != later.day() {
            period(one, "day %F")
        } else if is_new_hour && hours < HOURS {
            period(one, "hour %F %H:00 UTC")
        } else if is_larger(all, place, &staying) {
            Keep::Larger
        } else {
            continue;
        };

        if reason != Keep::Larger {
            staying.clear();
        }
        staying.push(place);
        all[place].reasons.push(reason);
        hours += usize::from(is_new_hour);
        later = one;
    }
}

/// Returns true if all `later` deliveries have lost a table of this one or half of its rows, or the nearest has lost half of a source.
fn is_larger(all: &[Candidate<'_>], place: usize, later: &[usize]) -> bool {
    let own = all[place].summary();
    let mut most = BTreeMap::new();
    for contents in later.iter().filter_map(|&place| all[place].contents) {
        for (at, table) in contents.tables.iter().enumerate() {
            let found = (table.rows, contents.shapes.get(at).copied());
            let known = most.entry(&table.name).or_insert(found);
            *known = found.max(*known);
        }
    }

    let tables = most.iter().map(|(&name, &(rows, _))| Table {
        name: name.clone(),
        rows,
    });
    let fullest = Contents {
        tables: tables.collect(),
        shapes: most.values().map_while(|(_, shape)| *shape).collect(),
        purged: own.contents.purged.clone(),
        ..Contents::default()
    };
    let later = Summary {
        contents: &fullest,
        sizes: later.last().map_or(&[], |&place| &all[place].sizes),
    };
    let found = loss(own, later);
    !found.lost.is_empty() || !found.halved.is_empty()
}

/// Keeps the deliveries of a plan before and after a loss, even if new data has made up for it. A node that was away needs both
/// to notice the loss. They come oldest first.
fn keep_losses(all: &mut [Candidate<'_>], plan: &[Placed<'_>]) {
    // The day, the two places and the reason of each loss, by the table. `None` stands for the sources.
    let mut losses = BTreeMap::<_, Vec<_>>::new();
    for (&(_, before), &(later, after)) in plan.iter().zip(&plan[1..]) {
        let mut found = loss(all[before].summary(), all[after].summary());
        if all[after].contents.is_none() {
            found.lost.clear();
        }
        if all[after].snapshot.record.source_ids.is_empty() {
            found.halved.clear();
        }

        let tables = found.lost.into_iter();
        let tables = tables.map(|loss| (Some(loss.table.name.clone()), Keep::BeforeLoss(loss)));
        let source = found
            .halved
            .pop()
            .map(|name| (None, Keep::BeforeHalving(name)));
        for (name, reason) in tables.chain(source) {
            let own = losses.entry(name).or_default();
            own.push((later.day(), before, after, reason));
        }
    }

    for own in losses.values() {
        let firsts = own.chunk_by(|a, b| a.0 == b.0).map(|day| &day[0]);
        for (_, before, after, reason) in own.iter().rev().take(LOSSES_MAX).chain(firsts) {
            all[*before].keep_at_least(reason.clone());
            all[*after].keep_at_least(Keep::AfterLoss);
        }
    }
}

fn period(delivery: &Delivery, format: &str) -> Keep {
    let time =
        Timestamp::from_millisecond(delivery.time_ms.cast_signed()).unwrap_or(Timestamp::MAX);
    Keep::Rule(Reason::Period(time.strftime(format).to_string()))
}

/// Returns the number of deliveries after which rules apply again. A home has at most twice as many as they keep.
fn batch(rules: &Rules) -> usize {
    if rules.is_empty() || rules.within.is_some() {
        return BATCH_MAX;
    }
    let kept = rules.periods.values().copied().fold(0, u32::saturating_add);
    (kept as usize).clamp(1, BATCH_MAX)
}
