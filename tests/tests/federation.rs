//! Nodes copy each other's logs, and detect forks.

use libp2p::StreamProtocol;
use protocol::log::{
    checkpoint::Origin,
    replica::{Frontiers, Message, Request},
};
use snapshot::keys::log::LogKey;
use souverain_tests::{
    federation::{
        copy, export, federate, origin, own_log_size, replica_size, wait_for_all, wait_for_exit,
        wait_until,
    },
    log::LogSigner,
    peer::RawPeer,
    program::{Sandbox, program},
    running::RunningAgent,
};

/// Maximum resident memory of a flooded node, in KiB.
const MEMORY_KIB_MAX: u64 = 256 << 10;
const LOG_PROTOCOL: StreamProtocol = StreamProtocol::new("/souverain/log/1");

#[test]
fn members_prove_each_others_operations_and_auditors_work_offline() {
    let [a, b, c] = [(); 3].map(|()| Sandbox::new());
    let _agents = [&a, &b, &c].map(|home| RunningAgent::start(home, &[]));
    federate(&a, &b);
    federate(&a, &c);
    let root = export(&a, "x");
    let (origin, vkey) = (origin(&a), a.ok(&["log", "vkey"]));
    for home in [&b, &c] {
        wait_for_all(home, &a);
        let proof = home.path("proof.txt");
        let proof = proof.to_str().expect("text");
        home.ok(&["log", "prove", &root, "--origin", &origin, "-o", proof]);
        let verified = home.ok(&["log", "verify", proof, "--vkey", &vkey]);
        assert!(verified.contains(&origin), "{verified}");
        let listed_entries = home.ok(&["log", "show", "--origin", &origin]);
        assert!(
            listed_entries.contains(&format!("export  {root}")),
            "{listed_entries}"
        );
        let verified = home.ok(&["log", "verify", &origin, "--vkey", &vkey]);
        assert!(verified.contains("entries are valid"), "{verified}");
    }
    let bundle = b.path("audit.car");
    let bundle = bundle.to_str().expect("text");
    b.ok(&["log", "bundle", bundle, "--origin", &origin]);
    // A new network namespace has no network, not even loopback.
    let audit = |file: &str| {
        let mut command = souverain_tests::skip::unshare("-rn");
        command.arg(program());
        let audited = command
            .args(["log", "verify", file, "--vkey", &vkey])
            .output();
        audited.expect("runs").status.code()
    };
    assert_eq!(audit(bundle), Some(0));
    let mut forged = std::fs::read(bundle).expect("reads");
    let middle = forged.len() / 2;
    forged[middle] ^= 1;
    let path = b.path("forged.car");
    std::fs::write(&path, forged).expect("writes");
    assert_eq!(audit(path.to_str().expect("text")), Some(3));
    // Each node records changes of its federation in its own log.
    for (home, times) in [(&a, 2), (&b, 1), (&c, 1)] {
        let listed_entries = home.ok(&["log", "show"]);
        assert_eq!(
            listed_entries.matches("federation").count(),
            times,
            "{listed_entries}"
        );
    }
}

#[test]
fn returning_node_fetches_missed_entries_from_any_member() {
    let [a, b, c] = [(); 3].map(|()| Sandbox::new());
    let first = RunningAgent::start(&a, &[]);
    let (_b, away) = (RunningAgent::start(&b, &[]), RunningAgent::start(&c, &[]));
    federate(&a, &b);
    federate(&a, &c);
    federate(&b, &c);
    wait_for_all(&c, &a);
    away.stop();
    for name in ["x", "y", "z"] {
        export(&a, name);
    }
    wait_for_all(&b, &a);
    let size = own_log_size(&a);
    // The owner of the log is offline when `c` returns, so `c` gets the log from `b`.
    first.stop();
    let _c = RunningAgent::start(&c, &[]);
    let origin = origin(&a);
    wait_until("the log arrives", || {
        (replica_size(&c, &origin) >= size).then_some(())
    });
    c.ok(&["log", "verify", &origin, "--vkey", &a.ok(&["log", "vkey"])]);
}

