//! Prints the result of an export, and adds it to the log.

use std::time::Instant;

use cid::Cid;
use operations::{Error, text::Size};
use serde::Serialize;
use snapshot::{catalog::SourceId, export::ExportReport};
use tlog::clear_details::{COVERAGE, ExportFacts};

use crate::context::Context;

#[derive(Serialize)]
struct Exported {
    cid: Option<String>,
    bytes: u64,
    bytes_read: u64,
    bytes_written: u64,
    segments: u64,
    segments_reused: u64,
    streams: u64,
    rows: u64,
    seconds: f64,
}

/// Prints the CID of the snapshot or, for a dry run, what it would contain.
pub(super) fn print(
    context: &Context,
    report: &ExportReport,
    started: Instant,
) -> Result<(), Error> {
    let exported = Exported {
        cid: report.root.map(|root| root.to_string()),
        bytes: report.bytes,
        bytes_read: report.bytes_read,
        bytes_written: report.bytes_written,
        segments: report.segments,
        segments_reused: report.segments_reused,
        streams: report.streams,
        rows: report.rows,
        seconds: started.elapsed().as_secs_f64(),
    };
    let Some(cid) = &exported.cid else {
        let text = format!("would have {}", summarize(report));
        return context.ui.print_result("dry_run", &exported, text);
    };
    context.ui.print_result("exported", &exported, cid)?;
    print_summary(context, report, started);
    Ok(())
}

/// Prints a summary of the export to standard error.
pub(super) fn print_summary(context: &Context, report: &ExportReport, started: Instant) {
    let seconds = started.elapsed().as_secs_f64();
    let text = format!("{} in {seconds:.2} s", summarize(report));
    context.note(text);
}

/// Adds the result of an export to its entry in the log.
pub(super) fn add_to_log(context: &Context, report: &ExportReport, root: &Cid) {
    context.log_entry.add_subject(root);
    let counts = [
        ("streams", report.streams),
        ("rows", report.rows),
        ("bytes", report.bytes),
    ];
    for (name, count) in counts {
        context.log_entry.add_detail(name, &count.to_string());
    }
}

/// Adds the facts that an audit needs after the snapshot is forgotten.
pub(super) fn add_facts_to_log(
    context: &Context,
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
    context.log_entry.add_detail(COVERAGE, &facts);
}

fn summarize(report: &ExportReport) -> String {
    format!(
        "read {}, written {}, {} segments of which {} reused",
        Size(report.bytes_read),
        Size(report.bytes_written),
        report.segments,
        report.segments_reused
    )
}
