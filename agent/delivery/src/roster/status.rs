//! Decides the state of a tenant. Commands, the API, metrics and alerts only show it.

use super::{
    Cause, Failure, PlanRecord, Result, Roster, Severity, State, StopKind, Tenant, pauses,
};
use crate::periods::time;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TenantStatus {
    pub tenant: Tenant,
    pub state: State,
    pub severity: Severity,
    pub cause: Option<Cause>,
    /// Plan that decides the state.
    pub plan: Option<String>,
    /// Description without the name of the tenant. With a cause, it is only for the operator.
    pub text: String,
    pub hint: Option<String>,
    pub since_ms: Option<u64>,
}

impl Roster {
    pub fn status(&self, name: &str, now_ms: u64) -> Result<Option<TenantStatus>> {
        Ok(self.tenant(name)?.map(|tenant| tenant.into_status(now_ms)))
    }
}

impl Cause {
    /// Returns true if the delivery was made, but may lack data.
    #[must_use]
    pub fn is_doubt(self) -> bool {
        matches!(self, Self::Incomplete | Self::Unowned)
    }
}

impl StopKind {
    pub(super) fn cause(self) -> Cause {
        match self {
            Self::Rollback | Self::Copy | Self::Claim => Cause::Rollback,
            Self::Row => Cause::Row,
        }
    }
}

impl PlanRecord {
    fn describe_delay(&self, due_ms: u64) -> String {
        match self.freshness.filter(|one| one.due_ms() == due_ms) {
            Some(short) => format!(
                "is current only as of {}, but the plan promises {} seconds",
                time(short.current_ms),
                short.max_age_s
            ),
            None => format!("lacks the delivery that was due at {}", time(due_ms)),
        }
    }

    /// Returns the failure of the last attempt. An export without a plan has none, because nothing repeats it.
    pub(super) fn failure(&self) -> Option<&Failure> {
        let failure = self.attempt.as_ref()?.failure.as_ref();
        failure.filter(|_| !self.plan.is_empty())
    }
}

impl Tenant {
    /// Returns the reason for which a round must not even try to deliver.
    #[must_use]
    pub fn obstacle(&self) -> Option<Failure> {
        // The writer of a log repairs some damage, and names the rest.
        let defect = self.defect.filter(|cause| *cause != Cause::Damage);
        (defect.map(|cause| self.describe_defect(cause))).or_else(|| self.describe_stop())
    }

    #[must_use]
    pub fn into_status(self, now_ms: u64) -> TenantStatus {
        let status = self.judge(now_ms);
        TenantStatus {
            tenant: self,
            ..status
        }
    }

    fn judge(&self, now_ms: u64) -> TenantStatus {
        if let Some(cause) = self.defect {
            return TenantStatus::failed(State::Failed, self.describe_defect(cause));
        }
        if let Some(failure) = self.describe_stop() {
            return TenantStatus {
                since_ms: self.stops.first().map(|stop| stop.since_ms),
                ..TenantStatus::failed(State::Stopped, failure)
            };
        }
        if self.has_left {
            return TenantStatus::new(State::Left, "has left");
        }
        if self.is_suspended {
            return TenantStatus::new(State::Suspended, "is suspended");
        }
        if !self.has_key {
            return self.judge_keyless(now_ms);
        }
        let is_live = |plan: &&PlanRecord| plan.promise.is_some() || plan.failure().is_some();
        let newest = || self.plans.iter().max_by_key(|plan| plan.delivered_ms);
        let live = self.plans.iter().filter(is_live);
        (live.map(|plan| self.judge_plan(plan, now_ms)))
            .min_by_key(|status| (status.is_healthy(), status.cause.is_none(), status.state))
            .or_else(|| Some(self.judge_plan(newest()?, now_ms)))
            .unwrap_or_else(TenantStatus::waiting)
    }

    fn judge_keyless(&self, now_ms: u64) -> TenantStatus {
        let name = self.local_name();
        let invite =
            format!("`souverain tenant invite {name}` prints the ticket with which it sends a key");
        let Some(plan) = self.plans.iter().find(|plan| plan.is_overdue(now_ms)) else {
            return TenantStatus {
                hint: Some(invite),
                ..TenantStatus::new(State::NoKey, "has no key")
            };
        };
        TenantStatus {
            cause: Some(Cause::Overdue),
            hint: Some(format!(
                "`souverain tenant suspend {name}` pauses its deliveries; {invite}"
            )),
            since_ms: plan.due_ms(),
            ..TenantStatus::new(State::Overdue, "has no key, so its delivery is overdue")
        }
    }

