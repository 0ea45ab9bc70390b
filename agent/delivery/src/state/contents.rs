//! Decides what belongs to the state. It has no data of a tenant, and no key that decrypts a snapshot.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use toml_edit::Value;

use super::{ledger, refill};
use crate::{
    DeliveryError, homes,
    sql_rows::{self, Row},
};

pub(super) const PLANS: &str = "plans.toml";
pub(super) const SERVICE_DATABASE: &str = "serve/state.sqlite";
/// Secret for recognising unchanged data. A hosted home gets a new one: the old one would confirm guesses about its deliveries.
pub(super) const REUSE_SECRET: &str = "secret.key";
/// Options of an export that name files with settings.
const FILE_OPTIONS: [&str; 3] = ["map", "exclude-from", "files-from"];
/// The server finds its snapshots and incidents again, and its jobs have ended with the machine.
const SERVICE_TABLES: [&str; 5] = [
    "tokens",
    "tasks",
    "usage",
    "erased_accounts",
    "account_links",
];

/// Returns true if a file or directory of a home belongs to the state. The operator can keep other things in a home, so only known
/// names count at its top.
pub(super) fn includes(name: &str, is_hosted: bool) -> bool {
    let path: Vec<&str> = name.split('/').collect();
    let last = path.last().copied().unwrap_or_default();
    let extension = last.rsplit('.').next().unwrap_or_default();
    if ["lock", "new"].contains(&extension)
        || [".tmp", ".new-", ".removed-"]
            .iter()
            .any(|start| last.starts_with(start))
    {
        return false;
    }
    match path[..] {
        ["delivery", ledger::DIRECTORY | refill::FILE | "snap.later"]
        | ["holders", _, "waiting" | "state.json"]
        | ["delivery", "rounds", "returning"]
        | ["subjects", "downloads"]
        | [.., "log", "own", "paused"] => false,
        // These are caches, and the stamps have the seeds of placeholders.
        ["plans", file, ..]
            if file.contains(".stamps")
                || ["mirrored", "sums", "clean", "orphans", "sample"].contains(&extension) =>
        {
            false
        }
        ["delivery", file] => !file.starts_with("roster."),
        ["serve", file] => ["p2p.key", "last-start.toml"].contains(&file),
        [
            "audits" | "delivery" | "drills" | "holders" | "log" | "pin-services" | "plans"
            | "rules" | "serve" | "subjects",
            ..,
        ]
        | [
            "version"
            | "quota"
            | "recipients.txt"
            | "federation.txt"
            | "node.key"
            | "witness.key"
            | "clear-details.jsonl"
            | "erasures-answered.json",
        ] => true,
        [REUSE_SECRET] => !is_hosted,
        // The operator keeps that of the server offline.
        [file] if file.starts_with("log-recovery-") => is_hosted,
        [file] => extension == "toml" || (extension == "key" && file.starts_with("log-")),
        _ => false,
    }
}

/// Returns the maps and lists that the plans of a home name.
pub(super) fn named_files(home: &Path) -> BTreeSet<PathBuf> {
    let plans = homes::settings(&home.join(PLANS)).unwrap_or_default();
    let exports = plans
        .iter()
        .filter_map(|(_, plan)| plan.get("export")?.as_table_like());
    let options = exports
        .flat_map(toml_edit::TableLike::iter)
        .filter(|(key, _)| FILE_OPTIONS.contains(&&*key.replace('_', "-")));
    let values = options.flat_map(|(_, item)| match item.as_value() {
        Some(Value::Array(values)) => values.iter().collect(),
        value => Vec::from_iter(value),
    });
    values
        .filter_map(Value::as_str)
        .map(PathBuf::from)
        .collect()
}

/// Returns the name of the item for a file that a plan names.
pub(super) fn outside_name(path: &Path) -> String {
    let hash = blake3::hash(path.as_os_str().as_encoded_bytes()).to_hex();
    format!(
        "{}-{}",
        &hash[..12],
        path.file_name().unwrap_or_default().display()
    )
}

pub(super) fn service_rows(server: &Path) -> Result<Vec<Row>, DeliveryError> {
    let path = server.join(SERVICE_DATABASE);
    if !path.exists() {
        return Ok(Vec::new());
    }
    let read = || {
        let connection = sql_rows::open(&path)?;
        let mut rows = vec![sql_rows::schema(&connection)?];
        for table in SERVICE_TABLES {
            // The server adds newer tables when it starts.
            if !connection.table_exists(None, table)? {
                continue;
            }
            rows.extend(sql_rows::select(
                &connection,
                table,
                &format!("SELECT json FROM {table}"),
                [],
            )?);
        }
        Ok(rows)
    };
    read().map_err(sql_rows::failure(&path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leaves_out_data_and_keys_that_decrypt() {
        for name in [
            "identity.txt",
            "secret.key",
            "erasable",
            "index",
            "packs",
            "subjects/downloads",
            "serve/jobs",
            "plans/live.stamps",
            "app.sqlite",
            ".pgpass",
        ] {
            assert!(!includes(name, true), "{name}");
        }
        for name in [
            "log-2.key",
            "subjects/erasures.txt",
            "serve/p2p.key",
            "delivery/rounds/changes/0/1",
        ] {
            assert!(includes(name, false), "{name}");
        }
    }
}
