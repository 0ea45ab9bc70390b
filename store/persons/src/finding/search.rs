//! Finds the rows of a person in one state of a database.
//!
//! 1. The *roots* are the rows of persons that have an identifier or a known key. Their other identifiers find more roots.
//! 2. Rows that refer to the person's rows by `via` are the person's too, over any number of steps.
//! 3. A row with an identifier that belongs to nobody else, such as the order of a guest, is the person's.

use std::collections::{BTreeMap, BTreeSet};

use snapshot::progress::Progress;
use tables::{
    database::Database,
    schema::{Schema, Table},
};

use super::{
    files::TablePattern,
    found::{Found, neighbours},
    map::{SubjectMap, unclassified},
    members,
    person::{self, Digest, KnownRow, Person},
    tenants::{Layout, Tenants},
};
use crate::{StoredMap, TenantScope, evidence};
use owners::{
    PrivacyError, Problem,
    input::{Input, Row},
    map::Map,
    model::{Guess, Model, TableKind},
    subset::{RowSet, graph::Graph},
};

/// Positions of rows, by table.
pub(crate) type Positions = BTreeMap<usize, BTreeSet<u64>>;

/// An open database with its map.
pub(crate) struct Search<'a> {
    pub(crate) input: Input<'a>,
    pub(crate) schema: Schema,
    pub(crate) map: SubjectMap,
    pub(crate) tenants: Tenants,
    /// True for each table of organisations. Their rows are no person's, even if they have only one member.
    pub(crate) is_tenant_table: Vec<bool>,
    /// Tables in which each row makes a person a member.
    pub(crate) memberships: BTreeSet<usize>,
    pub(crate) patterns: Vec<TablePattern>,
    /// Tables and columns of the uploads that no request can reach, such as those in a bucket.
    pub(crate) remote_uploads: Vec<(usize, usize)>,
    /// Columns in which the person has files.
    pub(crate) missed_uploads: BTreeSet<String>,
    /// Names of the tables that the map does not classify. A restore knows none.
    unclassified: BTreeSet<String>,
    /// Reasons for which a search can miss rows, besides these tables.
    omissions: Vec<String>,
    pub(crate) warnings: Vec<String>,
}

#[derive(Default)]
pub(crate) struct Matches {
    pub(crate) roots: Positions,
    /// Rows with an identifier in tables with `via`, by table and position, with the columns.
    pub(crate) naming: BTreeMap<(usize, u64), Vec<usize>>,
}

impl<'a> Search<'a> {
    pub(crate) fn new(
        stored: &StoredMap,
        database: Box<dyn Database + 'a>,
        scope: &TenantScope,
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        let schema = Schema::read(database.description())?;
        let (left, map) = (unclassified(&stored.map, &schema), stored.resolve(&schema)?);
        let mut search = Self::without_tenants(Input::new(database, progress), schema, map);
        search.omissions = search.missing_references(&stored.map)?;
        search.warnings.extend((!left.is_empty()).then(|| {
            format!(
                "tables that were not searched, because {} does not classify them: {}",
                stored.path.display(),
                left.join(", ")
            )
        }));
        search.unclassified.extend(left);
        search.read_tenants(&stored.map, scope)?;
        search.add_uploads(stored);
        Ok(search)
    }

    pub(crate) fn without_tenants(input: Input<'a>, schema: Schema, map: SubjectMap) -> Self {
        Self {
            is_tenant_table: vec![false; schema.tables.len()],
            input,
            schema,
            map,
            tenants: Tenants::default(),
            memberships: BTreeSet::new(),
            patterns: Vec::new(),
            remote_uploads: Vec::new(),
            missed_uploads: BTreeSet::new(),
            unclassified: BTreeSet::new(),
            omissions: Vec::new(),
            warnings: Vec::new(),
        }
    }

    pub(crate) fn read_tenants(
        &mut self,
        map: &Map,
        scope: &TenantScope,
    ) -> Result<(), PrivacyError> {
        let model = Model::new(&self.schema, map)?;
        let layout = Layout {
            schema: &self.schema,
            map,
            model: &model,
            rules: &self.map.rules,
        };
        self.tenants = Tenants::read(&mut self.input, layout, scope)?;
        self.memberships = members::tables(&self.schema, map);
        let names = self.tenants.synonyms();
        let has_tenants = |table: &Table| {
            model.is(table, TableKind::Tenants)
                || matches!(table.primary[..], [key] if names.contains(&table.label(key)))
        };
        self.is_tenant_table = self.schema.tables.iter().map(has_tenants).collect();
        Ok(())
    }

