//! Learns from the kernel what has changed in directories. Only Linux tells.
//!
//! The kernel queues an event before the change returns. It misses a file behind a link, and other machines on a network file system.

pub use os::Watcher;

/// Changes to report. Each scope has the creation, writing, deletion and renaming of entries.
#[derive(Clone, Copy, Debug)]
pub enum Scope {
    /// Also the move of the directory itself. Adding fails if the directory is watched already.
    Contents,
    /// Also the attributes of entries.
    ContentsAndAttributes,
}

#[derive(Clone, Copy, Debug)]
pub enum Event<'a> {
    Change {
        /// Number that [`Watcher::add`] has returned.
        watch: i32,
        /// `None` if the change concerns the directory itself.
        name: Option<&'a [u8]>,
        is_directory: bool,
    },
    /// Events are lost, so anything may have changed.
    Gap,
}

#[cfg(target_os = "linux")]
mod os {
    use std::{mem::MaybeUninit, os::fd::OwnedFd, path::Path};

    use rustix::{
        fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags},
        io::Errno,
    };

    use super::{Event, Scope};
    use crate::OsError;

    const BUFFER_SIZE: usize = 8192;

    /// A queue of events. A user may have only a few.
    #[derive(Debug)]
    pub struct Watcher(OwnedFd);

    impl Watcher {
        pub fn new() -> Result<Self, OsError> {
            let flags = CreateFlags::CLOEXEC | CreateFlags::NONBLOCK;
            Ok(Self(inotify::init(flags)?))
        }

        /// Watches a directory, and returns the number of that watch.
        pub fn add(&self, directory: &Path, scope: Scope) -> Result<i32, OsError> {
            let more = match scope {
                Scope::Contents => WatchFlags::MOVE_SELF | WatchFlags::MASK_CREATE,
                Scope::ContentsAndAttributes => WatchFlags::ATTRIB,
            };
            let flags =
                WatchFlags::CREATE | WatchFlags::MODIFY | WatchFlags::DELETE | WatchFlags::MOVE;
            Ok(inotify::add_watch(&self.0, directory, flags | more)?)
        }

        pub fn remove(&self, watch: i32) {
            // The watch of a deleted directory has ended already.
            let _ = inotify::remove_watch(&self.0, watch);
        }

        /// Takes all queued events. Does not wait.
        pub fn drain(&self, mut visit: impl FnMut(Event<'_>)) {
            let mut buffer = [MaybeUninit::uninit(); BUFFER_SIZE];
            let mut reader = inotify::Reader::new(&self.0, &mut buffer);
            loop {
                match reader.next() {
                    Ok(event) if event.events().contains(ReadFlags::QUEUE_OVERFLOW) => {
                        visit(Event::Gap);
                    }
                    Ok(event) => visit(Event::Change {
                        watch: event.wd(),
                        name: event.file_name().map(|name| name.to_bytes()),
                        is_directory: event.events().contains(ReadFlags::ISDIR),
                    }),
                    Err(Errno::WOULDBLOCK) => return,
                    Err(_) => return visit(Event::Gap),
                }
            }
        }
    }
}

#[cfg(not(target_os = "linux"))]
mod os {
    use std::path::Path;

    use super::{Event, Scope};
    use crate::OsError;

    #[derive(Debug)]
    pub enum Watcher {}

    impl Watcher {
        pub fn new() -> Result<Self, OsError> {
            Err(OsError::NOT_SUPPORTED)
        }

        pub fn add(&self, _directory: &Path, _scope: Scope) -> Result<i32, OsError> {
            match *self {}
        }

        pub fn remove(&self, _watch: i32) {}

        pub fn drain(&self, _visit: impl FnMut(Event<'_>)) {}
    }
}
