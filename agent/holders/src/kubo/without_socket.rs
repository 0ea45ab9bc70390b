//! Refuses a Unix socket on Windows.

use std::path::Path;

use reqwest::ClientBuilder;

use super::KuboError;

pub(super) fn connect_to(_client: ClientBuilder, _path: &Path) -> Result<ClientBuilder, KuboError> {
    Err(KuboError::Client(
        "Windows cannot reach Kubo at a socket: name its URL".into(),
    ))
}
