//! Signed texts that have passed through an editor or a mail program.

use super::{sandbox, saved, utf16, write};

#[test]
fn proofs_and_checkpoints_pass_in_every_form_unless_they_are_changed() {
    let sandbox = sandbox();
    let cid = sandbox.ok(&["export", "tree"]);
    let key = format!("\u{feff}{}\r", sandbox.ok(&["log", "vkey"]));
    for command in [&["log", "prove", &cid][..], &["log", "checkpoint"]] {
        let text = sandbox.ok(command) + "\n";
        let mailed = format!("\n{}", text.replace('\n', " \n").replace('—', "?"));
        for content in saved(&text).into_iter().chain([mailed.into_bytes()]) {
            write(&sandbox, "signed", content);
            sandbox.ok(&["verify", "signed"]);
            sandbox.ok(&["log", "verify", "signed", "--vkey", &key]);
        }
        // The size of the tree is the only number on a line of its own.
        let size = text.lines().find(|line| line.parse::<u64>().is_ok());
        let size = size.expect("a size");
        let changed = text.replace(&format!("\n{size}\n"), &format!("\n{size}0\n"));
        for content in saved(&changed) {
            write(&sandbox, "signed", content);
            let verified = sandbox.run(&["log", "verify", "signed", "--vkey", &key]);
            assert_eq!(verified.code, Some(3), "{verified:#?}");
        }
    }
}

#[test]
fn results_of_an_audit_pass_in_utf16_unless_they_are_changed() {
    let sandbox = sandbox();
    let _ = sandbox.run(&["audit", "--oscal", "audit.json"]);
    let results = sandbox.read("audit.json");
    write(&sandbox, "audit.json", utf16(&results));
    write(
        &sandbox,
        "audit.json.dsse",
        utf16(&sandbox.read("audit.json.dsse")),
    );
    assert!(
        sandbox
            .ok(&["verify", "audit.json"])
            .starts_with("signed by")
    );
    write(
        &sandbox,
        "audit.json",
        utf16(&results.replace("\"fail\"", "\"pass\"")),
    );
    sandbox
        .run(&["verify", "audit.json"])
        .exited(3, "cannot verify the audit");
}

#[test]
fn witness_policy_is_read_in_every_form() {
    let sandbox = sandbox();
    let key = sandbox.ok(&["log", "vkey"]);
    let policy = format!("# témoins\nlog {key}\nquorum none\n");
    for content in saved(&policy) {
        write(&sandbox, "policy", content);
        sandbox.ok(&["log", "policy", "policy"]);
        assert_eq!(sandbox.read("home/log/policy.txt"), policy);
        sandbox.ok(&["log", "verify", "--policy", "policy"]);
    }
}
