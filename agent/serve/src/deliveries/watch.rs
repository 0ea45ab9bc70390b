//! Work of the monitor for deliveries: it states promises, finds incidents, and ends departures.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::Arc,
    thread,
    time::Duration,
};

use delivery::{
    Promise,
    account::Departure,
    subscription::{self, Trouble},
};
use operations::{status::Node, text::Printable};

use super::{bucket, leaving, with_account};
use crate::{
    Failure, Refusal, ServeError, Service, Time,
    alerts::{Finding, Key, Kind},
    error::Result,
    plans,
    tenants::{Stamp, Tenant, stamps},
};

/// Interval for checking a home with subscriptions, and that of a tenant that leaves. The server has few of them.
const SHORT_INTERVAL: Duration = Duration::from_secs(15);
/// Interval for checking a home that only gets deliveries. The server can have thousands.
pub(crate) const LONG_INTERVAL: Duration = Duration::from_secs(6 * 60 * 60);

/// Promises of the plans in the home of the server, at one time.
#[derive(Default)]
pub(crate) struct Promises {
    /// State of the file of the plans.
    pub(crate) stamps: Vec<Stamp>,
    current: BTreeMap<String, Promise>,
    /// Plans that have stopped delivering while this server ran. Other promises can be those of another home's plans.
    ended: BTreeSet<String>,
}

impl Promises {
    /// Reads the plans again if they have changed.
    pub(crate) fn refresh(&mut self, service: &Service) {
        let stamps = stamps(&service.tenants.own_home, &[plans::FILE]);
        if stamps == self.stamps {
            return;
        }
        self.stamps = stamps;
        // An invalid file ends no promise. Its runs fail, which has its incident.
        if let Ok(current) = promises(service) {
            let earlier = std::mem::replace(&mut self.current, current);
            self.ended.extend(earlier.into_keys());
            self.ended.retain(|plan| !self.current.contains_key(plan));
        }
    }

    /// Returns a text that changes with the promises, and is the same on all servers.
    pub(crate) fn fingerprint(&self) -> String {
        blake3::hash(serde_json::json!(self.current).to_string().as_bytes()).to_string()
    }

    /// Writes the promises into the log of a tenant. Unless `are_new`, adds only missing ones: a run may have stated newer ones.
    pub(crate) fn state(&self, service: &Service, tenant: &Tenant, are_new: bool) -> Result<()> {
        let stated = &tenant.account.promises;
        let is_served = tenant.account.id.is_some()
            && tenant.has_key
            && !tenant.settings.suspended
            && tenant.account.leaving.is_none();
        let changed = Vec::from_iter(self.current.iter().filter(|(plan, new)| {
            is_served
                && stated
                    .get(*plan)
                    .is_none_or(|(old, _)| are_new && old != *new)
        }));
        let ended = self.ended.iter();
        let ended = Vec::from_iter(ended.filter(|plan| are_new && stated.contains_key(*plan)));
        if changed.is_empty() && ended.is_empty() {
            return Ok(());
        }
        let _visit = tenant.visit()?;
        // A paused home signs nothing. Its next run states the promise.
        if delivery::rollback::check(&tenant.home).is_err() {
            return Ok(());
        }
        with_account(service, None, tenant, |account| {
            ended
                .iter()
                .try_for_each(|plan| account.end_promise(plan))?;
            (changed.iter()).try_for_each(|(plan, promise)| account.promise(plan, **promise))
        })
    }
}

/// Returns the promise of each plan of the server that delivers to its tenants.
pub(crate) fn promises(service: &Service) -> Result<BTreeMap<String, Promise>> {
    let Some(directory) = service.tenants_directory() else {
        return Ok(BTreeMap::new());
    };
    let plans = operations::plan::read(&service.tenants.own_home);
    let plans = plans.map_err(|error| ServeError::Refused(Refusal::Conflict, error.into()))?;
    let promise = |plan: operations::plan::Plan| {
        let mut named = plan.export.tenant.tenants.iter();
        let is_here = named.all(|path| path.canonicalize().is_ok_and(|path| path == directory));
        Some((plan.name.clone(), is_here.then(|| plan.promise())??))
    };
    Ok(plans.into_iter().filter_map(promise).collect())
}

