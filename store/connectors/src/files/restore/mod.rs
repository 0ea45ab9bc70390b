//! Restores file trees.
//!
//! A tar is unpacked into a staging directory next to the target. Symlinks are created last, so that no entry
//! can lead out of the directory. [`Target::commit`] then moves the tree into place. Like `tar -x`, the
//! import of a single file creates a directory with that file in it.

mod access;
mod attributes;
mod bucket;
mod commit;
mod contents;
mod erased;
mod header;
mod journals;
pub(crate) mod layout;
mod merge;
mod mover;
pub(crate) mod new_files;
mod places;
mod reader;
pub(crate) mod shared_folder;
mod skipped;
mod staging;
mod writeback;

#[cfg(test)]
mod tests;

use std::{
    ops::Range,
    path::{Path, PathBuf},
};

use protocol::manifest::{Engine, SourceMeta, Stream, StreamKind, StreamMeta};
use snapshot::{
    target::Deletion,
    target::{Conclusion, Content, ImportOptions, SpaceNeeded, StreamReport, Target, TargetError},
};

pub use self::bucket::{
    BucketTarget,
    compare::{compare_with_bucket, read_back},
};
pub use self::contents::read_back_contents;
use self::{
    commit::TreeLocation, header::Kind, merge::MergeTarget, reader::Reader, staging::Staging,
};

/// Upper limit for the size of tar headers in proportion to the path index. The shortest line of the index has 32 bytes, and
/// the headers of its entry have 1536. Other data in the tar takes at least as much space in a file system.
const HEADERS_PER_INDEX_BYTE: u64 = 48;

/// Part of each report about something that the file system of the target lacks.
const UNFIT: &str = "the file system cannot";

/// Directory to restore a tree to.
#[derive(Debug)]
pub struct TreeTarget {
    path: PathBuf,
    /// Files that a merge must not replace.
    protected_files: Vec<PathBuf>,
    import: Option<StartedImport>,
}

#[derive(Debug)]
struct StartedImport {
    // Must be dropped first, because `location` then removes the parent directories that it created.
    staging: Staging,
    location: TreeLocation,
    skip_damaged: bool,
    is_unpacked: bool,
}

impl TreeTarget {
    /// Returns the target at `path`, which need not exist.
    #[must_use]
    pub fn open(path: &Path) -> Self {
        Self {
            path: path.to_owned(),
            protected_files: Vec::new(),
            import: None,
        }
    }

    fn check_engine(&self, source: &SourceMeta) -> Result<(), TargetError> {
        if source.engine == Engine::TREE {
            return Ok(());
        }
        let path = self.path.display();
        Err(TargetError::Unsuitable(format!(
            "cannot restore {} to directory {path}: it is not a file tree",
            source.name
        )))
    }
}

impl Target for TreeTarget {
    fn protect_files(&mut self, files: &[PathBuf]) {
        self.protected_files.extend_from_slice(files);
    }

    fn check(&mut self, source: &SourceMeta, options: ImportOptions) -> Result<(), TargetError> {
        self.check_engine(source)?;
        TreeLocation::check(&self.path, options.existing)
    }

    fn check_paths(
        &mut self,
        meta: &StreamMeta,
        content: &mut dyn Content,
        options: ImportOptions,
    ) -> Result<(), TargetError> {
        let Some(directory) = commit::merged_directory(&self.path)? else {
            return Ok(());
        };
        let mut reader = Reader::new(content, &meta.name, meta.bytes, options.skip_damaged);
        MergeTarget::open(&directory, &self.protected_files)?.check_all(&mut reader)
    }

    fn space_needed(&self, streams: &[&Stream], _: ImportOptions) -> Option<SpaceNeeded> {
        let size = |stream: &&Stream| -> Option<u64> {
            let index = stream.path_index()?.meta.bytes;
            let headers = index.saturating_mul(HEADERS_PER_INDEX_BYTE);
            Some(stream.meta.bytes.saturating_sub(headers))
        };
        // A tree is a single stream.
        Some(SpaceNeeded {
            path: self.path.clone(),
            bytes: streams.first().and_then(size)?,
        })
    }

    fn deletion(
        &mut self,
        _: &[&Stream],
        _: ImportOptions,
    ) -> Result<Option<Deletion>, TargetError> {
        commit::deletion(&self.path)
    }

