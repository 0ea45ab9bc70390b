//! Writes the commits of others into the directory of a home, while local processes read it without a lock.

use std::{
    fs::{self, File},
    io,
    path::Path,
    time::{Duration, SystemTime},
};

use store::private_file;
use system::files::FileExt;

use super::{
    content::{CHUNK_SIZE, Spool, Stamp, Update},
    home::{CachedHome, Changes},
    names,
    scan::{is_changed, present},
};
use crate::directory::create_private;

/// Files come before those that can name them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Directory,
    Append,
    Add,
    Replace,
    Checkpoint,
}

/// Fills an empty directory that nobody else uses.
pub(super) fn fill(directory: &Path, changes: &mut Changes) -> io::Result<()> {
    for (name, update) in &mut changes.files {
        let path = directory.join(name);
        match update {
            Some(update) if update.header.is_directory => create_private(&path)?,
            Some(update) => {
                let file = private_file().create_new(true).open(path)?;
                write(&file, update, &mut changes.spool)?;
                set_time(&file, update)?;
                update.stamp = Stamp::of(&file.metadata()?).settled(SystemTime::now());
            }
            None => {}
        }
    }
    Ok(())
}

/// Keeps a file that has also changed here: it was written without a lock, so the last writer wins.
pub(super) fn apply(home: &CachedHome, changes: &mut Changes) -> io::Result<()> {
    let mut updates: Vec<_> = changes
        .files
        .iter()
        .filter_map(|(name, update)| Some((name, update.as_ref()?)))
        .collect();
    updates.sort_by_key(|(name, update)| step(home, name, update));
    for (name, update) in updates {
        let path = home.directory.join(name);
        // Opened before the check, so that a local replacement cannot become the base of the patch.
        let old = present(File::open(&path))?;
        if is_changed(home, name)? {
            continue;
        }
        let parent = path.parent().unwrap_or(&path);
        create_private(parent)?;
        match step(home, name, update) {
            Step::Directory => create_private(&path)?,
            Step::Append => patch(
                &private_file().create(true).truncate(false).open(path)?,
                update,
                &mut changes.spool,
            )?,
            Step::Add | Step::Replace | Step::Checkpoint => {
                let mut draft = tempfile::NamedTempFile::new_in(parent)?;
                if let Some(mut old) =
                    old.filter(|_| update.new_chunks.len() < update.content.chunks.len())
                {
                    io::copy(&mut old, draft.as_file_mut())?;
                }
                patch(draft.as_file(), update, &mut changes.spool)?;
                draft.persist(path)?;
            }
        }
    }
    for (name, _) in changes
        .files
        .iter()
        .rev()
        .filter(|(_, update)| update.is_none())
    {
        if !is_changed(home, name)? {
            present(remove(&home.directory, name))?;
        }
    }
    Ok(())
}

fn step(home: &CachedHome, name: &str, update: &Update) -> Step {
    if update.header.is_directory {
        Step::Directory
    } else if names::is_appended(name) {
        Step::Append
    } else if names::is_checkpoint(name) {
        Step::Checkpoint
    } else if home.files.contains_key(name) {
        Step::Replace
    } else {
        Step::Add
    }
}

fn patch(file: &File, update: &Update, spool: &mut Spool) -> io::Result<()> {
    file.set_len(write(file, update, spool)?)?;
    set_time(file, update)
}

/// Returns the new size.
fn write(file: &File, update: &Update, spool: &mut Spool) -> io::Result<u64> {
    for &(number, position) in &update.new_chunks {
        file.write_all_at(&spool.chunk(position)?, number * CHUNK_SIZE)?;
    }
    let header = &update.header;
    let start = u64::from(header.chunks) * CHUNK_SIZE;
    file.write_all_at(&header.tail, start)?;
    Ok(start + header.tail.len() as u64)
}

fn set_time(file: &File, update: &Update) -> io::Result<()> {
    file.set_modified(SystemTime::UNIX_EPOCH + Duration::from_nanos(update.header.modified_ns))
}

/// Keeps a directory in which a local process has just created a shared file.
fn remove(home: &Path, name: &str) -> io::Result<()> {
    let path = home.join(name);
    if !path.symlink_metadata()?.is_dir() {
        return fs::remove_file(path);
    }
    for entry in fs::read_dir(&path)? {
        let entry = entry?;
        if !names::is_local(
            &format!("{name}/{}", entry.file_name().display()),
            entry.file_type()?.is_dir(),
        ) {
            return Ok(());
        }
    }
    fs::remove_dir_all(path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{cache::scan, keys::Key};

    const NAMES: [&str; 4] = [
        "plans.toml",
        "plans/a.stamps",
        "log/own/entries",
        "log/own/checkpoint",
    ];

    fn home_in(directory: &Path) -> CachedHome {
        let mut home = CachedHome::empty(1, "server", directory.to_owned());
        home.inventory.watch();
        home
    }

    fn transfer(from: &mut CachedHome, to: &mut CachedHome) -> io::Result<()> {
        let key = Key::new([0; 32]);
        let mut received = scan::changes(from)?;
        let sent = scan::changes(from)?;
        assert_eq!(
            from.proof(&key, "server", 1, &sent),
            to.proof(&key, "server", 1, &received)
        );
        apply(to, &mut received)?;
        to.advance(&key, 1, received);
        from.advance(&key, 1, sent);
        Ok(())
    }

    #[test]
    fn two_caches_agree_after_any_edits() {
        let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let [mut from, mut to] = directories
            .each_ref()
            .map(|directory| home_in(directory.path()));
        let mut random = fastrand::Rng::with_seed(1);
        for _ in 0..300 {
            let name = NAMES[random.usize(..NAMES.len())];
            let path = from.directory.join(name);
            let mut bytes = fs::read(&path).unwrap_or_default();
            let position = random.usize(..=bytes.len());
            match random.u8(..4) {
                0 if position < bytes.len() && !names::is_appended(name) => bytes[position] ^= 1,
                1 => bytes.truncate(position - position % (CHUNK_SIZE as usize / 2)),
                _ => {
                    bytes.resize(position + random.usize(..40_000), 0);
                    random.fill(&mut bytes[position..]);
                }
            }
            create_private(path.parent().unwrap()).unwrap();
            fs::write(&path, bytes).unwrap();
            if random.u8(..10) == 0 {
                present(fs::remove_dir_all(from.directory.join("plans"))).unwrap();
            }
            transfer(&mut from, &mut to).unwrap();
            for name in NAMES {
                assert!(
                    fs::read(from.directory.join(name)).ok()
                        == fs::read(to.directory.join(name)).ok(),
                    "{name}"
                );
            }
            assert!(scan::changes(&mut to).unwrap().files.is_empty());
            if random.bool() {
                std::mem::swap(&mut from, &mut to);
            }
        }
    }

    #[test]
    fn the_last_writer_of_a_file_wins_whole() {
        let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let [mut first, mut last] = directories
            .each_ref()
            .map(|directory| home_in(directory.path()));
        fs::write(first.directory.join("a"), [1; 30_000]).unwrap();
        fs::write(last.directory.join("a"), [2; 20_000]).unwrap();
        transfer(&mut first, &mut last).unwrap();
        transfer(&mut last, &mut first).unwrap();
        assert!(fs::read(first.directory.join("a")).unwrap() == [2; 20_000]);
    }
}
