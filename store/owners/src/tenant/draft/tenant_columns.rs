//! Finds the columns that name a tenant without a foreign key.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use tables::schema::{Schema, Table};

use super::{
    edges::{ACTORS, Edges, Source, between},
    tenants::Tenants,
};
use crate::{
    PrivacyError,
    input::Input,
    map::{OwnerLine, Reference},
    model::{names::short_name, purposes, values},
    subset::{
        columns::{ColumnId, is_named_after, is_unique},
        namesakes,
        objections::is_choice,
    },
};

/// Words for a column that names a tenant, besides those of its table.
const TENANT_WORDS: &[&str] = &["tenant", "org", "site", "workspace", "realm", "subdomain"];

impl Edges {
    /// Returns references for the columns with the usual name of a tenant column. Notes those that can mean another table.
    pub(super) fn more_tenant_columns(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        tables: &[&Table],
        tenants: &Tenants,
        known: &[(Source, Reference)],
    ) -> Result<Vec<(Source, Reference)>, PrivacyError> {
        self.usual_names.extend(tenants.column.clone());
        let Some(key) = tenants.key else {
            return Ok(Vec::new());
        };
        if tenants.are_mixed_in(key.0) {
            self.separate_persons(schema, tenants, key, known);
            return Ok(Vec::new());
        }

        let mut counts = BTreeMap::<&String, usize>::new();
        let mut taken = BTreeSet::new();
        let mut guessed = Vec::new();
        for (source, one) in known.iter().filter(|(_, one)| one.child.columns.len() == 1) {
            let table = &schema.tables[one.child.table];
            let column = one.child.columns[0];
            taken.insert((table.index, column));
            if one.is_plain()
                && (one.parents[0].table, one.parents[0].columns[0]) == key
                && !is_choice(table, column)
                && table.index != key.0
                && table.primary != [column]
            {
                *counts.entry(&table.columns[column].name).or_default() += 1;
                guessed.extend((*source == Source::Name).then_some((table.index, column)));
            }
        }
        let most = counts.values().copied().max().unwrap_or_default();
        let is_clear = counts.values().filter(|count| **count == most).count() == 1;
        counts.retain(|name, count| {
            (*count == most && is_clear) || is_named_after(name, &schema.tables[key.0])
        });
        self.usual_names.extend(counts.into_keys().cloned());
        let named = tables.iter().filter(|table| table.index != key.0);
        let named = named.flat_map(|table| {
            self.usual_names
                .iter()
                .filter_map(|name| Some((table.index, table.column(name).ok()?)))
        });
        let more = Vec::from_iter(named.filter(|id| !taken.contains(id)));
        self.unclear = namesakes::find(
            input,
            schema,
            key,
            guessed.into_iter().chain(more.iter().copied()),
        )?;
        for (&id, _) in tenants
            .scope
            .columns
            .doubts
            .iter()
            .filter(|(_, doubt)| doubt.rivals.is_some())
        {
            self.unclear.entry(id).or_default();
        }
        self.unclear
            .values_mut()
            .for_each(|parents| parents.push(key.0));
        Ok(more
            .into_iter()
            .map(|id| (Source::Name, between(id, key)))
            .collect())
    }

    /// Finds the tenants in a table that also holds persons, and the names of the columns that usually can refer to one.
    fn separate_persons(
        &mut self,
        schema: &Schema,
        tenants: &Tenants,
        key: ColumnId,
        known: &[(Source, Reference)],
    ) {
        let home = &schema.tables[key.0];
        let wanted = OwnerLine::condition(&tenants.when, home).unwrap_or_default();
        let is_tenant = |row: usize| {
            wanted.chunk_by(|a, b| a.0 == b.0).all(|accepted| {
                accepted.iter().any(|(column, text)| {
                    // A condition has this character for NULL.
                    let value =
                        values::hash(&home.columns[*column].domain, text.trim_matches('\0'));
                    self.values.of((key.0, *column))[row] == value
                })
            })
        };
        let rows = self.values.of(key).iter().enumerate();
        let ids: HashSet<u64> = rows
            .filter(|(row, _)| is_tenant(*row))
            .map(|(_, id)| *id)
            .collect();

        let mut votes = BTreeMap::<&String, i32>::new();
        for (_, one) in known
            .iter()
            .filter(|(_, one)| one.is_plain() && one.key().table == key.0)
        {
            let id = (one.child.table, one.child.columns[0]);
            let own = self.values.set(id);
            if !own.is_empty() {
                let name = &schema.tables[id.0].columns[id.1].name;
                *votes.entry(name).or_default() += if own.is_disjoint(&ids) { -1 } else { 1 };
            }
        }
        votes.retain(|name, votes| *votes > 0 && !purposes::has_any(name, ACTORS));
        self.usual_names.extend(votes.into_keys().cloned());
        self.mixed = Some((key, ids));
    }

    /// Treats a value such as 0 like NULL in a reference, unless a parent has it.
    pub(super) fn find_no_row(&mut self, schema: &Schema, reference: &Reference) {
        let (&[column], true) = (&reference.child.columns[..], reference.is_plain()) else {
            return;
        };
        let id = (reference.child.table, column);
        for text in values::NO_ROW {
            let value = values::hash(&schema.tables[id.0].columns[column].domain, text);
            if !self.index(reference.key()).contains_key(&value) && self.values.forget(id, value) {
                self.no_tenant.insert(id, text.to_owned());
                return;
            }
        }
    }

    /// Adds the references to another unique column of the tenants, such as a slug.
    pub(super) fn add_slugs(&mut self, schema: &Schema, tables: &[&Table], tenants: &Tenants) {
        let Some(home) = tenants.key.map(|key| &schema.tables[key.0]) else {
            return;
        };
        let slugs =
            Vec::from_iter((0..home.columns.len()).filter(|&column| {
                home.columns[column].domain.is_text() && is_unique(home, &[column])
            }));
        let word = purposes::stems(short_name(home)).pop().unwrap_or_default();
        for table in tables.iter().filter(|table| table.index != home.index) {
            for (column, own) in table.columns.iter().enumerate() {
                let id = (table.index, column);
                for &slug in slugs.iter().filter(|_| {
                    purposes::has_any(&own.name, TENANT_WORDS)
                        || purposes::has_any(&own.name, &[&word])
                }) {
                    let edge = self.join(schema, between(id, (home.index, slug)), Source::Values);
                    if self.is_free(id) && edge.rows.len() > 4 * edge.dangling {
                        self.add(edge);
                    }
                }
            }
        }
    }
}
