//! Operations on snapshots.

use axum::{
    Json,
    http::{HeaderMap, Method},
    response::Response,
};
use serde::Serialize;
use snapshot::catalog::summary::summary;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::page::{OfTenant, Page, Paging, Written, of_tenant};
use crate::{
    downloads,
    error::Result,
    http::{
        caller::{Caller, blocking},
        input::{Path, Query},
    },
    snapshots::{self, Snapshot},
    stores,
    tokens::Scope,
};

pub(super) fn routes() -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(list_snapshots))
        .routes(routes!(read_snapshot))
        .routes(routes!(download_snapshot))
        .routes(routes!(download_erasures))
}

/// Snapshot with its contents.
#[derive(Serialize, ToSchema)]
struct SnapshotDetails {
    snapshot: Snapshot,
    /// Up to 1,000 tables and file trees. Only snapshots that a job made have this record.
    streams: Option<Vec<Stream>>,
}

/// Table or file tree.
#[derive(Serialize, ToSchema)]
struct Stream {
    name: String,
    /// A file tree has none.
    rows: Option<u64>,
    bytes: u64,
}

/// Content of a file.
#[derive(ToSchema)]
#[schema(value_type = String, format = Binary)]
pub(super) struct CarFile(());

/// Lists snapshots, newest first.
///
/// Needs the scope `read`. Changes on the command line appear after a few seconds.
#[utoipa::path(
    get, path = "/snapshots", tag = "snapshots",
    params(OfTenant, Paging),
    responses(Page::<Snapshot>),
)]
async fn list_snapshots(
    caller: Caller,
    Query(of): Query<OfTenant>,
    Query(paging): Query<Paging>,
) -> Result<Written> {
    blocking(move || {
        let tenant = caller.list_of(of.tenant)?;
        // Each order has its index.
        let order = match tenant {
            Some(_) => "created DESC, cid DESC",
            None => "created || tenant || cid DESC",
        };
        let owner = of_tenant(tenant.as_ref());
        let condition =
            format!("{owner} AND created || tenant || cid < ?2 ORDER BY {order} LIMIT ?3");
        let rows = caller.service.database.rows::<Snapshot>(
            "json",
            &condition,
            &[&tenant, &paging.before(), &paging.wanted()?],
        )?;
        let key = |one: &Snapshot| format!("{}{}{}", one.created, one.tenant, one.cid);
        paging.of_rows(&caller, rows, |snapshot: Snapshot| (snapshot, true), key)
    })
    .await
}

/// Returns a snapshot with its contents.
///
/// Needs the scope `read`.
#[utoipa::path(
    get, path = "/tenants/{tenant}/snapshots/{cid}", tag = "snapshots",
    params(("tenant" = String, Path), ("cid" = String, Path)),
    responses((status = 200, description = "Snapshot", body = SnapshotDetails)),
)]
async fn read_snapshot(
    caller: Caller,
    Path((tenant, cid)): Path<(String, String)>,
) -> Result<Json<SnapshotDetails>> {
    caller
        .run(move |caller, service| {
            let tenant = caller.tenant(&tenant, Scope::Read)?;
            let (root, snapshot) = snapshots::find(service, &tenant, &cid)?;
            let summary = stores::read(&tenant, move |store| Ok(summary(store, &root)?))?;
            let streams = summary.map(|summary| {
                summary
                    .streams
                    .into_iter()
                    .map(|stream| Stream {
                        name: stream.name,
                        rows: stream.rows,
                        bytes: stream.bytes,
                    })
                    .collect()
            });
            Ok(SnapshotDetails { snapshot, streams })
        })
        .await
}

/// Downloads a snapshot as an encrypted CAR file.
///
/// Needs the scope `download`, and adds an entry to the log. If it finds damage, the transfer ends with an error.
/// The file is the same each time, so a download can resume with `Range`.
#[utoipa::path(
    get, path = "/tenants/{tenant}/snapshots/{cid}/car", tag = "snapshots",
    params(
        ("tenant" = String, Path),
        ("cid" = String, Path),
        ("Range" = Option<String>, Header, nullable = false, description = "One range, such as `bytes=1000-`."),
        ("If-Range" = Option<String>, Header, nullable = false, description = "`ETag` of an earlier answer. With another one, the answer is the whole file."),
    ),
    responses(
        (status = 200, description = "CAR file", body = CarFile, content_type = "application/octet-stream"),
        (status = 206, description = "Part of the CAR file", body = CarFile, content_type = "application/octet-stream"),
    ),
)]
pub(super) async fn download_snapshot(
    caller: Caller,
    Path((tenant, cid)): Path<(String, String)>,
    method: Method,
    headers: HeaderMap,
) -> Result<Response> {
    blocking(move || {
        let tenant = caller.tenant(&tenant, Scope::Download)?;
        let (service, slots, actor) = (&caller.service, &caller.slots, &caller.token.id);
        downloads::snapshot(service, slots, actor, &tenant, &cid, &method, &headers)
    })
    .await
}

/// Downloads the list of erasures that applies to the snapshots of a tenant.
///
/// Needs the scope `download`. The list is encrypted. If nobody was erased, the status is 404.
#[utoipa::path(
    get, path = "/tenants/{tenant}/erasures", tag = "snapshots",
    params(("tenant" = String, Path)),
    responses((status = 200, description = "File for `--erasures`", body = String, content_type = "text/plain")),
)]
async fn download_erasures(caller: Caller, Path(tenant): Path<String>) -> Result<Response> {
    blocking(move || downloads::erasures(&*caller.tenant(&tenant, Scope::Download)?)).await
}
