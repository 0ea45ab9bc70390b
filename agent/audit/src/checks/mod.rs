//! The checks, one file each. A check turns the evidence into findings, and reports each fault only once.

mod completeness;
mod exit_time;
mod formats;
mod fresh_cosignature;
mod fresh_drill;
mod fresh_export;
mod fresh_key_backup;
mod fresh_verification;
mod holders;
pub(crate) mod identities;
mod key_epochs;
pub(crate) mod log_integrity;
mod personal_data_map;
mod post_quantum;
mod public_snapshots;
mod recipients;
mod recover_script;
mod recovery_key;
pub(crate) mod register;
mod statements;
mod subject_requests;

use crate::{Finding, Status, evidence::Evidence, text::message};

pub(crate) struct Check {
    /// The catalogue has `check.ID` and `consequence.ID`; for a check that can fail, also `problem.ID` and `request.ID`.
    pub(crate) id: &'static str,
    /// Ids in `criteria.toml`.
    pub(crate) criteria: &'static [&'static str],
    pub(crate) tenants: ForTenants,
    pub(crate) run: fn(&Evidence<'_>) -> Vec<Finding>,
}

/// Scope of a check in the audit of a server with tenants.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ForTenants {
    /// The check runs only in the server's home, which has the evidence for all tenants.
    AtServer,
    /// The check runs in each home, and the report shows the worst result.
    Merged,
    /// The check runs in each home, but is usually inconclusive for tenants. Their results are reported
    /// separately, so that they do not hide the server's.
    Apart,
}

/// All checks, with the one whose failure is worst first.
pub(crate) const CHECKS: &[Check] = &[
    log_integrity::CHECK,
    recipients::CHECK,
    public_snapshots::CHECK,
    holders::CHECK,
    subject_requests::CHECK,
    fresh_export::CHECK,
    fresh_verification::CHECK,
    fresh_key_backup::CHECK,
    fresh_drill::CHECK,
    completeness::CHECK,
    key_epochs::CHECK,
    identities::CHECK,
    personal_data_map::CHECK,
    recovery_key::CHECK,
    fresh_cosignature::CHECK,
    post_quantum::CHECK,
    recover_script::CHECK,
    exit_time::CHECK,
    formats::CHECK,
    register::CHECK,
    statements::OWNERSHIP,
    statements::LAW,
    statements::STAFF,
    statements::CONTRACTS,
    statements::SWITCHING,
    statements::NETWORK,
    statements::RECORDS,
];

/// Returns "not checked", for a check that needs the secret key of a tenant.
fn needs_tenant_key() -> Finding {
    Finding::new(Status::NotChecked, message!("tenants.needs-key"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::{criteria, statement::QUESTIONS, text::is_known};

    #[test]
    fn every_check_cites_known_criteria_and_every_criterion_is_cited() {
        let known: Vec<_> = criteria::all()
            .map(|(_, criterion)| criterion.id.as_str())
            .collect();
        for check in CHECKS {
            assert!(!check.criteria.is_empty(), "{} cites nothing", check.id);
            for id in check.criteria {
                assert!(known.contains(id), "{} cites the unknown {id}", check.id);
            }
        }
        let cited: BTreeSet<_> = CHECKS.iter().flat_map(|check| check.criteria).collect();
        assert_eq!(cited.len(), known.len());
    }

    #[test]
    fn every_check_question_and_status_has_its_texts() {
        let checks = CHECKS
            .iter()
            .flat_map(|check| ["check", "consequence"].map(|area| format!("{area}.{}", check.id)));
        let questions = QUESTIONS.map(|question| format!("question.{question}"));
        for key in checks
            .chain(questions)
            .chain(Status::ALL.map(|status| status.name().key))
        {
            assert!(is_known(&key), "{key}");
        }
    }

    #[test]
    fn every_check_that_can_fail_has_words_for_an_officer() {
        let can_fail = |id: &&str| !id.starts_with("statement-") && *id != "portability-formats";
        for id in CHECKS.iter().map(|check| check.id).filter(can_fail) {
            for area in ["problem", "request"] {
                assert!(is_known(&format!("{area}.{id}")), "{area} of {id}");
            }
        }
    }

    #[test]
    fn both_guides_describe_every_check() {
        for page in [
            include_str!("../../../../docs/audit.md"),
            include_str!("../../../../docs/fr/audit.md"),
        ] {
            for check in CHECKS
                .iter()
                .filter(|check| !check.id.starts_with("statement-"))
            {
                assert!(
                    page.contains(&format!("| `{}` |", check.id)),
                    "{}",
                    check.id
                );
            }
        }
    }
}
