//! The holder's side: answers the requests of owners, of their other holders, and of owners who have lost their node.

mod fetch;
mod recover;
mod release;

use std::{
    collections::HashMap,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use cid::Cid;
use libp2p::PeerId;
use network::{
    control::hold::{Answer, Check, Refusal, Registration, Request},
    lock::StartError,
    node::{Handle, peer_of},
    shared_blocks::{Loan, SharedBlocks},
};
use snapshot::{clock, federation::Federation, home::Home, progress::Progress};
use store::{Store, StoreError};
use tlog::{
    Event, OwnLog,
    follower::{FollowerCommand, FollowerSender},
    now_ms,
};
use tokio::runtime;

use self::{fetch::Job, recover::Proof};
use super::{
    Account, Ledger, PeerError, blocks::range_hash, error::refusal, random, seconds_until,
};
use crate::{
    holder::{Address, CopyError, Records, Settings},
    pull::PullError,
};

pub(super) use self::recover::usable_recipient;

/// Interval for looking for released copies whose grace period has ended.
const RELEASE_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// Maximum number of requests per second of all peers that are not members.
const STRANGER_REQUESTS_MAX: u32 = 50;

/// Parts of the agent that the holder uses.
#[derive(Debug)]
pub struct AgentParts {
    pub session: [u8; 16],
    pub node: Handle,
    pub runtime: runtime::Handle,
    pub shared_blocks: Arc<SharedBlocks>,
    pub follower: FollowerSender,
}

/// Threads of a holder. Dropping this stops them.
pub struct HolderThreads {
    service: Arc<Service>,
    releaser: Option<JoinHandle<()>>,
}

struct Service {
    home: Home,
    agent: AgentParts,
    stop: Arc<AtomicBool>,
    /// Running or last copy, by account.
    jobs: Mutex<HashMap<String, Job>>,
    /// Stores for reading with their generations, by account. They stay open, so that a check does not wait for an index.
    stores: Mutex<HashMap<String, (u64, Arc<Store>)>>,
    /// Key from which the nonces of recoveries are derived.
    secret: blake3::Hash,
    started: Instant,
    proofs: Mutex<Vec<Proof>>,
    /// Second since the start, and the number of requests of strangers in it.
    stranger_requests: Mutex<(u64, u32)>,
}

impl HolderThreads {
    /// Begins to answer requests, and to delete released copies.
    pub fn start(home: &Home, agent: AgentParts) -> Result<Self, PeerError> {
        let service = Arc::new(Service {
            home: Home::open(home.path())?,
            agent,
            stop: Arc::default(),
            jobs: Mutex::default(),
            stores: Mutex::default(),
            secret: random()?.into(),
            started: Instant::now(),
            proofs: Mutex::default(),
            stranger_requests: Mutex::default(),
        });
        let (answering, releasing) = (Arc::downgrade(&service), service.clone());
        let answer = move |peer, request: &[u8]| match answering.upgrade() {
            Some(service) => service.answer(peer, request).encode(),
            None => Answer::Refused(Refusal::Busy).encode(),
        };
        let _entered = service.agent.runtime.enter();
        service.agent.node.answer_as_holder(Arc::new(answer));
        let releaser = thread::Builder::new()
            .name("held".to_owned())
            .spawn(move || {
                while !releasing.stop.load(Ordering::Relaxed) {
                    releasing.free_released();
                    thread::park_timeout(RELEASE_INTERVAL);
                }
            });
        Ok(Self {
            releaser: Some(releaser.map_err(StartError::Threads)?),
            service: service.clone(),
        })
    }
}

impl Drop for HolderThreads {
    fn drop(&mut self) {
        self.service.stop.store(true, Ordering::Relaxed);
        if let Some(releaser) = self.releaser.take() {
            releaser.thread().unpark();
            if releaser.join().is_err() {
                tracing::error!("the thread that deletes released copies panicked");
            }
        }
        self.service.join_jobs();
    }
}

impl std::fmt::Debug for HolderThreads {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("HolderThreads")
    }
}

impl Service {
    fn answer(self: &Arc<Self>, peer: PeerId, request: &[u8]) -> Answer {
        let Some(request) = Request::decode(request) else {
            return Answer::Refused(Refusal::Malformed);
        };
        let answer = self.execute(peer, request);
        answer.unwrap_or_else(|error| refuse(&peer, &error))
    }

