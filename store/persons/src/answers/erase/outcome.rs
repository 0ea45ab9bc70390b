//! Searches one source of a snapshot for erased persons, and collects the changes and the doubts.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use protocol::manifest::SourceMeta;
use snapshot::{erased::RowChanges, progress::Progress};
use tables::{
    database::{Database, LARGE_OBJECTS, Scan},
    schema::{Schema, Table},
};

use super::{
    checks,
    doubts::{self, Doubts},
    entry_map, large_objects,
    likeness::Likeness,
    lost_via,
    plan::{Plan, RowEdit},
    recognise::{Rows, mentions, namesakes, recognise},
    text_indexes,
};
use crate::{
    TenantName, TenantScope,
    finding::{
        found::Found,
        map::{adapted, kept, table_names},
        person::{self, Person},
        search::{Search, all_columns},
    },
};
use owners::{
    PrivacyError,
    input::{Input, Row},
    map::Map,
    model::names::emails,
    subset::edges::ABSENT,
};

/// Changes by table and position.
pub(super) type Edits = BTreeMap<usize, BTreeMap<u64, RowEdit>>;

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
    pub(super) edits: Edits,
    /// Rows that name no file after the erasures.
    pub(super) released: Rows,
    /// Large objects that the erasures have deleted from the database.
    pub(super) deleted_objects: BTreeSet<u32>,
    likeness: Likeness,
    doubts: Doubts,
    pub(super) warnings: BTreeSet<String>,
}

impl Outcome {
    pub(super) fn new(source: &SourceMeta) -> Self {
        Self {
            likeness: Likeness::new(source),
            ..Self::default()
        }
    }

