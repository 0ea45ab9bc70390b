//! The objects of one store, with their markers.

use std::{
    collections::BTreeSet,
    fmt, fs,
    io::{self, Write},
    ops::Range,
    path::{Path, PathBuf},
};

use crate::{
    backing::{self, Backing, ObjectId},
    disk::Disk,
};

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

    /// Gives up an object. The committed head must no longer lead to it.
    pub(super) fn release(&self, id: ObjectId) {
        if let Err(error) = fs::remove_file(id.marker(&self.home)) {
            tracing::debug!(%error, %id, "an object stays until the next prune");
        }
    }

    /// Returns the marked objects of the store, except those in `known`.
    pub(super) fn others(&self, known: &BTreeSet<ObjectId>) -> io::Result<Vec<ObjectId>> {
        let mut ids = ids_in(&self.home.join(ObjectId::DIRECTORY))?;
        ids.retain(|id| {
            !known.contains(id)
                && fs::read(id.marker(&self.home)).is_ok_and(|content| content == MARKER)
        });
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
    file.persist(path)?;
    Ok(())
}

pub(super) fn damaged(id: ObjectId, fault: &str) -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        format!("the object {id} in the bucket {fault}"),
    )
}
