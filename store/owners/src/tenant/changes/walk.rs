//! Marks the tenants of changed rows, and extends the filter by the rows that these lead to.
//!
//! The filter is *closed* for a state if it has the keys of each row that one of its interests matches. Then the first change of
//! an excerpt matches an interest of its tenant, by the old row or by the new one. Interests are only added, so the order of the
//! changes does not matter. The database answers each new one, because the children of a moved row are not in the log.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::{ControlFlow, Range},
};

use snapshot::source::SourceError;
use tables::database::{
    Scan, Term,
    feed::{Change, LoggedRow},
};

use super::{
    filter::{EVERYBODY, Filter, Interest, KeyHash},
    orphans::Suspects,
    routes::{Route, Routes},
};
use crate::{
    PrivacyError,
    input::{Input, Row, stop_if_asked},
    subset::keys::{KeyReader, PART_END},
    tenant::{BrokenKeys, lookup::terms},
};

/// Maximum number of entries in the filter, of about 20 bytes each.
const ENTRIES_MAX: usize = 12_000_000;
/// Maximum number of keys to look up in one table. For more, the walk reads the keys of all its rows.
pub(super) const LOOKUP_KEYS_MAX: usize = 10_000;
/// Maximum number of passes over the tables. A deep tree needs one for each level.
const PASSES_MAX: usize = 256;

pub(super) struct Walk<'a> {
    routes: &'a Routes<'a>,
    reader: KeyReader<'a>,
    filter: &'a mut Filter,
    /// Rows that new interests may match, by table.
    open: BTreeMap<usize, Wanted>,
    marked: BTreeSet<u32>,
    suspects: Suspects<'a>,
}

#[derive(Default)]
struct Wanted {
    is_all: bool,
    keys: BTreeMap<End, Vec<Vec<u8>>>,
    key_count: usize,
}

/// Columns that have a wanted key.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum End {
    Tenant,
    Child { reference: usize },
    Parent { reference: usize, part: usize },
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    Log,
    Database,
}

/// Reason why a row is in an excerpt.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reach {
    /// The row may be the tenant's own, so the excerpt has its children too.
    Own,
    Needed,
}

/// Key of a row at one end of a reference.
struct RowKey {
    reference: usize,
    is_child: bool,
    hash: KeyHash,
    bytes: Vec<u8>,
}

impl<'a> Walk<'a> {
    pub(super) fn new(routes: &'a Routes<'a>, filter: &'a mut Filter) -> Self {
        Self {
            routes,
            reader: KeyReader::new(routes.schema, routes.references),
            filter,
            open: BTreeMap::new(),
            marked: BTreeSet::new(),
            suspects: Suspects::new(routes),
        }
    }

    /// Makes [`Walk::close`] read all rows, as an empty filter needs it.
    pub(super) fn want_all(&mut self) {
        self.suspects.add_all();
        for route in self.routes.tables.iter().flatten() {
            self.open.entry(route.table.index).or_default().is_all = true;
        }
    }

    pub(super) fn add_tenant(&mut self, tenant: u32, id: &str) {
        for route in self.routes.tables.iter().flatten() {
            if let Some(column) = route.tenant {
                let id = column.domain.canonical(id);
                let hash = self.filter.hash(column.space, id.as_bytes());
                self.filter.insert(hash, tenant, Interest::Children);
                self.want(route.table.index, End::Tenant, id.as_bytes());
            }
        }
    }

    pub(super) fn add_change(&mut self, change: &Change<'_>) -> Result<(), PrivacyError> {
        let routes = self.routes;
        let Some(route) = &routes.tables[change.table] else {
            return Ok(());
        };
        if let Some(old) = change.old {
            let is_held = self.mark_holders(route, old)?;
            self.suspects
                .add_change(route, change, is_held, self.filter)?;
        }
        match change.new {
            Some(new) if new.has(&route.uses.columns) => {
                self.add_line(route, &new.line, &mut Vec::new(), Origin::Log)
            }
            // Each tenant of the row has its key already, or gets it from the database.
            Some(new) => {
                self.open.entry(change.table).or_default().is_all = true;
                self.mark_holders(route, new).map(drop)
            }
            None => Ok(()),
        }
    }

