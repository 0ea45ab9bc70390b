//! The `[labels]` of a map: the names that a tenant reads in place of those of tables, columns and coded values.

use std::fmt;

use protocol::manifest::Label;
use serde::{Deserialize, Deserializer, de};
use tables::schema::{Schema, Table};

use super::Map;

/// Languages of the reader.
const LANGUAGES: [&str; 2] = ["en", "fr"];
/// Maximum number of characters in a label.
const LEN_MAX: usize = 80;

#[derive(Clone, Debug)]
pub struct LabelLine(Label);

/// Part of a table that a line names.
pub enum Labelled<'a> {
    Table,
    Column(&'a str),
    Value { column: &'a str, value: &'a str },
}

impl Map {
    /// Returns all that has a label. A later entry outranks an earlier one: a name outranks a pattern, and a long pattern a short one.
    pub(crate) fn labelled<'a>(
        &'a self,
        schema: &'a Schema,
    ) -> Vec<(&'a Table, Labelled<'a>, &'a Label)> {
        let mut lines = Vec::from_iter(self.labels.iter().flatten());
        lines.sort_by_key(|(key, _)| (!is_pattern(split_value(key).0), key.len()));
        let mut all = Vec::new();
        for (key, LabelLine(label)) in lines {
            all.extend(
                find(schema, key)
                    .into_iter()
                    .map(|(table, part)| (table, part, label)),
            );
        }
        all
    }

    pub(super) fn unused_labels(&self, schema: &Schema) -> Vec<String> {
        let keys = self.labels.iter().flatten().map(|(key, _)| key);
        keys.filter(|key| find(schema, key).is_empty())
            .cloned()
            .collect()
    }
}

/// Finds `TABLE`, `TABLE.COLUMN` or `TABLE.COLUMN=VALUE`.
fn find<'a>(schema: &'a Schema, key: &'a str) -> Vec<(&'a Table, Labelled<'a>)> {
    let tables = |name: &str| {
        if is_pattern(name) {
            schema.matching(name)
        } else {
            schema.named(name)
        }
    };
    let (name, value) = split_value(key);
    let mut found = Vec::from_iter(
        tables(key)
            .into_iter()
            .map(|table| (table, Labelled::Table)),
    );
    let Some((table, column)) = name.rsplit_once('.') else {
        return found;
    };
    for table in tables(table) {
        let stored = table.column(column).ok().map(|at| &table.columns[at].name);
        let mut generated = schema.generated(table).map(|own| &own.name);
        if let Some(column) =
            stored.or_else(|| generated.find(|own| own.eq_ignore_ascii_case(column)))
        {
            found.push((
                table,
                value.map_or(Labelled::Column(column), |value| Labelled::Value {
                    column,
                    value,
                }),
            ));
        }
    }
    found
}

fn split_value(key: &str) -> (&str, Option<&str>) {
    key.split_once('=')
        .map_or((key, None), |(name, value)| (name, Some(value)))
}

fn is_pattern(name: &str) -> bool {
    name.contains(['*', '?', '[', '{'])
}

impl<'de> Deserialize<'de> for LabelLine {
    fn deserialize<D: Deserializer<'de>>(line: D) -> Result<Self, D::Error> {
        line.deserialize_any(LabelVisitor).map(Self)
    }
}

struct LabelVisitor;

impl<'de> de::Visitor<'de> for LabelVisitor {
    type Value = Label;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a label such as \"Orders\" or { en = \"Orders\", fr = \"Commandes\" }")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Label, E> {
        Ok([(String::new(), checked::<E>(text)?)].into())
    }

    fn visit_map<A: de::MapAccess<'de>>(self, mut table: A) -> Result<Label, A::Error> {
        let mut label = Label::new();
        while let Some(language) = table.next_key::<String>()? {
            if !LANGUAGES.contains(&language.as_str()) {
                return Err(de::Error::custom(format!(
                    "{language:?} is not `en` or `fr`; the key of a column needs quotes, as in \"orders.total\""
                )));
            }
            label.insert(
                language,
                checked::<A::Error>(&table.next_value::<String>()?)?,
            );
        }
        if label.is_empty() {
            return Err(de::Error::invalid_length(0, &self));
        }
        Ok(label)
    }
}

fn checked<E: de::Error>(text: &str) -> Result<String, E> {
    let text = text.trim();
    if text.is_empty() || text.chars().count() > LEN_MAX || text.contains(char::is_control) {
        return Err(E::custom(format!(
            "a label is one line of 1 to {LEN_MAX} characters"
        )));
    }
    Ok(text.to_owned())
}
