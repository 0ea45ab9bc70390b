//! The mount on Linux.
//!
//! Several threads answer the kernel. The thread of [`run`] does for them whatever needs the session: it opens snapshots, applies
//! erasures, and writes the log.

mod filesystem;
mod home;
mod node;
mod origin;
mod point;
mod snapshots;
mod spool;
mod tables;
mod tree;
mod view;

use std::{path::Path, sync::Arc, time::Duration};

use crossbeam_channel::bounded;

use self::{
    filesystem::Server,
    origin::{Origin, OriginClient},
    point::MountPoint,
    snapshots::Snapshots,
    tables::Tables,
    view::View,
};
use super::{Mounted, Options};
use crate::{Error, Session};

/// Interval at which the mount looks for a signal, and for things that it no longer uses.
const TICK: Duration = Duration::from_millis(100);

pub(super) fn run(
    session: &Session,
    options: &Options,
    on_mounted: &mut dyn FnMut(&Mounted) -> Result<(), Error>,
) -> Result<(), Error> {
    options.erasures.check()?;
    session.logged(|| {
        let point = MountPoint::prepare(session, &options.directory)?;
        let origin = Origin::open(session, options, point.path())?;
        let listing = origin.list()?;
        origin.check_keys(&listing)?;
        let mounted = Mounted::at(point.path(), listing.snapshots.len());

        // Without a queue, no caller waits for an answer after `calls` is dropped.
        let (client, calls) = bounded(0);
        let snapshots = Snapshots::new(&origin, OriginClient(client), listing);
        let view = View::new(snapshots, Tables::new(session, &options.erasures)?);
        let server = Arc::new(Server::new(view, session.reporter.clone()));
        let mount = point.mount(&server)?;
        // No snapshot opens before this thread answers calls, so the log has its entry first.
        let mut outcome = origin.record_mount().and_then(|()| on_mounted(&mounted));
        while outcome.is_ok() && mount.is_running() && session.stop_if_interrupted().is_ok() {
            if let Ok(call) = calls.recv_timeout(TICK) {
                call(&origin);
            }
            server.tidy();
            outcome = origin.tidy();
        }
        drop(calls);
        server.close();
        outcome.and(mount.end(session))
    })
}

impl Mounted {
    fn at(path: &Path, snapshots: usize) -> Self {
        let path = path.to_string_lossy().into_owned();
        Self { path, snapshots }
    }
}
