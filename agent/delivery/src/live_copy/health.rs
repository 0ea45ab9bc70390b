//! Compares the live copies with the deliveries that have arrived. A copy is behind until its success is recorded, so no kill hides that.

use std::path::Path;

use serde::Serialize;
use snapshot::{clock::now_ms, home::Home};

use super::{LiveCopies, Position, Positions, erasures_digest};
use crate::{
    DeliveryError,
    subscription::{Problem, Subscription},
};

/// Time after which work that has neither succeeded nor failed raises an alert.
const UNFINISHED_MAX_MS: u64 = 3_600_000;

/// State of a live copy or of the command, for one plan.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct Health {
    pub tenant: String,
    /// `None` for the command.
    pub target: Option<String>,
    /// `None` before the first delivery.
    pub plan: Option<String>,
    /// Delivery that the copy has, or for which the command has last succeeded.
    pub cid: Option<String>,
    pub ok: bool,
    pub problem: Option<Problem>,
    /// False if the problem ends by itself, or if its cause has another alert.
    #[serde(skip)]
    pub needs_alert: bool,
}

/// Returns the states of the live copies of a subscription, and then those of its command. Asks no target.
pub fn health(home: &Path, subscription: &Subscription) -> Result<Vec<Health>, DeliveryError> {
    let live = LiveCopies::read(home, subscription)?;
    let mut all = Vec::new();
    if live.is_empty() {
        return Ok(all);
    }
    let judge = Judge {
        subscription,
        erasures: erasures_digest(&Home::open(home)?)?,
    };
    for copy in &live.copies {
        all.extend(judge.each(
            Some(&copy.target),
            &copy.plans(subscription),
            &copy.positions,
        ));
    }
    if let Some(command) = &live.after {
        let plans = Vec::from_iter(subscription.received.keys().map(String::as_str));
        all.extend(judge.each(None, &plans, &command.positions));
    }
    Ok(all)
}

impl Health {
    /// Returns words for the copy or the command.
    #[must_use]
    pub fn name(&self) -> String {
        match &self.target {
            Some(target) => format!("live copy {target}"),
            None => format!("command after the deliveries for {}", self.tenant),
        }
    }

    fn with_problem(self, problem: Problem, needs_alert: bool) -> Self {
        Self {
            ok: false,
            problem: Some(problem),
            needs_alert,
            ..self
        }
    }

    fn failing(self, what: &str, hint: &str, needs_alert: bool) -> Self {
        let problem = Problem {
            what: format!("the {} {what}", self.name()),
            hint: hint.to_owned(),
        };
        self.with_problem(problem, needs_alert)
    }
}

struct Judge<'a> {
    subscription: &'a Subscription,
    erasures: String,
}

impl Judge<'_> {
    fn each(&self, target: Option<&str>, plans: &[&str], positions: &Positions) -> Vec<Health> {
        let blank = Health {
            tenant: self.subscription.tenant.clone(),
            target: target.map(str::to_owned),
            ok: true,
            ..Health::default()
        };
        let arrived = Vec::from_iter(self.subscription.received.keys().map(String::as_str));
        if arrived.is_empty() {
            return vec![blank];
        }
        if plans.is_empty() {
            let hint = format!(
                "`souverain subscribe --into TARGET --plan NAME` chooses one of: {}",
                arrived.join(", ")
            );
            return vec![blank.failing(
                "follows a plan of which no delivery has arrived",
                &hint,
                true,
            )];
        }
        let start = Position::default();
        let judge =
            |plan: &&str| self.one(blank.clone(), plan, positions.get(*plan).unwrap_or(&start));
        plans.iter().map(judge).collect()
    }

    fn one(&self, mut health: Health, plan: &str, position: &Position) -> Health {
        health.plan = Some(plan.to_owned());
        health.cid = position.held.as_ref().map(|held| held.root.clone());
        let good = self.subscription.good.get(plan).copied();
        let newest = self.subscription.received.get(plan).map(|one| one.seq);
        let wanted = position.wanted(self.subscription, plan);
        if let Some(failure) = &position.failure {
            health.with_problem(failure.clone(), true)
        } else if wanted.is_some_and(|seq| !position.is_at(seq, &self.erasures)) {
            let is_stuck = position
                .unfinished_ms
                .is_some_and(|since| now_ms().saturating_sub(since) > UNFINISHED_MAX_MS);
            health.failing(
                "is behind the newest delivery or erasure",
                "`souverain sync` catches up, and shows errors",
                is_stuck,
            )
        } else if position.is_edited {
            let hint = "`souverain verify --live-copies --repair` overwrites the edits; without `--repair`, it lists them";
            health.failing("was edited", hint, true)
        } else if good < newest {
            let hint = "if that is intended, `souverain sync --accept-smaller` deletes this data from the live copies too; otherwise tell the operator";
            health.failing(
                "waits, because the newest delivery may lack data",
                hint,
                !self.subscription.is_smaller(),
            )
        } else {
            health
        }
    }
}
