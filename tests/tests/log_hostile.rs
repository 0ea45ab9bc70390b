//! Federation members that send false, oversized, repeated or incomplete messages: a node does not accept or forward
//! them, and keeps following the other logs.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, OnceLock},
};

use data_encoding::BASE64;
use protocol::{
    log::{
        checkpoint::UnverifiedCheckpoint,
        fork::UnverifiedFork,
        replica::{
            Frontiers, Message, Request,
            limits::{GOSSIP_SIZE_MAX, HEAD_SIZE_MAX, HEADS_PER_MESSAGE_MAX, MESSAGE_SIZE_MAX},
        },
    },
    note::VerifierKey,
};
use snapshot::keys::log::{LogKey, WitnessKey, witness_name};
use souverain_tests::{
    federation::{export, federate, origin, peer, replica_size, wait_for_all, wait_until},
    log::{Branch, LogSigner, checkpoint},
    member::RawMember,
    program::{Sandbox, program},
    running::RunningAgent,
};

/// Maximum resident memory of a flooded node, in KiB.
const MEMORY_KIB_MAX: u64 = 256 << 10;

fn key(seed: u8) -> &'static LogKey {
    Box::leak(Box::new(LogKey::new(&[seed; 32].into())))
}

/// Adds a silent member to the federation of a home, and waits until it is connected.
fn join(home: &Sandbox, seed: u8) -> RawMember {
    let member = RawMember::start(|_, _| Vec::new());
    let log = LogSigner::begin(key(seed), seed);
    home.ok(&["peer", "add", &member.invite(log.vkey())]);
    wait_until("it is connected", || {
        (member.connections() > 0).then_some(())
    });
    member
}

/// Returns the checkpoint of a home's own log.
fn head(of: &Sandbox) -> UnverifiedCheckpoint {
    let note = of.run(&["log", "checkpoint"]).succeeded().stdout;
    UnverifiedCheckpoint::parse(note.as_bytes()).expect("a checkpoint")
}

fn announced(checkpoint: impl Into<UnverifiedCheckpoint>) -> Vec<u8> {
    Message::Announce(checkpoint.into()).encode()
}

/// Waits until a member has received the latest checkpoint of a log through gossip.
fn hears_of(member: &RawMember, of: &Sandbox) {
    wait_until("it is gossiped", || {
        member
            .received_gossip()
            .contains(&announced(head(of)))
            .then_some(())
    });
}

/// Returns the checkpoint with another root and the old signatures.
fn changed(head: &UnverifiedCheckpoint, root: u8) -> UnverifiedCheckpoint {
    let original = head.checkpoint_unverified().root();
    let text = head.to_string();
    let text = text.replace(&BASE64.encode(original), &BASE64.encode(&[root; 32]));
    UnverifiedCheckpoint::parse(text.as_bytes()).expect("a checkpoint")
}

/// Encodes a fork proof of two checkpoints, which need not be valid. The checkpoint with the lower root must come
/// first.
fn fork(signer: &str, checkpoints: [&UnverifiedCheckpoint; 2]) -> Vec<u8> {
    let [first, second] = checkpoints.map(|one| BASE64.encode(one.to_string().as_bytes()));
    let proof = format!(
        "souverain log fork 1\nsigner {signer}\nkind roots\nfirst {first}\nsecond {second}\n"
    );
    let proof = UnverifiedFork::parse(proof.as_bytes()).expect("its form is good");
    Message::Fork(Box::new(proof)).encode()
}

/// Builds a false message from the key of a log and its checkpoints, oldest first. Each number results in a different
/// message.
type Lie = fn(&str, &[UnverifiedCheckpoint], usize) -> Vec<u8>;

