//! Rules for frequent deliveries, which plans with `every` make.
//!
//! Only a neighbour in the log replaces a delivery, and only one with the same date. So no clock, and no date that an
//! operator invents, removes the delivery of an earlier day.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    path::Path,
};

use cid::Cid;
use delivery::{
    Contents, Table, TenantLog, periods::time, rules::Delivery, subscription::kept_contents,
};
use holders::copies::{Records, Settings};
use snapshot::{
    catalog::{ListedSnapshot, delivered},
    retention::Reason,
};

use super::RuleOptions;
use crate::Error;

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
pub fn describe_default_rules() -> String {
    format!(
        "the last {LAST} deliveries, one of each of the last {HOURS} hours, and one of each day"
    )
}

/// Deliveries in the order of their log, of which some are frequent.
#[derive(Clone, Debug)]
pub(crate) struct Thinning(Vec<Delivery>);

/// A delivery, and the position of its snapshot.
type Placed<'a> = (&'a Delivery, usize);

impl Thinning {
    /// Takes the deliveries of one plan, or of all. Returns `None` if none is frequent.
    pub(crate) fn of(history: &TenantLog, plan: Option<&str>) -> Option<Self> {
        let own = history
            .deliveries
            .iter()
            .filter(|one| plan.is_none_or(|plan| one.plan == plan));
        own.clone()
            .any(|one| one.is_frequent)
            .then(|| Self(own.cloned().collect()))
    }

    /// Returns true if enough has happened since the rules of a scope were last applied.
    pub(crate) fn is_due(&self, history: &TenantLog, scope: &str, rules: &RuleOptions) -> bool {
        let applied = history.thinned.get(scope).copied().unwrap_or(0);
        let (old, new) = self
            .0
            .split_at(self.0.partition_point(|one| one.seq < applied));
        let day = old.last().map(Delivery::day);
        new.len() >= batch(rules)
            || new
                .iter()
                .any(|one| !one.is_frequent || Some(one.day()) != day)
            || history.erasures.is_some_and(|(seq, _)| seq >= applied)
    }

    /// Returns false if the default rules keep everything.
    pub(crate) fn has_surplus(&self) -> bool {
        self.0.iter().filter(|one| one.is_frequent).count() > LAST
    }

    /// Returns the reasons of the default rules to keep each snapshot.
    pub(super) fn default_reasons(
        &self,
        home: &Path,
        snapshots: &[ListedSnapshot],
    ) -> Result<Vec<Vec<Reason>>, Error> {
        let mut holders = Vec::new();
        for name in Settings::names(home)? {
            holders.push(Records::read(home, &name)?);
        }
        let mut reasons = vec![vec![Reason::Period("not frequent".to_owned())]; snapshots.len()];
        // A delivery replaces only one that is as good, and in the same places.
        let mut classes = BTreeMap::<_, Vec<Placed<'_>>>::new();
        for (one, place) in self.newest_first(snapshots) {
            let snapshot = &snapshots[place];
            if one.is_frequent && !snapshot.record.source_ids.is_empty() {
                let has_it = |records: &Records| {
                    records
                        .get(&one.root)
                        .is_some_and(|copy| copy.since.is_some())
                };
                let copies = Vec::from_iter(holders.iter().map(has_it));
                let class = (
                    &one.plan,
                    &snapshot.record.source_ids,
                    snapshot.is_damaged,
                    snapshot.lacks_data(),
                    copies,
                );
                classes.entry(class).or_default().push((one, place));
            }
        }
        for class in classes.values() {
            thin(home, class, snapshots, &mut reasons)?;
        }
        let mut plans = BTreeMap::<_, Vec<Placed<'_>>>::new();
        for placed in self.newest_first(snapshots).into_iter().rev() {
            plans.entry(&placed.0.plan).or_default().push(placed);
        }
        for plan in plans.values() {
            keep_losses(home, plan, snapshots, &mut reasons)?;
        }
        Ok(reasons)
    }

    /// Lets `keep-last` and `keep-hourly` reach as far back as they do with one delivery a day. Otherwise an operator that
    /// begins to deliver each minute would turn the week that a tenant keeps into seven minutes.
    pub(super) fn keep_days(
        &self,
        rules: &RuleOptions,
        snapshots: &[ListedSnapshot],
        reasons: &mut [Vec<Reason>],
    ) {
        let days = rules.keep_last.max(rules.keep_hourly).unwrap_or(0);
        let mut plans = HashMap::new();
        for (one, place) in self.newest_first(snapshots) {
            if !snapshots[place].is_good() {
                continue;
            }
            let (count, day) = plans.entry(&one.plan).or_insert((0, None));
            let is_new_day = day.replace(one.day()) != Some(one.day());
            if *count < days && (is_new_day || !one.is_frequent) {
                *count += 1;
                if reasons[place].is_empty() {
                    reasons[place].push(period(one, "day %F"));
                }
            }
        }
    }

