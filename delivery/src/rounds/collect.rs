//! Compares the hosted logs with the leaves of the last round.

use std::collections::BTreeMap;

use protocol::block::sha256;
use tlog::{excerpt, now_ms};

use super::{guard, own::Names, reading};
use crate::{
    DeliveryError,
    format::round::{Change, Label, Leaf, LeafOutcome, Leaves},
    roster::{State, Tenant},
};

pub(super) struct Collector<'a> {
    /// Origin of the log of rounds.
    pub(super) origin: &'a str,
    pub(super) leaves: &'a Leaves,
    pub(super) names: &'a mut Names,
}

impl Collector<'_> {
    /// Returns the changes for the tenants of the roster. A home that cannot be read or trusted keeps its last leaf.
    pub(super) fn changes(&mut self, tenants: &[Tenant]) -> Vec<Change> {
        let mut changes = BTreeMap::<Label, Change>::new();
        let mut outcome_of_others = LeafOutcome::Removed;
        for tenant in tenants {
            let read = self.read(tenant).unwrap_or_else(|error| {
                tracing::warn!(%error, tenant = tenant.name, "cannot read a log for the round");
                None
            });
            match (read, self.known_label(tenant)) {
                // A copy of a home has the same label.
                (Some(change), _) => {
                    if changes
                        .get(&change.label)
                        .is_none_or(|twin| twin.outcome == LeafOutcome::Stopped)
                    {
                        changes.insert(change.label, change);
                    }
                }
                (None, Some(label)) => {
                    if let Some(leaf) = self.leaf(&label) {
                        changes
                            .entry(label)
                            .or_insert_with(|| with_outcome(label, leaf, LeafOutcome::Stopped));
                    }
                }
                // Any label could be its own.
                (None, None) => {
                    outcome_of_others = LeafOutcome::Stopped;
                    let stand_in = self.stand_in(tenant);
                    changes.insert(stand_in.label, stand_in);
                }
            }
        }
        for (label, leaf) in &self.leaves.by_label {
            if leaf.outcome != LeafOutcome::Removed {
                let change = changes
                    .entry(*label)
                    .or_insert_with(|| with_outcome(*label, leaf, outcome_of_others));
                if (change.root, change.outcome) == (leaf.root, leaf.outcome) {
                    changes.remove(label);
                }
            }
        }
        changes.into_values().collect()
    }

    fn read(&mut self, tenant: &Tenant) -> Result<Option<Change>, DeliveryError> {
        let is_doubtful = tenant.defect.is_some() || tenant.is_behind || guard::is_restored(tenant);
        let Some(log) = tlog::open_own(&tenant.path)? else {
            return Ok(None);
        };
        let head = log.head();
        let label = match self.label_of(&head.note) {
            Some(label) => label,
            None => reading::label(self.origin, &log)?,
        };
        // An old leaf is better than none, which would hide the tenant from auditors.
        let keeps_leaf = match self.leaf(&label) {
            Some(leaf) if guard::only_waits(tenant) => {
                !excerpt::contains(&log, leaf.size, &leaf.root)?
            }
            leaf => leaf.is_some(),
        };
        if is_doubtful && (tenant.was_removed || keeps_leaf) {
            return Ok(None);
        }
        self.names.logs.insert(
            origin(&head.note).to_owned(),
            (label.to_string(), tenant.name.clone()),
        );
        let (from, restarts) = match self.leaf(&label) {
            Some(leaf) if excerpt::contains(&log, leaf.size, &leaf.root)? => (leaf.size, false),
            leaf => (0, leaf.is_some()),
        };
        Ok(Some(Change {
            label,
            size: head.size,
            root: head.root,
            outcome: if is_doubtful {
                LeafOutcome::Stopped
            } else {
                outcome(tenant)
            },
            facts: reading::facts(&log, from..head.size)?,
            restarts,
        }))
    }

    /// Returns an empty leaf for a tenant whose label is lost with its home. It is removed when that is back.
    fn stand_in(&mut self, tenant: &Tenant) -> Change {
        let log = tenant
            .checkpoint
            .as_ref()
            .map_or("", |one| origin(&one.note));
        let key = format!("{} {log} {}", self.origin, tenant.path.display());
        let label = Label(sha256(key.as_bytes()));
        self.names
            .logs
            .insert(key, (label.to_string(), tenant.name.clone()));
        with_outcome(label, &Leaf::default(), LeafOutcome::Stopped)
    }

    fn leaf(&self, label: &Label) -> Option<&Leaf> {
        self.leaves
            .by_label
            .get(label)
            .filter(|leaf| leaf.outcome != LeafOutcome::Removed)
    }

    fn known_label(&self, tenant: &Tenant) -> Option<Label> {
        self.label_of(&tenant.checkpoint.as_ref()?.note)
    }

    fn label_of(&self, checkpoint: &[u8]) -> Option<Label> {
        self.names.logs.get(origin(checkpoint))?.0.parse().ok()
    }
}

fn origin(checkpoint: &[u8]) -> &str {
    str::from_utf8(checkpoint)
        .unwrap_or_default()
        .lines()
        .next()
        .unwrap_or_default()
}

fn with_outcome(label: Label, leaf: &Leaf, outcome: LeafOutcome) -> Change {
    Change {
        label,
        size: leaf.size,
        root: leaf.root,
        outcome,
        facts: Vec::new(),
        restarts: false,
    }
}

fn outcome(tenant: &Tenant) -> LeafOutcome {
    match tenant.clone().into_status(now_ms()).state {
        State::Stopped => LeafOutcome::Stopped,
        State::Failed | State::Overdue => LeafOutcome::Failed,
        State::NoKey => LeafOutcome::NoKey,
        State::Waiting => LeafOutcome::Waiting,
        State::Suspended => LeafOutcome::Suspended,
        State::Left => LeafOutcome::Left,
        State::NotFetched | State::Delivered | State::Holds => LeafOutcome::Delivered,
    }
}
