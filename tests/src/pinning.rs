//! A pinning service on loopback that implements the IPFS Pinning Service API 1.0.0.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard},
};

use bytes::Bytes;
use hyper::{Method, Request, Response};
use serde_json::{Value, json};

use crate::{
    http::{Body, HttpServer, body, reply},
    loopback,
};

/// Peer id of the node that the service names in its answers.
const DELEGATE: &str = "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN";

/// A pin request that the service has stored.
#[derive(Clone, Debug)]
pub struct StoredRequest {
    pub id: String,
    /// The `Pin` object, as the client sent it.
    pub pin: Value,
    /// Status, such as `queued` or `pinned`.
    pub status: String,
    created: String,
}

#[derive(Debug, Default)]
struct State {
    asked: Vec<StoredRequest>,
    count: usize,
    /// Next statuses: each status query takes the first one and assigns it to the queried request.
    next_statuses: Vec<&'static str>,
    /// HTTP error statuses for the next calls, the last one first.
    errors: Vec<u16>,
    calls: Vec<String>,
    delegates: Vec<String>,
}

/// A running service. Dropping it stops the service.
#[derive(Debug)]
pub struct FakeService {
    server: HttpServer,
    state: Arc<Mutex<State>>,
}

impl FakeService {
    /// Starts a service that requires a token. Each status query takes the next status from `next_statuses`, and assigns it
    /// to the queried request.
    #[must_use]
    pub fn start(token: &'static str, next_statuses: &[&'static str]) -> Self {
        let state = Arc::new(Mutex::new(State {
            next_statuses: next_statuses.to_vec(),
            delegates: vec![format!("{}/p2p/{DELEGATE}", loopback::closed_multiaddr())],
            ..State::default()
        }));
        let server = HttpServer::start({
            let state = state.clone();
            move |request| {
                let mut state = state.lock().expect("not poisoned");
                answer(&mut state, token, &request)
            }
        });
        Self { server, state }
    }

    /// Returns the URL of the API.
    #[must_use]
    pub fn url(&self) -> String {
        format!("http://{}/psa/", self.server.address)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("not poisoned")
    }

    /// Returns the stored requests.
    #[must_use]
    pub fn requests(&self) -> Vec<StoredRequest> {
        self.state().asked.clone()
    }

    /// Returns the method and path of each call, in order.
    #[must_use]
    pub fn calls(&self) -> Vec<String> {
        self.state().calls.clone()
    }

    /// Answers the next calls with these HTTP error statuses, the last one first.
    pub fn fail_with(&self, statuses: &[u16]) {
        self.state().errors = statuses.to_vec();
    }

    /// Replaces the statuses for the next status queries.
    pub fn set_next_statuses(&self, next_statuses: &[&'static str]) {
        self.state().next_statuses = next_statuses.to_vec();
    }

    /// Replaces the addresses of the nodes that the service names.
    pub fn set_delegates(&self, delegates: Vec<String>) {
        self.state().delegates = delegates;
    }

    /// Adds a request from another client.
    pub fn add(&self, cid: &str, name: &str, status: &str) {
        let pin = json!({ "cid": cid, "name": name });
        let mut state = self.state();
        state.add(pin).status = status.to_owned();
    }
}

impl State {
    fn add(&mut self, pin: Value) -> &mut StoredRequest {
        self.count += 1;
        let count = self.count;
        self.asked.push(StoredRequest {
            // The API allows ids that need escaping in a path.
            id: format!("request {count}/of ?many#"),
            pin,
            status: "queued".to_owned(),
            created: format!(
                "2026-01-02T03:{:02}:{:02}.{:03}Z",
                count / 60000,
                count / 1000 % 60,
                count % 1000
            ),
        });
        self.asked.last_mut().expect("just pushed")
    }
}

fn failure(status: u16, reason: &str) -> Response<Body> {
    let text = json!({ "error": { "reason": reason, "details": format!("{reason} in words") } });
    reply(status, body(text.to_string()))
}

