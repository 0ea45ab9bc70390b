//! Reads snapshots where they are: at a directory, a bucket, a peer, a gateway or Kubo. This needs no home.

mod choice;
mod listing;
mod options;

use std::{
    cell::{OnceCell, RefCell},
    collections::BTreeSet,
    path::{Path, PathBuf},
    rc::Rc,
    sync::{Arc, Mutex, PoisonError},
};

use cid::Cid;
use holders::{
    copies::packs::Skipped,
    in_place::{DiskCache, PlaceBlocks, Reader, Source},
};
use protocol::log::entry::Action;
use snapshot::{
    access,
    blocks::Blocks,
    home::Home,
    keys::Identities,
    open::{self, OpenSnapshot, OpenSnapshotError},
};
use store::Store;

use self::options::Dialer;
pub use self::options::{HolderOptions, PlaceOptions};
pub use self::{listing::Found, options::peer_addresses};
use crate::{
    Error, Reporter, Session,
    input::{KeyOptions, SnapshotInput, ipfs},
    session::HeldBlocks,
    text::Printable,
};

pub(crate) const OTHER_HOLDER: &str = "run the same command with `--from` another holder";

/// Holders that a command reads from, and the keys for their snapshots.
pub struct Place {
    reader: Reader,
    pub(crate) identities: Identities,
    /// For each holder, the node whose copies count.
    nodes: Vec<Option<String>>,
    /// Snapshots of `ipfs://CID`. If there are any, they replace the lists of the holders.
    named: Vec<Cid>,
    /// For each holder, its path if it is a directory.
    directories: Vec<Option<PathBuf>>,
    /// Directory of the home, which has the capsules of erasable snapshots.
    home: Option<PathBuf>,
    /// Reason why a peer only serves what it shares with everyone.
    refusal: Option<Error>,
    /// Tells the session in which folders the opened snapshots are, because their erasures are there too.
    opened_folders: Arc<Mutex<BTreeSet<String>>>,
    /// Survey of all copies.
    all: OnceCell<Found>,
    /// Names of the holders that a warning has named.
    reported: RefCell<BTreeSet<String>>,
    reporter: Reporter,
}

impl PlaceOptions {
    /// Connects to the holders. Returns `None` if there are none, so that the command reads the home.
    pub fn open(&self, session: &Session, keys: &KeyOptions) -> Result<Option<Place>, Error> {
        if !self.is_given() {
            let storage = &self.storage;
            return match storage.credentials.is_some()
                || storage.endpoint.is_some()
                || storage.region.is_some()
            {
                true => Err(Error::usage("an option for a bucket needs a holder")
                    .with_hint("pass `--from s3://BUCKET/PREFIX`")),
                false => Ok(None),
            };
        }
        self.connect(session, session.open_home_if_any()?.as_ref(), keys)
            .map(Some)
    }

    /// Connects with the holders and the keys of a home, if one is given. Fails if no holder answers.
    pub(crate) fn connect(
        &self,
        session: &Session,
        home: Option<&Home>,
        keys: &KeyOptions,
    ) -> Result<Place, Error> {
        let identities = keys.load(home, &session.reporter)?;
        let dialer = Dialer {
            session,
            options: self,
            home,
            identities: &identities,
        };
        let (named, places) = ipfs::split(&self.holders.from)?;
        let dialed = unless_all_fail(session, places.iter().map(|text| dialer.dial(text)))?;
        let node = &self.holders.node;
        let place = Place {
            identities,
            named,
            nodes: dialed
                .iter()
                .map(|one| node.clone().or(one.folder.clone()))
                .collect(),
            directories: dialed.iter().map(|one| one.directory.clone()).collect(),
            home: home.map(|home| home.path().to_owned()),
            refusal: dialed.iter().find_map(|one| one.refusal.clone()),
            reader: Reader::new(
                dialed.into_iter().map(|one| one.holder).collect(),
                &session.progress,
            ),
            opened_folders: session.read_folders.clone(),
            all: OnceCell::new(),
            reported: RefCell::default(),
            reporter: session.reporter.clone(),
        };
        if let Some(directory) = &self.holders.cache {
            place.use_cache(directory, 0)?;
        }
        Ok(place)
    }

