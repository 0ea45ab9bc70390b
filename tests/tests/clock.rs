//! Runs the program at other system times.

use std::{fs, process::Command};

use souverain_tests::{
    federation::wait_until,
    program::{CommandOutput, Sandbox},
    relay::Relay,
    running::RunningAgent,
};

/// Returns a command whose clock starts at the beginning of `day`.
fn at(day: &str, sandbox: &Sandbox, args: &[&str]) -> Command {
    sandbox.command_at(&format!("@{day} 00:00:00"), args)
}

fn run_at(day: &str, sandbox: &Sandbox, args: &[&str]) -> String {
    let ran = CommandOutput::of(at(day, sandbox, args).output().expect("runs"));
    assert!(!ran.stderr.contains("LD_PRELOAD"), "{ran:#?}");
    ran.succeeded().stdout.trim_end().to_owned()
}

#[test]
fn works_with_any_system_time_since_1970() {
    for (day, shown) in [("1970-01-02", "1970-01-02"), ("9999-12-31", "9999-12-30")] {
        let [sandbox, other] = [(); 2].map(|()| Sandbox::empty());
        sandbox.write("data", b"data");
        let run = |args: &[&str]| run_at(day, &sandbox, args);
        run(&["init"]);
        let cid = &run(&["export", "data"]);
        let listed = run(&["list"]);
        assert!(listed.starts_with(&format!("{cid}  {shown}")), "{listed}");
        assert!(run(&["log", "show"]).contains(shown), "{day}");
        run(&["verify", cid]);
        run(&["import", cid, "--into", "restored"]);
        run(&["log", "verify"]);
        run(&["log", "archive", "--older-than", "1d"]);
        run(&["share", cid, "--with", "public"]);

        let serve = ["agent", "run", "--gateway", "--http", "127.0.0.1:0"];
        let listen = ["--listen", "/ip4/127.0.0.1/tcp/0"];
        let agent = RunningAgent::run(&mut at(day, &sandbox, &[&serve[..], &listen].concat()));
        run_at(day, &other, &["init"]);
        run_at(day, &other, &["pull", cid, "--peer", agent.tcp()]);
        let third = Sandbox::empty();
        run_at(day, &third, &["init"]);
        run_at(day, &third, &["pull", cid, "--gateway", &agent.url("")]);
        let _ = agent.stop();
        // With the correct time, the log is still valid.
        sandbox.ok(&["log", "verify"]);
    }
}

#[test]
fn commands_refuse_a_clock_before_1970() {
    let (sandbox, empty) = (Sandbox::new(), Sandbox::empty());
    sandbox.write("data", b"data");
    for day in ["1901-12-14", "1969-12-31"] {
        for (sandbox, args) in [
            (&empty, &["init"][..]),
            (&sandbox, &["export", "data"]),
            (&sandbox, &["list"]),
            (&sandbox, &["agent", "run", "--http", "127.0.0.1:0"]),
            (&sandbox, &["serve"]),
        ] {
            let ran = CommandOutput::of(at(day, sandbox, args).output().expect("runs"));
            let ran = ran.failed(1, "the system clock shows a year before 1970");
            ran.failed(1, "correct the system clock");
        }
    }
    empty.ok(&["init"]);
    sandbox.ok(&["export", "data"]);
    sandbox.ok(&["log", "verify"]);
}

#[test]
fn http_servers_refuse_a_clock_after_9999() {
    let sandbox = Sandbox::new();
    for args in [&["agent", "run", "--http", "127.0.0.1:0"][..], &["serve"]] {
        let mut command = at("9999-12-31", &sandbox, args);
        let ran = CommandOutput::of(command.env("FAKETIME", "+8000y").output().expect("runs"));
        let ran = ran.failed(1, "after 9999");
        ran.failed(1, "correct the system clock");
    }
}

#[test]
fn only_tcp_works_while_no_certificate_is_valid() {
    let source = Sandbox::new();
    source.write("data", b"data");
    let cid = &source.ok(&["export", "data"]);
    source.ok(&["share", cid, "--with", "public"]);
    let agent = RunningAgent::start(&source, &[]);
    let quic = agent.addresses.iter().find(|at| at.contains("/quic"));
    let pull = ["pull", cid, "--peer", quic.expect("listens on QUIC")];
    for day in ["1974-12-30", "4096-01-02"] {
        let target = Sandbox::new();
        let ran = CommandOutput::of(at(day, &target, &pull).output().expect("runs"));
        ran.failed(1, "before 1975 or after 4095");
        run_at(day, &target, &["pull", cid, "--peer", agent.tcp()]);
    }
    agent.stop();
}

