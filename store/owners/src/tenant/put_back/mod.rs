//! Returns one tenant of a live database to its state in a snapshot, or adds it to another database.
//!
//! 1. [`Wanted`] reads the rows of the tenant from the snapshot.
//! 2. [`Plan::new`] reads and locks those of the live database, compares both, and refuses what would affect others.
//! 3. The caller exports [`Plan::undo_source`].
//! 4. [`Plan::write`] writes the differences, and reads the tenant back. Then the caller commits.
//!
//! The rule of [`crate::subset`] decides on both sides which rows are the tenant's. Memory holds these rows.

mod arrivals;
mod blanks;
mod checks;
mod credentials;
mod diff;
mod frozen;
mod gained;
mod joining;
mod key_form;
mod layout;
mod new_ids;
mod new_values;
mod omissions;
mod overwritten;
mod parents;
mod paths;
mod periods;
mod present;
mod scanned;
mod schemas;
mod shared;
mod spellings;
mod undecided;
mod undo;
mod wanted;
mod write;

use serde::{Deserialize, Serialize};
use snapshot::{progress::Progress, source::Source};
use tables::database::{Database, Intent, Triggers, Writer};

pub use self::{
    credentials::Credentials,
    joining::{Holding, Joining, Placement, Receipt, TableReceipt, UploadFolder},
    overwritten::BlankedTables,
    wanted::{Mode, Wanted},
};
use self::{
    diff::Diff,
    layout::{Layout, Rows},
    present::{Present, Reader},
};
use super::census::overlap::RowCounts;
pub use super::census::overlap::{Overlap, RowSample};
use crate::{PrivacyError, Problem, subset::Tenant};

/// Maximum number of rows that a message names.
const EXAMPLES_MAX: usize = 20;

/// Differences between the tenant in a snapshot and in a live database. Unless it is a dry run, the rows are locked.
pub struct Plan<'a> {
    database: &'a mut dyn Writer,
    reader: Reader,
    present: Present,
    /// Rows that the tenant has afterwards.
    expected: Rows,
    /// Rows of no tenant that the tenant needs, and that another database lacks.
    added: Rows,
    diffs: Vec<Diff>,
    triggers: Triggers,
    credentials: Credentials,
    pub new_keys: Vec<NewKey>,
    /// Empty without [`Wanted::distrust`].
    pub joining: Joining,
    /// Descriptions of data that does not return.
    pub warnings: Vec<String>,
    /// Descriptions of what is withheld on purpose.
    pub withheld: Vec<String>,
}

/// Rows to write in a table, or in all its partitions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct TableChanges {
    pub table: String,
    pub inserted: u64,
    pub changed: u64,
    pub deleted: u64,
}

/// Key of the snapshot that has another value in the target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NewKey {
    pub table: String,
    pub column: String,
    pub old: String,
    pub new: String,
}

/// Result of writing.
#[derive(Debug)]
pub enum Written {
    /// The tenant has its state, and nothing else has changed. The list has the columns in which triggers have set values.
    Verified { trigger_columns: Vec<String> },
    /// Another session has added rows to the tenant, which the undo snapshot lacks. The transaction must not be committed.
    Overtaken(PrivacyError),
}

impl<'a> Plan<'a> {
    /// `snapshot` is the database from which `wanted` was read.
    pub fn new(
        database: &'a mut dyn Writer,
        wanted: &Wanted,
        snapshot: &mut dyn Database,
        (intent, triggers): (Intent, Triggers),
        credentials: Credentials,
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        if triggers == Triggers::Skip && !database.can_skip_triggers()? {
            return Err(match database.instead_of_skipping() {
                Some(advice) => refusal(
                    "this server cannot switch triggers off",
                    format!("leave out `--without-triggers`, and {advice}"),
                ),
                None => refusal(
                    "the role may not switch triggers off",
                    write::PRIVILEGE_HINT,
                ),
            });
        }
        let reader = Reader::new(database, wanted, credentials, progress)?;
        let none = reader.layout.no_rows();
        let mut plan = Self {
            database,
            warnings: reader.layout.warnings.clone(),
            withheld: Vec::new(),
            reader,
            present: Present::default(),
            expected: none.clone(),
            added: none,
            diffs: Vec::new(),
            triggers,
            credentials,
            new_keys: Vec::new(),
            joining: Joining::default(),
        };
        match wanted.mode {
            Mode::PutBack => plan.compare(wanted, snapshot, intent)?,
            Mode::NewIds => plan.renumber(wanted, intent)?,
        }
        plan.refuse_waiting(wanted)?;
        plan.warn_of_omissions(wanted);
        plan.check_values(wanted)?;
        plan.check_large_objects(wanted)?;
        plan.check_reversible()?;
        Ok(plan)
    }

    /// Counts the rows to write. Leaves out the tables without any.
    #[must_use]
    pub fn changes(&self) -> Vec<TableChanges> {
        let tables = self
            .layout()
            .groups
            .iter()
            .zip(&self.diffs)
            .zip(&self.added);
        let counts = tables.map(|((group, diff), added)| TableChanges {
            table: group.name.clone(),
            inserted: (diff.inserted.len() + added.len()) as u64,
            changed: diff.updated.len() as u64,
            deleted: diff.deleted.len() as u64,
        });
        (counts.filter(|table| table.inserted + table.changed + table.deleted > 0)).collect()
    }

    /// Counts the rows that the live tenant shares with that of the snapshot.
    #[must_use]
    pub fn overlap(&self) -> Overlap {
        let groups = (0..self.diffs.len()).filter(|at| self.layout().tenants != Some(*at));
        let counts = groups.map(|at| {
            let now = self.present.own[at].len();
            let lost = self.diffs[at].deleted.len() + self.diffs[at].updated.len();
            RowCounts {
                then: self.expected[at].len(),
                now,
                equal: now.saturating_sub(lost),
            }
        });
        Overlap(counts.collect())
    }

    /// Returns the tenant as the live database names it.
    #[must_use]
    pub fn tenant(&self) -> Option<&Tenant> {
        self.reader.request.tenant.as_ref()
    }

    /// Returns the present state of the tenant. `id` makes it a source of its own, whose only snapshot no rule forgets.
    #[must_use]
    pub fn undo_source(&self, id: &str) -> Box<dyn Source + '_> {
        Box::new(undo::UndoSource {
            description: self.database.description(),
            schema: &self.layout().schema,
            saved: self.present.saved.as_ref(),
            scope: super::scope(self.tenant(), self.reader.request.tenant_schema.as_deref()),
            id: id.to_owned(),
            inserted: self.rule_of_inserted(),
        })
    }

    fn layout(&self) -> &Layout {
        &self.reader.layout
    }
}

fn refusal(what: impl Into<String>, hint: impl Into<String>) -> PrivacyError {
    PrivacyError::PutBack(Problem::new(what, hint))
}

/// Fails with the first of some cases, if there are any.
fn refuse_any(what: &str, cases: &[String], hint: &str) -> Result<(), PrivacyError> {
    if cases.is_empty() {
        return Ok(());
    }
    let text = format!("{what}:\n  {}", listed(cases).join("\n  "));
    Err(refusal(text, format!("the database is unchanged; {hint}")))
}

/// Returns the first of some cases, and the number of the others.
fn listed(cases: &[String]) -> Vec<String> {
    let first = cases.iter().take(EXAMPLES_MAX);
    let mut lines = Vec::from_iter(first.map(|case| crate::error::printable(case)));
    if cases.len() > EXAMPLES_MAX {
        lines.push(format!("and {} more", cases.len() - EXAMPLES_MAX));
    }
    lines
}
