//! The latest checkpoint that this node cosigned for each log.

use std::{
    fs::{self, File},
    io::{self, Read},
    path::Path,
};

use cid::Cid;
use data_encoding::HEXLOWER;
use protocol::{
    log::{
        checkpoint::{CHECKPOINT_SIZE_MAX, SignedCheckpoint, UnverifiedCheckpoint},
        cosignature::{self, CosignerKey},
        keys::{ORIGIN_PREFIX, origin_of},
    },
    note::VerifierKey,
};
use sha2::{Digest, Sha256};
use store::Disk;

use super::{
    file::read_start,
    paths::{cosigned_dir, cosigned_file, make_dir},
};

/// Maximum size of a file in bytes: a key and a checkpoint.
const FILE_SIZE_MAX: u64 = (CHECKPOINT_SIZE_MAX + 1024) as u64;

/// Returns the latest checkpoint with this node's cosignature, for the log whose origin has the given hash.
pub fn find(
    home: &Path,
    key: &CosignerKey,
    hash: &str,
) -> io::Result<Option<UnverifiedCheckpoint>> {
    let listed = match fs::read_dir(cosigned_dir(home)) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(None),
        listed => listed?,
    };
    for file in listed {
        let name = file?.file_name();
        let genesis = name.to_str().and_then(|name| name.strip_suffix(".txt"));
        let Some(genesis) = genesis.filter(|genesis| has_hash(genesis, hash)) else {
            continue;
        };
        let mut text = String::new();
        let file = File::open(cosigned_file(home, genesis))?;
        file.take(FILE_SIZE_MAX).read_to_string(&mut text)?;
        let (_, note) = text.split_once('\n').unwrap_or_default();
        let checkpoint = UnverifiedCheckpoint::parse(note.as_bytes()).ok();
        // Earlier versions stored the checkpoint without the cosignature.
        let cosigned =
            |checkpoint: &UnverifiedCheckpoint| cosignature::verify(checkpoint.note(), key).is_ok();
        return Ok(checkpoint.filter(cosigned));
    }
    Ok(None)
}

/// Returns the latest checkpoint that this node cosigned for the log of a key. Fails if its file is damaged.
pub fn last(home: &Path, log: &VerifierKey) -> io::Result<Option<UnverifiedCheckpoint>> {
    let parse = |bytes: Vec<u8>| {
        let note = bytes.splitn(2, |byte| *byte == b'\n').nth(1);
        UnverifiedCheckpoint::parse(note.unwrap_or_default()).map_err(io::Error::other)
    };
    read_start(&cosigned_file(home, genesis(log)), FILE_SIZE_MAX)?
        .map(parse)
        .transpose()
}

/// Replaces the latest checkpoint of a log. `key` is the log's key that signed it. Durable on return.
pub fn store(
    disk: &Disk,
    home: &Path,
    key: &VerifierKey,
    signed: &SignedCheckpoint,
) -> io::Result<()> {
    make_dir(disk, &cosigned_dir(home))?;
    disk.replace(
        &cosigned_file(home, genesis(key)),
        format!("{key}\n{signed}").as_bytes(),
    )
}

fn genesis(log: &VerifierKey) -> &str {
    log.name().trim_start_matches(ORIGIN_PREFIX)
}

/// Returns true if the origin of the log with this first entry has the given hash.
fn has_hash(genesis: &str, hash: &str) -> bool {
    let origin = genesis.parse::<Cid>().map(|cid| origin_of(&cid));
    origin.is_ok_and(|origin| HEXLOWER.encode(&Sha256::digest(origin.as_str())) == hash)
}
