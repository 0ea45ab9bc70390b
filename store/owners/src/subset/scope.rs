//! Decides what the options of a tenant mean for each table, before rows are selected.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet, HashSet},
    sync::{Arc, LazyLock},
};

use tables::schema::{Schema, Table};

use super::{
    Request, Tenant,
    columns::{Groups, Search, TenantColumns},
    guests::Guests,
    mentioned::{self, MentionedKeys},
    owners::{TableRule, decisions::Undecided},
    paths,
    schemas::{Registry, Schemas},
    waiting::{Review, Waiting},
    withheld::ColumnRules,
};
use crate::{
    PrivacyError, Problem,
    input::{Input, Row},
    map::{Foreign, Owner, ReferenceKind, ResolvedMap, Role},
    model::{Model, TableKind, names::short_name},
};

#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Scope {
    /// The tenant of `--tenant`, or the one whose row names the schema of `--tenant-schema`.
    pub tenant: Option<Tenant>,
    pub columns: TenantColumns,
    pub own_schema: Option<String>,
    /// Schemas of the other tenants, if the tenant has one.
    pub other_schemas: BTreeSet<String>,
    pub registry: Option<Registry>,
    /// Schema of each table.
    pub schemas: Vec<String>,
    /// True if the database has no schema but `public`.
    pub(crate) has_one_schema: bool,
    /// Reasons for the tables that neither keys nor the map decide on.
    pub reasons: BTreeMap<usize, String>,
    /// Tables that [`Request::skips_unlinked_tables`] has excluded.
    pub unlinked: Vec<usize>,
    /// Rule of each table. A masked copy of all tenants has none.
    #[serde(with = "crate::serde_forms::optional_arc")]
    pub rules: Option<Arc<[TableRule]>>,
    /// `None` if the tenant gets all columns.
    #[serde(with = "crate::serde_forms::optional_arc")]
    pub column_rules: Option<Arc<ColumnRules>>,
    /// Treatment of the links to other tenants that have none of their own.
    pub foreign: Option<Foreign>,
    pub undecided: Vec<Undecided>,
    /// Open decisions that withhold no rows: those on columns and on code.
    pub open: Vec<Problem>,
    /// Tables with rows that have no tenant, and that the map does not explain.
    pub unexplained: BTreeSet<usize>,
    pub(crate) guests: Guests,
    pub(crate) mentioned_keys: MentionedKeys,
    pub cautions: Vec<String>,
}

impl Scope {
    /// Finds the schemas of the tenants, and excludes the tables in those of others.
    pub fn locate(
        input: &mut Input<'_>,
        schema: &Schema,
        model: &Model<'_>,
        map: &mut ResolvedMap,
        request: &Request,
    ) -> Result<Self, PrivacyError> {
        let schemas = Schemas::new(schema, model);
        let mut scope = Self {
            tenant: request.tenant.clone(),
            own_schema: request.tenant_schema.clone(),
            schemas: schemas.of_tables.clone(),
            has_one_schema: schemas.is_empty(),
            foreign: request.map.foreign,
            ..Self::default()
        };
        scope.columns.by_table = vec![None; schema.tables.len()];
        if let Some(own) = &request.tenant_schema {
            scope.find_schemas(input, schema, model, &schemas, own)?;
            exclude(
                map,
                (0..schema.tables.len()).filter(|&t| scope.is_of_other(t)),
            );
        }
        Ok(scope)
    }

    /// Does the same as [`Scope::locate`], and finds the tenant columns: in the lines of the map, or else by keys and names.
    pub fn find(
        input: &mut Input<'_>,
        schema: &Schema,
        model: &Model<'_>,
        map: &mut ResolvedMap,
        request: &Request,
    ) -> Result<Self, PrivacyError> {
        let mut scope = Self::locate(input, schema, model, map, request)?;
        if request.map.has_owners() {
            scope.apply_lines(schema, model, &request.map, map)?;
            return Ok(scope);
        }
        let Some(tenant) = &scope.tenant else {
            return Ok(scope);
        };
        let references = paths::forward_references(schema, &map.references);
        let in_tenant_schema: Vec<bool> = (0..schema.tables.len())
            .map(|table| scope.is_own(table) || scope.is_of_other(table))
            .collect();
        let search = Search {
            schema,
            map: &request.map,
            resolved: map,
            groups: Groups::new(schema, &references),
            references,
            tenant,
            in_tenant_schema: &in_tenant_schema,
        };
        scope.columns = search.run(input, model)?;
        if let Some((table, _)) = scope.columns.key.filter(|key| scope.is_own(key.0)) {
            let what = format!(
                "the schema of `--tenant-schema` is not that of one tenant: it has the table of tenants, {}",
                schema.tables[table].name()
            );
            return Err(Problem::new(what, "leave out `--tenant-schema`").into());
        }
        Ok(scope)
    }

