//! Thread that follows the logs of other nodes. It runs `protocol::log::replica` and manages its files while
//! the agent runs.
//!
//! The node reports events and executes commands, through the channels of `network::logs`.

mod catch_up;
mod files;
#[cfg(test)]
mod tests;

use std::{
    collections::{HashMap, VecDeque},
    error::Error,
    io,
    path::PathBuf,
    slice,
    sync::Arc,
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use libp2p::{Multiaddr, PeerId};
use network::logs::{FollowerChannel, GossipId, NodeCommand, NodeEvent, Validity, gossip_id};
use protocol::{
    log::{
        checkpoint::{Origin, SignedCheckpoint},
        cosignature::{self, CosignatureError},
        fork::Fork,
        keys::KeyHistory,
        replica::{
            Config, Effect, Input, Member, Message, Misbehaviour, Peer, Refusal, Replica, Role,
            Ticket, limits::PEERS_MAX,
        },
    },
    note::SignatureLine,
};
use snapshot::{
    federation::{Federation, FederationError},
    home::Home,
    keys::log::WitnessKey,
};
use store::StoreError;
use tokio::{
    runtime,
    sync::{mpsc, oneshot, watch},
    time::sleep,
};

use self::files::Files;
use crate::{LogError, now_ms, own::evidence, paths::own_dir};

/// Interval for checking whether the own log has grown, in case no command announced it.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Timeout without progress while missing entries of the own log are fetched.
const MISSING_TIMEOUT: Duration = Duration::from_secs(60);
/// Delay before loading a log again after an error, for example because the disk was full.
const RELOAD_DELAY: Duration = Duration::from_secs(10);
/// Maximum number of gossiped messages that wait for validation. Further ones are not forwarded.
const UNVALIDATED_MAX: usize = 1024;

/// Command to the thread that follows logs.
#[derive(Debug)]
pub enum FollowerCommand {
    /// The own log has grown.
    LogGrew,
    /// A witness returned a checkpoint of the own log that is missing here.
    NewerCheckpoint(Box<SignedCheckpoint>),
    /// A witness refused a checkpoint of the own log, without returning the one that it knows.
    WitnessClaim(LogError),
    /// Reads the federation file again. The answer is sent when the change is in effect.
    FederationChanged(oneshot::Sender<Result<(), FederationError>>),
    /// Ends the thread.
    Stop,
}

pub type FollowerSender = mpsc::UnboundedSender<FollowerCommand>;
pub(crate) type FollowerReceiver = mpsc::UnboundedReceiver<FollowerCommand>;

/// Returns a channel for commands.
pub fn commands() -> (FollowerSender, FollowerReceiver) {
    #[expect(
        clippy::disallowed_methods,
        reason = "the threads of the agent send few commands, each a few bytes long"
    )]
    mpsc::unbounded_channel()
}

/// State of the own log, compared with what members know of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OwnLogState {
    /// A member has no more entries than this home.
    Confirmed,
    /// A member, or a witness if there is no peer id, has all entries of this home.
    Stored(Option<PeerId>),
    /// A member has more entries, which are being fetched.
    Behind,
    /// All missing entries have arrived.
    Recovered,
    /// The log was forked, or missing entries cannot be fetched.
    Stopped,
}

/// Handle to the thread. Dropping it stops the thread.
#[derive(Debug)]
pub struct FollowerThread {
    commands: FollowerSender,
    thread: Option<JoinHandle<()>>,
}

