//! Translates the lines of `[owners]` into tenant columns and owning references.

use std::collections::{BTreeSet, HashMap};

use tables::{
    schema::{Schema, Table},
    values::TypeKind,
};

use super::{TableRule, decisions::Undecided};
use crate::{
    PrivacyError, Problem,
    json::JsonPath,
    map::{Key, LinkLine, Map, Owner, OwnerLine, Reference, ReferenceKind, ResolvedMap, Role},
    model::{Model, TableKind, names::short_name, purposes},
    subset::{Scope, columns::ColumnId, paths, scope::shareable},
};

/// References of a database, while the lines choose the owning ones.
struct Translation<'a> {
    schema: &'a Schema,
    map: &'a mut ResolvedMap,
    by_child: Vec<Vec<usize>>,
    links: HashMap<ColumnId, &'a LinkLine>,
    /// Key of the table of tenants.
    key: Option<ColumnId>,
    /// Another column of that table, such as a slug, by which the command names the tenant.
    alias: Option<String>,
    /// Values of the tenants in that table, if its other rows are persons.
    tenant_values: Vec<(usize, String)>,
}

impl Scope {
    /// Sets the tenant columns and the rules, and turns all references into links but those that the lines name.
    pub(in crate::subset) fn apply_lines(
        &mut self,
        schema: &Schema,
        model: &Model<'_>,
        declared: &Map,
        map: &mut ResolvedMap,
    ) -> Result<(), PrivacyError> {
        let lines = declared.owner_lines(schema);
        let mut translation = Translation::new(schema, declared, map)?;
        if let Some(tenant) = &self.tenant {
            translation.choose_column(&tenant.column, &lines)?;
            self.columns.key = translation.key;
        }
        if let (Some((table, _)), Some(alias)) = (translation.key, &translation.alias) {
            self.columns.key = Some((table, schema.tables[table].column(alias)?));
        }
        let drift = declared.drift(schema);
        let shareable = shareable(schema, model, translation.map);
        let own = schema
            .tables
            .iter()
            .filter(|table| self.is_own(table.index));
        let own: BTreeSet<&str> = own.map(short_name).collect();
        let mut rules = vec![TableRule::default(); schema.tables.len()];
        let mut adopted = BTreeSet::new();
        for table in &schema.tables {
            let at = table.index;
            let line = match (translation.map.roles[at], lines[at]) {
                (Role::Excluded, _) => Some(Owner::Operator.into()),
                (Role::Shared, _) => Some(Owner::Everybody.into()),
                (_, Some((_, line))) => Some(line.clone()),
                _ if self.is_own(at) => Some(Owner::Tenant.into()),
                _ if own.contains(short_name(table)) => Some(Owner::Operator.into()),
                _ if !drift.hidden_tables.is_empty() => None,
                _ => {
                    let line = if shareable[at] {
                        Some(Owner::Everybody.into())
                    } else {
                        translation.clear_owner(model, table, &lines)
                    };
                    adopted.extend(
                        line.iter()
                            .map(|line| format!("{} = {}", table.name(), line.to_toml())),
                    );
                    line
                }
            };
            let applied = line
                .ok_or_else(|| Undecided::no_owner(table))
                .and_then(|line| translation.apply(table, &line));
            match applied {
                Ok((rule, column)) => {
                    rules[at] = rule;
                    self.columns.by_table[at] = column.filter(|_| self.tenant.is_some());
                }
                Err(problem) => {
                    let name = lines[at].map_or("", |(name, _)| name);
                    let problem = declared.places.locate("owners", name, problem);
                    if self.columns.key.is_some_and(|key| key.0 == at) {
                        return Err(problem.into());
                    }
                    self.undecided.push(Undecided::table(at, problem));
                }
            }
        }
        if !adopted.is_empty() {
            let lines = Vec::from_iter(adopted).join("; ");
            self.cautions.push(format!(
                "the map lacks tables whose owners are clear; add them to [owners]: {lines}"
            ));
        }
        self.rules = Some(rules.into());
        Ok(())
    }
}

/// Returns a column by its name. For a generated one, returns the column and the place from which it has its value.
fn stored_column(
    schema: &Schema,
    table: &Table,
    name: &str,
) -> Result<(usize, Option<JsonPath>), Problem> {
    if schema.generated(table).all(|column| column.name != name) {
        return Ok((table.column(name)?, None));
    }
    Reference::source_of_generated(schema, table, name).ok_or_else(|| {
        Problem::new(
            format!("cannot follow the generated column {}.{name}: it is not just a member of JSON", table.name()),
            "name the column from which it is computed, with a line under [links] or a [[reference]]",
        )
    })
}

