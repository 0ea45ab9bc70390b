//! No snapshot is known to be damaged, and a snapshot of each plan or source was recently verified in full. No holder
//! has failed a copy or a check.

use holders::copies::Records;
use snapshot::name::Name;

use super::{Check, ForTenants};
use crate::{
    Finding, Status,
    evidence::{Evidence, snapshots::Snapshot},
    text::{Value, message},
};

pub(super) const CHECK: Check = Check {
    id: "fresh-verification",
    criteria: &["gdpr-32", "nis2-4.2"],
    tenants: ForTenants::Merged,
    run,
};

fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let holders = evidence.holders.iter();
    let failed =
        holders.filter_map(|(settings, records)| holder(evidence, &settings.name, records));
    home(evidence).into_iter().chain(failed).collect()
}

/// Returns a finding if a holder has failed.
fn holder(evidence: &Evidence<'_>, name: &Name, records: &Records) -> Option<Finding> {
    let problem = records.first_problem()?;
    let line = message!(
        "verification.holder-since",
        holder = Value::code(name.as_str()),
        date = Value::date(problem.since),
        reason = Value::code(&problem.reason)
    );
    let finding = Finding::new(Status::Fail, message!("verification.holder"))
        .about(name.as_str())
        .because([line])
        .fixed_by([evidence.command(format!("copy test {name}"))]);
    Some(finding)
}

fn home(evidence: &Evidence<'_>) -> Vec<Finding> {
    let damaged: Vec<&Snapshot> = evidence
        .snapshots
        .iter()
        .filter(|snapshot| snapshot.listed.is_damaged)
        .collect();
    if !damaged.is_empty() {
        let commands = damaged
            .iter()
            .map(|snapshot| format!("verify {} --repair", snapshot.root()));
        let finding = Finding::new(Status::Fail, message!("verification.damaged"))
            .examples(
                damaged
                    .iter()
                    .map(|snapshot| message!("verification.found", cid = snapshot.root())),
            )
            .fixed_by(commands.map(|arguments| evidence.command(arguments)));
        return vec![finding];
    }
    let limit = evidence.settings.limits.verification;
    let (mut fresh, mut stale) = (Vec::new(), Vec::new());
    for series in &evidence.series {
        let snapshots = || series.snapshots.iter().map(|at| &evidence.snapshots[*at]);
        let Some(newest) = snapshots().next() else {
            continue;
        };
        let name = Value::code(&series.name);
        let Some((time, cid)) = snapshots()
            .filter_map(|snapshot| Some((snapshot.fully_verified?, snapshot.root())))
            .max()
        else {
            stale.push((newest.root(), message!("verification.never", name = name)));
            continue;
        };
        let line = message!(
            "verification.last",
            name = name,
            cid = cid,
            time = time,
            limit = limit
        );
        match evidence.valid_until(time, limit) {
            Some(until) => fresh.push((until, line)),
            None => stale.push((newest.root(), line)),
        }
    }
    let finding = match fresh.iter().map(|(until, _)| *until).min() {
        Some(until) if stale.is_empty() => {
            Finding::new(Status::Pass, message!("verification.pass"))
                .examples(fresh.into_iter().map(|(_, line)| line))
                .until(until)
        }
        None if stale.is_empty() => {
            Finding::new(Status::NotApplicable, message!("evidence.no-export"))
        }
        _ => Finding::new(Status::Fail, message!("verification.fail"))
            .fixed_by(
                stale
                    .iter()
                    .map(|(root, _)| evidence.command(format!("verify {root}"))),
            )
            .examples(stale.into_iter().map(|(_, line)| line)),
    };
    vec![finding]
}
