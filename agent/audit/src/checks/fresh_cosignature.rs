//! A quorum of witnesses has recently cosigned the log.

use super::{Check, ForTenants};
use crate::{
    Finding, Status,
    evidence::{Evidence, log::Witnessed},
    settings::Limit,
    text::message,
};

pub(super) const CHECK: Check = Check {
    id: "fresh-cosignature",
    criteria: &["gdpr-5", "gdpr-30"],
    tenants: ForTenants::Apart,
    run,
};

const LIMIT_DEFAULT: Limit = Limit { hours: 26 };

fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let declared = evidence.settings.limits.cosignature;
    let (limit, cosign) = (
        declared.unwrap_or(LIMIT_DEFAULT),
        evidence.command("log cosign"),
    );
    let finding = match evidence.log.witnessed {
        Witnessed::NoPolicy => Finding::new(
            declared.map_or(Status::NotChecked, |_| Status::Fail),
            message!("cosignature.no-witness"),
        )
        .because([message!("cosignature.no-policy")])
        .fixed_by([evidence.command("log policy POLICY_FILE"), cosign]),
        Witnessed::Never => Finding::new(Status::Fail, message!("cosignature.fail"))
            .because([message!("cosignature.never")])
            .fixed_by([cosign]),
        Witnessed::Since(time) => match evidence.valid_until(time, limit) {
            Some(until) => Finding::new(Status::Pass, message!("cosignature.pass")).until(until),
            None => Finding::new(Status::Fail, message!("cosignature.fail")).fixed_by([cosign]),
        }
        .because([message!("cosignature.last", time = time, limit = limit)]),
    };
    vec![finding]
}
