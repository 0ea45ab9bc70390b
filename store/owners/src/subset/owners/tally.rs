//! Counts the rows of a selection by their owners, and lists what the tenant lacks.

use std::collections::{BTreeMap, BTreeSet};

use protocol::manifest::{Omission, OmissionKind, SourceWarning, WarningKind};
use tables::schema::{Schema, Table};

use crate::{
    PrivacyError,
    input::Input,
    map::{Missing, Owner},
    subset::{Scope, Subset, graph::Graph, paths::Path, settled::Extent},
};

/// Returns a warning for each table with rows that the map does not explain. `counts` has their numbers.
pub fn unexplained_rows(schema: &Schema, counts: &[u64]) -> Vec<SourceWarning> {
    let tables = schema
        .tables
        .iter()
        .zip(counts)
        .filter(|(_, count)| **count > 0);
    let warning = |(table, count): (&Table, &u64)| {
        WarningKind::Unowned.with(format!(
            "rows of {} that are left out because they belong to no tenant: {count}; correct their owner, or explain them with `missing` in the map",
            table.own_name()
        ))
    };
    tables.map(warning).collect()
}

/// Returns a caution about the tables with rows that refer to those of another tenant, whose copy lacks them.
pub fn referrers(tables: &BTreeSet<&str>) -> Option<String> {
    let names = Vec::from_iter(tables.iter().copied()).join(", ");
    (!names.is_empty()).then(|| format!("rows of a tenant have children that its copy lacks, because they belong to another tenant: {names}; `joint` in the map gives such rows to both"))
}

/// Rows of a table, or of all its partitions, by their owner.
#[derive(Clone, Debug, serde::Serialize)]
#[non_exhaustive]
pub struct OwnerCount {
    pub table: String,
    /// `docs/owners.md` lists the keys.
    pub rows: BTreeMap<&'static str, u64>,
}

impl OwnerCount {
    /// Lets `count` add the rows of each partition.
    pub fn of_tables(
        schema: &Schema,
        scope: &Scope,
        mut count: impl FnMut(&Table, &mut BTreeMap<&'static str, u64>) -> Result<(), PrivacyError>,
    ) -> Result<Vec<Self>, PrivacyError> {
        let mut counts = BTreeMap::new();
        for table in schema
            .user_tables()
            .filter(|table| !scope.is_of_other(table.index))
        {
            count(table, counts.entry(table.name().to_owned()).or_default())?;
        }
        Ok(counts
            .into_iter()
            .map(|(table, rows)| Self { table, rows })
            .collect())
    }
}

impl Scope {
    /// Names the owner of the rows of a table that have no tenant, and that `missing` does not explain.
    pub(crate) fn owner_of_rest(&self, table: usize, path: Path) -> &'static str {
        match (path, self.owner(table)) {
            (Path::Whole, _) => "everybody",
            (_, Some(Owner::Person)) => "personal",
            (_, Some(Owner::Operator)) | (Path::Excluded | Path::Parent(_), Some(_)) => "operator",
            _ => "unexplained",
        }
    }

    /// Counts the rows of a table that `[owners]` keeps back. Those of `exclude` may be unreadable.
    pub(crate) fn count_unread(
        &self,
        input: &mut Input<'_>,
        table: &Table,
        path: Path,
    ) -> Result<u64, PrivacyError> {
        if path == Path::Excluded && self.reasons.contains_key(&table.index) {
            input.rows(table, &[], |_| Ok(()))
        } else {
            Ok(0)
        }
    }
}

impl Subset {
    pub(super) fn explain_unowned(
        &mut self,
        schema: &Schema,
        graph: &mut Graph,
    ) -> Result<(), PrivacyError> {
        let mut with_tenant = self.owners.foreign.clone();
        with_tenant.extend(self.owners.own.iter());
        let tables = Vec::from_iter(self.paths.iter().copied().zip(graph.rows.iter().cloned()));
        let mut unowned = std::mem::take(&mut self.owners.unowned);
        let counts = unowned.explain(&self.scope, &tables, &with_tenant, &mut |set, accepts| {
            graph
                .to_children
                .spread(set, |child| self.owns(child) && accepts(child.row))
        })?;
        self.owners.unowned = unowned;
        if self.extent != Extent::Share {
            self.warnings.extend(unexplained_rows(schema, &counts));
            self.scope
                .unexplained
                .extend((0..counts.len()).filter(|&at| counts[at] > 0));
        }
        Ok(())
    }

