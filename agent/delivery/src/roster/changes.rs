//! Records the outcomes of rounds and the decisions of the operator. Each function ignores a name that is no tenant.

use std::path::Path;

use ::sql::params;

use super::{
    Attempt, Result, Roster, Stop, StopKind, Tenant, places, reading,
    sealing::Slot,
    sql::{Sql, number},
};

impl Roster {
    /// Replaces the last attempts of a plan, by the names of the tenants. Does not wait for the disk.
    pub fn record(&self, plan: &str, attempts: &[(&str, Attempt)]) -> Result<()> {
        // Catch up first. Otherwise, an older delivery that the roster finds later would clear the new failure.
        crate::homes::refresh(self.home())?;
        let names = Vec::from_iter(attempts.iter().map(|(name, _)| *name));
        let current = self.current_names(&names)?;
        for name in names.into_iter().filter(|name| !current.contains(*name)) {
            if let Some(place) = self.look(|sql| places::named(sql, name))?
                && let Err(error) = self.catch_up_at(&place.path, Some(&place))
            {
                tracing::debug!(%error, "cannot update the roster");
            }
        }
        self.write_each(attempts, |sql, (name, one)| record(sql, name, plan, one))
    }

    /// Ends the promises and the failures of a plan that was removed.
    pub fn forget_plan(&self, plan: &str) -> Result<()> {
        let update = "UPDATE plans SET max_age_s = NULL, cause = NULL, message = NULL, hint = NULL WHERE plan = ?1";
        self.end_short_promise(plan)?;
        self.write_durably(|sql| sql.run(update, [plan]))
    }

    /// Stops a tenant. Replaces an existing stop of the same kind, but keeps its start time. Durable on return.
    pub fn stop(&self, name: &str, new: &Stop) -> Result<()> {
        let is_same = |old: &Stop| {
            (old.kind, &old.text, &old.hint, &old.detail)
                == (new.kind, &new.text, &new.hint, &new.detail)
        };
        if (self.tenant(name)?).is_none_or(|tenant| tenant.stops.iter().any(is_same)) {
            return Ok(());
        }
        self.write_durably(|sql| stop(sql, name, new))
    }

    /// Ends a stop, and the failures that it has caused. Durable on return.
    pub fn clear_stop(&self, name: &str, kind: StopKind) -> Result<()> {
        if (self.tenant(name)?).is_none_or(|tenant| tenant.stop(kind).is_none()) {
            return Ok(());
        }
        self.write_durably(|sql| clear_stop(sql, name, kind))
    }

    /// Binds tenants to their rows. Durable on return.
    ///
    /// Unless it `overrules`, it skips each tenant whose binding has changed since it was read. Returns true for each other one.
    pub fn bind(&self, rows: &[(&Tenant, String)], overrules: bool) -> Result<Vec<bool>> {
        let bind = |sql: Sql<'_>, (tenant, row): &(&Tenant, String)| {
            let name = &tenant.name;
            if !overrules {
                let query =
                    "SELECT bound_row FROM tenants WHERE name = ?1 AND bound_row IS NOT NULL";
                let stored = sql.value::<String>(query, [name])?;
                if stored.and_then(|text| sql.keys().open(Slot::Binding(name), text)) != tenant.row
                {
                    return Ok(false);
                }
            }
            let row = sql.keys().seal(Slot::Binding(name), row)?;
            sql.run(
                "UPDATE tenants SET bound_row = ?2 WHERE name = ?1",
                (name, row),
            )?;
            Ok(true)
        };
        self.write_durably(|sql| rows.iter().map(|row| bind(sql, row)).collect())
    }

    /// Returns true if the tenant with the log of this home was removed.
    pub(crate) fn knows_removal(&self, home: &Path) -> Result<bool> {
        let log = reading::identity(home);
        let query = "SELECT 1 FROM removals WHERE log = ?1";
        Ok(self.look(|sql| sql.value::<u8>(query, [log]))?.is_some())
    }

    /// Stops a tenant whose removal the roster has lost.
    pub(crate) fn recall_removal(&self, name: &str) -> Result<()> {
        let remember = "INSERT INTO removals SELECT log FROM tenants WHERE name = ?1 AND log IS NOT NULL ON CONFLICT DO NOTHING";
        self.write_durably(|sql| {
            sql.run(remember, [name])?;
            sql.run(
                "UPDATE tenants SET is_behind = TRUE WHERE name = ?1",
                [name],
            )
        })
    }

    /// Deletes the record of a tenant. A home that is still in a directory, or comes back, is found again, and stopped.
    pub fn remove(&self, name: &str) -> Result<()> {
        // The removal of a copy says nothing about its original.
        let remember = "INSERT INTO removals SELECT log FROM tenants AS one WHERE name = ?1 AND log IS NOT NULL
            AND NOT EXISTS (SELECT 1 FROM tenants WHERE log = one.log AND name <> ?1) ON CONFLICT DO NOTHING";
        self.write_durably(|sql| {
            sql.run(remember, [name])?;
            places::remove(sql, name)
        })
    }
}

pub(super) fn stop(sql: Sql<'_>, name: &str, stop: &Stop) -> ::sql::Result<()> {
    sql.run(
        "INSERT INTO stops SELECT name, ?2, ?3, ?4, ?5, ?6 FROM tenants WHERE name = ?1
        ON CONFLICT (tenant, kind) DO UPDATE SET message = ?3, hint = ?4, detail = ?5",
        (
            name,
            stop.kind.name(),
            sql.keys().seal(Slot::Message, &stop.text)?,
            sql.keys().seal(Slot::Message, &stop.hint)?,
            &stop.detail,
            number(stop.since_ms),
        ),
    )
}

pub(super) fn clear_stop(sql: Sql<'_>, name: &str, kind: StopKind) -> ::sql::Result<()> {
    sql.run(
        "DELETE FROM stops WHERE tenant = ?1 AND kind = ?2",
        (name, kind.name()),
    )?;
    sql.run(
        "UPDATE plans SET cause = NULL, message = NULL, hint = NULL WHERE tenant = ?1 AND cause = ?2",
        (name, kind.cause().name()),
    )
}

fn record(sql: Sql<'_>, name: &str, plan: &str, attempt: &Attempt) -> ::sql::Result<()> {
    let failure = attempt.failure.as_ref();
    let seal = |text| sql.keys().seal_optional(Slot::Message, text);
    sql.run(
        "INSERT INTO plans (tenant, plan) SELECT name, ?2 FROM tenants WHERE name = ?1 ON CONFLICT DO NOTHING",
        (name, plan),
    )?;
    // A success can arrive after a later failure. A time in the future comes from a wrong clock.
    sql.run(
        "UPDATE plans SET attempt_ms = ?3, cause = ?4, message = ?5, hint = ?6, row_count = ?7, bytes_read = ?8,
            bytes_written = ?9, bytes_total = bytes_total + ?9 WHERE tenant = ?1 AND plan = ?2
            AND (cause IS NULL OR attempt_ms IS NULL OR attempt_ms <= ?3 OR attempt_ms > ?10)",
        params![
            name,
            plan,
            attempt.time_ms,
            failure.map(|failure| failure.cause.name()),
            seal(failure.map(|failure| &failure.text))?,
            seal(failure.and_then(|failure| failure.hint.as_ref()))?,
            attempt.rows,
            attempt.bytes_read,
            attempt.bytes_written,
            if failure.is_some() { 0 } else { tlog::now_ms() },
        ],
    )
}
