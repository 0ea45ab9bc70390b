//! Reads all that the rules need to know about a home.

use std::{
    cell::LazyCell,
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
};

use delivery::{
    Contents, Table,
    rules::{Holder, Holdings, Policy, Role},
    subscription::kept_contents,
};
use holders::copies::{CopyState, Records, Settings};
use snapshot::{
    catalog::{self, ListedSnapshot, SourceId, delivered, summary},
    home::Home,
};
use store::Store;

use super::Scope;
use crate::{Error, Session, copy, input::KeyOptions};

pub(super) fn read(
    session: &Session,
    store: &Store,
    scope: &Scope,
    policy: &Policy,
) -> Result<Holdings, Error> {
    let home = session.open_home()?;
    let mut snapshots = catalog::listed(store)?;
    if let Some(series) = &scope.series {
        snapshots.retain(|one| {
            series
                .iter()
                .any(|own| delivered::is_in_series(&one.record, own))
        });
    }
    remove_sources(&mut snapshots, &scope.retired);

    let deliveries = match &scope.deliveries {
        Some(given) => given.clone(),
        None if policy.role == Role::Server => session.account(&home).history()?.deliveries,
        None => Vec::new(),
    };
    let mut holdings = Holdings {
        holders: holders(session, &home, &snapshots, policy)?,
        snapshots,
        deliveries,
        contents: HashMap::new(),
    };
    read_contents(&home, store, &mut holdings, policy)?;
    Ok(holdings)
}

fn read_contents(
    home: &Home,
    store: &Store,
    holdings: &mut Holdings,
    policy: &Policy,
) -> Result<(), Error> {
    let held: HashSet<_> = holdings.snapshots.iter().map(|one| one.root).collect();
    let mut delivered = HashSet::new();
    for delivery in holdings
        .deliveries
        .iter()
        .filter(|one| held.contains(&one.root))
    {
        delivered.insert(delivery.root);
        if let Some(contents) = kept_contents(home.path(), &delivery.contents)? {
            holdings.contents.insert(delivery.contents, contents);
        }
    }
    if !policy.compares_rows() {
        return Ok(());
    }

    let identities = LazyCell::new(|| KeyOptions::default().load_without_prompt(Some(home)).ok());
    let covered = holdings
        .snapshots
        .iter()
        .filter(|one| policy.rules.covers(one));
    for root in covered
        .map(|one| one.root)
        .filter(|root| !delivered.contains(root))
    {
        // Not each stored snapshot has a summary.
        let streams = summary::summary(store, &root)?
            .map(|summary| summary.streams)
            .or_else(|| {
                let open = snapshot::open::open(store, &root, identities.as_ref()?, None).ok()?;
                Some(summary::streams(&open.manifest).collect())
            });
        holdings
            .contents
            .extend(streams.map(|all| (root, contents_of(all))));
    }
    Ok(())
}

fn contents_of(streams: Vec<summary::StreamSummary>) -> Contents {
    // Two sources can have tables with the same name.
    let mut rows = BTreeMap::<String, u64>::new();
    for stream in streams {
        if let Some(count) = stream.rows {
            *rows.entry(stream.name).or_default() += count;
        }
    }
    let tables = rows.into_iter().map(|(name, rows)| Table { name, rows });
    Contents {
        tables: tables.collect(),
        ..Contents::default()
    }
}

fn holders(
    session: &Session,
    home: &Home,
    snapshots: &[ListedSnapshot],
    policy: &Policy,
) -> Result<Vec<Holder>, Error> {
    let mut automatic = copy::automatic_holders(home)?;
    if !automatic.is_empty() && session.account(home).state()?.selections.is_empty() {
        automatic.clear();
    }
    let numbers: HashMap<_, _> = snapshots
        .iter()
        .map(|one| (one.root, one.number()))
        .collect();

    let mut all = Vec::new();
    for name in Settings::names(home.path())? {
        let mut holder = Holder {
            name: name.to_string(),
            gets_deliveries: automatic.iter().any(|one| one.name == name),
            ..Holder::default()
        };
        if !holder.gets_deliveries && !policy.has_default_rules() {
            continue;
        }

        let records = Records::read(home.path(), &name)?;
        for (root, copy) in records.copies() {
            if matches!(
                records.state(copy),
                CopyState::Copied | CopyState::Unconfirmed
            ) {
                holder.held.insert(root);
            }
            if copy.since.is_some() {
                let number = numbers.get(&root).copied().unwrap_or(copy.number);
                holder.newest = holder.newest.max(Some(number));
                holder.reached.insert(root);
            }
        }
        all.push(holder);
    }
    Ok(all)
}

/// Lets the rules see deliveries as if they had never had some sources.
fn remove_sources(deliveries: &mut [ListedSnapshot], retired: &BTreeSet<SourceId>) {
    for ListedSnapshot { record, .. } in deliveries {
        let mut ids = record.source_ids.iter();
        record
            .sources
            .retain(|_| ids.next().is_none_or(|id| !retired.contains(id)));
        record.source_ids.retain(|id| !retired.contains(id));
    }
}
