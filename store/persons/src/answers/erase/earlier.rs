//! Recalls earlier erasures of the same person, whose rows no longer have an identifier.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

use serde::{Deserialize, Serialize};
use snapshot::{home::Home, keys::Identities};

use super::{
    blank::Columns,
    known::Known,
    list::{Erasure, ErasureList, tag},
};
use crate::{
    Inquiry, Request, Who, evidence, failure,
    finding::{
        files::{OwnFile, Pattern},
        map::TableRule,
        person::{self, KnownRow, Person},
        search::{Positions, Search, all_columns},
        traces::Traces,
    },
};
use owners::{PrivacyError, input::Row, map::Map, toml_file::from_toml};

/// Work that an open request has left, by the URL of the database.
pub(super) type Unfinished = BTreeMap<String, Pending>;

/// Work that remains in one database, and what a later run needs for it.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Pending {
    pub(super) traces: Traces,
    pub(super) patterns: BTreeSet<Pattern>,
    pub(super) files: Vec<OwnFile>,
    /// Materialised views that could not be refreshed.
    pub(super) views: BTreeSet<String>,
    /// Versions of the person's rows in the database and in the deliveries.
    #[serde(default, skip_serializing_if = "Known::is_empty")]
    pub(super) delivered: Known,
    /// Hosted homes that still lack their entries.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) owed: BTreeSet<PathBuf>,
    /// Hosted homes with a delivery that has no notes, and lacks a table of the person.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) missed: BTreeSet<PathBuf>,
}

/// The records of a home that can be about a person.
#[derive(Default)]
pub(super) struct Earlier {
    entries: Vec<EarlierEntry>,
    pub(super) unfinished: Unfinished,
    /// No identity decrypts some record of an open request of the person.
    pub(super) is_request_unread: bool,
    /// No identity decrypts some erasure.
    pub(super) is_list_unread: bool,
}

struct EarlierEntry {
    address: u64,
    /// The erasure began to answer an open request of the person.
    is_open: bool,
    erasure: Erasure,
}

/// The facts from earlier erasures in one database.
#[derive(Clone, Default)]
pub(super) struct Recalled {
    /// The person as they were, for restores of the snapshots before these erasures.
    pub(super) former: Person,
    /// Tables in which these erasures did not follow references.
    pub(super) unsearched: BTreeSet<String>,
    pub(super) is_open: bool,
}

