//! Finds the columns that name a tenant without a foreign key.

use std::collections::{BTreeMap, BTreeSet};

use tables::schema::{Schema, Table};

use super::{
    edges::{Edges, Source, between},
    tenants::Tenants,
};
use crate::{
    PrivacyError,
    input::Input,
    map::Reference,
    model::{names::short_name, purposes, values},
    subset::{
        columns::{is_named_after, is_unique},
        namesakes,
        objections::is_choice,
    },
};

/// Values with which applications mark the rows of no tenant.
const NO_TENANT: [&str; 3] = ["0", "-1", "00000000-0000-0000-0000-000000000000"];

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

    /// Treats a value such as 0 like NULL in a reference to the tenants, unless a tenant has it.
    pub(super) fn find_no_tenant(
        &mut self,
        schema: &Schema,
        tenants: &Tenants,
        reference: &Reference,
    ) {
        let (&[column], true) = (
            &reference.child.columns[..],
            reference.is_plain() && tenants.are_in(reference.key().table),
        ) else {
            return;
        };
        let id = (reference.child.table, column);
        for text in NO_TENANT {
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