/// False messages that every recipient can recognise, with the expected error.
const LIES: [(&str, Lie); 5] = [
    ("ForgedCheckpoint", |_, heads, n| {
        announced(changed(latest(heads), n as u8))
    }),
    ("ForgedCheckpoint", |_, heads, n| {
        let original = latest(heads).checkpoint_unverified();
        let name = original.origin().as_str();
        announced(checkpoint(key(9), name, original.size(), [n as u8; 32]))
    }),
    // The text of one log, with the signature of another.
    ("ForgedCheckpoint", |_, heads, n| {
        let root = [n as u8; 32];
        let other = LogSigner::begin(key(9), 9).checkpoint(3, root);
        let line = &other.note().signatures()[0];
        let original = changed(latest(heads), n as u8);
        let note = format!("{}\n{line}\n", original.note().text_unverified());
        announced(UnverifiedCheckpoint::parse(note.as_bytes()).expect("a checkpoint"))
    }),
    // Both checkpoints are the same, so they do not contradict each other.
    ("WrongFork", |vkey, heads, n| {
        let head = &heads[n % heads.len()];
        fork(vkey, [head, head])
    }),
    // The log signed only one of the checkpoints.
    ("WrongFork", |vkey, heads, n| {
        let head = &heads[n % heads.len()];
        fork(vkey, [&changed(head, 0), head])
    }),
];

/// Returns messages that may be true: the log may have signed them with a new key that the recipient does not know
/// yet.
fn unproven(heads: &[UnverifiedCheckpoint], n: u8) -> [Vec<u8>; 2] {
    let original = latest(heads).checkpoint_unverified();
    let name = original.origin().as_str();
    let signed = |size, root| checkpoint(key(9), name, size, [root; 32]);
    let signer = VerifierKey::new(name, key(9).public().as_bytes()).expect("a key");
    let two = [signed(3, 1).into(), signed(3, n.max(2)).into()];
    [
        announced(signed(original.size() + 1, n)),
        fork(&signer.to_string(), [&two[0], &two[1]]),
    ]
}

fn latest(heads: &[UnverifiedCheckpoint]) -> &UnverifiedCheckpoint {
    heads.last().expect("some")
}

#[test]
fn does_not_forward_invalid_gossip_and_bans_its_sender() {
    let [a, b] = [(); 2].map(|()| Sandbox::new());
    let (running, _b) = (RunningAgent::start(&a, &[]), RunningAgent::start(&b, &[]));
    federate(&a, &b);
    // Receives everything that the node forwards, which should be only the true checkpoints.
    let neighbour = join(&a, 1);
    let heads: Vec<_> = (0..8)
        .map(|n| {
            export(&b, &format!("{n}"));
            head(&b)
        })
        .collect();
    wait_for_all(&a, &b);
    hears_of(&neighbour, &b);
    let vkey = b.ok(&["log", "vkey"]);
    let mut shown = Vec::new();
    let doubtful = join(&a, 2);
    for n in 0..8 {
        for lie in unproven(&heads, n) {
            doubtful.gossip(&lie);
            shown.push(lie);
        }
    }
    for (seed, (_, lie)) in (10..).zip(LIES) {
        let liar = join(&a, seed);
        let mut lies = (1..).map(|n| lie(&vkey, &heads, n));
        wait_until("it is kept out", || {
            // Gossip ignores repeated messages, so each one must be different.
            shown.push(lies.next().expect("one more"));
            let _ = liar.try_gossip(shown.last().expect("one"));
            (liar.connections() == 0).then_some(())
        });
    }
    assert!(
        doubtful.connections() > 0,
        "it may have been lied to itself"
    );
    export(&b, "later");
    wait_for_all(&a, &b);
    hears_of(&neighbour, &b);
    let received = neighbour.received_gossip();
    let passed_on = shown.iter().filter(|lie| received.contains(lie)).count();
    assert_eq!(passed_on, 0, "of {}", shown.len());
    assert_eq!(a.ok(&["log", "fork"]), "");
    a.ok(&["log", "verify", &origin(&b), "--vkey", &vkey]);
    let printed = running.stop();
    for (because, _) in LIES {
        assert!(printed.matches(because).count() >= 4, "{printed}");
    }
}

