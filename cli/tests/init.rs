//! `souverain init`: creates a home that only its owner can read.

use std::{fs, os::unix::fs::PermissionsExt};

use crate::souverain::Sandbox;

#[test]
fn prints_peer_and_recipient_but_not_the_identity() {
    let sandbox = Sandbox::empty();
    let ran = sandbox.run(&["init"]).succeeded();
    let lines: Vec<_> = ran.stdout.lines().collect();
    assert!(lines[0].starts_with("peer: 12D3KooW"), "{ran:?}");
    assert!(lines[1].starts_with("recipient: age1"), "{ran:?}");
    assert!(lines[2].starts_with("log: souverain/bafyrei"), "{ran:?}");
    ran.assert_stderr_has("offline");
    let identity = sandbox.home().join("identity.txt");
    let mode = fs::metadata(&identity).expect("made").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    let secret = fs::read_to_string(identity).expect("reads");
    let secret = secret.lines().last().expect("a line");
    assert!(secret.starts_with("AGE-SECRET-KEY-1"));
    assert!(!format!("{ran:?}").contains(secret));
}

#[test]
fn prints_one_json_object() {
    let ran = Sandbox::empty()
        .run(&["init", "--json", "--post-quantum"])
        .succeeded();
    let [made] = &ran.objects()[..] else {
        panic!("{ran:?}")
    };
    assert_eq!(made["type"], "init");
    let recipient = made["recipients"][0].as_str().expect("a recipient");
    assert!(recipient.starts_with("age1pq1"), "{recipient}");
    assert!(ran.stderr.is_empty(), "{ran:?}");
}

#[test]
fn rejects_existing_home() {
    let sandbox = Sandbox::new();
    sandbox
        .run(&["init"])
        .exited(1, "is already initialised\nHint: ");
}

#[test]
fn creates_home_without_identity() {
    let sandbox = Sandbox::empty();
    let other = Sandbox::empty().ok(&["init"]);
    let recipient = other
        .lines()
        .find_map(|line| line.strip_prefix("recipient: "))
        .expect("one");
    let printed = sandbox.ok(&["init", "--recipient-only", "--to", recipient]);
    assert!(printed.contains(recipient), "{printed}");
    assert!(!sandbox.home().join("identity.txt").exists());
}

#[test]
fn rejects_identity_as_recipient_without_repeating_it() {
    let sandbox = Sandbox::empty();
    let secret = "AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX";
    let ran = sandbox
        .run(&["init", "--recipient-only", "--to", secret])
        .exited(2, "Error: ");
    assert!(!ran.stderr.contains(secret), "{ran:?}");
}

#[test]
fn refuses_a_home_inside_another_one() {
    let sandbox = Sandbox::new();
    let inner = sandbox.home().join(".local/share/souverain");
    sandbox
        .run(&["--home", &inner.to_string_lossy(), "init"])
        .exited(1, "would be inside the home");
    assert!(!sandbox.home().join(".local").exists());
}
