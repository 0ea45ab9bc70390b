//! The row that a tenant is bound to.
//!
//! The roster has the binding. `HOME/delivery/row.json` has a copy, for jobs that cannot reach the roster and for a new roster.

use std::{collections::BTreeMap, path::Path};

use owners::tenant::RowMark;
use protocol::log::entry::Action;
use serde::{Deserialize, Serialize};
use snapshot::clock::now_ms;
use tlog::Event;

use super::{Account, Selection};
use crate::{
    DeliveryError, files,
    format::entries::inline,
    recap::ROW_LOST,
    roster::{Roster, RowChange, Tenant},
};

const FILE: &str = "row.json";
/// Time after a restore in which names count. The first runs can read a snapshot or a database that is as old as the backup.
const DOUBT_MS: u64 = 30 * 24 * 60 * 60 * 1000;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Binding {
    /// Row by the name of the plan that has read it, which is empty for an export without one.
    pub rows: BTreeMap<String, BoundRow>,
    /// Time at which the first row was stored, in milliseconds since 1970.
    pub since_ms: Option<u64>,
    /// Ids that the tenant has in earlier deliveries.
    pub former_ids: Vec<String>,
    /// Set until the operator decides.
    pub loss: Option<RowLoss>,
    /// Time of the last restore, if only names can show a new customer, and the operator has not decided about the row since.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restored_ms: Option<u64>,
    /// First row that a changed plan has replaced before any delivery. The change can be a correction or a mistake.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub displaced: Option<BoundRow>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BoundRow {
    /// Hash of the address of the database.
    pub database: String,
    pub mark: RowMark,
}

/// Finding that the id of a tenant no longer leads to its row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RowLoss {
    pub plan: String,
    /// See [`BoundRow::database`].
    pub database: String,
    pub change: RowChange,
}

/// Binding in the roster or in a home. Either can come back from a backup.
#[derive(Serialize, Deserialize)]
struct Stored {
    #[serde(flatten)]
    binding: Binding,
    #[serde(default)]
    revision: u64,
}

impl Stored {
    fn in_roster(tenant: &Tenant) -> Option<Self> {
        serde_json::from_str(tenant.row.as_deref()?).ok()
    }

    fn in_home(tenant: &Tenant) -> Option<Self> {
        files::read_state(&files::path(&tenant.path, FILE)).ok()?
    }

    fn next(tenant: &Tenant, binding: &Binding) -> Self {
        let known = Self::in_roster(tenant)
            .into_iter()
            .chain(Self::in_home(tenant));
        let last = known.map(|one| one.revision).max().unwrap_or(0);
        let mut binding = binding.clone();
        if !binding.rows.is_empty() {
            binding.since_ms.get_or_insert_with(now_ms);
        }
        Self {
            binding,
            revision: last.saturating_add(1),
        }
    }
}

impl Binding {
    pub fn of(tenant: &Tenant) -> Result<Self, DeliveryError> {
        let Some(Stored {
            mut binding,
            revision,
        }) = Stored::in_roster(tenant)
        else {
            return Self::read_copy(&tenant.path);
        };
        // A restored roster must not end a stop: the id can have a new row that looks like the old one.
        // In a shared state, both are restored together, and a round must not fetch each home.
        let can_be_older = store::backing::of(&tenant.path).is_none() || !tenant.stops.is_empty();
        if binding.loss.is_none() && can_be_older {
            let later = Stored::in_home(tenant).filter(|copy| copy.revision > revision);
            binding.loss = later.and_then(|copy| copy.binding.loss);
        }
        Ok(binding)
    }

    /// Returns the default for a home that is not hosted.
    pub fn of_home(home: &Path) -> Result<Self, DeliveryError> {
        let tenant = Roster::of_hosted(home)?.map(|(roster, name)| roster.tenant(&name));
        (tenant.transpose()?.flatten())
            .map_or_else(|| Self::read_copy(home), |tenant| Self::of(&tenant))
    }

    /// Returns the mark that a plan has read, or else another plan's mark from the same database.
    #[must_use]
    pub fn mark(&self, plan: &str, database: &str) -> Option<&RowMark> {
        let own = self.rows.get(plan).filter(|_| !plan.is_empty());
        let row = own.or_else(|| self.rows.values().rfind(|row| row.database == database));
        row.map(|row| &row.mark)
    }

    /// Writes bindings to the roster, in one transaction, and then to the homes that can be written.
    pub fn store(roster: &Roster, bindings: &[(&Tenant, Self)]) -> Result<(), DeliveryError> {
        Self::write(roster, bindings, true).map(drop)
    }

    /// Stores what a round has found, unless the operator has decided about a tenant meanwhile. Returns the names of these tenants.
    pub fn store_findings<'a>(
        roster: &Roster,
        bindings: &[(&'a Tenant, Self)],
    ) -> Result<Vec<&'a str>, DeliveryError> {
        Self::write(roster, bindings, false)
    }

