//! Reads a database for a division: all its rows, or those that its indexes find for some tenants.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use protocol::manifest::WarningKind;
use snapshot::progress::Progress;
use tables::{database::Database, schema::Schema};

use super::{
    Division, EachTenant,
    cache::Cache,
    excerpts::Excerpts,
    exportable,
    shares::{Recipients, Shares},
    strays::{self, TenantKey},
};
use crate::{
    PrivacyError,
    input::Input,
    large_objects::{add_large_objects, holds_large_object},
    map::Role,
    model::Model,
    subset::{
        Request,
        paths::Path,
        settled::{Extent, Settled},
    },
    tenant::{BrokenKeys, analysis::Analysis, lookup, source_warnings},
};

/// Number of tenants for which the indexes are tried even if they are all that are hosted. The database can have many more.
const FEW_TENANTS: usize = 16;

/// Tenants whose rows a division needs.
enum Demand<'w> {
    All,
    /// All tenants, and the versions of their rows.
    Versions(OnPass<'w>),
    /// The tenants at these positions, from a pass over all rows.
    Scan(&'w [usize]),
    /// The tenants at these positions, by indexes if possible.
    Lookup(&'w [usize], &'w BrokenKeys),
}

/// Findings of a pass over all rows, from which the sums of the tenants follow.
pub(in crate::tenant) struct Pass<'p> {
    pub(in crate::tenant) input: Input<'p>,
    pub(in crate::tenant) schema: &'p Schema,
    pub(in crate::tenant) model: &'p Model<'p>,
    pub(in crate::tenant) settled: &'p Settled,
    pub(in crate::tenant) excerpts: Excerpts,
    /// Result of [`Excerpts::search`].
    pub(in crate::tenant) rows: Vec<&'p [u32]>,
    /// Version of each row, by table.
    pub(in crate::tenant) versions: Vec<Vec<u64>>,
}