impl<'a> Translation<'a> {
    fn new(
        schema: &'a Schema,
        declared: &'a Map,
        map: &'a mut ResolvedMap,
    ) -> Result<Self, Problem> {
        let links = declared.link_lines(schema);
        map.references = paths::forward_references(schema, &map.references)
            .into_iter()
            .cloned()
            .collect();
        for reference in &mut map.references {
            let child = &reference.child;
            reference.foreign = child
                .columns
                .iter()
                .rev()
                .find_map(|&column| links.get(&(child.table, column))?.foreign);
            reference.is_owned = false;
            reference.is_joint = false;
            reference.is_lenient = declared.is_lenient;
        }
        let named = declared.tenant.as_ref().filter(|key| key.contains('.'));
        let key = named.map(|key| schema.find_column(key)).transpose()?;
        let tenant_values = key.as_ref().and_then(|found| {
            let line = declared.owner_of(schema, found[0].0)?;
            Some(OwnerLine::condition(&line.when, found[0].0))
        });
        Ok(Self {
            schema,
            by_child: map.by_child(),
            map,
            links,
            key: key.map(|found| (found[0].0.index, found[0].1)),
            alias: None,
            tenant_values: tenant_values.transpose()?.unwrap_or_default(),
        })
    }

    /// Finds out how the column of `--tenant` names the tenants of the map.
    fn choose_column(
        &mut self,
        asked: &str,
        lines: &[Option<(&str, &OwnerLine)>],
    ) -> Result<(), Problem> {
        let schema = self.schema;
        let named = if asked.contains('.') {
            schema.find_column(asked)?
        } else {
            schema
                .user_tables()
                .filter_map(|table| Some((table, table.column(asked).ok()?)))
                .collect()
        };
        let holds_key = |&(table, column): &(&Table, usize)| {
            let name = lines[table.index].and_then(|(_, line)| line.column.as_ref());
            self.key == Some((table.index, column))
                || name.is_some_and(|name| table.column(name) == Ok(column))
        };
        if named.iter().any(holds_key) {
            return Ok(());
        }
        let Some((tenants, key)) = self.key else {
            return Err(Problem::new(
                format!("no line of [owners] has {asked} as its `column`"),
                "name the tenant by such a column, or add a line such as `tenant = \"tenants.id\"` to the map",
            ));
        };
        let key = schema.tables[tenants].label(key);
        let (table, column) = named.iter().find(|(table, _)| table.index == tenants).ok_or_else(|| {
            Problem::new(
                format!("the map says that {key} names the tenants, but the command names them by {asked}"),
                format!("name them by {key}, or draft another map"),
            )
        })?;
        self.alias = Some(table.columns[*column].name.clone());
        Ok(())
    }

    fn is_of_tenants(&self, table: &Table) -> bool {
        self.key
            .is_some_and(|key| self.schema.tables[key.0].name() == table.name())
    }

    /// Returns the rule and the tenant column of a table. Changes nothing if the line does not fit.
    fn apply(
        &mut self,
        table: &Table,
        line: &OwnerLine,
    ) -> Result<(TableRule, Option<usize>), Problem> {
        let mut via = Vec::new();
        let mut owning = Vec::new();
        for name in &line.via {
            let (column, path) = stored_column(self.schema, table, name)?;
            let mut found = self.starting_at(table, column)?;
            found.retain(|&index| path.is_none() || self.map.references[index].path == path);
            owning.extend(found);
            via.push(column);
        }

        let when = OwnerLine::condition(&line.when, table)?;
        if !when.is_empty() && !self.is_of_tenants(table) {
            return Err(Problem::new(
                format!(
                    "the line of {} has `when`, but `tenant` names another table",
                    table.name()
                ),
                "for rows with several kinds of owners, write `via` with a polymorphic link",
            ));
        }
        via.extend(when.iter().map(|(column, _)| column));

        let mut parts = Vec::new();
        for name in &line.part_of {
            parts.extend(self.reversed(table, name, line.joint)?);
        }
        for name in &line.members {
            for mut part in self.reversed(table, name, true)? {
                let memberships = &self.schema.tables[part.parents[0].table];
                part.parent_when
                    .extend(OwnerLine::condition(&line.members_when, memberships)?);
                parts.push(part);
            }
        }

        let mut column = None;
        let mut no_tenant = line.no_tenant.clone();
        if let Some(name) = &line.column {
            let (own, path) = self.find_tenants(table, name, line)?;
            via.push(own);
            if path.is_some() {
                let is_array = table.columns[own].domain.is_array();
                no_tenant.get_or_insert(if is_array { "{}" } else { "[]" }.to_owned());
                // Each tenant in the list gets the row, and the persons in it do not count.
                let parent_when = self.tenant_values.clone();
                let reference = self.reference_to_tenants(table, own, path);
                reference.parent_when = parent_when;
                reference.is_owned = true;
                reference.is_joint = true;
            } else {
                match &self.alias {
                    Some(alias) if self.is_of_tenants(table) => column = Some(table.column(alias)?),
                    Some(_) => owning.extend(self.starting_at(table, own)?),
                    None => column = Some(own),
                }
                if !self.tenant_values.is_empty() && !self.is_of_tenants(table) {
                    self.reference_to_tenants(table, own, None).may_name_person = true;
                }
            }
        }

        for index in owning {
            self.map.references[index].is_owned = true;
            self.map.references[index].is_joint = line.joint;
        }
        if line.owner == Owner::Everybody {
            self.map.roles[table.index] = Role::Shared;
        }
        let listed = |names: &Vec<String>| {
            names
                .iter()
                .filter_map(|name| table.column(name).ok())
                .collect()
        };
        let rule = TableRule {
            owner: Some(line.owner),
            missing: line.missing,
            listed: line
                .columns
                .as_ref()
                .map(listed)
                .or((!line.members.is_empty()).then(Vec::new)),
            no_tenant: via.last().copied().zip(no_tenant),
            owner_columns: via,
            when,
            is_part: !parts.is_empty(),
            is_purged: line.purged,
        };
        self.map.references.extend(parts);
        Ok((rule, column))
    }

