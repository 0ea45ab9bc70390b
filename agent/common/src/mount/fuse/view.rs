//! The directories and files of a mount, by their inodes.

use std::{
    collections::BTreeSet,
    sync::Arc,
    time::{Duration, SystemTime},
};

use cid::Cid;
use connectors::tree::ArchivedFile;
use fuser::{Errno, FileAttr, INodeNo};
use store::InUse;

use super::{
    node::{AddEntry, Failure, NOT_FOUND, Node, Nodes, attributes},
    snapshots::{Listed, Listing, Snapshots, Source},
    spool::Spool,
    tables::{Table, Tables},
};

const IDS: &str = "ids";
const LATEST: &str = "latest";
/// Time for which the kernel keeps names and attributes in a file tree, which never change.
const TREE_TTL: Duration = Duration::from_secs(60);
/// Time for which the kernel keeps the names of snapshots.
const NAME_TTL: Duration = Duration::from_secs(1);

pub(super) struct View {
    nodes: Nodes,
    snapshots: Snapshots,
    tables: Tables,
    began: SystemTime,
}

pub(super) enum OpenFile {
    Archived {
        file: ArchivedFile,
        _in_use: Option<Arc<InUse>>,
    },
    Table(Table, Arc<Spool>),
}

/// Name, node and item of an entry of a directory.
type Child = (String, Node, u64);

impl View {
    pub(super) fn new(snapshots: Snapshots, tables: Tables) -> Self {
        Self {
            nodes: Nodes::new(),
            snapshots,
            tables,
            began: SystemTime::now(),
        }
    }

    pub(super) fn lookup(&self, directory: INodeNo, name: &[u8]) -> Result<INodeNo, Failure> {
        let (node, item) = self.listed(directory)?;
        if let Node::Tree(root, stream) = node {
            let item = self.snapshots.tree(root, stream)?.lookup(item, name)?;
            return self.nodes.inode(node, item);
        }
        let mut children = self.children(&node)?.into_iter();
        let found = children.find(|(own, ..)| own.as_bytes() == name);
        let (_, node, item) = found.ok_or(NOT_FOUND)?;
        self.nodes.inode(node, item)
    }

    /// Returns the attributes, and the time for which the kernel can keep them and the name.
    pub(super) fn attributes(&self, inode: INodeNo) -> Result<(FileAttr, Duration), Failure> {
        let (node, item) = self.nodes.split(inode)?;
        let (size, ttl) = match node {
            Node::Tree(root, stream) => {
                match self.snapshots.tree(root, stream)?.attributes(inode, item)? {
                    Some(attributes) => return Ok((attributes, TREE_TTL)),
                    None => (0, TREE_TTL),
                }
            }
            Node::Tables(root, generation) => {
                let table = table(root, generation, item);
                (self.tables.size(&self.snapshots, table)?, Duration::ZERO)
            }
            Node::Link(..) => (self.read_link(inode)?.len() as u64, NAME_TTL),
            _ => (0, NAME_TTL),
        };
        let time = match node.root() {
            Some(root) => self.snapshots.listing()?.find(&root).map(|one| one.time),
            None => None,
        };
        let time = time.unwrap_or(self.began);
        Ok((attributes(inode, node.kind(), size, time), ttl))
    }

    /// Passes the entries of a directory that follow the position `after` to `add`. Positions begin with 1.
    pub(super) fn list(
        &self,
        directory: INodeNo,
        after: u64,
        add: &mut AddEntry<'_>,
    ) -> Result<(), Failure> {
        let (node, item) = self.listed(directory)?;
        if let Node::Tree(root, stream) = node {
            let tree = self.snapshots.tree(root, stream)?;
            return tree.list(item, after, |item, kind, name| {
                Ok(add(self.nodes.inode(node.clone(), item)?, item, kind, name))
            });
        }
        let children = (1..).zip(self.children(&node)?);
        for (position, (name, node, item)) in children.skip(after as usize) {
            let kind = node.kind();
            if add(
                self.nodes.inode(node, item)?,
                position,
                kind,
                name.as_bytes(),
            ) {
                break;
            }
        }
        Ok(())
    }

    pub(super) fn read_link(&self, inode: INodeNo) -> Result<Vec<u8>, Failure> {
        match self.nodes.split(inode)? {
            (Node::Link(root, depth), _) => {
                Ok(format!("{}{IDS}/{root}", "../".repeat(depth)).into())
            }
            (Node::Tree(root, stream), item) => {
                Ok(self.snapshots.tree(root, stream)?.file(item)?.link)
            }
            _ => Err(Failure::Code(Errno::EINVAL)),
        }
    }

