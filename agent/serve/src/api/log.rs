//! Reads the log of a tenant. Clients decode the entries from their proofs, so that they show only what they have verified.

use axum::{Json, response::Response};
use serde::Serialize;
use tlog::LogError;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    page::{Page, Paging},
    snapshots::CarFile,
};
use crate::{
    downloads,
    error::{Refusal, Result},
    http::{
        caller::{Caller, blocking},
        input::{Path, Query},
    },
    tokens::Scope,
};

pub(super) fn routes() -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(read_log))
        .routes(routes!(download_log_bundle))
        .routes(routes!(read_log_key))
}

/// Entries of a log. All proofs have the same checkpoint.
#[derive(Serialize, ToSchema)]
struct LogPage {
    /// Number of entries in the log.
    size: u64,
    /// Key of the log according to the server. Keep it from the start: a later copy proves nothing.
    vkey: String,
    /// The genesis, and all entries that change the key, oldest first.
    controls: Vec<ProvenEntry>,
    items: Vec<ProvenEntry>,
    /// Cursor of the next page: the number of the oldest entry in this one.
    next: Option<String>,
}

/// Entry of a log.
#[derive(Serialize, ToSchema)]
struct ProvenEntry {
    seq: u64,
    /// Text as from `souverain log prove`, with the entry and the signed checkpoint.
    proof: String,
}

/// Lists the entries of a log with their proofs, newest first.
///
/// Needs the scope `log`.
#[utoipa::path(
    get, path = "/tenants/{tenant}/log", tag = "log",
    params(("tenant" = String, Path), Paging),
    responses((status = 200, description = "Page of the log", body = LogPage)),
)]
async fn read_log(
    caller: Caller,
    Path(tenant): Path<String>,
    Query(paging): Query<Paging>,
) -> Result<Json<LogPage>> {
    caller
        .run(move |caller, _| {
            let reader = tlog::open_own(&caller.tenant(&tenant, Scope::Log)?.home)?
                .ok_or(LogError::Missing)?;
            let (keys, size) = (tlog::key_history(&reader)?, reader.head().size);
            let end = paging.cursor.as_deref().map_or(Ok(size), str::parse);
            let end = end.map_err(|_| {
                Refusal::Invalid.with("the cursor is invalid", "pass `next` of the previous page")
            })?;
            let prove = |seq| {
                Ok(ProvenEntry {
                    seq,
                    proof: tlog::prove(&reader, &keys, seq)?.to_string(),
                })
            };
            let Page { items, next } = paging
                .page((0..end.min(size)).rev().map(prove), |entry| {
                    entry.seq.to_string()
                })?;
            Ok(LogPage {
                size,
                vkey: keys.key().to_string(),
                controls: reader
                    .marks()?
                    .into_iter()
                    .map(prove)
                    .collect::<Result<_>>()?,
                items,
                next,
            })
        })
        .await
}

/// Downloads a log as one file, which anyone can verify offline.
///
/// Needs the scope `log`. The file is that of `souverain log bundle`, and discloses no details of entries.
#[utoipa::path(
    get, path = "/tenants/{tenant}/log/bundle", tag = "log",
    params(("tenant" = String, Path)),
    responses((
        status = 200, description = "Bundle", body = CarFile, content_type = "application/octet-stream",
        headers(("Souverain-Log-Key" = String, description = "Key of the log according to the server.")),
    )),
)]
async fn download_log_bundle(caller: Caller, Path(tenant): Path<String>) -> Result<Response> {
    blocking(move || downloads::log_bundle(&*caller.tenant(&tenant, Scope::Log)?)).await
}

/// Public key that verifies a log.
#[derive(Serialize, ToSchema)]
struct LogKey {
    /// Key of the log according to the server. Keep it from the start: a later copy proves nothing.
    vkey: String,
}

/// Returns the key of a log.
///
/// Needs the scope `log`.
#[utoipa::path(
    get, path = "/tenants/{tenant}/log/key", tag = "log",
    params(("tenant" = String, Path)),
    responses((status = 200, description = "Key", body = LogKey)),
)]
async fn read_log_key(caller: Caller, Path(tenant): Path<String>) -> Result<Json<LogKey>> {
    caller
        .run(move |caller, _| {
            let vkey = downloads::log_key(&*caller.tenant(&tenant, Scope::Log)?)?;
            Ok(LogKey { vkey })
        })
        .await
}
