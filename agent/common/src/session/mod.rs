//! Everything that a use case needs: the home, the store, the observer, the log entry and the flag that stops it.

mod deadline;
mod frequent;
mod held;
mod listed;
mod lock;
mod log_entry;
mod names;
mod origin;
mod read_holders;
mod refill;
mod round;
mod running_export;
mod tenant;

use std::{
    cell::{Cell, OnceCell, RefCell},
    collections::BTreeSet,
    fmt,
    path::PathBuf,
    sync::Mutex,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use cid::Cid;
use holders::copies::{Caller, Environment};
use protocol::log::entry::Action;
use snapshot::{
    access,
    blocks::Blocks,
    federation::Federation,
    home::{Home, HomeError},
    location,
    open::{OpenSnapshot, OpenSnapshotError},
    progress::Progress,
};
use store::{
    Store, WaitLimit, WaitNotice,
    backing::{self, Visit},
};
use tlog::LogFolder;
use uuid::Uuid;

use crate::{
    Error, ErrorCode, Observer, Reporter, Step,
    input::{KeyOptions, Located, SnapshotInput, SnapshotRef},
    text::Printable,
};

pub use self::log_entry::LogEntry;
pub use self::{
    frequent::Frequent,
    held::{HeldBlocks, resolve_and_hold},
    log_entry::PendingEntry,
    round::Authorship,
    tenant::TenantSessions,
};

/// Use of a home by one program, for one use case at a time.
pub struct Session {
    home: Option<PathBuf>,
    /// Directory of the home, with a shared lock.
    used_home: RefCell<Option<system::locks::Held>>,
    /// Members whose names the output shows.
    labelled: OnceCell<Federation>,
    environment: OnceCell<Environment>,
    actor: Option<String>,
    wait_time: Option<Duration>,
    is_job: bool,
    has_refilled: Cell<bool>,
    /// Home of the command of which this session is a part.
    server: Option<PathBuf>,
    frequent: RefCell<Option<Frequent>>,
    /// Snapshot on which the last export of this session builds.
    pub(crate) built_on: Cell<Option<Cid>>,
    pub(crate) read_holders: RefCell<Vec<read_holders::ReadHolder>>,
    /// Folders at these holders from which snapshots were opened.
    pub(crate) read_folders: Arc<Mutex<BTreeSet<String>>>,
    /// Id of this session, in all log entries and snapshots that it creates.
    pub id: Uuid,
    pub log_entry: LogEntry,
    pub progress: Progress,
    interrupted: Arc<AtomicBool>,
    is_overdue: AtomicBool,
    pub reporter: Reporter,
    /// Keeps a hosted home in the cache, until the other fields are dropped.
    visit: Result<Visit, Error>,
}

/// Settings of a session.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct SessionOptions {
    /// Directory of the home. Without it, everything fails that looks for a home.
    pub home: Option<PathBuf>,
    /// Id of the job of a server that this session is. By default, the session has a new id.
    pub id: Option<Uuid>,
    /// Id of the token that started this session as a job.
    pub actor: Option<String>,
    /// Maximum time to wait for other writers. By default, there is no limit.
    pub wait_time: Option<Duration>,
    /// Directories outside of which this whole process reads no sources. By default, there is no limit.
    pub within: Vec<PathBuf>,
}

impl Session {
    /// Begins to use the home in a directory, which need not exist yet. Waits while the home is being moved.
    pub fn open(
        home: impl Into<PathBuf>,
        observer: impl Observer + 'static,
    ) -> Result<Self, Error> {
        let home = home.into();
        let options = SessionOptions {
            home: Some(home.clone()),
            ..SessionOptions::default()
        };
        let session = Self::new(options, observer);
        session.use_home(&home)?;
        Ok(session)
    }

    /// Creates a session that touches its home only when a use case needs it.
    pub fn new(options: SessionOptions, observer: impl Observer + 'static) -> Self {
        let id = options.id.unwrap_or_else(new_id);
        if !options.within.is_empty() {
            connectors::roots::limit_to(options.within);
        }
        let reporter = Reporter::new(observer);
        let visit =
            |home: &PathBuf| backing::visit(home).map_err(|cause| Error::cannot_read(home, &cause));
        Self {
            visit: options.home.as_ref().map_or(Ok(Visit::default()), visit),
            home: options.home,
            used_home: RefCell::new(None),
            labelled: OnceCell::new(),
            environment: OnceCell::new(),
            actor: options.actor.clone(),
            wait_time: options.wait_time,
            is_job: options.id.is_some(),
            has_refilled: Cell::default(),
            server: None,
            frequent: RefCell::default(),
            built_on: Cell::default(),
            read_holders: RefCell::default(),
            read_folders: Arc::default(),
            id,
            log_entry: LogEntry::new(id, options.actor, reporter.clone()),
            interrupted: Arc::default(),
            is_overdue: AtomicBool::new(false),
            progress: Progress::default(),
            reporter,
        }
    }