    fn write<'a>(
        roster: &Roster,
        bindings: &[(&'a Tenant, Self)],
        overrules: bool,
    ) -> Result<Vec<&'a str>, DeliveryError> {
        let mut skipped = Vec::new();
        if bindings.is_empty() {
            return Ok(skipped);
        }

        let mut stored = Vec::new();
        let mut rows = Vec::new();
        for (tenant, binding) in bindings {
            let next = Stored::next(tenant, binding);
            rows.push((
                *tenant,
                serde_json::to_string(&next).expect("plain structures serialize"),
            ));
            stored.push((*tenant, next));
        }
        for ((tenant, binding), is_bound) in stored.iter().zip(roster.bind(&rows, overrules)?) {
            if !is_bound {
                skipped.push(tenant.name.as_str());
            } else if tenant.defect.is_none()
                && let Err(error) = files::write_state(&files::path(&tenant.path, FILE), binding)
            {
                tracing::warn!(%error, "cannot copy the binding of a tenant to its home");
            }
        }
        Ok(skipped)
    }

    /// Binds the tenant to the row that a plan has read.
    pub fn bind(&mut self, plan: String, mut row: BoundRow) {
        if self
            .restored_ms
            .is_some_and(|time_ms| now_ms().saturating_sub(time_ms) < DOUBT_MS)
        {
            row.mark.insist_on_names();
        }
        self.rows.insert(plan, row);
    }

    /// Lets another name stop the tenant, until its row is bound again.
    pub fn insist_on_names(&mut self) {
        for row in self.rows.values_mut() {
            row.mark.insist_on_names();
        }
    }

    /// Guards against a loss that a restore has undone, and of which no node has heard.
    pub(crate) fn doubt_rows(roster: &Roster, tenant: &Tenant) -> Result<(), DeliveryError> {
        // A round delivers nothing with a binding that it cannot read.
        let Ok(known) = Self::of(tenant) else {
            return Ok(());
        };
        let mut strict = known.clone();
        strict.insist_on_names();
        if known.loss.is_some() || (strict == known && known.restored_ms.is_none()) {
            return Ok(());
        }
        strict.restored_ms = Some(now_ms());
        Self::store(roster, &[(tenant, strict)])
    }

    /// Stops a tenant again for a loss that a restore has undone. The roster takes the stop from the home.
    pub(crate) fn recall_loss(
        tenant: &Tenant,
        change: RowChange,
        plan: &str,
    ) -> Result<(), DeliveryError> {
        let mut binding = Self::of(tenant)?;
        let row = binding.rows.get(plan).or(binding.rows.values().next());
        binding.loss.get_or_insert(RowLoss {
            plan: plan.to_owned(),
            database: row.map(|row| row.database.clone()).unwrap_or_default(),
            change,
        });
        files::write_state(
            &files::path(&tenant.path, FILE),
            &Stored::next(tenant, &binding),
        )?;
        Roster::write_through(&tenant.path);
        Ok(())
    }

    /// Returns the id that [`Account::release_id`] has replaced with this one.
    #[must_use]
    pub fn released_id(id: &str) -> Option<&str> {
        Some(id.strip_suffix(" left)")?.rsplit_once(" (until ")?.0)
    }

    /// Reads the copy in a home, which can be older than the roster.
    pub fn read_copy(home: &Path) -> Result<Self, DeliveryError> {
        Ok(files::read_state(&files::path(home, FILE))?.unwrap_or_default())
    }
}

impl Account<'_> {
    /// Logs that the tenant has lost its row, so that its nodes can tell a server that was restored from an earlier backup.
    pub fn log_loss(&self, loss: &RowLoss) -> Result<(), DeliveryError> {
        let text = format!("{ROW_LOST}{} {}", loss.change.name(), loss.plan);
        self.record(vec![self.event(Action::CONFIG, inline(text.as_bytes()))])
    }

    /// Logs a decision about the tenant's row, and sets its id. The caller makes sure that no other tenant keeps the id.
    pub fn decide_row(&self, decision: &str, id: &str) -> Result<(), DeliveryError> {
        self.change(|state| {
            self.record(vec![Event {
                details: vec![("id", id.to_owned()), ("row", decision.to_owned())],
                ..self.event(Action::CONFIG, Vec::new())
            }])?;
            let old = state.id.replace(id.to_owned());
            let renamed = |mut selection: Selection| {
                if Some(selection.tenant.value()) == old.as_deref() {
                    selection.tenant = selection.tenant.with_value(id);
                }
                selection
            };
            state.selections = std::mem::take(&mut state.selections)
                .into_iter()
                .map(renamed)
                .collect();
            // A tenant that has a row again can get a new last delivery.
            if let Some(leaving) = state.leaving.as_mut().filter(|one| one.left.is_none()) {
                leaving.since = self.log()?.head().size;
            }
            Ok(())
        })
    }

    /// Frees the id of a tenant that has left and lost its row. The tenant can still fetch its last delivery.
    pub fn release_id(&self, name: &str) -> Result<(), DeliveryError> {
        let id = self.state()?.id.unwrap_or_default();
        self.decide_row("released", &format!("{id} (until {name} left)"))
    }
}

impl Tenant {
    /// Returns the id that [`Account::release_id`] has freed.
    #[must_use]
    pub fn released_id(&self) -> Option<&str> {
        let id = self.id.as_deref().filter(|_| self.has_left)?;
        Binding::released_id(id)
    }
}
