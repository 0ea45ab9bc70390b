//! Blocks in the index, as a prune sees them.

use protocol::block::CODEC_DAG_PB;

use crate::{
    digests::{ShortDigest, short},
    index::Location,
};

/// Size in bytes of a CID of version 1 in a pack.
const CID_SIZE: u64 = 36;

/// A block in the index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredBlock {
    pub(crate) multihash: Vec<u8>,
    pub(crate) location: Location,
}

impl StoredBlock {
    /// Returns the first half of the digest, or `None` if the block has another hash function than SHA-256.
    #[must_use]
    pub fn digest(&self) -> Option<ShortDigest> {
        short(&self.multihash)
    }

    /// Size of the block in bytes.
    #[must_use]
    pub fn size(&self) -> u64 {
        u64::from(self.location.size)
    }

    /// Number of bytes that the block takes in its pack.
    #[must_use]
    pub fn size_in_pack(&self) -> u64 {
        size_in_pack(self.location.size)
    }

    /// Number of the pack that contains the block.
    #[must_use]
    pub fn pack(&self) -> u32 {
        self.location.pack
    }

    /// Returns true for a directory or a file node, which links to other blocks.
    #[must_use]
    pub fn is_node(&self) -> bool {
        self.location.codec == CODEC_DAG_PB
    }

    /// Time when the block was first stored, in hours since 1970; 0 if it is unknown.
    #[must_use]
    pub fn hour(&self) -> u32 {
        self.location.hour
    }

    /// Returns the location of the block for [`crate::Store::move_blocks`].
    #[must_use]
    pub fn packed(&self) -> PackedBlock {
        let digest = self.digest().unwrap_or_default();
        PackedBlock {
            pack: self.location.pack,
            // A pack has at most 1 GiB. Reading a wrong offset counts as damage.
            offset: u32::try_from(self.location.offset).unwrap_or(u32::MAX),
            size: self.location.size,
            digest: *digest.first_chunk().expect("16 bytes"),
        }
    }
}

/// Location of a block that can be moved to another pack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PackedBlock {
    /// Number of the pack.
    pub pack: u32,
    pub(crate) offset: u32,
    pub(crate) size: u32,
    /// Start of the SHA-256 digest, to detect damage without the index.
    pub(crate) digest: [u8; 4],
}

impl PackedBlock {
    /// Returns the location in the form of a digest. [`crate::DigestSet`] then sorts blocks by pack, and puts the last
    /// block of each pack first.
    #[must_use]
    pub fn to_bytes(&self) -> ShortDigest {
        let mut bytes = ShortDigest::default();
        let fields = [self.pack, !self.offset, self.size].map(u32::to_be_bytes);
        bytes[..12].copy_from_slice(fields.as_flattened());
        bytes[12..].copy_from_slice(&self.digest);
        bytes
    }

    #[must_use]
    pub fn from_bytes(bytes: &ShortDigest) -> Self {
        let (fields, _) = bytes.as_chunks();
        let [pack, offset, size] = [0, 1, 2].map(|n: usize| u32::from_be_bytes(fields[n]));
        Self {
            pack,
            offset: !offset,
            size,
            digest: fields[3],
        }
    }

    /// Offset in the pack of the first byte after the block.
    #[must_use]
    pub fn end(&self) -> u64 {
        u64::from(self.offset) + u64::from(self.size)
    }

    /// Number of bytes that the block takes in its pack.
    #[must_use]
    pub fn size_in_pack(&self) -> u64 {
        size_in_pack(self.size)
    }
}

/// Returns the size in bytes of a block in its pack, with its length and CID.
fn size_in_pack(size: u32) -> u64 {
    let len = CID_SIZE + u64::from(size);
    let mut buffer = unsigned_varint::encode::u64_buffer();
    unsigned_varint::encode::u64(len, &mut buffer).len() as u64 + len
}
