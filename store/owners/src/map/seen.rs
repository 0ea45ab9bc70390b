//! The tables, columns and code that the operator has seen. Anything else is new, and waits for a decision.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use serde::Deserialize;
use tables::schema::{Schema, Table};
use toml_edit::{Decor, DocumentMut, Item, Key, Value};

use super::{Map, Owner, document::section};

pub const HEADER: &str = "\n# What you have seen. Anything else waits until `souverain plan accept` or a new draft adds it here.\n";
/// Stands between the type of a column and the table that its foreign key leads to.
const ARROW: &str = " -> ";
/// Stands for the parent if both tables are for everybody, so that a change of the parent's owner shows.
const TO_EVERYBODY: &str = " -> everybody";

/// Maximum number of rows with an owner that a sign remembers. With as many, any row without one can be a further one.
pub(crate) const OWNED_MAX: usize = 10_000;

/// Treatment of what the operator has not seen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum New {
    #[default]
    Wait,
    /// Delivers what a draft would deliver without a question.
    Deliver,
}

/// Decision on a trigger, function, view, default or comment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CodeLine {
    Deliver,
    Withhold,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Seen {
    /// Columns of each table in their order, such as `org_id: integer -> orgs`.
    pub tables: BTreeMap<String, Vec<String>>,
    /// Digest of each piece of code, by its name.
    pub code: BTreeMap<String, String>,
    /// Signs that rounds have met. Only a decision ends the wait for one, not its removal from the database.
    pub waiting: Waits,
}

/// Signs by the name of their shared table.
pub type Waits = BTreeMap<String, BTreeSet<Sign>>;

/// Column, or type in a polymorphic link, that can say for whom the rows of a shared table are.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sign {
    pub column: String,
    #[serde(rename = "type")]
    pub kind: Option<String>,
    /// False if the values merely differ, or if the type names no table.
    pub names_owners: bool,
    /// Hashes of the rows in which a new column has a value, up to a limit.
    #[serde(default)]
    pub owned: BTreeSet<u32>,
    /// Hashes of the rows in which it has none. Only a present sign has them.
    #[serde(skip)]
    pub ownerless: BTreeSet<u32>,
    /// Number of things that the map said about the sign when a round met it. A further one is a decision.
    pub mentions: u8,
}

impl fmt::Display for Sign {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.kind {
            Some(kind) => write!(f, "the type {kind} of {}", self.column),
            None => f.write_str(&self.column),
        }
    }
}

impl Sign {
    /// Returns true if the wait for a present sign protects all rows that an `earlier` one has protected.
    pub(crate) fn covers(&self, earlier: &Self) -> bool {
        (&self.column, &self.kind) == (&earlier.column, &earlier.kind)
            && self.names_owners >= earlier.names_owners
            && self.ownerless.is_disjoint(&earlier.owned)
            && (earlier.owned.len() < OWNED_MAX || self.ownerless.is_empty())
            && self.mentions >= earlier.mentions
    }

    fn to_toml(&self) -> Value {
        let kind = self.kind.iter().map(|kind| ("type", kind.into()));
        let rest = [
            ("column", Value::from(&self.column)),
            ("names_owners", self.names_owners.into()),
            ("mentions", i64::from(self.mentions).into()),
            (
                "owned",
                self.owned.iter().map(|&row| i64::from(row)).collect(),
            ),
        ];
        kind.chain(rest).collect()
    }
}

impl Map {
    /// Returns true if a table that was for everybody still is.
    #[must_use]
    pub fn still_shares(&self, table: &str) -> bool {
        let mut others = self.not_shared.iter().chain(&self.exclude);
        match self.line(table) {
            Some(line) => line.owner == Owner::Everybody,
            None => others.all(|name| name != table),
        }
    }

    /// Returns true if the list has each table that the map names. A table that the operator has added by hand is not on it yet.
    #[must_use]
    pub fn has_seen_its_tables(&self) -> bool {
        let lines = self.owners.iter().flat_map(BTreeMap::keys);
        let mut names = lines.chain(&self.shared).chain(&self.framework);
        self.seen.as_ref().is_some_and(|seen| {
            names.all(|name| {
                let is_pattern = name.trim_start_matches("*.").contains(['*', '?', '[', '{']);
                is_pattern || seen.tables.contains_key(name)
            })
        })
    }
}

impl Seen {
    /// Adds the entries of another list, as far as this one lacks them.
    pub fn complete(&mut self, mut other: Self) {
        other.tables.append(&mut self.tables);
        other.code.append(&mut self.code);
        other.add_waits(std::mem::take(&mut self.waiting));
        *self = other;
    }

