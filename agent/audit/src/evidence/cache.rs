//! Keeps the facts of a long log in `HOME/cache/audit`, so that the next audits verify only the new entries.
//!
//! The file begins with a tag from the key that signs the results. Its loss costs one pass over the log.

use std::fs;

use protocol::block::sha256;
use snapshot::{disk::durable_file, home::Home};
use system::access;
use zeroize::Zeroizing;

use super::log::LogFacts;

const DIRECTORY: &str = "cache";
const FILE: &str = "audit";
/// Another version of the program can find other facts.
const CONTEXT: &str = concat!("souverain audit cache 1 ", env!("CARGO_PKG_VERSION"));

/// Returns true if the bytes are a cache without its tag. The fuzz target needs this.
#[must_use]
pub fn is_cache(bytes: &[u8]) -> bool {
    serde_json::from_slice::<LogFacts>(bytes).is_ok()
}

pub(super) fn load(home: &Home) -> Option<LogFacts> {
    let file = fs::read(home.path().join(DIRECTORY).join(FILE)).ok()?;
    let (_, json) = file
        .split_first_chunk()
        .filter(|(found, json)| Some(**found) == tag(home, json))?;
    serde_json::from_slice(json).ok()
}

/// Returns `None` after a failure, as in a home that is read-only.
pub(super) fn save(home: &Home, facts: &LogFacts) -> Option<()> {
    let json = serde_json::to_vec(facts).ok()?;
    let directory = home.path().join(DIRECTORY);
    access::create_private_directories(&directory).ok()?;
    durable_file::replace(
        &directory.join(FILE),
        &[&tag(home, &json)?[..], &json].concat(),
    )
    .ok()
}

fn tag(home: &Home, json: &[u8]) -> Option<[u8; 32]> {
    let secret = home.node_key().derive_secret(CONTEXT.as_bytes())?;
    Some(sha256(
        Zeroizing::new([secret, sha256(json)]).as_flattened(),
    ))
}

/// Serializes a map as a list of pairs, because JSON has only texts as keys.
pub(super) mod pairs {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(crate) fn serialize<S: Serializer>(
        map: impl IntoIterator<Item: Serialize>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(map)
    }

    pub(crate) fn deserialize<'de, M, D>(deserializer: D) -> Result<M, D::Error>
    where
        M: IntoIterator<Item: Deserialize<'de>> + FromIterator<<M as IntoIterator>::Item>,
        D: Deserializer<'de>,
    {
        Vec::<M::Item>::deserialize(deserializer).map(M::from_iter)
    }
}
