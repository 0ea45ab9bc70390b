//! Writes the promises and the addresses of a server into a tenant's log when a node asks for that log.
//!
//! So a start of the server opens no home, and a tenant without a node gets no addresses.

use std::{
    collections::{BTreeMap, HashSet},
    path::{Path, PathBuf},
    sync::{Mutex, OnceLock},
};

use snapshot::home::Home;

use crate::{Account, Address, DeliveryError, Promise};

#[derive(Default)]
pub struct Terms {
    offer: OnceLock<Offer>,
    /// Homes whose logs have the addresses, which do not change while a server runs.
    stated: Mutex<HashSet<PathBuf>>,
}

pub struct Offer {
    pub addresses: Vec<Address>,
    pub promises: PromisesFor,
}

/// Returns the promise of each plan that now delivers to the tenant with this home.
pub type PromisesFor = Box<dyn Fn(&Path) -> BTreeMap<String, Promise> + Send + Sync>;

impl Terms {
    /// Only the first call has an effect.
    pub fn offer(&self, offer: Offer) {
        self.offer.get_or_init(|| offer);
    }

    /// Prepares the log for a node that asks for the entries from an index on. A failure must not keep it from its deliveries.
    pub(crate) fn state(&self, home: &Path, session: [u8; 16], from: u64) {
        let stated = || self.stated.lock().expect("no panic while it is held");
        let Some(offer) = self.offer.get() else {
            return;
        };
        if from > 0 && (offer.addresses.is_empty() || stated().contains(home)) {
            return;
        }
        match offer.write(home, session, from) {
            Ok(true) => {
                stated().insert(home.to_owned());
            }
            // A paused log has its own alert.
            Ok(false) | Err(DeliveryError::Log(tlog::LogError::Paused)) => {}
            Err(error) => {
                tracing::warn!(%error, home = %home.display(), "cannot state promises and addresses");
            }
        }
    }
}

impl Offer {
    /// Logs the missing promises and addresses. Returns false instead if the node knows a longer log, which a new entry would fork.
    fn write(&self, path: &Path, session: [u8; 16], from: u64) -> Result<bool, DeliveryError> {
        if tlog::open_own(path)?.is_none_or(|log| log.head().size <= from) {
            return Ok(false);
        }
        let home = Home::open(path)?;
        let account = Account::new(&home, session);
        if from == 0 {
            account.promise_missing(&(self.promises)(path))?;
        }
        account.announce(&self.addresses)?;
        Ok(true)
    }
}
