//! Operations on the requests of persons.

use axum::{
    Json,
    http::{HeaderMap, StatusCode, header},
};
use operations::subject::{
    download::Key,
    requests::{AddOptions, Change},
};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, OpenApi, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    downloads,
    page::{OfTenant, Page, Paging},
};
use crate::{
    Service, Time,
    error::{Refusal, Result},
    http::{
        caller::Caller,
        input::{Input, Path, Query, decode},
    },
    jobs::{
        Job, JobRequest,
        person::{Coverage, PersonLanguage, TableFormat},
    },
    subjects::{
        self, Submission,
        accounts::{self, ErasedAccounts},
        holder,
        name::Person,
        register::{self, SubjectRequest, SubjectRight},
        target,
    },
    time::{DAY, seconds_in},
    tokens::Scope,
};

/// Maximum lifetime of a link, in seconds.
const LIFETIME_MAX: i64 = 30 * DAY;
/// Maximum size of the reason for closing a request, in bytes.
const REASON_SIZE_MAX: usize = 1024;

pub(super) fn routes() -> OpenApiRouter {
    #[derive(OpenApi)]
    #[openapi(components(schemas(SubjectRequest)))]
    struct Items;
    OpenApiRouter::with_openapi(Items::openapi())
        .routes(routes!(export_person))
        .routes(routes!(erase_person))
        .routes(routes!(read_erased_accounts))
        .routes(routes!(list_requests, add_request))
        .routes(routes!(close_request))
        .routes(routes!(extend_request))
}

/// Request for the data of a person.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct PersonExportRequest {
    who: Person,
    /// Name of a hosted tenant.
    tenant: Option<String>,
    /// Value that names the tenant in the database.
    tenant_id: Option<String>,
    /// Covers all tenants. By default, the job fails if the person has rows in several.
    #[serde(default)]
    all_tenants: bool,
    /// Exports only what the person provided.
    #[serde(default)]
    portable: bool,
    #[serde(default)]
    format: TableFormat,
    /// The default is the language in the person's rows, or else English.
    language: Option<PersonLanguage>,
    /// Lifetime of the link, such as `1h` or `7d`. The default is 24 hours, and the maximum 30 days.
    expires_in: Option<String>,
}

/// Job of an export, with the link to its result.
#[derive(Serialize, ToSchema)]
struct PersonExport {
    job: Job,
    /// Address of the ZIP file, which needs no token. The server does not store it.
    url: String,
    expires: Time,
}

/// Request to erase a person.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct PersonErasureRequest {
    who: Person,
    /// Name of a hosted tenant.
    tenant: Option<String>,
    /// Value that names the tenant in the database.
    tenant_id: Option<String>,
    /// Covers all tenants. By default, the job fails if the person has rows in several.
    #[serde(default)]
    all_tenants: bool,
    /// Reports what would be erased, and changes nothing.
    #[serde(default)]
    dry_run: bool,
}

/// Request that is answered later.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewSubjectRequest {
    kind: SubjectRight,
    who: Person,
    /// Name of a hosted tenant.
    tenant: Option<String>,
    /// Value that names the tenant in the database.
    tenant_id: Option<String>,
    /// Day on which the request arrived, such as `2026-03-02`. The default is today.
    received: Option<String>,
}

