//! Operations on snapshots.

use std::{
    io::{self, Read},
    process::{Child, Stdio},
    thread,
    time::{Duration, Instant},
};

use axum::{Json, body::Body, http::header, response::IntoResponse};
use cid::Cid;
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::catalog::summary::summary;
use tlog::Event;
use tokio::sync::mpsc;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::page::{OfTenant, Page, Paging, of_tenant};
use crate::{
    Service,
    error::{Refusal, Result, not_found},
    http::{
        caller::Caller,
        input::{Path, Query},
    },
    jobs::parse_cid,
    snapshots::{self, Snapshot},
    stores,
    tenants::Tenant,
    tokens::Scope,
};

/// Number of bytes of a download to read at once.
const PART_SIZE: u64 = 64 << 10;
/// Maximum number of downloads at once, for a tenant without a limit of bandwidth, and for the server.
const DOWNLOADS_PER_TENANT_MAX: usize = 2;
const DOWNLOADS_MAX: usize = 32;

pub(super) fn routes() -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(list_snapshots))
        .routes(routes!(read_snapshot))
        .routes(routes!(download_snapshot))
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
struct CarFile(());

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
) -> Result<Json<Page<Snapshot>>> {
    caller.run(move |caller, service| {
        let tenant = caller.list_of(of.tenant)?;
        let condition = format!("{} AND created || tenant || cid < ?2 ORDER BY created || tenant || cid DESC LIMIT ?3", of_tenant(tenant.as_ref()));
        let snapshots: Vec<Snapshot> = service.database.read().all(&condition, &[&tenant, &paging.before(), &paging.wanted()?])?;
        paging.page(snapshots.into_iter().map(Ok), |last| format!("{}{}{}", last.created, last.tenant, last.cid))
    }).await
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
            let (root, snapshot) = find(service, &tenant, &cid)?;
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
#[utoipa::path(
    get, path = "/tenants/{tenant}/snapshots/{cid}/car", tag = "snapshots",
    params(("tenant" = String, Path), ("cid" = String, Path)),
    responses((status = 200, description = "CAR file", body = CarFile, content_type = "application/octet-stream")),
)]
pub(super) async fn download_snapshot(
    caller: Caller,
    Path((tenant, cid)): Path<(String, String)>,
) -> Result<impl IntoResponse> {
    let (sender, mut parts) = mpsc::channel(2);
    let name = caller.run(move |caller, service| {
        let tenant = caller.tenant(&tenant, Scope::Download)?;
        let ((root, snapshot), rate) = (
            find(service, &tenant, &cid)?,
            tenant.settings.quota.bandwidth,
        );
        if snapshot.damaged {
            return Err(Refusal::Conflict.with(
                "the snapshot is damaged",
                "download another one, or export again",
            ));
        }
        let own = caller.slots.take(
            format!("downloads of {}", tenant.name),
            rate.map_or(DOWNLOADS_PER_TENANT_MAX, |_| 1),
        );
        let slots = own
            .zip(caller.slots.take("downloads".to_owned(), DOWNLOADS_MAX))
            .ok_or_else(|| {
                Refusal::TooMany.with("too many downloads", "wait until another one ends")
            })?;
        service.record(
            &tenant.home,
            &[Event {
                peer: Some(caller.token.id.clone()),
                subject: vec![root],
                ..Event::success(Action::SERVE)
            }],
        )?;
        let mut child = service
            .command(&tenant)
            .args(["car", "export", &cid, "-", "--logged"])
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()?;
        thread::spawn(move || {
            // Without a reader, the command ends.
            let (forwarded, status) = (forward(&mut child, rate, &sender), child.wait());
            drop(slots);
            if forwarded.is_none() || !status.is_ok_and(|status| status.success()) {
                tracing::warn!(tenant = tenant.name, %root, "a download ended early");
                let _ = sender.blocking_send(Err(io::Error::other("cannot read the snapshot")));
            }
        });
        Ok(format!("attachment; filename=\"{cid}.car\""))
    });
    let headers = [
        (header::CONTENT_TYPE, "application/octet-stream".to_owned()),
        (header::CONTENT_DISPOSITION, name.await?.0),
    ];
    Ok((
        headers,
        Body::from_stream(futures_util::stream::poll_fn(move |context| {
            parts.poll_recv(context)
        })),
    ))
}

/// Sends the output of a command, with at most `rate` bytes per second.
fn forward(
    child: &mut Child,
    rate: Option<u64>,
    sender: &mpsc::Sender<io::Result<Vec<u8>>>,
) -> Option<()> {
    let mut output = child.stdout.take()?;
    loop {
        let (began, mut part) = (Instant::now(), Vec::with_capacity(PART_SIZE as usize));
        let len = (&mut output).take(PART_SIZE).read_to_end(&mut part).ok()?;
        if len == 0 {
            return Some(());
        }
        sender.blocking_send(Ok(part)).ok()?;
        if let Some(rate) = rate {
            thread::sleep(
                Duration::from_secs_f64(len as f64 / rate as f64).saturating_sub(began.elapsed()),
            );
        }
    }
}

fn find(service: &Service, tenant: &Tenant, cid: &str) -> Result<(Cid, Snapshot)> {
    snapshots::refresh(service, tenant)?;
    parse_cid(cid)
        .zip(
            service
                .database
                .read()
                .first("tenant = ? AND cid = ?", &[&tenant.name, &cid])?,
        )
        .ok_or_else(|| not_found("snapshot"))
}
