//! Delivers the alerts of each channel in order, and retries until the channel accepts them.

use std::{sync::Arc, thread, time::Duration};

use network::retry::Backoff;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Incident, Kind, transport};
use crate::{
    Failure, ServeError, Service, Time,
    config::{Channel, Config, Severity},
    database::{Record, Tables},
    error::{Missing, Refusal, Result, not_found},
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

/// Delivers the alerts of all channels until the process ends, whenever this server leads and `is_responsible` returns true.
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
        let delivered = deliver_all(service, channel);
        let is_outage = delivered.as_ref().is_err_and(ServeError::is_outage);
        if service.report("deliver an alert", delivered).is_some() || is_outage {
            backoff.reset();
        }
        thread::sleep(backoff.next_delay());
    }
}

fn deliver_all(service: &Service, channel: &str) -> Result<()> {
    // An alert that the receiver always refuses must not block others. Only the end of an incident waits for its beginning.
    // Its id can be the lower one if the clocks of two servers differ.
    let next = "id IN (SELECT coalesce(min(id) FILTER (WHERE json -> 'incident' ->> 'ended' IS NULL), min(id))
            FROM deliveries WHERE channel = ?1 GROUP BY json -> 'incident' ->> 'id')
        AND channel = ?1 ORDER BY CAST(json ->> 'attempts' AS BIGINT) NULLS FIRST, id";
    while let Some(_duty) = service.leadership.begin_duty()
        && let Some(mut delivery) = service
            .database
            .read()
            .first::<Delivery>(next, &[&channel])?
    {
        store::backing::check_leases()?;
        let sent = send(service, &delivery);
        delivery.attempts += 1;
        let record = |tables: Tables<'_>| {
            record_attempt(service, tables, channel, &sent)?;
            match sent {
                Ok(()) => {
                    tables.delete::<Delivery>("channel = ? AND id = ?", &[&channel, &delivery.id])
                }
                Err(_) => tables.put(&delivery),
            }
        };
        // Without the record, the alert would be sent again after an outage.
        while let Err(error) = service.database.write(record) {
            if !error.is_outage() {
                return Err(error);
            }
            thread::sleep(POLL_INTERVAL);
        }
        sent?;
    }
    Ok(())
}

/// Sends a test alert at once, whatever the minimum severity of the channel.
pub(crate) fn send_test(service: &Service, channel: &str) -> Result<()> {
    let failure = Failure::new("none; this is a test", "nothing needs to be done");
    let incident = Incident::new(None, Kind::Test, None, failure);
    let delivery = Delivery {
        id: new_id(),
        channel: channel.to_owned(),
        incident,
        attempts: 0,
    };
    let sent = send(service, &delivery);
    service
        .database
        .write(|tables| record_attempt(service, tables, channel, &sent))?;
    sent
}

fn send(service: &Service, delivery: &Delivery) -> Result<()> {
    let name = &delivery.channel;
    let channel = find_channel(service, name)?;
    transport::send(&channel.transport, &delivery.id, &delivery.incident).map_err(|reason| {
        Refusal::Unavailable.with(
            format!("cannot send the alert to {name}: {reason}"),
            format!(
                "check [alerts.{name}] in serve.toml; `souverain alert test {name}` tries again"
            ),
        )
    })
}

fn record_attempt(
    service: &Service,
    tables: Tables<'_>,
    name: &str,
    sent: &Result<()>,
) -> Result<()> {
    tables.put(&ChannelStatus {
        last_attempt: Some(Time::now()),
        failure: sent.as_ref().err().map(ServeError::failure),
        ..ChannelStatus::of(tables, name, find_channel(service, name)?)?
    })
}

fn find_channel<'a>(service: &'a Service, name: &str) -> Result<&'a Channel> {
    service
        .config
        .alerts
        .get(name)
        .ok_or_else(|| not_found(Missing::Channel))
}