    /// Plans the erasure of persons from their own database. Returns the rows in doubt for [`Self::leave_out`].
    pub(super) fn erase(
        &mut self,
        database: &mut dyn Database,
        rules: &Rules,
        (person, time_ms): (&Person, i64),
        progress: &Progress,
    ) -> Result<Rows, PrivacyError> {
        let mut doubtful = Rows::new();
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
                let rows = mentions(&mut search.input, table, &columns, person)?;
                self.doubts.add(doubts::UNKNOWN_TABLE, &rows);
                doubtful.extend(rows);
            }
        }
        if !limit_to_tenant(search, &map, rules)? {
            let (_, similar) = recognise(search, person)?;
            self.doubts.add(doubts::UNKNOWN_TENANT, &similar);
            return Ok(&doubtful | &similar);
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
        self.doubts.add(doubts::SIMILAR, &similar);
        let mut kept = own;
        kept.retain(|(table, _)| search.map.maybe_kept.contains(table));
        let known = found
            .own
            .iter()
            .chain(found.spared.iter())
            .chain(found.outside.iter());
        let known = known.chain(found.naming.keys().copied());
        self.doubts.settled.extend(
            known
                .map(|row| found.graph.locate(row))
                .filter(|row| !unsure.contains(row) && !kept.contains(row)),
        );
        self.doubts.add(doubts::LOST_VIA, &unsure);
        self.doubts.add(doubts::MAYBE_KEPT, &kept);
        let namesakes = namesakes(search, &rules.tables, person)?;
        self.doubts.add(doubts::NAMESAKES, &namesakes);
        if !search
            .input
            .database
            .description()
            .source
            .selection
            .is_everything()
        {
            let rows = orphans(search, &mut found, detached)?;
            self.doubts.add(doubts::ORPHANS, &rows);
        }
        self.plan(search, found, time_ms)?;
        Ok(&doubtful | &(&(&similar - &unsure) - &kept))
    }

    /// Erases those of some rows that no search has settled, as if they were the rows of erased persons.
    pub(super) fn leave_out(
        &mut self,
        database: &mut dyn Database,
        rules: &Rules,
        (rows, time_ms): (&Rows, i64),
        progress: &Progress,
    ) -> Result<(), PrivacyError> {
        let rows = rows - &self.doubts.settled;
        if rows.is_empty() {
            return Ok(());
        }
        let (mut search, map, _) = search(database, rules, progress)?;
        limit_to_tenant(&mut search, &map, rules)?;
        let mut taken = Person::default();
        for index in BTreeSet::from_iter(rows.iter().map(|(table, _)| *table)) {
            let table = &search.schema.tables[index];
            let has_rule = search.map.rules[index].is_some();
            // Nothing says what becomes of the rows that refer to a table without a rule.
            let is_free = !has_children(&search.schema, table);
            search.input.rows(table, &all_columns(table), |row| {
                if !rows.contains(&(index, row.number)) {
                    return Ok(());
                }
                if has_rule {
                    let keys = taken.rows.entry(table.name().to_owned()).or_default();
                    keys.entry(person::key(row)?).or_default();
                } else if is_free {
                    self.edits
                        .entry(index)
                        .or_default()
                        .insert(row.number, None);
                }
                Ok(())
            })?;
        }
        self.doubts.taken.extend(rows);
        let found = search.find(taken)?;
        self.plan(&mut search, found, time_ms)
    }

    fn plan(
        &mut self,
        search: &mut Search<'_>,
        mut found: Found,
        time_ms: i64,
    ) -> Result<(), PrivacyError> {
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
        let released = plan.actions.iter().filter(|(_, action)| action.erases());
        (self.released).extend(released.map(|(row, _)| found.graph.locate(*row)));
        merge(&mut self.edits, plan);
        Ok(())
    }

    /// Looks for persons who were erased from another database, which can be the same one with a new name or address.
    /// Returns the rows for [`Self::leave_out`]: those in which more agrees than a key or an identifier.
    pub(super) fn compare(
        &mut self,
        database: &mut dyn Database,
        rules: &Rules,
        person: &Person,
        progress: &Progress,
    ) -> Result<Rows, PrivacyError> {
        let schema = Schema::read(database.description())?;
        let names = table_names(&schema);
        let common = rules
            .tables
            .iter()
            .filter(|table| names.contains(table.as_str()))
            .count();
        if 2 * common >= names.len() {
            let (mut search, ..) = search(database, rules, progress)?;
            let (confirmed, similar) = recognise(&mut search, person)?;
            self.doubts.add(doubts::OTHER_DATABASE, &similar);
            // A tenant gets entries for the earlier names of its database.
            if !search
                .input
                .database
                .description()
                .source
                .selection
                .is_everything()
            {
                return Ok(Rows::new());
            }
            let found = search.find(Person {
                rows: confirmed.rows,
                ..Person::default()
            })?;
            let own = Rows::from_iter(found.own.iter().map(|row| found.graph.locate(row)));
            return Ok(&own & &similar);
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
            let rows = mentions(&mut input, table, &columns, person)?;
            self.doubts.add(doubts::UNKNOWN_TABLE, &rows);
        }
        Ok(Rows::new())
    }

    pub(super) fn has_left_out_doubts(&self) -> bool {
        !self.doubts.taken.is_empty()
    }

    /// Returns the warnings about changed rows that can be those of other persons.
    pub(super) fn uncertain(&self) -> Vec<String> {
        self.likeness.warnings(|(table, position)| {
            self.edits
                .get(&table)
                .is_some_and(|rows| rows.contains_key(&position))
        })
    }

    /// Returns the changed lines of each stream, by its name. Adds the warnings about rows in doubt.
    pub(super) fn finish(
        &mut self,
        database: &mut dyn Database,
        progress: &Progress,
    ) -> Result<Vec<(String, RowChanges)>, PrivacyError> {
        let schema = Schema::read(database.description())?;
        let input = &mut Input::new(Box::new(database), progress);
        (self.warnings).extend(self.doubts.warnings(input, &schema, &self.edits)?);

        let mut changes = Vec::new();
        let objects = large_objects::released(input, &schema, &self.edits, &self.deleted_objects)?;
        if !objects.is_empty() {
            let mut lines = RowChanges::default();
            input.large_objects(true, |id, line| {
                if objects.contains(&id) {
                    lines.insert(line, Vec::new());
                }
                Ok(())
            })?;
            changes.push((LARGE_OBJECTS.to_owned(), lines));
        }
        let emptied = text_indexes::clear(input, &schema, &mut self.edits)?;
        for table in &schema.tables {
            let is_samples = table.is_internal
                && Some(table.name()) == schema.syntax.features().samples_table
                && !self.edits.is_empty();
            let mut rows = match self.edits.get(&table.index) {
                Some(rows) => row_changes(input, table, |position| rows.get(&position))?,
                None if is_samples => row_changes(input, table, |_| Some(&None))?,
                None => continue,
            };
            rows.is_rebuilt = emptied.contains(&table.index);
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

/// Returns false if the erasure is limited to a tenant that the snapshot does not show.
fn limit_to_tenant(
    search: &mut Search<'_>,
    map: &Map,
    rules: &Rules,
) -> Result<bool, PrivacyError> {
    let Some(tenant) = &rules.tenant else {
        return Ok(true);
    };
    match search.read_tenants(map, &TenantScope::One(tenant.clone())) {
        Err(PrivacyError::Rules(_)) => Ok(false),
        read => read.map(|()| true),
    }
}

fn has_children(schema: &Schema, table: &Table) -> bool {
    let mut keys = (schema.tables.iter()).flat_map(|child| &child.description.keys.foreign);
    keys.any(|key| (schema.named(&key.table).iter()).any(|parent| parent.name() == table.name()))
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
