//! Reports the states of the hosted tenants, as the roster has them.

use std::collections::BTreeMap;

use common::{
    Error,
    hosted::{Hosted, TenantDisk},
    text::tenants,
};
use delivery::{
    periods,
    roster::{Group, PlanRecord, Severity, State},
};
use jiff::Timestamp;
use serde::Serialize;

/// States of all tenants of a server.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct Tenants<'a> {
    pub tenants: usize,
    /// Number of tenants in each state.
    pub states: BTreeMap<&'static str, usize>,
    /// The counts of `states`, as a line of text.
    #[serde(skip)]
    pub summary: String,
    /// State of each tenant, worst first.
    #[serde(skip)]
    pub each: Vec<TenantState<'a>>,
    #[serde(skip)]
    pub problems: Vec<TenantProblem<'a>>,
    #[serde(skip)]
    pub disks: Vec<TenantDisk>,
}

#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct TenantState<'a> {
    pub tenant: &'a str,
    pub state: &'static str,
    /// False if the operator must act.
    pub ok: bool,
    pub cause: Option<&'static str>,
    pub text: &'a str,
    pub hint: Option<&'a str>,
    /// Time up to which the deliveries of all plans with `every` are current.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub current: Option<Timestamp>,
    /// True if text output should list this tenant, although no [`TenantProblem`] includes it.
    #[serde(skip)]
    pub is_notable: bool,
}

/// One cause, with all tenants that it affects.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct TenantProblem<'a> {
    pub cause: &'static str,
    pub plan: Option<&'a str>,
    /// False if the operator must act.
    pub ok: bool,
    pub tenants: &'a [String],
    pub text: &'a str,
    pub hint: &'a str,
}

impl<'a> Tenants<'a> {
    pub(super) fn of(hosted: &'a Hosted, groups: &[&'a Group]) -> Result<Self, Error> {
        let all = &hosted.overview.tenants;
        let counts = State::ALL.map(|state| (state, hosted.overview.count(state)));
        let present = counts.iter().filter(|(_, count)| *count > 0);
        let parts =
            Vec::from_iter(present.map(|(state, count)| format!("{count} {}", describe(*state))));
        let each = all.iter().map(|status| TenantState {
            tenant: &status.tenant.name,
            state: status.state.name(),
            ok: status.severity != Severity::Problem,
            cause: status.cause.map(|cause| cause.name()),
            text: &status.text,
            hint: status.hint.as_deref(),
            current: status
                .tenant
                .plans
                .iter()
                .filter_map(PlanRecord::current_ms)
                .min()
                .map(periods::time),
            is_notable: matches!(status.state, State::NoKey | State::NotFetched),
        });
        let problems = groups.iter().map(|group| TenantProblem {
            cause: group.cause.name(),
            plan: group.plan.as_deref(),
            ok: group.severity != Severity::Problem,
            tenants: &group.tenants,
            text: &group.text,
            hint: &group.hint,
        });
        Ok(Self {
            tenants: all.len(),
            states: counts.map(|(state, count)| (state.name(), count)).into(),
            summary: match all.len() {
                0 => "no tenant was found".to_owned(),
                count => format!("{}: {}", tenants(count), parts.join(", ")),
            },
            each: each.collect(),
            problems: problems.collect(),
            disks: hosted.disks()?,
        })
    }
}

fn describe(state: State) -> &'static str {
    match state {
        State::Stopped => "STOPPED",
        State::Failed => "FAILED",
        State::Overdue => "OVERDUE",
        State::NoKey => "without a key",
        State::NotFetched => "not fetched",
        State::Waiting => "without a delivery yet",
        State::Suspended => "suspended",
        State::Delivered => "delivered",
        State::Holds => "with the newest delivery",
        State::Left => "left",
    }
}
