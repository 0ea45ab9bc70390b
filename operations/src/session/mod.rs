//! Everything that a command needs: the home, the store, the output, the log entry and the flag that stops it.

mod home;
mod listed;
mod lock;
mod log_entry;
mod names;
mod options;
mod origin;
mod running_export;
pub(crate) mod signals;

use std::{
    cell::OnceCell,
    fs::File,
    path::PathBuf,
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
    blocks::{Blocks, CarFile},
    catalog,
    federation::Federation,
    home::{Home, HomeError},
    location,
    open::{OpenSnapshot, OpenSnapshotError},
    progress::Progress,
};
use store::{InUse, Store, WaitLimit, WaitNotice};
use tlog::LogFolder;
use uuid::Uuid;

use self::{home::home_directory, log_entry::LogEntry};
use crate::{
    errors::CliError,
    input::{KeyOptions, Located, SnapshotInput, SnapshotRef},
    output::{Printable, Ui},
};

pub(crate) use options::GlobalOptions;

pub(crate) struct Context {
    home_option: Option<PathBuf>,
    /// Directory of the home, with a shared lock.
    used_home: OnceCell<File>,
    /// Members whose names the output shows.
    labelled: OnceCell<Federation>,
    environment: OnceCell<Environment>,
    /// Id of the token that started this command as a job.
    actor: Option<String>,
    /// Maximum time to wait for other writers.
    wait_time: Option<Duration>,
    /// Id of this run, in all log entries and snapshots that it creates.
    pub(crate) session: Uuid,
    pub(crate) log_entry: LogEntry,
    pub(crate) progress: Progress,
    interrupted: Arc<AtomicBool>,
    pub(crate) ui: Ui,
}

impl Context {
    /// Creates the context of a command, and installs the signal handlers that interrupt it.
    pub(crate) fn new(options: GlobalOptions, ui: Ui) -> Result<Self, CliError> {
        let session = options.output.job.unwrap_or_else(new_session);
        if !options.within.is_empty() {
            connectors::roots::limit_to(options.within);
        }
        let progress = Progress::default();
        Ok(Self {
            home_option: options.home,
            used_home: OnceCell::new(),
            labelled: OnceCell::new(),
            environment: OnceCell::new(),
            actor: options.actor.clone(),
            wait_time: match options.wait {
                _ if options.no_wait => Some(Duration::ZERO),
                // Zero is for pinning services: the command does not wait for them.
                limit => limit.map(|limit| limit.0).filter(|time| !time.is_zero()),
            },
            session,
            log_entry: LogEntry::new(session, options.actor, ui.clone()),
            interrupted: signals::install(&progress.stop)?,
            progress,
            ui,
        })
    }

    /// Returns the path of the home, which may not exist.
    pub(crate) fn home(&self) -> Result<PathBuf, CliError> {
        home_directory(self.home_option.clone())
    }

    /// Returns true if the command finds the home without an option or a variable of its own.
    pub(crate) fn is_default_home(&self) -> bool {
        self.home_option.is_none() && std::env::var_os("SOUVERAIN_HOME").is_none()
    }

    pub(crate) fn open_home(&self) -> Result<Home, CliError> {
        let home = self.home()?;
        self.use_home(&home)?;
        Ok(Home::open(&home)?)
    }

