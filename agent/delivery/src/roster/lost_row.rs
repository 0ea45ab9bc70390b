//! Describes the stop for a lost row, and finds it again in the copy of the binding that a home has.

use std::path::Path;

use serde::Deserialize;
use serde_json::Value;
use snapshot::clock::now_ms;

use super::{RowChange, Stop, StopKind, changes, sealing::Slot, sql::Sql, status::location};
use crate::files;

/// Tenant whose id no longer leads to its row.
#[derive(Clone, Copy, Debug)]
pub struct LostRow<'a> {
    pub name: &'a str,
    /// Option by which a command finds the tenant, after a space. Empty if the command needs none.
    pub location: &'a str,
    pub has_deliveries: bool,
    pub change: RowChange,
}

impl LostRow<'_> {
    /// Returns the stop, with the choices of the operator as its hint.
    #[must_use]
    pub fn stop(self, reason: &str) -> Stop {
        let Self { name, location, .. } = self;
        let command = |verb: &str, option: &str| {
            format!("`souverain tenant {verb} {name} {option}{location}`")
        };
        let end = if self.has_deliveries {
            command("leave", "--without-receipt") + " lets it leave with its last delivery"
        } else {
            command("remove", "--yes") + " removes it with its tokens"
        };
        let hint = match self.change {
            RowChange::Renamed => format!(
                "if that is the same customer, {} gives it the new id; if not, {end}",
                command("resume", "--follow-row")
            ),
            RowChange::Vanished | RowChange::Replaced => format!(
                "if the customer is gone, {end}; if the data with this id is certainly its own, {} delivers it",
                command("resume", "--accept-row")
            ),
        };
        Stop {
            kind: StopKind::Row,
            text: format!("deliveries are stopped: {reason}"),
            hint,
            detail: self.change.name().to_owned(),
            since_ms: now_ms(),
        }
    }
}

/// Returns the binding in a home if it has a loss. A round reports a copy that cannot be read.
pub(super) fn read(home: &Path) -> Option<(Value, RowChange)> {
    let binding = files::read_state::<Value>(&files::path(home, "row.json")).ok()??;
    let change = RowChange::deserialize(binding.pointer("/loss/change")?).ok()?;
    Some((binding, change))
}

/// Stops a tenant for the loss in `copy`, unless the binding in the roster is as new: that can have a later decision.
pub(super) fn take(
    sql: Sql<'_>,
    home: &Path,
    name: &str,
    copy: &Value,
    change: RowChange,
) -> ::sql::Result<()> {
    let query = "SELECT bound_row FROM tenants WHERE name = ?1 AND bound_row IS NOT NULL";
    let known = sql
        .value::<String>(query, [name])?
        .and_then(|stored| sql.keys().open(Slot::Binding(name), stored));
    let known = known.and_then(|text| serde_json::from_str::<Value>(&text).ok());
    let binding = match known.filter(Value::is_object) {
        Some(known) if known["revision"].as_u64() >= copy["revision"].as_u64() => return Ok(()),
        Some(mut known) => {
            for key in ["loss", "revision"] {
                known[key] = copy[key].clone();
            }
            known
        }
        None => copy.clone(),
    };
    let update = "UPDATE tenants SET bound_row = ?2 WHERE name = ?1";
    sql.run(
        update,
        (
            name,
            sql.keys().seal(Slot::Binding(name), &binding.to_string())?,
        ),
    )?;
    // A home that cannot be read can have deliveries.
    let query = "SELECT 1 FROM tenants WHERE name = ?1 AND defect IS NULL AND NOT is_behind
        AND NOT EXISTS (SELECT 1 FROM deliveries WHERE tenant = ?1)";
    let has_deliveries = sql.value::<u8>(query, [name])?.is_none();
    changes::stop(sql, name, &stop(home, name, change, has_deliveries))
}

/// Describes a change without the database.
fn stop(home: &Path, name: &str, change: RowChange, has_deliveries: bool) -> Stop {
    let location = location(home);
    let lost = LostRow {
        name,
        location: &location,
        has_deliveries,
        change,
    };
    lost.stop(match change {
        RowChange::Renamed => "the row with its primary key now has another id, but a new customer can have got that key",
        RowChange::Vanished => "its id has vanished from the database",
        RowChange::Replaced => "its id now belongs to another row",
    })
}
