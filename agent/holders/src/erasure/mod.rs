//! Carries erasures to the other nodes of a federation, and collects their receipts.
//!
//! The log is the protocol. A node that destroys keys writes an `erase` entry. Each member that follows its log answers with
//! an `erase.receipt` in its own log, whose first subject is the CID of that entry.

pub mod answer;

use std::{collections::BTreeMap, path::Path};

use cid::Cid;
use protocol::log::{
    entry::{Action, EntryFields, Outcome},
    keys::ORIGIN_PREFIX,
};
use snapshot::federation::{Federation, Member, Role};
use tlog::{LogError, open_followed, open_own, rare_entries};

/// Erasure of this home that a member has not confirmed.
#[derive(Clone, Debug)]
pub struct Unconfirmed {
    pub member: Member,
    /// CID of the `erase` entry.
    pub entry: Cid,
    /// Time of the erasure, in milliseconds since 1970.
    pub time_ms: u64,
    pub roots: Vec<Cid>,
    /// True if the member answered that it keeps one of the snapshots in readable form.
    pub is_refused: bool,
}

/// Returns the erasures of a home that lack receipts, by member, and the oldest first.
pub fn unconfirmed(home: &Path) -> Result<Vec<Unconfirmed>, LogError> {
    let members = tenants(home)?;
    let Some(own) = open_own(home)?.filter(|_| !members.is_empty()) else {
        return Ok(Vec::new());
    };
    let mut erasures = rare_entries(home, &own, &Action::ERASE)?;
    erasures.retain(|(_, fields)| is_erasure(fields));
    let mut unconfirmed = Vec::new();
    for (genesis, member) in members.iter().filter(|_| !erasures.is_empty()) {
        let mut answers = BTreeMap::new();
        if let Some(log) = open_followed(home, genesis)? {
            let receipts = rare_entries(home, &log, &Action::ERASE_RECEIPT)?.into_iter();
            answers.extend(receipts.filter_map(|(_, r)| Some((*r.subject.first()?, r.outcome))));
        }
        for (entry, fields) in &erasures {
            let answer = answers.get(entry);
            if answer != Some(&Outcome::Ok) {
                unconfirmed.push(Unconfirmed {
                    member: member.clone(),
                    entry: *entry,
                    time_ms: fields.time_ms,
                    roots: fields.subject.clone(),
                    is_refused: answer.is_some(),
                });
            }
        }
    }
    Ok(unconfirmed)
}

/// Returns the members that record their operations, with the CIDs of the first entries of their logs.
fn tenants(home: &Path) -> Result<Vec<(Cid, Member)>, LogError> {
    let with_genesis = |member: &Member| {
        let genesis = member.invite.log.name().strip_prefix(ORIGIN_PREFIX)?;
        Some((genesis.parse().ok()?, member.clone()))
    };
    let federation = Federation::load(home)?;
    let tenants = federation.members();
    let tenants = tenants.filter(|member| member.roles.contains(&Role::Tenant));
    Ok(tenants.filter_map(with_genesis).collect())
}

fn is_erasure(fields: &EntryFields) -> bool {
    fields.outcome == Outcome::Ok && !fields.subject.is_empty()
}
