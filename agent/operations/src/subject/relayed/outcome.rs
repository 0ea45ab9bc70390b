//! Describes an erasure without paths, and for a tenant without the rows of others.

use std::collections::BTreeMap;

use common::{Error, Warning};
use serde::Serialize;
use serde_json::json;

use super::{Event, OnEvent, stays_open};
use crate::subject::erase::{Action, DatabasePlan, FileAction};

const REMAINS: &str = "the warnings of the job say what remains";

/// Rows of one table that an erasure treats alike.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Step {
    /// Name of the map.
    pub database: String,
    pub table: String,
    pub action: String,
    pub rows: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ground: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
}

#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct Erased {
    pub found: bool,
    /// Rows that are deleted or overwritten. For a tenant, also those that it no longer has, and others keep.
    pub erased: u64,
    pub kept: u64,
    pub unlinked: u64,
    pub files: usize,
    pub requests: Vec<String>,
    pub closed: bool,
    pub tenants: Vec<String>,
    /// See [`crate::subject::erase::Report::unsearched_tenants`]. A tenant sees only itself.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unsearched_tenants: Vec<String>,
}

/// Result of an erasure or of its dry run.
pub(super) struct Outcome {
    pub(super) steps: Vec<Step>,
    pub(super) erased: Erased,
    pub(super) dry_run: bool,
}

impl Outcome {
    pub(super) fn add(&mut self, database: &str, plan: &DatabasePlan, is_for_tenant: bool) {
        let (erased, mut positions) = (&mut self.erased, BTreeMap::new());
        for step in &plan.steps {
            let (count, plain) = match step.action {
                Action::Delete | Action::Overwrite | Action::OverwriteNeeded => {
                    (Some(&mut erased.erased), "erase")
                }
                // A tenant must not learn that others have the person too. But rows that it keeps itself are not erased.
                Action::KeepForTenants if is_for_tenant && step.ground.is_none() => {
                    (Some(&mut erased.erased), "erase")
                }
                Action::Keep | Action::KeepOverwritten | Action::KeepForTenants => {
                    (Some(&mut erased.kept), "keep")
                }
                Action::Unlink => (Some(&mut erased.unlinked), "unlink"),
                Action::Leave | Action::LeaveOwn | Action::LeaveOutside if is_for_tenant => {
                    continue;
                }
                Action::Leave | Action::LeaveOwn | Action::LeaveOutside => (None, ""),
            };
            erased.found |= count.is_some();
            count.into_iter().for_each(|count| *count += step.rows);
            let exact = json!(step.action);
            let action = (exact.as_str().filter(|_| !is_for_tenant)).unwrap_or(plain);
            let key = (&step.table, action.to_owned(), &step.until);
            let position = *positions.entry(key).or_insert(self.steps.len());
            match self.steps.get_mut(position) {
                Some(known) => known.rows += step.rows,
                None => self.steps.push(Step {
                    database: database.to_owned(),
                    table: step.table.clone(),
                    action: action.to_owned(),
                    rows: step.rows,
                    ground: (step.ground.clone())
                        .filter(|_| !is_for_tenant || step.action == Action::Keep),
                    until: step.until.clone(),
                }),
            }
        }
        let is_deleted = |(_, action): &&(_, FileAction)| *action == FileAction::Delete;
        erased.files += plan.files.iter().filter(is_deleted).count();
    }

    pub(super) fn report(
        mut self,
        warnings: &[Warning],
        on_event: OnEvent<'_>,
    ) -> Result<(), Error> {
        // The order of the changes depends on the rows of others.
        self.steps.sort_by(|a, b| {
            (&a.database, &a.table, &a.action).cmp(&(&b.database, &b.table, &b.action))
        });
        (self.steps.iter()).try_for_each(|step| on_event(Event::Step(step)))?;
        if self.dry_run {
            self.erased.closed = !stays_open(warnings);
            on_event(Event::WouldErase(&self.erased))?;
            return match self.erased.closed {
                true => Ok(()),
                false => Err(Error::incomplete("the erasure would leave data").with_hint(REMAINS)),
            };
        }

        on_event(Event::Erased(&self.erased))?;
        if stays_open(warnings) || (self.erased.found && !self.erased.closed) {
            return Err(
                Error::incomplete("the erasure has left data, so its request stays open")
                    .with_hint(REMAINS),
            );
        }
        Ok(())
    }
}
