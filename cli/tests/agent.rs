//! `souverain agent`: starts, prints its addresses, reports its status, and stops cleanly.

use std::{
    os::unix::{fs::PermissionsExt, net::UnixStream},
    time::{Duration, Instant},
};

use crate::souverain::{RunningAgent, Sandbox, noise, write_tree};
use serde_json::Value;
use souverain_tests::loopback::Trap;

fn status(sandbox: &Sandbox) -> Value {
    let ran = sandbox.run(&["agent", "status", "--json"]).succeeded();
    ran.objects().remove(0)
}

/// Queries the status until it meets the condition. Fails after 30 seconds.
fn wait_until(sandbox: &Sandbox, expected: impl Fn(&Value) -> bool) -> Value {
    let began = std::time::Instant::now();
    loop {
        let found = status(sandbox);
        if expected(&found) {
            return found;
        }
        assert!(began.elapsed() < Duration::from_secs(30), "{found}");
    }
}

fn homes(count: usize) -> Vec<Sandbox> {
    (0..count).map(|_| Sandbox::new()).collect()
}

#[test]
fn listens_on_loopback_and_stops_on_sigterm() {
    let home = &homes(1)[0];
    for signal in ["-TERM", "-INT"] {
        let agent = RunningAgent::start(home, &[]);
        assert_eq!(agent.addresses.len(), 2);
        let peer = status(home)["peer"].as_str().expect("a peer").to_owned();
        for address in [agent.tcp(), agent.quic()] {
            assert!(address.starts_with("/ip4/127.0.0.1/"), "{address}");
            assert!(address.ends_with(&format!("/p2p/{peer}")), "{address}");
        }
        let mode = |file| {
            let metadata = std::fs::metadata(home.home().join(file)).expect("it is there");
            metadata.permissions().mode() & 0o777
        };
        assert_eq!((mode("agent.sock"), mode("agent.lock")), (0o600, 0o600));
        agent.signal(signal);
        let output = agent.wait().succeeded();
        assert_eq!((&*output.stdout, &*output.stderr), ("", ""));
        assert!(!home.home().join("agent.sock").exists());
        home.run(&["agent", "status"])
            .exited(1, "no agent is running on this home");
    }
}

#[test]
fn http_server_has_no_gateway_without_the_option() {
    let home = &homes(1)[0];
    assert_eq!(RunningAgent::start(home, &[]).http, None);
    let status = |agent: &RunningAgent| {
        use std::io::{Read, Write};
        let url = agent.http.as_deref().expect("it serves");
        let address = url.strip_prefix("http://").expect("plain HTTP");
        assert!(address.starts_with("127.0.0.1:"), "{address}");
        let mut stream = std::net::TcpStream::connect(address).expect("connects");
        let request =
            "GET /ipfs/bafkqaaa?format=raw HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n";
        stream.write_all(request.as_bytes()).expect("writes");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).expect("reads");
        answer
            .split(' ')
            .nth(1)
            .map(str::to_owned)
            .expect("a status")
    };
    let agent = RunningAgent::start(home, &["--http", "0"]);
    assert_eq!(status(&agent), "404");
    agent.stop();
    let agent = RunningAgent::start(home, &["--http", "127.0.0.1:0", "--gateway"]);
    assert_eq!(status(&agent), "200");
    let taken = agent.http.clone().expect("it serves");
    let taken = taken.strip_prefix("http://").expect("plain HTTP");
    let other = &homes(1)[0];
    other
        .run(&["agent", "run", "--http", taken])
        .exited(1, &format!("cannot listen on {taken}"));
    agent.stop();
    other
        .run(&["agent", "run", "--gateway"])
        .exited(2, "--http");
    other
        .run(&["agent", "run", "--http", "localhost:0"])
        .exited(2, "invalid address");
}

#[test]
fn silent_connections_do_not_delay_commands() {
    let home = &homes(1)[0];
    let agent = RunningAgent::start(home, &[]);
    let socket = home.home().join("agent.sock");
    let connect = |_| UnixStream::connect(&socket).expect("connects");
    let _silent: Vec<UnixStream> = (0..200).map(connect).collect();
    let began = Instant::now();
    status(home);
    // The agent closes a connection without a request after 10 s, so the status command did not wait for that.
    assert!(began.elapsed() < Duration::from_secs(5));
    agent.stop();
}

