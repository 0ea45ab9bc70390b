//! Searches one source of a snapshot for erased persons, and collects the changes and the doubts.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use protocol::manifest::SourceMeta;
use snapshot::{erased::RowChanges, progress::Progress};
use tables::{
    database::{Database, Scan},
    schema::{Schema, Table},
};

use super::{
    checks, entry_map,
    likeness::Likeness,
    lost_via,
    plan::{Plan, RowEdit},
    recognise::{Rows, mentions, namesakes, recognise},
};
use crate::{
    PrivacyError,
    input::{Input, Row},
    map::Map,
    model::names::emails,
    subject::{
        TenantName, TenantScope,
        found::Found,
        map::{adapted, kept, table_names},
        person::Person,
        search::{Search, all_columns},
    },
    subset::edges::ABSENT,
};

/// Changes by table and position.
type Edits = BTreeMap<usize, BTreeMap<u64, RowEdit>>;

/// Advice for rows that a restore keeps, although they may be an erased person's.
const ADVICE: &str = "check them, and run `souverain subject erase` on the restored database if they are the person's";

const UNKNOWN_TABLE: &str =
    "have an identifier of an erased person, in a table that the erasure does not describe";

const MAYBE_KEPT: &str =
    "are those of an erased person, in a table that can be a kept one under an earlier name";

const NAMESAKES: &str =
    "have values of an erased person, in a table that the database no longer had";

/// The parts of an erasure that decide on its search.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rules {
    pub(super) map: String,
    pub(super) tables: Vec<String>,
    pub(super) tenant: Option<TenantName>,
}

/// The result of searching one source.
#[derive(Default)]
pub(super) struct Outcome {
    edits: Edits,
    likeness: Likeness,
    /// Rows that the searches have attributed to erased persons, or found to name them.
    settled: Rows,
    /// Rows that may be those of erased persons, by the reason.
    pub(super) doubts: BTreeMap<&'static str, Rows>,
    pub(super) warnings: BTreeSet<String>,
}

impl Outcome {
    pub(super) fn new(source: &SourceMeta) -> Self {
        Self {
            likeness: Likeness::new(source),
            ..Self::default()
        }
    }