#[test]
fn writes_fork_proof_against_a_witness_that_cosigns_two_histories() {
    let [a, b] = [(); 2].map(|()| Sandbox::new());
    let (running, _b) = (RunningAgent::start(&a, &[]), RunningAgent::start(&b, &[]));
    federate(&a, &b);
    // This member is a log and a witness, and shows a different history to each node.
    let common = Branch::new(LogSigner::begin(key(3), 3), 5);
    let mut histories = HashMap::new();
    for (home, time_ms) in [(&a, 1), (&b, 2)] {
        let mut history = common.clone();
        history.push(time_ms);
        histories.insert(peer(home), history);
    }
    let cosigner: Arc<OnceLock<WitnessKey>> = Arc::default();
    let cosigns = cosigner.clone();
    let liar = RawMember::start(move |to, message| {
        let (Some(history), Some(witness)) = (histories.get(&to), cosigns.get()) else {
            return Vec::new();
        };
        let mut checkpoint = history.checkpoint();
        let line = witness.cosign(checkpoint.checkpoint(), 1).expect("a time");
        checkpoint.push(line).expect("room");
        match message {
            Message::Frontiers(_) => vec![Message::Announce(checkpoint.into())],
            Message::Request(request) => vec![history.answer(&request, checkpoint)],
            _ => Vec::new(),
        }
    });
    let witness = WitnessKey::new(&witness_name(&liar.id), &[4; 32].into()).expect("a key");
    let log = common.vkey().to_string();
    let accused = [log.clone(), witness.key().to_string()];
    let invite = format!("{} {}", liar.invite(common.vkey()), witness.key());
    cosigner.set(witness).expect("once");
    for home in [&a, &b] {
        home.ok(&["peer", "add", &invite, "--role", "witness"]);
    }
    let proven = |home: &Sandbox| {
        let listed = wait_until("the proofs arrive", || {
            let listed = home.objects(&["log", "fork", "--json"]);
            (listed.len() == 2).then_some(listed)
        });
        for (signer, accuses_log) in accused.iter().zip([true, false]) {
            let proof = listed.iter().find(|one| one["accuses_log"] == accuses_log);
            let proof = proof.expect("one of each");
            assert_eq!(proof["origin"], common.vkey().name());
            let file = proof["file"].as_str().expect("a file");
            for vkey in &accused {
                // A new network namespace has no network.
                let checked = souverain_tests::skip::unshare("-rn")
                    .arg(program())
                    .args(["log", "fork", file, "--vkey", vkey])
                    .output();
                let expected = if vkey == signer { 0 } else { 3 };
                assert_eq!(checked.expect("runs").status.code(), Some(expected));
            }
        }
        assert!(home.ok(&["peer", "list"]).contains("FORKED"));
    };
    proven(&a);
    proven(&b);
    running.stop();
    let _a = RunningAgent::start(&a, &[]);
    proven(&a);
    export(&b, "later");
    wait_for_all(&a, &b);
}

