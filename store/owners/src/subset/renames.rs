//! Recognises renamed tables and columns, so that they keep their decisions.
//!
//! A schema does not show if a name was changed, or dropped while another was added. So only strong evidence counts.

use std::collections::{BTreeMap, BTreeSet};

use tables::schema::{Schema, Table};
use toml_edit::{DocumentMut, Formatted, Item, Key, TableLike, Value, visit_mut::VisitMut};

use crate::{
    map::{
        Map, is_similar,
        seen::{Seen, Sign, entries, parts},
    },
    model::{names::short_name, purposes, secrets},
};

/// Number of equal columns from which two tables are unlikely to agree by chance.
const DISTINCTIVE_LEN: usize = 4;

/// New names by the old ones, as `TABLE` or `TABLE.COLUMN`.
#[derive(Debug, Default)]
pub(crate) struct Renames(pub BTreeMap<String, String>);

impl Map {
    /// Compares the schema with what the operator has seen. `own_schema` is that of the tenant, if it has one.
    pub(crate) fn renames(&self, schema: &Schema, own_schema: Option<&str>) -> Renames {
        let mut renames = Renames::default();
        let Some(seen) = &self.seen else {
            return renames;
        };

        let mut gone = Vec::new();
        for (name, known) in &seen.tables {
            let own = name.replacen('*', own_schema.unwrap_or("*"), 1);
            match schema.named(&own).first() {
                Some(table) => renames
                    .0
                    .extend(self.renamed_columns(schema, name, table, known)),
                None if !name.starts_with("*.") => gone.push((name, known)),
                None => {}
            }
        }

        for &(name, known) in &gone {
            let has_twin = gone
                .iter()
                .any(|(other, columns)| *other != name && shape(columns) == shape(known));
            if !has_twin && let Some(table) = renamed_table(schema, seen, name, known) {
                renames.0.insert(name.clone(), table.name().to_owned());
            }
        }
        renames
    }

    /// Finds the columns that have another name in the same place, with the same type.
    fn renamed_columns(
        &self,
        schema: &Schema,
        name: &str,
        table: &Table,
        known: &[String],
    ) -> Vec<(String, String)> {
        let present = entries(table);
        let has = |list: &[String], name: &str| list.iter().any(|entry| parts(entry).0 == name);
        let mut found = Vec::new();

        for (position, (old, new)) in known.iter().zip(&present).enumerate() {
            let (old, old_type) = parts(old);
            let (new, new_type) = parts(new);
            if old == new {
                continue;
            }
            if old_type != new_type || has(&present, old) || has(known, new) {
                break;
            }

            // A column that is added after the last one was dropped takes its place too.
            let mut later = known.iter().zip(&present).skip(position + 1);
            let is_in_middle = later.any(|(old, new)| parts(old).0 == parts(new).0);
            let label = format!("{name}.{old}");
            let is_delicate = table.column(new).is_ok_and(|column| {
                secrets::of_column(table, column).is_some()
                    || purposes::is_operators_column(table, column)
                    // The new name can be that of an owner.
                    || ((purposes::looks_like_key(table, column) || purposes::limits_audience(new))
                        && !is_similar(old, new)
                        && self.for_everybody(schema)[table.index])
            });
            if (is_in_middle || is_similar(old, new))
                && (self.withhold.contains(&label) || !is_delicate)
                && !self.secret.contains(&label)
            {
                found.push((label, format!("{name}.{new}")));
            }
        }
        found
    }
}

/// Returns the only new table with the columns of a missing one, if more than these columns connect the two.
fn renamed_table<'s>(
    schema: &'s Schema,
    seen: &Seen,
    name: &str,
    known: &[String],
) -> Option<&'s Table> {
    let mut same = schema.user_tables().filter(|table| {
        !seen.tables.contains_key(table.name()) && shape(&entries(table)) == shape(known)
    });
    let table = same.next()?;
    if same.any(|other| other.name() != table.name())
        || purposes::is_operators(table)
        || purposes::is_private(table)
    {
        return None;
    }

    // Keys, sequences and indexes keep the old name, and foreign keys follow the table.
    let short = name.rsplit('.').next().unwrap_or(name);
    let has_old_names = schema.statements().iter().any(|statement| {
        let names = statement.names();
        names.contains(&short_name(table).to_ascii_lowercase())
            && names
                .iter()
                .any(|own| own.starts_with(&format!("{short}_")))
    });
    let is_followed = schema.user_tables().any(|child| {
        let known = seen.tables.get(child.name()).into_iter().flatten();
        let followed = known.filter_map(|entry| entry.strip_suffix(&format!(" -> {short}")));
        let present = entries(child);
        let mut expected = followed.map(|start| format!("{start} -> {}", short_name(table)));
        expected.any(|entry| present.contains(&entry))
    });
    (known.len() >= DISTINCTIVE_LEN || has_old_names || is_followed).then_some(table)
}

