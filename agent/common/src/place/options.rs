//! `--from`: names holders, and connects to them.

use std::path::{Path, PathBuf};

use holders::{
    copies::{
        Address, CopyError, Environment, Options, Settings,
        packs::{Finder, PackReader},
    },
    holding::{Guest, PeerError, Recovery},
    in_place::{NamedSource, Source},
};
use network::node::Multiaddr;
use snapshot::{
    federation::{Federation, Invite},
    home::Home,
    keys::Identities,
    name::Name,
};

use crate::{
    Error, Session,
    copy::{self, StorageOptions},
    pull::read_swarm_key,
};

/// Holders to read from, and the access to them.
#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct PlaceOptions {
    #[command(flatten)]
    pub holders: HolderOptions,
    #[command(flatten)]
    pub storage: StorageOptions,
}

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct HolderOptions {
    /// Read at this holder instead of the home: its name, a directory, a bucket, a peer, the URL of a gateway, kubo:URL, or ipfs://CID; repeat it to name the next one to try
    // Parsed later: clap prints values that it rejects, and this one can contain a password.
    #[arg(long, value_name = "PLACE")]
    pub from: Vec<String>,
    /// Use only the copies of the node with this peer id
    #[arg(long, value_name = "PEER", requires = "from")]
    pub node: Option<String>,
    /// Keep up to 128 MiB of encrypted blocks here for later commands [default: only in memory]
    #[arg(long, value_name = "DIR", requires = "from")]
    pub cache: Option<PathBuf>,
    /// Join the private network of the peer with this key
    #[arg(long, value_name = "FILE", requires = "from")]
    pub swarm_key: Option<PathBuf>,
}

impl PlaceOptions {
    pub fn is_given(&self) -> bool {
        !self.holders.from.is_empty()
    }
}

pub(super) struct Dialer<'a> {
    pub(super) session: &'a Session,
    pub(super) options: &'a PlaceOptions,
    pub(super) home: Option<&'a Home>,
    pub(super) identities: &'a Identities,
}

/// Connected holder.
pub(super) struct Dialed {
    pub(super) holder: NamedSource,
    /// Folder of the home, if the user has named one of its holders.
    pub(super) folder: Option<String>,
    pub(super) directory: Option<PathBuf>,
    /// Reason why a peer only serves what it shares with everyone.
    pub(super) refusal: Option<Error>,
}

impl Dialed {
    fn new(name: impl ToString, source: Source) -> Self {
        Self {
            holder: NamedSource::new(name.to_string(), source),
            folder: None,
            directory: None,
            refusal: None,
        }
    }
}

