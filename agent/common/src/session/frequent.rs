//! Makes the deliveries of a plan with `every` cost only what has changed since the one before.

use std::{fs, io::ErrorKind, path::Path};

use persons::ErasureList;
use snapshot::{clock, export::Chain, home::Home};

use super::Session;

/// Facts about the next delivery of a plan with `every`.
#[derive(Clone, Debug)]
pub struct Frequent {
    pub plan: String,
    /// Digest of the map, the plan and the keys of the tenant.
    pub terms: [u8; 32],
    /// True if the delivery must have no deleted rows, be verified as a whole, and have details in the log.
    pub is_daily: bool,
    /// True if the rows and files are those of the last delivery.
    pub is_unchanged: bool,
}

impl Session {
    /// Lets the next export in this session of a tenant build on its last delivery.
    pub fn set_frequent(&self, frequent: Frequent) {
        self.frequent.replace(Some(frequent));
    }

    pub(crate) fn is_frequent(&self) -> bool {
        self.frequent.borrow().is_some()
    }

    /// Returns the chain of the next export, after [`Session::set_frequent`]. With `purges`, it takes over no parts of segments.
    pub(crate) fn chain(&self, home: &Home, purges: bool) -> Option<Chain> {
        let frequent = self.frequent.borrow().clone()?;
        // An erasure does not reach a tenant whose rows no longer name the person, but its segments can still have them.
        let of_server = self
            .server
            .as_deref()
            .and_then(|server| self.digest_of_erasures(server));
        let terms = blake3::keyed_hash(&frequent.terms, &of_server.unwrap_or_default());
        Some(Chain {
            name: frequent.plan,
            terms: terms.into(),
            erasures: self.digest_of_erasures(home.path()),
            purges: purges || frequent.is_daily,
            is_unchanged: frequent.is_unchanged && !purges,
            now_ms: clock::now_ms(),
        })
    }

    fn digest_of_erasures(&self, home: &Path) -> Option<[u8; 32]> {
        match fs::read(ErasureList::path(home)) {
            Ok(list) => Some(blake3::hash(&list).into()),
            Err(cause) if cause.kind() == ErrorKind::NotFound => None,
            // Assume that somebody was just erased.
            Err(_) => Some(self.random_seed()),
        }
    }
}
