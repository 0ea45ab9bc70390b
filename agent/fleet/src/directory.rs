//! The private directory of a cache. Each process makes a new one, and deletes those of dead processes.

use std::{
    fs::{self, File, FileTimes},
    io,
    path::{Path, PathBuf},
    time::SystemTime,
};

use store::backing::{SERVER, TENANTS};
use system::{
    Status, access,
    locks::{self, Access},
};

const PREFIX: &str = "souverain-cache-";
/// Tells backup programs to skip the directory, which has keys in clear text.
const TAG: &str = "CACHEDIR.TAG";
const TAG_CONTENT: &str = "Signature: 8a477f597d28d172789f06886806bc55\n";
const CANARIES_MAX: usize = 4096;

pub(crate) struct CacheDirectory {
    pub(crate) root: PathBuf,
    /// Files that a program deletes first if it wipes the cache: by name, by age, or in the order of the listing.
    canaries: [PathBuf; 2],
    /// `systemd-tmpfiles` also spares a locked directory.
    _lock: File,
}

impl CacheDirectory {
    pub(crate) fn create(parent: &Path) -> io::Result<Self> {
        create_private(parent)?;
        let parent = parent.canonicalize()?;
        for entry in fs::read_dir(&parent)?.flatten() {
            if entry
                .file_name()
                .as_encoded_bytes()
                .starts_with(PREFIX.as_bytes())
            {
                let _ = remove_if_abandoned(&entry.path());
            }
        }
        let root = access::private_temporary_directory(PREFIX, &parent)?.keep();
        let lock = locks::open_directory(&root)?;
        locks::lock(&lock, Access::Exclusive)?;
        let oldest = add_canary(&root, 0)?;
        fs::write(root.join(TAG), TAG_CONTENT)?;
        create_private(&root.join(SERVER))?;
        create_private(&root.join(TENANTS))?;
        Ok(Self {
            canaries: [oldest, first_file(&root)?],
            root,
            _lock: lock,
        })
    }

    /// Returns true if somebody else has begun to delete the cache. Missing files are then no changes to commit.
    pub(crate) fn is_wiped(&self) -> bool {
        !self.canaries.iter().all(|canary| canary.exists())
    }

    /// Deletes homes for as long as `has_time` returns true. Thousands of them can take longer than a server may take to stop.
    pub(crate) fn remove(&self, has_time: impl Fn() -> bool) {
        if let Err(error) = remove(&self.root, has_time)
            && error.kind() == io::ErrorKind::TimedOut
        {
            tracing::warn!(
                "the next start deletes the rest of the cache below {}",
                // Messages would call the root itself `/:state`.
                self.root.parent().unwrap_or(&self.root).display()
            );
        }
    }
}

pub(crate) fn create_private(path: &Path) -> io::Result<()> {
    access::create_private_directories(path)
}

/// Deletes the tag after the homes, so that an interrupted deletion is continued.
fn remove(root: &Path, has_time: impl Fn() -> bool) -> io::Result<()> {
    let _ = fs::remove_dir_all(root.join(SERVER));
    let tenants = root.join(TENANTS);
    for home in fs::read_dir(&tenants).into_iter().flatten().flatten() {
        if !has_time() {
            return Err(io::ErrorKind::TimedOut.into());
        }
        let _ = fs::remove_dir_all(home.path());
    }
    let _ = fs::remove_dir_all(tenants);
    fs::remove_dir_all(root)
}

fn remove_if_abandoned(root: &Path) -> io::Result<()> {
    let metadata = root.symlink_metadata()?;
    // The owner writes the tag only after it has the lock.
    if metadata.is_dir() && Status::from(&metadata).is_own() && root.join(TAG).exists() {
        let lock = locks::open_directory(root)?;
        if locks::try_lock(&lock, Access::Exclusive)? {
            remove(root, || true)?;
        }
    }
    Ok(())
}

/// Adds files until one precedes the directories in the listing, and returns it.
fn first_file(root: &Path) -> io::Result<PathBuf> {
    for number in 1..CANARIES_MAX {
        let first = fs::read_dir(root)?
            .next()
            .transpose()?
            .map(|entry| entry.path());
        if let Some(file) = first.filter(|path| path.is_file()) {
            return Ok(file);
        }
        add_canary(root, number)?;
    }
    Ok(root.join(TAG))
}

fn add_canary(root: &Path, number: usize) -> io::Result<PathBuf> {
    let path = root.join(format!("canary-{number}"));
    let times = FileTimes::new()
        .set_accessed(SystemTime::UNIX_EPOCH)
        .set_modified(SystemTime::UNIX_EPOCH);
    File::create(&path)?.set_times(times)?;
    Ok(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deletes_only_the_caches_of_dead_processes() {
        let parent = tempfile::tempdir().unwrap();
        let foreign = parent.path().join(format!("{PREFIX}notes"));
        fs::create_dir(&foreign).unwrap();
        let alive = CacheDirectory::create(parent.path()).unwrap();
        let dead = CacheDirectory::create(parent.path()).unwrap().root;
        CacheDirectory::create(parent.path()).unwrap();
        assert!(foreign.exists() && !alive.is_wiped() && !dead.exists());
    }

    #[test]
    fn leaves_to_the_next_process_what_it_has_no_time_to_delete() {
        let parent = tempfile::tempdir().unwrap();
        let cache = CacheDirectory::create(parent.path()).unwrap();
        let root = cache.root.clone();
        let tenants = root.join(TENANTS);
        for name in ["a", "b", "c"] {
            create_private(&tenants.join(name).join("log")).unwrap();
        }
        let homes = || fs::read_dir(&tenants).unwrap().count();
        cache.remove(|| homes() == 3);
        assert_eq!(homes(), 2);
        drop(cache);
        CacheDirectory::create(parent.path()).unwrap();
        assert!(!root.exists());
    }

    #[test]
    fn notices_a_wipe_before_it_reaches_a_home() {
        let parent = tempfile::tempdir().unwrap();
        let cache = CacheDirectory::create(parent.path()).unwrap();
        let first = fs::read_dir(&cache.root).unwrap().next().unwrap().unwrap();
        fs::remove_file(first.path()).unwrap();
        assert!(cache.is_wiped());
    }
}
