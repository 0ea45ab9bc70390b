//! Operations with which an application reminds its tenants to save a copy.

use axum::{Json, http::StatusCode};
use delivery::roster::{self, Roster, StopKind};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, OpenApi, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::page::{Page, Paging};
use crate::{
    Service, Time,
    error::{Refusal, Result},
    http::{
        caller::Caller,
        input::{Input, Query},
    },
    portal::{
        links::{self, NewDownloadLink, PortalLink},
        own_copy::{AGE_MAX_S, OwnCopy},
    },
    time::seconds_in,
    tokens::Scope,
};

pub(super) fn routes() -> OpenApiRouter {
    #[derive(OpenApi)]
    #[openapi(components(schemas(Reminder)))]
    struct Items;
    OpenApiRouter::with_openapi(Items::openapi())
        .routes(routes!(list_reminders))
        .routes(routes!(create_download_link))
}

/// Tenant without a recent copy of its own.
#[derive(Serialize, ToSchema)]
struct Reminder {
    /// Name of the tenant.
    tenant: String,
    /// Value that names the tenant in the database.
    tenant_id: String,
    has_key: bool,
    /// Time of the newest delivery. Without one, the tenant has nothing to download.
    delivered: Option<Time>,
    /// Time of the newest delivery that the tenant has. With several plans, the oldest of these times.
    copy: Option<Time>,
    /// Time at which the tenant last saved a whole download.
    last_download: Option<Time>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct Age {
    /// Age such as `7d` from which a copy is old. The default is 30 days.
    older_than: Option<String>,
}

/// Lists the tenants without a recent copy, by name.
///
/// Needs the scope `portal`. A copy is a whole download, a delivery with a receipt, or one in the tenant's bucket. The list leaves out
/// tenants that have their newest delivery, that have left, or whose id may now be that of another customer.
#[utoipa::path(
    get, path = "/reminders", tag = "deliveries",
    params(Age, Paging),
    responses(Page::<Reminder>),
)]
async fn list_reminders(
    caller: Caller,
    Query(age): Query<Age>,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<Reminder>>> {
    caller
        .run(move |caller, service| {
            caller.token.require(Scope::Portal)?;
            let age_s = age
                .older_than
                .as_deref()
                .map_or(Some(AGE_MAX_S), seconds_in);
            let age_s = age_s.ok_or_else(|| {
                Refusal::Invalid.with("the age is invalid", "write it as 12h, 7d or 3mo")
            })?;
            let key = |one: &Reminder| one.tenant.clone();
            if service.tenants_directory().is_none() {
                return paging.page([], key);
            }
            let roster = service.roster()?;
            service.report("update the roster", roster.refresh().map_err(Into::into));
            let mut all = roster.tenants()?;
            all.retain(|one| one.name.as_str() > paging.after() && caller.token.sees(&one.name));
            let due = all
                .into_iter()
                .filter_map(|one| reminder(service, &roster, one, age_s).transpose());
            paging.page(due, key)
        })
        .await
}

fn reminder(
    service: &Service,
    roster: &Roster,
    known: roster::Tenant,
    age_s: i64,
) -> Result<Option<Reminder>> {
    if known.has_left || known.was_removed || known.stop(StopKind::Row).is_some() {
        return Ok(None);
    }
    let found = service
        .tenants
        .peek(&known.name)?
        .filter(|tenant| tenant.home == known.path);
    let Some((tenant, tenant_id)) = found.zip(known.id) else {
        return Ok(None);
    };
    let _visit = tenant
        .may_have_holders()
        .then(|| tenant.visit())
        .transpose()?;
    let copy = OwnCopy::of(roster, &tenant, &known.plans)?;
    let is_due = copy.time().is_none() || !copy.unsaved(age_s).is_empty();
    Ok(is_due.then(|| Reminder {
        tenant: known.name,
        tenant_id,
        has_key: tenant.has_key,
        delivered: copy.delivered(),
        copy: copy.time(),
        last_download: tenant.last_download(),
    }))
}

/// Makes a link for a reminder mail, which saves the newest delivery of a tenant.
///
/// Needs the scope `portal`. The link works for one whole download, for at most 7 days, and opens no session. The status is 409 if the
/// tenant has no delivery.
#[utoipa::path(
    post, path = "/download-links", tag = "deliveries",
    request_body = NewDownloadLink,
    responses((status = 201, description = "New link", body = PortalLink)),
)]
async fn create_download_link(
    caller: Caller,
    Input(request): Input<NewDownloadLink>,
) -> Result<(StatusCode, Json<PortalLink>)> {
    let link = caller.run(move |caller, service| {
        caller.token.require(Scope::Portal)?;
        links::create_for_download(service, &caller.token, &caller.request_id, request)
    });
    Ok((StatusCode::CREATED, link.await?))
}