    /// Returns the path of the home, which may not exist.
    pub fn home(&self) -> Result<PathBuf, Error> {
        if let Err(error) = &self.visit {
            return Err(error.clone());
        }
        self.home.clone().ok_or_else(|| {
            Error::usage("cannot find the home of the node: HOME is not set")
                .with_hint("pass `--home DIR` or set SOUVERAIN_HOME")
        })
    }

    pub fn is_job(&self) -> bool {
        self.is_job
    }

    /// Reports a warning that makes a plan fail, unless the plan accepts it.
    pub fn warn(&self, code: &'static str, text: impl fmt::Display) -> Result<(), Error> {
        self.reporter.warn(code, text)
    }

    /// Reports a warning that means no lost data.
    pub fn caution(&self, code: &'static str, text: impl fmt::Display) -> Result<(), Error> {
        self.reporter.caution(code, text)
    }

    pub fn note(&self, text: impl fmt::Display) {
        self.reporter.note(text);
    }

    /// Begins a long step, which ends when the result is dropped.
    #[must_use]
    pub fn step(&self, name: &'static str) -> Step {
        self.reporter.observer().step(name, &self.progress)
    }

    /// Calls `work`. If it fails after it began a log entry, records the failure.
    pub fn logged<T>(&self, work: impl FnOnce() -> Result<T, Error>) -> Result<T, Error> {
        let outcome = work();
        if let Err(error) = &outcome {
            let error = error.clone().interrupted_if(&self.interrupted, false);
            if let Err(cause) = self.log_entry.record_failure(&error) {
                self.warn(
                    "not-logged",
                    format!("cannot record this failure in the log: {cause}"),
                )?;
            }
        }
        outcome
    }

    pub fn open_home(&self) -> Result<Home, Error> {
        let home = self.home()?;
        self.use_home(&home)?;
        Ok(Home::open(&home)?)
    }

