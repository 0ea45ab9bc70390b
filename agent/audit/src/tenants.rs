//! Runs the checks in the homes of a server's tenants, and merges equal results: the report does not grow with their number.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::atomic::Ordering,
};

use snapshot::home::Home;
use store::backing::portable_path;

use crate::{
    AuditError, Finding, Inputs, Status, Tenant, Tenants,
    checks::{CHECKS, Check, ForTenants, identities, log_integrity},
    evidence::{Evidence, quote},
    text::{Value, message},
};

/// Subject of findings about tenants that are reported separately from the server's.
const SUBJECT: &str = "tenants";
/// Maximum number of tenants that a finding names, and for which it has commands.
const NAMES_MAX: usize = 10;

/// Results of all tenants.
#[derive(Default)]
pub(crate) struct Survey {
    tenants: usize,
    pub(crate) snapshots: usize,
    pub(crate) holders: BTreeSet<String>,
    /// By check, and then by subject, status and title.
    groups: BTreeMap<&'static str, BTreeMap<GroupKey, Group>>,
}

type GroupKey = (Option<String>, Status, String);

/// Tenants with the same result. The finding has the evidence of the first.
struct Group {
    finding: Finding,
    names: Vec<String>,
}

impl Survey {
    /// Runs the checks for all tenants, one home at a time.
    pub(crate) fn of(server: &Evidence<'_>) -> Self {
        let homes = &server.inputs.tenants.homes;
        let mut survey = Self {
            tenants: homes.len(),
            ..Self::default()
        };
        if homes.is_empty() {
            return survey;
        }
        let key_files = identities::key_files(server.inputs);
        for tenant in homes {
            let defect = match &tenant.defect {
                Some(defect) => Some(defect.clone()),
                None if server.inputs.progress.stop.load(Ordering::Relaxed) => {
                    Some("interrupted".to_owned())
                }
                None => survey
                    .examine(server, tenant, &key_files)
                    .err()
                    .map(|error| error.to_string()),
            };
            if let Some(defect) = defect {
                survey.add_unreadable(server, tenant, &defect);
            }
        }
        survey
    }

    /// Merges the results of a check into those of the server. Each subject keeps one finding, with the worst status.
    pub(crate) fn merge(&mut self, check: &Check, mut findings: Vec<Finding>) -> Vec<Finding> {
        for group in self
            .groups
            .remove(check.id)
            .unwrap_or_default()
            .into_values()
        {
            let mut new = group.into_finding(self.tenants);
            if check.tenants == ForTenants::Apart {
                findings.retain(|own| own.status != Status::NotApplicable);
                new = new.about(SUBJECT);
            }
            match findings.iter_mut().find(|old| old.subject == new.subject) {
                None => findings.push(new),
                Some(old) if rank(&new) < rank(old) => *old = new,
                Some(old) if rank(&new) == rank(old) => {
                    old.evidence.append(&mut new.evidence);
                    expire_with(old, &new);
                    *old = old.clone().fixed_by(new.fix.commands);
                }
                Some(_) => {}
            }
        }
        findings
    }

    fn examine(
        &mut self,
        server: &Evidence<'_>,
        tenant: &Tenant,
        key_files: &[PathBuf],
    ) -> Result<(), AuditError> {
        let inputs = Inputs {
            home: &Home::open(&tenant.home)?,
            now: server.inputs.now,
            plans: server
                .inputs
                .plans
                .iter()
                .filter(|plan| plan.delivers)
                .cloned()
                .collect(),
            is_hosted: true,
            tenants: Tenants::default(),
            key_directories: Vec::new(),
            program: format!(
                "souverain --home {}",
                quote(portable_path(&tenant.home).display())
            ),
            progress: server.inputs.progress.clone(),
        };
        let evidence = Evidence::of_tenant(&inputs, &tenant.name, server, key_files)?;
        for check in in_each_home() {
            for finding in (check.run)(&evidence) {
                self.add(check, &tenant.name, finding);
            }
        }
        self.snapshots += evidence.snapshots.len();
        self.holders.extend(evidence.copies.into_keys());
        Ok(())
    }

    /// Records an unreadable home. Only the check of the log fails, so that the fault is reported once; the others are "not checked".
    fn add_unreadable(&mut self, server: &Evidence<'_>, tenant: &Tenant, defect: &str) {
        for check in in_each_home() {
            let title = message!("tenants.unreadable");
            let finding = if check.id == log_integrity::CHECK.id {
                Finding::new(Status::Fail, title)
                    .because([message!("evidence.error", error = defect)])
                    .fixed_by([server.command("status")])
            } else {
                Finding::new(Status::NotChecked, title)
            };
            self.add(check, &tenant.name, finding);
        }
    }

    fn add(&mut self, check: &Check, name: &str, finding: Finding) {
        let key = (
            finding.subject.clone(),
            finding.status,
            finding.title.key.clone(),
        );
        let groups = self.groups.entry(check.id).or_default();
        let group = groups.entry(key).or_insert_with(|| Group {
            finding: finding.clone(),
            names: Vec::new(),
        });
        expire_with(&mut group.finding, &finding);
        if group.names.len() < NAMES_MAX {
            group.finding = group.finding.clone().fixed_by(finding.fix.commands);
        }
        group.names.push(name.to_owned());
    }
}

impl Group {
    fn into_finding(mut self, total: usize) -> Finding {
        let n = self.names.len();
        let names = self.names.iter().take(NAMES_MAX).map(String::as_str);
        let names = Vec::from_iter(names.chain((n > NAMES_MAX).then_some("…"))).join(", ");
        let example = std::mem::take(&mut self.finding.evidence);
        let first = message!("tenants.example", name = Value::code(&self.names[0]));
        self.finding
            .because([message!(
                "tenants.count",
                n = n,
                total = total,
                names = Value::code(names)
            )])
            .because((n > 1 && !example.is_empty()).then_some(first))
            .because(example)
    }
}

fn in_each_home() -> impl Iterator<Item = &'static Check> {
    CHECKS
        .iter()
        .filter(|check| check.tenants != ForTenants::AtServer)
}

/// Returns the sort key of a finding: failures first, inapplicable checks last.
fn rank(finding: &Finding) -> u8 {
    match finding.status {
        Status::Fail => 0,
        Status::NotChecked => 1,
        Status::Stated => 2,
        // Classical keys that are allowed still contradict "all keys are post-quantum".
        Status::NotApplicable if finding.title.key == "quantum.optional" => 3,
        Status::Pass => 4,
        Status::NotApplicable => 5,
    }
}

fn expire_with(finding: &mut Finding, other: &Finding) {
    if !other.expires.is_empty() && (finding.expires.is_empty() || other.expires < finding.expires)
    {
        finding.expires.clone_from(&other.expires);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ten_thousand_tenants_give_one_short_finding_with_the_worst_status() {
        let check = &log_integrity::CHECK;
        let passed = || Finding::new(Status::Pass, message!("log.pass"));
        let mut survey = Survey {
            tenants: 10_000,
            ..Survey::default()
        };
        for number in 0..5000 {
            let failed = Finding::new(Status::Fail, message!("log.fail"));
            survey.add(check, &format!("good{number}"), passed());
            survey.add(
                check,
                &format!("bad{number}"),
                failed.fixed_by([number.to_string()]),
            );
        }
        let merged = survey.merge(check, vec![passed()]);
        assert_eq!(merged.len(), 1);
        assert_eq!(merged[0].status, Status::Fail);
        assert_eq!(merged[0].evidence[0].values["n"], Value::Number(5000));
        assert!(serde_json::json!(merged).to_string().len() < 1000);
    }
}
