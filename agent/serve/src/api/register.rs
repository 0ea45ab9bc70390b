//! Operation that returns the public description of the exportable data.

use axum::Json;
use operations::register::{self, Format};
use serde::Serialize;
use snapshot::home::Home;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{
    ServeError,
    error::{Refusal, Result},
    http::caller::Caller,
    tokens::Scope,
};

pub(super) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(read_register))
}

/// Description of the tables, files and formats that tenants get, in three forms. It names no tenant.
#[derive(Serialize, ToSchema)]
struct Register {
    markdown: String,
    html: String,
    /// Text whose digest the log of the server has.
    json: String,
}

/// Returns the last result of `souverain tenant register`.
///
/// Needs the scope `read`, for any tenant.
#[utoipa::path(
    get, path = "/register", tag = "deliveries",
    responses((status = 200, description = "Register", body = Register)),
)]
async fn read_register(caller: Caller) -> Result<Json<Register>> {
    caller
        .run(|caller, service| {
            caller.token.require(Scope::Read)?;
            let home = Home::open(&service.tenants.own_home)?;
            let render = |format| match register::current(&home, format) {
                Ok(Some(text)) => Ok(text),
                Ok(None) => Err(Refusal::NotFound.with(
                    "the server has no register",
                    "the operator writes one with `souverain tenant register`",
                )),
                Err(error) => Err(ServeError::Refused(Refusal::Unavailable, error.into())),
            };
            Ok(Register {
                markdown: render(Format::Markdown)?,
                html: render(Format::Html)?,
                json: render(Format::Json)?,
            })
        })
        .await
}