    fn execute(self: &Arc<Self>, peer: PeerId, request: Request) -> Result<Answer, CopyError> {
        let federation = Federation::load(self.home.path()).map_err(PeerError::from)?;
        let is_member = federation.members().any(|one| one.invite.peer == peer);
        if !is_member && self.proven_recipients(&peer).is_empty() && !self.admits_stranger() {
            return Err(Refusal::Busy.into());
        }
        // Finds the account of the sender. No request of an owner names another account.
        let own = |absent: Refusal| -> Result<Account, CopyError> {
            if !is_member {
                return Err(Refusal::Stranger.into());
            }
            let mut accounts = Account::list(self.home.path())?.into_iter();
            let found = accounts.find(|account| account.terms.owner.peer == peer);
            Ok(found.ok_or(absent)?)
        };
        match request {
            Request::Register(registration) => {
                self.register(&own(Refusal::NoQuota)?, &registration)
            }
            Request::Hold {
                root,
                bytes,
                registration,
            } => self.hold(own(Refusal::NoQuota)?, root, bytes, registration),
            Request::Progress(root) => self.job_state(&own(Refusal::NoQuota)?, &root),
            Request::Kept(root) => {
                let ledger = own(Refusal::NotHeld)?.ledger()?;
                let copy = ledger.find(&root).ok_or(Refusal::NotHeld)?;
                let kept_for_s = seconds_until(clock::now(), copy.kept_until);
                Ok(Answer::Kept { kept_for_s })
            }
            Request::Check(check) => self.check(&own(Refusal::NotHeld)?, &check),
            Request::Release { root, entry } => self.release(&own(Refusal::NotHeld)?, &root, entry),
            Request::Lend { root, to } => self.lend(peer, is_member, root, to),
            Request::Nonces { page } => self.nonces(&peer, page),
            Request::Prove(nonce) => self.prove(peer, &nonce),
            Request::List { account } => self.list(&peer, &account),
            Request::Log { account, first } => self.log(&peer, &account, first),
            Request::KeepErasures {
                offset,
                part,
                is_last,
            } => own(Refusal::NoQuota)?.keep_erasures(offset, &part.0, is_last),
            Request::Erasures {
                account: None,
                offset,
            } => own(Refusal::NoQuota)?.erasures(offset),
            Request::Erasures {
                account: Some(account),
                offset,
            } => self.erasures(&peer, &account, offset),
        }
    }

    fn admits_stranger(&self) -> bool {
        let (second, mut counted) = (
            self.started.elapsed().as_secs(),
            lock(&self.stranger_requests),
        );
        if counted.0 != second {
            *counted = (second, 0);
        }
        counted.1 = counted.1.saturating_add(1);
        counted.1 <= STRANGER_REQUESTS_MAX
    }

    fn register(
        &self,
        account: &Account,
        registration: &Registration,
    ) -> Result<Answer, CopyError> {
        check_recipients(registration)?;
        account.update(|ledger| ledger.register(registration))??;
        let now = clock::now();
        // An error here would keep the owner from sending the copies that heal a damaged store.
        let used = self
            .store(account)
            .ok()
            .and_then(|store| store.blocks().ok());
        Ok(Answer::Terms {
            quota: account.terms.quota,
            used: used.map_or(0, |blocks| blocks.size_bytes),
            keep_at_least_s: seconds_until(now, account.terms.kept_until(now)),
        })
    }

    /// Reads only the named blocks, so the time does not depend on the size of the snapshot.
    fn check(&self, account: &Account, check: &Check) -> Result<Answer, CopyError> {
        account
            .ledger()?
            .find(&check.root)
            .ok_or(Refusal::NotHeld)?;
        let absent = blake3::Hash::from_bytes([0; 32]);
        let store = match self.store(account) {
            Err(CopyError::Store(StoreError::Damaged { .. } | StoreError::Missing { .. })) => {
                return Ok(Answer::Hashes(vec![absent; check.blocks.len()]));
            }
            store => store?,
        };
        let hashes = check.blocks.iter().map(|cid| {
            let hash = range_hash(&store, cid, &check.nonce, check.length)?;
            Ok(hash.unwrap_or(absent))
        });
        Ok(Answer::Hashes(hashes.collect::<Result<_, StoreError>>()?))
    }

