//! Unpacks a tar into a new directory that no other user can enter.
//!
//! Symlinks are created after everything else, so that no path in the tar can lead through one. Each entry
//! must be new, so that nothing is written twice.

use std::{
    collections::{BTreeMap, HashMap},
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use snapshot::{
    disk::{dirs::split, names::name_text, staging::StagingDirectory},
    target::{StreamReport, TargetError},
};
use system::{Directory, FileKind, OsError, access, files::FileExt, names};

use super::{
    UNFIT,
    attributes::{self, AttributeWriter},
    header::Kind,
    places::Places,
    reader::{Attributes, Entry, Reader},
    skipped::Skipped,
    writeback::WriteBack,
};

/// Maximum size of the paths and attributes of directories and symlinks in bytes. They are kept in memory
/// until the end.
const PENDING_SIZE_MAX: usize = 1 << 30;
const PENDING_OVERHEAD: usize = 256;

/// Staging directory. `new` contains the restored tree, and `old` the files that it replaces.
#[derive(Debug)]
pub(super) struct Staging {
    pub(super) directory: StagingDirectory,
    write_back: Option<WriteBack>,
    new: Directory,
    directories: HashMap<Vec<u8>, Option<Attributes>>,
    /// Sorted, so that imports are reproducible.
    symlinks: BTreeMap<Vec<u8>, (Vec<u8>, Attributes)>,
    reserved: usize,
    /// Number of hard links that became copies of their files.
    copied_links: u64,
    places: Places,
    attributes: AttributeWriter,
    skipped: Skipped,
}

impl Staging {
    /// Creates a staging directory in `parent`. Files only get privileges from a trusted snapshot.
    pub(super) fn in_directory(parent: &Path, is_trusted: bool) -> io::Result<Self> {
        let directory = StagingDirectory::create(parent, "import")?;
        let new = directory.path().join("new");
        fs::create_dir(&new)?;
        let old = directory.path().join("old");
        fs::create_dir(&old)?;
        let stores_access = access::are_modes_stored(&old);
        Ok(Self {
            new: Directory::open_to_list(&new)?,
            write_back: Some(WriteBack::on(directory.path())?),
            directory,
            directories: HashMap::from([(Vec::new(), None)]),
            symlinks: BTreeMap::new(),
            reserved: 0,
            copied_links: 0,
            places: Places::default(),
            attributes: AttributeWriter::new(is_trusted, stores_access),
            skipped: Skipped::default(),
        })
    }

    /// Returns the path of the restored tree.
    pub(super) fn new_path(&self) -> PathBuf {
        self.directory.path().join("new")
    }

    /// Returns the directory for the replaced files.
    pub(super) fn old_path(&self) -> PathBuf {
        self.directory.path().join("old")
    }

    /// Returns the thread that flushes written data, until [`Staging::sync`].
    pub(super) fn write_back(&self) -> Option<&WriteBack> {
        self.write_back.as_ref()
    }

    /// Flushes the whole tree to disk.
    pub(super) fn sync(&mut self) -> io::Result<()> {
        self.write_back.take().map_or(Ok(()), WriteBack::finish)
    }

    /// Sets the attributes of `directory` to those of the tree's root.
    pub(super) fn set_root_attributes(&mut self, directory: &File) -> io::Result<()> {
        match self.directories.remove(&b""[..]) {
            Some(Some(attributes)) => self.attributes.set(directory, b"", &attributes),
            _ => Ok(()),
        }
    }

    /// Sets the times and user attributes of `directory` to those of the tree's root, if the user is allowed
    /// to. Keeps its owner and permissions.
    pub(super) fn set_root_attributes_except_access(&mut self, directory: &File) {
        if let Some(Some(attributes)) = self.directories.remove(&b""[..]) {
            attributes::set_except_access(directory, &attributes);
        }
    }

    /// Unpacks all entries.
    pub(super) fn unpack(&mut self, reader: &mut Reader<'_>) -> Result<StreamReport, TargetError> {
        // Otherwise all entries would inherit rights from the directory above the target.
        system::attributes::remove_access_lists(&self.new_path())
            .map_err(|cause| self.failed(b"", cause))?;
        let mut report = StreamReport::default();
        while let Some(entry) = reader.next()? {
            let path = entry.path.clone();
            match self.create_entry(entry, reader) {
                Ok(true) => report.entries += 1,
                Ok(false) => {}
                // After damage, the reader can mistake content for headers, and hard links can lack their
                // files.
                Err(TargetError::Hostile { what, .. }) if reader.was_damaged() => {
                    self.skipped
                        .add_entry(&path, &format!("is left out: {what}"));
                }
                Err(error) => return Err(error),
            }
        }
        report.entries -= self.make_symlinks()?;
        self.set_directory_attributes()?;
        report.skipped = reader.skipped.take();
        report.unfit = std::mem::take(&mut self.skipped.unfit);
        report.skipped.extend(self.skipped.take());
        self.attributes.report(&mut report);
        Ok(report)
    }

    /// Returns the differences from the snapshot that lose no content.
    pub(super) fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        if !self.attributes.stores_access {
            warnings.push(format!(
                "{UNFIT} store owners and permissions: whoever can read the disk can read the restored files"
            ));
        }
        if self.copied_links > 0 {
            let count = self.copied_links;
            warnings.push(format!("hard links that are restored as copies: {count}"));
        }
        warnings
    }

    fn create_entry(&mut self, entry: Entry, reader: &mut Reader<'_>) -> Result<bool, TargetError> {
        if self.symlinks.contains_key(&entry.path) {
            return Err(reader.hostile(duplicate(&entry.path)));
        }
        self.make_parents(&entry.path, reader)?;
        match &entry.kind {
            Kind::File => return self.file(&entry, reader),
            Kind::Directory => self.directory(entry, reader)?,
            Kind::HardLink(first) => self.hard_link(first, &entry, reader)?,
            Kind::Symlink(_) => self.symlink(entry, reader)?,
            Kind::Fifo => return self.fifo(&entry, reader),
        }
        Ok(true)
    }

    fn make_parents(&mut self, path: &[u8], reader: &Reader<'_>) -> Result<(), TargetError> {
        let (parent, _) = split(path);
        if self.directories.contains_key(parent) {
            return Ok(());
        }
        self.make_parents(parent, reader)?;
        if self.symlinks.contains_key(parent) {
            let path = String::from_utf8_lossy(path);
            return Err(reader.hostile(format!("{path} is below a symlink")));
        }
        self.make_directory(parent, reader)?;
        self.directories.insert(parent.to_vec(), None);
        self.reserve_memory(parent.len(), reader)
    }

    /// Creates an entry with `create`, which gets the root and a place below it. Returns its result and the place.
    fn create<T>(
        &mut self,
        path: &[u8],
        create: impl Fn(&Directory, &[u8]) -> Result<T, OsError>,
    ) -> Result<(T, Vec<u8>), OsError> {
        let root = &self.new;
        let created = self
            .places
            .create(root, path, |place| create(root, place))?;
        if let Some(problem) = created.problem {
            let name = name_text(split(&created.place).1);
            let what = format!("is restored as {name}: {UNFIT} {problem}");
            self.skipped.add_unfit(path, &what);
        }
        Ok((created.value, created.place))
    }

    fn make_directory(&mut self, path: &[u8], reader: &Reader<'_>) -> Result<(), TargetError> {
        let made = self.create(path, |root, place| root.create_directory(place, 0o700));
        made.map(drop)
            .map_err(|cause| self.creation_error(path, cause, reader))
    }

    fn directory(&mut self, entry: Entry, reader: &Reader<'_>) -> Result<(), TargetError> {
        match self.directories.get(&entry.path) {
            Some(Some(_)) => return Err(reader.hostile(duplicate(&entry.path))),
            // The directory was created implicitly, for an entry in it.
            Some(None) => {}
            None => self.make_directory(&entry.path, reader)?,
        }
        self.reserve_memory(entry.path.len() + entry.attributes.size(), reader)?;
        self.directories.insert(entry.path, Some(entry.attributes));
        Ok(())
    }

    fn symlink(&mut self, entry: Entry, reader: &Reader<'_>) -> Result<(), TargetError> {
        let Kind::Symlink(target) = entry.kind else {
            return Ok(());
        };
        let place = self.places.of(&entry.path);
        if self.new.status(&place).is_ok()
            && self.places.is_duplicate(&self.new, &entry.path, &place)
        {
            return Err(reader.hostile(duplicate(&entry.path)));
        }
        self.reserve_memory(
            entry.path.len() + target.len() + entry.attributes.size(),
            reader,
        )?;
        self.symlinks.insert(entry.path, (target, entry.attributes));
        Ok(())
    }

    fn hard_link(
        &mut self,
        first: &[u8],
        entry: &Entry,
        reader: &Reader<'_>,
    ) -> Result<(), TargetError> {
        let (path, original) = (&*entry.path, self.places.of(first));
        let found = self.new.status(&original);
        if !found.is_ok_and(|found| found.kind() == FileKind::File) {
            let (path, first) = (name_text(path), name_text(first));
            return Err(reader.hostile(format!(
                "{path} is a hard link to {first}, which is not an earlier file"
            )));
        }

        match self.create(path, |root, place| root.create_hard_link(place, &original)) {
            Ok(_) => return Ok(()),
            Err(cause) if is_unsupported(cause) || cause == OsError::TOO_MANY_LINKS => {}
            Err(cause) => return Err(self.creation_error(path, cause, reader)),
        }
        let (mut copy, _) = self.create_file(path, reader)?;
        self.copied_links += 1;
        self.new
            .open_file(&original)
            .map_err(io::Error::from)
            .and_then(|mut original| io::copy(&mut original, &mut copy))
            .and_then(|_| self.attributes.set(&copy, path, &entry.attributes))
            .map_err(|cause| self.failed(path, cause))
    }

    /// Creates a FIFO. Returns false if the file system has none.
    fn fifo(&mut self, entry: &Entry, reader: &Reader<'_>) -> Result<bool, TargetError> {
        let path = &*entry.path;
        let made = self.create(path, |root, place| {
            match root.create_fifo(place, 0o600) {
                // exfat-fuse creates a regular file, which the kernel then rejects.
                Err(OsError::DEVICE) => root.remove_file(place).and(Err(OsError::NOT_SUPPORTED)),
                made => made,
            }
        });
        let place = match made {
            Ok(((), place)) => place,
            Err(cause) if is_unsupported(cause) => {
                let what = format!("is left out: {UNFIT} store a FIFO");
                self.skipped.add_unfit(path, &what);
                return Ok(false);
            }
            Err(cause) => return Err(self.creation_error(path, cause, reader)),
        };
        self.attributes
            .set_on_fifo(&self.new, &place, path, &entry.attributes)
            .map_err(|cause| self.failed(path, cause))?;
        Ok(true)
    }

    /// Creates an empty file, and returns it with its place.
    fn create_file(
        &mut self,
        path: &[u8],
        reader: &Reader<'_>,
    ) -> Result<(File, Vec<u8>), TargetError> {
        let created = self.create(path, |root, place| root.create_file(place, 0o600));
        created.map_err(|cause| self.creation_error(path, cause, reader))
    }

    /// Writes a file. Returns false if it is damaged and was left out.
    fn file(&mut self, entry: &Entry, reader: &mut Reader<'_>) -> Result<bool, TargetError> {
        let path = &*entry.path;
        let (file, place) = self.create_file(path, reader)?;
        let is_intact = reader.body(entry, &mut |offset, bytes| {
            file.write_all_at(bytes, offset)
                .map_err(|cause| self.failed(path, cause))?;
            if let Some(write_back) = &self.write_back {
                write_back.add_written(bytes.len());
            }
            Ok(())
        })?;
        if !is_intact {
            drop(file);
            self.new
                .remove_file(&place)
                .map_err(|cause| self.failed(path, cause.into()))?;
            self.skipped.add_entry(path, "is damaged, and is left out");
            return Ok(false);
        }
        let end = entry
            .extents
            .last()
            .map_or(0, |last| last.offset + last.len);
        if end < entry.size {
            file.set_len(entry.size)
                .map_err(|cause| self.failed(path, cause))?;
        }
        self.attributes
            .set(&file, path, &entry.attributes)
            .map_err(|cause| self.failed(path, cause))?;
        Ok(true)
    }

    /// Creates the symlinks. Returns the number of those that are left out, because the file system has none.
    fn make_symlinks(&mut self) -> Result<u64, TargetError> {
        let mut left_out = 0;
        for (path, (target, attributes)) in std::mem::take(&mut self.symlinks) {
            if !names::HAS_LINKS {
                self.make_link_file(&path, &target)
                    .map_err(|cause| self.failed(&path, cause))?;
                continue;
            }
            match self.create(&path, |root, place| root.create_symlink(place, &target)) {
                Ok(((), place)) => self
                    .attributes
                    .set_on_symlink(&self.new, &place, &path, &attributes)
                    .map_err(|cause| self.failed(&path, cause))?,
                Err(cause) if is_unsupported(cause) => {
                    let target = name_text(&target);
                    let what = format!("is left out: {UNFIT} store a symbolic link to {target}");
                    self.skipped.add_unfit(&path, &what);
                    left_out += 1;
                }
                Err(cause) => return Err(self.failed(&path, cause.into())),
            }
        }
        Ok(left_out)
    }

    fn make_link_file(&mut self, path: &[u8], target: &[u8]) -> io::Result<()> {
        let (file, place) = self.places.create_link_file(&self.new, path)?;
        let what = format!(
            "is restored as the text file {}: {UNFIT} store a symbolic link to {}",
            name_text(split(&place).1),
            name_text(target)
        );
        self.skipped.add_unfit(path, &what);
        file.write_all_at(target, 0)
    }

    /// Sets the attributes of all directories, the deepest first, because creating entries changes the times
    /// of their parent.
    fn set_directory_attributes(&mut self) -> Result<(), TargetError> {
        let root = self.directories.remove(&b""[..]).flatten();
        let mut directories: Vec<_> = std::mem::take(&mut self.directories).into_iter().collect();
        directories.sort_unstable_by(|(a, _), (b, _)| (b.len(), b).cmp(&(a.len(), a)));
        for (path, attributes) in directories {
            let result =
                self.open_directory(&self.places.of(&path))
                    .and_then(|fd| match attributes {
                        Some(attributes) => self.attributes.set(&fd, &path, &attributes),
                        None if !self.attributes.stores_access => Ok(()),
                        None => system::attributes::set_mode(&fd, 0o755),
                    });
            result.map_err(|cause| self.failed(&path, cause))?;
        }
        if let Some(attributes) = &root {
            let fd = self
                .open_directory(b".")
                .map_err(|cause| self.failed(b"", cause))?;
            self.attributes
                .set(&fd, b"", attributes)
                .map_err(|cause| self.failed(b"", cause))?;
        }
        self.directories.insert(Vec::new(), root);
        Ok(())
    }

    fn open_directory(&self, place: &[u8]) -> io::Result<File> {
        Ok(self.new.enter_to_list(place)?.into_file()?)
    }

    fn reserve_memory(&mut self, size: usize, reader: &Reader<'_>) -> Result<(), TargetError> {
        self.reserved += size + PENDING_OVERHEAD;
        if self.reserved > PENDING_SIZE_MAX {
            return Err(reader.hostile("it has too many directories and symlinks"));
        }
        Ok(())
    }

    fn failed(&self, path: &[u8], cause: io::Error) -> TargetError {
        TargetError::unwritable(&self.new_path().join(names::os_str(path)))(cause)
    }

    fn creation_error(&self, path: &[u8], cause: OsError, reader: &Reader<'_>) -> TargetError {
        match cause {
            OsError::EXISTS => reader.hostile(duplicate(path)),
            _ => self.failed(path, cause.into()),
        }
    }
}

impl Attributes {
    fn size(&self) -> usize {
        let names = self.owner_name.len() + self.group_name.len();
        let xattr = |(name, value): &(Vec<u8>, Vec<u8>)| name.len() + value.len() + 64;
        names + self.xattrs.iter().map(xattr).sum::<usize>()
    }
}

/// Returns true if an error means that the file system has no entries of a kind.
fn is_unsupported(cause: OsError) -> bool {
    matches!(
        cause,
        OsError::NOT_PERMITTED | OsError::NOT_IMPLEMENTED | OsError::NOT_SUPPORTED
    )
}

fn duplicate(path: &[u8]) -> String {
    format!("{} appears twice", String::from_utf8_lossy(path))
}
