//! The log has a single history.

use super::{Check, ForTenants};
use crate::{
    Finding, Status,
    evidence::Evidence,
    text::{Value, message},
};

pub(crate) const CHECK: Check = Check {
    id: "log-integrity",
    criteria: &["gdpr-5", "gdpr-30", "gdpr-32"],
    tenants: ForTenants::Merged,
    run,
};

/// A log that does not verify never gets here: it stops the audit.
fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let log = &evidence.log;
    let proofs = log
        .forks
        .iter()
        .map(|fork| message!("log.fork", file = Value::path(&fork.path)));
    let finding = if log.forks.is_empty() {
        Finding::new(Status::Pass, message!("log.pass"))
            .because([message!("log.verified", log = Value::code(&log.origin))])
            .because(
                log.is_continued
                    .then(|| message!("log.continued", date = Value::date(log.fully_verified))),
            )
    } else if log.forks.iter().any(|fork| fork.accuses_log) {
        Finding::new(Status::Fail, message!("log.fail"))
            .fixed_by([
                evidence.command("log key recover --recovery-file RECOVERY_KEY --from ENTRY")
            ])
            .note(message!("log.note"))
    } else {
        Finding::new(Status::NotChecked, message!("log.former"))
    };
    vec![finding.examples(proofs)]
}