/// End of a request that is refused, withdrawn or answered in another way.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct Closing {
    /// The home keeps it encrypted.
    reason: Option<String>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct RequestFilter {
    /// Limits the list to open requests, or to closed ones.
    open: Option<bool>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct AccountFilter {
    /// Limits the list to the accounts after the one with this `number`.
    after: Option<u64>,
}

/// Exports the data of a person.
///
/// Needs the scope `subject`. The link gives a ZIP file when the job is done, the status 409 before, and 410 after its end.
#[utoipa::path(
    post, path = "/requests/exports", tag = "requests",
    request_body = PersonExportRequest,
    responses((status = 202, description = "New job and its link", body = PersonExport)),
)]
async fn export_person(
    caller: Caller,
    headers: HeaderMap,
    Input(body): Input<PersonExportRequest>,
) -> Result<(StatusCode, Json<PersonExport>)> {
    let export = caller.run(move |caller, service| {
        let coverage = cover(
            caller,
            service,
            (body.tenant, body.tenant_id),
            body.all_tenants,
        )?;
        let lifetime = body.expires_in.as_deref().map_or(Some(DAY), seconds_in);
        let lifetime = lifetime
            .filter(|seconds| *seconds <= LIFETIME_MAX)
            .ok_or_else(|| {
                Refusal::Invalid.with(
                    "the lifetime of the link is invalid",
                    "write it as 1h or 7d, with at most 30 days",
                )
            })?;
        let request = JobRequest::SubjectExport {
            coverage,
            portable: body.portable,
            format: body.format,
            language: body.language,
        };
        let secret = (headers.get(header::AUTHORIZATION))
            .filter(|_| headers.contains_key("idempotency-key"));
        let new = submission(caller, request, &body.who)?;
        let (job, key, expires) =
            subjects::export(service, new, lifetime, secret.map(AsRef::as_ref))?;
        let url = downloads::url(service, &headers, &job.id, &key);
        Ok(PersonExport { job, url, expires })
    });
    Ok((StatusCode::ACCEPTED, export.await?))
}

/// Erases a person, also from restores of older snapshots.
///
/// Needs the scope `subject`, and does not ask for confirmation. The request stays open in the register unless the job erases everything.
#[utoipa::path(
    post, path = "/requests/erasures", tag = "requests",
    request_body = PersonErasureRequest,
    responses((status = 202, description = "New job", body = Job)),
)]
async fn erase_person(
    caller: Caller,
    Input(body): Input<PersonErasureRequest>,
) -> Result<(StatusCode, Json<Job>)> {
    let job = caller.run(move |caller, service| {
        let request = JobRequest::SubjectErase {
            coverage: cover(
                caller,
                service,
                (body.tenant, body.tenant_id),
                body.all_tenants,
            )?,
            dry_run: body.dry_run,
            request: None,
        };
        subjects::erase(service, submission(caller, request, &body.who)?)
    });
    Ok((StatusCode::ACCEPTED, job.await?))
}

/// Lists hashes of the rows by which erasures have named their persons, so that an application can end their sessions.
///
/// Needs the scope `subject`. A token sees the erasures of the tokens with the same tenant, or likewise without one.
#[utoipa::path(
    get, path = "/erased-accounts", tag = "requests",
    params(AccountFilter),
    responses((status = 200, description = "Accounts", body = ErasedAccounts)),
)]
async fn read_erased_accounts(
    caller: Caller,
    Query(filter): Query<AccountFilter>,
) -> Result<Json<ErasedAccounts>> {
    caller.token.require(Scope::Subject)?;
    caller
        .run(move |caller, service| {
            accounts::list(service, &caller.token, filter.after.unwrap_or(0))
        })
        .await
}

