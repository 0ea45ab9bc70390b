//! Sums of tenants that have a schema or a database each.
//!
//! The decisions for one tenant take a pass over all definitions. So one example decides for all schemas with the same layout.

use std::collections::{BTreeSet, HashMap};

use tables::{database::VersionScan, schema::Table};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{
    Context, Sum, by_column::key_columns, common, lent::LentColumns, versions::VersionReader,
};
use crate::{
    PrivacyError,
    input::{Input, Row},
    map::{ResolvedMap, Role},
    model::names::short_name,
    subset::{
        ForeignRows, Scope, keys::KeyReader, paths::Path, schemas::Schemas, settled::Settled,
    },
};

/// Maximum number of examples. Each change in the database counts for the tenants that are like none of them.
const EXAMPLES_MAX: usize = 16;

/// `first` has the decisions for one of the tenants.
pub(super) fn sums(
    reader: &mut VersionReader<'_>,
    context: &Context<'_>,
    first: Settled,
) -> Result<Vec<Sum>, PrivacyError> {
    let Context {
        schema,
        request,
        ids,
        ..
    } = *context;
    let schemas = Schemas::new(schema, context.model);
    let map = request.map.resolve(schema)?;
    let mut homes = Home::all(context, &schemas, &map);
    let mut pending = Vec::from_iter(ids.iter().filter_map(|id| homes.remove(id.as_str())));
    let mut sums = HashMap::new();
    let mut unclear = Vec::new();
    let mut first = Some(first);
    for _ in 0..EXAMPLES_MAX {
        if pending.is_empty() {
            break;
        }
        let example = pending.remove(0);
        let known = first.take_if(|first| first.scope.own_schema.as_deref() == Some(example.name));
        let settle = || {
            context.each.settle(
                &mut reader.input,
                schema,
                request,
                &[example.name.to_owned()],
            )
        };
        let settled = match known.map_or_else(settle, Ok) {
            // The export of this tenant reports the error.
            Err(PrivacyError::Rules(_)) => {
                unclear.push(example);
                continue;
            }
            settled => settled?,
        };
        let mut group = Group {
            context,
            settled: &settled,
            homes: vec![example],
        };
        group.take_similar(&mut reader.input, &schemas, &mut pending)?;
        group.add_own_tables(reader)?;
        let central = group.add_central_tables(reader)?;
        for mut home in group.homes {
            home.sum.add(central);
            sums.insert(home.name, home.sum);
        }
    }
    unclear.append(&mut pending);
    let mut everything = Sum::default();
    for table in schema.tables.iter().filter(|_| !unclear.is_empty()) {
        // With this option, excluded rows can decide on an owner.
        if map.roles[table.index] != Role::Excluded || request.foreign_rows == ForeignRows::Unlink {
            everything.add_rows(table.index, reader.total(table)?);
        }
    }
    for mut home in unclear {
        home.sum.add(everything);
        sums.insert(home.name, home.sum);
    }
    Ok(ids
        .iter()
        .map(|id| sums.get(id.as_str()).copied().unwrap_or_default())
        .collect())
}

/// Schema that can be that of a tenant.
#[derive(Default)]
struct Home<'a> {
    name: &'a str,
    tables: Vec<&'a Table>,
    /// Hash of its tables, their references and their lines in the map, without the name of the schema.
    layout: Sum,
    sum: Sum,
}

