//! Takes the short promises from a leaf that a subscriber has accepted.

use std::collections::BTreeMap;

use store::log::LogReader;
use tlog::now_ms;

use super::reading;
use crate::{
    DeliveryError,
    client::{Client, unexpected},
    format::{
        round::ProvenLeaf,
        wire::{Answer, Ask, Refusal},
    },
    subscription::{Claim, Standing, Subscription},
};

/// Updates a standing whose summary is that of the leaf. Returns a text for each promise that the operator has weakened.
pub(super) fn take(
    subscription: &Subscription,
    standing: &mut Standing,
    client: &Client,
    leaf: &ProvenLeaf,
    log: &LogReader,
) -> Result<Vec<String>, DeliveryError> {
    let round = &leaf.round;
    let mut fresh = BTreeMap::new();
    for (plan, stated) in leaf.fresh() {
        if standing.summary.promises.contains_key(&plan)
            && let Some(delivery) = reading::last_delivery(log, &plan, leaf.size)?
        {
            let round_ms = local_time(standing, client, leaf)?;
            let age_ms = round.time_ms.saturating_sub(stated.current_ms);
            let claim = Claim {
                stated,
                delivery,
                local_ms: round_ms.saturating_sub(age_ms),
                lapsed_ms: (round.time_ms >= stated.due_ms()).then_some(round_ms),
            };
            let claims = subscription.add_claim(&plan, standing.fresh.get(&plan), claim);
            fresh.insert(plan, claims);
        }
    }
    let mut weakened = Vec::new();
    for (plan, old) in &standing.fresh {
        // The end of the promise in the log has its own warning.
        let Some(logged) = standing.summary.promises.get(plan) else {
            continue;
        };
        let old_s = old.newest.stated.max_age_s;
        let new_s = fresh
            .get(plan)
            .map_or(logged.max_age_s, |new| new.newest.stated.max_age_s);
        if new_s > old_s {
            weakened.push(format!("the plan {plan} now promises a copy that is at most {new_s} seconds old, instead of {old_s}"));
        }
    }
    standing.fresh = fresh;
    Ok(weakened)
}

/// Returns the time of a round by the clock of the node, so that a difference between the clocks neither raises nor delays an alarm.
///
/// The operator gains nothing by a wrong answer: it could have given the round a later date.
fn local_time(
    standing: &Standing,
    client: &Client,
    leaf: &ProvenLeaf,
) -> Result<u64, DeliveryError> {
    let round = &leaf.round;
    let asked_ms = now_ms();
    let time_ms = match client.ask(Ask::Clock) {
        Ok(Answer::Clock(clock_ms)) => {
            asked_ms.saturating_sub(clock_ms.saturating_sub(round.time_ms))
        }
        // A mirror has no such clock.
        Err(DeliveryError::Refused(Refusal::Malformed)) => round.time_ms,
        answer => return answer.and(Err(unexpected())),
    };
    // The round appeared between two checks.
    let lacked = standing.last.filter(|sight| sight.rounds <= round.seq);
    Ok(time_ms
        .max(lacked.map_or(0, |sight| sight.time_ms))
        .min(asked_ms))
}