    /// Calls `work` with a decrypted snapshot at the holders, or without `--from` in the home or a file.
    pub(crate) fn with_snapshot<T>(
        &self,
        session: &Session,
        input: &SnapshotInput,
        keys: &KeyOptions,
        purpose: &str,
        work: impl FnOnce(&dyn Blocks, OpenSnapshot) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let Some(place) = self.open(session, keys)? else {
            return session.with_blocks(input, keys, purpose, |blocks, root| {
                work(blocks, session.open_snapshot(blocks, &root, keys)?)
            });
        };
        place.logged(session, purpose, || {
            let root = place.resolve(session, input.at_holder()?)?;
            work(&place.blocks(&[root]), place.open(&root)?)
        })
    }
}

impl Place {
    /// Returns the blocks of snapshots that [`Place::list`] or [`Place::resolve`] has returned.
    pub(crate) fn blocks(&self, roots: &[Cid]) -> PlaceBlocks {
        self.reader.blocks(roots)
    }

    pub(crate) fn open(&self, root: &Cid) -> Result<OpenSnapshot, Error> {
        Ok(self.try_open(root)?)
    }

    pub(crate) fn try_open(&self, root: &Cid) -> Result<OpenSnapshot, OpenSnapshotError> {
        let open = |kept| open::open(&self.blocks(&[*root]), root, &self.identities, kept);
        let opened = match open(None) {
            Err(OpenSnapshotError::NoCapsule { .. }) => open(self.kept_capsule(root)),
            opened => opened,
        }?;
        for holder in self.reader.holders() {
            let folders = self.opened_folders.lock();
            let mut folders = folders.unwrap_or_else(PoisonError::into_inner);
            match &holder.source {
                Source::Packs(packs) => folders.extend(packs.folders_of(root)),
                Source::Peer(peer) => {
                    folders.extend(peer.owners_of(root).map(|one| one.account.clone()))
                }
                _ => {}
            }
        }
        Ok(opened)
    }

    /// Returns the blocks of a snapshot for a restore.
    pub(crate) fn hold(self: &Rc<Self>, root: Cid) -> HeldBlocks {
        let place = self.clone();
        HeldBlocks::new(self.blocks(&[root]), root).explained_by(move |error| place.explain(error))
    }

    /// Returns the folders that a restore reads, and must not change: those on disks, and the addresses of those in buckets.
    pub(crate) fn folders(&self) -> (Vec<PathBuf>, Vec<String>) {
        let (mut paths, mut addresses) = (Vec::new(), Vec::new());
        for (holder, directory) in self.reader.holders().iter().zip(&self.directories) {
            let Source::Packs(packs) = &holder.source else {
                continue;
            };
            for folder in packs.folders() {
                match directory {
                    Some(path) => paths
                        .extend(["packs", "snapshots"].map(|name| path.join(&folder).join(name))),
                    None => addresses.push(
                        format!("{}/{folder}", holder.name)
                            .trim_end_matches('/')
                            .to_owned(),
                    ),
                }
            }
        }
        (paths, addresses)
    }

    /// Returns the first holder.
    pub(crate) fn source(&self) -> &Source {
        &self.reader.holders()[0].source
    }

    /// Keeps blocks in a directory, as long as `reserved` bytes stay free. Only warns if that is impossible.
    pub(crate) fn use_cache(&self, directory: &Path, reserved: u64) -> Result<(), Error> {
        let cache = DiskCache::open(directory, reserved);
        cache
            .map(|cache| self.reader.use_cache(cache))
            .or_else(|error| {
                self.reporter.caution(
                    "no-cache",
                    format!("cannot use {} as a cache: {error}", directory.display()),
                )
            })
    }

