//! Answers the calls of anybody who knows the origin of a log of rounds.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use tokio::{
    sync::Semaphore,
    task::spawn_blocking,
    time::{Instant, interval_at, timeout},
};

use super::{following::followed, holder::Holder};
use crate::{
    DeliveryError,
    format::{
        round::{Call, Part},
        wire::{Answer, Refusal},
    },
    replica::Stamp,
    rounds::{Replica, RoundLog},
};

/// Maximum time that a call waits for news. Transports give up after 30 s.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(400);

/// Maximum number of calls that wait. Further ones are answered at once, which leaves most connections to deliveries.
const WAITING_MAX: usize = 128;

/// Maximum number of calls that use the disk at the same time.
const WORKING_MAX: usize = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The home signs a log of rounds.
    Server,
    /// The home has copies of the logs of others.
    Follower,
}

#[derive(Debug)]
pub struct Responder {
    home: PathBuf,
    role: Role,
    started: Instant,
    waiting: Semaphore,
    working: Arc<Semaphore>,
}

impl Responder {
    #[must_use]
    pub fn new(home: &Path, role: Role) -> Arc<Self> {
        Arc::new(Self {
            home: home.to_owned(),
            role,
            started: Instant::now(),
            waiting: Semaphore::new(WAITING_MAX),
            working: Arc::new(Semaphore::new(WORKING_MAX)),
        })
    }

    #[must_use]
    pub fn home(&self) -> &Path {
        &self.home
    }

    pub(crate) fn stop_waiting(&self) {
        self.waiting.close();
    }

    pub async fn answer(self: &Arc<Self>, call: Call) -> Vec<u8> {
        let answer = match self.try_answer(Arc::new(call)).await {
            Ok(part) => Answer::Rounds(part),
            Err(DeliveryError::Refused(refusal)) => Answer::Refused(refusal),
            // A stranger learns no paths, and causes no warnings.
            Err(error) => {
                tracing::debug!(%error, "cannot answer a call about rounds");
                Answer::Refused(Refusal::Failed)
            }
        };
        answer.encode()
    }

    async fn try_answer(self: &Arc<Self>, call: Arc<Call>) -> Result<Part, DeliveryError> {
        let (replica, stamp, part) = self.work(call.clone()).await?;
        if call.seen != Some(part.state()) {
            return Ok(part);
        }
        let Ok(_place) = self.waiting.try_acquire() else {
            return Ok(part);
        };
        // All calls share their ticks, so that an idle process wakes up rarely.
        let past = self
            .started
            .elapsed()
            .div_duration_f64(POLL_INTERVAL)
            .ceil();
        let mut ticks = interval_at(self.started + POLL_INTERVAL.mul_f64(past), POLL_INTERVAL);
        let news = async {
            while replica.stamp() == stamp && !self.waiting.is_closed() {
                ticks.tick().await;
            }
        };
        if timeout(WAIT_MAX, news).await.is_err() {
            return Ok(part);
        }
        Ok(self.work(call).await?.2)
    }

    async fn work(
        self: &Arc<Self>,
        call: Arc<Call>,
    ) -> Result<(Replica, Stamp, Part), DeliveryError> {
        let permit = timeout(WAIT_MAX, self.working.clone().acquire_owned())
            .await
            .map_err(|_| Refusal::Busy)?;
        let responder = self.clone();
        let done = spawn_blocking(move || {
            let _permit = permit;
            crate::homes::refresh(&responder.home)?;
            let holder = responder
                .holder(&call.rounds.origin)?
                .ok_or(Refusal::Gone)?;
            let wanted = holder.take(&call.rounds)?;
            let stamp = holder.replica.stamp();
            let part = holder.replica.answer_after(&call.rounds, wanted)?;
            Ok((holder.replica, stamp, part))
        });
        done.await.map_err(|_| Refusal::Failed)?
    }

    fn holder(&self, origin: &str) -> Result<Option<Holder>, DeliveryError> {
        if self.role == Role::Follower {
            let found = followed(&self.home)?
                .into_iter()
                .find(|one| one.is_chosen && one.origin == origin);
            return found
                .map(|one| Holder::follower(&self.home, one))
                .transpose();
        }
        Ok(RoundLog::open(&self.home)?.and_then(|log| {
            if log.origin() == origin {
                return Some(Holder::server(log));
            }
            log.former()
                .into_iter()
                .find(|one| one.origin() == origin)
                .map(Holder::former)
        }))
    }
}
