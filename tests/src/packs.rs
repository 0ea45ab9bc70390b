//! Reads the packs of a home directly, as CAR files, to check them independently of the index.

use std::{
    cell::RefCell,
    collections::{BTreeMap, HashSet},
    fs::{self, File},
    io::BufReader,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

use cid::Cid;
use protocol::{
    block::{check, raw_cid},
    car::Reader,
    snapshot::{Object, Visit, walk},
};
use snapshot::{
    blocks::{Blocks, BlocksError},
    catalog,
};
use store::{Store, Table};

/// Position of a block in a pack.
#[derive(Clone, Debug)]
pub struct BlockLocation {
    pub cid: Cid,
    pub pack: PathBuf,
    /// Offset of the first byte of the block.
    pub offset: u64,
    /// Length of the block in bytes.
    pub len: u64,
}

impl BlockLocation {
    /// Flips a bit in the middle of the block. A second call repairs the block.
    pub fn flip_bit(&self) {
        let file = File::options().read(true).write(true).open(&self.pack);
        let file = file.expect("opens");
        let middle = self.offset + self.len / 2;
        let mut byte = [0];
        file.read_exact_at(&mut byte, middle).expect("reads");
        file.write_all_at(&[byte[0] ^ 1], middle).expect("writes");
    }
}

/// Damages the largest block of a CAR file. In a snapshot of more than 100 kB, that block is a segment.
///
/// The layout depends on random keys, so a fixed offset can hit a header or fingerprints, which no snapshot needs.
pub fn damage_largest_block(car: &Path) {
    let largest = blocks_in_car(car).into_iter().max_by_key(|block| block.len);
    largest.expect("a block").flip_bit();
}

/// Returns all blocks in all packs of a home, in order, including duplicates.
#[must_use]
pub fn blocks(home: &Path) -> Vec<BlockLocation> {
    let mut packs: Vec<PathBuf> = fs::read_dir(home.join("packs"))
        .expect("packs")
        .map(|entry| entry.expect("an entry").path())
        .collect();
    packs.sort();
    packs.iter().flat_map(|pack| blocks_in_car(pack)).collect()
}

/// Returns all blocks in a CAR file.
#[must_use]
pub fn blocks_in_car(path: &Path) -> Vec<BlockLocation> {
    let file = File::open(path).expect("opens");
    let mut reader = Reader::new(BufReader::new(file)).expect("begins as a CAR");
    let mut found = Vec::new();
    while let Some(block) = reader.next_unverified().expect("whole sections") {
        let len = block.bytes.len() as u64;
        found.push(BlockLocation {
            cid: block.cid,
            pack: path.to_owned(),
            offset: reader.offset() - len,
            len,
        });
    }
    found
}

/// Returns the number of undamaged blocks in the first pack, including uncommitted ones.
#[must_use]
pub fn count_undamaged_blocks(home: &Path) -> u64 {
    let Ok(file) = File::open(home.join("packs/00000000.car")) else {
        return 0;
    };
    let mut reader = Reader::new(BufReader::new(file)).expect("begins as a CAR");
    let mut count = 0;
    while let Ok(Some(block)) = reader.next_unverified() {
        count += u64::from(block.verify().is_ok());
    }
    count
}

/// Returns the total size of all pack files in bytes, including uncommitted data.
#[must_use]
pub fn size(home: &Path) -> u64 {
    let len = |entry: fs::DirEntry| entry.metadata().map_or(0, |metadata| metadata.len());
    fs::read_dir(home.join("packs")).map_or(0, |packs| packs.flatten().map(len).sum())
}

/// Checks that all blocks of all listed snapshots are present and undamaged, and returns the roots.
#[must_use]
pub fn check_listed(store: &Store) -> Vec<Cid> {
    let mut seen: HashSet<[u8; 32]> = HashSet::new();
    let listed = catalog::snapshots(store).expect("lists");
    for (root, _) in &listed {
        each_object(store, root, &mut |object| {
            if seen.insert(object.block) {
                let block = store.get(&object.cid()).expect("reads").expect("is there");
                check_once(&object.cid(), &block.bytes);
                assert_eq!(block.bytes.len(), object.len as usize);
            }
        });
    }
    listed.into_iter().map(|(root, _)| root).collect()
}

/// Checks bytes against their CID, unless the same bytes have passed before. BLAKE3 recognises them much faster than SHA-256.
fn check_once(cid: &Cid, bytes: &[u8]) {
    thread_local!(static PASSED: RefCell<HashSet<(Cid, blake3::Hash)>> = RefCell::default());
    if PASSED.with_borrow_mut(|passed| passed.insert((*cid, blake3::hash(bytes)))) {
        check(cid, bytes).expect("matches its CID");
    }
}

/// Walks a snapshot, calls `take` for each encrypted object, and returns the CIDs of its public blocks.
pub fn each_object(blocks: &dyn Blocks, root: &Cid, take: &mut dyn FnMut(&Object)) -> Vec<Cid> {
    let mut public = Vec::new();
    walk(root, &mut |cid| blocks.block(cid), &mut |visit| {
        match visit {
            Visit::Public { block, .. } => public.push(*block.cid()),
            Visit::Object(object) => take(&object),
            Visit::Damage(damage) => panic!("{damage:?}"),
        }
        Ok::<(), BlocksError>(())
    })
    .expect("walks");
    public
}

/// Counts the blocks, by codec, that belong to no snapshot and no recorded segment.
#[must_use]
pub fn count_unreferenced_blocks(home: &Path) -> BTreeMap<u64, usize> {
    let store = Store::open(home, "a test").expect("the store opens");
    let mut unnamed = HashSet::new();
    for place in blocks(home) {
        assert!(unnamed.insert(place.cid), "{} is stored twice", place.cid);
    }
    let durable = store.blocks().expect("reads").count;
    assert_eq!(durable, unnamed.len() as u64, "blocks that the index has");
    for entry in store.scan(Table::Segments) {
        let (key, _) = entry.expect("reads");
        let key = key.as_slice().try_into().expect("32 bytes");
        let kept = catalog::reuse::segment(&store, &key)
            .expect("reads")
            .expect("is there");
        unnamed.remove(&kept.segment.cid());
        unnamed.remove(&raw_cid(&kept.fingerprints));
    }
    for (root, _) in catalog::snapshots(&store).expect("lists") {
        let mut named = Vec::new();
        named.extend(each_object(&store, &root, &mut |_| {}));
        unnamed.retain(|cid| !named.contains(cid));
    }
    let mut by_codec = BTreeMap::new();
    for cid in unnamed {
        *by_codec.entry(cid.codec()).or_default() += 1;
    }
    by_codec
}
