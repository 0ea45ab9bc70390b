//! Opens the blocks of a snapshot in the home, among the copies for peers, or in a CAR file, and keeps a prune from deleting them.

use cid::Cid;
use holders::holding::Account;
use protocol::block::UnverifiedBlock;
use snapshot::{
    blocks::{Blocks, BlocksError},
    catalog, location,
};
use store::{InUse, Store};

use super::Session;
use crate::{
    Error, ErrorCode,
    input::{KeyOptions, Located, SnapshotInput, SnapshotRef},
    portal_zip,
};

impl Session {
    /// Calls `f` with the blocks and the root of a snapshot.
    pub fn with_blocks<T>(
        &self,
        input: &SnapshotInput,
        keys: &KeyOptions,
        purpose: &str,
        f: impl FnOnce(&dyn Blocks, Cid) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let held = self.hold_blocks(input, keys, purpose)?;
        f(&*held.blocks, held.root).map_err(|error| held.explain(error))
    }

    pub(crate) fn hold_blocks(
        &self,
        input: &SnapshotInput,
        keys: &KeyOptions,
        purpose: &str,
    ) -> Result<HeldBlocks, Error> {
        match self.locate(input)? {
            Located::Snapshot(snapshot) => {
                self.examine_name(snapshot, keys)?;
                let store = self.open_store_to_read(purpose)?;
                if let SnapshotRef::Cid(root) = snapshot
                    && !store.contains(root)?
                    && let Some(copy) = self.copy_for_peer(root, purpose)?
                {
                    return Ok(copy);
                }
                let (root, in_use) = resolve_and_hold(snapshot, &store)?;
                let record = catalog::snapshot(&store, &root)?;
                let is_partial = record.is_some_and(|record| record.is_partial);
                Ok(HeldBlocks {
                    _in_use: in_use,
                    explain: Box::new(move |error| explain_partial(root, is_partial, error)),
                    ..HeldBlocks::new(store, root)
                })
            }
            Located::File(path) if !path.exists() => {
                let path = path.to_string_lossy();
                let given = match location::may_be_passphrase(&path) {
                    true => "the snapshot argument",
                    false => &path,
                };
                let error = Error::failed(format!(
                    "{given} is neither a snapshot nor an existing file"
                ))
                .with_code(ErrorCode::NoSuchSnapshot);
                Err(error.with_hint("`souverain list` lists the snapshots in this home"))
            }
            Located::File(path) => {
                let car = portal_zip::open_car(path)?;
                let root = car.root();
                Ok(HeldBlocks::new(car, root))
            }
        }
    }

    /// Returns the blocks of a complete copy that this node holds for a peer.
    fn copy_for_peer(&self, root: &Cid, purpose: &str) -> Result<Option<HeldBlocks>, Error> {
        // `status` reports damaged accounts.
        let has_copy = |account: &Account| account.roots().is_ok_and(|roots| roots.contains(root));
        let accounts = Account::list(self.open_home()?.path())?;
        let Some(account) = accounts.into_iter().find(has_copy) else {
            return Ok(None);
        };
        let store = Store::open_read(&account.store_directory(), purpose)?;
        Ok(Some(HeldBlocks {
            _in_use: store.hold(root),
            ..HeldBlocks::new(PeerCopies(store), *root)
        }))
    }
}

/// Store with the copies for a peer. It is not [`Blocks::store`], because callers take that for the store of the home.
#[derive(Debug)]
struct PeerCopies(Store);

impl Blocks for PeerCopies {
    fn block(&self, cid: &Cid) -> Result<Option<UnverifiedBlock>, BlocksError> {
        self.0.block(cid)
    }
}

/// Blocks of a snapshot. No prune deletes them while this value exists.
pub struct HeldBlocks {
    _in_use: Option<InUse>,
    pub(crate) blocks: Box<dyn Blocks>,
    pub(crate) root: Cid,
    explain: Box<dyn Fn(Error) -> Error>,
}

impl HeldBlocks {
    pub(crate) fn new(blocks: impl Blocks + 'static, root: Cid) -> Self {
        Self {
            _in_use: None,
            blocks: Box::new(blocks),
            root,
            explain: Box::new(|error| error),
        }
    }

    /// Sets the function that adds what the source of the blocks knows to an error.
    pub(crate) fn explained_by(self, explain: impl Fn(Error) -> Error + 'static) -> Self {
        Self {
            explain: Box::new(explain),
            ..self
        }
    }

    pub(crate) fn explain(&self, error: Error) -> Error {
        (self.explain)(error)
    }
}

/// Corrects the hint of an error about missing blocks, if only some streams were pulled.
fn explain_partial(root: Cid, is_partial: bool, error: Error) -> Error {
    match is_partial && error.is_unverified() {
        true => error.with_hint(format!("this home has only some streams of the snapshot; `souverain pull {root}` fetches the rest")),
        false => error,
    }
}

/// Returns the root of a snapshot to read. No prune deletes its blocks until the second value is dropped, unless the home
/// is not writable.
pub fn resolve_and_hold(
    snapshot: &SnapshotRef,
    store: &Store,
) -> Result<(Cid, Option<InUse>), Error> {
    let root = snapshot.resolve(store)?;
    let was_listed = catalog::snapshot(store, &root)?.is_some();
    let held = store.hold(&root);
    // A prune may have begun to delete it before it was held.
    if was_listed && catalog::snapshot(store, &root)?.is_none() {
        return Err(Error::failed(format!("{root} was just forgotten"))
            .with_code(ErrorCode::NoSuchSnapshot));
    }
    Ok((root, held))
}
