//! Ends the work of a continuous run that hangs, so that a later round can try again.
//!
//! Work gets at least twice the time that its kind has recently taken. So work that is only slow succeeds in the end.

use std::time::{Duration, Instant};

use common::{Error, Session};

use super::{batch::Scope, observation::Start};
use crate::plan::Plan;

const LIMIT_MIN: Duration = Duration::from_secs(60);
/// Least limit of a full pass: the time that the daily promise leaves for it.
const PASS_LIMIT_MIN: Duration = Duration::from_secs(2 * 3600);
/// Time for which long work extends the limit. It includes the next daily pass.
const MEMORY: Duration = Duration::from_secs(48 * 3600);

/// Longest recent duration of each kind of work, with the time of its start.
#[derive(Default)]
pub(super) struct Durations([Option<(Duration, Instant)>; 3]);

impl Start {
    /// Calls `work` with a time limit, if the run is continuous.
    pub(super) fn in_time<T>(
        &self,
        session: &Session,
        plan: &Plan,
        scope: Scope,
        work: impl FnOnce() -> Result<T, Error>,
    ) -> Result<T, Error> {
        let Some(promise) = plan.short_promise().filter(|_| self.is_continuous) else {
            return work();
        };
        let (kind, limit_min) = match scope {
            Scope::Changed | Scope::Small => (0, LIMIT_MIN),
            Scope::Large => (1, LIMIT_MIN),
            Scope::Whole | Scope::Unchanged => (2, PASS_LIMIT_MIN),
        };
        let longest = self.ledger.lock().durations.longest(kind);
        let limit = Duration::from_secs(promise.max_age_s.max(2 * longest.as_secs()));
        let began = Instant::now();
        let outcome = session.limit_time(limit.max(limit_min), work);
        let mut ledger = self.ledger.lock();
        if began.elapsed() > ledger.durations.longest(kind) / 2 {
            ledger.durations.0[kind] = Some((began.elapsed(), began));
        }
        outcome
    }
}

impl Durations {
    fn longest(&self, kind: usize) -> Duration {
        let recent = self.0[kind].filter(|(_, began)| began.elapsed() < MEMORY);
        recent.map_or(Duration::ZERO, |(duration, _)| duration)
    }
}
