//! Erases a person from live databases, and again from each restore of an older snapshot.

mod before;
mod blank;
mod bystanders;
mod checks;
mod commit;
mod delivered;
mod doubts;
mod earlier;
mod enclosed;
mod entry_map;
mod erased_entries;
mod erased_files;
mod former;
mod forward;
mod gaps;
mod held;
mod known;
mod large_objects;
mod likeness;
mod list;
mod lost_via;
mod origin;
mod outcome;
mod own_map;
mod parts;
mod plan;
mod recognise;
mod remains;
mod renamed;
mod restore;
mod shape;
mod step;
mod text_indexes;
mod transaction;
mod unnoted;
mod versions;
mod withheld;

use std::{collections::BTreeSet, path::PathBuf};

use snapshot::{home::Home, keys::Identities, progress::Progress};

pub use delivered::DeliveredPersons;
pub use forward::{Addressee, Forwarded, Published};
pub use held::Reach;
pub use list::ErasureList;
pub use restore::{RestoreWarnings, Restored};
pub use shape::Shapes;
pub use step::{Action, Step};

use self::{
    earlier::{Earlier, Pending, Recalled},
    remains::Remains,
    transaction::Survey,
};
use super::requests::open_requests;
use crate::{
    Inquiry, RequestKind,
    finding::{
        files::{Files, Kind},
        identify::share_identifiers,
        members::{Vacancy, last_owners},
        person::Person,
        search::Search,
        tenants::Coverage,
    },
    tag::tag,
};
use owners::{PrivacyError, Problem};

/// Changes to one database.
#[derive(Clone, Debug, Default)]
pub struct DatabasePlan {
    /// URL of the database, without a password.
    pub database: String,
    /// Steps in their order.
    pub steps: Vec<Step>,
    /// Materialised views to refresh, in their order.
    pub views: Vec<String>,
    pub files: Vec<(PathBuf, FileAction)>,
    pub warnings: Vec<String>,
}

/// Effect of an erasure on a file that the person's rows name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum FileAction {
    Delete,
    /// Keeps a file that a remaining row names too.
    Keep,
    /// Does not touch a symbolic link, a file behind one, or a special file.
    Leave,
}

/// Result of an erasure.
#[derive(Debug)]
pub struct CompletedErasure {
    /// Changes, with the warnings that the dry run did not have.
    pub plans: Vec<DatabasePlan>,
    /// Ids of the requests that the erasure answers.
    pub requests: Vec<u64>,
    /// Reasons for which these requests stay open. Without any, they are closed.
    pub gaps: Vec<Problem>,
    /// Homes with an entry that are not the tenant's to which the request is limited.
    pub third_parties: BTreeSet<PathBuf>,
}

/// Result of a dry run.
pub struct PlannedErasure<'a> {
    /// Changes, one for each map.
    pub plans: Vec<DatabasePlan>,
    /// Reasons for which the request would stay open, as far as a dry run can know them.
    pub gaps: Vec<Problem>,
    pub ownerless: Vec<Vacancy>,
    inquiry: Inquiry<'a>,
    coverage: Coverage,
    earlier: Earlier,
    parts: Vec<Part>,
    /// Files that a remaining row of any database names.
    named: BTreeSet<PathBuf>,
}

/// The knowledge about a person in one database.
struct Part {
    person: Person,
    recalled: Recalled,
    pending: Pending,
    /// Reasons for which the request stays open, even if the database has no row of the person.
    unsearched: Vec<Problem>,
}

impl<'a> PlannedErasure<'a> {
    /// Searches the databases, and changes nothing. The identities decrypt earlier erasures of the person.
    pub fn new(
        home: &Home,
        inquiry: Inquiry<'a>,
        identities: Option<&Identities>,
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        let (mut searches, coverage) = inquiry.open(progress)?;
        let requests = open_requests(home, RequestKind::Erasure, inquiry.who, &coverage)?;
        let mut earlier = Earlier::read(home, identities, &searches, &requests, inquiry)?;
        let parts = identify(inquiry, &mut searches, &mut earlier)?;
        // An earlier erasure can have deleted the last row of the tenant.
        if parts.iter().all(|part| part.person.traces.is_empty()) {
            inquiry.check_tenant(&searches)?;
        }
        let mut planned = Self {
            plans: Vec::new(),
            gaps: Vec::new(),
            ownerless: Vec::new(),
            inquiry,
            coverage,
            earlier,
            parts,
            named: BTreeSet::new(),
        };
        planned.survey(searches)?;
        Ok(planned)
    }

    /// Returns false if nothing could recognise the person in an older snapshot: the key that named the person has no row.
    #[must_use]
    pub fn knows_person(&self) -> bool {
        !self.parts.iter().all(Part::is_empty)
    }

    /// Returns hashes like those of [`crate::PersonalData::marks`].
    #[must_use]
    pub fn marks(&self, home: &Home) -> BTreeSet<String> {
        let parts = self.parts.iter().zip(self.inquiry.maps);
        let digests = parts.flat_map(|(part, stored)| part.person.digests(&stored.database));
        digests
            .map(|digest| tag(home, &digest.to_string()))
            .collect()
    }

    /// Returns true if the home has erasures from these databases that no identity decrypts.
    #[must_use]
    pub fn has_unread_erasures(&self) -> bool {
        self.earlier.is_list_unread
    }

