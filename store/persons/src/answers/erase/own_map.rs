//! Reduces a map to what one tenant may read: no addresses, comments, or names of other tenants' tables.

use std::collections::BTreeSet;

use serde_json::{Map as Object, Value, json};
use tables::schema::{Schema, Table};

use crate::{
    TenantName, failure,
    finding::{found::Found, search::Search, tenants::twins},
};
use owners::{
    PrivacyError, map::Map, model::Model, subset::schemas::Schemas, toml_file::from_toml,
};

/// Keys of a map that list tables, and those that list columns.
const TABLE_LISTS: [&str; 4] = ["shared", "exclude", "framework", "not-personal"];
const COLUMN_LISTS: [&str; 3] = ["not-tenant", "secret", "not-secret"];
/// Keys of a table's rule that no restore of a delivery needs: free text, and the way to rows that have no tenant.
const NEEDLESS: [&str; 3] = ["purpose", "descriptions", "personal-via"];

/// The tables that are in no schema of another tenant.
pub(super) struct OwnTables<'a> {
    schema: &'a Schema,
    map: &'a Map,
    is_own: Vec<bool>,
}

impl<'a> OwnTables<'a> {
    /// `search` is limited to `tenant`, and `found` is its result.
    pub(super) fn new(
        search: &'a Search<'_>,
        map: &'a Map,
        found: &Found,
        tenant: &TenantName,
    ) -> Result<Self, PrivacyError> {
        let schema = &search.schema;
        let schemas = Schemas::new(schema, &Model::new(schema, map)?);
        // Tenants that have a column can have schemas too.
        let mut others = twins(&schemas);
        for row in found.visible().iter() {
            others.remove(&schemas.of_tables[found.graph.locate(row).0]);
        }
        if let TenantName::Schema(own) = tenant {
            others.remove(own);
        }
        let is_own = |(table, name)| !others.contains(name) && !search.tenants.is_of_other(table);
        let is_own = schemas.of_tables.iter().enumerate().map(is_own).collect();
        Ok(Self {
            schema,
            map,
            is_own,
        })
    }

    pub(super) fn names(&self) -> Vec<String> {
        let own = (self.schema.user_tables()).filter(|table| self.is_own[table.index]);
        let names: BTreeSet<&str> = own.map(Table::name).collect();
        names.into_iter().map(str::to_owned).collect()
    }

    /// Returns true if a name or a pattern stands for an own table, or for a table without a schema that no longer exists.
    pub(super) fn has(&self, text: &str) -> bool {
        let matching = self.schema.matching(text);
        if matching.is_empty() {
            return !text.contains(['.', '*']);
        }
        // A partition can have the name of its tenant.
        let is_partition = !text.contains('*') && self.schema.named(text).is_empty();
        !is_partition && matching.iter().any(|table| self.is_own[table.index])
    }

    /// Returns the text of a map with only the keys that a restore needs, and only the own tables.
    pub(super) fn reduce_map(&self, text: &str) -> Result<String, PrivacyError> {
        let mut map: Object<String, Value> = from_toml(text)?;
        map.retain(|key, value| match (key.as_str(), value) {
            (key, Value::Array(names)) if TABLE_LISTS.contains(&key) => {
                names.retain(|name| name.as_str().is_some_and(|name| self.has(name)));
                true
            }
            (key, Value::Array(names)) if COLUMN_LISTS.contains(&key) => {
                names.retain(|name| self.has_columns(name));
                true
            }
            ("tenant", name) => self.has_columns(name),
            ("reference", Value::Array(references)) => {
                references
                    .retain(|one| self.has_columns(&one["from"]) && self.has_columns(&one["to"]));
                true
            }
            ("personal", Value::Object(rules)) => {
                rules.retain(|table, rule| self.has(table) && self.finds_delivered(table, rule));
                for rule in rules.values_mut().filter_map(Value::as_object_mut) {
                    rule.retain(|key, _| !NEEDLESS.contains(&key.as_str()));
                }
                true
            }
            _ => false,
        });
        toml_edit::ser::to_string(&map).map_err(|cause| {
            failure(
                format!("cannot write the map for the tenant: {cause}"),
                "check the map with `souverain subject map`",
            )
        })
    }

    /// Returns false for a rule that only finds rows without a tenant. No delivery has these.
    fn finds_delivered(&self, table: &str, rule: &Value) -> bool {
        let column = self.map.line(table).and_then(|line| line.column.as_ref());
        let has = |key: &str| rule.get(key).is_some();
        !has("personal-via")
            || has("about")
            || has("identifiers")
            || (has("via") && rule["via"] != json!([column]))
    }

    /// Checks one `TABLE.COLUMN` or `COLUMN`, or a list of them.
    fn has_columns(&self, names: &Value) -> bool {
        match names {
            Value::String(name) => (name.rsplit_once('.')).is_none_or(|(table, _)| self.has(table)),
            Value::Array(names) => names.iter().all(|name| self.has_columns(name)),
            _ => false,
        }
    }
}
