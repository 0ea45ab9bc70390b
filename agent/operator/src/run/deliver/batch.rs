//! Decides which tenants get a delivery from one state of the database, and stamps these deliveries.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError},
};

use common::{
    Error, Session, Warning,
    export::{Content, Digest, Version},
};
use delivery::roster::Cause;
use owners::tenant::FileClaims;
use snapshot::clock::now_ms;

use super::{
    Outcome, glance,
    ledger::Ledger,
    observation::Observation,
    stamps::Stamp,
    turn::{Step, Turn},
};

pub(super) const CHANGE_MISSED: &str = "change-missed";
/// Number of rows from which a continuous run reads a tenant apart from the small ones.
const LARGE_ROWS: u64 = 200_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) enum Scope {
    /// Reads all rows, and serves all tenants.
    Whole,
    /// Reads all rows, and serves the unchanged tenants. Other batches serve the changed ones meanwhile.
    Unchanged,
    Changed,
    /// Like `Changed`, but leaves the large tenants to a batch of their own.
    Small,
    Large,
}

pub(super) struct Batch {
    pub(super) seen: Arc<Observation>,
    pub(super) scope: Scope,
    /// Verdict on the tenant at each position.
    verdicts: OnceLock<Vec<Verdict>>,
    /// Tenants that no other batch may serve.
    claimed: Mutex<BTreeSet<String>>,
}

enum Verdict {
    Current(Arc<Stamp>),
    /// The delivery is current, but a holder lacks it.
    Copy(Arc<Stamp>),
    Examine(Task),
    Large,
    /// Another batch serves the tenant.
    Elsewhere,
}

/// Export that takes place unless the share of the tenant equals its last delivery.
#[derive(Clone, serde::Serialize, serde::Deserialize)]
pub(super) struct Task {
    version: Version,
    /// Stamp of the last delivery, if it has the same terms and settings.
    #[serde(with = "owners::serde_forms::optional_arc")]
    pub(super) last: Option<Arc<Stamp>>,
    /// Terms of the tenant at the start of the round.
    terms: Digest,
    /// True if the tenant has had no delivery since the daily pass became due.
    pub(super) is_new_day: bool,
    is_marked: bool,
    /// True if an equal share needs a delivery too.
    is_required: bool,
    /// True if the delivery gets new placeholders, and keeps no deleted rows.
    pub(super) renews: bool,
    /// True if this process has asked the tenant's holders for a newer log before.
    is_checked: bool,
    pub(super) seed: [u8; 32],
}

impl Batch {
    pub(super) fn new(seen: Arc<Observation>, scope: Scope) -> Self {
        Self {
            seen,
            scope,
            verdicts: OnceLock::new(),
            claimed: Mutex::default(),
        }
    }

    pub(super) fn is_whole(&self) -> bool {
        matches!(self.scope, Scope::Whole | Scope::Unchanged)
    }

    /// Returns true if the batch only adds to the first one of its round.
    pub(super) fn is_beside(&self) -> bool {
        matches!(self.scope, Scope::Unchanged | Scope::Large)
    }

    pub(super) fn has_chosen(&self) -> bool {
        self.verdicts.get().is_some()
    }

    pub(super) fn has_left_large(&self) -> bool {
        let mut verdicts = self.verdicts.get().into_iter().flatten();
        verdicts.any(|verdict| matches!(verdict, Verdict::Large))
    }

    /// Makes the choice and returns true, if the slot shows that nobody needs the database.
    pub(super) fn choose_nobody(&self) -> bool {
        // The slot marks nobody for a row of a stranger, which can name the file of a tenant.
        let needs_rows = self.is_whole() || self.seen.surroundings.has_rivals;
        let Some(sums) = self.seen.sums.as_ref().filter(|_| !needs_rows) else {
            return false;
        };
        let version = |sum: &Digest| Version {
            sum: Some(*sum),
            map: self.seen.surroundings.map,
        };
        let mut ledger = self.ledger();
        let verdicts = self.judge_all(
            &ledger,
            &Vec::from_iter(sums.iter().map(version)),
            &FileClaims::default(),
        );
        let is_idle = !verdicts
            .iter()
            .any(|one| matches!(one, Verdict::Examine(_)));
        if is_idle {
            self.adopt(&mut ledger, verdicts);
        }
        is_idle
    }

