//! A copy of an identity that decrypts the exports was recently tested.

use tlog::clear_details::abbreviated;

use super::{Check, ForTenants};
use crate::{Finding, Status, evidence::Evidence, text::message};

pub(super) const CHECK: Check = Check {
    id: "fresh-key-backup",
    criteria: &["gdpr-32", "nis2-4.2", "c3a-sov-3"],
    tenants: ForTenants::Apart,
    run,
};

fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let limit = evidence.settings.limits.key_backup;
    let mut backups = evidence.log.backups.iter().rev();
    let last = backups.find(|(_, recipients)| {
        evidence
            .default_recipients
            .iter()
            .any(|one| recipients.contains(abbreviated(one)))
    });
    let line = match last {
        Some((entry, _)) => message!(
            "backup.last",
            time = entry.time,
            entry = entry.seq,
            limit = limit
        ),
        None => message!("backup.never"),
    };
    if let Some(until) = last.and_then(|(entry, _)| evidence.valid_until(entry.time, limit)) {
        return vec![
            Finding::new(Status::Pass, message!("backup.pass"))
                .because([line])
                .until(until),
        ];
    }
    if evidence.lacks_tenant_key() {
        return vec![super::needs_tenant_key()];
    }
    let copy = evidence
        .inputs
        .home
        .identity_path()
        .map(|identity| evidence.copy_command(&identity));
    let finding = Finding::new(Status::Fail, message!("backup.fail"))
        .because([line])
        .fixed_by(
            copy.into_iter()
                .chain([evidence.command("audit backup OFFLINE_COPY")]),
        )
        .note(message!("backup.note"));
    vec![finding]
}
