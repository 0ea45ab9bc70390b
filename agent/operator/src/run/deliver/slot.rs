//! Decides whether a continuous run finds changes by a replication slot, and keeps that slot from one round to the next.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use common::{Error, Session, export::feed::Followed, text::Printable};
use owners::tenant::{BrokenKeys, changes::Basis};
use snapshot::{clock::now_ms, home::Home};
use tables::database::feed::FeedOptions;

use crate::plan::{Changes, Plan};

/// Size of the tables from which on `auto` uses a slot. Below it, sums take about a second.
const SIZE_MIN_BYTES: u64 = 128 << 20;
/// Longest interval with which `auto` uses a slot. The server keeps its WAL from one round to the next.
const EVERY_MAX: Duration = Duration::from_secs(10 * 60);
/// Time beyond the interval after which the server drops the slot of a stalled run.
const STALL_MAX: Duration = Duration::from_secs(15 * 60);
/// Number of rounds after which a slot has made up for its start, which marks all tenants.
const ROUNDS_MIN: u32 = 20;
/// Maximum time until the next attempt to start a slot.
const PAUSE_MAX: Duration = Duration::from_secs(60 * 60);

#[derive(Default)]
pub(super) struct Slot {
    followed: Option<Followed>,
    /// Number of rounds that `followed` has served.
    rounds: u32,
    /// Number of slots that have failed since one has served [`ROUNDS_MIN`].
    failures: u32,
    paused_until: Option<Instant>,
    /// Last message about the method, so that rounds do not repeat it.
    message: String,
}

pub(super) struct Polled {
    /// Time before which all changes are included.
    pub(super) as_of_ms: u64,
    /// Value of each tenant, which stays the same only as long as its rows do.
    pub(super) sums: Vec<[u8; 32]>,
    pub(super) basis: Arc<Basis>,
    pub(super) broken: BrokenKeys,
}

impl Slot {
    /// Reads the changes since the last round. Returns `None` if this round must compute sums. Fails only if it is interrupted.
    pub(super) fn poll(
        &mut self,
        session: &Session,
        home: &Home,
        plan: &Plan,
        ids: &[String],
    ) -> Result<Option<Polled>, Error> {
        let every = plan.every.unwrap_or_default();
        if ids.is_empty() {
            self.followed = None;
            return Ok(None);
        }
        if plan.changes == Changes::Sums || (plan.changes == Changes::Auto && every > EVERY_MAX) {
            self.followed = None;
            self.note_once(session, "finding changes by sums");
            return Ok(None);
        }
        let as_of_ms = now_ms();
        if let Some(followed) = &mut self.followed
            && let Err(error) = plan.export.advance(session, home, ids, followed)
        {
            self.followed = None;
            session.stop_if_interrupted()?;
            self.pause(every);
            let next = if self.paused_until.is_some() {
                "finding changes by sums"
            } else {
                "comparing all tenants"
            };
            self.note_once(
                session,
                &format!("{next}: {}", Printable(&error.to_string())),
            );
        }
        if self.followed.is_none() && self.paused_until.is_none_or(|end| Instant::now() >= end) {
            self.start(session, home, plan, ids)?;
        }
        let Some(followed) = &self.followed else {
            return Ok(None);
        };
        self.rounds = self.rounds.saturating_add(1);
        if self.rounds >= ROUNDS_MIN {
            self.failures = 0;
        }
        Ok(followed.marks.values(ids).map(|sums| Polled {
            as_of_ms,
            sums,
            basis: followed.marks.basis(),
            broken: followed.marks.broken_keys().clone(),
        }))
    }

    fn start(
        &mut self,
        session: &Session,
        home: &Home,
        plan: &Plan,
        ids: &[String],
    ) -> Result<(), Error> {
        let every = plan.every.unwrap_or_default();
        let is_chosen = plan.changes == Changes::Slot;
        let options = FeedOptions {
            size_min_bytes: if is_chosen { 0 } else { SIZE_MIN_BYTES },
            idle_timeout: every + STALL_MAX,
            stop: session.progress.stop.clone(),
        };
        match plan.export.follow(session, home, ids, &options) {
            Ok(followed) => {
                self.followed = Some(followed);
                self.rounds = 0;
                self.note_once(session, "finding changes by a temporary replication slot");
            }
            Err(error) => {
                session.stop_if_interrupted()?;
                self.pause(every);
                let message = format!("finding changes by sums: {}", Printable(&error.to_string()));
                if is_chosen && self.message != message {
                    session.caution("no-slot", &message)?;
                    self.message = message;
                } else {
                    self.note_once(session, &message);
                }
            }
        }
        Ok(())
    }

    /// Counts a failure. From the second on, each doubles the time without a slot.
    fn pause(&mut self, every: Duration) {
        let pause = every
            .saturating_mul(2_u32.saturating_pow(self.failures))
            .min(PAUSE_MAX);
        self.paused_until = (self.failures > 0).then(|| Instant::now() + pause);
        self.failures = self.failures.saturating_add(1);
    }

    fn note_once(&mut self, session: &Session, message: &str) {
        if self.message != message {
            session.note(message);
            message.clone_into(&mut self.message);
        }
    }
}
