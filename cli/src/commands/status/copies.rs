//! The lines of `souverain status` about copies at holders, and about those that this node holds for others.

use cid::Cid;
use jiff::tz::TimeZone;
use operations::{
    Error,
    status::{CopyState, Held, HeldCopy},
    text::{Printable, day, in_seconds, local_time},
};
use serde::Serialize;
use snapshot::clock;

use super::event;
use crate::context::Context;

#[derive(Serialize)]
struct JsonCopy<'a> {
    cid: String,
    holder: &'a str,
    state: CopyState,
    since: Option<String>,
    checked: Option<String>,
    kept_until: Option<String>,
    /// True if the home no longer has the snapshot.
    forgotten: bool,
    problem: Option<&'a str>,
    /// Reason why the copy failed its last check, also if it was sent again since.
    failed_check: Option<&'a str>,
}

pub(super) fn print_copy(
    context: &Context,
    copy: &HeldCopy,
    root: &Cid,
    forgotten: bool,
) -> Result<(), Error> {
    let json = JsonCopy {
        cid: root.to_string(),
        holder: copy.holder.as_str(),
        state: copy.state,
        since: copy.record.since.map(in_seconds),
        checked: copy.record.checked.map(in_seconds),
        kept_until: copy.record.kept_until.map(in_seconds),
        forgotten,
        problem: copy.problem.as_deref(),
        failed_check: copy
            .record
            .failed_check
            .as_ref()
            .map(|failed| failed.reason.as_str()),
    };
    let times = format!(
        "{}  {}",
        event("copied", json.since.as_deref()),
        event("checked", json.checked.as_deref())
    );
    let mut text = match copy.state {
        CopyState::Copied => format!("{root}  at {}  {times}", json.holder),
        CopyState::Pending => format!("{root}  not yet at {}", json.holder),
        CopyState::Released => format!("{root}  released at {}, not deleted yet", json.holder),
        CopyState::Failed => format!("{root}  FAILED at {}", json.holder),
        CopyState::Unconfirmed => format!("{root}  UNCONFIRMED at {}  {times}", json.holder),
    };
    if let Some(until) = copy
        .record
        .kept_until
        .filter(|until| *until > clock::now() && copy.state == CopyState::Copied)
    {
        text += &format!("  kept until {}", day(until));
    }
    if forgotten {
        text += "  forgotten here";
    }
    if let Some(problem) = json.problem {
        text += &format!(": {}", Printable(problem));
    } else if let Some(reason) = json.failed_check {
        text += &format!("  sent again after a FAILED check: {}", Printable(reason));
    }
    context.ui.print_result("copy", &json, text)
}

pub(super) fn print_held(context: &Context, held: &Held) -> Result<(), Error> {
    let owner = &held.owner;
    let mut text = format!("for {owner}: {}", held.hold);
    if let Some(attempt) = &held.attempt {
        let root = attempt.root;
        let time = local_time(attempt.time, &TimeZone::system());
        text.push_str(&format!(
            "  FROZEN: attempt to release {root} too early, at {time}"
        ));
    }
    if let Some(time) = held.over_quota_since {
        let time = local_time(time, &TimeZone::system());
        text.push_str(&format!(
            "\n  refuses copies for lack of quota since {time}"
        ));
    }
    if held.all_forgotten {
        text.push_str(&format!(
                "\n  WARNING: {owner} has forgotten all of these snapshots and sent no newer one; ask whether the node was taken over"
            ));
    }
    context.ui.print_result("held", held, text)
}
