//! Layout of a report for people, in one language. The HTML file and the console draw the same page.

mod failures;

use serde::Serialize;

pub use self::failures::explain;
use crate::{
    Change, Finding, RecordedAudit, Report, Status, criteria,
    text::{Language, Message, Text, Value, message},
};

#[derive(Debug, Serialize)]
pub struct Page {
    pub language: Language,
    pub title: String,
    pub verdict: Text,
    pub sections: Vec<Section>,
}

#[derive(Debug, Serialize)]
pub struct Section {
    pub title: String,
    pub count: Option<usize>,
    pub note: Option<Text>,
    /// Label of the control that shows the body, if that is hidden at first.
    pub collapsed: Option<String>,
    pub body: Body,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Body {
    Sentence(Text),
    Facts(Vec<Fact>),
    Changes(Vec<ChangeLine>),
    /// Numbered from 1.
    Failures(Vec<Failure>),
    /// The first cell of a row is its heading.
    Table {
        head: Vec<String>,
        rows: Vec<Vec<Vec<Block>>>,
    },
}

#[derive(Debug, Serialize)]
pub struct Fact {
    pub term: String,
    pub blocks: Vec<Block>,
}

#[derive(Debug, Serialize)]
pub struct ChangeLine {
    /// `bad`, `ok` or `none`.
    pub look: &'static str,
    pub label: String,
    pub text: Text,
}

#[derive(Debug, Serialize)]
pub struct Failure {
    pub title: Text,
    pub facts: Vec<Fact>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Block {
    Text(Text),
    /// Secondary text.
    Detail(Text),
    Command(String),
}

struct Layout<'a> {
    report: &'a Report,
    language: Language,
}

impl Page {
    /// `oscal_file` is the name of the file with the signed results, if the user has it.
    #[must_use]
    pub fn new(audit: &RecordedAudit, oscal_file: Option<&str>, language: Language) -> Self {
        let (report, layout) = (
            &audit.report,
            Layout {
                report: &audit.report,
                language,
            },
        );
        Self {
            language,
            title: title(report, language),
            verdict: report.verdict(language),
            sections: vec![
                layout.about(),
                layout.changes(),
                layout.failures(),
                layout.statements(),
                layout.not_checked(),
                layout.passed(),
                layout.index(),
                layout.appendix(audit, oscal_file),
            ],
        }
    }
}

pub(super) fn title(report: &Report, language: Language) -> String {
    let date = Value::Date(report.date.clone());
    let title = match &report.name {
        Some(name) => message!("report.named-title", name = name.as_str(), date = date),
        None => message!("report.title", date = date),
    };
    title.text(language).to_string()
}

impl Layout<'_> {
    fn about(&self) -> Section {
        let (report, scope) = (self.report, &self.report.scope);
        let counts = [
            ("report.plans", scope.plans),
            ("report.snapshots", scope.snapshots),
            ("report.holders", scope.holders),
            ("report.entries", scope.log_size as usize),
        ];
        let counts = counts.map(|(key, n)| message!(key, n = n).text(self.language).to_string());
        let results = Status::ALL.map(|status| {
            let name = status.name().text(self.language).to_string();
            message!(
                "report.count",
                status = name,
                count = report.with_status(status).count()
            )
            .text(self.language)
            .to_string()
        });
        let verify = message!("report.verify.item", number = self.verification_number());
        let facts = vec![
            self.fact(
                "report.scope",
                [Block::Text(Text::plain(&counts.join(", ")))],
            ),
            self.fact(
                "report.results",
                [Block::Text(Text::plain(&results.join(" · ")))],
            ),
            self.fact(
                "report.date",
                [self.value(&Value::Time(report.date.clone()))],
            ),
            self.fact(
                "report.valid-until",
                [self.block(&message!(
                    "report.first-expiry",
                    time = Value::Time(report.expires().to_owned())
                ))],
            ),
            self.signer(),
            self.fact("report.verify", [self.block(&verify)]),
        ];
        self.section("report.about", None, Body::Facts(facts))
    }

    fn changes(&self) -> Section {
        let report = self.report;
        let lines: Vec<_> = report
            .changes
            .iter()
            .map(|change| self.change(change))
            .collect();
        let note = match &report.previous {
            Some(date) => message!("report.changes.since", date = Value::Time(date.clone())),
            None if report.is_previous_lost => message!("report.changes.lost"),
            None => message!("report.changes.first"),
        };
        Section {
            note: Some(self.text(&note)),
            ..self.list(
                "report.changes",
                lines.len(),
                "report.changes.none",
                Body::Changes(lines),
            )
        }
    }

    fn change(&self, change: &Change) -> ChangeLine {
        let (look, label) = match (change.before, change.after) {
            (_, Some(Status::Fail)) => ("bad", message!("report.changes.new")),
            (Some(Status::Fail), None | Some(Status::Pass)) => {
                ("ok", message!("report.changes.fixed"))
            }
            (_, Some(status)) => (
                if status == Status::Pass { "ok" } else { "none" },
                status.name(),
            ),
            (_, None) => ("none", message!("report.changes.gone")),
        };
        let mut text = self.titled(&change.title, change.subject.as_deref());
        let mut failures = self.report.with_status(Status::Fail);
        if let Some(at) = failures.position(|failure| {
            (&failure.check, &failure.subject) == (&change.check, &change.subject)
        }) {
            text.0.extend(Text::plain(&format!(" ({})", at + 1)).0);
        }
        let label = self.text(&label).to_string();
        ChangeLine { look, label, text }
    }

