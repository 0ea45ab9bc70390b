//! Answers the subscribers of all tenants. A request names its tenant, and reaches only that home.

use std::{
    collections::HashMap,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, OnceLock, Weak,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use cid::Cid;
use libp2p_identity::Keypair;
use network::node::{self, Handle, Listen, Multiaddr};
use snapshot::{
    catalog,
    home::{Home, read_or_create_seed},
    name::Name,
};
use store::{Store, backing, log::BUNDLE_WIDTH};
use tokio::{
    sync::Semaphore,
    task::spawn_blocking,
    time::{Instant, sleep, timeout},
};

use crate::{
    Account, DeliveryError,
    account::State,
    files,
    format::{
        audit::Query,
        entries::Receipt,
        wire::{ANSWER_FILL, Answer, Ask, BLOCKS_MAX, Refusal, Request, Sizes},
    },
    homes, lost_erasures,
    news::{self, Watch},
    node::start_node,
    rollback::{ask_once, awaits_review, subscribers::Sender},
    roster::{self, Roster},
    rounds::{
        Prover, RoundLog,
        audit::access,
        gossip::{Call, Responder},
        returning,
    },
    state::refill,
    terms::Terms,
};

/// Maximum time that a request waits for a new entry. Transports give up after 30 s.
const WAIT_MAX: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(1500);
/// Interval of the polls for a subscriber with frequent deliveries.
const NEWS_INTERVAL: Duration = Duration::from_millis(500);
/// Maximum number of requests that read or write homes at the same time. Further ones wait.
const WORKING_MAX: usize = 8;
/// Maximum number of requests in progress for one subscriber, and for all of a tenant that do not wait.
const REQUESTS_MAX: usize = 3;
/// Time for which a store stays open after a request, for the next one.
const STORE_LINGER: Duration = Duration::from_millis(500);

pub struct Server {
    pub terms: Terms,
    pub prover: Prover,
    /// Called after a request that can have changed the subscribers, and before its answer. It may block.
    pub on_change: OnceLock<Box<dyn Fn() + Send + Sync>>,
    /// Answers calls about the log of rounds, which name no tenant.
    pub gossip: OnceLock<Arc<Responder>>,
    directory: PathBuf,
    session: [u8; 16],
    is_stopping: AtomicBool,
    working: Semaphore,
    fetching: Arc<Semaphore>,
    /// Each request in progress has a clone of the value of its subscriber or tenant.
    requests: Mutex<HashMap<String, Weak<()>>>,
    stores: Mutex<HashMap<PathBuf, Weak<Store>>>,
}

/// Request for a tenant that exists.
struct Admitted {
    home: PathBuf,
    request: Request,
    /// See [`Subscriber::since`](crate::account::Subscriber::since).
    since: u64,
    /// Answer for a node that is no subscriber. It can only show its copy of the log.
    refusal: Option<Refusal>,
    /// Limit in bytes per second.
    bandwidth: Option<u64>,
    needs_refill: bool,
}

/// Starts the node of a server, with the key in `key_file`. Returns its addresses.
/// The node stops when the handle is dropped.
pub async fn listen(
    server: Arc<Server>,
    key_file: &Path,
    addresses: Vec<Multiaddr>,
) -> Result<(Handle, Vec<Multiaddr>), DeliveryError> {
    let key = node_key(key_file)?;
    let (node, mut reached) = start_node(&key, Listen::At(addresses.clone())).await?;
    // Tickets also name a relay that is down now.
    for address in addresses {
        let relay = node::relay_of(&address);
        if relay.is_some() && reached.iter().all(|other| node::relay_of(other) != relay) {
            reached.extend(address.with_p2p(key.public().to_peer_id()).ok());
        }
    }
    node.answer_as_server(move |request| server.clone().answer(request));
    Ok((node, reached))
}

/// Returns the key of the node of a server. Creates its file if necessary.
pub fn node_key(key_file: &Path) -> Result<Keypair, DeliveryError> {
    let seed = read_or_create_seed(key_file)?;
    Ok(Keypair::ed25519_from_bytes(seed).expect("any 32 bytes are a key"))
}

impl Server {
    /// `directory` has the homes of the tenants.
    #[must_use]
    pub fn new(directory: PathBuf, session: [u8; 16]) -> Arc<Self> {
        Arc::new(Self {
            terms: Terms::default(),
            prover: Prover::default(),
            gossip: OnceLock::new(),
            directory,
            session,
            is_stopping: AtomicBool::new(false),
            working: Semaphore::new(WORKING_MAX),
            fetching: Arc::new(Semaphore::new(WORKING_MAX)),
            on_change: OnceLock::new(),
            requests: Mutex::default(),
            stores: Mutex::default(),
        })
    }

    /// Answers the requests that wait for news, and lets no further one wait.
    pub fn stop_waiting(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
        if let Some(gossip) = self.gossip.get() {
            gossip.stop_waiting();
        }
    }

    pub async fn answer(self: Arc<Self>, request: Vec<u8>) -> Vec<u8> {
        self.answer_holding(request, || ()).await
    }

    /// Calls `hold` once the request is known to be a subscriber's, and drops its result with the answer.
    pub async fn answer_holding<T>(
        self: Arc<Self>,
        request: Vec<u8>,
        hold: impl FnOnce() -> T,
    ) -> Vec<u8> {
        if let (Some(gossip), Some(call)) = (self.gossip.get(), Call::parse(&request)) {
            return gossip.answer(call).await;
        }
        let answer = match self.try_answer(request, hold).await {
            Ok(answer) => return answer,
            Err(DeliveryError::Refused(refusal)) => refusal,
            // Only this refusal makes a node ask again, and conclude nothing.
            Err(error) if backing::is_outage(&error) => Refusal::Busy,
            // The roster has the cause, and each node would repeat it.
            Err(DeliveryError::Log(tlog::LogError::Paused)) => Refusal::Failed,
            // The reason can name paths and other facts of the operator.
            Err(error) => {
                let error = &error as &dyn std::error::Error;
                tracing::warn!(error, "cannot answer a subscriber");
                Refusal::Failed
            }
        };
        Answer::Refused(answer).encode()
    }

    async fn try_answer<T>(
        self: &Arc<Self>,
        request: Vec<u8>,
        hold: impl FnOnce() -> T,
    ) -> Result<Vec<u8>, DeliveryError> {
        if Query::is_one(&request) {
            let answer = move |server: &Self| {
                files::refresh(&server.directory)?;
                access::answer(server.gossip.get().map(|one| one.home()), &request)
            };
            return Ok(self.work(answer).await?.encode());
        }
        let admitted = Arc::new(self.work(move |server| server.admit(&request)).await?);
        let Request { tenant, node, .. } = &admitted.request;
        let is_subscriber =
            admitted.refusal.is_none() && !matches!(admitted.request.ask, Ask::Subscribe(_));
        let _held = is_subscriber.then(hold);
        // A node that restarts leaves its requests behind. Then it gets its answer without waiting.
        if matches!(
            admitted.request.ask,
            Ask::Log { waits: true, .. } | Ask::News(_)
        ) && let Ok(_place) = self.take_place(format!("{tenant} {node}"))
        {
            self.wait_for_news(&admitted).await?;
        }
        let _place = self.take_place(format!("{tenant} {is_subscriber}"))?;
        if let Ask::Blocks { root, .. } = admitted.request.ask
            && admitted.needs_refill
        {
            self.refill(admitted.home.clone(), root).await?;
        }
        let shared = admitted.clone();
        let answer = self.work(move |server| server.execute(&shared)).await?;
        if matches!(
            admitted.request.ask,
            Ask::Subscribe(_) | Ask::Rekey(_) | Ask::Retire { .. } | Ask::Confirm(_)
        ) {
            let server = self.clone();
            spawn_blocking(move || server.on_change.get().map(|notify| notify()))
                .await
                .map_err(|_| Refusal::Failed)?;
        }
        let answer = answer.encode();
        if let Some(rate) = admitted.bandwidth {
            sleep(Duration::from_secs_f64(answer.len() as f64 / rate as f64)).await;
        }
        Ok(answer)
    }

    /// Fetches a delivery that a recovered server has only at a holder. A long transfer goes on while the node asks again.
    async fn refill(&self, home: PathBuf, root: Cid) -> Result<(), DeliveryError> {
        let session = self.session;
        let fetch = async {
            let permit = self.fetching.clone().acquire_owned().await;
            spawn_blocking(move || {
                let _permit = permit;
                match refill::fetch_in(&home, session, &root) {
                    Err(error) if backing::is_outage(&error) => Err(error),
                    // With this answer, nodes of all releases warn, and go on to the later delivery.
                    Err(error) if refill::is_superseded(&home, &root).unwrap_or(false) => {
                        tracing::warn!(%error, %root, "a subscriber skips a delivery whose holders fail");
                        Err(Refusal::Damaged.into())
                    }
                    fetched => fetched,
                }
            })
            .await
        };
        let fetched = timeout(WAIT_MAX, fetch).await.map_err(|_| Refusal::Busy)?;
        fetched.map_err(|_| Refusal::Failed)?.map(drop)
    }

    async fn work<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> Result<T, DeliveryError> + Send + 'static,
    ) -> Result<T, DeliveryError> {
        let (_permit, server) = (self.working.acquire().await, self.clone());
        let done = spawn_blocking(move || work(&server)).await;
        done.map_err(|_| Refusal::Failed)?
    }

    fn take_place(&self, name: String) -> Result<Arc<()>, Refusal> {
        let mut requests = self.requests.lock().expect("no panic while it is held");
        requests.retain(|_, places| places.strong_count() > 0);
        let places = requests.entry(name).or_default();
        let is_free = places.strong_count() < REQUESTS_MAX;
        let place = (is_free.then(|| places.upgrade().unwrap_or_default())).ok_or(Refusal::Busy)?;
        *places = Arc::downgrade(&place);
        Ok(place)
    }

    fn admit(&self, request: &[u8]) -> Result<Admitted, DeliveryError> {
        let request = Request::verify(request).ok_or(Refusal::Malformed)?;
        let name: Name = request.tenant.parse().map_err(|_| Refusal::Unknown)?;
        let home = self.directory.join(name.as_str());
        // The node can know an entry from another server, and would take its absence for a rollback.
        files::refresh(&home)?;
        let _visit = files::visit(&home)?;
        let state = State::read(&home)?;
        // The subscription holds again once the account or the home is back.
        if state.is_blank() && Roster::knows_subscriber(&home, &request.node) {
            return Err(Refusal::Failed.into());
        }
        let subscriber = (state.subscribers.iter()).find(|one| one.node == request.node);
        let refusal = match (subscriber, &request.ask) {
            (_, Ask::Subscribe(_)) if !state.tickets.is_empty() => None,
            (Some(_), _) => None,
            _ if state.pending.iter().any(|one| one.node == request.node) => Some(Refusal::Pending),
            _ => Some(Refusal::Unknown),
        };
        let shows_copy = matches!(
            request.ask,
            Ask::Log { waits: false, .. } | Ask::Restore(_) | Ask::Rounds(_)
        );
        if let Some(refusal) = refusal.filter(|_| !shows_copy || state.id.is_none()) {
            return Err(refusal.into());
        }
        let since = subscriber.map_or(0, |subscriber| subscriber.since);
        let log = tlog::open_own(&home)?.ok_or(Refusal::Unknown)?;
        if !(log.head().note).starts_with(format!("{}\n", request.log).as_bytes()) {
            return Err(Refusal::Unknown.into());
        }
        Ok(Admitted {
            bandwidth: homes::bandwidth(&home),
            needs_refill: matches!(request.ask, Ask::Blocks { .. }) && refill::is_needed(&home),
            home,
            request,
            since,
            refusal,
        })
    }

    /// Waits until a log is not exactly as long as the subscriber knows it, or for [`WAIT_MAX`].
    async fn wait_for_news(self: &Arc<Self>, admitted: &Admitted) -> Result<(), DeliveryError> {
        let deadline = Instant::now() + WAIT_MAX;
        let home = admitted.home.clone();
        let (watch, known, interval) = match admitted.request.ask {
            Ask::Log { from, .. } => {
                let entries = from.saturating_add(1);
                let known = Sizes { entries, rounds: 0 };
                (Watch::of_entries(&home), known, POLL_INTERVAL)
            }
            Ask::News(known) => {
                let watch = self.work(move |_| Ok(Watch::with_rounds(&home))).await?;
                (watch, known, NEWS_INTERVAL)
            }
            _ => return Ok(()),
        };
        let mut seen = None;
        while Instant::now() < deadline && !self.is_stopping.load(Ordering::Relaxed) {
            let stamp = watch.stamp();
            if seen.replace(stamp) != Some(stamp) {
                let watch = watch.clone();
                if self.work(move |_| watch.sizes()).await? != known {
                    break;
                }
            }
            sleep(interval).await;
        }
        Ok(())
    }

    fn execute(&self, admitted: &Admitted) -> Result<Answer, DeliveryError> {
        let _visit = files::visit(&admitted.home)?;
        let Request { log, node, ask, .. } = &admitted.request;
        // With a limit of bandwidth, an answer must not take so long that the transport gives up.
        let fill = admitted
            .bandwidth
            .map_or(ANSWER_FILL as u64, |rate| rate.saturating_mul(2));
        let fill = fill.min(ANSWER_FILL as u64) as usize;
        if admitted.refusal.is_none() {
            ask_once(&admitted.home, self.session);
        }
        let open = || Home::open(&admitted.home);
        let sender = Sender {
            home: &admitted.home,
            session: self.session,
            node,
            refusal: admitted.refusal,
        };
        match ask {
            Ask::Subscribe(application) => {
                Account::new(&open()?, self.session).apply(log, node, application)
            }
            Ask::Rekey(change) => Account::new(&open()?, self.session).rekey(log, node, change),
            Ask::Retire {
                recipient,
                solution,
            } => {
                Account::new(&open()?, self.session).retire(log, node, recipient, solution.as_ref())
            }
            Ask::Confirm(fingerprint) => {
                match (Account::new(&open()?, self.session).by(Some(node))).confirm(*fingerprint) {
                    Err(DeliveryError::UnknownFingerprint(_)) => Err(Refusal::NotPending.into()),
                    confirmed => confirmed.map(|_| Answer::Done),
                }
            }
            Ask::Log { from, waits } => {
                let heard = sender.asks_from(*from, *waits);
                if let Some(refusal) = admitted.refusal {
                    return Err(refusal.into());
                }
                heard?;
                self.terms.state(&admitted.home, self.session, *from);
                entries(admitted, *from, fill)
            }
            Ask::News(_) => Ok(Answer::News(Watch::with_rounds(&admitted.home).sizes()?)),
            Ask::Clock => Ok(Answer::Clock(tlog::now_ms())),
            Ask::Awaited => news::awaited(&admitted.home),
            Ask::Kept => news::kept(&admitted.home),
            Ask::Restore(offer) => sender.offers(offer),
            Ask::Rounds(part) => {
                let log = RoundLog::of_hosted(&admitted.home)?.ok_or(Refusal::Gone)?;
                let answer = log.answer(part)?;
                returning::hear(&log, node).map(|()| Answer::Rounds(answer))
            }
            Ask::Leaf { rounds } => self.prover.answer(&admitted.home, rounds),
            Ask::Blocks { root, cids } => self.blocks(&admitted.home, root, cids, fill),
            Ask::File { digest, offset } => {
                let file = kept_file(&admitted.home, digest)?;
                let rest = usize::try_from(*offset)
                    .ok()
                    .and_then(|start| file.get(start..));
                let rest = rest.ok_or(Refusal::Malformed)?;
                Ok(Answer::File {
                    size: file.len() as u64,
                    part: rest[..rest.len().min(fill)].to_vec().into(),
                })
            }
            Ask::Receipt {
                seq,
                time,
                signature,
            } => {
                let receipt = Receipt {
                    node: node.clone(),
                    time_ms: *time,
                    signature: signature.to_vec(),
                };
                if Account::new(&open()?, self.session).add_receipt(*seq, &receipt)? {
                    Ok(Answer::Done)
                } else {
                    Err(Refusal::Malformed.into())
                }
            }
        }
    }

    fn blocks(
        &self,
        home: &Path,
        root: &Cid,
        cids: &[Cid],
        fill: usize,
    ) -> Result<Answer, DeliveryError> {
        let mut store = self.store(home)?;
        if catalog::snapshot(&store, root)?.is_none() {
            // A store that has stayed open can be older than the delivery.
            store = open_store(home)?;
            catalog::snapshot(&store, root)?.ok_or(Refusal::Gone)?;
        }
        // The backup can have subscribers that were revoked since.
        if awaits_review(home)? {
            return Err(Refusal::Failed.into());
        }

        let (mut blocks, mut size) = (Vec::new(), 0);
        for cid in cids.iter().take(BLOCKS_MAX) {
            let block = match store.get_checked(cid, |size| vec![0; size]) {
                // A block that the index lacks proves nothing, because a node can ask for any.
                Err(error) if error.is_decay() => {
                    roster::report_damage(home, &[(*root, true)]);
                    None
                }
                read => read?,
            };
            let block = block.ok_or(Refusal::Damaged)?;
            size += block.len();
            blocks.push(block.into());
            if size >= fill {
                break;
            }
        }
        Ok(Answer::Blocks(blocks))
    }

    fn store(&self, home: &Path) -> Result<Arc<Store>, DeliveryError> {
        let lock = || self.stores.lock().expect("no panic while it is held");
        let open = lock().get(home).and_then(Weak::upgrade);
        let store = match open {
            Some(store) => store,
            None => open_store(home)?,
        };
        let mut stores = lock();
        stores.retain(|_, store| store.strong_count() > 0);
        stores.insert(home.to_owned(), Arc::downgrade(&store));
        let lingering = store.clone();
        tokio::spawn(async move {
            sleep(STORE_LINGER).await;
            spawn_blocking(move || drop(lingering));
        });
        Ok(store)
    }
}

