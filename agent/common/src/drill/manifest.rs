//! Reads restored sources back, and compares every stream with the manifest.

use std::{
    collections::{BTreeSet, HashMap},
    fs::{self, File},
    io,
    path::{Component, Path},
};

use protocol::{
    content::ContentHash,
    manifest::{SourceMeta, Stream, StreamKind},
    migration::Migrated,
    paths::{PathEntry, PathKind},
};
use snapshot::{
    blocks::Blocks,
    contents::{self, ContentsError, Item},
    export::Coverage,
    import::Selection,
    open::OpenSnapshot,
    progress::Progress,
};
use system::{FileKind, Status, names};

use super::{Comparison, Completeness, DrillError, restore::Restored};
use crate::migrate::read_back;

/// Result of comparing all sources of one restore.
#[derive(Debug, Default)]
pub(super) struct Compared {
    /// Has an item for each source.
    pub(super) sources: Vec<Comparison>,
    /// Streams that differ, each with its source.
    pub(super) different: Vec<String>,
    /// Number of tables, files and directories in the other streams.
    pub(super) objects: u64,
}

/// Snapshot whose manifest and path indexes are read.
#[derive(Clone, Copy)]
pub(super) struct Expected<'a> {
    pub(super) blocks: &'a dyn Blocks,
    pub(super) snapshot: &'a OpenSnapshot,
    pub(super) progress: &'a Progress,
}

impl Expected<'_> {
    /// Counts what the snapshot contains and lacks. Nothing is restored yet.
    pub(super) fn completeness(self) -> Result<Completeness, DrillError> {
        let manifest = &self.snapshot.manifest;
        let coverage = Coverage::of(&manifest.sources, &manifest.streams);
        let selections = manifest.sources.iter().map(|source| &source.selection);
        let objects = manifest.streams.iter().map(|stream| self.objects(stream));
        Ok(Completeness {
            objects: objects.sum::<Result<u64, _>>()?,
            restored: 0,
            left_out: coverage.left_out,
            warnings: coverage.access_warnings + coverage.other_warnings,
            rules: selections
                .map(|rules| (rules.only.len() + rules.without.len()) as u64)
                .sum(),
        })
    }

    pub(super) fn compare(self, restored: &[Restored]) -> Result<Compared, DrillError> {
        let mut compared = Compared::default();
        for (source, copy) in self.snapshot.manifest.sources.iter().zip(restored) {
            let selection = Selection {
                sources: vec![source.name.clone()],
                ..Selection::default()
            };
            let as_restored = SourceMeta {
                engine: copy.engine.clone(),
                ..source.clone()
            };
            let mut planned = connectors::PLANNER.select(self.snapshot, &selection)?;
            for part in &mut planned {
                (part.source, part.target) = (&as_restored, copy.location.clone());
            }
            let none = connectors::Buckets::default();
            let results = read_back(self.blocks, self.snapshot, &planned, &none, self.progress)?;
            let mut counts = Comparison::default();
            let streams = planned.iter().flat_map(|part| part.streams.iter().copied());
            let results: Vec<_> = streams.zip(&results).collect();
            let moves_rows =
                connectors::of(&source.engine).is_ok_and(|known| known.about().moves_rows);
            let is_moved = moves_rows && has_only_moved_rows(&results);
            for &(stream, result) in &results {
                if result.is_same() {
                    counts.equal += 1;
                } else if (is_moved && result.is_data())
                    || self.is_similar(stream, result, Path::new(&copy.location))?
                {
                    counts.similar += 1;
                } else {
                    counts.different += 1;
                    compared
                        .different
                        .push(format!("{}/{}", source.name, result.name));
                    continue;
                }
                compared.objects += self.objects(stream)?;
            }
            compared.sources.push(counts);
        }
        Ok(compared)
    }

    /// The hash of a tree covers owners and attributes, which only root can restore. Its path index does not.
    fn is_similar(
        self,
        stream: &Stream,
        result: &Migrated,
        root: &Path,
    ) -> Result<bool, DrillError> {
        match stream.meta.kind {
            StreamKind::Before | StreamKind::After => Ok(result.restored.is_some()),
            StreamKind::Table => Ok(false),
            StreamKind::Tree => {
                let mut is_same = true;
                let visit = |entry: &PathEntry| is_same &= exists(root, entry).unwrap_or(false);
                Ok(self.entries(stream, visit)? > 0 && is_same)
            }
        }
    }

    fn objects(self, stream: &Stream) -> Result<u64, ContentsError> {
        match stream.meta.kind {
            StreamKind::Before | StreamKind::After => Ok(0),
            StreamKind::Table => Ok(1),
            StreamKind::Tree => self.entries(stream, |_| {}),
        }
    }

    fn entries(
        self,
        stream: &Stream,
        mut visit: impl FnMut(&PathEntry),
    ) -> Result<u64, ContentsError> {
        let name = String::new();
        let (tree, progress) = (Item { stream, name }, self.progress.uncounted());
        contents::list_files(
            self.blocks,
            self.snapshot,
            &tree,
            None,
            &progress,
            |_, found| {
                visit(&found.entry);
                Ok(())
            },
        )
    }
}

/// Returns true if tables with the same columns have the right rows together. In another server, PostgreSQL can assign rows to
/// other hash partitions: the hash of a value of an enumerated type depends on the server.
fn has_only_moved_rows(results: &[(&Stream, &Migrated)]) -> bool {
    let hash = |text: &str| blake3::Hash::from_hex(text).map(ContentHash::from).ok();
    let mut sums: HashMap<BTreeSet<&str>, [ContentHash; 2]> = HashMap::new();
    for (stream, result) in results.iter().filter(|(_, result)| result.is_data()) {
        let restored = result.restored.as_ref().and_then(|found| hash(&found.hash));
        let Some((expected, restored)) = hash(&result.snapshot.hash).zip(restored) else {
            return false;
        };
        let columns = stream.meta.columns.iter().map(|column| &*column.name);
        let sum = sums.entry(columns.collect()).or_default();
        sum[0] += expected;
        sum[1] += restored;
    }
    sums.values()
        .all(|[expected, restored]| expected == restored)
}

/// Returns true if a tree has an entry with this kind, size and content.
fn exists(root: &Path, entry: &PathEntry) -> io::Result<bool> {
    let relative = names::path(&entry.path);
    let is_below = |part| matches!(part, Component::CurDir | Component::Normal(_));
    if !relative.components().all(is_below) {
        return Ok(false);
    }
    let path = root.join(relative);
    let found = fs::symlink_metadata(&path)?;
    Ok(match entry.kind {
        PathKind::Directory => found.is_dir(),
        PathKind::Symlink => found.is_symlink(),
        PathKind::Fifo => Status::from(&found).kind() == FileKind::Fifo,
        PathKind::HardLink => Status::of_entry(&path)?.links > 1,
        PathKind::File if !found.is_file() || found.len() != entry.size => false,
        // The index has no hash of the whole content of a file with holes.
        PathKind::File if entry.tar_len < entry.size => true,
        PathKind::File => {
            let hash = blake3::Hasher::new()
                .update_reader(File::open(&path)?)?
                .finalize();
            entry.hash == Some(*hash.as_bytes())
        }
    })
}
