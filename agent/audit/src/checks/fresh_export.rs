//! Each plan or source has a recent export without known damage.

use jiff::Timestamp;

use super::{Check, ForTenants};
use crate::{
    Finding, Inputs, Status,
    evidence::{Evidence, series::Series},
    settings::Limit,
    text::{Message, Value, message},
};

pub(super) const CHECK: Check = Check {
    id: "fresh-export",
    criteria: &["gdpr-32", "nis2-4.2"],
    tenants: ForTenants::AtServer,
    run,
};

fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let own = of_home(evidence);
    let Inputs { plans, tenants, .. } = evidence.inputs;
    let only_delivers = !plans.is_empty() && plans.iter().all(|plan| plan.delivers);
    let finding = if !tenants.problems.is_empty() {
        let failed = match own.status {
            Status::Fail => own,
            _ => Finding::new(Status::Fail, message!("tenants.undelivered")),
        };
        let problems = tenants.problems.iter();
        failed
            .examples(problems.map(|text| message!("evidence.error", error = text.as_str())))
            .fixed_by([evidence.command("status")])
    } else if own.status == Status::Pass && only_delivers && !tenants.has_deliveries {
        Finding::new(Status::NotChecked, message!("tenants.nothing"))
    } else {
        own
    };
    vec![finding]
}

fn of_home(evidence: &Evidence<'_>) -> Finding {
    let (mut fresh, mut stale) = (Vec::new(), Vec::new());
    for series in &evidence.series {
        let limit = series.max_age.unwrap_or(evidence.settings.limits.export);
        let Some((time, line)) = last_good(evidence, series, limit) else {
            let name = Value::code(&series.name);
            stale.push((series, message!("export.never", name = name)));
            continue;
        };
        match evidence.valid_until(time, limit) {
            Some(until) => fresh.push((until, line)),
            None => stale.push((series, line)),
        }
    }
    let finding = match fresh.iter().map(|(until, _)| *until).min() {
        Some(until) if stale.is_empty() => Finding::new(Status::Pass, message!("export.pass"))
            .examples(fresh.into_iter().map(|(_, line)| line))
            .until(until),
        None if stale.is_empty() => Finding::new(Status::Fail, message!("export.none"))
            .because([message!("export.count", n = evidence.snapshots.len())])
            .fixed_by([evidence.command("export SOURCE")]),
        _ => Finding::new(Status::Fail, message!("export.fail"))
            .fixed_by(
                stale
                    .iter()
                    .map(|(series, _)| evidence.command(&series.export)),
            )
            .examples(stale.into_iter().map(|(_, line)| line)),
    };
    // A node that only keeps copies for others has nothing to export.
    if evidence.series.is_empty() && !evidence.snapshots.is_empty() {
        return Finding::new(Status::NotApplicable, message!("evidence.no-export"));
    }
    failed_runs(evidence)
        .filter(|_| finding.status == Status::Pass)
        .unwrap_or(finding)
}

/// Returns the time of the last good export or delivery, and the sentence about it.
fn last_good(
    evidence: &Evidence<'_>,
    series: &Series,
    limit: Limit,
) -> Option<(Timestamp, Message)> {
    let name = Value::code(&series.name);
    let mut plans = evidence.inputs.plans.iter();
    if let Some(plan) = plans.find(|plan| plan.delivers && plan.name == series.name) {
        let time = plan.delivered?;
        return Some((
            time,
            message!("export.delivered", name = name, time = time, limit = limit),
        ));
    }
    let mut snapshots = series.snapshots.iter().map(|at| &evidence.snapshots[*at]);
    let good = snapshots.find(|snapshot| !snapshot.listed.is_damaged)?;
    let line = match good.export {
        Some(entry) => message!(
            "export.logged",
            name = name,
            cid = good.root(),
            time = good.created,
            entry = entry.seq,
            limit = limit
        ),
        None => message!(
            "export.last",
            name = name,
            cid = good.root(),
            time = good.created,
            limit = limit
        ),
    };
    Some((good.created, line))
}

/// A run can export, and then fail to copy. The check of drills reports a run whose drill failed.
fn failed_runs(evidence: &Evidence<'_>) -> Option<Finding> {
    let failed = evidence
        .inputs
        .plans
        .iter()
        .zip(&evidence.series)
        .filter_map(|(plan, series)| {
            let newest = series
                .snapshots
                .first()
                .map(|at| evidence.snapshots[*at].root());
            let is_drill = evidence
                .log
                .drills
                .iter()
                .any(|drill| !drill.passed && Some(drill.root) == newest);
            let error = plan.error.as_deref().filter(|_| !is_drill)?;
            Some((
                message!(
                    "export.error",
                    name = Value::code(&plan.name),
                    error = error
                ),
                evidence.command(&series.export),
            ))
        });
    let (lines, commands): (Vec<_>, Vec<_>) = failed.unzip();
    (!lines.is_empty()).then(|| {
        Finding::new(Status::Fail, message!("export.run-failed"))
            .examples(lines)
            .fixed_by(commands)
    })
}
