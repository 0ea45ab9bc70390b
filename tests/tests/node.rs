//! A node among malicious peers.

use std::{
    net::{Ipv4Addr, SocketAddr},
    sync::{atomic::Ordering, mpsc},
    time::Duration,
};

use bytes::Bytes;
use cid::Cid;
use network::node::PeerId;
use protocol::{
    bitswap::message::{Entry, Payload, Request, WireMessage},
    block::{raw_cid, sha256},
};
use souverain_tests::{
    part,
    peer::{RawPeer, encoded, framed},
    program::{Sandbox, noise, note},
    running::RunningAgent,
};

/// Maximum resident memory of an attacked node, in KiB.
const MEMORY_KIB_MAX: u64 = 256 << 10;
/// Maximum time that a test waits for anything.
const TIMEOUT: Duration = Duration::from_secs(60);

fn source(mib: usize) -> (Sandbox, String) {
    let sandbox = Sandbox::new();
    sandbox.write("tree/noise", noise(7, mib << 20));
    let root = sandbox.ok(&["export", "tree"]);
    sandbox.ok(&["share", &root, "--with", "public"]);
    (sandbox, root)
}

fn payload(bytes: Vec<u8>) -> Payload {
    let bytes = Bytes::from(bytes);
    Payload::new(&raw_cid(&sha256(&bytes)), bytes)
}

fn blocks(payloads: Vec<Payload>) -> Vec<u8> {
    encoded(&WireMessage {
        blocks: payloads,
        ..WireMessage::default()
    })
}

fn want(cids: impl Iterator<Item = Cid>) -> WireMessage {
    let mut message = WireMessage::default();
    message.wantlist.entries = cids
        .map(|cid| Entry {
            cid,
            priority: 1,
            request: Request::Block,
            send_dont_have: true,
        })
        .collect();
    message
}

fn peer_at(address: &str) -> PeerId {
    let id = address.rsplit('/').next().expect("an id");
    id.parse().expect("an id")
}

#[test]
fn drops_and_names_peers_that_send_wrong_blocks() {
    let (honest, root) = source(8);
    let server = RunningAgent::start(&honest, &[]);
    // Answers every request with a wrong block.
    let liar = RawPeer::start(|message| {
        let wanted = message.wantlist.entries.iter();
        let wanted = wanted.filter(|entry| entry.request == Request::Block);
        wanted
            .map(|_| blocks(vec![payload(b"not what you wanted".to_vec())]))
            .collect()
    });
    let alone = Sandbox::new();
    let ran = alone.run(&["pull", &root, "--peer", &liar.address]);
    assert_eq!(ran.code, Some(1), "{ran:?}");
    ran.assert_stderr_has("another block than requested");
    assert_eq!(alone.snapshot_cids(), Vec::<String>::new());

    let both = Sandbox::new();
    let peers = ["--peer", &liar.address, "--peer", server.tcp()];
    let ran = both.run(&[&["pull", &root, "--json"], &peers[..]].concat());
    let report = ran.succeeded().objects().remove(0);
    for share in report["peers"].as_array().expect("a list") {
        let honest = share["peer"] != liar.id.to_string();
        assert_eq!(share["blocks"].as_u64() > Some(0), honest, "{report}");
    }
    both.ok(&["verify", &root, "--keyless"]);
    server.stop();
}

#[test]
fn answers_waiting_peer_once_it_gets_access() {
    let (sandbox, root) = source(1);
    sandbox.ok(&["share", &root, "--without", "all"]);
    let server = RunningAgent::start(&sandbox, &[]);
    let (sender, receiver) = mpsc::sync_channel(16);
    let peer = RawPeer::start(move |message| {
        let lacks = message.presences.iter().map(|presence| presence.have);
        let sends = message.blocks.iter().map(|_| true);
        for has in lacks.chain(sends) {
            // Sending fails only if the test has ended.
            let _ = sender.send(has);
        }
        Vec::new()
    });
    peer.dial(server.tcp());
    let root_cid = root.parse().expect("a CID");
    let wants = encoded(&want([root_cid].into_iter()));
    let _stream = peer.send(peer_at(server.tcp()), &wants);
    assert_eq!(receiver.recv_timeout(TIMEOUT), Ok(false), "DONT_HAVE");
    sandbox.ok(&["share", &root, "--with", "public"]);
    assert_eq!(receiver.recv_timeout(TIMEOUT), Ok(true), "the block");
    server.stop();
}

#[test]
fn hostile_messages_only_close_the_connection() {
    let (sandbox, root) = source(4);
    let server = RunningAgent::start(&sandbox, &[]);
    let node = peer_at(server.tcp());
    let unwanted = blocks(vec![payload(noise(1, 1 << 20))]);
    let cases: [(&str, Vec<u8>); 4] = [
        ("a message that is none", framed(&[0xff; 100])),
        (
            "a length above every limit",
            vec![0xff, 0xff, 0xff, 0xff, 0x7f],
        ),
        ("a block that nobody wanted", framed(&unwanted)),
        (
            "a block that is too large",
            framed(&blocks(vec![payload(vec![0; (2 << 20) + 1])])),
        ),
    ];
    for (what, bytes) in cases {
        note(what);
        let peer = RawPeer::start(|_| Vec::new());
        peer.dial(server.tcp());
        // The node may close the connection before it has received everything.
        let _stream = peer.send_raw(node, &bytes);
        peer.wait_for(|connections| connections == 0);
    }
    let ok = Sandbox::new();
    ok.ok(&["pull", &root, "--peer", server.tcp()]);
    let printed = server.stop();
    assert_eq!(printed.matches("banned a peer").count(), 4, "{printed}");
}

