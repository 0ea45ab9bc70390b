//! Every snapshot contains `recover.sh`, and a drill has restored one with it.

use super::{Check, ForTenants};
use crate::{Finding, Status, evidence::Evidence, text::message};

pub(super) const CHECK: Check = Check {
    id: "portability-recover",
    criteria: &["data-act-retrieval", "csf-sov-6", "secnumcloud-19.1"],
    tenants: ForTenants::Apart,
    run,
};

/// The check of drills reports a drill that is missing, old or failed.
fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let lacking: Vec<_> = evidence
        .exports()
        .filter(|snapshot| !snapshot.has_script)
        .collect();
    if !lacking.is_empty() {
        let finding = Finding::new(Status::Fail, message!("script.fail"))
            .examples(
                lacking
                    .iter()
                    .map(|snapshot| message!("script.lost", cid = snapshot.root())),
            )
            .fixed_by([evidence.command("car import UNDAMAGED_COPY")]);
        return vec![finding];
    }
    let n = evidence.exports().count();
    let present = message!("script.present", n = n);
    let tried = evidence
        .drills()
        .find(|(_, drill)| drill.recover_sh_worked());
    let finding = match tried {
        _ if n == 0 => Finding::new(Status::NotApplicable, message!("evidence.no-export")),
        Some((logged, _)) => Finding::new(Status::Pass, message!("script.pass")).because([
            present,
            message!(
                "script.tried",
                time = logged.entry.time,
                entry = logged.entry.seq
            ),
        ]),
        None if evidence.lacks_tenant_key() => super::needs_tenant_key().because([present]),
        None => Finding::new(Status::NotChecked, message!("script.untried"))
            .because([present])
            .fixed_by(
                evidence
                    .exports()
                    .next()
                    .map(|newest| evidence.drill_command(&newest.root())),
            ),
    };
    vec![finding]
}
