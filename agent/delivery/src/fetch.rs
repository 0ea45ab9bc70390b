//! Fetches the blocks of a delivery that a home lacks, and the files that the log names. Verifies all by their hashes.

use std::{collections::HashSet, path::Path, sync::atomic::Ordering};

use cid::Cid;
use network::links;
use persons::ErasureList;
use protocol::{
    block::{Block, CODEC_DAG_PB},
    snapshot::DIRECTORIES_MAX,
};
use snapshot::{catalog, clock, home::Home, listing, progress::Progress};
use store::Store;
use tlog::statement::stored::digest;

use crate::{
    Contents, DeliveryError,
    client::{Client, unexpected},
    files,
    format::wire::{Answer, Ask, BLOCKS_MAX},
    periods::time,
    rules::Delivery,
    subscription::kept_contents,
};

/// Maximum size of a file in bytes.
const FILE_SIZE_MAX: u64 = 256 << 20;
/// Number of received bytes after which the store commits.
const COMMIT_EVERY: u64 = 16 << 20;

const NOT_A_SNAPSHOT: DeliveryError = DeliveryError::Invalid("a delivery that is not a snapshot");

/// Blocks that came over the network.
#[derive(Clone, Copy, Debug, Default)]
pub struct Fetched {
    pub blocks: u64,
    pub bytes: u64,
}

/// Fetches a snapshot and the list of its tables, and lists the snapshot. After an error, the store keeps the blocks that have arrived.
///
/// Until a key opens its manifest, it has the date in the log. By its arrival, the rules would take a backlog for the data of one day.
pub fn snapshot(
    client: &Client,
    home: &Path,
    store: &Store,
    delivery: &Delivery,
    progress: &Progress,
) -> Result<(Fetched, Contents), DeliveryError> {
    let root = delivery.root;
    let created = time(delivery.time_ms.min(clock::now_ms())).to_string();
    catalog::begin_pull(store, &root)?;
    let fetched = blocks(client, store, root, progress);
    store.commit()?;
    let fetched = fetched?;
    // Without the list, it gets no place in its series, and an old delivery would pass for the latest snapshot.
    let contents = contents(client, home, &delivery.contents)?;
    match listing::list_if_complete(store, &root, &created, &progress.uncounted())? {
        None => Ok((fetched, contents)),
        Some(_) => Err(NOT_A_SNAPSHOT),
    }
}

/// Returns the list of the tables of a delivery, from the home or else from the server.
pub fn contents(client: &Client, home: &Path, digest: &Cid) -> Result<Contents, DeliveryError> {
    file(client, home, digest)?;
    kept_contents(home, digest)?.ok_or(DeliveryError::Invalid("a malformed list of tables"))
}

/// Adds a list of erasures to that of the home. Returns the number of new erasures.
pub fn erasures(client: &Client, home: &Home, digest: &Cid) -> Result<usize, DeliveryError> {
    file(client, home.path(), digest)?;
    let list = files::kept(home.path(), digest)?.and_then(|bytes| ErasureList::parse(&bytes));
    let list = list.ok_or(DeliveryError::Invalid("a malformed list of erasures"))?;
    let before = ErasureList::of_home(home)?.map_or(0, |list| list.count());
    Ok(list.add_to(home)?.count().saturating_sub(before))
}

/// Makes sure that the home has a file, and returns its path.
pub fn file(
    client: &Client,
    home: &Path,
    digest: &Cid,
) -> Result<std::path::PathBuf, DeliveryError> {
    let path = files::kept_path(home, digest);
    if files::kept(home, digest)?.is_none() || client.must_bring(digest)? {
        files::write(&path, &download(client, digest)?)?;
        client.note_brought(&[*digest])?;
    }
    Ok(path)
}

/// Deletes a file that a later one has replaced.
pub fn discard(home: &Path, digest: &Cid) -> Result<(), DeliveryError> {
    files::remove(&files::kept_path(home, digest))
}

fn download(client: &Client, wanted: &Cid) -> Result<Vec<u8>, DeliveryError> {
    let mut bytes = Vec::new();
    loop {
        let (digest, offset) = (*wanted, bytes.len() as u64);
        let Answer::File { size, part } = client.ask(Ask::File { digest, offset })? else {
            return Err(unexpected());
        };
        bytes.extend_from_slice(&part);
        if part.is_empty() || size > FILE_SIZE_MAX || bytes.len() as u64 >= size {
            break;
        }
    }
    (digest(&bytes) == *wanted)
        .then_some(bytes)
        .ok_or(DeliveryError::Invalid(
            "a file that does not match its digest",
        ))
}

fn blocks(
    client: &Client,
    store: &Store,
    root: Cid,
    progress: &Progress,
) -> Result<Fetched, DeliveryError> {
    let (mut found, mut missing, mut nodes) = (vec![root], Vec::new(), HashSet::new());
    let (mut fetched, mut committed) = (Fetched::default(), 0);
    loop {
        while missing.len() < BLOCKS_MAX
            && let Some(cid) = found.pop()
        {
            let is_node = cid.codec() == CODEC_DAG_PB;
            if missing.contains(&cid) || (is_node && !nodes.insert(cid)) {
                continue;
            }
            if nodes.len() as u64 > DIRECTORIES_MAX {
                return Err(NOT_A_SNAPSHOT);
            }
            if !catalog::contains_undamaged(store, &cid)? || client.must_bring(&cid)? {
                missing.push(cid);
            } else if is_node {
                match store.get(&cid)?.and_then(|block| block.verify().ok()) {
                    Some(node) => found.extend(linked(&node)?),
                    None => missing.push(cid),
                }
            }
        }
        if missing.is_empty() {
            return Ok(fetched);
        }
        let cids = missing.clone();
        let blocks = match client.ask(Ask::Blocks { root, cids })? {
            Answer::Blocks(blocks) if (1..=missing.len()).contains(&blocks.len()) => blocks,
            _ => return Err(unexpected()),
        };
        let arrived = Vec::from_iter(missing.drain(..blocks.len()));
        for (&cid, bytes) in arrived.iter().zip(blocks) {
            let len = bytes.len() as u64;
            let block = Block::verify(cid, bytes.into_vec())
                .map_err(|_| DeliveryError::Invalid("a block that does not match its CID"))?;
            found.extend(linked(&block)?);
            store.put_checked(block)?;
            (fetched.blocks, fetched.bytes) = (fetched.blocks + 1, fetched.bytes + len);
            progress.bytes_read.fetch_add(len, Ordering::Relaxed);
        }
        client.note_brought(&arrived)?;
        if fetched.bytes - committed >= COMMIT_EVERY {
            store.commit()?;
            committed = fetched.bytes;
        }
    }
}

fn linked(block: &Block) -> Result<impl Iterator<Item = Cid> + use<>, DeliveryError> {
    let links = links::links(block).map_err(|_| NOT_A_SNAPSHOT)?;
    Ok(links.into_iter().rev().map(|link| link.cid))
}
