//! Visits the entries of a tree in order, and reads their metadata.

use std::{collections::HashMap, io, path::Path, rc::Rc};

use protocol::manifest::WarningKind;
use snapshot::{
    disk::dirs::{Root, join},
    source::SourceError,
};
use system::{Directory, FileKind, OsError, Status, Time};

use super::{own_mounts, warnings::Warnings};
use crate::files::{
    archive::{PATH_SIZE_MAX, Timestamp},
    selection::{FileRules, HOLDER_WARNING},
};

/// Maximum number of directories to keep open. Those above are opened again on the way up.
const OPEN_LEVELS_MAX: usize = 64;

/// Suffixes of the files that contain a part of an SQLite database while it is open, or after a crash.
const SIDE_FILES: [&str; 2] = [WAL, "-journal"];
pub(super) const WAL: &str = "-wal";

/// Entry of the tree.
#[derive(Debug)]
pub(super) struct Entry {
    /// Path relative to the root. Empty for the root itself.
    pub(super) path: Vec<u8>,
    pub(super) kind: Kind,
    pub(super) meta: Meta,
    /// Suffix of the side file, if this file has one and looks like an SQLite database.
    pub(super) side_file: Option<&'static str>,
}

/// Type of an entry.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Directory,
    File,
    /// Hard link to the file at this path, which was visited first.
    HardLink(Vec<u8>),
    Symlink(Vec<u8>),
    Fifo,
}

/// Metadata of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Meta {
    pub(super) dev: u64,
    pub(super) ino: u64,
    pub(super) nlink: u64,
    pub(super) mode: u32,
    pub(super) uid: u32,
    pub(super) gid: u32,
    pub(super) size: u64,
    /// Allocated size on disk in bytes.
    pub(super) allocated: u64,
    pub(super) mtime: Timestamp,
    pub(super) ctime: Timestamp,
}

impl Entry {
    /// Returns the approximate number of bytes to read.
    pub(super) fn size_hint(&self) -> u64 {
        match self.kind {
            Kind::File => self.meta.size.min(self.meta.allocated.max(4096)),
            _ => 0,
        }
    }
}

impl Meta {
    pub(super) fn of(found: &Status) -> Self {
        let time = |Time { seconds, nanos }| Timestamp { seconds, nanos };
        Self {
            dev: found.device,
            ino: found.inode,
            nlink: found.links,
            mode: found.mode,
            uid: found.user,
            gid: found.group,
            size: found.size,
            allocated: found.allocated,
            mtime: time(found.modified),
            ctime: time(found.changed),
        }
    }

    pub(super) fn file_type(&self) -> FileKind {
        FileKind::of_mode(self.mode)
    }
}

/// Iterator over a tree. Only keeps the names of the directories on the current path, and the first names of
/// files with several hard links in memory.
pub(super) struct Walk<'a> {
    root: Root,
    rules: &'a FileRules,
    /// Device of the root, once it is known.
    device: Option<u64>,
    /// Last other device that was found to be no mount of snapshots.
    examined_device: Option<u64>,
    started: bool,
    /// True if the source is a single file. The other names in its directory are then not listed.
    is_single_file: bool,
    levels: Vec<Level>,
    first_links: HashMap<(u64, u64), Vec<u8>>,
    /// Device and inode of the home of this node.
    home: Option<(u64, u64)>,
}

struct Level {
    path: Vec<u8>,
    fd: Option<Rc<Directory>>,
    names: std::vec::IntoIter<Box<[u8]>>,
}

impl<'a> Walk<'a> {
    /// Starts at a directory. If `single_file` is given, visits only this file in it.
    pub(super) fn new(
        root: &Path,
        single_file: Option<&[u8]>,
        home: Option<&Path>,
        rules: &'a FileRules,
    ) -> io::Result<Self> {
        let identity = |path| Some(Status::of(path).ok()?.id());
        let mut walk = Self {
            root: crate::roots::open_directory(root)?,
            rules,
            device: None,
            examined_device: None,
            started: single_file.is_some(),
            is_single_file: single_file.is_some(),
            levels: Vec::new(),
            first_links: HashMap::new(),
            home: home.and_then(identity),
        };
        if let Some(name) = single_file {
            walk.levels.push(Level {
                path: Vec::new(),
                fd: None,
                names: vec![name.into()].into_iter(),
            });
        }
        Ok(walk)
    }

    /// Returns true if this device and inode are those of the home of this node.
    pub(super) fn is_home(&self, dev: u64, ino: u64) -> bool {
        self.home == Some((dev, ino))
    }

    /// Returns the next entry.
    pub(super) fn next(&mut self, warnings: &mut Warnings) -> Result<Option<Entry>, SourceError> {
        if !self.started {
            self.started = true;
            let top = self.root.dir(b"").map(|dir| (dir, b".".to_vec()));
            return match top {
                Ok((dir, name)) => self.read_entry(&dir, &name, Vec::new(), warnings),
                Err(cause) => warnings.add_unreadable(b"", cause).map(|()| None),
            };
        }
        while let Some(level) = self.levels.last_mut() {
            let Some(name) = level.names.next() else {
                self.levels.pop();
                continue;
            };
            let path = join(&level.path, &name);
            let dir = match &level.fd {
                Some(fd) => Ok(fd.clone()),
                None => self.root.dir(&level.path),
            };
            let entry = match dir {
                // The tar needs room for `./` and a trailing slash.
                Ok(_) if path.len() > PATH_SIZE_MAX - 3 => {
                    warnings.add_unreadable(&path, OsError::NAME_TOO_LONG.into())?;
                    None
                }
                Ok(dir) => self.read_entry(&dir, &name, path, warnings)?,
                Err(cause) => {
                    warnings.add_unreadable(&path, cause)?;
                    None
                }
            };
            if entry.is_some() {
                return Ok(entry);
            }
        }
        Ok(None)
    }

