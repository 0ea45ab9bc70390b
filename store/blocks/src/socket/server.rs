//! Answers questions of other processes, in a thread that ends when the store is closed.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
    thread::{self, JoinHandle},
    time::Duration,
};

use system::{
    locks,
    sockets::{self, waiting},
};

use super::{
    SOCKET,
    message::{REQUEST_SIZE_MAX, Request, Response, receive, send},
    queue::WriterQueue,
};
use crate::{disk::Disk, error::StoreError, lock::Lock, open_index::OpenIndex};

/// Maximum number of connections. A further one closes the connection that has been idle for the longest time.
const READERS_MAX: usize = 32;
/// Maximum time for receiving a question or sending an answer.
const READER_TIMEOUT: Duration = Duration::from_secs(1);

/// Function that closes the store and returns its lock, or `None` if the store is being dropped.
pub(crate) type ReleaseLock = Box<dyn FnOnce() -> Option<Lock> + Send>;

/// Reaction of this process to a writer that requests the lock.
pub(crate) enum LockHolder {
    /// This process only reads. It closes the store, and passes the lock on at once.
    Reader(ReleaseLock),
    /// This process writes. Other writers wait for their turn.
    Writer(Arc<WriterQueue>),
}

/// The bound socket. Connections wait until the server starts.
#[derive(Debug)]
pub(crate) struct Socket {
    listener: sockets::Listener,
    home: PathBuf,
}

/// Thread that answers questions.
#[derive(Debug)]
pub(crate) struct Server {
    thread: Option<JoinHandle<()>>,
    /// Closing this stream ends the thread.
    alive: Option<sockets::Stream>,
    home: PathBuf,
}

impl Server {
    /// Binds the socket of the home, and replaces one that a killed process left. The caller must hold the lock.
    pub(crate) fn bind(home: &Path, disk: &Disk) -> io::Result<Socket> {
        remove(home);
        let mut bound = None;
        disk.execute(|_| {
            let listener = sockets::Address::new(home, SOCKET)?.bind()?;
            listener.set_nonblocking()?;
            bound = Some(listener);
            Ok(())
        })?;
        let listener = bound.ok_or_else(|| io::Error::other("the socket was not bound"))?;
        Ok(Socket {
            listener,
            home: home.to_owned(),
        })
    }

    /// Starts to answer questions.
    pub(crate) fn start(
        socket: Socket,
        index: Arc<OpenIndex>,
        holder: LockHolder,
    ) -> io::Result<Self> {
        let (alive, watch) = sockets::pair()?;
        let Socket { listener, home } = socket;
        let thread = thread::Builder::new()
            .name("store-readers".to_owned())
            .spawn(move || {
                let server = ServerThread {
                    listener,
                    watch,
                    index,
                    holder,
                };
                server.run();
            })?;
        Ok(Self {
            thread: Some(thread),
            alive: Some(alive),
            home,
        })
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.alive = None;
        if let Some(thread) = self.thread.take()
            // The thread drops this value itself when it passes on the lock, and cannot wait for itself.
            && thread.thread().id() != thread::current().id()
        {
            let _ = thread.join();
        }
        remove(&self.home);
    }
}

fn remove(home: &Path) {
    let _ = std::fs::remove_file(home.join("store.sock"));
}

/// State of the thread.
struct ServerThread {
    listener: sockets::Listener,
    watch: sockets::Stream,
    index: Arc<OpenIndex>,
    holder: LockHolder,
}

/// Action after a question.
enum Action {
    /// Wait for more questions.
    Listen,
    /// Pass the lock to the process that sent the question.
    PassLock,
    /// Let the process that sent the question wait for the lock. It has already waited for this time.
    Queue(Duration),
    /// Close the connection.
    Close,
}

