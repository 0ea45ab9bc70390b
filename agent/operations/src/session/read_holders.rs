//! Finds the erasures that lie beside a delivery, for commands that read it at a holder without a subscription.

use std::{rc::Rc, sync::PoisonError};

use delivery::{DeliveryError, MirrorError, held_erasures, mirror::Search, subscription::Mirror};
use holders::copies::{Address, Folder, Options};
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
}

impl Session {
    pub(crate) fn add_read_holder(
        &self,
        address: &Address,
        options: &Options,
        identities: &Identities,
    ) {
        let mirror = Mirror::of_holder(address, options.clone());
        let mut holders = self.read_holders.borrow_mut();
        holders.retain(|known| known.mirror != mirror);
        holders.push(ReadHolder {
            mirror,
            place: (address.clone(), options.clone()),
            identities: identities.clone(),
        });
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
                    self.warn("no-erasures", Printable(&text))?;
                }
            }
        }
        Ok(all)
    }
}

impl ReadHolder {
    fn beside_copies(
        &self,
        session: &Session,
        node: &str,
    ) -> Result<Option<ErasureList>, DeliveryError> {
        let (address @ (Address::Directory(_) | Address::Bucket(_)), options) = &self.place else {
            return Ok(None);
        };
        let top = Folder::open(address, options, session.environment(), &session.progress)?;
        let mut all: Option<ErasureList> = None;
        let folders = session
            .read_folders
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone();
        for folder in &folders {
            let Some((list, signer)) = held_erasures::read(&top.join(folder))? else {
                continue;
            };
            if signer != node {
                let text = format!(
                    "the erasures at {} apply, although the node {signer} has signed them, and not that of the snapshot; \
                     unless that is your recovered home, pass `--ignore-erasures`",
                    self.mirror
                );
                let _ = session.warn("erasure-incomplete", Printable(&text));
            }
            all.get_or_insert_default().merge(list);
        }
        Ok(all)
    }

    fn erasures(
        &self,
        session: &Session,
        node: &str,
    ) -> Result<Option<ErasureList>, DeliveryError> {
        let names_folder = self.mirror.address.trim_end_matches('/').ends_with(node);
        let folder = if names_folder { "" } else { node };
        if let Some(list) = self.beside_copies(session, node)? {
            return Ok(Some(list));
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
            Ok(views) => views[0].erasures_of(node),
            // Most snapshots are no deliveries, and a bucket can deny the request for a missing file.
            Err(DeliveryError::Mirror(MirrorError::NoLog) | DeliveryError::Copy(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }
}
