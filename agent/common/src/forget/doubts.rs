//! Says why the rules keep more than usual, and how to end that.

use delivery::rules::{Holdings, Keep, Policy, Role};
use snapshot::{clock, retention::ClockDoubt};

use super::Decision;
use crate::{
    Error, Session,
    text::{Printable, SourceLabels, day, snapshots},
};

/// Warns of each group of sources whose snapshots all stay because the clock may be wrong.
pub(super) fn warn_of_clock(
    session: &Session,
    holdings: &Holdings,
    policy: &Policy,
    labels: &SourceLabels,
) -> Result<(), Error> {
    if policy.has_default_rules() {
        return Ok(());
    }
    let command = match (policy.role, &policy.plan) {
        (Role::Subscriber, _) => None,
        (_, Some(plan)) => Some(format!(
            "run `souverain run {} --accept-gap`",
            Printable(plan)
        )),
        (_, None) => Some("repeat the command with `--accept-gap`".to_owned()),
    };

    for (newest, doubt) in policy.rules.doubts(&holdings.grouped(policy), clock::now()) {
        let sources = labels.of(&newest.record).join(", ");
        let until = match doubt {
            ClockDoubt::Gap { until, .. } => Some(day(until)),
            ClockDoubt::Future(_) | ClockDoubt::WentBack { .. } => None,
        };
        let advice = match (&command, until) {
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

/// Names the snapshots that stay for a loss, or although they lack data.
pub(super) fn explain_losses(
    session: &Session,
    decisions: &[Decision],
    policy: &Policy,
) -> Result<(), Error> {
    // A subscriber cannot export again, and `sync` has its own advice.
    if policy.role != Role::Subscriber {
        note_lacking_data(session, decisions);
    }
    // A tenant may delete its rows, and its own node warns of that.
    if policy.role != Role::Owner {
        return Ok(());
    }

    let command = match &policy.plan {
        Some(plan) => format!("souverain run {plan} --accept-smaller"),
        None => "souverain export … --accept-smaller".to_owned(),
    };
    let uncounted = decisions
        .iter()
        .filter(|one| one.reasons.contains(&Keep::Uncounted));
    if let count @ 1.. = uncounted.count() {
        let text = format!(
            "snapshots that stay, because this home cannot count their rows without its key: {count}; if no table has lost rows since, run `{command}`"
        );
        session.caution("earlier-loss", Printable(&text))?;
    }
    for Decision { cid, reasons, .. } in decisions {
        if let Some(Keep::BeforeLoss(loss)) = reasons.first() {
            let text = format!(
                "{cid} stays, because {loss} after it; if that is intended, run `{command}`"
            );
            session.caution("earlier-loss", Printable(&text))?;
        }
    }
    Ok(())
}

fn note_lacking_data(session: &Session, decisions: &[Decision]) {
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
