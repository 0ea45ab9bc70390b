//! Asks another node of the tenant.

use std::{
    slice,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use cid::Cid;
use libp2p_identity::{Keypair, PeerId};
use network::{
    lock::threads,
    node::{Handle, Listen, Multiaddr, peer_of},
};
use protocol::block::UnverifiedBlock;
use serde_bytes::ByteBuf;
use snapshot::{
    blocks::{Blocks, BlocksError},
    home::Home,
    keys::Identities,
};
use tokio::runtime::Runtime;

use crate::{
    DeliveryError, MirrorError,
    format::{
        mirror::{Call, Item, Pass, Want},
        wire::{Answer, Refusal},
    },
    node::start_node,
};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
const LOGS_MAX: usize = 256;
const UNEXPECTED: MirrorError = MirrorError::Invalid("the answer to another request");

#[derive(Debug)]
pub(super) struct Remote {
    address: Multiaddr,
    peer: PeerId,
    pass: Pass,
    stop: Arc<AtomicBool>,
    node: Handle,
    runtime: Runtime,
}

/// Blocks of one delivery at a node.
#[derive(Debug)]
pub(super) struct RemoteBlocks<'a> {
    pub(super) remote: &'a Remote,
    pub(super) origin: &'a str,
    pub(super) root: Cid,
}

impl Remote {
    pub(super) fn connect(
        address: Multiaddr,
        home: Option<&Home>,
        identities: Option<&Identities>,
        stop: Arc<AtomicBool>,
    ) -> Result<Self, DeliveryError> {
        let peer = peer_of(&address).map_err(|error| MirrorError::unreachable(&error))?;
        let runtime = threads()?;
        // A key of its own lets the node work beside the agent of the home.
        let temporary = Keypair::generate_ed25519();
        let (node, _) = runtime.block_on(start_node(&temporary, Listen::Nowhere))?;
        let mut remote = Self {
            address,
            peer,
            pass: Pass::default(),
            stop,
            node,
            runtime,
        };
        let Answer::Challenge(challenge) = remote.ask(Want::Challenge)? else {
            return Err(UNEXPECTED.into());
        };
        let secret = identities.and_then(|all| all.decrypt(&challenge).ok());
        remote.pass = Pass::new(
            &peer,
            home.map_or(&temporary, Home::node_key),
            secret.as_ref().map(|secret| &secret[..]),
        );
        if let Some(Ok(recipients)) = home.map(Home::default_recipients) {
            remote.pass.set_recipients(&recipients);
        }
        Ok(remote)
    }

    pub(super) fn origins(&self) -> Result<Vec<String>, DeliveryError> {
        let Answer::File { part, .. } = self.ask(Want::Logs)? else {
            return Err(UNEXPECTED.into());
        };
        Ok(String::from_utf8_lossy(&part)
            .lines()
            .take(LOGS_MAX)
            .map(str::to_owned)
            .collect())
    }

    /// Returns an item, or without one the head.
    pub(super) fn read(
        &self,
        origin: &str,
        item: Option<Item>,
        size_max: u64,
    ) -> Result<Option<Vec<u8>>, DeliveryError> {
        let mut bytes = Vec::new();
        loop {
            match self.ask(Want::File {
                origin: origin.to_owned(),
                item,
                offset: bytes.len() as u64,
            })? {
                Answer::File { size, part } if size <= size_max && !part.is_empty() => {
                    bytes.extend_from_slice(&part);
                    if bytes.len() as u64 >= size {
                        return Ok(Some(bytes));
                    }
                }
                Answer::Refused(_) => return Ok(None),
                _ => return Err(UNEXPECTED.into()),
            }
        }
    }

    /// Passes on only the refusals that concern one delivery or file.
    fn ask(&self, mirror: Want) -> Result<Answer, DeliveryError> {
        let request = Call {
            mirror,
            pass: self.pass.clone(),
        }
        .encode();
        let stopped = async {
            while !self.stop.load(Ordering::Relaxed) {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        let answer = self.runtime.block_on(async {
            tokio::select! {
                biased;
                () = stopped => Err(DeliveryError::Interrupted),
                answer = self.node.ask_server(self.peer, slice::from_ref(&self.address), &request) => Ok(answer),
            }
        })?;
        match Answer::parse(&answer.map_err(|error| MirrorError::unreachable(&error))?)
            .ok_or(UNEXPECTED)?
        {
            Answer::Refused(Refusal::Unknown | Refusal::Malformed) => {
                Err(MirrorError::NoLog.into())
            }
            Answer::Refused(refusal) if !matches!(refusal, Refusal::Gone | Refusal::Damaged) => {
                Err(MirrorError::Unreachable("the node cannot read its home".to_owned()).into())
            }
            answer => Ok(answer),
        }
    }
}

impl RemoteBlocks<'_> {
    /// Returns the first of some blocks.
    pub(super) fn fetch(&self, cids: &[Cid]) -> Result<Vec<ByteBuf>, DeliveryError> {
        match self.remote.ask(Want::Blocks {
            origin: self.origin.to_owned(),
            root: self.root,
            cids: cids.to_vec(),
        })? {
            Answer::Blocks(blocks) => Ok(blocks),
            Answer::Refused(refusal) => Err(refusal.into()),
            _ => Err(UNEXPECTED.into()),
        }
    }
}

impl Blocks for RemoteBlocks<'_> {
    fn block(&self, cid: &Cid) -> Result<Option<UnverifiedBlock>, BlocksError> {
        let mut blocks = self.fetch(&[*cid]).map_err(|error| BlocksError::Holder {
            holder: self.remote.address.to_string(),
            reason: error.to_string(),
        })?;
        Ok(blocks.pop().map(|bytes| UnverifiedBlock {
            cid: *cid,
            bytes: bytes.into_vec(),
        }))
    }
}
