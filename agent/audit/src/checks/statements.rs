//! Questions that only a person can answer. An answer is "stated", and never passes.

use super::{Check, ForTenants};
use crate::{
    Finding, Status,
    evidence::Evidence,
    statement::Claim,
    text::{Value, message},
};

macro_rules! questions {
    ($($constant:ident = $name:literal: $criteria:expr;)*) => {
        $(pub(super) const $constant: Check = Check {
            id: concat!("statement-", $name),
            criteria: &$criteria,
            tenants: ForTenants::AtServer,
            run: |evidence| vec![answer(evidence, $name)],
        };)*
    };
}

questions! {
    OWNERSHIP = "ownership": ["gdpr-44", "csf-sov-3"];
    LAW = "law": ["gdpr-44", "secnumcloud-19.2"];
    STAFF = "staff": ["csf-sov-4", "secnumcloud-19.2"];
    CONTRACTS = "contracts": ["data-act-notice", "data-act-transition", "data-act-extension", "data-act-retrieval", "secnumcloud-19.1", "secnumcloud-19.4"];
    SWITCHING = "switching": ["data-act-charges"];
    NETWORK = "network": ["nis2-4.2"];
    RECORDS = "records": ["gdpr-5", "gdpr-30"];
}

fn answer(evidence: &Evidence<'_>, name: &str) -> Finding {
    let question = message!(format!("question.{name}"));
    let fix = [evidence.command(format!("audit state {name} --by NAME --answer TEXT"))];
    let last = evidence
        .log
        .statements
        .iter()
        .rev()
        .find_map(|(entry, statement)| match &statement.claim {
            Claim::Answer { question, answer } if question == name => {
                Some((entry, answer, &statement.by))
            }
            _ => None,
        });
    let Some((entry, answer, by)) = last else {
        return Finding::new(Status::NotChecked, question)
            .because([message!("statement.none")])
            .fixed_by(fix);
    };
    let signed = message!(
        "statement.signed",
        by = by.as_str(),
        date = Value::date(entry.time),
        entry = entry.seq
    );
    match evidence.valid_until(entry.time, evidence.settings.limits.statement) {
        Some(until) => Finding::new(Status::Stated, question)
            .because([
                message!("statement.answer", answer = answer.as_str()),
                signed,
            ])
            .until(until),
        None => Finding::new(Status::NotChecked, question)
            .because([message!("statement.expired"), signed]),
    }
    .fixed_by(fix)
}
