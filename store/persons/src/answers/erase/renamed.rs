//! Gives an entry the rule for a table under its earlier names. Without it, a restore could only guess that the table is personal.

use serde_json::{Map as Object, Value, json};
use tables::schema::{Schema, Table};

use super::{delivered::Note, entry_map, list::Erasure, origin::Exports};
use crate::finding::{map::Treatment, search::Search};
use owners::{PrivacyError, toml_file::from_toml};

/// Table as some deliveries have it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct OldTable {
    pub(super) name: String,
    key: Vec<String>,
    identifiers: Vec<String>,
    referring: Vec<(usize, String)>,
    /// Position of the table that has its rows now.
    pub(super) heir: Option<usize>,
}

impl OldTable {
    pub(super) fn of(note: &Note, heir: Option<usize>) -> Self {
        Self {
            name: note.shape.table.clone(),
            key: note.shape.key.clone(),
            identifiers: note.identity_columns(),
            referring: note.shape.referring.iter().cloned().collect(),
            heir,
        }
    }

    fn has_same_name(&self, schema: &Schema) -> bool {
        self.heir
            .is_some_and(|at| schema.tables[at].name() == self.name)
    }

    /// Returns true if the main entry needs the rule. Without it, that entry would take rows of others for lack of their earlier
    /// `via`, or make older releases leave out rows that the map keeps.
    pub(super) fn is_for_main(&self, search: &Search<'_>) -> bool {
        let treatment = self
            .heir
            .and_then(|at| search.map.rules[at].as_ref()?.treatment);
        self.has_same_name(&search.schema)
            || matches!(treatment, Some(Treatment::Keep | Treatment::Overwrite))
    }

    /// Returns the earlier name of a referring column of `heir`, if it was renamed.
    fn earlier_name(&self, heir: &Table, column: &str) -> Option<&str> {
        let position = heir.column(column).ok()?;
        let (_, name) = self.referring.iter().find(|(at, _)| *at == position)?;
        let is_new = self.referring.iter().all(|(_, own)| own != column);
        (is_new && heir.column(name).is_err()).then_some(name.as_str())
    }

    /// Returns true if the present map has the right names for the table.
    pub(super) fn is_current(&self, schema: &Schema) -> bool {
        self.heir.map(|at| &schema.tables[at]).is_some_and(|table| {
            table.name() == self.name
                && self
                    .key
                    .iter()
                    .chain(&self.identifiers)
                    .chain(self.referring.iter().map(|(_, name)| name))
                    .all(|name| table.column(name).is_ok())
        })
    }
}

/// Returns the `main` entry with rules for some tables. It goes beside that entry, under which they keep their proposed rules.
pub(super) fn erasure(
    schema: &Schema,
    tables: &[&OldTable],
    main: &Erasure,
) -> Result<Erasure, PrivacyError> {
    let mut map: Object<String, Value> = from_toml(&main.map)?;
    let mut rules = map
        .get("personal")
        .and_then(Value::as_object)
        .cloned()
        .unwrap_or_default();
    for old in tables {
        let heir = old.heir.map(|at| &schema.tables[at]);
        let present =
            heir.and_then(|heir| rules.iter().find(|(name, _)| is_named(schema, name, heir)));
        let (name, rule) = match present {
            Some((name, rule)) if heir.is_some_and(|heir| heir.name() == old.name) => {
                (name.clone(), rule.clone())
            }
            Some((_, rule)) => (old.name.clone(), rule.clone()),
            // The map says that the rows are not personal.
            None if heir.is_some() => continue,
            None => (old.name.clone(), json!({})),
        };
        let rule = rules.entry(name).or_insert(rule);
        if rule["shared"] != true {
            let mut names = rule["identifiers"].as_array().cloned().unwrap_or_default();
            names.retain(|name| !old.identifiers.iter().any(|own| name == own));
            names.extend(old.identifiers.iter().map(|name| json!(name)));
            rule["identifiers"] = names.into();
        }
        if let (Some(heir), Some(Value::Array(via))) = (heir, rule.get_mut("via")) {
            let earlier = Vec::from_iter(
                via.iter()
                    .filter_map(|name| old.earlier_name(heir, name.as_str()?)),
            );
            via.extend(earlier.into_iter().map(Value::from));
        }
        if let (Some(heir), Some(Value::Array(references))) = (heir, map.get_mut("reference")) {
            // A restore drops the references that do not fit its schema.
            for mut reference in references.clone() {
                for end in ["from", "to"] {
                    rename(schema, heir, old, &mut reference[end]);
                }
                if !references.contains(&reference) {
                    references.push(reference);
                }
            }
        }
    }
    map.insert("personal".to_owned(), rules.into());
    Ok(Erasure {
        map: entry_map::to_text(&map)?,
        tables: main.tables.clone(),
        person: main.person.clone(),
        exports: Exports::default(),
        tenant: main.tenant.clone(),
        files: main.files.clone(),
    })
}

fn is_named(schema: &Schema, name: &str, table: &Table) -> bool {
    schema
        .named(name)
        .iter()
        .any(|one| one.index == table.index)
}

/// Gives one `TABLE.COLUMN` of `heir`, or a list of them, the names that `old` has.
fn rename(schema: &Schema, heir: &Table, old: &OldTable, labels: &mut Value) {
    if let Value::Array(labels) = labels {
        for label in labels {
            rename(schema, heir, old, label);
        }
    } else if let Some((table, column)) = labels.as_str().and_then(|label| label.rsplit_once('.'))
        && is_named(schema, table, heir)
    {
        let mut keys = heir.primary.iter().zip(&old.key);
        let key = keys.find(|(at, _)| heir.column(column).ok() == Some(**at));
        *labels = format!(
            "{}.{}",
            old.name,
            key.map(|(_, name)| name.as_str())
                .or_else(|| old.earlier_name(heir, column))
                .unwrap_or(column)
        )
        .into();
    }
}
