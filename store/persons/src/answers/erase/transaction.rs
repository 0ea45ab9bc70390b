//! Changes the rows of one database, until a search finds only what is kept.

use std::{collections::BTreeSet, path::PathBuf};

use snapshot::{clock, progress::Progress};
use tables::{
    database::{Edit, Writer},
    schema::{Schema, View},
};

use super::{
    Action, Step, bystanders::Bystanders, earlier::Pending, erased_files::ErasedFiles,
    large_objects, outcome::Edits, plan::Plan, remains::Remains, text_indexes,
};
use crate::{
    StoredMap, TenantName, TenantScope, failure,
    finding::{
        files::Files,
        found::Found,
        person::{self, Person},
        search::Search,
        traces::Traces,
    },
};
use owners::{PrivacyError, Problem, subset::RowSet};

/// Maximum number of times that rows are changed in one transaction. Triggers can copy deleted rows to other tables.
const ROUNDS_MAX: usize = 3;

/// The erasure of a person from one state of a database.
pub(super) struct Survey {
    pub(super) found: Found,
    pub(super) plan: Plan,
    /// Rows that name no file after the erasure.
    pub(super) released: RowSet,
}

/// Result of the first search in a transaction.
pub(super) struct Changed {
    /// Text of the map for the list of erasures.
    pub(super) map: String,
    pub(super) steps: Vec<Step>,
    pub(super) person: Person,
    pub(super) tenants: BTreeSet<TenantName>,
    pub(super) traces: Traces,
    pub(super) files: Files,
    pub(super) patterns: ErasedFiles,
    /// Entries of `files` that a remaining row names.
    pub(super) named: BTreeSet<PathBuf>,
    pub(super) views: Vec<View>,
    pub(super) gaps: Vec<Problem>,
}

/// The parts of an erasure that are the same in each search of one database.
pub(super) struct Task<'a> {
    pub(super) stored: &'a StoredMap,
    pub(super) scope: &'a TenantScope,
    pub(super) pending: &'a Pending,
    pub(super) unsearched: &'a BTreeSet<String>,
}

impl Survey {
    pub(super) fn new(search: &mut Search<'_>, person: Person) -> Result<Self, PrivacyError> {
        let mut found = search.find(person)?;
        let mut plan = Plan::new(search, &mut found, clock::now())?;
        super::checks::keep_choices(search, &mut plan)?;
        let mut released = RowSet::default();
        let erased = plan.actions.iter().filter(|(_, action)| action.erases());
        released.extend(erased.map(|(row, _)| *row));
        Ok(Self {
            found,
            plan,
            released,
        })
    }

    /// Returns the files of the erased rows, and those that an earlier run has left.
    pub(super) fn files(
        &self,
        search: &mut Search<'_>,
        pending: &Pending,
    ) -> Result<Files, PrivacyError> {
        let mut files = search.files_of(&self.found, &self.released)?;
        for file in pending
            .files
            .iter()
            .filter(|file| !matches!(file.current(), Ok(None)))
        {
            files.entry(file.path()).or_insert_with(|| file.clone());
        }
        Ok(files)
    }

    /// Returns the names of the changed tables, as views know them.
    pub(super) fn changed_tables(&self, search: &Search<'_>) -> BTreeSet<String> {
        let tables = self.plan.edits.iter().filter(|(_, rows)| !rows.is_empty());
        tables
            .flat_map(|(table, _)| names_of(&search.schema, *table))
            .collect()
    }

    /// Returns the references to the person for the list of erasures, with the fate of each row.
    fn record(&self, search: &mut Search<'_>) -> Result<Person, PrivacyError> {
        let (found, visible) = (&self.found, self.found.visible());
        let mut person = Person {
            traces: found.traced.used.clone(),
            ..found.person.clone()
        };
        for table in &search.schema.tables {
            let Some(rows) = person.rows.get_mut(table.name()) else {
                continue;
            };
            Search::read(
                &mut search.input,
                &found.graph,
                table,
                &visible,
                |number, row| {
                    let key = person::key(row)?;
                    let Some(known) = rows.get_mut(&key) else {
                        return Ok(());
                    };
                    if self.plan.actions.get(&number) != Some(&Action::Delete) {
                        known.set_remained();
                    }
                    if search.tenants.is_limited() {
                        person.is_spared.insert(key, found.spared.contains(number));
                    }
                    Ok(())
                },
            )?;
        }
        Ok(person)
    }
}

