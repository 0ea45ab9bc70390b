//! Five nodes in different countries, with four planted faults.

use std::fs;

use souverain_tests::{
    federation::{export, peer, wait_until},
    program::Sandbox,
    running::RunningAgent,
};

use super::{Findings, declare, evidence, fix, shell};

/// This test is slow because it runs three drills and a dozen audits.
#[test]
fn finds_each_planted_fault_once_and_its_command_fixes_it() {
    let [paris, lyon, oslo, berlin, madrid] = [(); 5].map(|()| Sandbox::new());
    let others = [
        ("lyon", "FR", &lyon),
        ("oslo", "NO", &oslo),
        ("berlin", "DE", &berlin),
        ("madrid", "ES", &madrid),
    ];
    let agent = RunningAgent::start(&paris, &[]);
    let _agents = others.map(|(name, country, node)| {
        let agent = RunningAgent::start(node, &[]);
        paris.ok(&["peer", "add", &node.ok(&["peer", "invite"]), "--name", name]);
        declare(&paris, name, country, country);
        agent
    });
    let foreign = export(&berlin, "ledger");
    berlin.ok(&["share", &foreign, "--with", &peer(&paris).to_string()]);
    paris.ok(&["pull", &foreign, "--peer", "berlin"]);
    shell(&paris, "sqlite3 app.db \"CREATE TABLE users(id INTEGER PRIMARY KEY, email TEXT); INSERT INTO users VALUES (1, 'a@example.org')\"").succeeded();
    let root = paris.ok(&["export", "sqlite:app.db"]);
    paris.ok(&["subject", "map", "sqlite:app.db"]);
    paris.ok(&["group", "branches", "--add", "madrid", "--add", "oslo"]);
    paris.ok(&[
        "share", &root, "--with", "lyon", "--with", "oslo", "--with", "branches",
    ]);
    for node in [&lyon, &oslo] {
        node.ok(&["pull", &root, "--peer", agent.tcp()]);
        let id = peer(node).to_string();
        wait_until("the log names the peer", || {
            paris
                .ok(&["--json", "log", "show", "--action", "serve"])
                .contains(&id)
                .then_some(())
        });
    }
    for finding in Findings::of(&paris)
        .0
        .iter()
        .filter(|finding| finding["status"] == "fail")
    {
        fix(&paris, finding);
    }
    let clean = Findings::of(&paris);
    assert_eq!(clean.failures(), [""; 0]);
    let holders = clean
        .0
        .iter()
        .filter(|finding| finding["check"] == "places-holders");
    assert!(
        holders
            .map(|finding| &finding["subject"])
            .eq(["berlin", "home", "lyon", "madrid", "oslo"])
    );

    declare(&paris, "oslo", "NO", "US");
    paris
        .run_at("-100d", &["drill", &root, "-i", "offline/identity.txt"])
        .succeeded();
    fs::create_dir(paris.path(".age")).expect("creates");
    fs::copy(
        paris.path("offline/identity.txt"),
        paris.path(".age/spare.txt"),
    )
    .expect("copies");
    shell(&paris, "sqlite3 app.db 'CREATE TABLE notes(user_id REFERENCES users, text); CREATE TABLE settings(k, v)'").succeeded();

    let mut left = vec![
        "places-holders",
        "fresh-drill",
        "keys-identity",
        "subjects-map",
    ];
    let findings = Findings::of(&paris);
    assert_eq!(findings.failures(), left);
    let moved = evidence(findings.one("places-holders", "fail"));
    let served = format!("oslo ({}) fetched {root} on", peer(&oslo));
    assert!(
        moved.contains(&served) && moved.contains("(log entry ") && moved.contains("not allow US"),
        "{moved}"
    );
    while !left.is_empty() {
        fix(&paris, findings.one(left.remove(0), "fail"));
        assert_eq!(Findings::of(&paris).failures(), left);
    }
    let last = Findings::of(&paris);
    assert!(evidence(last.one("places-holders", "stated")).contains("oslo"));
    assert!(evidence(last.one("fresh-drill", "pass")).contains("Recovery time"));
    last.one("portability-recover", "pass");
    last.one("portability-exit-time", "pass");
}
