//! Checks all public blocks of a snapshot without a key.

use cid::Cid;

use super::{
    CAPSULE_FILE_SIZE_MAX, DIRECTORIES_MAX, Damage, MANIFEST_FILE_SIZE_MAX, OBJECTS, OBJECTS_MAX,
    Object, TEXT_SIZE_MAX, digest_with_codec,
    fetch::{self, FetchBlock, Location, ReadError},
    files::Root,
    folder,
};
use crate::{
    block::{BLOCK_SIZE_MAX, Block, CODEC_RAW, UnverifiedBlock},
    format1, recover,
    unixfs::{self, DIRECTORY_SIZE_MAX, Entry, Node, SHARD_DEPTH_MAX, Slot},
};

/// Part of a snapshot that [`walk`] found.
#[derive(Debug)]
pub enum Visit<'a> {
    /// A valid public block: a directory, a file node, a text, or encrypted bytes of the capsule or manifest.
    /// Parents come before their children.
    Public {
        /// Path below the root; `.` is the root. All blocks of a file have the same path.
        path: &'a str,
        block: &'a Block,
    },
    /// A reference to an encrypted segment or list. The caller must fetch the block, and check its hash and length.
    Object(Object),
    /// A missing or invalid block. The blocks below it are not visited.
    Damage(Damage),
}

/// Totals of a walk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WalkSummary {
    /// Number of valid public blocks.
    pub public_blocks: u64,
    /// Size of the valid public blocks in bytes.
    pub public_bytes: u64,
    /// Number of segments and lists.
    pub objects: u64,
    /// Size of the segments and lists in bytes, according to their links.
    pub object_bytes: u64,
    /// Number of missing or invalid blocks.
    pub damages: u64,
    /// True if the recovery texts are unknown, or those of format 1.
    pub has_other_texts: bool,
}

/// Checks every public block of a snapshot, and calls `visit` for it and for every segment and list.
///
/// Damage does not end the walk, but is passed to `visit`. Needs memory for one directory block per level.
///
/// # Errors
/// Fails only if `get` or `visit` fails.
pub fn walk<E>(
    root: &Cid,
    get: &mut dyn FnMut(&Cid) -> Result<Option<UnverifiedBlock>, E>,
    visit: &mut dyn FnMut(Visit<'_>) -> Result<(), E>,
) -> Result<WalkSummary, E> {
    let mut walk = Walk {
        get,
        visit,
        summary: WalkSummary::default(),
        directories: 0,
    };
    let result = walk.root(root);
    walk.report_damage(result)?;
    Ok(walk.summary)
}

struct Walk<'a, E> {
    get: FetchBlock<'a, E>,
    visit: &'a mut dyn FnMut(Visit<'_>) -> Result<(), E>,
    summary: WalkSummary,
    directories: u64,
}

/// Totals of a shard and everything below it. Only known if all of that is undamaged.
#[derive(Clone, Copy, Default)]
struct ShardTotals {
    entries: u64,
    /// Length in bytes that the links of all entries would have in a single block.
    links_len: u64,
}

/// Slots on the path to a shard. The hashes of all names in the shard begin with these bytes.
#[derive(Clone, Copy)]
struct ShardPath {
    depth: usize,
    prefix: [u8; SHARD_DEPTH_MAX],
}

