//! Restores one snapshot while it is read from a holder.

use std::{fs, path::PathBuf, rc::Rc};

use cid::Cid;
use snapshot::blocks::Blocks;

use super::{OnEvent, Options, list};
use crate::{
    Error, Session,
    restore::{Planned, Settings, parse_targets},
};

/// Maximum size in bytes of a snapshot that uses the default cache. A part of a larger one is not worth the writes.
const DEFAULT_CACHE_DATA_MAX: u64 = 64 << 20;

impl Options {
    pub(super) fn restore(
        &self,
        session: &Session,
        on_event: &mut OnEvent<'_>,
        finish: impl FnOnce(Planned<'_>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let into = parse_targets(session, &self.into)?;
        connectors::check_target_names(&into)?;
        let (place, found) = self.find(session, on_event)?;
        let chosen = found.choose(session, &self.name())?;
        let (place, root) = (Rc::new(place), chosen.offer.root);
        // Standard output has the data.
        if into.locations() != ["-"] {
            list::report(chosen, on_event)?;
        }
        let cache = self.cache_for(&root).filter(|_| !self.restore.dry_run);
        let is_worthwhile = self.cache.is_some() || chosen.bytes() <= DEFAULT_CACHE_DATA_MAX;
        if let Some(cache) = cache.as_ref().filter(|_| is_worthwhile) {
            place.use_cache(cache, chosen.bytes())?;
        }
        drop(found);
        let (inputs, in_buckets) = place.folders();
        let settings = Settings {
            buckets: crate::buckets::access_except(session, &self.from.storage, in_buckets)?,
            ..self.restore.clone()
        };
        let open = |_: &dyn Blocks, root: &Cid| {
            place.add_to_log_entry(session);
            place.open(root)
        };
        let restored = Planned::new(session, place.hold(root), open, into, &settings, &inputs)
            .and_then(finish);
        // An empty cache is of no use to the next run.
        let Some(cache) = cache.filter(|cache| fs::remove_dir(cache).is_err() && cache.is_dir())
        else {
            return restored;
        };
        if restored.is_err() {
            session.note(format!(
                "some fetched blocks stay in {}, for the next run",
                cache.display()
            ));
        } else if let Err(error) = fs::remove_dir_all(&cache) {
            session.warn(
                "cache-not-deleted",
                format!("cannot delete {}: {error}", cache.display()),
            )?;
        }
        restored
    }

    /// Returns the directory for the blocks of a snapshot. Its name lets the next run find it, also with another holder.
    fn cache_for(&self, root: &Cid) -> Option<PathBuf> {
        let default = system::users::cache_folder();
        let cache = self
            .cache
            .clone()
            .or(default.map(|cache| cache.join("souverain")));
        Some(cache?.join(format!("recover-{root}")))
    }
}
