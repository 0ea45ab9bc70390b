//! Records the destruction of keys, and lists the members that have not confirmed it.

use std::collections::BTreeSet;

use cid::Cid;
use holders::erasure;
use protocol::log::entry::{Action, SUBJECTS_MAX};
use serde::Serialize;
use snapshot::home::Home;

use crate::{
    Error, Session,
    text::{as_texts, iso_time},
};

/// Result of a use case that destroys keys.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Event<'a> {
    /// No copy of these snapshots can be decrypted any more.
    Destroyed(&'a [Cid]),
    Unconfirmed(&'a Unconfirmed),
}

/// Member from which the receipts of some erasures are missing.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Unconfirmed {
    pub peer: String,
    pub name: Option<String>,
    /// Time of the oldest of the erasures.
    pub since: String,
    /// CIDs of the `erase` entries.
    #[serde(serialize_with = "as_texts")]
    pub entries: Vec<Cid>,
    #[serde(serialize_with = "as_texts")]
    pub cids: BTreeSet<Cid>,
    pub refused: bool,
}

/// Returns each member from which a receipt is missing.
pub fn unconfirmed(home: &Home) -> Result<Vec<Unconfirmed>, Error> {
    let unconfirmed = erasure::unconfirmed(home.path())?;
    let members = unconfirmed.chunk_by(|a, b| a.member == b.member);
    let members = members.map(|erasures| {
        let erasure::Unconfirmed {
            member, time_ms, ..
        } = &erasures[0];
        let roots = erasures
            .iter()
            .flat_map(|erasure| erasure.roots.iter().copied());
        Unconfirmed {
            peer: member.invite.peer.to_string(),
            name: member.name.as_ref().map(ToString::to_string),
            since: iso_time((time_ms / 1000).cast_signed(), 0),
            entries: erasures.iter().map(|one| one.entry).collect(),
            cids: roots.collect(),
            refused: erasures.iter().any(|erasure| erasure.is_refused),
        }
    });
    Ok(members.collect())
}

/// Records the destruction of keys in the log, and reports it.
pub(crate) fn record(
    session: &Session,
    home: &Home,
    erased: &[Cid],
    on_event: &mut dyn FnMut(Event<'_>) -> Result<(), Error>,
) -> Result<(), Error> {
    for some in erased.chunks(SUBJECTS_MAX) {
        session.log_entry.begin(home, Action::ERASE)?;
        some.iter()
            .for_each(|root| session.log_entry.add_subject(root));
        session.log_entry.record_success()?;
    }
    if erased.is_empty() {
        return Ok(());
    }
    on_event(Event::Destroyed(erased))?;
    let reported = unconfirmed(home).and_then(|members| {
        members
            .iter()
            .try_for_each(|member| on_event(Event::Unconfirmed(member)))
    });
    // The rest of the command must run even if the copy of a member's log is damaged.
    reported.or_else(|error| {
        session.warn(
            "receipts-unknown",
            format!("cannot list the members that have to confirm the erasure: {error}"),
        )
    })
}
