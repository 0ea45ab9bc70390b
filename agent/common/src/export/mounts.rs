//! Tells whether two machines have the same disk at a path. An empty mount point would look like a loss of all files.

use std::{
    fs,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use system::Status;

const SAMPLE_LEN: usize = 256;
/// Maximum number of entries from one directory, so that the sample also has deep ones.
const SIBLINGS_MAX: usize = 16;

/// Some paths in a directory, each with its inode and the time of its last change.
#[derive(Serialize, Deserialize)]
pub(super) struct MountSample {
    root: PathBuf,
    time_s: i64,
    entries: Vec<(String, Inode)>,
}

#[derive(PartialEq, Serialize, Deserialize)]
struct Inode {
    number: u64,
    changed_s: i64,
    changed_ns: i64,
}

impl MountSample {
    pub(super) fn take(root: &Path) -> Self {
        let time_s = snapshot::clock::now().as_second();
        let entry = |path: PathBuf| Some((path.to_str()?.to_owned(), Inode::at(&path)?));
        let mut entries = Vec::from_iter(entry(root.to_owned()));
        let mut listed = 0;
        while listed < entries.len() && entries.len() < SAMPLE_LEN {
            let children = fs::read_dir(&entries[listed].0)
                .into_iter()
                .flatten()
                .flatten();
            entries.extend(
                children
                    .take(SIBLINGS_MAX)
                    .filter_map(|child| entry(child.path())),
            );
            listed += 1;
        }
        Self {
            root: root.to_owned(),
            time_s,
            entries,
        }
    }

    /// Returns the directory, unless this machine has nine of ten entries. The application can have deleted some meanwhile.
    pub(super) fn missing(&self) -> Option<&Path> {
        let found = self.entries.iter().filter(|(path, then)| {
            Inode::at(Path::new(path)).is_some_and(|now| {
                now == *then || (now.number == then.number && now.changed_s >= self.time_s)
            })
        });
        (10 * found.count() <= 9 * self.entries.len()).then_some(self.root.as_path())
    }
}

impl Inode {
    fn at(path: &Path) -> Option<Self> {
        let found = Status::of(path).ok()?;
        Some(Self {
            number: found.inode,
            changed_s: found.changed.seconds,
            changed_ns: found.changed.nanos.into(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_directory_with_the_same_names_is_not_the_same_disk() {
        let scratch = tempfile::tempdir().unwrap();
        let root = scratch.path().join("uploads");
        fs::create_dir_all(root.join("1")).unwrap();
        let sample = MountSample::take(&root);
        assert_eq!(sample.missing(), None);
        fs::rename(&root, scratch.path().join("away")).unwrap();
        fs::create_dir_all(root.join("1")).unwrap();
        assert_eq!(sample.missing(), Some(&*root));
    }
}
