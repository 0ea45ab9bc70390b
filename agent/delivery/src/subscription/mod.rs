//! The tenant's side: its subscriptions in `HOME/delivery/subscriptions/`.

mod abridge;
mod brought;
mod findings;
mod former;
mod fresh;
mod keys;
mod mirrors;
mod routes;
mod standing;

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use cid::Cid;
use protocol::log::keys::ORIGIN_PREFIX;
use serde::{Deserialize, Serialize};
use snapshot::{clock::now_ms, home::Home, keys::RecipientSet};

pub(crate) use self::{brought::Brought, fresh::Claim, standing::Sight};
pub use self::{
    findings::{Trouble, View, findings},
    fresh::ShortPromise,
    keys::{Keys, Mismatch},
    mirrors::{Mirror, Mirrors},
    routes::Learned,
    standing::Standing,
};
use crate::{
    Address, Contents, DeliveryError, Fingerprint, Ticket, files, format::fingerprint,
    rules::Arrivals,
};

const DIRECTORY: &str = "subscriptions";
const CLOCK_SKEW_MAX_MS: u64 = 600_000;

/// Times are in milliseconds since 1970, by the clock of the tenant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subscription {
    /// Name of the tenant at the server.
    pub tenant: String,
    /// Key of the operator's log, from the ticket.
    pub log: String,
    /// Addresses of the ticket, or those that the tenant has typed.
    pub addresses: Vec<Address>,
    #[serde(default)]
    pub learned: Learned,
    pub fingerprint: Fingerprint,
    #[serde(default)]
    pub keys: Keys,
    /// True until the server has sent its log.
    pub is_pending: bool,
    pub subscribed_ms: u64,
    /// Rules of `souverain forget` for the deliveries, by the names of their options.
    pub keep: serde_json::Map<String, serde_json::Value>,
    /// True if the default rules apply while `keep` is empty. Subscriptions of earlier releases keep everything.
    #[serde(default)]
    pub thins: bool,
    /// Size of the home's own log when no delivery was waiting. Only later entries can record a new one.
    #[serde(default)]
    pub logged: u64,
    /// Number of the entries of the log that need no more work.
    pub handled: u64,
    /// Time at which the copy of the log was last complete.
    pub checked_ms: Option<u64>,
    /// Error of the last attempt to get deliveries.
    pub error: Option<String>,
    #[serde(default)]
    pub arrivals: Arrivals,
    #[serde(default)]
    pub standing: Standing,
    #[serde(default)]
    pub mirrors: Mirrors,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    pub what: String,
    pub hint: String,
}

/// Returns true if a home has a subscription, also a damaged one.
#[must_use]
pub fn has_any(home: &Path) -> bool {
    paths(home).is_ok_and(|paths| !paths.is_empty())
}

/// Returns the subscriptions of a home, in the order of their names.
pub fn list(home: &Path) -> Result<Vec<Subscription>, DeliveryError> {
    let mut all = Vec::new();
    for path in paths(home)? {
        let found = Subscription::read(home, &path)?;
        if found.as_ref().is_some_and(|one| one.path(home) != path) {
            return Err(DeliveryError::Damaged(path));
        }
        all.extend(found);
    }
    all.sort_by(|a, b| (&a.tenant, a.subscribed_ms).cmp(&(&b.tenant, b.subscribed_ms)));
    Ok(all)
}

/// Returns the name of a subscription whose log names erasures that have not arrived.
pub fn lacking_erasures(home: &Path) -> Result<Option<String>, DeliveryError> {
    for one in list(home)? {
        if let Some((seq, digest)) = one.history(home)?.erasures
            && seq >= one.handled
            && one.mirrors.erasures != Some(digest.to_string())
        {
            return Ok(Some(one.tenant));
        }
    }
    Ok(None)
}

/// Returns the file to lock while subscriptions change or get deliveries.
pub fn lock_path(home: &Path) -> Result<PathBuf, DeliveryError> {
    let path = files::path(home, "subscriptions.lock");
    files::make_parents(&path).map_err(DeliveryError::io("create", &path))?;
    Ok(path)
}

impl Subscription {
    /// Returns the subscription that a ticket would give a home. It continues an earlier one to the same log.
    pub fn new(
        home: &Home,
        ticket: &Ticket,
        recipients: &RecipientSet,
    ) -> Result<Self, DeliveryError> {
        let blank = Self::without_server(
            home,
            ticket.tenant.to_string(),
            ticket.log.to_string(),
            recipients,
        );
        let old = Self::read(home.path(), &blank.path(home.path()))?;
        let mut new = old.unwrap_or_else(|| Self {
            is_pending: true,
            ..blank.clone()
        });
        if !new.has_server() {
            new.tenant = blank.tenant;
            new.mirrors.lacks_server = false;
        }
        Ok(Self {
            addresses: ticket.addresses.clone(),
            learned: blank.learned,
            fingerprint: blank.fingerprint,
            ..new
        })
    }

