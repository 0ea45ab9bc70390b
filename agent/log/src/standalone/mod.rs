//! Exchanges the state of the log with witnesses and members when a command appends to it and no agent runs.
//!
//! Before the append, [`confirm_log`] checks that nobody has a later state. After it, [`submit_log`] hands over the new state, so
//! that an older copy of the home is recognised. Both happen for every append: nothing in a home shows that another copy of
//! it was used meanwhile.

mod members;

use std::{
    path::Path,
    thread,
    time::{Duration, Instant},
};

use network::control::Client;
use snapshot::{federation::Federation, home::Home};
use store::log::LogReader;

use self::members::{Replies, Wanted};
use crate::{
    Answers, LogError, OwnPolicy, Witness, cache,
    follower::OwnLogState,
    key_history, open_own,
    own::{check_not_lost, copy_detection, evidence},
    witness_client::cosign_with_timeout,
};

/// Time limit for an answer if the log was copied.
const COPIED_TIMEOUT: Duration = Duration::from_secs(5);
/// Time limit for an answer if the log was not copied. Then the home works without one.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// Interval for checking that the agent has had a restored log confirmed.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Maximum number of witnesses to ask.
const WITNESSES_MAX: usize = 32;

/// Checks before an agent starts that the witnesses know no later state of the log. The agent asks the members itself,
/// unless the log was copied: then everybody is asked now.
///
/// # Errors
/// As [`confirm_log`].
pub fn confirm_before_start(home: &Home) -> Result<(), LogError> {
    if Client::connect(home.path()).is_some() {
        // The start fails, because an agent runs already.
        return Ok(());
    }
    let mut observers = Observers::read(home.path())?;
    if !copy_detection::is_copied(home.path())? {
        observers.members = 0;
    }
    observers.confirm(home)
}

/// Waits until the running agent has had a restored log confirmed.
fn wait_for_agent(home: &Path) -> Result<(), LogError> {
    let deadline = Instant::now() + COPIED_TIMEOUT;
    loop {
        match copy_detection::check(home) {
            Err(LogError::Copied) if Instant::now() < deadline => {
                thread::sleep(POLL_INTERVAL);
            }
            checked => return checked,
        }
    }
}

/// Asks the witnesses of the policy and the members of the federation whether they know a later state of the log, before
/// a command appends to it. Missing entries are fetched from members, if there is time. A running agent does this itself.
/// If nobody answers, that is an error only for a log that was copied, for example from a backup. Blocks the thread for
/// about 5 seconds at most.
///
/// Returns true if somebody can know the log, so that new entries have to be [submitted](submit_log).
///
/// # Errors
/// Nothing may be signed: the log was deleted, somebody knows more entries or another history, or nobody could confirm a
/// copied log.
pub fn confirm_log(home: &Home) -> Result<bool, LogError> {
    check_not_lost(home)?;
    if Client::connect(home.path()).is_some() {
        return wait_for_agent(home.path()).map(|()| true);
    }
    let observers = Observers::read(home.path())?;
    observers.confirm(home).map(|()| !observers.is_empty())
}

/// Hands the latest checkpoint to the witnesses of the policy, and the new entries to the members of the federation. A
/// running agent does this itself, and is only notified. Blocks the thread for about 3 seconds at most.
///
/// Returns false if nobody has confirmed the new entries. Until then, an older copy of the home can fork the log.
///
/// # Errors
/// The log or the policy cannot be read, or somebody knows another history. The new entries are durable nevertheless.
pub fn submit_log(home: &Home) -> Result<bool, LogError> {
    if let Some(agent) = Client::connect(home.path()) {
        if let Err(error) = agent.log_grew() {
            // The agent looks for new entries every few seconds.
            tracing::debug!(%error, "cannot notify the agent of new log entries");
        }
        return Ok(true);
    }
    let observers = Observers::read(home.path())?;
    let Some(reader) = open_own(home.path())?.filter(|_| !observers.is_empty()) else {
        return Ok(true);
    };
    let answers = observers.ask(home, &reader, Wanted::Receipt, ANSWER_TIMEOUT)?;
    for (witness, answer) in observers.witnesses.iter().zip(&answers.witnesses) {
        if let Err(error) = answer
            && error.is_refusal()
        {
            let witness = witness.key.name();
            tracing::warn!(witness, %error, "a witness refuses the log");
        }
    }
    // A witness can know entries that another process has appended meanwhile.
    let size = open_own(home.path())?.map_or(0, |reader| reader.head().size);
    evidence::check_may_sign(home.path(), size)?;
    Ok(answers.is_wanted)
}

