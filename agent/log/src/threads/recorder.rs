//! Thread that appends the events of a running agent to its log, in batches.

use std::{
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use cid::Cid;
use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, bounded};
use protocol::log::entry::Action;
use snapshot::home::{Home, HomeError};
use store::log::LogWriter;

use crate::{
    Event, LogError, OwnLog,
    follower::{FollowerCommand, FollowerSender, OwnLogState},
    now_ms,
    own::copy_detection,
};

/// Maximum number of events in the queue.
const QUEUE_LEN_MAX: usize = 1024;
/// Maximum number of entries per checkpoint.
const BATCH_MAX: usize = 256;
/// Time limit for a member to confirm the state of the log.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval for checking that a witness or the owner has confirmed a copied log.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Time limit for further members after the first one.
const FURTHER_ANSWERS_TIMEOUT: Duration = Duration::from_millis(500);

/// Appends events to the log of an agent. Dropping this appends the remaining ones first.
#[derive(Debug)]
pub struct Recorder {
    events: Option<Sender<Event>>,
    thread: Option<JoinHandle<()>>,
}

impl Recorder {
    /// Starts the thread, and records the start of the agent. With `states`, the thread first waits until the members
    /// confirm the log. Without it, the entry is durable on return. Notifies `follower` when the log has grown.
    pub fn start(
        home: &Home,
        session: [u8; 16],
        states: Option<Receiver<OwnLogState>>,
        follower: FollowerSender,
    ) -> Result<Self, LogError> {
        let home = Home::open(home.path()).map_err(LogError::Key)?;
        let log = OwnLog::new(&home, session);
        let started = [Event::success(Action::AGENT_START)];
        let guard = match states {
            Some(states) => Some((state(&log)?, states)),
            None => {
                log.record(now_ms(), &started)?;
                None
            }
        };
        let (events, waiting) = bounded(QUEUE_LEN_MAX);
        let thread = thread::Builder::new()
            .name("log".to_owned())
            .spawn(move || {
                let log = OwnLog::new(&home, session);
                if let Some((state, states)) = guard {
                    if !wait_until_confirmed(&home, &states, state) {
                        return;
                    }
                    append(&log, &started, &follower);
                }
                while let Ok(first) = waiting.recv() {
                    let mut batch = vec![first];
                    batch.extend(waiting.try_iter().take(BATCH_MAX - 1));
                    append(&log, &batch, &follower);
                }
            })
            .map_err(|cause| {
                LogError::Key(HomeError::Io {
                    verb: "append to the log of",
                    path: "the home".into(),
                    cause,
                })
            })?;
        Ok(Self {
            events: Some(events),
            thread: Some(thread),
        })
    }

    /// Records that a peer is served a block. Never waits: returns false if the log has no room for the event now, and
    /// then the block must not be served.
    #[must_use]
    pub fn served(&self, peer: String, cid: Cid) -> bool {
        let event = Event {
            peer: Some(peer),
            subject: vec![cid],
            ..Event::success(Action::SERVE)
        };
        let events = self.events.as_ref();
        events.is_some_and(|events| events.try_send(event).is_ok())
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        if let Some(events) = self.events.take() {
            // Sending fails if the thread has ended because it must not append.
            let _ = events.send(Event::success(Action::AGENT_STOP));
        }
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!("the thread that writes the log panicked");
        }
    }
}

fn append(log: &OwnLog<'_>, batch: &[Event], follower: &FollowerSender) {
    match log.record(now_ms(), batch) {
        // Sending fails only during shutdown.
        Ok(_) => drop(follower.send(FollowerCommand::LogGrew)),
        Err(error) => {
            tracing::error!(%error, entries = batch.len(), "cannot append events to the log");
        }
    }
}

/// State of the log until members confirm it.
enum State {
    /// Nobody else can append meanwhile: this holds the lock.
    Held { _lock: Box<LogWriter> },
    /// Nobody holds the lock. If the log was copied, appending fails until somebody confirms it.
    Unlocked,
    /// Others have more entries. Appending fails until they are here.
    Behind,
}

fn state(log: &OwnLog<'_>) -> Result<State, LogError> {
    match log.open(now_ms()) {
        Ok((writer, _)) => Ok(State::Held {
            _lock: Box::new(writer),
        }),
        Err(LogError::Behind { .. } | LogError::ClaimedNewer { .. }) => Ok(State::Behind),
        Err(LogError::Copied) => {
            tracing::warn!(
                "the home may have been restored from a backup: nothing is signed until a member or a witness confirms the log"
            );
            Ok(State::Unlocked)
        }
        Err(error) => Err(error),
    }
}