    /// Takes only the first entry of each snapshot: an operator can deliver an old one again, with another date.
    fn newest_first(&self, snapshots: &[ListedSnapshot]) -> Vec<Placed<'_>> {
        let mut places: HashMap<Cid, usize> =
            snapshots.iter().map(|one| one.root).zip(0..).collect();
        let mut placed = Vec::from_iter(
            self.0
                .iter()
                .filter_map(|one| Some((one, places.remove(&one.root)?))),
        );
        placed.reverse();
        placed
    }
}

/// Sets the reasons of the deliveries of one class, which come newest first.
fn thin(
    home: &Path,
    class: &[Placed<'_>],
    snapshots: &[ListedSnapshot],
    reasons: &mut [Vec<Reason>],
) -> Result<(), Error> {
    let (mut later, mut later_place) = class[0];
    let mut hours = 1;
    // The delivery that stands for this hour or day, and those that stay beside it.
    let mut staying = Vec::new();
    for (number, &(one, place)) in (1..).zip(class) {
        let is_new_hour = one.time_ms / HOUR_MS != later.time_ms / HOUR_MS;
        let reason = if number <= LAST {
            Reason::Period(format!("last {number}"))
        } else if one.day() != later.day() {
            period(one, "day %F")
        } else if is_new_hour && hours < HOURS {
            period(one, "hour %F %H:00 UTC")
        } else if delivered::has_shrunk(&snapshots[later_place], &snapshots[place])
            || has_lost_rows(home, one, &staying)?
        {
            Reason::Newest("the larger deliveries of its day".to_owned())
        } else {
            reasons[place].clear();
            continue;
        };
        if matches!(reason, Reason::Period(_)) {
            staying.clear();
        }
        staying.push(one);
        reasons[place] = vec![reason];
        hours += usize::from(is_new_hour);
        later = one;
        later_place = place;
    }
    Ok(())
}

/// Keeps the deliveries of a plan before and after a loss, even if new data has made up for it. A node that was away needs both
/// to notice the loss. They come oldest first.
fn keep_losses(
    home: &Path,
    plan: &[Placed<'_>],
    snapshots: &[ListedSnapshot],
    reasons: &mut [Vec<Reason>],
) -> Result<(), Error> {
    let surplus = plan.iter().filter(|(_, place)| reasons[*place].is_empty());
    let days = HashSet::<_>::from_iter(surplus.map(|(one, _)| one.day()));
    // The day and the two places of each loss, by the table. `None` stands for the sources.
    let mut losses = HashMap::<_, Vec<_>>::new();
    for (&(earlier, before), &(later, after)) in plan.iter().zip(&plan[1..]) {
        if !days.contains(&earlier.day()) && !days.contains(&later.day()) {
            continue;
        }
        let mut lost = Vec::new();
        if let Some(old) = kept_contents(home, &earlier.contents)?
            && let Some(new) = kept_contents(home, &later.contents)?
        {
            let tables = new.compare(&old).lost.into_iter();
            lost.extend(tables.map(|loss| Some(loss.table.name)));
        }
        if !snapshots[after].record.source_ids.is_empty()
            && delivered::has_shrunk(&snapshots[after], &snapshots[before])
        {
            lost.push(None);
        }
        for name in lost {
            losses
                .entry(name)
                .or_default()
                .push((later.day(), before, after));
        }
    }
    for all in losses.values() {
        let firsts = all.chunk_by(|a, b| a.0 == b.0).map(|day| &day[0]);
        for &(_, before, after) in all.iter().rev().take(LOSSES_MAX).chain(firsts) {
            for (place, side) in [(before, "before"), (after, "after")] {
                if reasons[place].is_empty() {
                    reasons[place].push(Reason::Period(format!("{side} a loss")));
                }
            }
        }
    }
    Ok(())
}

/// Returns true if all `later` deliveries have lost one of the tables of a delivery, or half of its rows.
fn has_lost_rows(home: &Path, delivery: &Delivery, later: &[&Delivery]) -> Result<bool, Error> {
    let contents =
        |one: &Delivery| kept_contents(home, &one.contents).map(Option::unwrap_or_default);
    let mut most = BTreeMap::new();
    for one in later {
        for Table { name, rows } in contents(one)?.tables {
            let known = most.entry(name).or_insert(rows);
            *known = rows.max(*known);
        }
    }
    let own = contents(delivery)?;
    let fullest = Contents {
        purged: own.purged.clone(),
        tables: most
            .into_iter()
            .map(|(name, rows)| Table { name, rows })
            .collect(),
        ..Contents::default()
    };
    Ok(!fullest.compare(&own).lost.is_empty())
}

fn period(delivery: &Delivery, format: &str) -> Reason {
    Reason::Period(time(delivery.time_ms).strftime(format).to_string())
}

/// Returns the number of deliveries after which rules apply again. A home has at most twice as many as they keep.
fn batch(rules: &RuleOptions) -> usize {
    if rules.is_empty() || rules.keep_within.is_some() {
        return BATCH_MAX;
    }
    let counts = [
        rules.keep_last,
        rules.keep_hourly,
        rules.keep_daily,
        rules.keep_weekly,
        rules.keep_monthly,
        rules.keep_yearly,
    ];
    let kept = counts.into_iter().flatten().fold(0, u32::saturating_add);
    (kept as usize).clamp(1, BATCH_MAX)
}