impl<E> Walk<'_, E> {
    fn root(&mut self, cid: &Cid) -> Result<(), ReadError<E>> {
        let (block, root) = Root::read(cid, self.get)?;
        self.visit_public(".", &block)?;
        for entry in [&root.recover_md, &root.recover_sh] {
            self.summary.has_other_texts |= !recover::is_own(&entry.name, &entry.cid);
            self.file(entry, TEXT_SIZE_MAX)?;
        }
        if let Some(capsule) = &root.capsule {
            self.file(capsule, CAPSULE_FILE_SIZE_MAX)?;
        }
        self.file(&root.manifest, MANIFEST_FILE_SIZE_MAX)?;
        let result = self.folders(&root.objects);
        self.report_damage(result).map_err(ReadError::Caller)
    }

    fn file(&mut self, entry: &Entry, max: u64) -> Result<(), ReadError<E>> {
        let (visit, summary) = (&mut *self.visit, &mut self.summary);
        let sink = &mut |block: Result<Block, Box<Damage>>| {
            let visited = match block {
                Ok(block) => visit_public(visit, summary, &entry.name, &block),
                Err(damage) => visit_damage(visit, summary, *damage),
            };
            visited.map_err(ReadError::Caller)
        };
        let result = fetch::file(self.get, Location::new(&entry.name, entry), max, sink);
        self.report_damage(result).map_err(ReadError::Caller)
    }

    fn folders(&mut self, entry: &Entry) -> Result<(), ReadError<E>> {
        let location = Location::new(OBJECTS, entry);
        let (block, node) = self.directory(location)?;
        let Node::Directory(folders) = node else {
            return Err(location
                .unexpected("expected a directory of folders")
                .into());
        };
        self.visit_public(OBJECTS, &block)?;
        drop(block);
        for entry in &folders {
            let path = format!("{OBJECTS}/{}", entry.name);
            let result = self.folder(&path, entry);
            self.report_damage(result).map_err(ReadError::Caller)?;
        }
        Ok(())
    }

    fn folder(&mut self, path: &str, entry: &Entry) -> Result<(), ReadError<E>> {
        let location = Location::new(path, entry);
        let known = (0..=u8::MAX).any(|last| {
            let mut digest = [0; 32];
            digest[31] = last;
            folder(&digest) == entry.name
        });
        if !known {
            return Err(location
                .unexpected("the name of the folder is invalid")
                .into());
        }
        let (block, node) = self.directory(location)?;
        // Without a key, only the texts show that the snapshot can have format 1.
        let size_max = match self.summary.has_other_texts {
            true => format1::DIRECTORY_SIZE_MAX,
            false => DIRECTORY_SIZE_MAX,
        };
        match node {
            Node::Directory(entries) if entries.is_empty() => {
                Err(location.unexpected("the folder is empty").into())
            }
            Node::Directory(_) if block.bytes().len() > size_max => Err(location
                .unexpected("the folder is large, but not sharded")
                .into()),
            Node::Directory(entries) => {
                self.visit_public(path, &block)?;
                drop(block);
                entries
                    .iter()
                    .try_for_each(|e| self.object(path, &entry.name, e))
            }
            Node::Shard(slots) => {
                self.visit_public(path, &block)?;
                drop(block);
                let shard_path = ShardPath {
                    depth: 0,
                    prefix: [0; SHARD_DEPTH_MAX],
                };
                let totals = self.shard(location, &entry.name, &slots, shard_path)?;
                match totals {
                    Some(totals) if totals.fits_one_block() => Err(location
                        .unexpected("the folder is small, but sharded")
                        .into()),
                    _ => Ok(()),
                }
            }
            _ => Err(location.unexpected("expected a folder").into()),
        }
    }

    /// Checks a shard, and that its entries belong there.
    fn shard(
        &mut self,
        location: Location<'_>,
        folder: &str,
        slots: &[(u8, Slot)],
        shard_path: ShardPath,
    ) -> Result<Option<ShardTotals>, ReadError<E>> {
        let mut all = Some(ShardTotals::default());
        for (index, slot) in slots {
            let totals = match slot {
                Slot::Entry(entry) => {
                    let hash = unixfs::name_hash(&entry.name).to_be_bytes();
                    if hash[..shard_path.depth] != shard_path.prefix[..shard_path.depth]
                        || hash[shard_path.depth] != *index
                    {
                        let path = format!("{}/{}", location.path, entry.name);
                        let misplaced =
                            Location::new(&path, entry).unexpected("the entry is in a wrong shard");
                        self.visit_damage(misplaced)?;
                        None
                    } else {
                        self.object(location.path, folder, entry)?;
                        Some(ShardTotals {
                            entries: 1,
                            links_len: unixfs::link_len(entry),
                        })
                    }
                }
                Slot::Shard(link) => {
                    let location = Location {
                        link: *link,
                        ..location
                    };
                    match self.sub_shard(location, folder, shard_path, *index) {
                        Err(ReadError::Damage(damage)) => {
                            self.visit_damage(*damage)?;
                            None
                        }
                        totals => totals?,
                    }
                }
            };
            all = all.zip(totals).map(|(a, b)| ShardTotals {
                entries: a.entries + b.entries,
                links_len: a.links_len + b.links_len,
            });
        }
        Ok(all)
    }

    fn sub_shard(
        &mut self,
        location: Location<'_>,
        folder: &str,
        mut shard_path: ShardPath,
        index: u8,
    ) -> Result<Option<ShardTotals>, ReadError<E>> {
        shard_path.prefix[shard_path.depth] = index;
        shard_path.depth += 1;
        if shard_path.depth == SHARD_DEPTH_MAX {
            return Err(location
                .unexpected("the shards are nested too deeply")
                .into());
        }
        let (block, node) = self.directory(location)?;
        let Node::Shard(slots) = node else {
            return Err(location.unexpected("expected a shard").into());
        };
        self.visit_public(location.path, &block)?;
        drop(block);
        let totals = self.shard(location, folder, &slots, shard_path)?;
        if totals.is_some_and(|totals| totals.entries < 2) {
            return Err(location.unexpected("the shard has only one entry").into());
        }
        Ok(totals)
    }

    fn directory(&mut self, location: Location<'_>) -> Result<(Block, Node), ReadError<E>> {
        self.directories += 1;
        if self.directories > DIRECTORIES_MAX {
            return Err(location
                .unexpected("the snapshot has too many directories")
                .into());
        }
        fetch::node(self.get, location)
    }

    fn object(&mut self, path: &str, folder: &str, entry: &Entry) -> Result<(), ReadError<E>> {
        match object(folder, entry) {
            Ok(_) if self.summary.objects == OBJECTS_MAX => {
                let path = format!("{path}/{}", entry.name);
                let location = Location::new(&path, entry);
                self.visit_damage(location.unexpected("the snapshot has too many objects"))
            }
            Ok(object) => {
                self.summary.objects += 1;
                self.summary.object_bytes += u64::from(object.len);
                (self.visit)(Visit::Object(object)).map_err(ReadError::Caller)
            }
            Err(what) => {
                let path = format!("{path}/{}", entry.name);
                self.visit_damage(Location::new(&path, entry).unexpected(what))
            }
        }
    }

    fn visit_public(&mut self, path: &str, block: &Block) -> Result<(), ReadError<E>> {
        visit_public(self.visit, &mut self.summary, path, block).map_err(ReadError::Caller)
    }

    fn visit_damage(&mut self, damage: Damage) -> Result<(), ReadError<E>> {
        self.report_damage(Err(damage.into()))
            .map_err(ReadError::Caller)
    }

    /// Reports damage, so that the walk can continue.
    fn report_damage(&mut self, result: Result<(), ReadError<E>>) -> Result<(), E> {
        match result {
            Ok(()) => Ok(()),
            Err(ReadError::Caller(error)) => Err(error),
            Err(ReadError::Damage(damage)) => visit_damage(self.visit, &mut self.summary, *damage),
        }
    }
}