    fn judge_plan(&self, plan: &PlanRecord, now_ms: u64) -> TenantStatus {
        let retry = || Some(retry_hint(plan, Some(&self.name)));
        let status = match (plan.failure(), plan.due_ms()) {
            (Some(failure), _) if !matches!(failure.cause, Cause::OwnBucket | Cause::Unowned) => {
                TenantStatus {
                    hint: retry(),
                    since_ms: plan.attempt.as_ref().map(|attempt| attempt.time_ms),
                    ..TenantStatus::failed(State::Failed, failure.clone())
                }
            }
            _ if plan.has_lost_delivery() => TenantStatus {
                cause: Some(Cause::Damage),
                hint: retry(),
                ..TenantStatus::new(
                    State::Failed,
                    format!(
                        "the newest delivery of the plan {} was forgotten",
                        plan.plan
                    ),
                )
            },
            (_, Some(due_ms)) if plan.is_overdue(now_ms) => TenantStatus {
                cause: Some(Cause::Overdue),
                hint: retry(),
                since_ms: Some(due_ms),
                ..TenantStatus::new(State::Overdue, plan.describe_delay(due_ms))
            },
            (Some(failure), _) if failure.cause == Cause::Unowned => TenantStatus {
                cause: Some(Cause::Unowned),
                since_ms: None,
                ..self.judge_arrival(plan)
            },
            (Some(failure), _)
                if self
                    .bucket_due_ms(plan)
                    .is_some_and(|due_ms| now_ms >= due_ms) =>
            {
                TenantStatus {
                    since_ms: self.bucket_due_ms(plan),
                    ..TenantStatus::failed(State::Overdue, failure.clone())
                }
            }
            (Some(failure), _) if !plan.is_received => {
                TenantStatus::failed(State::NotFetched, failure.clone())
            }
            _ => self.judge_arrival(plan),
        };
        TenantStatus {
            plan: (!plan.plan.is_empty()).then(|| plan.plan.clone()),
            ..status
        }
    }

    /// Returns the time at which the promise passes for a tenant that has only a bucket, which fails.
    fn bucket_due_ms(&self, plan: &PlanRecord) -> Option<u64> {
        let age_ms = plan
            .promise
            .filter(|_| self.nodes == 0)?
            .max_age_s
            .saturating_mul(1000);
        Some(crate::bucket::served_ms(&self.path)?.saturating_add(age_ms))
    }

    fn judge_arrival(&self, plan: &PlanRecord) -> TenantStatus {
        if plan.delivered_ms.is_none() {
            return TenantStatus::waiting();
        }
        let status = if plan.is_received {
            TenantStatus::new(State::Holds, "holds the newest delivery")
        } else if self.nodes == 0 {
            TenantStatus::new(
                State::Delivered,
                "has a delivery, and no node that fetches it",
            )
        } else if let Some(received_ms) = plan.received_ms {
            TenantStatus::new(
                State::NotFetched,
                format!("has not fetched since {}", time(received_ms)),
            )
        } else {
            TenantStatus::new(State::NotFetched, "has not fetched yet")
        };
        let since_ms = match status.state {
            State::Delivered => plan.delivered_ms,
            _ => plan.received_ms,
        };
        // A node confirms only what it can open, so the server cannot tell these causes apart.
        let hint = (status.state == State::NotFetched).then(|| {
            "a node that fetches nothing for long is off, lacks its key, or needs an upgrade: `souverain sync` there says which".to_owned()
        });
        TenantStatus {
            hint,
            since_ms,
            ..status
        }
    }

    fn describe_stop(&self) -> Option<Failure> {
        if self.has_left || self.is_suspended {
            return None;
        }
        if self.was_removed {
            return Some(Failure {
                cause: Cause::Rollback,
                text: "it was removed, and its home has come back".to_owned(),
                hint: Some(pauses::removal_hint(self.local_name())),
            });
        }
        // Report a rollback first, because it prevents logging a decision about a row.
        let stop =
            (self.stops.first()).filter(|stop| stop.kind != StopKind::Row || !self.is_behind);
        let (cause, text, hint) = match stop {
            Some(stop) => (stop.kind.cause(), &*stop.text, &*stop.hint),
            None if self.is_behind => (
                Cause::Rollback,
                "its home went back in time: the roster knows a later state",
                pauses::HINT,
            ),
            None => return None,
        };
        Some(Failure {
            cause,
            text: text.to_owned(),
            hint: Some(hint.to_owned()),
        })
    }