impl<'a> Home<'a> {
    /// Returns all schemas by their names. Their sums have the values of their sequences.
    fn all(
        context: &Context<'a>,
        schemas: &'a Schemas<'_>,
        map: &ResolvedMap,
    ) -> HashMap<&'a str, Self> {
        let schema = context.schema;
        let names = schemas.names().chain(schema.name.as_deref());
        let mut homes: HashMap<_, _> = names
            .map(|name| {
                (
                    name,
                    Self {
                        name,
                        ..Self::default()
                    },
                )
            })
            .collect();
        let lines = context.request.map.owner_lines(schema);
        let links = context.request.map.link_lines(schema);
        for (table, name) in schema.tables.iter().zip(&schemas.of_tables) {
            let Some(home) = homes.get_mut(name.as_str()) else {
                continue;
            };
            let columns = table.columns.iter().enumerate().map(|(at, column)| {
                let foreign = links.get(&(table.index, at)).map(|link| link.foreign);
                (&column.name, column.domain.is_required, foreign)
            });
            let line = lines[table.index].map(|(_, line)| line.to_toml().to_string());
            let layout = (
                home.tables.len(),
                short_name(table),
                map.roles[table.index],
                line,
                Vec::from_iter(columns),
            );
            home.layout.add_bytes(format!("{layout:?}").as_bytes());
            home.tables.push(table);
        }
        for reference in &map.references {
            for name in
                BTreeSet::from_iter(reference.tables().map(|table| &schemas.of_tables[table]))
            {
                let Some(home) = homes.get_mut(name.as_str()) else {
                    continue;
                };
                let ends = reference
                    .parents
                    .iter()
                    .chain([&reference.child])
                    .map(|key| {
                        let outside = (schemas.of_tables[key.table] != *name).then_some(key.table);
                        (outside, short_name(&schema.tables[key.table]), &key.columns)
                    });
                let layout = (
                    Vec::from_iter(ends),
                    reference.is_owned,
                    reference.is_constraint,
                );
                home.layout.add_bytes(format!("{layout:?}").as_bytes());
            }
        }
        for sequence in schema.sequences() {
            if let Some(home) = sequence
                .namespace
                .and_then(|name| homes.get_mut(name.as_str()))
            {
                home.sum.add_bytes(
                    schema
                        .sql(&schema.statements()[sequence.statement])
                        .as_bytes(),
                );
            }
        }
        homes
    }
}

/// Tenants for which the decisions about the first of them hold.
struct Group<'g, 'a> {
    context: &'g Context<'g>,
    settled: &'g Settled,
    homes: Vec<Home<'a>>,
}

