//! Lists and restores the snapshots at a holder without a home, or makes a new home from them.

mod from;
mod list;
mod new_home;
mod restore;
mod server;
mod state;

use std::{ffi::OsString, path::PathBuf};

use crate::{
    Error, ErrorCode, Session,
    input::SnapshotRef,
    place::{Found, HolderOptions, Place, PlaceOptions},
    restore::{Planned, Settings},
};

pub(crate) use self::state::{Offered, StateKeys};
pub use self::{
    from::FromOptions,
    list::{SkippedFile, Snapshot, Unreadable},
    new_home::{NewHomeOptions, RecoveredHome},
    server::RecoveredServer,
};

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Snapshot to restore: a CID, a tag, `latest:SOURCE`, … [default: latest]
    #[arg(value_name = "CID", requires = "into")]
    pub snapshot: Option<SnapshotRef>,
    #[command(flatten)]
    pub from: FromOptions,
    /// Use only the copies of the node with this peer id
    #[arg(long, value_name = "PEER")]
    pub node: Option<String>,
    /// Restore a snapshot to this directory or database, as `souverain import` does
    #[arg(long, value_name = "[SOURCE=]TARGET", conflicts_with = "new_home")]
    pub into: Vec<OsString>,
    /// Keep up to 128 MiB of encrypted blocks here until the restore succeeds [default for small snapshots: ~/.cache/souverain]
    #[arg(long, value_name = "DIR", requires = "into")]
    pub cache: Option<PathBuf>,
    #[command(flatten)]
    pub home: NewHomeOptions,
    #[command(flatten)]
    pub restore: Settings,
}

#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Event<'a> {
    /// The copies that cannot be recovered. This comes first, also if there are none.
    Unreadable(&'a Unreadable<'a>),
    /// A snapshot that is listed, chosen for the restore, or complete in the new home.
    Snapshot(&'a Snapshot<'a>),
    Recovered(&'a RecoveredHome<'a>),
    RecoveredServer(&'a RecoveredServer),
}

type OnEvent<'a> = dyn FnMut(Event<'_>) -> Result<(), Error> + 'a;

/// Restores a snapshot if there are targets, makes a new home if the options say so, and otherwise lists the snapshots.
///
/// `finish` gets the restore, usually to call [`Planned::apply`]. If it succeeds, the fetched blocks are deleted.
pub fn run(
    session: &Session,
    options: &Options,
    on_event: &mut dyn FnMut(Event<'_>) -> Result<(), Error>,
    finish: impl FnOnce(Planned<'_>) -> Result<(), Error>,
) -> Result<(), Error> {
    if !options.restore.keys.is_any_given() {
        return Err(Error::usage("no identity was passed")
            .with_code(ErrorCode::MissingKey)
            .with_hint("pass your copy of the lost home's identity: `-i identity.txt`"));
    }
    if !options.into.is_empty() {
        return options.restore(session, on_event, finish);
    }
    if options.restore.is_any_given() {
        return Err(Error::usage("an option for restoring needs a target")
            .with_hint("pass `--into TARGET`; without it and `--new-home`, nothing is written"));
    }
    let done = match &options.home.tenants {
        _ if !options.home.new_home => options.list(session, on_event),
        Some(tenants) => return options.make_server(session, tenants, on_event),
        None => session.logged(|| options.make_home(session, on_event)),
    };
    done.map_err(|error| options.point_to_state(session, error))
}

impl Options {
    fn name(&self) -> SnapshotRef {
        self.snapshot.clone().unwrap_or(SnapshotRef::Latest {
            source: None,
            skipped: 0,
        })
    }

    /// Connects to the holder, and reads its manifests. Fails if the identities decrypt none.
    fn find(&self, session: &Session, on_event: &mut OnEvent<'_>) -> Result<(Place, Found), Error> {
        let options = PlaceOptions {
            holders: HolderOptions {
                from: vec![self.from.from.clone()],
                node: self.node.clone(),
                cache: None,
                swarm_key: self.from.swarm_key.clone(),
            },
            storage: self.from.storage.clone(),
        };
        let place = options.connect(session, None, &self.restore.keys)?;
        let found = match self.name() {
            SnapshotRef::Cid(root) => Some(place.find(session, Some(&root))?),
            _ if self.restore.paths.is_empty() => None,
            name => place.find_quickly(session, &name)?,
        };
        let found = found.map_or_else(|| place.find(session, None), Ok)?;
        list::report_unreadable(&found, on_event)?;
        found.explain(session)?;
        Ok((place, found))
    }
}