    /// Applies a map with owners, and keeps out what it leaves undecided.
    pub fn settle(
        input: &mut Input<'_>,
        schema: &Schema,
        map: &mut ResolvedMap,
        request: &Request,
    ) -> Result<Self, PrivacyError> {
        if !request.has_tenant() {
            return Ok(Self::default());
        }
        request.map.refuse_open()?;
        let model = Model::new(schema, &request.map)?;
        let mut scope = Self::locate(input, schema, &model, map, request)?;

        let mut waiting = Waiting::default();
        if request.is_delivery() {
            waiting = Review::new(schema, &model, &request.map, map, &scope).waiting(input)?;
        }
        let declared = scope.hold_back(schema, &request.map, map, &waiting);
        scope.apply_lines(schema, &model, &declared, map)?;
        scope.decide(input, schema, map, request, &waiting)?;
        scope.mentioned_keys = mentioned::find(input, schema, &scope.columns, map)?;
        scope.guests = Guests::find(schema, &model, &request.map, map, &scope);
        Ok(scope)
    }

    fn find_schemas(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        model: &Model<'_>,
        schemas: &Schemas<'_>,
        own: &str,
    ) -> Result<(), PrivacyError> {
        schemas.check(own)?;
        self.other_schemas = schemas.twins(&[own].into());
        let mut found = schemas.registries(input, model, own, &self.other_schemas)?;
        let label = |found: &Registry| schema.tables[found.column.0].label(found.column.1);
        if found.len() > 1 && self.tenant.is_none() {
            let labels: Vec<String> = found.iter().map(label).collect();
            let hint = format!(
                "name the table of tenants too, as in `--tenant {}={own}`",
                labels[0]
            );
            let what = format!(
                "several columns name the schema {own}: {}",
                labels.join(", ")
            );
            return Err(Problem::new(what, hint).into());
        }
        for registry in &found {
            let home = &self.schemas[registry.column.0];
            let names = registry.rows.keys();
            (self.other_schemas)
                .extend(names.filter(|name| *name != own && *name != home).cloned());
        }
        self.registry = found.pop().filter(|_| found.is_empty());
        if let (None, Some(registry)) = (&self.tenant, &self.registry) {
            self.tenant = Some(registry.tenant(input, schema, own)?);
        }
        Ok(())
    }

    /// Returns the owner that a line of `[owners]` gives a table.
    pub fn owner(&self, table: usize) -> Option<Owner> {
        self.rule(table).owner
    }

    pub fn rule(&self, table: usize) -> &TableRule {
        static NONE: LazyLock<TableRule> = LazyLock::new(TableRule::default);
        self.rules.as_ref().map_or(&NONE, |rules| &rules[table])
    }

    /// Returns the name of a table in a map that serves each tenant.
    pub(crate) fn name_in_map(&self, schema: &Schema, table: &Table) -> String {
        let is_private = self.is_own(table.index) || self.is_of_other(table.index);
        let short = short_name(table);
        // Other letters have a meaning in a pattern.
        let is_plain = short.chars().all(|one| one.is_alphanumeric() || one == '_');
        if is_private && is_plain && schema.syntax.features().has_schemas {
            format!("*.{short}")
        } else {
            table.name().to_owned()
        }
    }

