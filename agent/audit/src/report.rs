//! Runs all checks, and compares their findings with those of the last audit.

use cid::Cid;
use data_encoding::BASE64;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use snapshot::home::Home;

use crate::{
    AuditError, Finding, Inputs, Status, Tenants, attachments,
    checks::{CHECKS, register},
    evidence::Evidence,
    tenants::Survey,
    text::{Language, Message, Text, message, rfc_3339},
};

/// Number of failures that the verdict names.
const NAMED_MAX: usize = 3;
const DAY_S: i64 = 86_400;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Report {
    /// Name of the organisation, if `audit.toml` has one.
    pub name: Option<String>,
    /// Peer id of the node.
    pub signer: String,
    /// RFC 3339 in UTC.
    pub date: String,
    /// Command that runs this program on the home.
    pub program: String,
    pub scope: Scope,
    /// Ordered by status, then with the worst failure first.
    pub findings: Vec<Finding>,
    /// Date of the audit that `changes` refers to.
    pub previous: Option<String>,
    /// True if the log names an earlier audit whose results are lost.
    pub is_previous_lost: bool,
    pub changes: Vec<Change>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Scope {
    pub plans: usize,
    pub snapshots: usize,
    pub holders: usize,
    /// Origin, size and root hash (in Base64) of the log that the audit read.
    pub log: String,
    pub log_size: u64,
    pub log_root: String,
}

/// Finding whose status differs from that in the last audit. `None` means that an audit has no such finding.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Change {
    pub check: String,
    pub subject: Option<String>,
    pub before: Option<Status>,
    pub after: Option<Status>,
    /// Title of the new finding, or of the old one if that was a failure or is gone.
    pub title: Message,
}

/// Audit whose results are in the home.
#[derive(Debug)]
pub struct RecordedAudit {
    pub report: Report,
    /// Subjects of the log entry: the digests of the OSCAL results, and of the report.
    pub digests: [Cid; 2],
}

impl RecordedAudit {
    pub(crate) fn read(home: &Home, digests: [Cid; 2]) -> Result<Self, AuditError> {
        let report = attachments::parse(home, &digests[1])?;
        Ok(Self { report, digests })
    }
}

/// Audits a home and those of its tenants, and changes nothing in them.
pub fn audit(inputs: &Inputs<'_>) -> Result<Report, AuditError> {
    let evidence = Evidence::gather(inputs)?;
    // From the start of the day, so that all audits of one day have the same findings.
    let today =
        Timestamp::from_second(inputs.now.as_second() / DAY_S * DAY_S).unwrap_or(inputs.now);
    let expires = rfc_3339(evidence.settings.limits.audit.after(today).max(inputs.now));
    let mut tenants = Survey::of(&evidence);
    let mut findings = Vec::new();
    for check in CHECKS {
        for mut finding in tenants.merge(check, (check.run)(&evidence)) {
            check.id.clone_into(&mut finding.check);
            finding.criteria = check.criteria.iter().map(|id| (*id).to_owned()).collect();
            if finding.expires.is_empty() {
                finding.expires.clone_from(&expires);
            }
            findings.push(finding);
        }
    }
    findings.sort_by_key(|finding| finding.status);
    let previous = evidence
        .log
        .last_audit
        .map(|digests| RecordedAudit::read(inputs.home, digests).ok());
    let is_previous_lost = matches!(previous, Some(None));
    let previous = previous.flatten().map(|audit| audit.report);
    tenants.holders.extend(evidence.copies.into_keys());
    Ok(Report {
        name: evidence.settings.name.clone(),
        signer: inputs.home.peer_id().to_string(),
        date: rfc_3339(inputs.now),
        program: inputs.program.clone(),
        scope: Scope {
            plans: inputs.plans.len(),
            snapshots: evidence.snapshots.len() + tenants.snapshots,
            holders: tenants.holders.len() + 1,
            log: evidence.log.origin.clone(),
            log_size: evidence.log.size,
            log_root: BASE64.encode(&evidence.log.root),
        },
        changes: changes(
            previous.as_ref().map_or(&[], |report| &report.findings),
            &findings,
        ),
        previous: previous.map(|report| report.date),
        is_previous_lost,
        findings,
    })
}