    fn describe_defect(&self, cause: Cause) -> Failure {
        let home = store::backing::portable_path(&self.path)
            .display()
            .to_string();
        let remove = format!(
            "`souverain tenant remove {} --yes` gives the tenant up",
            self.name
        );
        let mend_account = || match self.released_id().or(self.id.as_deref()) {
            Some(id) => format!(
                "`souverain tenant set {} --id={}{}` writes it again from the roster",
                self.local_name(),
                quoted(id),
                location(&self.path),
            ),
            None => format!("restore {home} from a backup; {remove}"),
        };
        let (text, hint) = match cause {
            // An index that is being opened creates its directories again. `mv` would put the home inside them.
            Cause::HomeGone if self.path.is_dir() => (
                format!("its home {home} is gone"),
                format!(
                    "mount its disk, or move the directory that is in its place aside, and then the home back; {remove}"
                ),
            ),
            Cause::HomeGone => (
                format!("its home {home} is gone"),
                format!("mount its disk, or move the home back; {remove}"),
            ),
            Cause::AccountGone => ("its account is gone".to_owned(), mend_account()),
            Cause::AccountDamaged => ("its account cannot be read".to_owned(), mend_account()),
            _ => (
                "its log cannot be read".to_owned(),
                format!(
                    "`souverain --home {} log verify` names the damage",
                    quoted(&home)
                ),
            ),
        };
        Failure {
            cause,
            text,
            hint: Some(hint),
        }
    }
}

impl TenantStatus {
    #[must_use]
    pub fn is_healthy(&self) -> bool {
        self.severity != Severity::Problem
    }

    /// Returns true if the tenant, or the database that it shares with the others, needs the operator.
    #[must_use]
    pub fn needs_action(&self) -> bool {
        !self.is_healthy() || self.cause == Some(Cause::Unowned)
    }

    /// Returns a status to which [`Tenant::into_status`] adds the tenant.
    fn new(state: State, text: impl Into<String>) -> Self {
        Self {
            tenant: Tenant::default(),
            state,
            severity: match state {
                State::Stopped | State::Failed | State::Overdue => Severity::Problem,
                State::NoKey | State::NotFetched | State::Waiting | State::Suspended => {
                    Severity::Notice
                }
                State::Delivered | State::Holds | State::Left => Severity::Ok,
            },
            cause: None,
            plan: None,
            text: text.into(),
            hint: None,
            since_ms: None,
        }
    }

    fn waiting() -> Self {
        Self::new(State::Waiting, "has no delivery yet")
    }

    fn failed(state: State, failure: Failure) -> Self {
        Self {
            cause: Some(failure.cause),
            hint: failure.hint,
            ..Self::new(state, failure.text)
        }
    }
}

/// Returns the hint of the last failure, and the command that runs the plan for one tenant or for all.
pub(super) fn retry_hint(plan: &PlanRecord, only: Option<&str>) -> String {
    let only = only.map_or(String::new(), |name| format!(" --only {name}"));
    let run = format!("`souverain run {}{only}`", quoted(&plan.plan));
    let failure = plan.failure().filter(|one| one.cause != Cause::OwnBucket);
    match failure.map(|failure| &failure.hint) {
        Some(Some(hint)) => format!("{hint}; {run} tries again"),
        Some(None) => format!("{run} tries again"),
        None if plan.freshness.is_some() && !plan.has_lost_delivery() => format!(
            "{run} delivers now, and `souverain serve` repeats that; if rounds take too long, raise the plan's `max-age`"
        ),
        None => format!("{run} delivers now"),
    }
}

/// Quotes a text as one shell word.
pub(super) fn quoted(text: &str) -> String {
    let is_plain = |letter: char| letter.is_alphanumeric() || "/._-@:+".contains(letter);
    if text.chars().all(is_plain) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// Returns the option by which a command finds a hosted home, after a space. A shared state needs none.
pub(super) fn location(home: &std::path::Path) -> String {
    if store::backing::of(home).is_some() {
        return String::new();
    }
    format!(
        " --tenants {}",
        quoted(&home.parent().unwrap_or(home).to_string_lossy())
    )
}
