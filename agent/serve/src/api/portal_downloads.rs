//! The routes with which the portal saves a copy, in a session or by a download link.

use std::sync::Arc;

use axum::{
    Extension, Json, Router,
    body::Body,
    http::{HeaderMap, Method},
    response::Response,
    routing::{get, post},
};
use delivery::rules::Delivery;
use secrecy::ExposeSecret;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::portal::own_tenant;
use crate::{
    Time,
    deliveries::{state::StateSender, with_account},
    downloads,
    error::{Missing, Refusal, Result, not_found},
    http::{
        caller::{Caller, Turn, blocking},
        guard::bearer,
        input::{Input, Path},
        portal_paths::{CALLS_PATH, DOWNLOAD_LINK_PATH},
        range::Part,
    },
    portal::{
        archive::Archive,
        own_copy::OwnCopy,
        transfers::{Receiver, Transfer, Transfers},
    },
    tenants::Tenant,
    time::new_id,
    tokens,
};

pub(super) fn routes() -> Router {
    Router::new()
        .route(&format!("{CALLS_PATH}downloads"), post(begin_in_session))
        .route(&format!("{CALLS_PATH}downloads/{{id}}/zip"), get(send))
        .route(&format!("{DOWNLOAD_LINK_PATH}offer"), get(read_offer))
        .route(
            &format!("{DOWNLOAD_LINK_PATH}downloads"),
            post(begin_by_link),
        )
        .route(
            &format!("{DOWNLOAD_LINK_PATH}downloads/{{id}}/zip"),
            get(send),
        )
        .layer(Extension(Transfers::default()))
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct NewDownload {
    /// CID of a delivery.
    snapshot: String,
    /// True if the operator has opened the portal from the console.
    #[serde(default)]
    by_operator: bool,
}

/// Describes the download of a link, and leaves the link as it is.
async fn read_offer(caller: Caller) -> Result<Json<Value>> {
    caller
        .run(|caller, service| {
            let tenant = own_tenant(caller)?;
            let copy = OwnCopy::read(service, &tenant)?;
            let delivery = copy.next_download(service, &tenant)?;
            Ok(json!({
                "tenant": tenant.name,
                "application": tokens::portal::application(service, &caller.token)?,
                "time": Time::from_ms(delivery.time_ms),
                "expires": caller.token.expires,
                "plan": copy.has_several_plans().then_some(delivery.plan),
            }))
        })
        .await
}

async fn begin_in_session(
    caller: Caller,
    Extension(transfers): Extension<Transfers>,
    Input(new): Input<NewDownload>,
) -> Result<Json<Value>> {
    caller
        .run(move |caller, service| {
            let tenant = own_tenant(caller)?;
            let history = with_account(service, None, &tenant, |account| account.history())?;
            let found = history
                .deliveries
                .into_iter()
                .rfind(|one| one.root.to_string() == new.snapshot);
            let delivery = found.ok_or_else(|| not_found(Missing::Snapshot))?;
            let receiver = if new.by_operator {
                Receiver::Operator
            } else {
                Receiver::Session
            };
            begin(caller, &transfers, &tenant, delivery, receiver)
        })
        .await
}

/// Answers with a new secret, which replaces that of the link. A refusal leaves the link as it is.
async fn begin_by_link(
    caller: Caller,
    Extension(transfers): Extension<Transfers>,
    headers: HeaderMap,
) -> Result<Json<Value>> {
    caller
        .run(move |caller, service| {
            let tenant = own_tenant(caller)?;
            let delivery = OwnCopy::read(service, &tenant)?.next_download(service, &tenant)?;
            let mut answer = begin(caller, &transfers, &tenant, delivery, Receiver::Link)?;
            let claimed = tokens::portal::claim(service, &bearer(&headers))?;
            answer["secret"] = json!(claimed.secret.expose_secret());
            Ok(answer)
        })
        .await
}

fn begin(
    caller: &Caller,
    transfers: &Transfers,
    tenant: &Tenant,
    delivery: Delivery,
    receiver: Receiver,
) -> Result<Value> {
    let _slots = downloads::reserve(&caller.slots, tenant)?;
    let archive = Archive::prepare(&caller.service, tenant, delivery)?;
    let id = new_id();
    let answer = json!({ "id": id, "name": archive.layout.name, "size": archive.size() });
    transfers.add(
        &caller.service,
        Transfer {
            id,
            token: caller.token.id.clone(),
            tenant: tenant.name.clone(),
            receiver,
            began: Time::now(),
            archive: Arc::new(archive),
        },
    )?;
    Ok(answer)
}

async fn send(
    caller: Caller,
    Extension(transfers): Extension<Transfers>,
    Extension(state): Extension<StateSender>,
    Path(id): Path<String>,
    method: Method,
    headers: HeaderMap,
) -> Result<Response> {
    blocking(move || {
        let tenant = own_tenant(&caller)?;
        let transfer = transfers.find(&caller.service, &caller.token.id, &id)?;
        let archive = transfer.archive.clone();
        let part = Part::wanted(&headers, archive.size(), &id);
        let respond = |body| part.respond("application/zip", &archive.layout.name, body);
        let Some(bytes) = part.bytes().filter(|_| method != Method::HEAD) else {
            return Ok(respond(Body::empty()));
        };
        let link = (transfer.receiver == Receiver::Link)
            .then(|| reserve_link(&caller))
            .transpose()?;
        let slots = downloads::reserve(&caller.slots, &tenant)?;
        let rate = tenant.settings.quota.bandwidth;
        let reader = transfers.read(caller.service, state, tenant, transfer, &bytes)?;
        let end = move |_| drop((link, slots));
        Ok(respond(downloads::stream(
            reader,
            bytes.end - bytes.start,
            rate,
            end,
        )))
    })
    .await
}

/// Keeps other requests with the same link out, until the result is dropped.
fn reserve_link(caller: &Caller) -> Result<Turn> {
    let turn = caller.take_turn(format!("download of {}", caller.token.id))?;
    let turn = turn.ok_or_else(|| {
        Refusal::TooMany.with("the link is in use", "wait until that download ends")
    })?;
    // The previous holder of the turn can have used up the link.
    tokens::current(caller.service.database.read(), &caller.token.id)?;
    Ok(turn)
}