    /// Closes the filter for the state of `input`, and adds to `broken`. Returns the marked tenants, which can include [`EVERYBODY`].
    pub(super) fn close(
        mut self,
        input: &mut Input<'_>,
        broken: &mut BrokenKeys,
    ) -> Result<BTreeSet<u32>, PrivacyError> {
        let routes = self.routes;
        for _ in 0..PASSES_MAX {
            if self.open.is_empty() {
                self.suspects
                    .check_ids(input, &mut self.filter.named, broken)?;
                self.suspects.check(input, broken)?;
                return Ok(self.marked);
            }
            for route in routes.tables.iter().flatten() {
                if let Some(wanted) = self.open.remove(&route.table.index) {
                    self.read(input, route, &wanted)?;
                }
            }
        }
        Err(unsuitable("chains of references are too long"))
    }

    /// Marks the tenants that have had a row with the same identity. Returns true if there are any.
    fn mark_holders(
        &mut self,
        route: &Route<'_>,
        logged: &LoggedRow,
    ) -> Result<bool, PrivacyError> {
        if route.is_shared || !logged.has(route.identity) {
            self.marked.insert(EVERYBODY);
            return Ok(true);
        }
        let identity = self.identity(
            route,
            Row::split(route.table, 0, &logged.line, &mut Vec::new())?,
        );
        let mut holders = self.filter.tenants(identity?, Interest::Row).peekable();
        let is_held = holders.peek().is_some();
        self.marked.extend(holders);
        Ok(is_held)
    }

    fn identity(&self, route: &Route<'_>, row: Row<'_>) -> Result<KeyHash, PrivacyError> {
        let mut bytes = Vec::new();
        for &column in route.identity {
            if let Some(value) = row.value(column)? {
                bytes.extend_from_slice(value.text.as_bytes());
            }
            bytes.push(PART_END);
        }
        Ok(self.filter.hash(route.identity_space, &bytes))
    }

    fn read(
        &mut self,
        input: &mut Input<'_>,
        route: &Route<'_>,
        wanted: &Wanted,
    ) -> Result<(), PrivacyError> {
        let scan = Scan {
            columns: Some(&route.uses.columns),
            ..Scan::all(route.table.index)
        };
        let terms = wanted
            .keys
            .iter()
            .map(|(end, keys)| self.term(route, *end, keys));
        let terms = terms
            .collect::<Option<Vec<Term>>>()
            .filter(|_| !wanted.is_all);
        let mut fields = Vec::new();
        read_matching(input, scan, terms, |line| {
            self.add_line(route, line, &mut fields, Origin::Database)
        })
    }

    fn term(&self, route: &Route<'_>, end: End, keys: &[Vec<u8>]) -> Option<Term> {
        let Routes {
            schema, references, ..
        } = self.routes;
        match end {
            End::Child { reference } => terms::children(schema, &references[reference], keys),
            End::Parent { reference, part } => {
                let reference = &references[reference];
                terms::with_keys(schema, reference, &reference.parents[part], keys)
            }
            End::Tenant => {
                let column = route.tenant?;
                let ids: Option<Vec<&str>> =
                    keys.iter().map(|id| std::str::from_utf8(id).ok()).collect();
                let own = &route.table.columns[column.position].domain;
                Some(vec![(
                    column.position,
                    terms::test(own, column.domain, ids?)?,
                )])
            }
        }
    }

    fn add_line(
        &mut self,
        route: &Route<'_>,
        line: &[u8],
        fields: &mut Vec<Range<usize>>,
        origin: Origin,
    ) -> Result<(), PrivacyError> {
        let row = Row::split(route.table, 0, line, fields)?;
        self.suspects.add_id(route, row, &mut self.filter.named)?;
        let mut keys = Vec::new();
        self.reader.read(&route.uses, row, |key| {
            keys.push(RowKey {
                reference: key.reference,
                is_child: key.is_child,
                hash: self.filter.hash(key.target, key.bytes),
                bytes: key.bytes.to_vec(),
            });
            Ok(())
        })?;
        let identity = self.identity(route, row)?;
        for (tenant, reach) in self.tenants_of(route, row, &keys)? {
            let is_new = !route.is_shared && self.filter.insert(identity, tenant, Interest::Row);
            if is_new || origin == Origin::Log {
                self.marked.insert(tenant);
            }
            for key in &keys {
                let step = &self.routes.steps[key.reference];
                if key.is_child {
                    if step.needs_parents
                        && !(route.has_members && step.owns && reach == Reach::Needed)
                    {
                        self.want_parents(tenant, key);
                    }
                    continue;
                }
                // This is the only parent, so later children need no query for it.
                if origin == Origin::Database && step.needs_parents && step.has_one_parent {
                    self.filter.insert(key.hash, tenant, Interest::Parents);
                }
                if reach == Reach::Own && !step.downward.is_empty() {
                    self.want_children(tenant, key);
                }
            }
        }
        if self.filter.len() > ENTRIES_MAX {
            return Err(unsuitable("the keys of the tenants need too much memory"));
        }
        Ok(())
    }

