//! Use cases of the operator, which work with or without a running server.

pub mod deliveries;
pub mod enrolment;
pub mod files;
pub mod hosted;
pub mod install;
pub mod moving;
mod options;
pub mod removed;
pub mod tenants;

use std::collections::BTreeSet;

use operations::{Error, Session, text::Printable};
use serde::Serialize;

pub use self::options::{Location, ServerOptions};
use crate::{Failure, Server, Service, alerts, server, tenants::databases::Databases};

/// Contents of a valid configuration.
#[derive(Debug, Serialize)]
pub struct Counts {
    pub channels: usize,
    pub plans: usize,
    pub tenants: usize,
}

/// Starts a server. One for tenants creates its own home if that is missing.
pub fn start(session: &Session, options: &ServerOptions) -> Result<Server, Error> {
    options.location.create_home_for_tenants(session)?;
    let service = options.open(session)?;
    if service.config.tenants.is_none()
        && let Some(directory) = service.tenants_directory()
    {
        let directory = directory.display();
        session.note(format!("serving the tenants in {directory}, as before"));
    }
    Ok(Server::start(service)?)
}

/// Checks the configuration, and the settings and plans of all tenants. Warns of each problem before it fails.
pub fn check(session: &Session, service: &Service) -> Result<Counts, Error> {
    let problems = server::check(service)?;
    let (all, databases) = (service.tenants.all()?, Databases::of(&service.tenants)?);
    for tenant in &all {
        tenants::warn_of_doubts(session, &all, tenant)?;
        for plan in tenant.plans.keys() {
            warn_of_databases(session, databases.warnings(tenant, plan))?;
            warn_of_databases(session, databases.unknown_variable(tenant, plan))?;
        }
    }
    for (tenant, failure) in &problems {
        let text = format!("{tenant}: {}", with_hint(failure));
        session.warn("tenant-invalid", Printable(&text))?;
    }
    if !problems.is_empty() {
        return Err(
            Error::failed(format!("tenants with problems: {}", problems.len()))
                .with_hint("correct the files in their homes; other tenants are not affected"),
        );
    }
    Ok(Counts {
        channels: service.config.alerts.len(),
        plans: all.iter().map(|tenant| tenant.plans.len()).sum(),
        tenants: all.len(),
    })
}

/// Lets this process, an agent, send the alerts of its home until it ends. Does nothing without a channel.
pub fn send_alerts_of_agent(session: &Session) -> Result<(), Error> {
    let start = || -> Result<(), Error> {
        let file = std::env::var_os("SOUVERAIN_CONFIG").filter(|path| !path.is_empty());
        let location = Location {
            config: file.map(Into::into),
            tenants: None,
        };
        let mut config = location.config(session)?;
        if !config.alerts.is_empty() {
            alerts::outbox::check(&config)?;
            // Only a server may create this directory.
            config.tenants = None;
            crate::monitor::agent::spawn(Service::open(&session.open_home()?, config, session.id)?);
        }
        Ok(())
    };
    // A wrong channel must not keep a node from fetching its deliveries.
    start().or_else(|error| {
        let text = format!("the agent sends no alerts: {}", with_hint(&error.into()));
        session.warn("alert-failed", Printable(&text))
    })
}

/// Sends a test alert to one channel or to all. Returns the last failure, and warns of earlier ones.
pub fn test_alerts(
    session: &Session,
    service: &Service,
    only: Option<&str>,
    delivered: &mut dyn FnMut(&str) -> Result<(), Error>,
) -> Result<(), Error> {
    let names = service.config.alerts.keys();
    let names: Vec<_> = names
        .filter(|name| only.is_none_or(|only| only == *name))
        .collect();
    let mut last_error = names.is_empty().then(|| {
        Error::failed("there is no channel to test")
            .with_hint("a channel is a table [alerts.NAME] in serve.toml: see docs/serve.md")
    });
    for name in names {
        match alerts::send_test(service, name) {
            Ok(()) => delivered(name)?,
            Err(error) => last_error
                .replace(error.into())
                .map_or(Ok(()), |earlier| session.warn("alert-failed", earlier))?,
        }
    }
    last_error.map_or(Ok(()), Err)
}

/// Reports each distinct warning about a shared database.
fn warn_of_databases(
    session: &Session,
    warnings: impl IntoIterator<Item = Failure>,
) -> Result<(), Error> {
    let lines: BTreeSet<_> = warnings.into_iter().map(|one| with_hint(&one)).collect();
    (lines.iter()).try_for_each(|line| session.warn("shared-database", Printable(line)))
}

fn with_hint(Failure { error, hint, .. }: &Failure) -> String {
    match hint {
        Some(hint) => format!("{error}; {hint}"),
        None => error.clone(),
    }
}
