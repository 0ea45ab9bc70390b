//! The numbers of tenants in each state, and the causes of their failures.

use std::collections::BTreeMap;

use axum::Json;
use delivery::roster::{Group, State};
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{Running, visible};
use crate::{
    Failure,
    api::page::OfTenant,
    deliveries::watch,
    error::Result,
    http::{caller::Caller, input::Query},
};

pub(super) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(read_roster_summary))
}

/// State of the deliveries to all tenants.
#[derive(Default, Serialize, ToSchema)]
struct RosterSummary {
    tenants: usize,
    /// False if a cause has the severity `problem`.
    healthy: bool,
    /// Number of tenants in each state.
    states: BTreeMap<String, usize>,
    causes: Vec<RosterCause>,
    /// Number of nodes and keys that wait for a confirmation.
    pending: u64,
    /// Plans of `default` that deliver. Empty for a tenant's token.
    plans: Vec<String>,
    /// True while a job that delivers to these tenants waits or runs.
    running: bool,
    /// Remarks about the roster itself.
    notes: Vec<String>,
}

/// Cause for which deliveries fail.
#[derive(Serialize, ToSchema)]
struct RosterCause {
    cause: String,
    plan: Option<String>,
    /// `notice`, or `problem` if somebody must act.
    severity: String,
    /// Number of tenants that it concerns.
    tenants: usize,
    failure: Failure,
}

/// Counts the tenants in each state, and names each cause of failures once.
///
/// Needs the scope `read`. For a tenant's token, it covers only that tenant.
#[utoipa::path(
    get, path = "/roster/summary", tag = "deliveries",
    params(OfTenant),
    responses((status = 200, description = "Summary", body = RosterSummary)),
)]
async fn read_roster_summary(
    caller: Caller,
    Query(of): Query<OfTenant>,
) -> Result<Json<RosterSummary>> {
    caller
        .run(move |caller, service| {
            let running = Running::read(service)?;
            let Some((_, overview)) = visible(caller, of.tenant.as_deref())? else {
                return Ok(RosterSummary {
                    healthy: true,
                    states: counts(|_| 0),
                    ..RosterSummary::default()
                });
            };
            let mut summary = RosterSummary {
                tenants: overview.tenants.len(),
                healthy: overview.is_healthy(),
                states: counts(|state| overview.count(state)),
                causes: overview.groups.into_iter().map(Into::into).collect(),
                pending: overview.tenants.iter().map(|one| one.tenant.pending).sum(),
                plans: Vec::new(),
                running: overview.tenants.iter().any(|one| running.covers(one)),
                notes: overview.notes,
            };
            if caller.token.tenant.is_none() {
                match watch::promises(service) {
                    Ok(plans) => summary.plans.extend(plans.into_keys()),
                    Err(error) => summary.notes.push(error.failure().error),
                }
            }
            Ok(summary)
        })
        .await
}

fn counts(count: impl Fn(State) -> usize) -> BTreeMap<String, usize> {
    BTreeMap::from(State::ALL.map(|state| (state.name().to_owned(), count(state))))
}

impl From<Group> for RosterCause {
    fn from(group: Group) -> Self {
        Self {
            cause: group.cause.name().to_owned(),
            plan: group.plan,
            severity: group.severity.name().to_owned(),
            tenants: group.tenants.len(),
            failure: Failure::new(group.text, group.hint),
        }
    }
}