/// Audits a home without its tenants, for the readers from whom its full report [is withheld](Report::is_withheld).
pub fn audit_alone(mut inputs: Inputs<'_>) -> Result<Report, AuditError> {
    inputs.tenants = Tenants::default();
    let mut report = audit(&inputs)?;
    // Changes repeat parts of the earlier report.
    let previous = RecordedAudit::find_for_home(inputs.home);
    report.is_previous_lost = previous.is_err();
    let previous = previous.ok().flatten().map(|audit| audit.report);
    report.changes = changes(
        previous.as_ref().map_or(&[], |earlier| &earlier.findings),
        &report.findings,
    );
    report.previous = previous.map(|earlier| earlier.date);
    Ok(report)
}

/// Returns the holders that the log or the access rights name.
pub fn holders(inputs: &Inputs<'_>) -> Result<Vec<String>, AuditError> {
    let evidence = Evidence::gather(inputs)?;
    let mut holders = Survey::of(&evidence).holders;
    holders.extend(evidence.copies.into_keys());
    Ok(holders.into_iter().collect())
}

impl Report {
    pub fn with_status(&self, status: Status) -> impl Iterator<Item = &Finding> {
        self.findings
            .iter()
            .filter(move |finding| finding.status == status)
    }

    /// Returns true if the report covers the tenants of a server. No tenant may read such a report.
    #[must_use]
    pub fn names_tenants(&self) -> bool {
        let mut evidence = self.findings.iter().flat_map(|finding| &finding.evidence);
        evidence.any(|line| line.key == "tenants.count")
    }

    /// Returns true if the right to read the audited home does not suffice for this report.
    ///
    /// Returns false if a plan of the home delivers, because the runs of that plan name all tenants too.
    #[must_use]
    pub fn is_withheld(&self) -> bool {
        let delivers = self
            .findings
            .iter()
            .any(|finding| finding.check == register::CHECK.id);
        self.names_tenants() && !delivers
    }

    /// Returns the time at which the first result expires.
    #[must_use]
    pub fn expires(&self) -> &str {
        let times = self.findings.iter().map(|finding| finding.expires.as_str());
        times.min().unwrap_or(&self.date)
    }

    #[must_use]
    pub fn verdict(&self, language: Language) -> Text {
        let (total, n) = (self.findings.len(), self.with_status(Status::Fail).count());
        if n == 0 {
            let n = self.with_status(Status::NotChecked).count();
            let key = if n == 0 {
                "verdict.none"
            } else {
                "verdict.unchecked"
            };
            return message!(key, total = total, n = n).text(language);
        }
        let (mut named, mut others) = (Vec::new(), 0_usize);
        for title in self
            .with_status(Status::Fail)
            .map(|finding| finding.title.text(language).to_string())
        {
            match named.contains(&title) {
                false if named.len() < NAMED_MAX => named.push(title),
                false => others += 1,
                true => {}
            }
        }
        named.extend((others > 0).then(|| {
            message!("verdict.more", n = others)
                .text(language)
                .to_string()
        }));
        let last = named.pop().unwrap_or_default();
        let list = match named.is_empty() {
            true => last,
            false => message!("verdict.and", first = named.join(", "), last = last)
                .text(language)
                .to_string(),
        };
        message!("verdict.fail", n = n, total = total, list = list).text(language)
    }
}

/// Without an earlier audit, only failures are new.
fn changes(before: &[Finding], after: &[Finding]) -> Vec<Change> {
    let is_same = |a: &Finding, b: &Finding| (&a.check, &a.subject) == (&b.check, &b.subject);
    let change = |finding: &Finding, before, after| Change {
        check: finding.check.clone(),
        subject: finding.subject.clone(),
        before,
        after,
        title: finding.title.clone(),
    };
    let changed =
        after
            .iter()
            .filter_map(|new| match before.iter().find(|old| is_same(old, new)) {
                Some(old)
                    if old.status == new.status
                        && (new.status != Status::Fail || old.title.key == new.title.key) =>
                {
                    None
                }
                Some(old) if old.status == Status::Fail && new.status != Status::Fail => {
                    Some(change(old, Some(old.status), Some(new.status)))
                }
                None if before.is_empty() && new.status != Status::Fail => None,
                old => Some(change(new, old.map(|old| old.status), Some(new.status))),
            });
    let gone = before
        .iter()
        .filter(|old| !after.iter().any(|new| is_same(old, new)));
    changed
        .chain(gone.map(|old| change(old, Some(old.status), None)))
        .collect()
}
