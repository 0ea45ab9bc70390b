//! Manages who can decrypt the details of future log entries, and which nodes may audit all tenants.

use std::collections::BTreeSet;

use delivery::rounds::audit::access;
use protocol::log::entry::Action;
use snapshot::{home::Home, keys::RecipientSet};
use tlog::{add_auditors, auditors, details::DetailsError, remove_auditors};

use super::log_option::round_log;
use crate::{Error, Session};

/// Returns the recipients of the auditors.
pub fn list(session: &Session) -> Result<Vec<String>, Error> {
    let auditors = auditors(&session.open_home()?)?;
    let recipients = auditors.iter().flat_map(RecipientSet::strings);
    Ok(recipients.map(str::to_owned).collect())
}

/// Adds auditors: recipients, files of recipients, or names of peers.
pub fn add(session: &Session, recipients: &[String]) -> Result<(), Error> {
    session.logged(|| change(session, recipients, add_auditors))
}

/// Removes auditors. They can still decrypt the details of earlier entries.
pub fn remove(session: &Session, recipients: &[String]) -> Result<(), Error> {
    session.logged(|| change(session, recipients, remove_auditors))
}

/// Returns the peer ids of the nodes that may fetch the leaves of all tenants.
pub fn list_nodes(session: &Session) -> Result<Vec<String>, Error> {
    Ok(Vec::from_iter(access::auditors(
        session.open_home()?.path(),
    )?))
}

/// Lets nodes fetch the leaves of all rounds, also of earlier ones. Takes peer ids, or names of peers.
pub fn add_nodes(session: &Session, nodes: &[String]) -> Result<(), Error> {
    let nodes = peer_ids(session, nodes)?;
    session.logged(|| change_nodes(session, "added", &nodes, |all| all.extend(nodes.clone())))
}

/// Ends the access of nodes. They keep the leaves that they have.
pub fn remove_nodes(session: &Session, nodes: &[String]) -> Result<(), Error> {
    let nodes = peer_ids(session, nodes)?;
    let known = list_nodes(session)?;
    if let Some(other) = nodes.iter().find(|node| !known.contains(node)) {
        return Err(
            Error::failed(format!("{other} is not an auditor of all tenants"))
                .with_hint("`souverain log auditor list --all-tenants` prints them"),
        );
    }
    session.logged(|| {
        change_nodes(session, "removed", &nodes, |all| {
            all.retain(|node| !nodes.contains(node))
        })
    })
}

fn peer_ids(session: &Session, given: &[String]) -> Result<Vec<String>, Error> {
    let resolve = |text: &String| {
        let peer = session
            .find_peer(text)?
            .map(|invite| invite.peer)
            .or(text.parse().ok());
        peer.map(|peer| peer.to_string()).ok_or_else(|| {
Error::usage("an auditor of all tenants is the peer id of a node").with_hint("on that node, `souverain init` has printed it, and the addresses of its agent end with it")
})
    };
    given.iter().map(resolve).collect()
}

fn change_nodes(
    session: &Session,
    detail: &'static str,
    nodes: &[String],
    apply: impl FnOnce(&mut BTreeSet<String>),
) -> Result<(), Error> {
    let log = round_log(session)?;
    session
        .log_entry
        .begin(&session.open_home()?, Action::AUDITOR)?;
    for node in nodes {
        session.log_entry.add_detail(detail, node);
    }
    access::change(&log, apply)?;
    session.log_entry.record_success()
}

fn change(
    session: &Session,
    recipients: &[String],
    apply: fn(&Home, &RecipientSet) -> Result<(), DetailsError>,
) -> Result<(), Error> {
    let home = session.open_home()?;
    let recipients = session.recipients(recipients)?;
    session.log_entry.begin(&home, Action::AUDITOR)?;
    for recipient in recipients.strings() {
        session.log_entry.add_detail("recipient", recipient);
    }
    apply(&home, &recipients)?;
    session.log_entry.record_success()
}
