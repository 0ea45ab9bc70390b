//! Lists the shared files of a cached home.

use std::{collections::BTreeMap, fs, io, mem, path::Path, sync::Arc};

use super::{content::Stamp, names, scan::present, watch::Watch};

pub(super) type Stamps = BTreeMap<String, Stamp>;

#[derive(Default)]
pub(super) enum Inventory {
    /// A visit that only reads needs one list, which is not worth a watch.
    #[default]
    Unwatched,
    /// The next list begins a watch.
    Wanted,
    Watched(Watch, Arc<Stamps>),
}

impl Inventory {
    /// Prepares for several lists.
    pub(super) fn watch(&mut self) {
        if matches!(self, Self::Unwatched) {
            *self = Self::Wanted;
        }
    }

    pub(super) fn list(&mut self, home: &Path) -> io::Result<Arc<Stamps>> {
        if matches!(self, Self::Unwatched) {
            return walk(home, None).map(Arc::new);
        }
        if let Self::Watched(watch, mut stamps) = mem::replace(self, Self::Wanted)
            && let Some(changed) = watch.take_changed(home)
        {
            for name in changed {
                let found = present(home.join(&name).symlink_metadata())?;
                // Writes to a deleted file come under its old name, which a directory can have by now.
                match found.filter(|one| one.is_file() || one.is_dir()) {
                    Some(file) => Arc::make_mut(&mut stamps).insert(name, Stamp::of(&file)),
                    None => Arc::make_mut(&mut stamps).remove(&name),
                };
            }
            *self = Self::Watched(watch, stamps.clone());
            return Ok(stamps);
        }
        let mut watch = Watch::new(home);
        let stamps = Arc::new(walk(home, Some(&mut watch))?);
        *self = Self::Watched(watch, stamps.clone());
        Ok(stamps)
    }
}

fn walk(home: &Path, mut watch: Option<&mut Watch>) -> io::Result<Stamps> {
    let mut listing = BTreeMap::new();
    let mut prefixes = vec![String::new()];
    while let Some(prefix) = prefixes.pop() {
        if let Some(watch) = &mut watch {
            watch.add(home, &prefix);
        }
        for entry in present(fs::read_dir(home.join(&prefix)))?
            .into_iter()
            .flatten()
        {
            let entry = entry?;
            let Some(kind) = present(entry.file_type())? else {
                continue;
            };
            let last = entry.file_name().into_string();
            let name = prefix.clone()
                + &last
                    .map_err(|_| io::Error::other("the name of a file in the home is not UTF-8"))?;
            if names::is_local(&name, kind.is_dir()) {
                continue;
            }
            if kind.is_dir() {
                prefixes.push(format!("{name}/"));
                listing.insert(name, Stamp::default());
            } else if let Some(metadata) = present(entry.metadata())?.filter(fs::Metadata::is_file)
            {
                listing.insert(name, Stamp::of(&metadata));
            }
        }
    }
    Ok(listing)
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    const NAMES: [&str; 9] = [
        "a", "b", "a/a", "a/b", "b/a", "a/a/a", "a.new", "packs", "packs/a",
    ];

    #[test]
    fn a_watch_misses_no_change() {
        let directory = tempfile::tempdir().unwrap();
        let homes = ["one", "other"].map(|name| directory.path().join(name));
        let mut inventories = [Inventory::Wanted, Inventory::Wanted];
        let mut random = fastrand::Rng::with_seed(1);
        let mut open = Vec::new();
        for step in 0..5000 {
            let [path, other] =
                [(); 2].map(|()| homes[random.usize(..2)].join(NAMES[random.usize(..NAMES.len())]));
            // Many of these fail, for example without a parent.
            let _ = match random.u8(..12) {
                0 => fs::create_dir_all(path),
                1 => fs::remove_dir_all(path.parent().unwrap()),
                2 => fs::remove_file(path),
                3..6 => fs::rename(path, other),
                6..9 => fs::File::create(path).map(|file| open.insert(0, file)),
                _ => open
                    .iter()
                    .try_for_each(|mut file: &fs::File| file.write_all(b"more")),
            };
            open.truncate(3);
            let at = random.usize(..2);
            let listed = inventories[at].list(&homes[at]).unwrap();
            assert!(*listed == walk(&homes[at], None).unwrap(), "step {step}");
        }
    }

    #[test]
    fn lists_everything_after_an_overflow_of_the_queue() {
        let directory = tempfile::tempdir().unwrap();
        let home = directory.path();
        let mut inventory = Inventory::Wanted;
        assert!(inventory.list(home).unwrap().is_empty());
        let limit = fs::read_to_string("/proc/sys/fs/inotify/max_queued_events").unwrap();
        // The kernel would merge equal events.
        let mut files = ["a", "b"].map(|name| fs::File::create(home.join(name)).unwrap());
        for number in 0..limit.trim().parse::<usize>().unwrap() {
            files[number % 2].write_all(b".").unwrap();
        }
        fs::write(home.join("c"), "").unwrap();
        assert!(inventory.list(home).unwrap().keys().eq(["a", "b", "c"]));
    }
}
