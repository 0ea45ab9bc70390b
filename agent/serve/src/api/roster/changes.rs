//! Operations that add all tenants of a database, and that decide about stopped tenants.

use std::time::{Duration, Instant};

use axum::Json;
use operations::{Session, Silent, binding::Decision, session::SessionOptions};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{
    ServeError,
    api::{
        page::{OfTenant, Page, Paging},
        subscribers,
    },
    deliveries::{
        restore::{self, RestoreStatus},
        rows,
    },
    enrolment::{self, FoundTenant},
    error::{Refusal, Result},
    http::{
        caller::Caller,
        input::{Input, Query},
    },
    monitor,
    tenants::TenantSettings,
};

/// Time after which a request adds no further tenant, so that it ends before a proxy gives up.
const ADDING_TIME_MAX: Duration = Duration::from_secs(10);

pub(super) fn routes() -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(add_all_tenants))
        .routes(routes!(decide_rows))
        .routes(routes!(list_restores, confirm_restores))
}

/// Request to add all tenants of a database.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct AllTenants {
    /// Plan of `default` that delivers.
    plan: String,
    /// Names each tenant `tenant-ID`, and not as in the database. Metrics show the names, so they should not name persons.
    #[serde(default)]
    name_by_id: bool,
    #[serde(default)]
    dry_run: bool,
}

/// Result of adding all tenants of a database.
#[derive(Serialize, ToSchema)]
struct AddedTenants {
    /// Tenants that this request added or failed to add. A dry run has all new ones.
    tenants: Vec<FoundTenant>,
    /// Number of tenants that the server had already.
    known: usize,
    /// Number of tenants that are left for the next request.
    remaining: usize,
}

/// Decision about tenants whose ids no longer lead to their rows.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct RowDecision {
    /// Names of stopped tenants. With `follow`, an empty list means all whose rows have a new id.
    tenants: Vec<String>,
    decision: RowChoice,
    /// New id of one tenant, for `move`.
    id: Option<String>,
    #[serde(default)]
    dry_run: bool,
}

/// `follow` takes the id that the tenant's row has now, `accept` the row that has its id now, and `move` the row with another id.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum RowChoice {
    Follow,
    Accept,
    Move,
}

/// Result of a decision about rows.
#[derive(Serialize, ToSchema)]
struct DecidedRows {
    tenants: Vec<DecidedRow>,
}

/// Row whose data a tenant gets from now on.
#[derive(Serialize, ToSchema)]
struct DecidedRow {
    tenant: String,
    id: String,
    /// Name in the row.
    label: Option<String>,
}

/// Confirmation that the homes of tenants were restored.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct RestoreConfirmation {
    tenants: Vec<RestoredTenant>,
    /// Waits for no node. A node that has a longer log will then accuse the server of a fork.
    #[serde(default)]
    force: bool,
}

/// Tenant whose subscribers the operator has checked.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct RestoredTenant {
    tenant: String,
    /// Fingerprints of the subscribers that must not return.
    #[serde(default)]
    revoke: Vec<String>,
}

/// Result of confirming a restore.
#[derive(Serialize, ToSchema)]
struct ConfirmedRestores {
    tenants: Vec<RestoreStatus>,
}

/// Adds the tenants in the database of a plan that the server does not have yet.
///
/// Only for the operator. They have no key until they subscribe. One request adds tenants for 10 seconds: send another until
/// `remaining` is 0.
#[utoipa::path(
    post, path = "/roster/tenants", tag = "deliveries",
    request_body = AllTenants,
    responses((status = 200, description = "New tenants", body = AddedTenants)),
)]
async fn add_all_tenants(
    caller: Caller,
    Input(request): Input<AllTenants>,
) -> Result<Json<AddedTenants>> {
    caller
        .run(move |caller, service| {
            let session = session_of_operator(caller)?;
            let found = enrolment::find(&session, service, &request.plan, request.name_by_id);
            let found = found.map_err(refused)?;
            let start = Instant::now();
            let mut remaining = found.new.into_iter();
            let mut tenants = Vec::new();
            for mut tenant in remaining.by_ref() {
                if !request.dry_run {
                    tenant.add(service, Some(&caller.token.id), &TenantSettings::default())?;
                    monitor::apply_change(service, &tenant.name);
                }
                // The next request tries the refused tenants again, so each request must get past them.
                let is_added = !request.dry_run && tenant.failure.is_none();
                tenants.push(tenant);
                if is_added && start.elapsed() > ADDING_TIME_MAX {
                    break;
                }
            }
            Ok(AddedTenants {
                tenants,
                known: found.known,
                remaining: remaining.len(),
            })
        })
        .await
}

