//! Copies the list of snapshots of each home into the database, so that requests need not open hundreds of stores.

use std::collections::BTreeMap;

use cid::Cid;
use holders::copies::{CopyState, Records, UnnamedCopies};
use serde::{Deserialize, Serialize};
use snapshot::{
    catalog::{self, ListedSnapshot, history, summary},
    clock,
};
use sql::Dialect;
use store::{Store, backing};
use utoipa::ToSchema;

use crate::{
    Service, Time, copies,
    database::{Record, Tables},
    error::{Missing, Result, not_found},
    stores,
    tenants::{Stamp, Tenant},
};

/// Finished export.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub(crate) struct Snapshot {
    pub(crate) tenant: String,
    pub(crate) cid: String,
    pub(crate) created: Time,
    /// Names of the sources.
    sources: Vec<String>,
    /// Labels, with the name of the plan.
    tags: Vec<String>,
    /// True if the keys stay in the home, so that a download alone cannot be restored.
    erasable: bool,
    /// Size of the data.
    pub(crate) bytes: Option<u64>,
    /// Encrypted bytes that the export added to the home.
    pub(crate) written: Option<u64>,
    pub(crate) rows: Option<u64>,
    /// Time of the last verification.
    verified: Option<Time>,
    pub(crate) damaged: bool,
    /// True if a source was empty or much smaller than before, and nobody accepted that.
    #[serde(default)]
    lacks_data: bool,
    /// Copies at the holders of the home from which the snapshot can be restored, and the latest other copy.
    pub(crate) copies: Vec<SnapshotCopy>,
    /// Id of the job that made the snapshot.
    job: Option<String>,
}

impl Record for Snapshot {
    const TABLE: &str = "snapshots";
}

/// Copy at another holder.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub(crate) struct SnapshotCopy {
    holder: String,
    time: Time,
    /// Time of the last check that the copy passed.
    checked: Option<Time>,
}

/// Summary of the store of a tenant.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct StoreSummary {
    tenant: String,
    /// Counter of commits in the home, or its revision in a shared state, when the store was read.
    commits: Option<String>,
    /// State of the files of the holders at that time.
    #[serde(default)]
    holders: Vec<Stamp>,
    pub(crate) bytes: u64,
    pub(crate) snapshots: usize,
    /// CIDs of damaged snapshots.
    pub(crate) damaged: Vec<String>,
}

impl Record for StoreSummary {
    const TABLE: &str = "stores";
}

impl StoreSummary {
    pub(crate) fn of(tables: Tables<'_>, tenant: &Tenant) -> Result<Self> {
        Ok(tables
            .first("tenant = ?", &[&tenant.name])?
            .unwrap_or_default())
    }

    /// Returns true if the server has read the store at least once.
    pub(crate) fn is_known(&self) -> bool {
        self.commits.is_some()
    }
}