/// Waits until a member confirms the log, and then for other members. If none answers, gives up soon, except for a
/// copied log. If a member has more entries, waits until they are here, without a time limit.
fn wait_until_confirmed(home: &Home, states: &Receiver<OwnLogState>, mut state: State) -> bool {
    let mut deadline = Instant::now() + CONFIRMATION_TIMEOUT;
    let mut is_confirmed = false;
    loop {
        let received = match state {
            State::Behind => states.recv().map_err(|_| RecvTimeoutError::Disconnected),
            State::Unlocked if !is_confirmed => states.recv_timeout(POLL_INTERVAL),
            State::Unlocked | State::Held { .. } => states.recv_deadline(deadline),
        };
        match (received, &state) {
            (Ok(OwnLogState::Recovered), State::Behind) => {
                state = State::Unlocked;
                is_confirmed = true;
                deadline = Instant::now() + FURTHER_ANSWERS_TIMEOUT;
            }
            (Ok(OwnLogState::Confirmed), State::Held { .. } | State::Unlocked) if !is_confirmed => {
                is_confirmed = true;
                deadline = Instant::now() + FURTHER_ANSWERS_TIMEOUT;
            }
            (Ok(OwnLogState::Confirmed | OwnLogState::Stored(_) | OwnLogState::Recovered), _) => {}
            // The thread that fetches the missing entries appends them. The file `behind` stops everybody else.
            (Ok(OwnLogState::Behind), _) => state = State::Behind,
            (Ok(OwnLogState::Stopped), _) => return false,
            (Err(RecvTimeoutError::Disconnected), State::Behind) => return false,
            (Err(RecvTimeoutError::Disconnected), State::Unlocked) if !is_confirmed => {
                return false;
            }
            (Err(RecvTimeoutError::Timeout), State::Unlocked) if !is_confirmed => {
                if copy_detection::check(home.path()).is_ok() {
                    return true;
                }
            }
            (Err(_), _) => break,
        }
    }
    if is_confirmed {
        copy_detection::confirm(home.path());
    }
    drop(state);
    if !is_confirmed {
        tracing::warn!("no member of the federation has confirmed the state of the log");
    }
    true
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use libp2p::PeerId;
    use network::shared_blocks::AccessLog;

    use super::*;
    use crate::{follower, open_own};
    use crossbeam_channel::bounded;
    use protocol::{
        block,
        log::entry::{Action, UnverifiedEntry},
    };
    use snapshot::home::InitOptions;

    const SESSION: [u8; 16] = *b"\x01\x9b\x7c\x5e\x9d\x08\x7c\xc3\x98\xc4\xdc\x0c\x0c\x07\x39\x8f";
    /// Time in which a thread that waits for nothing certainly ends.
    const TEST_TIMEOUT: Duration = Duration::from_secs(60);

    #[tokio::test]
    async fn unwritable_log_blocks_nothing_and_loses_nothing() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("home");
        let home = Home::init(&path, &InitOptions::default()).expect("a home");
        let (follower, _commands) = follower::commands();
        let (states, is_confirmed) = bounded(1);
        let recorder = Recorder::start(&home, SESSION, Some(is_confirmed), follower);
        // Nothing is appended until what is missing has come.
        states.send(OwnLogState::Behind).expect("it waits");
        let recorder = recorder.expect("starts");
        let record = move |peer: &PeerId, cid: &Cid| recorder.served(peer.to_string(), *cid);
        let served = Arc::new(AccessLog::new(Box::new(record)));
        let cid = block::raw_cid(&[7; 32]);

        let (done, ended) = bounded(1);
        let serving = served.clone();
        let thread = thread::spawn(move || {
            let mut peers = Vec::new();
            let refused = loop {
                let peer = PeerId::random();
                match serving.record(&peer, &cid, None) {
                    true => peers.push(peer),
                    false => break peer,
                }
            };
            assert!(serving.record(&peers[0], &cid, None), "it is recorded");
            let _ = done.send((peers, refused));
        });
        let (mut peers, refused) = ended.recv_timeout(TEST_TIMEOUT).expect("nothing waits");
        thread.join().expect("no panic");

        states.send(OwnLogState::Recovered).expect("it waits");
        drop(states);
        while !served.record(&refused, &cid, None) {
            thread::yield_now();
        }
        peers.push(refused);
        drop(served);
        let reader = open_own(&path).expect("reads").expect("a log");
        let entries = reader.entries(0..reader.head().size).expect("reads");
        let entries = entries.iter().map(|entry| UnverifiedEntry::parse(entry));
        let all_fields = entries.map(|entry| entry.expect("an entry").fields_unverified().clone());
        let serves = all_fields.filter(|fields| fields.action == Action::SERVE);
        let mut named: Vec<String> = serves.map(|fields| fields.actor).collect();
        named.sort_unstable();
        let mut peers: Vec<String> = peers.iter().map(PeerId::to_string).collect();
        peers.sort_unstable();
        assert_eq!(named, peers, "exactly the peers that were served");
    }
}