impl FollowerThread {
    /// Starts the thread, which follows the members of the home's federation. `state` receives the state of the
    /// own log compared with the members. `ended` receives the error if the agent must stop. `size` is updated
    /// with the size of the own log. Must be called within a runtime.
    ///
    /// # Errors
    /// The federation or cannot read the log of this node.
    pub fn start(
        home: &Home,
        own: &Origin,
        channel: FollowerChannel,
        (commands, received): (FollowerSender, FollowerReceiver),
        state: crossbeam_channel::Sender<OwnLogState>,
        ended: oneshot::Sender<LogError>,
        size: watch::Sender<u64>,
    ) -> Result<Self, LogError> {
        let files = Files::new(home.path(), own.clone(), Arc::default());
        let follower = Follower::begin(home, files, channel.commands, state, ended, size)?;
        let runtime = runtime::Handle::current();
        let thread = thread::Builder::new()
            .name("replica".to_owned())
            .spawn(move || follower.run(channel.events, received, &runtime))
            .map_err(|cause| LogError::io("start the thread for", &own_dir(home.path()), cause))?;
        Ok(Self {
            commands,
            thread: Some(thread),
        })
    }
}

impl Drop for FollowerThread {
    fn drop(&mut self) {
        let _ = self.commands.send(FollowerCommand::Stop);
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!("the thread that follows logs panicked");
        }
    }
}

enum Received {
    Command(FollowerCommand),
    Event(NodeEvent),
}

/// State of the thread.
struct Follower {
    home: PathBuf,
    own: Origin,
    files: Files,
    replica: Replica,
    started: Instant,
    wake_at: Option<Instant>,
    /// Time to retry logs that could not be loaded.
    load_at: Option<Instant>,
    peers: HashMap<PeerId, Peer>,
    numbers: HashMap<Peer, PeerId>,
    count: u64,
    witness: WitnessKey,
    /// Pending cosignature requests.
    calls: HashMap<u64, oneshot::Sender<Result<SignatureLine, Refusal>>>,
    /// The cosignature that was stored last for each log.
    cosigned: HashMap<Origin, SignatureLine>,
    followed: HashMap<Origin, Member>,
    unvalidated: VecDeque<(GossipId, PeerId)>,
    node_commands: mpsc::Sender<NodeCommand>,
    state: crossbeam_channel::Sender<OwnLogState>,
    ended: Option<oneshot::Sender<LogError>>,
    /// Latest checkpoint of the own log that the replica knows.
    own_checkpoint: Option<SignedCheckpoint>,
    /// Size of the own log according to others, if it is larger than here.
    newer_size: u64,
    /// Time of the last progress, while entries of the own log are missing.
    missing: Option<Instant>,
    /// Publishes the size of the own log. Each change triggers requests for cosignatures.
    size: watch::Sender<u64>,
}

impl Follower {
    /// Loads the own log and the logs of the members.
    fn begin(
        home: &Home,
        mut files: Files,
        node_commands: mpsc::Sender<NodeCommand>,
        state: crossbeam_channel::Sender<OwnLogState>,
        ended: oneshot::Sender<LogError>,
        size: watch::Sender<u64>,
    ) -> Result<Self, LogError> {
        let mut seed = [0; 8];
        getrandom::fill(&mut seed).map_err(|_| LogError::Random)?;
        let own = files.own().clone();
        let config = Config {
            seed: u64::from_be_bytes(seed),
            own: Some(own.clone()),
            cosigned: Some(files.cosigned()?),
        };
        let kept = files.load(&own)?.ok_or(LogError::Empty)?;
        let newer_size = evidence::newer_size(home.path(), kept.edge.size())?;
        let mut follower = Self {
            home: home.path().to_owned(),
            own: own.clone(),
            files,
            replica: Replica::new(config),
            started: Instant::now(),
            wake_at: None,
            load_at: None,
            peers: HashMap::new(),
            numbers: HashMap::new(),
            count: 0,
            witness: home.witness_key().map_err(LogError::Key)?,
            calls: HashMap::new(),
            cosigned: HashMap::new(),
            followed: HashMap::new(),
            unvalidated: VecDeque::new(),
            node_commands,
            state,
            ended: Some(ended),
            own_checkpoint: kept.checkpoint.clone(),
            newer_size: newer_size.unwrap_or(0),
            missing: newer_size.map(|_| Instant::now()),
            size,
        };
        let witness = Box::new(follower.witness.key().clone());
        let member = Member {
            origin: own,
            roles: vec![Role::Tenant, Role::Witness(witness)],
        };
        follower.handle(Input::Follow {
            member,
            kept: Some(Box::new(kept)),
        });
        if let Some(size) = newer_size {
            follower.handle(Input::SizeElsewhere { size });
        }
        follower.update_members()?;
        Ok(follower)
    }

