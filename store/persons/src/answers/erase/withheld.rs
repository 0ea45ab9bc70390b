//! Keeps withheld values out of a tenant's entry, because a guess can be tested against a hash.
//!
//! If deliveries can have placeholders in all identifiers of a row, a second entry declares the key to be the identifier. All
//! releases recognise the row by it. Values that deliveries show, such as a name, tell it from an earlier holder of the key.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map as Object, Value, json};
use tables::schema::{Schema, Table};

use super::{entry_map, held::Reach, list::Erasure, origin::Exports};
use crate::{
    evidence,
    finding::{
        found::Found,
        person::{self, KnownRow, Person},
        search::{Search, all_columns},
    },
};
use owners::{
    PrivacyError,
    map::{Map, Owner},
    person_columns::may_be_reused,
    toml_file::from_toml,
};

/// Rows of one table that only their key identifies.
pub(super) struct KeyedRows {
    pub(super) table: String,
    pub(super) key: String,
    identifiers: Vec<String>,
    pub(super) person: Person,
}

/// Columns of a table that have placeholders in deliveries.
struct Hidden {
    always: Vec<usize>,
    /// Withheld columns, and the columns that only the owner of a row gets.
    from_others: Vec<usize>,
}

/// Removes the hashes of withheld values from a `part` of the person. `found` is the result of a search for the tenant.
pub(super) fn remove(
    search: &mut Search<'_>,
    found: &Found,
    map: &Map,
    reach: &Reach,
    part: &mut Person,
) -> Result<Vec<KeyedRows>, PrivacyError> {
    let is_member = found.is_member(search)?;
    let mut keyed = Vec::new();
    let mut removed = BTreeSet::new();
    for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
        let (Some(rule), Some(rows)) = (rule, part.rows.get_mut(table.name())) else {
            continue;
        };
        let hidden = Hidden::of(&search.schema, table, map, reach);
        if hidden.from_others.is_empty() {
            continue;
        }
        let has_members = map
            .owner_of(&search.schema, table)
            .is_some_and(|line| !line.members.is_empty());
        let mut by_key = BTreeMap::new();
        search.input.rows(table, &all_columns(table), |row| {
            let key = person::key(row)?;
            let Some(known) = rows.get_mut(&key) else {
                return Ok(());
            };
            let is_own = search.tenants.claims((table.index, row.number))?.own;
            let is_only_here = has_members
                && is_member
                && found
                    .own
                    .contains(found.graph.rows[table.index].start + row.number);
            // A member of one tenant can have been in several at the time of a delivery.
            let ever = if is_own {
                &hidden.always
            } else {
                &hidden.from_others
            };
            let now = if is_only_here { &hidden.always } else { ever };
            let is_changed = person::evidence(row, ever)?
                .iter()
                .any(|value| known.values.contains(value));
            if let [column] = table.primary[..]
                && is_changed
                && known
                    .identifiers
                    .is_subset(&person::identifiers(row, ever)?)
            {
                let identifiers = person::identifiers(row, &[column])?;
                let mut shown = evidence::columns(table, &[]);
                shown.retain(|own| *own != column && !ever.contains(own));
                let shown = BTreeSet::from_iter(person::evidence(row, &shown)?);
                let shown = &shown & &known.values;
                if !(shown.is_empty() && may_be_reused(&search.schema, table, column)) {
                    by_key.insert(key, KnownRow::by_key(identifiers, shown));
                }
            }
            for value in person::evidence(row, now)? {
                known.values.remove(&value);
                known.evidence.remove(&value);
            }
            if is_changed
                && matches!(table.primary[..], [key] if may_be_reused(&search.schema, table, key))
            {
                known.distrust_key();
            }
            let (withheld, shown): (Vec<usize>, Vec<usize>) = rule
                .identifiers
                .iter()
                .partition(|column| now.contains(column));
            removed.extend(person::identifiers(row, &withheld)?);
            known.identifiers = &known.identifiers & &person::identifiers(row, &shown)?;
            Ok(())
        })?;
        if !by_key.is_empty() {
            let key = &table.columns[table.primary[0]].name;
            keyed.push(KeyedRows::new(
                table.name(),
                key,
                &rule.declared.identifiers,
                by_key,
                part,
            ));
        }
    }
    if !removed.is_empty() {
        let shown = shown_identifiers(search, found, map, reach)?;
        part.identifiers
            .retain(|digest| !removed.contains(digest) || shown.contains(digest));
    }
    Ok(keyed)
}

