//! The objects of one store, with their markers, and the files that take their place for entries that must not be lost.

use std::{
    collections::BTreeSet,
    fmt, fs,
    io::{self, Write},
    ops::Range,
    path::{Path, PathBuf},
};

use ring::rand::{SecureRandom, SystemRandom};

use crate::{
    backing::{self, Backing, ObjectId},
    disk::Disk,
};

/// Directory of a home with the parts of the index that stay out of the bucket.
pub(crate) const FILES: &str = "catalog-parts";
/// Content of our markers. Others also keep objects in a home.
const MARKER: &[u8] = b"store";

#[derive(Clone)]
pub(super) struct Objects {
    pub(super) backing: &'static dyn Backing,
    pub(super) home: PathBuf,
}

impl fmt::Debug for Objects {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.home.fmt(formatter)
    }
}

impl Objects {
    /// Uploads an object, which the next commit of the home keeps.
    pub(super) fn put(&self, content: Vec<u8>) -> io::Result<ObjectId> {
        let id = self.backing.put_object(&self.home, content)?;
        write_whole(&id.marker(&self.home), MARKER)?;
        Ok(id)
    }

    /// Writes a file that never changes, and that the next commit of the home stores.
    pub(super) fn put_file(&self, content: &[u8]) -> io::Result<ObjectId> {
        let id = ObjectId(random()?);
        write_whole(&self.file(id), content)?;
        Ok(id)
    }

    pub(super) fn file(&self, id: ObjectId) -> PathBuf {
        self.home.join(FILES).join(id.to_string())
    }

    /// Reads a range. Only a missing or short object counts as damage.
    pub(super) fn read(&self, id: ObjectId, range: Range<u64>) -> io::Result<Vec<u8>> {
        let len = range.end - range.start;
        match self.backing.read_object(&self.home, id, range) {
            Ok(bytes) if bytes.len() as u64 == len => Ok(bytes),
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(backing::unavailable(error.to_string()))
            }
            _ => Err(damaged(id, "is missing or too short")),
        }
    }

    /// Gives up an object or a file. The committed head must no longer lead to it.
    pub(super) fn release(&self, id: ObjectId) {
        if let Err(error) =
            fs::remove_file(self.file(id)).or_else(|_| fs::remove_file(id.marker(&self.home)))
        {
            tracing::debug!(%error, %id, "an object stays until the next prune");
        }
    }

    /// Returns the marked objects and the files of the store, except those in `known`.
    pub(super) fn others(&self, known: &BTreeSet<ObjectId>) -> io::Result<Vec<ObjectId>> {
        let mut ids = ids_in(&self.home.join(ObjectId::DIRECTORY))?;
        ids.retain(|id| {
            !known.contains(id)
                && fs::read(id.marker(&self.home)).is_ok_and(|content| content == MARKER)
        });
        let files = ids_in(&self.home.join(FILES))?;
        ids.extend(files.into_iter().filter(|id| !known.contains(id)));
        Ok(ids)
    }
}

/// Lists the files of a directory that have the name of an object.
pub(super) fn ids_in(directory: &Path) -> io::Result<Vec<ObjectId>> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut ids = Vec::new();
    for entry in entries {
        ids.extend(entry?.file_name().to_str().and_then(ObjectId::parse));
    }
    Ok(ids)
}

/// Replaces a file in one step, without a commit.
pub(super) fn write_whole(path: &Path, content: &[u8]) -> io::Result<()> {
    let directory = path.parent().unwrap_or(path);
    Disk::default().create_dir(directory)?;
    let mut file = tempfile::NamedTempFile::new_in(directory)?;
    file.write_all(content)?;
    system::files::persist(file.into_temp_path(), path)
}

pub(super) fn damaged(id: ObjectId, fault: &str) -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        format!("the object {id} in the bucket {fault}"),
    )
}

/// Returns `None` for damage. An outage stays an error.
pub(super) fn if_intact<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::InvalidData => Ok(None),
        other => other.map(Some),
    }
}

pub(super) fn random<const N: usize>() -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    SystemRandom::new()
        .fill(&mut bytes)
        .map_err(|_| io::Error::other("the system gives no random bytes"))?;
    Ok(bytes)
}
