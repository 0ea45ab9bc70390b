//! Descriptions of the jobs that answer the request of a person. They never name the person.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::JobRequest;

/// Condition in SQL for these jobs.
pub(crate) const OF_PERSON: &str =
    "json -> 'request' ->> 'command' IN ('subject_export', 'subject_erase')";

/// Tenants whose rows a request covers. With none of these, it fails if the person has rows in several.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub(crate) struct Coverage {
    /// Name of a hosted tenant.
    pub(crate) tenant: Option<String>,
    /// Value that names the tenant in the database.
    pub(crate) tenant_id: Option<String>,
    #[serde(default)]
    pub(crate) all_tenants: bool,
}

/// Format of the tables in the export of a person.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum TableFormat {
    #[default]
    Csv,
    Xlsx,
}

/// Language of the pages for a person.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum PersonLanguage {
    #[default]
    En,
    Fr,
}

impl JobRequest {
    /// Returns `None` unless the job is for a person.
    pub(crate) fn coverage(&self) -> Option<&Coverage> {
        match self {
            Self::SubjectExport { coverage, .. } | Self::SubjectErase { coverage, .. } => {
                Some(coverage)
            }
            _ => None,
        }
    }
}
