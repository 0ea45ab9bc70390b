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
