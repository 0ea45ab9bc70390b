//! Reports the result of each tenant to the operator, and records it in the roster.

use std::{mem, sync::atomic::Ordering};

use common::{
    Error, ErrorCode, Session, Warning,
    text::{Printable, first_few},
};
use delivery::roster::{self, Attempt, Cause, Roster};
use protocol::manifest::WarningKind;
use snapshot::clock::now_ms;

use super::{
    Outcome, Summary,
    alike::Alike,
    batch::CHANGE_MISSED,
    failure::Failure,
    is_run,
    ledger::Warnings,
    report,
    turn::{Step, Turn},
};
use crate::{
    plan::{Plan, UNDECIDED},
    run::{Event, OnEvent},
};

/// Maximum number of tenants that an error names, and that get their own warnings about smaller data.
const NAMES_MAX: usize = 10;
/// Age of the oldest waiting success from which the next one sends all to the roster.
const RECORD_DELAY_MS: u64 = 2000;

pub(super) struct Tally<'a> {
    session: &'a Session,
    plan: &'a Plan,
    pub(super) roster: Roster,
    pub(super) summary: Summary,
    /// Warnings that concern all tenants, and that the plan does not accept.
    pub(super) common_warnings: Warnings,
    /// Texts of the warnings about open decisions that concern all tenants.
    pub(super) undecided: Vec<String>,
    /// Text of the warning about objects that the account cannot see.
    pub(super) hidden: Vec<String>,
    /// True if a tenant has its delivery from a process whose findings are lost.
    pub(super) has_earlier_deliveries: bool,
    alike: Alike,
    failures: Vec<(String, Error)>,
    /// Tenants whose data has shrunk.
    smaller: Vec<String>,
    /// Attempts that wait for a common transaction, with the names of their tenants.
    waiting: Vec<(String, Attempt)>,
    /// First error in writing to the roster. Deliveries continue after it.
    unrecorded: Option<Error>,
    has_failed_attempts: bool,
}

impl<'a> Tally<'a> {
    pub(super) fn new(session: &'a Session, plan: &'a Plan, roster: Roster) -> Self {
        Self {
            session,
            plan,
            roster,
            summary: Summary {
                dry_run: plan.export.dry_run,
                ..Summary::default()
            },
            common_warnings: Warnings::new(),
            undecided: Vec::new(),
            hidden: Vec::new(),
            has_earlier_deliveries: false,
            alike: Alike::default(),
            failures: Vec::new(),
            smaller: Vec::new(),
            waiting: Vec::new(),
            unrecorded: None,
            has_failed_attempts: false,
        }
    }

    /// Counts and records a tenant, and shows its warnings and its result to the operator.
    pub(super) fn add(&mut self, turn: Turn, on_event: OnEvent<'_>) -> Result<(), Error> {
        self.record(std::slice::from_ref(&turn));
        let mut report = turn.report;
        self.has_earlier_deliveries |= report.outcome == Outcome::DeliveredBefore;
        let mut warnings = turn.warnings;
        let is_smaller = |warning: &Warning| warning.code == "smaller" && !warning.is_serious;
        if warnings.iter().any(is_smaller) {
            self.smaller.push(report.tenant.clone());
            warnings.retain(|one| self.smaller.len() <= NAMES_MAX || !is_smaller(one));
        }
        for warning in warnings {
            // The round has said this once for all tenants.
            if self.hidden.contains(&warning.text)
                && self.common_warnings.contains_key(warning.code)
            {
                continue;
            }
            if self.undecided.contains(&warning.text) {
                continue;
            }
            if warning.code == UNDECIDED || !(warning.is_serious || is_smaller(&warning)) {
                self.alike.add(&report.tenant, &warning);
                continue;
            }
            let text = format!("tenant {}: {}", Printable(&report.tenant), warning.text);
            let code = warning.code;
            if warning.is_serious {
                self.session.warn(code, text)?;
            } else {
                self.session.caution(code, text)?;
            }
        }
        let progress = &self.session.progress;
        (progress.bytes_read).fetch_add(turn.bytes_read, Ordering::Relaxed);
        (progress.bytes_written).fetch_add(report.bytes_written, Ordering::Relaxed);
        if let Some(Failure { error, cause, .. }) = turn.failure {
            self.summary.failed_later +=
                usize::from(matches!(cause, Cause::Holder | Cause::Forget));
            report.outcome = Outcome::Failed;
            report.error = Some(error.to_string());
            self.failures.push((report.tenant.clone(), error));
        }
        self.summary.count(report.outcome);
        on_event(Event::Tenant(&report))
    }

