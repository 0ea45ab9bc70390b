//! Options that select rows.

use std::str::FromStr;

use serde::Serialize;

use super::Seed;
use crate::map::Map;

/// The rows that the user asks for.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Request {
    pub map: Map,
    pub tenant: Option<Tenant>,
    /// Schema of PostgreSQL with the tables of the tenant.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tenant_schema: Option<String>,
    pub filters: Vec<Filter>,
    pub foreign_rows: ForeignRows,
    /// Reads all rows even where indexes could find those of the tenant, for complete counts and warnings.
    #[serde(skip)]
    pub reads_all: bool,
    /// Excludes the tables that nothing links to a tenant, instead of failing.
    #[serde(skip)]
    pub skips_unlinked_tables: bool,
    /// The rows go to a database with other tenants, where no key may lead outside them.
    #[serde(skip)]
    pub is_moving: bool,
    /// The rules for masking decide on each column.
    #[serde(skip)]
    pub is_masked: bool,
    /// Without a seed, random placeholders differ in each export.
    #[serde(skip)]
    pub seed: Option<Seed>,
}

/// A tenant, as in `tenant_id=42` or `tenants.id=42`.
#[derive(Clone, Debug, Serialize, serde::Deserialize)]
pub struct Tenant {
    pub column: String,
    pub value: String,
}

/// A condition for the rows of a table, as in `orders=total > 100`.
#[derive(Clone, Debug, Serialize)]
pub struct Filter {
    pub(super) table: String,
    pub(super) condition: String,
}

/// Treatment of references to rows of other tenants, and of excluded tables.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub enum ForeignRows {
    /// The map decides.
    #[default]
    #[serde(rename = "Refuse")]
    Unspecified,
    Refuse,
    /// Sets the references to NULL.
    Unlink,
    /// Includes the rows of other tenants.
    Include,
    /// Does the same as `Unlink` where possible, and refuses neither a reference nor a tenant without rows. Only a put-back,
    /// which needs no closed selection, uses it.
    Tolerate,
}

impl Request {
    pub fn has_tenant(&self) -> bool {
        self.tenant.is_some() || self.tenant_schema.is_some()
    }

    /// Returns true if the rows go to the tenant as they are, so that nothing may leave that the operator has not seen.
    pub(crate) fn is_delivery(&self) -> bool {
        !self.skips_unlinked_tables && !self.is_masked
    }

    /// Returns a short hash that differs for other requests.
    pub fn digest(&self) -> String {
        blake3::hash(&serde_json::to_vec(self).expect("plain structures serialize")).to_hex()[..16]
            .to_owned()
    }
}

fn assignment(text: &str) -> Option<(String, String)> {
    let (name, value) = text
        .split_once('=')
        .filter(|(name, value)| !name.is_empty() && !value.is_empty())?;
    Some((name.to_owned(), value.to_owned()))
}

impl FromStr for Tenant {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        assignment(text)
            .map(|(column, value)| Self { column, value })
            .ok_or("not a column and a value, such as tenant_id=42")
    }
}

impl FromStr for Filter {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        assignment(text)
            .map(|(table, condition)| Self { table, condition })
            .ok_or("not a table and a condition, such as 'orders=total > 100'")
    }
}
