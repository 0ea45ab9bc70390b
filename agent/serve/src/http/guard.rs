//! Checks every request before an operation sees it: its headers, its token, the limits of its client, and its body.

use std::{net::IpAddr, sync::Arc, time::Duration};

use agent::http::{
    connections::{Client, Network},
    limits::REQUEST_TIMEOUT,
};
use axum::{
    Router,
    body::{Body, Bytes, HttpBody, to_bytes},
    extract::Request,
    http::{HeaderMap, HeaderValue, Method, header, uri::Authority},
    response::{IntoResponse, Response},
};
use delivery::{format::wire::HTTP_PATH, server::Server};
use http_body_util::BodyExt;
use secrecy::{ExposeSecret, SecretString};
use store::backing;
use tower_service::Service as _;

use super::{
    caller::{Caller, blocking},
    idempotency::Keyed,
    input::malformed,
    limits::{RateLimit, Slots},
    probes, problem,
};
use crate::{
    ServeError, Service,
    deliveries::state::StateSender,
    error::{Refusal, Result},
    http::portal_paths,
    time::new_id,
    tokens::{self, Token, portal::Stage},
};

/// Path of the only part of the API that needs no token.
pub(crate) const DESCRIPTION_PATH: &str = "/api/v1/openapi.json";
/// Maximum size of the body of a request, in bytes.
const BODY_SIZE_MAX: usize = 64 << 10;
const FAILURES_PER_MINUTE_MAX: u32 = 60;
/// Limits for all tokens of one tenant together. Each change makes its log longer.
const CHANGES_PER_MINUTE_MAX: u32 = 300;
const REQUESTS_MAX: usize = 32;
/// Maximum number of requests in progress for a token without a tenant.
const OPERATOR_REQUESTS_MAX: usize = 256;
/// Maximum number of connections that subscribers can keep open. Further ones make room, so that the API stays reachable.
const BUSY_SUBSCRIBERS_MAX: usize = 128;
/// Maximum time that a request waits for the shared state before it begins.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(10);
/// Headers of each response that does not set them itself.
const RESPONSE_HEADERS: [(&str, &str); 5] = [
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
    ),
    ("x-content-type-options", "nosniff"),
    ("referrer-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("cache-control", "no-store"),
];

pub(crate) struct Guard {
    service: Arc<Service>,
    router: Router,
    deliveries: Option<Arc<Server>>,
    state: StateSender,
    slots: Arc<Slots>,
    failures: RateLimit<Network>,
    changes: RateLimit<String>,
}

impl Guard {
    pub(crate) fn new(
        service: Arc<Service>,
        router: Router,
        deliveries: Option<Arc<Server>>,
        state: StateSender,
    ) -> Self {
        Self {
            service,
            router,
            deliveries,
            state,
            slots: Arc::default(),
            failures: RateLimit::per_minute(FAILURES_PER_MINUTE_MAX),
            changes: RateLimit::per_minute(CHANGES_PER_MINUTE_MAX),
        }
    }

