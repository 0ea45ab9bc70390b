//! Private directory of a drill, and the means to work in it without a network.

use std::{
    ffi::{OsStr, OsString},
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread,
};

use snapshot::disk::staging::StagingDirectory;
use system::{
    access,
    confinement::{self, leave_network},
    users,
};

use super::{DrillError, Restriction, error::at};

/// Command that runs another one in a network namespace, without privileges.
const UNSHARE: [&str; 4] = ["unshare", "--user", "--map-current-user", "--net"];
/// Options of `unshare` for a PID namespace. The kernel kills all its processes when the first one ends.
const PID_NAMESPACE: [&str; 3] = ["--pid", "--fork", "--kill-child"];
/// First process of a PID namespace, which runs its arguments. In that role, a program would ignore most signals.
const INIT: [&str; 4] = ["/bin/sh", "-c", r#""$@"; exit $?"#, "sh"];

/// Directory for all files of a drill. It is deleted when it is dropped, or after a kill by the next drill.
#[derive(Debug)]
pub(super) struct Scratch {
    staging: StagingDirectory,
    /// Value of `PATH` for stock tools.
    pub(super) search_path: OsString,
    pub(super) restriction: Restriction,
}

impl Scratch {
    pub(super) fn create(parent: &Path, search_path: &OsStr) -> Result<Self, DrillError> {
        let parent = fs::canonicalize(parent).map_err(at(parent))?;
        let scratch = Self {
            staging: StagingDirectory::create(&parent, "drill").map_err(at(&parent))?,
            search_path: search_path.to_owned(),
            restriction: permitted_restriction(),
        };
        scratch.directory("")?;
        Ok(scratch)
    }

    /// Returns the outer directory. Other users may be allowed to pass through it, but not through those of [`Scratch::path`].
    pub(super) fn outer(&self) -> &Path {
        self.staging.path()
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.outer().join("private").join(name)
    }

    /// Creates a directory.
    pub(super) fn directory(&self, name: &str) -> Result<PathBuf, DrillError> {
        let path = self.path(name);
        let created = access::create_private_directories(&path);
        created.map_err(at(&path)).map(|()| path)
    }

    /// Calls `work` in a thread without a network, if that is permitted. Its threads and processes inherit the restriction.
    pub(super) fn offline<T: Send>(
        &self,
        work: impl FnOnce() -> Result<T, DrillError> + Send,
    ) -> Result<T, DrillError> {
        let restricted = || {
            if self.restriction == Restriction::Namespace {
                leave_network().map_err(at(Path::new(confinement::NETWORK_NAMESPACE)))?;
            }
            work()
        };
        thread::scope(|threads| threads.spawn(restricted).join())
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }

    /// Returns the words before a program that [`Scratch::offline`] alone cannot restrict.
    pub(super) fn offline_prefix(&self) -> &'static [&'static str] {
        match self.restriction {
            Restriction::ToolsNamespace => &UNSHARE,
            Restriction::Namespace | Restriction::Program => &[],
        }
    }

    /// Returns [`Scratch::offline_prefix`], with a PID namespace if that is permitted.
    pub(super) fn contained_prefix(&self) -> Vec<&'static str> {
        let unshare = match self.offline_prefix() {
            [] => &UNSHARE[..1],
            prefix => prefix,
        };
        // Many containers forbid a new /proc.
        let prefixes = [&["--mount-proc"][..], &[]];
        let prefixes = prefixes.map(|proc| [unshare, &PID_NAMESPACE, proc, &INIT].concat());
        let permitted = prefixes.into_iter().find(|prefix| can_run(prefix));
        permitted.unwrap_or_else(|| self.offline_prefix().to_vec())
    }
}

/// Returns true if these words can run the program that follows them.
fn can_run(prefix: &[&str]) -> bool {
    let mut trial = Command::new(prefix[0]);
    connectors::state_database::withhold(&mut trial);
    trial.args(&prefix[1..]).arg("true").stderr(Stdio::null());
    trial.status().is_ok_and(|end| end.success())
}

/// Returns the strongest restriction that works. Without privileges, a network namespace needs a user namespace, which a
/// process with threads cannot enter.
fn permitted_restriction() -> Restriction {
    if matches!(thread::spawn(leave_network).join(), Ok(Ok(()))) {
        return Restriction::Namespace;
    }
    // Root could not start PostgreSQL as another user in such a namespace.
    match !users::is_root() && can_run(&UNSHARE) {
        true => Restriction::ToolsNamespace,
        false => Restriction::Program,
    }
}
