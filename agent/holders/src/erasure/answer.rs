//! Repeats the erasures of members in this home, and signs receipts.
//!
//! The keys of an erasable snapshot never enter the home of another node, so only its encrypted blocks can be here.
//! `HOME/erasures-answered.json` has the index of the next entry to read in each log, so that an agent catches up.

use std::{collections::BTreeMap, time::Duration};

use cid::Cid;
use network::sharing::{self, Share, SharingError};
use protocol::{
    capsule::Mode,
    log::entry::{Action, EntryFields, Outcome},
};
use snapshot::{catalog, federation::Member};
use store::{Store, WaitLimit, log::LogReader};
use tlog::{
    Event,
    clear_details::{ClearDetails, HOLDER},
    entries_with, open_followed, pick_newest, pick_newest_of,
};

use super::{is_erasure, tenants};
use crate::{
    copies::{Caller, CopyError},
    holder::settings::{read_json, write_json},
};

/// Interval for checking the logs of members for new entries.
pub const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of erasures of one member to answer at a time, so that no member delays the others.
const ERASURES_MAX: usize = 16;
/// Maximum number of entries of one log that an agent reads again after its start.
const UNSAVED_MAX: u64 = 4096;
const FILE: &str = "erasures-answered.json";

/// Index of the next entry to read, by the CID of the first entry of each log.
#[derive(Debug, Default)]
pub struct Positions(Option<BTreeMap<String, u64>>);

/// Answers the new erasures in the logs of all members.
pub fn answer_all(caller: Caller<'_>, positions: &mut Positions) -> Result<(), CopyError> {
    let (home, mut result) = (caller.home.path(), Ok(()));
    let positions = match &mut positions.0 {
        Some(positions) => positions,
        unread => unread.insert(match read_json(&home.join(FILE)) {
            // A second receipt does no harm.
            Err(CopyError::Damaged(_)) => BTreeMap::new(),
            read => read?.unwrap_or_default(),
        }),
    };
    for (genesis, member) in tenants(home)? {
        let mut answer_member = || -> Result<(), CopyError> {
            let next = positions.get(&genesis.to_string()).copied().unwrap_or(0);
            let log = open_followed(home, &genesis)?;
            let Some(log) = log.filter(|log| log.head().size > next) else {
                return Ok(());
            };
            let erasures = entries_with(&log, next, &Action::ERASE, ERASURES_MAX)?;
            for (entry, fields) in &erasures {
                caller.stop_if_interrupted()?;
                if is_erasure(fields) {
                    answer(caller, &member, &log, entry, fields)?;
                }
                positions.insert(genesis.to_string(), fields.seq + 1);
                write_json(&home.join(FILE), &*positions)?;
            }
            if erasures.len() < ERASURES_MAX {
                positions.insert(genesis.to_string(), log.head().size);
                if log.head().size / UNSAVED_MAX > next / UNSAVED_MAX {
                    write_json(&home.join(FILE), &*positions)?;
                }
            }
            Ok(())
        };
        result = result.and(answer_member());
    }
    result
}

/// Forgets the erased snapshots that came from the member, and then signs the receipt.
fn answer(
    caller: Caller<'_>,
    member: &Member,
    log: &LogReader,
    entry: &Cid,
    erasure: &EntryFields,
) -> Result<(), CopyError> {
    let store = Store::open_read(caller.home.path(), "erase")?;
    let (mut erased, mut outcome) = (Vec::new(), Outcome::Ok);
    for root in &erasure.subject {
        match catalog::snapshot(&store, root)? {
            None => {}
            // An honest member never names a snapshot with keys that are not its own to destroy.
            Some(record) if record.mode == Mode::Portable || record.epoch > 0 => {
                outcome = Outcome::Refused;
            }
            Some(_) if has_made(log, root)? && has_sent(caller, member, root)? => {
                erased.push(*root);
            }
            Some(_) => {}
        }
    }
    drop(store);
    let event = |action, subject| Event {
        peer: Some(member.invite.peer.to_string()),
        subject,
        ..Event::success(action)
    };
    if !erased.is_empty() {
        forget(caller, &erased)?;
        caller.record(event(Action::FORGET, erased))?;
    }
    let receipt = event(Action::ERASE_RECEIPT, vec![*entry]);
    caller.record(Event { outcome, ..receipt }).map(drop)
}

/// Returns true if a log says that its node made a snapshot.
fn has_made(log: &LogReader, root: &Cid) -> Result<bool, CopyError> {
    let actions = [Action::EXPORT, Action::ANONYMIZE, Action::REWRITE];
    let names_root = |entry: &EntryFields| (entry.subject.first() == Some(root)).then_some(());
    Ok(pick_newest_of(log, &actions, names_root)?.is_some())
}

/// Returns true if the own log says that blocks of a snapshot came from a member. Any member can claim an export.
fn has_sent(caller: Caller<'_>, member: &Member, root: &Cid) -> Result<bool, CopyError> {
    let home = caller.home;
    let details = ClearDetails::read(home.path()).map_err(CopyError::io("read", home.path()))?;
    let peer = member.invite.peer.to_string();
    let names_member = |entry: &EntryFields| {
        let mut holders = details.value(entry, HOLDER)?.lines();
        (entry.subject.contains(root) && holders.any(|holder| holder == peer)).then_some(())
    };
    Ok(pick_newest(home, &Action::PULL, names_member)?.is_some()
        || pick_newest(home, &Action::MIGRATE, names_member)?.is_some())
}

/// Removes received snapshots from the list, and ends their sharing. Durable on return.
fn forget(caller: Caller<'_>, roots: &[Cid]) -> Result<(), CopyError> {
    let wait = WaitLimit {
        stop: Some(caller.progress.stop.clone()),
        ..WaitLimit::default()
    };
    let (store, _) = Store::open_salvaging(caller.home.path(), "erase", &wait)?;
    let _turn = store.keep_turn()?;
    for root in roots {
        // An empty share exceeds no limit, so only the store can fail.
        if let Err(SharingError::Store(error)) = sharing::set_share(&store, root, &Share::default())
        {
            return Err(error.into());
        }
        catalog::remove_snapshot(&store, root)?;
    }
    Ok(store.commit()?)
}
