//! Operations on the deliveries of a tenant, its bucket, and its departure.

use std::cmp::Reverse;

use axum::{Json, http::StatusCode};
use delivery::{
    account::Departure,
    periods::{self, Horizon},
};
use serde::{Deserialize, Serialize};
use utoipa::{OpenApi, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    page::{Page, Paging},
    subscribers::for_operator,
};
use crate::{
    Time,
    deliveries::{
        LeavingStatus, bucket,
        leaving::{self, Terms},
        watch, with_account,
    },
    error::Result,
    http::{
        caller::Caller,
        input::{Input, Path, Query},
    },
    tenants::Tenant,
    tokens::Scope,
};

pub(super) fn routes() -> OpenApiRouter {
    #[derive(OpenApi)]
    #[openapi(components(schemas(Period)))]
    struct Items;
    OpenApiRouter::with_openapi(Items::openapi())
        .routes(routes!(list_deliveries))
        .routes(routes!(read_bucket, set_bucket, remove_bucket))
        .routes(routes!(leave))
}

/// Delivery of a plan, or the time at which one was due and did not come.
#[derive(Serialize, ToSchema)]
#[schema(as = Delivery)]
pub(super) struct Period {
    /// Key of the item in the list.
    id: String,
    plan: String,
    state: PeriodState,
    /// Time of the delivery in the operator's log, or else the time at which it was due.
    time: Time,
    /// End of the promise. Null for a delivery without one.
    due: Option<Time>,
    /// Number of periods, which is 1 except after a long outage.
    count: u64,
    /// CID of the delivery.
    snapshot: Option<String>,
    /// Time in the first receipt, by the clock of the subscriber.
    received: Option<Time>,
    /// Fingerprint of that subscriber.
    received_by: Option<String>,
}

/// `confirmed` and `unconfirmed` deliveries were on time, with and without a receipt.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = DeliveryState)]
enum PeriodState {
    Confirmed,
    Unconfirmed,
    Late,
    Missing,
}

/// Bucket of S3, with its key.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct NewBucket {
    /// `s3://BUCKET` or `s3://BUCKET/PREFIX`.
    bucket: String,
    /// URL of the S3 server, which must be one that the operator allows.
    endpoint: String,
    /// The default is `us-east-1`.
    region: Option<String>,
    key_id: String,
    /// Secret key. No answer and no log has it.
    secret: String,
}

/// Bucket that gets each delivery of a tenant, and its log.
#[derive(Serialize, ToSchema)]
#[schema(as = Bucket)]
pub(super) struct BucketStatus {
    bucket: String,
    endpoint: Option<String>,
    region: Option<String>,
    /// Findings of the test of the bucket. Only the answer to PUT has any.
    warnings: Vec<String>,
}

/// Progress of a departure.
#[derive(Serialize, ToSchema)]
#[schema(as = Departure)]
struct DepartureStatus {
    /// Ids of the jobs that make the last deliveries.
    jobs: Vec<String>,
    leaving: Option<LeavingStatus>,
}

impl From<periods::Period> for Period {
    fn from(period: periods::Period) -> Self {
        let convert = |time: jiff::Timestamp| Time(time.as_second());
        let time = period
            .delivered
            .or(period.due)
            .map(convert)
            .unwrap_or_default();
        Self {
            id: format!("{time}_{:020}_{}", period.entry.unwrap_or(0), period.plan),
            plan: period.plan,
            state: match period.state {
                periods::State::Confirmed => PeriodState::Confirmed,
                periods::State::Unconfirmed => PeriodState::Unconfirmed,
                periods::State::Late => PeriodState::Late,
                periods::State::Missing => PeriodState::Missing,
            },
            time,
            due: period.due.map(convert),
            count: period.count,
            snapshot: period.cid,
            received: period.received.map(convert),
            received_by: period.received_by.map(String::from),
        }
    }
}

fn bucket_status(tenant: &Tenant, warnings: Vec<String>) -> Result<BucketStatus> {
    let settings = delivery::bucket::find(&tenant.home)?.ok_or_else(bucket::missing)?;
    Ok(BucketStatus {
        bucket: settings.address.to_string(),
        endpoint: settings.options.endpoint,
        region: settings.options.region,
        warnings,
    })
}

