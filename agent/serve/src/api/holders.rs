//! Operations on holders.

use axum::{Json, http::StatusCode};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::page::{Page, Paging};
use crate::{
    error::{Refusal, Result},
    holder_settings::{self, HolderStatus, NewHolder},
    http::{
        caller::{Caller, Turn},
        input::{Input, Path, Query},
    },
    monitor,
    tenants::Tenant,
    tokens::Scope,
};

pub(super) fn routes() -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(list_holders))
        .routes(routes!(read_holder, set_holder, remove_holder))
}

/// Lists the holders of a tenant by name, with the state of their copies.
///
/// Needs the scope `read`.
#[utoipa::path(
    get, path = "/tenants/{tenant}/holders", tag = "holders",
    params(("tenant" = String, Path), Paging),
    responses(Page::<HolderStatus>),
)]
async fn list_holders(
    caller: Caller,
    Path(tenant): Path<String>,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<HolderStatus>>> {
    caller
        .run(move |caller, _| {
            let tenant = caller.tenant(&tenant, Scope::Read)?;
            let names = holder_settings::names(&tenant)?;
            let names = names.iter().filter(|name| name.as_str() > paging.after());
            let holders = names.map(|name| Ok(HolderStatus::of(&caller.token, &tenant, name)));
            paging.page(holders, |holder| holder.name.clone())
        })
        .await
}

/// Returns a holder.
///
/// Needs the scope `read`.
#[utoipa::path(
    get, path = "/tenants/{tenant}/holders/{holder}", tag = "holders",
    params(("tenant" = String, Path), ("holder" = String, Path)),
    responses((status = 200, description = "Holder", body = HolderStatus)),
)]
async fn read_holder(
    caller: Caller,
    Path((tenant, holder)): Path<(String, String)>,
) -> Result<Json<HolderStatus>> {
    caller
        .run(move |caller, _| status(caller, &*caller.tenant(&tenant, Scope::Read)?, &holder))
        .await
}

/// Tests a holder, and adds it or changes its options.
///
/// Needs the scope `admin`. Only the operator may name places beyond the settings of the tenant: see docs/api.md.
#[utoipa::path(
    put, path = "/tenants/{tenant}/holders/{holder}", tag = "holders",
    params(("tenant" = String, Path), ("holder" = String, Path)),
    request_body = NewHolder,
    responses((status = 200, description = "Holder", body = HolderStatus)),
)]
async fn set_holder(
    caller: Caller,
    Path((tenant, holder)): Path<(String, String)>,
    Input(new): Input<NewHolder>,
) -> Result<Json<HolderStatus>> {
    caller
        .run(move |caller, service| {
            let tenant = caller.tenant_to_set_up(&tenant, Scope::Admin)?;
            let _turn = take_turn(caller, &tenant)?;
            let warnings = holder_settings::set(service, &caller.token, &tenant, &holder, &new)?;
            monitor::apply_change(service, &tenant.name);
            let mut holder = status(caller, &tenant, &holder)?;
            holder.warnings = warnings;
            Ok(holder)
        })
        .await
}

/// Removes a holder.
///
/// Needs the scope `admin`. The copies stay where they are. Plans that name the holder fail until they are changed.
#[utoipa::path(
    delete, path = "/tenants/{tenant}/holders/{holder}", tag = "holders",
    params(("tenant" = String, Path), ("holder" = String, Path)),
    responses((status = 204, description = "Removed")),
)]
async fn remove_holder(
    caller: Caller,
    Path((tenant, holder)): Path<(String, String)>,
) -> Result<StatusCode> {
    let removed = caller.run(move |caller, service| {
        let tenant = caller.tenant(&tenant, Scope::Admin)?;
        let _turn = take_turn(caller, &tenant)?;
        holder_settings::remove(service, &caller.token, &tenant, &holder)?;
        monitor::apply_change(service, &tenant.name);
        Ok(())
    });
    removed.await.map(|_| StatusCode::NO_CONTENT)
}

fn status(caller: &Caller, tenant: &Tenant, name: &str) -> Result<HolderStatus> {
    let name = holder_settings::find(tenant, name)?;
    Ok(HolderStatus::of(&caller.token, tenant, &name))
}

/// Refuses a second change instead of waiting, because a test can take minutes.
fn take_turn(caller: &Caller, tenant: &Tenant) -> Result<Turn> {
    let turn = caller.take_turn(format!("holders of {}", tenant.name))?;
    turn.ok_or_else(|| {
        Refusal::Conflict.with(
            "another request is changing a holder of the tenant",
            "wait until it ends",
        )
    })
}
