//! The states of all tenants, and their failures by cause.

use std::{cmp::Reverse, collections::BTreeMap};

use super::{
    Cause, PlanRecord, Result, Roster, Severity, State, Tenant, TenantStatus, status::retry_hint,
};
use crate::{Finding, homes::Served, periods::time};

/// Maximum number of tenants that the text of a group names.
const NAMES_MAX: usize = 5;
/// Duration for which the overview mentions that the roster was rebuilt.
const NOTE_MS: u64 = 7 * 24 * 60 * 60 * 1000;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Overview {
    /// Worst first, and then by name.
    pub tenants: Vec<TenantStatus>,
    /// Worst first. A tenant is in at most one group.
    pub groups: Vec<Group>,
    /// Next deadline of any promise.
    pub next_due_ms: Option<u64>,
    /// Remarks that do not affect any delivery.
    pub notes: Vec<String>,
}

/// Tenants with one cause. There are none if their directory was gone before the roster could read it.
pub type Group = Finding<Cause>;

impl Roster {
    pub fn overview(&self, now_ms: u64) -> Result<Overview> {
        let mut overview = Overview::of(self.tenants()?, now_ms);
        let mut lost = self.lost_directories()?;
        lost.dedup_by(|a, b| a.directory == b.directory);
        overview.groups.splice(..0, lost.iter().map(Group::of_loss));
        let query = "SELECT rebuilt_ms FROM roster WHERE rebuilt_ms IS NOT NULL";
        if let Some(rebuilt_ms) = self.look(|sql| sql.value::<u64>(query, []))?
            && now_ms.saturating_sub(rebuilt_ms) < NOTE_MS
        {
            overview.notes.push(format!(
                "the roster was lost or damaged, and was rebuilt from the homes at {}; \
                 it lacks earlier failures, and tenants whose homes were gone then",
                time(rebuilt_ms)
            ));
        }
        overview.notes.extend(self.describe_lost_settings(true)?);
        overview.notes.extend(self.describe_lost_settings(false)?);
        Ok(overview)
    }

    fn describe_lost_settings(&self, is_missing: bool) -> Result<Option<String>> {
        let query = "SELECT tenant FROM lost_settings WHERE is_missing = ?1 ORDER BY tenant";
        let tenants = self.look(|sql| sql.rows(query, [is_missing], |row| row.get::<String>(0)))?;
        let names = first_names(&tenants);
        Ok(tenants.first().map(|first| if is_missing {
            format!("tenant.toml is missing for {names}, so the defaults apply; `souverain tenant set {first}` writes it again")
        } else {
            format!("tenant.toml cannot be read for {names}; `souverain serve check` names the cause")
        }))
    }
}

impl Overview {
    /// Computes the states of these tenants, and groups their failures. The caller can leave out tenants or plans.
    #[must_use]
    pub fn of(tenants: Vec<Tenant>, now_ms: u64) -> Self {
        let plans = tenants.iter().flat_map(|tenant| &tenant.plans);
        let due = plans.filter_map(PlanRecord::due_ms);
        let next_due_ms = due.filter(|due_ms| *due_ms > now_ms).min();
        let mut tenants = Vec::from_iter(tenants.into_iter().map(|one| one.into_status(now_ms)));
        tenants.sort_by(|a, b| (a.state, &a.tenant.name).cmp(&(b.state, &b.tenant.name)));
        let mut causes: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for one in &tenants {
            if let Some(cause) = one.cause {
                causes.entry((cause, &one.plan)).or_default().push(one);
            }
        }
        let groups = causes.iter().map(|(key, all)| Group::of(key.0, all));
        let mut groups = Vec::from_iter(groups);
        groups.sort_by_key(|group| Reverse(group.severity));
        Self {
            tenants,
            groups,
            next_due_ms,
            notes: Vec::new(),
        }
    }

    #[must_use]
    pub fn count(&self, state: State) -> usize {
        self.tenants.iter().filter(|one| one.state == state).count()
    }

    /// Iterates over the tenants that have a problem which affects this plan.
    pub fn failing(&self, plan: &str, now_ms: u64) -> impl Iterator<Item = &TenantStatus> {
        self.tenants.iter().filter(move |status| {
            // The status names only one failed plan, so check this plan's record too.
            let record = status.tenant.plan(plan);
            status.needs_action()
                && (status.plan.as_ref().is_none_or(|named| named == plan)
                    || record.is_some_and(|one| {
                        one.failure_cause().is_some()
                            || one.is_overdue(now_ms)
                            || one.has_lost_delivery()
                    }))
        })
    }

    #[must_use]
    pub fn is_healthy(&self) -> bool {
        (self.groups.iter()).all(|group| group.severity != Severity::Problem)
    }
}

impl Group {
    /// Returns a name that stays the same while tenants join and leave the group.
    #[must_use]
    pub fn key(&self) -> String {
        match &self.plan {
            Some(plan) => format!("{}/{plan}", self.cause.name()),
            None => self.cause.name().to_owned(),
        }
    }

    /// Joins the states of tenants with one cause. There must be at least one.
    #[must_use]
    pub fn of(cause: Cause, members: &[&TenantStatus]) -> Self {
        let first = members[0];
        let tenants = Vec::from_iter(members.iter().map(|one| one.tenant.name.clone()));
        let count = tenants.len();
        let example = format!("{}: {}", first.tenant.name, first.text);
        let record = first.plan.as_ref().and_then(|plan| first.tenant.plan(plan));
        let common = record
            .and_then(PlanRecord::failure)
            .filter(|_| cause == Cause::Unowned);
        let text = if let Some(common) = common {
            common.text.clone()
        } else if count == 1 {
            format!("tenant {example}")
        } else {
            let names = first_names(&tenants);
            let verb = match first.state {
                State::Stopped => "are stopped",
                State::Overdue => "are overdue",
                State::NotFetched => "lack the copy in their bucket",
                _ => "have failed",
            };
            format!("{count} tenants {verb}: {names} ({example})")
        };
        let hint = match record {
            Some(plan) if count > 1 || common.is_some() || first.hint.is_none() => {
                retry_hint(plan, None)
            }
            _ => first.hint.clone().unwrap_or_default(),
        };
        let command = match (&first.plan, cause) {
            (_, Cause::Rollback) => vec!["tenant", "confirm-restore"],
            (None, _) | (_, Cause::OwnBucket) => Vec::new(),
            (Some(plan), _) if count > 1 || cause == Cause::Unowned => vec!["run", plan],
            (Some(plan), _) => vec!["run", plan, "--only", &first.tenant.name],
        };
        let since_ms = members.iter().filter_map(|one| one.since_ms).min();
        Self {
            plan: first.plan.clone(),
            severity: if first.needs_action() {
                Severity::Problem
            } else {
                first.severity
            },
            tenants,
            since: since_ms.map(time),
            ..Self::new(cause, text, hint).with_command(&command)
        }
    }

    fn of_loss(lost: &Served) -> Self {
        let hint = format!(
            "mount their disk, or move them back; `souverain plan remove {}` gives the plan up",
            lost.plan
        );
        Self {
            plan: Some(lost.plan.clone()),
            ..Self::new(Cause::HomeGone, describe_loss(lost), hint)
        }
    }
}

pub(super) fn describe_loss(lost: &Served) -> String {
    format!(
        "the homes in {} are gone, to which the plan {} has delivered",
        lost.directory.display(),
        lost.plan
    )
}

fn first_names(tenants: &[String]) -> String {
    let more = if tenants.len() > NAMES_MAX {
        ", …"
    } else {
        ""
    };
    tenants[..tenants.len().min(NAMES_MAX)].join(", ") + more
}