impl Earlier {
    /// Decrypts the erasures from some databases, and the unfinished work of the open `requests`.
    pub(super) fn read(
        home: &Home,
        identities: Option<&Identities>,
        searches: &[Search<'_>],
        requests: &[Request],
        inquiry: Inquiry<'_>,
    ) -> Result<Self, PrivacyError> {
        let (mut earlier, scope) = (Self::default(), inquiry.tenants);
        let identity = |url: &str| inquiry.engines.locate(url).ok().map(|own| own.identity);
        for record in requests
            .iter()
            .flat_map(|request| request.unfinished(identities))
        {
            let unfinished = record.and_then(|json| serde_json::from_str::<Unfinished>(&json).ok());
            earlier.is_request_unread |= unfinished.is_none();
            for (database, pending) in unfinished.unwrap_or_default() {
                // The URL in the map can now have another role.
                let mut urls = inquiry.maps.iter().map(|stored| &stored.database);
                let same = urls.find(|url| identity(url) == identity(&database));
                let known = earlier
                    .unfinished
                    .entry(same.cloned().unwrap_or(database))
                    .or_default();
                known.traces.extend(pending.traces);
                known.patterns.extend(pending.patterns);
                known.files.extend(pending.files);
                known.views.extend(pending.views);
                known.delivered.extend(pending.delivered);
                known.owed.extend(pending.owed);
                known.missed.extend(pending.missed);
            }
        }
        let addresses: Vec<u64> = searches.iter().map(address).collect();
        let list = ErasureList::of_home(home)?.unwrap_or_default();
        for entry in list
            .entries
            .keys()
            .filter(|entry| addresses.contains(&entry.address))
        {
            let is_open = requests
                .iter()
                .any(|request| request.has_erasure(&entry.id()));
            let Some(erasure) = identities.and_then(|identities| entry.decrypt(identities).ok())
            else {
                earlier.is_list_unread = true;
                earlier.is_request_unread |= is_open;
                continue;
            };
            let tenants = scope.limit().zip(erasure.tenant.as_ref());
            if tenants.is_none_or(|(own, other)| own.value() == other.value()) {
                earlier.entries.push(EarlierEntry {
                    address: entry.address,
                    is_open,
                    erasure,
                });
            }
        }
        Ok(earlier)
    }

    /// Returns the references to a person, with those from earlier erasures.
    pub(super) fn identify(
        &self,
        search: &mut Search<'_>,
        who: &Who,
    ) -> Result<(Person, Recalled), PrivacyError> {
        let (mut roots, address) = (search.roots(who)?, address(search));
        if self.is_request_unread && who.column().is_some() && !roots.is_empty() {
            return Err(failure(
                "cannot tell if the key still names the person of the open request: no identity decrypts the earlier erasure",
                "pass `--identity FILE`, or name the person by an identifier",
            ));
        }
        let (mut recalled, mut more) = (Recalled::default(), Person::default());
        let (named, mut remaining) = (roots.clone(), Positions::new());
        for entry in self.entries.iter().filter(|entry| entry.address == address) {
            let (erased, is_named) = (
                &entry.erasure.person,
                names(search, who, &entry.erasure.person),
            );
            if !is_named && !entry.is_open {
                continue;
            }
            let map: Map = from_toml(&entry.erasure.map)?;
            let (own, is_contested) = remaining_rows(search, erased, &map)?;
            let is_other = |(table, rows): (&usize, &BTreeSet<u64>)| {
                own.get(table).is_none_or(|own| !rows.is_subset(own))
            };
            if is_named && who.column().is_some() && named.iter().any(is_other) {
                if !entry.is_open {
                    continue;
                }
                roots.clear();
                search.warnings.push(
                    "another person has this key now, and is not erased; to erase that person, first close the open request".to_owned(),
                );
            }
            own.into_iter()
                .for_each(|(table, rows)| remaining.entry(table).or_default().extend(rows));
            for (table, rows) in &erased.rows {
                let digests = rows
                    .iter()
                    .flat_map(|(key, row)| row.values.iter().chain([key]));
                more.traces
                    .keys
                    .entry(table.clone())
                    .or_default()
                    .extend(digests);
            }
            let has_via = |table: &String| {
                map.personal
                    .get(table)
                    .is_some_and(|rule| !rule.via.is_empty())
            };
            recalled.unsearched.extend(
                entry
                    .erasure
                    .tables
                    .iter()
                    .filter(|table| !has_via(table))
                    .cloned(),
            );
            recalled.is_open |= entry.is_open;
            // A person who has registered again keeps the new account.
            if !is_contested {
                more.identifiers
                    .extend(erased.identifiers.iter().filter(|_| entry.is_open));
                recalled.former.extend(erased.clone());
            }
        }
        search.warnings.dedup();
        remaining
            .into_iter()
            .for_each(|(table, rows)| roots.entry(table).or_default().extend(rows));
        let mut person = search.identify(who, &roots)?;
        person.extend(more);
        Ok((person, recalled))
    }
}

fn address(search: &Search<'_>) -> u64 {
    tag(&search.input.database.description().identity)
}

/// Returns true if the operator's name for a person was that of an erased one.
fn names(search: &Search<'_>, who: &Who, erased: &Person) -> bool {
    let Some(name) = who.column() else {
        return person::equivalent_identifiers(who.value())
            .any(|digest| erased.identifiers.contains(&digest));
    };
    let columns = search.schema.find_column(name).unwrap_or_default();
    columns.first().is_some_and(|&(table, column)| {
        let value = table.columns[column].domain.canonical(who.value());
        let has_value = |known: &KnownRow| {
            known
                .values
                .contains(&person::value_of(&table.columns[column].name, &value))
        };
        erased
            .rows
            .get(table.name())
            .is_some_and(|rows| match table.primary == [column] {
                true => rows.contains_key(&person::key_of(table, [&*value])),
                false => rows.values().any(has_value),
            })
    })
}

/// Returns the rows of an erased person that still exist. Also returns true if a new row has a key or an identifier of the person,
/// in a table that the erasure searched with its `map`.
fn remaining_rows(
    search: &mut Search<'_>,
    erased: &Person,
    map: &Map,
) -> Result<(Positions, bool), PrivacyError> {
    let (mut own, mut is_contested) = (Positions::new(), false);
    for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
        let known = erased.rows.get(table.name());
        let has_persons = |rule: &TableRule| {
            rule.via.is_empty()
                && !rule.identifiers.is_empty()
                && map.personal.contains_key(table.name())
        };
        let Some(rule) = rule
            .as_ref()
            .filter(|rule| known.is_some() || has_persons(rule))
        else {
            continue;
        };
        let columns = Columns {
            schema: &search.schema,
            references: &search.map.links.references,
            table,
        };
        search.input.rows(table, &all_columns(table), |row| {
            let key = person::key(row)?;
            let known = known.and_then(|rows| rows.get(&key));
            let is_named = || {
                Ok::<_, PrivacyError>(
                    !person::matching_identifiers(row, &rule.identifiers)?
                        .is_disjoint(&erased.identifiers),
                )
            };
            if (known.is_none() && !is_named()?)
                || search.tenants.is_foreign((table.index, row.number))?
            {
                return Ok(());
            }
            match known {
                Some(known) if is_same_row(row, known, rule, &columns)? => {
                    own.entry(table.index).or_default().extend([row.number])
                }
                _ => is_contested = true,
            }
            Ok(())
        })?;
    }
    Ok((own, is_contested))
}

/// Returns true if a row with the key of an erased one is that row, as it was or overwritten.
fn is_same_row(
    row: Row<'_>,
    known: &KnownRow,
    rule: &TableRule,
    columns: &Columns<'_>,
) -> Result<bool, PrivacyError> {
    if !person::matching_identifiers(row, &rule.identifiers)?.is_disjoint(&known.identifiers) {
        return Ok(true);
    }
    let (key, mut old, mut has_new_value) = (person::key(row)?, 0, false);
    for column in evidence::columns(row.table, &rule.identifiers) {
        let Some(value) = row.value(column)?.filter(|value| !value.text.is_empty()) else {
            continue;
        };
        if columns
            .new_value(rule, column, key)
            .flatten()
            .is_some_and(|new| new.text == value.text)
        {
            // Only an erasure writes this hash of the key.
            if value.text.contains(&format!("{key:032x}")[..16]) {
                return Ok(true);
            }
        } else if known.values.contains(&person::value_of(
            &row.table.columns[column].name,
            &value.text,
        )) {
            old += 1;
        } else {
            has_new_value = true;
        }
    }
    let is_unchanged = old > 0 && old == known.values.len();
    Ok(!has_new_value && (known.has_remained() || is_unchanged))
}
