//! The list of the tenants with their states, which the server searches and sorts.

use axum::Json;
use delivery::roster::{PlanRecord, Roster, State, TenantStatus};
use serde::{Deserialize, Serialize};
use utoipa::{
    IntoParams, OpenApi, ToSchema,
    openapi::{ObjectBuilder, RefOr, Schema, Type},
};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{Running, visible};
use crate::{
    Failure, Time,
    api::{
        deliveries::Period,
        page::{OfTenant, Page, Paging},
    },
    error::Result,
    http::{caller::Caller, input::Query},
};

const PERIODS_MAX: usize = 30;

pub(super) fn routes() -> OpenApiRouter {
    #[derive(OpenApi)]
    #[openapi(components(schemas(RosterEntry, RosterState)))]
    struct Items;
    OpenApiRouter::with_openapi(Items::openapi()).routes(routes!(list_roster))
}

/// State of the deliveries to a tenant.
#[derive(Serialize, ToSchema)]
struct RosterEntry {
    name: String,
    /// Value that names the tenant in the database. Null if it cannot be read.
    id: Option<String>,
    has_key: bool,
    #[schema(value_type = RosterState)]
    state: State,
    /// `ok`, `notice`, or `problem` if somebody must act.
    severity: String,
    /// Kind of the failure, such as `database`, `home_gone`, `row` or `rollback`.
    cause: Option<String>,
    failure: Option<Failure>,
    /// Plan that decides the state.
    plan: Option<String>,
    /// Start of the state, if it is known.
    since: Option<Time>,
    /// Time of the newest delivery.
    delivered: Option<Time>,
    /// Time up to which the deliveries of all plans with `every` are current.
    current: Option<Time>,
    /// Time of the newest receipt.
    received: Option<Time>,
    /// Number of nodes and keys that wait for a confirmation.
    pending: u64,
    /// True while a job that delivers to the tenant waits or runs.
    running: bool,
    /// The last 30 periods of all plans, oldest first.
    periods: Vec<Period>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct Selection {
    /// Part of the name or of the id, in any case.
    search: Option<String>,
    #[param(value_type = Option<RosterState>)]
    state: Option<State>,
    /// The default is `worst`.
    #[param(inline)]
    sort: Option<Order>,
}

#[derive(Clone, Copy, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum Order {
    Worst,
    Name,
}

/// Lists the tenants that have an id with the state of their deliveries, worst first.
///
/// Needs the scope `read`. A tenant's token does not get the cause of a failure. A tenant whose state changes moves to another page,
/// so use `sort=name` to get each exactly once.
#[utoipa::path(
    get, path = "/roster", tag = "deliveries",
    params(OfTenant, Selection, Paging),
    responses(Page::<RosterEntry>),
)]
async fn list_roster(
    caller: Caller,
    Query(of): Query<OfTenant>,
    Query(selection): Query<Selection>,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<RosterEntry>>> {
    caller
        .run(move |caller, service| {
            let key = |entry: &RosterEntry| selection.key(entry.state, &entry.name);
            let running = Running::read(service)?;
            let Some((roster, overview)) = visible(caller, of.tenant.as_deref())? else {
                return paging.page([], key);
            };
            let selected = selection.apply(&overview.tenants, paging.after());
            let entries = (selected.into_iter()).map(|status| entry(&roster, &running, status));
            paging.page(entries, key)
        })
        .await
}

impl Selection {
    /// Returns the text by which the list is sorted, and which is its cursor.
    fn key(&self, state: State, name: &str) -> String {
        match self.sort {
            Some(Order::Name) => name.to_owned(),
            Some(Order::Worst) | None => format!("{:02}_{name}", state as u8),
        }
    }

    fn apply<'a>(&self, all: &'a [TenantStatus], after: &str) -> Vec<&'a TenantStatus> {
        let search = self.search.as_deref().unwrap_or_default();
        let search = search.trim().to_lowercase();
        let key = |status: &&TenantStatus| self.key(status.state, &status.tenant.name);
        let mut selected = Vec::from_iter(all.iter().filter(|status| {
            let mut texts = status.tenant.id.iter().chain([&status.tenant.name]);
            self.state.is_none_or(|state| state == status.state)
                && texts.any(|text| text.to_lowercase().contains(&search))
                && key(status).as_str() > after
        }));
        selected.sort_by_cached_key(key);
        selected
    }
}

fn entry(roster: &Roster, running: &Running, status: &TenantStatus) -> Result<RosterEntry> {
    let tenant = &status.tenant;
    let mut periods = roster.periods(&tenant.name, tlog::now_ms())?;
    periods.sort_by_key(|period| period.delivered.or(period.due));
    let older = periods.len().saturating_sub(PERIODS_MAX);
    let newest = |time: fn(&PlanRecord) -> Option<u64>| {
        let times = tenant.plans.iter().filter_map(time);
        times.max().map(Time::from_ms)
    };
    Ok(RosterEntry {
        name: tenant.name.clone(),
        id: tenant.id.clone(),
        has_key: tenant.has_key,
        state: status.state,
        severity: status.severity.name().to_owned(),
        cause: status.cause.map(|cause| cause.name().to_owned()),
        failure: status
            .cause
            .map(|_| Failure::from_parts(status.text.clone(), status.hint.clone())),
        plan: status.plan.clone(),
        since: status.since_ms.map(Time::from_ms),
        delivered: newest(|plan| plan.delivered_ms),
        current: tenant
            .plans
            .iter()
            .filter_map(PlanRecord::current_ms)
            .min()
            .map(Time::from_ms),
        received: newest(|plan| plan.received_ms),
        pending: tenant.pending,
        running: running.covers(status),
        periods: periods.into_iter().skip(older).map(Period::from).collect(),
    })
}

/// Describes [`State`], whose crate does not know OpenAPI.
struct RosterState;

impl ToSchema for RosterState {}

impl utoipa::PartialSchema for RosterState {
    fn schema() -> RefOr<Schema> {
        let names = State::ALL.map(State::name);
        let schema = ObjectBuilder::new().schema_type(Type::String);
        schema.enum_values(Some(names)).into()
    }
}
