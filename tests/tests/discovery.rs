//! Peer discovery and reachability in a simulated network: mDNS, AutoNAT, DCUtR.

use std::time::{Duration, Instant};

use serde_json::Value;
use souverain_tests::{
    program::{Random, Sandbox, noise},
    running::RunningAgent,
    wire::{Link, Port, Wire},
};

/// Maximum time that a test waits for anything.
const TIMEOUT: Duration = Duration::from_secs(90);

fn wire(ports: usize) -> Option<Wire> {
    let seed = Random::printed("discovery").below(u64::MAX);
    Wire::start(seed, &vec![Link::delayed(Duration::from_millis(1)); ports])
}

/// Creates a home at a port, with a public snapshot.
fn source(port: Port) -> (Sandbox, String) {
    let home = Sandbox::new().at(port);
    home.write("tree/noise", noise(29, 3 << 20));
    let root = home.ok(&["export", "tree"]);
    home.ok(&["share", &root, "--with", "public"]);
    (home, root)
}

/// Waits until the status of the agent meets the condition.
fn wait(home: &Sandbox, what: &str, is: impl Fn(&Value) -> bool) {
    let began = Instant::now();
    loop {
        let ran = home.run(&["agent", "status", "--json"]).succeeded();
        let status = ran.objects().remove(0);
        if is(&status) {
            return;
        }
        assert!(began.elapsed() < TIMEOUT, "no {what}: {status}");
    }
}

fn connections(status: &Value, peer: &str) -> u64 {
    let mut peers = status["peers"].as_array().expect("a list").iter();
    let peer = peers.find(|found| found["peer"] == peer);
    peer.map_or(0, |peer| peer["connections"].as_u64().expect("a number"))
}

fn id(agent: &RunningAgent) -> &str {
    agent.tcp().rsplit('/').next().expect("an id")
}

#[test]
fn mdns_finds_local_peers_only_if_enabled() {
    let Some(wire) = wire(1) else {
        return;
    };
    // Three nodes share one port: multicast also reaches other programs on the same host.
    let port = wire.port(0);
    let [tcp, quic] = port.listen();
    let listen = ["--listen", &tcp, "--listen", &quic];
    let (source, root) = source(port);
    let server = RunningAgent::start(&source, &[&listen[..], &["--mdns"]].concat());
    let hidden = Sandbox::new().at(wire.port(0));
    let silent = RunningAgent::start(&hidden, &listen);
    let target = Sandbox::new().at(wire.port(0));
    let agent = RunningAgent::start(&target, &[&listen[..], &["--mdns"]].concat());
    wait(&target, "peer", |status| {
        connections(status, id(&server)) > 0
    });
    wait(&target, "silence", |status| {
        connections(status, id(&silent)) == 0
    });
    target.ok(&["pull", &root]);
    target.ok(&["verify", &root, "--keyless"]);
    for running in [server, silent, agent] {
        running.stop();
    }
}

#[test]
fn autonat_confirms_reachable_addresses() {
    let Some(wire) = wire(2) else {
        return;
    };
    let start = |home: &Sandbox, port: Port, args: &[&str]| {
        let [tcp, _] = port.listen();
        RunningAgent::start(home, &[&["--listen", &tcp], args].concat())
    };
    let (one, other) = (
        Sandbox::new().at(wire.port(0)),
        Sandbox::new().at(wire.port(1)),
    );
    let server = start(&one, wire.port(0), &[]);
    let asks = start(&other, wire.port(1), &["--peer", server.tcp()]);
    let own = asks
        .tcp()
        .split("/p2p/")
        .next()
        .expect("an address")
        .to_owned();
    wait(&other, "confirmation", |status| {
        let external = status["external"].as_array().expect("a list");
        external
            .iter()
            .any(|address| address.as_str().is_some_and(|a| a.starts_with(&own)))
    });
    asks.stop();
    server.stop();
}

#[test]
fn relayed_peers_switch_to_a_direct_connection() {
    let Some(wire) = wire(3) else {
        return;
    };
    let listen = |number: usize| wire.port(number).listen()[0].clone();
    let middle = Sandbox::new().at(wire.port(0));
    let relay = RunningAgent::start(&middle, &["--listen", &listen(0), "--relay"]);
    let circuit = format!("{}/p2p-circuit", relay.tcp());
    let (source, root) = source(wire.port(1));
    let server = RunningAgent::start(&source, &["--listen", &circuit, "--listen", &listen(1)]);
    let target = Sandbox::new().at(wire.port(2));
    let through = format!("{circuit}/p2p/{}", id(&server));
    let agent = RunningAgent::start(&target, &["--listen", &listen(2), "--peer", &through]);
    // One connection through the relay, and a direct one.
    wait(&target, "second connection", |status| {
        connections(status, id(&server)) > 1
    });
    relay.stop();
    target.ok(&["pull", &root]);
    target.ok(&["verify", &root, "--keyless"]);
    agent.stop();
    server.stop();
}
