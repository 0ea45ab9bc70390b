//! Reads the last audit of a tenant, as a page that the console draws, and as the files of `souverain audit`.

use audit::{
    RecordedAudit, Status,
    output::{html, oscal, page::Page},
    text::Language,
};
use axum::{Json, response::IntoResponse};
use serde::{Deserialize, Serialize};
use snapshot::home::Home;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{
    error::{Refusal, Result},
    http::{
        caller::{Caller, blocking},
        input::{Path, Query},
        range::attachment,
    },
    tokens::Scope,
};

/// Name of the OSCAL results, which their signature contains.
const RESULTS_FILE: &str = "audit.json";

pub(super) fn routes() -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(read_audit))
        .routes(routes!(download_audit_report))
        .routes(routes!(download_audit_results))
        .routes(routes!(download_audit_signature))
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
            let (_, audit) = find(caller, &tenant)?;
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

/// Downloads the last audit as a report for people.
///
/// Needs the scope `log`. The file has both languages, and begins with the wanted one.
#[utoipa::path(
    get, path = "/tenants/{tenant}/audit/report", tag = "log",
    params(("tenant" = String, Path), Wanted),
    responses((status = 200, description = "Report", body = String, content_type = "text/html")),
)]
async fn download_audit_report(
    caller: Caller,
    Path(tenant): Path<String>,
    Query(wanted): Query<Wanted>,
) -> Result<impl IntoResponse> {
    let report = blocking(move || {
        let (_, audit) = find(&caller, &tenant)?;
        let mut pages =
            [Language::English, Language::French].map(|language| Page::new(&audit, None, language));
        pages.sort_by_key(|page| Some(page.language) != wanted.language);
        Ok(html::render(&pages))
    });
    let file = attachment("text/html; charset=utf-8", "audit.html");
    Ok((file, report.await?))
}

/// Downloads the last audit as OSCAL assessment results.
///
/// Needs the scope `log`. Save the file as `audit.json`, beside its signature.
#[utoipa::path(
    get, path = "/tenants/{tenant}/audit/oscal", tag = "log",
    params(("tenant" = String, Path)),
    responses((status = 200, description = "Results", body = std::collections::HashMap<String, serde_json::Value>)),
)]
async fn download_audit_results(
    caller: Caller,
    Path(tenant): Path<String>,
) -> Result<impl IntoResponse> {
    let results = blocking(move || {
        let (home, audit) = find(&caller, &tenant)?;
        Ok(format!("{:#}\n", audit.oscal(&home)?))
    });
    Ok((attachment("application/json", RESULTS_FILE), results.await?))
}

/// Downloads the signature of the OSCAL results of the last audit.
///
/// Needs the scope `log`. Save the file as `audit.json.dsse`; `souverain verify audit.json` then checks both.
#[utoipa::path(
    get, path = "/tenants/{tenant}/audit/signature", tag = "log",
    params(("tenant" = String, Path)),
    responses((status = 200, description = "DSSE envelope", body = std::collections::HashMap<String, serde_json::Value>)),
)]
async fn download_audit_signature(
    caller: Caller,
    Path(tenant): Path<String>,
) -> Result<impl IntoResponse> {
    let envelope = blocking(move || {
        let (home, audit) = find(&caller, &tenant)?;
        let results = audit.oscal(&home)?;
        Ok(oscal::sign(&results, RESULTS_FILE, home.node_key()))
    });
    let file = attachment("application/json", &format!("{RESULTS_FILE}.dsse"));
    Ok((file, envelope.await?))
}

fn find(caller: &Caller, tenant: &str) -> Result<(Home, RecordedAudit)> {
    let home = Home::open(&caller.tenant(tenant, Scope::Log)?.home)?;
    let audit = if caller.token.tenant.is_some() {
        RecordedAudit::find_for_home(&home)?
    } else {
        RecordedAudit::find(&home, None)?
    };
    let audit = audit.ok_or_else(|| {
        Refusal::NotFound.with(
            "the tenant has no audit",
            "the job `audit`, or `souverain --home HOME audit`, makes one",
        )
    })?;
    Ok((home, audit))
}