    /// Returns the positions of the tenants whose rows are needed.
    pub(super) fn choose(&self, versions: &[Version], claims: &FileClaims) -> Vec<usize> {
        let mut ledger = self.ledger();
        let verdicts = self.judge_all(&ledger, versions, claims);
        let wanted = (0..verdicts.len())
            .filter(|&at| matches!(verdicts[at], Verdict::Examine(_)))
            .collect();
        self.adopt(&mut ledger, verdicts);
        wanted
    }

    /// Gives each turn its next step, and puts small tenants first. Drops the turns of other batches.
    pub(super) fn assign(&self, turns: &mut Vec<Turn>) {
        let verdicts = self.verdicts.get().expect("the choice comes first");
        turns.retain_mut(|turn| {
            let Some(position) = turn.position else {
                return self.assign_other(turn);
            };
            match &verdicts[position] {
                Verdict::Current(stamp) => {
                    turn.keep(stamp, false);
                    turn.position = None;
                    turn.is_idle = true;
                }
                Verdict::Copy(stamp) => {
                    turn.keep(stamp, true);
                    turn.position = None;
                }
                Verdict::Examine(task) => {
                    turn.is_unchecked &= task.renews || !task.is_checked;
                    turn.task = Some(task.clone());
                }
                Verdict::Large | Verdict::Elsewhere => return false,
            }
            true
        });
        let ledger = self.ledger();
        turns
            .sort_by_cached_key(|turn| ledger.stamps.of(&turn.tenant.name).map(|stamp| stamp.rows));
    }

    /// Returns false if a tenant has got, or is about to get, a newer state than that of this batch.
    pub(super) fn begin(&self, turn: &mut Turn) -> bool {
        let Some(task) = &mut turn.task else {
            return true;
        };
        let has_same_terms = self.seen.start.present_terms(&turn.tenant) == task.terms;
        if !has_same_terms || turn.is_second_attempt {
            task.renews = true;
            task.is_required = true;
        }
        self.scope != Scope::Unchanged
            || turn.is_second_attempt
            || (has_same_terms && self.reserve(turn))
    }

    /// Keeps other batches from a tenant. Returns false if one has come first.
    pub(super) fn reserve(&self, turn: &Turn) -> bool {
        self.has_claimed(turn) || self.claim(&mut self.ledger(), &turn.tenant.name)
    }

    /// Frees a tenant that gets nothing from this batch after all.
    pub(super) fn release(&self, turn: &Turn) {
        let mut ledger = self.ledger();
        if self.claimed().remove(&turn.tenant.name) {
            ledger.release(&turn.tenant.name);
        }
    }

    /// Returns a digest of all that an earlier delivery must share with a new one, to lend it its parts.
    pub(super) fn terms(&self, turn: &Turn, task: &Task) -> [u8; 32] {
        let terms = self.seen.start.present_terms(&turn.tenant);
        Digest::of(&(terms, self.seen.settings, task.version.map)).widened()
    }

    /// Stamps the delivery of a turn that has ended, and frees its tenant. `has_warnings` concerns the whole database.
    pub(super) fn settle(&self, session: &Session, turn: &mut Turn, has_warnings: bool) {
        let name = turn.tenant.name.clone();
        let mut ledger = self.ledger();
        let mut is_missed = false;
        if self.claimed().remove(&name) {
            is_missed = self.stamp(&mut ledger, turn, has_warnings);
            ledger.release(&name);
            ledger.suspects.remove(&name);
            // The slot was read before the rows, so it may still bring this change.
            if is_missed && self.seen.sums.is_some() {
                ledger.suspects.insert(name);
                is_missed = false;
            }
        } else if turn.is_idle && ledger.is_free(&name, self.seen.start.round) {
            is_missed = ledger.suspects.remove(&name);
        }
        let text = if is_missed {
            "the full pass has found and delivered a change that earlier rounds had missed"
        } else {
            "a file has new content with the same size and times, so earlier rounds have missed that change"
        };
        if (is_missed || turn.has_missed_file)
            && !session.reporter.would_accept(CHANGE_MISSED, text)
        {
            turn.is_idle = false;
            turn.warnings
                .push(Warning::new(CHANGE_MISSED, text.to_owned(), true));
        }
    }

    /// Frees the tenants whose turns have not ended.
    pub(super) fn abandon(&self) {
        let mut ledger = self.ledger();
        for name in std::mem::take(&mut *self.claimed()) {
            ledger.release(&name);
        }
    }

    pub(super) fn has_claimed(&self, turn: &Turn) -> bool {
        self.claimed().contains(&turn.tenant.name)
    }

