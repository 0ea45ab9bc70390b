//! Holders that keep copies as IPFS pins: Kubo nodes, pinning services and clusters.
//!
//! Pins have the name of the home, and only those are removed. None of these holders can lock a pin.
//!
//! `pin`, `--backend` and `--pin-service` use the same holders without [`Settings`]. No [`Copier`](super::Copier) knows such
//! an unnamed holder, so nothing checks or releases its pins, and it gets no further snapshots.

mod cluster;
mod kubo;
mod service;

use std::cell::RefCell;

use cid::Cid;
use libp2p::Multiaddr;
use secrecy::{ExposeSecret, SecretString};
use snapshot::{
    keys::secret_file,
    transfer::{self, Check},
};
use store::Store;

pub(super) use self::cluster::ClusterHolder;
pub use self::{kubo::KuboHolder, service::ServiceHolder};
use super::{Caller, CopyError, Environment, Holder, IpfsError, Options};
use crate::{
    cluster::ClusterError,
    kubo::{Credentials, KuboError},
    pinning::PinningError,
    puller,
};

pub(crate) const IN_CLEAR: &str = "the credentials cross the network unencrypted; use https://";

/// Holder whose pins users can also manage by hand.
pub trait PinHolder: Holder {
    /// Returns the snapshots that the home has pinned here, or asked to pin.
    fn pins(&self) -> Result<Vec<Cid>, CopyError>;

    /// Removes the pin of the home. Unlike [`Holder::release`], fails if there is none.
    fn unpin(&self, root: &Cid) -> Result<(), CopyError>;
}

/// Treats the lack of a pin as success.
fn unless_not_pinned(error: CopyError) -> Result<(), CopyError> {
    use IpfsError::{Kubo, Service};
    match &error {
        CopyError::Ipfs(cause)
            if matches!(
                **cause,
                Kubo(KuboError::NotPinned { .. }) | Service(PinningError::NotPinned { .. })
            ) =>
        {
            Ok(())
        }
        _ => Err(error),
    }
}

/// Converts an error of a client, and recognises the user's wish to stop.
pub(crate) fn failed(error: impl Into<IpfsError>) -> CopyError {
    match error.into() {
        IpfsError::Kubo(KuboError::Interrupted)
        | IpfsError::Service(PinningError::Interrupted)
        | IpfsError::Cluster(ClusterError::Interrupted) => CopyError::Interrupted,
        IpfsError::Kubo(KuboError::Transfer(cause)) => cause.into(),
        other => CopyError::Ipfs(Box::new(other)),
    }
}

/// Reads credentials from the first line of the holder's file, with or without `variable=`, or else from the variable.
pub(crate) fn credentials(
    environment: &Environment,
    options: &Options,
    variable: &str,
) -> Result<Option<Credentials>, CopyError> {
    let text = match &options.credentials {
        Some(path) => {
            let line = secret_file::read(path).map_err(failed)?;
            let value = line.expose_secret().strip_prefix(&format!("{variable}="));
            Some(SecretString::from(value.unwrap_or(line.expose_secret())))
        }
        None => environment.get(variable).cloned(),
    };
    let parsed = text.map(|text| Credentials::parse(&text));
    parsed.transpose().map_err(failed)
}

/// Returns the CIDs of all blocks of a snapshot, always in the same order. Reads only its directories.
fn blocks_of(caller: &Caller<'_>, store: &Store, root: &Cid) -> Result<Vec<Cid>, CopyError> {
    let found = RefCell::new(Vec::new());
    let note = |cid: &Cid| {
        found.borrow_mut().push(*cid);
        false
    };
    let progress = caller.progress.uncounted();
    transfer::for_each_unique_block(
        store,
        root,
        Check::Checksum,
        &note,
        &progress,
        |_, _| Ok(()),
    )?;
    Ok(found.into_inner())
}

/// Fetches the missing blocks of a snapshot over Bitswap, and returns their number.
fn fetch_from_nodes(
    caller: &Caller<'_>,
    nodes: Vec<Multiaddr>,
    root: &Cid,
    into: &Store,
) -> Result<u64, CopyError> {
    if nodes.is_empty() {
        return Err(failed(IpfsError::NoNode));
    }
    let report = puller::pull_anonymously(nodes, *root, into, caller.progress);
    caller.stop_if_interrupted()?;
    Ok(report.map_err(failed)?.blocks)
}
