//! Finds the foreign keys that changes have broken, because their session had turned the checks off.
//!
//! A tenant loses a row in this way if the key of its parent goes, or if an update names a key that is not there. The filter knows
//! the keys that are there, so other changes need no query.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    slice,
};

use tables::{
    database::{
        Scan, Term,
        feed::{Change, LoggedRow},
    },
    schema::{Schema, Table},
};
use xxhash_rust::xxh3::xxh3_64;

use super::{
    filter::{EVERYBODY, Filter, Interest},
    routes::{Route, Routes},
    walk::{LOOKUP_KEYS_MAX, read_matching},
};
use crate::{
    PrivacyError,
    input::{Input, Row},
    map::{Key, Reference},
    subset::keys::{KeyReader, KeyUse},
    tenant::{
        BrokenKeys,
        division::strays::{NamedIds, TenantKey},
        lookup::{dangling::is_trusted, terms},
    },
};

/// Keys that may have children and no parent.
pub(super) struct Suspects<'a> {
    routes: &'a Routes<'a>,
    reader: KeyReader<'a>,
    /// Positions of the trusted references that start or end at each table.
    trusted: Vec<BTreeSet<usize>>,
    /// Keys by reference. `None` stands for all.
    keys: BTreeMap<usize, Option<BTreeSet<Vec<u8>>>>,
    tenant_key: Option<TenantKey<'a>>,
    has_new_id: bool,
    /// True after an update or a deletion in the table of tenants.
    may_lack_tenant: bool,
}

impl<'a> Suspects<'a> {
    pub(super) fn new(routes: &'a Routes<'a>) -> Self {
        let mut trusted = vec![BTreeSet::new(); routes.tables.len()];
        for (at, reference) in routes.settled.map.references.iter().enumerate() {
            if is_trusted(routes.schema, routes.settled, reference) {
                for table in reference.tables() {
                    trusted[table].insert(at);
                }
            }
        }
        Self {
            routes,
            reader: KeyReader::new(routes.schema, routes.references),
            trusted,
            keys: BTreeMap::new(),
            tenant_key: TenantKey::of(routes.schema, routes.settled),
            has_new_id: false,
            may_lack_tenant: false,
        }
    }

    pub(super) fn add_all(&mut self) {
        self.keys
            .extend(self.trusted.iter().flatten().map(|&at| (at, None)));
    }

    /// Notes an update or a deletion. `is_held` is true if a tenant may have had the row.
    pub(super) fn add_change(
        &mut self,
        route: &Route<'_>,
        change: &Change<'_>,
        is_held: bool,
        filter: &mut Filter,
    ) -> Result<(), PrivacyError> {
        let Some(old) = change.old else {
            return Ok(());
        };
        let routes = self.routes;
        self.may_lack_tenant |= self
            .tenant_key
            .is_some_and(|key| key.table_name() == route.table.name());
        for at in self.trusted[change.table].clone() {
            let reference = &routes.references[at];
            let target = self.reader.targets[at];
            if let Some(end) = reference
                .parents
                .iter()
                .find(|end| end.table == change.table)
            {
                let is_wanted = |key: KeyUse<'_>| !key.is_child && key.target == target;
                if !is_logged(routes, end) || !old.has(&end.columns) {
                    self.keys.insert(at, None);
                } else if change.new.is_none_or(|new| new.line != old.line)
                    && let Some(key) = self.key_of(route, Some(old), is_wanted)?
                    && self.key_of(route, change.new, is_wanted)?.as_ref() != Some(&key)
                {
                    filter.insert(filter.hash(target, &key), EVERYBODY, Interest::Orphans);
                    self.add(at, key);
                }
            }
            let Some(new) = change
                .new
                .filter(|_| is_held && reference.child.table == change.table)
            else {
                continue;
            };
            if !new.has(&reference.child.columns) {
                self.keys.insert(at, None);
            } else if let Some(key) =
                self.key_of(route, Some(new), |key| key.is_child && key.reference == at)?
            {
                let hash = filter.hash(target, &key);
                let has = |interest| filter.tenants(hash, interest).next().is_some();
                let is_present = has(Interest::Children)
                    && !has(Interest::Orphans)
                    && reference.parents.iter().all(|end| is_logged(routes, end));
                if !is_present {
                    self.add(at, key);
                }
            }
        }
        Ok(())
    }

    /// Notes the tenant that a row names.
    pub(super) fn add_id(
        &mut self,
        route: &Route<'_>,
        row: Row<'_>,
        named: &mut NamedIds,
    ) -> Result<(), PrivacyError> {
        if let Some((key, column)) = self.tenant_key.zip(route.tenant)
            && let Some(id) = key.id_in(row, column.position)?
        {
            self.has_new_id |= named.add(route.table.index, id);
        }
        Ok(())
    }