    /// Returns the `column` of a line, with the place of the tenants in it unless it is a single value.
    fn find_tenants(
        &self,
        table: &Table,
        name: &str,
        line: &OwnerLine,
    ) -> Result<(usize, Option<JsonPath>), Problem> {
        let (column, generated) = stored_column(self.schema, table, name)?;
        let domain = &table.columns[column].domain;
        let is_compound = domain.is_array() || domain.kind == TypeKind::Json;
        let written = line.path.as_deref().map(str::parse).transpose()?;
        let path = generated
            .or(written)
            .or(is_compound.then(JsonPath::default));
        if path.is_none() {
            self.check_column(table, column)?;
        } else if self.key.is_none()
            || self.is_of_tenants(table)
            || !line.via.is_empty()
            || !line.part_of.is_empty()
        {
            return Err(Problem::new(
                format!(
                    "cannot take the tenants from the array or JSON in {}",
                    table.label(column)
                ),
                "this needs another table of tenants, as in `tenant = \"tenants.id\"`, and a line without `via` and `part-of`",
            ));
        }
        Ok((column, path))
    }

    /// Returns the reference from a `column` to the tenants. Adds it if the map lacks it, as for a pattern of tables.
    fn reference_to_tenants(
        &mut self,
        table: &Table,
        column: usize,
        path: Option<JsonPath>,
    ) -> &mut Reference {
        let (tenants, key) = self.key.expect("the caller has found the table of tenants");
        let end = |table: &Table, column| Key {
            table: table.index,
            columns: vec![column],
        };
        let partitions = self.schema.named(self.schema.tables[tenants].name());
        let parents: Vec<Key> = partitions.into_iter().map(|one| end(one, key)).collect();
        let child = end(table, column);

        let references = &mut self.map.references;
        let known = self.by_child[table.index].iter().copied().find(|&index| {
            let one = &references[index];
            one.child == child && one.parents == parents && one.path == path && one.when.is_empty()
        });
        let index = known.unwrap_or_else(|| {
            references.push(Reference {
                path,
                kind: ReferenceKind::TenantColumn,
                is_owned: false,
                is_lenient: true,
                ..Reference::new(child, parents)
            });
            references.len() - 1
        });
        &mut references[index]
    }

    /// Fails if a `column` holds the keys of another table, whose numbers would select the rows of others.
    fn check_column(&self, table: &Table, column: usize) -> Result<(), Problem> {
        let label = table.label(column);
        let name = &table.columns[column].name;
        let hint =
            format!("write `via = \"{name}\"` if the row belongs to the one that it refers to");
        if self
            .links
            .get(&(table.index, column))
            .is_some_and(|link| link.type_column.is_some())
        {
            return Err(Problem::new(
                format!("{label} is polymorphic, so it cannot be the `column` of the tenant"),
                hint,
            ));
        }
        let Some(key) = self.key else { return Ok(()) };
        let key_name = &self.schema.tables[key.0].columns[key.1].name;
        if self.is_of_tenants(table) && name != key_name {
            return Err(Problem::new(
                format!("{label} is not the key of the tenants"),
                format!("write `column = \"{key_name}\"`"),
            ));
        }
        let mut end = (table.index, column);
        let mut seen = BTreeSet::new();
        while end != key && seen.insert(end) {
            let mut own = self.by_child[end.0]
                .iter()
                .map(|&index| &self.map.references[index]);
            let next = own.find(|one| {
                one.child.columns == [end.1]
                    && (one.kind != ReferenceKind::TenantColumn || seen.len() > 1)
            });
            end = next.map_or(end, |one| (one.parents[0].table, one.parents[0].columns[0]));
        }
        if end == key || end == (table.index, column) {
            return Ok(());
        }
        let other = self.schema.tables[end.0].label(end.1);
        Err(Problem::new(
            format!("{label} refers to {other}, and not to the key of the tenants"),
            hint,
        ))
    }