    /// Returns the references that the map lacks for the types in a polymorphic `via`, whose rows a search would miss.
    fn missing_references(&mut self, map: &Map) -> Result<Vec<String>, PrivacyError> {
        let (references, rules, tables) = (
            &self.map.links.references,
            &self.map.rules,
            &self.schema.tables,
        );
        if !(0..references.len())
            .any(|index| !references[index].when.is_empty() && self.map.is_via(index))
        {
            return Ok(Vec::new());
        }
        let guesses = Model::read(&mut self.input, &self.schema, map)?
            .guesses
            .into_iter();
        let missing = guesses.filter_map(
            |Guess {
                 child: (table, column),
                 parent,
                 ..
             }| {
                let is_needed = rules[table].as_ref()?.via.contains(&column)
                    && rules[parent].as_ref().is_some_and(|rule| !rule.is_shared);
                let (from, to) = (tables[table].label(column), tables[parent].name());
                is_needed.then(|| format!("the map lacks the reference from {from} to {to}"))
            },
        );
        Ok(missing.collect())
    }

    /// Returns the reasons for which the map keeps a request open. `again` says how to repeat the command.
    pub(crate) fn unsearched(&self, again: &str) -> Vec<Problem> {
        let problem =
            |what| Problem::new(what, format!("run `souverain subject map`, and {again}"));
        let tables = (!self.unclassified.is_empty()).then(|| {
            Problem::new(
                "some tables were not searched",
                format!("run `souverain subject map`, with `--not-personal TABLE`, `--identifier TABLE.COLUMN` or `--reference TABLE.COLUMN=TABLE.COLUMN` for the tables that it cannot classify, and {again}"),
            )
        });
        let files = self.missed_uploads.iter().map(|column| {
            Problem::new(
                format!("the files that {column} names are in no folder of this machine"),
                "handle them yourself, and run `souverain subject requests close ID`",
            )
        });
        let omissions = self.omissions.iter().map(problem);
        omissions.chain(tables).chain(files).collect()
    }

    /// Returns true for a reference from a table that the map does not classify.
    pub(crate) fn is_unclassified(&self, reference: usize) -> bool {
        let table = self.map.links.references[reference].child.table;
        self.unclassified.contains(self.schema.tables[table].name())
    }

    pub(crate) fn find(&mut self, mut person: Person) -> Result<Found, PrivacyError> {
        let matches = loop {
            let (matches, known) = (self.matches(&person)?, person.identifiers.len());
            person.extend(self.describe(&matches.roots)?);
            if person.identifiers.len() == known {
                break matches;
            }
        };
        let no_columns = vec![None; self.schema.tables.len()];
        let graph = Graph::read(
            &mut self.input,
            &self.schema,
            &self.map.links,
            &no_columns,
            |_, _| Ok(()),
        )?;
        let mut found = Found::new(graph, person);
        found.trace(self)?;
        let Found {
            graph,
            own,
            naming,
            traced,
            ..
        } = &mut found;
        let map = &self.map;
        for (table, positions) in &matches.roots {
            own.extend(
                positions
                    .iter()
                    .map(|position| graph.rows[*table].start + position),
            );
        }
        let roots = own.clone();
        own.extend(traced.orphans.iter());
        for ((table, position), columns) in matches.naming {
            let row = graph.rows[table].start + position;
            match neighbours(&mut graph.to_parents, row)?
                .iter()
                .any(|parent| {
                    map.is_via(parent.reference) || map.maybe_via.contains(&parent.reference)
                }) {
                true => drop(naming.insert(row, columns)),
                false => own.insert(row),
            }
        }
        graph
            .to_children
            .spread(own, |child| map.is_via(child.reference))?;
        if !map.maybe_via.is_empty() {
            // A row with her identifier that refers only to her rows is hers, whichever reference gives the owner.
            for &row in naming.keys() {
                let mut owners = neighbours(&mut graph.to_parents, row)?;
                owners.retain(|one| {
                    map.is_via(one.reference) || map.maybe_via.contains(&one.reference)
                });
                if owners.iter().all(|one| own.contains(one.row)) {
                    own.insert(row);
                }
            }
            graph
                .to_children
                .spread(own, |child| map.is_via(child.reference))?;
        }
        found.add_private_rows(self, roots)?;
        found.naming.retain(|row, _| !found.own.contains(*row));
        if self.tenants.is_limited() {
            found.limit(self)?;
        }
        found.add_neighbours(self)?;
        Ok(found)
    }

