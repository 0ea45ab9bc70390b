//! Operations on incidents and channels. Only `serve.toml` defines channels, because they can run programs.

use axum::Json;
use serde::Deserialize;
use utoipa::{IntoParams, OpenApi};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::page::{OfTenant, Page, Paging, Written, of_tenant};
use crate::{
    alerts::{self, Incident, LEADS, outbox::ChannelStatus},
    error::Result,
    http::{
        caller::{Caller, blocking},
        input::{Path, Query},
    },
};

pub(super) fn routes() -> OpenApiRouter {
    #[derive(OpenApi)]
    #[openapi(components(schemas(Incident)))]
    struct Items;
    OpenApiRouter::with_openapi(Items::openapi())
        .routes(routes!(list_incidents))
        .routes(routes!(list_channels))
        .routes(routes!(test_channel))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct IncidentFilter {
    /// Limits the list to open incidents, or to ended ones.
    open: Option<bool>,
}

/// Lists incidents, newest first.
///
/// Needs the scope `read`. The server keeps ended incidents for 30 days. Without a tenant, the list has one incident for each cause.
#[utoipa::path(
    get, path = "/incidents", tag = "alerts",
    params(OfTenant, IncidentFilter, Paging),
    responses(Page::<Incident>),
)]
async fn list_incidents(
    caller: Caller,
    Query(of): Query<OfTenant>,
    Query(filter): Query<IncidentFilter>,
    Query(paging): Query<Paging>,
) -> Result<Written> {
    blocking(move || {
        let tenant = caller.list_of(of.tenant)?;
        let owner = of_tenant(tenant.as_ref());
        let condition = format!(
            "{owner} AND (?1 IS NOT NULL OR {LEADS}) AND (?2 = (ended IS NULL) OR ?2 IS NULL)
            AND id < ?3 ORDER BY id DESC LIMIT ?4"
        );
        let rows = caller.service.database.rows::<Incident>(
            "json",
            &condition,
            &[&tenant, &filter.open, &paging.before(), &paging.wanted()?],
        )?;
        let show = |incident: Incident| (incident, true);
        paging.of_rows(&caller, rows, show, |incident| incident.id.clone())
    })
    .await
}

/// Lists channels by name.
///
/// Only for the operator.
#[utoipa::path(
    get, path = "/channels", tag = "alerts",
    params(Paging),
    responses(Page::<ChannelStatus>),
)]
async fn list_channels(
    caller: Caller,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<ChannelStatus>>> {
    caller
        .run(move |caller, service| {
            caller.token.require_operator()?;
            let channels = service
                .config
                .alerts
                .iter()
                .filter(|(name, _)| name.as_str() > paging.after());
            paging.page(
                channels.map(|(name, channel)| {
                    ChannelStatus::of(service.database.read(), name, channel)
                }),
                |channel| channel.name.clone(),
            )
        })
        .await
}

/// Sends a test alert.
///
/// Only for the operator. Fails with the status 503 if the channel does not accept the alert.
#[utoipa::path(
    post, path = "/channels/{name}/test", tag = "alerts",
    params(("name" = String, Path)),
    responses((status = 200, description = "Channel", body = ChannelStatus)),
)]
async fn test_channel(caller: Caller, Path(name): Path<String>) -> Result<Json<ChannelStatus>> {
    caller
        .run(move |caller, service| {
            caller.token.require_operator()?;
            alerts::send_test(service, &name)?;
            ChannelStatus::of(
                service.database.read(),
                &name,
                &service.config.alerts[&name],
            )
        })
        .await
}