    /// Opens the home. Returns `None` if there is none, for commands that can also work with CAR files only.
    pub(crate) fn open_home_if_any(&self) -> Result<Option<Home>, CliError> {
        let home = self.home()?;
        self.use_home(&home)?;
        match Home::open(&home) {
            Ok(home) => Ok(Some(home)),
            Err(HomeError::NotInitialised { .. } | HomeError::BrokenLink { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the variables with credentials for holders.
    pub(crate) fn environment(&self) -> &Environment {
        self.environment.get_or_init(|| {
            let variables = std::env::vars_os().filter_map(|(name, value)| {
                Some((name.into_string().ok()?, value.into_string().ok()?.into()))
            });
            Environment::new(variables)
        })
    }

    /// Returns this command as a user of the holders of a home.
    pub(crate) fn caller<'a>(&'a self, home: &'a Home) -> Caller<'a> {
        Caller {
            home,
            session: self.session.into_bytes(),
            actor: self.actor.as_deref(),
            environment: self.environment(),
            progress: &self.progress,
        }
    }

    /// Opens the store for reading. Another process can write to it meanwhile.
    pub(crate) fn open_store_to_read(&self, purpose: &str) -> Result<Store, CliError> {
        let home = self.open_home()?;
        Ok(Store::open_read(home.path(), purpose)?)
    }

    /// Returns the limit of waiting for other processes that write to the store: the time of `--wait`, or until the user
    /// interrupts.
    pub(crate) fn wait_limit(&self) -> WaitLimit {
        let ui = self.ui.clone();
        let notify = move |pid: u32, purpose: &str| {
            let purpose = Printable(purpose);
            ui.note(format!(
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
    pub(crate) fn open_store_to_write(&self, purpose: &str) -> Result<Store, CliError> {
        let home = self.open_home()?;
        Ok(Store::open_within(
            home.path(),
            purpose,
            &self.wait_limit(),
        )?)
    }

    /// Opens the store for writing, and begins a log entry for `action`.
    pub(crate) fn open_store_and_log(
        &self,
        purpose: &str,
        action: Action,
    ) -> Result<Store, CliError> {
        let home = self.open_home()?;
        self.log_entry.begin(&home, action)?;
        Ok(Store::open_within(
            home.path(),
            purpose,
            &self.wait_limit(),
        )?)
    }

    /// Calls `f` with the blocks and the root of a snapshot.
    pub(crate) fn with_blocks<T>(
        &self,
        input: &SnapshotInput,
        keys: &KeyOptions,
        purpose: &str,
        f: impl FnOnce(&dyn Blocks, Cid) -> Result<T, CliError>,
    ) -> Result<T, CliError> {
        match self.locate(input)? {
            Located::Snapshot(snapshot) => {
                self.examine_name(snapshot, keys)?;
                let store = self.open_store_to_read(purpose)?;
                let (root, _held) = resolve_and_hold(snapshot, &store)?;
                let record = catalog::snapshot(&store, &root)?;
                let is_partial = record.is_some_and(|record| record.is_partial);
                f(&store, root).map_err(|error| match is_partial {
                    true if error.is_unverified() => error.with_hint(format!(
                        "this home has only some streams of the snapshot; `souverain pull {root}` fetches the rest"
                    )),
                    _ => error,
                })
            }
            Located::File(path) if !path.exists() => {
                let path = path.to_string_lossy();
                let given = match location::may_be_passphrase(&path) {
                    true => "the snapshot argument",
                    false => &path,
                };
                let error = CliError::failed(format!(
                    "{given} is neither a snapshot nor an existing file"
                ));
                Err(error.with_hint("`souverain list` lists the snapshots in this home"))
            }
            Located::File(path) => {
                let car = CarFile::open(path)?;
                f(&car, car.root())
            }
        }
    }

    /// Returns the root of a snapshot that may not be in this home yet. Names work only for listed snapshots.
    pub(crate) fn root_to_fetch(&self, snapshot: &SnapshotRef) -> Result<Cid, CliError> {
        snapshot.full_cid().or_else(|not_a_cid| {
            let store = self.open_store_to_read("look up a name");
            store
                .and_then(|store| snapshot.resolve(&store))
                .map_err(|_| not_a_cid)
        })
    }

    /// Decides whether an argument names a snapshot or a file.
    pub(crate) fn locate<'a>(&self, input: &'a SnapshotInput) -> Result<Located<'a>, CliError> {
        input.locate(|| match self.open_home_if_any()? {
            Some(home) => Ok(Some(Store::open_read(home.path(), "look up a name")?)),
            None => Ok(None),
        })
    }

    /// Decrypts a snapshot with the named keys, or with the identity of the home.
    pub(crate) fn open_snapshot(
        &self,
        blocks: &dyn Blocks,
        root: &Cid,
        keys: &KeyOptions,
    ) -> Result<OpenSnapshot, CliError> {
        Ok(self.try_open(blocks, root, keys)??)
    }

    /// Decrypts a snapshot as [`Context::open_snapshot`] does. Returns `None` if no key was named, and the home has no identity for it.
    pub(crate) fn open_snapshot_if_possible(
        &self,
        blocks: &dyn Blocks,
        root: &Cid,
        keys: &KeyOptions,
    ) -> Result<Option<OpenSnapshot>, CliError> {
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
    ) -> Result<Result<OpenSnapshot, OpenSnapshotError>, CliError> {
        let home = self.open_home_if_any()?;
        let identities = keys.load(home.as_ref(), &self.ui)?;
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
    pub(crate) fn has_key(&self, keys: &KeyOptions) -> Result<bool, CliError> {
        let home = self.open_home_if_any()?;
        Ok(keys.is_any_given() || home.is_some_and(|home| home.identity_path().is_some()))
    }

    /// Returns the flag that the first signal sets.
    pub(crate) fn interrupted(&self) -> &AtomicBool {
        &self.interrupted
    }

    /// Fails if the user asked to stop.
    pub(crate) fn stop_if_interrupted(&self) -> Result<(), CliError> {
        if self.interrupted.load(Ordering::Relaxed) {
            return Err(CliError::failed("interrupted"));
        }
        Ok(())
    }

    /// Returns the current time in UTC, as in RFC 3339.
    pub(crate) fn now(&self) -> String {
        snapshot::clock::now_text()
    }

    /// Returns a seed that nobody can predict: the session id has 74 random bits.
    pub(crate) fn random_seed(&self) -> [u8; 32] {
        let mut seed = [0; 32];
        seed[..16].copy_from_slice(self.session.as_bytes());
        seed
    }

    /// Warns if a URL in the arguments contains a password.
    pub(crate) fn warn_of_password(&self, url: &str) -> Result<(), CliError> {
        if location::has_password(url) {
            self.ui.warn(
                "every user of this machine can read the password in the arguments; \
                 use PGPASSFILE or PGPASSWORD",
            )?;
        }
        Ok(())
    }
}

/// Returns the root of a snapshot to read. No prune deletes its blocks until the second value is dropped, unless the home
/// is not writable.
pub(crate) fn resolve_and_hold(
    snapshot: &SnapshotRef,
    store: &Store,
) -> Result<(Cid, Option<InUse>), CliError> {
    let root = snapshot.resolve(store)?;
    let was_listed = catalog::snapshot(store, &root)?.is_some();
    let held = store.hold(&root);
    // A prune may have begun to delete it before it was held.
    if was_listed && catalog::snapshot(store, &root)?.is_none() {
        return Err(CliError::failed(format!("{root} was just forgotten")));
    }
    Ok((root, held))
}

/// Creates a session id from the time and 74 random bits.
fn new_session() -> Uuid {
    let now = snapshot::clock::now().as_duration().unsigned_abs();
    let time = uuid::Timestamp::from_unix(uuid::NoContext, now.as_secs(), now.subsec_nanos());
    Uuid::new_v7(time)
}

/// Fails if a root is that of a published log, which is also a folder, but not a snapshot.
pub(crate) fn refuse_log(blocks: &dyn Blocks, root: &Cid) -> Result<(), CliError> {
    match LogFolder::find(blocks, *root)? {
        None => Ok(()),
        Some(_) => Err(
            CliError::failed(format!("{root} is a published log, not a snapshot")).with_hint(
                "`souverain verify CID` verifies it, and `souverain log bundle FILE` writes entries of a log to a file",
            ),
        ),
    }
}