impl Dialer<'_> {
    pub(super) fn dial(&self, text: &str) -> Result<Dialed, Error> {
        if let Some(dialed) = self.dial_name(text)? {
            return Ok(dialed);
        }
        if let Some(addresses) = peer_addresses(text) {
            return self.dial_peer(&addresses);
        }
        if text.starts_with("http://") || text.starts_with("https://") {
            let source = Source::gateway(text.parse().map_err(Error::usage)?);
            let source = source.map_err(|cause| {
                Error::failed("cannot start the HTTP client").with_cause(&*cause)
            })?;
            return Ok(Dialed::new(text, source));
        }
        let address = match copy::parse_address(text) {
            // The text may be a passphrase, so the error must not repeat it.
            Err(_) if !text.contains('/') => return Err(unsupported()),
            address => address?,
        };
        let defaults = StorageOptions::defaults(self.session, &address);
        let options = self.options.storage.apply_to(defaults)?;
        self.dial_address(&address, &options, self.session.environment())
    }

    /// Connects to a holder or a member of the home. Returns `None` if none has this name.
    fn dial_name(&self, text: &str) -> Result<Option<Dialed>, Error> {
        let name = text.strip_prefix("peer:").unwrap_or(text).parse::<Name>();
        let (Some(home), Ok(name)) = (self.home, name) else {
            return Ok(None);
        };
        match Settings::find(home.path(), &name) {
            Err(CopyError::Unknown(_)) => {
                let federation = Federation::load(home.path())?;
                let member = federation.by_name(&name);
                member
                    .map(|member| self.dial_peer(&member.invite.addresses))
                    .transpose()
            }
            // The options of the command can be those of a target, whose server must not get these credentials.
            settings => {
                let settings = settings?;
                let environment = settings.environment(home, self.session.environment());
                let Settings {
                    address, options, ..
                } = settings;
                let dialed = self.dial_address(&address, &options, environment)?;
                let has_folders = matches!(dialed.holder.source, Source::Packs(_));
                let folder = has_folders
                    .then(|| options.folder.unwrap_or_else(|| home.peer_id().to_string()));
                Ok(Some(Dialed { folder, ..dialed }))
            }
        }
    }

    fn dial_address(
        &self,
        address: &Address,
        options: &Options,
        environment: &Environment,
    ) -> Result<Dialed, Error> {
        let progress = &self.session.progress;
        // A hosted home has its erasures, and its holders may not get the variables of the session.
        if matches!(
            address,
            Address::Directory(_) | Address::Bucket(_) | Address::Kubo(_)
        ) && !self
            .home
            .is_some_and(|home| tlog::hosted::is_hosted(home.path()))
        {
            self.session
                .add_read_holder(address, options, self.identities);
        }
        match (address, self.home) {
            (Address::Directory(_) | Address::Bucket(_), _) => {
                let packs = PackReader::new(Finder::open(address, options, environment, progress)?);
                let mut dialed = Dialed::new(address, Source::Packs(Box::new(packs)));
                if let Address::Directory(path) = address {
                    dialed.directory = Some(path.clone());
                }
                Ok(dialed)
            }
            (Address::Kubo(endpoint), _) => {
                let (source, warning) = Source::kubo(endpoint, options, environment, progress)?;
                if let Some(warning) = warning {
                    self.session.warn("credentials-in-clear", warning)?;
                }
                Ok(Dialed::new(address, source))
            }
            (Address::Peer(peer), Some(home)) => {
                let federation = Federation::load(home.path())?;
                let member = federation
                    .members()
                    .find(|member| member.invite.peer == *peer);
                self.dial_peer(&member.ok_or_else(unsupported)?.invite.addresses)
            }
            _ => Err(unsupported()),
        }
    }

    fn dial_peer(&self, addresses: &[Multiaddr]) -> Result<Dialed, Error> {
        let name = addresses.first().ok_or_else(unsupported)?;
        let private = read_swarm_key(self.options.holders.swarm_key.clone())?;
        match Recovery::open(
            addresses,
            self.identities,
            private.clone(),
            &self.session.progress,
        ) {
            Err(error @ CopyError::Peer(PeerError::NoIdentity | PeerError::Refused(_))) => {
                Ok(Dialed {
                    refusal: Some(error.into()),
                    ..Dialed::new(
                        name,
                        Source::Guest(Box::new(Guest::new(addresses, private)?)),
                    )
                })
            }
            Err(CopyError::Peer(PeerError::Unreachable(why))) => {
                Err(CopyError::from(PeerError::Unreachable(format!("{name}: {why}"))).into())
            }
            peer => {
                let peer = peer?;
                self.session.add_read_peer(&peer, self.identities);
                Ok(Dialed::new(name, Source::Peer(Box::new(peer))))
            }
        }
    }
}

/// Returns the addresses in the invite or the address of a peer.
pub fn peer_addresses(text: &str) -> Option<Vec<Multiaddr>> {
    let invite = text.parse::<Invite>().map(|invite| invite.addresses);
    let addresses = invite.or_else(|_| text.parse().map(|address| vec![address]));
    addresses
        .ok()
        .filter(|_| !text.is_empty() && !Path::new(text).is_dir())
}

fn unsupported() -> Error {
    Error::usage("`--from` names no directory, bucket, peer, gateway or Kubo").with_hint(
        "write a path with a slash, s3://BUCKET/PREFIX, gs://…, az://…, /ip4/…/p2p/PEER, https://GATEWAY or kubo:URL; a pinning service or cluster is read through its gateway",
    )
}