type OnPass<'f> = &'f mut dyn FnMut(Pass<'_>) -> Result<(), PrivacyError>;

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
        Self::new(database, request, each, ids, Demand::All, progress)
    }

    /// Does the same as [`Division::read`], and calls `on_pass` unless each tenant has a schema.
    pub(in crate::tenant) fn read_with_versions(
        database: Box<dyn Database + 'a>,
        request: Request,
        each: &EachTenant,
        ids: &[String],
        on_pass: OnPass<'_>,
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        Self::new(
            database,
            request,
            each,
            ids,
            Demand::Versions(on_pass),
            progress,
        )
    }

    /// Does the same as [`Division::read`] for the ids at the `wanted` positions. Only these can be selected.
    ///
    /// Asks the indexes for all these tenants at once. Reads all rows in any doubt, and where that is faster.
    pub fn read_some(
        mut database: Box<dyn Database + 'a>,
        request: Request,
        each: &EachTenant,
        ids: &[String],
        wanted: &[usize],
        broken: &BrokenKeys,
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        let size_min = if cfg!(test) { 0 } else { lookup::SIZE_MIN };
        let is_useful = wanted.is_empty()
            || (wanted.len() <= FEW_TENANTS.max(ids.len() / 2)
                && database
                    .size_for_lookups()
                    .is_some_and(|size| size >= size_min));
        let demand = if is_useful && !request.reads_all {
            Demand::Lookup(wanted, broken)
        } else {
            Demand::Scan(wanted)
        };
        Self::new(database, request, each, ids, demand, progress)
    }

    fn new(
        database: Box<dyn Database + 'a>,
        request: Request,
        each: &EachTenant,
        ids: &[String],
        demand: Demand<'_>,
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        assert!(
            !request.has_tenant() && request.filters.is_empty(),
            "the caller has checked its options"
        );
        let schema = Schema::read(database.description())?;
        let settle = |input: &mut Input<'_>| {
            let settled = each.settle(input, &schema, &request, ids)?;
            let exportable = exportable::list(input, &schema, &request.map, &settled)?;
            Ok::<_, PrivacyError>((settled, exportable))
        };
        let is_wanted = demand.flags(ids.len());
        let mut strays = BTreeMap::new();
        let (cache, extent, (mut settled, exportable)) = if let Demand::Lookup(wanted, broken) =
            demand
        {
            // The cache would read all columns of each table that these decisions look at.
            let mut input = Input::new(database, progress);
            let (settled, exportable) = settle(&mut input)?;
            let wanted = Vec::from_iter(wanted.iter().map(|&position| ids[position].as_str()));
            let (database, extent) = if wanted.is_empty() || settled.scope.own_schema.is_some() {
                (input.database, Extent::Lookup)
            } else {
                let recipients = Recipients {
                    ids,
                    is_wanted: &is_wanted,
                    is_whole: false,
                };
                strays = strays::read(
                    &mut input,
                    TenantKey::of(&schema, &settled),
                    &broken.strays,
                    recipients,
                )?;
                lookup::narrow(input, &schema, &settled, &wanted, broken)?
            };
            (Cache::new(database)?, extent, (settled, exportable))
        } else {
            let mut cache = Cache::new(database)?;
            if matches!(demand, Demand::Versions(_)) {
                cache.keep_versions();
            }
            let mut input = cache.input(None, progress);
            let (mut settled, exportable) = settle(&mut input)?;
            settled
                .scope
                .find_idle_lines(&mut input, &schema, &settled.map)?;
            drop(input);
            (cache, Extent::Whole, (settled, exportable))
        };
        let mut warnings = source_warnings(&cache.description);
        settled.scope.add_waiting_code(&schema, &request);
        warnings.extend(settled.scope.undecided_warnings());
        let mut division = Self {
            cache,
            analysis: Analysis::new(schema, &request.map)?,
            request,
            each: each.clone(),
            ids: ids.to_vec(),
            is_wanted,
            strays,
            key_sums: HashMap::new(),
            is_whole: extent == Extent::Whole,
            shares: None,
            private_tables: private_tables(&settled, ids),
            received: Vec::new(),
            exportable,
            warnings,
            cautions: Vec::new(),
        };
        division.load(settled, demand, progress)?;
        Ok(division)
    }

    fn load(
        &mut self,
        mut settled: Settled,
        demand: Demand<'_>,
        progress: &Progress,
    ) -> Result<(), PrivacyError> {
        let needs_rows = self.is_whole || self.is_wanted.contains(&true);
        let tables = &self.analysis.schema().tables;
        if self.cache.description.has_large_objects {
            if !tables
                .iter()
                .flat_map(|table| &table.columns)
                .any(holds_large_object)
            {
                let what = "all large objects are left out: no column has the type oid";
                self.warnings.push(WarningKind::MissingRows.with(what));
            } else if needs_rows {
                let ids = self.named_large_objects(&settled, progress)?;
                self.cache.load_large_objects(ids.as_ref(), progress)?;
            }
        }
        if settled.scope.own_schema.is_none() {
            self.cautions.append(&mut settled.scope.cautions);
        } else if needs_rows {
            return self.load_schemas(&settled, progress);
        }
        if needs_rows {
            let recipients = Recipients {
                ids: &self.ids,
                is_wanted: &self.is_wanted,
                is_whole: self.is_whole,
            };
            let (mut shares, links) = Shares::read(
                &self.cache,
                self.analysis.schema(),
                settled,
                recipients,
                self.request.reads_all,
                progress,
            )?;
            let key = TenantKey::of(self.analysis.schema(), &shares.settled);
            self.key_sums = std::mem::take(&mut shares.key_sums);
            if self.is_whole {
                let mut input = self.cache.input(None, progress);
                self.strays = strays::read(&mut input, key, &links.stray_tables, recipients)?;
            }
            if let Demand::Versions(on_pass) = demand {
                on_pass(Pass {
                    versions: self.cache.take_versions(),
                    input: self.cache.input(None, progress),
                    schema: self.analysis.schema(),
                    model: self.analysis.model(),
                    settled: &shares.settled,
                    excerpts: Excerpts::new(links),
                    rows: shares.rows(),
                })?;
            } else {
                drop(links);
            }
            shares.copy_tables(&self.cache, progress)?;
            self.warnings.append(&mut shares.warnings);
            self.cautions.extend(shares.caution.take());
            self.shares = Some(shares);
        }
        self.cache.close_database();
        Ok(())
    }

    /// Reads the tables that the wanted tenants are likely to need. The cache reads others on demand.
    fn load_schemas(&self, settled: &Settled, progress: &Progress) -> Result<(), PrivacyError> {
        let mut skipped = BTreeSet::new();
        if !self.is_whole {
            skipped.extend(self.ids.iter().chain(&settled.scope.other_schemas));
            for (id, _) in self
                .ids
                .iter()
                .zip(&self.is_wanted)
                .filter(|(_, is_wanted)| **is_wanted)
            {
                skipped.remove(id);
            }
        }
        let roles = self.request.map.resolve(self.analysis.schema())?.roles;
        for (table, home) in settled.scope.schemas.iter().enumerate() {
            if roles[table] != Role::Excluded && !skipped.contains(home) {
                self.cache.load(table, progress)?;
            }
        }
        Ok(())
    }

    /// Returns the large objects that the rows of an excerpt name, or `None` if the cache has no excerpt.
    fn named_large_objects(
        &self,
        settled: &Settled,
        progress: &Progress,
    ) -> Result<Option<BTreeSet<u32>>, PrivacyError> {
        if self.is_whole || settled.scope.own_schema.is_some() {
            return Ok(None);
        }
        let mut input = self.cache.input(None, progress);
        let mut ids = BTreeSet::new();
        for (table, path) in self.analysis.schema().tables.iter().zip(&settled.paths) {
            for (position, column) in table.columns.iter().enumerate() {
                if *path != Path::Excluded && holds_large_object(column) {
                    input.rows(table, &[position], |row| {
                        add_large_objects(row, position, &mut ids)
                    })?;
                }
            }
        }
        Ok(Some(ids))
    }
}

impl Demand<'_> {
    /// Returns for each of `count` tenants if it is wanted.
    fn flags(&self, count: usize) -> Vec<bool> {
        let (Self::Scan(wanted) | Self::Lookup(wanted, _)) = *self else {
            return vec![true; count];
        };
        let mut flags = vec![false; count];
        for &position in wanted {
            flags[position] = true;
        }
        flags
    }
}

/// Returns the tables in the schema of each tenant, if tenants have schemas.
fn private_tables(settled: &Settled, ids: &[String]) -> BTreeMap<String, Vec<usize>> {
    let scope = &settled.scope;
    let names = ids
        .iter()
        .chain(&scope.other_schemas)
        .filter(|_| scope.own_schema.is_some());
    let mut tables = BTreeMap::from_iter(names.map(|name| (name.clone(), Vec::new())));
    for (table, home) in scope.schemas.iter().enumerate() {
        if let Some(own) = tables.get_mut(home) {
            own.push(table);
        }
    }
    tables
}
