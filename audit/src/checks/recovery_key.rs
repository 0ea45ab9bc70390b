//! The recovery key of the log is not in the home.

use super::Check;
use crate::{
    Finding, Status,
    evidence::{Evidence, quote},
    text::{Value, message},
};

pub(super) const CHECK: Check = Check {
    id: "keys-recovery",
    criteria: &["gdpr-32", "c3a-sov-3"],
    run,
};

/// Earlier recovery keys are used up, and do no harm.
fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let path = evidence
        .inputs
        .home
        .log_recovery_path(evidence.log.recovery_epoch);
    let file = Value::code(path.display());
    let finding = match path.symlink_metadata() {
        Err(_) => Finding::new(Status::Pass, message!("recovery.pass"))
            .because([message!("recovery.absent", file = file)]),
        Ok(_) => Finding::new(Status::Fail, message!("recovery.fail"))
            .because([message!("recovery.found", file = file)])
            .fixed_by([format!(
                "mv -n {} OFFLINE_DIRECTORY/",
                quote(path.display())
            )]),
    };
    vec![finding]
}
