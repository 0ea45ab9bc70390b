//! Names and encoding of the parts of a state.

use std::{
    fmt,
    path::{Component, Path, PathBuf},
};

use holders::copies::state::FILE_SIZE_MAX;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_bytes::{ByteArray, ByteBuf};

/// Start of each part, and of the message that its proofs cover.
const MAGIC: &[u8] = b"souverain server state 1\0";
/// Maximum number of the proofs of a part.
pub(super) const PROOFS_MAX: usize = 16;

/// Starts of the names of items that are no files in a home.
pub(super) const ROSTER: &str = "@roster/";
pub(super) const SERVICE: &str = "@service/";
pub(super) const CATALOG: &str = "@catalog/";
pub(super) const OUTSIDE: &str = "@outside/";

pub(super) type Digest = ByteArray<32>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PartName {
    /// Serial of the first update of the chain.
    pub chain: u64,
    pub index: u32,
    /// Number of the update, among those that a server and its successors have begun at any holder.
    pub serial: u64,
}

/// File at a holder.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    pub(super) content: Content,
    /// Signatures and authentication codes of the content.
    pub(super) proofs: Vec<ByteBuf>,
}

#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Content {
    pub(super) name: PartName,
    /// Peer id of the server's home.
    pub(super) server: String,
    pub(super) time_ms: u64,
    pub(super) previous: Option<Digest>,
    pub(super) ends_update: bool,
    /// Key of the chain, encrypted to the operator. Only the first part has it.
    pub(super) capsule: ByteBuf,
    /// [`Body`], sealed to the key of the chain. Empty in the claim of a recovered server.
    pub(super) body: ByteBuf,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Body {
    pub(super) layout: Layout,
    pub(super) records: Vec<Record>,
}

/// Places on the machine of the server.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Layout {
    pub(super) home: PathBuf,
    /// Directories of tenants, first the one that the server serves.
    pub(super) directories: Vec<PathBuf>,
    /// Name of the holder of this chain.
    pub(super) holder: String,
    pub(super) has_identity: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Record {
    /// Names the home of the following records.
    Home(PathBuf),
    /// Replaces an item from an offset on.
    Write(String, u64, ByteBuf),
    /// Replaces the first bytes of a file, and keeps the others.
    Start(String, ByteBuf),
    Remove(String),
    RemoveHome,
}

impl PartName {
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let mut numbers = text
            .split('-')
            .map(|number| u64::from_str_radix(number, 16).ok());
        let name = Self {
            chain: numbers.next()??,
            index: numbers.next()??.try_into().ok()?,
            serial: numbers.next()??,
        };
        (name.to_string() == text).then_some(name)
    }
}

impl fmt::Display for PartName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:012x}-{:06x}-{:012x}",
            self.chain, self.index, self.serial
        )
    }
}

impl Part {
    /// Checks no proof.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        let part: Self = decode(
            bytes
                .strip_prefix(MAGIC)
                .filter(|_| bytes.len() <= FILE_SIZE_MAX)?,
        )?;
        (part.proofs.len() <= PROOFS_MAX).then_some(part)
    }

    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        [MAGIC, &encode(self)].concat()
    }
}

impl Content {
    pub(super) fn digest(&self) -> Digest {
        hash(&encode(self))
    }

    pub(super) fn message(&self) -> Vec<u8> {
        [MAGIC, &self.digest()[..]].concat()
    }
}

impl Body {
    /// Refuses names that lead out of their home.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        let body: Self = decode(bytes)?;
        let is_valid = |record: &Record| match record {
            Record::Write(name, ..) | Record::Start(name, _) | Record::Remove(name) => {
                !name.is_empty()
                    && Path::new(name)
                        .components()
                        .all(|one| matches!(one, Component::Normal(_)))
            }
            Record::Home(_) | Record::RemoveHome => true,
        };
        body.records.iter().all(is_valid).then_some(body)
    }
}

pub(super) fn hash(bytes: &[u8]) -> Digest {
    ByteArray::new(blake3::hash(bytes).into())
}

pub(super) fn encode(value: &impl Serialize) -> Vec<u8> {
    serde_ipld_dagcbor::to_vec(value).expect("the survey has checked that paths are UTF-8")
}

pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    serde_ipld_dagcbor::from_slice(bytes).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_items_outside_of_their_home() {
        for (name, is_valid) in [
            ("log/own/entries", true),
            ("../a", false),
            ("a/../../b", false),
            ("/a", false),
            ("", false),
        ] {
            let layout = Layout {
                home: "/home".into(),
                directories: Vec::new(),
                holder: String::new(),
                has_identity: false,
            };
            let records = vec![Record::Remove(name.to_owned())];
            assert_eq!(
                Body::parse(&encode(&Body { layout, records })).is_some(),
                is_valid,
                "{name}"
            );
        }
    }
}
