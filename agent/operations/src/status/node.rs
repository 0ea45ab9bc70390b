//! Reads all that the findings of a subscription depend on.

use std::path::Path;

use common::{omissions, text::first_few};
use delivery::{
    DeliveryError, Finding, TenantLog, live_copy,
    rules::{is_loss, loss},
    subscription::{Subscription, Trouble, View, findings, kept_contents},
};
use protocol::manifest::Omission;
use snapshot::clock::now_ms;

/// State of a subscription now. Its texts can have control characters.
#[doc(hidden)]
#[derive(Debug)]
pub struct Node {
    pub findings: Vec<Finding<Trouble>>,
    pub(super) log: TenantLog,
    pub(super) is_forked: bool,
    pub(super) copies: Vec<live_copy::Health>,
    /// Data that the newest deliveries lack, as their contents say.
    pub(super) omissions: Vec<Omission>,
}

impl Node {
    pub fn read(home: &Path, subscription: &Subscription) -> Result<Self, DeliveryError> {
        let log = subscription.history(home)?;
        let contents = |seq: Option<u64>| match seq.and_then(|seq| log.delivery(seq)) {
            Some(delivery) => kept_contents(home, &delivery.contents),
            None => Ok(None),
        };

        let mut lacking = Vec::new();
        let mut omissions = Vec::new();
        let mut missing = Vec::new();
        for series in subscription.arrivals.0.values() {
            let Some(newest) = contents(series.verdict.last)? else {
                continue;
            };
            if series.is_smaller()
                && let Some(good) = contents(series.verdict.good)?
            {
                lacking.extend(loss(&good, &newest).lost.iter().map(ToString::to_string));
            }
            // Several plans can lack the same.
            for omission in newest.omissions {
                if omissions.contains(&omission) {
                    continue;
                }
                if is_loss(&omission) && (series.is_smaller() || series.accepted.is_empty()) {
                    missing.push(omission.clone());
                }
                omissions.push(omission);
            }
        }
        lacking.extend(omissions::summarize(&missing));

        let copies = live_copy::health(home, subscription)?;
        let now_ms = now_ms();
        let copies: Vec<_> = copies.into_iter().map(|copy| copy.as_of(now_ms)).collect();
        let problem = |is_waiting: bool| {
            let mut own = copies.iter().filter(|copy| copy.is_waiting == is_waiting);
            own.find_map(|copy| copy.problem.clone())
        };

        let view = View {
            subscription,
            log: &log,
            is_forked: subscription.is_forked(home)?,
            forked_rounds: subscription.standing.forked(home)?,
            lacking: (!lacking.is_empty()).then(|| first_few(lacking.into_iter())),
            failing_copy: problem(false),
            waiting_copy: problem(true),
        };
        Ok(Self {
            findings: findings(&view, now_ms),
            is_forked: view.is_forked,
            log,
            copies,
            omissions,
        })
    }
}
