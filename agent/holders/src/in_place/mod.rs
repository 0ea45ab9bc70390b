//! Reads snapshots at their holders, block by block, without a store.
//!
//! Each block is hashed as it arrives, and is known only by this digest. So no holder can make a reader see wrong bytes.
//! Announced blocks are fetched ahead, with one thread for each request. If that fails, the reader asks again itself, and
//! gets the error.

mod disk;
mod failover;
mod memory;
mod source;

use std::{
    collections::{HashSet, VecDeque},
    fmt,
    sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock},
    thread,
    time::Duration,
};

use bytes::Bytes;
use cid::Cid;
use protocol::block::{UnverifiedBlock, digest_of};
use snapshot::{
    blocks::{Blocks, BlocksError},
    progress::Progress,
};

use self::memory::MemoryCache;
pub use self::{disk::DiskCache, failover::NamedSource, source::Source};

/// Maximum number of requests ahead of the readers.
const REQUESTS_MAX: usize = 32;
/// Maximum size in bytes of these requests, and of the blocks that wait for a reader.
const AHEAD_BYTES_MAX: u64 = 24 << 20;
/// Maximum number of requests that wait for room. Further ones replace the oldest.
const QUEUE_LEN_MAX: usize = 512;
/// Time without progress after which a bucket is given up, if another holder follows it.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(20);

/// SHA-256 hash of a block.
type Digest = [u8; 32];

/// Holders with a common cache. Dropping it ends the reading ahead.
pub struct Reader(Arc<Shared>);

/// Blocks of some snapshots that the holders of a [`Reader`] have offered.
#[derive(Clone)]
pub struct PlaceBlocks {
    shared: Arc<Shared>,
    roots: Arc<[Cid]>,
}

struct Shared {
    holders: Vec<NamedSource>,
    disk: OnceLock<DiskCache>,
    progress: Progress,
    state: Mutex<State>,
    ended: Condvar,
}

#[derive(Default)]
struct State {
    cache: MemoryCache,
    queue: VecDeque<Request>,
    /// Blocks of the running requests.
    requested: HashSet<Digest>,
    running: usize,
    running_bytes: u64,
}

#[derive(Clone)]
struct Request {
    roots: Arc<[Cid]>,
    cids: Vec<Cid>,
    bytes: u64,
}

impl Reader {
    /// Uses holders in this order.
    #[must_use]
    pub fn new(holders: Vec<NamedSource>, progress: &Progress) -> Self {
        for holder in holders.iter().rev().skip(1) {
            if let Source::Packs(packs) = &holder.source {
                packs.set_timeout(FAILOVER_TIMEOUT);
            }
        }
        Self(Arc::new(Shared {
            holders,
            disk: OnceLock::new(),
            progress: progress.uncounted(),
            state: Mutex::default(),
            ended: Condvar::new(),
        }))
    }

    #[must_use]
    pub fn holders(&self) -> &[NamedSource] {
        &self.0.holders
    }

    /// Also keeps blocks on a disk from now on. Only the first call has an effect.
    pub fn use_cache(&self, cache: DiskCache) {
        self.0.disk.get_or_init(|| cache);
    }

    #[must_use]
    pub fn blocks(&self, roots: &[Cid]) -> PlaceBlocks {
        PlaceBlocks {
            shared: self.0.clone(),
            roots: roots.into(),
        }
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        self.0.state().queue.clear();
    }
}

impl Blocks for PlaceBlocks {
    fn block(&self, cid: &Cid) -> Result<Option<UnverifiedBlock>, BlocksError> {
        let bytes = self.read(cid)?;
        Ok(bytes.map(|bytes| UnverifiedBlock {
            cid: *cid,
            bytes: bytes.to_vec(),
        }))
    }

    fn prefetch(&self, cids: &[Cid]) {
        let Self { shared, roots } = self;
        let (mut cids, mut seen) = (cids.to_vec(), HashSet::new());
        let is_on_disk = |cid: &Cid| {
            shared
                .disk
                .get()
                .is_some_and(|disk| disk.contains(&digest(cid)))
        };
        cids.retain(|cid| seen.insert(*cid) && !is_on_disk(cid) && shared.state().lacks(cid));
        let ranked = failover::ranked(&shared.holders, roots);
        let Some(holder) = ranked.first().filter(|holder| holder.check().is_ok()) else {
            return;
        };
        let Ok(groups) = holder
            .source
            .group(roots, &cids)
            .map_err(|error| holder.fail(&error))
        else {
            return;
        };
        let mut state = shared.state();
        for (cids, bytes) in groups {
            if state.queue.len() == QUEUE_LEN_MAX {
                state.queue.pop_front();
            }
            let roots = roots.clone();
            state.queue.push_back(Request { roots, cids, bytes });
        }
        shared.start_requests(&mut state);
    }

