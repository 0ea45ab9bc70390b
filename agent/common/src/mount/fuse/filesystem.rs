//! Answers the requests of the kernel, and reports the causes of I/O errors.

use std::{
    collections::HashMap,
    ffi::OsStr,
    io,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use fuser::{
    AccessFlags, Errno, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo,
    InitFlags, KernelConfig, LockOwner, OpenFlags, ReplyAttr, ReplyData, ReplyDirectory,
    ReplyEmpty, ReplyEntry, ReplyOpen, Request,
};
use snapshot::seeking::lock;
use system::names;

use super::{
    node::Failure,
    view::{OpenFile, View},
};
use crate::{Error, Reporter, text::Printable};

/// Time without a request after which the caches are dropped.
const IDLE_TIMEOUT: Duration = Duration::from_secs(300);
/// Entries that come first in each directory.
const DOTS: [&str; 2] = [".", ".."];

pub(super) struct Server {
    reporter: Reporter,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// `None` after the end of the command. A busy mount can still send requests.
    view: Option<Arc<View>>,
    files: HashMap<u64, Arc<OpenFile>>,
    last_handle: u64,
    last_request: Option<Instant>,
    /// The kernel repeats a read that fails.
    last_warning: String,
}

pub(super) struct Fuse(pub(super) Arc<Server>);

impl Server {
    pub(super) fn new(view: View, reporter: Reporter) -> Self {
        let state = Mutex::new(State {
            view: Some(Arc::new(view)),
            ..State::default()
        });
        Self { reporter, state }
    }

    /// Drops the caches of an idle mount.
    pub(super) fn tidy(&self) {
        let mut state = lock(&self.state);
        let idle = (state.last_request).take_if(|time| time.elapsed() >= IDLE_TIMEOUT);
        if let Some(view) = idle.and(state.view.as_ref()) {
            view.clear();
        }
    }

    /// Closes all files, and makes all further requests fail.
    pub(super) fn close(&self) {
        *lock(&self.state) = State::default();
    }

    fn answer<T>(&self, work: impl FnOnce(&View) -> Result<T, Failure>) -> Result<T, Errno> {
        let view = {
            let mut state = lock(&self.state);
            state.last_request = Some(Instant::now());
            state.view.clone().ok_or(Errno::ENOTCONN)?
        };
        work(&view).map_err(|failure| match failure {
            Failure::Code(code) => code,
            Failure::Unreadable(error) => {
                self.report(&error);
                Errno::EIO
            }
        })
    }

    fn report(&self, error: &Error) {
        // Hints about damage name the options of `import`.
        let text = match error.hint().filter(|_| !error.is_unverified()) {
            Some(hint) => format!("I/O error in the mount: {error}; {hint}"),
            None => format!("I/O error in the mount: {error}"),
        };
        if std::mem::replace(&mut lock(&self.state).last_warning, text.clone()) != text {
            // The reader gets its error even if the warning cannot be printed.
            let _ = self.reporter.warn("mount-read", Printable(&text));
        }
    }
}

impl Filesystem for Fuse {
    fn init(&mut self, _: &Request, config: &mut KernelConfig) -> io::Result<()> {
        // Before Linux 6.6, tables cannot be mapped into shared memory.
        let _ = config.add_capabilities(InitFlags::FUSE_DIRECT_IO_ALLOW_MMAP);
        Ok(())
    }

    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        match (self.0).answer(|view| view.attributes(view.lookup(parent, name.as_encoded_bytes())?))
        {
            Ok((attributes, ttl)) => reply.entry(&ttl, &attributes, Generation(0)),
            Err(code) => reply.error(code),
        }
    }

    fn getattr(&self, _: &Request, inode: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        match self.0.answer(|view| view.attributes(inode)) {
            Ok((attributes, ttl)) => reply.attr(&ttl, &attributes),
            Err(code) => reply.error(code),
        }
    }

    fn access(&self, _: &Request, inode: INodeNo, mask: AccessFlags, reply: ReplyEmpty) {
        let executes = mask.contains(AccessFlags::X_OK);
        match self.0.answer(|view| Ok(view.attributes(inode)?.0)) {
            Ok(file) if executes && file.kind != FileType::Directory && file.perm & 0o111 == 0 => {
                reply.error(Errno::EACCES);
            }
            Ok(_) => reply.ok(),
            Err(code) => reply.error(code),
        }
    }

    fn readlink(&self, _: &Request, inode: INodeNo, reply: ReplyData) {
        match self.0.answer(|view| view.read_link(inode)) {
            Ok(target) => reply.data(&target),
            Err(code) => reply.error(code),
        }
    }

    fn readdir(
        &self,
        _: &Request,
        inode: INodeNo,
        _: FileHandle,
        offset: u64,
        mut reply: ReplyDirectory,
    ) {
        for (position, name) in (1..).zip(DOTS).skip(offset as usize) {
            if reply.add(inode, position, FileType::Directory, name) {
                return reply.ok();
            }
        }
        let dots = DOTS.len() as u64;
        let mut add = |inode, position: u64, kind, name: &[u8]| {
            reply.add(inode, position + dots, kind, names::os_str(name))
        };
        match (self.0).answer(|view| view.list(inode, offset.saturating_sub(dots), &mut add)) {
            Ok(()) => reply.ok(),
            Err(code) => reply.error(code),
        }
    }

    fn open(&self, _: &Request, inode: INodeNo, _: OpenFlags, _: bool, reply: ReplyOpen) {
        let file = match self.0.answer(|view| view.open(inode)) {
            Ok(file) => file,
            Err(code) => return reply.error(code),
        };
        let flags = match file {
            OpenFile::Archived { .. } => FopenFlags::FOPEN_KEEP_CACHE,
            // The cache of the kernel would keep rows after their erasure.
            OpenFile::Table(..) => FopenFlags::FOPEN_DIRECT_IO,
        };
        let state = &mut *lock(&self.0.state);
        state.last_handle += 1;
        state.files.insert(state.last_handle, Arc::new(file));
        reply.opened(FileHandle(state.last_handle), flags);
    }

    fn read(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        offset: u64,
        len: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        let file = lock(&self.0.state).files.get(&handle.0).cloned();
        let file = file.ok_or(Failure::Code(Errno::EBADF));
        match self.0.answer(|view| view.read(&*file?, offset, len)) {
            Ok(bytes) => reply.data(&bytes),
            Err(code) => reply.error(code),
        }
    }

    fn release(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        _: OpenFlags,
        _: Option<LockOwner>,
        _: bool,
        reply: ReplyEmpty,
    ) {
        lock(&self.0.state).files.remove(&handle.0);
        reply.ok();
    }
}
