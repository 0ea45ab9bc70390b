//! Each plan or source has a recent export without known damage.

use super::Check;
use crate::{
    Finding, Status,
    evidence::Evidence,
    text::{Value, message},
};

pub(super) const CHECK: Check = Check {
    id: "fresh-export",
    criteria: &["gdpr-32", "nis2-4.2"],
    run,
};

fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let (mut fresh, mut stale) = (Vec::new(), Vec::new());
    for series in &evidence.series {
        let (name, limit) = (
            Value::code(&series.name),
            series.max_age.unwrap_or(evidence.settings.limits.export),
        );
        let mut snapshots = series.snapshots.iter().map(|at| &evidence.snapshots[*at]);
        let Some(good) = snapshots.find(|snapshot| !snapshot.listed.is_damaged) else {
            stale.push((series, message!("export.never", name = name)));
            continue;
        };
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
        match evidence.valid_until(good.created, limit) {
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
        return vec![Finding::new(
            Status::NotApplicable,
            message!("evidence.no-export"),
        )];
    }
    vec![
        failed_runs(evidence)
            .filter(|_| finding.status == Status::Pass)
            .unwrap_or(finding),
    ]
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
