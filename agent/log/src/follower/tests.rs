//! Tests a follower in which each write fails in each way. Afterwards it must still have everything that it
//! announced, it must have cosigned only one tree per size, and the logs must continue.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    process::Command as Process,
};

use protocol::log::{
    entry::Action,
    replica::{AddCheckpoint, ProvenEntries, Range, ReadRequest, Request},
    tree::{Hash, prove_consistency},
};
use snapshot::{
    federation::{self, Invite},
    home::InitOptions,
};
use store::{Disk, FaultKind, Faults, log::LogReader};
use tempfile::TempDir;
use tokio::sync::Semaphore;

use super::*;
use crate::{Event, OwnLog};

/// Sizes of the log at each stage. The second stage arrives two entries at a time, and the third has more
/// than a bundle.
const SIZES: [u64; 3] = [2, 5, 305];
/// Number of entries per message at each stage.
const RANGES: [u64; 3] = [9, 2, 200];
const SESSION: [u8; 16] = [7, 7, 7, 7, 7, 7, 0x70, 7, 0x80, 7, 7, 7, 7, 7, 7, 7];

/// State of a log at some time: the home of the node that writes it.
struct Stage {
    home: Home,
    origin: Origin,
    head: SignedCheckpoint,
    /// Number of entries per message.
    range: u64,
}

/// Data shared by all runs.
struct Fixture {
    directory: TempDir,
    /// Stages of the log, in order.
    stages: Vec<Stage>,
    /// Another log of the same size as the last stage, which contradicts it.
    other: Stage,
    follower: Origin,
    peer: PeerId,
}

fn own(home: &Home) -> Origin {
    let recorded = OwnLog::new(home, SESSION).record(1, &[]).expect("records");
    Origin::new(recorded.vkey.name()).expect("an origin")
}

fn copy(from: &Path, to: &Path) {
    let copied = Process::new("cp").arg("-a").arg(from).arg(to).status();
    assert!(copied.expect("runs").success());
}

impl Stage {
    /// Lets the log grow to a size. The time makes its entries unique.
    fn grown(path: &Path, size: u64, now_ms: u64, range: u64) -> Self {
        let home = Home::open(path).expect("opens");
        let log = OwnLog::new(&home, SESSION);
        let recorded = log.record(now_ms, &[]).expect("records");
        let missing = usize::try_from(size - recorded.size).expect("few");
        let events: Vec<_> = (0..missing)
            .map(|_| Event::success(Action::EXPORT))
            .collect();
        log.record(now_ms, &events).expect("records");
        let origin = own(&home);
        let mut files = Files::new(path, origin.clone(), Arc::default());
        let kept = files.load(&origin).expect("reads").expect("a log");
        let head = kept.checkpoint.expect("a checkpoint");
        assert_eq!(head.checkpoint().size(), size);
        Self {
            home,
            origin,
            head,
            range,
        }
    }

    fn read(&self, from: u64, entries_max: u64) -> ProvenEntries {
        let files = Files::new(self.home.path(), self.origin.clone(), Arc::default());
        let wanted = ReadRequest {
            origin: self.origin.clone(),
            from,
            size: self.head.checkpoint().size(),
            entries_max,
        };
        files.read(&wanted).expect("reads").expect("is all there")
    }

    fn answer(&self, request: &Request) -> Message {
        let proven = self.read(request.from, request.entries_max.min(self.range));
        Message::Range(Box::new(Range {
            id: request.id,
            checkpoint: self.head.clone().into(),
            entries: proven.entries,
            grown: proven.grown,
            rest: proven.rest,
            changes: proven.changes,
        }))
    }
}

fn reader(stage: &Stage) -> LogReader {
    let opened = LogReader::open(&own_dir(stage.home.path()));
    opened.expect("reads").expect("a log")
}

impl Fixture {
    fn new() -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        let at = |name: &str| directory.path().join(name);
        let options = InitOptions {
            recipients_only: Vec::new(),
            post_quantum: false,
        };
        let teller = Home::init(&at("0"), &options).expect("makes a home");
        let peer = teller.peer_id();
        let mut stages = Vec::new();
        for (n, (size, range)) in SIZES.into_iter().zip(RANGES).enumerate() {
            stages.push(Stage::grown(&at(&n.to_string()), size, n as u64 + 1, range));
            copy(&at(&n.to_string()), &at(&(n + 1).to_string()));
        }
        copy(&at("1"), &at("other"));
        let other = Stage::grown(&at("other"), SIZES[2], 9, RANGES[2]);
        assert_ne!(other.head.checkpoint(), stages[2].head.checkpoint());
        let home = Home::init(&at("follower"), &options).expect("makes a home");
        let mut federation = Federation::default();
        let recorded = OwnLog::new(&teller, SESSION).record(1, &[]);
        let member = federation::Member {
            name: None,
            roles: BTreeSet::from([federation::Role::Tenant]),
            invite: Invite {
                peer,
                addresses: vec![Multiaddr::empty().with_p2p(peer).expect("an address")],
                log: recorded.expect("records").vkey,
                witness: None,
                recipients: Vec::new(),
            },
        };
        federation.insert(member).expect("room");
        federation.save(&home).expect("writes");
        Self {
            follower: own(&home),
            directory,
            stages,
            other,
            peer,
        }
    }

    /// Creates a home for the follower.
    fn home(&self) -> TempDir {
        let made = tempfile::tempdir().expect("a directory");
        copy(
            &self.directory.path().join("follower"),
            &made.path().join("home"),
        );
        made
    }

    fn origin(&self) -> &Origin {
        &self.other.origin
    }
}

