//! The last exports left out no more of their sources than the owner accepts.

use std::collections::BTreeMap;

use super::{Check, ForTenants};
use crate::{Finding, Status, evidence::Evidence, text::message};

pub(super) const CHECK: Check = Check {
    id: "portability-completeness",
    criteria: &["gdpr-20", "data-act-retrieval", "secnumcloud-19.1"],
    tenants: ForTenants::Merged,
    run,
};

fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let newest = evidence
        .series
        .iter()
        .filter_map(|series| Some((*series.snapshots.first()?, series)));
    let newest: BTreeMap<_, _> = newest.collect();
    let limit = evidence.settings.left_out_percent;
    let (mut lines, mut failed, mut unknown) = (Vec::new(), Vec::new(), Vec::new());
    for (at, series) in &newest {
        let (snapshot, export) = (&evidence.snapshots[*at], evidence.command(&series.export));
        let cid = snapshot.root();
        let Some(coverage) = &snapshot.coverage else {
            unknown.push((message!("complete.uncounted", cid = cid), export));
            continue;
        };
        let percent = coverage.share_left_out() * 100.0;
        let share = message!(
            "complete.share",
            cid = cid,
            items = coverage.items,
            missing = coverage.left_out,
            percent = percent,
            limit = limit
        );
        if percent > limit {
            let show_warnings = if evidence.lacks_tenant_key() {
                // A run prints the same warnings.
                export.clone()
            } else {
                evidence.command(format!("show {cid}{}", evidence.identity_option()))
            };
            failed.push((share, [show_warnings, export]));
            continue;
        }
        lines.push(share);
        lines.extend(
            (coverage.access_warnings > 0)
                .then(|| message!("complete.access", cid = cid, n = coverage.access_warnings)),
        );
        lines.extend(
            (coverage.other_warnings > 0)
                .then(|| message!("complete.other", cid = cid, n = coverage.other_warnings)),
        );
        lines.extend(
            coverage
                .is_selection
                .then(|| message!("complete.selection", cid = cid)),
        );
    }
    let finding = if !failed.is_empty() {
        let (lines, commands): (Vec<_>, Vec<_>) = failed.into_iter().unzip();
        Finding::new(Status::Fail, message!("complete.fail"))
            .examples(lines)
            .fixed_by(commands.into_iter().flatten())
            .note(message!("complete.note"))
    } else if !unknown.is_empty() {
        let (lines, commands): (Vec<_>, Vec<_>) = unknown.into_iter().unzip();
        Finding::new(Status::NotChecked, message!("complete.unknown"))
            .examples(lines)
            .fixed_by(commands)
    } else if newest.is_empty() {
        Finding::new(Status::NotApplicable, message!("evidence.no-export"))
    } else {
        Finding::new(Status::Pass, message!("complete.pass")).examples(lines)
    };
    vec![finding]
}