#[test]
fn rejects_second_agent_on_one_home() {
    let home = &homes(1)[0];
    let agent = RunningAgent::start(home, &[]);
    home.run(&["agent", "run"]).exited(
        1,
        "another command already runs the node of this home (process ",
    );
    agent.signal("-KILL");
    agent.wait();
    // The files of a killed agent do not prevent a new one from starting.
    assert!(home.home().join("agent.sock").exists());
    home.run(&["agent", "status"])
        .exited(1, "no agent is running on this home");
    RunningAgent::start(home, &[]).stop();
}

#[test]
fn nodes_connect_and_reconnect_over_tcp_and_quic() {
    let homes = homes(2);
    let server = RunningAgent::start(&homes[0], &["--listen", "/ip4/127.0.0.1/tcp/0"]);
    let tcp = server.tcp().to_owned();
    let client = RunningAgent::start(&homes[1], &["--peer", &tcp]);
    let is_connected = |s: &Value| {
        let peer = &s["peers"][0];
        peer["rtt_us"].is_u64() && peer["agent"].is_string()
    };
    let seen = wait_until(&homes[1], is_connected);
    let peer = &seen["peers"][0];
    assert!(tcp.ends_with(peer["peer"].as_str().expect("a peer")));
    assert_eq!(peer["inbound"], false);
    assert!(
        peer["agent"]
            .as_str()
            .expect("a name")
            .starts_with("souverain/")
    );
    assert!(seen["bytes_received"].as_u64() > Some(0) && seen["bytes_sent"].as_u64() > Some(0));
    assert_eq!(
        wait_until(&homes[0], is_connected)["peers"][0]["inbound"],
        true
    );
    let text = homes[1].ok(&["agent", "status"]);
    assert!(text.contains("peers      1\n"), "{text}");

    // Use the same port again, so that the client can reconnect.
    server.stop();
    wait_until(&homes[1], |s| s["peers"] == Value::Array(vec![]));
    let port = tcp.split("/p2p/").next().expect("an address");
    let server = RunningAgent::start(&homes[0], &["--listen", port]);
    wait_until(&homes[1], is_connected);
    client.stop();
    server.stop();

    let server = RunningAgent::start(&homes[0], &[]);
    let client = RunningAgent::start(&homes[1], &["--peer", server.quic()]);
    let seen = wait_until(&homes[1], is_connected);
    let address = seen["peers"][0]["address"].as_str().expect("an address");
    assert!(address.contains("/quic-v1"), "{address}");
    client.stop();
    server.stop();
}

#[test]
fn private_network_rejects_nodes_without_its_key() {
    let homes = homes(3);
    let key = |digit: &str| format!("/key/swarm/psk/1.0.0/\n/base16/\n{}\n", digit.repeat(64));
    for (home, digit) in homes.iter().zip(["5", "5", "6"]) {
        home.write("swarm.key", key(digit));
    }
    let with_key = &["--swarm-key", "swarm.key"][..];
    let server = RunningAgent::start(&homes[0], with_key);
    assert_eq!(server.addresses.len(), 1, "there is no QUIC");
    let address = ["--peer", server.tcp()];
    let stranger = RunningAgent::start(&homes[2], &[with_key, &address].concat());
    let member = RunningAgent::start(&homes[1], &[with_key, &address].concat());
    let connected = |s: &Value| s["peers"][0]["rtt_us"].is_u64();
    wait_until(&homes[1], connected);
    assert_eq!(status(&homes[0])["peers"].as_array().map(Vec::len), Some(1));
    assert_eq!(status(&homes[2])["peers"], Value::Array(vec![]));
    for agent in [member, stranger, server] {
        agent.stop();
    }

    let quic = ["--listen", "/ip4/127.0.0.1/udp/0/quic-v1"];
    homes[0]
        .run(&[&["agent", "run"], with_key, &quic].concat())
        .exited(1, "private networks do not support QUIC");
    std::fs::write(homes[0].path("swarm.key"), "5555").expect("writes");
    homes[0]
        .run(&[&["agent", "run"], with_key].concat())
        .exited(1, "cannot use the swarm key swarm.key");
}