#[test]
fn sends_logs_only_to_current_members() {
    let [a, b, c] = [(); 3].map(|()| Sandbox::new());
    let _agents = [&a, &b, &c].map(|home| RunningAgent::start(home, &[]));
    federate(&a, &b);
    // `c` wants to follow the log of `a`, but `a` has not added `c`.
    c.ok(&["peer", "add", &a.ok(&["peer", "invite"])]);
    let origin = origin(&a);
    let stranger = wait_until("they are connected", || {
        let listed = c
            .run(&["peer", "list", "--json"])
            .succeeded()
            .objects()
            .remove(0);
        (listed["connected"] == true).then_some(listed["origin"].clone())
    });
    assert_eq!(stranger, origin.as_str());
    export(&a, "x");
    wait_for_all(&b, &a);
    assert_eq!(replica_size(&c, &origin), 0);
    a.ok(&["peer", "add", &c.ok(&["peer", "invite"])]);
    wait_for_all(&c, &a);
    let peer = c.run(&["agent", "status", "--json"]).succeeded().objects()[0]["peer"].clone();
    a.ok(&["peer", "remove", peer.as_str().expect("a peer")]);
    let before = replica_size(&c, &origin);
    export(&a, "y");
    wait_for_all(&b, &a);
    assert!(
        replica_size(&c, &origin) <= before + 1,
        "but for its own removal"
    );
    a.run(&["peer", "remove", "nobody"])
        .failed(1, "is not a member of the federation");
    a.run(&["peer", "add", &a.ok(&["peer", "invite"])])
        .failed(2, "cannot add this node to its own federation");
}

#[test]
fn all_members_learn_of_a_fork_and_freeze_the_log() {
    let [a, b, c] = [(); 3].map(|()| Sandbox::new());
    let (first, _b, _c) = (
        RunningAgent::start(&a, &[]),
        RunningAgent::start(&b, &[]),
        RunningAgent::start(&c, &[]),
    );
    federate(&a, &b);
    federate(&a, &c);
    federate(&b, &c);
    first.stop();
    copy(&a.home(), &a.path("other"));
    // Append to the first history, and wait until the others have it.
    let again = RunningAgent::start(&a, &[]);
    export(&a, "x");
    wait_for_all(&b, &a);
    wait_for_all(&c, &a);
    again.stop();
    let size = own_log_size(&a);
    // Then append to the second history, with the same key, while no other node can detect it.
    std::fs::rename(a.home(), a.path("one")).expect("renames");
    std::fs::rename(a.path("other"), a.home()).expect("renames");
    let federation = a.home().join("federation.txt");
    std::fs::rename(&federation, a.path("aside")).expect("renames");
    for n in 0.. {
        if own_log_size(&a) > size {
            break;
        }
        export(&a, &format!("other {n}"));
    }
    std::fs::rename(a.path("aside"), &federation).expect("renames");
    let ended = wait_for_exit(a.spawn(&["agent", "run"]));
    ended.failed(3, "the log was forked");
    let (origin, vkey) = (origin(&a), a.ok(&["log", "vkey"]));
    for home in [&b, &c] {
        let listed = wait_until("the proof arrives", || {
            home.objects(&["log", "fork", "--json"]).pop()
        });
        assert_eq!(listed["accuses_log"], true);
        assert_eq!(listed["origin"], origin.as_str());
        let file = listed["file"].as_str().expect("a file");
        let proven = home.ok(&["log", "fork", file, "--vkey", &vkey]);
        assert!(proven.contains("two histories"), "{proven}");
        let members = home.ok(&["peer", "list"]);
        assert!(members.contains("FORKED"), "{members}");
        // The proof is invalid for another key, or if it is incomplete.
        home.run(&["log", "fork", file, "--vkey", &b.ok(&["log", "vkey"])])
            .failed(3, "");
        let mut text = std::fs::read_to_string(file).expect("reads");
        text.truncate(text.len() - 9);
        home.write("cut.txt", text);
        home.run(&["log", "fork", "cut.txt"]).failed(3, "");
    }
    a.run(&["export", "data"]).failed(3, "the log was forked");
    let audited = a.run(&["audit"]).failed(3, "are not signed");
    assert!(
        audited.stdout.contains("log-integrity: the log is forked"),
        "{audited:#?}"
    );
    // `log forget` keeps the fork proof.
    c.ok(&["peer", "remove", &origin]);
    let forgotten = c.run(&["log", "forget", &origin, "--json"]).succeeded();
    assert_eq!(forgotten.objects()[0]["forks"], 1);
    let listed = c.run(&["log", "fork", "--json"]).succeeded().objects();
    let file = listed[0]["file"].as_str().expect("a file");
    c.ok(&["log", "fork", file, "--vkey", &vkey]);
}

