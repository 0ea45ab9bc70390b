//! Divides one state of a database among all its tenants.
//!
//! ```text
//! database -> cache -> links -> search -> shares -> the rule of `--tenant`, on the excerpt of each tenant
//! ```
//!
//! Each table is read once, unless indexes find the rows of a few tenants. Rows wait in a temporary file, encrypted with a key that exists only in memory.

mod cache;
pub(super) mod excerpts;
mod exportable;
mod frames;
mod lineage;
mod links;
mod numbering;
mod read;
mod row_keys;
mod search;
mod shares;
pub(super) mod spool;
pub(super) mod strays;
mod survey;
mod transfer;

use std::{
    collections::{BTreeMap, HashMap},
    fmt,
    str::FromStr,
    sync::OnceLock,
};

use protocol::manifest::SourceWarning;
use snapshot::progress::Progress;
use tables::{database::Database, schema::Schema};

pub(super) use self::read::Pass;
use self::{
    cache::{Cache, Excerpt},
    shares::Shares,
    strays::TenantKey,
    transfer::Portion,
};
pub use self::{
    exportable::ExportableTable,
    frames::{FrameReader, FrameWriter},
    row_keys::RowKeys,
    strays::{StrayGroup, Strays},
    survey::{Survey, TableOwner},
};
use super::{TenantSource, analysis::Analysis, lookup::dangling::is_trusted};
use crate::{
    PrivacyError, Problem,
    input::Input,
    model::Model,
    subset::{
        OwnerCount, Request, Seed, Tenant,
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
    /// For each id, true if the tenant can be selected.
    is_wanted: Vec<bool>,
    is_whole: bool,
    analysis: Analysis,
    /// `None` if each tenant has a schema, or if no tenant is wanted.
    shares: Option<Shares>,
    /// Tables in the schema of each tenant, by the name of that schema.
    private_tables: BTreeMap<String, Vec<usize>>,
    /// Share of each id, if another process has read the database.
    received: Vec<OnceLock<Box<Portion>>>,
    strays: BTreeMap<String, Strays>,
    key_sums: HashMap<u64, u64>,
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
        self.0 == SCHEMA
            || (self.may_name_schemas()
                && schemas.names().any(|name| ids.iter().any(|id| id == name)))
    }

    /// Returns true for the word `schema`, and for a column such as `tenants.schema_name`.
    #[must_use]
    pub fn may_name_schemas(&self) -> bool {
        let column = self.0.rsplit('.').next().unwrap_or_default();
        column.to_ascii_lowercase().contains(SCHEMA)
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

    /// Returns the request of a tenant that stands for all, or `None` if that needs a schema and there is no id.
    pub fn example(
        &self,
        database: &dyn Database,
        request: &Request,
        ids: &[String],
    ) -> Result<Option<Request>, PrivacyError> {
        let schema = Schema::read(database.description())?;
        Ok(self.examples(&schema, request, ids)?.next())
    }

    pub(super) fn examples<'a>(
        &'a self,
        schema: &Schema,
        request: &'a Request,
        ids: &'a [String],
    ) -> Result<impl Iterator<Item = Request> + use<'a>, PrivacyError> {
        let model = self
            .may_name_schemas()
            .then(|| Model::new(schema, &request.map));
        let schemas = model.transpose()?.map(|model| Schemas::new(schema, &model));
        let schemas = schemas.filter(|schemas| self.names_schemas(schemas, ids));

        let first = ids.first().map(String::as_str);
        let chosen: Vec<&str> = match &schemas {
            Some(schemas) => {
                let all = ids.iter().map(String::as_str);
                let existing = all.filter(|id| schemas.names().any(|name| name == *id));
                existing.chain(first).collect()
            }
            None => vec![first.unwrap_or(ANY_ID)],
        };
        let has_schema = schemas.is_some();
        Ok(chosen
            .into_iter()
            .map(move |id| self.request_for(request, id, has_schema)))
    }

    /// Decides what holds for all tenants. With a schema for each, the first one that exists is the example.
    pub(in crate::tenant) fn settle(
        &self,
        input: &mut Input<'_>,
        schema: &Schema,
        request: &Request,
        ids: &[String],
    ) -> Result<Settled, PrivacyError> {
        let mut first_error = None;
        for example in self.examples(schema, request, ids)? {
            match Settled::new(input, schema, &example) {
                Err(error @ PrivacyError::Rules(_)) => {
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

impl Division<'_> {
    /// Returns false if the warnings can lack rows without a tenant, because only some rows were read.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.is_whole
    }

    /// Returns the tables with rows that have no tenant, and that the map does not explain. Each tenant is told of them.
    #[must_use]
    pub fn ownerless_tables(&self) -> Vec<String> {
        let tables = &self.analysis.schema().tables;
        let found = (self.shares.iter()).flat_map(|shares| &shares.settled.scope.unexplained);
        found
            .map(|&table| tables[table].own_name().to_owned())
            .collect()
    }

    /// Returns the keys of the tenant at a position, for each table in which this division has found such rows.
    #[must_use]
    pub fn row_keys(&self, position: usize) -> BTreeMap<String, RowKeys> {
        if let Some(portion) = self.portion(position) {
            return portion.row_keys.clone();
        }
        self.shares
            .as_ref()
            .map(|shares| shares.row_keys(position))
            .unwrap_or_default()
    }

    /// Returns the keys of each table in which a row belongs to an id that no tenant has.
    #[must_use]
    pub fn strays(&self) -> &BTreeMap<String, Strays> {
        &self.strays
    }

    /// Returns the sum of the keys that [`Strays::groups`] would have after the deletion of a tenant. A whole division has them for
    /// all living tenants, and another for the wanted ones. See [`Strays::sum_entry`] and the two functions after it.
    #[must_use]
    pub fn key_sums(&self) -> &HashMap<u64, u64> {
        &self.key_sums
    }

    /// Returns true if a broken foreign key that the caller has not named would hide rows without a tenant.
    #[must_use]
    pub fn trusts_foreign_keys(&self) -> bool {
        !self.is_whole
            && self.shares.as_ref().is_some_and(|Shares { settled, .. }| {
                TenantKey::of(self.analysis.schema(), settled).is_some()
                    || settled
                        .map
                        .references
                        .iter()
                        .any(|one| is_trusted(self.analysis.schema(), settled, one))
            })
    }

    /// Adds the [`Division::ownerless_tables`] of an earlier division, unless this one is whole. Lookups can miss an inserted orphan.
    pub fn assume_ownerless(&mut self, names: &[String]) {
        if let Some(shares) = &mut self.shares
            && !self.is_whole
        {
            let tables = self.analysis.schema().tables.iter();
            let named = tables.filter(|table| names.iter().any(|name| name == table.own_name()));
            shares
                .settled
                .scope
                .unexplained
                .extend(named.map(|table| table.index));
        }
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
        self.source(position, None, progress)
    }

    /// Does the same as [`Division::select`]. Random placeholders are the same in each export with this secret [`Seed`].
    pub fn select_seeded(
        &self,
        position: usize,
        seed: &[u8; 32],
        progress: &Progress,
    ) -> Result<TenantSource<'_>, PrivacyError> {
        self.source(position, Some(Seed::lasting(seed)), progress)
    }

    fn source(
        &self,
        position: usize,
        seed: Option<Seed>,
        progress: &Progress,
    ) -> Result<TenantSource<'_>, PrivacyError> {
        let portion = self.portion(position);
        assert!(
            self.is_wanted[position] || portion.is_some(),
            "the rows of the tenant were read"
        );
        let id = &self.ids[position];
        let shares = self.shares.as_ref();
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
        let mut request = self.each.request_for(&self.request, id, shares.is_none());
        request.seed = seed;
        let schema = self.analysis.schema();
        let excerpt = shares.map(|shares| match portion {
            Some(portion) => Excerpt {
                is_divided: &shares.is_divided,
                blocks: &portion.blocks,
            },
            None => shares.excerpt(position),
        });
        let undisputed = match portion {
            Some(portion) => portion.undisputed.clone(),
            None => shares.and_then(|shares| shares.undisputed(position)),
        };
        let mut input = self.cache.input(excerpt, progress);
        let subset = match shares.map(|shares| (&shares.settled, undisputed)) {
            Some((settled, Some(rows))) => settled.accept(&mut input, schema, &request, rows)?,
            Some((settled, None)) => settled.select(&mut input, schema, &request, Extent::Share)?,
            None => {
                let settled = Settled::new(&mut input, schema, &request)?;
                settled.select(&mut input, schema, &request, Extent::Whole)?
            }
        };
        TenantSource::new(input, &self.analysis, subset, &request, true)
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
    let mut settled = each.settle(
        &mut input,
        &schema,
        &request,
        &Vec::from_iter(first_id.map(str::to_owned)),
    )?;
    settled
        .scope
        .find_idle_lines(&mut input, &schema, &settled.map)?;
    settled.scope.add_waiting_code(&schema, &request);
    Ok(Survey::new(
        &schema,
        &Model::new(&schema, &request.map)?,
        &settled,
    ))
}
