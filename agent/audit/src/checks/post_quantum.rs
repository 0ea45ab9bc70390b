//! The snapshots have post-quantum keys, if the owner requires them.

use super::{Check, ForTenants};
use crate::{
    Finding, Status,
    evidence::{Evidence, snapshots::Snapshot},
    text::message,
};

pub(super) const CHECK: Check = Check {
    id: "keys-post-quantum",
    criteria: &["gdpr-32", "csf-sov-3"],
    tenants: ForTenants::Merged,
    run,
};

fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let is_classical = |snapshot: &Snapshot| {
        snapshot
            .exposure
            .as_ref()
            .is_none_or(|keys| !keys.is_post_quantum)
    };
    let classical: Vec<&Snapshot> = evidence
        .exports()
        .filter(|snapshot| is_classical(snapshot))
        .collect();
    let total = evidence.exports().count();
    let counts = [message!(
        "quantum.counts",
        total = total,
        count = total - classical.len()
    )];
    let finding = if total == 0 {
        Finding::new(Status::NotApplicable, message!("evidence.no-export"))
    } else if classical.is_empty() {
        Finding::new(Status::Pass, message!("quantum.pass")).because(counts)
    } else if !evidence.settings.post_quantum {
        Finding::new(Status::NotApplicable, message!("quantum.optional")).because(counts)
    } else if evidence.lacks_tenant_key() {
        Finding::new(Status::Fail, message!("quantum.fail"))
            .because(counts)
            .note(message!("tenants.quantum-note"))
    } else {
        let is_outdated = |positions: &[usize]| {
            positions
                .first()
                .is_some_and(|at| is_classical(&evidence.snapshots[*at]))
        };
        let outdated = evidence
            .series
            .iter()
            .filter(|series| is_outdated(&series.snapshots));
        let roots: Vec<_> = classical
            .iter()
            .map(|snapshot| snapshot.root().to_string())
            .collect();
        let commands = outdated
            .map(|series| series.export.clone())
            .chain([format!("forget {}", roots.join(" "))]);
        Finding::new(Status::Fail, message!("quantum.fail"))
            .because(counts)
            .examples(
                classical
                    .iter()
                    .map(|snapshot| message!("quantum.classical", cid = snapshot.root())),
            )
            .fixed_by(commands.map(|arguments| evidence.command(arguments)))
            .note(message!("quantum.note"))
    };
    vec![finding]
}
