//! Lists the members that have not confirmed an erasure.

use std::collections::BTreeSet;

use cid::Cid;
use holders::erasure::{self, Unconfirmed};
use operations::{
    Error,
    text::{iso_time, short_cids},
};
use serde::Serialize;
use snapshot::home::Home;

use crate::context::Context;

#[derive(Serialize)]
struct JsonUnconfirmed<'a> {
    peer: String,
    name: Option<&'a str>,
    /// Time of the oldest of the erasures.
    since: String,
    /// CIDs of the `erase` entries.
    entries: Vec<String>,
    cids: Vec<String>,
    refused: bool,
}

/// Prints one line for each member from which a receipt is missing.
pub(in crate::commands) fn print(context: &Context, home: &Home) -> Result<(), Error> {
    let unconfirmed = erasure::unconfirmed(home.path())?;
    let is_alike = |a: &Unconfirmed, b: &Unconfirmed| a.member == b.member;
    for erasures in unconfirmed.chunk_by(is_alike) {
        let Unconfirmed {
            member, time_ms, ..
        } = &erasures[0];
        let roots = erasures
            .iter()
            .flat_map(|erasure| erasure.roots.iter().copied());
        let roots: BTreeSet<Cid> = roots.collect();
        let json = JsonUnconfirmed {
            peer: member.invite.peer.to_string(),
            name: member.name.as_ref().map(|name| name.as_str()),
            since: iso_time((time_ms / 1000).cast_signed(), 0),
            entries: erasures.iter().map(|one| one.entry.to_string()).collect(),
            cids: roots.iter().map(Cid::to_string).collect(),
            refused: erasures.iter().any(|erasure| erasure.is_refused),
        };
        let text = format!(
            "{}  {} the erasure of {}, since {}",
            context.label(&json.peer),
            if json.refused {
                "REFUSES"
            } else {
                "has not confirmed"
            },
            short_cids(&roots),
            json.since
        );
        context
            .ui
            .print_result("erasure_unconfirmed", &json, text)?;
    }
    Ok(())
}