/// Returns the identifiers in the tenant's own rows of the person.
fn shown_identifiers(
    search: &mut Search<'_>,
    found: &Found,
    map: &Map,
    reach: &Reach,
) -> Result<BTreeSet<person::Digest>, PrivacyError> {
    let mut rows = found.visible();
    rows.extend(found.naming.keys().copied());
    let mut shown = BTreeSet::new();
    for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
        let Some(rule) = rule.as_ref().filter(|rule| !rule.identifiers.is_empty()) else {
            continue;
        };
        let hidden = Hidden::of(&search.schema, table, map, reach);
        let mut columns = rule.identifiers.clone();
        columns.retain(|column| !hidden.always.contains(column));
        Search::read(&mut search.input, &found.graph, table, &rows, |_, row| {
            if search.tenants.claims((table.index, row.number))?.own {
                shown.extend(person::matching_identifiers(row, &columns)?);
            }
            Ok(())
        })?;
    }
    Ok(shown)
}

impl KeyedRows {
    /// Describes rows by their column `key`. `declared` are the identity columns of the table.
    pub(super) fn new(
        table: &str,
        key: &str,
        declared: &[String],
        rows: BTreeMap<person::Digest, KnownRow>,
        part: &Person,
    ) -> Self {
        // A column such as `staff_number` could have the key of this person in the row of another.
        let mut identifiers = declared.to_vec();
        identifiers.retain(|name| name.to_lowercase().contains("mail"));
        identifiers.push(key.to_owned());
        Self {
            table: table.to_owned(),
            key: key.to_owned(),
            identifiers,
            person: Person {
                rows: [(table.to_owned(), rows)].into(),
                is_spared: part.is_spared.clone(),
                ..Person::default()
            },
        }
    }

    /// Returns the entry that goes with the `main` one. No other table has identifiers in it, since one could equal the key.
    pub(super) fn erasure(self, main: &Erasure) -> Result<Erasure, PrivacyError> {
        let mut map: Object<String, Value> = from_toml(&main.map)?;
        for (table, rule) in map
            .get_mut("personal")
            .and_then(Value::as_object_mut)
            .into_iter()
            .flatten()
        {
            let is_keyed = table
                .strip_prefix("public.")
                .unwrap_or(table)
                .eq_ignore_ascii_case(&self.table);
            rule["identifiers"] = if is_keyed {
                json!(self.identifiers)
            } else {
                json!([])
            };
        }
        Ok(Erasure {
            map: entry_map::to_text(&map)?,
            tables: main.tables.clone(),
            person: self.person,
            exports: Exports::default(),
            tenant: main.tenant.clone(),
            files: main.files.clone(),
        })
    }
}

impl Hidden {
    /// Asks both the map and the record of the deliveries, because a plan can have a map of its own.
    fn of(schema: &Schema, table: &Table, map: &Map, reach: &Reach) -> Self {
        let columns = |name: &String| {
            let named = schema.columns_named(name).into_iter();
            Vec::from_iter(
                named
                    .filter(|(own, _)| own.index == table.index)
                    .map(|(_, column)| column),
            )
        };
        let always = Vec::from_iter(map.withhold.iter().chain(&reach.withheld).flat_map(columns));
        let mut from_others = always.clone();
        from_others.extend(reach.unlisted.iter().flat_map(columns));
        if let Some(line) = map.owner_of(schema, table)
            && matches!(line.owner, Owner::Person | Owner::Operator)
        {
            let mut listed = table.primary.clone();
            listed.extend(
                line.columns
                    .iter()
                    .flatten()
                    .filter_map(|name| table.column(name).ok()),
            );
            from_others.extend(
                all_columns(table)
                    .into_iter()
                    .filter(|column| !listed.contains(column)),
            );
        }
        Self {
            always,
            from_others,
        }
    }
}
