//! Plans with `each-tenant`: their limits, and their promise to the tenants.

use std::path::Path;

use common::{Error, Session, input::Age, settings::InvalidOption, text::Printable};
use delivery::{
    Promise,
    account::{Binding, BoundRow},
    roster::{Roster, Tenant},
};
use holders::copies::Settings;
use jiff::Span;
use owners::tenant::ExportableTable;

use super::{Plan, Schedule};

const HOUR: u64 = 3600;
const DAY: u64 = 24 * HOUR;
/// Time in seconds that a promise allows for the run itself.
const RUN_TIME: u64 = 2 * HOUR;
/// Promise of a plan with `every` in the logs of the tenants, which get no entry while nothing changes.
pub(super) const DAILY_PROMISE: Promise = Promise {
    max_age_s: DAY + RUN_TIME,
    interval_s: DAY,
};

/// Tenant in the database of a plan. It need not be hosted.
#[derive(Clone, Debug, serde::Serialize)]
#[non_exhaustive]
pub struct DatabaseTenant {
    pub id: String,
    /// Slug or name in its row.
    pub label: Option<String>,
    #[serde(skip)]
    binding: Binding,
}

impl DatabaseTenant {
    /// Binds a new tenant of a server to this row, because its id can change hands before the first run.
    pub fn bind(&self, server: &Path, name: &str) -> Result<(), Error> {
        let roster = Roster::open(server)?;
        let is_new = |tenant: &Tenant| tenant.row.is_none() && tenant.id.as_ref() == Some(&self.id);
        if let Some(tenant) = roster.tenant(name)?.filter(is_new) {
            Binding::store(&roster, &[(&tenant, self.binding.clone())])?;
        }
        Ok(())
    }
}

impl Plan {
    /// Returns true if the plan has `each-tenant`, so that its snapshots are in the homes of the tenants.
    #[must_use]
    pub fn delivers(&self) -> bool {
        self.export.tenant.each_tenant.is_some()
    }

    /// Returns the promise of a plan that delivers. With a schedule, this follows the schedule for a year.
    #[must_use]
    pub fn promise(&self) -> Option<Promise> {
        if self.every.is_some() {
            return Some(DAILY_PROMISE);
        }
        let (max_age_s, interval_s) = self.delivers().then(|| self.promised_seconds())?;
        Some(Promise {
            max_age_s,
            interval_s,
        })
    }

    /// Returns the greatest age of the last export or delivery that `souverain status` accepts.
    pub fn allowed_age(&self) -> Option<Age> {
        self.max_age.or_else(|| match self.delivers() {
            true => {
                let promise = self.short_promise().or_else(|| self.promise())?;
                let seconds = i64::try_from(promise.max_age_s).ok()?;
                Span::new().try_seconds(seconds).ok().map(Age)
            }
            false => self.scheduled_age(),
        })
    }

    /// Returns the tables that the tenants of a plan that delivers can get.
    pub fn exportable_tables(&self, session: &Session) -> Result<Vec<ExportableTable>, Error> {
        self.export
            .exportable_tables(session, &session.open_home()?)
    }

    /// Lists the tenants in the database of a plan that delivers.
    pub fn database_tenants(&self, session: &Session) -> Result<Vec<DatabaseTenant>, Error> {
        if !self.delivers() || self.export.database_pattern().is_some() {
            return Err(Error::usage(format!("cannot list the tenants: the plan {} delivers from no database that has all of them", self.name))
                .with_hint("add each one with `souverain tenant invite NAME --id VALUE`"));
        }
        let (database, census) = self.export.census(session, &[], None)?;
        let tenants = census.tenants().map(|row| {
            let mut binding = Binding::default();
            if let Some(found) = census.find(&row.id) {
                let bound = BoundRow {
                    database: database.clone(),
                    mark: found.mark,
                };
                binding.rows.insert(self.name.clone(), bound);
            }
            DatabaseTenant {
                id: row.id.clone(),
                label: row.label.clone(),
                binding,
            }
        });
        Ok(tenants.collect())
    }

    /// Fails if no tenant could get a delivery, and warns if the reuse of an id cannot be seen.
    pub(super) fn check_database(&self, session: &Session) -> Result<(), Error> {
        let trial = self.export.trial(session, &session.open_home()?);
        trial.check(session)?;
        trial.check_files(&self.accepted_warnings)?;
        self.warn_of_missing_holders(session)?;
        trial.blind_spot.iter().try_for_each(|reason| {
            session.caution("reuse-unseen", format!(
                "the plan {} cannot see the reuse of an id between two runs: {}; let a tenant leave before a new customer gets its id, and never put a database of other customers in the place of this one",
                self.name, Printable(reason)))
        })
    }

