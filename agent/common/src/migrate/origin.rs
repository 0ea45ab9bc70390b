//! Opens a snapshot that needs no fetching while it is migrated: one in a CAR file, at a holder, or in the home.

use std::{
    path::{Path, PathBuf},
    str::FromStr,
};

use cid::Cid;
use holders::pull::{PullReport, Scope};
use protocol::log::entry::Action;
use snapshot::{blocks::arrivals::Arrivals, catalog, home::Home, open::OpenSnapshot};

use super::Options;
use crate::{
    Error, Session, buckets,
    input::UNDO_TAG,
    input::{SnapshotInput, SnapshotRef},
    place::PlaceOptions,
    pull::add_holders,
    restore::{
        Settings,
        file::{Opening, hold_snapshot},
    },
    session::HeldBlocks,
    settings::conflict,
};

pub(super) struct Origin {
    pub(super) input: HeldBlocks,
    pub(super) snapshot: OpenSnapshot,
    /// Directories of the holders, which the migration must not change.
    pub(super) folders: Vec<PathBuf>,
}

impl Origin {
    /// Opens a CAR file or the snapshot at `--from`, and begins the log entry. Returns `None` for any other snapshot.
    pub(super) fn in_place(
        session: &Session,
        options: &Options,
        home: &Home,
        settings: &mut Settings,
    ) -> Result<Option<Self>, Error> {
        let name = options.snapshot.to_string();
        let mut place = PlaceOptions::default();
        if !options.from.is_empty() {
            conflict(
                ("from", true),
                ("peer", !options.pull_sources.peer.is_empty()),
            )?;
            conflict(
                ("from", true),
                ("gateway", !options.pull_sources.gateway.is_empty()),
            )?;
            place.holders.from.clone_from(&options.from);
            place
                .holders
                .swarm_key
                .clone_from(&options.pull_sources.swarm_key);
            place.storage = options.storage.clone();
        } else if name.parse::<SnapshotRef>().is_ok() {
            return Ok(None);
        }
        let input: SnapshotInput = name.parse().map_err(Error::usage)?;
        let (input, opening) = hold_snapshot(session, &input, &place, &options.keys, "migrate")?;
        options.begin_log_entry(session, home, &input.root)?;
        let (folders, in_buckets) = match &opening {
            Opening::AtPlace(place) => place.folders(),
            _ => Default::default(),
        };
        settings.buckets = buckets::access_except(session, &options.storage, in_buckets)?;
        let snapshot = opening
            .open(session, &*input.blocks, &input.root)
            .map_err(|error| input.explain(error))?;
        Ok(Some(Self {
            input,
            snapshot,
            folders,
        }))
    }

    /// Does the same as [`Origin::in_place`], and fetches all of any other snapshot into the home.
    pub(super) fn whole(
        session: &Session,
        options: &Options,
        home: &Home,
        settings: &mut Settings,
    ) -> Result<(Self, PullReport), Error> {
        if let Some(origin) = Self::in_place(session, options, home, settings)? {
            return Ok((origin, PullReport::default()));
        }
        session.examine_name(&options.snapshot, &options.keys)?;
        let root = root_before_undo(session, options.snapshot.clone())?;
        options.begin_log_entry(session, home, &root)?;
        let puller = options
            .pull_sources
            .or_gateway(session)?
            .puller(session, root)?;
        let step = session.step("pulling");
        let pulled = puller.pull(
            &Scope::Whole,
            &session.now(),
            &Arrivals::default(),
            &session.progress,
        )?;
        drop((step, puller));
        add_holders(session, &pulled);
        let input = session.hold_blocks(&root.into(), &options.keys, "migrate")?;
        let snapshot = session.open_snapshot(&*input.blocks, &root, &options.keys)?;
        Ok((
            Self {
                input,
                snapshot,
                folders: Vec::new(),
            },
            pulled,
        ))
    }
}

impl Options {
    pub(super) fn begin_log_entry(
        &self,
        session: &Session,
        home: &Home,
        root: &Cid,
    ) -> Result<(), Error> {
        if !self.dry_run {
            session.log_entry.begin(home, Action::MIGRATE)?;
            session.log_entry.add_subject(root);
        }
        Ok(())
    }
}

/// Parses the name of a snapshot. The path of a file becomes a [`SnapshotRef::Name`] that no tag can be.
pub(super) fn snapshot_or_file(text: &str) -> Result<SnapshotRef, <SnapshotRef as FromStr>::Err> {
    text.parse().or_else(|error| {
        if Path::new(text).is_file() {
            Ok(SnapshotRef::Name(text.to_owned()))
        } else {
            Err(error)
        }
    })
}

/// Resolves a name. `latest` does not count the snapshots for an undo, so that it means the same in a repeat.
fn root_before_undo(session: &Session, name: SnapshotRef) -> Result<Cid, Error> {
    let SnapshotRef::Latest {
        source,
        skipped: mut newer,
    } = name
    else {
        return session.root_to_fetch(&name);
    };
    let store = session.open_store_to_read("look up a name")?;
    let mut skipped = 0;
    loop {
        let root = SnapshotRef::Latest {
            source: source.clone(),
            skipped,
        }
        .resolve(&store)?;
        if catalog::snapshot(&store, &root)?
            .is_none_or(|record| record.tags.iter().all(|tag| tag != UNDO_TAG))
        {
            if newer == 0 {
                return Ok(root);
            }
            newer -= 1;
        }
        skipped += 1;
    }
}