    /// Passes the rows of a table that are in `wanted` to `visit`, with their numbers. Reads nothing if there are none.
    pub(crate) fn read(
        input: &mut Input<'_>,
        graph: &Graph,
        table: &Table,
        wanted: &RowSet,
        mut visit: impl FnMut(u64, Row<'_>) -> Result<(), PrivacyError>,
    ) -> Result<(), PrivacyError> {
        let rows = &graph.rows[table.index];
        if wanted
            .first_from(rows.start)
            .is_some_and(|first| first < rows.end)
        {
            input.rows(table, &all_columns(table), |row| {
                match wanted.contains(rows.start + row.number) {
                    true => visit(rows.start + row.number, row),
                    false => Ok(()),
                }
            })?;
        }
        Ok(())
    }

    pub(crate) fn matches(&mut self, person: &Person) -> Result<Matches, PrivacyError> {
        let mut matches = Matches::default();
        for (table, rule) in self.schema.tables.iter().zip(&self.map.rules) {
            let has_rows = person.rows.contains_key(table.name());
            let Some(rule) = rule
                .as_ref()
                .filter(|rule| has_rows || !rule.identifiers.is_empty())
            else {
                continue;
            };
            let references = &self.map.links.references;
            let may_have_owners = self
                .map
                .maybe_via
                .iter()
                .any(|&at| references[at].child.table == table.index);
            let columns = if has_rows || rule.has_tenants() {
                all_columns(table)
            } else {
                rule.identifiers.clone()
            };
            let telling = evidence::columns(table, &rule.identifiers);
            self.input.rows(table, &columns, |row| {
                let mut naming = Vec::new();
                for &column in &rule.identifiers {
                    let is_named = row.value(column)?.is_some_and(|value| {
                        person::equivalent_identifiers(&value.text)
                            .any(|digest| person.identifiers.contains(&digest))
                    });
                    naming.extend(is_named.then_some(column));
                }
                let is_known = person.has_row(row, &telling)?;
                if (!is_known && naming.is_empty())
                    || rule.is_tenant(row)?
                    || self.tenants.is_foreign((table.index, row.number))?
                {
                    return Ok(());
                }
                if is_known || (rule.via.is_empty() && !may_have_owners) {
                    matches
                        .roots
                        .entry(table.index)
                        .or_default()
                        .insert(row.number);
                } else {
                    matches.naming.insert((table.index, row.number), naming);
                }
                Ok(())
            })?;
        }
        Ok(matches)
    }

    /// Returns references to some rows. They leave out values that other rows have too, such as the address of a family.
    pub(crate) fn describe(&mut self, roots: &Positions) -> Result<Person, PrivacyError> {
        let mut person = Person::default();
        for (&index, positions) in roots {
            let (table, rule) = (
                &self.schema.tables[index],
                self.map.rules[index].as_ref().expect("roots have rules"),
            );
            let telling = evidence::columns(table, &rule.identifiers);
            // An order can have the address of somebody else.
            let identity_columns = if rule.via.is_empty() {
                &rule.identifiers[..]
            } else {
                &[]
            };
            let identifiers = |row: Row<'_>| person::identifiers(row, identity_columns);
            let (mut rows, mut names, mut unique) = (BTreeMap::new(), Vec::new(), BTreeSet::new());
            self.input.rows(table, &all_columns(table), |row| {
                if positions.contains(&row.number) {
                    let (evidence, identifiers) =
                        (person::evidence(row, &telling)?, identifiers(row)?);
                    unique.extend(evidence.iter().chain(&identifiers).copied());
                    names.extend(identifiers.iter().copied());
                    let values = BTreeSet::from_iter(evidence);
                    let evidence = values.clone();
                    rows.insert(
                        person::key(row)?,
                        KnownRow {
                            identifiers,
                            values,
                            evidence,
                        },
                    );
                }
                Ok(())
            })?;
            let mut own_tenants = BTreeSet::new();
            for &position in positions {
                own_tenants.extend(self.tenants.of((index, position))?);
            }
            self.input.rows(table, &telling, |row| {
                if positions.contains(&row.number) {
                    return Ok(());
                }
                let mut common: Vec<Digest> = person::matching_identifiers(row, identity_columns)?
                    .into_iter()
                    .collect();
                common.retain(|digest| unique.contains(digest));
                // In another tenant, the same address is that of the same person.
                if !common.is_empty() && self.tenants.is_apart((index, row.number), &own_tenants)? {
                    common.clear();
                }
                for digest in person::evidence(row, &telling)?.into_iter().chain(common) {
                    unique.remove(&digest);
                }
                Ok(())
            })?;
            for evidence in rows
                .values_mut()
                .map(|row| &mut row.evidence)
                .filter(|evidence| !evidence.is_disjoint(&unique))
            {
                evidence.retain(|digest| unique.contains(digest));
            }
            person
                .identifiers
                .extend(names.into_iter().filter(|digest| unique.contains(digest)));
            person
                .rows
                .entry(table.name().to_owned())
                .or_default()
                .extend(rows);
        }
        Ok(person)
    }
}

pub(crate) fn all_columns(table: &Table) -> Vec<usize> {
    (0..table.columns.len()).collect()
}