    fn read_entry(
        &mut self,
        dir: &Directory,
        name: &[u8],
        path: Vec<u8>,
        warnings: &mut Warnings,
    ) -> Result<Option<Entry>, SourceError> {
        let meta = match dir.status(name) {
            Ok(stat) => Meta::of(&stat),
            // The file was deleted after its directory was read. Treat it as if it had never existed.
            Err(OsError::NOT_FOUND) => return Ok(None),
            // The list reports its paths that do not exist.
            Err(OsError::NAME_TOO_LONG) if self.rules.only.is_some() => return Ok(None),
            Err(cause) => return warnings.add_unreadable(&path, cause.into()).map(|()| None),
        };
        let is_on_other_device = *self.device.get_or_insert(meta.dev) != meta.dev;
        let is_foreign = is_on_other_device && self.rules.one_file_system;
        let is_own_mount = is_on_other_device && self.shows_snapshots(meta.dev);
        if is_own_mount || (!path.is_empty() && self.is_excluded(&path, &meta, is_foreign)) {
            return Ok(None);
        }
        let kind = match meta.file_type() {
            FileKind::Directory if is_foreign => Kind::Directory,
            FileKind::Directory => {
                if self.is_home(meta.dev, meta.ino) {
                    warnings.add(
                        WarningKind::Other,
                        &path,
                        "is the home of this node, and is left out",
                    );
                    return Ok(None);
                }
                if !path.is_empty() && self.rules.is_holder(name, (meta.dev, meta.ino)) {
                    warnings.add(WarningKind::OwnCopies, &path, HOLDER_WARNING);
                    return Ok(None);
                }
                if let Err(cause) = self.descend(dir, name, &path) {
                    warnings.add_unreadable(&path, cause)?;
                }
                Kind::Directory
            }
            FileKind::File => self.file_kind(&path, &meta),
            FileKind::Symlink => match dir.read_link(name) {
                Ok(target) => Kind::Symlink(target),
                Err(cause) => return warnings.add_unreadable(&path, cause.into()).map(|()| None),
            },
            FileKind::Fifo => Kind::Fifo,
            FileKind::Socket => {
                warnings.add(WarningKind::Other, &path, "is a socket, and is left out");
                return Ok(None);
            }
            _ => {
                warnings.add(WarningKind::Other, &path, "is a device, and is left out");
                return Ok(None);
            }
        };
        if matches!(kind, Kind::Symlink(_) | Kind::Fifo) && meta.nlink > 1 {
            warnings.add(
                WarningKind::HardLinks,
                &path,
                "has several hard links; each is exported as a separate file",
            );
        }
        let side_file = match kind {
            Kind::File => self.side_file(dir, name),
            _ => None,
        };
        Ok(Some(Entry {
            path,
            kind,
            meta,
            side_file,
        }))
    }

    /// The recipients of this export must not get all other snapshots. Their mount covers only an empty directory.
    fn shows_snapshots(&mut self, device: u64) -> bool {
        let is_own = self.examined_device != Some(device) && own_mounts::is_device(device);
        self.examined_device = (!is_own).then_some(device);
        is_own
    }

    fn is_excluded(&self, path: &[u8], meta: &Meta, is_foreign: bool) -> bool {
        let file_type = meta.file_type();
        let is_directory = file_type == FileKind::Directory;
        let is_file = file_type == FileKind::File;
        self.rules.excludes_path(path, is_directory)
            || (is_foreign && !is_directory)
            || (is_file && self.rules.excludes_size(meta.size))
    }

    /// Returns the suffix of a side file that is not empty. Only checks the name.
    fn side_file(&self, dir: &Directory, name: &[u8]) -> Option<&'static str> {
        // The names are sorted, so a side file comes after its database.
        let listed = self.levels.last()?.names.as_slice();
        SIDE_FILES.into_iter().find(|ending| {
            let side_file = [name, ending.as_bytes()].concat();
            let exists = self.is_single_file
                || self.rules.only.is_some()
                || listed
                    .binary_search_by(|name| (**name).cmp(&side_file))
                    .is_ok();
            exists
                && dir
                    .status(&side_file)
                    .is_ok_and(|found| found.size > 0 && found.kind() == FileKind::File)
        })
    }

    fn descend(&mut self, dir: &Directory, name: &[u8], path: &[u8]) -> io::Result<()> {
        let fd = dir.enter_to_list(name)?;
        // Each of many tenants lists a few files of one large directory.
        let mut names = match &self.rules.only {
            Some(list) if !list.contains(path) => list.names_in(path),
            _ => fd.names()?,
        };
        if !path.is_empty() {
            self.rules.retain_names(&fd, &mut names);
        }
        if let Some(above) = self.levels.len().checked_sub(OPEN_LEVELS_MAX) {
            self.levels[above].fd = None;
        }
        self.levels.push(Level {
            path: path.to_vec(),
            fd: Some(Rc::new(fd)),
            names: names.into_iter(),
        });
        Ok(())
    }

    fn file_kind(&mut self, path: &[u8], meta: &Meta) -> Kind {
        if meta.nlink < 2 {
            return Kind::File;
        }
        let first = self
            .first_links
            .entry((meta.dev, meta.ino))
            .or_insert_with(|| path.to_vec());
        if first == path {
            Kind::File
        } else {
            Kind::HardLink(first.clone())
        }
    }
}