/// Returns the newest undamaged snapshot of a plan whose job, if it had one, succeeded in all stages. One that is dated in the
/// future would hide that the plan has stopped.
pub(crate) fn last_good(
    tables: Tables<'_>,
    tenant: &str,
    plan: &str,
    now: Time,
) -> Result<Option<Snapshot>> {
    let has_tag = match tables.dialect() {
        Dialect::Sqlite => "?2 IN (SELECT value FROM json_each(snapshots.json, '$.tags'))",
        Dialect::Postgres => "json -> 'tags' @> to_jsonb(CAST(?2 AS TEXT))",
    };
    // Only exports of this home know how much they wrote.
    let condition = format!("tenant = ?1 AND {has_tag} AND created <= ?3
        AND json ->> 'written' IS NOT NULL AND json -> 'damaged' = 'false' AND json -> 'lacks_data' IS DISTINCT FROM 'true'
        AND NOT EXISTS (SELECT 1 FROM jobs WHERE id = job AND state <> 'done') ORDER BY created DESC, job DESC NULLS LAST");
    tables.first(
        &condition,
        &[&tenant, &plan, &(now + clock::TOLERANCE.as_secs())],
    )
}

/// Reads the store of a tenant again if it has changed.
pub(crate) fn refresh(service: &Service, tenant: &Tenant) -> Result<()> {
    let (commits, holders) = version(tenant)?;
    let commits = Some(commits);
    let last = StoreSummary::of(service.database.read(), tenant)?;
    let known = last.commits;
    if commits == known && holders == last.holders {
        return Ok(());
    }
    // The files must be at least as new as the recorded revision.
    backing::refresh()?;
    let (bytes, snapshots) = read(tenant)?;
    let damaged = snapshots
        .iter()
        .filter(|snapshot| snapshot.damaged)
        .map(|snapshot| snapshot.cid.clone())
        .collect();
    let summary = StoreSummary {
        tenant: tenant.name.clone(),
        commits,
        holders,
        bytes,
        snapshots: snapshots.len(),
        damaged,
    };
    let mut snapshots: BTreeMap<_, _> = snapshots
        .into_iter()
        .map(|snapshot| (snapshot.cid.clone(), snapshot))
        .collect();
    service.database.write(|tables| {
        // Another thread may have read a later state meanwhile. The counter has a fixed width.
        let stored = StoreSummary::of(tables, tenant)?.commits;
        if stored != known && stored > summary.commits {
            return Ok(());
        }
        for old in tables.all::<Snapshot>("tenant = ?", &[&tenant.name])? {
            match snapshots.get(&old.cid) {
                Some(new) if *new == old => drop(snapshots.remove(&old.cid)),
                _ => tables
                    .delete::<Snapshot>("tenant = ? AND cid = ?", &[&tenant.name, &old.cid])?,
            }
        }
        snapshots
            .values()
            .try_for_each(|snapshot| tables.put(snapshot))?;
        tables.put(&summary)
    })
}

/// Returns a snapshot that the store of a tenant has now, with its root.
pub(crate) fn find(service: &Service, tenant: &Tenant, cid: &str) -> Result<(Cid, Snapshot)> {
    refresh(service, tenant)?;
    let found = (service.database.read()).first("tenant = ? AND cid = ?", &[&tenant.name, &cid])?;
    (cid.parse().ok().zip(found)).ok_or_else(|| not_found(Missing::Snapshot))
}

/// Returns the snapshot that a job made. Asks the store itself, whose counter can lag after a kill.
pub(crate) fn made_by(tenant: &Tenant, job: &str) -> Result<Option<Snapshot>> {
    Ok(read(tenant)?
        .1
        .into_iter()
        .find(|snapshot| snapshot.job.as_deref() == Some(job)))
}

/// Returns values that change with the store and with the holders. They are the same on all servers.
fn version(tenant: &Tenant) -> Result<(String, Vec<Stamp>)> {
    if let Some(backing) = backing::of(&tenant.home) {
        let revision = backing.revision(&tenant.home)?.unwrap_or(0);
        return Ok((format!("revision {revision:020}"), Vec::new()));
    }
    Ok((Store::version(&tenant.home), copies::stamps(tenant)))
}

/// Returns the size of a store in bytes, and its snapshots.
fn read(tenant: &Tenant) -> Result<(u64, Vec<Snapshot>)> {
    let _visit = tenant.visit()?;
    let (name, holders) = (tenant.name.clone(), copies::records(tenant));
    let unnamed = UnnamedCopies::read(&tenant.home)?;
    let mut all = delivery::state::refill::remote(&tenant.home)?;
    stores::read(tenant, move |store| {
        let local = catalog::listed(store)?;
        all.retain(|remote| local.iter().all(|one| one.root != remote.root));
        all.extend(local);
        let snapshots = all
            .into_iter()
            .map(|listed| describe(store, &name, &holders, &unnamed, listed));
        Ok((
            store.blocks()?.size_bytes,
            snapshots.collect::<Result<_>>()?,
        ))
    })
}

fn describe(
    store: &Store,
    tenant: &str,
    holders: &[(String, Records)],
    unnamed: &UnnamedCopies,
    listed: ListedSnapshot,
) -> Result<Snapshot> {
    let (lacks_data, root, record) = (listed.lacks_data(), listed.root, listed.record);
    let (history, summary) = (
        history::history(store, &root)?,
        summary::summary(store, &root)?,
    );
    let time = |text: String| text.try_into().unwrap_or_default();
    let held = |(name, records): &(String, Records)| {
        let copy = records.get(&root)?;
        let since = copy
            .since
            .filter(|_| records.state(copy) == CopyState::Copied)?;
        Some(SnapshotCopy {
            holder: name.clone(),
            time: Time(since.as_second()),
            checked: copy.checked.map(|checked| Time(checked.as_second())),
        })
    };
    let other = unnamed
        .last(store, &root)?
        .filter(|copy| holders.iter().all(|(name, _)| *name != copy.place));
    let other = other.map(|copy| SnapshotCopy {
        holder: copy.place,
        time: time(copy.time),
        checked: None,
    });
    let copies = holders.iter().filter_map(held).chain(other).collect();
    Ok(Snapshot {
        tenant: tenant.to_owned(),
        cid: root.to_string(),
        bytes: record.data_size(),
        created: time(record.created),
        sources: record.sources,
        tags: record.tags,
        erasable: record.mode == protocol::capsule::Mode::Erasable,
        written: record.written,
        rows: summary.as_ref().map(|summary| {
            summary
                .streams
                .iter()
                .filter_map(|stream| stream.rows)
                .sum()
        }),
        damaged: history
            .verified
            .as_ref()
            .is_some_and(|verified| verified.is_damaged),
        verified: history.verified.map(|verified| time(verified.time)),
        copies,
        lacks_data,
        job: summary.map(|summary| summary.session),
    })
}
