//! Erases a person from live databases, and again from each restore of an older snapshot.

mod blank;
mod bystanders;
mod checks;
mod list;
mod origin;
mod outcome;
mod plan;
mod recognise;
mod restore;

use std::collections::BTreeSet;

use connectors::database::{Edit, EditableDatabase, open_to_edit};
use snapshot::{clock, home::Home, progress::Progress};

pub use list::ErasureList;
pub use plan::{Action, Step};

use self::{
    bystanders::Bystanders,
    list::{Entry, Erasure, future_warning},
    origin::History,
    plan::Plan,
};
use super::{
    StoredMap, Who, failure,
    map::{table_names, unclassified},
    person::Person,
    search::{Search, identify},
};
use crate::{PrivacyError, input::stop_if_asked, schema::Schema};

/// Maximum number of times that rows are changed in one transaction. Triggers can copy deleted rows to other tables.
const ROUNDS_MAX: usize = 3;

/// Changes to one database.
#[derive(Clone, Debug)]
pub struct DatabasePlan {
    /// URL of the database, without a password.
    pub database: String,
    /// Steps in their order.
    pub steps: Vec<Step>,
    pub warnings: Vec<String>,
}

/// Result of an erasure.
#[derive(Debug)]
pub struct CompletedErasure {
    /// Changes, with the warnings that the dry run did not have.
    pub plans: Vec<DatabasePlan>,
    /// False if a database has tables that its map does not classify.
    pub has_searched_all: bool,
    /// Ids of the new entries in the list of erasures.
    pub(super) entries: Vec<String>,
}

/// Result of a dry run.
pub struct PlannedErasure<'a> {
    /// Changes, one for each map.
    pub plans: Vec<DatabasePlan>,
    maps: &'a [StoredMap],
    persons: Vec<Person>,
    has_searched_all: bool,
}

impl<'a> PlannedErasure<'a> {
    /// Searches the databases of some maps, and changes nothing.
    pub fn new(
        maps: &'a [StoredMap],
        who: &Who,
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        let (mut plans, mut persons) = (Vec::new(), Vec::new());
        let mut has_searched_all = true;
        for ((mut search, person), stored) in identify(maps, who, progress)?.into_iter().zip(maps) {
            has_searched_all &= unclassified(&stored.map, &search.schema).is_empty();
            let mut found = search.find(person)?;
            let plan = Plan::new(&mut search, &mut found, clock::now())?;
            plans.push(DatabasePlan {
                database: stored.database.clone(),
                steps: plan.steps,
                warnings: search.warnings.into_iter().chain(plan.warnings).collect(),
            });
            persons.push(found.person);
        }
        Ok(Self {
            plans,
            maps,
            persons,
            has_searched_all,
        })
    }

    /// Returns false if nothing could recognise the person in an older snapshot: the key that named the person has no row.
    #[must_use]
    pub fn knows_person(&self) -> bool {
        !self.persons.iter().all(Person::is_empty)
    }

    /// Changes each database in one transaction, and adds the person to the list of erasures. No transaction is committed before
    /// all of them have passed a second search.
    ///
    /// # Errors
    /// With `is_exact`, fails if the steps would differ from those of the dry run.
    pub fn run(
        self,
        home: &Home,
        is_exact: bool,
        progress: &Progress,
    ) -> Result<CompletedErasure, PrivacyError> {
        let (recipients, history) = (home.default_recipients()?, History::read(home)?);
        let (mut open, mut entries) = (Vec::new(), Vec::new());
        for ((stored, person), shown) in self.maps.iter().zip(self.persons).zip(self.plans) {
            if person.is_empty() {
                continue;
            }
            let mut database = open_to_edit(&stored.address())?;
            let (steps, person) = erase(stored, &mut *database, person, progress)?;
            if is_exact && steps != shown.steps {
                return Err(failure(
                    format!(
                        "the rows of the person in {} changed after the dry run",
                        stored.database
                    ),
                    "nothing was erased; run the same command again",
                ));
            }
            let tables = table_names(&Schema::read(database.description())?)
                .into_iter()
                .map(str::to_owned)
                .collect();
            let erasure = Erasure {
                map: stored.text.clone(),
                tables,
                person,
                exports: history.exports_of(database.description()),
            };
            entries.push(Entry::new(database.description(), &erasure, &recipients)?);
            open.push((
                database,
                DatabasePlan {
                    steps,
                    warnings: Vec::new(),
                    ..shown
                },
            ));
        }
        stop_if_asked(progress)?;
        // First the list: after a crash, a restore must not bring back rows that were erased.
        ErasureList::record(home, &entries, history.newest_ms)?;
        let commit = |(database, plan): (Box<dyn EditableDatabase>, DatabasePlan)| {
            Ok(DatabasePlan {
                warnings: database.commit()?,
                ..plan
            })
        };
        let done = open
            .into_iter()
            .map(commit)
            .collect::<Result<Vec<_>, PrivacyError>>();
        // An export that began before the commit still has the rows, so the entries need a later time.
        let time = ErasureList::record(home, &entries, history.newest_ms)?;
        let mut plans = done?;
        if let Some(last) = plans.last_mut() {
            last.warnings.extend(future_warning(time));
        }
        Ok(CompletedErasure {
            plans,
            has_searched_all: self.has_searched_all,
            entries: entries.iter().map(Entry::id).collect(),
        })
    }
}

/// Changes rows until a search finds only what is kept. Returns the steps of the first search, and the references to the person.
fn erase(
    stored: &StoredMap,
    database: &mut dyn EditableDatabase,
    mut person: Person,
    progress: &Progress,
) -> Result<(Vec<Step>, Person), PrivacyError> {
    let (mut first, mut changed, mut round) = (None, BTreeSet::new(), 0);
    let mut bystanders = Bystanders::default();
    loop {
        let mut search = Search::new(stored, Box::new(&mut *database), progress)?;
        bystanders.check(&mut search)?;
        let mut found = search.find(person)?;
        let mut plan = Plan::new(&mut search, &mut found, clock::now())?;
        // A trigger can set a column such as `updated_at` again, without any personal data.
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
        let edits = edits(&plan);
        let left = edits
            .first()
            .map(|edit| search.schema.tables[edit.table].name().to_owned());
        let result = first.take().unwrap_or((plan.steps, found.person.clone()));
        let Some(table) = left else { return Ok(result) };
        if round == ROUNDS_MAX {
            return Err(failure(
                format!("a second search still finds data of the person in the table {table}"),
                "nothing was erased; check the triggers and rules of this table",
            ));
        }
        bystanders = Bystanders::read(stored, &mut search, &edits)?;
        drop(search);
        database.edit(&edits)?;
        changed.extend(edits.iter().flat_map(|edit| {
            edit.values
                .iter()
                .flatten()
                .map(|(column, _)| (edit.table, *column))
        }));
        (first, person, round) = (Some(result), found.person.without_evidence(), round + 1);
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
