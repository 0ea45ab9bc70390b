//! Finds the stop for a lost row again, in the copy of the binding that a home has.

use std::path::Path;

use serde_json::Value;
use snapshot::clock::now_ms;

use super::{Stop, StopKind, reading::Reading, status::quoted};
use crate::files;

/// Returns the name of the change that has stopped a tenant. A round reports a copy that cannot be read.
pub(super) fn read(home: &Path) -> Option<String> {
    let binding = files::read_state::<Value>(&files::path(home, "row.json")).ok()??;
    Some(binding.pointer("/loss/change")?.as_str()?.to_owned())
}

/// Describes a change without the database. `reading` has the whole log.
pub(super) fn stop(home: &Path, name: &str, change: &str, reading: &Reading) -> Stop {
    let directory = quoted(&home.parent().unwrap_or(home).to_string_lossy());
    let command = |verb: &str, option: &str| {
        format!("`souverain tenant {verb} {name} {option} --tenants {directory}`")
    };
    let end = match reading {
        Reading::Sound(facts) if facts.news.deliveries.is_empty() => {
            command("remove", "--yes") + " removes it with its tokens"
        }
        _ => command("leave", "--without-receipt") + " lets it leave with its last delivery",
    };
    let accept = command("resume", "--accept-row");
    let accept = format!(
        "if the customer is gone, {end}; if the data with this id is certainly its own, {accept} delivers it"
    );
    let follow = command("resume", "--follow-row");
    let (what, hint) = match change {
        "renamed" => (
            "the row with its primary key now has another id, but a new customer can have got that key",
            format!("if that is the same customer, {follow} gives it the new id; if not, {end}"),
        ),
        "vanished" => ("its id has vanished from the database", accept),
        _ => ("its id now belongs to another row", accept),
    };
    Stop {
        kind: StopKind::Row,
        text: format!("deliveries are stopped: {what}"),
        hint,
        detail: change.to_owned(),
        since_ms: now_ms(),
    }
}
