//! Names a tenant by its key or by its schema.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::subset::Tenant;

/// Name of a tenant, as the operator gives it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "lowercase")]
pub enum TenantName {
    Key { column: String, value: String },
    Schema(String),
}

impl From<Tenant> for TenantName {
    fn from(Tenant { column, value }: Tenant) -> Self {
        Self::Key { column, value }
    }
}

impl fmt::Display for TenantName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key { column, value } => write!(f, "{column}={value}"),
            Self::Schema(name) => write!(f, "schema {name}"),
        }
    }
}

impl TenantName {
    /// Returns the name of the same kind for another id.
    #[must_use]
    pub fn with_value(&self, value: &str) -> Self {
        match self {
            Self::Key { column, .. } => Self::Key {
                column: column.clone(),
                value: value.to_owned(),
            },
            Self::Schema(_) => Self::Schema(value.to_owned()),
        }
    }

    #[must_use]
    pub fn value(&self) -> &str {
        match self {
            Self::Key { value, .. } | Self::Schema(value) => value,
        }
    }

    pub fn column(&self) -> Option<&str> {
        match self {
            Self::Key { column, .. } => Some(column),
            Self::Schema(_) => None,
        }
    }
}
