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
    let is_only_holder = evidence.series.is_empty() && !evidence.snapshots.is_empty();
    vec![if is_only_holder {
        Finding::new(Status::NotApplicable, message!("evidence.no-export"))
    } else {
        finding
    }]
}
