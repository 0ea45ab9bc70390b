//! Removes from the schema of a copy what a tenant must not learn: the schemas and partitions of others, global counts, and some code.

pub mod code;
mod conditions;
mod credentials;
mod defaults;
mod inline;
mod partitions;
mod removals;
mod sequences;
mod statements;
mod unused;
mod withheld;

use std::collections::{BTreeMap, BTreeSet};

use protocol::manifest::{ForeignKey, Omission, OmissionKind};
use tables::{
    rows::TableDescription,
    schema::{Edit, Schema, Table},
};

pub use self::{removals::RemovalCache, sequences::Sequences};
use self::{removals::Removals, withheld::Withheld};
use crate::{
    PrivacyError, Problem,
    input::Input,
    map::Map,
    model::Model,
    subset::{
        Subset,
        schemas::{Schemas, says_schema},
    },
};

/// Changes to the schema of a copy.
#[derive(Debug, Default)]
pub struct Concealment {
    /// Edits of the SQL. They remove the values of all sequences.
    pub edits: Vec<Edit>,
    pub sequences: Sequences,
    hidden: Hidden,
    code: Withheld,
}

/// Objects of other tenants.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Hidden {
    schemas: BTreeSet<String>,
    /// Schemas that are left out only because the tenant does not use them. Their names can be ordinary words.
    unused: BTreeSet<String>,
    /// Partitions, also those that have partitions themselves.
    tables: BTreeSet<String>,
    /// Partitions that are no tables.
    partitions: BTreeSet<String>,
    /// Tables that lose all such partitions.
    unpartitioned: BTreeSet<String>,
}

impl Concealment {
    /// Finds the changes. Takes the tables of other tenants out of the selection.
    pub fn new(
        input: &mut Input<'_>,
        schema: &Schema,
        model: &Model<'_>,
        map: &Map,
        subset: &mut Subset,
        cache: Option<&RemovalCache>,
    ) -> Result<Self, PrivacyError> {
        let has_database = schema.name.is_some()
            && subset.scope.own_schema == schema.name
            && subset.scope.tenant.is_none();
        if !schema.syntax.features().has_sql || !subset.scope.is_limited() {
            return Ok(Self::default());
        }
        if has_database {
            let Removals { edits, code, .. } = Removals::of_code(schema, map, &subset.scope)?;
            return Ok(Self {
                edits,
                code,
                ..Self::default()
            });
        }

        let unread = schema.unread_tables.iter().map(|table| {
            Problem::new(
                format!("cannot hide other tenants: the definition of {table} has an unknown form"),
                "restore the snapshot to a database, and export the tenant from there",
            )
        });
        PrivacyError::check(unread.collect())?;
        let mut hidden = Hidden {
            schemas: other_schemas(input, schema, subset, model)?,
            ..Hidden::default()
        };
        let mut edits = if schema.syntax.features().has_inline_definitions {
            inline::hide(schema, subset, &mut hidden)
        } else if !schema.syntax.features().has_schemas {
            Vec::new()
        } else {
            let edits = partitions::hide(input, schema, subset, &mut hidden)?;
            let doubt = partitions::doubt(schema, subset, &hidden);
            subset.cautions.extend(doubt);
            hidden.add_emptied_schemas(schema, &subset.scope.schemas);
            unused::warn_of_lost_rows(input, schema, subset)?;
            unused::hide(schema, model, subset, &mut hidden);
            edits
        };
        subset
            .cautions
            .extend(defaults::naming_others(schema, &subset.scope));
        let own_cache = RemovalCache::default();
        let cache = cache.unwrap_or(&own_cache);
        let removals = cache.find(schema, map, &subset.scope, &hidden)?;
        subset.cautions.extend(removals.cautions);
        edits.extend(removals.edits);
        for table in &schema.tables {
            if hidden.schemas.contains(&subset.scope.schemas[table.index])
                || hidden.tables.contains(table.own_name())
            {
                subset.hide(table.index);
            }
        }
        Ok(Self {
            edits,
            sequences: removals.sequences,
            hidden,
            code: removals.code,
        })
    }

    /// Returns the record that tells the tenant of the code that it lacks.
    pub fn omission(&self) -> Option<Omission> {
        (!self.code.labels.is_empty()).then(|| Omission {
            kind: OmissionKind::Code,
            name: String::new(),
            items: self.code.labels.iter().cloned().collect(),
            count: 0,
        })
    }

