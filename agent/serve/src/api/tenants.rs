//! Operations on tenants.

use axum::{
    Json,
    http::{StatusCode, Uri},
};
use serde::{Deserialize, Serialize};
use snapshot::keys::RecipientSet;
use store::backing::portable_path;
use utoipa::{OpenApi, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::page::{OfTenant, Page, Paging, Written, of_homes};
use crate::{
    Failure, Service, Time, agents,
    deliveries::{LeavingStatus, SubscriberStatus, rows},
    error::{Refusal, Result},
    hosting::{self, Keys},
    http::{
        caller::Caller,
        input::{Input, Path, Query},
    },
    jobs::usage::Usage,
    monitor,
    snapshots::StoreSummary,
    tenants::{Tenant, TenantSettings},
    tokens::Scope,
};

pub(super) fn routes() -> OpenApiRouter {
    #[derive(OpenApi)]
    #[openapi(components(schemas(Usage)))]
    struct Items;
    OpenApiRouter::with_openapi(Items::openapi())
        .routes(routes!(list_tenants, add_tenant))
        .routes(routes!(read_tenant, set_tenant, remove_tenant))
        .routes(routes!(suspend_tenant))
        .routes(routes!(resume_tenant))
        .routes(routes!(list_usage))
}

/// Home of a tenant.
#[derive(Serialize, ToSchema)]
#[schema(as = Tenant)]
struct TenantStatus {
    name: String,
    /// Path on the server. Only the operator gets it.
    home: Option<String>,
    /// True if the home has no identity, so that the server cannot decrypt its snapshots.
    write_only: bool,
    settings: TenantSettings,
    /// Reason for which its settings or plans cannot be read.
    problem: Option<Failure>,
    /// Size of the encrypted data.
    stored_bytes: u64,
    snapshots: usize,
    /// Multiaddrs of its agent.
    addresses: Vec<String>,
    /// Value that names the tenant in the database. Only tenants with one get deliveries.
    id: Option<String>,
    /// False until a tenant that was added without recipients has subscribed.
    has_key: bool,
    /// Nodes that fetch its deliveries, or wait for a confirmation.
    subscribers: Vec<SubscriberStatus>,
    /// Number of tickets that still work.
    open_tickets: usize,
    leaving: Option<LeavingStatus>,
    /// Time at which the tenant last saved a whole download, in the portal or by a download link.
    last_download: Option<Time>,
}

/// Name and keys of a new tenant.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewTenant {
    /// Up to 64 characters of a-z, 0-9, `-`, `_` and `.`. Metrics show it, so it should not name a person.
    name: String,
    /// Public keys of age or SSH. With `tenant_id`, the list can be empty: the tenant sends them with its ticket.
    recipients: Vec<String>,
    #[serde(default)]
    settings: TenantSettings,
    /// Value that names the tenant in the database, or the name of its schema.
    // Generated clients take the members by position, in the order of the alphabet, so a new one must come last.
    tenant_id: Option<String>,
}

/// Result of removing a tenant.
#[derive(Serialize, ToSchema)]
struct RemovedTenant {
    /// New path of the home, which is unchanged.
    moved_to: String,
}

fn status(caller: &Caller, tenant: &Tenant) -> Result<TenantStatus> {
    let store = StoreSummary::of(caller.service.database.read(), tenant)?;
    Ok(TenantStatus {
        name: tenant.name.clone(),
        home: caller
            .token
            .is_operator()
            .then(|| portable_path(&tenant.home).display().to_string()),
        write_only: !tenant.has_identity,
        settings: tenant.settings.clone(),
        problem: tenant.problem.clone(),
        stored_bytes: store.bytes,
        snapshots: store.snapshots,
        addresses: agents::addresses(&caller.service, tenant),
        id: tenant.account.id.clone(),
        has_key: tenant.has_key,
        subscribers: tenant.subscribers(),
        open_tickets: tenant.account.revocable().tickets,
        leaving: tenant.leaving(),
        last_download: tenant.last_download(),
    })
}

fn status_after_change(caller: &Caller, service: &Service, name: &str) -> Result<TenantStatus> {
    monitor::apply_change(service, name);
    status(caller, &*service.tenants.find(name)?)
}

/// Lists tenants by name.
///
/// Needs the scope `read`. A server without a directory of tenants has the tenant `default`.
#[utoipa::path(
    get, path = "/tenants", tag = "tenants",
    params(Paging),
    responses(Page::<TenantStatus>),
)]
async fn list_tenants(
    caller: Caller,
    address: Uri,
    Query(paging): Query<Paging>,
) -> Result<Written> {
    of_homes(caller, address, move |caller, service| {
        caller.token.require(Scope::Read)?;
        let tenants = service
            .tenants
            .matching(caller.token.tenant.as_deref(), |name| name > paging.after())?;
        paging.page(tenants.map(|tenant| status(caller, &tenant)), |tenant| {
            tenant.name.clone()
        })
    })
    .await
}