    pub(super) fn open(&self, inode: INodeNo) -> Result<OpenFile, Failure> {
        match self.listed(inode)? {
            (Node::Tree(root, stream), item) => Ok(OpenFile::Archived {
                _in_use: self.snapshots.begin_read(root)?,
                file: self.snapshots.tree(root, stream)?.file(item)?,
            }),
            (Node::Tables(root, generation), item) => {
                let _in_use = self.snapshots.begin_read(root)?;
                let table = table(root, generation, item);
                Ok(OpenFile::Table(
                    table,
                    self.tables.open(&self.snapshots, table)?,
                ))
            }
            _ => Err(Failure::Code(Errno::EISDIR)),
        }
    }

    pub(super) fn read(&self, file: &OpenFile, offset: u64, len: u32) -> Result<Vec<u8>, Failure> {
        match file {
            OpenFile::Archived { file, .. } => Ok(file.read(offset, len)?),
            OpenFile::Table(table, spool) => {
                self.tables.check(*table)?;
                Ok(spool.read(offset, len)?)
            }
        }
    }

    /// Drops all caches with keys or plaintext.
    pub(super) fn clear(&self) {
        self.snapshots.clear();
        self.tables.clear();
    }

    /// Returns the node and the item of an inode, unless its snapshot was forgotten.
    fn listed(&self, inode: INodeNo) -> Result<(Node, u64), Failure> {
        let (node, item) = self.nodes.split(inode)?;
        if let Some(root) = node.root() {
            self.snapshots.listing()?.find(&root).ok_or(NOT_FOUND)?;
        }
        Ok((node, item))
    }

    /// Returns the entries of a directory outside of file trees.
    fn children(&self, node: &Node) -> Result<Vec<Child>, Failure> {
        match *node {
            Node::Snapshot(root) => {
                let opened = self.snapshots.open(root)?;
                let sources = opened.sources.iter().enumerate();
                let children = sources.map(|(number, (name, source))| match source {
                    Source::Tree(stream) => (name.clone(), Node::Tree(root, *stream), 0),
                    Source::Tables(_) => (name.clone(), Node::Database(root, number), 0),
                });
                Ok(children.collect())
            }
            Node::Database(root, source) => {
                let opened = self.snapshots.open(root)?;
                let (_, Source::Tables(tables)) = &opened.sources[source] else {
                    return Err(NOT_FOUND);
                };
                let node = Node::Tables(root, self.tables.generation()?);
                let tables = tables.iter();
                let children = tables.map(|(name, &at)| (name.clone(), node.clone(), at as u64));
                Ok(children.collect())
            }
            _ => {
                let names = names(node, &*self.snapshots.listing()?).into_iter();
                Ok(names.map(|(name, node)| (name, node, 0)).collect())
            }
        }
    }
}

/// Returns the entries of a directory above the snapshots.
fn names(directory: &Node, listing: &Listing) -> Vec<(String, Node)> {
    let all = listing.snapshots.iter();
    let link = |name: &str, root, depth| (name.to_owned(), Node::Link(root, depth));
    match directory {
        Node::Root => {
            let fixed = [
                (IDS, Node::Ids),
                ("snapshots", Node::Times(None)),
                ("tags", Node::Tags),
            ];
            let fixed = fixed.into_iter().map(|(name, node)| (name.into(), node));
            let latest = listing.latest.map(|root| link(LATEST, root, 0));
            fixed.chain(latest).collect()
        }
        Node::Ids => {
            let by_id = |one: &Listed| (one.root.to_string(), Node::Snapshot(one.root));
            all.map(by_id).collect()
        }
        Node::Tags => {
            let tags: BTreeSet<_> = all.flat_map(|one| &one.tags).collect();
            let by_tag = |tag: &String| (tag.clone(), Node::Times(Some(tag.clone())));
            tags.into_iter().map(by_tag).collect()
        }
        Node::Times(None) => all.map(|one| link(&one.name, one.root, 1)).collect(),
        Node::Times(Some(tag)) => {
            let tagged = all.filter(|one| one.tags.contains(tag));
            let newest = listing.latest.and(tagged.clone().next_back());
            let latest = newest.map(|one| link(LATEST, one.root, 2));
            let links = tagged.map(|one| link(&one.name, one.root, 2));
            links.chain(latest).collect()
        }
        _ => Vec::new(),
    }
}

fn table(root: Cid, generation: u64, item: u64) -> Table {
    Table {
        root,
        stream: item as usize,
        generation,
    }
}
