//! Options of the use cases in requests to the API.
//!
//! Their names, types and help texts are those of the structs in `operations`. Each option is the operator's alone unless
//! [`groups`] marks it as allowed for tenants.

pub(crate) mod groups;
mod table;

use std::fmt;

use operations::settings::Settings;
use serde::{
    Deserialize, Deserializer,
    de::{Error, MapAccess, Visitor, value::MapAccessDeserializer},
};
use serde_json::Value;

use self::table::Table;
use crate::error::{Refusal, Result};

/// Values of `tenant`, `tenant_schema` and `each_tenant`, of which at least one is given.
pub(crate) type RowFilter<'a> = [Option<&'a str>; 3];

/// Values of a group of options. They have the right types, but the use case has not checked them yet.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Options {
    table: &'static Table,
    /// All [common](Table::is_common) options, and the others that were named.
    values: Settings,
}

impl Options {
    pub(crate) fn is_set(&self, name: &str) -> bool {
        !is_empty(self.value(name))
    }

    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        self.value(name).as_str()
    }

    pub(crate) fn texts(&self, name: &str) -> Vec<&str> {
        let items = self.value(name).as_array().into_iter().flatten();
        items.filter_map(Value::as_str).collect()
    }

    pub(crate) fn row_filter(&self) -> Option<RowFilter<'_>> {
        // Not each group has all of them.
        let text = |name| self.values.get(name)?.as_str();
        let filter = ["tenant", "tenant_schema", "each_tenant"].map(text);
        (filter != [None; 3]).then_some(filter)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.set_names().next().is_none()
    }

    /// Returns true if no option is named, not even to remove it.
    pub(crate) fn is_unnamed(&self) -> bool {
        self.values.is_empty()
    }

    /// Replaces each text of a list.
    pub(crate) fn map_texts(&mut self, name: &str, change: impl Fn(String) -> String) {
        let items = self.values.get_mut(name).and_then(Value::as_array_mut);
        for item in items.into_iter().flatten() {
            if let Value::String(text) = item {
                *text = change(std::mem::take(text));
            }
        }
    }

    /// Returns true if an option is set that tenants may use.
    pub(crate) fn has_one_for_tenants(&self) -> bool {
        self.set_names().any(|name| self.table.is_for_tenants(name))
    }

    /// Fails if an option is set that is not marked as allowed for tenants.
    pub(crate) fn require_all_for_tenants(&self) -> Result<()> {
        match self
            .set_names()
            .find(|name| !self.table.is_for_tenants(name))
        {
            Some(name) => Err(Refusal::Forbidden.with(
                format!("only the operator may use `{name}`"),
                "leave this out, or ask the operator",
            )),
            None => Ok(()),
        }
    }

    /// Removes the options that only the operator may see.
    pub(crate) fn retain_common(&mut self) {
        self.values.retain(|name, _| self.table.is_common(name));
    }

    /// Prepares both sides for a comparison, in which an option that is not common differs only if `new` changes it.
    pub(crate) fn retain_changes(old: &mut Self, new: &mut Self) {
        new.values.retain(|name, value| {
            let before = old.value(name);
            old.table.is_common(name) || before != value && !(is_empty(before) && is_empty(value))
        });
        let changes_others = new.values.keys().any(|name| !new.table.is_common(name));
        if changes_others && !old.has_one_for_tenants() {
            // The table must stay for the options that `new` does not name.
            for (name, value) in &old.values {
                new.values.entry(name).or_insert_with(|| value.clone());
            }
        }
        old.values.retain(|name, _| new.values.contains_key(name));
    }

    /// Reads a table of `plans.toml`. Only an invalid common option is an error: a run reports the others.
    pub(crate) fn read_table(&mut self, table: &Value) -> Result<(), String> {
        for &name in self.table.names {
            match self.table.convert(name, member(table, name)) {
                Ok(value) if !is_empty(&value) => drop(self.values.insert(name.to_owned(), value)),
                Err(error) if self.table.is_common(name) => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }

    fn new(table: &'static Table) -> Self {
        let values = table.empty_values();
        Self { table, values }
    }

    fn deserialize<'de, D: Deserializer<'de>>(self, deserializer: D) -> Result<Self, D::Error> {
        // Unlike a map, a flattened struct takes only its own members, and leaves unknown ones to be refused.
        deserializer.deserialize_struct("options", self.table.names, self)
    }

    fn value(&self, name: &str) -> &Value {
        assert!(self.table.names.contains(&name), "no option {name}");
        self.values.get(name).unwrap_or(&Value::Null)
    }

    fn set_names(&self) -> impl Iterator<Item = &str> {
        let set = self.values.iter().filter(|(_, value)| !is_empty(value));
        set.map(|(name, _)| name.as_str())
    }
}

impl<'de> Visitor<'de> for Options {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object with options")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, members: A) -> Result<Self, A::Error> {
        for (name, value) in Settings::deserialize(MapAccessDeserializer::new(members))? {
            if !self.table.names.contains(&name.as_str()) {
                return Err(Error::unknown_field(&name, self.table.names));
            }
            self.table
                .check_type(&name, &value)
                .map_err(Error::custom)?;
            self.values.insert(name, value);
        }
        Ok(self)
    }
}

/// Returns a member of a table of `plans.toml`, where names can have `-` or `_`.
pub(crate) fn member<'a>(table: &'a Value, name: &str) -> &'a Value {
    table.get(name.replace('_', "-")).unwrap_or(&table[name])
}

/// Returns true if a value sets nothing.
pub(crate) fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::Array(items) => items.is_empty(),
        Value::Object(members) => members.values().all(is_empty),
        _ => false,
    }
}
