//! No request of a data subject is overdue.

use persons::{Request, RequestKind};

use super::{Check, ForTenants};
use crate::{
    Finding, Status,
    evidence::Evidence,
    text::{Value, message},
};

pub(super) const CHECK: Check = Check {
    id: "subjects-requests",
    criteria: &["gdpr-12", "gdpr-15", "gdpr-17", "gdpr-20"],
    tenants: ForTenants::Merged,
    run,
};

fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let requests = match persons::requests(evidence.inputs.home) {
        Ok(requests) => requests,
        Err(error) => {
            let cause = message!("evidence.error", error = error.to_string());
            return vec![
                Finding::new(Status::Fail, message!("requests.unreadable"))
                    .because([cause])
                    .fixed_by([evidence.command("subject requests")]),
            ];
        }
    };
    let open: Vec<&Request> = requests
        .iter()
        .filter(|request| request.closed.is_none())
        .collect();
    let overdue: Vec<&Request> = open
        .iter()
        .copied()
        .filter(|request| request.due < evidence.inputs.now)
        .collect();
    let describe = |request: &&Request| {
        message!(
            "requests.open",
            id = request.id,
            received = Value::date(request.received),
            due = Value::date(request.due)
        )
    };
    let finding = if !overdue.is_empty() {
        Finding::new(Status::Fail, message!("requests.fail"))
            .examples(overdue.iter().map(describe))
            .fixed_by(
                overdue
                    .iter()
                    .map(|request| evidence.command(answer(request))),
            )
            .note(message!("requests.note"))
    } else if requests.is_empty() {
        Finding::new(Status::NotApplicable, message!("requests.none"))
    } else {
        let late = requests
            .iter()
            .filter(|request| request.closed > Some(request.due))
            .count();
        let counts = message!(
            "requests.counts",
            closed = requests.len() - open.len(),
            late = late,
            open = open.len()
        );
        let finding = Finding::new(Status::Pass, message!("requests.pass"))
            .because([counts])
            .examples(open.iter().map(describe));
        open.iter()
            .map(|request| request.due)
            .min()
            .into_iter()
            .fold(finding, Finding::until)
    };
    vec![finding]
}

fn answer(request: &Request) -> String {
    let command = match request.kind {
        RequestKind::Access => "export",
        RequestKind::Portability => "export --portable",
        RequestKind::Erasure => "erase",
    };
    format!("subject {command} PERSON_OF_REQUEST_{}", request.id)
}
