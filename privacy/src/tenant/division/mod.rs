//! Divides one state of a database among all its tenants.
//!
//! ```text
//! database -> cache -> links -> search -> shares -> the rule of `--tenant`, on the excerpt of each tenant
//! ```
//!
//! Each table is read once. Rows wait in a temporary file, encrypted with a key that exists only in memory.

mod cache;
mod exportable;
mod links;
mod numbering;
mod search;
mod shares;
pub(super) mod spool;
mod survey;

use std::{fmt, str::FromStr};

use protocol::manifest::{SourceWarning, WarningKind};
use snapshot::progress::Progress;
use tables::{database::Database, schema::Schema};

use self::{cache::Cache, shares::Shares};
pub use self::{
    exportable::ExportableTable,
    survey::{Survey, TableOwner},
};
use super::{TenantSource, holds_large_object, source_warnings};
use crate::{
    PrivacyError, Problem,
    input::Input,
    map::Role,
    model::Model,
    subset::{
        OwnerCount, Request, Tenant,
        schemas::Schemas,
        settled::{Extent, Settled},
    },
};

/// Word for a database in which each tenant has a schema.
const SCHEMA: &str = "schema";
/// Stands for the id in hints, if there is no tenant yet.
const ANY_ID: &str = "ID";

/// Column that names the tenants, such as `tenants.id` or `tenant_id`, or the word `schema`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EachTenant(String);

/// Holds one state of a database, from which several threads can export the tenants.
pub struct Division<'a> {
    cache: Cache<'a>,
    request: Request,
    each: EachTenant,
    ids: Vec<String>,
    /// `None` if each tenant has a schema.
    shares: Option<Shares>,
    exportable: Vec<ExportableTable>,
    warnings: Vec<SourceWarning>,
    cautions: Vec<String>,
}

impl FromStr for EachTenant {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        (!text.is_empty() && !text.contains('='))
            .then(|| Self(text.to_owned()))
            .ok_or("not a column without a value, such as tenants.id, or the word schema")
    }
}

impl fmt::Display for EachTenant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl EachTenant {
    /// Returns the request for one tenant, as `--tenant COLUMN=ID` or `--tenant-schema ID` makes it.
    #[must_use]
    pub fn request(&self, common: Request, id: &str) -> Request {
        self.request_for(&common, id, self.0 == SCHEMA)
    }

    /// Returns true for the word `schema`.
    #[must_use]
    pub fn is_schema(&self) -> bool {
        self.0 == SCHEMA
    }

    /// Returns true if the ids are the names of schemas.
    fn names_schemas(&self, schemas: &Schemas<'_>, ids: &[String]) -> bool {
        let column = self.0.rsplit('.').next().unwrap_or_default();
        self.0 == SCHEMA
            || (column.to_ascii_lowercase().contains(SCHEMA)
                && schemas.names().any(|name| ids.iter().any(|id| id == name)))
    }

    fn request_for(&self, common: &Request, id: &str, has_schema: bool) -> Request {
        Request {
            tenant: (self.0 != SCHEMA).then(|| Tenant {
                column: self.0.clone(),
                value: id.to_owned(),
            }),
            tenant_schema: has_schema.then(|| id.to_owned()),
            ..common.clone()
        }
    }

    /// Decides what holds for all tenants. With a schema for each, the first one that exists is the example.
    fn settle(
        &self,
        input: &mut Input<'_>,
        schema: &Schema,
        request: &Request,
        ids: &[String],
    ) -> Result<Settled, PrivacyError> {
        let schemas = Schemas::new(schema, &Model::new(schema, &request.map)?);
        if !self.names_schemas(&schemas, ids) {
            let id = ids.first().map_or(ANY_ID, String::as_str);
            return Settled::new(input, schema, &self.request_for(request, id, false));
        }
        let mut first_error = None;
        let exists = |id: &&String| schemas.names().any(|name| name == *id);
        for id in ids.iter().filter(exists).chain(ids.first()) {
            match Settled::new(input, schema, &self.request_for(request, id, true)) {
                Err(error @ (PrivacyError::Rules(_) | PrivacyError::NoPath(_))) => {
                    first_error.get_or_insert(error);
                }
                settled => return settled,
            }
        }
        Err(first_error.unwrap_or_else(|| {
            Problem::new(
                "cannot tell which schemas are those of tenants: no tenant has an id",
                "name the schema of one with `souverain tenant add NAME --id SCHEMA`",
            )
            .into()
        }))
    }
}