#[test]
fn forgets_and_refetches_the_log_of_a_removed_member() {
    let [a, b] = [(); 2].map(|()| Sandbox::new());
    let _agents = [&a, &b].map(|home| RunningAgent::start(home, &[]));
    federate(&a, &b);
    wait_for_all(&a, &b);
    let (origin, genesis) = (origin(&b), origin(&b).replace("souverain/", ""));
    let dir = a.home().join("log").join(&genesis);
    let forget = ["log", "forget", &origin];
    a.run(&forget).failed(1, "a member of the federation");
    let own_origin = souverain_tests::federation::origin(&a);
    a.run(&["log", "forget", &own_origin])
        .failed(2, "this node's own log");
    let invite = b.ok(&["peer", "invite"]);
    a.ok(&["peer", "remove", &origin]);
    let size = replica_size(&a, &origin);
    let forget_with = |args: &[&str]| {
        let ran = a.run(&[&forget[..], args, &["--json"]].concat());
        ran.succeeded().objects().remove(0)
    };
    let tried = forget_with(&["--dry-run"]);
    assert_eq!(
        (&tried["entries"], &tried["removed"]),
        (&size.into(), &false.into())
    );
    assert_eq!(replica_size(&a, &origin), size);
    let done = forget_with(&[]);
    assert_eq!(
        (&done["bytes"], &done["removed"]),
        (&tried["bytes"], &true.into())
    );
    assert!(!dir.exists());
    a.run(&forget).failed(1, "no log of");
    let shown = a.ok(&["log", "show"]);
    assert_eq!(shown.matches("federation").count(), 3, "{shown}");
    a.ok(&["peer", "add", &invite]);
    wait_for_all(&a, &b);
}

#[test]
fn bans_members_that_send_invalid_messages_and_ignores_strangers() {
    let [a, b] = [(); 2].map(|()| Sandbox::new());
    let _agents = [&a, &b].map(|home| RunningAgent::start(home, &[]));
    federate(&a, &b);
    let address = a.ok(&["peer", "invite"]);
    let address = address
        .split(' ')
        .find(|word| word.contains("/tcp/"))
        .expect("TCP");
    let peer = address
        .rsplit('/')
        .next()
        .expect("an id")
        .parse()
        .expect("an id");
    let nonsense = [&9_u32.to_be_bytes()[..], b"nonsense!"].concat();
    let long = u32::MAX.to_be_bytes();

    let stranger = RawPeer::start(|_| Vec::new());
    stranger.dial(address);
    for _ in 0..16 {
        let _ = stranger.send_by(peer, LOG_PROTOCOL, &nonsense);
        let _ = stranger.send_by(peer, LOG_PROTOCOL, &long);
    }
    let member = RawPeer::start(|_| Vec::new());
    let key = LogKey::new(&[5; 32].into());
    let vkey = LogSigner::begin(&key, 5).vkey().to_string();
    a.ok(&["peer", "add", &member.address, &vkey]);
    member.wait_for(|connections| connections > 0);
    wait_until("it is kept out", || {
        for bytes in [&nonsense[..], &long] {
            let _ = member.send_by(peer, LOG_PROTOCOL, bytes);
        }
        (member.connections() == 0).then_some(())
    });
    assert!(stranger.connections() > 0, "what it said was not read");
    export(&a, "x");
    wait_for_all(&b, &a);
}

