//! Addresses of gateways.

use std::{fmt, str::FromStr};

use reqwest::Url;
use serde::{Deserialize, Serialize};

/// Base URL of a gateway: the part before `/ipfs/`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct GatewayUrl(String);

/// Error for an invalid gateway URL.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GatewayUrlError {
    /// The text is not an HTTP or HTTPS URL.
    #[error("not an HTTP URL such as https://HOST or http://127.0.0.1:8080")]
    Malformed,
    #[error("the URL of a gateway must not have a user, password, query or fragment")]
    ExtraParts,
}

impl FromStr for GatewayUrl {
    type Err = GatewayUrlError;

    fn from_str(text: &str) -> Result<Self, GatewayUrlError> {
        let url = Url::parse(text).map_err(|_| GatewayUrlError::Malformed)?;
        if !matches!(url.scheme(), "http" | "https") || !url.has_host() {
            return Err(GatewayUrlError::Malformed);
        }
        let has_extra_parts = !url.username().is_empty()
            || url.password().is_some()
            || url.query().is_some()
            || url.fragment().is_some();
        match has_extra_parts {
            true => Err(GatewayUrlError::ExtraParts),
            false => Ok(Self(url.as_str().trim_end_matches('/').to_owned())),
        }
    }
}

impl TryFrom<String> for GatewayUrl {
    type Error = GatewayUrlError;

    fn try_from(text: String) -> Result<Self, GatewayUrlError> {
        text.parse()
    }
}

impl From<GatewayUrl> for String {
    fn from(GatewayUrl(text): GatewayUrl) -> Self {
        text
    }
}

impl fmt::Display for GatewayUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
