//! Restores one snapshot from a holder, through a store in the cache directory.

use std::{
    env,
    fs::{self, DirBuilder},
    io,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use cid::Cid;
use holders::{
    copies::Address,
    pull::Scope,
    recovery::{self, Readable, is_damage, is_future},
};
use snapshot::{blocks::Blocks, disk::staging::StagingDirectory, open};
use store::Store;

use super::{Found, OTHER_HOLDER, OnEvent, Options, list};
use crate::{
    Error, Session,
    input::SnapshotRef,
    restore::{Planned, Settings, parse_targets},
    session::HeldBlocks,
    text::Printable,
};

const NAME_A_CID: &str =
    "name the snapshot by its CID; without `--into`, this command lists the snapshots";

impl Options {
    pub(super) fn restore(
        &self,
        session: &Session,
        on_event: &mut OnEvent<'_>,
        finish: impl FnOnce(Planned<'_>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let into = parse_targets(session, &self.into)?;
        connectors::check_target_names(&into)?;
        let mut found = self.find(session, on_event)?;
        let chosen = self.choose(session, &found)?;
        let root = chosen.offer.root;
        let mut inputs = Vec::new();
        if let Ok((Address::Directory(holder), _)) = self.from.storage(session) {
            let folder = holder.join(&chosen.offer.owner);
            inputs = vec![folder.join("packs"), folder.join("snapshots")];
        }
        // Standard output has the data.
        if into.locations() != ["-"] {
            list::report(chosen, on_event)?;
        }
        let cache = self.cache_for(&root)?;
        let _lock = session.lock(&cache.join("recover.lock"), "another `souverain recover`")?;
        let (store, _) = Store::open_salvaging(&cache, "recover", &session.wait_limit())?;
        let restore = || -> Result<(), Error> {
            let step = session.step("fetching");
            let fetched = found
                .source
                .fetch(&root, &Scope::Whole, &store, &session.progress);
            drop(step);
            list::report_skipped(session, &mut found.source)?;
            match fetched {
                Err(error) if is_damage(&error) && self.restore.skip_damaged => {}
                Err(error) if is_damage(&error) => {
                    return Err(Error::from(error).with_hint(format!(
                        "{OTHER_HOLDER}; or add `--skip-damaged` to restore everything else"
                    )));
                }
                fetched => drop(fetched?),
            }
            session.progress.reset();
            let open = |blocks: &dyn Blocks, root: &Cid| {
                Ok(open::open(blocks, root, &found.identities, None)?)
            };
            let input = HeldBlocks::new(store, root);
            finish(Planned::new(
                session,
                input,
                open,
                into,
                &Settings {
                    buckets: crate::buckets::access(session, &self.from.storage)?,
                    ..self.restore.clone()
                },
                &inputs,
            )?)
        };
        let restored = restore();
        if restored.is_err() || self.restore.dry_run {
            let cache = cache.display();
            session.note(format!(
                "the fetched blocks stay in {cache}, for the next run"
            ));
        } else if let Err(error) = remove(&cache) {
            session.warn(
                "cache-not-deleted",
                format!("cannot delete {}: {error}", cache.display()),
            )?;
        }
        restored
    }

    /// Finds the snapshot that the user has named. Does not guess if a wrong guess could go unnoticed.
    fn choose<'a>(&self, session: &Session, found: &'a Found) -> Result<&'a Readable, Error> {
        let readable: Vec<_> = found.survey.readable.iter().collect();
        recovery::list(&found.manifests, &readable)?;
        let name = self.snapshot.clone().unwrap_or(SnapshotRef::Latest {
            source: None,
            skipped: 0,
        });
        let root = name.resolve(&found.manifests).map_err(|_| {
            Error::failed("the holder has no snapshot with this name, or several")
                .with_hint(NAME_A_CID)
        })?;
        let chosen = readable.iter().rev().find(|one| one.offer.root == root);
        let chosen = *chosen.expect("only readable snapshots were listed");
        let is_cid = match &name {
            SnapshotRef::Cid(_) => true,
            SnapshotRef::Name(name) => !chosen.manifest.snapshot.tags.contains(name),
            SnapshotRef::Latest { .. } => false,
        };
        if is_cid {
            return Ok(chosen);
        }
        if let Some((doubt, hint)) = self.doubt(found, chosen) {
            let error = format!("cannot tell which snapshot is the latest: {doubt}");
            return Err(Error::failed(error).with_hint(hint));
        }
        found.owner()?;
        session.warn_of_lacking_data(&found.manifests, &root)?;
        Ok(chosen)
    }

    /// Returns the reason why the holder may have a newer snapshot than the chosen one, and a hint.
    fn doubt(&self, found: &Found, chosen: &Readable) -> Option<(String, String)> {
        let Found { survey, source, .. } = found;
        if survey.readable.iter().any(|one| is_future(one.created)) {
            return Some((
                "a snapshot is dated in the future".to_owned(),
                NAME_A_CID.to_owned(),
            ));
        }
        let root = chosen.offer.root;
        let hint = format!("{NAME_A_CID}; among the readable ones, the choice would be {root}");
        if chosen.not_before.is_some() {
            let doubt = format!(
                "the holder says that {root} was exported last, but another one has a later date"
            );
            return Some((doubt, format!("a clock was wrong; {NAME_A_CID}")));
        }
        let mut damaged = survey.damaged.iter().map(|(offer, _)| offer);
        if let Some(offer) = damaged.find(|offer| !offer.has_arrived_before(chosen.time())) {
            let doubt = match offer.since {
                Some(_) => format!("the time of a damaged one, {}, is unknown", offer.root),
                None => format!(
                    "the record snapshots/{}.json cannot be read, and may be newer",
                    offer.root
                ),
            };
            return Some((doubt, hint));
        }
        let mut unlisted = source.unlisted_owners().iter();
        let owner = unlisted.find(|owner| self.node.as_ref().is_none_or(|node| node == *owner))?;
        Some((
            format!(
                "the records in the folder {} cannot be listed",
                Printable(owner)
            ),
            format!(
                "if that is the folder of somebody else, pass `--node {}`; or {hint}",
                Printable(&chosen.offer.owner)
            ),
        ))
    }

    /// Creates the directory for the blocks of a snapshot. Its name lets the next run find it, also with another holder.
    fn cache_for(&self, root: &Cid) -> Result<PathBuf, Error> {
        let absolute = |name| {
            env::var_os(name)
                .map(PathBuf::from)
                .filter(|path| path.is_absolute())
        };
        let default = absolute("XDG_CACHE_HOME").or_else(|| Some(absolute("HOME")?.join(".cache")));
        let cache = self
            .cache
            .clone()
            .or(default.map(|cache| cache.join("souverain")));
        let cache = cache.ok_or_else(|| {
            Error::usage("cannot find a cache directory: HOME is not set")
                .with_hint("pass `--cache DIR`")
        })?;
        let path = cache.join(format!("recover-{root}"));
        let created = DirBuilder::new().recursive(true).mode(0o700).create(&path);
        created.map_err(|cause| {
            Error::failed(format!("cannot create {}", path.display()))
                .with_cause(&cause)
                .with_hint("pass `--cache DIR`, on a disk with room for the snapshot")
        })?;
        Ok(path)
    }
}

/// Deletes a store so that a kill leaves no half of it under its name.
fn remove(store: &Path) -> io::Result<()> {
    let staging = StagingDirectory::create(store.parent().unwrap_or(store), "recover")?;
    fs::rename(store, staging.path().join("restored"))
}