    /// Returns a subscription that asks only its mirrors. `log` is the key of the operator's log, or its origin.
    #[must_use]
    pub fn without_server(
        home: &Home,
        tenant: String,
        log: String,
        recipients: &RecipientSet,
    ) -> Self {
        let origin = log.split('+').next().unwrap_or_default();
        Self {
            fingerprint: Fingerprint::of(&digest(home, origin, recipients).0),
            tenant,
            log,
            addresses: Vec::new(),
            is_pending: false,
            subscribed_ms: now_ms(),
            keep: serde_json::Map::new(),
            thins: true,
            logged: 0,
            handled: 0,
            checked_ms: None,
            error: None,
            arrivals: Arrivals::default(),
            standing: Standing::default(),
            learned: Learned::default(),
            keys: Keys::default(),
            mirrors: Mirrors {
                lacks_server: true,
                ..Mirrors::default()
            },
        }
    }

    #[must_use]
    pub fn has_server(&self) -> bool {
        !self.mirrors.lacks_server
    }

    #[must_use]
    pub fn origin(&self) -> &str {
        self.log.split('+').next().unwrap_or_default()
    }

    /// Returns true for the name of the tenant, the fingerprint and the origin.
    #[must_use]
    pub fn has_name(&self, name: &str) -> bool {
        name == self.tenant || name == self.origin() || name.parse().ok() == Some(self.fingerprint)
    }

    /// Returns the digest by which both logs name the subscription.
    #[must_use]
    pub fn digest(&self, home: &Home, recipients: &RecipientSet) -> Cid {
        digest(home, self.origin(), recipients).0
    }

    /// Replaces this by its stored state, which another process may have changed. Returns false if it was cancelled.
    pub fn reload(&mut self, home: &Path) -> Result<bool, DeliveryError> {
        let stored = Self::read(home, &self.path(home))?;
        Ok(stored.map(|stored| *self = stored).is_some())
    }

    fn read(home: &Path, path: &Path) -> Result<Option<Self>, DeliveryError> {
        let Some(state) = files::read_state::<serde_json::Value>(path)? else {
            return Ok(None);
        };
        let damaged = |_| DeliveryError::Damaged(path.to_owned());
        let mut subscription = Self::deserialize(&state).map_err(damaged)?;
        if state.get("arrivals").is_none() {
            let former = former::Former::deserialize(&state).map_err(damaged)?;
            subscription.arrivals = former.convert(home, &subscription)?;
        }
        Ok(Some(subscription))
    }

    /// Durable on return.
    pub fn save(&self, home: &Path) -> Result<(), DeliveryError> {
        files::write_state(&self.path(home), self)
    }

    /// Ends the subscription in this home. The deliveries and the copy of the log stay.
    pub fn remove(&self, home: &Path) -> Result<(), DeliveryError> {
        files::remove(&self.path(home))
    }

    /// Returns the addresses of the server, in groups that are tried one after the other.
    #[must_use]
    pub fn routes(&self) -> [Vec<Address>; 3] {
        self.learned.routes(&self.addresses)
    }

    /// Returns the last time at which the copy of the log was complete, unless the clock was ahead then.
    #[must_use]
    pub fn complete_ms(&self, now_ms: u64) -> Option<u64> {
        self.checked_ms
            .filter(|checked_ms| *checked_ms <= now_ms + CLOCK_SKEW_MAX_MS)
    }

    pub fn is_forked(&self, home: &Path) -> Result<bool, DeliveryError> {
        let mut forks = tlog::stored_forks(home)?.into_iter();
        Ok(forks.any(|fork| fork.accuses_log && fork.origin.as_str() == self.origin()))
    }

    pub(crate) fn log_directory(&self, home: &Path) -> PathBuf {
        home.join("log").join(self.genesis())
    }

    fn path(&self, home: &Path) -> PathBuf {
        files::path(home, DIRECTORY).join(format!("{}.json", self.genesis()))
    }

    pub(crate) fn genesis(&self) -> &str {
        self.origin().trim_start_matches(ORIGIN_PREFIX)
    }
}

/// Returns the list of the tables of a delivery, if the home has it.
pub fn kept_contents(home: &Path, digest: &Cid) -> Result<Option<Contents>, DeliveryError> {
    Ok(files::kept(home, digest)?.and_then(|bytes| Contents::parse(&bytes)))
}

pub(crate) fn digest(home: &Home, origin: &str, recipients: &RecipientSet) -> (Cid, Vec<String>) {
    let recipients = Vec::from_iter(recipients.strings().map(str::to_owned));
    let node = home.peer_id().to_string();
    let digest = fingerprint::digest(origin, &node, &recipients);
    (digest, recipients)
}

fn paths(home: &Path) -> Result<Vec<PathBuf>, DeliveryError> {
    let directory = files::path(home, DIRECTORY);
    let entries = match fs::read_dir(&directory) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(DeliveryError::io("read", &directory))?,
    };
    let paths = entries.map(|entry| Ok(entry?.path()));
    let mut paths: Vec<PathBuf> =
        (paths.collect::<io::Result<_>>()).map_err(DeliveryError::io("read", &directory))?;
    paths.retain(|path| {
        path.extension()
            .is_some_and(|extension| extension == "json")
    });
    Ok(paths)
}