fn shape(entries: &[String]) -> Vec<(&str, &str)> {
    entries.iter().map(|entry| parts(entry)).collect()
}

impl Renames {
    /// Returns the new form of a name, or `None` if it stays.
    pub(crate) fn of(&self, name: &str) -> Option<String> {
        self.0.get(name).cloned().or_else(|| {
            let (table, column) = name.rsplit_once('.')?;
            Some(format!("{}.{column}", self.0.get(table)?))
        })
    }

    /// Counts the new names as seen.
    pub(crate) fn apply_to_seen(&self, seen: &mut Seen) {
        let tables = std::mem::take(&mut seen.tables);
        for (table, mut entries) in tables {
            for entry in &mut entries {
                let name = parts(entry).0;
                if let Some(new) = self.column(&table, name) {
                    *entry = format!("{new}{}", &entry[name.len()..]);
                }
            }
            seen.tables
                .insert(self.of(&table).unwrap_or(table), entries);
        }

        let renamed = |sign: Sign| Sign {
            column: self.of(&sign.column).unwrap_or(sign.column),
            ..sign
        };
        for (table, signs) in std::mem::take(&mut seen.waiting) {
            let signs = signs.into_iter().map(renamed).collect();
            seen.add_waits([(self.of(&table).unwrap_or(table), signs)]);
        }
    }

    /// Writes the new names into the text of a map.
    pub(crate) fn apply(&self, map: &mut DocumentMut) {
        for (key, item) in map.iter_mut() {
            match key.get() {
                "shared" | "not-shared" | "exclude" | "framework" => {
                    Texts(&|name| self.of(name)).visit_item_mut(item);
                }
                "seen" | "uploads" | "code" => {}
                // A text without a dot is no column: it can be the type in a polymorphic link.
                _ => {
                    Texts(&|name| self.of(name).filter(|_| name.contains('.'))).visit_item_mut(item)
                }
            }
            let is_owners = key.get() == "owners";
            if let Some(lines) = item.as_table_like_mut()
                && (is_owners || ["links", "labels", "personal"].contains(&key.get()))
            {
                if is_owners {
                    self.apply_to_lines(lines);
                }
                self.apply_to_keys(lines);
            }
        }
    }

    fn apply_to_lines(&self, owners: &mut dyn TableLike) {
        for (table, line) in owners.iter_mut() {
            let keys = line.as_table_like_mut().into_iter();
            for (key, names) in keys.flat_map(|line| line.iter_mut()) {
                if ["column", "via", "columns"].contains(&key.get()) {
                    Texts(&|name| self.column(table.get(), name)).visit_item_mut(names);
                }
            }
        }
    }

    fn apply_to_keys(&self, lines: &mut dyn TableLike) {
        let names: BTreeSet<String> = lines.iter().map(|(name, _)| name.to_owned()).collect();
        for name in names {
            let Some(new) = self.of(&name).filter(|new| !lines.contains_key(new)) else {
                continue;
            };
            let comments = lines.key(&name).map(|key| key.leaf_decor().clone());
            let key = Key::new(new).with_leaf_decor(comments.unwrap_or_default());
            let line = lines.remove(&name).unwrap_or(Item::None);
            lines.entry_format(&key).or_insert(line);
        }
    }

    fn column(&self, table: &str, name: &str) -> Option<String> {
        let new = self.0.get(&format!("{table}.{name}"))?;
        Some(new[table.len() + 1..].to_owned())
    }
}

/// Replaces each text for which a function has a new one.
struct Texts<'a>(&'a dyn Fn(&str) -> Option<String>);

impl VisitMut for Texts<'_> {
    fn visit_string_mut(&mut self, text: &mut Formatted<String>) {
        if let Some(Value::String(mut new)) = self.0(text.value()).map(Value::from) {
            *new.decor_mut() = text.decor().clone();
            *text = new;
        }
    }
}
