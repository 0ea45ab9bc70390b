//! List of the files that a move copies. The move deletes no others.

use std::{
    fs::{self, File, Metadata},
    io::{self, Read, Write},
    path::{Component, Path, PathBuf},
    sync::atomic::Ordering,
};

use system::{Status, access, contents, files, names};
use zeroize::Zeroizing;

use super::VERSION_MOVED;
use crate::{
    disk::file_tree::{self, Step},
    home::{
        HomeError, IDENTITY, MOVE_JOURNAL, MOVED_TO, VERSION,
        error::io_error,
        files::{check_private, sync_directory},
        write_private,
    },
    progress::Progress,
};

const BUFFER_SIZE: usize = 1 << 20;

/// Paths relative to the home. Directories come before their contents.
///
/// The file contains the path of the home and then these paths, separated by zero bytes.
#[derive(Debug, Default)]
pub(super) struct Journal(Vec<PathBuf>);

impl Journal {
    /// Lists a home, without `version` and the files of a move. Fails if a file system is mounted inside it, or if the move
    /// would break a link.
    pub(super) fn list(home: &Path) -> Result<Self, HomeError> {
        let mut paths = Vec::new();
        let mut list = || -> io::Result<()> {
            // Do not walk the home itself, which can be a mount point.
            for entry in fs::read_dir(home)? {
                let entry = entry?;
                if [VERSION, VERSION_MOVED, MOVED_TO, MOVE_JOURNAL]
                    .iter()
                    .any(|name| entry.file_name() == *name)
                {
                    continue;
                }
                paths.push(entry.path());
                if entry.file_type()?.is_dir() {
                    file_tree::walk::<io::Error>(&entry.path(), &mut |step, below| {
                        paths.extend((step != Step::Leave).then(|| below.path()));
                        Ok(())
                    })?;
                }
            }
            Ok(())
        };
        list().map_err(|cause| io_error("move", home, cause))?;
        let leads_up = |target: PathBuf| {
            target.is_relative() && target.components().any(|part| part == Component::ParentDir)
        };
        if let Some(link) = paths
            .iter()
            .find(|path| fs::read_link(path).is_ok_and(leads_up))
        {
            return Err(HomeError::RelativeLink { path: link.clone() });
        }
        let relative = paths
            .iter()
            .map(|path| path.strip_prefix(home).expect("in the home"));
        Ok(Self(relative.map(Path::to_owned).collect()))
    }

    /// Returns the journal in `directory`, if a move of `home` wrote it.
    pub(super) fn read(directory: &Path, home: &Path) -> Option<Self> {
        check_private(directory, 0o700).ok()?;
        let bytes = fs::read(directory.join(MOVE_JOURNAL)).ok()?;
        let mut paths = bytes
            .split(|&byte| byte == 0)
            .map(|path| PathBuf::from(names::os_str(path)));
        paths.next().filter(|first| first == home)?;
        let paths: Vec<PathBuf> = paths.collect();
        let mut parts = paths.iter().flat_map(|path| path.components());
        parts
            .all(|part| matches!(part, Component::Normal(_)))
            .then_some(Self(paths))
    }

    pub(super) fn write(&self, directory: &Path, home: &Path) -> Result<(), HomeError> {
        let mut paths = vec![home.as_os_str().as_encoded_bytes()];
        paths.extend(
            self.0
                .iter()
                .map(|path| path.as_os_str().as_encoded_bytes()),
        );
        write_private(&directory.join(MOVE_JOURNAL), &paths.join(&0))
    }

    /// Returns the list without the files whose copies differ or are missing.
    pub(super) fn equal_in(&self, from: &Path, to: &Path) -> Self {
        let is_equal = |path: &&PathBuf| {
            let (from, to) = (from.join(path), to.join(path));
            !from.is_file() || hash(&from).is_ok_and(|original| hash(&to).is_ok_and(|copy| copy == original))
                // The move may have stopped between overwriting and deleting a key.
                || (is_key(path) && fs::read(&from).is_ok_and(|key| Zeroizing::new(key).iter().all(|&byte| byte == 0)))
        };
        Self(self.0.iter().filter(is_equal).cloned().collect())
    }

