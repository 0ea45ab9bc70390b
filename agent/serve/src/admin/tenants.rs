//! Adds and changes tenants for the operator, and warns of doubtful settings.

use std::{
    path::{self, PathBuf},
    sync::Arc,
};

use operations::{Error, Session, input::TimeLimit, text::Printable};
use protocol::size::{self, SizeError};
use snapshot::home::Home;
use tlog::{OwnLog, now_ms};

use super::{Location, warn_of_databases};
use crate::{
    Service, deliveries,
    hosting::{self, Keys},
    tenants::{Tenant, TenantSettings, databases::Databases},
};

#[derive(Clone, Debug, Default, clap::Args)]
pub struct Changes {
    /// Tie the tenant to its rows: the value that names it in the database, or the name of its schema
    #[arg(long, value_name = "VALUE", allow_negative_numbers = true)]
    pub id: Option<String>,
    /// Let the tenant name sources below this directory; can be repeated
    #[arg(long, value_name = "DIR")]
    pub root: Vec<PathBuf>,
    /// Let the tenant use this whole database, or this gateway, Kubo node or peer address; can be repeated
    #[arg(long, value_name = "URL")]
    pub url: Vec<String>,
    /// Limit the encrypted data in the home, such as 500GiB or `unlimited`
    #[arg(long, value_name = "SIZE", value_parser = |text: &str| parse_limit(text, size::parse))]
    pub max_bytes: Option<Limit>,
    /// Limit the number of waiting and running jobs [default: 16]
    #[arg(long, value_name = "N")]
    pub max_jobs: Option<u32>,
    /// Stop jobs after this time [default: 12h]
    #[arg(long, value_name = "TIME")]
    pub max_time: Option<TimeLimit>,
    /// Limit downloads, pulls and the agent, in bytes per second, such as 10MiB or `unlimited`
    #[arg(long, value_name = "RATE", value_parser = |text: &str| parse_limit(text, size::parse_rate))]
    pub max_bandwidth: Option<Limit>,
}

/// Number of bytes, or `None` for no limit.
pub type Limit = Option<u64>;

fn parse_limit(text: &str, parse: fn(&str) -> Result<u64, SizeError>) -> Result<Limit, SizeError> {
    let is_limited = !text.eq_ignore_ascii_case("unlimited");
    is_limited.then(|| parse(text)).transpose()
}

impl Changes {
    pub(super) fn apply(&self, mut settings: TenantSettings) -> Result<TenantSettings, Error> {
        for root in &self.root {
            settings.roots.push(
                path::absolute(root)?
                    .components()
                    .as_path()
                    .display()
                    .to_string(),
            );
        }
        settings.urls.extend_from_slice(&self.url);
        for list in [&mut settings.roots, &mut settings.urls] {
            list.sort();
            list.dedup();
        }
        let quota = &mut settings.quota;
        quota.bytes = self.max_bytes.unwrap_or(quota.bytes);
        quota.jobs = self.max_jobs.or(quota.jobs);
        quota.job_seconds = self
            .max_time
            .map(|limit| limit.0.as_secs().try_into().unwrap_or(u32::MAX))
            .or(quota.job_seconds);
        quota.bandwidth = self.max_bandwidth.unwrap_or(quota.bandwidth);
        Ok(settings)
    }
}

/// Creates the home of a tenant, and that of the server if it is missing.
pub fn add(
    session: &Session,
    location: &Location,
    name: &str,
    keys: Keys,
    changes: &Changes,
) -> Result<Arc<Tenant>, Error> {
    location.create_home_for_tenants(session)?;
    let service = location.open(session)?;
    let settings = changes.apply(TenantSettings::default())?;
    hosting::add_tenant(&service, None, name, changes.id.as_deref(), keys, settings)?;
    if changes.id.is_some() {
        deliveries::rows::bind_or_warn(session, &service, name)?;
    }
    review(session, &service, name)
}

/// Withdraws the roots and URLs in `without`, and then applies the changes.
pub fn set(
    session: &Session,
    service: &Service,
    name: &str,
    changes: &Changes,
    without: &[String],
) -> Result<Arc<Tenant>, Error> {
    if let Some(id) = &changes.id {
        let tenant = service.tenants.find(name)?;
        deliveries::set_id(service, None, &tenant, id)?;
        service.roster()?.catch_up(&tenant.home)?;
        deliveries::rows::bind_or_warn(session, service, name)?;
    }
    change(session, service, name, |old| {
        changes.apply(withdraw(old, without)?)
    })
}

/// Suspends or resumes a tenant.
pub fn set_suspended(
    session: &Session,
    service: &Service,
    name: &str,
    suspended: bool,
) -> Result<Arc<Tenant>, Error> {
    change(session, service, name, |old| {
        Ok(TenantSettings { suspended, ..old })
    })
}

/// Returns the public key of the log of a tenant.
pub fn log_key(session: &Session, tenant: &Tenant) -> Result<String, Error> {
    let home = Home::open(&tenant.home)?;
    Ok(OwnLog::new(&home, session.id.into_bytes())
        .vkey(now_ms())?
        .to_string())
}

fn change(
    session: &Session,
    service: &Service,
    name: &str,
    change: impl FnOnce(TenantSettings) -> Result<TenantSettings, Error>,
) -> Result<Arc<Tenant>, Error> {
    let tenant = service.tenants.find(name)?;
    hosting::set_tenant(service, None, &tenant, |old| change(old?))?;
    review(session, service, name)
}

/// Reads the new settings of a tenant, and warns of them.
fn review(session: &Session, service: &Service, name: &str) -> Result<Arc<Tenant>, Error> {
    let tenant = service.tenants.find(name)?;
    warn_of_doubts(session, &service.tenants.all()?, &tenant)?;
    let databases = Databases::of(&service.tenants)?;
    warn_of_databases(
        session,
        databases.warnings_of_others(&tenant, &tenant.settings.urls),
    )?;
    Ok(tenant)
}

pub(super) fn warn_of_doubts(
    session: &Session,
    all: &[Arc<Tenant>],
    tenant: &Tenant,
) -> Result<(), Error> {
    tenant.doubts(all).iter().try_for_each(|doubt| {
        session.warn(
            "tenant-rights",
            format!("{}: {}", tenant.name, Printable(doubt)),
        )
    })
}

fn withdraw(mut settings: TenantSettings, rights: &[String]) -> Result<TenantSettings, Error> {
    for right in rights {
        let path = path::absolute(right)?;
        if settings
            .roots
            .extract_if(.., |root| path == path::Path::new(root))
            .count()
            + settings.urls.extract_if(.., |url| url == right).count()
            == 0
        {
            return Err(
                Error::usage(format!("the tenant has no root or URL {right}"))
                    .with_hint("`souverain tenant list` prints them"),
            );
        }
    }
    Ok(settings)
}
