//! Turns problems into incidents. Each incident causes one alert when it begins, and one when it ends.

mod mail;
pub(crate) mod outbox;
pub(crate) mod transport;
mod webhook;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub(crate) use self::outbox::send_test;
use crate::{
    Failure, Service, Time,
    config::Severity,
    database::{Record, Tables},
    error::Result,
    time::{DAY, new_id},
};

/// Time for which ended incidents are kept, in seconds.
const KEPT_TIME: i64 = 30 * DAY;

/// Kind of an incident. `log_conflict` is a fork, a rollback or the loss of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = IncidentKind)]
pub(crate) enum Kind {
    RunFailed,
    RunMissed,
    Damage,
    LowDiskSpace,
    LogConflict,
    TokenExpires,
    InvalidSettings,
    AgentFailed,
    CopyFailed,
    DeliveryMissed,
    TicketReused,
    Test,
}

/// Problem that exists now.
pub(crate) struct Finding {
    pub(crate) kind: Kind,
    pub(crate) subject: Option<String>,
    pub(crate) failure: Failure,
}

/// Problem from its beginning to its end.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub(crate) struct Incident {
    pub(crate) id: String,
    pub(crate) kind: Kind,
    severity: Severity,
    /// Incidents of the server have none.
    pub(crate) tenant: Option<String>,
    /// Name of the plan or the holder, or id of the token.
    subject: Option<String>,
    failure: Failure,
    began: Time,
    ended: Option<Time>,
}

impl Record for Incident {
    const TABLE: &str = "incidents";
}

impl Incident {
    fn new(
        tenant: Option<&str>,
        Finding {
            kind,
            subject,
            failure,
        }: Finding,
    ) -> Self {
        let severity = match kind {
            Kind::Damage | Kind::LogConflict => Severity::Critical,
            Kind::LowDiskSpace | Kind::TokenExpires | Kind::Test => Severity::Warning,
            Kind::RunFailed
            | Kind::RunMissed
            | Kind::InvalidSettings
            | Kind::AgentFailed
            | Kind::CopyFailed
            | Kind::DeliveryMissed
            | Kind::TicketReused => Severity::Error,
        };
        Self {
            id: new_id(),
            kind,
            severity,
            tenant: tenant.map(str::to_owned),
            subject,
            failure,
            began: Time::now(),
            ended: None,
        }
    }

    /// Returns a line such as `acme/nightly: a run failed`.
    fn title(&self) -> String {
        let what = match self.kind {
            Kind::RunFailed => "a run failed",
            Kind::RunMissed => "a run was missed",
            Kind::Damage => "data is damaged",
            Kind::LowDiskSpace => "disk space is low",
            Kind::LogConflict => "a log is forked, rolled back or unreadable",
            Kind::TokenExpires => "a token expires",
            Kind::InvalidSettings => "settings cannot be read",
            Kind::AgentFailed => "the agent failed",
            Kind::CopyFailed => "a copy or its check failed",
            Kind::DeliveryMissed => "a delivery was missed",
            Kind::TicketReused => "a ticket was used again",
            Kind::Test => "test alert",
        };
        let place: Vec<&str> = self
            .tenant
            .iter()
            .chain(&self.subject)
            .map(String::as_str)
            .collect();
        let place = if place.is_empty() {
            "server".to_owned()
        } else {
            place.join("/")
        };
        format!("{}{place}: {what}", self.ended.map_or("", |_| "Resolved: "))
    }

    fn text(&self) -> String {
        let hint = self
            .failure
            .hint
            .as_ref()
            .map(|hint| format!("\nHint: {hint}"))
            .unwrap_or_default();
        match self.ended {
            Some(ended) => format!(
                "{}\nIt lasted from {} to {ended}.",
                self.title(),
                self.began
            ),
            None => format!("{}\nError: {}{hint}", self.title(), self.failure.error),
        }
    }

    /// Stores the incident, and queues its alerts.
    fn announce(&self, service: &Service, tables: Tables<'_>) -> Result<()> {
        tracing::warn!(
            incident = self.id,
            error = self.failure.error,
            "{}",
            self.title()
        );
        tables.put(self)?;
        outbox::queue(service, tables, self)
    }
}

/// Begins an incident for each new finding, and ends the other open incidents of these kinds.
pub(crate) fn update(
    service: &Service,
    tables: Tables<'_>,
    tenant: Option<&str>,
    kinds: &[Kind],
    mut findings: Vec<Finding>,
) -> Result<()> {
    let open: Vec<Incident> = tables.all("ended IS NULL AND tenant IS ?", &[&tenant])?;
    for incident in open
        .into_iter()
        .filter(|incident| kinds.contains(&incident.kind))
    {
        // A plan that first misses a run and then fails has one incident.
        let is_same = |finding: &mut Finding| {
            finding.subject == incident.subject
                && (finding.subject.is_some() || finding.kind == incident.kind)
        };
        if findings.extract_if(.., is_same).count() == 0 {
            Incident {
                ended: Some(Time::now()),
                ..incident
            }
            .announce(service, tables)?;
        }
    }
    if let Some(tenant) = tenant
        .filter(|name| *name != crate::tenants::OWN_TENANT)
        .and_then(|name| service.tenants.find(name).ok())
    {
        // Otherwise, the operator would run the command in the home of the server.
        for hint in findings
            .iter_mut()
            .filter_map(|finding| finding.failure.hint.as_mut())
            .filter(|hint| !hint.contains("`souverain tenant ") && !hint.contains("--home"))
        {
            *hint = hint.replace(
                "`souverain ",
                &format!("`souverain --home {} ", tenant.home.display()),
            );
        }
    }
    findings
        .into_iter()
        .try_for_each(|finding| Incident::new(tenant, finding).announce(service, tables))
}

/// Ends the incidents of removed tenants, and deletes old incidents with their undelivered alerts.
pub(crate) fn clean_up(service: &Service, tables: Tables<'_>, now: Time) -> Result<()> {
    for incident in tables.all::<Incident>("ended IS NULL AND tenant LIKE '% (removed)'", &[])? {
        Incident {
            ended: Some(now),
            ..incident
        }
        .announce(service, tables)?;
    }
    tables.delete::<Incident>("ended < ?", &[&(now + -KEPT_TIME)])?;
    tables.execute(
        "DELETE FROM deliveries WHERE json ->> '$.incident.id' NOT IN (SELECT id FROM incidents)",
        &[],
    )
}
