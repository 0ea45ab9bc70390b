//! The tenant's side: its subscriptions in `HOME/delivery/subscriptions/`, and whether their promises hold.

mod abridge;
mod brought;
mod fresh;
mod keys;
mod losses;
mod mirrors;
mod routes;
mod standing;

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
};

use cid::Cid;
use jiff::Timestamp;
use protocol::log::keys::ORIGIN_PREFIX;
use protocol::manifest::Omission;
use serde::{Deserialize, Serialize};
use snapshot::{clock::now_ms, home::Home, keys::RecipientSet};

pub(crate) use self::{brought::Brought, fresh::Claim, standing::Sight};
pub use self::{
    fresh::ShortPromise,
    keys::{Keys, Mismatch},
    losses::Spared,
    mirrors::{Mirror, Mirrors, Sizes},
    routes::Learned,
    standing::Standing,
};
use crate::{
    Address, Contents, DeliveryError, Fingerprint, Ticket, files,
    format::fingerprint,
    periods::{self, Horizon, OpenPromise, time},
    rules::Loss,
};

const DIRECTORY: &str = "subscriptions";
/// Maximum time until the first sync of a node that knows no promise. [`SILENCE_MAX_MS`] applies between later syncs.
const FIRST_SYNC_MS: u64 = 26 * 3_600_000;
const SILENCE_MAX_MS: u64 = 8 * 24 * 3_600_000;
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
    /// Newest delivery of each plan that has arrived.
    pub received: BTreeMap<String, Received>,
    /// Index of the entry of the last delivery of each plan that has lost no data, or that the tenant has accepted.
    #[serde(default)]
    pub good: BTreeMap<String, u64>,
    /// Index of the entry of the newest delivery of each plan when the tenant last accepted all losses.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub accepted: BTreeMap<String, u64>,
    #[serde(default)]
    pub spared: Vec<Spared>,
    #[serde(default)]
    pub standing: Standing,
    #[serde(default)]
    pub mirrors: Mirrors,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Received {
    /// Index of its entry in the operator's log.
    pub seq: u64,
    pub root: String,
    pub time_ms: u64,
}

/// State of a subscription now.
#[derive(Clone, Debug)]
pub struct Health {
    /// Promises, each with the time at which it passes by the deliveries that have arrived.
    pub promises: Vec<OpenPromise>,
    pub has_left: bool,
    pub is_forked: bool,
    /// Tables that are gone or much smaller in the newest deliveries.
    pub losses: Vec<Loss>,
    /// Data that the newest deliveries lack, as their contents say.
    pub omissions: Vec<Omission>,
    /// Plans with a promise whose newest delivery a sync has skipped, or failed to fetch.
    pub skipped: Vec<String>,
    pub problem: Option<Problem>,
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
        let found: Option<Subscription> = files::read_state(&path)?;
        if found.as_ref().is_some_and(|one| one.path(home) != path) {
            return Err(DeliveryError::Damaged(path));
        }
        all.extend(found);
    }
    all.sort_by(|a, b| (&a.tenant, a.subscribed_ms).cmp(&(&b.tenant, b.subscribed_ms)));
    Ok(all)
}