    /// Names the tables with rows of others that refer to those of the tenant, by a link on which the map is silent.
    pub(crate) fn find_referrers(&mut self, schema: &Schema) -> Result<(), PrivacyError> {
        let Some(graph) = &mut self.graph else {
            return Ok(());
        };
        let mut tables = BTreeSet::new();
        for row in self
            .owners
            .own
            .iter()
            .filter(|&row| !self.owners.joint.contains(row))
        {
            graph.to_children.neighbours(row, |child| {
                if self.owners.foreign.contains(child.row)
                    && self.scope.should_stay_inside(&self.map, child.reference)
                {
                    tables.insert(
                        schema.tables[self.map.references[child.reference].child.table].name(),
                    );
                }
            })?;
        }
        self.cautions.extend(referrers(&tables));
        Ok(())
    }

    /// Counts the rows of a table by their owner. `size` is its number of rows if the selection has not read it.
    pub(crate) fn count_owners(
        &self,
        table: &Table,
        size: u64,
        counts: &mut BTreeMap<&'static str, u64>,
    ) {
        let at = table.index;
        let owners = &self.owners;
        let rest = self.scope.owner_of_rest(at, self.paths[at]);
        if size > 0 {
            *counts.entry(rest).or_default() += size;
        }
        for row in self.numbers(table) {
            let owner = if owners.joint.contains(row) {
                "joint"
            } else if owners.own.contains(row) {
                "tenant"
            } else if owners.foreign.contains(row) {
                "other-tenants"
            } else {
                owners.unowned.kind(row).map_or(rest, Missing::word)
            };
            *counts.entry(owner).or_default() += 1;
        }
    }

    /// Returns the tables of tenants in which a row can belong to one of a person or of the operator, in any number of steps.
    fn below_others(&self) -> BTreeSet<usize> {
        let mut found = BTreeSet::new();
        loop {
            let known = found.len();
            for reference in self
                .map
                .references
                .iter()
                .filter(|one| one.is_owned && self.has_owners(one.child.table))
            {
                let parent = reference.parents[0].table;
                if !self.has_owners(parent) || found.contains(&parent) {
                    found.insert(reference.child.table);
                }
            }
            if found.len() == known {
                break;
            }
        }
        found
    }

    /// Returns all that the tenant lacks of the database. It names no table of another tenant.
    pub fn omissions(&self, schema: &Schema) -> Vec<Omission> {
        let below_others = self.below_others();
        let mut found = BTreeMap::<(OmissionKind, &str), (BTreeSet<String>, u64)>::new();
        let mut add = |kind, name, items: &mut dyn Iterator<Item = &str>, count| {
            let entry = found.entry((kind, name)).or_default();
            entry.0.extend(items.map(str::to_owned));
            entry.1 += count;
        };
        for table in schema
            .user_tables()
            .filter(|table| !self.hidden.contains(&table.index))
        {
            let at = table.index;
            let name = table.name();
            let column = |column: usize| table.columns[column].name.as_str();
            let undecided = self.scope.undecided.iter().filter(|one| one.table == at);
            let missing = self.scope.rule(at).missing;
            if undecided.clone().next().is_some() {
                add(
                    OmissionKind::Undecided,
                    name,
                    &mut undecided.flat_map(|one| &one.types).map(String::as_str),
                    0,
                );
            } else if !self.has_owners(at) && !self.is_shared(at) && self.count(table) == 0 {
                add(OmissionKind::Tables, "", &mut [name].into_iter(), 0);
            } else if missing.is_some_and(|kind| kind != Missing::BuiltIn)
                || self.scope.unexplained.contains(&at)
                || below_others.contains(&at)
            {
                add(OmissionKind::OwnerlessRows, "", &mut [name].into_iter(), 0);
            }
            for (kind, columns) in self.hidden_columns(table) {
                add(kind, name, &mut columns.into_iter().map(column), 0);
            }
            for ((_, link), rows) in self.unlinked.range((at, 0)..(at + 1, 0)) {
                if let Some(columns) = self.nullable[*link]
                    .as_ref()
                    .filter(|columns| !columns.is_empty())
                {
                    add(
                        OmissionKind::Links,
                        name,
                        &mut columns.iter().copied().map(column),
                        rows.iter().count() as u64,
                    );
                }
            }
        }
        let all = found
            .into_iter()
            .map(|((kind, name), (items, count))| Omission {
                kind,
                name: name.to_owned(),
                items: Vec::from_iter(items),
                count,
            });
        all.chain(self.omitted_rows.iter().cloned()).collect()
    }
}