/// Ends the stop of tenants whose rows have vanished or changed.
///
/// Only for the operator. A wrong decision gives a tenant the data of another customer, so try `dry_run` first.
#[utoipa::path(
    post, path = "/roster/rows", tag = "deliveries",
    request_body = RowDecision,
    responses((status = 200, description = "New rows", body = DecidedRows)),
)]
async fn decide_rows(
    caller: Caller,
    Input(request): Input<RowDecision>,
) -> Result<Json<DecidedRows>> {
    caller
        .run(move |caller, service| {
            let session = session_of_operator(caller)?;
            let decision = match (request.decision, request.id, request.tenants.len()) {
                (RowChoice::Follow, None, _) => Decision::Follow,
                (RowChoice::Accept, None, 1..) => Decision::Accept,
                (RowChoice::Move, Some(id), 1) => Decision::Move(id),
                _ => {
                    return Err(Refusal::Invalid.with(
                        "`tenants` or `id` does not fit the decision",
                        "`accept` needs the names of the tenants; only `move` takes an `id`, and needs one tenant",
                    ));
                }
            };
            let decided = rows::decide(&session, service, &request.tenants, &decision, request.dry_run);
            let rows = decided.map_err(refused)?.into_iter().map(|one| DecidedRow {
                tenant: one.tenant,
                id: one.id,
                label: one.label,
            });
            Ok(DecidedRows {
                tenants: rows.collect(),
            })
        })
        .await
}

/// Lists the tenants that are stopped because their homes went back in time, with their subscribers.
///
/// Only for the operator.
#[utoipa::path(
    get, path = "/roster/restores", tag = "deliveries",
    params(OfTenant, Paging),
    responses(Page::<RestoreStatus>),
)]
async fn list_restores(
    caller: Caller,
    Query(of): Query<OfTenant>,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<RestoreStatus>>> {
    caller
        .run(move |caller, service| {
            caller.token.require_operator()?;
            let only = caller.list_of(of.tenant)?;
            let mut all = restore::list(service)?;
            all.retain(|one| {
                one.tenant.as_str() > paging.after() && only.iter().all(|name| *name == one.tenant)
            });
            all.sort_by(|a, b| a.tenant.cmp(&b.tenant));
            paging.page(all.into_iter().map(Ok), |one| one.tenant.clone())
        })
        .await
}

/// Confirms the restore of tenants, like `souverain tenant confirm-restore`.
///
/// Only for the operator. Check the list of their subscribers first: a backup can bring back a revoked one. A tenant that is not
/// `resumed` goes on once each of its nodes has asked the server. After an error, the tenants before it stay confirmed.
#[utoipa::path(
    post, path = "/roster/restores", tag = "deliveries",
    request_body = RestoreConfirmation,
    responses((status = 200, description = "Progress", body = ConfirmedRestores)),
)]
async fn confirm_restores(
    caller: Caller,
    Input(request): Input<RestoreConfirmation>,
) -> Result<Json<ConfirmedRestores>> {
    caller
        .run(move |caller, service| {
            caller.token.require_operator()?;
            let mut decisions = Vec::new();
            for one in &request.tenants {
                let revoke = one.revoke.iter().map(|text| subscribers::parse(text));
                let decision = restore::Decision {
                    revoke: revoke.collect::<Result<_>>()?,
                    force: request.force,
                };
                service.tenants.find(&one.tenant)?;
                decisions.push((&one.tenant, decision));
            }
            let confirmed = decisions.iter().map(|(name, decision)| {
                let tenant = service.tenants.find(name)?;
                restore::confirm(service, Some(&caller.token.id), &tenant, decision)
            });
            Ok(ConfirmedRestores {
                tenants: confirmed.collect::<Result<_>>()?,
            })
        })
        .await
}

/// Returns a session in the home of the server. Fails unless the caller is the operator.
fn session_of_operator(caller: &Caller) -> Result<Session> {
    caller.token.require_operator()?;
    let mut options = SessionOptions::default();
    options.home = Some(caller.service.tenants.own_home.clone());
    options.actor = Some(caller.token.id.clone());
    Ok(Session::new(options, Silent))
}

fn refused(error: operations::Error) -> ServeError {
    let refusal = if error.is_usage() {
        Refusal::Invalid
    } else {
        Refusal::Conflict
    };
    ServeError::Refused(refusal, error.into())
}
