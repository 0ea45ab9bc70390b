//! Witnesses of the log of rounds, and gossip among real nodes.

use std::{fs, net::TcpListener};

use delivery::rounds::RoundLog;
use serde_json::Value;
use souverain_tests::{
    federation::{copy, wait_until},
    litewitness::Litewitness,
    loopback,
    program::{Sandbox, of_type},
    running::RunningAgent,
};

use super::{
    replicas::Branch,
    service::{Service, run, sync},
};

/// Returns a service, its subscriber, and the key of its log of rounds.
fn start() -> (Service, Sandbox, String) {
    let service = Service::start();
    service.operator.write("uploads/1/scan.bin", "small");
    let acme = service.acme();
    let key = service.operator.ok(&["log", "vkey", "--all-tenants"]);
    (service, acme, key)
}

fn set_policy(service: &Service, policy: &str) {
    service.operator.write("policy", policy);
    run(&service.operator, "log policy policy --all-tenants").succeeded();
}

/// Returns the key of the node as a witness.
fn follow(node: &Sandbox, arguments: &str) -> String {
    let objects = run(node, &format!("log follow --json {arguments}"))
        .succeeded()
        .objects();
    let key = of_type(&objects, "followed")[0]["witness"]
        .as_str()
        .expect("text")
        .to_owned();
    // Others may know the node by the name or the public key in its invite.
    let invite = node.ok(&["peer", "invite", "--address", "/ip4/127.0.0.1/tcp/1"]);
    assert!(invite.contains("souverain-witness/"), "{invite}");
    assert!(
        key.splitn(3, '+').all(|part| !invite.contains(part)),
        "{key}"
    );
    key
}

fn state(node: &Sandbox) -> Value {
    of_type(&run(node, "status --json").objects(), "witnessed")
        .pop()
        .unwrap_or_default()
}

fn wait_for(nodes: &[&Sandbox], round: u64, member: &str) {
    for node in nodes {
        wait_until(member, || {
            Some(state(node))
                .filter(|log| log["round"].as_u64() >= Some(round) && log[member] == true)
        });
    }
}

#[test]
fn litewitness_cosigns_each_round_and_its_bare_claim_stops_nothing() {
    let (mut service, acme, key) = start();
    let lite = Litewitness::start("witness.example/lite");
    set_policy(
        &service,
        &format!("witness lite {} {}\nquorum lite\n", lite.vkey, lite.url),
    );
    run(&service.operator, "run nightly").exited(0, "not yet witnessed");
    assert_eq!(sync(&acme).len(), 1);
    for node in [&service.operator, &acme] {
        assert!(node.ok(&["status"]).contains("round 1  not yet witnessed"));
    }
    lite.add_log(&key);
    wait_for(&[&service.operator], 1, "witnessed");
    sync(&acme);
    assert_eq!(state(&acme)["witnessed"], true);

    service.server = None;
    service.deliver();
    assert_eq!(state(&service.operator)["witnessed_size"], 3);
    run(&service.operator, "log cosign --all-tenants").succeeded();

    let other = Branch::of(&service.operator);
    other.grow(2);
    let home = other.log.path().to_str().expect("text");
    service.operator.ok(&["--home", home, "log", "cosign"]);
    for claim in ["has cosigned 5 entries", "5 other entries"] {
        run(&service.operator, "run nightly").exited(0, claim);
    }
    run(&service.operator, "log cosign --all-tenants").failed(3, "not enough cosignatures");
    assert!(
        service
            .operator
            .ok(&["status"])
            .contains("round 4  not yet witnessed")
    );
    assert_eq!(state(&service.operator)["witnessed_size"], 3);
}