/// Witnesses and members that may know the log of a home.
struct Observers {
    witnesses: Vec<Witness>,
    /// Number of members.
    members: usize,
}

struct ObserverAnswers {
    /// True if a witness or a member gave the wanted answer.
    is_wanted: bool,
    witnesses: Answers,
}

impl Observers {
    fn read(home: &Path) -> Result<Self, LogError> {
        let policy = OwnPolicy::read_home(home).map_err(LogError::Policy)?;
        let witnesses = policy.iter().flat_map(OwnPolicy::reachable_witnesses);
        let observers = Self {
            witnesses: witnesses.map(|(_, one)| one).take(WITNESSES_MAX).collect(),
            members: Federation::load(home)?.members().count(),
        };
        // They can know what another server has just signed.
        if !observers.is_empty() {
            cache::refresh(home)?;
        }
        Ok(observers)
    }

    fn is_empty(&self) -> bool {
        self.witnesses.is_empty() && self.members == 0
    }

    /// Implements [`confirm_log`] without an agent.
    fn confirm(&self, home: &Home) -> Result<(), LogError> {
        let path = home.path();
        let Some(reader) = open_own(path)? else {
            return Ok(());
        };
        if self.is_empty() {
            copy_detection::confirm(path);
            return evidence::check_may_sign(path, reader.head().size);
        }
        let wait = match copy_detection::is_copied(path)? {
            true => COPIED_TIMEOUT,
            false => ANSWER_TIMEOUT,
        };
        let is_confirmed = self.ask(home, &reader, Wanted::Agreement, wait)?.is_wanted;
        // Missing entries may have arrived.
        let size = open_own(path)?.map_or(0, |reader| reader.head().size);
        evidence::check_may_sign(path, size)?;
        if is_confirmed {
            copy_detection::confirm(path);
            return Ok(());
        }
        tracing::debug!("no witness or member has confirmed the state of the log");
        copy_detection::check(path)
    }

    /// Submits the latest checkpoint to all witnesses, and exchanges entries with all members, at the same time. Records
    /// in the home what witnesses know that it lacks.
    fn ask(
        &self,
        home: &Home,
        reader: &LogReader,
        wanted: Wanted,
        wait: Duration,
    ) -> Result<ObserverAnswers, LogError> {
        let own = key_history(reader)?.origin().clone();
        let observer_count = self.members + usize::from(!self.witnesses.is_empty());
        let (states, replies) = Replies::new(wanted, observer_count, wait);
        let witness_state = states.clone();
        let exchange = || {
            let exchanged = members::exchange(home, &own, states, replies);
            exchanged.unwrap_or_else(|error| {
                tracing::debug!(%error, "cannot connect to the members of the federation");
                false
            })
        };
        let (exchanged, answers) = thread::scope(|scope| {
            let members = (self.members > 0).then(|| scope.spawn(exchange));
            let answers = match self.witnesses.is_empty() {
                true => Ok(Vec::new()),
                false => {
                    cosign_with_timeout(reader, &self.witnesses, wait).map(|(_, answers)| answers)
                }
            };
            if matches!(&answers, Ok(answers) if answers.iter().any(Result::is_ok)) {
                // The members then have less time.
                let _ = witness_state.try_send(OwnLogState::Stored(None));
            }
            let exchanged = members.is_some_and(|members| members.join().unwrap_or(false));
            (exchanged, answers)
        });
        let witnesses = answers?;
        cache::refresh(home.path())?;
        evidence::record_witness_answers(home.path(), &self.witnesses, &witnesses)?;
        Ok(ObserverAnswers {
            is_wanted: exchanged || witnesses.iter().any(Result::is_ok),
            witnesses,
        })
    }
}
