//! Executes requests with the same `Idempotency-Key` once.
//!
//! A request gets a durable id before it runs, and creates its job or token under this id. So a repetition finds the result even
//! if the server was killed before it could store the response.

use axum::{
    body::{Bytes, to_bytes},
    http::{StatusCode, header},
    response::{IntoResponse, Response},
};
use data_encoding::BASE64;
use operations::ErrorCode;
use secrecy::{ExposeSecret, SecretString};
use serde::{Deserialize, Serialize, de::IgnoredAny};
use zeroize::Zeroizing;

use super::caller::{Caller, blocking};
use crate::{
    Time,
    database::Record,
    error::{Refusal, Result},
    secrets::Place,
    time::DAY,
};

#[derive(Clone, Serialize, Deserialize)]
struct StoredRequest {
    /// Hash of the token's id and the key.
    key: String,
    /// Hash of the path and the body.
    content: String,
    id: String,
    created: Time,
    /// Status and encrypted body.
    response: Option<(u16, String)>,
}

impl Record for StoredRequest {
    const TABLE: &str = "requests";
}

/// Request with a key.
pub(super) struct Keyed {
    pub(super) key: Vec<u8>,
    pub(super) secret: SecretString,
    pub(super) path: String,
    pub(super) body: Bytes,
}

impl Keyed {
    /// Returns the stored response, or that of `execute`. Errors are not stored, because they change nothing.
    pub(super) async fn once<F: Future<Output = Response>>(
        self,
        caller: Caller,
        execute: impl FnOnce(Caller) -> F,
    ) -> Result<Response> {
        let hash = |first: &str, second: &[u8]| {
            blake3::hash(&[first.as_bytes(), b" ", second].concat()).to_string()
        };
        // A plain hash would let a reader of the database test guesses of the person.
        let salted = match self.path.starts_with("/api/v1/requests") {
            true => Zeroizing::new([self.secret.expose_secret(), &self.path].concat()),
            false => Zeroizing::new(self.path.clone()),
        };
        let new = StoredRequest {
            key: hash(&caller.token.id, &self.key),
            content: hash(&salted, &self.body),
            id: caller.request_id.clone(),
            created: Time::now(),
            response: None,
        };
        let name = new.key.clone();
        let turn = caller.clone().run(|caller, _| caller.take_turn(name));
        let turn = turn.await?.0.ok_or_else(|| {
            Refusal::Conflict.with_code(
                ErrorCode::Busy,
                "a request with this key is in progress",
                "repeat the request in a moment",
            )
        })?;
        let response = self.in_turn(caller, new, execute).await;
        blocking(move || {
            drop(turn);
            response
        })
        .await
    }

    async fn in_turn<F: Future<Output = Response>>(
        &self,
        caller: Caller,
        new: StoredRequest,
        execute: impl FnOnce(Caller) -> F,
    ) -> Result<Response> {
        let mut stored = reserve(caller.clone(), new).await?;
        // The response can contain a new token, so only the secret of the caller's token opens it.
        let (secret, id) = (self.secret.expose_secret().as_bytes(), stored.id.clone());
        let place = Place::Response(&id);
        if let Some((status, body)) = &stored.response {
            let body = place.open(secret, &BASE64.decode(body.as_bytes()).unwrap_or_default());
            let is_json = |body: &Vec<u8>| {
                body.is_empty() || serde_json::from_slice::<IgnoredAny>(body).is_ok()
            };
            let body = body
                .map(|body| body.to_vec())
                .filter(is_json)
                .ok_or_else(|| {
                    Refusal::Conflict.with(
                        "the request with this key has run, but its stored response is damaged",
                        "look its result up, or repeat it with a new Idempotency-Key",
                    )
                })?;
            return Ok((
                StatusCode::from_u16(*status).unwrap_or_default(),
                [(header::CONTENT_TYPE, "application/json")],
                body,
            )
                .into_response());
        }
        let is_repeated = stored.id != caller.request_id;
        let (head, body) = execute(Caller {
            request_id: stored.id.clone(),
            is_repeated,
            ..caller.clone()
        })
        .await
        .into_parts();
        let body = to_bytes(body, usize::MAX)
            .await
            .map_err(std::io::Error::other)?;
        stored.response = head.status.is_success().then(|| {
            (
                head.status.as_u16(),
                BASE64.encode(&place.seal(secret, &body)),
            )
        });
        let is_kept = is_repeated || !head.status.is_client_error();
        let _ = caller
            .run(move |_, service| {
                service.database.write(|tables| match is_kept {
                    true => tables.put(&stored),
                    false => tables.delete::<StoredRequest>("key = ?", &[&stored.key]),
                })
            })
            .await?;
        Ok((head, body).into_response())
    }
}

/// Returns the request of the last 24 hours with the same key, or stores the new one.
async fn reserve(caller: Caller, new: StoredRequest) -> Result<StoredRequest> {
    let reserved = caller.run(move |_, service| {
        service.database.write(|tables| {
            tables.delete::<StoredRequest>("created < ?", &[&(new.created + -DAY)])?;
            match tables.first::<StoredRequest>("key = ?", &[&new.key])? {
                Some(old) if old.content == new.content => Ok(old),
                Some(_) => Err(Refusal::Invalid.with(
                    "the Idempotency-Key was used for another request",
                    "choose a new key for each request, such as a UUID",
                )),
                None => tables.put(&new).map(|()| new),
            }
        })
    });
    Ok(reserved.await?.0)
}
