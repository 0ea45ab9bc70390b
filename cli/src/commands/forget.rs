//! Prints which snapshots `souverain forget` keeps and forgets.

use std::collections::BTreeSet;

use cid::Cid;
use operations::{
    Error,
    text::{Printable, SourceLabels, tag_list},
};
use serde::Serialize;
use snapshot::{catalog::SnapshotRecord, retention::Reason};

use crate::context::Context;

/// A snapshot, with the reasons to keep it. It is forgotten if there are none.
pub(super) struct Decision {
    pub(super) root: Cid,
    /// `None` for the root of an interrupted pull or of a log folder.
    pub(super) record: Option<SnapshotRecord>,
    /// True if `souverain verify` found damage.
    pub(super) is_damaged: bool,
    pub(super) lacks_data: bool,
    pub(super) reasons: Vec<Reason>,
}

/// Copies of a snapshot that `souverain forget` affects.
pub(super) struct Copies {
    pub(super) is_shared: bool,
    pub(super) is_pinned: bool,
    /// Places from which `--unpin` removes it.
    pub(super) unpin_from: Vec<String>,
}

#[derive(Serialize)]
struct JsonDecision {
    cid: String,
    created: Option<String>,
    sources: Vec<String>,
    tags: Vec<String>,
    damaged: bool,
    lacks_data: bool,
    keep: bool,
    reasons: Vec<String>,
    shared: bool,
    pinned: bool,
    unpin_from: Vec<String>,
}

struct Line {
    root: Cid,
    json: JsonDecision,
    /// The CID, its time, `keep` or `forget`, the sources, the tags, and the reasons to keep it or what it loses.
    text: String,
}

/// Lines of the output, one for each snapshot.
#[derive(Default)]
pub(super) struct Report {
    lines: Vec<Line>,
}

impl Report {
    pub(super) fn add(&mut self, decision: &Decision, copies: Copies, labels: &SourceLabels) {
        let record = decision.record.as_ref();
        let json = JsonDecision {
            cid: decision.root.to_string(),
            created: record.map(|record| record.created.clone()),
            sources: record.map_or_else(Vec::new, |record| record.sources.clone()),
            tags: record.map_or_else(Vec::new, |record| record.tags.clone()),
            damaged: decision.is_damaged,
            lacks_data: decision.lacks_data,
            keep: !decision.reasons.is_empty(),
            reasons: decision.reasons.iter().map(ToString::to_string).collect(),
            shared: copies.is_shared,
            pinned: copies.is_pinned,
            unpin_from: copies.unpin_from,
        };
        let labels = record.map_or_else(Vec::new, |record| labels.of(record));
        self.lines.push(Line {
            root: decision.root,
            text: text(&json, &labels),
            json,
        });
    }

    /// Removes all snapshots that are not in `roots`.
    pub(super) fn retain(&mut self, roots: &BTreeSet<Cid>) {
        self.lines.retain(|line| roots.contains(&line.root));
    }

    /// Prints all lines to standard output. With `--quiet`, prints only the CIDs of forgotten snapshots.
    pub(super) fn print(&self, context: &Context) -> Result<(), Error> {
        for Line { json, text, .. } in &self.lines {
            match context.ui.is_quiet() {
                true if json.keep => {}
                true => context.ui.print_result("retention", json, &json.cid)?,
                false => context.ui.print_result("retention", json, text)?,
            }
        }
        Ok(())
    }

    /// Writes all lines to standard error, before a question.
    pub(super) fn show_plan(&self, context: &Context) -> Result<(), Error> {
        for line in &self.lines {
            let line = format!("{}\n", line.text);
            context.ui.write_stderr(line.as_bytes())?;
        }
        Ok(())
    }

    /// Returns the numbers of kept and forgotten snapshots, such as `keeps 2 snapshots, forgets 1`.
    pub(super) fn totals(&self, keeps: &str, forgets: &str) -> String {
        let kept = self.lines.iter().filter(|line| line.json.keep).count();
        let forgotten = self.lines.len() - kept;
        match kept {
            0 => format!("{forgets} {}", snapshots(forgotten)),
            _ => format!("{keeps} {}, {forgets} {forgotten}", snapshots(kept)),
        }
    }
}

/// Returns a number of snapshots, such as `2 snapshots`.
pub(in crate::commands) fn snapshots(count: usize) -> String {
    match count {
        1 => "1 snapshot".to_owned(),
        _ => format!("{count} snapshots"),
    }
}

fn text(json: &JsonDecision, labels: &[String]) -> String {
    let mut remarks = json.reasons.clone();
    if json.damaged {
        remarks.push("damaged".to_owned());
    }
    if json.lacks_data {
        remarks.push("may lack data".to_owned());
    }
    if !json.keep {
        let states = [(json.shared, "shared"), (json.pinned, "pinned")];
        let states = states.into_iter().filter(|(is, _)| *is);
        remarks.extend(states.map(|(_, state)| state.to_owned()));
        let unpin_from = json.unpin_from.iter();
        remarks.extend(unpin_from.map(|place| format!("unpin from {place}")));
    }
    let mut text = format!(
        "{}  {}  {}",
        json.cid,
        json.created.as_deref().unwrap_or("not listed"),
        if json.keep { "keep  " } else { "forget" },
    );
    let tags = tag_list(&json.tags).unwrap_or_default();
    for column in [labels.join(", "), tags, remarks.join(", ")] {
        if !column.is_empty() {
            text.push_str(&format!("  {}", Printable(&column)));
        }
    }
    text
}