impl<'a> Division<'a> {
    /// Reads the database, and finds the rows of the tenants with these ids. `request` names no tenant and has no filters.
    ///
    /// The transaction ends before this returns, unless each tenant has a schema.
    pub fn read(
        database: Box<dyn Database + 'a>,
        request: Request,
        each: &EachTenant,
        ids: &[String],
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        assert!(
            !request.has_tenant() && request.filters.is_empty(),
            "the caller has checked its options"
        );
        let schema = Schema::read(database.description())?;
        // Without an earlier round, nothing shows if an excluded table has only got another name.
        for name in request
            .map
            .exclude
            .iter()
            .filter(|_| request.map.delivered.is_none() && request.map.is_lenient)
        {
            if schema.matching(name).is_empty() {
                schema.find(name).map_err(|unknown| {
                    request.map.places.locate("exclude", name, unknown.into())
                })?;
            }
        }
        let mut cache = Cache::new(database)?;
        let mut input = cache.input(None, progress);
        let mut settled = each.settle(&mut input, &schema, &request, ids)?;
        let exportable = exportable::list(&mut input, &schema, &request.map, &settled)?;
        drop(input);
        let (mut warnings, mut cautions) = (source_warnings(&cache.description), Vec::new());
        warnings.extend(settled.scope.undecided_warnings());
        let mut columns = schema.tables.iter().flat_map(|table| &table.columns);
        if columns.any(holds_large_object) {
            cache.load_large_objects(progress)?;
        } else if cache.description.has_large_objects {
            let what = "all large objects are left out: no column has the type oid";
            warnings.push(WarningKind::MissingRows.with(what));
        }
        let shares = if settled.scope.own_schema.is_some() {
            let roles = request.map.resolve(&schema)?.roles;
            for table in (0..roles.len()).filter(|&table| roles[table] != Role::Excluded) {
                cache.load(table, progress)?;
            }
            None
        } else {
            cautions.append(&mut settled.scope.cautions);
            let mut shares =
                Shares::read(&cache, &schema, settled, ids, request.reads_all, progress)?;
            warnings.append(&mut shares.warnings);
            cautions.extend(shares.caution.take());
            cache.close_database();
            Some(shares)
        };
        Ok(Self {
            cache,
            request,
            each: each.clone(),
            ids: ids.to_vec(),
            shares,
            exportable,
            warnings,
            cautions,
        })
    }

    /// Returns the warnings about the whole database. They are for the operator only.
    #[must_use]
    pub fn warnings(&self) -> Vec<SourceWarning> {
        self.warnings.clone()
    }

    /// Returns the warnings about the whole database that mean no lost data.
    #[must_use]
    pub fn cautions(&self) -> &[String] {
        &self.cautions
    }

    #[must_use]
    pub fn exportable(&self) -> Vec<ExportableTable> {
        self.exportable.clone()
    }

    /// Returns the rows of each table by their owner, if the request had `reads_all`.
    #[must_use]
    pub fn owner_counts(&self) -> &[OwnerCount] {
        self.shares
            .as_ref()
            .map_or(&[], |shares| &shares.owner_counts)
    }

    /// Selects the same rows as [`TenantSource::select`] for the id at a position.
    ///
    /// An error concerns only this tenant, but can name rows of others. It is for the operator only.
    pub fn select(
        &self,
        position: usize,
        progress: &Progress,
    ) -> Result<TenantSource<'_>, PrivacyError> {
        let (id, shares) = (&self.ids[position], self.shares.as_ref());
        let is_ambiguous = match shares {
            Some(shares) => shares.ambiguous.contains(&position),
            None => self.ids.iter().filter(|other| *other == id).count() > 1,
        };
        if is_ambiguous {
            return Err(Problem::new(
                format!("the id {id:?} names the same rows as that of another tenant"),
                "give each tenant its id as the database spells it",
            )
            .into());
        }
        let request = self.each.request_for(&self.request, id, shares.is_none());
        let schema = Schema::read(&self.cache.description)?;
        let excerpt = shares.map(|shares| shares.excerpt(position));
        let mut input = self.cache.input(excerpt, progress);
        let subset = match shares.map(|shares| (&shares.settled, shares.undisputed(position))) {
            Some((settled, Some(rows))) => settled.accept(&mut input, &schema, &request, rows)?,
            Some((settled, None)) => {
                settled.select(&mut input, &schema, &request, Extent::Share)?
            }
            None => {
                let settled = Settled::new(&mut input, &schema, &request)?;
                settled.select(&mut input, &schema, &request, Extent::Whole)?
            }
        };
        TenantSource::new(input, schema, subset, &request, true)
    }
}

/// Returns the same as [`Division::exportable`], without reading all rows. With a schema for each tenant, it needs an id.
pub fn describe(
    database: Box<dyn Database + '_>,
    request: Request,
    each: &EachTenant,
    first_id: Option<&str>,
    progress: &Progress,
) -> Result<Vec<ExportableTable>, PrivacyError> {
    let schema = Schema::read(database.description())?;
    let mut input = Input::new(database, progress);
    let ids = Vec::from_iter(first_id.map(str::to_owned));
    let settled = each.settle(&mut input, &schema, &request, &ids)?;
    exportable::list(&mut input, &schema, &request.map, &settled)
}

/// Returns the owner of each table, and what the map leaves undecided. It reads as little as [`describe`].
pub fn survey(
    database: Box<dyn Database + '_>,
    mut request: Request,
    each: &EachTenant,
    first_id: Option<&str>,
    progress: &Progress,
) -> Result<Survey, PrivacyError> {
    let schema = Schema::read(database.description())?;
    let mut input = Input::new(database, progress);
    request.map.is_lenient = true;
    let settled = each.settle(
        &mut input,
        &schema,
        &request,
        &Vec::from_iter(first_id.map(str::to_owned)),
    )?;
    Ok(Survey::new(
        &schema,
        &Model::new(&schema, &request.map)?,
        &settled,
    ))
}