fn status(state: &State, asked: &StoredRequest) -> Value {
    json!({
        "requestid": asked.id, "status": asked.status, "created": asked.created, "pin": asked.pin,
        "delegates": state.delegates,
        "info": { "status_details": format!("it is {}", asked.status) },
    })
}

fn decoded(text: &str) -> String {
    let mut bytes = Vec::new();
    let mut rest = text.as_bytes();
    while let Some((&first, after)) = rest.split_first() {
        rest = after;
        bytes.push(match first {
            b'+' => b' ',
            b'%' => {
                let code = std::str::from_utf8(&rest[..2]).expect("two digits");
                rest = &rest[2..];
                u8::from_str_radix(code, 16).expect("two digits")
            }
            other => other,
        });
    }
    String::from_utf8(bytes).expect("UTF-8")
}

fn answer(state: &mut State, token: &str, request: &Request<Bytes>) -> Response<Body> {
    let path = request.uri().path();
    state.calls.push(format!("{} {path}", request.method()));
    let sent = request.headers().get("authorization");
    if sent.is_none_or(|sent| sent.as_bytes() != format!("Bearer {token}").as_bytes()) {
        return failure(401, "UNAUTHORIZED");
    }
    if let Some(status) = state.errors.pop() {
        return failure(status, "INTERNAL_SERVER_ERROR");
    }
    let Some(rest) = path.strip_prefix("/psa/pins") else {
        return failure(404, "NOT_FOUND");
    };
    let id = rest.strip_prefix('/').map(decoded);
    let index = id
        .as_ref()
        .map(|id| state.asked.iter().position(|asked| asked.id == *id));
    match (request.method(), index) {
        (_, Some(None)) => failure(404, "NOT_FOUND"),
        (&Method::POST, replaced) => {
            let pin: Value = serde_json::from_slice(request.body()).expect("JSON");
            let kind = request.headers().get("content-type");
            assert_eq!(kind.expect("there").as_bytes(), b"application/json");
            let asked = state.add(pin).clone();
            if let Some(Some(index)) = replaced {
                state.asked.remove(index);
            }
            reply(202, body(status(state, &asked).to_string()))
        }
        (&Method::GET, Some(Some(index))) => {
            if !state.next_statuses.is_empty() {
                state.asked[index].status = state.next_statuses.remove(0).to_owned();
            }
            reply(200, body(status(state, &state.asked[index]).to_string()))
        }
        (&Method::DELETE, Some(Some(index))) => {
            state.asked.remove(index);
            reply(202, body(""))
        }
        (&Method::GET, None) => results(state, request.uri().query().unwrap_or_default()),
        _ => failure(400, "BAD_REQUEST"),
    }
}

fn results(state: &State, query: &str) -> Response<Body> {
    let query: HashMap<String, String> = query
        .split('&')
        .filter_map(|pair| pair.split_once('='))
        .map(|(key, value)| (key.to_owned(), decoded(value)))
        .collect();
    let statuses = query.get("status").map_or("pinned", String::as_str);
    let is = |key: &str, value: &Value| query.get(key).is_none_or(|wanted| value == wanted);
    let mut found: Vec<&StoredRequest> = state
        .asked
        .iter()
        .rev()
        .filter(|asked| statuses.split(',').any(|status| status == asked.status))
        .filter(|asked| is("name", &asked.pin["name"]) && is("cid", &asked.pin["cid"]))
        .filter(|asked| {
            query
                .get("before")
                .is_none_or(|before| asked.created < *before)
        })
        .collect();
    let count = found.len();
    let limit: usize = query
        .get("limit")
        .map_or(10, |limit| limit.parse().expect("a number"));
    assert!((1..=1000).contains(&limit), "{limit}");
    found.truncate(limit);
    let results: Vec<Value> = found
        .into_iter()
        .map(|asked| status(state, asked))
        .collect();
    reply(
        200,
        body(json!({ "count": count, "results": results }).to_string()),
    )
}
