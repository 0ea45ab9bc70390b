//! Makes links to the portal, and adds the tenants that they are for.

use std::sync::Arc;

use delivery::homes::is_same_id;
use secrecy::ExposeSecret;
use serde::{Deserialize, Serialize};
use snapshot::name::Name;
use utoipa::ToSchema;

use super::own_copy::OwnCopy;
use crate::{
    Service, Time,
    deliveries::{node::public_url, rows},
    error::{Missing, Refusal, Result, not_found},
    hosting::{self, Keys},
    http::portal_paths::PAGE_PATH,
    subjects::{
        accounts,
        name::{Person, PersonRow},
    },
    tenants::{Tenant, TenantSettings},
    time::{DAY, seconds_in},
    tokens::{
        self, Token,
        portal::{Application, LinkTerms, Stage},
    },
};

const PORTAL_LINK_LIFETIME_S: i64 = 10 * 60;
const DOWNLOAD_LINK_LIFETIME_MAX_S: i64 = 7 * DAY;
const COMPANY_CHARS_MAX: usize = 100;
const RETURN_URL_LEN_MAX: usize = 2000;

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
    /// Name of your company, which the page shows as text. At most 100 characters.
    company: Option<String>,
    /// HTTP or HTTPS URL in your application, to which the page links.
    return_url: Option<String>,
    /// Row of the user. Its erasure ends the link, and any session that it has opened.
    who: Option<PersonRow>,
}

/// Request for a link that only downloads. It needs `tenant` or `tenant_id`, unless the token has a tenant.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewDownloadLink {
    /// Name of the tenant.
    tenant: Option<String>,
    /// Value that names the tenant in the database.
    tenant_id: Option<String>,
    /// Lifetime such as `48h`. The default and the maximum are 7 days.
    expires_in: Option<String>,
    /// `en` or `fr`. The default is the language of the browser.
    #[schema(value_type = Option<String>, pattern = "^(en|fr)$")]
    language: Option<audit::text::Language>,
    /// Name of your company, which the page shows as text. At most 100 characters.
    company: Option<String>,
    /// HTTP or HTTPS URL in your application, to which the page links.
    return_url: Option<String>,
    /// Row of the user. Its erasure ends the link, and any session that it has opened.
    who: Option<PersonRow>,
}

/// Link to a page of one tenant. It works once.
#[derive(Serialize, ToSchema)]
pub(crate) struct PortalLink {
    /// Secret URL for the user's browser.
    url: String,
    expires: Time,
    /// Name of the tenant.
    tenant: String,
}

/// Returns a link to the portal. `id` is that of the request.
pub(crate) fn create(
    service: &Service,
    creator: &Token,
    id: &str,
    request: &NewPortalLink,
) -> Result<PortalLink> {
    issue(
        service,
        creator,
        id,
        request,
        Stage::Link,
        PORTAL_LINK_LIFETIME_S,
    )
}

/// Returns a link that only downloads. `id` is that of the request.
pub(crate) fn create_for_download(
    service: &Service,
    creator: &Token,
    id: &str,
    request: NewDownloadLink,
) -> Result<PortalLink> {
    let lifetime_s = request
        .expires_in
        .as_deref()
        .map_or(Some(DOWNLOAD_LINK_LIFETIME_MAX_S), seconds_in)
        .filter(|seconds| *seconds <= DOWNLOAD_LINK_LIFETIME_MAX_S)
        .ok_or_else(|| {
            Refusal::Invalid.with(
                "the lifetime is invalid",
                "write a time of at most 7d, such as 48h",
            )
        })?;
    let request = NewPortalLink {
        tenant: request.tenant,
        tenant_id: request.tenant_id,
        name: None,
        language: request.language,
        company: request.company,
        return_url: request.return_url,
        who: request.who,
    };
    issue(service, creator, id, &request, Stage::Download, lifetime_s)
}

