//! Runs the tenant's command after a delivery, until it has succeeded once.

use std::{
    path::{self, Path},
    time::Duration,
};

use common::{Error, hook::Hook, input::TimeLimit};
use delivery::{
    live_copy::{Command, LiveCopies, Lock, Position},
    periods::time,
    subscription::Problem,
};
use snapshot::clock::now_ms;

use super::{lock, target::Deliveries};

const TIMEOUT: Duration = Duration::from_secs(3600);
const HINT: &str = "`souverain sync` runs it again, and shows its output; `souverain subscribe --after COMMAND` changes it";

/// Runs the command if all copies of a plan have a delivery or erasures for which it has not succeeded.
pub(super) fn run(deliveries: &Deliveries<'_>, live: &LiveCopies, plan: &str) -> Result<(), Error> {
    let Some(command) = &live.after else {
        return Ok(());
    };
    let position = command.positions.get(plan).cloned().unwrap_or_default();
    let Some(delivery) = deliveries.wanted(plan, &position) else {
        return Ok(());
    };
    let Deliveries {
        session,
        home,
        subscription,
        erasures,
        ..
    } = deliveries;
    let is_current = |position: &Position| position.is_at(delivery.seq, erasures);
    let mut copies = live
        .copies
        .iter()
        .filter(|copy| copy.plans(subscription).contains(&plan))
        .filter_map(|copy| copy.positions.get(plan));
    if is_current(&position) || !copies.all(is_current) {
        return Ok(());
    }
    let is_known = position.held.is_some_and(|held| held.seq == delivery.seq);
    let variables = [
        (
            "SOUVERAIN_HOME",
            path::absolute(home.path())?.display().to_string(),
        ),
        ("SOUVERAIN_SUBSCRIPTION", subscription.tenant.clone()),
        ("SOUVERAIN_PLAN", plan.to_owned()),
        ("SOUVERAIN_CID", delivery.root.to_string()),
        ("SOUVERAIN_DELIVERED", time(delivery.time_ms).to_string()),
        (
            "SOUVERAIN_REASON",
            if is_known { "erasures" } else { "delivery" }.to_owned(),
        ),
    ];
    let hook = Hook {
        name: format!(
            "the command after the deliveries for {}",
            subscription.tenant
        ),
        command: &command.text,
        directory: Some(Path::new(&command.directory)),
        timeout: TimeLimit(TIMEOUT),
        timeout_hint: HINT,
    };
    record(deliveries, command, plan, |position| {
        position.unfinished_ms = position.unfinished_ms.or(Some(now_ms()))
    })?;
    let done = hook
        .run(session, &variables, true)
        .map_err(|error| error.with_hint(HINT));
    session.stop_if_interrupted()?;
    record(deliveries, command, plan, |position| match &done {
        Ok(()) => {
            *position = Position {
                held: Some(deliveries.version(delivery)),
                ..Position::default()
            }
        }
        Err(error) => position.failure = Some(problem(error)),
    })?;
    done
}

/// Converts an error for `status`.
pub(super) fn problem(error: &Error) -> Problem {
    Problem {
        what: error.to_string(),
        hint: error.hint().unwrap_or_default().to_owned(),
    }
}

/// Changes the stored position, unless the command was replaced meanwhile.
fn record(
    deliveries: &Deliveries<'_>,
    command: &Command,
    plan: &str,
    change: impl FnOnce(&mut Position),
) -> Result<(), Error> {
    let Deliveries {
        session,
        home,
        subscription,
        ..
    } = deliveries;
    let _lock = lock(session, home, subscription, Lock::State)?;
    let mut live = LiveCopies::read(home.path(), subscription)?;
    if let Some(stored) = live
        .after
        .as_mut()
        .filter(|stored| stored.text == command.text)
    {
        change(stored.positions.entry(plan.to_owned()).or_default());
        live.save(home.path(), subscription)?;
    }
    Ok(())
}