/// Lists the deliveries of a tenant and the missing ones, newest first.
///
/// Needs the scope `read`. This is the word of the server: `souverain log deliveries` checks the log without it.
#[utoipa::path(
    get, path = "/tenants/{tenant}/deliveries", tag = "deliveries",
    params(("tenant" = String, Path), Paging),
    responses(Page::<Period>),
)]
async fn list_deliveries(
    caller: Caller,
    Path(name): Path<String>,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<Period>>> {
    caller
        .run(move |caller, service| {
            let tenant = caller.tenant(&name, Scope::Read)?;
            let horizon = Horizon {
                complete_ms: tlog::now_ms(),
                witnessed_ms: None,
            };
            let history = match tenant.account.id {
                Some(_) => with_account(service, None, &tenant, |account| account.history())?,
                None => delivery::TenantLog::default(),
            };
            let periods = periods::judge(&history, horizon).periods;
            let mut all = Vec::from_iter(periods.into_iter().map(Period::from));
            all.retain(|period| period.id.as_str() < paging.before());
            all.sort_by_cached_key(|period| Reverse(period.id.clone()));
            paging.page(all.into_iter().map(Ok), |period| period.id.clone())
        })
        .await
}

/// Returns the bucket of a tenant, without its key.
///
/// Needs the scope `read`.
#[utoipa::path(
    get, path = "/tenants/{tenant}/bucket", tag = "deliveries",
    params(("tenant" = String, Path)),
    responses((status = 200, description = "Bucket", body = BucketStatus)),
)]
async fn read_bucket(caller: Caller, Path(name): Path<String>) -> Result<Json<BucketStatus>> {
    caller
        .run(move |caller, _| bucket_status(&*caller.tenant(&name, Scope::Read)?, Vec::new()))
        .await
}

/// Tests a bucket, and sends it each later delivery of the tenant, with the log.
///
/// Needs the scope `admin`. Replaces an earlier bucket, whose objects stay.
#[utoipa::path(
    put, path = "/tenants/{tenant}/bucket", tag = "deliveries",
    params(("tenant" = String, Path)),
    request_body = NewBucket,
    responses((status = 200, description = "New bucket", body = BucketStatus)),
)]
pub(super) async fn set_bucket(
    caller: Caller,
    Path(name): Path<String>,
    Input(new): Input<NewBucket>,
) -> Result<Json<BucketStatus>> {
    caller
        .run(move |caller, service| {
            let tenant = caller.tenant(&name, Scope::Admin)?;
            let new = delivery::bucket::Bucket {
                address: new.bucket,
                endpoint: new.endpoint,
                region: new.region,
                key_id: new.key_id,
                secret: new.secret.into(),
            };
            let warnings = bucket::set(service, Some(&caller.token.id), &tenant, &new)?;
            bucket_status(&tenant, warnings)
        })
        .await
}

/// Forgets the bucket of a tenant, and its key.
///
/// Needs the scope `admin`. Deletes nothing in the bucket.
#[utoipa::path(
    delete, path = "/tenants/{tenant}/bucket", tag = "deliveries",
    params(("tenant" = String, Path)),
    responses((status = 204, description = "The bucket gets no more deliveries")),
)]
pub(super) async fn remove_bucket(caller: Caller, Path(name): Path<String>) -> Result<StatusCode> {
    let removed = caller.run(move |caller, service| {
        let tenant = caller.tenant(&name, Scope::Admin)?;
        bucket::remove(service, Some(&caller.token.id), &tenant)
    });
    removed.await.map(|_| StatusCode::NO_CONTENT)
}

/// Ends the deliveries of a tenant with a last one.
///
/// Only for the operator. Queues a job for each plan. After the receipt, the server signs a statement, which `leaving` of the
/// tenant then has. The request can be repeated; `without_receipt` takes effect only once the jobs are done. Deletes nothing in
/// the database.
#[utoipa::path(
    post, path = "/tenants/{tenant}/leave", tag = "deliveries",
    params(("tenant" = String, Path)),
    request_body = Terms,
    responses((status = 202, description = "Progress", body = DepartureStatus)),
)]
async fn leave(
    caller: Caller,
    Path(name): Path<String>,
    Input(terms): Input<Terms>,
) -> Result<(StatusCode, Json<DepartureStatus>)> {
    let begun = caller.run(move |caller, service| {
        let (tenant, token) = (for_operator(caller, &name)?, Some(caller.token.id.as_str()));
        let plans = leaving::begin(service, token, &tenant, &terms)?;
        if let Departure::Left(_) = leaving::finish(service, token, &tenant, terms.without_receipt)?
        {
            watch::send_statement(service, tenant.clone());
        }
        let queue = |plan: &String| leaving::queue(service, &caller.token, &tenant, plan);
        Ok(DepartureStatus {
            jobs: plans.iter().map(queue).collect::<Result<_>>()?,
            leaving: service.tenants.find(&name)?.leaving(),
        })
    });
    Ok((StatusCode::ACCEPTED, begun.await?))
}
