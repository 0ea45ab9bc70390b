//! One path of the cache: a directory with a home, a link in the place of an evicted home, or nothing.

use std::{
    fs,
    io::{self, ErrorKind, Write},
    path::{Path, PathBuf},
    sync::Arc,
};

use store::backing::SERVER;
use system::files;

use super::{
    apply,
    download::download,
    home::{CachedHome, Changes},
    inventory::Inventory,
    listing::{Listed, Listing},
    names,
    scan::{self, present},
    upload::Upload,
};
use crate::{
    directory::create_private,
    keys::{Key, random_id},
    session::Session,
};

/// Kind of the error for a home that has left during a visit.
pub(crate) const REMOVED: ErrorKind = ErrorKind::StaleNetworkFileHandle;
/// Each conflict means that another server has made progress, so only a damaged database reaches this limit.
const CONFLICTS_MAX: usize = 1000;

/// The parts of a cache that all slots use.
pub(super) struct Origin {
    pub(super) session: Arc<Session>,
    pub(super) key: Arc<Key>,
    pub(super) listing: Listing,
}

pub(super) struct Slot {
    origin: Arc<Origin>,
    path: String,
    directory: PathBuf,
    home: Option<CachedHome>,
    /// Set if the home has left during a visit. Its visitors must not reach the next home with that name.
    removed: Option<Remover>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Remover {
    /// Locks on files have excluded all other local users, so the visitor may create a new home.
    Visitor,
    OtherServer,
}

impl Slot {
    pub(super) fn new(origin: Arc<Origin>, path: &str) -> Self {
        Self {
            directory: origin.session.directory.root.join(path),
            origin,
            path: path.to_owned(),
            home: None,
            removed: None,
        }
    }

    pub(super) fn id(&self) -> Option<i64> {
        self.home
            .as_ref()
            .filter(|home| home.version > 0)
            .map(|home| home.id)
    }

    /// Returns `None` if no home is cached.
    pub(super) fn disk_usage(&self) -> Option<u64> {
        self.id().map(|_| scan::disk_usage(&self.directory))
    }

    /// Makes the further commits of this visit cheap.
    pub(super) fn watch(&mut self) {
        if let Some(home) = &mut self.home {
            home.inventory.watch();
        }
    }

    pub(super) fn unwatch(&mut self) {
        if let Some(home) = &mut self.home {
            home.inventory = Inventory::Unwatched;
        }
    }

    /// Makes the directory follow the listing. Only a visited home gets its files.
    pub(super) fn follow(&mut self, is_visited: bool) -> io::Result<()> {
        for _ in 0..CONFLICTS_MAX {
            let listed = self.origin.listing.find(&self.path);
            if self
                .id()
                .is_some_and(|id| Some(id) != listed.map(|listed| listed.id))
            {
                self.removed = Some(Remover::OtherServer);
                self.evict()?;
            }
            // This deletes what the last visitor has written too late.
            if !is_visited && self.removed.take().is_some() && self.id().is_none() {
                self.evict()?;
            }
            match listed {
                Some(_) if self.removed == Some(Remover::OtherServer) => {
                    self.evict()?;
                    return Err(self.was_removed());
                }
                Some(listed) if is_visited => {
                    let is_there = self.load(listed)?;
                    if !is_there {
                        self.origin.listing.poll(&self.origin.session)?;
                        continue;
                    }
                }
                Some(_) if self.id().is_none() && !self.directory.is_symlink() => self.evict()?,
                None if self.directory.is_symlink() => fs::remove_file(&self.directory)?,
                _ => {}
            }
            self.origin.listing.settle(&self.path, listed);
            return Ok(());
        }
        Err(self.keeps_changing())
    }

    /// Commits the local changes of a visited home. The file in `published` is written only afterwards.
    pub(super) fn commit(&mut self, published: Option<(&str, &[u8])>) -> io::Result<()> {
        let path = self.path.clone();
        let mut created = None;
        for _ in 0..CONFLICTS_MAX {
            self.follow(true)?;
            if created.is_some() && created != self.id() {
                return Err(io::Error::new(
                    ErrorKind::AlreadyExists,
                    format!("another server has just created {path}"),
                ));
            }
            let Some(changes) = self.changes(published)? else {
                return published.map_or(Ok(()), |(name, content)| {
                    replace(&self.directory.join(name), content)
                });
            };
            created = self
                .home
                .as_ref()
                .filter(|home| home.version == 0 && path != SERVER)
                .map(|home| home.id);
            if self.upload(Some(&path), changes)? {
                if let Some((name, content)) = published {
                    self.require(replace(&self.directory.join(name), content));
                }
                return Ok(());
            }
        }
        Err(self.keeps_changing())
    }

    /// Renames a visited home, or deletes it.
    pub(super) fn move_to(&mut self, path: Option<&str>) -> io::Result<()> {
        self.commit(None)?;
        let Some(id) = self.id() else {
            return match path {
                Some(_) => Err(ErrorKind::NotFound.into()),
                None => present(fs::remove_dir_all(&self.directory)).map(drop),
            };
        };
        for _ in 0..CONFLICTS_MAX {
            let there = path
                .and_then(|path| self.origin.listing.find(path))
                .map(|listed| listed.id);
            let changes = match self.home.as_ref().filter(|home| home.id == id) {
                None if path.is_none() || there == Some(id) => {
                    self.removed = Some(Remover::Visitor);
                    return Ok(());
                }
                None => return Err(ErrorKind::NotFound.into()),
                Some(_) if there.is_some() => return Err(ErrorKind::AlreadyExists.into()),
                Some(home) => home.no_changes(),
            };
            self.upload(path, changes)?;
            self.follow(true)?;
        }
        Err(self.keeps_changing())
    }

