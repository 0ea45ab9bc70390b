//! Adds the result of an export to the log.

use cid::Cid;
use snapshot::{catalog::SourceId, export::ExportReport};
use tlog::clear_details::{COVERAGE, ExportFacts};

use crate::Session;

/// Adds the result of an export to its entry in the log.
pub(super) fn add_to_log(session: &Session, report: &ExportReport, root: &Cid) {
    session.log_entry.add_subject(root);
    let counts = [
        ("streams", report.streams),
        ("rows", report.rows),
        ("bytes", report.bytes),
    ];
    for (name, count) in counts {
        session.log_entry.add_detail(name, &count.to_string());
    }
}

/// Adds the facts that an audit needs after the snapshot is forgotten.
pub(super) fn add_facts_to_log(
    session: &Session,
    report: &ExportReport,
    mut sources: Vec<SourceId>,
    tags: Vec<String>,
) {
    // More would not fit into a detail.
    sources.truncate(40);
    let facts = ExportFacts {
        coverage: report.coverage.clone(),
        sources,
        tags,
    };
    let facts = serde_json::to_string(&facts).expect("plain structures serialize");
    session.log_entry.add_detail(COVERAGE, &facts);
}