#[test]
fn relays_make_no_reservations_before_1970() {
    let [relay, server] = [(); 2].map(|()| Sandbox::new());
    let listen = ["agent", "run", "--listen", "/ip4/127.0.0.1/tcp/0"];
    let args = [&listen[..], &["--relay"]].concat();
    let clock = relay.path("clock");
    fs::write(&clock, "@1970-01-02 00:00:00").expect("writes");
    let agent = RunningAgent::run(
        at("1970-01-02", &relay, &args)
            .env_remove("FAKETIME")
            .env("FAKETIME_TIMESTAMP_FILE", &clock)
            .env("FAKETIME_NO_CACHE", "1"),
    );
    relay.write("earlier", "@1969-12-31 00:00:00");
    fs::rename(relay.path("earlier"), &clock).expect("renames");
    let circuit = format!("{}/p2p-circuit", agent.tcp());
    let args = ["agent", "run", "--listen", &circuit];
    let refused = RunningAgent::run(&mut server.command(&args));
    assert!(refused.addresses.is_empty(), "{refused:?}");
    wait_until("the agent warns", || {
        let printed = refused.stderr();
        printed.contains("nobody can reach this node").then_some(())
    });
    let _ = refused.stop();
    let ran = at("1969-12-31", &server, &args).output().expect("runs");
    CommandOutput::of(ran).failed(1, "the system clock shows a year before 1970");
    let printed = agent.stop();
    assert!(!printed.contains("panicked"), "{printed}");
}

#[test]
fn https_servers_are_refused_in_1970() {
    let [sandbox, other] = [(); 2].map(|()| Sandbox::new());
    sandbox.write("data", b"data");
    let cid = &sandbox.ok(&["export", "data"]);
    sandbox.ok(&["share", cid, "--with", "public"]);
    let agent = RunningAgent::start(&sandbox, &["--gateway", "--http", "127.0.0.1:0"]);
    let address = agent.url("").trim_start_matches("http://").parse();
    let relay = Relay::tls(address.expect("an address"));
    let certificate = other.path("ca.pem");
    let trusted = relay.certificate.as_ref().expect("speaks TLS");
    fs::write(&certificate, trusted).expect("writes");

    let gateway = format!("https://localhost:{}", relay.address.port());
    let pull = ["pull", cid, "--gateway", &gateway];
    let run = |mut command: Command| {
        let command = command.env("SSL_CERT_FILE", &certificate);
        CommandOutput::of(command.output().expect("runs"))
    };
    let _ = run(at("1970-01-02", &other, &pull)).failed(1, "certificate not valid yet");
    run(other.command(&pull)).succeeded();
}

#[test]
fn lists_snapshots_in_export_order_despite_clock_changes() {
    let sandbox = Sandbox::new();
    let days = [
        "2031-01-01",
        "1970-01-02",
        "2030-01-01",
        "9999-12-31",
        "2029-01-01",
    ];
    let exported = days.map(|day| {
        sandbox.write("data", day);
        run_at(day, &sandbox, &["export", "data"])
    });
    assert_eq!(sandbox.snapshot_cids(), exported);
}

#[test]
fn portable_snapshot_reuses_nothing_from_an_erasable_one() {
    // An export only trusts the times of files that are older than a few seconds.
    let day = "2100-01-01";
    let sandbox = Sandbox::new();
    sandbox.write("data", b"data");
    let reused_segments = |mode| {
        let mut export = at(day, &sandbox, &["export", "data", "--json", "--mode", mode]);
        let objects = CommandOutput::run(&mut export).succeeded().objects();
        let count = objects
            .iter()
            .find_map(|object| object["segments_reused"].as_u64());
        count.expect("a summary")
    };
    assert_eq!(reused_segments("erasable"), 0);
    assert_ne!(reused_segments("erasable"), 0);
    assert_eq!(reused_segments("portable"), 0);
    assert_eq!(run_at(day, &sandbox, &["dump", "latest", "data"]), "data");
    run_at(day, &sandbox, &["import", "latest", "--into", "restored"]);
    assert_ne!(reused_segments("portable"), 0);
}