#[test]
fn members_cosign_as_witnesses_until_a_quorum() {
    let [a, b, c] = [(); 3].map(|()| Sandbox::new());
    let (_a, _b) = (RunningAgent::start(&a, &[]), RunningAgent::start(&b, &[]));
    let away = RunningAgent::start(&c, &[]);
    let witness = |of: &Sandbox| -> String {
        let invite = of.ok(&["peer", "invite"]);
        let mut words = invite.split(' ');
        let key = words.find(|word| word.starts_with("souverain-witness/"));
        key.expect("a key").to_owned()
    };
    let mut policy = format!("log {}\n", a.ok(&["log", "vkey"]));
    for (name, home) in [("b", &b), ("c", &c)] {
        home.ok(&["peer", "add", &a.ok(&["peer", "invite"])]);
        let invite = home.ok(&["peer", "invite"]);
        a.ok(&["peer", "add", &invite, "--role", "witness"]);
        policy.push_str(&format!("witness {name} {}\n", witness(home)));
    }
    for (home, other) in [(&b, &c), (&c, &b)] {
        let invite = other.ok(&["peer", "invite"]);
        home.ok(&["peer", "add", &invite, "--role", "witness"]);
    }
    policy.push_str("group all all b c\nquorum all\n");
    a.write("policy.txt", policy);
    let root = export(&a, "x");
    let cosigned = |of: &Sandbox, origin: &str| {
        wait_until("it is cosigned", || {
            let shown = of.run(&["log", "checkpoint", "--origin", origin]);
            let lines = shown.stdout.matches("\u{2014} souverain-witness/").count();
            (shown.code == Some(0) && lines == 2).then_some(())
        });
    };
    wait_until("it is cosigned", || {
        let shown = a.ok(&["log", "checkpoint"]);
        (shown.matches("\u{2014} souverain-witness/").count() == 2).then_some(())
    });
    let vkey = a.ok(&["log", "vkey"]);
    let policed = ["--policy", "policy.txt", "--vkey", &vkey];
    a.ok(&["log", "prove", &root, "-o", "proof.txt"]);
    a.ok(&[&["log", "verify", "proof.txt"][..], &policed].concat());
    // The other members receive and store the cosignatures.
    let origin = origin(&a);
    cosigned(&b, &origin);
    cosigned(&c, &origin);
    away.stop();
    let root = export(&a, "y");
    wait_until("one cosigns it", || {
        let shown = a.ok(&["log", "checkpoint"]);
        (shown.matches("\u{2014} souverain-witness/").count() == 1).then_some(())
    });
    a.ok(&["log", "prove", &root, "-o", "later.txt"]);
    a.run(&[&["log", "verify", "later.txt"][..], &policed].concat())
        .failed(3, "");
    // The other witness cosigns the log once it is back.
    let _c = RunningAgent::start(&c, &[]);
    wait_until("the other cosigns it too", || {
        let shown = a.ok(&["log", "checkpoint"]);
        (shown.matches("\u{2014} souverain-witness/").count() == 2).then_some(())
    });
}

#[test]
fn flood_of_one_member_does_not_block_others() {
    let [a, b] = [(); 2].map(|()| Sandbox::new());
    let (running, _b) = (RunningAgent::start(&a, &[]), RunningAgent::start(&b, &[]));
    federate(&a, &b);
    let flooder = RawPeer::start(|_| Vec::new());
    let key = LogKey::new(&[6; 32].into());
    let vkey = LogSigner::begin(&key, 6).vkey().to_string();
    a.ok(&["peer", "add", &flooder.address, &vkey]);
    flooder.wait_for(|connections| connections > 0);
    let peer = running.tcp().rsplit('/').next().expect("an id");
    let peer = peer.parse().expect("an id");
    let origin = origin(&a);
    let ask = |id| {
        let frontiers = Message::Frontiers(Frontiers {
            heads: Vec::new(),
            all: true,
            reply: true,
        });
        let request = Message::Request(Request {
            id,
            origin: Origin::new(&origin).expect("an origin"),
            from: 0,
            entries_max: u64::MAX,
        });
        [frontiers, request].map(|message| {
            let message = message.encode();
            let length = u32::try_from(message.len()).expect("short");
            [&length.to_be_bytes()[..], &message].concat()
        })
    };
    let flood: Vec<u8> = (0..20_000).flat_map(ask).flatten().collect();
    let flooding = std::thread::scope(|scope| {
        let flooding = scope.spawn(|| flooder.send_by(peer, LOG_PROTOCOL, &flood));
        export(&a, "x");
        wait_for_all(&b, &a);
        flooding.join().expect("sends")
    });
    assert!(running.memory_kib() < MEMORY_KIB_MAX);
    export(&a, "y");
    wait_for_all(&b, &a);
    drop(flooding);
}
