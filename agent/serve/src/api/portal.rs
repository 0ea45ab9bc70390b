//! The operation that makes a link to the portal, and the routes that its page calls.

use std::sync::Arc;

use axum::{
    Json, Router,
    http::StatusCode,
    response::Response,
    routing::{delete, get, post, put},
};
use data_encoding::BASE64;
use delivery::{
    DeliveryError,
    account::{AddedKey, Departure},
    format::wire,
};
use secrecy::ExposeSecret;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{deliveries, snapshots, subscribers::parse};
use crate::{
    ServeError, Time,
    deliveries::{leaving, tickets::NewTicket, watch, with_account},
    downloads,
    error::{Missing, Refusal, Result, not_found},
    http::{
        caller::Caller,
        input::{Input, Path, malformed},
        portal_paths::{CALLS_PATH, LOGIN_PATH},
    },
    portal::{
        links::{self, NewPortalLink, PortalLink},
        orders,
        overview::Overview,
        round::Evidence,
    },
    tenants::Tenant,
    tokens::{self, Scope},
};

pub(super) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(create_portal_link))
}

/// Returns all that a session reaches, besides its downloads. The guard admits no token of the API here.
pub(super) fn page_routes() -> Router {
    let bucket = put(deliveries::set_bucket).delete(deliveries::remove_bucket);
    let routes = [
        ("overview", get(read_overview)),
        ("session", delete(log_out)),
        ("log", get(download_log)),
        ("round", get(read_round)),
        ("erasures", get(download_erasures)),
        ("keys", post(add_key)),
        ("requests/{fingerprint}", delete(refuse_request)),
        ("requests/{fingerprint}/challenge", get(read_challenge)),
        ("requests/{fingerprint}/solution", post(solve_challenge)),
        ("tickets", post(create_ticket)),
        ("orders", post(order_delivery)),
        ("saved", post(confirm_saved)),
        ("tenants/{tenant}/bucket", bucket),
        (
            "tenants/{tenant}/snapshots/{cid}/car",
            get(snapshots::download_snapshot),
        ),
    ];
    let login = Router::new().route(LOGIN_PATH, post(log_in));
    (routes.into_iter()).fold(login, |router, (path, methods)| {
        router.route(&format!("{CALLS_PATH}{path}"), methods)
    })
}

