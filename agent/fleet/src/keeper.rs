//! The [`Backing`] of the process that hosts a cache.

use std::{
    collections::{BTreeMap, HashMap},
    io::{self, ErrorKind},
    ops::Range,
    path::{Component, Path},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    thread,
    time::Duration,
};

use store::backing::{Access, Backing, ObjectId, SERVER, Wait, is_unavailable};

use crate::{
    admission::Admission,
    bucket::Bucket,
    cache::{self, Cache, names},
    keys::Key,
    leases::{LeaseName, Leases},
    lock,
    objects::Objects,
    revocations,
    session::Session,
    setup::Opened,
};

const RETRY_INTERVAL: Duration = Duration::from_millis(200);

pub(crate) struct Keeper {
    pub(crate) session: Arc<Session>,
    pub(crate) cache: Cache,
    pub(crate) leases: Leases,
    pub(crate) bucket: Arc<Bucket>,
    pub(crate) objects: Objects,
    pub(crate) admission: Admission,
    key: Arc<Key>,
    guards: Mutex<HashMap<u64, Guard>>,
    next_guard: AtomicU64,
}

struct Guard {
    home: Option<String>,
    lease: Option<LeaseName>,
}

impl Keeper {
    pub(crate) fn new(session: Arc<Session>, opened: Opened, cache_size: u64) -> Self {
        let key = Arc::new(opened.key);
        Self {
            cache: Cache::new(session.clone(), key.clone(), cache_size),
            leases: Leases::new(session.clone()),
            objects: Objects::new(opened.bucket.clone()),
            bucket: opened.bucket,
            admission: Admission::new(),
            session,
            key,
            guards: Mutex::default(),
            next_guard: AtomicU64::new(0),
        }
    }

    /// Publishes a file for a writer that can die meanwhile.
    pub(crate) fn publish_for(
        &self,
        path: &Path,
        content: &[u8],
        is_alive: &dyn Fn() -> bool,
    ) -> io::Result<()> {
        let relative = self.relative(path)?;
        let Some((home, name)) = names::split(&relative) else {
            return cache::replace(path, content);
        };
        let lease = LeaseName {
            path: self.relative(&path.with_file_name("lock"))?,
            is_exclusive: true,
        };
        if names::is_checkpoint(name) && !self.leases.holds(&lease) {
            return Err(io::Error::other("a checkpoint needs the lease of its log"));
        }
        self.outlast(|| self.cache.publish(home, name, content, is_alive))
    }

    /// Returns the one spelling of a path in the cache.
    fn relative(&self, path: &Path) -> io::Result<String> {
        let parts = path.strip_prefix(self.root()).ok().and_then(|inside| {
            let names = inside.components().map(|part| match part {
                Component::Normal(name) => name.to_str(),
                _ => None,
            });
            names.collect::<Option<Vec<&str>>>()
        });
        let invalid = || {
            io::Error::new(
                ErrorKind::InvalidInput,
                format!("{} is no path in the state", path.display()),
            )
        };
        Ok(parts.ok_or_else(invalid)?.join("/"))
    }

    fn home_of(&self, path: &Path) -> io::Result<Option<String>> {
        Ok(names::split(&self.relative(path)?).map(|(home, _)| home.to_owned()))
    }

    fn hosted_home(&self, path: &Path) -> io::Result<String> {
        match names::split(&self.relative(path)?) {
            Some((home, "")) if home != SERVER => Ok(home.to_owned()),
            _ => Err(io::Error::new(
                ErrorKind::InvalidInput,
                format!("{} is no hosted home", path.display()),
            )),
        }
    }

    fn id_of(&self, path: &Path) -> io::Result<i64> {
        let home = self.home_of(path)?.unwrap_or_default();
        if self.cache.id(&home).is_none() {
            self.commit(path)?;
        }
        self.cache
            .id(&home)
            .ok_or_else(|| io::Error::other(format!("the state has no home {}", path.display())))
    }

    /// Repeats work that a writer or a job needs until an outage is over.
    pub(crate) fn outlast<T>(&self, work: impl Fn() -> io::Result<T>) -> io::Result<T> {
        loop {
            match work() {
                Err(error) if is_unavailable(&error) && !self.session.has_ended() => {
                    thread::sleep(RETRY_INTERVAL)
                }
                result => return result,
            }
        }
    }

