//! Compares the live copies with the deliveries that have arrived. A copy is behind until its success is recorded, so no kill hides that.

use std::path::Path;

use jiff::Timestamp;
use persons::ErasureList;
use serde::Serialize;
use snapshot::{clock::now_ms, home::Home};
use store::{
    backing::{Access, Wait},
    file_lock::FileLock,
};

use super::{LiveCopies, Lock, Position, Positions, erasures_digest};
use crate::{
    DeliveryError, TenantLog,
    subscription::{Problem, Subscription},
};

/// Time for which a copy may be behind, unless its plan has a short promise.
const LAG_MAX_MS: u64 = 3_600_000;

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
    /// True if the copy only waits for the tenant's consent to a loss.
    #[serde(skip)]
    pub is_waiting: bool,
    /// Time until which the copy may be behind.
    #[serde(skip)]
    due_ms: u64,
}

/// Returns the states of the live copies of a subscription, and then those of its command. Asks no target.
pub fn health(home: &Path, subscription: &Subscription) -> Result<Vec<Health>, DeliveryError> {
    let mut all = Vec::new();
    if LiveCopies::read(home, subscription)?.is_empty() {
        return Ok(all);
    }

    // First, so that the file has all work of a process that has just ended.
    let keeper = Lock::Keeper.path(home, subscription)?;
    let is_tended = matches!(
        FileLock::take(&keeper, Access::Exclusive, Wait::Never),
        Ok(None)
    );
    let live = LiveCopies::read(home, subscription)?;
    let erased = ErasureList::path(home)
        .metadata()
        .and_then(|file| file.modified());
    let judge = Judge {
        subscription,
        history: subscription.history(home)?,
        is_tended,
        erased_ms: erased
            .ok()
            .and_then(|time| Timestamp::try_from(time).ok())
            .map(|time| time.as_millisecond().cast_unsigned()),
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
        let plans = subscription.arrivals.plans();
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

    /// Takes a copy that is behind as healthy while it is within its promise.
    #[must_use]
    pub fn as_of(self, now_ms: u64) -> Self {
        if now_ms >= self.due_ms {
            return self;
        }
        Self {
            ok: true,
            problem: None,
            ..self
        }
    }

    fn with_problem(self, problem: Problem) -> Self {
        Self {
            ok: false,
            problem: Some(problem),
            ..self
        }
    }

    fn failing(self, what: &str, hint: &str) -> Self {
        let problem = Problem {
            what: format!("the {} {what}", self.name()),
            hint: hint.to_owned(),
        };
        self.with_problem(problem)
    }
}

struct Judge<'a> {
    subscription: &'a Subscription,
    history: TenantLog,
    /// True while a sync or an agent runs.
    is_tended: bool,
    erasures: String,
    /// Time at which the home has last got erasures.
    erased_ms: Option<u64>,
}

impl Judge<'_> {
    fn each(&self, target: Option<&str>, plans: &[&str], positions: &Positions) -> Vec<Health> {
        let blank = Health {
            tenant: self.subscription.tenant.clone(),
            target: target.map(str::to_owned),
            ok: true,
            ..Health::default()
        };
        let arrived = self.subscription.arrivals.plans();
        if arrived.is_empty() {
            return vec![blank];
        }
        if plans.is_empty() {
            let hint = format!(
                "`souverain subscribe --into TARGET --plan NAME` chooses one of: {}",
                arrived.join(", ")
            );
            return vec![blank.failing("follows a plan of which no delivery has arrived", &hint)];
        }
        let start = Position::default();
        let judge =
            |plan: &&str| self.one(blank.clone(), plan, positions.get(*plan).unwrap_or(&start));
        plans.iter().map(judge).collect()
    }

    fn one(&self, mut health: Health, plan: &str, position: &Position) -> Health {
        health.plan = Some(plan.to_owned());
        health.cid = position.held.as_ref().map(|held| held.root.clone());
        let good = self.subscription.arrivals.good(plan);
        let newest = self.subscription.arrivals.newest(plan).map(|one| one.seq);
        let wanted = position.wanted(self.subscription, plan);
        if let Some(failure) = &position.failure {
            health.with_problem(failure.clone())
        } else if wanted.is_some_and(|seq| !position.is_at(seq, &self.erasures)) {
            // Edits are no matter of time.
            if !position.is_edited {
                health.due_ms = self.due_ms(plan, position).unwrap_or(0);
            }
            health.failing(
                "is behind the newest delivery or erasure",
                "`souverain sync` catches up, and shows errors",
            )
        } else if position.is_edited {
            let hint = "`souverain verify --live-copies --repair` overwrites the edits; without `--repair`, it lists them";
            health.failing("was edited", hint)
        } else if good < newest {
            let hint = "if that is intended, `souverain sync --accept-smaller` deletes this data from the live copies too; otherwise tell the operator";
            health.is_waiting = true;
            health.failing("waits, because the newest delivery may lack data", hint)
        } else {
            health
        }
    }

    /// Returns the time at which a copy that is behind breaks its promise. It has no time unless a process looks after it.
    fn due_ms(&self, plan: &str, position: &Position) -> Option<u64> {
        if !self.is_tended {
            return None;
        }

        let held = position.held.as_ref();
        let all = &self.history.deliveries;
        let first_lacking = held.and_then(|held| {
            all.iter()
                .find(|one| one.plan == plan && one.seq > held.seq)
        });
        let delivered_ms = first_lacking.map(|one| {
            let series = self.subscription.arrivals.0.get(plan);
            let arrival = series.and_then(|series| series.arrival(one.seq));
            arrival.map_or(one.time_ms, |arrival| arrival.time_ms)
        });
        let lacks_erasures = held.is_some_and(|held| held.erasures != self.erasures);
        let erased_ms = self.erased_ms.filter(|_| lacks_erasures);

        // A new copy is as late as the first delivery that the home remembers.
        let series = self.subscription.arrivals.0.get(plan);
        let first = series.and_then(|series| series.arrivals.first());
        let first_ms = first
            .filter(|_| held.is_none() && position.unfinished_ms.is_none())
            .map(|one| one.time_ms);

        let times = [position.unfinished_ms, delivered_ms, erased_ms, first_ms];
        let since_ms = times.into_iter().flatten().fold(now_ms(), u64::min);
        let short_ms = self.subscription.short_promise_ms(plan);
        Some(since_ms.saturating_add(short_ms.unwrap_or(LAG_MAX_MS)))
    }
}