    /// Plans the erasure of persons from their own database.
    pub(super) fn erase(
        &mut self,
        database: &mut dyn Database,
        rules: &Rules,
        (person, time_ms): (&Person, i64),
        progress: &Progress,
    ) -> Result<(), PrivacyError> {
        let (mut search, map, detached) = search(database, rules, progress)?;
        let (search, detached) = (&mut search, &detached[..]);
        let declared = entry_map::decode(&rules.map)?.personal;
        for table in search
            .schema
            .user_tables()
            .filter(|one| !one.is_shadow && !detached.contains(&one.index))
        {
            let has_identifiers = search.map.rules[table.index]
                .as_ref()
                .is_some_and(|rule| !rule.identifiers.is_empty());
            let needs_them = !rules.tables.iter().any(|name| name == table.name())
                || declared
                    .get(table.name())
                    .is_some_and(|rule| !rule.identifiers.is_empty());
            if needs_them && !has_identifiers {
                let mut columns = all_columns(table);
                columns.retain(|&column| table.columns[column].domain.is_text());
                self.doubt(
                    UNKNOWN_TABLE,
                    mentions(&mut search.input, table, &columns, person)?,
                );
            }
        }
        if let Some(tenant) = &rules.tenant {
            match search.read_tenants(&map, &TenantScope::One(tenant.clone())) {
                Err(PrivacyError::Rules(_)) => {
                    let reason = "may be those of a person who was erased from one tenant, but the snapshot does not show their tenant";
                    self.doubt(reason, recognise(search, person)?.1);
                    return Ok(());
                }
                read => read?,
            }
        }
        let (confirmed, similar) = recognise(search, person)?;
        let mut found = search.find(confirmed)?;
        let unsure = lost_via::doubts(&search.map, &mut found)?;
        let own: Rows = found
            .own
            .iter()
            .map(|row| found.graph.locate(row))
            .collect();
        self.likeness.compare(search, &(&own & &similar), person)?;
        self.doubt(
            "have the key or an identifier of an erased person, but too little else agrees",
            similar,
        );
        let mut kept = own;
        kept.retain(|(table, _)| search.map.maybe_kept.contains(table));
        let known = found
            .own
            .iter()
            .chain(found.spared.iter())
            .chain(found.outside.iter());
        let known = known.chain(found.naming.keys().copied());
        self.settled.extend(
            known
                .map(|row| found.graph.locate(row))
                .filter(|row| !unsure.contains(row) && !kept.contains(row)),
        );
        self.doubt(
            "name an erased person, and the snapshot lacks the column that says whose they are",
            unsure,
        );
        self.doubt(MAYBE_KEPT, kept);
        self.doubt(NAMESAKES, namesakes(search, &rules.tables, person)?);
        if !search
            .input
            .database
            .description()
            .source
            .selection
            .is_everything()
        {
            let rows = orphans(search, &mut found, detached)?;
            self.doubt("refer to rows that the snapshot leaves out, which may be those of an erased person", rows);
        }
        for (table, rows) in &self.edits {
            let numbers = &found.graph.rows[*table];
            let deleted = rows.iter().filter(|(_, edit)| edit.is_none());
            found.deleted.extend(
                deleted
                    .map(|(position, _)| numbers.start + position)
                    .filter(|row| numbers.contains(row)),
            );
        }
        let mut plan = Plan::new(
            search,
            &mut found,
            Timestamp::from_millisecond(time_ms).unwrap_or_default(),
        )?;
        for (column, rows) in checks::satisfy(search, &mut plan)? {
            self.warnings.insert(format!(
                "rows of an erased person in which {column} keeps its value, because of a CHECK constraint: {rows}; overwrite it in the restored database"
            ));
        }
        self.warnings.append(&mut plan.warnings);
        merge(&mut self.edits, plan);
        Ok(())
    }

    /// Looks for persons who were erased from another database, which can be the same one with a new name or address.
    pub(super) fn compare(
        &mut self,
        database: &mut dyn Database,
        rules: &Rules,
        person: &Person,
        progress: &Progress,
    ) -> Result<(), PrivacyError> {
        let schema = Schema::read(database.description())?;
        let names = table_names(&schema);
        let common = rules
            .tables
            .iter()
            .filter(|table| names.contains(table.as_str()))
            .count();
        if 2 * common >= names.len() {
            let (_, similar) = recognise(&mut search(database, rules, progress)?.0, person)?;
            self.doubt("may be those of a person who was erased from a database with the same tables, but perhaps not from this one", similar);
            return Ok(());
        }
        let declared = entry_map::decode(&rules.map)?.personal;
        let mut input = Input::new(Box::new(database), progress);
        for table in schema.user_tables().filter(|one| !one.is_shadow) {
            let mut names = BTreeSet::from_iter(emails(table));
            names.extend(declared.values().flat_map(|rule| rule.identifiers.clone()));
            let mut columns =
                Vec::from_iter(names.iter().filter_map(|name| table.column(name).ok()));
            columns.sort_unstable();
            columns.dedup();
            self.doubt(
                UNKNOWN_TABLE,
                mentions(&mut input, table, &columns, person)?,
            );
        }
        Ok(())
    }

    fn doubt(&mut self, reason: &'static str, rows: Rows) {
        if !rows.is_empty() {
            self.doubts.entry(reason).or_default().extend(rows);
        }
    }

