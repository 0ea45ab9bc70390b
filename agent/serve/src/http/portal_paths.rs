//! Paths of the portal, with the secrets and the hosts that they take.

use std::borrow::Cow;

use crate::{config::Config, tokens::portal::Stage};

/// Path of the page.
pub(crate) const PAGE_PATH: &str = "/portal";
/// Start of the paths that the page calls. They are not part of the API, so that a proxy can keep the API private.
pub(crate) const CALLS_PATH: &str = "/portal/api/";
/// Path at which a link becomes a session.
pub(crate) const LOGIN_PATH: &str = "/portal/api/login";
/// Start of the paths that a download link reaches.
pub(crate) const DOWNLOAD_LINK_PATH: &str = "/portal/api/link/";

/// Returns the kind of secret that a path needs, if it is one that the page calls.
pub(crate) fn stage(path: &str) -> Option<Stage> {
    match path {
        LOGIN_PATH => Some(Stage::Link),
        _ if path.starts_with(DOWNLOAD_LINK_PATH) => Some(Stage::Download),
        _ => path.starts_with(CALLS_PATH).then_some(Stage::Session),
    }
}

/// Returns the names under which a path may be asked for. Links name an announced URL, so the pages of tenants have its host too.
pub(crate) fn hosts<'a>(config: &'a Config, path: &str) -> Cow<'a, [String]> {
    if !(path == PAGE_PATH || path == "/reader" || path.starts_with(CALLS_PATH)) {
        return Cow::Borrowed(&config.hosts);
    }
    let host = |url: &String| Some(reqwest::Url::parse(url).ok()?.host_str()?.to_owned());
    let announced = config.announce.iter().filter_map(host);
    announced.chain(config.hosts.iter().cloned()).collect()
}
