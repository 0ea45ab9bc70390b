//! Operations on plans.

use axum::{
    Json,
    http::{StatusCode, Uri},
};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::page::{OfTenant, Page, Paging, Written, of_homes};
use crate::{
    Failure, Service, Time,
    deliveries::rows,
    error::{Missing, Result, not_found},
    http::{
        caller::Caller,
        input::{Input, Path, Query},
    },
    monitor, plan_changes,
    plans::PlanSettings,
    tasks::{PlanStatus, plan_statuses},
    tenants::{OWN_TENANT, Tenant, databases::Databases},
    tokens::Scope,
};

pub(super) fn routes() -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(list_plans))
        .routes(routes!(read_plan, set_plan, remove_plan))
}

/// Lists plans by tenant and name.
///
/// Needs the scope `read`.
#[utoipa::path(
    get, path = "/plans", tag = "plans",
    params(OfTenant, Paging),
    responses(Page::<PlanStatus>),
)]
async fn list_plans(
    caller: Caller,
    address: Uri,
    Query(of): Query<OfTenant>,
    Query(paging): Query<Paging>,
) -> Result<Written> {
    of_homes(caller, address, move |caller, service| {
        let (only, after) = (
            caller.list_of(of.tenant)?,
            paging.after().split_once('/').unwrap_or_default(),
        );
        let (mut plans, databases) = (Vec::new(), databases(caller)?);
        for tenant in service
            .tenants
            .matching(only.as_deref(), |name| name >= after.0)?
        {
            let found = plan_statuses(service.database.read(), &tenant, Time::now(), |name| {
                (tenant.name.as_str(), name) > after
            })?;
            plans.extend(
                found
                    .into_iter()
                    .map(|plan| visible(caller, &databases, &tenant, plan)),
            );
            if plans.len() >= paging.wanted()? {
                break;
            }
        }
        paging.page(plans.into_iter().map(Ok), |plan| {
            format!("{}/{}", plan.tenant, plan.name)
        })
    })
    .await
}

/// Returns a plan.
///
/// Needs the scope `read`.
#[utoipa::path(
    get, path = "/tenants/{tenant}/plans/{plan}", tag = "plans",
    params(("tenant" = String, Path), ("plan" = String, Path)),
    responses((status = 200, description = "Plan", body = PlanStatus)),
)]
async fn read_plan(
    caller: Caller,
    Path((tenant, plan)): Path<(String, String)>,
) -> Result<Json<PlanStatus>> {
    caller
        .run(move |caller, _| {
            let tenant = caller.tenant(&tenant, Scope::Read)?;
            status(caller, &databases(caller)?, &tenant, &plan)
        })
        .await
}

/// Adds a plan, or replaces its settings.
///
/// Needs the scope `plans`, and the scopes for what the old and the new plan do: see docs/api.md.
#[utoipa::path(
    put, path = "/tenants/{tenant}/plans/{plan}", tag = "plans",
    params(("tenant" = String, Path), ("plan" = String, Path)),
    request_body = PlanSettings,
    responses((status = 200, description = "Plan", body = PlanStatus)),
)]
async fn set_plan(
    caller: Caller,
    Path((tenant, plan)): Path<(String, String)>,
    Input(settings): Input<PlanSettings>,
) -> Result<Json<PlanStatus>> {
    caller
        .run(move |caller, service| {
            change(
                caller,
                service,
                &*caller.tenant_to_set_up(&tenant, Scope::Plans)?,
                &plan,
                Some(settings),
            )?;
            let (tenant, databases) = (service.tenants.find(&tenant)?, databases(caller)?);
            let mut plan = status(caller, &databases, &tenant, &plan)?;
            let of_others = databases.warnings_of_others(&tenant, &plan.settings.sources);
            plan.warnings.extend(of_others);
            if caller.token.is_operator() && tenant.name == OWN_TENANT && plan.settings.delivers() {
                let problems = delivery_problems(service, &plan.name);
                plan.warnings.extend(problems);
                rows::bind(service, None);
            }
            Ok(plan)
        })
        .await
}

/// Removes a plan.
///
/// Needs the scope `plans`. The snapshots of the plan stay.
#[utoipa::path(
    delete, path = "/tenants/{tenant}/plans/{plan}", tag = "plans",
    params(("tenant" = String, Path), ("plan" = String, Path)),
    responses((status = 204, description = "Removed")),
)]
async fn remove_plan(
    caller: Caller,
    Path((tenant, plan)): Path<(String, String)>,
) -> Result<StatusCode> {
    let removed = caller.run(move |caller, service| {
        change(
            caller,
            service,
            &*caller.tenant(&tenant, Scope::Plans)?,
            &plan,
            None,
        )
    });
    removed.await.map(|_| StatusCode::NO_CONTENT)
}

fn change(
    caller: &Caller,
    service: &Service,
    tenant: &Tenant,
    plan: &str,
    settings: Option<PlanSettings>,
) -> Result<()> {
    plan_changes::set(service, &caller.token, tenant, plan, settings)?;
    monitor::apply_change(service, &tenant.name);
    Ok(())
}

/// Returns what `souverain plan add` warns of in a plan of the server.
fn delivery_problems(service: &Service, name: &str) -> Vec<Failure> {
    let problems = operations::plan::find(&service.tenants.own_home, name)
        .and_then(|plan| plan.delivery_problems(&rows::own_session(service)))
        .unwrap_or_else(|error| vec![error]);
    problems.into_iter().map(Failure::from).collect()
}

fn status(
    caller: &Caller,
    databases: &Databases,
    tenant: &Tenant,
    plan: &str,
) -> Result<PlanStatus> {
    if tenant.problem.is_some() {
        tenant.require_active()?;
    }
    let found = plan_statuses(
        caller.service.database.read(),
        tenant,
        Time::now(),
        |name| name == plan,
    )?
    .pop();
    Ok(visible(
        caller,
        databases,
        tenant,
        found.ok_or_else(|| not_found(Missing::Plan))?,
    ))
}

/// Returns the databases that the caller may know of. A tenant must not learn that its snapshots have the rows of others.
fn databases(caller: &Caller) -> Result<Databases> {
    match caller.token.tenant {
        Some(_) => Ok(Databases::default()),
        None => Databases::of(&caller.service.tenants),
    }
}

/// Returns true if no tenant has a problem with a plan of the server any more, as after retries of single tenants.
fn has_recovered(caller: &Caller, plan: &str) -> bool {
    let now_ms = tlog::now_ms();
    let overview = caller
        .service
        .roster()
        .ok()
        .and_then(|roster| roster.overview(now_ms).ok());
    overview
        .is_some_and(|all| !all.tenants.is_empty() && all.failing(plan, now_ms).next().is_none())
}

/// Adds the warnings, and hides the operator's options and commands from others. Commands often contain secret URLs.
fn visible(
    caller: &Caller,
    databases: &Databases,
    tenant: &Tenant,
    mut plan: PlanStatus,
) -> PlanStatus {
    plan.warnings = databases.warnings(tenant, &plan.name);
    if plan.has_failed_for_tenants() && has_recovered(caller, &plan.name) {
        plan.end_failure();
    }
    if !caller.token.is_operator() {
        (plan.settings.before, plan.settings.after) = (None, None);
        (plan.settings.car, plan.settings.hook_timeout) = (None, None);
        for (_, options) in plan.settings.stages() {
            options.retain_common();
        }
    }
    plan
}