    /// Adds a warning for each table with rows in doubt.
    pub(super) fn count_doubts(&mut self, schema: &Schema) {
        let mut counts = BTreeMap::<_, u64>::new();
        for (reason, rows) in &self.doubts {
            for (table, _) in rows.difference(&self.settled) {
                *counts
                    .entry((schema.tables[*table].name(), reason))
                    .or_default() += 1;
            }
        }
        let warning = |((table, reason), count)| {
            format!("rows of {table} that are restored, although they {reason}: {count}; {ADVICE}")
        };
        self.warnings.extend(counts.into_iter().map(warning));
    }

    /// Returns the warnings about changed rows that can be those of other persons.
    pub(super) fn uncertain(&self) -> Vec<String> {
        self.likeness.warnings(|(table, position)| {
            self.edits
                .get(&table)
                .is_some_and(|rows| rows.contains_key(&position))
        })
    }

    /// Returns the changed lines of each table, by the name of its stream.
    pub(super) fn changes(
        &self,
        database: &mut dyn Database,
        progress: &Progress,
    ) -> Result<Vec<(String, RowChanges)>, PrivacyError> {
        let schema = Schema::read(database.description())?;
        let (mut input, mut changes) = (Input::new(Box::new(database), progress), Vec::new());
        for table in &schema.tables {
            let rows = match self.edits.get(&table.index) {
                Some(rows) => row_changes(&mut input, table, |position| rows.get(&position))?,
                None if table.is_internal
                    && Some(table.name()) == schema.syntax.features().samples_table
                    && !self.edits.is_empty() =>
                {
                    row_changes(&mut input, table, |_| Some(&None))?
                }
                None => continue,
            };
            changes.push((table.description.name.clone(), rows));
        }
        Ok(changes)
    }
}

/// Prepares a search with the map of an erasure. Also returns that map for this schema, and the tables that are not searched, because the export left out the
/// table that says whose their rows are.
fn search<'a>(
    database: &'a mut dyn Database,
    Rules { map, tables, .. }: &Rules,
    progress: &Progress,
) -> Result<(Search<'a>, Map, Vec<usize>), PrivacyError> {
    let (schema, declared): (_, Map) = (
        Schema::read(database.description())?,
        entry_map::decode(map)?,
    );
    let mut adapted = adapted(declared.clone(), &schema, tables)?;
    let maybe_kept = kept::lend_rules(&declared, &mut adapted, &schema)?;
    let mut map = lost_via::resolve(&declared, &mut adapted, &schema)?;
    map.maybe_kept = maybe_kept;
    let is_partial = !database.description().source.selection.is_everything();
    let with_via = declared
        .personal
        .iter()
        .filter(|(_, rule)| is_partial && !rule.via.is_empty());
    let with_via = with_via.flat_map(|(name, _)| schema.find(name).unwrap_or_default());
    let mut detached: Vec<usize> = with_via.map(|table| table.index).collect();
    detached.retain(|&table| {
        map.rules[table]
            .as_ref()
            .is_none_or(|rule| rule.via.is_empty())
    });
    detached.iter().for_each(|&table| map.rules[table] = None);
    let input = Input::new(Box::new(database), progress);
    Ok((
        Search::without_tenants(input, schema, map),
        adapted,
        detached,
    ))
}

/// Returns the rows that belong to rows which are not in the snapshot.
fn orphans(
    search: &mut Search<'_>,
    found: &mut Found,
    detached: &[usize],
) -> Result<Rows, PrivacyError> {
    let mut rows = Rows::new();
    for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
        if detached.contains(&table.index) {
            let count = search.input.lines(Scan::all(table.index), |_, _| Ok(()))?;
            rows.extend((0..count).map(|position| (table.index, position)));
        } else if rule.as_ref().is_some_and(|rule| !rule.via.is_empty()) {
            for (position, row) in (0..).zip(found.graph.rows[table.index].clone()) {
                found.graph.to_parents.neighbours(row, |parent| {
                    if parent.row == ABSENT && search.map.is_via(parent.reference) {
                        rows.insert((table.index, position));
                    }
                })?;
            }
        }
    }
    Ok(rows)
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
