//! Decides which snapshots `souverain forget` keeps, by their names or by rules.

use std::collections::{BTreeMap, BTreeSet};

use cid::Cid;
use jiff::tz::TimeZone;
use snapshot::{
    catalog::{self, ListedSnapshot},
    clock, forget,
    retention::{self, Reason},
};
use store::Store;

use super::{Args, report::Decision};
use crate::{
    errors::CliError,
    input::SnapshotRef,
    output::{Printable, SourceLabels},
};

impl Args {
    pub(super) fn decide(
        &self,
        store: &Store,
        labels: &SourceLabels,
    ) -> Result<Vec<Decision>, CliError> {
        let mut snapshots = catalog::listed(store)?;
        if let Some(tag) = &self.tag {
            snapshots.retain(|snapshot| snapshot.record.tags.contains(tag));
        }
        let newest = retention::newest(&snapshots).into_iter();
        let newest = newest.map(|(place, name)| {
            let record = &snapshots[place].record;
            let source = record.sources.iter().position(|source| source == name);
            let label = source.and_then(|source| labels.of(record).into_iter().nth(source));
            (place, label.unwrap_or_else(|| name.to_owned()))
        });
        let newest: BTreeMap<usize, String> = newest.collect();
        if !self.snapshots.is_empty() {
            return self.named(store, &snapshots, &newest);
        }
        self.rules.refuse_unknown_tags(&snapshots)?;
        let rules = self.rules.rules();
        let mut reasons = rules.apply(&snapshots, clock::now(), &TimeZone::system());
        if !self.all {
            for (place, source) in newest {
                if reasons[place].is_empty() {
                    reasons[place].push(Reason::Newest(source));
                }
            }
        }
        let decisions = snapshots.into_iter().zip(reasons);
        let decisions = decisions.map(|(snapshot, reasons)| Decision {
            root: snapshot.root,
            record: Some(snapshot.record),
            is_damaged: snapshot.is_damaged,
            reasons,
        });
        Ok(decisions.collect())
    }

    /// Returns the named snapshots. Fails if they include the newest data of a source.
    fn named(
        &self,
        store: &Store,
        snapshots: &[ListedSnapshot],
        newest: &BTreeMap<usize, String>,
    ) -> Result<Vec<Decision>, CliError> {
        let roots = self.snapshots.iter().map(|named| resolve(named, store));
        let roots = roots.collect::<Result<BTreeSet<Cid>, _>>()?;
        for root in &roots {
            if !forget::is_forgettable(store, root)? {
                return Err(
                    CliError::failed(format!("{root} is not the CID of a snapshot"))
                        .with_hint("`souverain list` lists the snapshots; nothing was forgotten"),
                );
            }
        }
        for (&place, source) in newest {
            let newest = &snapshots[place];
            // A copy with other recipients contains the same data.
            let mut copies = snapshots.iter().filter(|other| other.has_same_data(newest));
            if !self.all && copies.all(|copy| roots.contains(&copy.root)) {
                let is_later_damaged = snapshots[place + 1..].iter().any(|later| later.is_damaged);
                let newest_of = match !newest.is_damaged && is_later_damaged {
                    true => "newest undamaged snapshot",
                    false => "newest snapshot",
                };
                let message = format!(
                    "{} is the {newest_of} of {}",
                    newest.root,
                    Printable(source)
                );
                return Err(CliError::failed(message)
                    .with_hint("add `--all` to forget it anyway; nothing was forgotten"));
            }
        }
        let decisions = roots.into_iter().map(|root| {
            let listed = snapshots.iter().find(|listed| listed.root == root);
            Decision {
                root,
                record: listed.map(|listed| listed.record.clone()),
                is_damaged: listed.is_some_and(|listed| listed.is_damaged),
                reasons: Vec::new(),
            }
        });
        Ok(decisions.collect())
    }
}

/// Also finds a snapshot whose blocks were pruned, if its keys still exist.
fn resolve(named: &SnapshotRef, store: &Store) -> Result<Cid, CliError> {
    named.resolve_unique(store).or_else(|unknown| {
        let mut readable = catalog::unerased(store)?.into_iter().map(|(root, _)| root);
        let found = readable.find(|root| *named == SnapshotRef::Cid(*root));
        found.ok_or(unknown)
    })
}