/// Lists the requests of persons, newest first.
///
/// Needs the scope `subject`.
#[utoipa::path(
    get, path = "/requests", tag = "requests",
    params(OfTenant, RequestFilter, Paging),
    responses(Page::<SubjectRequest>),
)]
async fn list_requests(
    caller: Caller,
    Query(of): Query<OfTenant>,
    Query(filter): Query<RequestFilter>,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<SubjectRequest>>> {
    caller
        .run(move |caller, service| {
            let coverage = cover(caller, service, (of.tenant, None), false)?;
            let mut all = register::list(service, &coverage)
                .map_err(|error| target::conceal(&caller.token, error))?;
            all.retain(|request| {
                request.position.as_str() < paging.before()
                    && filter
                        .open
                        .is_none_or(|open| open == request.closed.is_none())
            });
            paging.page(all.into_iter().map(Ok), |request| request.position.clone())
        })
        .await
}

/// Registers the request of a person.
///
/// Needs the scope `subject`. An export or an erasure with the same `who` and tenant closes it.
#[utoipa::path(
    post, path = "/requests", tag = "requests",
    request_body = NewSubjectRequest,
    responses((status = 201, description = "New request", body = SubjectRequest)),
)]
async fn add_request(
    caller: Caller,
    Input(body): Input<NewSubjectRequest>,
) -> Result<(StatusCode, Json<SubjectRequest>)> {
    let request = caller.run(move |caller, service| {
        let coverage = cover(caller, service, (body.tenant, body.tenant_id), false)?;
        let mut new = AddOptions::new(body.kind.into(), body.who.parse()?);
        if let Some(text) = body.received {
            let day = text
                .parse()
                .ok()
                .filter(|day| *day >= jiff::civil::date(1970, 1, 1));
            new.received = Some(day.ok_or_else(|| {
                Refusal::Invalid.with("`received` is not a date", "write it as 2026-03-02")
            })?);
        }
        register::add(service, &caller.token, &coverage, new, caller.is_repeated)
    });
    Ok((StatusCode::CREATED, request.await?))
}

/// Closes a request without an export or an erasure.
///
/// Needs the scope `subject`.
#[utoipa::path(
    post, path = "/requests/{id}/close", tag = "requests",
    params(("id" = String, Path)),
    request_body = Closing,
    responses((status = 200, description = "Request", body = SubjectRequest)),
)]
async fn close_request(
    caller: Caller,
    Path(id): Path<String>,
    Input(Closing { reason }): Input<Closing>,
) -> Result<Json<SubjectRequest>> {
    caller.token.require(Scope::Subject)?;
    if reason
        .as_ref()
        .is_some_and(|text| text.len() > REASON_SIZE_MAX)
    {
        return Err(Refusal::Invalid.with("the reason is too long", "write at most 1,024 bytes"));
    }
    caller
        .run(move |caller, service| {
            register::update(service, &caller.token, &id, |id| Change::Close {
                id,
                reason,
            })
        })
        .await
}

/// Adds two months to the time for a request.
///
/// Needs the scope `subject`. The law allows this only during the first month.
#[utoipa::path(
    post, path = "/requests/{id}/extend", tag = "requests",
    params(("id" = String, Path)),
    responses((status = 200, description = "Request", body = SubjectRequest)),
)]
async fn extend_request(caller: Caller, Path(id): Path<String>) -> Result<Json<SubjectRequest>> {
    caller.token.require(Scope::Subject)?;
    caller
        .run(move |caller, service| {
            register::update(service, &caller.token, &id, |id| Change::Extend { id })
        })
        .await
}

/// Decodes a body as a request for an export, and as the key of a link. For fuzzing.
pub(crate) fn decode_all(body: &[u8]) {
    let _ = decode::<PersonExportRequest>(body).and_then(|request| request.who.parse());
    let _ = str::from_utf8(body).map(Key::parse);
}

/// Checks the scope, and returns the tenants that a request covers. `named` has a name and an id.
fn cover(
    caller: &Caller,
    service: &Service,
    named: (Option<String>, Option<String>),
    all_tenants: bool,
) -> Result<Coverage> {
    caller.token.require(Scope::Subject)?;
    let (tenant, tenant_id) = named;
    let coverage = target::limit(
        service,
        &caller.token,
        Coverage {
            tenant,
            tenant_id,
            all_tenants,
        },
    )?;
    holder::check(service, coverage)
}

fn submission<'a>(caller: &'a Caller, request: JobRequest, who: &Person) -> Result<Submission<'a>> {
    Ok(Submission {
        token: &caller.token,
        id: &caller.request_id,
        request,
        who: who.parse()?,
    })
}
