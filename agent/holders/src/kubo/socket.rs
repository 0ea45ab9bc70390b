//! Reaches Kubo at a Unix socket.

use std::path::Path;

use reqwest::ClientBuilder;

use super::KuboError;

pub(super) fn connect_to(client: ClientBuilder, path: &Path) -> Result<ClientBuilder, KuboError> {
    Ok(client.unix_socket(path))
}
