//! Asks the running agent for its peers, addresses and transferred bytes.

use network::control::Client;
pub use network::node::{PeerStatus, Status};

use crate::{Error, ErrorCode, Session};

/// Fails if no agent is running on the home.
pub fn run(session: &Session) -> Result<Status, Error> {
    let Some(client) = Client::connect(session.open_home()?.path()) else {
        return Err(Error::failed("no agent is running on this home")
            .with_code(ErrorCode::NoAgent)
            .with_hint("`souverain agent run` starts one"));
    };
    Ok(client.status()?)
}
