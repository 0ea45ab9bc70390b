//! Reads and edits the text of `plans.toml`. Edits keep comments, and keys that the API does not have.

mod settings;

use std::{collections::BTreeMap, path::Path};

use serde_json::{Map, Value, json};
use toml_edit::{DocumentMut, Item, TableLike};

pub(crate) use self::settings::{
    ExportOptions, KeepRules, PinOptions, PlanSettings, RowFilter, row_filter,
};
use crate::{
    config::parse_toml,
    error::{Refusal, Result},
};

pub(crate) const FILE: &str = "plans.toml";

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Plan {
    pub(crate) settings: PlanSettings,
    /// The plan may use only the roots and URLs of its tenant, who may change it.
    pub(crate) is_restricted: bool,
}

/// Returns the plans in the text of a file, by name.
pub fn parse(text: &str) -> Result<BTreeMap<String, Plan>> {
    let tables: Map<String, Value> = parse_toml(Path::new(FILE), text)?;
    let template = json!(PlanSettings::default());
    let plan = |(name, table): (String, Value)| {
        let settings = serde_json::from_value(pick("", &template, &table));
        let settings = settings.map_err(|error| {
            Refusal::Invalid.with(
                format!("the plan {name} is invalid: {error}"),
                "`souverain plan check` names the line",
            )
        })?;
        Ok((
            name,
            Plan {
                settings,
                is_restricted: table["restricted"] == true,
            },
        ))
    };
    tables.into_iter().map(plan).collect()
}

/// Returns the text with a plan added, changed or removed. In a home without an identity, plans verify without a key.
pub fn edit(text: &str, name: &str, new: Option<&Plan>, has_identity: bool) -> Result<String> {
    let old = parse(text)?.remove(name).unwrap_or_default();
    let mut document: DocumentMut = text.parse().expect("it was just parsed");
    let keys = |plan: &Plan| {
        let mut keys = json!(plan.settings);
        keys["restricted"] = json!(plan.is_restricted);
        keys["verify"]["keyless"] = json!(!has_identity && plan.settings.verify.sample.is_some());
        keys
    };
    match new {
        Some(new) => update(document.as_table_mut(), name, &keys(&old), &keys(new)),
        None => drop(document.remove(name)),
    }
    Ok(document.to_string())
}

/// Returns the part of `value` that has the keys of `template`. The file also allows a text for a list or a number.
fn pick(key: &str, template: &Value, value: &Value) -> Value {
    let is_count = key.starts_with("keep_") && key != "keep_within";
    match (template, value) {
        (_, Value::Null) => template.clone(),
        (Value::Object(members), _) => {
            let member = |key: &String| value.get(key.replace('_', "-")).unwrap_or(&value[key]);
            members
                .iter()
                .map(|(key, template)| (key.clone(), pick(key, template, member(key))))
                .collect()
        }
        (Value::Array(_), Value::Array(items)) => items
            .iter()
            .map(|item| pick(key, &Value::Null, item))
            .collect(),
        (Value::Array(_), item) => json!([pick(key, &Value::Null, item)]),
        (_, Value::String(text)) if is_count => text.parse().unwrap_or_else(|_| value.clone()),
        (_, Value::Number(number)) if !is_count => json!(number.to_string()),
        _ => value.clone(),
    }
}

/// Changes the value of a key where `new` differs from `old`.
fn update(table: &mut dyn TableLike, key: &str, old: &Value, new: &Value) {
    let item = match new {
        _ if old == new => return,
        // The operator may have set other options of an export, such as recipients.
        _ if is_empty(new) && key != "export" => return drop(table.remove(key)),
        Value::Object(members) => {
            let inner = table
                .entry(key)
                .or_insert_with(|| match old.get("sources") {
                    Some(_) => toml_edit::table(),
                    None => toml_edit::value(toml_edit::InlineTable::new()),
                });
            let Some(inner) = inner.as_table_like_mut() else {
                return;
            };
            for (member, new) in members {
                let key = if inner.contains_key(member) {
                    member.clone()
                } else {
                    member.replace('_', "-")
                };
                update(inner, &key, &old[member], new);
            }
            return;
        }
        Value::Array(items) => Item::Value(items.iter().filter_map(Value::as_str).collect()),
        Value::String(text) => toml_edit::value(text),
        other => other
            .as_i64()
            .map_or(toml_edit::value(true), toml_edit::value),
    };
    match table.get_mut(key) {
        Some(existing) => *existing = item,
        None => drop(table.insert(key, item)),
    }
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::Array(items) => items.is_empty(),
        Value::Object(members) => members.values().all(is_empty),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn edits_keep_comments_and_other_keys() {
        let text = "# Shop\n[a]\n# Uploads\nsources = '/old'\nmax_age = '2d'\n[a.export]\nlevel = 9\ntag = 7\n[a.forget]\nkeep-last = '3'\n";
        let mut plan = parse(text).unwrap().remove("a").unwrap();
        assert_eq!(edit(text, "a", Some(&plan), true).unwrap(), text);
        plan.settings = serde_json::from_value(
            json!({ "sources": ["/new"], "max_age": "3d", "verify": { "sample": "5%" } }),
        )
        .unwrap();
        assert_eq!(
            edit(text, "a", Some(&plan), false).unwrap(),
            "# Shop\n[a]\n# Uploads\nsources = [\"/new\"]\nmax_age = \"3d\"\nverify = { keyless = true, sample = \"5%\" }\n[a.export]\nlevel = 9\n"
        );
    }
}
