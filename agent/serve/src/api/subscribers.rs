//! Operations on the id, the tickets and the subscribers of a tenant.

use std::sync::Arc;

use axum::{Json, http::StatusCode};
use delivery::Fingerprint;
use secrecy::ExposeSecret;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::page::{Page, Paging};
use crate::{
    Time,
    deliveries::{self, SubscriberStatus, tickets::NewTicket},
    error::{Refusal, Result},
    http::{
        caller::Caller,
        input::{Input, Path, Query},
    },
    tenants::Tenant,
    tokens::Scope,
};

pub(super) fn routes() -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(set_tenant_id))
        .routes(routes!(create_ticket, revoke_tickets))
        .routes(routes!(list_subscribers))
        .routes(routes!(remove_subscriber))
        .routes(routes!(confirm_subscriber))
}

/// Tie of a tenant to its rows.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct TenantId {
    /// Value that names the tenant in the database.
    id: String,
}

/// Ticket for `souverain subscribe`.
#[derive(Serialize, ToSchema)]
struct IssuedTicket {
    /// Secret text. The server does not keep it.
    ticket: String,
    expires: Time,
    /// Multiaddrs and URLs of the server in the ticket.
    addresses: Vec<String>,
}

/// Result of revoking tickets.
#[derive(Serialize, ToSchema)]
struct RevokedTickets {
    /// Number of tickets that were open.
    tickets: usize,
    /// Number of requests that waited for a confirmation.
    requests: usize,
}

/// Returns a tenant for the operator. Whoever adds a key or a node can read all later deliveries.
pub(super) fn for_operator(caller: &Caller, name: &str) -> Result<Arc<Tenant>> {
    let tenant = caller.tenant(name, Scope::Admin)?;
    caller.token.require_operator().map(|()| tenant)
}

pub(super) fn parse(text: &str) -> Result<Fingerprint> {
    text.parse().map_err(|error| {
        Refusal::NotFound.with(error, "GET /api/v1/tenants/NAME/subscribers lists them")
    })
}

/// Ties a tenant to its rows.
///
/// Only for the operator. An id belongs to one tenant, and cannot change after the first delivery.
#[utoipa::path(
    put, path = "/tenants/{tenant}/id", tag = "deliveries",
    params(("tenant" = String, Path)),
    request_body = TenantId,
    responses((status = 200, description = "New id", body = TenantId)),
)]
async fn set_tenant_id(
    caller: Caller,
    Path(name): Path<String>,
    Input(new): Input<TenantId>,
) -> Result<Json<TenantId>> {
    caller
        .run(move |caller, service| {
            let tenant = for_operator(caller, &name)?;
            deliveries::set_id(service, Some(&caller.token.id), &tenant, &new.id)?;
            deliveries::rows::bind(service, Some(&tenant.name));
            Ok(new)
        })
        .await
}

/// Issues a ticket, with which one node subscribes to the deliveries of a tenant.
///
/// Only for the operator.
#[utoipa::path(
    post, path = "/tenants/{tenant}/tickets", tag = "deliveries",
    params(("tenant" = String, Path)),
    request_body = NewTicket,
    responses((status = 201, description = "New ticket", body = IssuedTicket)),
)]
async fn create_ticket(
    caller: Caller,
    Path(name): Path<String>,
    Input(new): Input<NewTicket>,
) -> Result<(StatusCode, Json<IssuedTicket>)> {
    let issued = caller.run(move |caller, service| {
        let tenant = for_operator(caller, &name)?;
        let ticket = (new.check(service)?).issue(service, Some(&caller.token.id), &tenant)?;
        Ok(IssuedTicket {
            ticket: ticket.encode().expose_secret().to_owned(),
            expires: Time::from_ms(ticket.expires_ms),
            addresses: ticket.addresses.iter().map(ToString::to_string).collect(),
        })
    });
    Ok((StatusCode::CREATED, issued.await?))
}

/// Revokes the open tickets of a tenant, and refuses the requests that wait for a confirmation.
///
/// Only for the operator. Subscribers stay.
#[utoipa::path(
    delete, path = "/tenants/{tenant}/tickets", tag = "deliveries",
    params(("tenant" = String, Path)),
    responses((status = 200, description = "Numbers of what has ended", body = RevokedTickets)),
)]
async fn revoke_tickets(caller: Caller, Path(name): Path<String>) -> Result<Json<RevokedTickets>> {
    caller
        .run(move |caller, service| {
            let tenant = for_operator(caller, &name)?;
            let revoked = deliveries::revoke_tickets(service, Some(&caller.token.id), &tenant)?;
            Ok(RevokedTickets {
                tickets: revoked.tickets,
                requests: revoked.requests,
            })
        })
        .await
}

/// Lists the subscribers of a tenant and the requests that wait for a confirmation, by fingerprint.
///
/// Needs the scope `read`.
#[utoipa::path(
    get, path = "/tenants/{tenant}/subscribers", tag = "deliveries",
    params(("tenant" = String, Path), Paging),
    responses(Page::<SubscriberStatus>),
)]
async fn list_subscribers(
    caller: Caller,
    Path(name): Path<String>,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<SubscriberStatus>>> {
    caller
        .run(move |caller, _| {
            let all = caller.tenant(&name, Scope::Read)?.subscribers().into_iter();
            let rest = all.filter(|one| one.fingerprint.as_str() > paging.after());
            paging.page(rest.map(Ok), |one| one.fingerprint.clone())
        })
        .await
}

/// Lets a node that waits for a confirmation have deliveries.
///
/// Only for the operator. First compare the fingerprint with the one that the tenant sees.
#[utoipa::path(
    post, path = "/tenants/{tenant}/subscribers/{fingerprint}/confirm", tag = "deliveries",
    params(("tenant" = String, Path), ("fingerprint" = String, Path)),
    responses((status = 200, description = "Subscriber", body = SubscriberStatus)),
)]
async fn confirm_subscriber(
    caller: Caller,
    Path((name, fingerprint)): Path<(String, String)>,
) -> Result<Json<SubscriberStatus>> {
    caller
        .run(move |caller, service| {
            let tenant = for_operator(caller, &name)?;
            deliveries::confirm(
                service,
                Some(&caller.token.id),
                &tenant,
                parse(&fingerprint)?,
            )
        })
        .await
}

/// Removes a subscriber, or refuses a request.
///
/// Only for the operator. Later deliveries are not encrypted to the keys that only this subscriber brought.
#[utoipa::path(
    delete, path = "/tenants/{tenant}/subscribers/{fingerprint}", tag = "deliveries",
    params(("tenant" = String, Path), ("fingerprint" = String, Path)),
    responses((status = 204, description = "The subscriber is removed")),
)]
async fn remove_subscriber(
    caller: Caller,
    Path((name, fingerprint)): Path<(String, String)>,
) -> Result<StatusCode> {
    let removed = caller.run(move |caller, service| {
        let (tenant, token) = (for_operator(caller, &name)?, Some(caller.token.id.as_str()));
        deliveries::remove_subscriber(service, token, &tenant, parse(&fingerprint)?)
    });
    removed.await.map(|_| StatusCode::NO_CONTENT)
}