    fn run(
        mut self,
        mut events: mpsc::UnboundedReceiver<NodeEvent>,
        mut commands: FollowerReceiver,
        runtime: &runtime::Handle,
    ) {
        loop {
            let wake = self
                .wake_at
                .map(|at| at.saturating_duration_since(Instant::now()));
            let wait = wake.unwrap_or(POLL_INTERVAL).min(POLL_INTERVAL);
            let received = runtime.block_on(async {
                tokio::select! {
                    biased;
                    command = commands.recv() => Some(Received::Command(command.unwrap_or(FollowerCommand::Stop))),
                    Some(event) = events.recv() => Some(Received::Event(event)),
                    () = sleep(wait) => None,
                }
            });
            match received {
                Some(Received::Command(FollowerCommand::Stop)) => return,
                Some(Received::Command(command)) => self.on_command(command),
                Some(Received::Event(event)) => self.on_event(event),
                None => self.reload_own_log(),
            }
            if self.wake_at.is_some_and(|at| at <= Instant::now()) {
                self.wake_at = None;
                self.handle(Input::Tick);
            }
            if self
                .missing
                .is_some_and(|since| since.elapsed() >= MISSING_TIMEOUT)
            {
                self.stop_behind();
            }
            if self.load_at.is_some_and(|at| at <= Instant::now()) {
                self.load_at = None;
                if let Err(error) = self.update_members() {
                    tracing::error!(error = &error as &dyn Error, "cannot read the federation");
                }
            }
        }
    }

    fn on_command(&mut self, command: FollowerCommand) {
        match command {
            FollowerCommand::LogGrew => self.reload_own_log(),
            FollowerCommand::NewerCheckpoint(checkpoint) => {
                self.handle(Input::CheckpointReported { checkpoint });
            }
            FollowerCommand::WitnessClaim(error) => self.on_witness_claim(error),
            FollowerCommand::FederationChanged(reply) => drop(reply.send(self.update_members())),
            FollowerCommand::Stop => {}
        }
    }

    fn on_event(&mut self, event: NodeEvent) {
        match event {
            NodeEvent::Connected { peer, late } if self.peers.len() < PEERS_MAX => {
                self.count += 1;
                let number = Peer(self.count);
                if let Some(before) = self.peers.insert(peer, number) {
                    self.numbers.remove(&before);
                    self.handle(Input::Disconnected { peer: before });
                }
                self.numbers.insert(number, peer);
                self.handle(Input::Connected {
                    peer: number,
                    is_reconnect: late,
                });
            }
            NodeEvent::Disconnected(peer) => {
                if let Some(number) = self.peers.remove(&peer) {
                    self.numbers.remove(&number);
                    self.handle(Input::Disconnected { peer: number });
                }
            }
            NodeEvent::Message {
                peer,
                message,
                gossip,
                permit,
            } => {
                self.on_message(peer, *message, gossip);
                drop(permit);
            }
            NodeEvent::Cosign((request, reply)) => {
                self.count += 1;
                let call = self.count;
                self.calls.insert(call, reply);
                let request = Box::new(request);
                self.handle(Input::AddCheckpoint { call, request });
            }
            NodeEvent::Malformed(peer) => self.send_to_node(NodeCommand::ReportMisbehaviour(
                peer,
                Misbehaviour::WrongRange,
            )),
            NodeEvent::Connected { .. } => {}
        }
    }

