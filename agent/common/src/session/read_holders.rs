//! Finds the erasures that lie beside a delivery, for commands that read it at a holder without a subscription.

use std::{collections::BTreeMap, rc::Rc, sync::PoisonError};

use delivery::{DeliveryError, MirrorError, held_erasures, mirror::Search, subscription::Mirror};
use holders::{
    copies::{Address, Folder, Options},
    holding::Recovery,
};
use persons::ErasureList;
use snapshot::keys::Identities;

use super::Session;
use crate::{Error, text::Printable};

/// Holder from which a session reads snapshots.
#[derive(Clone)]
pub(crate) struct ReadHolder {
    mirror: Mirror,
    place: (Address, Options),
    identities: Identities,
    /// Signed lists at a peer by their accounts, which stand for folders.
    at_peer: BTreeMap<String, Result<Option<Vec<u8>>, Error>>,
}

impl Session {
    pub(crate) fn add_read_holder(
        &self,
        address: &Address,
        options: &Options,
        identities: &Identities,
    ) {
        self.keep_read_holder(ReadHolder::new(address, options, identities));
    }

    /// Fetches the erasures at once, because the session does not keep the connection.
    pub(crate) fn add_read_peer(&self, peer: &Recovery, identities: &Identities) {
        let address = Address::Peer(peer.holder.peer);
        let mut holder = ReadHolder::new(&address, &Options::default(), identities);
        for owner in &peer.owners {
            let signed = peer.erasures(owner, &self.progress).map_err(Error::from);
            holder.at_peer.insert(owner.account.clone(), signed);
        }
        self.keep_read_holder(holder);
    }

    fn keep_read_holder(&self, holder: ReadHolder) {
        let mut holders = self.read_holders.borrow_mut();
        holders.retain(|known| known.mirror != holder.mirror);
        holders.push(holder);
    }

    /// Returns the erasures that a node has sent to the holders of this session. Warns of a mirror that does not give them.
    pub(crate) fn erasures_at_holders(&self, node: &str) -> Result<Option<ErasureList>, Error> {
        let mut all: Option<ErasureList> = None;
        // The name becomes a path.
        if !node.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
            return Ok(all);
        }
        for holder in self.read_holders.borrow().iter() {
            match holder.erasures(self, node) {
                Ok(Some(list)) => all.get_or_insert_default().merge(list),
                Ok(None) => {}
                Err(error) => {
                    self.stop_if_interrupted()?;
                    let text = format!(
                        "cannot get the erasures at {}, so erased persons can come back: {error}",
                        holder.mirror
                    );
                    self.warn("erasure-incomplete", Printable(&text))?;
                }
            }
        }
        Ok(all)
    }
}

impl ReadHolder {
    fn new(address: &Address, options: &Options, identities: &Identities) -> Self {
        Self {
            mirror: Mirror::of_holder(address, options.clone()),
            place: (address.clone(), options.clone()),
            identities: identities.clone(),
            at_peer: BTreeMap::new(),
        }
    }

    fn signed_list(&self, session: &Session, folder: &str) -> Result<Option<Vec<u8>>, Error> {
        let (address @ (Address::Directory(_) | Address::Bucket(_)), options) = &self.place else {
            return self.at_peer.get(folder).cloned().unwrap_or(Ok(None));
        };
        let top = Folder::open(address, options, session.environment(), &session.progress)?;
        Ok(held_erasures::read(&top.join(folder))?)
    }

    fn beside_copies(&self, session: &Session, node: &str) -> Result<Option<ErasureList>, Error> {
        let mut all: Option<ErasureList> = None;
        let folders = session
            .read_folders
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone();
        for folder in &folders {
            let Some(signed) = self.signed_list(session, folder)? else {
                continue;
            };
            let (list, signer) = held_erasures::verify(&signed)?;
            // A recovered home and a subscriber sign the erasures for the snapshots of other nodes.
            let own = session
                .open_home_if_any()?
                .map(|home| home.peer_id().to_string());
            if signer != node && own.as_ref() != Some(&signer) {
                let text = format!(
                    "the erasures at {} apply, although the node {signer} has signed them, and not that of the snapshot; \
                     if that is no home of yours, `--ignore-erasures` restores all",
                    self.mirror
                );
                let _ = session.warn("erasure-incomplete", Printable(&text));
            }
            all.get_or_insert_default().merge(list);
        }
        Ok(all)
    }

    fn erasures(&self, session: &Session, node: &str) -> Result<Option<ErasureList>, Error> {
        let names_folder = self.mirror.address.trim_end_matches('/').ends_with(node);
        let folder = if names_folder { "" } else { node };
        let beside = self.beside_copies(session, node)?;
        if beside.is_some() || matches!(self.place.0, Address::Peer(_)) {
            return Ok(beside);
        }
        let search = Search {
            mirror: &Mirror {
                folder: Some(folder.to_owned()),
                ..self.mirror.clone()
            },
            origin: None,
            home: None,
            identities: Some(Rc::new(self.identities.clone())),
            environment: session.environment(),
            progress: &session.progress.uncounted(),
        };
        match search.run() {
            Ok(views) => Ok(views[0].erasures_of(node)?),
            // Most snapshots are no deliveries, and a bucket can deny the request for a missing file.
            Err(DeliveryError::Mirror(MirrorError::NoLog) | DeliveryError::Copy(_)) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }
}