    /// Shows the warnings that have waited for the end of the round.
    pub(super) fn report_alike(&mut self) -> Result<(), Error> {
        mem::take(&mut self.alike).report(self.session)
    }

    /// Names the tenants with smaller data that have got no warning of their own. One migration or disk can affect them all.
    pub(super) fn warn_of_further_smaller(&mut self) -> Result<(), Error> {
        let further = self.smaller.get_mut(NAMES_MAX..).unwrap_or_default();
        if further.is_empty() {
            return Ok(());
        }
        further.sort();
        let text = format!(
            "the data of these tenants has shrunk too: {}",
            further.join(", ")
        );
        self.session.caution("smaller", Printable(&text))
    }

    /// Records that these tenants get no delivery, because the round as a whole has failed.
    pub(super) fn fail_all(&mut self, mut turns: Vec<Turn>, failure: &Failure) {
        for turn in turns.iter_mut().filter(|turn| turn.next == Step::Deliver) {
            turn.fail(failure.clone());
        }
        turns.retain(|turn| turn.failure.is_some());
        self.record(&turns);
    }

    /// Returns the error that names the tenants that have failed.
    pub(super) fn error(&mut self) -> Option<Error> {
        self.failures.sort_by(|a, b| a.0.cmp(&b.0));
        let failures = &self.failures;
        let Some((first, error)) = failures.first() else {
            return self.unrecorded.clone();
        };
        let mut names = Vec::from_iter(failures.iter().take(NAMES_MAX).map(|(name, _)| &**name));
        names.extend((failures.len() > NAMES_MAX).then_some("…"));
        let what = if self.summary.failed_later == failures.len() {
            "a step has failed after the delivery"
        } else {
            "cannot deliver"
        };
        let failed = Error::failed(format!(
            "{what} to {} of {}: {} ({first}: {error})",
            failures.len(),
            report::tenants(self.summary.tenants),
            names.join(", "),
        ))
        .with_code(ErrorCode::DeliveryFailed);
        let plan = &self.plan.name;
        let again = match failures.len() {
            _ if !is_run(self.plan) => "the line of each tenant has its cause".to_owned(),
            1 => format!("`souverain run {plan} --only {first}` tries again for one tenant"),
            _ => format!("`souverain run {plan}` tries again"),
        };
        let failed = error.hint().into_iter().fold(failed, Error::with_hint);
        Some(failed.with_more_hints(&again))
    }

    /// Returns true if rows without a tenant are all that is wrong with the database.
    pub(super) fn has_only_unowned(&self) -> bool {
        self.common_warnings
            .keys()
            .eq([&WarningKind::Unowned.code()])
    }

    pub(super) fn has_recorded_failures(&self) -> bool {
        self.unrecorded.is_none() && (self.has_failed_attempts || !self.failures.is_empty())
    }

    /// Sends the waiting attempts to the roster.
    pub(super) fn flush(&mut self) {
        let (names, attempts): (Vec<_>, Vec<_>) = mem::take(&mut self.waiting).into_iter().unzip();
        let attempts = Vec::from_iter(names.iter().map(String::as_str).zip(attempts));
        let mut failures = attempts.iter().flat_map(|(_, attempt)| &attempt.failure);
        self.has_failed_attempts |= failures.any(|failure| failure.cause != Cause::OwnBucket);
        if !attempts.is_empty()
            && let Err(error) = self.roster.record(&self.plan.name, &attempts)
        {
            let error = Error::from(error).within("cannot record the outcome of a delivery");
            self.unrecorded.get_or_insert(error);
        }
    }

