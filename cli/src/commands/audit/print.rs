//! Prints the findings of an audit: failures with their explanation, and all others in one line.

use std::collections::BTreeMap;

use audit::{
    Finding, RecordedAudit, Report, Status,
    output::page::{self, Block},
    text::{Language, Message},
};
use operations::{Error, text::Printable};
use serde::Serialize;

use crate::context::Context;

/// Length of the longest name of a status, and of a fact.
const COLUMN_WIDTH: usize = 16;

#[derive(Serialize)]
struct JsonFinding<'a> {
    check: &'a str,
    subject: Option<&'a str>,
    status: Status,
    title: String,
    evidence: Vec<JsonEvidence<'a>>,
    consequence: String,
    fix: &'a [String],
    fix_note: Option<String>,
    expires: &'a str,
    criteria: &'a [String],
}

#[derive(Serialize)]
struct JsonEvidence<'a> {
    text: String,
    values: BTreeMap<&'a str, serde_json::Value>,
}

#[derive(Serialize)]
struct JsonAudit<'a> {
    verdict: String,
    date: &'a str,
    expires: &'a str,
    signer: &'a str,
    digest: String,
    counts: BTreeMap<Status, usize>,
    previous: Option<&'a str>,
    changes: Vec<JsonChange<'a>>,
}

#[derive(Serialize)]
struct JsonChange<'a> {
    check: &'a str,
    subject: Option<&'a str>,
    before: Option<Status>,
    after: Option<Status>,
}

/// Prints the verdict last, after the failures: that is the part of a terminal that people see.
pub(super) fn audit(
    context: &Context,
    audit: &RecordedAudit,
    language: Language,
) -> Result<(), Error> {
    let report = &audit.report;
    findings(context, report, language)?;
    let changes = report.changes.iter().map(|change| JsonChange {
        check: &change.check,
        subject: change.subject.as_deref(),
        before: change.before,
        after: change.after,
    });
    let summary = JsonAudit {
        verdict: report.verdict(language).to_string(),
        date: &report.date,
        expires: report.expires(),
        signer: &report.signer,
        digest: audit.digests[0].to_string(),
        counts: Status::ALL
            .map(|status| (status, report.with_status(status).count()))
            .into(),
        previous: report.previous.as_deref(),
        changes: changes.collect(),
    };
    context
        .ui
        .print_result("audit", &summary, format!("\n{}", summary.verdict))
}

pub(super) fn findings(
    context: &Context,
    report: &Report,
    language: Language,
) -> Result<(), Error> {
    for status in [
        Status::Pass,
        Status::Stated,
        Status::NotApplicable,
        Status::NotChecked,
        Status::Fail,
    ] {
        for finding in report.with_status(status) {
            context.ui.print_result(
                "finding",
                &json(finding, language),
                text(report, finding, language),
            )?;
        }
    }
    Ok(())
}

fn json(finding: &Finding, language: Language) -> JsonFinding<'_> {
    let say = |message: &Message| message.text(language).capitalized().to_string();
    let evidence = finding.evidence.iter().map(|line| JsonEvidence {
        text: say(line),
        values: line
            .values
            .iter()
            .map(|(name, value)| (name.as_str(), value.json()))
            .collect(),
    });
    JsonFinding {
        check: &finding.check,
        subject: finding.subject.as_deref(),
        status: finding.status,
        title: say(&finding.title),
        evidence: evidence.collect(),
        consequence: say(&finding.consequence()),
        fix: &finding.fix.commands,
        fix_note: finding.fix.note.as_ref().map(say),
        expires: &finding.expires,
        criteria: &finding.criteria,
    }
}

fn text(report: &Report, finding: &Finding, language: Language) -> String {
    let status = finding.status.name().text(language).to_string();
    let subject = finding
        .subject
        .as_ref()
        .filter(|_| finding.title.values.is_empty());
    let subject = subject
        .map(|subject| format!(" ({})", Printable(subject)))
        .unwrap_or_default();
    let mut text = format!(
        "{status:COLUMN_WIDTH$}{}{subject}: {}",
        finding.check,
        finding.title.text(language)
    );
    if finding.status != Status::Fail {
        return text;
    }
    text.insert(0, '\n');
    for fact in page::explain(report, finding, language) {
        let mut term = fact.term.to_lowercase();
        for block in fact.blocks {
            let line = match block {
                Block::Text(line) | Block::Detail(line) => line.to_string(),
                Block::Command(command) => format!("> {command}"),
            };
            text += &format!(
                "\n  {:width$} {line}",
                std::mem::take(&mut term),
                width = COLUMN_WIDTH - 3
            );
        }
    }
    text
}
