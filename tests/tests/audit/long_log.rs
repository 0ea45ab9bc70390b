//! The audit of a long log verifies only its new entries, and finds the same.

use std::fs;

use protocol::{
    block::{raw_cid, sha256},
    log::entry::Action,
};
use snapshot::home::Home;
use souverain_tests::program::Sandbox;
use tlog::{Event, OwnLog};

use super::{Findings, evidence};

const SESSION: [u8; 16] = *b"\x01\x9b\x7c\x5e\x9d\x08\x7c\xc3\x98\xc4\xdc\x0c\x0c\x07\x39\x8f";
const CACHE: &str = "home/cache/audit";

/// Returns true if the audit has used its cache, and its findings about holders and exports.
fn audit(sandbox: &Sandbox) -> (bool, String) {
    let findings = Findings::of(sandbox);
    let is_continued =
        evidence(findings.one("log-integrity", "pass")).contains("only the new entries");
    let others = findings
        .0
        .iter()
        .filter(|one| one["check"] != "log-integrity");
    (
        is_continued,
        Vec::from_iter(others.map(|one| format!("{} {}", one["title"], evidence(one)))).join("\n"),
    )
}

#[test]
fn cache_keeps_the_findings_and_hides_no_damage() {
    let sandbox = Sandbox::new();
    sandbox.write("files/note", "anvil");
    sandbox.ok(&["export", "files"]);
    let home = Home::open(&sandbox.home()).unwrap();
    let record = |events: &[Event]| {
        OwnLog::new(&home, SESSION)
            .record(tlog::now_ms(), events)
            .unwrap()
    };
    let event = |action, number: u32| Event {
        subject: vec![raw_cid(&sha256(&number.to_be_bytes()))],
        ..Event::success(action)
    };
    let pin = |holder: &str, number| Event {
        details: vec![("holder", holder.to_owned())],
        ..event(Action::PIN, number)
    };
    record(&[pin("early-service", 0)]);
    record(&Vec::from_iter((0..2048).flat_map(|number| {
        [Action::EXPORT, Action::FORGET].map(|action| event(action, number))
    })));
    assert!(!audit(&sandbox).0);
    assert!(sandbox.path(CACHE).metadata().unwrap().len() < 8 << 10);

    record(&[pin("late-service", 1)]);
    let (is_continued, findings) = audit(&sandbox);
    assert!(
        is_continued && findings.contains("early-service") && findings.contains("late-service"),
        "{findings}"
    );
    let replace = |file: &str, old: &[u8]| {
        let mut bytes = fs::read(sandbox.path(file)).unwrap();
        let at = bytes
            .windows(old.len())
            .rposition(|window| window == old)
            .unwrap();
        bytes[at] ^= 1;
        fs::write(sandbox.path(file), bytes).unwrap();
    };
    replace(CACHE, b"early-service");
    assert_eq!(audit(&sandbox), (false, findings));
    sandbox.ok(&["log", "key", "rotate"]);
    assert!(!audit(&sandbox).0);

    for file in ["home/log/own/entries", "home/log/own/tree0"] {
        assert!(audit(&sandbox).0);
        let mut bytes = fs::read(sandbox.path(file)).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        fs::write(sandbox.path(file), &bytes).unwrap();
        sandbox
            .run(&["audit"])
            .exited(3, "cannot use the log as evidence");
        let mut bytes = fs::read(sandbox.path(file)).unwrap();
        bytes[middle] ^= 1;
        fs::write(sandbox.path(file), bytes).unwrap();
    }

    record(&[pin("hidden-service", 2), event(Action::EXPORT, 3)]);
    replace("home/log/own/entries", &sha256(&2_u32.to_be_bytes()));
    sandbox
        .run(&["audit"])
        .exited(3, "cannot use the log as evidence");
}