/// Statements of the follower to others.
#[derive(Clone, Debug, Default)]
struct Statements {
    size: u64,
    forked: bool,
    /// Cosigned root hashes by tree size.
    cosigned: BTreeMap<u64, BTreeSet<Hash>>,
}

/// Follower without a network.
struct Node<'a> {
    fixture: &'a Fixture,
    follower: Follower,
    node_commands: mpsc::Receiver<NodeCommand>,
    statements: Statements,
}

impl<'a> Node<'a> {
    fn start(
        fixture: &'a Fixture,
        home: &TempDir,
        disk: Disk,
        statements: Statements,
    ) -> Result<Self, LogError> {
        let home = Home::open(&home.path().join("home")).expect("opens");
        let files = Files::new(home.path(), fixture.follower.clone(), Arc::new(disk));
        let (node_commands, received) = mpsc::channel(1024);
        let (state, _) = crossbeam_channel::bounded(1);
        let (ended, _) = oneshot::channel();
        let (size, _) = watch::channel(0);
        let follower = Follower::begin(&home, files, node_commands, state, ended, size)?;
        let mut node = Self {
            fixture,
            follower,
            node_commands: received,
            statements,
        };
        let peer = fixture.peer;
        node.follower
            .on_event(NodeEvent::Connected { peer, late: false });
        Ok(node)
    }

    /// Stops the follower. Returns its statements to others.
    fn stop(self) -> Statements {
        self.statements
    }

    /// Announces a stage of the log, and answers the requests of the follower.
    fn receives(&mut self, stage: &Stage, head: &SignedCheckpoint) {
        self.deliver(Message::Announce(head.clone().into()));
        while let Ok(command) = self.node_commands.try_recv() {
            match command {
                NodeCommand::Send { bytes, .. } => {
                    match Message::decode(&bytes).expect("a message") {
                        Message::Request(request) => self.deliver(stage.answer(&request)),
                        Message::Fork(_) => self.statements.forked = true,
                        _ => {}
                    }
                }
                NodeCommand::Publish(bytes) => match Message::decode(&bytes).expect("a message") {
                    Message::Announce(head) => {
                        let said = head.checkpoint_unverified();
                        if said.origin() == self.fixture.origin() {
                            self.statements.size = self.statements.size.max(said.size());
                        }
                    }
                    Message::Fork(_) => self.statements.forked = true,
                    _ => {}
                },
                NodeCommand::ReportMisbehaviour(_, because) => panic!("{because:?}"),
                _ => {}
            }
        }
    }

    fn deliver(&mut self, message: Message) {
        let permit = Arc::new(Semaphore::new(1)).try_acquire_owned();
        self.follower.on_event(NodeEvent::Message {
            peer: self.fixture.peer,
            message: Box::new(message),
            gossip: None,
            permit: permit.expect("room"),
        });
    }

    /// Requests a cosignature, without knowledge of earlier ones.
    fn cosigns(&mut self, stage: &Stage) -> Option<SignatureLine> {
        let mut line = self.add_checkpoint(stage, 0);
        if let Err(Refusal::Conflict { size }) = line {
            line = self.add_checkpoint(stage, size);
        }
        let said = stage.head.checkpoint();
        if line.is_ok() {
            let trees = self.statements.cosigned.entry(said.size()).or_default();
            trees.insert(*said.root());
            assert_eq!(trees.len(), 1, "two trees of {} are cosigned", said.size());
        }
        line.ok()
    }

    fn add_checkpoint(&mut self, stage: &Stage, old_size: u64) -> Result<SignatureLine, Refusal> {
        let size = stage.head.checkpoint().size();
        let node = |level, index| reader(stage).node(level, index);
        // There is no proof from a larger size, so the follower must report a conflict.
        let proof = prove_consistency(old_size.min(size), size, node).expect("is there");
        let request = AddCheckpoint {
            old_size,
            proof,
            checkpoint: stage.head.clone().into(),
        };
        let (reply, mut answer) = oneshot::channel();
        self.follower.on_event(NodeEvent::Cosign((request, reply)));
        answer.try_recv().expect("an answer")
    }

    /// Replays all stages of the log from the current state.
    fn replay(&mut self) {
        let fixture = self.fixture;
        let [first, second, third] = &fixture.stages[..] else {
            panic!("three stages");
        };
        self.receives(first, &first.head);
        self.receives(second, &second.head);
        if let Some(line) = self.cosigns(second) {
            let mut cosigned = second.head.clone();
            cosigned.push(line).expect("room");
            self.receives(second, &cosigned);
        }
        self.receives(third, &third.head);
        let _ = self.cosigns(third);
        if self.size() == SIZES[2] {
            self.contradicted();
        }
    }

