//! Delivers the alerts of each channel in order, and retries until the channel accepts them.

use std::{sync::Arc, thread, time::Duration};

use network::retry::Backoff;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Incident, Kind, transport};
use crate::{
    Failure, Service, Time,
    config::{Channel, Config, Severity},
    database::{Record, Tables},
    error::{Refusal, Result},
    time::new_id,
};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(300);

/// Alert that waits for a channel.
#[derive(Serialize, Deserialize)]
struct Delivery {
    /// Stays the same in each attempt, so that receivers can drop repetitions.
    id: String,
    channel: String,
    incident: Incident,
    #[serde(default)]
    attempts: u32,
}

impl Record for Delivery {
    const TABLE: &str = "deliveries";
}

/// Channel for alerts, with the result of its last delivery.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Channel)]
pub(crate) struct ChannelStatus {
    pub(crate) name: String,
    /// `webhook`, `slack`, `email` or `command`.
    transport: String,
    /// Minimum severity.
    severity: Severity,
    tenant: Option<String>,
    /// Number of alerts that wait.
    pub(crate) pending: usize,
    last_attempt: Option<Time>,
    failure: Option<Failure>,
}

impl Record for ChannelStatus {
    const TABLE: &str = "channels";
}

impl ChannelStatus {
    pub(crate) fn of(tables: Tables<'_>, name: &str, channel: &Channel) -> Result<Self> {
        Ok(Self {
            name: name.to_owned(),
            transport: transport::name(&channel.transport).to_owned(),
            severity: channel.severity,
            tenant: channel.tenant.clone(),
            pending: tables.count::<Delivery>("channel = ?", &[&name])?,
            ..tables.first("name = ?", &[&name])?.unwrap_or_default()
        })
    }
}

/// Channels that get an alert, as far as their own settings let them.
#[derive(Clone, Copy)]
pub(super) enum Audience {
    All,
    Operator,
    Tenant,
    /// Channels that had no alert while the incident had this severity.
    Above(Severity),
}

pub(super) fn queue(
    service: &Service,
    tables: Tables<'_>,
    incident: &Incident,
    audience: Audience,
) -> Result<()> {
    for (name, channel) in &service.config.alerts {
        let is_addressed = match audience {
            Audience::All => true,
            Audience::Operator => channel.tenant.is_none(),
            Audience::Tenant => channel.tenant.is_some(),
            Audience::Above(severity) => channel.severity > severity,
        };
        if is_addressed
            && incident.severity >= channel.severity
            && (channel.tenant.is_none() || channel.tenant == incident.tenant)
        {
            tables.put(&Delivery {
                id: new_id(),
                channel: name.clone(),
                incident: incident.clone(),
                attempts: 0,
            })?;
        }
    }
    Ok(())
}

/// Checks the settings and secrets of all channels, without the network.
pub(crate) fn check(config: &Config) -> Result<()> {
    config.alerts.iter().try_for_each(|(name, channel)| {
        transport::check(&channel.transport).map_err(|reason| {
            Refusal::Invalid.with(
                format!("the channel {name} is invalid: {reason}"),
                "correct it in serve.toml: see docs/serve.md",
            )
        })
    })
}

/// Delivers the alerts of all channels until the process ends, whenever `is_responsible` returns true.
pub(crate) fn spawn(
    service: &Arc<Service>,
    is_responsible: impl Fn() -> bool + Clone + Send + 'static,
) {
    for name in service.config.alerts.keys() {
        let service = service.clone();
        let name = name.clone();
        let is_responsible = is_responsible.clone();
        thread::spawn(move || run(&service, &name, is_responsible));
    }
}

fn run(service: &Service, channel: &str, is_responsible: impl Fn() -> bool) {
    let mut backoff = Backoff::new(POLL_INTERVAL, RETRY_DELAY_MAX);
    loop {
        while !is_responsible() {
            thread::sleep(POLL_INTERVAL);
        }
        let delivered = service.report("deliver an alert", deliver_all(service, channel));
        if delivered.is_some() {
            backoff.reset();
        }
        thread::sleep(backoff.next_delay());
    }
}

fn deliver_all(service: &Service, channel: &str) -> Result<()> {
    // An alert that the receiver always refuses must not block others. Only the end of an incident waits for its beginning.
    let next = "id IN (SELECT min(id) FROM deliveries WHERE channel = ?1 GROUP BY json ->> '$.incident.id')
        AND channel = ?1 ORDER BY json ->> 'attempts', id";
    while let Some(delivery) = service
        .database
        .read()
        .first::<Delivery>(next, &[&channel])?
    {
        let sent = send(service, &delivery);
        service.database.write(|tables| match sent {
            Ok(()) => {
                tables.delete::<Delivery>("channel = ? AND id = ?", &[&channel, &delivery.id])
            }
            Err(_) => tables.put(&Delivery {
                attempts: delivery.attempts + 1,
                ..delivery
            }),
        })?;
        sent?;
    }
    Ok(())
}

/// Sends a test alert at once, whatever the minimum severity of the channel.
pub(crate) fn send_test(service: &Service, channel: &str) -> Result<()> {
    let failure = Failure::new("none; this is a test", "nothing needs to be done");
    let incident = Incident::new(None, Kind::Test, None, failure);
    send(
        service,
        &Delivery {
            id: new_id(),
            channel: channel.to_owned(),
            incident,
            attempts: 0,
        },
    )
}

fn send(
    service: &Service,
    Delivery {
        id,
        channel: name,
        incident,
        ..
    }: &Delivery,
) -> Result<()> {
    let channel = service
        .config
        .alerts
        .get(name)
        .ok_or_else(|| crate::error::not_found(crate::error::Missing::Channel))?;
    let sent = transport::send(&channel.transport, id, incident).map_err(|reason| {
        Refusal::Unavailable.with(
            format!("cannot send the alert to {name}: {reason}"),
            format!(
                "check [alerts.{name}] in serve.toml; `souverain alert test {name}` tries again"
            ),
        )
    });
    let failure = sent.as_ref().err().map(crate::ServeError::failure);
    service.database.write(|tables| {
        tables.put(&ChannelStatus {
            last_attempt: Some(Time::now()),
            failure,
            ..ChannelStatus::of(tables, name, channel)?
        })
    })?;
    sent
}