    pub fn add_waits(&mut self, waits: impl IntoIterator<Item = (String, BTreeSet<Sign>)>) {
        for (table, signs) in waits {
            self.waiting.entry(table).or_default().extend(signs);
        }
    }

    /// Marks the links between the tables that a map gives to everybody.
    pub(crate) fn mark_common_links(&mut self, schema: &Schema, map: &Map) {
        let is_shared = map.for_everybody(schema);
        // The callers report a map that does not fit.
        let references = map
            .all_references(schema)
            .into_iter()
            .flat_map(|all| all.references);
        for link in
            references.filter(|one| is_shared[one.child.table] && is_shared[one.parents[0].table])
        {
            let table = &schema.tables[link.child.table];
            for entry in self.tables.get_mut(table.name()).into_iter().flatten() {
                let (name, kind) = parts(entry);
                if table
                    .column(name)
                    .is_ok_and(|column| link.child.columns == [column])
                {
                    *entry = format!("{name}: {kind}{TO_EVERYBODY}");
                }
            }
        }
    }

    /// Returns the text of a map that has only this list.
    #[must_use]
    pub fn to_toml(&self) -> String {
        let mut map = DocumentMut::new();
        self.write(&mut map);
        for (table, signs) in &self.waiting {
            let line: Value = signs.iter().map(Sign::to_toml).collect();
            section(section(&mut map, "seen"), "waiting").insert(table, line.into());
        }
        map.to_string()
    }

    /// Replaces the list at the end of a map, and ends its waits. The lines that stay keep their comments.
    pub fn write(&self, map: &mut DocumentMut) {
        let earlier = map.remove("seen");
        let is_first = earlier.is_none();
        map.extend(earlier.map(|item| ("seen", item)));
        let seen = section(map, "seen");
        seen.remove("waiting");
        seen.set_implicit(!self.tables.is_empty() || !self.code.is_empty());

        let tables = self.tables.iter();
        let tables = tables.map(|(name, columns)| (name, columns.iter().collect::<Value>()));
        let code = self.code.iter().map(|(name, digest)| (name, digest.into()));
        for (key, lines) in [("tables", tables.collect()), ("code", code.collect())] {
            let lines: BTreeMap<&String, Value> = lines;
            let own = section(seen, key);
            own.set_implicit(true);
            own.set_position(Some(isize::MAX));
            own.retain(|name, _| lines.contains_key(&name.to_owned()));

            for (name, mut value) in lines {
                // With the indent, a search for the line of a table finds only that under `[owners]`.
                let key = Key::new(name).with_leaf_decor(Decor::new("  ", " "));
                let line = own.entry_format(&key).or_insert(Item::None);
                if let Some(old) = line.as_value() {
                    *value.decor_mut() = old.decor().clone();
                }
                *line = value.into();
            }
            if is_first && key == "tables" {
                own.decor_mut().set_prefix(HEADER);
            }
        }
    }
}

/// Returns the entry of each column of a table. A generated column has no data of its own, and no entry.
pub fn entries(table: &Table) -> Vec<String> {
    let columns = 0..table.columns.len();
    columns
        .filter(|&column| !table.columns[column].is_rowid)
        .map(|column| entry(table, column))
        .collect()
}

pub fn entry(table: &Table, column: usize) -> String {
    let own = &table.columns[column];
    let mut keys = table.description.keys.foreign.iter();
    let parent = keys.find(|key| key.columns.contains(&own.name)).map(|key| {
        let name = table.codec.syntax.plain_name(&key.table);
        format!("{ARROW}{}", name.rsplit('.').next().unwrap_or_default())
    });
    // The schema of a tenant can have its own copy of a type.
    let kind = own.domain.sql.rsplit('.').next().unwrap_or_default();
    format!("{}: {kind}{}", own.name, parent.unwrap_or_default())
}

/// Returns the name and the type in an entry. One that was written by hand needs no type.
pub fn parts(entry: &str) -> (&str, &str) {
    let (name, rest) = entry.rsplit_once(": ").unwrap_or((entry, ""));
    (name, rest.split(ARROW).next().unwrap_or(rest))
}

pub(crate) fn leads_to_everybody(entry: &str) -> bool {
    entry.ends_with(TO_EVERYBODY)
}

/// Returns true if an entry shows that its column had no foreign key.
pub(crate) fn lacks_parent(entry: &str) -> bool {
    entry.contains(": ") && !entry.contains(ARROW)
}
