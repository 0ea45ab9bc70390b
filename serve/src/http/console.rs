//! Serves the files of the console, which are part of the program.

use axum::{Router, http::header, routing::get};

macro_rules! files {
    ($($name:literal)*) => { &[$(($name, include_str!(concat!("../../console/", $name)))),*] };
}

const FILES: &[(&str, &str)] = files! {
    "console.css" "icon.svg" "index.html"
    "actions.js" "api.js" "catalogue.js" "components.js" "dom.js" "download.js" "forms.js" "jobs.js" "main.js" "text.js"
    "verifier.js" "view.js"
    "catalogue/deliveries.js" "catalogue/frame.js" "catalogue/plans.js" "catalogue/requests.js" "catalogue/runs.js"
    "catalogue/tenants.js"
    "deliveries/decisions.js" "deliveries/remedies.js" "deliveries/setup.js" "deliveries/states.js" "deliveries/table.js"
    "deliveries/owners.js" "deliveries/tenant.js"
    "plans/options.js" "plans/preview.js"
    "requests/erasure.js" "requests/export.js" "requests/person.js"
    "screens/access.js" "screens/audit.js" "screens/deliveries.js" "screens/incidents.js" "screens/log.js" "screens/overview.js"
    "screens/plan.js" "screens/requests.js" "screens/runs.js" "screens/snapshots.js" "screens/tenants.js"
    "tenants/dialogs.js" "tenants/holders.js"
    "verifier/bytes.js" "verifier/formats.js"
};

pub(crate) fn routes() -> Router {
    FILES
        .iter()
        .fold(Router::new(), |router, &(name, content)| {
            let media_type = match name.rsplit('.').next() {
                Some("html") => "text/html; charset=utf-8",
                Some("css") => "text/css; charset=utf-8",
                Some("svg") => "image/svg+xml",
                _ => "text/javascript; charset=utf-8",
            };
            router.route(
                &format!("/{}", name.trim_end_matches("index.html")),
                get(async move || ([(header::CONTENT_TYPE, media_type)], content)),
            )
        })
}