impl ShardTotals {
    fn fits_one_block(self) -> bool {
        unixfs::basic_len(std::iter::empty()) + self.links_len <= DIRECTORY_SIZE_MAX as u64
    }
}

fn visit_public<E>(
    visit: &mut dyn FnMut(Visit<'_>) -> Result<(), E>,
    summary: &mut WalkSummary,
    path: &str,
    block: &Block,
) -> Result<(), E> {
    summary.public_blocks += 1;
    summary.public_bytes += block.bytes().len() as u64;
    visit(Visit::Public { path, block })
}

fn visit_damage<E>(
    visit: &mut dyn FnMut(Visit<'_>) -> Result<(), E>,
    summary: &mut WalkSummary,
    damage: Damage,
) -> Result<(), E> {
    summary.damages += 1;
    visit(Visit::Damage(damage))
}

/// Converts an entry of a folder to a reference, after checking its name and place.
fn object(folder: &str, entry: &Entry) -> Result<Object, &'static str> {
    let block = digest_with_codec(&entry.cid, CODEC_RAW)
        .ok_or("expected the CID of a raw block with SHA-256")?;
    if entry.name != entry.cid.to_string() {
        return Err("the name differs from the CID");
    }
    if folder != super::folder(&block) {
        return Err("the entry is in a wrong folder");
    }
    let len = u32::try_from(entry.tsize).ok();
    let len = len.filter(|&len| (1..=BLOCK_SIZE_MAX).contains(&(len as usize)));
    Ok(Object {
        block,
        len: len.ok_or("the size is out of range")?,
    })
}
