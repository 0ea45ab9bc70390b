//! Checks the directory of a mount, removes the mount of a killed command from it, mounts and unmounts.

use std::{
    fs, io,
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use connectors::own_mounts::{self, NAME};
use fuser::{Config, MountOption, SessionACL, SessionUnmounter};
use system::access;

use super::filesystem::{Fuse, Server};
use crate::{Error, Session};

/// Number of requests that are answered at the same time.
const THREADS: usize = 4;
/// Time for the kernel to end the connection of a file system that nobody uses.
const END_TIMEOUT: Duration = Duration::from_secs(1);
const UNMOUNT_HINT: &str = "unmount it with `fusermount3 -uz DIR`, or choose another directory";

/// Empty directory. If it was missing, dropping this value removes it again.
pub(super) struct MountPoint {
    path: PathBuf,
    is_created: bool,
}

pub(super) struct Mount {
    unmounter: SessionUnmounter,
    thread: JoinHandle<io::Result<()>>,
}

impl MountPoint {
    pub(super) fn prepare(session: &Session, given: &Path) -> Result<Self, Error> {
        let message = format!("cannot mount at {}", given.display());
        let failed = |cause: io::Error| {
            Error::failed(&message).with_cause(&cause).with_hint(
                "name an empty directory, or a new one in a directory that you can write to",
            )
        };
        let refused = |reason, hint| Error::failed(format!("{message}: {reason}")).with_hint(hint);
        let path = resolve(given).map_err(failed)?;
        let home = (session.home().ok()).and_then(|home| home.canonicalize().ok());
        if home.is_some_and(|home| path.starts_with(home)) {
            return Err(refused("it is in the home", "choose another directory"));
        }
        if own_mounts::is_at(&path) {
            if !fs::read_dir(&path).is_err_and(|e| e.kind() == io::ErrorKind::NotConnected) {
                return Err(refused("snapshots are already mounted there", UNMOUNT_HINT));
            }
            if !detach(&path) {
                return Err(refused(
                    "it has the mount of a killed command",
                    UNMOUNT_HINT,
                ));
            }
            session.note("removed the mount of a killed command");
        }
        let is_created = match fs::read_dir(&path).map(|mut entries| entries.next()) {
            Ok(None) => false,
            Ok(Some(_)) => {
                let hint = "choose an empty or new directory: a mount would hide these files";
                return Err(refused("it is not empty", hint));
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                access::create_private_directory(&path).map_err(failed)?;
                true
            }
            Err(error) => return Err(failed(error)),
        };
        Ok(Self { path, is_created })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn mount(&self, server: &Arc<Server>) -> Result<Mount, Error> {
        let mut config = Config::default();
        // The kernel refuses all other users. It does not check modes, so the owner can read every file.
        config.acl = SessionACL::Owner;
        config.n_threads = Some(THREADS);
        config.mount_options = vec![
            MountOption::FSName(NAME.into()),
            MountOption::Subtype(NAME.into()),
            MountOption::RO,
            MountOption::NoSuid,
            MountOption::NoDev,
        ];
        let mounted = fuser::Session::new(Fuse(server.clone()), &self.path, &config);
        let mut fuse = mounted.map_err(|cause| {
            Error::failed(format!("cannot mount at {}", self.path.display()))
                .with_cause(&cause)
                .with_hint("a mount needs /dev/fuse, the package fuse3, and a directory that you can write to; `souverain ls` and `souverain dump` work without them")
        })?;
        Ok(Mount {
            unmounter: fuse.unmount_callable(),
            thread: thread::spawn(move || fuse.run()),
        })
    }
}

impl Drop for MountPoint {
    fn drop(&mut self) {
        if self.is_created {
            let _ = fs::remove_dir(&self.path);
        }
    }
}

impl Mount {
    pub(super) fn is_running(&self) -> bool {
        !self.thread.is_finished()
    }

    /// Unmounts, even if programs still use the file system.
    pub(super) fn end(mut self, session: &Session) -> Result<(), Error> {
        self.unmounter.unmount().map_err(|cause| {
            Error::failed("cannot unmount the snapshots")
                .with_cause(&cause)
                .with_hint("run `fusermount3 -uz DIR`")
        })?;
        let began = Instant::now();
        while self.is_running() {
            if began.elapsed() >= END_TIMEOUT {
                session.note("unmounted; programs that still use the directory get errors");
                return Ok(());
            }
            thread::sleep(Duration::from_millis(10));
        }
        let failed = || Error::failed("the file system has stopped");
        let ended = self.thread.join().map_err(|_| failed())?;
        ended.map_err(|cause| failed().with_cause(&cause))
    }
}

/// Returns the canonical path, also of a directory that is missing or does not answer.
fn resolve(given: &Path) -> io::Result<PathBuf> {
    let path: PathBuf = std::path::absolute(given)?.components().collect();
    path.canonicalize().or_else(|error| {
        let (parent, name) = path.parent().zip(path.file_name()).ok_or(error)?;
        Ok(parent.canonicalize()?.join(name))
    })
}

/// Unmounts with the first program that can. Root may have none of those of FUSE.
fn detach(path: &Path) -> bool {
    let programs = [
        ("fusermount3", "-uz"),
        ("fusermount", "-uz"),
        ("umount", "-l"),
    ];
    programs.into_iter().any(|(program, options)| {
        let output = Command::new(program).arg(options).arg(path).output();
        output.is_ok_and(|output| output.status.success())
    })
}