    fn judge_all(
        &self,
        ledger: &Ledger,
        versions: &[Version],
        claims: &FileClaims,
    ) -> Vec<Verdict> {
        let verdicts = versions.iter().enumerate();
        verdicts
            .map(|(position, version)| self.judge(ledger, position, *version, claims))
            .collect()
    }

    fn judge(
        &self,
        ledger: &Ledger,
        position: usize,
        version: Version,
        claims: &FileClaims,
    ) -> Verdict {
        let seen = &*self.seen;
        let tenant = &seen.tenants[position].0;
        let last = seen.stamp(ledger, position, version);
        let unchanged = last.filter(|stamp| seen.matches(stamp, version, claims));
        let otherwise = || match unchanged {
            Some(stamp) if !self.is_beside() => Verdict::Current(stamp.clone()),
            _ => Verdict::Elsewhere,
        };
        if !ledger.is_free(&tenant.name, seen.start.round) {
            return otherwise();
        }
        let retried = last.filter(|stamp| seen.start.retries(tenant, &seen.plan, stamp.served_ms));
        let is_old = last.is_none_or(|stamp| stamp.day_ms != seen.day_ms);
        // An erasure does not reach a tenant that has the person only in deleted rows.
        let before_erasure = last.filter(|stamp| stamp.erasures != seen.erasures);
        let must_renew = last.is_none()
            || before_erasure.is_some_and(|stamp| stamp.has_leftovers)
            || seen.is_forced
            || tenant.is_leaving
            || (tenant.plan(&seen.plan)).is_some_and(|plan| plan.has_damaged_delivery())
            || glance::has_damage(&tenant.path);
        let is_required = must_renew
            || (is_old && (self.is_whole() || ledger.stamps.day().passed_ms.is_some()))
            || retried.is_some_and(|stamp| stamp.has_failed);
        let is_needed = is_required
            || unchanged.is_none()
            || self.is_whole()
            || retried.is_some_and(|stamp| stamp.is_incomplete);
        if !is_needed {
            let lacking = retried.filter(|stamp| stamp.lacks_copy && !self.is_beside());
            return lacking.map_or_else(otherwise, |stamp| Verdict::Copy(stamp.clone()));
        }
        let is_large = ledger
            .stamps
            .of(&tenant.name)
            .is_some_and(|stamp| stamp.rows >= LARGE_ROWS);
        match self.scope {
            Scope::Small if is_large => Verdict::Large,
            Scope::Large if !is_large => Verdict::Elsewhere,
            Scope::Unchanged if unchanged.is_none() => Verdict::Elsewhere,
            _ => Verdict::Examine(Task {
                version,
                last: last.cloned(),
                terms: seen.tenants[position].1,
                is_new_day: ledger
                    .stamps
                    .of(&tenant.name)
                    .is_none_or(|last| last.day_ms != seen.day_ms),
                is_marked: unchanged.is_none(),
                // A tenant that is marked in each round gets nothing from the full pass.
                is_required: is_required || is_old,
                renews: must_renew || is_old || before_erasure.is_some(),
                is_checked: ledger.has_served(&tenant.name),
                seed: last.map_or([0; 32], |stamp| stamp.seed),
            }),
        }
    }

    fn adopt(&self, ledger: &mut Ledger, verdicts: Vec<Verdict>) {
        for ((tenant, _), verdict) in self.seen.tenants.iter().zip(&verdicts) {
            if matches!(verdict, Verdict::Current(_) | Verdict::Copy(_)) {
                ledger.confirm(&tenant.name, self.seen.start.time_ms);
            }
            // A full pass takes long, so it claims each tenant only at its turn.
            if matches!(verdict, Verdict::Copy(_) | Verdict::Examine(_))
                && self.scope != Scope::Unchanged
            {
                self.claim(ledger, &tenant.name);
            }
        }
        self.verdicts.get_or_init(|| verdicts);
    }

    /// Handles a turn that gets no delivery. The last one of a leaving tenant is not copied in each round.
    fn assign_other(&self, turn: &mut Turn) -> bool {
        if turn.next == Step::Done {
            return true;
        }
        let plan = &self.seen.plan;
        let attempt = turn.tenant.plan(plan).and_then(|one| one.attempt.as_ref());
        if !self
            .seen
            .start
            .has_waited(attempt.map_or(0, |one| one.time_ms))
        {
            turn.next = Step::Done;
            return true;
        }
        self.claim(&mut self.ledger(), &turn.tenant.name)
    }

