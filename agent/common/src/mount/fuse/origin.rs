//! The home or the place of a mount, on the thread that has the session.

use std::{path::Path, sync::Arc};

use cid::Cid;
use connectors::PLANNER;
use crossbeam_channel::{Sender, bounded};
use protocol::log::entry::Action;
use snapshot::{
    access,
    blocks::Blocks,
    import::Selection,
    keys::Identities,
    open::{self, OpenSnapshot},
    seeking::{SeekableSnapshot, Seeker},
};

use super::{
    Options,
    home::{HomeBlocks, brief_session},
    snapshots::Listing,
};
use crate::{
    Error, Session,
    input::SnapshotRef,
    place::Place,
    restore::{begin_log_entry, gaps::warn_of_gaps},
};

/// Maximum number of snapshots with which the keys are tried before the mount.
const TRIED_MAX: usize = 8;

pub(super) struct Origin<'a> {
    session: &'a Session,
    options: &'a Options,
    /// Name of the mount in the log.
    target: String,
    storage: Storage,
    pub(super) seeker: Arc<Seeker>,
}

enum Storage {
    Home(Arc<HomeBlocks>, Identities),
    Place(Box<Place>),
}

type Call = Box<dyn FnOnce(&Origin<'_>) + Send>;

/// Access to the origin from other threads.
pub(super) struct OriginClient(pub(super) Sender<Call>);

impl OriginClient {
    pub(super) fn call<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Origin<'_>) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let (answer, answered) = bounded(1);
        let call: Call = Box::new(move |origin| drop(answer.send(work(origin))));
        let ended = || Error::failed("the mount has ended");
        self.0.send(call).map_err(|_| ended())?;
        answered.recv().map_err(|_| ended())?
    }
}

impl<'a> Origin<'a> {
    pub(super) fn open(
        session: &'a Session,
        options: &'a Options,
        directory: &Path,
    ) -> Result<Self, Error> {
        let storage = match options.place.open(session, &options.keys)? {
            Some(place) => Storage::Place(Box::new(place)),
            None => {
                let session = brief_session(session);
                session.describe_with_named_keys(&options.keys);
                let home = session.open_home()?;
                let identities = options.keys.load(Some(&home), &session.reporter)?;
                Storage::Home(Arc::new(HomeBlocks::new(session.home()?)), identities)
            }
        };
        // A wrong list must fail now, and not at the first table.
        if !options.erasures.lists.is_empty() {
            options
                .erasures
                .load(&brief_session(session), &options.keys)?;
        }
        Ok(Self {
            session,
            options,
            target: format!("mount at {}", directory.display()),
            storage,
            seeker: Seeker::start(session.progress.uncounted()),
        })
    }

    pub(super) fn home(&self) -> Option<Arc<HomeBlocks>> {
        match &self.storage {
            Storage::Home(home, _) => Some(home.clone()),
            Storage::Place(_) => None,
        }
    }

    pub(super) fn list(&self) -> Result<Listing, Error> {
        let place = match &self.storage {
            Storage::Place(place) => place,
            Storage::Home(home, _) => {
                let listing = Listing::of_home(home)?;
                if let Some(latest) = &listing.latest {
                    (self.session).warn_of_lacking_data(&home.open()?.store, latest)?;
                }
                return Ok(listing);
            }
        };
        let listed = place.list(self.session)?;
        let (source, skipped) = (None, 0);
        let latest = place.resolve(self.session, &SnapshotRef::Latest { source, skipped });
        if let Err(error) = &latest {
            let text = format!("the mount has no `latest`: {error}");
            self.session.warn("no-latest", text)?;
        }
        Ok(Listing::new(&listed, latest.ok()))
    }

    /// Fails if the keys open no snapshot. Also asks for a passphrase while the user still looks at the terminal.
    pub(super) fn check_keys(&self, listing: &Listing) -> Result<(), Error> {
        let mut first = None;
        for listed in listing.snapshots.iter().rev().take(TRIED_MAX) {
            match self.open_snapshot(&listed.root) {
                Ok(_) => return Ok(()),
                Err(error) => first = first.or(Some(error)),
            }
        }
        first.map_or(Ok(()), |error| match listing.snapshots.len() > TRIED_MAX {
            true => self.session.warn("unreadable-snapshots", error),
            false => Err(error),
        })
    }