    /// Returns true for the listed files and for the journal itself.
    pub(super) fn contains(&self, path: &Path) -> bool {
        path == Path::new(MOVE_JOURNAL) || self.0.iter().any(|listed| listed == path)
    }

    /// Returns the size in bytes of the files in a directory.
    pub(super) fn size(&self, directory: &Path) -> u64 {
        let found = self
            .0
            .iter()
            .filter_map(|path| directory.join(path).symlink_metadata().ok());
        found.filter(Metadata::is_file).map(|file| file.len()).sum()
    }

    /// Copies everything except sockets. The copies are durable, and were read back.
    pub(super) fn copy_files(
        &self,
        from: &Path,
        to: &Path,
        progress: &Progress,
    ) -> Result<(), HomeError> {
        progress
            .bytes_total
            .store(self.size(from), Ordering::Relaxed);
        let mut buffer = Zeroizing::new(vec![0; BUFFER_SIZE]);
        let mut directories = vec![to.to_owned()];
        for path in &self.0 {
            let (from, to) = (from.join(path), to.join(path));
            let found = from
                .symlink_metadata()
                .map_err(|cause| io_error("read", &from, cause))?;
            let copied = if found.is_dir() {
                directories.push(to.clone());
                access::create_private_directory(&to)
            } else if found.is_symlink() {
                fs::read_link(&from).and_then(|target| files::symlink(target, &to))
            } else if found.is_file() {
                copy_file(&from, &to, &mut buffer, progress)
            } else {
                Ok(())
            };
            copied.map_err(|cause| io_error("copy", &from, cause))?;
        }
        directories.iter().try_for_each(|path| sync_directory(path))
    }

    /// Deletes the listed files that are still in a directory. Directories with other files stay.
    pub(super) fn delete_files(&self, directory: &Path) -> Result<(), HomeError> {
        for path in self.0.iter().rev().map(|path| directory.join(path)) {
            match delete(&path) {
                Err(cause)
                    if matches!(
                        cause.kind(),
                        io::ErrorKind::NotFound | io::ErrorKind::DirectoryNotEmpty
                    ) => {}
                deleted => deleted.map_err(|cause| io_error("remove", &path, cause))?,
            }
        }
        sync_directory(directory)
    }
}

fn copy_file(from: &Path, to: &Path, buffer: &mut [u8], progress: &Progress) -> io::Result<()> {
    let mut original = File::open(from)?;
    let found = original.metadata()?;
    let mut copy = access::file_options(Status::from(&found).mode & 0o777)
        .write(true)
        .create_new(true)
        .open(to)?;
    let mut written = blake3::Hasher::new();
    while let len @ 1.. = original.read(buffer)? {
        if progress.stop.load(Ordering::Relaxed) {
            return Err(io::ErrorKind::Interrupted.into());
        }
        copy.write_all(&buffer[..len])?;
        written.update(&buffer[..len]);
        progress.bytes_read.fetch_add(len as u64, Ordering::Relaxed);
    }
    copy.set_modified(found.modified()?)?;
    copy.sync_all()?;
    // Drop the cached pages, so that the comparison reads the disk.
    contents::drop_cached(&copy);
    match hash(to)? == written.finalize() {
        true => Ok(()),
        false => Err(io::Error::other("the copy differs from the original")),
    }
}

fn hash(path: &Path) -> io::Result<blake3::Hash> {
    Ok(blake3::Hasher::new()
        .update_reader(File::open(path)?)?
        .finalize())
}

fn is_key(path: &Path) -> bool {
    path.extension() == Some("key".as_ref()) || path.ends_with(IDENTITY)
}

fn delete(path: &Path) -> io::Result<()> {
    let found = path.symlink_metadata()?;
    if found.is_dir() {
        return fs::remove_dir(path);
    }
    // Overwrite keys: `forget` can later destroy only the new copy. A second hard link may be the user's backup.
    if is_key(path) && found.is_file() && Status::of_entry(path)?.links == 1 {
        let overwritten = File::options().write(true).open(path).and_then(|mut file| {
            io::copy(&mut io::repeat(0).take(found.len()), &mut file)?;
            file.sync_all()
        });
        if let Err(error) = overwritten {
            tracing::warn!(path = %path.display(), %error, "cannot overwrite the key before deleting it");
        }
    }
    fs::remove_file(path)
}