    /// Removes the foreign keys to the tables of other tenants, and withheld code, from the descriptions for the manifest.
    pub fn remove_keys(&self, schema: &mut Schema) {
        for (table, description) in self.descriptions(schema) {
            schema.tables[table].description = description;
        }
    }

    /// Returns the descriptions that [`Concealment::remove_keys`] changes, by table.
    pub fn descriptions(&self, schema: &Schema) -> BTreeMap<usize, TableDescription> {
        let is_hidden = |key: &ForeignKey| {
            let name = schema.syntax.plain_name(&key.table);
            let home = name.split_once('.').map_or("public", |(home, _)| home);
            self.hidden.tables.contains(&name) || self.hidden.schemas.contains(home)
        };
        let mut changed = BTreeMap::new();
        if !(self.hidden.tables.is_empty() && self.hidden.schemas.is_empty()) {
            for table in &schema.tables {
                if table.description.keys.foreign.iter().any(is_hidden) {
                    let mut description = table.description.clone();
                    description.keys.foreign.retain(|key| !is_hidden(key));
                    changed.insert(table.index, description);
                }
            }
        }

        for (owner, name) in &self.code.columns {
            let inherits = |table: &&Table| schema.with_ancestors(table.own_name()).contains(owner);
            for table in schema.tables.iter().filter(inherits) {
                let description = changed
                    .entry(table.index)
                    .or_insert_with(|| table.description.clone());
                for column in (description.columns.iter_mut()).filter(|one| one.name == *name) {
                    column.default = None;
                    if column.generated.is_some() {
                        column.generated = Some("NULL".to_owned());
                        column.required = false;
                    }
                }
            }
        }
        changed
    }
}

impl Hidden {
    /// Adds the schemas that have only partitions of other tenants, if those of the tenant have a schema too. `homes` has the
    /// schema of each table.
    fn add_emptied_schemas(&mut self, schema: &Schema, homes: &[String]) {
        let tables = schema.tables.iter().zip(homes);
        let (hidden, kept): (Vec<_>, Vec<_>) = (tables.filter(|(_, home)| *home != "public"))
            .partition(|(table, _)| self.tables.contains(table.own_name()));
        if kept.iter().any(|(table, _)| table.names.len() > 1) {
            let kept: BTreeSet<&String> = kept.into_iter().map(|(_, home)| home).collect();
            let emptied = hidden.into_iter().map(|(_, home)| home);
            (self.schemas).extend(emptied.filter(|home| !kept.contains(home)).cloned());
        }
    }
}

/// Returns the schemas of other tenants. Without `--tenant-schema`, these are the ones that give the tenant no rows, and that
/// the row of another tenant names, or that are excluded and look like a schema that is not.
fn other_schemas(
    input: &mut Input<'_>,
    schema: &Schema,
    subset: &Subset,
    model: &Model<'_>,
) -> Result<BTreeSet<String>, PrivacyError> {
    let scope = &subset.scope;
    if scope.own_schema.is_some() || scope.has_one_schema {
        return Ok(scope.other_schemas.clone());
    }
    let schemas = Schemas::new(schema, model);
    let mut included = BTreeMap::<&str, u64>::new();
    for table in schema.user_tables().filter(|table| subset.has_table(table)) {
        *included.entry(&scope.schemas[table.index]).or_default() += subset.count(table);
    }
    let mut others = schemas.twins(
        &included
            .keys()
            .copied()
            .filter(|n| *n != "public")
            .collect(),
    );
    if let Some((table, _)) = scope.columns.key {
        let table = &schema.tables[table];
        for found in schemas.columns_with_names(input, table)? {
            let (own, foreign): (Vec<_>, Vec<_>) =
                (found.rows.iter()).partition(|(_, row)| subset.owns_alone(table, **row));
            if !own.is_empty() || says_schema(table, found.column.1) {
                others.extend(foreign.into_iter().map(|(name, _)| name.clone()));
                others.retain(|other| own.iter().all(|(name, _)| *name != other));
            }
        }
    }
    others.retain(|name| included.get(name.as_str()).is_none_or(|rows| *rows == 0));
    Ok(others)
}
