//! Rights of tokens.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Right to an operation. `admin` includes all others but `metrics`, and for a tenant neither `subject` nor `portal`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Scope {
    Read,
    Download,
    Export,
    Run,
    Verify,
    Pull,
    Share,
    Pin,
    Forget,
    Prune,
    Anonymize,
    Log,
    Plans,
    Metrics,
    Admin,
    Subject,
    Portal,
}

impl Scope {
    /// Returns true if the `admin` of a tenant neither has this scope nor can pass it on.
    pub(super) fn comes_from_operator(self) -> bool {
        matches!(self, Self::Subject | Self::Portal)
    }
}

impl FromStr for Scope {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        serde_json::from_value(text.into())
            .map_err(|error| error.to_string().replace("variant", "scope"))
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}
