//! Lists and opens the snapshots of a mount, and names their sources and tables.

use std::{
    collections::{BTreeMap, HashSet},
    sync::{Arc, Mutex},
    time::{Duration, Instant, SystemTime},
};

use cid::Cid;
use protocol::manifest::{StreamKind, is_tag};
use snapshot::{
    catalog::{self, ListedSnapshot},
    seeking::{Cache, SeekableSnapshot, Seeker, lock},
    source_names::unique_names,
    target::TableFormat,
};
use store::InUse;

use super::{
    home::HomeBlocks,
    origin::{Origin, OriginClient},
    tree::Tree,
};
use crate::Error;

/// Time after which the snapshots of a home are listed again.
const LISTING_TTL: Duration = Duration::from_secs(1);
/// Maximum number of open snapshots, and of open file trees, besides those with open files.
const OPEN_MAX: u64 = 6;
/// Maximum length in bytes of the name of a source or table. It leaves room for a number and an extension.
const NAME_LEN_MAX: usize = 240;
const CSV: &str = ".csv";

pub(super) struct Snapshots {
    pub(super) origin: OriginClient,
    home: Option<Arc<HomeBlocks>>,
    seeker: Arc<Seeker>,
    listing: Mutex<(Arc<Listing>, Instant)>,
    opened: Cache<Cid, Opened>,
    trees: Cache<(Cid, usize), Tree>,
    /// Snapshots whose reading the log has recorded.
    recorded: Mutex<HashSet<Cid>>,
}

pub(super) struct Listing {
    /// From the oldest to the newest.
    pub(super) snapshots: Vec<Listed>,
    /// `None` if there is no snapshot, or if a place may have a newer one.
    pub(super) latest: Option<Cid>,
}

pub(super) struct Listed {
    pub(super) root: Cid,
    pub(super) time: SystemTime,
    /// Time in UTC, with a number if an earlier snapshot has the same.
    pub(super) name: String,
    pub(super) tags: Vec<String>,
}

pub(super) struct Opened {
    pub(super) seekable: Arc<SeekableSnapshot>,
    pub(super) sources: Vec<(String, Source)>,
}

/// Numbers of the streams of a source.
pub(super) enum Source {
    Tree(usize),
    Tables(BTreeMap<String, usize>),
}

impl Snapshots {
    pub(super) fn new(origin: &Origin<'_>, client: OriginClient, listing: Listing) -> Self {
        Self {
            origin: client,
            home: origin.home(),
            seeker: origin.seeker.clone(),
            listing: Mutex::new((Arc::new(listing), Instant::now())),
            opened: Cache::new(OPEN_MAX),
            trees: Cache::new(OPEN_MAX),
            recorded: Mutex::default(),
        }
    }

    pub(super) fn listing(&self) -> Result<Arc<Listing>, Error> {
        let mut listing = lock(&self.listing);
        if let Some(home) = &self.home
            && listing.1.elapsed() >= LISTING_TTL
        {
            *listing = (Arc::new(Listing::of_home(home)?), Instant::now());
        }
        Ok(listing.0.clone())
    }

    pub(super) fn open(&self, root: Cid) -> Result<Arc<Opened>, Error> {
        self.opened.load(root, 1, || {
            let opened = self.origin.call(move |origin| origin.open_snapshot(&root));
            opened.map(Opened::new)
        })
    }

    pub(super) fn tree(&self, root: Cid, stream: usize) -> Result<Arc<Tree>, Error> {
        let open = || {
            let opened = self.open(root)?.seekable.clone();
            let erased = self
                .origin
                .call(move |origin| origin.erase_files(&opened, stream))?;
            Tree::open(&Arc::new(erased), stream)
        };
        self.trees.load((root, stream), 1, open)
    }

    /// Logs the first read of a snapshot. No prune deletes the snapshot until the result is dropped.
    pub(super) fn begin_read(&self, root: Cid) -> Result<Option<Arc<InUse>>, Error> {
        let mut recorded = lock(&self.recorded);
        if !recorded.contains(&root) {
            let opened = self.open(root)?;
            (self.origin).call(move |origin| origin.record_read(&opened.seekable.snapshot))?;
            recorded.insert(root);
        }
        let home = self.home.as_ref().map(|home| home.open()).transpose()?;
        Ok(home.and_then(|home| home.hold(&root)))
    }

    /// Drops the cached keys and plaintext.
    pub(super) fn clear(&self) {
        self.opened.clear();
        self.trees.clear();
        self.seeker.clear();
    }
}

impl Listing {
    pub(super) fn new(listed: &[ListedSnapshot], latest: Option<Cid>) -> Self {
        let time = |listed: &ListedSnapshot| listed.created().unwrap_or_default();
        let texts = listed.iter().map(|listed| format!("{:.0}", time(listed)));
        let texts: Vec<_> = texts.collect();
        let names = unique_names(texts.iter().map(String::as_str));
        let snapshots = listed.iter().zip(names).map(|(listed, name)| Listed {
            root: listed.root,
            time: time(listed).into(),
            name,
            tags: Vec::from_iter(listed.record.tags.iter().filter(|tag| is_tag(tag)).cloned()),
        });
        let snapshots = snapshots.collect();
        Self { snapshots, latest }
    }

    pub(super) fn of_home(home: &HomeBlocks) -> Result<Self, Error> {
        let listed = catalog::listed(&home.open()?.store)?;
        Ok(Self::new(&listed, listed.last().map(|last| last.root)))
    }

    pub(super) fn find(&self, root: &Cid) -> Option<&Listed> {
        self.snapshots.iter().rfind(|listed| listed.root == *root)
    }
}

impl Opened {
    fn new(seekable: SeekableSnapshot) -> Self {
        let manifest = &seekable.snapshot.manifest;
        let content = |source: usize| {
            let of_kind = |kind: StreamKind| {
                (0..manifest.streams.len()).filter(move |&stream| {
                    let meta = &manifest.streams[stream].meta;
                    meta.source as usize == source && meta.kind == kind
                })
            };
            if let Some(tree) = of_kind(StreamKind::Tree).next() {
                return Source::Tree(tree);
            }
            let tables = of_kind(StreamKind::Table);
            let names = file_names(tables.clone().map(|at| &*manifest.streams[at].meta.name));
            let names = names.into_iter().map(|name| name + CSV);
            Source::Tables(names.zip(tables).collect())
        };
        let names = file_names(manifest.sources.iter().map(|source| &*source.name));
        let sources = names.into_iter().zip((0..).map(content)).collect();
        let seekable = Arc::new(seekable);
        Self { seekable, sources }
    }
}

/// Returns different, valid names of files. They have the same escapes as those of `import --format csv`.
fn file_names<'a>(names: impl Iterator<Item = &'a str>) -> Vec<String> {
    let escape = |name: &str| {
        let name = if name.is_empty() { "_" } else { name };
        let mut name = tables::file_names::file_name(name, TableFormat::Csv);
        name.truncate(name.len() - CSV.len());
        while name.len() > NAME_LEN_MAX {
            name.pop();
        }
        name
    };
    let escaped: Vec<_> = names.map(escape).collect();
    unique_names(escaped.iter().map(String::as_str))
}
