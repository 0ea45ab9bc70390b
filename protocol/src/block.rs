//! Content-addressed blocks, the only data that stores keep and peers exchange.
//!
//! A [`Block`] can only be created from encrypted bytes, from public nodes, from the constant files of a snapshot,
//! from log data, or from received bytes after checking their CID. This prevents publishing plaintext by mistake.

use bytes::Bytes;
use cid::Cid;
use multihash::Multihash;

pub use crate::hashes::sha256;

/// Multicodec of raw bytes.
pub const CODEC_RAW: u64 = 0x55;
/// Multicodec of dag-pb nodes.
pub const CODEC_DAG_PB: u64 = 0x70;
/// Multicodec of DAG-CBOR, used for log entries.
pub const CODEC_DAG_CBOR: u64 = 0x71;
/// Multihash code of SHA-256.
pub const HASH_SHA2_256: u64 = 0x12;
/// Multihash code of the identity function: the CID contains the bytes themselves.
pub const HASH_IDENTITY: u64 = 0x00;
/// Maximum size of blocks that this program creates, in bytes.
pub const BLOCK_SIZE_MAX: usize = 1 << 20;
/// Maximum size of received blocks in bytes, the same as in Bitswap.
pub const FOREIGN_BLOCK_SIZE_MAX: usize = 2 << 20;

/// A content-addressed block whose bytes match its CID.
#[derive(Clone, PartialEq, Eq)]
pub struct Block {
    cid: Cid,
    bytes: Bytes,
}

impl std::fmt::Debug for Block {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Block({}, {} bytes)", self.cid, self.bytes.len())
    }
}

/// Errors of checking bytes against a CID.
#[derive(Debug, thiserror::Error)]
pub enum BlockError {
    #[error("block does not match its CID {cid}")]
    HashMismatch { cid: Cid },
    #[error("CID {cid} uses hash function {code:#x}, which is not supported")]
    UnsupportedHash {
        cid: Cid,
        /// Multihash code of the function.
        code: u64,
    },
    #[error("block of {size} bytes is larger than the limit of {FOREIGN_BLOCK_SIZE_MAX}")]
    TooLarge { size: usize },
}

impl Block {
    /// Creates a raw block from encrypted bytes.
    #[must_use]
    pub(crate) fn encrypted(bytes: Vec<u8>) -> Self {
        Self {
            cid: cid_of(CODEC_RAW, &bytes),
            bytes: bytes.into(),
        }
    }

    /// Creates a dag-pb block from an encoded public node.
    #[must_use]
    pub(crate) fn node(bytes: Vec<u8>) -> Self {
        Self {
            cid: cid_of(CODEC_DAG_PB, &bytes),
            bytes: bytes.into(),
        }
    }

    /// Creates a block of public log data: an entry, entries, or hashes.
    #[must_use]
    pub(crate) fn log(codec: u64, bytes: Vec<u8>) -> Self {
        Self {
            cid: cid_of(codec, &bytes),
            bytes: bytes.into(),
        }
    }

    /// Creates a raw block from a text that is the same in every snapshot.
    #[must_use]
    pub(crate) fn constant(text: &'static str) -> Self {
        Self {
            cid: cid_of(CODEC_RAW, text.as_bytes()),
            bytes: Bytes::from_static(text.as_bytes()),
        }
    }

    /// Creates a block from received bytes, after checking them against the expected CID.
    pub fn verify(cid: Cid, bytes: Vec<u8>) -> Result<Self, BlockError> {
        check(&cid, &bytes)?;
        let bytes = bytes.into();
        Ok(Self { cid, bytes })
    }

    #[must_use]
    pub fn cid(&self) -> &Cid {
        &self.cid
    }

    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns the bytes. Copies them only if they are shared.
    #[must_use]
    pub fn into_bytes(self) -> Vec<u8> {
        self.bytes.into()
    }
}

/// Received bytes that have not been checked against their CID.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnverifiedBlock {
    /// Expected CID.
    pub cid: Cid,
    pub bytes: Vec<u8>,
}

impl UnverifiedBlock {
    /// Checks the bytes against the CID.
    pub fn verify(self) -> Result<Block, BlockError> {
        Block::verify(self.cid, self.bytes)
    }
}

/// Received bytes without a CID, and their SHA-256 hash.
#[derive(Clone, PartialEq, Eq)]
pub struct HashedBlock {
    digest: [u8; 32],
    bytes: Bytes,
}

impl std::fmt::Debug for HashedBlock {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let cid = raw_cid(&self.digest);
        write!(f, "HashedBlock({cid}, {} bytes)", self.bytes.len())
    }
}

impl HashedBlock {
    /// Hashes received bytes.
    ///
    /// # Errors
    /// Fails if there are more than [`FOREIGN_BLOCK_SIZE_MAX`] bytes.
    pub fn new(bytes: Bytes) -> Result<Self, BlockError> {
        if bytes.len() > FOREIGN_BLOCK_SIZE_MAX {
            return Err(BlockError::TooLarge { size: bytes.len() });
        }
        Ok(Self {
            digest: sha256(&bytes),
            bytes,
        })
    }

