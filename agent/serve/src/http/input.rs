//! Decodes paths, queries and bodies. Unlike those of axum, these extractors fail with a problem document.

use axum::{
    body::Bytes,
    extract::{self, FromRequest, FromRequestParts, Request},
    http::request::Parts,
};
use operations::input::secrets::has_key;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use crate::{
    ServeError,
    error::{Refusal, Result},
};

/// Names of all parameters of queries. A misspelt filter must not return the items of all tenants.
const PARAMETERS: [&str; 11] = [
    "after",
    "cursor",
    "language",
    "limit",
    "older_than",
    "open",
    "search",
    "sort",
    "state",
    "task",
    "tenant",
];

pub(crate) struct Path<T>(pub(crate) T);
pub(crate) struct Query<T>(pub(crate) T);
pub(crate) struct Input<T>(pub(crate) T);

impl<T: DeserializeOwned + Send, S: Send + Sync> FromRequestParts<S> for Path<T> {
    type Rejection = ServeError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self> {
        Ok(Self(
            extract::Path::from_request_parts(parts, state)
                .await
                .map_err(malformed)?
                .0,
        ))
    }
}

impl<T: DeserializeOwned, S: Sync> FromRequestParts<S> for Query<T> {
    type Rejection = ServeError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self> {
        let names = parts
            .uri
            .query()
            .unwrap_or_default()
            .split_terminator('&')
            .filter_map(|pair| pair.split('=').next());
        if names.into_iter().any(|name| !PARAMETERS.contains(&name)) {
            return Err(malformed("a parameter is unknown"));
        }
        Ok(Self(
            extract::Query::try_from_uri(&parts.uri)
                .map_err(malformed)?
                .0,
        ))
    }
}

impl<T: DeserializeOwned + Serialize, S: Send + Sync> FromRequest<S> for Input<T> {
    type Rejection = ServeError;

    async fn from_request(request: Request, state: &S) -> Result<Self> {
        decode(
            &Bytes::from_request(request, state)
                .await
                .map_err(malformed)?,
        )
        .map(Self)
    }
}

pub(crate) fn decode<T: DeserializeOwned + Serialize>(body: &[u8]) -> Result<T> {
    let mut value: Value = serde_json::from_slice(body).map_err(malformed)?;
    make_integers(&mut value);
    // First, because later errors can quote values.
    let original = value.to_string();
    let text = original.to_ascii_uppercase();
    let marks = ["AGE-SECRET-KEY-", "AGE-PLUGIN-", "PRIVATE KEY-----"];
    if marks.iter().any(|mark| text.contains(mark)) || has_key(original.as_ref()) {
        return Err(Refusal::Invalid.with(
            "the request contains a secret key",
            "never send an identity to the server; `age-keygen -y` prints its recipient",
        ));
    }
    let decoded = T::deserialize(&value).map_err(malformed)?;
    if !has_same_types(&value, &json!(decoded)) {
        return Err(malformed("a value has the wrong type"));
    }
    match text.contains("\\U0000") {
        true => Err(Refusal::Invalid.with("the request contains a NUL character", "remove it")),
        false => Ok(decoded),
    }
}

/// Converts numbers such as `5e9`, which are integers in JSON Schema, but not for serde.
fn make_integers(value: &mut Value) {
    match value.as_f64() {
        Some(number) if value.is_f64() && number as u64 as f64 == number => {
            *value = json!(number as u64)
        }
        _ => value
            .as_object_mut()
            .into_iter()
            .flatten()
            .for_each(|(_, member)| make_integers(member)),
    }
}

/// Finds what serde accepts beyond the description: a list for an object, and an object or a number for a name.
fn has_same_types(given: &Value, decoded: &Value) -> bool {
    match (given, decoded) {
        (Value::Object(members), Value::Object(_)) => members
            .iter()
            // An empty group of options can be left out when it is written again.
            .filter(|(name, member)| decoded.get(name).is_some() || **member != json!({}))
            .all(|(name, member)| has_same_types(member, &decoded[name])),
        (Value::Array(given), Value::Array(decoded)) => given
            .iter()
            .zip(decoded)
            .all(|(given, decoded)| has_same_types(given, decoded)),
        _ => std::mem::discriminant(given) == std::mem::discriminant(decoded),
    }
}

pub(crate) fn malformed(reason: impl std::fmt::Display) -> ServeError {
    Refusal::Malformed.with(
        format!("the request is malformed: {reason}"),
        "/api/v1/openapi.json describes all requests",
    )
}
