//! Writes a proposed map, with the reason beside each line.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    fmt::Write,
};

use tables::schema::Schema;
use toml_edit::{DocumentMut, Item, RawString, Value};

use crate::{error::printable, map::Map};

const HEADER: &str =
    "# Map for the exports of tenants. Check each line: docs/map.md describes the keys.\n";

/// Names, each with its reason.
#[derive(Debug, Default)]
pub(super) struct Entries(BTreeMap<String, String>);

/// Content of a map.
#[derive(Debug, Default)]
pub(super) struct Lines {
    pub(super) open: Entries,
    pub(super) shared: Entries,
    pub(super) exclude: Entries,
    pub(super) secret: Entries,
    pub(super) not_tenant: Entries,
    /// New `[[reference]]` tables.
    pub(super) references: String,
}

impl Entries {
    /// Lists the entries of the given map, which have no reason here.
    fn given(names: &[String]) -> Self {
        Self(
            names
                .iter()
                .map(|name| (name.clone(), String::new()))
                .collect(),
        )
    }

    pub(super) fn add(&mut self, name: &str, reason: &str) {
        self.0
            .entry(name.to_owned())
            .or_insert_with(|| reason.to_owned());
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the tables that the entries name, alone or with a column.
    pub(super) fn tables<'a>(&self, schema: &'a Schema) -> BTreeSet<&'a str> {
        let names = self
            .0
            .keys()
            .flat_map(|name| [name.as_str(), name.rsplit_once('.').unwrap_or_default().0]);
        names
            .filter_map(|name| Some(schema.named(name).first()?.name()))
            .collect()
    }
}

impl Lines {
    pub(super) fn new(map: &Map) -> Self {
        Self {
            open: Entries::given(&map.open),
            shared: Entries::given(&map.shared),
            exclude: Entries::given(&map.exclude),
            secret: Entries::given(&map.secret),
            not_tenant: Entries::given(&map.not_tenant),
            references: String::new(),
        }
    }

    /// Returns true if a table has a line of its own.
    pub(super) fn lists(&self, table: &str) -> bool {
        self.shared.0.contains_key(table) || self.exclude.0.contains_key(table)
    }

    /// Returns the map. It ends with the other keys of the `given` one, unchanged. `tables` are those that need no entry.
    pub(super) fn to_toml(
        &self,
        given: &str,
        tenant: Option<(String, &str)>,
        tables: &Entries,
    ) -> String {
        // The request has the same map, so the text is valid.
        let mut rest: DocumentMut = given.parse().unwrap_or_default();
        let mut text = format!("{HEADER}#\n# These tables need no entry:\n");
        let width = tables
            .0
            .keys()
            .map(|name| name.chars().count())
            .max()
            .unwrap_or_default();
        for (name, reason) in &tables.0 {
            let _ = writeln!(
                text,
                "#   {:width$}  {}",
                printable(name),
                printable(reason)
            );
        }
        text.push('\n');
        let chosen = (rest.remove("tenant")).and_then(|item| Some(item.as_str()?.to_owned()));
        let chosen = chosen.filter(|key| tenant.as_ref().is_none_or(|(found, _)| found != key));
        if let Some((key, reason)) = chosen.map(|key| (key, "from the given map")).or(tenant) {
            let _ = writeln!(text, "tenant = {}  # {reason}", Value::from(key));
        }
        for (key, entries, meaning) in [
            (
                "open",
                &self.open,
                "Declare a [[reference]] for each of these, or share or exclude its table. Then remove the line.",
            ),
            (
                "shared",
                &self.shared,
                "Each tenant gets all rows of these tables.",
            ),
            ("exclude", &self.exclude, "These tables stay empty."),
            (
                "secret",
                &self.secret,
                "These columns are blank in the rows that a tenant gets but does not own.",
            ),
            (
                "not-tenant",
                &self.not_tenant,
                "These columns only have the name of a tenant column.",
            ),
        ] {
            let comments = rest
                .remove(key)
                .map(|item| comments(&item))
                .unwrap_or_default();
            if entries.is_empty() {
                continue;
            }
            let _ = writeln!(text, "\n# {meaning}\n{key} = [");
            for (name, reason) in &entries.0 {
                let reason = Some(reason)
                    .filter(|reason| !reason.is_empty())
                    .or(comments.get(name));
                let reason =
                    printable(reason.map_or("from the given map or an option", String::as_str));
                let _ = writeln!(text, "    {},  # {reason}", Value::from(name));
            }
            text += "]\n";
        }
        // A list on one line cannot be continued by [[reference]] tables.
        if rest.get("reference").is_some_and(Item::is_array) {
            let list = rest.remove("reference").unwrap_or_default();
            rest.extend(
                (list.into_array_of_tables().ok())
                    .map(|tables| ("reference", Item::ArrayOfTables(tables))),
            );
        }
        let rest = rest.to_string();
        if !rest.trim().is_empty() {
            let _ = writeln!(text, "\n{}", rest.trim());
        }
        text + &self.references
    }
}

/// Returns the comment at the end of the line of each name in a list.
fn comments(list: &Item) -> HashMap<String, String> {
    let Some(list) = list.as_array() else {
        return HashMap::new();
    };
    let following = list.iter().skip(1).map(|next| next.decor().prefix());
    let following = following.chain([Some(list.trailing())]);
    let comment = |(name, after): (&Value, Option<&RawString>)| {
        let line = after?.as_str()?.lines().next()?.trim().strip_prefix('#')?;
        Some((name.as_str()?.to_owned(), line.trim().to_owned()))
    };
    list.iter().zip(following).filter_map(comment).collect()
}
