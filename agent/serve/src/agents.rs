//! Keeps an agent running for each tenant with a plan that asks for one, and for a home with subscriptions.

use std::{fs, sync::Arc, time::Duration};

use network::control::Client;

use crate::{
    Failure, Service,
    error::{Result, at},
    process::{self, Process},
    tenants::Tenant,
    time::new_id,
};

/// Time until an agent that failed starts again. A killed agent starts at once.
const RETRY_DELAY: Duration = Duration::from_secs(60);

/// Starts the agents that these tenants want, and stops all others that a server started.
pub(crate) fn supervise(service: &Service, tenants: &[Arc<Tenant>]) {
    if service.database.is_shared() {
        return;
    }
    let wanted: Vec<_> = tenants.iter().filter(|tenant| is_wanted(tenant)).collect();
    for entry in fs::read_dir(service.path("agents"))
        .into_iter()
        .flatten()
        .flatten()
    {
        let process = Process(entry.path());
        let tenant = wanted
            .iter()
            .find(|tenant| entry.file_name() == *tenant.name);
        let started_with = fs::read_to_string(process.0.join("arguments")).unwrap_or_default();
        if tenant.is_some_and(|tenant| arguments(tenant).join("\n") == started_with) {
            continue;
        }
        if process.is_running() {
            process.stop();
        } else {
            service.report("remove the output of an agent", process.remove());
        }
    }
    for tenant in wanted {
        service.report("start an agent", start(service, tenant));
    }
}

/// Returns the addresses of the agent that the server runs for a tenant.
pub(crate) fn addresses(service: &Service, tenant: &Tenant) -> Vec<String> {
    let running = is_wanted(tenant)
        .then(|| process(service, tenant))
        .filter(Process::is_running);
    running
        .iter()
        .flat_map(Process::objects)
        .filter_map(|object| Some(object["address"].as_str()?.to_owned()))
        .collect()
}

/// Returns the error with which the agent of a tenant ended, or `None` while the agent starts.
pub(crate) fn outcome(service: &Service, tenant: &Tenant) -> Option<Result<(), Failure>> {
    if !is_wanted(tenant) || Client::connect(&tenant.home).is_some() {
        return Some(Ok(()));
    }
    if service.database.is_shared() {
        return Some(Err(Failure::new(
            "a server with `--state` runs no agent, because an agent needs a local home",
            "remove `agent` from the plans, and subscribe from a node with a disk",
        )));
    }
    process(service, tenant)
        .objects()
        .find_map(|object| process::failure(&object))
        .map(Err)
}

pub(crate) fn is_wanted(tenant: &Tenant) -> bool {
    let is_planned = tenant.plans.values().any(|plan| plan.settings.agent);
    !tenant.settings.suspended && (is_planned || tenant.has_subscriptions)
}

fn start(service: &Service, tenant: &Tenant) -> Result<()> {
    let process = process(service, tenant);
    if process.is_running() {
        return Ok(());
    }
    let age = process
        .0
        .metadata()
        .ok()
        .and_then(|found| found.modified().ok()?.elapsed().ok());
    match outcome(service, tenant) {
        // The operator runs an agent.
        Some(Ok(())) => return Ok(()),
        Some(Err(_)) if age.is_some_and(|age| age < RETRY_DELAY) => return Ok(()),
        _ => process.prepare()?,
    }
    let arguments = arguments(tenant);
    fs::write(process.0.join("arguments"), arguments.join("\n")).map_err(at(&process.0))?;
    tracing::info!(tenant = tenant.name, "starting the agent");
    process.start(service.command(tenant)?, &new_id(), &arguments)
}

fn process(service: &Service, tenant: &Tenant) -> Process {
    Process(service.path("agents").join(&tenant.name))
}

fn arguments(Tenant { settings, .. }: &Tenant) -> Vec<String> {
    let limits = settings
        .quota
        .bandwidth
        .iter()
        .flat_map(|rate| ["upload", "download"].map(|way| format!("--limit-{way}={rate}")));
    let listen = settings
        .listen
        .iter()
        .map(|address| format!("--listen={address}"));
    ["agent", "run"]
        .map(str::to_owned)
        .into_iter()
        .chain(limits)
        .chain(listen)
        .collect()
}
