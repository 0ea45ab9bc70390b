//! Failures in words for an officer, and the appendix with the commands for the administrator.
//!
//! The appendix begins with the failures, so that each has the same number in both places.

use super::{Block, Body, Fact, Failure, Layout, Section};
use crate::{
    Finding, RecordedAudit, Report, Status, criteria, quote,
    text::{Language, Text, message},
};

/// Maximum number of commands that a page shows for one finding.
const COMMANDS_MAX: usize = 12;

/// Returns the facts that explain a failure to the administrator.
#[must_use]
pub fn explain(report: &Report, finding: &Finding, language: Language) -> Vec<Fact> {
    let layout = Layout { report, language };
    let evidence = finding.evidence.iter().map(|line| layout.block(line));
    vec![
        layout.fact("report.evidence", evidence),
        layout.fact("report.consequence", [layout.block(&finding.consequence())]),
        layout.fact("report.fix", layout.fix(finding)),
        layout.criteria(finding),
        layout.fact("report.valid-until", [layout.expiry(finding)]),
    ]
}

impl Layout<'_> {
    pub(super) fn failures(&self) -> Section {
        let failure = |finding: &Finding| {
            let request = [self.block(&finding.request())].into_iter();
            let evidence = finding.evidence.iter();
            let facts = vec![
                self.fact("report.problem", [self.block(&finding.problem())]),
                self.fact("report.importance", [self.block(&finding.consequence())]),
                self.fact("report.request", request.chain(self.reference(finding))),
                self.fact(
                    "report.evidence",
                    evidence.map(|line| Block::Detail(self.text(line))),
                ),
                self.criteria(finding),
                self.fact("report.valid-until", [self.expiry(finding)]),
            ];
            let title = self.titled(&finding.title, finding.subject.as_deref());
            Failure { title, facts }
        };
        let failures: Vec<_> = self.report.with_status(Status::Fail).map(failure).collect();
        Section {
            note: Some(self.text(&message!("report.failures.note"))),
            ..self.list(
                "report.failures",
                failures.len(),
                "report.failures.none",
                Body::Failures(failures),
            )
        }
    }

    pub(super) fn appendix(&self, audit: &RecordedAudit, oscal_file: Option<&str>) -> Section {
        let item = |finding: &Finding| {
            let title = match finding.status {
                Status::Fail => self.titled(&finding.title, finding.subject.as_deref()),
                _ => self.titled(&finding.check_name(), finding.subject.as_deref()),
            };
            let mut steps = self.fix(finding);
            if steps.is_empty() {
                steps.push(self.block(&finding.request()));
            }
            let facts = vec![
                self.fact("report.check", [Block::Text(Text::code(&finding.check))]),
                self.fact("report.fix", steps),
            ];
            Failure { title, facts }
        };
        let items = self.in_appendix().map(item);
        let items = items.chain([self.verification(audit, oscal_file)]);
        Section {
            note: Some(self.text(&message!("report.appendix.note"))),
            ..self.section("report.appendix", None, Body::Failures(items.collect()))
        }
    }

    /// Returns the sentence that names the item of a finding in the appendix, if it has one.
    pub(super) fn reference(&self, finding: &Finding) -> Option<Block> {
        let at = (self.in_appendix()).position(|other| std::ptr::eq(other, finding))?;
        let sentence = message!("report.appendix.item", number = at + 1);
        Some(Block::Detail(self.text(&sentence)))
    }

    /// Returns the number of the last item of the appendix, which verifies the report.
    pub(super) fn verification_number(&self) -> usize {
        self.in_appendix().count() + 1
    }

    fn in_appendix(&self) -> impl Iterator<Item = &Finding> {
        let others = [Status::NotChecked, Status::NotApplicable]
            .into_iter()
            .flat_map(|status| self.report.with_status(status))
            .filter(|finding| !finding.fix.commands.is_empty() || finding.fix.note.is_some());
        self.report.with_status(Status::Fail).chain(others)
    }

    fn verification(&self, audit: &RecordedAudit, oscal_file: Option<&str>) -> Failure {
        let (program, digest) = (&self.report.program, audit.digests[0]);
        let write = format!("{program} audit show {digest} --oscal audit.json");
        let verify = format!(
            "souverain verify {}",
            quote(oscal_file.unwrap_or("audit.json"))
        );
        let commands = oscal_file.is_none().then_some(write).into_iter();
        let commands = commands.chain([verify]).map(Block::Command);
        let expected = Block::Detail(self.text(&message!("report.digest", digest = digest)));
        Failure {
            title: self.text(&message!("report.appendix.verify")),
            facts: vec![
                self.signer(),
                self.fact("report.verify", commands.chain([expected])),
            ],
        }
    }

    pub(super) fn signer(&self) -> Fact {
        let signer = Text::code(&self.report.signer);
        self.fact("report.signer", [Block::Text(signer)])
    }

    fn criteria(&self, finding: &Finding) -> Fact {
        let cited = criteria::cite(&finding.criteria, self.language);
        self.fact("report.criteria", [Block::Text(Text::plain(&cited))])
    }

    fn fix(&self, finding: &Finding) -> Vec<Block> {
        let commands = &finding.fix.commands;
        let note = finding.fix.note.iter().map(|note| self.block(note));
        let shown = commands.iter().take(COMMANDS_MAX);
        let shown = shown.map(|command| Block::Command(Text::plain(command).to_string()));
        let n = commands.len().saturating_sub(COMMANDS_MAX);
        let more = (n > 0).then(|| self.text(&message!("report.more-commands", n = n)));
        note.chain(shown).chain(more.map(Block::Detail)).collect()
    }
}