impl Task<'_> {
    pub(super) fn run(
        &self,
        database: &mut dyn Writer,
        mut person: Person,
        progress: &Progress,
    ) -> Result<Changed, PrivacyError> {
        let (mut first, mut columns, mut tables) =
            (None, BTreeSet::new(), self.pending.views.clone());
        let (mut bystanders, mut round) = (Bystanders::default(), 0);
        loop {
            let mut search =
                Search::new(self.stored, Box::new(&mut *database), self.scope, progress)?;
            self.pending
                .patterns
                .iter()
                .try_for_each(|pattern| search.add_pattern(pattern))?;
            bystanders.check(&mut search)?;
            let mut survey = Survey::new(&mut search, person)?;
            let mut result = match first.take() {
                Some(result) => result,
                None => self.describe(&mut search, &mut survey)?,
            };
            ignore_repeated(&search, &mut survey.plan, &columns);
            tables.extend(survey.changed_tables(&search));
            let mut edits = edits(&survey.plan);
            let Some(table) = edits
                .first()
                .map(|edit| search.schema.tables[edit.table].name())
            else {
                let views = search.schema.stale_views(tables);
                return Ok(Changed { views, ..result });
            };
            if round == ROUNDS_MAX {
                return Err(failure(
                    format!("a second search still finds data of the person in the table {table}"),
                    "nothing was erased; check the triggers and rules of this table",
                ));
            }
            bystanders = Bystanders::read(self.stored, &mut search, &edits)?;
            let (input, schema) = (&mut search.input, &search.schema);
            let planned = Edits::from_iter(survey.plan.edits.clone());
            let objects = large_objects::released(input, schema, &planned, &BTreeSet::new())?;
            let lacks_triggers = |name: &str| schema.names_in_triggers_with(name).is_empty();
            let copies = text_indexes::copies(input, schema, &planned, lacks_triggers)?;
            edits.extend(copies.into_iter().map(|(table, row)| Edit {
                table,
                rows: vec![row],
                values: None,
            }));
            drop(search);
            database.edit(&edits)?;
            database.delete_large_objects(&objects)?;
            result.patterns.objects.extend(objects);
            for edit in &edits {
                columns.extend(
                    edit.values
                        .iter()
                        .flatten()
                        .map(|(column, _)| (edit.table, *column)),
                );
            }
            person = Person {
                is_spared: result.person.is_spared.clone(),
                ..survey.found.person.without_evidence()
            };
            (first, round) = (Some(result), round + 1);
        }
    }

    fn describe(
        &self,
        search: &mut Search<'_>,
        survey: &mut Survey,
    ) -> Result<Changed, PrivacyError> {
        let files = survey.files(search, self.pending)?;
        let histories = super::gaps::of_histories(&search.schema, &survey.changed_tables(search));
        Ok(Changed {
            map: super::entry_map::encode(self.stored, search)?,
            steps: survey.plan.steps.clone(),
            person: survey.record(search)?,
            tenants: survey.found.tenants(&mut search.tenants)?,
            traces: Traces::record(search, &mut survey.found)?,
            named: search.named_by_others(&survey.found, &survey.released, &files)?,
            files,
            patterns: ErasedFiles::of_patterns(search, false),
            views: Vec::new(),
            gaps: [
                super::gaps::of_rows(self.stored, search, &survey.found, self.unsearched),
                histories,
                Vec::from_iter(Remains::find(search, survey)?.gap()),
            ]
            .concat(),
        })
    }
}

/// Removes the changes to columns such as `updated_at`, which a trigger can set again without any personal data.
fn ignore_repeated(search: &Search<'_>, plan: &mut Plan, changed: &BTreeSet<(usize, usize)>) {
    for (table, rows) in &mut plan.edits {
        let is_left = |column: usize| {
            !changed.contains(&(*table, column))
                || search.schema.tables[*table].columns[column]
                    .domain
                    .is_text()
        };
        rows.retain(|_, values| {
            values
                .as_ref()
                .is_none_or(|values| values.keys().any(|&column| is_left(column)))
        });
    }
}

/// Groups consecutive rows that change in the same way.
fn edits(plan: &Plan) -> Vec<Edit> {
    let mut edits: Vec<Edit> = Vec::new();
    for (table, rows) in &plan.edits {
        for (&row, values) in rows {
            let values = values.clone().map(Vec::from_iter);
            match edits
                .last_mut()
                .filter(|last| last.table == *table && last.values == values)
            {
                Some(last) => last.rows.push(row),
                None => edits.push(Edit {
                    table: *table,
                    rows: vec![row],
                    values,
                }),
            }
        }
    }
    edits
}

/// Returns the names under which a query reads the rows of a table.
fn names_of(schema: &Schema, table: usize) -> BTreeSet<String> {
    let (mut pending, mut names) = (schema.tables[table].names.clone(), BTreeSet::new());
    while let Some(name) = pending.pop() {
        if names.insert(name.clone()) {
            pending.extend(schema.inherits.get(&name).into_iter().flatten().cloned());
        }
    }
    names
}
