//! The logs of rounds that a home follows: those of its subscriptions, and those in `HOME/delivery/followed.json`.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};

use crate::{Address, DeliveryError, files, rounds::Replica, subscription};

const FILE: &str = "followed.json";

/// Maximum number of named peers for one log.
const PEERS_MAX: usize = 32;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Followed {
    pub origin: String,
    /// Key that the user gave. `None` if only a subscription leads to the log.
    pub key: Option<String>,
    /// Peers that the user has named.
    pub peers: Vec<Address>,
    /// Addresses of the server, as a subscription has them.
    pub server: Vec<Address>,
    /// True if the user has chosen to follow the log. Only then does the node answer others, and cosign.
    pub is_chosen: bool,
}

/// Change of the way in which a home follows a log.
#[derive(Clone, Copy, Debug)]
pub struct Choice<'a> {
    /// Origin of a log of rounds, or, without `key`, of the log of a subscription.
    pub origin: &'a str,
    pub key: Option<&'a str>,
    pub added: &'a [Address],
    pub removed: &'a [Address],
}

#[derive(Default, Serialize, Deserialize)]
struct Choices {
    logs: BTreeMap<String, Chosen>,
}

#[derive(Default, Serialize, Deserialize)]
struct Chosen {
    key: Option<String>,
    peers: Vec<Address>,
}

/// Returns each log once. One that the operator has replaced is among them only while it has a fork to tell of.
pub fn followed(home: &Path) -> Result<Vec<Followed>, DeliveryError> {
    let choices = read(home)?;
    let mut all: BTreeMap<String, Followed> = BTreeMap::new();
    let mut add = |origin: &str, chosen: Option<&Chosen>, server: &[Address]| {
        let one = all.entry(origin.to_owned()).or_insert_with(|| Followed {
            origin: origin.to_owned(),
            ..Followed::default()
        });
        extend(&mut one.server, server);
        if let Some(chosen) = chosen {
            one.is_chosen = true;
            one.key = one.key.take().or_else(|| chosen.key.clone());
            extend(&mut one.peers, &chosen.peers);
        }
    };
    for (origin, chosen) in choices
        .logs
        .iter()
        .filter(|(_, chosen)| chosen.key.is_some())
    {
        add(origin, Some(chosen), &[]);
    }
    for one in subscription::list(home)? {
        let has_copy =
            |origin: &&str| Replica::in_home(home, origin).is_ok_and(|copy| copy.exists());
        for origin in one
            .standing
            .origin()
            .filter(has_copy)
            .into_iter()
            .chain(one.standing.forked(home)?)
        {
            add(
                origin,
                choices.logs.get(one.origin()),
                &one.routes().concat(),
            );
        }
    }
    Ok(all.into_values().collect())
}

/// Stores a choice durably, and returns the named peers.
pub fn choose(home: &Path, choice: Choice<'_>) -> Result<Vec<Address>, DeliveryError> {
    change(home, |choices| {
        let chosen = choices.logs.entry(choice.origin.to_owned()).or_default();
        if let Some(unknown) = choice
            .removed
            .iter()
            .find(|one| !chosen.peers.contains(one))
        {
            return Err(DeliveryError::not_allowed(
                format!("{unknown} is not a named peer of this log"),
                "the command lists the peers if you leave out `--without`",
            ));
        }
        chosen.key = choice.key.map(str::to_owned);
        chosen.peers.retain(|one| !choice.removed.contains(one));
        extend(&mut chosen.peers, choice.added);
        if chosen.peers.len() > PEERS_MAX {
            return Err(DeliveryError::not_allowed(
                format!("a log has at most {PEERS_MAX} named peers"),
                "`--without ADDRESS` removes one",
            ));
        }
        Ok(chosen.peers.clone())
    })
}

/// Returns true if a home has the proof that a log of rounds is forked, also after it has forgotten its copy.
pub fn is_forked(home: &Path, origin: &str) -> Result<bool, DeliveryError> {
    let Ok(replica) = Replica::in_home(home, origin) else {
        return Ok(false);
    };
    Ok(fork_mark(home, origin).exists() || (replica.exists() && replica.fork()?.is_some()))
}

/// Takes back each choice that leads to a log of rounds.
pub fn unfollow(home: &Path, origin: &str) -> Result<(), DeliveryError> {
    // Without the keys in the copy, nothing would show whom the proof accuses. A damaged copy must still be forgotten.
    if is_forked(home, origin).unwrap_or(false) {
        files::write(&fork_mark(home, origin), b"")?;
    }
    if !files::path(home, FILE).exists() {
        return Ok(());
    }
    change(home, |choices| {
        choices.logs.remove(origin);
        for one in subscription::list(home)?
            .iter()
            .filter(|one| one.standing.origin() == Some(origin))
        {
            choices.logs.remove(one.origin());
        }
        Ok(())
    })
}

fn change<T>(
    home: &Path,
    edit: impl FnOnce(&mut Choices) -> Result<T, DeliveryError>,
) -> Result<T, DeliveryError> {
    let _lock = files::lock(&files::path(home, "followed.lock"))?;
    let mut choices = read(home)?;
    let result = edit(&mut choices)?;
    files::write_state(&files::path(home, FILE), &choices)?;
    Ok(result)
}

fn read(home: &Path) -> Result<Choices, DeliveryError> {
    Ok(files::read_state(&files::path(home, FILE))?.unwrap_or_default())
}

fn extend(all: &mut Vec<Address>, more: &[Address]) {
    for address in more {
        if !all.contains(address) {
            all.push(address.clone());
        }
    }
}

fn fork_mark(home: &Path, origin: &str) -> PathBuf {
    files::path(home, "forked").join(origin.rsplit('/').next().unwrap_or_default())
}
