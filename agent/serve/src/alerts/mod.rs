//! Turns problems into incidents. Each cause gives one alert when its first incident begins, and one when its last one ends.

pub(crate) mod causes;
mod mail;
pub(crate) mod outbox;
mod tracking;
pub(crate) mod transport;
mod webhook;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub(crate) use self::{
    causes::Cause,
    outbox::send_test,
    tracking::{Key, LEADS, Tracked, clean_up, update, update_where},
};
use crate::{Failure, Time, config::Severity, database::Record, tenants::OWN_TENANT, time::new_id};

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
    DeliverySmaller,
    DeliveryStopped,
    TicketReused,
    Test,
}

/// Problem that exists now.
pub(crate) struct Finding {
    pub(crate) kind: Kind,
    pub(crate) subject: Option<String>,
    pub(crate) failure: Failure,
    pub(crate) cause: Option<Cause>,
    pub(crate) key: Option<Key>,
    /// Names of the tenants for which a finding of the roster stands.
    pub(crate) tenants: BTreeSet<String>,
}

impl Finding {
    pub(crate) fn new(kind: Kind, subject: Option<String>, failure: Failure) -> Self {
        Self {
            kind,
            subject,
            failure,
            cause: None,
            key: None,
            tenants: BTreeSet::new(),
        }
    }

    pub(crate) fn caused_by(self, cause: Option<Cause>) -> Self {
        Self { cause, ..self }
    }
}

/// Problem from its beginning to its end.
#[derive(Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub(crate) struct Incident {
    pub(crate) id: String,
    pub(crate) kind: Kind,
    severity: Severity,
    /// Incidents of the server have none.
    pub(crate) tenant: Option<String>,
    /// Name of the plan or the holder, or id of the token.
    pub(crate) subject: Option<String>,
    failure: Failure,
    began: Time,
    ended: Option<Time>,
}

impl Record for Incident {
    const TABLE: &str = "incidents";
}

impl Incident {
    fn new(tenant: Option<&str>, kind: Kind, subject: Option<String>, failure: Failure) -> Self {
        let severity = match kind {
            Kind::Damage | Kind::LogConflict => Severity::Critical,
            Kind::LowDiskSpace | Kind::TokenExpires | Kind::Test => Severity::Warning,
            Kind::RunFailed
            | Kind::RunMissed
            | Kind::InvalidSettings
            | Kind::AgentFailed
            | Kind::CopyFailed
            | Kind::DeliveryMissed
            | Kind::DeliverySmaller
            | Kind::DeliveryStopped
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
            Kind::InvalidSettings => "a home or its settings cannot be read",
            Kind::AgentFailed => "the agent failed",
            Kind::CopyFailed => "a copy or its check failed",
            Kind::DeliveryMissed => "a delivery was missed",
            Kind::DeliverySmaller => "a delivery has lost data",
            Kind::DeliveryStopped => "deliveries have stopped",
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

    fn is_hosted(&self) -> bool {
        self.tenant.as_ref().is_some_and(|name| name != OWN_TENANT)
    }
}