    /// Returns true if the rows of the tenant have changed although it was not marked.
    fn stamp(&self, ledger: &mut Ledger, turn: &Turn, has_warnings: bool) -> bool {
        let seen = &*self.seen;
        let name = &turn.tenant.name;
        let lacks_copy = turn.cause() == Some(Cause::Holder)
            || turn.warnings.iter().any(|one| one.code == "tenant-holder");
        let has_failed = turn.cause().is_some_and(|cause| cause != Cause::Holder);
        let (Some(task), Some(content), Some(root)) = (&turn.task, &turn.content, &turn.report.cid)
        else {
            if let Some(last) = ledger.stamps.of(name) {
                let stamp = Stamp {
                    served_ms: now_ms(),
                    lacks_copy,
                    has_failed,
                    ..Stamp::clone(last)
                };
                ledger.stamps.set(name, stamp);
            }
            return false;
        };
        let stamp = Stamp {
            lacks_copy,
            has_failed,
            ..self.new_stamp(turn, task, content, root, has_warnings)
        };
        let is_unmarked = !task.is_marked && stamp.version.sum == task.version.sum;
        // The rows name the missing files, so a file that has only just changed can make them differ.
        let is_missed = is_unmarked
            && content.watch.is_some()
            && (task.last.as_ref())
                .is_some_and(|last| last.has_files(content) && !last.has_rows(content));
        ledger.stamps.set(name, stamp);
        // Later rounds have confirmed the same state while the full pass was at work.
        let confirmed_ms = if self.scope == Scope::Unchanged && is_unmarked && !is_missed {
            ledger.as_of_ms(name)
        } else {
            0
        };
        ledger.confirm(name, seen.start.time_ms.max(confirmed_ms));
        is_missed && turn.report.outcome == Outcome::Delivered
    }

    pub(super) fn new_stamp(
        &self,
        turn: &Turn,
        task: &Task,
        content: &Content,
        root: &str,
        has_warnings: bool,
    ) -> Stamp {
        let seen = &*self.seen;
        let version = Version {
            sum: content.own_sum.or(task.version.sum),
            ..task.version
        };
        // A disk that was away only during the export leaves the same sum. A large loss is retried anyway.
        let is_sure = content.files.is_some() && (!turn.lacks_files || turn.large_loss.is_some());
        let watch = content.watch.as_ref().filter(|_| is_sure);
        let kept = task.last.as_ref().filter(|last| last.root == root);
        Stamp {
            root: root.to_owned(),
            terms: task.terms,
            settings: seen.settings,
            erasures: seen.erasures,
            has_leftovers: kept.map_or(!task.renews, |last| last.has_leftovers),
            version,
            watch: watch.map(|watch| (watch.clone(), seen.surroundings.files.sum(watch))),
            content: Digest::of(&(task.seed, content.rows)),
            files: content.files,
            claims: content.claims,
            file_hash: kept.map_or(
                turn.file_hash
                    .map(|hash| (hash, seen.surroundings.files.sum(&content.directories))),
                |last| last.file_hash,
            ),
            seed: task.seed,
            day_ms: seen.day_ms,
            served_ms: now_ms(),
            rows: turn.report.rows,
            is_incomplete: has_warnings || turn.unaccepted().is_some() || turn.large_loss.is_some(),
            lacks_copy: false,
            has_failed: false,
        }
    }

    fn claim(&self, ledger: &mut Ledger, name: &str) -> bool {
        ledger.claim(name, self.seen.start.round) && self.claimed().insert(name.to_owned())
    }

    /// Callers that need both locks take this one first.
    pub(super) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.seen.start.ledger.lock()
    }

    fn claimed(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.claimed.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Task {
    pub(super) fn renew_seed(&mut self) -> Result<(), Error> {
        if !self.renews {
            return Ok(());
        }
        getrandom::fill(&mut self.seed)
            .map_err(|cause| Error::failed(format!("cannot get random bytes: {cause}")))
    }

    pub(super) fn is_unchanged(&self, content: &Content) -> bool {
        (self.last.as_ref()).is_some_and(|last| last.has_rows(content) && last.has_files(content))
    }

    /// Returns the stamp of the last delivery, if a new one would add nothing.
    pub(super) fn equal_delivery(&self, content: &Content, has_warnings: bool) -> Option<&Stamp> {
        self.last.as_deref().filter(|last| {
            !self.is_required
                && !last.has_failed
                && last.is_incomplete == has_warnings
                && self.is_unchanged(content)
        })
    }
}
