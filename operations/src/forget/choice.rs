//! Decides which snapshots `souverain forget` keeps, by their names or by rules.

use std::collections::{BTreeMap, BTreeSet};

use cid::Cid;
use jiff::tz::TimeZone;
use operations::{
    Error,
    input::SnapshotRef,
    text::{Printable, SourceLabels},
};
use snapshot::{
    catalog::{self, ListedSnapshot, circumstances},
    clock, forget,
    retention::{self, Reason},
};
use store::Store;

use super::{Args, doubts, report::Decision};
use crate::context::Context;

impl Args {
    /// Returns the decisions. `plan` is the name of the running plan, if there is one.
    pub(super) fn decide(
        &self,
        context: &Context,
        store: &Store,
        labels: &SourceLabels,
        plan: Option<&str>,
    ) -> Result<Vec<Decision>, Error> {
        let mut listed = catalog::listed(store)?;
        if !self.snapshots.is_empty() {
            return self.named(context, store, &listed, &newest(&listed, labels));
        }
        let (rules, now) = (self.rules.rules(self.tag.as_ref()), clock::now());
        if self.accept_gap {
            circumstances::accept_times_in(&mut listed, now, |snapshot| rules.covers(snapshot));
        }
        let command = match plan {
            Some(plan) => format!("run `souverain run {} --accept-gap`", Printable(plan)),
            None => "repeat the command with `--accept-gap`".to_owned(),
        };
        doubts::warn_of_clock(context, &rules, &listed, labels, &command)?;
        let reasons = rules.apply(&listed, now, &TimeZone::system());
        let covered = listed.into_iter().zip(reasons);
        let covered = covered.filter(|(snapshot, _)| rules.covers(snapshot));
        let (snapshots, mut reasons): (Vec<_>, Vec<_>) = covered.unzip();
        self.rules.refuse_unknown_tags(&snapshots)?;
        if !self.all {
            for (place, source) in newest(&snapshots, labels) {
                if reasons[place].is_empty() {
                    reasons[place].push(Reason::Newest(source));
                }
            }
        }
        let decisions = snapshots.into_iter().zip(reasons);
        let decisions = decisions.map(|(snapshot, reasons)| Decision {
            root: snapshot.root,
            is_damaged: snapshot.is_damaged,
            lacks_data: snapshot.lacks_data(),
            record: Some(snapshot.record),
            reasons,
        });
        let decisions: Vec<_> = decisions.collect();
        doubts::note_lacking_data(context, &decisions);
        Ok(decisions)
    }

    /// Returns the named snapshots. Fails if they include the newest data of a source.
    fn named(
        &self,
        context: &Context,
        store: &Store,
        snapshots: &[ListedSnapshot],
        newest: &BTreeMap<usize, String>,
    ) -> Result<Vec<Decision>, Error> {
        let roots = self.snapshots.iter().map(|named| resolve(named, store));
        let roots = roots.collect::<Result<BTreeSet<Cid>, _>>()?;
        for root in &roots {
            if !forget::is_forgettable(store, root)? {
                return Err(
                    Error::failed(format!("{root} is not the CID of a snapshot"))
                        .with_hint("`souverain list` lists the snapshots; nothing was forgotten"),
                );
            }
        }
        for (&place, source) in newest {
            let newest = &snapshots[place];
            // A copy with other recipients contains the same data.
            let mut copies = snapshots.iter().filter(|other| other.has_same_data(newest));
            if !self.all && copies.all(|copy| roots.contains(&copy.root)) {
                let (root, source) = (newest.root, Printable(source));
                let later = snapshots[place + 1..].iter().filter(|later| {
                    newest.is_good()
                        && !later.is_good()
                        && !later.sources().is_disjoint(&newest.sources())
                });
                let newest_of = match later.min_by_key(|later| later.is_damaged) {
                    Some(later) if later.is_damaged => "newest undamaged snapshot",
                    Some(_) => {
                        context.ui.caution(format!(
                            "the snapshots of {source} after {root} may lack data"
                        ))?;
                        continue;
                    }
                    None => "newest snapshot",
                };
                return Err(
                    Error::failed(format!("{root} is the {newest_of} of {source}"))
                        .with_hint("add `--all` to forget it anyway; nothing was forgotten"),
                );
            }
        }
        let decisions = roots.into_iter().map(|root| {
            let listed = snapshots.iter().find(|listed| listed.root == root);
            Decision {
                root,
                record: listed.map(|listed| listed.record.clone()),
                is_damaged: listed.is_some_and(|listed| listed.is_damaged),
                lacks_data: listed.is_some_and(ListedSnapshot::lacks_data),
                reasons: Vec::new(),
            }
        });
        Ok(decisions.collect())
    }
}

/// Returns the positions of the snapshots that always stay, each with the label of its source.
fn newest(snapshots: &[ListedSnapshot], labels: &SourceLabels) -> BTreeMap<usize, String> {
    let newest = retention::newest(snapshots).into_iter();
    let newest = newest.map(|(place, name)| {
        let record = &snapshots[place].record;
        let source = record.sources.iter().position(|source| source == name);
        let label = source.and_then(|source| labels.of(record).into_iter().nth(source));
        (place, label.unwrap_or_else(|| name.to_owned()))
    });
    newest.collect()
}

/// Also finds a snapshot whose blocks were pruned, if its keys still exist.
fn resolve(named: &SnapshotRef, store: &Store) -> Result<Cid, Error> {
    named.resolve_unique(store).or_else(|unknown| {
        let mut readable = catalog::unerased(store)?.into_iter().map(|(root, _)| root);
        let found = readable.find(|root| *named == SnapshotRef::Cid(*root));
        found.ok_or(unknown)
    })
}
