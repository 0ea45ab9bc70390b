//! `--from`: names the holder to recover from.

use std::path::PathBuf;

use holders::{
    copies::{Address, Options},
    holding::Recovery,
};
use network::node::Multiaddr;
use snapshot::keys::Identities;

use crate::{
    Error, Session,
    copy::{self, StorageOptions},
    place::peer_addresses,
    pull::read_swarm_key,
};

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct FromOptions {
    /// Holder with the copies: a directory, s3://BUCKET/PREFIX, gs://…, az://…, the invite or the address (…/p2p/PEER) of a peer, the URL of a gateway, or kubo:URL
    // Parsed later: clap prints values that it rejects, and this one can contain a password.
    #[arg(long, value_name = "ADDRESS")]
    pub from: String,
    #[command(flatten)]
    pub storage: StorageOptions,
    /// Join the private network of the peer with this key
    #[arg(long, value_name = "FILE")]
    pub swarm_key: Option<PathBuf>,
}

impl FromOptions {
    /// Returns the addresses of the holder if it is a peer.
    pub(super) fn peer(&self) -> Option<Vec<Multiaddr>> {
        peer_addresses(&self.from)
    }

    pub(super) fn open_peer(
        &self,
        session: &Session,
        addresses: &[Multiaddr],
        identities: &Identities,
    ) -> Result<Recovery, Error> {
        let private = read_swarm_key(self.swarm_key.clone())?;
        Ok(Recovery::open(
            addresses,
            identities,
            private,
            &session.progress,
        )?)
    }

    /// Returns the address and the options of a directory or bucket.
    pub(super) fn storage(&self, session: &Session) -> Result<(Address, Options), Error> {
        let unsupported = || {
            Error::usage("a new home needs a directory, a bucket or the address of a peer").with_hint(
                "write a path with a slash, s3://BUCKET/PREFIX, gs://…, az://…, or /ip4/…/p2p/PEER; `souverain pull CID` fetches from IPFS",
            )
        };
        let address = match copy::parse_address(&self.from) {
            Ok(address @ Address::Directory(_)) => return Ok((address, Options::default())),
            Ok(address @ Address::Bucket(_)) => address,
            Err(error) if self.from.contains('/') => return Err(error),
            _ => return Err(unsupported()),
        };
        let options = self
            .storage
            .apply_to(StorageOptions::defaults(session, &address))?;
        Ok((address, options))
    }
}
