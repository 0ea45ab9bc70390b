use std::{
    io,
    os::{
        fd::{AsFd, BorrowedFd},
        unix::net::UnixListener,
    },
    path::{Path, PathBuf},
};

pub type Stream = std::os::unix::net::UnixStream;
pub type AsyncStream = tokio::net::UnixStream;
pub type ReadHalf = tokio::net::unix::OwnedReadHalf;
pub type WriteHalf = tokio::net::unix::OwnedWriteHalf;

/// Longest path that every system accepts for a socket, in bytes.
const PATH_SIZE_MAX: usize = 103;

/// The place of a socket.
#[derive(Debug)]
pub struct Address {
    path: PathBuf,
    /// Keeps a short path to the directory valid.
    #[cfg(target_os = "linux")]
    _shortcut: Option<std::fs::File>,
    #[cfg(not(target_os = "linux"))]
    _shortcut: Option<tempfile::TempDir>,
}

#[derive(Debug)]
pub struct Listener(UnixListener);

#[derive(Debug)]
pub struct AsyncListener(tokio::net::UnixListener);

impl Address {
    /// Fails if the path is too long for a socket, and the directory cannot be opened.
    pub fn new(directory: &Path, name: &str) -> io::Result<Self> {
        let path = directory.join(name);
        if path.as_os_str().len() <= PATH_SIZE_MAX {
            return Ok(Self {
                path,
                _shortcut: None,
            });
        }
        #[cfg(target_os = "linux")]
        let (path, shortcut) = {
            let opened = std::fs::File::open(directory)?;
            (crate::files::path_of_descriptor(&opened), opened)
        };
        #[cfg(not(target_os = "linux"))]
        let (path, shortcut) = {
            let holder = crate::access::private_temporary_directory("", &std::env::temp_dir())?;
            let link = holder.path().join("d");
            crate::files::symlink(std::path::absolute(directory)?, &link)?;
            (link, holder)
        };
        Ok(Self {
            path: path.join(name),
            _shortcut: Some(shortcut),
        })
    }

    /// Creates the socket for this user. Fails if its file exists, which the caller removes in the end.
    pub fn bind(&self) -> io::Result<Listener> {
        let listener = UnixListener::bind(&self.path)?;
        crate::access::set_mode(&self.path, 0o600).map(|()| Listener(listener))
    }

    pub fn connect(&self) -> io::Result<Stream> {
        Stream::connect(&self.path)
    }
}

impl Listener {
    pub fn accept(&self) -> io::Result<Stream> {
        Ok(self.0.accept()?.0)
    }

    /// Makes [`Listener::accept`] fail instead of waiting.
    pub fn set_nonblocking(&self) -> io::Result<()> {
        self.0.set_nonblocking(true)
    }

    /// Hands the listener to the runtime of Tokio in which this is called.
    pub fn into_async(self) -> io::Result<AsyncListener> {
        self.set_nonblocking()?;
        tokio::net::UnixListener::from_std(self.0).map(AsyncListener)
    }
}

impl AsFd for Listener {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

impl AsyncListener {
    /// Waits for a connection. Cancelling the wait loses none.
    pub async fn accept(&self) -> io::Result<AsyncStream> {
        Ok(self.0.accept().await?.0)
    }
}

/// Returns two streams that are connected to each other.
pub fn pair() -> io::Result<(Stream, Stream)> {
    Stream::pair()
}

/// Returns true if the process at the other end belongs to the same user, or to root.
///
/// Only Linux says so. On macOS, the permissions of the directory and the socket keep others out.
pub fn is_trusted(stream: &impl AsFd) -> bool {
    cfg!(not(target_os = "linux"))
        || peer_user(stream).is_ok_and(|user| user == crate::users::id() || user == 0)
}

/// Returns the user of the process at the other end of a Unix socket.
pub fn peer_user(stream: &impl AsFd) -> io::Result<u32> {
    #[cfg(target_os = "linux")]
    return Ok(rustix::net::sockopt::socket_peercred(stream)?.uid.as_raw());
    #[cfg(not(target_os = "linux"))]
    {
        let _ = stream;
        Err(crate::OsError::NOT_SUPPORTED.into())
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::thread;

    use rustix::{process::Uid, thread::set_thread_uid};

    use super::*;

    #[test]
    #[expect(clippy::print_stderr, reason = "marks the test as skipped")]
    fn root_does_not_trust_processes_of_other_users() {
        let (own, _other_end) = pair().expect("a pair");
        assert!(is_trusted(&own));
        if crate::users::is_root() {
            let foreign = thread::spawn(|| {
                set_thread_uid(Uid::from_raw(65534)).expect("root may do that");
                pair().expect("a pair")
            });
            let (foreign, _other_end) = foreign.join().expect("no panic");
            assert!(!is_trusted(&foreign));
        } else {
            eprintln!("NOT TESTED: only root can act as another user");
        }
    }
}