    fn is_distant(&self) -> bool {
        true
    }

    fn is_checked(&self) -> bool {
        true
    }
}

impl PlaceBlocks {
    fn read(&self, cid: &Cid) -> Result<Option<Bytes>, BlocksError> {
        let (shared, wanted) = (&self.shared, digest(cid));
        let waited = shared
            .ended
            .wait_while(shared.state(), |state| state.requested.contains(&wanted));
        let mut state = waited.expect("no panic while it is held");
        if let Some(bytes) = state.cache.read(&wanted) {
            shared.start_requests(&mut state);
            return Ok(Some(bytes));
        }
        // Other readers may have taken all the room, and may be gone.
        state.cache.expire();
        for waiting in &mut state.queue {
            waiting.cids.retain(|other| other != cid);
        }
        let request = Request {
            roots: self.roots.clone(),
            cids: vec![*cid],
            bytes: 0,
        };
        state.begin(&request);
        shared.start_requests(&mut state);
        drop(state);
        let found = match shared.disk.get().and_then(|disk| disk.read(&wanted)) {
            Some(bytes) => Ok(vec![(wanted, bytes)]),
            None => shared.fetch(&request),
        };
        shared.end(&request, found.as_deref().unwrap_or_default(), false);
        Ok(found?
            .into_iter()
            .find_map(|(digest, bytes)| (digest == wanted).then_some(bytes)))
    }
}

impl fmt::Debug for PlaceBlocks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("PlaceBlocks").field(&self.roots).finish()
    }
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no panic while it is held")
    }

    /// Starts the waiting requests for which there is room.
    fn start_requests(self: &Arc<Self>, state: &mut State) {
        while state.running < REQUESTS_MAX
            && state.running_bytes + state.cache.ahead_bytes < AHEAD_BYTES_MAX
            && let Some(mut request) = state.queue.pop_front()
        {
            request.cids.retain(|cid| state.lacks(cid));
            let (shared, own) = (self.clone(), request.clone());
            let run = move || shared.end(&own, &shared.fetch(&own).unwrap_or_default(), true);
            // The thread cannot end its request before the caller unlocks the state.
            if !request.cids.is_empty()
                && thread::Builder::new()
                    .name("read ahead".into())
                    .spawn(run)
                    .is_ok()
            {
                state.begin(&request);
            }
        }
    }

    fn fetch(&self, request: &Request) -> Result<Vec<(Digest, Bytes)>, BlocksError> {
        let found = failover::fetch(&self.holders, &request.roots, &request.cids, &self.progress)?;
        if let Some(disk) = self.disk.get() {
            for (digest, bytes) in &found {
                disk.write(digest, bytes);
            }
        }
        Ok(found)
    }

    fn end(self: &Arc<Self>, request: &Request, found: &[(Digest, Bytes)], is_ahead: bool) {
        let wanted: HashSet<Digest> = request.cids.iter().map(digest).collect();
        let mut state = self.state();
        for (digest, bytes) in found {
            state
                .cache
                .insert(*digest, bytes.clone(), is_ahead && wanted.contains(digest));
        }
        state.requested.retain(|digest| !wanted.contains(digest));
        state.running -= 1;
        state.running_bytes -= request.bytes;
        self.start_requests(&mut state);
        self.ended.notify_all();
    }
}

impl State {
    fn lacks(&self, cid: &Cid) -> bool {
        !self.cache.contains(&digest(cid)) && !self.requested.contains(&digest(cid))
    }

    fn begin(&mut self, request: &Request) {
        self.requested.extend(request.cids.iter().map(digest));
        self.running += 1;
        self.running_bytes += request.bytes;
    }
}

/// Returns the digest in a CID. For another hash function than SHA-256, returns a digest that no block has.
fn digest(cid: &Cid) -> Digest {
    digest_of(cid).unwrap_or_default()
}
