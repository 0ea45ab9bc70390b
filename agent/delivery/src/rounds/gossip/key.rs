//! The key with which a node cosigns rounds. Each follower sees it, so it has nothing in common with the other keys of the node.

use std::path::Path;

use data_encoding::HEXLOWER;
use snapshot::keys::log::WitnessKey;
use zeroize::Zeroizing;

use crate::{DeliveryError, error::random, files};

const FILE: &str = "witness";
/// Number of bytes that tell the names of two witnesses apart.
const TAG_LEN: usize = 8;

/// Creates the key on its first use.
pub fn witness_key(home: &Path) -> Result<WitnessKey, DeliveryError> {
    let path = files::path(home, FILE);
    if !path.exists() {
        let _lock = files::lock(&path.with_extension("lock"))?;
        if files::read(&path)?.is_none() {
            files::write(&path, Zeroizing::new(random::<32>()?).as_slice())?;
        }
    }
    read_witness_key(home)?.ok_or(DeliveryError::Damaged(path))
}

/// Returns `None` if the home has never chosen to follow a log of rounds.
pub fn read_witness_key(home: &Path) -> Result<Option<WitnessKey>, DeliveryError> {
    let path = files::path(home, FILE);
    files::read(&path)?
        .map(|seed| from_seed(&Zeroizing::new(seed)).ok_or(DeliveryError::Damaged(path)))
        .transpose()
}

fn from_seed(bytes: &[u8]) -> Option<WitnessKey> {
    let seed = Zeroizing::new(bytes.try_into().ok()?);
    let tag = blake3::derive_key("souverain/rounds/witness-name/v1", bytes);
    let name = format!("souverain-witness/{}", HEXLOWER.encode(&tag[..TAG_LEN]));
    WitnessKey::new(&name, &seed).ok()
}
