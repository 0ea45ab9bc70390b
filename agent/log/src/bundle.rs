//! Bundles for auditors: a part of a log with its proofs in one file.

use std::{
    fs::File,
    io::{self, BufReader, Read, Write},
    ops::RangeInclusive,
    path::{Path, PathBuf},
    thread,
};

use cid::Cid;
use protocol::{
    block::{Block, CODEC_DAG_CBOR},
    car::{self, CarError},
    log::{
        bundle::{self, BUNDLE_ENTRIES_MAX, Bundle, BundleError, TrustedKeys, VerifiedBundle},
        chain::{read_ahead, read_all_ahead},
        checkpoint::UnverifiedCheckpoint,
        detail::Disclosure,
        entry::{Action, EntryError, EntryFields, UnverifiedEntry},
        tree::{prove_inclusion, prove_range},
    },
    note::PublicKey,
};
use snapshot::{clock, home::Home, keys::Identities};
use store::{StoreError, log::LogReader};

use super::{
    LogError, bundled_times,
    details::{self, DetailsError, SealedDetails},
    excerpt::Excerpt,
    paths::own_dir,
    state::key_history,
    verify::ordered_pool::OrderedPool,
    witness_journal,
};

/// Maximum size of a bundle file in bytes.
const FILE_SIZE_MAX: u64 = 2 << 30;
/// Number of entries that a thread processes at a time.
const PART_ENTRIES: u64 = 256;