    pub(super) fn open_snapshot(&self, root: &Cid) -> Result<SeekableSnapshot, Error> {
        let (blocks, snapshot): (Arc<dyn Blocks + Send>, _) = match &self.storage {
            Storage::Place(place) => (Arc::new(place.blocks(&[*root])), place.open(root)?),
            Storage::Home(home, identities) => {
                let kept = access::kept_capsule(&home.open()?.store, root)?;
                (home.clone(), open::open(&**home, root, identities, kept)?)
            }
        };
        Ok(SeekableSnapshot {
            seeker: self.seeker.clone(),
            blocks,
            snapshot,
        })
    }

    /// Returns a snapshot in which one source lacks the persons who are erased by now.
    pub(super) fn erase(
        &self,
        opened: &SeekableSnapshot,
        source: &Selection,
    ) -> Result<OpenSnapshot, Error> {
        self.erase_where(opened, source, |_| true)
    }

    /// Returns a snapshot in which a file tree lacks the files of these persons.
    pub(super) fn erase_files(
        &self,
        opened: &SeekableSnapshot,
        tree: usize,
    ) -> Result<SeekableSnapshot, Error> {
        let source = opened.snapshot.manifest.streams[tree].meta.source;
        Ok(SeekableSnapshot {
            seeker: opened.seeker.clone(),
            blocks: opened.blocks.clone(),
            snapshot: self.erase_where(opened, &Selection::default(), |index| index == source)?,
        })
    }

    fn erase_where(
        &self,
        opened: &SeekableSnapshot,
        selection: &Selection,
        is_wanted: impl Fn(u32) -> bool,
    ) -> Result<OpenSnapshot, Error> {
        let snapshot = opened.reopen();
        let mut planned = PLANNER.select(&snapshot, selection)?;
        planned.retain(|part| {
            part.streams
                .iter()
                .all(|stream| is_wanted(stream.meta.source))
        });
        // The store also knows the address of the database.
        let home = self.home().map(|home| home.open()).transpose()?;
        let blocks: &dyn Blocks = match &home {
            Some(home) => &home.store,
            None => &*opened.blocks,
        };
        let session = &brief_session(self.session);
        let erasures = self.options.erasures.load(session, &self.options.keys)?;
        erasures.apply(session, blocks, &snapshot, &planned)?;
        Ok(snapshot)
    }

    pub(super) fn record_mount(&self) -> Result<(), Error> {
        let session = &brief_session(self.session);
        let entry = &session.log_entry;
        if let Some(home) = session.open_home_if_any()? {
            entry.begin_with_late_check(&home, Action::READ)?;
            entry.add_detail("command", "mount");
            entry.add_detail("target", &self.target);
        }
        self.record(session)
    }

    /// Logs that data of a snapshot is read, as `dump` does, and warns if its export left out data.
    pub(super) fn record_read(&self, snapshot: &OpenSnapshot) -> Result<(), Error> {
        let session = &brief_session(self.session);
        let sources = PLANNER.select(snapshot, &Selection::default())?;
        warn_of_gaps(session, &snapshot.manifest, &sources, &[])?;
        begin_log_entry(session, &snapshot.root, &self.target)?;
        self.record(session)
    }

    fn record(&self, session: &Session) -> Result<(), Error> {
        if self.options.erasures.ignore_erasures {
            session.log_entry.add_detail("erasures", "ignored");
        }
        if let Storage::Place(place) = &self.storage {
            place.add_to_log_entry(session);
        }
        session.log_entry.record_or_warn("the mount can be read")
    }

    /// Releases an idle home, or reports the problems of holders.
    pub(super) fn tidy(&self) -> Result<(), Error> {
        match &self.storage {
            Storage::Place(place) => place.report_problems(),
            Storage::Home(home, _) => {
                home.close_if_idle();
                Ok(())
            }
        }
    }
}

impl Drop for Origin<'_> {
    fn drop(&mut self) {
        // The threads of a busy mount outlive the command.
        if let Some(home) = self.home() {
            home.close();
        }
    }
}