    fn record(&mut self, turns: &[Turn]) {
        // The batches of a plan with `every` overlap, so a late success could replace a newer failure.
        let mut may_wait = is_run(self.plan)
            && self.plan.every.is_none()
            && store::backing::of(self.roster.home()).is_some();
        for turn in turns {
            if let Some(attempt) = self.attempt(turn) {
                // Only a success after a success waits, so that a kill loses nothing but figures.
                let last = turn
                    .tenant
                    .plan(&self.plan.name)
                    .and_then(|record| record.attempt.as_ref());
                may_wait &=
                    attempt.failure.is_none() && last.is_none_or(|last| last.failure.is_none());
                self.waiting.push((turn.tenant.name.clone(), attempt));
            }
        }
        let is_due = self
            .waiting
            .first()
            .is_some_and(|(_, oldest)| now_ms().abs_diff(oldest.time_ms) >= RECORD_DELAY_MS);
        if is_due || !may_wait {
            self.flush();
        }
    }

    /// Returns `None` if the round has attempted nothing for a tenant.
    fn attempt(&self, turn: &Turn) -> Option<Attempt> {
        let failure = match &turn.failure {
            Some(failure) if failure.is_obstacle => return None,
            Some(failure) => Some(failure.for_roster()),
            None if turn.is_idle || turn.report.cid.is_none() => return None,
            None => self
                .lost_files(turn)
                .or_else(|| self.incomplete(turn))
                .or_else(|| own_bucket(turn)),
        };
        Some(Attempt {
            time_ms: now_ms(),
            failure,
            rows: turn.report.rows,
            bytes_read: turn.bytes_read,
            bytes_written: turn.report.bytes_written,
        })
    }

    fn lost_files(&self, turn: &Turn) -> Option<roster::Failure> {
        let what = turn.large_loss.as_ref()?;
        let plan = &self.plan.name;
        Some(roster::Failure {
            cause: Cause::Incomplete,
            text: format!("its deliveries lack {}", Printable(what)),
            hint: Some(format!(
                "bring the files back, and run `souverain run {plan}`; for a tenant that has deleted them on purpose, add --only NAME --accept-smaller"
            )),
        })
    }

    fn incomplete(&self, turn: &Turn) -> Option<roster::Failure> {
        let (code, text) = match turn.unaccepted() {
            Some(warning) => (warning.code, warning.text.clone()),
            None if turn.position.is_some() && self.common_warnings.contains_key(UNDECIDED) => {
                (UNDECIDED, first_few(self.undecided.iter().cloned()))
            }
            None => {
                let all = self.common_warnings.iter();
                let first = all.min_by_key(|(code, _)| **code == WarningKind::Unowned.code());
                let (code, text) = turn.position.and(first)?;
                (*code, text.clone())
            }
        };
        if turn.unaccepted().is_none() && self.has_only_unowned() {
            return Some(roster::Failure {
                cause: Cause::Unowned,
                text,
                hint: Some(
                    "correct or delete these rows, or say whose they are with `missing` in the map"
                        .to_owned(),
                ),
            });
        }
        if code == CHANGE_MISSED {
            let hint = format!(
                "unless the file system has hidden a write, report this as a bug; `souverain run {} --only {}` ends the alarm",
                self.plan.name, turn.tenant.name
            );
            return Some(roster::Failure {
                cause: Cause::Incomplete,
                text,
                hint: Some(hint),
            });
        }
        Some(roster::Failure {
            cause: Cause::Incomplete,
            text: format!("the delivery may lack data: {text}"),
            hint: Some(if code == UNDECIDED {
                self.plan.hint_to_decide()
            } else {
                format!("solve the problem, or add {code} to accept-warnings in plans.toml")
            }),
        })
    }
}

fn own_bucket(turn: &Turn) -> Option<roster::Failure> {
    let mut warnings = turn.warnings.iter();
    let warning = warnings.find(|warning| warning.code == "tenant-holder")?;
    Some(roster::Failure {
        cause: Cause::OwnBucket,
        text: warning.text.clone(),
        hint: Some("ask the tenant to check its bucket".to_owned()),
    })
}
