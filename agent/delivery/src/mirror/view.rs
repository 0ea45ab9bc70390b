//! Reads a tenant's data at a mirror, as of one head. The log and the blocks are not verified.

use std::rc::Rc;

use cid::Cid;
use holders::{
    attachments::Directory,
    copies::Folder,
    in_place::{PlaceBlocks, Reader, Source},
};
use network::web::printable;
use persons::ErasureList;
use protocol::log::tile::parse_bundle;
use serde_bytes::ByteBuf;
use snapshot::{blocks::Blocks, keys::Identities, open};
use store::log::BUNDLE_WIDTH;
use tlog::statement::stored;

use super::remote::{Remote, RemoteBlocks};
use crate::{
    DeliveryError, MirrorError,
    format::{
        mirror::{ENCRYPTED_FOLDER, FILE_SIZE_MAX, HEAD_SIZE_MAX, Head, Item, full_tile},
        round::Part,
        wire::Refusal,
    },
};

/// Maximum number of blocks that are read from a holder at once.
const BATCH_LEN_MAX: usize = 24;

pub struct View {
    pub head: Head,
    /// See [`Mirror::folder`](crate::subscription::Mirror::folder).
    pub folder: Option<String>,
    pub(super) access: Access,
}

pub(super) enum Access {
    Plain(Folder, Rc<Reader>),
    Encrypted(Files, Rc<Reader>, Rc<Identities>),
    Node(Rc<Remote>),
}

pub(super) enum Files {
    Folder(Folder),
    Ipfs(Directory),
}

impl Files {
    pub(super) fn read(&self, name: &str, size_max: u64) -> Result<Option<Vec<u8>>, DeliveryError> {
        Ok(match self {
            Self::Folder(folder) => folder.read(name, size_max)?,
            Self::Ipfs(directory) => directory
                .read(name, size_max)
                .map_err(|error| MirrorError::unreachable(&error))?,
        })
    }
}

impl View {
    #[must_use]
    pub fn origin(&self) -> &str {
        &self.head.log.origin
    }

    /// Returns true if the mirror has a delivery, and shows that it is encrypted only to other keys.
    #[must_use]
    pub fn is_for_others(&self, root: &Cid, identities: &Identities) -> bool {
        let is_refused = |blocks: &dyn Blocks| {
            open::open(blocks, root, identities, None)
                .is_err_and(|error| error.is_identity_missing())
        };
        match &self.access {
            Access::Node(remote) => is_refused(&self.at_node(remote, root)),
            Access::Plain(_, reader) | Access::Encrypted(_, reader, _) => self
                .at_holder(reader, root)
                .is_ok_and(|blocks| is_refused(&blocks)),
        }
    }

    /// Returns the erasures for the deliveries that a node has exported. Anybody else's list could remove rows from them.
    pub fn erasures_of(&self, node: &str) -> Result<Option<ErasureList>, DeliveryError> {
        let Some(signed) = &self.head.erasures else {
            return Ok(None);
        };
        let digest = signed
            .verify(node)
            .ok_or(MirrorError::Invalid("erasures of another node"))?;
        let item = Item::File(digest);
        let bytes = self
            .read(item)?
            .filter(|bytes| stored::digest(bytes) == digest);
        let list = bytes.and_then(|bytes| ErasureList::parse(&bytes));
        Ok(Some(list.ok_or_else(|| self.damaged(item))?))
    }

    /// Returns the first of some blocks of a delivery.
    pub(super) fn blocks(&self, root: &Cid, cids: &[Cid]) -> Result<Vec<ByteBuf>, DeliveryError> {
        let blocks = match &self.access {
            Access::Node(remote) => return self.at_node(remote, root).fetch(cids),
            Access::Plain(_, reader) | Access::Encrypted(_, reader, _) => {
                self.at_holder(reader, root)?
            }
        };
        let cids = &cids[..cids.len().min(BATCH_LEN_MAX)];
        blocks.prefetch(cids);
        cids.iter()
            .map(|cid| {
                let block = blocks
                    .block(cid)
                    .map_err(|error| MirrorError::unreachable(&error))?;
                let refusal = if cid == root {
                    Refusal::Gone
                } else {
                    Refusal::Damaged
                };
                Ok(block.ok_or(refusal)?.bytes.into())
            })
            .collect()
    }

    /// Returns some entries of a log from an index on, or its last one, with the index of the first.
    pub(super) fn entries(
        &self,
        tail: &Part,
        tile: fn(u32) -> Item,
        from: u64,
    ) -> Result<(u64, Vec<ByteBuf>), DeliveryError> {
        let first = from.min(tail.first + tail.entries.len() as u64 - 1);
        let mut entries = Vec::new();
        // The caller may have the first one already.
        while entries.len() < 2 {
            let next = first + entries.len() as u64;
            if let Some(skipped) = next.checked_sub(tail.first) {
                entries.extend(tail.entries.iter().skip(skipped as usize).cloned());
                break;
            }
            let number = (next / BUNDLE_WIDTH) as u32;
            let bytes = self
                .read(tile(number))?
                .ok_or(MirrorError::Lacks("a tile of the log"))?;
            let all =
                parse_bundle(full_tile(number), &bytes).map_err(|_| self.damaged(tile(number)))?;
            entries.extend(
                all.into_iter()
                    .skip((next % BUNDLE_WIDTH) as usize)
                    .map(ByteBuf::from),
            );
        }
        Ok((first, entries))
    }

    pub(super) fn read(&self, item: Item) -> Result<Option<Vec<u8>>, DeliveryError> {
        let size_max = if matches!(item, Item::File(_)) {
            FILE_SIZE_MAX
        } else {
            HEAD_SIZE_MAX
        };
        match &self.access {
            Access::Node(remote) => remote.read(self.origin(), Some(item), size_max),
            Access::Plain(folder, _) => Ok(folder.read(&self.head.plain_name(item), size_max)?),
            Access::Encrypted(files, _, identities) => {
                let plain = files
                    .read(&self.head.blinded_name(item), size_max)?
                    .map(|bytes| identities.decrypt(&bytes));
                let plain = plain.transpose().map_err(|_| self.damaged(item))?;
                Ok(plain.map(|bytes| bytes.to_vec()))
            }
        }
    }

    /// Returns the error that names the file of an item.
    pub(super) fn damaged(&self, item: Item) -> MirrorError {
        let folder = self.folder.as_deref().unwrap_or_default();
        let blinded = self.head.blinded_name(item);
        let path = match &self.access {
            Access::Encrypted(Files::Ipfs(_), ..) => blinded,
            Access::Encrypted(..) => format!("{folder}/{ENCRYPTED_FOLDER}/{blinded}"),
            Access::Plain(..) | Access::Node(_) => {
                format!("{folder}/{}", self.head.plain_name(item))
            }
        };
        MirrorError::Damaged(printable(path.trim_start_matches('/')))
    }

    fn at_node<'a>(&'a self, remote: &'a Remote, root: &Cid) -> RemoteBlocks<'a> {
        RemoteBlocks {
            remote,
            origin: self.origin(),
            root: *root,
        }
    }

    fn at_holder(&self, reader: &Reader, root: &Cid) -> Result<PlaceBlocks, DeliveryError> {
        match &reader.holders()[0].source {
            packs @ Source::Packs(_) if packs.offers(Some(root))?.is_empty() => {
                Err(Refusal::Gone.into())
            }
            Source::Packs(_) => Ok(reader.blocks(&[*root])),
            _ if self.head.roots.contains(root) => Ok(reader.blocks(&[])),
            // A gateway would search the whole network for it.
            _ => Err(Refusal::Gone.into()),
        }
    }
}
