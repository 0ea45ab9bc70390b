//! Queries the process that has the store open.

use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use system::{
    locks,
    sockets::{self, waiting::is_readable},
};

use super::{
    SOCKET,
    message::{RESPONSE_SIZE_MAX, Request, Response, receive, send},
};
use crate::{
    error::StoreError,
    index::{BlockTotals, Location, Page, Table},
};

/// Maximum time to wait for an answer. The other process may be recovering the store, or syncing a slow disk.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// Interval for checking whether a waiting writer gives up.
const STOP_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Errors of a query.
#[derive(Debug)]
pub(crate) enum ClientError {
    /// The other process has closed the store. Another one may have opened it.
    Gone,
    /// A retry would not help.
    Failed(StoreError),
}

/// Result of waiting for the lock.
#[derive(Debug)]
pub(crate) enum Waited {
    /// This process has the lock now.
    Passed(File),
    /// The other process passed the lock to a third one, or closed the store.
    Moved,
    /// The other process did not answer, or the caller gave up.
    Failed,
}

/// Connection to the process that has the store open.
#[derive(Debug)]
pub(crate) struct Client {
    stream: Mutex<sockets::Stream>,
    is_closed: AtomicBool,
    lock_file: PathBuf,
}

impl Client {
    /// Connects to the process that has the store open. Returns `None` if there is none, or if it is not trusted.
    pub(crate) fn connect(home: &Path) -> Option<Self> {
        let stream = sockets::Address::new(home, SOCKET).ok()?.connect().ok()?;
        stream.set_read_timeout(Some(RESPONSE_TIMEOUT)).ok()?;
        stream.set_write_timeout(Some(RESPONSE_TIMEOUT)).ok()?;
        sockets::is_trusted(&stream).then(|| Self {
            stream: Mutex::new(stream),
            is_closed: AtomicBool::new(false),
            lock_file: home.join("lock"),
        })
    }

    /// Returns true if the connection can no longer be used.
    pub(crate) fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Relaxed)
    }

    pub(crate) fn locate(&self, multihash: &[u8]) -> Result<Option<Location>, ClientError> {
        match self.send(&Request::Locate(multihash.to_vec()))? {
            Response::Locate(location) => Ok(location),
            other => Err(unexpected(&other)),
        }
    }

    pub(crate) fn value(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, ClientError> {
        match self.send(&Request::Value(table, key.to_vec()))? {
            Response::Value(value) => Ok(value),
            other => Err(unexpected(&other)),
        }
    }

    pub(crate) fn page(&self, table: Table, after: Option<&[u8]>) -> Result<Page, ClientError> {
        match self.send(&Request::Page(table, after.map(<[u8]>::to_vec)))? {
            Response::Page(page) => Ok(page),
            other => Err(unexpected(&other)),
        }
    }

    pub(crate) fn block_page(&self, after: Option<&[u8]>) -> Result<Page, ClientError> {
        match self.send(&Request::BlockPage(after.map(<[u8]>::to_vec)))? {
            Response::Page(page) => Ok(page),
            other => Err(unexpected(&other)),
        }
    }

    pub(crate) fn packs(&self) -> Result<Page, ClientError> {
        match self.send(&Request::Packs)? {
            Response::Page(page) => Ok(page),
            other => Err(unexpected(&other)),
        }
    }

    pub(crate) fn blocks(&self) -> Result<BlockTotals, ClientError> {
        match self.send(&Request::Blocks)? {
            Response::Blocks(blocks) => Ok(blocks),
            other => Err(unexpected(&other)),
        }
    }

    /// Requests the lock. Returns `None` if the other process keeps it, or has exited.
    fn lock(self) -> Option<File> {
        match self.send(&Request::Lock) {
            Ok(Response::LockPassed) => {}
            _ => return None,
        }
        let stream = self.stream.into_inner().expect("no panic while it is held");
        locks::receive(&stream, &self.lock_file).ok()
    }

    /// Waits until the other process passes the lock on. Calls `on_queued` if that process writes, and then
    /// regularly `is_over`, which ends the waiting.
    ///
    /// `waited` is the time that the caller has waited for earlier holders of the lock.
    pub(crate) fn wait_for_lock(
        self,
        waited: Duration,
        on_queued: impl FnOnce(),
        is_over: impl Fn() -> bool,
    ) -> Waited {
        let request = Request::WaitForLock(waited);
        let mut stream = self.stream.into_inner().expect("no panic while it is held");
        if send(&mut stream, &request.encode()).is_err() {
            return Waited::Failed;
        }
        let mut on_queued = Some(on_queued);
        loop {
            while !is_readable(&stream, STOP_CHECK_INTERVAL) {
                if is_over() {
                    return Waited::Failed;
                }
            }
            let bytes = receive(&mut stream, RESPONSE_SIZE_MAX).unwrap_or_default();
            match (Response::decode(&request, &bytes), on_queued.take()) {
                (Some(Response::Queued), Some(on_queued)) => on_queued(),
                (Some(Response::LockPassed), _) => {
                    return locks::receive(&stream, &self.lock_file)
                        .map_or(Waited::Moved, Waited::Passed);
                }
                (_, None) => return Waited::Moved,
                (_, Some(_)) => return Waited::Failed,
            }
        }
    }

    fn send(&self, request: &Request) -> Result<Response, ClientError> {
        let mut stream = self.stream.lock().expect("no panic while it is held");
        if self.is_closed() {
            return Err(ClientError::Gone);
        }
        let received = send(&mut *stream, &request.encode())
            .and_then(|()| receive(&mut *stream, RESPONSE_SIZE_MAX));
        let response = match received {
            Ok(bytes) => Response::decode(request, &bytes),
            Err(e) => {
                // Close the connection: a late answer would be mistaken for the answer to another question.
                self.is_closed.store(true, Ordering::Relaxed);
                return Err(receive_error(&e));
            }
        };
        match response {
            Some(Response::Damaged(what)) => Err(ClientError::Failed(StoreError::Damaged {
                path: self.lock_file.with_file_name("index"),
                what,
            })),
            response => response.ok_or_else(|| failed("it is malformed".to_owned())),
        }
    }
}

/// Requests the lock from the process that has the store open. Only a read-only process passes it on.
pub(crate) fn request_lock(home: &Path) -> Option<File> {
    Client::connect(home)?.lock()
}

fn receive_error(error: &io::Error) -> ClientError {
    match error.kind() {
        io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut => failed(format!(
            "there was no answer within {} s",
            RESPONSE_TIMEOUT.as_secs()
        )),
        io::ErrorKind::InvalidData => failed(error.to_string()),
        _ => ClientError::Gone,
    }
}

fn unexpected(response: &Response) -> ClientError {
    match response {
        Response::Failed(why) => failed(why.clone()),
        _ => failed("it belongs to another request".to_owned()),
    }
}

fn failed(what: String) -> ClientError {
    ClientError::Failed(StoreError::Answer { what })
}
