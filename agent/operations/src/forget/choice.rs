//! Decides which snapshots stay, by their names or by rules.

use std::collections::{BTreeMap, BTreeSet};

use cid::Cid;
use jiff::tz::TimeZone;
use snapshot::{
    catalog::{self, ListedSnapshot, circumstances, delivered},
    clock, forget,
    retention::{self, Reason},
};
use store::Store;

use super::{Decision, Options, before_loss, doubts, held, series, subscribed, undelivered};
use crate::{
    Error, ErrorCode, Session,
    export::spared,
    input::SnapshotRef,
    text::{Printable, SourceLabels},
};

impl Options {
    pub(super) fn decide(&self, session: &Session, store: &Store) -> Result<Vec<Decision>, Error> {
        let labels = &SourceLabels::read(store)?;
        let mut listed = catalog::listed(store)?;
        if !self.snapshots.is_empty() {
            return self.named(session, store, &listed, labels);
        }
        if let Some(series) = &self.series {
            listed.retain(|one| {
                series
                    .iter()
                    .any(|own| delivered::is_in_series(&one.record, own))
            });
        }
        series::remove_sources(&mut listed, &self.retired);
        let (rules, now) = (self.rules.rules(self.tag.as_ref()), clock::now());
        if self.accept_gap {
            circumstances::accept_times_in(&mut listed, now, |snapshot| rules.covers(snapshot));
        }
        let command = match &self.plan {
            Some(plan) => format!("run `souverain run {} --accept-gap`", Printable(plan)),
            None => "repeat the command with `--accept-gap`".to_owned(),
        };
        let command = self.series.is_none().then_some(&*command);
        let is_hosted = self.series.is_none() && tlog::hosted::is_hosted(&session.home()?);
        let are_deliveries = self.series.is_some() || (self.plan.is_some() && is_hosted);
        let widened = are_deliveries.then(|| series::widened(&listed, &rules));
        let grouped = widened.as_ref().unwrap_or(&listed);
        let mut reasons = if let Some(thinning) = self.default_rules() {
            thinning.default_reasons(&session.home()?, &listed)?
        } else {
            doubts::warn_of_clock(session, &rules, grouped, labels, command)?;
            let mut reasons = rules.apply(grouped, now, &TimeZone::system());
            if is_hosted && reasons.iter().any(Vec::is_empty) {
                let home = session.open_home()?;
                let mut deliveries = session.account(&home).history()?.deliveries;
                undelivered::keep_displaced(&deliveries, &rules, now, grouped, &mut reasons);
                // The rules of a plan also cover the deliveries of another one that have its name as a tag.
                deliveries
                    .retain(|one| self.plan.as_ref().map_or(!self.all, |own| one.plan != *own));
                undelivered::keep_newest(&deliveries, grouped, &mut reasons);
            }
            reasons
        };
        if let Some(thinning) = &self.thinning {
            thinning.keep_days(&self.rules, &listed, &mut reasons);
        }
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
        let mut spared = self.spared.clone();
        let with_reason = |root| (root, "the deliveries with the lost files".to_owned());
        spared.extend(
            spared::roots(&session.home()?)?
                .into_iter()
                .map(with_reason),
        );
        if self.series.is_none() && self.plan.is_none() {
            spared.extend(subscribed::all_spared(
                &session.home()?,
                &catalog::listed(store)?,
            )?);
        }
        for (root, what) in &spared {
            if let Some(place) = snapshots.iter().position(|one| one.root == *root) {
                reasons[place].push(Reason::Newest(what.clone()));
            }
        }
        held::keep_complete(session, &snapshots, &mut reasons)?;
        // A subscription and the default rules of frequent deliveries know their losses already.
        if self.series.is_none() && self.default_rules().is_none() {
            let command = match &self.plan {
                Some(plan) => format!("souverain run {plan} --accept-smaller"),
                None => "souverain export … --accept-smaller".to_owned(),
            };
            before_loss::keep(session, store, &snapshots, &mut reasons, &command)?;
        }
        let decisions = snapshots.iter().zip(reasons);
        let decisions = decisions.map(|(snapshot, reasons)| {
            Decision::new(snapshot.root, Some(snapshot), reasons, labels)
        });
        let decisions: Vec<_> = decisions.collect();
        // A subscriber cannot export again, and `sync` has its own advice.
        if self.series.is_none() {
            doubts::note_lacking_data(session, &decisions);
        }
        Ok(decisions)
    }

    /// Returns the named snapshots. Fails if they include the newest data of a source, or the newest delivery of a plan.
    fn named(
        &self,
        session: &Session,
        store: &Store,
        snapshots: &[ListedSnapshot],
        labels: &SourceLabels,
    ) -> Result<Vec<Decision>, Error> {
        let roots = self.snapshots.iter().map(|named| resolve(named, store));
        let roots = roots.collect::<Result<BTreeSet<Cid>, _>>()?;
        for root in &roots {
            if !forget::is_forgettable(store, root)? {
                return Err(
                    Error::failed(format!("{root} is not the CID of a snapshot"))
                        .with_code(ErrorCode::NoSuchSnapshot)
                        .with_hint("`souverain list` lists the snapshots; nothing was forgotten"),
                );
            }
        }
        for (place, source) in newest(snapshots, labels) {
            let newest = &snapshots[place];
            // A copy with other recipients contains the same data.
            let mut copies = snapshots.iter().filter(|other| other.has_same_data(newest));
            if !self.all && copies.all(|copy| roots.contains(&copy.root)) {
                let (root, source) = (newest.root, Printable(&source));
                let later = snapshots[place + 1..].iter().filter(|later| {
                    newest.is_good()
                        && !later.is_good()
                        && !later.sources().is_disjoint(&newest.sources())
                });
                let newest_of = match later.min_by_key(|later| later.is_damaged) {
                    Some(later) if later.is_damaged => "newest undamaged snapshot",
                    Some(_) => {
                        session.caution(
                            "newer-lack-data",
                            format!("the snapshots of {source} after {root} may lack data"),
                        )?;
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
        if tlog::hosted::is_hosted(&session.home()?) {
            let home = session.open_home()?;
            let deliveries = match session.account(&home).history() {
                Err(_) if self.all => Vec::new(),
                history => history?.deliveries,
            };
            for (root, series) in undelivered::newest_among(&deliveries, snapshots, &roots) {
                let text = format!("{root} is the newest of {}", Printable(&series));
                if !self.all {
                    return Err(Error::failed(text)
                        .with_hint("add `--all` to forget it anyway; nothing was forgotten"));
                }
                session.note(format!(
                    "{text}: without it, the server's `status` fails until that plan delivers again"
                ));
            }
        }
        subscribed::warn_of_losses(session, &roots)?;
        let decisions = roots.into_iter().map(|root| {
            let listed = snapshots.iter().find(|listed| listed.root == root);
            Decision::new(root, listed, Vec::new(), labels)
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
