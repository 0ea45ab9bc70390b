//! Operations on tokens.

use axum::{Json, http::StatusCode};
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::page::{Page, Paging};
use crate::{
    Time,
    error::Result,
    http::{
        caller::Caller,
        input::{Input, Path, Query},
    },
    tokens::{self, NewToken, Token, TokenRequest},
};

pub(super) fn routes() -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(read_session, log_in))
        .routes(routes!(list_tokens, create_token))
        .routes(routes!(revoke_token))
}

/// Server and caller of a request.
#[derive(Serialize, ToSchema)]
struct Session {
    /// Version of the program.
    version: &'static str,
    now: Time,
    /// True if the server has a directory of tenants.
    hosted: bool,
    token: Token,
}

/// Returns the time of the server, and the token of the request.
///
/// Needs no scope.
#[utoipa::path(
    get, path = "/session", tag = "tokens",
    responses((status = 200, description = "Session", body = Session)),
)]
async fn read_session(caller: Caller) -> Json<Session> {
    Json(Session {
        version: env!("CARGO_PKG_VERSION"),
        now: Time::now(),
        hosted: caller.service.tenants_directory().is_some(),
        token: caller.token,
    })
}

/// Exchanges the token of a login link for one of the operator.
///
/// Each link works once. The new token is valid for 12 hours.
#[utoipa::path(
    post, path = "/session", tag = "tokens",
    responses((status = 201, description = "New token", body = NewToken)),
)]
async fn log_in(caller: Caller) -> Result<(StatusCode, Json<NewToken>)> {
    Ok((
        StatusCode::CREATED,
        caller
            .run(|caller, service| tokens::log_in(service, &caller.token, &caller.request_id))
            .await?,
    ))
}

/// Lists tokens by id.
///
/// The operator gets all tokens. Others get their own, and those that were created with it.
#[utoipa::path(get, path = "/tokens", tag = "tokens", params(Paging), responses(Page::<Token>))]
async fn list_tokens(caller: Caller, Query(paging): Query<Paging>) -> Result<Json<Page<Token>>> {
    caller
        .run(move |caller, service| {
            let tokens = tokens::list(service, Some(&caller.token))?
                .into_iter()
                .filter(|token| token.id.as_str() > paging.after());
            paging.page(tokens.map(Ok), |token| token.id.clone())
        })
        .await
}

/// Creates a narrower token.
///
/// The new token ends at the latest when that of the request expires or is revoked.
#[utoipa::path(
    post, path = "/tokens", tag = "tokens",
    request_body = TokenRequest,
    responses((status = 201, description = "New token", body = NewToken)),
)]
async fn create_token(
    caller: Caller,
    Input(request): Input<TokenRequest>,
) -> Result<(StatusCode, Json<NewToken>)> {
    Ok((
        StatusCode::CREATED,
        caller
            .run(|caller, service| {
                tokens::create_for(service, Some(&caller.token), &caller.request_id, request)
            })
            .await?,
    ))
}

/// Revokes a token, and all that were created with it.
///
/// A caller can revoke the tokens that it can list.
#[utoipa::path(
    delete, path = "/tokens/{id}", tag = "tokens",
    params(("id" = String, Path)),
    responses((status = 204, description = "Revoked")),
)]
async fn revoke_token(caller: Caller, Path(id): Path<String>) -> Result<StatusCode> {
    caller
        .run(move |caller, service| tokens::revoke(service, Some(&caller.token), &id))
        .await
        .map(|_| StatusCode::NO_CONTENT)
}
