//! Reads the capsule and the manifest of a snapshot.

use cid::Cid;

use super::{
    CAPSULE, CAPSULE_FILE_SIZE_MAX, Damage, MANIFEST, MANIFEST_FILE_SIZE_MAX, OBJECTS,
    SnapshotError, assemble,
    fetch::{self, FetchBlock, Location, ReadError},
};
use crate::{
    block::{Block, CODEC_DAG_PB, CODEC_RAW},
    recover::{RECOVER_MD_NAME, RECOVER_SH_NAME},
    seal::Sealed,
    unixfs::{self, BuildError, Entry, Link, Node},
};

/// Encrypted capsule and manifest of a snapshot, checked against its root.
#[derive(Clone, Debug)]
pub struct SnapshotFiles {
    /// Encrypted class identities, only in portable mode.
    pub capsule: Option<Vec<u8>>,
    pub manifest: Vec<u8>,
    root: Root,
}

#[derive(Clone, Debug)]
pub(super) struct Root {
    pub(super) recover_md: Entry,
    pub(super) recover_sh: Entry,
    pub(super) capsule: Option<Entry>,
    pub(super) manifest: Entry,
    pub(super) objects: Entry,
}

impl SnapshotFiles {
    /// Reads the root, the capsule and the manifest. Does not read `s/` and the recovery texts, so that a snapshot
    /// can be opened even if they are damaged.
    ///
    /// # Errors
    /// Fails if a block is missing or invalid, or if `get` fails.
    pub fn read<E: From<Damage>>(
        root: &Cid,
        get: &mut dyn FnMut(&Cid) -> Result<Option<crate::block::UnverifiedBlock>, E>,
    ) -> Result<Self, E> {
        Self::read_all(root, get).map_err(|stop| match stop {
            ReadError::Damage(damage) => (*damage).into(),
            ReadError::Caller(error) => error,
        })
    }

    fn read_all<E>(root: &Cid, get: FetchBlock<'_, E>) -> Result<Self, ReadError<E>> {
        let (_, root) = Root::read(root, get)?;
        let capsule = root.capsule.as_ref();
        Ok(Self {
            capsule: capsule
                .map(|entry| read_file(get, entry, CAPSULE_FILE_SIZE_MAX))
                .transpose()?,
            manifest: read_file(get, &root.manifest, MANIFEST_FILE_SIZE_MAX)?,
            root,
        })
    }

    /// Returns the CID of the snapshot's `recover.sh`.
    #[must_use]
    pub fn recover_script(&self) -> Cid {
        self.root.recover_sh.cid
    }

    /// Replaces the capsule, and returns the new root.
    ///
    /// `emit` receives the blocks of the capsule and of the root. All other blocks stay the same.
    ///
    /// # Errors
    /// Fails if the capsule is too large, or if `emit` fails.
    pub fn replace_capsule<E: From<BuildError> + From<SnapshotError>>(
        &self,
        capsule: Sealed,
        emit: &mut dyn FnMut(Block) -> Result<(), E>,
    ) -> Result<Cid, E> {
        let capsule = assemble::capsule_file(capsule, emit)?;
        let entries = vec![
            self.root.recover_md.clone(),
            self.root.recover_sh.clone(),
            capsule,
            self.root.manifest.clone(),
            self.root.objects.clone(),
        ];
        Ok(unixfs::directory(entries, emit)?.cid)
    }
}

impl Root {
    /// Fetches the root and finds its entries. Other entries are not allowed.
    pub(super) fn read<E>(
        cid: &Cid,
        get: FetchBlock<'_, E>,
    ) -> Result<(Block, Self), ReadError<E>> {
        let link = Link {
            cid: *cid,
            tsize: 0,
        };
        let location = Location { path: ".", link };
        let block = fetch::block(get, location, CODEC_DAG_PB)?;
        let node = Node::decode(&block);
        let node = node.map_err(|error| location.damage(super::DamageReason::Malformed(error)))?;
        let root = Self::of(node).map_err(|what| location.unexpected(what))?;
        Ok((block, root))
    }

    fn of(node: Node) -> Result<Self, &'static str> {
        let Node::Directory(entries) = node else {
            return Err("the root is not a directory");
        };
        let mut entries = entries.into_iter().peekable();
        let mut next = |name| entries.next_if(|entry| entry.name == name);
        // Take the entries in the order of their names, which decoding has checked.
        let recover_md = next(RECOVER_MD_NAME).ok_or("RECOVER.md is missing or out of place")?;
        let capsule = next(CAPSULE);
        let manifest = next(MANIFEST).ok_or("manifest.age is missing or out of place")?;
        let recover_sh = next(RECOVER_SH_NAME).ok_or("recover.sh is missing or out of place")?;
        let objects = next(OBJECTS).ok_or("s is missing or out of place")?;
        if entries.next().is_some() {
            return Err("the root has an unknown entry");
        }
        let texts = [&recover_md, &recover_sh];
        if texts.iter().any(|text| text.cid.codec() != CODEC_RAW) {
            return Err("a recovery text is not a raw block");
        }
        Ok(Self {
            recover_md,
            recover_sh,
            capsule,
            manifest,
            objects,
        })
    }
}

fn read_file<E>(get: FetchBlock<'_, E>, entry: &Entry, max: u64) -> Result<Vec<u8>, ReadError<E>> {
    let mut out = Vec::new();
    fetch::file(get, Location::new(&entry.name, entry), max, &mut |block| {
        let block = block.map_err(ReadError::Damage)?;
        if block.cid().codec() == CODEC_RAW {
            out.extend_from_slice(block.bytes());
        }
        Ok(())
    })?;
    Ok(out)
}
