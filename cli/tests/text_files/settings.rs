//! Files in TOML, and other settings.

use std::fs;

use souverain_tests::loopback;

use super::{sandbox, saved, utf16, write};

#[test]
fn plans_are_read_and_edited_in_every_form() {
    let sandbox = sandbox();
    let tree = sandbox.path("tree");
    let plans = format!("# données\n[night]\nsources = [{tree:?}]\n");
    for content in saved(&plans) {
        write(&sandbox, "home/plans.toml", content);
        sandbox.ok(&["plan", "add", "day", "tree"]);
        let edited = sandbox.read("home/plans.toml");
        assert!(
            edited.starts_with(&plans) && edited.contains("[day]"),
            "{edited}"
        );
    }
    for content in saved(&format!("{plans}\nsource = 1\n")) {
        write(&sandbox, "home/plans.toml", content);
        sandbox.run(&["plan", "check"]).exited(2, "line 5");
    }
}

#[test]
fn places_and_settings_of_the_audit_are_read_in_utf16() {
    let sandbox = sandbox();
    write(
        &sandbox,
        "home/places.toml",
        utf16("# déclaré\nallowed = [\"FR\"]\n"),
    );
    let place = "audit place home --operator Us --country FR --controlled-from FR";
    sandbox.ok(&Vec::from_iter(place.split(' ')));
    let edited = sandbox.read("home/places.toml");
    assert!(
        edited.starts_with("# déclaré\nallowed = [\"FR\"]\n"),
        "{edited}"
    );
    write(
        &sandbox,
        "home/audit.toml",
        utf16("\nleft-out-percent = 101\n"),
    );
    sandbox.run(&["audit"]).exited(1, "must be from 0 to 100");
}

#[test]
fn rules_are_read_in_every_form() {
    let sandbox = sandbox();
    write(
        &sandbox,
        "people.jsonl",
        "{\"id\":1,\"email\":\"ada@example.org\"}\n",
    );
    let rules = sandbox.ok(&["anonymize", "jsonl:people.jsonl", "--draft"]) + "\n";
    for content in saved(&rules) {
        write(&sandbox, "rules.toml", content);
        let cid = sandbox.ok(&["anonymize", "jsonl:people.jsonl", "--rules", "rules.toml"]);
        let dumped = sandbox.ok(&["dump", &cid, "people", "--format", "jsonl"]);
        assert!(dumped.contains('@') && !dumped.contains("ada@"), "{dumped}");
    }
}

#[test]
fn settings_of_the_server_are_read_in_utf16() {
    let sandbox = sandbox();
    fs::create_dir(sandbox.path("server")).expect("creates");
    write(&sandbox, "serve.toml", utf16("# réglages\n\nlisten = 1\n"));
    let check = sandbox.run(&[
        "serve",
        "check",
        "--tenants",
        "server",
        "--config",
        "serve.toml",
    ]);
    check.assert_stderr_has("serve.toml, line 3");
}

#[test]
fn invites_and_the_federation_survive_an_editor() {
    let (sandbox, other) = (sandbox(), sandbox());
    let invite = other.ok(&["peer", "invite", "--address", &loopback::closed_multiaddr()]);
    sandbox.ok(&[
        "peer",
        "add",
        &format!("\u{feff}{invite}\r"),
        "--name",
        "other",
    ]);
    let peers = sandbox.ok(&["peer", "list"]);
    let federation = sandbox.read("home/federation.txt");
    write(&sandbox, "home/federation.txt", utf16(&federation));
    assert_eq!(sandbox.ok(&["peer", "list"]), peers);
}