    #[must_use]
    pub fn digest(&self) -> &[u8; 32] {
        &self.digest
    }

    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Converts the bytes to a block without hashing them again.
    ///
    /// # Errors
    /// Fails if the CID belongs to other bytes, or does not use SHA-256.
    pub fn into_block(self, wanted: &Cid) -> Result<Block, BlockError> {
        match digest_of(wanted) {
            Some(digest) if digest == self.digest => Ok(Block {
                cid: *wanted,
                bytes: self.bytes,
            }),
            Some(_) => Err(BlockError::HashMismatch { cid: *wanted }),
            None => Err(BlockError::UnsupportedHash {
                cid: *wanted,
                code: wanted.hash().code(),
            }),
        }
    }
}

/// Checks bytes against a CID.
pub fn check(cid: &Cid, bytes: &[u8]) -> Result<(), BlockError> {
    if bytes.len() > FOREIGN_BLOCK_SIZE_MAX {
        return Err(BlockError::TooLarge { size: bytes.len() });
    }
    let matches = match cid.hash().code() {
        HASH_SHA2_256 => cid.hash().digest() == sha256(bytes),
        HASH_IDENTITY => cid.hash().digest() == bytes,
        code => return Err(BlockError::UnsupportedHash { cid: *cid, code }),
    };
    if matches {
        Ok(())
    } else {
        Err(BlockError::HashMismatch { cid: *cid })
    }
}

/// Returns the CIDv1 of a raw block with this SHA-256 digest.
#[must_use]
pub fn raw_cid(digest: &[u8; 32]) -> Cid {
    Cid::new_v1(CODEC_RAW, sha2_256(digest))
}

/// Returns the digest of a CID, or `None` if the CID does not use SHA-256.
#[must_use]
pub fn digest_of(cid: &Cid) -> Option<[u8; 32]> {
    (cid.hash().code() == HASH_SHA2_256)
        .then(|| cid.hash().digest().try_into().ok())
        .flatten()
}

fn sha2_256(digest: &[u8; 32]) -> Multihash<64> {
    Multihash::wrap(HASH_SHA2_256, digest).expect("a 32-byte digest fits in 64 bytes")
}

pub(crate) fn cid_of(codec: u64, bytes: &[u8]) -> Cid {
    Cid::new_v1(codec, sha2_256(&sha256(bytes)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_bytes_that_do_not_match() {
        let cid = cid_of(CODEC_RAW, b"one");
        assert!(Block::verify(cid, b"one".to_vec()).is_ok());
        assert!(matches!(
            Block::verify(cid, b"two".to_vec()),
            Err(BlockError::HashMismatch { .. })
        ));
        assert!(matches!(
            Block::verify(cid, vec![0; FOREIGN_BLOCK_SIZE_MAX + 1]),
            Err(BlockError::TooLarge { .. })
        ));
    }

    #[test]
    fn rejects_unknown_hash_function() {
        let cid = Cid::new_v1(CODEC_RAW, Multihash::wrap(0x1e, &[0; 32]).expect("fits"));
        assert!(matches!(
            Block::verify(cid, vec![]),
            Err(BlockError::UnsupportedHash { code: 0x1e, .. })
        ));
    }

    #[test]
    fn accepts_only_cid_of_hashed_bytes() {
        let hashed = HashedBlock::new(b"one".to_vec().into()).expect("small");
        let v0 = Cid::new_v0(sha2_256(hashed.digest())).expect("sha2-256");
        let block = hashed.clone().into_block(&v0).expect("its own hash");
        assert_eq!((block.cid(), block.bytes()), (&v0, &b"one"[..]));
        assert!(matches!(
            hashed.clone().into_block(&cid_of(CODEC_RAW, b"two")),
            Err(BlockError::HashMismatch { .. })
        ));
        let identity = Cid::new_v1(CODEC_RAW, Multihash::wrap(0, b"one").expect("fits"));
        assert!(matches!(
            hashed.into_block(&identity),
            Err(BlockError::UnsupportedHash { code: 0, .. })
        ));
        assert!(matches!(
            HashedBlock::new(vec![0; FOREIGN_BLOCK_SIZE_MAX + 1].into()),
            Err(BlockError::TooLarge { .. })
        ));
    }

    #[test]
    fn accepts_identity_and_cid_v0() {
        let identity = Cid::new_v1(CODEC_RAW, Multihash::wrap(0, b"hi").expect("fits"));
        assert!(Block::verify(identity, b"hi".to_vec()).is_ok());
        let v0 = Cid::new_v0(sha2_256(&sha256(b"x"))).expect("sha2-256");
        assert!(Block::verify(v0, b"x".to_vec()).is_ok());
        assert_eq!(digest_of(&v0), Some(sha256(b"x")));
        assert_eq!(digest_of(&identity), None);
    }
}
