//! Sockets between the processes of one user, which find each other by a name in a directory.
//!
//! Unix has such sockets. On Windows, the file with that name holds a port of the loopback address and two secrets: one for each side.

pub mod tuning;
#[cfg(unix)]
mod unix;
pub mod waiting;
#[cfg(windows)]
mod windows;

#[cfg(unix)]
use self::unix as os;
#[cfg(windows)]
use self::windows as os;
pub use os::{
    Address, AsyncListener, AsyncStream, Listener, ReadHalf, Stream, WriteHalf, is_trusted, pair,
    peer_user,
};

/// False on Windows, where the clients of databases cannot connect to a [`Listener`].
pub const SERVE_OTHER_PROGRAMS: bool = cfg!(unix);

/// Hands a stream to the runtime of Tokio in which this is called.
pub fn into_async(stream: Stream) -> std::io::Result<AsyncStream> {
    stream.set_nonblocking(true)?;
    AsyncStream::from_std(stream)
}

#[cfg(test)]
mod tests {
    use std::{
        io::{Read, Write},
        time::Duration,
    };

    use super::{waiting::is_readable, *};

    #[test]
    fn processes_meet_also_in_a_directory_with_a_long_path() {
        let root = tempfile::tempdir().expect("creates");
        let directory = root.path().join("d".repeat(120));
        std::fs::create_dir(&directory).expect("creates");
        let address = Address::new(&directory, "test.sock").expect("opens");
        assert!(address.connect().is_err());
        let listener = address.bind().expect("binds");
        assert!(!is_readable(&listener, Duration::ZERO));
        // A connection waits until it is accepted.
        let mut client = address.connect().expect("connects");
        client.write_all(b"hello").expect("writes");
        assert!(is_readable(&listener, Duration::from_secs(60)));
        let mut server = listener.accept().expect("accepts");
        assert!(is_trusted(&server) && is_trusted(&client));
        drop(client);
        let mut text = String::new();
        server.read_to_string(&mut text).expect("reads");
        assert_eq!(text, "hello");
    }
}
