//! Completes and reports what the list of the home says about the snapshots that a command names.

use cid::Cid;
use snapshot::catalog::{self, ListedSnapshot};
use store::Store;

use super::Session;
use crate::{
    Error,
    input::{KeyOptions, SnapshotRef},
};

impl Session {
    /// Makes a name such as `latest` follow the exports that only `keys` decrypt, and warns if it stands for a snapshot that may
    /// lack data. The caller reports a name that stands for none.
    pub(crate) fn examine_name(&self, name: &SnapshotRef, keys: &KeyOptions) -> Result<(), Error> {
        if matches!(name, SnapshotRef::Cid(_)) {
            return Ok(());
        }
        self.describe_with_named_keys(keys);
        let store = self.open_store_to_read("look up a name");
        match store.and_then(|store| Ok((name.resolve(&store)?, store))) {
            Ok((root, store)) => self.warn_of_lacking_data(&store, &root),
            Err(_) => Ok(()),
        }
    }

    /// Records when and from what snapshots of other nodes were exported, as far as a key decrypts them without a question to
    /// the user. Otherwise, the home knows only when they arrived.
    pub fn describe_imported(&self, roots: &[Cid], keys: &KeyOptions) {
        let describe = || -> Result<(), Error> {
            let identities = keys.load_without_prompt(self.open_home_if_any()?.as_ref())?;
            let store = self.open_store_to_write("describe snapshots")?;
            for root in roots {
                if let Ok(snapshot) = snapshot::open::open(&store, root, &identities, None) {
                    catalog::describe_imported(&store, root, &snapshot.manifest)?;
                }
            }
            Ok(store.commit()?)
        };
        if let Err(error) = describe() {
            tracing::debug!(%error, "cannot describe the imported snapshots");
        }
    }

    /// Reads the times of the snapshots that only the named keys decrypt, so that `latest` does not follow their arrival.
    pub(crate) fn describe_with_named_keys(&self, keys: &KeyOptions) {
        if !keys.is_any_given() || !keys.can_be_read_again() {
            return;
        }
        let store = self.open_store_to_read("look up a name");
        let listed = store.and_then(|store| Ok(catalog::listed(&store)?));
        let listed = listed.unwrap_or_default();
        let unknown = listed
            .iter()
            .filter(|one| one.record.epoch == 0 && one.record.sources.is_empty());
        let unknown: Vec<Cid> = unknown.map(|one| one.root).collect();
        if !unknown.is_empty() {
            self.describe_imported(&unknown, keys);
        }
    }

    /// Warns if a name such as `latest` stands for a snapshot that may lack data, and an earlier one does not.
    pub(crate) fn warn_of_lacking_data(&self, store: &Store, root: &Cid) -> Result<(), Error> {
        let listed = catalog::listed(store)?;
        let mut earlier = listed.iter().rev().skip_while(|one| one.root != *root);
        let Some(named) = earlier.next().filter(|named| named.lacks_data()) else {
            return Ok(());
        };
        // Recovered snapshots have only the names of their sources.
        let is_recovered =
            |one: &ListedSnapshot| one.sources().is_empty() && one.series().is_some();
        let has_same_sources = |one: &ListedSnapshot| {
            one.series() == named.series()
                || is_recovered(one) && one.record.sources == named.record.sources
        };
        match earlier.find(|one| one.is_good() && has_same_sources(one)) {
            Some(good) => self.caution("may-lack-data", format!(
                "{root} may lack data: a source was empty, much smaller than before, or partly missing. The last good snapshot is {}",
                good.root
            )),
            None => Ok(()),
        }
    }
}