impl ServerThread {
    /// Answers questions until the store is closed, or the lock is passed on.
    fn run(self) {
        // Ordered by idle time, longest first.
        let mut readers: Vec<sockets::Stream> = Vec::with_capacity(READERS_MAX);
        loop {
            let mut all = vec![
                waiting::borrow(&self.watch),
                waiting::borrow(&self.listener),
            ];
            all.extend(readers.iter().map(waiting::borrow));
            let ready = match waiting::readable(&all) {
                Ok(ready) => ready,
                Err(e) => {
                    tracing::warn!(error = %e, "readers are no longer served");
                    return;
                }
            };
            if ready[0] {
                return;
            }
            let mut answered = Vec::new();
            let mut idle = Vec::with_capacity(READERS_MAX);
            for (mut reader, is_ready) in readers.into_iter().zip(&ready[2..]) {
                if !is_ready {
                    idle.push(reader);
                    continue;
                }
                match self.answer(&mut reader) {
                    Action::Listen => answered.push(reader),
                    Action::Close => {}
                    Action::Queue(waited) => {
                        if let LockHolder::Writer(queue) = &self.holder {
                            queue.add(reader, waited);
                        }
                    }
                    Action::PassLock => {
                        // This closes all other connections, so that readers connect to the next process with the
                        // lock.
                        return self.pass_lock(&reader);
                    }
                }
            }
            readers = idle;
            readers.append(&mut answered);
            if ready[1]
                && let Some(reader) = self.accept()
            {
                if readers.len() == READERS_MAX {
                    // Idle connections must not keep others out. Their readers connect again for the next question.
                    readers.remove(0);
                }
                readers.push(reader);
            }
        }
    }

    /// Accepts a connection from a process of the same user or root.
    fn accept(&self) -> Option<sockets::Stream> {
        let reader = self.listener.accept().ok()?;
        reader.set_read_timeout(Some(READER_TIMEOUT)).ok()?;
        reader.set_write_timeout(Some(READER_TIMEOUT)).ok()?;
        reader.set_nonblocking(false).ok()?;
        sockets::is_trusted(&reader).then_some(reader)
    }

    fn answer(&self, reader: &mut sockets::Stream) -> Action {
        let Ok(bytes) = receive(reader, REQUEST_SIZE_MAX) else {
            return Action::Close;
        };
        let index = &self.index;
        let answered = match Request::decode(&bytes) {
            Some(Request::Locate(multihash)) => {
                index.locate_durable(&multihash).map(Response::Locate)
            }
            Some(Request::Value(table, key)) => {
                index.value_durable(table, &key).map(Response::Value)
            }
            Some(Request::Page(table, after)) => {
                index.page(table, after.as_deref()).map(Response::Page)
            }
            Some(Request::BlockPage(after)) => {
                index.block_page(after.as_deref()).map(Response::Page)
            }
            Some(Request::Blocks) => index.blocks().map(Response::Blocks),
            Some(Request::Packs) => index.packs().map(Response::Page),
            Some(Request::Lock | Request::WaitForLock(_))
                if matches!(self.holder, LockHolder::Reader(_)) =>
            {
                return Action::PassLock;
            }
            Some(Request::Lock) => Ok(Response::LockKept),
            Some(Request::WaitForLock(waited)) => {
                return match send(reader, &Response::Queued.encode()) {
                    Ok(()) => Action::Queue(waited),
                    Err(_) => Action::Close,
                };
            }
            None => Ok(Response::Failed("unknown request".to_owned())),
        };
        let response = answered.unwrap_or_else(|error| match error {
            StoreError::Damaged { what, .. } => Response::Damaged(what),
            error => Response::Failed(describe(&error)),
        });
        match send(reader, &response.encode()) {
            Ok(()) => Action::Listen,
            Err(_) => Action::Close,
        }
    }

    /// Closes the index, and then passes on the lock.
    fn pass_lock(self, to: &sockets::Stream) {
        let Self { index, holder, .. } = self;
        drop(index);
        let LockHolder::Reader(release) = holder else {
            return;
        };
        let Some(lock) = release() else {
            return;
        };
        let Some(file) = lock.into_file() else {
            return;
        };
        // If the other process has exited, closing the file releases the lock.
        let mut stream = to;
        let sent =
            send(&mut stream, &Response::LockPassed.encode()).and_then(|()| locks::pass(to, &file));
        if let Err(e) = sent {
            tracing::debug!(error = %e, "the process that wanted the store is gone");
        }
    }
}

fn describe(error: &StoreError) -> String {
    let mut text = error.to_string();
    let mut cause = std::error::Error::source(error);
    while let Some(next) = cause {
        text.push_str(": ");
        text.push_str(&next.to_string());
        cause = next.source();
    }
    text
}
