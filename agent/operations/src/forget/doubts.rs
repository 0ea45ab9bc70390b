//! Says why the rules keep more than usual, and how to end that.

use snapshot::{
    catalog::ListedSnapshot,
    clock,
    retention::{ClockDoubt, Rules},
};

use super::Decision;
use crate::{
    Error, Session,
    text::{Printable, SourceLabels, day, snapshots},
};

/// Warns of each group of sources whose snapshots all stay because the clock may be wrong. `command` accepts the dates,
/// and is `None` for a subscriber.
pub(super) fn warn_of_clock(
    session: &Session,
    rules: &Rules,
    listed: &[ListedSnapshot],
    labels: &SourceLabels,
    command: Option<&str>,
) -> Result<(), Error> {
    for (newest, doubt) in rules.doubts(listed, clock::now()) {
        let sources = labels.of(&newest.record).join(", ");
        let until = match doubt {
            ClockDoubt::Gap { until, .. } => Some(day(until)),
            ClockDoubt::Future(_) | ClockDoubt::WentBack { .. } => None,
        };
        let advice = match (command, until) {
            (Some(command), until) => format!(
                "correct it and export again. If it is right and no data is missing, {command}{}",
                until
                    .map(|until| format!(", or wait until {until}"))
                    .unwrap_or_default()
            ),
            (None, Some(until)) => format!("correct it. The rules apply again on {until}"),
            (None, None) => "correct it. If it is right, tell the operator".to_owned(),
        };
        // No data is lost, so a plan does not fail.
        session.caution("clock-doubt", format!(
            "all snapshots of {} are kept: {doubt}. The clock shows {}. If that is wrong, {advice}",
            Printable(&sources),
            session.now(),
        ))?;
    }
    Ok(())
}

/// Explains the snapshots that stay although they lack data.
pub(super) fn note_lacking_data(session: &Session, decisions: &[Decision]) {
    let lacking = decisions
        .iter()
        .filter(|decision| decision.lacks_data && decision.keep);
    let count = lacking.count();
    if count > 0 {
        session.note(format!(
            "the rules do not count {} that may lack data; if a source has really become smaller, pass `--accept-smaller` to `export`, `run` or `sync`",
            snapshots(count)
        ));
    }
}
