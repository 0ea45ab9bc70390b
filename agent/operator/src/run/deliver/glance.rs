//! Facts about a home that a round needs even for an idle tenant.
//!
//! On a disk, they cost a few `stat` calls. In a shared state, the process keeps them by revision, so that it fetches no unchanged home.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, PoisonError},
};

use common::{
    Error, Session,
    workers::{self, Lane, Worker},
};
use delivery::rounds::{Growth, Growths};
use holders::copies::Settings;
use persons::ErasureList;
use serde::{Deserialize, Serialize};
use store::{Store, backing};

use super::{stamps::file_identity, turn::Turn};

static KNOWN: Mutex<BTreeMap<PathBuf, Glance>> = Mutex::new(BTreeMap::new());

/// Value that changes with a file. `None` stands for a missing one.
type FileVersion = Option<[u64; 3]>;
/// Versions of the files with the keys, the erasures and the bucket of a tenant.
pub(super) type TermFiles = [FileVersion; 3];

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Glance {
    revision: u64,
    terms: TermFiles,
    has_damage: bool,
    has_holders: bool,
    /// Present from the turn of the tenant until the next seal.
    growth: Option<Box<Growth>>,
}

impl Glance {
    /// Returns the newest facts that this process has. They are at least as new as the last [`survey`].
    pub(super) fn known(home: &Path) -> Option<Self> {
        known().get(home).cloned()
    }

    /// Reads a home of a shared state, and remembers the facts.
    pub(super) fn renew(home: &Path, growth: Option<Growth>) {
        match Self::read(home, growth) {
            Some(glance) => glance.remember(home),
            None => drop(known().remove(home)),
        }
    }

    pub(super) fn remember(self, home: &Path) {
        known().insert(home.to_owned(), self);
    }

    fn read(home: &Path, growth: Option<Growth>) -> Option<Self> {
        // The revision comes first, so that the facts are never older.
        let revision = backing::of(home)?.revision(home).ok()??;
        let _visit = backing::visit(home).ok()?;
        Some(Self {
            revision,
            terms: present_terms(home),
            has_damage: Store::has_seen_damage(home),
            has_holders: !Settings::names(home).ok()?.is_empty(),
            growth: growth.map(Box::new),
        })
    }
}

/// Reads the homes of a shared state that have changed. `revisions` has them by name.
pub(super) fn survey(
    session: &Session,
    revisions: &BTreeMap<String, u64>,
    turns: &[Turn],
) -> Result<(), Error> {
    known().retain(|home, glance| {
        home.file_name()
            .and_then(|name| revisions.get(name.to_str()?))
            == Some(&glance.revision)
    });
    let homes = turns.iter().map(|turn| turn.tenant.path.as_path());
    let changed = homes.filter(|home| Glance::known(home).is_none());
    let read = |_: &Worker<'_>, home: &mut &Path| {
        Glance::renew(home, None);
        None
    };
    workers::run(
        session,
        changed.map(|home| (Lane::Local, home)),
        read,
        |_| Ok(()),
    )
}

pub(super) fn take_growths() -> Growths {
    let take = |(home, glance): (&PathBuf, &mut Glance)| {
        let growth = glance.growth.take()?;
        Some((home.clone(), *growth))
    };
    known().iter_mut().filter_map(take).collect()
}

pub(super) fn known_terms(home: &Path) -> TermFiles {
    Glance::known(home).map_or_else(|| present_terms(home), |glance| glance.terms)
}

pub(super) fn present_terms(home: &Path) -> TermFiles {
    let files = [
        home.join("recipients.txt"),
        ErasureList::path(home),
        Settings::tenant_bucket_file(home),
    ];
    files.map(|path| file_version(&path))
}

pub(super) fn has_damage(home: &Path) -> bool {
    Glance::known(home).map_or_else(|| Store::has_seen_damage(home), |glance| glance.has_damage)
}

/// Returns true if a home is known to have no holder.
pub(super) fn lacks_holders(home: &Path) -> bool {
    Glance::known(home).is_some_and(|glance| {
        !glance.has_holders
            && backing::of(home).and_then(|backing| backing.revision(home).ok()?)
                <= Some(glance.revision)
    })
}

/// Hashes a file of a shared state, because each cache gives it another inode.
pub(super) fn file_version(path: &Path) -> FileVersion {
    if backing::of(path).is_none() {
        return file_identity(path);
    }
    match backing::visit(path).and_then(|_visit| fs::read(path)) {
        Ok(content) => {
            let hash = blake3::hash(&content);
            let (words, _) = hash.as_bytes().as_chunks();
            Some(std::array::from_fn(|at| u64::from_le_bytes(words[at])))
        }
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => None,
        // Assume that it has just changed.
        Err(_) => Some([snapshot::clock::now_ms(); 3]),
    }
}

fn known() -> MutexGuard<'static, BTreeMap<PathBuf, Glance>> {
    KNOWN.lock().unwrap_or_else(PoisonError::into_inner)
}
