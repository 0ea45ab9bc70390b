//! Compares a round with the tables, columns and sums of the one before it.

use std::{fs, io::ErrorKind, path::Path};

use owners::tenant::{EarlierColumns, changes::Sums};
use snapshot::{clock::now_ms, disk::durable_file};

use super::Digest;
use crate::{Error, plan_files};

/// Treatment of a table whose rows no tenant gets.
const WITHHELD: &str = "withheld";
/// Time for which a whole reading vouches for the database. Runs by indexes forget nothing, so they must not go on for ever.
const CLEAN_MS_MAX: u64 = 26 * 3_600_000;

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

/// Returns the columns of each table of which the last round of a plan delivered rows.
pub(super) fn columns(home: &Path, plan: &str) -> Option<EarlierColumns> {
    let delivered = |table: Table| {
        let names = table.columns.into_iter().map(|(name, _)| name);
        let names = names.filter(|name| !table.withheld_columns.contains(name));
        (table.name, names.collect())
    };
    let tables = read(home, plan)?.into_iter();
    Some(
        tables
            .filter(|table| table.rows != WITHHELD)
            .map(delivered)
            .collect(),
    )
}

/// Fails if a map without owners has been emptied or cut, as by `> map.toml`, so that its translation would lack decisions.
pub(super) fn refuse_emptied_map(
    home: &Path,
    plan: &str,
    map: &Path,
    is_translated: bool,
) -> Result<(), Error> {
    let had_owners = fs::read(plan_files::path(home, plan, "owners")).is_ok_and(|path| {
        path == store::backing::portable_path(map)
            .as_os_str()
            .as_encoded_bytes()
    });
    let is_empty = fs::read_to_string(map).is_ok_and(|text| {
        text.lines()
            .all(|line| line.trim().is_empty() || line.starts_with('#'))
    });
    let is_disclosed = |then: &Table| {
        (is_empty || then.has_owner_line)
            && (then.rows == WITHHELD || !then.withheld_columns.is_empty())
    };
    let earlier = if is_translated {
        None
    } else {
        read(home, plan)
    };
    if !had_owners && !earlier.iter().flatten().any(is_disclosed) {
        return Ok(());
    }
    Err(emptied_map(map))
}

pub(super) fn emptied_map(map: &Path) -> Error {
    let error = format!(
        "the map {} is empty, gone or without its [owners], so tenants would get withheld data",
        map.display()
    );
    Error::failed(error).with_hint(
        "restore the map, or draft a new one; to do without it, remove the plan and add it again",
    )
}

/// Returns the sums of an earlier round. They name the state that they hold for, so any age does.
pub(super) fn sums(home: &Path, plan: &str) -> Sums {
    let json = fs::read(home.join(format!("plans/{plan}.sums"))).unwrap_or_default();
    serde_json::from_slice(&json).unwrap_or_default()
}

pub(super) fn keep_sums(home: &Path, plan: &str, sums: &Sums) {
    keep(&home.join(format!("plans/{plan}.sums")), sums);
}

/// Returns true if a recent reading of all rows has given no warning, and found an owner for each row.
pub(super) fn is_clean(home: &Path, plan: &str, source: Digest) -> bool {
    let json = fs::read(home.join(format!("plans/{plan}.clean"))).unwrap_or_default();
    serde_json::from_slice::<(Digest, u64)>(&json)
        .is_ok_and(|(known, time_ms)| known == source && now_ms().abs_diff(time_ms) < CLEAN_MS_MAX)
}

pub(super) fn set_clean(home: &Path, plan: &str, source: Digest) {
    keep(
        &home.join(format!("plans/{plan}.clean")),
        &(source, now_ms()),
    );
}

pub(super) fn unset_clean(home: &Path, plan: &str) -> Result<(), Error> {
    let path = home.join(format!("plans/{plan}.clean"));
    match fs::remove_file(&path) {
        Err(cause) if cause.kind() != ErrorKind::NotFound => {
            Err(Error::failed(format!("cannot delete {}", path.display())).with_cause(&cause))
        }
        _ => Ok(()),
    }
}

fn keep(path: &Path, value: &impl serde::Serialize) {
    let json = serde_json::to_vec(value).expect("plain structures serialize");
    if let Err(error) = durable_file::replace(path, &json) {
        tracing::info!(%error, "cannot write a cache, so the next round reads more rows");
    }
}

fn read(home: &Path, plan: &str) -> Option<Vec<Table>> {
    serde_json::from_slice(&fs::read(home.join(format!("plans/{plan}.tables"))).ok()?).ok()
}