impl<'a> Group<'_, 'a> {
    /// Moves the schemas into the group that have the layout of the example, and that the same columns name.
    fn take_similar(
        &mut self,
        input: &mut Input<'_>,
        schemas: &Schemas<'_>,
        pending: &mut Vec<Home<'a>>,
    ) -> Result<(), PrivacyError> {
        let scope = &self.settled.scope;
        if pending.is_empty() || scope.undecided.iter().any(|one| scope.is_own(one.table)) {
            return Ok(());
        }
        let mut registries = Vec::new();
        for table in self
            .context
            .schema
            .tables
            .iter()
            .filter(|table| is_central(scope, table))
        {
            registries.extend(schemas.columns_with_names(input, table)?);
        }
        let Home { name, layout, .. } = self.homes[0];
        self.homes.extend(pending.extract_if(.., |home| {
            home.layout.0 == layout.0
                && scope.other_schemas.contains(home.name)
                && registries
                    .iter()
                    .all(|one| one.rows.contains_key(home.name) == one.rows.contains_key(name))
        }));
        Ok(())
    }

    fn is_read(&self, table: &Table) -> bool {
        self.settled.paths[table.index] == Path::Whole || self.settled.is_partial(table.index)
    }

    fn add_own_tables(&mut self, reader: &mut VersionReader<'_>) -> Result<(), PrivacyError> {
        let is_read = Vec::from_iter(self.homes[0].tables.iter().map(|table| self.is_read(table)));
        for home in &mut self.homes {
            for (table, _) in home
                .tables
                .iter()
                .zip(&is_read)
                .filter(|(_, is_read)| **is_read)
            {
                home.sum.add_rows(table.index, reader.total(table)?);
            }
        }
        Ok(())
    }

    /// Adds to each tenant the central rows that name it. Returns the sum of all that can matter to any tenant.
    fn add_central_tables(&mut self, reader: &mut VersionReader<'_>) -> Result<Sum, PrivacyError> {
        let Self {
            context, settled, ..
        } = *self;
        let scope = &settled.scope;
        let mut shared = common::of_decisions(&mut reader.input, context, settled)?;
        let references = &settled.map.references;
        let key_reader = KeyReader::new(context.schema, references);
        let values = self.tenant_values(&mut reader.input)?;
        // Tables in which the keys of another tenant's row can affect an export.
        let parents = references.iter().flat_map(|one| &one.parents);
        let mut consulted: BTreeSet<usize> = parents.map(|key| key.table).collect();
        consulted.extend(
            scope
                .guests
                .memberships
                .iter()
                .map(|&at| references[at].child.table),
        );
        for (table, tenant_column) in context
            .schema
            .tables
            .iter()
            .zip(settled.tenant_columns(context.schema))
        {
            if !is_central(scope, table) || !self.is_read(table) {
                continue;
            }
            let at = table.index;
            let is_lent = matches!(settled.paths[at], Path::Parent(_));
            let lent = LentColumns::new(
                context,
                settled,
                table,
                &key_columns(&key_reader, settled, table),
            );
            let Some(lent) = lent.filter(|_| is_lent || tenant_column.is_some()) else {
                shared.add_rows(at, reader.total(table)?);
                continue;
            };
            let Some((column, domain)) = tenant_column else {
                reader.read_whole(table, |row, objects| {
                    lent.hash(row, objects)
                        .map(|hash| shared.add_rows(at, hash))
                })?;
                continue;
            };
            let mut by_value = HashMap::<String, Sum>::new();
            let mut add = |row: Row<'_>, version: u64, shared: &mut Sum| {
                match scope.tenant_in(row, column)? {
                    Some(value) => by_value
                        .entry(domain.canonical(&value).into_owned())
                        .or_default()
                        .add_rows(at, version),
                    None => shared.add_rows(at, version),
                }
                Ok(())
            };
            if consulted.contains(&at) {
                reader.read_whole(table, |row, objects| {
                    shared.add_rows(at, lent.hash(row, objects)?);
                    add(row, xxh3_64_with_seed(row.line, objects), &mut shared)
                })?;
            } else {
                let mut fields = Vec::new();
                let scan = VersionScan {
                    table: at,
                    columns: &[column],
                    may_merge: true,
                };
                reader.read(table, scan, |line, version| {
                    add(
                        Row::split(table, 0, line, &mut fields)?,
                        version,
                        &mut shared,
                    )
                })?;
            }
            for (home, value) in self.homes.iter_mut().zip(&values) {
                home.sum.add(
                    by_value
                        .get(&*domain.canonical(value))
                        .copied()
                        .unwrap_or_default(),
                );
            }
        }
        for (home, value) in self.homes.iter_mut().zip(&values) {
            home.sum.add_bytes(value.as_bytes());
        }
        Ok(shared)
    }

    /// Returns the value that each tenant has in tenant columns: the key of the row that names its schema, or else its id.
    fn tenant_values(&self, input: &mut Input<'_>) -> Result<Vec<String>, PrivacyError> {
        let mut keys = HashMap::new();
        if let Some(registry) = &self.settled.scope.registry
            && self.context.each.is_schema()
            && let [key] = self.context.schema.tables[registry.column.0].primary[..]
        {
            let names: HashMap<u64, &str> = registry
                .rows
                .iter()
                .map(|(name, &row)| (row, name.as_str()))
                .collect();
            input.rows(
                &self.context.schema.tables[registry.column.0],
                &[key],
                |row| {
                    if let (Some(&name), Some(value)) = (names.get(&row.number), row.value(key)?) {
                        keys.insert(name, value.text.into_owned());
                    }
                    Ok(())
                },
            )?;
        }
        let value = |home: &Home<'_>| {
            keys.remove(home.name)
                .unwrap_or_else(|| home.name.to_owned())
        };
        Ok(self.homes.iter().map(value).collect())
    }
}

fn is_central(scope: &Scope, table: &Table) -> bool {
    !scope.is_own(table.index) && !scope.is_of_other(table.index)
}