#[test]
fn prints_listening_addresses_as_json() {
    let home = &homes(1)[0];
    let mut child = home
        .command(&["agent", "run", "--json", "--dht", "off"])
        .stdout(std::process::Stdio::piped())
        .spawn()
        .expect("starts");
    let stdout = std::io::BufReader::new(child.stdout.take().expect("piped"));
    let mut kinds = Vec::new();
    for line in std::io::BufRead::lines(stdout) {
        let object: Value = serde_json::from_str(&line.expect("reads")).expect("an object");
        assert_eq!(object["v"], 1);
        kinds.push(object["type"].as_str().expect("a type").to_owned());
        if object["type"] == "ready" {
            assert_eq!(object["pid"], child.id());
            child.kill().expect("it runs");
        }
    }
    child.wait().expect("ends");
    assert_eq!(kinds, ["listening", "listening", "ready"]);
}

#[test]
fn rejects_invalid_addresses() {
    let home = &homes(1)[0];
    let trap = Trap::start();
    let taken = format!("/ip4/127.0.0.1/tcp/{}", trap.address.port());
    for (args, code, text) in [
        (["--listen", &trap.address.to_string()], 2, "invalid value"),
        (["--listen", &taken], 1, &taken),
        (["--peer", &taken], 1, "does not end with a peer id"),
    ] {
        let ran = home.run(&[&["agent", "run"], &args[..]].concat());
        assert!(ran.stderr.contains("Hint: ") || code == 2, "{ran:?}");
        let is_empty_cause = |line: &str| line.trim() == "1:";
        assert!(!ran.stderr.lines().any(is_empty_cause), "{ran:?}");
        ran.exited(code, text);
    }
    trap.assert_unused();
}

#[test]
fn commands_work_while_the_agent_runs() {
    let home = &homes(1)[0];
    let agent = RunningAgent::start(home, &[]);
    write_tree(&home.path("tree"));
    let root = home.ok(&["export", "tree"]);
    assert!(home.ok(&["list"]).starts_with(&root));
    home.ok(&["verify", &root]);
    home.ok(&["import", &root, "--into", "back"]);
    home.ok(&["car", "export", &root, "file.car"]);
    let imported = home.ok(&["car", "import", "file.car"]);
    assert_eq!(imported, root);
    assert_eq!(status(home)["peers"], Value::Array(vec![]));
    agent.stop();
    assert!(home.ok(&["list"]).starts_with(&root));
}

/// Returns the id of the process that holds the store, once it has the expected purpose.
fn holder(home: &Sandbox, purpose: &str) -> String {
    let began = std::time::Instant::now();
    loop {
        let text = std::fs::read_to_string(home.home().join("lock")).unwrap_or_default();
        if let Some(pid) = text.trim_end().strip_suffix(purpose) {
            return pid.trim().to_owned();
        }
        assert!(began.elapsed() < Duration::from_secs(30), "{text:?}");
        std::thread::sleep(Duration::from_millis(1));
    }
}

#[test]
fn ten_concurrent_commands_do_not_block_each_other() {
    let home = &homes(1)[0];
    let agent = RunningAgent::start(home, &[]);
    write_tree(&home.path("tree"));
    let root = home.ok(&["export", "tree"]);
    home.write("tree/three.txt", "three\n");
    let car = |n: usize| format!("{n}.car");
    let cars: Vec<String> = (0..4).map(car).collect();
    let mut all: Vec<Vec<&str>> = vec![vec!["export", "tree"]];
    all.extend(cars.iter().map(|file| vec!["car", "export", &root, file]));
    all.extend((0..3).map(|_| vec!["verify", &root]));
    all.extend((0..2).map(|_| vec!["list"]));
    std::thread::scope(|scope| {
        let running: Vec<_> = all
            .iter()
            .map(|args| scope.spawn(|| home.ok(args)))
            .collect();
        for verb in running {
            verb.join().expect("it works");
        }
    });
    assert_eq!(home.ok(&["list"]).lines().count(), 2);
    // Concurrent exports wait for each other.
    let exports: Vec<_> = std::thread::scope(|scope| {
        let running: Vec<_> = (0..10)
            .map(|_| scope.spawn(|| home.run(&["export", "tree"])))
            .collect();
        running
            .into_iter()
            .map(|e| e.join().expect("ends"))
            .collect()
    });
    for ran in exports {
        ran.succeeded();
    }
    home.ok(&["verify", &root]);
    agent.stop();
}