    /// Opens the home. Returns `None` if there is none, for commands that can also work with CAR files only.
    pub fn open_home_if_any(&self) -> Result<Option<Home>, Error> {
        let home = self.home()?;
        self.use_home(&home)?;
        match Home::open(&home) {
            Ok(home) => Ok(Some(home)),
            Err(HomeError::NotInitialised { .. } | HomeError::BrokenLink { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Pauses the home of a hosted tenant that is older than the roster or its holders. Fails if it is paused.
    pub fn check_rollback(&self, home: &Home) -> Result<(), Error> {
        delivery::state::ask_for_hosted(home.path(), self.id.into_bytes());
        Ok(delivery::rollback::check(home.path())?)
    }

    /// Returns the variables with credentials for holders.
    pub fn environment(&self) -> &Environment {
        self.environment.get_or_init(|| {
            let variables = std::env::vars_os().filter_map(|(name, value)| {
                Some((name.into_string().ok()?, value.into_string().ok()?.into()))
            });
            Environment::new(variables)
        })
    }

    /// Returns this command as a user of the holders of a home.
    pub fn caller<'a>(&'a self, home: &'a Home) -> Caller<'a> {
        // The log then refuses an entry, and commands that only read go on.
        let _ = self.check_rollback(home);
        Caller {
            home,
            session: self.id.into_bytes(),
            actor: self.actor.as_deref(),
            environment: self.environment(),
            progress: &self.progress,
        }
    }

    /// Opens the store for reading. Another process can write to it meanwhile.
    pub fn open_store_to_read(&self, purpose: &str) -> Result<Store, Error> {
        self.refill_once()?;
        let home = self.open_home()?;
        Ok(Store::open_read(home.path(), purpose)?)
    }

    /// Returns the limit of waiting for other processes that write to the store: the time of `--wait`, or until the user
    /// interrupts.
    pub(crate) fn wait_limit(&self) -> WaitLimit {
        let reporter = self.reporter.clone();
        let notify = move |pid: u32, purpose: &str| {
            let purpose = Printable(purpose);
            reporter.note(format!(
                "waiting for process {pid} ({purpose}), which writes to this home"
            ));
        };
        WaitLimit {
            time: self.wait_time,
            stop: Some(self.interrupted.clone()),
            notice: Some(WaitNotice(Arc::new(notify))),
        }
    }

    /// Opens the store for writing. Takes turns with other processes that write.
    pub fn open_store_to_write(&self, purpose: &str) -> Result<Store, Error> {
        self.refill_once()?;
        let home = self.open_home()?;
        Ok(Store::open_within(
            home.path(),
            purpose,
            &self.wait_limit(),
        )?)
    }

    /// Opens the store for writing, and begins a log entry for `action`.
    pub fn open_store_and_log(&self, purpose: &str, action: Action) -> Result<Store, Error> {
        let home = self.open_home()?;
        self.log_entry.begin(&home, action)?;
        Ok(Store::open_within(
            home.path(),
            purpose,
            &self.wait_limit(),
        )?)
    }

    /// Returns the root of a snapshot that may not be in this home yet. Names work only for listed snapshots.
    pub(crate) fn root_to_fetch(&self, snapshot: &SnapshotRef) -> Result<Cid, Error> {
        snapshot.full_cid().or_else(|not_a_cid| {
            let store = self.open_store_to_read("look up a name");
            store
                .and_then(|store| snapshot.resolve(&store))
                .map_err(|_| not_a_cid)
        })
    }

    /// Decides whether an argument names a snapshot or a file.
    pub fn locate<'a>(&self, input: &'a SnapshotInput) -> Result<Located<'a>, Error> {
        self.refill_once()?;
        input.locate(|| match self.open_home_if_any()? {
            Some(home) => Ok(Some(Store::open_read(home.path(), "look up a name")?)),
            None => Ok(None),
        })
    }

    /// Decrypts a snapshot with the named keys, or with the identity of the home.
    pub fn open_snapshot(
        &self,
        blocks: &dyn Blocks,
        root: &Cid,
        keys: &KeyOptions,
    ) -> Result<OpenSnapshot, Error> {
        Ok(self.try_open(blocks, root, keys)??)
    }

    /// Decrypts a snapshot as [`Session::open_snapshot`] does. Returns `None` if no key was named, and the home has no identity for it.
    pub(crate) fn open_snapshot_if_possible(
        &self,
        blocks: &dyn Blocks,
        root: &Cid,
        keys: &KeyOptions,
    ) -> Result<Option<OpenSnapshot>, Error> {
        match self.try_open(blocks, root, keys)? {
            Err(error) if error.is_identity_missing() && !keys.is_any_given() => Ok(None),
            opened => Ok(Some(opened?)),
        }
    }

    fn try_open(
        &self,
        blocks: &dyn Blocks,
        root: &Cid,
        keys: &KeyOptions,
    ) -> Result<Result<OpenSnapshot, OpenSnapshotError>, Error> {
        let home = self.open_home_if_any()?;
        let identities = keys.load(home.as_ref(), &self.reporter)?;
        let kept = match blocks.store() {
            Some(store) => access::kept_capsule(store, root)?,
            None => None,
        };
        let opened = snapshot::open::open(blocks, root, &identities, kept);
        if let Err(OpenSnapshotError::Layout { .. }) = opened {
            refuse_log(blocks, root)?;
        }
        Ok(opened)
    }

    /// Returns true if there is any key to try, named or in the home.
    pub fn has_key(&self, keys: &KeyOptions) -> Result<bool, Error> {
        let home = self.open_home_if_any()?;
        Ok(keys.is_any_given() || home.is_some_and(|home| home.identity_path().is_some()))
    }

    /// Returns the flag that interrupts the use case. Set `progress.stop` too.
    pub fn interrupted(&self) -> &Arc<AtomicBool> {
        &self.interrupted
    }

    /// Fails if the user asked to stop.
    pub fn stop_if_interrupted(&self) -> Result<(), Error> {
        if self.interrupted.load(Ordering::Relaxed) {
            return Err(Error::failed("interrupted").with_code(ErrorCode::Interrupted));
        }
        Ok(())
    }

    /// Returns the current time in UTC, as in RFC 3339.
    pub fn now(&self) -> String {
        snapshot::clock::now_text()
    }

    /// Returns a seed that nobody can predict: the session id has 74 random bits.
    pub(crate) fn random_seed(&self) -> [u8; 32] {
        let mut seed = [0; 32];
        seed[..16].copy_from_slice(self.id.as_bytes());
        seed
    }

    /// Warns if a URL in the arguments contains a password.
    pub fn warn_of_password(&self, url: &str) -> Result<(), Error> {
        if location::has_password(url) {
            self.warn(
                "password-in-arguments",
                "every user of this machine can read the password in the arguments; \
                 use PGPASSFILE or PGPASSWORD, or for MySQL ~/.my.cnf or MYSQL_PWD",
            )?;
        }
        Ok(())
    }
}

/// Creates a session id from the time and 74 random bits.
fn new_id() -> Uuid {
    let now = snapshot::clock::now().as_duration().unsigned_abs();
    let time = uuid::Timestamp::from_unix(uuid::NoContext, now.as_secs(), now.subsec_nanos());
    Uuid::new_v7(time)
}

/// Fails if a root is that of a published log, which is also a folder, but not a snapshot.
pub(crate) fn refuse_log(blocks: &dyn Blocks, root: &Cid) -> Result<(), Error> {
    match LogFolder::find(blocks, *root)? {
        None => Ok(()),
        Some(_) => Err(
            Error::failed(format!("{root} is a published log, not a snapshot")).with_hint(
                "`souverain verify CID` verifies it, and `souverain log bundle FILE` writes entries of a log to a file",
            ),
        ),
    }
}