    /// Shows the follower another tree of the last size. It must not cosign both.
    fn contradicted(&mut self) {
        let fixture = self.fixture;
        if self.statements.cosigned.contains_key(&SIZES[2]) {
            let _ = self.cosigns(&fixture.other);
            self.receives(&fixture.other, &fixture.other.head);
        }
    }

    /// Returns the size of the followed log.
    fn size(&self) -> u64 {
        let kept = self.follower.replica.checkpoint(self.fixture.origin());
        kept.map_or(0, |kept| kept.checkpoint().size())
    }

    /// Checks that the statements to others are still true.
    fn keeps_its_word(&self, context: &str) {
        let (origin, size) = (self.fixture.origin(), self.size());
        assert!(size >= self.statements.size, "{context}: {size}");
        let forked = self.follower.replica.fork(origin).is_some();
        assert!(forked || !self.statements.forked, "{context}");
        let cosigned = self.follower.files.cosigned().expect(context);
        let cosigned = cosigned
            .get(origin)
            .map_or(0, |one| one.checkpoint().size());
        let last = self.statements.cosigned.keys().next_back().copied();
        assert!(cosigned >= last.unwrap_or(0), "{context}: {cosigned}");
    }

    /// Checks the final state.
    fn is_done(&self, context: &str) {
        self.keeps_its_word(context);
        assert!(self.statements.forked, "{context}");
        assert!(
            self.statements.cosigned.contains_key(&SIZES[2]),
            "{context}"
        );
    }
}

fn count_writes(fixture: &Fixture) -> u64 {
    let home = fixture.home();
    let faults = Arc::new(Faults::none());
    let disk = Disk::faulty(faults.clone());
    let mut node = Node::start(fixture, &home, disk, Statements::default()).expect("starts");
    node.replay();
    node.is_done("without faults");
    assert_eq!(
        (node.statements.size, node.statements.cosigned.len()),
        (SIZES[2], 2)
    );
    faults.writes()
}

fn survives(kind: FaultKind) {
    let fixture = Fixture::new();
    for nth in 0.. {
        let context = format!("{kind:?} {nth}");
        let home = fixture.home();
        let faults = Arc::new(Faults::new(nth, kind));
        let disk = Disk::faulty(faults.clone());
        let mut node = Node::start(&fixture, &home, disk, Statements::default()).expect(&context);
        node.replay();
        // The number of writes varies: there is one more if a new second begins during a cosignature.
        if !faults.is_dead() {
            assert!((61..=nth).contains(&faults.writes()), "{context}");
            return node.is_done(&context);
        }
        let statements = node.stop();
        let mut node = Node::start(&fixture, &home, Disk::default(), statements).expect(&context);
        node.keeps_its_word(&context);
        // Start with the contradicting tree.
        node.contradicted();
        node.replay();
        node.keeps_its_word(&context);
        let statements = node.stop();
        let mut node = Node::start(&fixture, &home, Disk::default(), statements).expect(&context);
        node.replay();
        node.is_done(&context);
    }
}

#[test]
fn survives_a_crash_after_a_write() {
    survives(FaultKind::Landed);
}

#[test]
fn survives_a_crash_that_loses_a_write() {
    survives(FaultKind::Lost);
}

#[test]
fn survives_a_crash_that_tears_a_write() {
    survives(FaultKind::Torn);
}

#[test]
fn fork_proof_survives_deletion_of_the_replica() {
    let fixture = Fixture::new();
    let home = fixture.home();
    let start =
        |statements| Node::start(&fixture, &home, Disk::default(), statements).expect("starts");
    let mut node = start(Statements::default());
    node.replay();
    node.is_done("before");
    let dir = node.follower.files.dir(fixture.origin());
    node.stop();
    for file in std::fs::read_dir(&dir).expect("reads") {
        let path = file.expect("a file").path();
        if path.is_file() {
            std::fs::remove_file(path).expect("removes");
        }
    }
    let mut node = start(Statements::default());
    assert!(node.follower.replica.fork(fixture.origin()).is_none());
    let first = &fixture.stages[0];
    node.receives(first, &first.head);
    assert!(node.follower.replica.fork(fixture.origin()).is_some());
    node.receives(first, &fixture.stages[2].head);
    assert_eq!((node.size(), node.statements.forked), (SIZES[0], true));
}

#[test]
fn recovers_from_a_full_disk() {
    let fixture = Fixture::new();
    for nth in 0..count_writes(&fixture) {
        let context = format!("no space {nth}");
        let home = fixture.home();
        let disk = Disk::faulty(Arc::new(Faults::new(nth, FaultKind::NoSpace)));
        let mut node = Node::start(&fixture, &home, disk, Statements::default()).expect(&context);
        node.replay();
        node.keeps_its_word(&context);
        // There is space again, so all logs can be read.
        node.follower.update_members().expect(&context);
        node.replay();
        node.is_done(&context);
        assert_eq!(node.size(), SIZES[2], "{context}");
        let statements = node.stop();
        let node = Node::start(&fixture, &home, Disk::default(), statements).expect(&context);
        node.is_done(&context);
    }
}
