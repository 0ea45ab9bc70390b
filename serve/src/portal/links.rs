//! Makes links to the portal, and adds the tenants that they are for.

use std::sync::Arc;

use delivery::homes::is_same_id;
use secrecy::ExposeSecret;
use serde::{Deserialize, Serialize};
use snapshot::name::Name;
use utoipa::ToSchema;

use super::PAGE_PATH;
use crate::{
    Service, Time,
    config::Config,
    deliveries::rows,
    error::{Missing, Refusal, Result, not_found},
    hosting::{self, Keys},
    tenants::{Tenant, TenantSettings},
    tokens::{self, Token},
};

/// Request for a link. It needs `tenant` or `tenant_id`, unless the token has a tenant.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewPortalLink {
    /// Name of a tenant that exists.
    tenant: Option<String>,
    /// Value that names the tenant in the database. A new one adds a tenant without a key.
    tenant_id: Option<String>,
    /// Name for a tenant that this request adds. The default is `tenant-ID`. Metrics show it, so it should not name a person.
    name: Option<String>,
    /// `en` or `fr`. The default is the language of the browser.
    #[schema(value_type = Option<String>, pattern = "^(en|fr)$")]
    language: Option<audit::text::Language>,
}

/// Link that opens the portal of one tenant, once.
#[derive(Serialize, ToSchema)]
pub(crate) struct PortalLink {
    /// Secret URL. Redirect the user's browser to it.
    url: String,
    expires: Time,
    /// Name of the tenant.
    tenant: String,
}

/// Returns a link. `id` is that of the request.
pub(crate) fn create(
    service: &Service,
    creator: &Token,
    id: &str,
    request: &NewPortalLink,
) -> Result<PortalLink> {
    let listener = service.last_start()?.url.unwrap_or_default();
    let mut tenant = choose_tenant(service, creator, request)?;
    tenant.require_id()?;
    // The user may be one of a new customer with the same id.
    if let Some(given) = &request.tenant_id {
        rows::check(service, &tenant.name)?;
        if tenant.has_spare_id() {
            tenant = choose_tenant(service, creator, request)?;
        }
        tenant.require_row()?;
        rows::require_holder(service, &tenant, given)?;
        rows::bind(service, Some(&tenant.name));
    }
    let link = tokens::portal::create_link(service, creator, id, &tenant.name)?;
    let language = match request.language {
        None => "",
        Some(audit::text::Language::English) => "&language=en",
        Some(audit::text::Language::French) => "&language=fr",
    };
    let (base, secret) = (public_url(&service.config, listener), link.secret);
    Ok(PortalLink {
        // Browsers do not send the fragment, so no proxy logs it.
        url: format!(
            "{base}{PAGE_PATH}#link={}{language}",
            secret.expose_secret()
        ),
        expires: link.token.expires,
        tenant: tenant.name.clone(),
    })
}

/// Returns the URL at which browsers reach the server, without a slash at its end.
fn public_url(config: &Config, listener: String) -> String {
    let announced = config.announce.iter().find(|text| !text.starts_with('/'));
    // With a name but without a certificate, the server is behind a proxy.
    let proxy = config.hosts.first().filter(|_| config.tls_cert.is_none());
    (announced.map(|url| url.trim_end_matches('/').to_owned()))
        .or(proxy.map(|host| format!("https://{host}")))
        .unwrap_or(listener)
}

fn choose_tenant(
    service: &Service,
    creator: &Token,
    request: &NewPortalLink,
) -> Result<Arc<Tenant>> {
    let id = request.tenant_id.as_deref();
    match (request.tenant.as_ref().or(creator.tenant.as_ref()), id) {
        (Some(name), _) if !creator.sees(name) => Err(not_found(Missing::Tenant)),
        (Some(name), _) => Some(service.tenants.find(name)?)
            .filter(|tenant| id.is_none_or(|id| has_id(tenant, id)))
            .ok_or_else(|| not_found(Missing::Tenant)),
        (None, Some(id)) => find_or_add(service, creator, id, request.name.as_deref()),
        (None, None) => Err(Refusal::Invalid.with(
            "the request names no tenant",
            "pass its name as `tenant`, or its value in the database as `tenant_id`",
        )),
    }
}

fn find_or_add(
    service: &Service,
    creator: &Token,
    id: &str,
    name: Option<&str>,
) -> Result<Arc<Tenant>> {
    let find = || -> Result<_> {
        let mut all = service.tenants.matching(None, |_| true)?;
        Ok(all.find(|tenant| has_id(tenant, id) && !tenant.has_spare_id()))
    };
    if let Some(tenant) = find()? {
        return Ok(tenant);
    }
    let name = name.map_or_else(|| default_name(service, id), str::to_owned);
    let (token, settings) = (Some(creator.id.as_str()), TenantSettings::default());
    match hosting::add_tenant(service, token, &name, Some(id), Keys::Later, settings) {
        Ok(()) => {
            rows::bind(service, Some(&name));
            service.tenants.find(&name)
        }
        // Another request may have added the tenant meanwhile.
        Err(error) => find()?.ok_or(error),
    }
}

fn has_id(tenant: &Tenant, id: &str) -> bool {
    (tenant.account.id.as_deref()).is_some_and(|own| is_same_id(own, id))
}

/// Returns `tenant-ID`, with a hash in place of the id if that is no name, or is taken.
fn default_name(service: &Service, id: &str) -> String {
    Some(format!("tenant-{id}"))
        .filter(|name| name.parse::<Name>().is_ok() && service.tenants.find(name).is_err())
        .unwrap_or_else(|| format!("tenant-{:.16}", blake3::hash(id.as_bytes()).to_string()))
}
