//! Unix sockets in a home, for processes of the same user.

use std::{
    fs::File,
    io,
    os::fd::{AsFd, AsRawFd},
    path::{Path, PathBuf},
};

/// Longest path that every system accepts for a socket, in bytes.
const PATH_SIZE_MAX: usize = 103;

/// A path that is short enough for a socket, and valid for as long as this value lives.
#[derive(Debug)]
pub struct SocketPath {
    path: PathBuf,
    _dir: Option<File>,
}

impl SocketPath {
    /// Returns the path of the socket `name` in the directory `home`.
    ///
    /// # Errors
    /// The path is too long, and `home` cannot be opened.
    pub fn new(home: &Path, name: &str) -> io::Result<Self> {
        let path = home.join(name);
        if path.as_os_str().len() <= PATH_SIZE_MAX {
            return Ok(Self { path, _dir: None });
        }
        let dir = File::open(home)?;
        Ok(Self {
            path: PathBuf::from(format!("/proc/self/fd/{}/{name}", dir.as_raw_fd())),
            _dir: Some(dir),
        })
    }
}

impl AsRef<Path> for SocketPath {
    fn as_ref(&self) -> &Path {
        &self.path
    }
}

/// Returns true if the process at the other end belongs to the same user, or to root.
#[cfg(target_os = "linux")]
pub fn is_trusted(stream: &impl AsFd) -> bool {
    let own = rustix::process::geteuid();
    rustix::net::sockopt::socket_peercred(stream)
        .is_ok_and(|peer| peer.uid == own || peer.uid.is_root())
}

/// Always returns true: on this system, the permissions of the home and the socket protect it.
#[cfg(not(target_os = "linux"))]
pub fn is_trusted(_stream: &impl AsFd) -> bool {
    true
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::{os::unix::net::UnixStream, thread};

    use rustix::{
        process::{Uid, geteuid},
        thread::set_thread_uid,
    };

    use super::*;

    #[test]
    #[expect(clippy::print_stderr, reason = "marks the test as skipped")]
    fn root_does_not_trust_processes_of_other_users() {
        let (own, _other_end) = UnixStream::pair().expect("a pair");
        assert!(is_trusted(&own));
        if geteuid().is_root() {
            let foreign = thread::spawn(|| {
                set_thread_uid(Uid::from_raw(65534)).expect("root may do that");
                UnixStream::pair().expect("a pair")
            });
            let (foreign, _other_end) = foreign.join().expect("no panic");
            assert!(!is_trusted(&foreign));
        } else {
            eprintln!("NOT TESTED: only root can act as another user");
        }
    }
}