    fn add(&self, guard: Guard) -> u64 {
        let number = self.next_guard.fetch_add(1, Ordering::Relaxed);
        lock(&self.guards).insert(number, guard);
        number
    }
}

impl Backing for Keeper {
    fn root(&self) -> &Path {
        &self.session.directory.root
    }

    fn generation(&self) -> &str {
        &self.session.generation
    }

    fn child_environment(&self, only: Option<&Path>) -> io::Result<Vec<(String, String)>> {
        Ok(vec![self.admission.variable(self.root(), only)?])
    }

    fn derive_key(&self, purpose: &str) -> io::Result<[u8; 32]> {
        Ok(self.key.tag("derive", &[purpose.as_bytes()]).into())
    }

    fn visit(&self, path: &Path) -> io::Result<u64> {
        let home = self.home_of(path)?;
        home.iter().try_for_each(|home| self.cache.enter(home))?;
        Ok(self.add(Guard { home, lease: None }))
    }

    fn lease(&self, path: &Path, access: Access, wait: Wait) -> io::Result<Option<u64>> {
        let home = self.home_of(path)?;
        let name = LeaseName {
            path: self.relative(path)?,
            is_exclusive: access == Access::Exclusive,
        };
        if !self.leases.take(&name, wait)? {
            return Ok(None);
        }
        let entered = self.outlast(|| {
            self.cache.refresh()?;
            home.iter().try_for_each(|home| self.cache.enter(home))
        });
        entered.inspect_err(|_| self.leases.release(&name))?;
        Ok(Some(self.add(Guard {
            home,
            lease: Some(name),
        })))
    }

    fn release(&self, guard: u64) {
        let guard = lock(&self.guards).remove(&guard);
        let Some(Guard { home, lease }) = guard.filter(|_| !self.session.has_ended()) else {
            return;
        };
        if let Some(lease) = lease {
            // A later commit of these changes could overwrite those of the next holder.
            if let Some(home) = &home
                && let Err(error) = self.outlast(|| self.cache.commit(home))
                && error.kind() != cache::REMOVED
            {
                self.session.stop(&format!("cannot commit {home}: {error}"));
            }
            self.leases.release(&lease);
        }
        if let Some(home) = home {
            self.cache.leave(&home);
        }
    }

    fn is_leased_elsewhere(&self, path: &Path) -> io::Result<bool> {
        self.leases.is_elsewhere(&self.relative(path)?)
    }

    fn check_leases(&self) -> io::Result<()> {
        self.session.check()
    }

    fn refresh(&self) -> io::Result<()> {
        if self.session.directory.is_wiped() && !self.session.has_ended() {
            self.session
                .stop("another program has deleted files of the cache");
        }
        self.cache.refresh()
    }

    fn commit(&self, path: &Path) -> io::Result<()> {
        self.home_of(path)?
            .map_or(Ok(()), |home| self.outlast(|| self.cache.commit(&home)))
    }

    fn publish(&self, path: &Path, content: &[u8]) -> io::Result<()> {
        self.publish_for(path, content, &|| true)
    }

    fn revisions(&self, directory: &Path) -> io::Result<BTreeMap<String, u64>> {
        self.refresh()?;
        Ok(self.cache.revisions(&self.relative(directory)?))
    }

    fn revision(&self, path: &Path) -> io::Result<Option<u64>> {
        Ok(self
            .home_of(path)?
            .and_then(|home| self.cache.revision(&home)))
    }

    fn move_home(&self, from: &Path, to: Option<&Path>) -> io::Result<()> {
        let to = to.map(|to| self.hosted_home(to)).transpose()?;
        self.cache
            .move_home(&self.hosted_home(from)?, to.as_deref())
    }

    fn put_object(&self, home: &Path, content: Vec<u8>) -> io::Result<ObjectId> {
        self.objects.put(&self.session, self.id_of(home)?, content)
    }

    fn read_object(&self, home: &Path, id: ObjectId, range: Range<u64>) -> io::Result<Vec<u8>> {
        self.objects.read(self.id_of(home)?, id, range)
    }

    fn keep_revocation(&self, token: &str) -> io::Result<()> {
        revocations::keep(&self.bucket, &self.key, token)
    }

    fn revocations(&self) -> io::Result<Vec<String>> {
        if self.session.seen().epoch == 0 {
            return Ok(Vec::new());
        }
        revocations::list(&self.bucket, &self.key)
    }
}
