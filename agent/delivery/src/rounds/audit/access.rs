//! The nodes that may fetch the changes of a server's rounds, and the answer to them.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use protocol::log::entry::UnverifiedEntry;
use serde::{Deserialize, Serialize};
use snapshot::keys::RecipientSet;

use crate::{
    DeliveryError, files,
    format::{
        audit::{PART_LEN, Query, Reply},
        round::Round,
        wire::{Answer, Refusal},
    },
    rounds::{RoundLog, reading},
};

#[derive(Default, Serialize, Deserialize)]
struct Auditors {
    nodes: BTreeSet<String>,
}

/// Returns the peer ids of the authorised nodes.
pub fn auditors(server: &Path) -> Result<BTreeSet<String>, DeliveryError> {
    Ok(files::read_state::<Auditors>(&path(server))?
        .unwrap_or_default()
        .nodes)
}

/// Changes the authorised nodes. A running server follows at once.
pub fn change(
    log: &RoundLog,
    apply: impl FnOnce(&mut BTreeSet<String>),
) -> Result<(), DeliveryError> {
    let _lock = log.lock()?;
    let mut nodes = auditors(log.server())?;
    apply(&mut nodes);
    files::write_state(&path(log.server()), &Auditors { nodes })
}

/// Answers a [`Query`]. A node that is not authorised learns only the size of the log, which is public.
pub(crate) fn answer(server: Option<&Path>, request: &[u8]) -> Result<Answer, DeliveryError> {
    let query = Query::verify(request).ok_or(Refusal::Malformed)?;
    let log = RoundLog::open(server.ok_or(Refusal::Failed)?)?;
    let log = log
        .filter(|log| log.origin() == query.log)
        .ok_or(Refusal::Gone)?;
    let reader = log.reader()?;
    let mut reply = Reply {
        entries: reader.head().size,
        allowed: auditors(log.server())?.contains(&query.node),
        part: None,
    };
    if reply.allowed && (1..reply.entries).contains(&query.round) {
        let entry = UnverifiedEntry::parse(&reader.entry(query.round)?).ok();
        let round = entry
            .and_then(|entry| Round::of(entry.fields_unverified()))
            .ok_or(Refusal::Malformed)?;
        if let Some(changes) = log.changes(&round)? {
            reply.part = Some(encrypted_part(&changes, &query)?.into());
        } else if reading::lineage_from(&reader, round.seq)?.contains(&round.seq) {
            let error = log.report_loss(&round);
            tracing::warn!(%error, "cannot answer an auditor");
        }
    }
    Ok(Answer::Changes(reply))
}

fn encrypted_part(changes: &[u8], query: &Query) -> Result<Vec<u8>, DeliveryError> {
    let rest = usize::try_from(query.offset)
        .ok()
        .and_then(|start| changes.get(start..))
        .ok_or(Refusal::Malformed)?;
    let recipient = RecipientSet::parse(&[&query.recipient]).map_err(|_| Refusal::Recipients)?;
    Ok(recipient.encrypt(&rest[..rest.len().min(PART_LEN)])?)
}

/// The file is outside of the home of the log, so that it outlasts a replacement of that log.
fn path(server: &Path) -> PathBuf {
    files::path(server, "auditors.json")
}
