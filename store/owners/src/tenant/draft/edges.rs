//! References between tables, each with the rows that it connects.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use tables::schema::{Schema, Table};

use super::tenants::Tenants;
use crate::{
    PrivacyError,
    input::Input,
    map::{Key, Map, Reference, ReferenceKind, ResolvedMap, Role},
    model::{
        Model, purposes,
        values::{self, NULL, Values},
    },
    subset::{
        columns::{ColumnId, is_unique},
        paths::forward_references,
    },
};

/// Words in the names of references to somebody who only acted on a row.
pub(super) const ACTORS: &[&str] = &[
    "by", "inviter", "referrer", "creator", "author", "actor", "assignee", "assigned", "reviewer",
    "approver",
];

/// Origin of a reference, from the surest to the least sure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Source {
    Constraint,
    Map,
    Values,
    Name,
}

#[derive(Debug)]
pub(super) struct Edge {
    pub(super) reference: Reference,
    pub(super) child: usize,
    /// Column by which a line names the reference.
    pub(super) column: usize,
    pub(super) parent: usize,
    pub(super) source: Source,
    /// Each row has a parent.
    pub(super) is_required: bool,
    pub(super) is_actor: bool,
    /// True if the edge leads only to the persons in the table of tenants.
    pub(super) is_personal: bool,
    /// Positions of each child and of its parent.
    pub(super) rows: Vec<(u32, u32)>,
    pub(super) dangling: usize,
}

pub(super) struct Edges {
    pub(super) values: Values,
    pub(super) all: Vec<Edge>,
    by_child: Vec<Vec<usize>>,
    by_parent: Vec<Vec<usize>>,
    /// Position of the row with each value of a key.
    keys: HashMap<Key, HashMap<u64, u32>>,
    /// Texts of the types of each polymorphic pair, by their hashes.
    pub(super) types: BTreeMap<ColumnId, BTreeMap<u64, String>>,
    /// Columns that can refer to several tables.
    pub(super) unclear: BTreeMap<ColumnId, Vec<usize>>,
    /// Most references allow NULL, so only their rows show which are optional.
    is_lax: bool,
    /// Columns that the given map calls no references.
    denied: BTreeSet<ColumnId>,
    /// Key of a table with tenants and persons, and its values in the rows of the tenants.
    pub(super) mixed: Option<(ColumnId, HashSet<u64>)>,
    /// Columns with a value, such as 0, that names no row.
    pub(super) no_tenant: BTreeMap<ColumnId, String>,
    /// Names that tenant columns usually have.
    pub(super) usual_names: BTreeSet<String>,
}

impl Edge {
    pub(super) fn is_typed(&self) -> bool {
        !self.reference.when.is_empty()
    }

    /// Returns true if the column alone holds the key of the tenants.
    pub(super) fn names(&self, tenants: &Tenants) -> bool {
        self.reference.is_plain()
            && !self.is_personal
            && tenants.key.is_some_and(|key| {
                self.parent == key.0 && self.reference.parents[0].columns == [key.1]
            })
    }
}

/// Returns a reference from one column to another.
pub(super) fn between(from: ColumnId, to: ColumnId) -> Reference {
    let key = |(table, column): ColumnId| Key {
        table,
        columns: vec![column],
    };
    Reference::new(key(from), vec![key(to)])
}