    /// Replaces the directory by a link to itself, which no program can take for an empty home.
    pub(super) fn evict(&mut self) -> io::Result<()> {
        let name = self.directory.file_name().unwrap_or_default();
        if files::symlink(name, &self.directory).is_err() {
            let draft = self.draft();
            files::symlink(name, &draft)?;
            self.put_in_place(&draft)?;
        }
        self.home = None;
        Ok(())
    }

    /// Returns false if the home has left this path.
    fn load(&mut self, listed: Listed) -> io::Result<bool> {
        let Origin { session, key, .. } = &*self.origin;
        if self.path == SERVER && self.id().is_none() {
            // Processes already hold locks in this directory.
            self.home = Some(CachedHome::empty(listed.id, SERVER, self.directory.clone()));
        }
        let Some(home) = self.home.as_mut().filter(|home| home.id == listed.id) else {
            let draft = self.draft();
            let loaded = self.load_anew(listed.id, &draft);
            let _ = fs::remove_dir_all(draft);
            return loaded;
        };
        if home.version >= listed.version {
            return Ok(true);
        }
        let Some((version, mut changes)) = download(session, key, home)? else {
            return Ok(false);
        };
        let applied = apply::apply(home, &mut changes);
        home.advance(key, version, changes);
        self.require(applied);
        Ok(true)
    }

    fn load_anew(&mut self, id: i64, draft: &Path) -> io::Result<bool> {
        let Origin { session, key, .. } = &*self.origin;
        create_private(draft)?;
        let mut home = CachedHome::empty(id, &self.path, draft.to_owned());
        let Some((version, mut changes)) = download(session, key, &home)? else {
            return Ok(false);
        };
        apply::fill(draft, &mut changes)?;
        self.put_in_place(draft)?;
        home.advance(key, version, changes);
        home.directory.clone_from(&self.directory);
        self.home = Some(home);
        Ok(true)
    }

    /// Returns `None` if there is nothing to commit.
    fn changes(&mut self, published: Option<(&str, &[u8])>) -> io::Result<Option<Changes>> {
        if self.removed == Some(Remover::OtherServer) {
            return Err(self.was_removed());
        }
        if self.id().is_none()
            && self.path != SERVER
            && !self.directory.join(names::NODE_KEY).exists()
        {
            return self.removed.map_or(Ok(None), |_| Err(self.was_removed()));
        }
        let home = self.home.get_or_insert_with(|| {
            CachedHome::empty(random_id(), &self.path, self.directory.clone())
        });
        let mut changes = scan::changes(home)?;
        if let Some((name, content)) = published {
            scan::add(home, name, content, &mut changes)?;
        }
        if changes.files.is_empty() {
            return Ok(None);
        }
        let session = &self.origin.session;
        if session.directory.is_wiped()
            || names::PERMANENT
                .iter()
                .any(|name| matches!(changes.files.get(*name), Some(None)))
        {
            session.stop("another program has deleted files of the cache");
        }
        Ok(Some(changes))
    }

    /// Returns false after a conflict.
    fn upload(&mut self, path: Option<&str>, mut changes: Changes) -> io::Result<bool> {
        let Origin {
            session,
            key,
            listing,
        } = &*self.origin;
        let home = self.home.as_mut().expect("only a home has changes");
        let Some(revision) = Upload {
            session,
            key,
            home,
            path,
        }
        .run(&mut changes)?
        else {
            listing.poll(session)?;
            return Ok(false);
        };
        session.see(revision);
        home.advance(key, home.version + 1, changes);
        let listed = Listed {
            id: home.id,
            version: home.version,
            revision,
        };
        listing.record(path, listed);
        listing.settle(&self.path, Some(listed));
        Ok(true)
    }

    /// Stops after a write that has left the directory behind the database. The next scan would commit that as a change.
    fn require(&self, written: io::Result<()>) {
        if let Err(error) = written {
            self.origin.session.stop(&format!(
                "cannot write {} into the cache: {error}",
                self.path
            ));
        }
    }

    fn draft(&self) -> PathBuf {
        self.origin
            .session
            .directory
            .root
            .join(format!(".new-{}", random_id()))
    }

    /// Exchanges the two, so that a listing of all tenants never misses this one.
    fn put_in_place(&self, draft: &Path) -> io::Result<()> {
        if files::exchange(draft, &self.directory).is_ok() {
            let _ = fs::remove_dir_all(draft);
            return Ok(());
        }
        create_private(self.directory.parent().unwrap_or(draft))?;
        let old = self.draft();
        present(fs::rename(&self.directory, &old))?;
        self.require(fs::rename(draft, &self.directory));
        let _ = fs::remove_dir_all(old);
        Ok(())
    }

    fn was_removed(&self) -> io::Error {
        io::Error::new(
            REMOVED,
            format!("{} was removed while it was in use", self.path),
        )
    }

    fn keeps_changing(&self) -> io::Error {
        io::Error::other(format!(
            "the state database has no settled version of {}",
            self.path
        ))
    }
}

/// Replaces a local file atomically.
pub(crate) fn replace(path: &Path, content: &[u8]) -> io::Result<()> {
    let mut draft = tempfile::NamedTempFile::new_in(path.parent().unwrap_or(path))?;
    draft.write_all(content)?;
    draft.persist(path)?;
    Ok(())
}