    fn begin(&mut self, source: &SourceMeta, options: ImportOptions) -> Result<(), TargetError> {
        self.check_engine(source)?;
        let location = TreeLocation::prepare(&self.path, options.existing)?;
        let staging = location.create_staging(options.is_trusted)?;
        self.import = Some(StartedImport {
            location,
            staging,
            skip_damaged: options.skip_damaged,
            is_unpacked: false,
        });
        Ok(())
    }

    fn stream(
        &mut self,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError> {
        let unsuitable = |what: &str| TargetError::Unsuitable(format!("{} {what}", meta.name));
        let import = self.import.as_mut();
        let import = import.ok_or_else(|| unsuitable("comes before the target is ready"))?;
        if meta.kind != StreamKind::Tree {
            return Err(unsuitable("is not a tree"));
        }
        if std::mem::replace(&mut import.is_unpacked, true) {
            return Err(unsuitable("is a second tree for one directory"));
        }
        let mut reader = Reader::new(content, &meta.name, meta.bytes, import.skip_damaged);
        import.staging.unpack(&mut reader)
    }

    fn finish(&mut self) -> Result<Conclusion, TargetError> {
        let imports = self.import.iter();
        Ok(Conclusion {
            warnings: imports
                .flat_map(|import| import.staging.warnings())
                .collect(),
            ..Conclusion::default()
        })
    }

    fn commit(self: Box<Self>) -> Result<(), TargetError> {
        match self.import {
            Some(import) if import.is_unpacked => import
                .location
                .commit(import.staging, &self.protected_files),
            _ => Err(TargetError::Unsuitable(format!(
                "there is nothing to restore to {}",
                self.path.display()
            ))),
        }
    }
}

/// Passes the data of the first file in a tar to `write`, with zeros in the place of its holes.
///
/// # Errors
/// The tar is malformed or contains no file, or `write` fails.
pub fn read_file(
    meta: &StreamMeta,
    content: &mut dyn Content,
    write: &mut dyn FnMut(&[u8]) -> Result<(), TargetError>,
) -> Result<(), TargetError> {
    let mut reader = Reader::new(content, &meta.name, meta.bytes, false);
    while let Some(entry) = reader.next()? {
        if entry.kind != Kind::File {
            continue;
        }
        let mut at = 0;
        reader.body(&entry, &mut |offset, bytes| {
            write_zeros(offset - at, write)?;
            at = offset + bytes.len() as u64;
            write(bytes)
        })?;
        return write_zeros(entry.size - at, write);
    }
    Err(reader.hostile("it does not contain the file"))
}

fn write_zeros(
    mut len: u64,
    write: &mut dyn FnMut(&[u8]) -> Result<(), TargetError>,
) -> Result<(), TargetError> {
    static ZEROS: [u8; 64 << 10] = [0; 64 << 10];
    while len > 0 {
        let part = usize::try_from(len).map_or(ZEROS.len(), |len| len.min(ZEROS.len()));
        write(&ZEROS[..part])?;
        len -= part as u64;
    }
    Ok(())
}

/// Parses a tar like an import, without writing anything. For fuzzing.
///
/// # Errors
/// The errors are the same as for an import.
pub fn scan(bytes: &[u8], gaps: &[Range<u64>]) -> Result<StreamReport, TargetError> {
    let mut content = MemoryContent { bytes, gaps };
    let mut reader = Reader::new(&mut content, "scan", bytes.len() as u64, !gaps.is_empty());
    let mut report = StreamReport::default();
    while let Some(entry) = reader.next()? {
        report.entries += 1;
        if entry.kind == Kind::File {
            reader.body(&entry, &mut |_, _| Ok(()))?;
        }
    }
    report.skipped = reader.skipped.take();
    Ok(report)
}

/// Stream content in memory.
struct MemoryContent<'a> {
    bytes: &'a [u8],
    gaps: &'a [Range<u64>],
}

impl std::io::Read for MemoryContent<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        self.bytes.read(buffer)
    }
}

impl std::io::BufRead for MemoryContent<'_> {
    fn fill_buf(&mut self) -> std::io::Result<&[u8]> {
        Ok(self.bytes)
    }

    fn consume(&mut self, len: usize) {
        self.bytes.consume(len);
    }
}

impl Content for MemoryContent<'_> {
    fn gaps(&self) -> &[Range<u64>] {
        self.gaps
    }
}