/// Error when a bundle is written or verified.
#[derive(Debug, thiserror::Error)]
pub enum BundleFileError {
    #[error(transparent)]
    Log(#[from] LogError),
    /// The range is empty, too long, or beyond the end of the log.
    #[error(
        "cannot bundle entries {first} to {last}: the log has {size} entries, and a bundle at most {BUNDLE_ENTRIES_MAX}"
    )]
    Range { first: u64, last: u64, size: u64 },
    /// The content of the bundle is invalid.
    #[error(transparent)]
    Bundle(#[from] BundleError),
    #[error(transparent)]
    Details(#[from] DetailsError),
    #[error("cannot write the bundle")]
    Write(#[source] io::Error),
    #[error("cannot read {}", path.display())]
    Read {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    /// The file is not a CAR, or a block is damaged.
    #[error("the bundle is damaged")]
    Car(#[from] CarError),
    /// The block does not belong at this position.
    #[error("unexpected block {number} in the bundle: {cid}")]
    Block {
        /// Index of the block, starting at 0.
        number: u64,
        cid: Cid,
    },
    #[error("block {number} of the bundle is not a valid entry")]
    Entry {
        /// Index of the block, starting at 0.
        number: u64,
        #[source]
        reason: EntryError,
    },
    #[error("the bundle is truncated: {found} of {expected} blocks")]
    CutOff {
        /// Number of blocks according to the root.
        expected: u64,
        /// Number of blocks in the file.
        found: u64,
    },
}

impl From<StoreError> for BundleFileError {
    fn from(error: StoreError) -> Self {
        Self::Log(error.into())
    }
}

/// Additional content of a bundle.
#[derive(Debug, Default)]
pub struct Inclusions<'a> {
    /// Home that contains the details, and the key that signs the time.
    pub home: Option<&'a Path>,
    /// Directory of the log, which has its earlier cosignatures. The default is the own log of `home`.
    pub directory: Option<&'a Path>,
    /// True to include the sealed details, which auditors can decrypt.
    pub sealed: bool,
    /// Names of the details to disclose, with the identities to decrypt them.
    pub disclose: Option<(&'a [String], &'a Identities)>,
    /// Witness policy.
    pub policy: Option<String>,
    pub forks: Vec<String>,
}

#[derive(Clone, Copy, Debug)]
pub struct WrittenBundle {
    /// Number of blocks with sealed details.
    pub sealed: u64,
    /// Index of the last entry whose first cosignatures did not fit.
    pub times_left_out: Option<u64>,
}

/// Writes a bundle with some entries of a log.
///
/// # Errors
/// The log cannot be read or lacks the entries, or the bundle cannot be written.
pub fn write_bundle(
    reader: &LogReader,
    range: RangeInclusive<u64>,
    with: &Inclusions<'_>,
    out: impl Write,
) -> Result<WrittenBundle, BundleFileError> {
    let size = reader.head().size;
    let (first, last) = (*range.start(), *range.end());
    let count = last.checked_sub(first).map(|more| more + 1);
    let count = count.filter(|count| last < size && *count <= BUNDLE_ENTRIES_MAX);
    let count = count.ok_or(BundleFileError::Range { first, last, size })?;
    let node = |level, index| reader.node(level, index);
    let mut controls = Vec::new();
    let mut blocks = Vec::new();
    for index in reader.marks()? {
        if !range.contains(&index) {
            controls.push((index, prove_inclusion(index, size, node)?));
            let entry = UnverifiedEntry::parse(&reader.entry(index)?);
            blocks.push(entry.map_err(|reason| LogError::Entry { index, reason })?);
        }
    }
    let mut sealed = Vec::new();
    let mut disclosures = Vec::new();
    let kept = match with.home {
        Some(home) if with.sealed || with.disclose.is_some() => Some(SealedDetails::open(home)?),
        _ => None,
    };
    let entries = reader.entries(first..last + 1)?;
    let key = key_history(reader)?.key_at(first).to_owned();
    for (index, entry) in range.clone().zip(read_all_ahead(&entries, Some(key))) {
        let entry = entry.map_err(|reason| LogError::Entry { index, reason })?;
        if let Some(kept) = &kept {
            details_of(&entry, with, kept, &mut sealed, &mut disclosures)?;
        }
        blocks.push(entry);
    }
    let mut bundle = Bundle {
        checkpoint: String::from_utf8_lossy(&reader.head().note).into_owned(),
        first,
        count,
        range: prove_range(first..last + 1, size, node)?,
        controls,
        policy: with.policy.clone(),
        forks: with.forks.clone(),
        disclosures,
        sealed: sealed.len() as u64,
        time: None,
    };
    let times_left_out = attach_times(&mut bundle, &blocks, with)?;
    // Verify the bundle before writing it.
    let verified = bundle::verify(&bundle, blocks.clone(), TrustedKeys::default())?;
    // A home that has lost its key still shows its entries.
    let own_key = |home| crate::signing_key(&Home::open(home).ok()?, &verified.keys).ok();
    if let Some(key) = with.home.filter(|_| last + 1 == size).and_then(own_key) {
        let time_ms = clock::now_ms();
        let signature = key.sign(&verified.time_message(time_ms));
        bundle.time = Some((time_ms, signature.to_vec().into()));
    }
    let root = bundle.block()?;
    let mut car = car::Writer::new(out, &[*root.cid()]).map_err(BundleFileError::Write)?;
    let blocks = blocks.iter().map(UnverifiedEntry::block);
    for block in [root]
        .into_iter()
        .chain(blocks)
        .chain(sealed.iter().cloned())
    {
        car.write(&block).map_err(BundleFileError::Write)?;
    }
    car.finish().map_err(BundleFileError::Write)?;
    Ok(WrittenBundle {
        sealed: bundle.sealed,
        times_left_out,
    })
}

fn attach_times(
    bundle: &mut Bundle,
    entries: &[UnverifiedEntry],
    with: &Inclusions<'_>,
) -> Result<Option<u64>, LogError> {
    let fields = entries.iter().map(UnverifiedEntry::fields_unverified);
    let deliveries = Vec::from_iter(
        fields
            .filter(|one| one.action == Action::DELIVER)
            .map(|one| one.seq),
    );
    let own = with.home.map(own_dir);
    let Some(directory) = with
        .directory
        .or(own.as_deref())
        .filter(|_| !deliveries.is_empty())
    else {
        return Ok(None);
    };
    let cosignatures = witness_journal::cosignatures(directory, bundle.checkpoint.as_bytes())?;
    Ok(bundled_times::attach(bundle, &cosignatures, &deliveries))
}

/// Adds the requested details of an entry. Skips erased ones.
fn details_of(
    entry: &UnverifiedEntry,
    with: &Inclusions<'_>,
    kept: &SealedDetails,
    sealed: &mut Vec<Block>,
    disclosures: &mut Vec<Disclosure>,
) -> Result<(), BundleFileError> {
    let fields = entry.fields_unverified();
    let Some(cid) = &fields.sealed else {
        return Ok(());
    };
    let block = match kept.block(fields.seq, cid) {
        Err(DetailsError::Missing { .. }) => return Ok(()),
        found => found?,
    };
    if let Some((names, identities)) = with.disclose {
        let details = details::open(&block, identities)?;
        let wanted = names.iter();
        disclosures.extend(wanted.filter_map(|name| details.disclose(fields.seq, name)));
    }
    if with.sealed {
        sealed.push(block);
    }
    Ok(())
}

/// Returns true if a file begins like a bundle.
#[must_use]
pub fn is_bundle(start: &[u8]) -> bool {
    car::Reader::new(start)
        .is_ok_and(|car| matches!(car.roots(), [root] if root.codec() == CODEC_DAG_CBOR))
}

/// Reads and verifies a bundle. Returns the proven facts, the root of the bundle, and the sealed details.
///
/// # Errors
/// The file cannot be read, or its content is invalid. Returns the first problem.
pub fn verify_bundle(
    path: &Path,
    trust: TrustedKeys<'_>,
) -> Result<(VerifiedBundle, Bundle, Vec<Block>), BundleFileError> {
    let failed = |cause| BundleFileError::Read {
        path: path.to_owned(),
        cause,
    };
    let file = File::open(path).map_err(failed)?;
    read_bundle(file, trust)
}

/// Reads a bundle that is consistent in itself. The caller compares it with a log.
pub fn read_excerpt(file: impl Read) -> Result<Excerpt, BundleFileError> {
    let (verified, bundle, _) = read_bundle(file, TrustedKeys::default())?;
    Ok(Excerpt::of_bundle(&verified, bundle.first)?)
}

/// Returns the size of the log according to the start of a bundle. Verifies nothing.
#[must_use]
pub fn claimed_log_size(start: &[u8]) -> Option<u64> {
    let root = car::Reader::new(start).ok()?.next_block().ok()??;
    let bundle = Bundle::parse(root.bytes()).ok()?;
    let checkpoint = UnverifiedCheckpoint::parse(bundle.checkpoint.as_bytes()).ok()?;
    Some(checkpoint.checkpoint_unverified().size())
}

fn read_bundle(
    file: impl Read,
    trust: TrustedKeys<'_>,
) -> Result<(VerifiedBundle, Bundle, Vec<Block>), BundleFileError> {
    let mut car = car::Reader::new(BufReader::new(file.take(FILE_SIZE_MAX)))?;
    let first = car.next_block()?;
    let root = first.filter(|block| car.roots() == [*block.cid()]);
    let root = root.ok_or(BundleError::Malformed)?;
    let bundle = Bundle::parse(root.bytes())?;
    let entries = read_entries(&mut car, &bundle)?;
    let expected = entries.len() as u64;
    let mut sealed = Vec::new();
    let mut number = expected;
    while let Some(block) = car.next_block()? {
        number += 1;
        if number > expected + bundle.sealed {
            let cid = *block.cid();
            return Err(BundleFileError::Block { number, cid });
        }
        sealed.push(block);
    }
    if number < expected + bundle.sealed {
        return Err(truncated(&bundle, number));
    }
    let audited = bundle::verify(&bundle, entries, trust)?;
    // The sealed details must belong to entries of the bundle, in their order.
    let mut named = audited.sealed.iter();
    for (block, number) in sealed.iter().zip(expected + 1..) {
        if !named.any(|cid| cid == block.cid()) {
            let cid = *block.cid();
            return Err(BundleFileError::Block { number, cid });
        }
    }
    Ok((audited, bundle, sealed))
}

/// Reads the entries after the root of a bundle: first those that change the log's keys, then those of the
/// range. All cores verify the signatures of the latter.
fn read_entries(
    car: &mut car::Reader<impl Read>,
    bundle: &Bundle,
) -> Result<Vec<UnverifiedEntry>, BundleFileError> {
    let controls = bundle.controls.len() as u64;
    let end = controls + bundle.count;
    let mut entries = read_part(next_part(car, bundle, 1..=controls, None))?;
    let earlier = entries.iter().map(UnverifiedEntry::fields_unverified);
    let mut key = last_key(earlier.take_while(|draft| draft.seq < bundle.first));
    thread::scope(|scope| {
        let mut parts = OrderedPool::start(scope, read_part);
        let mut next = controls + 1;
        while next <= end {
            let last = end.min(next + PART_ENTRIES - 1);
            let part = next_part(car, bundle, next..=last, key);
            next = match part.failed {
                // Report problems in the earlier blocks first.
                Some(_) => end + 1,
                None => last + 1,
            };
            let read = match key {
                Some(_) => parts.push(part),
                // The bundle begins with the first entry of the log, which contains the key.
                None => Some(read_part(part)),
            };
            if let Some(read) = read {
                let read = read?;
                key = last_key(read.iter().map(UnverifiedEntry::fields_unverified)).or(key);
                entries.extend(read);
            }
        }
        while let Some(read) = parts.next() {
            entries.extend(read?);
        }
        Ok(entries)
    })
}

/// Returns the key of a log after some entries, or `None` if they do not change it.
fn last_key<'a>(fields: impl Iterator<Item = &'a EntryFields>) -> Option<PublicKey> {
    let control = fields.filter_map(|fields| fields.control.as_ref()).last()?;
    PublicKey::new(control.key()).ok()
}

/// Consecutive blocks of a bundle with their numbers, and the key of the log before them.
struct Part {
    blocks: Vec<(u64, Block)>,
    key: Option<PublicKey>,
    /// Reason why the part ends early.
    failed: Option<BundleFileError>,
}

fn next_part(
    car: &mut car::Reader<impl Read>,
    bundle: &Bundle,
    numbers: RangeInclusive<u64>,
    key: Option<PublicKey>,
) -> Part {
    let mut part = Part {
        blocks: Vec::new(),
        key,
        failed: None,
    };
    for number in numbers {
        match car.next_block() {
            Ok(Some(block)) => part.blocks.push((number, block)),
            Ok(None) => part.failed = Some(truncated(bundle, number - 1)),
            Err(error) => part.failed = Some(error.into()),
        }
        if part.failed.is_some() {
            break;
        }
    }
    part
}

fn read_part(part: Part) -> Result<Vec<UnverifiedEntry>, BundleFileError> {
    let read = read_ahead(part.blocks.iter().map(|(_, block)| block.bytes()), part.key);
    let mut entries = Vec::with_capacity(part.blocks.len());
    for (entry, (number, block)) in read.zip(&part.blocks) {
        let number = *number;
        let entry = entry.map_err(|reason| BundleFileError::Entry { number, reason })?;
        if entry.cid() != *block.cid() {
            let cid = *block.cid();
            return Err(BundleFileError::Block { number, cid });
        }
        entries.push(entry);
    }
    part.failed.map_or(Ok(entries), Err)
}

fn truncated(bundle: &Bundle, found: u64) -> BundleFileError {
    let entries = bundle.controls.len() as u64 + bundle.count;
    BundleFileError::CutOff {
        expected: entries + bundle.sealed + 1,
        found: found + 1,
    }
}
