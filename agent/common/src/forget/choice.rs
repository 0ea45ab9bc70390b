//! Decides which snapshots stay, by their names or by rules.

use std::collections::{BTreeMap, BTreeSet};

use cid::Cid;
use delivery::rules::{Holdings, Keep, Pin, Policy, Role, retain};
use jiff::tz::TimeZone;
use snapshot::{
    catalog::{self, ListedSnapshot, circumstances},
    clock, forget, retention,
};
use store::Store;

use super::{Decision, Options, doubts, holdings, subscribed};
use crate::{
    Error, ErrorCode, Session,
    export::spared,
    input::SnapshotRef,
    text::{Printable, SourceLabels},
};

impl Options {
    pub(super) fn decide(&self, session: &Session, store: &Store) -> Result<Vec<Decision>, Error> {
        let labels = &SourceLabels::read(store)?;
        if !self.snapshots.is_empty() {
            return self.named(session, store, &catalog::listed(store)?, labels);
        }

        let policy = &self.policy(session)?;
        let now = clock::now();
        let mut holdings = holdings::read(session, store, &self.scope, policy)?;
        if self.accept_gap {
            let is_covered = |snapshot: &ListedSnapshot| policy.rules.covers(snapshot);
            circumstances::accept_times_in(&mut holdings.snapshots, now, is_covered);
        }
        doubts::warn_of_clock(session, &holdings, policy, labels)?;

        let pins = self.pins(session, store, policy)?;
        let kept = retain(&holdings, &pins, policy, &now.to_zoned(TimeZone::system()));
        self.rules
            .refuse_unknown_tags(&Vec::from_iter(kept.iter().map(|(one, _)| *one)))?;
        let decisions = kept.into_iter().map(|(snapshot, reasons)| {
            Decision::new(snapshot.root, Some(snapshot), reasons, labels)
        });
        let decisions: Vec<_> = decisions.collect();
        doubts::explain_losses(session, &decisions, policy)?;
        Ok(decisions)
    }

    fn policy(&self, session: &Session) -> Result<Policy, Error> {
        let role = match self.scope.series {
            Some(_) => Role::Subscriber,
            None if tlog::hosted::is_hosted(&session.home()?) => Role::Server,
            None => Role::Owner,
        };
        Ok(Policy {
            role,
            rules: self.rules.rules(self.tag.as_ref()),
            plan: self.plan.clone(),
            thins: self.scope.thins,
            has_orphans: self.scope.has_orphans,
            forgets_newest: self.all,
        })
    }

    fn pins(&self, session: &Session, store: &Store, policy: &Policy) -> Result<Vec<Pin>, Error> {
        let home = session.home()?;
        let mut pins = self.scope.pins.clone();
        pins.extend(spared::roots(&home)?.into_iter().map(|root| Pin {
            root,
            reason: Keep::LostFiles,
        }));
        if policy.role != Role::Subscriber && policy.plan.is_none() {
            pins.extend(subscribed::all_pins(&home, &catalog::listed(store)?)?);
        }
        Ok(pins)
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
            let holdings = Holdings {
                deliveries,
                ..Holdings::default()
            };
            let newest = holdings.newest_of_plans();
            let named = snapshots
                .iter()
                .filter(|one| !one.is_damaged && roots.contains(&one.root));
            for (root, plan) in named.filter_map(|one| newest.get_key_value(&one.root)) {
                let reason = Keep::NewestOfPlan((*plan).to_owned());
                let text = format!("{root} is the {}", Printable(&reason.to_string()));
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
