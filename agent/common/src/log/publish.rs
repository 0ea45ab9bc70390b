//! Stores the log as a folder that any IPFS node can fetch.

use network::control::Client;
use protocol::log::entry::Action;
use serde::Serialize;

use super::LogOption;
use crate::{Error, Session};

/// Published folder. `size` is the number of its entries.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    pub cid: String,
    pub size: u64,
    pub new_blocks: u64,
}

/// Publishes the own log. The node stops serving the folder that it published before.
pub fn run(session: &Session) -> Result<Report, Error> {
    session.logged(|| publish(session, &LogOption::default()))
}

/// Publishes the log of rounds, which has no leaf and no name. The home's own log records that.
pub fn run_for_rounds(session: &Session) -> Result<Report, Error> {
    session.logged(|| publish(session, &LogOption::ROUNDS))
}

fn publish(session: &Session, log: &LogOption) -> Result<Report, Error> {
    let store = session.open_store_and_log("log publish", Action::SHARE)?;
    let home = session.home()?;
    let reader = log.open(session)?;
    let published = if log.all_tenants {
        tlog::publish_rounds(&reader, &store)?
    } else {
        tlog::publish(&reader, &store)?
    };
    drop(store);
    session.log_entry.add_subject(&published.root);
    session.log_entry.add_detail("with", "public");
    session.log_entry.record_success()?;
    if let Some(Err(error)) = Client::connect(&home).map(Client::refresh) {
        session.warn(
            "agent-not-updated",
            format!("the running agent does not serve the folder yet: {error}"),
        )?;
    }
    Ok(Report {
        cid: published.root.to_string(),
        size: published.size,
        new_blocks: published.new_blocks,
    })
}