    fn on_message(&mut self, peer: PeerId, message: Message, gossip: Option<GossipId>) {
        let Some(number) = self.peers.get(&peer).copied() else {
            return;
        };
        if let Some(gossip) = gossip {
            self.unvalidated.push_back((gossip, peer));
            if self.unvalidated.len() > UNVALIDATED_MAX
                && let Some((gossip, from)) = self.unvalidated.pop_front()
            {
                let validity = Validity::Unknown;
                self.send_to_node(NodeCommand::ReportValidation {
                    gossip,
                    from,
                    validity,
                });
            }
        }
        if self.is_stored(&message) {
            let _ = self.state.try_send(OwnLogState::Stored(Some(peer)));
        }
        let is_false = self.handle(Input::Message {
            peer: number,
            message,
        });
        if let Some(gossip) = gossip.filter(|_| is_false) {
            self.report_validation(&gossip, Validity::Invalid);
        }
    }

    /// Returns true if the sender of a message says that it has all entries of the own log.
    fn is_stored(&self, message: &Message) -> bool {
        let heads = match message {
            Message::Announce(head) => slice::from_ref(head),
            Message::Frontiers(frontiers) => &frontiers.heads,
            _ => return false,
        };
        let own = self
            .own_checkpoint
            .as_ref()
            .map(SignedCheckpoint::checkpoint);
        own.is_some_and(|own| heads.iter().any(|head| head.checkpoint_unverified() == own))
    }

    /// Reports the validation result of a gossiped message to the node. Returns false if the node is not
    /// waiting for it.
    fn report_validation(&mut self, gossip: &GossipId, validity: Validity) -> bool {
        let at = self.unvalidated.iter().position(|(id, _)| id == gossip);
        let Some((gossip, from)) = at.and_then(|at| self.unvalidated.remove(at)) else {
            return false;
        };
        self.send_to_node(NodeCommand::ReportValidation {
            gossip,
            from,
            validity,
        });
        true
    }

    /// Checks if the own log has grown.
    fn reload_own_log(&mut self) {
        match self.files.load(&self.own) {
            Ok(Some(kept)) if kept.checkpoint != self.own_checkpoint => {
                self.own_checkpoint = kept.checkpoint.clone();
                let size = kept.edge.size();
                self.size
                    .send_if_modified(|known| std::mem::replace(known, size) != size);
                let kept = Box::new(kept);
                self.handle(Input::OwnLogGrew { kept });
            }
            Ok(_) => {}
            Err(error) => {
                tracing::error!(
                    error = &error as &dyn Error,
                    "cannot read the log of this node"
                )
            }
        }
    }

    /// Follows the current members of the federation, and no others.
    fn update_members(&mut self) -> Result<(), FederationError> {
        let federation = Federation::load(&self.home)?;
        let own = self.own.clone();
        let members = federation.members().filter(|m| m.invite.origin() != own);
        let (mut followed, mut reached) = (HashMap::new(), HashMap::new());
        for member in members {
            let invite = &member.invite;
            let addresses: &mut Vec<Multiaddr> = reached.entry(invite.peer).or_default();
            addresses.extend(invite.addresses.iter().cloned());
            let origin = invite.origin();
            let kept = match self.followed.contains_key(&origin) {
                true => None,
                false => match self.files.load(&origin) {
                    Ok(kept) => kept.map(Box::new),
                    Err(error) => {
                        self.on_load_error(&origin, &error);
                        continue;
                    }
                },
            };
            let member = member.for_replica();
            followed.insert(origin, member.clone());
            self.handle(Input::Follow { member, kept });
        }
        for origin in std::mem::take(&mut self.followed).into_keys() {
            if !followed.contains_key(&origin) {
                self.files.release(&origin);
                self.handle(Input::Unfollow { origin });
            }
        }
        self.followed = followed;
        self.send_to_node(NodeCommand::Members(reached));
        self.size.send_modify(|_| {});
        Ok(())
    }

    /// Passes an input to the replica, and executes its effects. Returns true if the replica blames a peer
    /// for a false message.
    fn handle(&mut self, input: Input) -> bool {
        let mut is_false = false;
        let mut inputs = VecDeque::from([input]);
        while let Some(input) = inputs.pop_front() {
            let now = self.started.elapsed().as_millis() as u64;
            for effect in self.replica.handle(now, input) {
                if let Effect::Misbehaved { because, .. } = &effect {
                    let forged = [Misbehaviour::ForgedCheckpoint, Misbehaviour::WrongFork];
                    is_false |= forged.contains(because);
                }
                self.execute_effect(effect, &mut inputs);
            }
        }
        is_false
    }