    /// Returns the tenant that a row names in a column, without the padding of its type.
    pub(crate) fn tenant_in<'r>(
        &self,
        row: Row<'r>,
        column: usize,
    ) -> Result<Option<Cow<'r, str>>, PrivacyError> {
        let domain = &row.table.columns[column].domain;
        let text = row.value(column)?.map(|value| match value.text {
            Cow::Borrowed(text) => Cow::Borrowed(domain.without_padding(text)),
            Cow::Owned(text) => Cow::Owned(domain.without_padding(&text).to_owned()),
        });
        Ok(text.filter(|text| self.no_tenant(row.table.index, column) != Some(text)))
    }

    /// Returns the value that means the same as NULL in a tenant column.
    pub(crate) fn no_tenant(&self, table: usize, column: usize) -> Option<&str> {
        let (own, value) = self.rule(table).no_tenant.as_ref()?;
        (*own == column).then_some(value)
    }

    pub(crate) fn lists_columns(&self, table: usize) -> bool {
        self.rule(table).listed.is_some()
    }

    /// Returns true if nothing says that the reference at a position may lead from one tenant to another.
    pub(crate) fn should_stay_inside(&self, map: &ResolvedMap, position: usize) -> bool {
        let reference = &map.references[position];
        reference.foreign.is_none()
            && reference.kind != ReferenceKind::Part
            && !self.lists_columns(reference.parents[0].table)
            && !self.guests.memberships.contains(&position)
    }

    /// Returns true if a tenant was chosen.
    pub fn is_limited(&self) -> bool {
        self.tenant.is_some() || self.own_schema.is_some()
    }

    /// Returns true for a table in the schema of the tenant.
    pub fn is_own(&self, table: usize) -> bool {
        (self.own_schema.as_ref()).is_some_and(|own| *own == self.schemas[table])
    }

    /// Returns true for a table in the schema of another tenant.
    pub fn is_of_other(&self, table: usize) -> bool {
        (self.schemas.get(table)).is_some_and(|name| self.other_schemas.contains(name))
    }

    /// Returns true if a table has a tenant column with the name in `--tenant`, or names the schemas of the tenants.
    pub fn names_tenants(&self, table: &Table) -> bool {
        let named = (self.tenant.as_ref()).and_then(|tenant| table.column(&tenant.column).ok());
        (named.is_some() && named == self.columns.by_table[table.index])
            || (self.registry.as_ref()).is_some_and(|found| found.column.0 == table.index)
    }

    /// Returns the value that the tenant has in the tenant columns.
    pub fn value(&self) -> Option<&str> {
        self.tenant.as_ref().map(|tenant| tenant.value.as_str())
    }
}

/// Returns for each table if it belongs to a framework, and brings in no rows of the application as parents.
pub(crate) fn shareable(schema: &Schema, model: &Model<'_>, map: &ResolvedMap) -> Vec<bool> {
    let is_framework = |table: usize| model.is(&schema.tables[table], TableKind::Framework);
    let dependent: HashSet<usize> = (map.references.iter())
        .filter(|reference| {
            let parent = reference.parents[0].table;
            !is_framework(parent) && map.roles[parent] != Role::Shared
        })
        .map(|reference| reference.child.table)
        .collect();
    (0..schema.tables.len())
        .map(|table| is_framework(table) && !dependent.contains(&table))
        .collect()
}

/// Excludes the schemas of other tenants, so that they need no rules for masking. Keeps the tables from which others inherit theirs.
pub fn exclude_other_schemas(
    input: &mut Input<'_>,
    schema: &Schema,
    map: &mut ResolvedMap,
    request: &Request,
) -> Result<(), PrivacyError> {
    let model = Model::new(schema, &request.map)?;
    let scope = Scope::find(input, schema, &model, &mut map.clone(), request)?;
    let (others, rest): (Vec<_>, Vec<_>) =
        (0..schema.tables.len()).partition(|&table| scope.is_of_other(table));
    let is_needed = paths::ancestors(map, &rest);
    exclude(map, others.into_iter().filter(|&table| !is_needed[table]));
    Ok(())
}

/// Excludes tables, and removes the references that start at them.
pub(super) fn exclude(map: &mut ResolvedMap, tables: impl IntoIterator<Item = usize>) {
    for table in tables {
        map.roles[table] = Role::Excluded;
    }
    let roles = &map.roles;
    (map.references).retain(|reference| roles[reference.child.table] != Role::Excluded);
}