fn issue(
    service: &Service,
    creator: &Token,
    id: &str,
    request: &NewPortalLink,
    stage: Stage,
    lifetime_s: i64,
) -> Result<PortalLink> {
    let application = Application {
        company: request.company.as_deref().map(parse_company).transpose()?,
        return_url: request
            .return_url
            .as_deref()
            .map(parse_return_url)
            .transpose()?,
    };
    let who = request
        .who
        .clone()
        .map(|row| Person::Row(row).parse())
        .transpose()?;
    let listener = service.last_start()?.url.unwrap_or_default();
    let tenant = checked_tenant(service, creator, request, stage)?;
    let key = if stage == Stage::Download {
        OwnCopy::read(service, &tenant)?.next_download(service, &tenant)?;
        "download"
    } else {
        "link"
    };
    let terms = LinkTerms {
        stage,
        lifetime_s,
        application,
    };
    let link = tokens::portal::create_link(service, creator, id, &tenant.name, terms)?;
    if let Some(who) = &who {
        accounts::tie(service, creator, &link.token.id, who)?;
    }
    let language = match request.language {
        None => "",
        Some(audit::text::Language::English) => "&language=en",
        Some(audit::text::Language::French) => "&language=fr",
    };
    let (base, secret) = (public_url(&service.config, listener), link.secret);
    Ok(PortalLink {
        // Browsers do not send the fragment, so no proxy logs it.
        url: format!(
            "{base}{PAGE_PATH}#{key}={}{language}",
            secret.expose_secret()
        ),
        expires: link.token.expires,
        tenant: tenant.name.clone(),
    })
}

fn parse_company(text: &str) -> Result<String> {
    let name = text.trim();
    if !(1..=COMPANY_CHARS_MAX).contains(&name.chars().count()) || name.contains(char::is_control) {
        return Err(Refusal::Invalid.with(
            "the name of the company is invalid",
            format!("pass one line of 1 to {COMPANY_CHARS_MAX} characters"),
        ));
    }
    Ok(name.to_owned())
}

fn parse_return_url(text: &str) -> Result<String> {
    reqwest::Url::parse(text)
        .ok()
        .filter(|url| ["http", "https"].contains(&url.scheme()))
        .filter(|url| url.username().is_empty() && url.password().is_none())
        .map(String::from)
        .filter(|url| url.len() <= RETURN_URL_LEN_MAX)
        .ok_or_else(|| {
            Refusal::Invalid.with(
                "the URL of the application is invalid",
                format!("pass a whole HTTP or HTTPS URL of at most {RETURN_URL_LEN_MAX} bytes, without a user or a password"),
            )
        })
}

fn checked_tenant(
    service: &Service,
    creator: &Token,
    request: &NewPortalLink,
    stage: Stage,
) -> Result<Arc<Tenant>> {
    let mut tenant = choose_tenant(service, creator, request, stage)?;
    tenant.require_id()?;
    // The user may be one of a new customer with the same id.
    if let Some(given) = &request.tenant_id {
        rows::check(service, &tenant.name)?;
        if tenant.has_spare_id() {
            tenant = choose_tenant(service, creator, request, stage)?;
        }
        tenant.require_row()?;
        rows::require_holder(service, &tenant, given)?;
        rows::bind(service, Some(&tenant.name));
    }
    Ok(tenant)
}

fn choose_tenant(
    service: &Service,
    creator: &Token,
    request: &NewPortalLink,
    stage: Stage,
) -> Result<Arc<Tenant>> {
    let id = request.tenant_id.as_deref();
    match (request.tenant.as_ref().or(creator.tenant.as_ref()), id) {
        (Some(name), _) if !creator.sees(name) => Err(not_found(Missing::Tenant)),
        (Some(name), _) => Some(service.tenants.find(name)?)
            .filter(|tenant| id.is_none_or(|id| has_id(tenant, id)))
            .ok_or_else(|| not_found(Missing::Tenant)),
        (None, Some(id)) if stage == Stage::Download => {
            find(service, id)?.ok_or_else(|| not_found(Missing::Tenant))
        }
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
    if let Some(tenant) = find(service, id)? {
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
        Err(error) => find(service, id)?.ok_or(error),
    }
}

fn find(service: &Service, id: &str) -> Result<Option<Arc<Tenant>>> {
    let all = service.tenants.matching(None, |_| true)?;
    for listed in all.filter(|tenant| has_id(tenant, id)) {
        let tenant = service.tenants.find(&listed.name)?;
        if has_id(&tenant, id) && !tenant.has_spare_id() {
            return Ok(Some(tenant));
        }
    }
    Ok(None)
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