    /// Returns the references of a column alone, or else the composite ones that contain it.
    fn starting_at(&self, table: &Table, column: usize) -> Result<Vec<usize>, Problem> {
        let columns = |index: &usize| &self.map.references[*index].child.columns;
        let own = self.by_child[table.index].iter().copied();
        let mut found = Vec::from_iter(own.filter(|index| columns(index).contains(&column)));
        if found.iter().any(|index| columns(index).len() == 1) {
            found.retain(|index| columns(index).len() == 1);
        }
        let is_pair = self
            .links
            .get(&(table.index, column))
            .is_some_and(|link| link.type_column.is_some());
        if found.is_empty() && !is_pair && self.map.roles[table.index] != Role::Excluded {
            let label = table.label(column);
            return Err(Problem::new(
                format!("{label} decides on an owner, but refers to no table"),
                format!("name its parent under [links], as in `\"{label}\" = \"TABLE.id\"`"),
            ));
        }
        Ok(found)
    }

    /// Returns the references from the keys of a table to the column `name`, which refers to them.
    fn reversed(
        &self,
        table: &Table,
        name: &str,
        is_joint: bool,
    ) -> Result<Vec<Reference>, Problem> {
        let mut found = Vec::new();
        let mut pointers = self.schema.find_column(name)?;
        pointers.retain(|(pointer, _)| self.map.roles[pointer.index] != Role::Excluded);
        for &(pointer, column) in &pointers {
            for index in self.starting_at(pointer, column)? {
                let forward = &self.map.references[index];
                let is_whole = forward.path.is_none() && forward.period(self.schema).is_none();
                let key = forward
                    .parents
                    .iter()
                    .find(|key| is_whole && key.table == table.index);
                found.extend(key.map(|key| Reference {
                    parent_when: forward.when.clone(),
                    kind: ReferenceKind::Part,
                    is_joint,
                    ..Reference::new(key.clone(), vec![forward.child.clone()])
                }));
            }
        }
        if found.is_empty() && !pointers.is_empty() {
            return Err(Problem::new(
                format!("{name} does not refer to {}", table.name()),
                "name a column with a foreign key or a link to this table, outside JSON and without a period",
            ));
        }
        Ok(found)
    }

    /// Returns a line for a new table if a required foreign key names its tenant, and nothing in it calls for a decision.
    fn clear_owner(
        &self,
        model: &Model<'_>,
        table: &Table,
        lines: &[Option<(&str, &OwnerLine)>],
    ) -> Option<OwnerLine> {
        let name = |column: usize| table.columns[column].name.clone();
        if let Some(key) = self.key.filter(|key| key.0 == table.index) {
            return Some(OwnerLine {
                column: Some(name(key.1)),
                ..OwnerLine::default()
            });
        }
        let is_delicate = |column| {
            model.secret(table, column).is_some()
                || purposes::is_operators_column(table, column)
                || table.looks_polymorphic(column)
        };
        if purposes::is_operators(table)
            || purposes::is_private(table)
            || model.is(table, TableKind::Transient)
            || (0..table.columns.len()).any(is_delicate)
        {
            return None;
        }
        let owner = |one: &Reference| lines[one.parents[0].table].map(|(_, line)| line.owner);
        let own = self.by_child[table.index]
            .iter()
            .map(|&index| &self.map.references[index]);
        let mut ways = Vec::from_iter(own.filter(|one| {
            owner(one) != Some(Owner::Everybody) && one.parents[0].table != table.index
        }));
        let names_tenant = |one: &&Reference| {
            self.key.is_some_and(|key| {
                one.parents[0].table == key.0 && one.parents[0].columns == [key.1]
            })
        };
        if ways.iter().any(names_tenant) {
            ways.retain(names_tenant);
        }
        let [way] = ways[..] else { return None };
        let is_required = way
            .child
            .columns
            .iter()
            .all(|&column| table.columns[column].domain.is_required);
        if !way.is_constraint || !is_required || owner(way) != Some(Owner::Tenant) {
            return None;
        }
        let column = name(*way.child.columns.last()?);
        Some(if names_tenant(&way) {
            OwnerLine {
                column: Some(column),
                ..OwnerLine::default()
            }
        } else {
            OwnerLine {
                via: vec![column],
                ..OwnerLine::default()
            }
        })
    }
}