/// Adds a tenant with a write-only home.
///
/// Only for the operator.
#[utoipa::path(
    post, path = "/tenants", tag = "tenants",
    request_body = NewTenant,
    responses((status = 201, description = "New tenant", body = TenantStatus)),
)]
async fn add_tenant(
    caller: Caller,
    Input(new): Input<NewTenant>,
) -> Result<(StatusCode, Json<TenantStatus>)> {
    let added = caller.run(move |caller, service| {
        caller.token.require_operator()?;
        // The parser also takes the names of files.
        let is_key = |text: &String| text.starts_with("age1") || text.starts_with("ssh-");
        let keys = if new.recipients.is_empty() && new.tenant_id.is_some() {
            Keys::Later
        } else if new.recipients.iter().all(is_key) && RecipientSet::parse(&new.recipients).is_ok()
        {
            Keys::Recipients(new.recipients)
        } else {
            return Err(Refusal::Invalid.with(
                "the recipients are missing or invalid",
                "the tenant runs `age-keygen`, keeps the file, and sends the public key: age1…",
            ));
        };
        if !(caller.is_repeated && service.tenants.peek(&new.name)?.is_some()) {
            hosting::add_tenant(
                service,
                Some(&caller.token.id),
                &new.name,
                new.tenant_id.as_deref(),
                keys,
                new.settings,
            )?;
        }
        if new.tenant_id.is_some() {
            rows::bind(service, Some(&new.name));
        }
        status_after_change(caller, service, &new.name)
    });
    Ok((StatusCode::CREATED, added.await?))
}

/// Returns a tenant.
///
/// Needs the scope `read`.
#[utoipa::path(
    get, path = "/tenants/{tenant}", tag = "tenants",
    params(("tenant" = String, Path)),
    responses((status = 200, description = "Tenant", body = TenantStatus)),
)]
async fn read_tenant(caller: Caller, Path(name): Path<String>) -> Result<Json<TenantStatus>> {
    caller
        .run(move |caller, _| status(caller, &*caller.tenant(&name, Scope::Read)?))
        .await
}

/// Replaces all settings of a tenant.
///
/// Only for the operator.
#[utoipa::path(
    put, path = "/tenants/{tenant}", tag = "tenants",
    params(("tenant" = String, Path)),
    request_body = TenantSettings,
    responses((status = 200, description = "Changed tenant", body = TenantStatus)),
)]
async fn set_tenant(
    caller: Caller,
    Path(name): Path<String>,
    Input(settings): Input<TenantSettings>,
) -> Result<Json<TenantStatus>> {
    change(caller, name, |_| Ok(settings)).await
}

/// Stops the jobs, schedules and agent of a tenant.
///
/// Only for the operator. Other settings stay as they are.
#[utoipa::path(
    post, path = "/tenants/{tenant}/suspend", tag = "tenants",
    params(("tenant" = String, Path)),
    responses((status = 200, description = "Changed tenant", body = TenantStatus)),
)]
async fn suspend_tenant(caller: Caller, Path(name): Path<String>) -> Result<Json<TenantStatus>> {
    change(caller, name, |old| {
        Ok(TenantSettings {
            suspended: true,
            ..old?
        })
    })
    .await
}

/// Lets a suspended tenant run jobs again.
///
/// Only for the operator. Other settings stay as they are.
#[utoipa::path(
    post, path = "/tenants/{tenant}/resume", tag = "tenants",
    params(("tenant" = String, Path)),
    responses((status = 200, description = "Changed tenant", body = TenantStatus)),
)]
async fn resume_tenant(caller: Caller, Path(name): Path<String>) -> Result<Json<TenantStatus>> {
    change(caller, name, |old| {
        Ok(TenantSettings {
            suspended: false,
            ..old?
        })
    })
    .await
}

async fn change(
    caller: Caller,
    name: String,
    change: impl FnOnce(Result<TenantSettings>) -> Result<TenantSettings> + Send + 'static,
) -> Result<Json<TenantStatus>> {
    caller
        .run(move |caller, service| {
            let tenant = caller.tenant(&name, Scope::Admin)?;
            caller.token.require_operator()?;
            hosting::set_tenant(service, Some(&caller.token.id), &tenant, change)?;
            status_after_change(caller, service, &name)
        })
        .await
}

/// Removes a tenant.
///
/// Only for the operator. Revokes the tokens of the tenant, and moves its home. Deletes no snapshot and no key.
#[utoipa::path(
    delete, path = "/tenants/{tenant}", tag = "tenants",
    params(("tenant" = String, Path)),
    responses((status = 200, description = "New place of the home", body = RemovedTenant)),
)]
async fn remove_tenant(caller: Caller, Path(name): Path<String>) -> Result<Json<RemovedTenant>> {
    caller
        .run(move |caller, service| {
            let tenant = if caller.token.is_operator() {
                // Its home may be gone.
                service.tenant_to_remove(&name)?
            } else {
                caller.tenant(&name, Scope::Admin)?
            };
            caller.token.require_operator()?;
            let moved = hosting::remove_tenant(service, Some(&caller.token.id), &tenant)?;
            Ok(RemovedTenant {
                moved_to: portable_path(&moved).display().to_string(),
            })
        })
        .await
}

/// Lists the work of each tenant, in total and by day.
///
/// Needs the scope `read`.
#[utoipa::path(
    get, path = "/usage", tag = "tenants",
    params(OfTenant, Paging),
    responses(Page::<Usage>),
)]
async fn list_usage(
    caller: Caller,
    address: Uri,
    Query(of): Query<OfTenant>,
    Query(paging): Query<Paging>,
) -> Result<Written> {
    of_homes(caller, address, move |caller, service| {
        let only = caller.list_of(of.tenant)?;
        let tenants = service
            .tenants
            .matching(only.as_deref(), |name| name > paging.after())?;
        paging.page(
            tenants.map(|tenant| Usage::of(service.database.read(), &tenant.name)),
            |usage| usage.tenant.clone(),
        )
    })
    .await
}