/// Returns the first problem of the subscriptions of a home.
pub fn problem(home: &Path) -> Result<Option<Problem>, DeliveryError> {
    let problems = list(home)?
        .into_iter()
        .map(|one| Ok(one.health(home)?.problem));
    problems.filter_map(Result::transpose).next().transpose()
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
        let old = files::read_state::<Self>(&blank.path(home.path()))?;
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
            received: BTreeMap::new(),
            good: BTreeMap::new(),
            accepted: BTreeMap::new(),
            spared: Vec::new(),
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
        let stored = files::read_state(&self.path(home))?;
        Ok(stored.map(|stored| *self = stored).is_some())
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

    pub fn health(&self, home: &Path) -> Result<Health, DeliveryError> {
        let mut history = self.history(home)?;
        let (has_left, logged) = (history.left.is_some(), history.deliveries.clone());
        let mut lost = Vec::new();
        let mut omissions = Vec::new();
        for delivery in &logged {
            if (self.received.get(&delivery.plan)).is_some_and(|one| one.seq == delivery.seq) {
                lost.extend(self.shrinkage(home, &history, delivery)?.lost);
                let mut own = kept_contents(home, &delivery.contents)?
                    .unwrap_or_default()
                    .omissions;
                // Several plans can lack the same.
                own.retain(|one| !omissions.contains(one));
                omissions.extend(own);
            }
        }
        // Only a delivery that is here keeps the promise, and no date of the operator makes it newer than its arrival.
        history.deliveries.retain_mut(|delivery| {
            let newest = self.received.get(&delivery.plan);
            let newest = newest.filter(|newest| delivery.seq <= newest.seq);
            let Some(newest) = newest else {
                return false;
            };
            delivery.time_ms = delivery.time_ms.min(newest.time_ms);
            for receipt in &mut delivery.receipts {
                receipt.time_ms = receipt.time_ms.min(newest.time_ms);
            }
            true
        });
        let mut promises = periods::judge(&history, Horizon::default()).open;
        for open in (promises.iter_mut()).filter(|open| !self.received.contains_key(&open.plan)) {
            let first_ms = self.subscribed_ms + open.promise.max_age_s * 1000;
            open.due = open.due.max(time(first_ms));
        }
        let earliest = promises.iter().min_by_key(|open| open.due);
        let passed = earliest.filter(|open| open.due < time(now_ms()));
        let lacking = |plan: &str| {
            let last = logged.iter().rfind(|delivery| delivery.plan == plan)?;
            let received = self.received.get(plan);
            received
                .is_none_or(|one| one.seq < last.seq)
                .then_some(last.seq)
        };
        let end = self.error.as_ref().map_or(self.handled, |_| u64::MAX);
        let tried = self.mirrors.wanted_from()..end;
        let skipped = (promises.iter().map(|open| open.plan.clone()))
            .filter(|plan| lacking(plan).is_some_and(|seq| tried.contains(&seq)))
            .collect();
        let is_forked = self.is_forked(home)?;
        let problem = match passed {
            _ if is_forked => Some(self.fork_problem()),
            _ if self.is_pending => Some(self.pending_problem()),
            _ if self.keys.are_wrong() => self.key_problem(),
            Some(OpenPromise { plan, due, .. }) => {
                let named = (promises.len() > 1 && !plan.is_empty()).then_some(plan.as_str());
                Some(self.passed(named, *due, lacking(plan).is_none()))
            }
            None if history.promises.is_empty() && self.received.is_empty() && !has_left => {
                self.silence()
            }
            None => None,
        };
        let problem = problem
            .or(self.standing.problem(home, &self.tenant)?)
            .or_else(|| self.staleness(&promises));
        Ok(Health {
            promises,
            has_left,
            is_forked,
            losses: lost,
            omissions,
            skipped,
            problem,
        })
    }

    /// Returns the last time at which the copy of the log was complete, unless the clock was ahead then.
    #[must_use]
    pub fn complete_ms(&self) -> Option<u64> {
        self.checked_ms
            .filter(|checked_ms| *checked_ms <= now_ms() + CLOCK_SKEW_MAX_MS)
    }

    /// Says that a promise has passed. Blames the operator only if its log, as of a later time, has no further delivery.
    fn passed(&self, plan: Option<&str>, due: Timestamp, has_all: bool) -> Problem {
        let of_plan = plan.map_or(String::new(), |plan| format!(" of the plan {plan}"));
        let what = format!("a delivery{of_plan} for {} was due at {due}", self.tenant);
        let (what, hint) = match self.complete_ms().map(time) {
            Some(checked) if has_all && checked > due => (
                format!("{what}, and the operator's log has none"),
                "ask the operator; `souverain log deliveries` shows each period",
            ),
            _ if !self.has_server() && self.error.is_none() => {
                let mirrors =
                    Vec::from_iter(self.mirrors.places.iter().map(Mirror::to_string)).join(" or ");
                (
                    format!(
                        "{what}, and has not arrived from the mirror {mirrors}, which may be behind"
                    ),
                    "`souverain sync` asks again; if the service is gone, `souverain subscribe --cancel` ends the subscription, and its deliveries stay",
                )
            }
            _ => (
                match &self.error {
                    Some(error) => format!("{what}, and has not arrived: {error}"),
                    None => format!("{what}, and has not arrived"),
                },
                "`souverain sync` asks the server now; the deliveries in this home work without it",
            ),
        };
        let hint = hint.to_owned();
        Problem { what, hint }
    }

    /// Returns a problem if the node has not synced for so long that it may have missed a new promise.
    fn silence(&self) -> Option<Problem> {
        let (since_ms, limit_ms) = match self.checked_ms {
            Some(checked_ms) => (checked_ms, SILENCE_MAX_MS),
            None => (self.subscribed_ms, FIRST_SYNC_MS),
        };
        (now_ms().saturating_sub(since_ms) > limit_ms).then(|| Problem {
            what: format!(
                "no delivery for {} has arrived, and this home has not synced since {}",
                self.tenant,
                time(since_ms)
            ),
            hint: "`souverain sync` asks the server now; run it from a timer".to_owned(),
        })
    }

    fn pending_problem(&self) -> Problem {
        let (tenant, fingerprint) = (&self.tenant, self.fingerprint);
        Problem {
            what: format!("the subscription to {tenant} is not confirmed yet"),
            hint: format!(
                "the operator runs `souverain tenant confirm {tenant} {fingerprint}`, or a subscribed node `souverain subscribe --confirm {fingerprint}`; then run `souverain sync`. With a key of the tenant, `souverain subscribe TICKET_FILE --identity FILE` with the same ticket is enough"
            ),
        }
    }

    fn fork_problem(&self) -> Problem {
        Problem {
            what: format!("the operator's log for {} is forked", self.tenant),
            hint: format!(
                "`souverain log fork` prints the proof; deliveries need a new log, and a ticket for it; then `souverain subscribe --cancel --name {}` ends this alarm",
                self.fingerprint
            ),
        }
    }

    pub(crate) fn is_forked(&self, home: &Path) -> Result<bool, DeliveryError> {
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