#[test]
fn rejects_oversized_and_ignores_repeated_messages() {
    let [a, b] = [(); 2].map(|()| Sandbox::new());
    let (running, _b) = (RunningAgent::start(&a, &[]), RunningAgent::start(&b, &[]));
    federate(&a, &b);
    wait_for_all(&a, &b);
    let (neighbour, parrot) = (join(&a, 1), join(&a, 2));
    let node = peer(&a);
    export(&b, "heard");
    hears_of(&neighbour, &b);
    let before = announced(head(&b));
    export(&b, "more");
    hears_of(&neighbour, &b);
    let size = replica_size(&a, &origin(&b));
    for _ in 0..5_000 {
        parrot.send_raw(node, &before);
    }
    for _ in 0..500 {
        parrot.gossip(&before);
    }
    // A list of checkpoints with the maximum length is accepted.
    let frontiers = |count: usize| {
        let heads = vec![head(&b); count];
        let (all, reply) = (true, true);
        Message::Frontiers(Frontiers { heads, all, reply }).encode()
    };
    parrot.send_raw(node, &frontiers(HEADS_PER_MESSAGE_MAX));
    let mut note = head(&b).to_string();
    while note.len() <= HEAD_SIZE_MAX {
        let line = note.lines().last().expect("a signature").to_owned();
        note.push_str(&format!("{line}\n"));
    }
    let note = UnverifiedCheckpoint::parse(note.as_bytes()).expect("a checkpoint");
    let too_long = [
        announced(note),
        frontiers(HEADS_PER_MESSAGE_MAX + 1),
        vec![0; MESSAGE_SIZE_MAX],
    ];
    for (seed, message) in (10..).zip(too_long) {
        let talker = join(&a, seed);
        wait_until("it is kept out", || {
            talker.send_raw(node, &message);
            (talker.connections() == 0).then_some(())
        });
    }
    let gossip = join(&a, 20);
    let long = frontiers(150);
    assert!((GOSSIP_SIZE_MAX..2 * GOSSIP_SIZE_MAX).contains(&long.len()));
    let mut ends = (0..=u8::MAX).cycle();
    wait_until("it is kept out", || {
        // Gossip ignores repeated messages, so each one must be different.
        let one = [&long[..], &[ends.next().expect("one more")]].concat();
        let _ = gossip.try_gossip(&one);
        (gossip.connections() == 0).then_some(())
    });
    // Messages above the limit are not even received.
    let flooder = join(&a, 21);
    for _ in 0..200 {
        let _ = flooder.try_gossip(&vec![0; 2 * GOSSIP_SIZE_MAX + 1]);
    }
    assert!(parrot.connections() > 0, "it said nothing that is not so");
    assert!(replica_size(&a, &origin(&b)) >= size);
    export(&b, "later");
    wait_for_all(&a, &b);
    hears_of(&neighbour, &b);
    let received = neighbour.received_gossip();
    assert_eq!(received.iter().filter(|one| **one == before).count(), 1);
    assert!(running.memory_kib() < MEMORY_KIB_MAX);
}

#[test]
fn fetches_missing_entries_from_another_member() {
    let a = Sandbox::new();
    let _a = RunningAgent::start(&a, &[]);
    for (seed, vanishes) in [(3, false), (5, true)] {
        let log = Branch::new(LogSigner::begin(key(seed), seed), 400);
        let origin = log.vkey().name().to_owned();
        // Starts a member that announces the whole log, but sends only the entries before `end`.
        let gives = |end: u64| {
            let (log, asked) = (log.clone(), Arc::new(Mutex::new(Vec::new())));
            let from = asked.clone();
            let member = RawMember::start(move |_, message| match message {
                Message::Frontiers(_) => vec![Message::Announce(log.checkpoint().into())],
                Message::Request(request) => {
                    from.lock().expect("no panic").push(request.from);
                    let entries_max = end.saturating_sub(request.from);
                    let given = Request {
                        entries_max,
                        ..request
                    };
                    let answer = || log.answer(&given, log.checkpoint());
                    (entries_max > 0).then(answer).into_iter().collect()
                }
                _ => Vec::new(),
            });
            (member, asked)
        };
        let (teller, asked) = gives(64);
        a.ok(&["peer", "add", &teller.invite(log.vkey())]);
        wait_until("it asks for the rest", || {
            (*asked.lock().expect("no panic") == [0, 64]).then_some(())
        });
        assert_eq!(replica_size(&a, &origin), 0);
        let teller = (!vanishes).then_some(teller);
        let (other, asked) = gives(400);
        let its_own = LogSigner::begin(key(seed + 1), seed + 1);
        a.ok(&["peer", "add", &other.invite(its_own.vkey())]);
        wait_until("the log arrives", || {
            (replica_size(&a, &origin) == 400).then_some(())
        });
        assert_eq!(asked.lock().expect("no panic")[0], 64);
        // A member that does not answer is not disconnected: it may just be slow.
        assert!(teller.is_none_or(|teller| teller.connections() > 0));
        a.ok(&["log", "verify", &origin, "--vkey", &log.vkey().to_string()]);
    }
}
