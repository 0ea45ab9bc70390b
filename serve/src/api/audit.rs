//! Reads the last audit of a tenant, as a page that the console draws.

use audit::{RecordedAudit, Status, output::page::Page, text::Language};
use axum::Json;
use serde::{Deserialize, Serialize};
use snapshot::home::Home;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{
    error::{Refusal, Result},
    http::{
        caller::Caller,
        input::{Path, Query},
    },
    tokens::Scope,
};

pub(super) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(read_audit))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct Wanted {
    /// `en` (the default) or `fr`.
    #[param(value_type = Option<String>, pattern = "^(en|fr)$")]
    language: Option<Language>,
}

/// Last result of `souverain audit`.
#[derive(Serialize, ToSchema)]
struct Audit {
    date: String,
    /// Time at which the first result expires.
    expires: String,
    /// Number of failed checks.
    failures: usize,
    /// Digest of the OSCAL results, which the log contains.
    digest: String,
    /// Report for people. Its structure can change between versions.
    #[schema(value_type = Object)]
    page: Page,
}

/// Returns the last audit of a tenant.
///
/// Needs the scope `log`.
#[utoipa::path(
    get, path = "/tenants/{tenant}/audit", tag = "log",
    params(("tenant" = String, Path), Wanted),
    responses((status = 200, description = "The audit", body = Audit)),
)]
async fn read_audit(
    caller: Caller,
    Path(tenant): Path<String>,
    Query(wanted): Query<Wanted>,
) -> Result<Json<Audit>> {
    caller
        .run(move |caller, _| {
            let home = Home::open(&caller.tenant(&tenant, Scope::Log)?.home)?;
            let audit = RecordedAudit::find(&home, None)?;
            let audit = audit.ok_or_else(|| {
                Refusal::NotFound.with(
                    "the tenant has no audit",
                    "`souverain --home HOME audit` makes one",
                )
            })?;
            Ok(Audit {
                date: audit.report.date.clone(),
                expires: audit.report.expires().to_owned(),
                failures: audit.report.with_status(Status::Fail).count(),
                digest: audit.digests[0].to_string(),
                page: Page::new(&audit, None, wanted.language.unwrap_or(Language::English)),
            })
        })
        .await
}
