//! Applies the rules of a plan in the home of a tenant, as soon as its delivery is known to be complete.
//!
//! A pattern without any match, as for a disk that is not mounted, shows only after all exports.

use std::sync::atomic::{AtomicBool, Ordering};

use delivery::roster::{Cause, Tenant};
use snapshot::catalog;

use super::turn::{Step, Turn};
use crate::{Error, Session, copy, export::spared, forget, plan::Plan, prune, workers::Worker};

pub(super) struct Retention<'a> {
    plan: &'a Plan,
    pub(super) knowledge: Knowledge,
    has_files: AtomicBool,
}

/// Findings about the round as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Knowledge {
    /// Exports are still running.
    Pending,
    /// Some tenants were not exported, so the patterns were not checked.
    Partial,
    Complete,
    /// A warning concerns all tenants.
    LacksData,
}

impl<'a> Retention<'a> {
    pub(super) fn new(plan: &'a Plan) -> Self {
        Self {
            plan,
            knowledge: Knowledge::Pending,
            has_files: AtomicBool::new(false),
        }
    }

    pub(super) fn count(&self, turn: &Turn) {
        self.has_files.fetch_or(turn.has_files, Ordering::Relaxed);
    }

    /// Returns true if any tenant has got a file so far.
    pub(super) fn has_files(&self) -> bool {
        self.has_files.load(Ordering::Relaxed)
    }

    /// Ends the turn of a tenant, unless it has to wait for the other exports.
    pub(super) fn apply(&self, worker: &Worker<'_>, turn: &mut Turn) {
        let export = &self.plan.export;
        let wants_files = !export.tenant.files.is_empty() || !export.tenant.shared_files.is_empty();
        let misses_files = wants_files && !self.has_files();
        let rules = self.plan.forget.as_ref();
        let may_warn = misses_files || (rules.is_some() && !export.selection.exclude.is_empty());
        if self.knowledge == Knowledge::Pending && may_warn {
            return;
        }
        turn.next = Step::Done;
        if self.knowledge == Knowledge::LacksData || turn.unaccepted().is_some() {
            return;
        }
        let is_in_doubt = self.knowledge == Knowledge::Partial
            && misses_files
            && !turn.has_accepted_loss
            && !export.one_time.accept_smaller;
        turn.in_session(worker, self.plan, |turn, session| {
            let apply = || -> Result<(), Error> {
                if is_in_doubt && self.warn_of_lost_files(session, &turn.tenant)? {
                    return Ok(());
                }
                let Some(rules) = rules.filter(|_| !turn.lacks_files) else {
                    return Ok(());
                };
                let mut rules = rules.clone();
                rules.retired = spared::retired_sources(session, &self.plan.name, export)?;
                forget(session, &rules)?;
                // No data is at risk, and the next run tries again.
                if let Err(error) = copy::lost::forget(session, &turn.tenant.path, &self.plan.name)
                {
                    tracing::info!(%error, "cannot forget the copies of lost deliveries");
                }
                Ok(())
            };
            let applied = apply();
            turn.check(session, Cause::Forget, applied);
        });
    }

    /// Warns and returns true if a tenant without files had files in an earlier snapshot. A retry for single
    /// tenants must not hide a missing disk.
    fn warn_of_lost_files(&self, session: &Session, tenant: &Tenant) -> Result<bool, Error> {
        let snapshots = catalog::snapshots(&session.open_store_to_read("run")?)?;
        let mut own = (snapshots.iter()).filter(|(_, one)| one.tags.contains(&self.plan.name));
        if !own.any(|(_, one)| one.sources.len() > 1) {
            return Ok(false);
        }
        let text = "no `--files` pattern matches a file, so its old snapshots stay";
        let record = tenant.plan(&self.plan.name);
        let failure = record.and_then(|record| record.attempt.as_ref()?.failure.as_ref());
        if failure.is_some_and(|failure| failure.cause == Cause::Incomplete) {
            session.warn("unused-pattern", text)?;
        } else {
            session.caution("unused-pattern", text)?;
        }
        Ok(true)
    }
}

fn forget(session: &Session, rules: &forget::Options) -> Result<(), Error> {
    session.stop_if_interrupted()?;
    forget::run(session, rules, &mut |_| Ok(())).map_err(|error| match prune::obstacle(session) {
        // The prune has already asked the holders.
        Some(root) => error.with_hint(format!(
            "`souverain forget {root} --yes` deletes this damaged snapshot"
        )),
        None => error,
    })
}