/// Makes a link that opens the portal of a tenant.
///
/// Needs the scope `portal`. The link works once, for 10 minutes. Give it only to somebody who administers the tenant: whoever
/// enters the first key can read the deliveries.
#[utoipa::path(
    post, path = "/portal-links", tag = "deliveries",
    request_body = NewPortalLink,
    responses((status = 201, description = "New link", body = PortalLink)),
)]
async fn create_portal_link(
    caller: Caller,
    Input(request): Input<NewPortalLink>,
) -> Result<(StatusCode, Json<PortalLink>)> {
    let link = caller.run(move |caller, service| {
        caller.token.require(Scope::Portal)?;
        links::create(service, &caller.token, &caller.request_id, &request)
    });
    Ok((StatusCode::CREATED, link.await?))
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct NewKey {
    recipient: String,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Solution {
    /// In base64.
    solution: String,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Saved {
    /// CIDs of the last deliveries.
    snapshots: Vec<String>,
}

pub(super) fn own_tenant(caller: &Caller) -> Result<Arc<Tenant>> {
    let name = caller.token.tenant.as_deref();
    (caller.service.tenants).find(name.ok_or_else(|| not_found(Missing::Tenant))?)
}

/// Changes the account of the tenant of a session, unless the tenant is suspended.
fn change<T>(
    caller: &Caller,
    work: impl FnOnce(delivery::Account<'_>) -> Result<T, DeliveryError>,
) -> Result<T> {
    let tenant = own_tenant(caller)?;
    tenant.require_active()?;
    with_account(&caller.service, Some(&caller.token.id), &tenant, work)
}

async fn log_in(caller: Caller) -> Result<Json<Value>> {
    caller
        .run(|caller, service| {
            let session = tokens::portal::open_session(service, &caller.token)?;
            let secret = session.secret.expose_secret();
            Ok(json!({ "secret": secret, "expires": session.token.expires }))
        })
        .await
}

async fn log_out(caller: Caller) -> Result<StatusCode> {
    let closed =
        caller.run(|caller, service| tokens::portal::close_session(service, &caller.token));
    closed.await.map(|_| StatusCode::NO_CONTENT)
}

async fn read_overview(caller: Caller) -> Result<Json<Overview>> {
    caller
        .run(|caller, service| {
            let application = tokens::portal::application(service, &caller.token)?;
            Overview::of(service, &*own_tenant(caller)?, application)
        })
        .await
}

async fn read_round(caller: Caller) -> Result<Json<Evidence>> {
    caller
        .run(|caller, service| Evidence::of(service, &*own_tenant(caller)?))
        .await
}

async fn download_log(caller: Caller) -> Result<Response> {
    let bundle = caller.run(|caller, _| downloads::log_bundle(&*own_tenant(caller)?));
    Ok(bundle.await?.0)
}

async fn download_erasures(caller: Caller) -> Result<Response> {
    let list = caller.run(|caller, _| downloads::erasures(&*own_tenant(caller)?));
    Ok(list.await?.0)
}

async fn add_key(caller: Caller, Input(new): Input<NewKey>) -> Result<Json<Value>> {
    let added = caller.run(move |caller, _| change(caller, |one| one.add_key(&new.recipient)));
    let added = added.await.map_err(|error| match error {
        // The error of the parser can quote the text, which may be a mistyped secret.
        ServeError::Delivery(
            DeliveryError::Recipients(_) | DeliveryError::Refused(wire::Refusal::Recipients),
        ) => Refusal::Invalid.with(
            "this is no public key, or it cannot be combined with the other keys",
            "send a public key of age or SSH; either all keys are post-quantum, or none",
        ),
        other => other,
    })?;
    Ok(Json(match added.0 {
        AddedKey::Known => json!({ "state": "known" }),
        AddedKey::Accepted(one) => json!({ "state": "active", "fingerprint": one }),
        AddedKey::Pending(one) => json!({ "state": "pending", "fingerprint": one }),
    }))
}

async fn read_challenge(caller: Caller, Path(fingerprint): Path<String>) -> Result<Json<Value>> {
    let fingerprint = parse(&fingerprint)?;
    let challenge = caller.run(move |caller, _| change(caller, |one| one.challenge(fingerprint)));
    let challenge = challenge.await?.0;
    Ok(Json(json!({
        "subscription": BASE64.encode(&challenge.subscription.to_bytes()),
        "challenge": BASE64.encode(&challenge.encrypted),
    })))
}

async fn solve_challenge(
    caller: Caller,
    Path(fingerprint): Path<String>,
    Input(given): Input<Solution>,
) -> Result<StatusCode> {
    let fingerprint = parse(&fingerprint)?;
    let solution = (BASE64.decode(given.solution.as_bytes())).map_err(malformed)?;
    let solved = caller
        .run(move |caller, _| change(caller, |one| one.confirm_by_key(fingerprint, &solution)));
    match solved.await?.0 {
        true => Ok(StatusCode::NO_CONTENT),
        false => Err(Refusal::Invalid.with(
            "the solution is wrong",
            "decrypt the challenge with a key that the tenant already has",
        )),
    }
}

async fn refuse_request(caller: Caller, Path(fingerprint): Path<String>) -> Result<StatusCode> {
    let fingerprint = parse(&fingerprint)?;
    let refused =
        caller.run(move |caller, _| change(caller, |one| one.refuse_request(fingerprint)));
    refused.await.map(|_| StatusCode::NO_CONTENT)
}

async fn create_ticket(caller: Caller) -> Result<Json<Value>> {
    caller
        .run(|caller, service| {
            let (tenant, request) = (own_tenant(caller)?, NewTicket::default());
            tenant.require_active()?;
            let invitation = request.check(service)?;
            let ticket = invitation.issue_in_portal(service, &caller.token.id, &tenant)?;
            let expires = Time::from_ms(ticket.expires_ms);
            Ok(json!({ "ticket": ticket.encode().expose_secret(), "expires": expires }))
        })
        .await
}

async fn order_delivery(caller: Caller) -> Result<StatusCode> {
    let placed = caller.run(|caller, service| orders::place(service, &*own_tenant(caller)?));
    placed.await.map(|_| StatusCode::NO_CONTENT)
}

/// Takes the word of a tenant that leaves that it has its last deliveries.
async fn confirm_saved(caller: Caller, Input(saved): Input<Saved>) -> Result<StatusCode> {
    let confirmed = caller.run(move |caller, service| {
        change(caller, |account| account.confirm_saved(&saved.snapshots))?;
        let (tenant, token) = (own_tenant(caller)?, Some(caller.token.id.as_str()));
        if let Departure::Left(_) = leaving::finish(service, token, &tenant, false)? {
            watch::send_statement(service, tenant);
        }
        Ok(())
    });
    confirmed.await.map(|_| StatusCode::NO_CONTENT)
}
