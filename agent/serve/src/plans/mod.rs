//! Reads and edits the text of `plans.toml`. Edits keep comments, and keys that the API does not have.

mod settings;

use std::{collections::BTreeMap, iter::zip, path::Path};

use serde_json::{Map, Value, json};
use toml_edit::{DocumentMut, Item, TableLike};

pub(crate) use self::settings::PlanSettings;
use crate::{
    config::parse_toml,
    error::{Refusal, Result},
    options::{Options, is_empty, member},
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
    let plan = |(name, table): (String, Value)| {
        let settings = read_settings(&table).map_err(|error| {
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
    let mut old = parse(text)?.remove(name).unwrap_or_default();
    let mut document: DocumentMut = text.parse().expect("it was just parsed");
    let keys = |plan: &Plan| {
        let mut keys = json!(plan.settings);
        keys["restricted"] = json!(plan.is_restricted);
        keys["verify"]["keyless"] = json!(!has_identity && !plan.settings.verify.is_empty());
        keys
    };
    match new.cloned() {
        Some(mut new) => {
            for ((_, old), (_, new)) in zip(old.settings.stages(), new.settings.stages()) {
                Options::retain_changes(old, new);
            }
            update(document.as_table_mut(), name, &keys(&old), &keys(&new));
        }
        None => drop(document.remove(name)),
    }
    Ok(document.to_string())
}

/// Reads the keys of a plan that the API has. The file also allows a text for a list, and a number for a text.
fn read_settings(table: &Value) -> Result<PlanSettings, String> {
    let text = |value: &Value| match value {
        Value::Number(number) => json!(number.to_string()),
        other => other.clone(),
    };
    let mut keys = json!(PlanSettings::default());
    for name in ["car", "hook_timeout", "every", "changes"] {
        if !member(table, name).is_null() {
            keys[name] = Value::Null;
        }
    }
    for (name, value) in keys.as_object_mut().into_iter().flatten() {
        *value = match (&*value, member(table, name)) {
            (Value::Object(_), _) | (_, Value::Null) => continue,
            (Value::Array(_), Value::Array(items)) => items.iter().map(text).collect(),
            (Value::Array(_), item) => json!([text(item)]),
            (_, item) => text(item),
        };
    }
    let mut settings: PlanSettings =
        serde_json::from_value(keys).map_err(|error| error.to_string())?;
    for (name, options) in settings.stages() {
        options.read_table(&table[name])?;
    }
    Ok(settings)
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

    #[test]
    fn options_of_the_operator_change_only_if_they_are_named() {
        let text = "[a]\nsources = ['/x']\nexport = { level = 9, pad = true }\nforget = { keep-last = 3, keep-tag = 'x' }\n";
        let edited = |export: Value, forget: Value| {
            let settings = json!({ "sources": ["/x"], "export": export, "forget": forget });
            let plan = Plan {
                settings: serde_json::from_value(settings).unwrap(),
                is_restricted: false,
            };
            parse_toml::<Value>(
                Path::new(FILE),
                &edit(text, "a", Some(&plan), true).unwrap(),
            )
            .unwrap()["a"]
                .take()
        };
        let changed = edited(
            json!({ "pad": false, "trim": true }),
            json!({ "keep_last": 4 }),
        );
        assert_eq!(changed["export"], json!({ "level": 9, "trim": true }));
        assert_eq!(
            changed["forget"],
            json!({ "keep-last": 4, "keep-tag": "x" })
        );
        // The console sends back what it has read. Alone, that rule would forget all other snapshots.
        assert!(edited(json!({}), json!({ "keep_tag": ["x"] }))["forget"].is_null());

        let text = "[a]\nsources = ['/x']\npin = { kubo-auth = '/k', wait = '1h' }\n";
        let settings = json!({ "sources": ["/x"], "pin": { "kubo_auth": null } });
        let mut plan = parse(text).unwrap().remove("a").unwrap();
        plan.settings = serde_json::from_value(settings).unwrap();
        let changed = edit(text, "a", Some(&plan), true).unwrap();
        assert!(changed.contains("wait") && !changed.contains("kubo-auth"));
    }
}