/// Returns the time after which a home needs another check, although none of its files has changed.
pub(crate) fn interval(tenant: &Tenant, usual: Duration) -> Duration {
    if tenant.has_subscriptions || is_leaving(tenant) {
        SHORT_INTERVAL
    } else if only_gets_deliveries(tenant) {
        LONG_INTERVAL
    } else {
        usual
    }
}

pub(crate) fn only_gets_deliveries(tenant: &Tenant) -> bool {
    tenant.account.id.is_some() && tenant.plans.is_empty()
}

/// Returns the finding for a ticket that a second node has tried.
pub(crate) fn reused_ticket(tenant: &Tenant) -> Option<Finding> {
    let (time, name) = (Time::from_ms(tenant.account.misuse?), &tenant.name);
    let tickets = tenant.account.tickets.iter();
    let first = tickets.rev().find(|ticket| !ticket.refused.is_empty());
    let first = first.and_then(|ticket| ticket.used_by);
    let first = first.map_or("FINGERPRINT".to_owned(), |by| by.to_string());
    Some(Finding::new(
        Kind::TicketReused,
        None,
        Failure::new(
            format!("a ticket that {first} had used was tried again at {time}, and refused"),
            format!(
                "ask the tenant for its fingerprint; if it is {first}, `souverain tenant revoke {name}` ends this incident; \
                 otherwise the ticket was stolen, and `souverain tenant revoke {name} {first}` removes the thief"
            ),
        ),
    ))
}

/// Returns the findings of the subscriptions of a home, as `status` has them.
pub(crate) fn failing_subscriptions(home: &Path) -> Vec<Finding> {
    let unreadable = |error| {
        Finding::new(
            Kind::DeliveryMissed,
            None,
            ServeError::from(error).failure(),
        )
    };
    let subscriptions = match subscription::list(home) {
        Ok(all) => all,
        Err(error) => return vec![unreadable(error)],
    };

    let mut all: Vec<Finding> = Vec::new();
    for subscription in subscriptions {
        let origin = subscription.origin();
        let found = match Node::read(home, &subscription) {
            Ok(node) => node.findings,
            Err(error) => {
                let key = Some(Key::Subscription(origin.to_owned()));
                all.push(Finding {
                    key,
                    ..unreadable(error)
                });
                continue;
            }
        };
        for one in found {
            let (kind, key) = match one.cause {
                // It stops no delivery, and has its own incident.
                Trouble::RoundsForked => continue,
                Trouble::Smaller => (Kind::DeliverySmaller, Key::Loss(origin.to_owned())),
                Trouble::LiveCopy => (Kind::DeliveryMissed, Key::LiveCopies(origin.to_owned())),
                _ => (Kind::DeliveryMissed, Key::Subscription(origin.to_owned())),
            };
            let key = Some(key);
            if all.iter().all(|earlier| earlier.key != key) {
                let failure = Failure::new(Printable(&one.text), Printable(&one.hint).to_string());
                all.push(Finding {
                    key,
                    ..Finding::new(kind, None, failure)
                });
            }
        }
    }
    all
}

/// Signs the statement for a tenant that leaves, once its last deliveries are confirmed.
pub(crate) fn end_departure(service: &Service, tenant: &Arc<Tenant>) -> Result<()> {
    if is_leaving(tenant)
        && let Departure::Left(_) = leaving::finish(service, None, tenant, false)?
    {
        send_statement(service, tenant.clone());
    }
    Ok(())
}

fn is_leaving(tenant: &Tenant) -> bool {
    tenant.account.leaving.is_some() && tenant.account.left().is_none()
}

/// Writes the statement of a departure to the bucket of the tenant. A slow bucket delays nobody.
pub(crate) fn send_statement(service: &Service, tenant: Arc<Tenant>) {
    let session = service.session();
    thread::spawn(move || {
        if let Err(error) = bucket::send_log(session, &tenant) {
            let error = error.failure().error;
            tracing::error!(
                tenant = tenant.name,
                error,
                "cannot send the statement to the bucket"
            );
        }
    });
}
