//! Operations on jobs.

use std::{convert::Infallible, time::Duration};

use axum::{
    Json,
    body::Body,
    http::{StatusCode, header},
    response::IntoResponse,
};
use serde::Deserialize;
use utoipa::IntoParams;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::page::{OfTenant, Page, Paging, Written, of_tenant};
use crate::{
    error::{Missing, Result, not_found},
    http::{
        caller::{Caller, blocking},
        input::{Input, Path, Query},
    },
    jobs::{self, Job, JobRequest, JobState},
    metrics::word,
    subjects::case,
    tokens::{self, Scope},
};

/// Size of a job in bytes above which SQLite removes its results for a list. A smaller job is faster to compare whole.
const ROW_SIZE_MAX: usize = 8 << 10;
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Number of intervals without news after which a comment keeps proxies from closing a stream.
const POLLS_PER_COMMENT: usize = 50;

pub(super) fn routes() -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(list_jobs))
        .routes(routes!(start_job))
        .routes(routes!(read_job))
        .routes(routes!(cancel_job))
        .routes(routes!(follow_job))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct JobFilter {
    state: Option<JobState>,
    /// Name of a plan.
    task: Option<String>,
}

/// Lists jobs, newest first.
///
/// Needs the scope `read`. The server keeps the last 1,000 jobs of each tenant.
#[utoipa::path(
    get, path = "/jobs", tag = "jobs",
    params(OfTenant, JobFilter, Paging),
    responses(Page::<Job>),
)]
async fn list_jobs(
    caller: Caller,
    Query(of): Query<OfTenant>,
    Query(filter): Query<JobFilter>,
    Query(paging): Query<Paging>,
) -> Result<Written> {
    blocking(move || {
        let service = &caller.service;
        let tenant = caller.list_of(of.tenant)?;
        let owner = of_tenant(tenant.as_ref());
        let state = filter
            .state
            .map_or("CAST(?2 AS TEXT) IS NULL", |_| "state = ?2");
        let shortened = format!(
            "iif(octet_length(json) > {ROW_SIZE_MAX}, json_remove(json, '$.results'), json)"
        );
        let condition = format!(
            "{owner} AND {state} AND (task = ?3 OR ?3 IS NULL)
            AND id < ?4 ORDER BY id DESC LIMIT ?5"
        );
        let jobs = service.database.rows::<Job>(
            &shortened,
            &condition,
            &[
                &tenant,
                &filter.state.map(word),
                &filter.task,
                &paging.before(),
                &paging.wanted()?,
            ],
        )?;
        let show = |job: Job| {
            let has_progress = job.state == JobState::Running;
            let job = Job {
                results: None,
                ..job
            };
            (
                job.with_progress(service).seen_by(&caller.token),
                !has_progress,
            )
        };
        paging.of_rows(&caller, jobs, show, |job| job.id.clone())
    })
    .await
}

/// Starts a job.
///
/// Needs the scope with the name of the command; `prove`, `archive_log` and `audit` need the scope `log`, and `preview` needs
/// `plans` and `run`.
#[utoipa::path(
    post, path = "/tenants/{tenant}/jobs", tag = "jobs",
    params(("tenant" = String, Path)),
    request_body = JobRequest,
    responses((status = 202, description = "New job", body = Job)),
)]
async fn start_job(
    caller: Caller,
    Path(tenant): Path<String>,
    Input(request): Input<JobRequest>,
) -> Result<(StatusCode, Json<Job>)> {
    let job = caller.run(move |caller, service| {
        let tenant = match request {
            JobRequest::Preview { .. } => caller.tenant_to_set_up(&tenant, request.scope())?,
            _ => caller.tenant(&tenant, request.scope())?,
        };
        let job = jobs::submit(service, &caller.token, &tenant, &caller.request_id, request)?;
        Ok(job.seen_by(&caller.token))
    });
    Ok((StatusCode::ACCEPTED, job.await?))
}

/// Returns a job with its results.
///
/// Needs the scope `read`, or the token that started the job.
#[utoipa::path(
    get, path = "/jobs/{id}", tag = "jobs",
    params(("id" = String, Path)),
    responses((status = 200, description = "Job", body = Job)),
)]
async fn read_job(caller: Caller, Path(id): Path<String>) -> Result<Json<Job>> {
    caller
        .run(move |caller, _| Ok(find(caller, &id)?.seen_by(&caller.token)))
        .await
}

/// Cancels a job.
///
/// Needs the rights to read and to start the job. Only the operator can cancel what the operator has scheduled.
/// A running job ends soon afterwards, and can still succeed.
#[utoipa::path(
    post, path = "/jobs/{id}/cancel", tag = "jobs",
    params(("id" = String, Path)),
    responses((status = 200, description = "Job", body = Job)),
)]
async fn cancel_job(caller: Caller, Path(id): Path<String>) -> Result<Json<Job>> {
    caller
        .run(move |caller, service| {
            let job = find(caller, &id)?;
            caller.token.require(job.request.scope())?;
            let job = jobs::cancel(service, &caller.token, job)?;
            service.report("forget the person of a job", case::settle(service, &job));
            Ok(job.seen_by(&caller.token))
        })
        .await
}

/// Follows a job until it ends.
///
/// Sends a server-sent event at once, and one for each change. Its name is the state, and its data the job.
#[utoipa::path(
    get, path = "/jobs/{id}/events", tag = "jobs",
    params(("id" = String, Path)),
    responses((status = 200, description = "Events", content(("text/event-stream")))),
)]
async fn follow_job(caller: Caller, Path(id): Path<String>) -> Result<impl IntoResponse> {
    let _ = read_job(caller.clone(), Path(id.clone())).await?;
    let events = futures_util::stream::unfold(Some(String::new()), move |last| {
        next_event(caller.clone(), id.clone(), last)
    });
    Ok((
        [
            (header::CONTENT_TYPE.as_str(), "text/event-stream"),
            ("x-accel-buffering", "no"),
        ],
        Body::from_stream(events),
    ))
}

/// Waits for an event that differs from the last one. Also returns the next value of `last`, which is `None` after the end.
async fn next_event(
    caller: Caller,
    id: String,
    last: Option<String>,
) -> Option<(Result<String, Infallible>, Option<String>)> {
    let last = last?;
    for _ in 0..POLLS_PER_COMMENT {
        let id = id.clone();
        let job = caller.clone().run(move |caller, service| {
            tokens::current(service.database.read(), &caller.token.id)
                .and_then(|_| find(caller, &id))
        });
        let job = job.await.ok()?.0.seen_by(&caller.token);
        let event = format!(
            "event: {}\ndata: {}\n\n",
            word(job.state),
            serde_json::to_string(&job).ok()?
        );
        if event != last {
            return Some((Ok(event.clone()), job.finished.is_none().then_some(event)));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Some((Ok(":\n\n".to_owned()), Some(last)))
}

fn find(caller: &Caller, id: &str) -> Result<Job> {
    let job = Job::find(caller.service.database.read(), id)?;
    if !caller.token.sees(&job.tenant) {
        return Err(not_found(Missing::Job));
    }
    if job.token.as_ref() != Some(&caller.token.id) {
        caller.token.require(Scope::Read)?;
    }
    Ok(job.with_progress(&caller.service))
}