fn entries(admitted: &Admitted, from: u64, fill: usize) -> Result<Answer, DeliveryError> {
    let log = tlog::open_own(&admitted.home)?.ok_or(Refusal::Unknown)?;
    let size = log.head().size;
    let (first, mut entries, mut len) = (from.min(size.saturating_sub(1)), Vec::new(), 0);
    for start in (first..size).step_by(BUNDLE_WIDTH as usize) {
        for entry in log.entries(start..size.min(start + BUNDLE_WIDTH))? {
            len += entry.len();
            entries.push(entry.into());
        }
        if len >= fill {
            break;
        }
    }
    Ok(Answer::Log {
        checkpoint: log.head().note.clone().into(),
        first,
        entries,
        since: admitted.since,
    })
}

fn kept_file(home: &Path, digest: &Cid) -> Result<Vec<u8>, DeliveryError> {
    match files::kept(home, digest)? {
        Some(file) => Ok(file),
        // A node takes `Gone` to mean that a longer list follows, and goes on without erasures.
        None if lost_erasures::is_lost(home, digest)? => Err(Refusal::Failed.into()),
        None => Err(Refusal::Gone.into()),
    }
}

/// A node is not told that a whole store is damaged: it would skip deliveries that a repair brings back.
fn open_store(home: &Path) -> Result<Arc<Store>, DeliveryError> {
    let opened = Store::open_read(home, "deliver");
    if opened.as_ref().is_err_and(roster::means_lost_store) {
        roster::report_unreadable(home);
    }
    Ok(Arc::new(opened?))
}