#[test]
fn nodes_witness_rounds_and_all_get_the_proof_of_a_fork() {
    let (service, acme, key) = start();
    let [witness, auditor, deceived] = [(); 3].map(|()| Sandbox::new());
    let listening = follow(&witness, &key);
    let dialing = follow(
        &auditor,
        &format!("{key} --peer {}", service.server().url("")),
    );
    let agents = [&witness, &auditor].map(|node| RunningAgent::start(node, &[]));
    set_policy(
        &service,
        &format!(
            "witness a {listening} {}\nwitness b {dialing}\ngroup both all a b\nquorum both\n",
            agents[0].tcp()
        ),
    );
    service.deliver();
    sync(&acme);
    let tenant = RunningAgent::start(&acme, &[]);
    let all = [&service.operator, &acme, &witness, &auditor];
    wait_for(&all, 1, "witnessed");
    let other = Branch::of(&service.operator);
    service.deliver();
    wait_for(&all, 2, "witnessed");

    // The tenant has not chosen to meet others, and its own log is never on offer.
    run(
        &deceived,
        &format!("log follow {key} --peer {}", tenant.tcp()),
    )
    .failed(1, "does not offer this log");
    let private = acme.ok(&["log", "vkey", "--origin", "acme"]);
    run(&acme, &format!("log follow {private}")).failed(1, "not a log of rounds");

    run(&service.operator, "log bundle all.car --all-tenants").succeeded();
    let audit = format!(
        "log deliveries {}",
        service.operator.path("all.car").display()
    );
    other.grow(1);
    other.shown_to(&deceived);
    run(&deceived, "sync").failed(3, "is forked");
    wait_for(&all, 2, "forked");
    for node in all {
        assert!(node.ok(&["log", "fork"]).contains("against the log"));
        run(node, "status").failed(1, "is forked");
        assert_eq!(node.ok(&["peer", "list"]), "");
    }
    wait_until("the agent alerts", || {
        agents[1].stderr().contains("is forked").then_some(())
    });

    run(&service.operator, "run nightly").exited(0, "a new one begins");
    run(&acme, "sync").failed(3, "is forked");
    for node in [&acme, &witness, &auditor] {
        node.ok(&["log", "forget", other.log.origin()]);
        assert!(node.ok(&["log", "fork"]).contains("against the log"));
        run(node, &audit).failed(3, "is forked");
    }
    for node in all {
        run(node, "status").succeeded();
    }
}

#[test]
fn restored_server_asks_its_witness_and_a_tenant_compares_over_http() {
    let (mut service, acme, key) = start();
    let witness = Sandbox::new();
    let cosigner = follow(&witness, &key);
    let agent = RunningAgent::start(&witness, &["--http", "127.0.0.1:0"]);
    let at = |address: &str| format!("witness w {cosigner} {address}\nquorum w\n");
    set_policy(&service, &at(agent.tcp()));
    service.deliver();
    sync(&acme);
    service.server = None;

    let operator = &service.operator;
    let rounds = RoundLog::path_in(&operator.home());
    copy(&rounds, &operator.path("backup"));
    set_policy(&service, &at(&agent.url("/witness")));
    let other = Branch::of(operator);
    set_policy(&service, &at(agent.tcp()));
    service.deliver();
    for lost in [&rounds, &operator.path("tenants/.rounds")] {
        fs::remove_dir_all(lost).expect("removes");
    }
    copy(&operator.path("backup"), &rounds);
    service.deliver();
    assert!(operator.ok(&["status"]).contains("round 3  witnessed"));
    assert_eq!(witness.ok(&["log", "fork"]), "");

    other.grow(3);
    other.shown_to(&acme);
    run(&acme, "log follow acme").failed(3, "is forked");
}

#[test]
fn silent_witness_fails_no_plan_and_a_tenant_cosigns_when_it_syncs() {
    let (service, acme, _) = start();
    let silent = TcpListener::bind("127.0.0.1:0").expect("binds");
    let cosigner = follow(&acme, "acme");
    let at = |address: String| format!("witness w {cosigner} http://{address}\nquorum w\n");
    set_policy(
        &service,
        &at(silent.local_addr().expect("is bound").to_string()),
    );
    run(&service.operator, "run nightly").exited(0, "did not answer in time");
    set_policy(&service, &at(loopback::closed().to_string()));
    assert_eq!(sync(&acme).len(), 1);
    assert_eq!(state(&service.operator)["witnessed"], true);
    run(&acme, "log follow souverain/x+1").failed(2, "mistyped");
}

#[test]
fn server_alerts_on_a_fork_of_its_own_rounds() {
    let (mut service, acme, _) = start();
    let other = Branch::of(&service.operator);
    other.grow(1);
    service.deliver();
    service.server = None;
    let own = RoundLog::open(&service.operator.home())
        .expect("opens")
        .expect("exists");
    other
        .shown_to(&acme)
        .exchange(|part| own.answer(&part))
        .expect("exchanges");
    let file = service.operator.path("alerts");
    let channel = format!(
        "alerts.file = {{ type = 'command', run = ['tee', '-a', '{}'] }}",
        file.display()
    );
    service.operator.write("home/serve.toml", channel);
    service.restart();
    wait_until("the alert", || {
        fs::read_to_string(&file)
            .ok()
            .filter(|text| text.contains("log of rounds is forked"))
    });
}
