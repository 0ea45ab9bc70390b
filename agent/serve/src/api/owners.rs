//! Operation that returns the owners of the tables of a plan.

use axum::Json;
use operations::{ErrorCode, plan};
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{
    Failure, ServeError,
    deliveries::rows,
    error::{Missing, Refusal, Result, not_found},
    http::{caller::Caller, input::Path},
};

pub(super) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(read_owners))
}

/// Tables of the database of a plan, as its map divides them now.
#[derive(Serialize, ToSchema)]
struct Owners {
    tables: Vec<TableOwner>,
    /// Open decisions. Runs withhold these rows, and fail.
    undecided: Vec<Failure>,
    /// Remarks, such as the names of the map that the database lacks.
    notes: Vec<String>,
}

/// Owner of the rows of a table.
#[derive(Serialize, ToSchema)]
struct TableOwner {
    name: String,
    /// `tenant`, `everybody`, `person`, `operator` or `undecided`.
    owner: String,
    reason: String,
    /// Tables through which the rows have their owner.
    parents: Vec<String>,
    /// Columns that a tenant gets of the rows of others, beside the keys. `null` means no limit.
    columns: Option<Vec<String>>,
    /// Columns that have placeholders even in the tenant's own rows.
    withheld: Vec<String>,
    /// True if a tenant gets something that is not its own.
    needs_look: bool,
}

/// Returns the owner of each table of a plan that delivers to all tenants.
///
/// Only for the operator. Each request reads the schema of the database.
#[utoipa::path(
    get, path = "/plans/{plan}/owners", tag = "deliveries",
    params(("plan" = String, Path)),
    responses((status = 200, description = "Owners", body = Owners)),
)]
async fn read_owners(caller: Caller, Path(plan): Path<String>) -> Result<Json<Owners>> {
    caller
        .run(move |caller, service| {
            caller.token.require_operator()?;
            let owners = plan::find(&service.tenants.own_home, &plan)
                .and_then(|plan| plan.owners(&rows::own_session(service)))
                .map_err(|error| match error.code() {
                    ErrorCode::NoSuchPlan => not_found(Missing::Plan),
                    _ => ServeError::Refused(Refusal::Conflict, error.into()),
                })?;
            let tables = owners.tables.into_iter().map(|table| TableOwner {
                name: table.name,
                owner: table.owner.to_owned(),
                reason: table.reason,
                parents: table.parents,
                columns: table.columns,
                withheld: table.withheld,
                needs_look: table.needs_look,
            });
            Ok(Owners {
                tables: tables.collect(),
                undecided: owners.undecided.into_iter().map(Failure::from).collect(),
                notes: owners.notes,
            })
        })
        .await
}
