//! Begins and ends incidents, so that they match the findings.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{
    Cause, Finding, Incident, Kind,
    causes::{self, Role},
    outbox::{self, Audience},
};
use crate::{
    Service, Time,
    database::{Record, Tables},
    error::Result,
    time::DAY,
};

/// Condition in SQL for the incidents of which the operator gets alerts.
pub(crate) const LEADS: &str = "json ->> 'role' IS DISTINCT FROM 'part'";
/// Time for which ended incidents are kept, in seconds.
const KEPT_TIME: i64 = 30 * DAY;

/// Stored incident. The additional fields can name any tenant, so alerts and API responses leave them out.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Tracked {
    #[serde(flatten)]
    pub(crate) incident: Incident,
    pub(super) cause: Option<Cause>,
    #[serde(default)]
    pub(super) role: Role,
    pub(crate) key: Option<Key>,
    /// See [`Finding::tenants`].
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) tenants: BTreeSet<String>,
}

impl Record for Tracked {
    const TABLE: &str = Incident::TABLE;
}

/// Distinguishes findings that have the same subject.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Key {
    /// Origin of the operator's log.
    Subscription(String),
    /// Origin of the operator's log, for a delivery that has lost data.
    Loss(String),
    /// Origin of the operator's log, for the live copies and the command of its subscription.
    LiveCopies(String),
    /// Group in the roster. Tenants that join some groups later have a `wave` of their own.
    Roster { group: String, wave: String },
}

/// Begins an incident for each new finding, and ends the other open incidents of these kinds, except those of the roster.
pub(crate) fn update(
    service: &Service,
    tables: Tables<'_>,
    tenant: Option<&str>,
    kinds: &[Kind],
    findings: Vec<Finding>,
) -> Result<()> {
    let is_covered = |open: &Tracked| kinds.contains(&open.incident.kind) && !open.is_of_roster();
    update_where(service, tables, tenant, is_covered, findings)
}

/// Begins an incident for each new finding, and ends the other open incidents that `is_covered` accepts.
///
/// Most findings of hosted tenants that have a cause reach the operator only with the next [`causes::settle`], all at once.
pub(crate) fn update_where(
    service: &Service,
    tables: Tables<'_>,
    tenant: Option<&str>,
    is_covered: impl Fn(&Tracked) -> bool,
    findings: Vec<Finding>,
) -> Result<()> {
    let mut found = Vec::from_iter(findings.into_iter().map(|one| Tracked::new(tenant, one)));
    found.iter_mut().for_each(|new| new.name_home(service));
    let mut unsettled = BTreeSet::new();
    let all: Vec<Tracked> = match tenant {
        Some(name) => tables.all("ended IS NULL AND tenant = ?", &[&name])?,
        None => tables.all("ended IS NULL AND tenant IS NULL", &[])?,
    };
    for mut open in all {
        if open.role == Role::Summary || !is_covered(&open) {
            continue;
        }
        if let Some(new) = found.extract_if(.., |new| new.is_same(&open)).last() {
            open.continue_as(service, tables, new)?;
        } else if open.role == Role::Lead && open.cause.is_some() && !open.incident.is_hosted() {
            open.role = Role::Summary;
            tables.put(&open)?;
            unsettled.extend(open.cause);
        } else {
            open.end(service, tables)?;
        }
    }
    for new in found {
        new.announce(service, tables, new.audience())?;
        if !new.incident.is_hosted() || new.incident.kind == Kind::RunFailed {
            unsettled.extend(new.cause);
        }
    }
    (unsettled.iter()).try_for_each(|cause| causes::settle(service, tables, Some(cause)))
}

/// Ends the incidents of removed tenants, and deletes old incidents with their undelivered alerts.
pub(crate) fn clean_up(service: &Service, tables: Tables<'_>, now: Time) -> Result<()> {
    for open in tables.all::<Tracked>("ended IS NULL AND tenant LIKE '% (removed)'", &[])? {
        open.end(service, tables)?;
    }
    tables.delete::<Incident>("ended < ?", &[&(now + -KEPT_TIME)])?;
    tables.execute(
        "DELETE FROM deliveries WHERE json -> 'incident' ->> 'id' NOT IN (SELECT id FROM incidents)",
        &[],
    )
}

impl Tracked {
    pub(super) fn new(tenant: Option<&str>, finding: Finding) -> Self {
        Self {
            incident: Incident::new(tenant, finding.kind, finding.subject, finding.failure),
            role: finding.cause.as_ref().map_or(Role::Lead, |_| Role::Part),
            cause: finding.cause,
            key: finding.key,
            tenants: finding.tenants,
        }
    }

    pub(crate) fn is_of_roster(&self) -> bool {
        matches!(self.key, Some(Key::Roster { .. }))
    }

    pub(super) fn end(mut self, service: &Service, tables: Tables<'_>) -> Result<()> {
        self.incident.ended = Some(Time::now());
        self.announce(service, tables, self.audience())
    }

    /// Stores the incident, and queues its alerts.
    pub(super) fn announce(
        &self,
        service: &Service,
        tables: Tables<'_>,
        audience: Audience,
    ) -> Result<()> {
        let incident = &self.incident;
        if self.role != Role::Part {
            tracing::warn!(
                incident = incident.id,
                error = incident.failure.error,
                "{}",
                incident.title()
            );
        }
        tables.put(self)?;
        outbox::queue(service, tables, incident, audience)
    }

    fn audience(&self) -> Audience {
        match self.role {
            Role::Part => Audience::Tenant,
            Role::Lead | Role::Summary => Audience::All,
        }
    }

    /// Returns true if both describe one problem. With a subject, the kind is ignored: a plan that misses a
    /// run and then fails has one incident.
    fn is_same(&self, other: &Self) -> bool {
        self.key == other.key
            && self.incident.subject == other.incident.subject
            && (self.incident.subject.is_some() || self.incident.kind == other.incident.kind)
    }

    /// Updates an open incident with the current tenants, text and cause of its problem.
    fn continue_as(&self, service: &Service, tables: Tables<'_>, new: Self) -> Result<()> {
        let mut next = Self {
            tenants: new.tenants,
            ..self.clone()
        };
        let is_other_error = new.incident.failure.error != self.incident.failure.error;
        // A run has failed for lack of space, even if there is space by now.
        let is_past = self.incident.kind == Kind::RunFailed && self.cause == Some(Cause::DiskSpace);
        if is_other_error || !is_past {
            next.cause = new.cause;
        }
        if is_other_error {
            next.incident.failure = new.incident.failure;
        }
        if next.role == Role::Part && next.cause.is_none() {
            next.role = Role::Lead;
            return next.announce(service, tables, Audience::Operator);
        }
        if next != *self {
            tables.put(&next)?;
        }
        Ok(())
    }

    /// Adds `--home` to the hint of a hosted tenant. Otherwise, the operator would run the command in the home of the server.
    fn name_home(&mut self, service: &Service) {
        let incident = &mut self.incident;
        if incident.is_hosted()
            && let (Some(name), Some(hint)) = (&incident.tenant, &mut incident.failure.hint)
            && let Some(directory) = service.tenants_directory()
            && !hint.contains("`souverain tenant ")
            && !hint.contains("--home")
        {
            let home = store::backing::portable_path(&directory.join(name));
            let command = format!("`souverain --home {} ", home.display());
            *hint = hint.replace("`souverain ", &command);
        }
    }
}
