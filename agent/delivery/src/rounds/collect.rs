//! Compares the hosted logs with the leaves of the last round.

use std::collections::BTreeMap;

use protocol::block::sha256;
use tlog::{excerpt, now_ms};

use super::{Growths, growth, hold, own::Names, reading};
use crate::{
    DeliveryError,
    format::round::{Change, FreshPlans, Label, Leaf, LeafOutcome, Leaves},
    homes,
    roster::{Heads, State, Tenant},
};

pub(super) struct Collector<'a> {
    /// Origin of the log of rounds.
    pub(super) origin: &'a str,
    pub(super) leaves: &'a Leaves,
    pub(super) names: &'a mut Names,
    /// Homes that need not be opened.
    pub(super) unchanged: Heads,
    pub(super) growths: &'a Growths,
    /// Short promises for the new leaves. A leaf without an entry keeps its own.
    pub(super) fresh: BTreeMap<Label, FreshPlans>,
}

impl Collector<'_> {
    /// Returns the changes for the tenants of the roster. A home that cannot be read or trusted keeps its last leaf.
    pub(super) fn changes(&mut self, tenants: &[Tenant]) -> Result<Vec<Change>, DeliveryError> {
        let mut changes = BTreeMap::<Label, Change>::new();
        let mut outcome_of_others = LeafOutcome::Removed;
        for tenant in tenants {
            let read = self.change(tenant)?;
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
                if change.outcome == LeafOutcome::Removed {
                    self.fresh.insert(*label, FreshPlans::new());
                }
                if (change.root, change.outcome) == (leaf.root, leaf.outcome) {
                    changes.remove(label);
                }
            }
        }
        Ok(changes.into_values().collect())
    }

    /// Fails if the home cannot be fetched from a shared state: an outage must not show as a stopped tenant.
    fn change(&mut self, tenant: &Tenant) -> Result<Option<Change>, DeliveryError> {
        let is_doubtful = tenant.defect.is_some() || tenant.is_behind || hold::is_restored(tenant);
        if !is_doubtful && let Some(change) = self.repeat(tenant).or_else(|| self.grow(tenant)) {
            self.fresh.insert(change.label, fresh_plans(tenant));
            return Ok(Some(change));
        }
        let _visit = homes::visit(&tenant.path)?;
        match self.read(tenant, is_doubtful) {
            Err(error) if !store::backing::is_outage(&error) => {
                tracing::warn!(%error, tenant = tenant.name, "cannot read a log for the round");
                Ok(None)
            }
            read => read,
        }
    }

    fn read(
        &mut self,
        tenant: &Tenant,
        is_doubtful: bool,
    ) -> Result<Option<Change>, DeliveryError> {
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
            Some(leaf) if hold::only_waits(tenant) => {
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
        let facts = reading::facts(&log, from..head.size)?;
        // The times of the roster say nothing about a log that lacks its deliveries.
        if !is_doubtful
            && let Some(known) = &tenant.checkpoint
            && excerpt::contains(&log, known.size, &known.root)?
        {
            self.fresh.insert(label, fresh_plans(tenant));
        }
        Ok(Some(Change {
            label,
            size: head.size,
            root: head.root,
            outcome: if is_doubtful {
                LeafOutcome::Stopped
            } else {
                outcome(tenant)
            },
            facts,
            restarts,
        }))
    }

    /// Returns the last leaf with the present outcome, if the log and the name of the tenant are the same.
    fn repeat(&self, tenant: &Tenant) -> Option<Change> {
        let head = *self.unchanged.get(&tenant.path)?;
        let known = tenant.checkpoint.as_ref()?;
        let (label, name) = self.names.logs.get(origin(&known.note))?;
        let label = label.parse().ok()?;
        let leaf = self.leaf(&label)?;
        (*name == tenant.name && head == (leaf.size, leaf.root) && known.root == leaf.root)
            .then(|| with_outcome(label, leaf, outcome(tenant)))
    }

    /// Returns the change that the round has read already, if it leads from the last leaf to the present end of the log.
    fn grow(&mut self, tenant: &Tenant) -> Option<Change> {
        let growth = growth::find(self.growths, self.origin, tenant)?;
        let label = growth.label;
        if self.unchanged.get(&tenant.path) != Some(&growth.head)
            || self.leaf(&label).map(|leaf| (leaf.size, leaf.root)) != growth.base
            || self.known_label(tenant).is_some_and(|known| known != label)
        {
            return None;
        }
        self.names.logs.insert(
            growth.origin.clone(),
            (label.to_string(), tenant.name.clone()),
        );
        let (size, root) = growth.head;
        Some(Change {
            label,
            size,
            root,
            outcome: outcome(tenant),
            facts: growth.facts.clone(),
            restarts: false,
        })
    }

    /// Returns an empty leaf for a tenant whose label is lost with its home. It is removed when that is back.
    fn stand_in(&mut self, tenant: &Tenant) -> Change {
        let log = tenant
            .checkpoint
            .as_ref()
            .map_or("", |one| origin(&one.note));
        let path = store::backing::portable_path(&tenant.path);
        let key = format!("{} {log} {}", self.origin, path.display());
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

fn fresh_plans(tenant: &Tenant) -> FreshPlans {
    let promised = tenant.plans.iter().filter(|one| one.promise.is_some());
    promised
        .filter_map(|one| Some((one.plan.clone(), one.freshness?)))
        .collect()
}

pub(super) fn origin(checkpoint: &[u8]) -> &str {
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