    /// Executes an effect of the replica, and queues the resulting inputs.
    fn execute_effect(&mut self, effect: Effect, inputs: &mut VecDeque<Input>) {
        match effect {
            Effect::Send { peer, message } => {
                if let Some(peer) = self.numbers.get(&peer).copied() {
                    let bytes = message.encode();
                    self.send_to_node(NodeCommand::Send { peer, bytes });
                }
            }
            Effect::Announce { message } => {
                let bytes = message.encode();
                if !self.report_validation(&gossip_id(&bytes), Validity::Valid) {
                    self.send_to_node(NodeCommand::Publish(bytes));
                }
            }
            Effect::Read { ticket, wanted } => {
                let proven = self.files.read(&wanted).unwrap_or_else(|error| {
                    tracing::error!(origin = %wanted.origin, %error, "cannot read a log");
                    None
                });
                inputs.push_back(Input::Read { ticket, proven });
            }
            Effect::Store {
                ticket,
                origin,
                first,
                entries,
                checkpoint,
            } => match self.files.append(&origin, first, &entries, &checkpoint) {
                Ok(()) => {
                    inputs.push_back(Input::Stored { ticket });
                    if origin == self.own {
                        self.missing = Some(Instant::now());
                    } else if first == 0 && self.files.has_forks(&origin) {
                        // The proofs are older than the removal of the log, and still count against it.
                        self.reload(origin, inputs);
                    }
                }
                Err(error) => self.on_write_error(ticket, origin, error, inputs),
            },
            Effect::StoreFork {
                ticket,
                origin,
                fork,
                frozen,
            } => inputs.push_back(self.store_fork(ticket, &origin, &fork, frozen)),
            Effect::Frozen { origin } if origin == self.own => {
                // The proof has already been sent to the other members.
                self.stop_agent(LogError::Forked {
                    proof: evidence::forked_file(&self.home),
                });
            }
            Effect::Frozen { origin } => {
                tracing::error!(%origin, "a followed log was forked: its new entries are rejected");
            }
            Effect::Behind { seen, can_recover } => self.on_newer_log(&seen, can_recover),
            Effect::Complete => self.on_recovered(),
            Effect::Agrees { .. } => drop(self.state.try_send(OwnLogState::Confirmed)),
            Effect::Misbehaved { peer, because } => {
                if let Some(peer) = self.numbers.get(&peer).copied() {
                    self.send_to_node(NodeCommand::ReportMisbehaviour(peer, because));
                }
            }
            Effect::Wake { at_ms } => {
                self.wake_at = self.started.checked_add(Duration::from_millis(at_ms));
            }
            Effect::StoreCosigned { ticket, checkpoint } => {
                inputs.push_back(self.store_cosigned(ticket, &checkpoint));
            }
            Effect::Cosign { call, checkpoint } => {
                // The checkpoint is durable already, so it may be cosigned even if the new time cannot be stored.
                let line = self.cosign_and_store(&checkpoint);
                let line = line.or_else(|_| self.cosign(&checkpoint));
                self.answer(call, line.map_err(|_| Refusal::Busy));
            }
            Effect::Refuse { call, because } => self.answer(call, Err(because)),
        }
    }

    /// Handles a failed write. If the durable state is unknown, loads the log again, as after a crash.
    fn on_write_error(
        &mut self,
        ticket: Ticket,
        origin: Origin,
        error: LogError,
        inputs: &mut VecDeque<Input>,
    ) {
        tracing::error!(%origin, error = &error as &dyn Error, "cannot store entries of a log");
        inputs.push_back(Input::NotStored { ticket });
        if origin == self.own {
            return self.stop_agent(error);
        }
        if matches!(error, LogError::Store(StoreError::LogFull { .. })) {
            return;
        }
        self.reload(origin, inputs);
    }

