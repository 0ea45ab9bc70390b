//! Operations of the API, and their description in OpenAPI. The comment of each operation is part of the description.

mod alerts;
mod audit;
mod deliveries;
mod downloads;
mod holders;
mod jobs;
mod log;
mod owners;
mod page;
mod plans;
mod portal;
mod portal_downloads;
mod register;
mod reminders;
pub(crate) mod requests;
mod roster;
mod snapshots;
mod subscribers;
mod tenants;
mod tokens;

use axum::{
    Router,
    body::Bytes,
    http::{HeaderMap, header},
    response::IntoResponse,
    routing::get,
};
use serde_json::{Value, json};
use utoipa::PartialSchema;
use utoipa_axum::router::OpenApiRouter;

use crate::{
    error::{Refusal, Result},
    http::{
        caller::Caller,
        console,
        guard::DESCRIPTION_PATH,
        problem::{self, Problem},
    },
    metrics,
    tokens::Scope,
};

const TAGS: [(&str, &str); 10] = [
    ("alerts", "Incidents, and the channels that report them."),
    (
        "deliveries",
        "States, tickets, subscribers, buckets and departures of tenants.",
    ),
    ("holders", "Places that keep copies of snapshots."),
    ("jobs", "Commands that run in the background."),
    ("log", "Signed entries with their proofs, and audits."),
    ("plans", "Named exports with schedules."),
    (
        "requests",
        "Requests of persons for their data or its erasure.",
    ),
    ("snapshots", "Finished exports."),
    ("tenants", "Homes with their rights and limits."),
    ("tokens", "Access to the API."),
];

fn operations() -> OpenApiRouter {
    let parts = [
        alerts::routes(),
        audit::routes(),
        deliveries::routes(),
        holders::routes(),
        jobs::routes(),
        log::routes(),
        owners::routes(),
        plans::routes(),
        portal::routes(),
        register::routes(),
        reminders::routes(),
        requests::routes(),
        roster::routes(),
        snapshots::routes(),
        subscribers::routes(),
        tenants::routes(),
        tokens::routes(),
    ];
    OpenApiRouter::new().nest(
        "/api/v1",
        parts
            .into_iter()
            .fold(OpenApiRouter::new(), OpenApiRouter::merge),
    )
}

pub(crate) fn router() -> Router {
    let description = Bytes::from(description());
    let unknown = |refusal: Refusal| {
        async move || {
            refusal.with(
                "there is no such operation",
                format!("{DESCRIPTION_PATH} lists the paths and their methods"),
            )
        }
    };
    Router::from(operations())
        .route(
            DESCRIPTION_PATH,
            get(async move || ([(header::CONTENT_TYPE, "application/json")], description)),
        )
        .route("/metrics", get(scrape))
        .merge(console::routes())
        .merge(portal::page_routes())
        .merge(portal_downloads::routes())
        .merge(downloads::routes())
        .merge(crate::http::pages::routes())
        .fallback(unknown(Refusal::NotFound))
        .method_not_allowed_fallback(unknown(Refusal::WrongMethod))
        .with_state(())
}

/// Returns the description of the API in OpenAPI 3.1.
#[must_use]
pub fn description() -> String {
    let mut document = json!(operations().into_openapi());
    document["info"] = json!({
        "title": "Souverain",
        "version": "1",
        "description": "Runs the commands of Souverain for tenants. docs/api.md explains tokens, lists, errors and repeated requests.",
        "license": { "name": "MIT or Apache 2.0", "identifier": "MIT OR Apache-2.0" },
    });
    document["servers"] = json!([{ "url": "/" }]);
    document["tags"] = TAGS
        .map(|(name, description)| json!({ "name": name, "description": description }))
        .into();
    document["security"] = json!([{ "token": [] }]);
    let components = &mut document["components"];
    // utoipa ignores `deny_unknown_fields` on enums, and loses the title of a variant with flattened options.
    for variant in components["schemas"]["JobRequest"]["oneOf"]
        .as_array_mut()
        .into_iter()
        .flatten()
    {
        merge_parts(variant);
        variant["title"] = json!(title(&variant["properties"]["command"]["enum"][0]));
        variant["additionalProperties"] = json!(false);
    }
    components["securitySchemes"]["token"] = json!({ "type": "http", "scheme": "bearer" });
    components["schemas"]["Problem"] = json!(Problem::schema());
    components["responses"]["Problem"] = json!({
        "description": "Error",
        "content": { problem::MEDIA_TYPE: { "schema": { "$ref": "#/components/schemas/Problem" } } },
    });
    let paths = document["paths"]
        .as_object_mut()
        .into_iter()
        .flat_map(|paths| paths.values_mut());
    for (method, operation) in paths.filter_map(Value::as_object_mut).flatten() {
        operation["responses"]["default"] = json!({ "$ref": "#/components/responses/Problem" });
        if method == "post" {
            let key = json!({
                "name": "Idempotency-Key",
                "in": "header",
                "schema": { "type": "string" },
                "description": "Requests of a token with the same key take effect once within 24 hours.",
            });
            operation["parameters"] = operation["parameters"]
                .as_array()
                .into_iter()
                .flatten()
                .cloned()
                .chain([key])
                .collect();
        }
    }
    format!("{document:#}\n")
}

/// Replaces the parts of a schema with flattened options by their properties. Each part would refuse those of the others.
fn merge_parts(schema: &mut Value) {
    let parts = schema.as_object_mut().and_then(|all| all.remove("allOf"));
    for part in parts.iter().filter_map(Value::as_array).flatten() {
        schema["type"] = json!("object");
        for (name, property) in part["properties"].as_object().into_iter().flatten() {
            schema["properties"][name] = property.clone();
        }
        let required = [&schema["required"], &part["required"]].map(Value::as_array);
        schema["required"] = required.into_iter().flatten().flatten().cloned().collect();
    }
}

/// Returns the name that generated clients give the request for a command, such as `ArchiveLogJob`.
fn title(command: &Value) -> String {
    let words = command.as_str().expect("it is the tag").split('_');
    let capitalized = words.map(|word| word[..1].to_uppercase() + &word[1..]);
    capitalized.collect::<String>() + "Job"
}

async fn scrape(caller: Caller, headers: HeaderMap) -> Result<impl IntoResponse> {
    caller.token.require(Scope::Metrics)?;
    let is_current = headers.get(header::ACCEPT).is_some_and(|types| {
        types
            .to_str()
            .is_ok_and(|types| types.contains("openmetrics"))
    });
    let format = if is_current {
        metrics::Format::OpenMetrics
    } else {
        metrics::Format::Prometheus
    };
    let scraped =
        caller.run(move |caller, service| metrics::collect(service, &caller.token, format));
    let text = scraped.await?.0;
    Ok(([(header::CONTENT_TYPE, format.media_type())], text))
}

#[cfg(test)]
mod tests {
    /// `BLESS=1` updates the file.
    #[test]
    fn committed_description_is_current() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/openapi.json");
        if std::env::var_os("BLESS").is_some() {
            std::fs::write(path, super::description()).unwrap();
        }
        assert!(std::fs::read_to_string(path).unwrap() == super::description());
    }
}
