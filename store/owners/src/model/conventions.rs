//! Conventions of frameworks. `docs/conventions.md` describes their files.

use std::{collections::BTreeMap, sync::LazyLock};

use serde::Deserialize;

use super::TableKind;
use crate::{detect::column_name::has_word, toml_file::from_toml};

/// Name and text of each file.
const FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/conventions.rs"));

/// Words in the names of the columns in which tools record their migrations.
const MIGRATION_WORDS: &str = "id version versions name file filename script scriptname statements rollback description type \
    migration schema schemaversionsid batch rank number hash checksum md5 idempotency key dirty success status lock upgraded is \
    applied apply executed execution installed inserted created updated run at on by time timestamp date duration ms rowid";

static FRAMEWORKS: LazyLock<Vec<Framework>> = LazyLock::new(|| {
    let parse = |(name, text): &(&str, &str)| {
        from_toml(text).unwrap_or_else(|problem| panic!("conventions/{name}: {problem}"))
    };
    FILES.iter().map(parse).collect()
});

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Framework {
    name: String,
    #[serde(default)]
    table: Vec<TableConvention>,
    #[serde(default)]
    polymorphic: Vec<PairConvention>,
}

/// A `[[table]]` table.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub(super) struct TableConvention {
    names: Vec<String>,
    with: Vec<String>,
    /// Applications use the names too, so each column must look like one of a list of migrations.
    only_migrations: bool,
    pub(super) kind: Option<TableKind>,
    pub(super) structure: Vec<String>,
    pub(super) password: Vec<String>,
    pub(super) secret: Vec<String>,
    pub(super) not_secret: Vec<String>,
    pub(super) not_references: Vec<String>,
    pub(super) identifiers: Vec<String>,
    pub(super) worked_on: Vec<String>,
    /// `TABLE.COLUMN` of the parent, by column.
    pub(super) references: BTreeMap<String, String>,
}

/// A `[[polymorphic]]` table.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PairConvention {
    key: String,
    #[serde(rename = "type")]
    type_column: String,
    /// Table whose rows are the types.
    pub(super) types: Option<String>,
    /// Columns of that table that together name the parent's table.
    #[serde(default)]
    pub(super) name: Vec<String>,
}

/// Convention that applies to a table, with the name of its framework.
pub(super) type Applied = (&'static str, &'static TableConvention);

/// Returns the conventions for a table. All names are in lower case with underscores.
pub(super) fn of_table(name: &str, columns: &[String]) -> Vec<Applied> {
    let has_column = |pattern: &String| {
        let mut names = columns.iter();
        names.any(|column| wildcard(pattern, column).is_some())
    };
    let lists_migrations = || {
        let mut words = columns.iter().flat_map(|column| column.split('_'));
        words.all(|word| has_word(MIGRATION_WORDS, word))
    };
    let all = FRAMEWORKS.iter().flat_map(|framework| {
        let tables = framework.table.iter();
        tables.map(|table| (framework.name.as_str(), table))
    });
    all.filter(|(_, table)| {
        (table.names.is_empty() || is_listed(&table.names, name))
            && table.with.iter().all(has_column)
            && (!table.only_migrations || lists_migrations())
    })
    .collect()
}

/// Returns the column with the type of the parent, if a key is part of a polymorphic pair.
pub(super) fn pair(
    key: &str,
    position: impl Fn(&str) -> Option<usize>,
) -> Option<(usize, &'static PairConvention)> {
    let mut pairs = FRAMEWORKS
        .iter()
        .flat_map(|framework| &framework.polymorphic);
    pairs.find_map(|pair| {
        let start = wildcard(&pair.key, key)?;
        Some((position(&pair.type_column.replace('*', start))?, pair))
    })
}

pub(super) fn is_listed(patterns: &[String], name: &str) -> bool {
    let mut patterns = patterns.iter();
    patterns.any(|pattern| wildcard(pattern, name).is_some())
}

/// Returns the text in place of the `*` of a pattern, or `None` if the name does not match.
fn wildcard<'a>(pattern: &str, name: &'a str) -> Option<&'a str> {
    match pattern.split_once('*') {
        Some((start, end)) => name.strip_prefix(start)?.strip_suffix(end),
        None => (pattern == name).then_some(""),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::names::snake;

    #[test]
    fn each_name_in_the_files_can_match() {
        assert_eq!(FRAMEWORKS.len(), FILES.len());
        for table in FRAMEWORKS.iter().flat_map(|framework| &framework.table) {
            let lists = [
                &table.names,
                &table.with,
                &table.structure,
                &table.password,
                &table.secret,
                &table.not_secret,
                &table.not_references,
                &table.identifiers,
                &table.worked_on,
            ];
            for name in lists.into_iter().flatten().chain(table.references.keys()) {
                let example = name.replacen('*', "x", 1);
                assert_eq!(snake(&example), example);
            }
            assert!(table.references.values().all(|to| to.contains('.')));
            let is_limited = !(table.names.is_empty() && table.with.is_empty());
            assert!(is_limited || table.kind.is_none(), "{table:?}");
        }
    }
}