    fn statements(&self) -> Section {
        let rows = self.report.with_status(Status::Stated).map(|finding| {
            let mut lines = finding.evidence.iter().map(|line| vec![self.block(line)]);
            let (answer, signed) = (lines.next().unwrap_or_default(), lines.flatten().collect());
            vec![
                vec![self.block(&finding.title)],
                answer,
                signed,
                vec![self.expiry(finding)],
            ]
        });
        let head = [
            "report.question",
            "report.answer",
            "report.stated-by",
            "report.valid-until",
        ];
        Section {
            note: Some(self.text(&message!("report.statements.note"))),
            ..self.table(
                "report.statements",
                &head,
                rows.collect(),
                "report.statements.none",
            )
        }
    }

    fn not_checked(&self) -> Section {
        let findings = [Status::NotChecked, Status::NotApplicable]
            .into_iter()
            .flat_map(|status| self.report.with_status(status));
        let rows = findings.map(|finding| {
            let mut reason = self.result(finding);
            reason.extend(self.reference(finding));
            vec![
                vec![
                    self.block(&finding.check_name()),
                    Block::Detail(self.text(&finding.status.name())),
                ],
                reason,
            ]
        });
        Section {
            count: Some(self.report.with_status(Status::NotChecked).count()),
            note: Some(self.text(&message!("report.not-checked.note"))),
            ..self.table(
                "report.not-checked",
                &["report.check", "report.reason"],
                rows.collect(),
                "report.not-checked.none",
            )
        }
    }

    fn passed(&self) -> Section {
        let passed = self.report.with_status(Status::Pass);
        let rows: Vec<_> = passed
            .map(|finding| {
                vec![
                    vec![self.block(&finding.check_name())],
                    self.result(finding),
                    vec![self.expiry(finding)],
                ]
            })
            .collect();
        Section {
            collapsed: (!rows.is_empty()).then(|| self.language.say("report.passed.show")),
            ..self.table(
                "report.passed",
                &["report.check", "report.result", "report.valid-until"],
                rows,
                "report.passed.none",
            )
        }
    }

    fn index(&self) -> Section {
        let cell = |text: String| {
            vec![Block::Text(Text::plain(
                if ["", "0"].contains(&text.as_str()) {
                    "–"
                } else {
                    &text
                },
            ))]
        };
        let rows = criteria::cited_by(&self.report.findings).map(|(_, criterion)| {
            let cites = |finding: &Finding| finding.criteria.contains(&criterion.id);
            let count = |status| {
                cell(
                    self.report
                        .with_status(status)
                        .filter(|finding| cites(finding))
                        .count()
                        .to_string(),
                )
            };
            let failures = self
                .report
                .with_status(Status::Fail)
                .zip(1_usize..)
                .filter(|(finding, _)| cites(finding));
            vec![
                cell(criteria::cite(
                    std::slice::from_ref(&criterion.id),
                    self.language,
                )),
                vec![Block::Detail(Text::plain(
                    criterion.summary.of(self.language),
                ))],
                cell(
                    failures
                        .map(|(_, number)| {
                            message!("report.number", number = number)
                                .text(self.language)
                                .to_string()
                        })
                        .collect::<Vec<_>>()
                        .join(", "),
                ),
                count(Status::Stated),
                count(Status::NotChecked),
                count(Status::Pass),
            ]
        });
        let head = [
            "report.criterion",
            "report.summary",
            "report.failures",
            "report.statements",
            "report.not-checked",
            "report.passed",
        ];
        let head = head.map(|key| self.language.say(key)).into();
        Section {
            note: Some(self.text(&message!("report.index.note"))),
            ..self.section(
                "report.index",
                None,
                Body::Table {
                    head,
                    rows: rows.collect(),
                },
            )
        }
    }

    fn result(&self, finding: &Finding) -> Vec<Block> {
        let details = finding
            .evidence
            .iter()
            .map(|line| Block::Detail(self.text(line)));
        [self.block(&finding.title)]
            .into_iter()
            .chain(details)
            .collect()
    }

    fn table(
        &self,
        title: &str,
        head: &[&str],
        rows: Vec<Vec<Vec<Block>>>,
        if_empty: &str,
    ) -> Section {
        let head = head.iter().map(|key| self.language.say(key)).collect();
        self.list(title, rows.len(), if_empty, Body::Table { head, rows })
    }

    fn list(&self, title: &str, count: usize, if_empty: &str, body: Body) -> Section {
        let body = if count == 0 {
            Body::Sentence(self.text(&message!(if_empty)))
        } else {
            body
        };
        self.section(title, Some(count), body)
    }

    fn section(&self, title: &str, count: Option<usize>, body: Body) -> Section {
        Section {
            title: self.language.say(title),
            count,
            note: None,
            collapsed: None,
            body,
        }
    }

    fn fact(&self, term: &str, blocks: impl IntoIterator<Item = Block>) -> Fact {
        Fact {
            term: self.language.say(term),
            blocks: blocks.into_iter().collect(),
        }
    }

    fn expiry(&self, finding: &Finding) -> Block {
        self.value(&Value::Date(finding.expires.clone()))
    }

    fn value(&self, value: &Value) -> Block {
        Block::Text(Text::plain(&value.text(self.language)))
    }

    /// Appends the place or database that a title is about, unless the title names it.
    fn titled(&self, title: &Message, subject: Option<&str>) -> Text {
        let mut text = self.text(title);
        if let Some(subject) = subject.filter(|_| title.values.is_empty()) {
            text.0.extend(
                message!("report.subject", subject = Value::code(subject))
                    .text(self.language)
                    .0,
            );
        }
        text
    }

    fn block(&self, message: &Message) -> Block {
        Block::Text(self.text(message))
    }

    fn text(&self, message: &Message) -> Text {
        message.text(self.language).capitalized()
    }
}