#[test]
fn serves_honest_peers_during_an_attack_within_memory_limit() {
    let mib = part::size(16, 64);
    let (sandbox, root) = source(mib);
    let server = RunningAgent::start(&sandbox, &[]);
    let node = peer_at(server.tcp());
    let time_of_a_pull = || {
        let puller = Sandbox::new();
        let began = std::time::Instant::now();
        puller.ok(&["pull", &root, "--peer", server.tcp()]);
        began.elapsed()
    };
    let calm = time_of_a_pull();

    // Unfinished messages: each stream announces 4 MiB, and sends a single byte.
    let half_open = RawPeer::start(|_| Vec::new());
    half_open.dial(server.tcp());
    let announced = [&framed(&vec![0; 4 << 20])[..4], &[0]].concat();
    let streams: Vec<_> = (0..200)
        .filter_map(|_| half_open.send_raw(node, &announced))
        .collect();
    // A peer that sends endless requests, for existing and missing blocks, and does not read the answers.
    let wanting = RawPeer::start(|_| Vec::new());
    wanting.dial(server.tcp());
    let absent = |n: u32| raw_cid(&sha256(&n.to_be_bytes()));
    for round in 0..20 {
        let cids = (0..10_000).map(|n| absent(round * 10_000 + n));
        let _stream = wanting.send(node, &encoded(&want(cids)));
    }
    let churn = std::thread::spawn({
        let address = server.tcp().to_owned();
        move || {
            let part = address.split("/p2p/").next().expect("an address");
            let port = part.rsplit('/').next().expect("a port").to_owned();
            for _ in 0..1000 {
                drop(std::net::TcpStream::connect(format!("127.0.0.1:{port}")));
            }
        }
    });
    let busy = time_of_a_pull();
    churn.join().expect("ends");
    let memory = server.memory_kib();
    note(format_args!(
        "a pull of {mib} MiB: {calm:?} alone, {busy:?} under attack; {} streams, {memory} KiB",
        streams.len()
    ));
    assert!(memory < MEMORY_KIB_MAX, "{memory} KiB");
    drop(streams);
    server.stop();
}

/// Pulls a snapshot from an honest peer through an agent, while another peer sends messages of 4 MiB without
/// finishing them: their last bytes follow one by one, at intervals of `every`.
fn pulls_while_stalled(streams: usize, every: Duration) {
    let (honest, root) = source(4);
    let server = RunningAgent::start(&honest, &[]);
    let sandbox = Sandbox::new();
    let attacked = RunningAgent::start(&sandbox, &[]);
    let attacker = RawPeer::start(|_| Vec::new());
    attacker.dial(attacked.tcp());
    let given_up = attacker.stall(peer_at(attacked.tcp()), streams, 4 << 20, every);
    sandbox.ok(&["pull", &root, "--peer", server.tcp()]);
    let given_up = given_up.load(Ordering::Relaxed);
    assert_eq!(given_up, 0, "the pull does not wait for the attack to end");
    attacked.stop();
    server.stop();
}

#[test]
fn stalled_large_messages_do_not_block_a_pull() {
    pulls_while_stalled(64, Duration::from_secs(3600));
}

#[test]
fn very_slow_messages_do_not_block_a_pull() {
    pulls_while_stalled(16, Duration::from_secs(20));
}

/// Takes longer than five seconds because a node accepts only 32 connections a second from one address.
#[test]
fn idle_connections_from_one_address_do_not_block_others() {
    let (sandbox, root) = source(1);
    let server = RunningAgent::start(&sandbox, &[]);
    let attackers: Vec<RawPeer> = (0..52).map(|_| RawPeer::start(|_| Vec::new())).collect();
    for (number, attacker) in attackers.iter().enumerate() {
        let every = Duration::from_millis(if number < 24 { 0 } else { 33 });
        attacker.dial_often(server.tcp(), 10, every);
    }
    let idle: usize = attackers.iter().map(RawPeer::connections).sum();
    note(format_args!("{idle} idle connections"));
    let puller = Sandbox::new();
    puller.ok(&["pull", &root, "--peer", server.tcp()]);
    server.stop();
}

/// Opens 32 TCP connections from each of eight addresses, without sending anything.
async fn open_halves(node: SocketAddr) -> Vec<tokio::net::TcpStream> {
    let mut streams = Vec::new();
    for host in (1..=8).flat_map(|host| [host; 32]) {
        let socket = tokio::net::TcpSocket::new_v4().expect("a socket");
        let from = Ipv4Addr::new(127, 0, 1, host);
        socket.bind((from, 0).into()).expect("a loopback address");
        streams.push(socket.connect(node).await.expect("connects"));
    }
    streams
}

#[test]
fn half_open_connections_do_not_block_others() {
    let (honest, root) = source(1);
    let server = RunningAgent::start(&honest, &[]);
    let sandbox = Sandbox::new();
    let attacked = RunningAgent::start(&sandbox, &[]);
    let port = attacked.tcp().split('/').nth(4).expect("a port");
    let node = SocketAddr::from((Ipv4Addr::LOCALHOST, port.parse().expect("a port")));
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let halves = runtime.block_on(open_halves(node));
    let peer = RawPeer::start(|_| Vec::new());
    peer.dial_often(attacked.tcp(), 1, Duration::ZERO);
    assert_eq!(peer.connections(), 1, "a peer connects to the node");
    sandbox.ok(&["pull", &root, "--peer", server.tcp()]);
    drop(halves);
    attacked.stop();
    server.stop();
}