    /// Returns the tenants whose interests a row matches.
    fn tenants_of(
        &self,
        route: &Route<'_>,
        row: Row<'_>,
        keys: &[RowKey],
    ) -> Result<Vec<(u32, Reach)>, PrivacyError> {
        if route.is_shared {
            return Ok(vec![(EVERYBODY, Reach::Needed)]);
        }
        let routes = self.routes;
        let with = |hash, interest, reach| {
            self.filter
                .tenants(hash, interest)
                .map(move |tenant| (tenant, reach))
        };
        let mut found = Vec::new();
        let mut is_named = false;
        if let Some(column) = route.tenant
            && let Some(id) = routes.settled.scope.named_tenant(row, column.position)?
        {
            is_named = true;
            let hash = self
                .filter
                .hash(column.space, column.domain.canonical(&id).as_bytes());
            found.extend(with(hash, Interest::Children, Reach::Own));
        } else if route.has_built_in && routes.is_built_in(row)? {
            found.push((EVERYBODY, Reach::Own));
        }
        for key in keys {
            if !key.is_child {
                found.extend(with(key.hash, Interest::Parents, Reach::Needed));
            } else if routes.steps[key.reference].owns && !is_named {
                let owners = with(key.hash, Interest::Children, Reach::Own);
                found.extend(
                    owners.filter(|(tenant, _)| *tenant != EVERYBODY || route.has_built_in),
                );
            } else if routes.testifies(key.reference) {
                let owners = with(key.hash, Interest::Children, Reach::Needed);
                found.extend(owners.filter(|(tenant, _)| *tenant != EVERYBODY));
            }
        }
        found.sort_unstable();
        found.dedup_by_key(|(tenant, _)| *tenant);
        Ok(found)
    }

    fn want_parents(&mut self, tenant: u32, key: &RowKey) {
        let routes = self.routes;
        let reference = key.reference;
        if self.filter.insert(key.hash, tenant, Interest::Parents) {
            for (part, parent) in routes.references[reference].parents.iter().enumerate() {
                self.want(parent.table, End::Parent { reference, part }, &key.bytes);
            }
        }
    }

    fn want_children(&mut self, tenant: u32, key: &RowKey) {
        let routes = self.routes;
        if self.filter.insert(key.hash, tenant, Interest::Children) {
            for &reference in &routes.steps[key.reference].downward {
                self.want(
                    routes.references[reference].child.table,
                    End::Child { reference },
                    &key.bytes,
                );
            }
        }
    }

    fn want(&mut self, table: usize, end: End, key: &[u8]) {
        if !self.routes.settled.is_partial(table) {
            return;
        }
        let wanted = self.open.entry(table).or_default();
        wanted.key_count += 1;
        wanted.is_all |= wanted.key_count > LOOKUP_KEYS_MAX;
        if wanted.is_all {
            wanted.keys.clear();
        } else {
            wanted.keys.entry(end).or_default().push(key.to_vec());
        }
    }
}

/// Passes at least the rows that match any term to `add`, or all rows without `terms`.
pub(super) fn read_matching(
    input: &mut Input<'_>,
    scan: Scan<'_>,
    terms: Option<Vec<Term>>,
    mut add: impl FnMut(&[u8]) -> Result<(), PrivacyError>,
) -> Result<(), PrivacyError> {
    let mut result = Ok(());
    let mut visit = |line: &[u8]| {
        result = stop_if_asked(&input.progress).and_then(|()| add(line));
        if result.is_ok() {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    };
    match terms.and_then(|terms| input.database.read_matching(scan, &terms, &mut visit)) {
        Some(read) => read?,
        None => input.database.read_rows(scan, &mut visit)?,
    }
    result
}

/// Returns the error for a database whose changes only sums can find.
pub(super) fn unsuitable(reason: impl Into<String>) -> PrivacyError {
    SourceError::Unsupported {
        what: reason.into(),
    }
    .into()
}