    /// Tries the database, folders and patterns of a plan that delivers, and returns what does not work.
    pub fn delivery_problems(&self, session: &Session) -> Result<Vec<Error>, Error> {
        // The snapshot of `from` usually comes later.
        if !self.delivers() || self.export.tenant.from.is_some() {
            return Ok(Vec::new());
        }
        let trial = self.export.first_trial(session, &session.open_home()?);
        let mut problems = trial.problems.clone();
        problems.extend(trial.doubts());
        Ok(problems)
    }

    fn warn_of_missing_holders(&self, session: &Session) -> Result<(), Error> {
        let server = session.home()?;
        for name in self.copy.iter().flat_map(|copy| &copy.holders) {
            let Err(error) = Settings::find(&server, name) else {
                continue;
            };
            // Each tenant can have a holder of its own with this name.
            let tenants =
                Roster::current(&server)?.map_or(Ok(Vec::new()), |roster| roster.tenants())?;
            let lacks_it =
                |one: &Tenant| one.is_served() && Settings::find(&one.path, name).is_err();
            if tenants.is_empty() || tenants.iter().any(lacks_it) {
                let text = format!(
                    "the plan {} cannot copy: {error}; `souverain copy add {name} ADDRESS` adds the holder",
                    self.name
                );
                session.caution("unworkable-plan", Printable(&text))?;
            }
        }
        Ok(())
    }

    /// Refuses keys that need the snapshot in the home of the plan, or a key to it.
    pub(super) fn check_deliveries(&self) -> Result<(), InvalidOption> {
        let keys = [
            ("car", self.car.is_some()),
            ("pin", self.pin.is_some()),
            ("drill", self.drill.is_some()),
            ("restricted", self.restricted),
            ("whole-database", self.whole_database),
        ];
        match keys
            .into_iter()
            .find(|(_, is_set)| *is_set && self.delivers())
        {
            Some((key, _)) => Err(InvalidOption::new(
                key,
                format!("a plan with `each-tenant` cannot have `{key}`"),
            )),
            None => Ok(()),
        }
    }

    /// Returns the greatest age of the newest delivery, and the time between two deliveries.
    fn promised_seconds(&self) -> (u64, u64) {
        let zone = self.time_zone.as_deref();
        let schedule = (self.schedule.as_ref()).and_then(|cron| Schedule::new(cron, zone).ok());
        let gap = schedule
            .and_then(|schedule| schedule.longest_gap())
            .map(i64::unsigned_abs);
        let max_age = (self.max_age).map_or(gap.unwrap_or(DAY) + RUN_TIME, longest_seconds);
        let interval = match gap {
            Some(gap) => gap.min(max_age),
            None if max_age < DAY => max_age,
            None => max_age / DAY * DAY,
        };
        (max_age, interval)
    }
}

/// Returns the length of an age if its months and years are the longest ones.
pub(super) fn longest_seconds(Age(span): Age) -> u64 {
    let parts = [
        (i64::from(span.get_years()), 366 * DAY),
        (i64::from(span.get_months()), 31 * DAY),
        (i64::from(span.get_weeks()), 7 * DAY),
        (i64::from(span.get_days()), DAY),
        (i64::from(span.get_hours()), HOUR),
        (span.get_minutes(), 60),
        (span.get_seconds(), 1),
    ];
    parts
        .iter()
        .map(|(count, unit)| count.unsigned_abs() * unit)
        .sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn promise_allows_for_the_longest_gap_of_the_schedule() {
        for (lines, hours) in [
            ("", (26, 24)),
            ("max-age = '8h'", (8, 8)),
            ("max-age = '50h'", (50, 48)),
            ("max-age = '1mo'", (744, 744)),
            ("schedule = '15 3 * * *'", (26, 24)),
            ("schedule = '15 3 * * *'\nmax-age = '3d'", (72, 24)),
            (
                "schedule = '15 3 * * *'\ntime-zone = 'Europe/Paris'",
                (27, 25),
            ),
            ("schedule = '15 3 * * 1-5'", (74, 72)),
            ("schedule = '0 3,9 * * *'", (20, 18)),
            ("schedule = '0 0 31 * *'", (61 * 24 + 2, 61 * 24)),
            ("schedule = '*/5 * * * *'", (3, 1)),
            ("schedule = '0 * * 1-11 *'", (31 * 24 + 3, 31 * 24 + 1)),
        ] {
            let text = format!("[a]\nsources = 'sqlite:/x'\nexport.each-tenant = 'id'\n{lines}");
            let plans = crate::plan::parse(&text).expect("is valid");
            let expected = (hours.0 * HOUR, hours.1 * HOUR);
            assert_eq!(plans[0].promised_seconds(), expected, "{lines}");
        }
    }
}
