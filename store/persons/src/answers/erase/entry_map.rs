//! Writes a map for the list of erasures, with only the keys that the browser reader knows.

use std::collections::BTreeSet;

use serde_json::{Map as Object, Value, json};
use tables::schema::Schema;

use crate::{
    StoredMap, failure,
    finding::{map::all_references, ownership::Ownership, search::Search},
};
use owners::{
    PrivacyError,
    detect::column_name::has_word,
    map::{Key, Map, Reference},
    model::Model,
    toml_file::from_toml,
};

const KNOWN_KEYS: &str = "database variable tenant not-tenant shared exclude framework reference secret not-secret open \
                          personal not-personal files";
/// Form that `personal-without` can have in a stored entry.
const MARKED_RULE: &str = "\n#+ personal-without = ";

/// Returns the text for an entry. If the search is limited, the references in it give each row the same tenant as the owners.
pub(super) fn encode(stored: &StoredMap, search: &Search<'_>) -> Result<String, PrivacyError> {
    let mut keys: Object<String, Value> = from_toml(&stored.text)?;
    let count = keys.len();
    keys.retain(|key, _| has_word(KNOWN_KEYS, key));
    let map = &stored.map;
    if keys.len() == count && stored.plan.is_none() {
        return Ok(stored.text.clone());
    }
    let ownership = search
        .tenants
        .ownership
        .as_ref()
        .filter(|_| search.tenants.is_limited());
    if let Some(tenant) = &map.tenant {
        keys.insert("tenant".to_owned(), json!(tenant));
    }
    if map.has_owners() || !map.links.is_empty() || stored.plan.is_some() {
        keys.insert(
            "reference".to_owned(),
            references(map, search, ownership)?.into(),
        );
    }
    if let Some(ownership) = ownership {
        keys.insert(
            "not-tenant".to_owned(),
            json!(namesakes(&search.schema, ownership)),
        );
    }
    let lines = map.owners.iter().flatten();
    for (table, line) in lines.filter(|(_, line)| !line.when.is_empty()) {
        if let Some(rule) = keys.get_mut("personal").and_then(|all| all.get_mut(table)) {
            rule["tenants-when"] = json!(line.when);
        }
    }
    to_text(&keys)
}

pub(super) fn decode(text: &str) -> Result<Map, PrivacyError> {
    Ok(from_toml(
        &text.replace(MARKED_RULE, "\npersonal-without = "),
    )?)
}

/// Returns TOML with a line for each key of a rule.
pub(super) fn to_text(keys: &Object<String, Value>) -> Result<String, PrivacyError> {
    toml_edit::ser::to_string_pretty(keys).map_err(|cause| {
        failure(
            format!("cannot write the map for the list of erasures: {cause}"),
            "check the map with `souverain subject map`",
        )
    })
}

fn references(
    map: &Map,
    search: &Search<'_>,
    ownership: Option<&Ownership>,
) -> Result<Vec<Value>, PrivacyError> {
    let schema = &search.schema;
    let mut all = Vec::new();
    for reference in all_references(map, schema)?.references {
        let child = &reference.child;
        let is_via = search.map.rules[child.table]
            .as_ref()
            .is_some_and(|rule| child.columns.iter().any(|column| rule.via.contains(column)));
        let is_owned = match ownership {
            Some(ownership) if !is_via => ownership.owns(&reference),
            _ => reference.is_owned,
        };
        if !(reference.is_constraint && is_owned) {
            all.push(declare(schema, &reference, is_owned));
        }
    }
    if ownership.is_some() {
        // A restore guesses the references of undeclared columns. No row meets the condition of these declarations.
        let mut unexplained = map.clone();
        unexplained.links.clear();
        for guess in Model::new(schema, &unexplained)?.guesses {
            let column = &schema.tables[guess.child.0].columns[guess.child.1].name;
            let ends = guess.reference;
            all.push(
                json!({ "from": ends.from, "to": ends.to, "when": { column: "" }, "owned": false }),
            );
        }
    }
    // Each partition has the references of its table.
    let mut seen = BTreeSet::new();
    all.retain(|reference| seen.insert(reference.to_string()));
    Ok(all)
}

fn declare(schema: &Schema, reference: &Reference, is_owned: bool) -> Value {
    let labels = |key: &Key| {
        Vec::from_iter(
            key.columns
                .iter()
                .map(|&column| schema.tables[key.table].label(column)),
        )
    };
    let mut declared = json!({ "from": labels(&reference.child), "to": labels(&reference.parents[0]), "owned": is_owned });
    if let Some(path) = &reference.path {
        declared["path"] = path.to_string().into();
    }
    for (column, value) in &reference.when {
        declared["when"][&schema.tables[reference.child.table].columns[*column].name] =
            value.as_str().into();
    }
    declared
}

/// Returns the columns that have the name of a tenant column, but give no ownership.
fn namesakes(schema: &Schema, ownership: &Ownership) -> BTreeSet<String> {
    let tables = schema.tables.iter().zip(&ownership.columns);
    let names: BTreeSet<&String> = tables
        .clone()
        .filter_map(|(table, own)| {
            Some(&table.columns[own.filter(|&own| table.primary != [own])?].name)
        })
        .collect();
    let mut labels = BTreeSet::new();
    for (table, own) in tables {
        let columns = names.iter().filter_map(|name| table.column(name).ok());
        labels.extend(
            columns
                .filter(|&column| Some(column) != *own)
                .map(|column| table.label(column)),
        );
    }
    labels
}