    /// Calls `work`, and records the result in the log of the home, if there is one.
    pub(crate) fn logged<T>(
        &self,
        session: &Session,
        purpose: &str,
        work: impl FnOnce() -> Result<T, Error>,
    ) -> Result<T, Error> {
        session.logged(|| {
            if let Some(home) = session.open_home_if_any()? {
                session
                    .log_entry
                    .begin_with_late_check(&home, Action::READ)?;
                session.log_entry.add_detail("command", purpose);
                self.add_to_log_entry(session);
            }
            let done = work().map_err(|error| self.explain(error))?;
            session.log_entry.record_or_warn("the holder was read")?;
            Ok(done)
        })
    }

    /// Records in the log of the home, if there is one, that a command reads snapshots.
    pub fn record(&self, session: &Session, purpose: &str, roots: &[Cid]) -> Result<(), Error> {
        self.logged(session, purpose, || {
            roots
                .iter()
                .for_each(|root| session.log_entry.add_subject(root));
            Ok(())
        })
    }

    pub(crate) fn add_to_log_entry(&self, session: &Session) {
        for holder in self.reader.holders() {
            session.log_entry.add_detail("from", &holder.name);
        }
    }

    /// Warns of unreadable files, and of holders for which others had to stand in. Names none twice.
    pub fn report_problems(&self) -> Result<(), Error> {
        self.report_skipped()?;
        for holder in self.reader.holders() {
            if let Some(problem) = holder.take_problem()
                && self.reported.borrow_mut().insert(holder.name.clone())
            {
                self.reporter.warn(
                    "holder-skipped",
                    format!("{}; another holder was used", Printable(&problem)),
                )?;
            }
        }
        Ok(())
    }

    /// Warns of the files that could not be read since the last call, and returns them.
    fn report_skipped(&self) -> Result<Vec<Skipped>, Error> {
        let mut skipped = Vec::new();
        for holder in self.reader.holders() {
            if let Source::Packs(packs) = &holder.source {
                skipped.extend(packs.finder().take_skipped());
            }
        }
        for one in &skipped {
            // A command that needs the file fails by itself.
            self.reporter.caution("unreadable-file", one)?;
        }
        Ok(skipped)
    }

    /// Makes an error about damage name the holders that have caused it.
    pub(crate) fn explain(&self, error: Error) -> Error {
        let damaged = self
            .reader
            .holders()
            .iter()
            .filter(|holder| holder.has_damage());
        let names = Vec::from_iter(damaged.map(|holder| holder.name.as_str()));
        if names.is_empty() || !error.is_unverified() {
            return error;
        }
        error
            .within(format!("blocks are missing or damaged at {}", names.join(" and ")))
            .with_hint(format!("{OTHER_HOLDER}; `souverain import` can combine several, and restores all that is undamaged with `--skip-damaged`"))
    }

    /// Returns `None` also if the store of the home is damaged, which must not prevent reading other snapshots.
    fn kept_capsule(&self, root: &Cid) -> Option<Vec<u8>> {
        let store = Store::open_read(self.home.as_ref()?, "look up a key").ok()?;
        access::kept_capsule(&store, root).ok()?
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        // The command has its result, also if a warning cannot be printed.
        let _ = self.report_problems();
    }
}

/// Returns the answers of the holders that work, and warns of the others. Fails after a mistake of the user.
fn unless_all_fail<T>(
    session: &Session,
    answers: impl Iterator<Item = Result<T, Error>>,
) -> Result<Vec<T>, Error> {
    let (mut good, mut failures) = (Vec::new(), Vec::new());
    for answer in answers {
        session.stop_if_interrupted()?;
        match answer {
            Ok(answer) => good.push(answer),
            Err(error) if error.is_usage() => return Err(error),
            Err(error) => failures.push(error),
        }
    }
    let last = failures.pop_if(|_| good.is_empty());
    for error in failures {
        session.warn(
            "holder-skipped",
            format!("{error}; the snapshots that only this holder has are left out"),
        )?;
    }
    last.map_or(Ok(good), Err)
}
