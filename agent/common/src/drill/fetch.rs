//! Fetches a snapshot into the empty store of a drill: from the home, files and added holders first, then from the network.

use std::path::Path;

use cid::Cid;
use holders::{
    copies::{self, Address, CopyError, Settings, place_of},
    pull::{PullReport, PullRequest, Scope},
    puller::{Puller, PullerError},
};
use libp2p_identity::Keypair;
use network::{
    node::{Dht, Listen, NodeOptions},
    redirects::Redirects,
};
use protocol::block::Block;
use snapshot::{
    blocks::{Blocks, BlocksError, CarFile, arrivals::Arrivals, folder::SnapshotFolder},
    places::{HOME, Places},
    progress::Progress,
    transfer::{self, Check, TransferError},
};
use store::{Store, WaitLimit};

use super::{Added, Drill, DrillError, Holder, HolderShare, HomePart, Request};

/// Number of staged bytes after which they are committed.
const COMMIT_EVERY: u64 = 64 << 20;

/// Asks one holder after the other for the blocks that are still missing. Records holders and connections in `drill`.
pub(super) fn fetch(
    request: &Request<'_>,
    directory: &Path,
    drill: &mut Drill,
) -> Result<(), DrillError> {
    let (root, places) = (request.root, request.places);
    let mut wanted = PullRequest {
        root,
        peers: Vec::new(),
        gateways: Vec::new(),
        // Another server could be a holder that the drill blocks.
        redirects: Redirects::SameServer,
    };
    let mut failure = DrillError::NoHolder;
    let store = Store::open(directory, "drill")?;
    for holder in &request.holders {
        let (name, path) = match holder {
            Holder::Home(path) => (HOME.into(), path),
            Holder::File(path) => (path.to_string_lossy(), path),
            Holder::Peer(address) => {
                wanted.peers.push(address.clone());
                continue;
            }
            Holder::Gateway(url) => {
                wanted.gateways.push(url.clone());
                continue;
            }
            Holder::Added(added) => match fetch_added(request, added, &store, drill) {
                Ok(()) => return Ok(()),
                Err(cause) => {
                    let (name, cause) = (added.name.to_string(), Box::new(cause));
                    failure = DrillError::Holder { name, cause };
                    continue;
                }
            },
        };
        let mut bytes = 0;
        let is_home = matches!(holder, Holder::Home(_));
        let copied = copy(path, is_home, &root, &store, &mut bytes, request.progress);
        store.commit()?;
        drill.holders.push(share(&name, bytes, places));
        match copied {
            Ok(()) => return Ok(()),
            // A holder without the root has no copy, which is no damage.
            Err(DrillError::Transfer(TransferError::Damaged { cid, .. })) if cid == root => {}
            Err(error) => failure = error,
        }
    }
    drop(store);
    if wanted.peers.is_empty() && wanted.gateways.is_empty() {
        return Err(failure);
    }
    let peers = wanted.peers.iter().map(ToString::to_string);
    drill.connections.extend(peers);
    let gateways = wanted.gateways.iter().map(ToString::to_string);
    drill.connections.extend(gateways);
    let report = pull(request, directory, wanted, &drill.began).map_err(DrillError::Pull)?;
    let shares = report.peers.iter();
    let shares = shares.map(|one| share(&one.peer, one.bytes, places));
    drill.holders.extend(shares);
    Ok(())
}

/// Fetches the missing blocks from a holder of the home.
fn fetch_added(
    request: &Request<'_>,
    added: &Added,
    store: &Store,
    drill: &mut Drill,
) -> Result<(), CopyError> {
    let caller = request.caller.expect("only a home has added holders");
    let (address, before) = (added.address.in_log(), store.blocks()?.size_bytes);
    if !matches!(added.address, Address::Directory(_)) {
        let connection = added.endpoint.as_ref().unwrap_or(&address);
        drill.connections.push(connection.clone());
    }
    let settings = Settings::find(caller.home.path(), &added.name)?;
    let fetched = copies::connect(caller, &settings)?.fetch(&request.root, store);
    let bytes = store.blocks()?.size_bytes.saturating_sub(before);
    drill.holders.push(share(&address, bytes, request.places));
    if bytes > 0 && matches!(added.address, Address::Peer(_)) {
        drill.from_home = vec![HomePart::NodeKey];
    }
    fetched.map(drop)
}

/// Copies the missing blocks from a home, a folder or a CAR file, up to the first damage. Counts them in `bytes`.
fn copy(
    path: &Path,
    is_home: bool,
    root: &Cid,
    store: &Store,
    bytes: &mut u64,
    progress: &Progress,
) -> Result<(), DrillError> {
    let home = is_home.then(|| Store::open_read(path, "drill"));
    let home = home.transpose()?;
    let _held = home.as_ref().map(|home| home.hold(root));
    let blocks: &dyn Blocks = match &home {
        Some(home) => home,
        None if path.is_dir() => &SnapshotFolder::open(path).map_err(BlocksError::from)?,
        None => &CarFile::open(path)?,
    };
    let is_missing = |cid: &Cid| !store.contains(cid).unwrap_or(false);
    let take = |cid: &Cid, block: &[u8]| {
        let verified = Block::verify(*cid, block.to_vec());
        store.put(verified.map_err(|error| TransferError::Damaged {
            path: path.display().to_string(),
            cid: *cid,
            reason: error.to_string(),
        })?)?;
        let before = std::mem::replace(bytes, *bytes + block.len() as u64);
        if before / COMMIT_EVERY != *bytes / COMMIT_EVERY {
            store.commit()?;
        }
        Ok(())
    };
    transfer::for_each_unique_block(blocks, root, Check::Checksum, &is_missing, progress, take)?;
    Ok(())
}

/// Pulls with a node that connects to the named addresses only: it does not listen, and looks for no other peers.
fn pull(
    request: &Request<'_>,
    directory: &Path,
    wanted: PullRequest,
    now: &str,
) -> Result<PullReport, PullerError> {
    let options = NodeOptions {
        listen: Listen::Nowhere,
        dht: Dht::Off,
        mdns: false,
        private: request.swarm_key.clone(),
        ..NodeOptions::default()
    };
    let key = request
        .node
        .map_or_else(Keypair::generate_ed25519, |home| home.node_key().clone());
    let puller = Puller::in_directory(directory, &key, &options, wanted, &WaitLimit::default())?;
    puller.pull(&Scope::Whole, now, &Arrivals::default(), request.progress)
}

fn share(holder: &str, bytes: u64, places: &Places) -> HolderShare {
    let place = place_of(places, holder);
    let price = place.and_then(|place| place.price_per_gb);
    HolderShare {
        holder: holder.to_owned(),
        bytes,
        place: place.map(|place| place.name.clone()),
        price_per_gb: price.map(|price| price.to_string()),
        currency: place.and_then(|place| place.currency.clone()),
        cost: price.map(|price| format!("{:.4}", price * bytes as f64 / 1e9)),
    }
}
