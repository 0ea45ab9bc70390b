//! Says how far each log of rounds is witnessed, and whether it has one history.

use std::{fmt, path::Path};

use common::{Error, Session, followed_rounds::fork_problem, text::Printable};
use delivery::rounds::{Replica, RoundLog, gossip, reading};
use protocol::log::policy::Policy;
use serde::Serialize;

use super::{Event, OnEvent};

/// State of a log of rounds that has witnesses or a fork, or that the user has chosen to follow.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Witnessed {
    pub origin: String,
    /// Index of the newest round.
    pub round: Option<u64>,
    /// True if a quorum has cosigned that round. `None` for a log without witnesses.
    pub witnessed: Option<bool>,
    /// Number of entries that a quorum has cosigned.
    pub witnessed_size: Option<u64>,
    /// Names of the keys of the witnesses that have cosigned the round, and of the others.
    pub cosigned_by: Vec<String>,
    pub waits_for: Vec<String>,
    pub forked: bool,
}

/// Reports each log, and returns the first problem. A round that waits for a witness is none.
pub(super) fn report(
    session: &Session,
    home: &Path,
    on_event: OnEvent<'_>,
) -> Result<Option<Error>, Error> {
    let mut is_forked = |replica: Replica, is_chosen: bool| -> Result<bool, Error> {
        let state = Witnessed::of(&replica)?;
        if is_chosen || state.forked || state.witnessed.is_some() {
            on_event(Event::Witnessed(&state))?;
        }
        if replica.is_disputed()? {
            session.caution("rounds-disputed", format!("{} has a second history, with a key that the operator has declared stolen; see `souverain log fork`", state.origin))?;
        }
        Ok(state.forked)
    };
    let mut first = None;
    if let Some(log) = RoundLog::open(home)?
        && is_forked(log.replica(), false)?
    {
        first = Some(Error::failed("the log of rounds is forked: it signed two different histories")
            .with_hint("stop any second copy of this server; the next run of a plan begins a new log, and `souverain log fork` prints the proof"));
    }
    for one in gossip::followed(home)? {
        if is_forked(Replica::in_home(home, &one.origin)?, one.is_chosen)? {
            let (what, hint) = fork_problem(&one.origin);
            first.get_or_insert(Error::failed(what).with_hint(hint));
        }
    }
    Ok(first)
}

impl Witnessed {
    fn of(replica: &Replica) -> Result<Self, Error> {
        let round = replica
            .reader()?
            .as_ref()
            .map(reading::newest_round)
            .transpose()?
            .flatten()
            .map(|round| round.seq);
        let covers = |size: u64| round.is_some_and(|round| size > round);
        let policy = replica.policy()?;
        let names = |has_cosigned: bool| {
            let keys = policy
                .iter()
                .flat_map(Policy::witnesses)
                .map(|one| &one.key);
            keys.filter(|key| covers(replica.cosigned_by(key)) == has_cosigned)
                .map(|key| key.name().to_owned())
                .collect()
        };
        let witnessed_size = replica.witnessed()?;
        Ok(Self {
            origin: replica.origin().to_owned(),
            round,
            witnessed: witnessed_size.map(covers),
            witnessed_size,
            cosigned_by: names(true),
            waits_for: names(false),
            forked: replica.fork()?.is_some(),
        })
    }
}

impl fmt::Display for Witnessed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}  ", self.origin)?;
        match (self.round, self.witnessed) {
            _ if self.forked => write!(f, "the log of rounds is FORKED"),
            (None, _) => write!(f, "no round yet"),
            (Some(round), None) => write!(f, "round {round}  no witnesses"),
            (Some(round), Some(true)) => write!(
                f,
                "round {round}  witnessed by {}",
                Printable(&self.cosigned_by.join(", "))
            ),
            (Some(round), Some(false)) => write!(
                f,
                "round {round}  not yet witnessed: waits for {}",
                Printable(&self.waits_for.join(", "))
            ),
        }
    }
}