impl Edges {
    /// Reads the keys, and finds the references that need no knowledge of the owners.
    pub(super) fn read(
        input: &mut Input<'_>,
        schema: &Schema,
        model: &Model<'_>,
        map: &Map,
        base: &ResolvedMap,
        tenants: &Tenants,
    ) -> Result<Self, PrivacyError> {
        let is_read = |at: usize| {
            base.roles[at] != Role::Excluded && model.first(&schema.tables[at]).index == at
        };
        let declared = forward_references(schema, &base.references)
            .into_iter()
            .cloned();
        let declared = declared.map(|one| {
            (
                if one.is_constraint {
                    Source::Constraint
                } else {
                    Source::Map
                },
                one,
            )
        });
        let guessed = tenants
            .guesses
            .iter()
            .flat_map(|guess| guess.reference.resolve(schema).unwrap_or_default());
        let mut known = Vec::from_iter(declared.chain(guessed.map(|one| (Source::Name, one))));
        known.retain(|(_, one)| is_read(one.child.table) && is_read(one.parents[0].table));
        let mut wanted = BTreeSet::from_iter(
            model
                .pairs
                .iter()
                .flat_map(|(&key, &column)| [key, (key.0, column)])
                .chain(tenants.key),
        );
        for (_, one) in &known {
            wanted.extend(
                [&one.child, &one.parents[0]]
                    .into_iter()
                    .flat_map(|key| key.columns.iter().map(|&column| (key.table, column))),
            );
            wanted.extend(
                one.when
                    .iter()
                    .map(|(column, _)| (one.child.table, *column)),
            );
        }
        let tables = Vec::from_iter(model.tables().filter(|table| is_read(table.index)));
        let is_wanted = |table: &Table, column: usize| {
            wanted.contains(&(table.index, column))
                || (tenants.are_in(table.index) && is_unique(table, &[column]))
                || (tenants.are_in(table.index)
                    && tenants.when.contains_key(&table.columns[column].name))
                || table.primary.contains(&column)
                || tenants.scope.columns.by_table[table.index] == Some(column)
                || purposes::looks_like_key(table, column)
        };
        let not_tenant = map
            .not_tenant
            .iter()
            .flat_map(|name| schema.columns_named(name));
        let required = known.iter().filter(|(_, one)| {
            schema.tables[one.child.table].columns[one.child.columns[0]]
                .domain
                .is_required
        });
        let mut edges = Self {
            is_lax: 2 * required.count() < known.len(),
            values: Values::read(input, model, &tables, is_wanted)?,
            all: Vec::new(),
            by_child: vec![Vec::new(); schema.tables.len()],
            by_parent: vec![Vec::new(); schema.tables.len()],
            keys: HashMap::new(),
            types: BTreeMap::new(),
            unclear: BTreeMap::new(),
            denied: not_tenant
                .map(|(table, column)| (table.index, column))
                .chain(map.plain_columns(schema))
                .collect(),
            mixed: None,
            no_tenant: BTreeMap::new(),
            usual_names: BTreeSet::new(),
        };
        known.extend(edges.more_tenant_columns(input, schema, &tables, tenants, &known)?);
        for (source, mut reference) in known {
            reference.is_owned |= reference.kind != ReferenceKind::Plain;
            edges.find_no_row(schema, &reference);
            let edge = edges.join(schema, reference, source);
            let id = (edge.child, edge.column);
            let is_likely = edge.is_typed()
                || edge.dangling <= edge.rows.len()
                || (edge.names(tenants) && !edge.rows.is_empty());
            if source != Source::Name
                || (is_likely && !edges.denied.contains(&id) && !edges.unclear.contains_key(&id))
            {
                edges.add(edge);
            }
        }
        for (&key, &column) in model.pairs.iter().filter(|(key, _)| is_read(key.0)) {
            let types = edges.types.entry(key).or_default();
            if edges.values.of(key).iter().any(|value| *value != NULL) {
                *types = values::texts(input, schema, (key.0, column))?;
            }
        }
        edges.add_matches(schema, model);
        edges.add_slugs(schema, &tables, tenants);
        Ok(edges)
    }

    /// Adds the references that values such as UUIDs show. In a polymorphic pair, they show the table of each type.
    fn add_matches(&mut self, schema: &Schema, model: &Model<'_>) {
        let is_complete = |id: ColumnId| {
            let mut own = self
                .from(id.0)
                .filter(|edge| edge.reference.child.columns.contains(&id.1));
            self.denied.contains(&id) || own.any(|edge| !edge.is_typed())
        };
        for (child, key) in self.values.matches(model, is_complete) {
            let edge = self.join(schema, between(child, key), Source::Values);
            self.unclear.remove(&child);
            let Some(&column) = model.pairs.get(&child) else {
                self.add(edge);
                continue;
            };
            let hashes = BTreeSet::from_iter(
                edge.rows
                    .iter()
                    .map(|&(row, _)| self.values.of((child.0, column))[row as usize]),
            );
            for text in Vec::from_iter(
                hashes
                    .iter()
                    .filter_map(|hash| self.types[&child].get(hash))
                    .cloned(),
            ) {
                let when = vec![(column, text)];
                if !self.at(child).any(|known| {
                    known.reference.when == when
                        && (!known.rows.is_empty() || known.source != Source::Name)
                }) {
                    let typed = self.join(
                        schema,
                        Reference {
                            when,
                            ..between(child, key)
                        },
                        Source::Values,
                    );
                    self.add(typed);
                }
            }
        }
    }

    /// Returns the position of the row with each value of a key.
    pub(super) fn index(&mut self, key: &Key) -> &HashMap<u64, u32> {
        if !self.keys.contains_key(key) {
            let rows = self
                .values
                .keys(key.table, &key.columns)
                .into_iter()
                .zip(0..);
            self.keys.insert(
                key.clone(),
                rows.filter(|(value, _)| *value != NULL).collect(),
            );
        }
        &self.keys[key]
    }

