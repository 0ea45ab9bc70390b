//! Applies the rules of a plan in the home of a tenant, as soon as its delivery is known to be complete.
//!
//! A pattern without any match, as for a disk that is not mounted, shows only after all exports.

use std::{
    collections::HashSet,
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
};

use common::{Error, Session, copy, export::spared, forget, prune, workers::Worker};
use delivery::{
    TenantLog,
    rollback::LostDeliveries,
    roster::{Cause, Tenant},
    rules::{Delivery, Keep, Pin},
    state::refill,
};
use holders::copies::{Records, Settings};
use protocol::manifest::WarningKind;
use snapshot::catalog;

use super::turn::{Step, Turn};
use crate::plan::Plan;

pub(super) struct Retention<'a> {
    plan: &'a Plan,
    pub(super) premises: Premises,
    has_files: AtomicBool,
}

/// Facts about a round that hold for all its tenants.
#[derive(Clone, Copy, Default, serde::Serialize, serde::Deserialize)]
pub(super) struct Premises {
    pub(super) knowledge: Knowledge,
    /// Start of the last daily pass without a warning, in a plan with `every`.
    pub(super) clean_ms: u64,
    /// True if the run has asked the indexes, which can miss rows without a tenant.
    pub(super) may_lack_rows: bool,
    /// True if the deliveries have a [`delivery::OrphanCheck`].
    pub(super) is_unchecked: bool,
    /// True if rows without a tenant are all that frequent deliveries lack. The rules then spare the same as those of a subscriber.
    pub(super) has_orphans: bool,
}

/// Findings about the round as a whole.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) enum Knowledge {
    /// Exports are still running.
    #[default]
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
            premises: Premises::default(),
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
        if self.premises.knowledge == Knowledge::Pending && may_warn {
            return;
        }
        turn.next = Step::Done;
        // The rules themselves keep the delivery from before a tenant's rows have strayed.
        let is_of_strays = |code| turn.has_strays && code == WarningKind::Unowned.code();
        let mut warnings = turn.warnings.iter();
        let lacks_data = self.premises.knowledge == Knowledge::LacksData
            || warnings.any(|one| one.is_serious && !is_of_strays(one.code));
        let has_orphans = self.premises.has_orphans || turn.has_strays;
        if lacks_data && self.plan.every.is_none() {
            return;
        }
        let is_in_doubt = self.premises.knowledge == Knowledge::Partial
            && misses_files
            && !turn.has_accepted_loss
            && !export.one_time.accept_smaller;
        turn.in_session(worker, self.plan, |turn, session| {
            let apply = || -> Result<(), Error> {
                let is_complete = !(lacks_data
                    || self.premises.may_lack_rows
                    || (is_in_doubt && self.warn_of_lost_files(session, &turn.tenant)?)
                    || turn.lacks_files);
                let home = &turn.tenant.path;
                if self.plan.every.is_some() {
                    return self.thin(session, home, is_complete, has_orphans);
                }
                let Some(mut rules) = rules.filter(|_| is_complete).cloned() else {
                    return Ok(());
                };
                rules.scope.has_orphans = has_orphans;
                self.enforce(session, home, rules)
            };
            let applied = apply();
            turn.check(session, Cause::Forget, applied);
        });
    }

    fn enforce(
        &self,
        session: &Session,
        home: &Path,
        mut rules: forget::Options,
    ) -> Result<(), Error> {
        rules.scope.retired = spared::retired_sources(session, &self.plan.name, &self.plan.export)?;
        forget(session, &rules)?;
        // The default rules keep each day and each loss for ever, and only the tenant can read what a lost delivery has.
        if rules.rules.is_empty() {
            return Ok(());
        }
        // No data is at risk, and the next run tries again.
        if let Err(error) = copy::lost::forget(session, home, &self.plan.name) {
            tracing::info!(%error, "cannot forget the copies of lost deliveries");
        }
        Ok(())
    }

    /// Applies the rules to frequent deliveries, if it is time. The default rules also go on while data is missing: they keep
    /// each day, and the last delivery before a loss.
    fn thin(
        &self,
        session: &Session,
        home: &Path,
        is_complete: bool,
        has_orphans: bool,
    ) -> Result<(), Error> {
        let name = &self.plan.name;
        let log = tlog::open_own(home)?.ok_or(tlog::LogError::Empty)?;
        let history = TenantLog::abridged(home, &log)?;
        let mut options = self.plan.forget.clone().unwrap_or_else(|| {
            let mut options = forget::Options::default();
            options.tag = Some(name.clone());
            options.plan = Some(name.clone());
            options.prune = true;
            options
        });
        let rules = options.rules.rules(None);
        let is_due = options.accept_gap || history.is_due(Some(name), name, &rules);
        if history.count_frequent(Some(name)) == 0 || !is_due {
            return Ok(());
        }

        let lost = LostDeliveries::read(home)?.entries;
        let own = Vec::from_iter(history.deliveries.iter().filter(|one| one.plan == *name));
        let mut pin = |one: &Delivery, reason| {
            options.scope.pins.push(Pin {
                root: one.root,
                reason,
            });
        };
        let applies = if rules.is_empty() {
            // Only the tenant can see whether data was lost with it.
            for pair in own.windows(2) {
                if !lost.contains(&pair[0].seq) && lost.contains(&pair[1].seq) {
                    pin(pair[0], Keep::BeforeRestore);
                }
            }
            history.has_surplus(Some(name))
        } else {
            if let Some(checked) = own.iter().find(|one| one.time_ms >= self.premises.clean_ms) {
                pin(checked, Keep::CleanPass);
            }
            if let [.., previous, _] = own[..]
                && self.premises.is_unchecked
            {
                pin(previous, Keep::BeforeUnchecked);
            }
            is_complete
        };
        if applies {
            options.scope.deliveries = Some(history.deliveries.clone());
            options.scope.thins = true;
            options.scope.has_orphans = !is_complete || has_orphans;
            self.enforce(session, home, options)?;
        }
        // After the history: a snapshot is listed before its entry.
        let listed = catalog::listed(&session.open_store_to_read("run")?)?;
        let mut held: HashSet<_> = listed.iter().map(|one| one.root).collect();
        for holder in Settings::names(home)? {
            held.extend(Records::read(home, &holder)?.copies().map(|(root, _)| root));
        }
        let is_partial = refill::is_needed(home);
        Ok(history.abridge(home, &log, name, |one| {
            is_partial || held.contains(&one.root) || lost.contains(&one.seq)
        })?)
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
        if failure.is_some_and(|failure| failure.cause.is_doubt()) {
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
