//! Gives the operator one alert for all incidents that have the same cause.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{
    Finding, Incident,
    outbox::{self, Audience},
    tracking::Tracked,
};
use crate::{Failure, Service, database::Tables, error::Result};

/// Cause that several incidents can share.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Cause {
    Downtime,
    DiskSpace,
    MissingHomes,
    /// Unreadable accounts of deliveries.
    Accounts,
    Restore,
    /// Damage in the homes that get deliveries.
    Damage,
    /// Holder of the server, by its name.
    Holder(String),
    /// Plan that delivers, by its name.
    Plan(String),
    /// Digest of the sources of a plan, and of its error.
    Sources(String),
    /// Key of a group of tenants in the roster.
    Group(String),
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Role {
    /// The operator has an alert for this incident.
    #[default]
    Lead,
    /// Only the tenant has an alert. The operator has that of the cause.
    Part,
    /// Lead without a finding of its own. It ends with the last part.
    Summary,
}

/// Gives each cause with open incidents a lead, and ends summaries without parts. `only` limits this to one cause.
pub(crate) fn settle(service: &Service, tables: Tables<'_>, only: Option<&Cause>) -> Result<()> {
    let wanted = only.map(|cause| serde_json::json!(cause).to_string());
    let open: Vec<Tracked> = tables.all(
        "ended IS NULL AND (json -> 'cause' = ?1 OR ?1 IS NULL) ORDER BY tenant NULLS FIRST, id",
        // PostgreSQL refuses NUL in JSON.
        &[&wanted.filter(|text| !text.contains(r"\u0000"))],
    )?;
    let mut by_cause = BTreeMap::<Cause, Vec<Tracked>>::new();
    for tracked in open {
        if let Some(cause) = tracked.cause.clone()
            && only.is_none_or(|only| *only == cause)
        {
            by_cause.entry(cause).or_default().push(tracked);
        }
    }
    for (cause, all) in by_cause {
        let (mut parts, mut leads): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|one| one.role == Role::Part);
        // Prefer the server's incidents, which have more detail than a tenant's.
        parts.sort_by_key(|part| part.incident.is_hosted());
        if leads.is_empty() {
            let lead = choose_lead(&cause, &parts);
            lead.announce(service, tables, Audience::Operator)?;
            leads.push(lead);
        }
        for lead in leads {
            follow_parts(service, tables, &cause, lead, &parts)?;
        }
    }
    Ok(())
}

/// Returns the incident that represents a cause to the operator. `parts` must not be empty.
fn choose_lead(cause: &Cause, parts: &[Tracked]) -> Tracked {
    let first = &parts[0];
    let holder = match cause {
        Cause::Holder(name) => Some(name.clone()),
        _ => None,
    };
    if !first.incident.is_hosted() || (parts.len() == 1 && holder.is_none()) {
        return Tracked {
            role: Role::Lead,
            ..first.clone()
        };
    }
    let finding = Finding::new(first.incident.kind, holder, summarize(cause, parts));
    Tracked {
        role: Role::Summary,
        ..Tracked::new(None, finding.caused_by(Some(cause.clone())))
    }
}

/// Keeps the severity and the text of a lead up to date, and ends a summary without parts.
fn follow_parts(
    service: &Service,
    tables: Tables<'_>,
    cause: &Cause,
    mut lead: Tracked,
    parts: &[Tracked],
) -> Result<()> {
    let Some(worst) = parts.iter().map(|part| part.incident.severity).max() else {
        return match lead.role {
            Role::Summary => lead.end(service, tables),
            Role::Lead | Role::Part => Ok(()),
        };
    };
    // A tenant can read its incidents, so these must not change with those of others.
    if lead.incident.is_hosted() {
        return Ok(());
    }
    let old = lead.incident.clone();
    if lead.role == Role::Summary {
        lead.incident.failure = summarize(cause, parts);
    }
    if worst > old.severity {
        lead.incident.severity = worst;
        outbox::queue(
            service,
            tables,
            &lead.incident,
            Audience::Above(old.severity),
        )?;
    }
    if lead.incident != old {
        tables.put(&lead)?;
    }
    Ok(())
}

/// Describes the incidents of a cause as one failure. `parts` must not be empty.
fn summarize(cause: &Cause, parts: &[Tracked]) -> Failure {
    let first: &Incident = &parts[0].incident;
    let Some(name) = first.tenant.as_ref().filter(|_| first.is_hosted()) else {
        return first.failure.clone();
    };
    let count = BTreeSet::from_iter(parts.iter().map(|part| &part.incident.tenant)).len();
    Failure {
        error: format!(
            "tenants affected: {count}, such as {name}: {}",
            first.failure.error
        ),
        hint: match cause {
            Cause::Holder(holder) => Some(format!(
                "`souverain copy test {holder}` checks the holder for all tenants, and sends what is missing"
            )),
            _ => first.failure.hint.clone(),
        },
        ..first.failure.clone()
    }
}