    /// Finds the rows that a reference connects.
    pub(super) fn join(
        &mut self,
        schema: &Schema,
        mut reference: Reference,
        source: Source,
    ) -> Edge {
        if let Some(part) = reference.period(schema) {
            reference.child.columns.remove(part);
            reference.parents[0].columns.remove(part);
        }
        let table = &schema.tables[reference.child.table];
        let columns = &reference.child.columns;
        let mut keys = self.values.keys(table.index, columns);
        let is_filled = !keys.contains(&NULL);
        for (column, text) in &reference.when {
            let wanted = values::hash(&table.columns[*column].domain, text);
            for (key, _) in keys
                .iter_mut()
                .zip(self.values.of((table.index, *column)))
                .filter(|(_, own)| **own != wanted)
            {
                *key = NULL;
            }
        }
        let is_own = |column: &&usize| !self.usual_names.contains(&table.columns[**column].name);
        let by_id = reference.parents[0]
            .columns
            .iter()
            .position(|&key| schema.tables[reference.parents[0].table].columns[key].name == "id");
        let column = *by_id
            .map(|part| &columns[part])
            .or(columns.iter().rfind(is_own))
            .unwrap_or(&columns[0]);
        let index = self.index(&reference.parents[0]);
        let rows = Vec::from_iter(
            (0..)
                .zip(&keys)
                .filter_map(|(row, key)| Some((row, *index.get(key)?))),
        );
        let parent = reference.parents[0].table;
        let name = &table.columns[column].name;
        let is_actor = purposes::has_any(name, ACTORS);
        let is_personal = self.mixed.as_ref().is_some_and(|(key, tenants)| {
            let is_tenant =
                |rows: &(u32, u32)| tenants.contains(&self.values.of(*key)[rows.1 as usize]);
            key.0 == parent
                && !self.usual_names.contains(name)
                && (is_actor || !rows.iter().any(is_tenant))
        });
        let is_not_null = columns.iter().all(|column| {
            table.columns[*column].domain.is_required || table.primary.contains(column)
        });
        let is_required = if !reference.when.is_empty() {
            is_not_null || is_filled
        } else if source <= Source::Map || keys.is_empty() {
            is_not_null
        } else {
            // Without a constraint, 0 can stand for NULL.
            is_filled && (is_not_null || (self.is_lax && table.description.keys.foreign.is_empty()))
        };

        Edge {
            child: table.index,
            column,
            parent,
            source,
            is_required,
            is_actor,
            is_personal,
            dangling: keys.iter().filter(|key| **key != NULL).count() - rows.len(),
            rows,
            reference,
        }
    }

    pub(super) fn add(&mut self, edge: Edge) {
        self.by_child[edge.child].push(self.all.len());
        self.by_parent[edge.parent].push(self.all.len());
        self.all.push(edge);
    }

    pub(super) fn from(&self, table: usize) -> impl Iterator<Item = &Edge> + Clone {
        self.by_child[table].iter().map(|&index| &self.all[index])
    }

    pub(super) fn to(&self, table: usize) -> impl Iterator<Item = &Edge> + Clone {
        self.by_parent[table].iter().map(|&index| &self.all[index])
    }

    /// Returns the references that a line names by a column.
    pub(super) fn at(&self, (table, column): ColumnId) -> impl Iterator<Item = &Edge> + Clone {
        self.from(table).filter(move |edge| edge.column == column)
    }

    /// Returns true if nothing is known about a column.
    pub(super) fn is_free(&self, id: ColumnId) -> bool {
        !self.denied.contains(&id)
            && !self
                .from(id.0)
                .any(|edge| edge.reference.child.columns.contains(&id.1))
    }

    /// Sorts tables so that required references lead to earlier ones, as far as cycles allow.
    pub(super) fn parents_first(&self, tables: impl Iterator<Item = usize>) -> Vec<usize> {
        let mut order = Vec::new();
        let mut seen = BTreeSet::new();
        for start in tables {
            let mut path = Vec::from_iter(seen.insert(start).then_some(start));
            while let Some(&table) = path.last() {
                match self
                    .from(table)
                    .find(|edge| edge.is_required && seen.insert(edge.parent))
                {
                    Some(edge) => path.push(edge.parent),
                    None => order.extend(path.pop()),
                }
            }
        }
        order
    }
}
