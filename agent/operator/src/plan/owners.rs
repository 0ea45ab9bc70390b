//! The owners of the tables of a plan, and the decisions that its map leaves open.

use std::path::{Path, PathBuf};

use common::{
    Error, Session,
    export::{self, RowOptions, plan_map},
};
use owners::{map::Map, tenant::EachTenant};

use super::{Plan, state};

/// Code of the warning about an open decision.
pub(crate) const UNDECIDED: &str = "undecided-owner";

/// Options that check a map against a migrated test database.
#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct MigrationOptions {
    /// Check only that the map decides on each table of this database, such as a migrated test database without rows
    #[arg(long, value_name = "URL")]
    pub database: Option<String>,
    /// Check this map instead of that of the plan; without NAME, this needs no home
    #[arg(long, value_name = "FILE", requires = "database")]
    pub map: Option<PathBuf>,
    /// Find the tenants by this column, or by their schemas [default: as the plan or the map says]
    #[arg(long, value_name = "COLUMN|schema", requires = "database")]
    pub each_tenant: Option<EachTenant>,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Owners {
    pub tables: Vec<TableOwner>,
    /// Open decisions, each with a hint.
    pub undecided: Vec<Error>,
    /// Remarks, such as the names of the map that the database lacks.
    pub notes: Vec<String>,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TableOwner {
    pub name: String,
    /// `tenant`, `everybody`, `person`, `operator` or `undecided`.
    pub owner: &'static str,
    pub reason: String,
    /// Tables through which the rows have their owner.
    pub parents: Vec<String>,
    /// Columns that a tenant gets of the rows of others, beside the keys. `None` means no limit.
    pub columns: Option<Vec<String>>,
    pub withheld: Vec<String>,
    /// True if a tenant gets something that is not its own.
    pub needs_look: bool,
}

impl MigrationOptions {
    /// Returns true if the options can do without a plan.
    #[must_use]
    pub fn replace_plan(&self) -> bool {
        self.map.is_some() || self.each_tenant.is_some()
    }

    /// Fails if a decision is open. Opens no source, folder or tenant of the plan.
    pub fn check(&self, session: &Session, plan: Option<&Plan>) -> Result<(), Error> {
        let database = self
            .database
            .as_deref()
            .ok_or_else(|| Error::usage("cannot check a migration without its database"))?;
        session.warn_of_password(database)?;
        let mut options = plan.map_or_else(export::Options::default, |plan| plan.export.clone());
        let tenant = &mut options.tenant;
        tenant.rows.map = self.map.clone().or(tenant.rows.map.take());
        tenant.each_tenant = match self.each_tenant.clone().or(tenant.each_tenant.take()) {
            None => Some(each_tenant(&tenant.rows)?),
            given => given,
        };
        tenant.rows.tenant = None;
        tenant.rows.tenant_schema = None;
        options.check_decisions(session, database)
    }
}

impl Plan {
    /// Returns true if the plan exports the rows of one tenant, or of each.
    #[must_use]
    pub fn has_tenants(&self) -> bool {
        self.delivers() || self.export.tenant.rows.has_tenant()
    }

    /// Reads the schema of the database of a plan that delivers, and returns the owner of each table.
    pub fn owners(&self, session: &Session) -> Result<Owners, Error> {
        if !self.delivers() {
            return Err(Error::failed(format!(
                "the plan {} does not deliver to tenants",
                self.name
            ))
            .with_hint("choose a plan with `each-tenant`"));
        }
        let survey = self.export.survey(session)?;
        let tables = survey.tables.into_iter().map(|table| TableOwner {
            name: table.name,
            owner: table.owner,
            reason: table.reason,
            parents: table.parents,
            columns: table.columns,
            withheld: table.withheld,
            needs_look: table.needs_look,
        });
        let undecided = survey
            .undecided
            .into_iter()
            .map(|problem| Error::failed(problem.what).with_hint(problem.hint));
        Ok(Owners {
            tables: tables.collect(),
            undecided: undecided.collect(),
            notes: survey.notes,
        })
    }

    /// Stores the map of a plan with tenants, and what its operator has seen, unless the plan has both.
    pub fn store_map(&self, session: &Session) -> Result<(), Error> {
        // The snapshot of `from` usually comes later.
        if !self.has_tenants() || self.export.tenant.from.is_some() {
            return Ok(());
        }
        self.export.store_map(session)
    }

    /// Returns the file with the owners that the home keeps for this plan, if its own map has none.
    pub fn stored_map(&self, home: &Path) -> Option<PathBuf> {
        Some(state::path(home, &self.name, plan_map::MAP)).filter(|path| path.exists())
    }

    /// Fails if the map of a plan that delivers leaves a decision open.
    pub fn require_decisions(&self, session: &Session) -> Result<(), Error> {
        if !self.delivers() {
            return Ok(());
        }
        export::require_decisions(session, self.export.survey(session)?)
    }

    pub(crate) fn hint_to_decide(&self) -> String {
        let name = &self.name;
        format!(
            "`souverain plan accept {name}` proposes the decisions, and writes them into the map"
        )
    }
}

/// Returns the way in which the options for a single tenant, or their map, find tenants.
fn each_tenant(rows: &RowOptions) -> Result<EachTenant, Error> {
    let name = match (&rows.tenant_schema, &rows.tenant, &rows.map_file()) {
        (Some(_), ..) => Some("schema".to_owned()),
        (_, Some(tenant), _) => Some(tenant.column.clone()),
        (.., Some(path)) => Map::read(path)?.tenant,
        _ => None,
    };
    name.and_then(|name| name.parse().ok()).ok_or_else(|| {
        Error::usage("cannot check the owners: no column names the tenants")
            .with_hint("pass `--each-tenant COLUMN`")
    })
}