#[test]
fn killed_agent_or_command_damages_neither_the_other_nor_the_store() {
    let home = &homes(1)[0];
    write_tree(&home.path("tree"));
    let first = home.ok(&["export", "tree"]);
    // Large enough that the export is still running when the test checks it.
    home.write("large/file", noise(64 << 20));
    let export = || {
        home.command(&["export", "large"])
            .stdout(std::process::Stdio::piped())
            .spawn()
            .expect("starts")
    };
    let agent = RunningAgent::start(home, &[]);
    let mut killed = export();
    assert_eq!(holder(home, "export"), killed.id().to_string());
    assert!(home.ok(&["list"]).starts_with(&first));
    killed.kill().expect("it runs");
    killed.wait().expect("ends");
    assert!(status(home)["uptime_s"].is_u64());
    home.ok(&["verify", &first]);

    let export = export();
    assert_eq!(holder(home, "export"), export.id().to_string());
    agent.signal("-KILL");
    agent.wait();
    assert!(home.ok(&["list"]).starts_with(&first));
    let output = export.wait_with_output().expect("ends");
    assert!(output.status.success(), "{output:?}");
    let root = String::from_utf8(output.stdout).expect("a CID");
    home.ok(&["verify", root.trim_end()]);
    let agent = RunningAgent::start(home, &[]);
    home.write("tree/three.txt", "three\n");
    let second = home.ok(&["export", "tree"]);
    home.ok(&["verify", &second]);
    agent.stop();
}

/// Exports 4 MiB that cannot be compressed, and makes the snapshot public.
fn shared_noise(home: &Sandbox) -> String {
    let noise: Vec<u8> = (0..1u32 << 20)
        .flat_map(|n| (n.wrapping_mul(0x9E37_79B9) ^ n >> 7).to_le_bytes())
        .collect();
    home.write("noise", noise);
    let root = home.ok(&["export", "noise"]);
    home.ok(&["share", &root, "--with", "public"]);
    root
}

#[test]
fn limits_upload_and_rejects_invalid_limits() {
    let [source, target] = &homes(2)[..] else {
        unreachable!("two were asked for");
    };
    let root = shared_noise(source);
    let agent = RunningAgent::start(source, &["--limit-upload", "1MiB"]);
    let started = Instant::now();
    target.ok(&["pull", &root, "--peer", agent.tcp()]);
    // 4 MiB at 1 MiB/s, minus one message that may be sent early.
    let took = started.elapsed();
    assert!(took > Duration::from_secs(2), "{took:?}");
    agent.stop();
    for bad in ["fast", "25:00-26:00=1M"] {
        source
            .run(&["agent", "run", "--limit-upload", bad])
            .exited(2, "Error: invalid value");
    }
}

#[test]
fn node_waits_for_its_relay_at_the_start_and_after_a_restart() {
    let [relay, source, target] = [(); 3].map(|()| Sandbox::new());
    let root = shared_noise(&source);
    let first = RunningAgent::start(&relay, &["--relay"]);
    let circuit = format!("{}/p2p-circuit", first.tcp());
    let (address, _) = circuit.split_once("/p2p/").expect("a peer id");
    first.stop();
    let server = RunningAgent::start(&source, &["--listen", &circuit]);
    for is_last in [false, true] {
        wait_until(&source, |status| status["listening"][0].is_null());
        let relay = RunningAgent::start(&relay, &["--relay", "--listen", address]);
        let status = wait_until(&source, |status| status["listening"][0].is_string());
        if is_last {
            target.ok(&[
                "pull",
                &root,
                "--peer",
                status["listening"][0].as_str().expect("text"),
            ]);
        }
        relay.stop();
    }
    server.stop();
}

#[test]
fn relay_connects_nodes_that_cannot_reach_each_other() {
    let [relay, source, target] = &homes(3)[..] else {
        unreachable!("three were asked for");
    };
    let root = shared_noise(source);
    let relay = RunningAgent::start(relay, &["--relay"]);
    // The server listens only through the relay, so there is no other path.
    let circuit = format!("{}/p2p-circuit", relay.tcp());
    let server = RunningAgent::start(source, &["--listen", &circuit]);
    target.ok(&["pull", &root, "--peer", server.tcp()]);
    target.ok(&["verify", &root, "--keyless"]);
    server.stop();
    relay.stop();
}
