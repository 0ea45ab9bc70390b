//! Options that select the rows of a tenant.

use std::{ffi::OsString, path::PathBuf};

use owners::{
    map::Map,
    subset::{ForeignRows, Request, Tenant},
};

use super::whole_database::refuse_in_hosted_home;
use crate::{
    Error, Session,
    settings::{InvalidOption, requires, text},
};

#[derive(Clone, Debug, Default, clap::Args, serde::Deserialize)]
#[command(group(clap::ArgGroup::new("any_tenant").multiple(true)))]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct RowOptions {
    /// Select the rows of one tenant, such as tenant_id=42 or tenants.id=42, with their children and the parents that they need
    #[arg(long, value_name = "COLUMN=VALUE", group = "any_tenant")]
    #[serde(deserialize_with = "text::option")]
    pub tenant: Option<Tenant>,
    /// Select the tenant that has this schema of PostgreSQL or database of MySQL: its tables, and what they need of shared schemas
    #[arg(long, value_name = "NAME", group = "any_tenant")]
    pub tenant_schema: Option<String>,
    /// Give the tenant all rows of the tables that match this pattern; can be repeated
    #[arg(long, value_name = "TABLE", requires = "any_tenant")]
    pub shared: Vec<String>,
    /// Read the owners of tables, and references without a constraint, from this TOML file
    #[arg(long, value_name = "FILE")]
    pub map: Option<PathBuf>,
    /// Choose what happens to references to rows of other tenants or of excluded tables [default: as the links of the map say, or refuse]
    #[arg(long, value_enum, value_name = "ACTION")]
    pub foreign_rows: Option<ForeignRowsAction>,
    /// Lets the tenant of a hosted home have a database without a row filter. A plan has its own key for this.
    #[arg(skip)]
    #[serde(skip)]
    pub whole_database: bool,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ForeignRowsAction {
    /// Name the rows, and fail
    Refuse,
    /// Set the references to NULL
    Unlink,
    /// Give the tenant these rows of other tenants
    Include,
}

impl RowOptions {
    pub(crate) fn check(&self) -> Result<(), InvalidOption> {
        self.check_with(self.any_tenant())
    }

    /// `tenant` is the option that chooses a tenant.
    pub(super) fn check_with(&self, tenant: (&str, bool)) -> Result<(), InvalidOption> {
        requires(("shared", !self.shared.is_empty()), tenant)
    }

    /// Returns the name of the option that chooses a tenant, and true if it is set.
    pub(super) fn any_tenant(&self) -> (&'static str, bool) {
        match self.tenant_schema {
            Some(_) => ("tenant-schema", true),
            None => ("tenant", self.tenant.is_some()),
        }
    }

    /// Fails if a snapshot of these sources would give a hosted tenant a whole database without consent.
    pub(crate) fn admit(&self, session: &Session, sources: &[OsString]) -> Result<(), Error> {
        match session.home() {
            Ok(home) if !self.has_tenant() && !self.whole_database => {
                refuse_in_hosted_home(&home, sources)
            }
            _ => Ok(()),
        }
    }

    /// Returns true if there is an option that only has an effect while rows are selected.
    pub(crate) fn describes_references(&self) -> bool {
        self.map.is_some() || self.foreign_rows.is_some()
    }

    pub fn has_tenant(&self) -> bool {
        self.tenant.is_some() || self.tenant_schema.is_some()
    }

    /// Returns the path at which this process finds the map, which can be in a shared state.
    pub fn map_file(&self) -> Option<PathBuf> {
        self.map.as_deref().map(store::backing::local_path)
    }

    /// Returns the request, whose map extends `map`.
    pub fn request(&self, mut map: Map) -> Result<Request, Error> {
        map.shared.extend_from_slice(&self.shared);
        if let Some(path) = &self.map_file() {
            map.extend(Map::read(path)?);
        }
        let foreign_rows = match self.foreign_rows {
            None => ForeignRows::Unspecified,
            Some(ForeignRowsAction::Refuse) => ForeignRows::Refuse,
            Some(ForeignRowsAction::Unlink) => ForeignRows::Unlink,
            Some(ForeignRowsAction::Include) => ForeignRows::Include,
        };
        Ok(Request {
            map,
            tenant: self.tenant.clone(),
            tenant_schema: self.tenant_schema.clone(),
            filters: Vec::new(),
            foreign_rows,
            ..Request::default()
        })
    }
}
