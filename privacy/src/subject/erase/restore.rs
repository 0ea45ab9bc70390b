//! Erases persons again from a snapshot that is older than their erasure.
//!
//! The snapshot is searched like a live database. A list of erased keys would miss rows that the application had deleted before.

use std::collections::BTreeMap;

use connectors::database::{Database, Scan, StoredDatabase};
use jiff::Timestamp;
use protocol::manifest::SnapshotMeta;
use snapshot::{
    blocks::Blocks,
    erased::{RowChanges, TableChanges},
    keys::Identities,
    open::OpenSnapshot,
    progress::Progress,
};

use super::{
    list::{Entry, ErasureList, source_tag},
    plan::{Plan, RowEdit},
};
use crate::{
    PrivacyError,
    input::{Input, Row},
    rules::from_toml,
    schema::{Schema, Table},
    subject::{
        map::{SubjectMap, adapted},
        person::Person,
        search::Search,
    },
};

/// Table of SQLite with samples of indexed values.
const SAMPLES: &str = "sqlite_stat4";

/// Changes by table and position.
type Edits = BTreeMap<usize, BTreeMap<u64, RowEdit>>;

/// Persons who were erased with the same map and tables, so that one search finds them all, and the time of the last erasure.
type Groups = BTreeMap<(String, Vec<String>), (Person, i64)>;

impl ErasureList {
    /// Returns true if a person was erased from a source of a snapshot after its export began. `source` is its index.
    #[must_use]
    pub fn applies_to(&self, snapshot: &OpenSnapshot, source: usize) -> bool {
        self.later_than(snapshot, source).next().is_some()
    }

    /// Searches some sources of a snapshot for the erased persons, so that no restore of it writes their rows.
    pub fn apply(
        &self,
        blocks: &Blocks<'_>,
        snapshot: &OpenSnapshot,
        sources: &[usize],
        identities: &Identities,
        progress: &Progress,
    ) -> Result<(), PrivacyError> {
        let (mut changes, progress) = (TableChanges::new(), &progress.uncounted());
        for &source in sources
            .iter()
            .filter(|&&source| self.applies_to(snapshot, source))
        {
            let groups = self.groups(snapshot, source, identities)?;
            let mut database = StoredDatabase::open(blocks, snapshot, source, progress)?;
            let mut edits = Edits::new();
            for ((map, tables), (person, time)) in groups {
                let schema = Schema::read(database.description())?;
                let map =
                    SubjectMap::resolve(&adapted(from_toml(&map)?, &schema, &tables)?, &schema)?;
                let input = Input::new(Box::new(&mut database), progress);
                let mut search = Search {
                    input,
                    schema,
                    map,
                    warnings: Vec::new(),
                };
                let mut found = search.find(person)?;
                let time = Timestamp::from_millisecond(time).unwrap_or_default();
                merge(&mut edits, Plan::new(&mut search, &mut found, time)?);
            }
            let schema = Schema::read(database.description())?;
            let mut input = Input::new(Box::new(database), progress);
            for table in &schema.tables {
                let rows = match edits.get(&table.index) {
                    Some(rows) => row_changes(&mut input, table, |position| rows.get(&position))?,
                    None if table.is_internal && table.name() == SAMPLES && !edits.is_empty() => {
                        row_changes(&mut input, table, |_| Some(&None))?
                    }
                    None => continue,
                };
                changes.insert((source as u32, table.description.name.clone()), rows);
            }
        }
        snapshot.erase(changes);
        Ok(())
    }

    fn later_than(
        &self,
        snapshot: &OpenSnapshot,
        source: usize,
    ) -> impl Iterator<Item = (&Entry, &i64)> {
        let (tag, began) = (
            source_tag(&snapshot.manifest.sources[source]),
            start_ms(&snapshot.manifest.snapshot),
        );
        self.entries
            .iter()
            .filter(move |(entry, time)| entry.source == tag && began <= **time)
    }

    fn groups(
        &self,
        snapshot: &OpenSnapshot,
        source: usize,
        identities: &Identities,
    ) -> Result<Groups, PrivacyError> {
        let (mut groups, mut everybody) = (Groups::new(), Person::default());
        for (entry, &time) in self.later_than(snapshot, source) {
            let erasure = entry.decrypt(identities)?;
            everybody.extend(erasure.person.clone());
            let (person, last) = groups.entry((erasure.map, erasure.tables)).or_default();
            person.extend(erasure.person);
            *last = time.max(*last);
        }
        groups
            .values_mut()
            .for_each(|(person, _)| person.add_evidence(&everybody));
        Ok(groups)
    }
}

/// Returns the time in milliseconds at which the command of an export began. It is in the session id, a UUIDv7. `created` has
/// only seconds, and an export can begin its transaction before that time.
fn start_ms(snapshot: &SnapshotMeta) -> i64 {
    let digits = snapshot
        .session
        .get(..13)
        .unwrap_or_default()
        .replace('-', "");
    let created = || {
        snapshot
            .created
            .parse()
            .map_or(i64::MIN, Timestamp::as_millisecond)
    };
    i64::from_str_radix(&digits, 16).unwrap_or_else(|_| created())
}

/// Adds the changes of a plan. A deletion overrides new values.
fn merge(edits: &mut Edits, plan: Plan) {
    for (table, rows) in plan.edits {
        for (position, new) in rows {
            match (
                edits
                    .entry(table)
                    .or_default()
                    .entry(position)
                    .or_insert(Some(BTreeMap::new())),
                new,
            ) {
                (Some(known), Some(new)) => known.extend(new),
                (known, _) => *known = None,
            }
        }
    }
}

fn row_changes<'e>(
    input: &mut Input<'_>,
    table: &Table,
    edit: impl Fn(u64) -> Option<&'e RowEdit>,
) -> Result<RowChanges, PrivacyError> {
    let (mut changes, mut fields, codec) = (RowChanges::default(), Vec::new(), &table.codec);
    input.lines(Scan::all(table.index), |position, line| {
        let Some(edit) = edit(position) else {
            return Ok(());
        };
        let mut new = Vec::new();
        if let Some(values) = edit {
            let row = Row::split(table, position, line, &mut fields)?;
            codec.begin_row(&mut new);
            for column in 0..table.columns.len() {
                match values.get(&column) {
                    Some(value) => codec.write_value(column, value.as_ref(), &mut new),
                    None => codec.write_field(column, row.field(column), &mut new),
                }
            }
            codec.end_row(&mut new);
        }
        changes.insert(line, new);
        Ok(())
    })?;
    Ok(changes)
}
