//! Measures `prune` on a simulated home: `prune [SEGMENTS]`.
//!
//! Two snapshots share 90 % of small segments. One is forgotten, so that every tenth segment can be deleted. Prints the
//! seconds and the peak memory of a prune that rewrites no pack, in a process of its own.

use std::{env, error::Error, fs, path::Path, process::Command, time::Instant};

use cid::Cid;
use protocol::{
    block::{Block, CODEC_DAG_PB, raw_cid, sha256},
    capsule::Mode,
    content::ContentHash,
    list::Segment,
    unixfs::{Entry, Node},
};
use snapshot::{
    catalog::{
        self, SnapshotRecord,
        reuse::{self, ChunkRecord, SegmentRange, SegmentRecord},
    },
    progress::Progress,
    prune::{self, PruneOptions},
};
use store::Store;

const PER_DIRECTORY: usize = 512;

fn main() -> Result<(), Box<dyn Error>> {
    let count = match &env::args().skip(1).collect::<Vec<_>>()[..] {
        [] => 3_000_000,
        [count] => count.parse()?,
        [option, home] if option == "--home" => return measure(home.as_ref()),
        _ => return Err("usage: prune [SEGMENTS]".into()),
    };
    let home = tempfile::tempdir()?;
    fill(home.path(), count)?;
    let status = Command::new(env::current_exe()?)
        .arg("--home")
        .arg(home.path())
        .status()?;
    Ok(status.success().then_some(()).ok_or("the prune failed")?)
}

fn fill(home: &Path, count: usize) -> Result<(), Box<dyn Error>> {
    let store = Store::open(home, "benchmark")?;
    // The index fills much faster in the order of its keys.
    let mut segments: Vec<_> = (0..count)
        .map(|seed| (sha256(&content(seed)), seed))
        .collect();
    segments.sort_unstable();
    let mut snapshots: [Vec<Entry>; 2] = Default::default();
    let mut open: [Vec<Entry>; 2] = Default::default();
    for (number, &(_, seed)) in segments.iter().enumerate() {
        let cid = put_segment(&store, content(seed))?;
        // As in a real home, the order of the chunks differs from that of their segments.
        let range = SegmentRange {
            block: segments[seed].0,
            offset: 0,
            len: 100,
        };
        let chunk = ChunkRecord {
            content: ContentHash::default(),
            rows: 0,
            ranges: vec![range],
        };
        reuse::set_chunk(&store, &(number as u128).to_be_bytes(), &chunk)?;
        for (snapshot, entries) in open.iter_mut().enumerate() {
            if snapshot == 0 || number % 10 > 0 {
                entries.push(entry(entries.len(), cid));
            }
            if entries.len() == PER_DIRECTORY || number + 1 == count {
                let directory = put_directory(&store, std::mem::take(entries))?;
                snapshots[snapshot].push(entry(snapshots[snapshot].len(), directory));
            }
        }
    }
    for (number, directories) in snapshots.into_iter().enumerate() {
        let root = put_directory(&store, directories)?;
        catalog::set_snapshot(&store, &root, &record())?;
        if number == 0 {
            catalog::remove_snapshot(&store, &root)?;
        }
    }
    Ok(store.commit()?)
}

#[expect(clippy::print_stdout, reason = "the measurement is the output")]
fn measure(home: &Path) -> Result<(), Box<dyn Error>> {
    let began = Instant::now();
    let store = Store::open(home, "benchmark")?;
    let opening = began.elapsed().as_secs_f64();
    let before = memory()?;
    let options = PruneOptions {
        max_unused: 1.0,
        removes_leftovers: false,
    };
    let pruned = prune::prune(&store, options, &|_| Ok(Vec::new()), &Progress::default())?;
    let seconds = began.elapsed().as_secs_f64();
    println!(
        "{} blocks deleted: {seconds:.1} s, {} MiB; of that, opening the store: {opening:.1} s, {before} MiB",
        pruned.blocks,
        memory()?
    );
    Ok(())
}

fn content(seed: usize) -> Vec<u8> {
    seed.to_le_bytes().repeat(12)
}

fn put_segment(store: &Store, bytes: Vec<u8>) -> Result<Cid, Box<dyn Error>> {
    let hash = sha256(&bytes);
    let cid = raw_cid(&hash);
    let record = SegmentRecord {
        segment: Segment {
            block: hash,
            hash,
            len: 100,
        },
        sealed_len: 100,
        epoch: 1,
        source: 1,
        used: 100,
        unused_since: 0,
        fingerprints: [0; 32],
    };
    reuse::put_segment(store, Block::verify(cid, bytes)?, &record)?;
    Ok(cid)
}

fn entry(number: usize, cid: Cid) -> Entry {
    let name = format!("{number:08}");
    Entry {
        name,
        cid,
        tsize: 100,
    }
}

fn put_directory(store: &Store, entries: Vec<Entry>) -> Result<Cid, Box<dyn Error>> {
    let bytes = Node::Directory(entries).encode().ok_or("too large")?;
    let hash = raw_cid(&sha256(&bytes)).hash().to_owned();
    let cid = Cid::new_v1(CODEC_DAG_PB, hash);
    store.put(Block::verify(cid, bytes)?)?;
    Ok(cid)
}

fn record() -> SnapshotRecord {
    SnapshotRecord::new("", Mode::Portable, 1)
}

/// Returns the maximum resident memory so far.
fn memory() -> Result<u64, Box<dyn Error>> {
    let status = fs::read_to_string("/proc/self/status")?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kib = line.and_then(|line| line.trim().strip_suffix(" kB"));
    Ok(kib.ok_or("no VmHWM")?.parse::<u64>()? >> 10)
}
