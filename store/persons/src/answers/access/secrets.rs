//! Leaves the secrets out of the rows of a person.

use std::{borrow::Cow, collections::BTreeSet, convert::Infallible};

use tables::{
    rows::Value,
    schema::{Schema, Table},
};

use crate::finding::map::TableRule;
use owners::{
    PrivacyError,
    detect::column_name::has_word,
    input::Row,
    map::{Map, Reference},
    model::{
        Model,
        names::words,
        secret_texts,
        secrets::{self, is_secret_member, may_grant_access},
    },
    schema::{Array, hstore},
};

/// Last words in the names of the two columns of a setting, as in `meta_key` and `meta_value`.
const KEYS: &str = "key k var name setting option code field attribute property param parameter";
const VALUES: &str = "value val v";

/// The secrets of one table.
pub(super) struct Secrets {
    /// Columns that are left out.
    pub(super) columns: BTreeSet<usize>,
    /// Columns that the map calls not secret.
    spared: BTreeSet<usize>,
    /// Columns with the names of settings, and those with their values.
    keys: Vec<usize>,
    values: Vec<usize>,
    /// Columns of which some values are left out, or parts of them.
    pub(super) redacted: BTreeSet<usize>,
}

impl Secrets {
    pub(super) fn new(
        schema: &Schema,
        model: &Model<'_>,
        map: &Map,
        references: &[Reference],
        table: &Table,
        rule: &TableRule,
    ) -> Self {
        let named = map
            .not_secret
            .iter()
            .flat_map(|name| schema.columns_named(name));
        let spared: BTreeSet<usize> = named
            .filter(|(own, _)| own.index == table.index)
            .map(|(_, column)| column)
            .collect();
        let all = || (0..table.columns.len()).filter(|column| !spared.contains(column));
        let is_secret = |table, column| {
            model.secret(table, column).is_some() || may_grant_access(table, column)
        };
        let mut columns: BTreeSet<usize> =
            all().filter(|&column| is_secret(table, column)).collect();
        columns.extend(&rule.hidden);
        // A reference to a token is a copy of the token.
        for reference in references
            .iter()
            .filter(|reference| reference.child.table == table.index && reference.path.is_none())
        {
            let key = &reference.parents[0];
            let pairs = reference.child.columns.iter().zip(&key.columns);
            let copies = pairs.filter(|(own, other)| {
                !spared.contains(own) && is_secret(&schema.tables[key.table], **other)
            });
            columns.extend(copies.map(|(own, _)| own));
        }
        let column_words = |column: &usize| words(&table.columns[*column].name);
        Self {
            keys: all()
                .filter(|column| {
                    column_words(column)
                        .last()
                        .is_some_and(|last| has_word(KEYS, last))
                })
                .collect(),
            values: all()
                .filter(|column| {
                    column_words(column)
                        .iter()
                        .any(|word| has_word(VALUES, word))
                })
                .collect(),
            columns,
            spared,
            redacted: BTreeSet::new(),
        }
    }

    /// Returns a value without the secrets in it. The value of a secret setting becomes NULL.
    pub(super) fn value<'r>(
        &mut self,
        row: Row<'r>,
        column: usize,
    ) -> Result<Option<Value<'r>>, PrivacyError> {
        let value = row.value(column)?;
        let Some(value) = value.clone().filter(|_| !self.spared.contains(&column)) else {
            return Ok(value);
        };
        for &key in self
            .keys
            .iter()
            .filter(|key| **key != column && self.values.contains(&column))
        {
            if row
                .value(key)?
                .is_some_and(|name| is_secret_member(&name.text))
            {
                self.redacted.insert(column);
                return Ok(None);
            }
        }
        let domain = &row.table.columns[column].domain;
        let cleaned = match () {
            () if domain.is_map() => hstore::to_json(&value.text)
                .and_then(|json| hstore::from_json(&without_secrets(&json)?)),
            () if domain.element.is_some() => in_array(&value.text),
            () => without_secrets(&value.text),
        };
        self.redacted.extend(cleaned.is_some().then_some(column));
        Ok(Some(match cleaned {
            Some(text) => Value::new(value.kind, text),
            None => value,
        }))
    }
}

/// Removes the secret members of JSON, and the secrets in text. Returns `None` if there are none.
fn without_secrets(text: &str) -> Option<String> {
    let cleaned = secrets::without_secrets(text);
    secret_texts::without_secrets(cleaned.as_deref().unwrap_or(text)).or(cleaned)
}

/// Removes the secrets from the elements of an array of PostgreSQL. Returns `None` if they have none.
fn in_array(text: &str) -> Option<String> {
    let array = Array::parse(text)?;
    array.elements().find_map(without_secrets)?;
    let clean = |element| {
        Ok::<_, Infallible>(Some(
            without_secrets(element).map_or(Cow::Borrowed(element), Cow::Owned),
        ))
    };
    array.map(clean).ok()
}
