//! Serves the files of the console, which are part of the program.

use axum::{Router, http::header, routing::get};

macro_rules! files {
    ($folder:literal: $($name:literal)*) => {
        &[$((concat!("/", $folder, "/", $name), include_str!(concat!("../../../web/", $folder, "/", $name)))),*]
    };
}

const CONSOLE: &[(&str, &str)] = files! { "console":
    "console.css" "icon.svg" "index.html"
    "actions.js" "api.js" "catalogue.js" "components.js" "download.js" "forms.js" "jobs.js" "main.js" "text.js"
    "patch.js" "view.js"
    "catalogue/deliveries.js" "catalogue/frame.js" "catalogue/plans.js" "catalogue/requests.js" "catalogue/runs.js"
    "catalogue/tenants.js"
    "deliveries/decisions.js" "deliveries/remedies.js" "deliveries/setup.js" "deliveries/states.js" "deliveries/table.js"
    "deliveries/owners.js" "deliveries/tenant.js"
    "plans/options.js" "plans/preview.js"
    "requests/erasure.js" "requests/export.js" "requests/person.js"
    "screens/access.js" "screens/audit.js" "screens/deliveries.js" "screens/incidents.js" "screens/log.js" "screens/overview.js"
    "screens/plan.js" "screens/requests.js" "screens/runs.js" "screens/snapshots.js" "screens/tenants.js"
    "tenants/dialogs.js" "tenants/holders.js"
};
const COMMON: &[(&str, &str)] = files! { "common":
    "dom.js" "language.js" "theme.css" "verifier.js" "verifier/bytes.js" "verifier/formats.js"
};

pub(crate) fn routes() -> Router {
    let mut router = Router::new();
    for &(path, content) in CONSOLE.iter().chain(COMMON) {
        let media_type = match path.rsplit('.').next() {
            Some("html") => "text/html; charset=utf-8",
            Some("css") => "text/css; charset=utf-8",
            Some("svg") => "image/svg+xml",
            _ => "text/javascript; charset=utf-8",
        };
        let file = get(async move || ([(header::CONTENT_TYPE, media_type)], content));
        for route in routes_of(path) {
            router = router.route(route, file.clone());
        }
    }
    router
}

fn routes_of(path: &str) -> Vec<&str> {
    match path {
        "/console/index.html" => vec!["/"],
        "/console/icon.svg" => vec!["/icon.svg"],
        // Pages of users load the verifier from the root.
        _ if path.starts_with("/common/verifier") => vec![path, path.trim_start_matches("/common")],
        _ => vec![path],
    }
}