    /// Finds the tables that name a tenant which does not exist.
    pub(super) fn check_ids(
        &self,
        input: &mut Input<'_>,
        named: &mut NamedIds,
        broken: &mut BrokenKeys,
    ) -> Result<(), PrivacyError> {
        let Some(key) = self
            .tenant_key
            .filter(|_| self.has_new_id || self.may_lack_tenant)
        else {
            return Ok(());
        };
        if self.may_lack_tenant {
            key.read_ids(input, key.table_name(), named)?;
        }
        // The rows can have been deleted with their tenant.
        for name in key.stray_tables(named).difference(&broken.strays) {
            key.read_ids(input, name, named)?;
        }
        broken.strays = key.stray_tables(named);
        Ok(())
    }

    /// Asks the database for the keys, and adds the tables with orphans to `broken`.
    pub(super) fn check(
        self,
        input: &mut Input<'_>,
        broken: &mut BrokenKeys,
    ) -> Result<(), PrivacyError> {
        let schema = self.routes.schema;
        for (at, keys) in self.keys {
            let reference = &self.routes.references[at];
            if has_orphans(
                input,
                schema,
                reference,
                keys.map(Vec::from_iter).as_deref(),
            )? {
                broken.insert(&schema.tables[reference.child.table]);
            }
        }
        Ok(())
    }

    fn add(&mut self, reference: usize, key: Vec<u8>) {
        let keys = self
            .keys
            .entry(reference)
            .or_insert_with(|| Some(BTreeSet::new()));
        keys.take_if(|keys| keys.insert(key) && keys.len() > LOOKUP_KEYS_MAX);
    }

    fn key_of(
        &mut self,
        route: &Route<'_>,
        logged: Option<&LoggedRow>,
        is_wanted: impl Fn(KeyUse<'_>) -> bool,
    ) -> Result<Option<Vec<u8>>, PrivacyError> {
        let mut found = None;
        if let Some(logged) = logged {
            let mut fields = Vec::new();
            let row = Row::split(route.table, 0, &logged.line, &mut fields)?;
            self.reader.read(&route.uses, row, |key| {
                if is_wanted(key) {
                    found = Some(key.bytes.to_vec());
                }
                Ok(())
            })?;
        }
        Ok(found)
    }
}

/// Returns true if the log has the former value of a key.
fn is_logged(routes: &Routes<'_>, end: &Key) -> bool {
    routes.tables[end.table].as_ref().is_some_and(|route| {
        end.columns
            .iter()
            .all(|column| route.identity.contains(column))
    })
}

/// Returns true if one of the sorted `keys`, or else any key, has a child and no parent.
fn has_orphans(
    input: &mut Input<'_>,
    schema: &Schema,
    reference: &Reference,
    keys: Option<&[Vec<u8>]>,
) -> Result<bool, PrivacyError> {
    let mut reader = KeyReader::new(schema, slice::from_ref(reference));
    let term = |end: &Key| terms::with_keys(schema, reference, end, keys?);
    let mut missing = HashSet::new();
    let child = &reference.child;
    read_keys(
        input,
        &mut reader,
        &schema.tables[child.table],
        term(child),
        |key| {
            if key.is_child
                && keys.is_none_or(|keys| {
                    keys.binary_search_by(|one| one.as_slice().cmp(key.bytes))
                        .is_ok()
                })
            {
                missing.insert(xxh3_64(key.bytes));
            }
        },
    )?;
    for end in &reference.parents {
        if missing.is_empty() {
            break;
        }
        read_keys(
            input,
            &mut reader,
            &schema.tables[end.table],
            term(end),
            |key| {
                if !key.is_child {
                    missing.remove(&xxh3_64(key.bytes));
                }
            },
        )?;
    }
    Ok(!missing.is_empty())
}

/// Passes the keys of at least the rows that match a term to `visit`.
fn read_keys(
    input: &mut Input<'_>,
    reader: &mut KeyReader<'_>,
    table: &Table,
    term: Option<Term>,
    mut visit: impl FnMut(KeyUse<'_>),
) -> Result<(), PrivacyError> {
    let uses = reader.uses_of(table);
    let scan = Scan {
        columns: Some(&uses.columns),
        ..Scan::all(table.index)
    };
    let mut fields = Vec::new();
    read_matching(input, scan, term.map(|term| vec![term]), |line| {
        reader.read(&uses, Row::split(table, 0, line, &mut fields)?, |key| {
            visit(key);
            Ok(())
        })
    })
}
