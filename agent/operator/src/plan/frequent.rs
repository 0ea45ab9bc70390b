//! Plans with `every`: their interval, their short promise, and how they find changes.

use std::{path::Path, str::FromStr, time::Duration};

use common::{
    Error,
    input::{Age, TimeLimit},
    settings::InvalidOption,
};
use connectors::database::lacks_feed;
use delivery::{Promise, roster::Roster, rounds};
use jiff::{SignedDuration, Span};
use owners::tenant::EachTenant;

use super::{
    Plan,
    deliveries::{DAILY_PROMISE, longest_seconds},
};

/// Longest interval. The daily pass begins with a round, and must end within the daily promise.
const INTERVAL_MAX: Duration = Duration::from_secs(3600);
/// Number of intervals in the default promise, so that one round can fail.
const PROMISED_INTERVALS: u64 = 3;
/// Time in seconds that the default promise adds for a restart, or a slow round.
const PROMISED_RESERVE_S: u64 = 120;

/// Method by which a continuous run finds the tenants that have changed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Changes {
    /// Uses a slot if the database is large and allows it, and otherwise sums.
    #[default]
    Auto,
    /// Compares a sum over the rows of each tenant.
    Sums,
    /// Follows a temporary replication slot of PostgreSQL.
    Slot,
}

impl FromStr for Changes {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "auto" => Ok(Self::Auto),
            "sums" => Ok(Self::Sums),
            "slot" => Ok(Self::Slot),
            _ => Err("write auto, sums or slot"),
        }
    }
}

/// Value of `every`.
pub(super) struct Interval(pub(super) Duration);

impl FromStr for Interval {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let ShortAge(age) = text.parse()?;
        let interval = Duration::from_secs(longest_seconds(age));
        if interval > INTERVAL_MAX {
            return Err("more than one hour: use `schedule` for rarer rounds");
        }
        Ok(Self(interval))
    }
}

/// Value of `max-age` in a plan with `every`, where `m` means minutes.
pub(super) struct ShortAge(pub(super) Age);

impl FromStr for ShortAge {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let span: Span = text
            .parse()
            .map_err(|_| "not a time with a unit, such as 30s or 5min")?;
        if !span.is_positive() {
            return Err("less than one second");
        }
        if SignedDuration::try_from(span).is_ok_and(|time| time.subsec_nanos() != 0)
            || longest_seconds(Age(span)) == 0
        {
            return Err("not in whole seconds");
        }
        Ok(Self(Age(span)))
    }
}

impl Plan {
    /// Returns the time between the starts of two rounds, in seconds.
    #[must_use]
    pub fn every_s(&self) -> Option<u64> {
        self.every.map(|every| every.as_secs())
    }

    /// Returns the promise that the root of each round states, if the plan has `every`.
    #[must_use]
    pub fn short_promise(&self) -> Option<Promise> {
        let interval_s = self.every_s()?;
        let default = PROMISED_INTERVALS * interval_s + PROMISED_RESERVE_S;
        Some(Promise {
            max_age_s: self.max_age.map_or(default, longest_seconds),
            interval_s,
        })
    }

    /// Refuses keys that do not fit `every`, or that need it.
    pub(super) fn check_interval(&self) -> Result<(), InvalidOption> {
        let refuse = |reason: &str| Err(InvalidOption::new("every", reason));
        let Some(promise) = self.short_promise() else {
            if self.changes != Changes::Auto {
                return refuse("`changes` needs `every`");
            }
            return Ok(());
        };
        if !self.delivers() {
            return refuse("`every` needs `each-tenant`; other plans run by a `schedule`");
        }
        if self.schedule.is_some() {
            return refuse("a plan cannot have both `every` and `schedule`");
        }
        if self.export.tenant.from.is_some() {
            return refuse(
                "a plan with `every` cannot have `from`: a snapshot does not show what is current",
            );
        }
        if self.changes == Changes::Slot && !self.can_have_slot() {
            return refuse(
                "`changes=slot` needs PostgreSQL, and tenants that share their tables; use `auto` or `sums`",
            );
        }
        let allowed = 2 * promise.interval_s..=DAILY_PROMISE.max_age_s;
        if !allowed.contains(&promise.max_age_s) {
            return refuse(&format!(
                "with this `every`, `max-age` must be between {} and {}",
                TimeLimit(Duration::from_secs(*allowed.start())),
                TimeLimit(Duration::from_secs(*allowed.end()))
            ));
        }
        Ok(())
    }

    /// Returns true for an address in a variable too, because a plan must not be valid only in some environments.
    fn can_have_slot(&self) -> bool {
        let export = &self.export;
        !export
            .sources
            .iter()
            .any(|source| lacks_feed(&source.to_string_lossy()))
            && !export
                .tenant
                .each_tenant
                .as_ref()
                .is_some_and(EachTenant::is_schema)
    }
}

/// Signs a root without the short promise of a plan. Otherwise the tenants would soon find that promise broken.
pub(crate) fn end_short_promise(home: &Path, plan: &str, session: [u8; 16]) -> Result<(), Error> {
    let Some(roster) = Roster::current(home)? else {
        return Ok(());
    };
    rounds::recall_short_promises(&roster)?;
    let tenants = roster.tenants()?;
    let mut records = tenants.iter().filter_map(|tenant| tenant.plan(plan));
    if records.any(|record| record.freshness.is_some()) {
        roster.end_short_promise(plan)?;
        rounds::seal_if_any(&roster, session)?;
    }
    Ok(())
}
