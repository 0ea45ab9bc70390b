//! Lists and reads each kind of holder.

use std::{sync::atomic::Ordering, time::Duration};

use bytes::Bytes;
use cid::Cid;
use network::{
    fetch::{Client, FetchError, GatewayUrl},
    redirects::Redirects,
    retry::Backoff,
    web::{self, Cause, LastProgress},
};
use protocol::block::{BLOCK_SIZE_MAX, Block, digest_of};
use snapshot::progress::Progress;

use super::{Digest, REQUESTS_MAX};
use crate::{
    copies::{
        CopyError, Environment, Options, ipfs,
        packs::{Offer, PackReader},
    },
    holding::{Guest, Recovery},
    kubo::{Endpoint, Kubo},
    pinning::PIN_PREFIX,
};

/// Number of blocks that a peer is asked for together.
const PEER_GROUP_LEN: usize = 4;
/// Numbers of times that a gateway is asked again after a failure, and while it is busy.
const GATEWAY_RETRIES: u32 = 3;
const BUSY_RETRIES: u32 = 7;
const GATEWAY_PAUSE_MIN: Duration = Duration::from_millis(250);
const GATEWAY_PAUSE_MAX: Duration = Duration::from_secs(16);

/// Connection to a holder.
#[derive(Debug)]
pub enum Source {
    /// Directory or bucket.
    Packs(Box<PackReader>),
    /// Peer that holds copies for the identity.
    Peer(Box<Recovery>),
    /// Any other peer.
    Guest(Box<Guest>),
    Gateway(GatewayUrl, Client),
    Kubo(Box<Kubo>),
}

impl Source {
    pub fn gateway(url: GatewayUrl) -> Result<Self, Cause> {
        Ok(Self::Gateway(
            url,
            Client::new(REQUESTS_MAX, Redirects::default())?,
        ))
    }

    /// Connects to Kubo. Also returns a warning if others can read the credentials.
    pub fn kubo(
        endpoint: &Endpoint,
        options: &Options,
        environment: &Environment,
        progress: &Progress,
    ) -> Result<(Self, Option<&'static str>), CopyError> {
        let credentials = ipfs::credentials(environment, options, "SOUVERAIN_KUBO_AUTH")?;
        let warning = (credentials.is_some() && endpoint.is_in_clear()).then_some(ipfs::IN_CLEAR);
        let kubo =
            Kubo::connect(endpoint, credentials, progress.stop.clone()).map_err(ipfs::failed)?;
        Ok((Self::Kubo(Box::new(kubo)), warning))
    }

    /// Returns false if the holder only answers for a CID.
    #[must_use]
    pub fn can_list(&self) -> bool {
        !matches!(self, Self::Guest(_) | Self::Gateway(..))
    }

    /// Returns the copies of the holder, or only those with one root. IPFS offers every root that it is asked for.
    pub fn offers(&self, only: Option<&Cid>) -> Result<Vec<Offer>, CopyError> {
        let offer = |root, owner, since| Offer {
            root,
            owner,
            since,
            uploaded: None,
            follows: Vec::new(),
        };
        let mut offers = Vec::new();
        match self {
            Self::Packs(packs) => offers = packs.finder().snapshots(only)?,
            Self::Peer(peer) => {
                for owner in &peer.owners {
                    let held = owner.snapshots.iter();
                    offers.extend(held.map(|held| {
                        offer(held.root, owner.invite.peer.to_string(), Some(held.since))
                    }));
                }
            }
            Self::Kubo(kubo) if only.is_none() => {
                let pins = kubo.named_pins(PIN_PREFIX).map_err(ipfs::failed)?;
                offers.extend(
                    pins.into_iter()
                        .map(|(root, owner)| offer(root, owner, None)),
                );
            }
            _ => offers.extend(only.map(|root| offer(*root, String::new(), None))),
        }
        offers.retain(|offer| only.is_none_or(|root| offer.root == *root));
        Ok(offers)
    }

    /// Returns false if the holder has offered none of these snapshots.
    pub(super) fn may_have(&self, roots: &[Cid]) -> bool {
        match self {
            Self::Packs(packs) => packs.has_any(roots),
            Self::Peer(peer) => roots.iter().any(|root| peer.holds(root)),
            _ => true,
        }
    }

    /// Divides blocks into groups to ask for together, each with its expected size in bytes.
    pub(super) fn group(
        &self,
        roots: &[Cid],
        cids: &[Cid],
    ) -> Result<Vec<(Vec<Cid>, u64)>, CopyError> {
        let len = match self {
            Self::Packs(packs) => return packs.group(roots, cids),
            Self::Peer(_) | Self::Guest(_) => PEER_GROUP_LEN,
            Self::Gateway(..) | Self::Kubo(_) => 1,
        };
        Ok(cids
            .chunks(len)
            .map(|group| (group.to_vec(), (group.len() * BLOCK_SIZE_MAX) as u64))
            .collect())
    }

    /// Asks for blocks of some snapshots. Returns the received bytes with their true digests.
    pub(super) fn read(
        &self,
        roots: &[Cid],
        cids: &[Cid],
        progress: &Progress,
    ) -> Result<Vec<(Digest, Bytes)>, Cause> {
        if progress.stop.load(Ordering::Relaxed) {
            return Err(CopyError::Interrupted.into());
        }
        let mut blocks = Vec::new();
        match self {
            Self::Packs(packs) => return Ok(packs.read(roots, cids)?),
            Self::Peer(peer) => blocks = peer.blocks(roots, cids, progress)?,
            Self::Guest(peer) => blocks = peer.blocks(cids, progress)?,
            Self::Gateway(url, client) => {
                for cid in cids {
                    let began = LastProgress::default();
                    let fetch = web::wait_unless_stalled(
                        &progress.stop,
                        &began,
                        ask_gateway(client, url, cid),
                    );
                    blocks.extend(web::runtime()?.block_on(fetch).map_err(|_| "no answer")??);
                }
            }
            Self::Kubo(kubo) => {
                for cid in cids {
                    blocks.extend(kubo.block(cid)?);
                }
            }
        }
        // Such a holder has not promised the snapshot, and hides what it does not share.
        let lacks =
            |cid: &Cid| roots.contains(cid) && blocks.iter().all(|block| block.cid() != cid);
        if !self.can_list() && cids.iter().any(lacks) {
            return Err("it does not have the snapshot, or does not share it with everyone".into());
        }
        let hashed = |block: Block| Some((digest_of(block.cid())?, block.into_bytes().into()));
        Ok(blocks.into_iter().filter_map(hashed).collect())
    }
}

async fn ask_gateway(
    client: &Client,
    url: &GatewayUrl,
    cid: &Cid,
) -> Result<Option<Block>, FetchError> {
    let mut failures = 0;
    let mut backoff = Backoff::new(GATEWAY_PAUSE_MIN, GATEWAY_PAUSE_MAX);
    loop {
        let pause = match client.fetch(url, cid).await {
            Err(FetchError::Missing) => return Ok(None),
            Err(FetchError::Busy(pause)) if failures < BUSY_RETRIES => pause,
            Err(FetchError::Failed(_)) if failures < GATEWAY_RETRIES => Duration::ZERO,
            block => return block.map(Some),
        };
        tokio::time::sleep(pause.max(backoff.next_delay())).await;
        failures += 1;
    }
}
