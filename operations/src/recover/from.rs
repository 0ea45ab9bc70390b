//! `--from`: names the holder to recover from.

use std::path::{Path, PathBuf};

use holders::{
    copies::{Address, Options, packs::Finder},
    holding::Recovery,
    recovery::Source,
};
use network::node::Multiaddr;
use snapshot::{federation::Invite, keys::Identities};

use crate::{
    Error, Session,
    copy::{self, StorageOptions},
    pull::read_swarm_key,
};

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct FromOptions {
    /// Holder with the copies: a directory, s3://BUCKET/PREFIX, gs://…, az://…, or the invite or the address (…/p2p/PEER) of a peer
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
        let invite = self.from.parse::<Invite>().map(|invite| invite.addresses);
        let addresses = invite.or_else(|_| self.from.parse().map(|address| vec![address]));
        addresses.ok().filter(|_| !Path::new(&self.from).is_dir())
    }

    pub(super) fn open(&self, session: &Session, identities: &Identities) -> Result<Source, Error> {
        Ok(match self.peer() {
            Some(addresses) => {
                Source::Peer(Box::new(self.open_peer(session, &addresses, identities)?))
            }
            None => {
                let (address, options) = self.storage(session)?;
                let (environment, progress) = (session.environment(), &session.progress);
                Source::Packs(Box::new(Finder::open(
                    &address,
                    &options,
                    environment,
                    progress,
                )?))
            }
        })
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
            Error::usage("`--from` names no directory, bucket or address of a peer").with_hint(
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
