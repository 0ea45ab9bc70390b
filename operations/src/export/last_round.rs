//! Compares a round with the tables and columns of the one before it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

use privacy::{map::Map, tenant::ExportableTable};

use crate::Error;

/// Treatment of a table whose rows no tenant gets.
const WITHHELD: &str = "withheld";

#[derive(serde::Deserialize)]
struct Table {
    name: String,
    columns: Vec<(String, String)>,
    rows: String,
    #[serde(default)]
    withheld_columns: Vec<String>,
    #[serde(default)]
    has_owner_line: bool,
}

/// Returns the columns of each table that the last round of a plan delivered.
pub(super) fn delivered_columns(
    home: &Path,
    plan: &str,
) -> Option<BTreeMap<String, BTreeSet<String>>> {
    let delivered = |table: Table| {
        let names = table.columns.into_iter().map(|(name, _)| name);
        (
            table.name,
            names
                .filter(|name| table.rows != WITHHELD && !table.withheld_columns.contains(name))
                .collect(),
        )
    };
    Some(read(home, plan)?.into_iter().map(delivered).collect())
}

/// Fails if a map has been emptied or cut, as by `> map.toml`, and the round would deliver what the last one withheld.
pub(super) fn refuse_emptied_map(
    home: &Path,
    plan: &str,
    map: &Path,
    now: &[ExportableTable],
) -> Result<(), Error> {
    if now.iter().any(|table| table.has_owner_line) {
        return Ok(());
    }
    let is_empty = fs::read_to_string(map).is_ok_and(|text| {
        text.lines()
            .all(|line| line.trim().is_empty() || line.starts_with('#'))
    });
    let is_disclosed = |then: &Table| {
        (is_empty || then.has_owner_line)
            && (then.rows == WITHHELD || !then.withheld_columns.is_empty())
            && now
                .iter()
                .any(|table| table.name == then.name && table.rows != WITHHELD)
    };
    let is_lost = match read(home, plan) {
        Some(tables) => tables.iter().any(is_disclosed),
        None => {
            fs::read(home.join(format!("plans/{plan}.owners")))
                .is_ok_and(|path| path == map.as_os_str().as_encoded_bytes())
                && !Map::read(map)?.has_owners()
        }
    };
    if !is_lost {
        return Ok(());
    }
    let error = format!(
        "the map {} is empty or has lost its [owners], so tenants would get withheld data",
        map.display()
    );
    Err(Error::failed(error).with_hint(
        "restore the map, or draft a new one; to do without it, remove the plan and add it again",
    ))
}

fn read(home: &Path, plan: &str) -> Option<Vec<Table>> {
    serde_json::from_slice(&fs::read(home.join(format!("plans/{plan}.tables"))).ok()?).ok()
}