    /// Replaces the state of a log with the one on disk.
    fn reload(&mut self, origin: Origin, inputs: &mut VecDeque<Input>) {
        let Some(member) = self.followed.get(&origin).cloned() else {
            return;
        };
        match self.files.load(&origin) {
            Ok(kept) => {
                let kept = kept.map(Box::new);
                inputs.push_back(Input::Unfollow { origin });
                inputs.push_back(Input::Follow { member, kept });
            }
            Err(error) => {
                self.on_load_error(&origin, &error);
                self.followed.remove(&origin);
                inputs.push_back(Input::Unfollow { origin });
            }
        }
    }

    /// Handles a log that cannot be loaded, and is therefore not followed. Retries later if the error may be
    /// temporary.
    fn on_load_error(&mut self, origin: &Origin, error: &LogError) {
        tracing::error!(%origin, error = error as &dyn Error, "cannot read a followed log");
        if matches!(
            error,
            LogError::Store(StoreError::Io { .. } | StoreError::LogFull { .. })
        ) {
            self.load_at = Some(Instant::now() + RELOAD_DELAY);
        }
    }

    fn cosign(&self, checkpoint: &SignedCheckpoint) -> Result<SignatureLine, CosignatureError> {
        (self.witness).cosign(checkpoint.checkpoint(), now_ms() / 1000)
    }

    /// Cosigns a checkpoint and stores it together with the cosignature, so that monitors get both.
    ///
    /// A cosignature states its time in seconds, so repeated requests cause at most one write a second.
    fn cosign_and_store(&mut self, checkpoint: &SignedCheckpoint) -> io::Result<SignatureLine> {
        let origin = checkpoint.checkpoint().origin();
        let line = self.cosign(checkpoint).map_err(io::Error::other)?;
        if self.cosigned.get(origin) == Some(&line) {
            return Ok(line);
        }
        let keys = self.replica.keys(origin);
        let mut keys = keys.into_iter().flat_map(KeyHistory::keys);
        let key = keys.find(|key| checkpoint.note().verify(key).is_ok());
        let key = key.ok_or_else(|| io::Error::other("unknown signer"))?;
        let mut cosigned = checkpoint.clone();
        cosignature::add(&mut cosigned, self.witness.key(), line.clone())
            .map_err(io::Error::other)?;
        // After a write that failed, it is unknown which cosignature the file holds.
        self.cosigned.remove(origin);
        self.files.store_cosigned(key, &cosigned)?;
        self.cosigned.insert(origin.clone(), line.clone());
        Ok(line)
    }

    fn store_cosigned(&mut self, ticket: Ticket, checkpoint: &SignedCheckpoint) -> Input {
        let origin = checkpoint.checkpoint().origin();
        match self.cosign_and_store(checkpoint) {
            Ok(_) => Input::Stored { ticket },
            Err(error) => {
                tracing::error!(%origin, %error, "cannot store a checkpoint before cosigning it");
                Input::NotStored { ticket }
            }
        }
    }

    fn answer(&mut self, call: u64, with: Result<SignatureLine, Refusal>) {
        if let Some(reply) = self.calls.remove(&call) {
            // Sending fails if the client no longer waits for the answer.
            let _ = reply.send(with);
        }
    }

    fn store_fork(&mut self, ticket: Ticket, origin: &Origin, fork: &Fork, frozen: bool) -> Input {
        let kept = self.files.store_fork(origin, fork);
        let stops = frozen && *origin == self.own;
        if stops && let Err(error) = evidence::record_fork(&self.home, fork) {
            tracing::error!(
                error = &error as &dyn Error,
                "cannot record that the log was forked"
            );
        }
        match kept {
            Ok(()) => Input::Stored { ticket },
            Err(error) => {
                tracing::error!(%origin, %error, "cannot store a fork proof");
                Input::NotStored { ticket }
            }
        }
    }

    fn send_to_node(&mut self, command: NodeCommand) {
        // Sending fails if the node has stopped.
        let _ = self.node_commands.blocking_send(command);
    }
}