    /// Lends a held snapshot on behalf of its owner or the owner's other holders, and an own snapshot on behalf of its holders.
    fn lend(
        &self,
        peer: PeerId,
        is_member: bool,
        root: Cid,
        to: PeerId,
    ) -> Result<Answer, CopyError> {
        let (home, proven) = (self.home.path(), self.proven_recipients(&peer));
        for (account, ledger) in self.ledgers()? {
            let sponsor = account.terms.owner.peer;
            let may_fetch = (is_member && peer == sponsor)
                || (ledger.holders.iter()).any(|address| peer_of(address).ok() == Some(peer))
                || ledger.may_recover(&proven, &root);
            if may_fetch && ledger.find(&root).is_some() {
                let store = Some(self.store(&account)?);
                let loan = Loan { root, to, sponsor };
                self.agent.shared_blocks.lend(loan, store)?;
                return Ok(Answer::Done);
            }
        }
        for holder in Settings::list(home)? {
            if is_member
                && holder.address == Address::Peer(peer)
                && Records::read(home, &holder.name)?.get(&root).is_some()
            {
                let sponsor = peer;
                let loan = Loan { root, to, sponsor };
                self.agent.shared_blocks.lend(loan, None)?;
                return Ok(Answer::Done);
            }
        }
        Err(Refusal::NotHeld.into())
    }

    /// Returns the accounts with their ledgers. A damaged ledger does not keep other owners from their copies.
    fn ledgers(&self) -> Result<Vec<(Account, Ledger)>, CopyError> {
        let mut found = Vec::new();
        for account in Account::list(self.home.path())? {
            match account.ledger() {
                Ok(ledger) => found.push((account, ledger)),
                Err(error) => tracing::warn!(%error, "cannot use the copies of an owner"),
            }
        }
        Ok(found)
    }

    fn store(&self, account: &Account) -> Result<Arc<Store>, CopyError> {
        let generation = account.ledger()?.store_generation;
        if let Some((opened, store)) = lock(&self.stores).get(&account.id())
            && *opened == generation
        {
            return Ok(store.clone());
        }
        let store = Arc::new(Store::open_read(&account.store_directory(), "agent")?);
        lock(&self.stores).insert(account.id(), (generation, store.clone()));
        Ok(store)
    }

    /// Appends entries to the log, and returns the index of the first.
    fn record(&self, events: &[Event]) -> Result<u64, CopyError> {
        let recorded = OwnLog::new(&self.home, self.agent.session).record(now_ms(), events)?;
        // Sending fails only during shutdown.
        let _ = self.agent.follower.send(FollowerCommand::LogGrew);
        Ok(recorded.first)
    }

    /// Returns counters for work that ends with the agent.
    fn progress(&self) -> Progress {
        Progress {
            stop: self.stop.clone(),
            ..Progress::default()
        }
    }
}

fn check_recipients(registration: &Registration) -> Result<(), Refusal> {
    let mut recipients = registration.recipients.iter().chain(&registration.readers);
    match recipients.all(|text| usable_recipient(text).is_some()) {
        true => Ok(()),
        false => Err(Refusal::Malformed),
    }
}

/// Converts an error to an answer. Only the operator of the holder learns the details.
fn refuse(peer: &PeerId, error: &CopyError) -> Answer {
    if let Some(refusal) = refusal(error) {
        return Answer::Refused(refusal.clone());
    }
    let refusal = match error {
        CopyError::Interrupted => return Answer::Refused(Refusal::Busy),
        CopyError::Store(StoreError::OverQuota { limit }) => Refusal::OverQuota { quota: *limit },
        CopyError::Store(StoreError::Full { .. }) => Refusal::DiskFull,
        CopyError::Missing(_) | CopyError::Peer(PeerError::Unreachable(_)) => Refusal::CannotFetch,
        CopyError::Peer(PeerError::Pull(error)) => match **error {
            PullError::NotSnapshot { .. }
            | PullError::Node { .. }
            | PullError::Refused { .. }
            | PullError::TooManyNodes => Refusal::NotSnapshot,
            _ => Refusal::CannotFetch,
        },
        _ => Refusal::Failed,
    };
    tracing::warn!(%peer, %error, "cannot execute a request about copies");
    Answer::Refused(refusal)
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("no panic while it is held")
}
