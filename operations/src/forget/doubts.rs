//! Says why the rules of `souverain forget` keep more than usual, and how to end that.

use operations::{
    Error,
    text::{Printable, SourceLabels},
};
use snapshot::{
    catalog::ListedSnapshot,
    clock,
    retention::{ClockDoubt, Rules},
};

use super::{report::Decision, snapshots};
use crate::{commands::copy::day, context::Context};

/// Warns of each group of sources whose snapshots all stay because the clock may be wrong. `command` accepts the dates.
pub(super) fn warn_of_clock(
    context: &Context,
    rules: &Rules,
    listed: &[ListedSnapshot],
    labels: &SourceLabels,
    command: &str,
) -> Result<(), Error> {
    for (newest, doubt) in rules.doubts(listed, clock::now()) {
        let sources = labels.of(&newest.record).join(", ");
        let end = match doubt {
            ClockDoubt::Gap { until, .. } => format!(", or wait until {}", day(until)),
            ClockDoubt::Future(_) | ClockDoubt::WentBack { .. } => String::new(),
        };
        // No data is lost, so a plan does not fail.
        context.ui.caution(format!(
            "all snapshots of {} are kept: {doubt}. The clock shows {}. If that is wrong, correct it and export again. If it is \
             right and no data is missing, {command}{end}",
            Printable(&sources),
            context.now(),
        ))?;
    }
    Ok(())
}

/// Explains the snapshots that stay although they lack data.
pub(super) fn note_lacking_data(context: &Context, decisions: &[Decision]) {
    let lacking = decisions
        .iter()
        .filter(|decision| decision.lacks_data && !decision.reasons.is_empty());
    let count = lacking.count();
    if count > 0 {
        context.note(format!(
            "the rules do not count {} that may lack data; if a source has really become smaller, export it with `--accept-smaller`",
            snapshots(count)
        ));
    }
}