    pub(super) async fn answer(
        self: Arc<Self>,
        request: Request,
        client: Client,
        network: Network,
    ) -> Response {
        let held = self.service.drain.hold();
        let mut response =
            problem::explain(self.admit(request, client, network).await.into_response());
        for (name, value) in RESPONSE_HEADERS {
            (response.headers_mut().entry(name)).or_insert(HeaderValue::from_static(value));
        }
        let headers = response.headers_mut();
        if self.service.drain.has_begun() {
            headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
        // Events last as long as their job, which another server may run.
        if headers
            .get(header::CONTENT_TYPE)
            .is_some_and(|kind| kind == "text/event-stream")
        {
            return response;
        }
        keep_with_body(response, held)
    }

    async fn admit(
        &self,
        mut request: Request,
        client: Client,
        network: Network,
    ) -> Result<Response> {
        check_framing(request.headers())?;
        let path = request.uri().path().to_owned();
        let method = request.method().clone();
        if let Some(response) = probes::answer(&self.service, &method, &path).await {
            return Ok(response);
        }
        if let Some(server) = &self.deliveries
            && (request.method(), path.as_str()) == (&Method::POST, HTTP_PATH)
        {
            return self
                .deliver(server.clone(), request.into_body(), client)
                .await;
        }
        check_site(
            request.headers(),
            &portal_paths::hosts(&self.service.config, &path),
        )?;
        let stage = portal_paths::stage(&path);
        let needs_token = stage.is_some() || path.starts_with("/api/") || path == "/metrics";
        if path == DESCRIPTION_PATH || !needs_token {
            request.extensions_mut().insert(self.service.clone());
            return Ok(self.route(request).await);
        }
        let (mut head, body) = request.into_parts();
        let secret = bearer(&head.headers);
        let token = self.authenticate(secret.clone(), stage, network).await?;
        let is_change = !head.method.is_safe();
        let is_logged = is_change || path.ends_with("/car") || path.ends_with("/zip");
        let held = (self.reserve(&token, is_logged)?, client.busy());
        let body = read(body).await?;
        let key = head
            .headers
            .get("idempotency-key")
            .filter(|key| head.method == Method::POST && !key.is_empty());
        let keyed = key.map(|key| Keyed {
            key: key.as_bytes().to_vec(),
            secret,
            path,
            body: body.clone(),
        });
        let caller = Caller {
            service: self.service.clone(),
            slots: self.slots.clone(),
            token,
            request_id: new_id(),
            is_repeated: false,
        };
        let execute = |caller| {
            head.extensions.insert(caller);
            head.extensions.insert(self.state.clone());
            self.route(Request::from_parts(head, body.into()))
        };
        let response = match keyed {
            Some(keyed) => keyed.once(caller, execute).await?,
            None => execute(caller).await,
        };
        if is_change && response.status().is_success() {
            let state = self.state.clone();
            blocking(move || {
                state.flush();
                Ok(())
            })
            .await?;
        }
        // A download counts as a request until its end.
        Ok(keep_with_body(response, held))
    }

    /// Answers a subscriber. It signs its request, so that neither a token nor the name of the server matters.
    async fn deliver(&self, server: Arc<Server>, body: Body, client: Client) -> Result<Response> {
        let hold = || {
            let slot = (self.slots).take("subscribers".to_owned(), BUSY_SUBSCRIBERS_MAX);
            slot.map(|slot| (slot, client.busy()))
        };
        let answer = server.answer_holding(read(body).await?.into(), hold).await;
        Ok(answer.into_response())
    }

    async fn route(&self, request: Request) -> Response {
        let Ok(response) = self.router.clone().call(request).await;
        response
    }

    /// Accepts a valid token even from an address over its limit: behind a proxy, attackers and honest clients share one.
    async fn authenticate(
        &self,
        secret: SecretString,
        stage: Option<Stage>,
        network: Network,
    ) -> Result<Token> {
        // Such a request is no guess.
        if !secret.expose_secret().starts_with(tokens::PREFIX) {
            return Err(tokens::unauthenticated());
        }
        refresh().await?;
        let service = self.service.clone();
        let found = blocking(move || match stage {
            Some(stage) => tokens::portal::authenticate(&service, &secret, stage),
            None => tokens::authenticate(&service, &secret),
        });
        match found.await {
            Err(ServeError::Refused(..)) if !self.failures.admit(network) => Err(Refusal::TooMany
                .with(
                    "the token is wrong, like too many others from this address",
                    "`souverain token create` creates a valid one",
                )),
            result => result,
        }
    }

    fn reserve(&self, token: &Token, is_logged: bool) -> Result<Arc<()>> {
        let slot = match &token.tenant {
            Some(tenant) if is_logged && !self.changes.admit(tenant.clone()) => None,
            Some(tenant) => self
                .slots
                .take(format!("requests of {tenant}"), REQUESTS_MAX),
            None => self.slots.take(token.id.clone(), OPERATOR_REQUESTS_MAX),
        };
        slot.ok_or_else(|| {
            let limits =
                format!("{REQUESTS_MAX} at once, and {CHANGES_PER_MINUTE_MAX} changes per minute");
            Refusal::TooMany.with("too many requests", format!("a tenant can have {limits}"))
        })
    }
}

/// Makes visible all that other servers have committed.
async fn refresh() -> Result<()> {
    if backing::installed().is_none() {
        return Ok(());
    }
    tokio::time::timeout(REFRESH_TIMEOUT, blocking(|| Ok(backing::refresh()?)))
        .await
        .map_err(|_| backing::unavailable("the database of the state does not answer"))?
}

/// Drops `held` when the body is sent or abandoned.
fn keep_with_body(response: Response, held: impl Send + 'static) -> Response {
    response.map(|body| {
        Body::new(body.map_err(move |error| {
            let _ = &held;
            error
        }))
    })
}

/// Refuses requests that a proxy could read differently.
fn check_framing(headers: &HeaderMap) -> Result<()> {
    if headers.contains_key(header::TRANSFER_ENCODING) {
        return Err(Refusal::LengthRequired.with(
            "the request has a Transfer-Encoding",
            "send a Content-Length instead",
        ));
    }
    if ["host", "origin", "authorization", "idempotency-key"]
        .iter()
        .any(|name| headers.get_all(*name).iter().count() > 1)
    {
        return Err(malformed("a header is repeated"));
    }
    Ok(())
}

/// Refuses requests that another site makes a browser send.
fn check_site(headers: &HeaderMap, hosts: &[String]) -> Result<()> {
    let host = headers
        .get(header::HOST)
        .and_then(|host| Authority::try_from(host.as_bytes()).ok());
    let host = host
        .filter(|host| !host.as_str().contains('@'))
        .ok_or_else(|| malformed("the Host is missing or invalid"))?;
    // DNS rebinding needs a name.
    let is_address = host
        .host()
        .trim_matches(['[', ']'])
        .parse::<IpAddr>()
        .is_ok();
    if !is_address
        && !hosts
            .iter()
            .map(String::as_str)
            .chain(["localhost"])
            .any(|name| name.eq_ignore_ascii_case(host.host()))
    {
        return Err(Refusal::WrongHost.with(
            "the server does not have this name",
            "the operator can add the name with `--host NAME`",
        ));
    }
    match headers.get(header::ORIGIN).is_none_or(|origin| {
        ["http", "https"]
            .iter()
            .any(|scheme| *origin == format!("{scheme}://{host}"))
    }) {
        true => Ok(()),
        false => Err(Refusal::Forbidden.with(
            "the request comes from another site",
            "a proxy must pass the Host header on unchanged",
        )),
    }
}

pub(crate) fn bearer(headers: &HeaderMap) -> SecretString {
    let value = headers
        .get(header::AUTHORIZATION)
        .and_then(|value| value.to_str().ok()?.split_once(' '));
    value
        .filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"))
        .map_or("", |(_, secret)| secret)
        .into()
}

async fn read(body: Body) -> Result<Bytes> {
    if body.size_hint().lower() > BODY_SIZE_MAX as u64 {
        return Err(Refusal::TooLarge.with(
            "the request is larger than 64 KiB",
            "requests name data, and do not contain it",
        ));
    }
    let body = tokio::time::timeout(REQUEST_TIMEOUT, to_bytes(body, BODY_SIZE_MAX)).await;
    body.map_err(|_| Refusal::TooSlow.with("the request did not arrive in time", "send it again"))?
        .map_err(malformed)
}