    fn survey(&mut self, mut searches: Vec<Search<'_>>) -> Result<(), PrivacyError> {
        let (mut surveys, mut all_files) = (Vec::new(), Files::new());
        let parts = self.parts.iter_mut().zip(self.inquiry.maps);
        for (search, (part, stored)) in searches.iter_mut().zip(parts) {
            let mut survey = Survey::new(search, part.person.clone())?;
            refuse_outdated_rules(stored, search, &survey.plan.steps)?;
            self.coverage
                .found
                .extend(survey.found.tenants(&mut search.tenants)?);
            part.person = survey.found.person.clone();
            let files = survey.files(search, &part.pending)?;
            all_files.extend(files.clone());
            surveys.push((survey, files));
        }
        self.coverage.check()?;
        for (search, (survey, _)) in searches.iter_mut().zip(&surveys) {
            self.named.extend(search.named_by_others(
                &survey.found,
                &survey.released,
                &all_files,
            )?);
        }
        self.gaps = self.gaps_of_records();
        let databases = searches
            .into_iter()
            .zip(surveys)
            .zip(&self.parts)
            .zip(self.inquiry.maps);
        for (((mut search, (mut survey, files)), part), stored) in databases {
            self.ownerless.extend(last_owners(
                &mut search,
                &mut survey.found,
                &survey.released,
            )?);
            let remains = Remains::find(&mut search, &mut survey)?;
            search.warnings.extend(remains.warning());
            self.gaps.extend(remains.gap());
            let mut changed = survey.changed_tables(&search);
            self.gaps
                .extend(gaps::of_histories(&search.schema, &changed));
            changed.extend(part.pending.views.iter().cloned());
            self.gaps.extend(gaps::of_rows(
                stored,
                &search,
                &survey.found,
                &part.recalled.unsearched,
            ));
            self.plans.push(DatabasePlan {
                database: stored.database.clone(),
                steps: survey.plan.steps,
                views: search
                    .schema
                    .stale_views(changed)
                    .into_iter()
                    .map(|view| view.name)
                    .collect(),
                files: file_actions(&files, &self.named),
                warnings: search
                    .warnings
                    .into_iter()
                    .chain(survey.plan.warnings)
                    .collect(),
            });
        }
        Ok(())
    }

    fn gaps_of_records(&self) -> Vec<Problem> {
        let others = self
            .earlier
            .unfinished
            .keys()
            .map(|database| gaps::other_database(database));
        others
            .chain(self.earlier.is_request_unread.then(gaps::unread))
            .collect()
    }
}

impl Part {
    fn is_empty(&self) -> bool {
        self.person.is_empty()
            && self.pending.files.is_empty()
            && self.pending.views.is_empty()
            && self.pending.delivered.elsewhere.is_empty()
    }
}

/// Finds the person in each database. Takes the unfinished work for these databases out of `earlier`.
fn identify(
    inquiry: Inquiry<'_>,
    searches: &mut [Search<'_>],
    earlier: &mut Earlier,
) -> Result<Vec<Part>, PrivacyError> {
    let mut parts = Vec::new();
    for (search, stored) in searches.iter_mut().zip(inquiry.maps) {
        let (mut person, recalled) = earlier.identify(search, inquiry.who)?;
        let mut pending = earlier
            .unfinished
            .remove(&stored.database)
            .unwrap_or_default();
        person.traces.extend(pending.traces.clone());
        // A pattern that no longer fits the schema names no file.
        pending
            .patterns
            .retain(|pattern| search.add_pattern(pattern).is_ok());
        let declared = search.patterns.iter().filter(|known| !known.is_upload);
        pending
            .patterns
            .extend(declared.map(|known| known.pattern.clone()));
        parts.push(Part {
            person,
            recalled,
            pending,
            unsearched: search.unsearched(gaps::AGAIN),
        });
    }
    share_identifiers(parts.iter_mut().map(|part| &mut part.person).collect());
    Ok(parts)
}

fn refuse_outdated_rules(
    stored: &crate::StoredMap,
    search: &Search<'_>,
    steps: &[Step],
) -> Result<(), PrivacyError> {
    let outdated = stored.outdated_rules(&search.schema)?;
    let mut erased = steps.iter().filter(|step| step.action.erases());
    match erased.find(|step| outdated.contains(&step.table)) {
        Some(Step { table, .. }) => Err(crate::failure(
            format!(
                "the map of the plan gives the rows of {table} to tenants, but an older rule would erase them"
            ),
            format!(
                "nothing was erased; `souverain subject map {}` renews the rule, and `erase = \"delete\"` under [personal.{table}] confirms it",
                stored.database
            ),
        )),
        None => Ok(()),
    }
}

/// Returns the action for each file. `named` are those that remaining rows name.
fn file_actions(files: &Files, named: &BTreeSet<PathBuf>) -> Vec<(PathBuf, FileAction)> {
    let actions = files.iter().filter_map(|(path, file)| {
        let action = match file.kind {
            Kind::Directory => return None,
            _ if named.contains(path) => FileAction::Keep,
            Kind::File => FileAction::Delete,
            Kind::Link => FileAction::Leave,
        };
        Some((path.clone(), action))
    });
    actions.collect()
}
