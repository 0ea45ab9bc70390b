//! Plants a fault for each check that the lab does not cover.

use std::{fs, os::unix::fs::PermissionsExt};

use souverain_tests::{
    federation::export, litewitness::Litewitness, pinning::FakeService, program::Sandbox,
};

use super::{Findings, assert_found_and_fixed, declare, evidence, exported, fix, shell};

#[test]
fn public_snapshot_fails_and_later_cannot_pass() {
    let (sandbox, root) = exported();
    sandbox.ok(&["log", "publish"]);
    Findings::of(&sandbox).one("places-public", "pass");
    sandbox.ok(&["share", &root, "--with", "public"]);
    assert_found_and_fixed(&sandbox, "places-public", &[&root, "log entry"]);
    Findings::of(&sandbox).one("places-public", "not-checked");
}

#[test]
fn finds_pins_and_disks_without_an_identity() {
    let (sandbox, root) = exported();
    let service = FakeService::start("t0ken", &["pinned"]);
    sandbox.write("token", "t0ken\n");
    fs::set_permissions(sandbox.path("token"), PermissionsExt::from_mode(0o600))
        .expect("restricts");
    fs::remove_file(sandbox.home().join("identity.txt")).expect("removes");
    sandbox.ok(&[
        "pin",
        "service",
        "add",
        "cloud",
        &service.url(),
        "--token-file",
        "token",
    ]);
    sandbox.ok(&["pin", "add", &root, "--pin-service", "cloud"]);
    declare(&sandbox, "cloud", "DE", "US");
    let findings = Findings::of(&sandbox);
    assert!(
        evidence(findings.one("places-holders", "fail"))
            .contains(&format!("cloud was asked to pin {root}"))
    );
    fix(&sandbox, findings.one("places-holders", "fail"));
    assert!(service.requests().is_empty());

    fs::create_dir(sandbox.path("it's a disk")).expect("creates");
    sandbox.ok(&["car", "export", &root, "it's a disk/1.car"]);
    sandbox.ok(&["get", &root, "it's a disk/folder"]);
    sandbox.ok(&["export", "data", "--car", "it's a disk/2.car"]);
    assert_found_and_fixed(&sandbox, "places-holders", &["1.car", "2.car", "folder"]);
}

#[test]
fn changed_name_of_a_holder_counts_as_unknown() {
    let (sandbox, root) = exported();
    shell(
        &sandbox,
        &format!("mkdir abroad local; souverain car export {root} abroad/1.car"),
    )
    .succeeded();
    declare(&sandbox, "./local", "FR", "FR");
    shell(&sandbox, "sed -i s/abroad/local/ home/clear-details.jsonl").succeeded();
    assert_eq!(
        Findings::of(&sandbox).one("places-holders", "fail")["subject"],
        "unrecorded"
    );
}

#[test]
fn statement_of_deletion_covers_only_earlier_copies() {
    let (sandbox, root) = exported();
    shell(&sandbox, "mkdir usb").succeeded();
    let _ = sandbox
        .run(&["audit", "deleted", "./usb", "--by", "Keller"])
        .failed(2, "names no copy");
    sandbox.ok(&["car", "export", &root, "usb/1.car"]);
    sandbox.ok(&["audit", "deleted", "./usb", "--by", "Keller"]);
    assert!(
        !Findings::of(&sandbox)
            .failures()
            .contains(&"places-holders")
    );
    sandbox.ok(&["car", "export", &root, "usb/2.car"]);
    let found = evidence(Findings::of(&sandbox).one("places-holders", "fail"));
    assert!(
        found.contains("2.car") && !found.contains("1.car"),
        "{found}"
    );
}

#[test]
fn removed_recipient_gets_no_new_data() {
    let (sandbox, root) = exported();
    let other = shell(&sandbox, "age-keygen | age-keygen -y")
        .succeeded()
        .stdout
        .trim()
        .to_owned();
    sandbox.ok(&["recipients", "add", &root, &other]);
    Findings::of(&sandbox).one("keys-epochs", "pass");
    assert_found_and_fixed(&sandbox, "keys-recipients", &[&other]);
    export(&sandbox, "later");
    Findings::of(&sandbox).one("keys-epochs", "pass");
}

#[test]
fn post_quantum_keys_fail_only_if_they_are_required() {
    let (sandbox, root) = exported();
    Findings::of(&sandbox).one("keys-post-quantum", "not-applicable");
    fs::write(sandbox.home().join("audit.toml"), "post-quantum = true").expect("writes");
    shell(
        &sandbox,
        "souverain --home pq init --post-quantum; cp pq/recipients.txt home/",
    )
    .succeeded();
    assert_found_and_fixed(&sandbox, "keys-post-quantum", &[&root]);
    Findings::of(&sandbox).one("keys-post-quantum", "pass");
}

#[test]
fn everything_expires() {
    let (sandbox, _) = exported();
    let witness = Litewitness::start("witness.example/lite");
    let vkey = sandbox.ok(&["log", "vkey"]);
    witness.add_log(&vkey);
    witness.write_policy(&sandbox.path("policy.txt"), &vkey);
    sandbox.ok(&["log", "policy", "policy.txt"]);
    sandbox.ok(&["verify", "latest", "--sample", "50%"]);
    assert_found_and_fixed(&sandbox, "fresh-verification", &["No snapshot"]);
    assert_found_and_fixed(&sandbox, "fresh-key-backup", &["no test"]);
    sandbox.ok(&["log", "cosign"]);
    sandbox.ok(&[
        "audit",
        "state",
        "law",
        "--by",
        "Keller",
        "--answer",
        "French law",
    ]);
    sandbox.ok(&["subject", "requests", "add", "access", "a@example.org"]);
    let checks = [
        "fresh-export",
        "fresh-verification",
        "fresh-key-backup",
        "fresh-cosignature",
        "subjects-requests",
    ];
    let now = Findings::of(&sandbox);
    assert!(evidence(now.one("statement-law", "stated")).starts_with("French law\nKeller"));
    let later = Findings::parse(&sandbox.run_at("+400d", &["audit", "--json"]));
    assert!(evidence(later.one("statement-law", "not-checked")).contains("expired"));
    for check in checks {
        now.one(check, "pass");
        later.one(check, "fail");
    }
    // Evidence from the future proves nothing.
    Findings::parse(&sandbox.run_at("-2d", &["audit", "--json"])).one("fresh-export", "fail");
}

#[test]
fn stale_export_and_overdue_request_are_fixed() {
    let sandbox = Sandbox::new();
    shell(&sandbox, "mkdir data; echo a > data/a").succeeded();
    let root = sandbox
        .run_at("-2d", &["export", "data", "--mode", "erasable"])
        .succeeded()
        .stdout;
    assert_found_and_fixed(&sandbox, "fresh-export", &[root.trim(), "26 hours"]);
    assert_eq!(sandbox.ok(&["list"]).matches("erasable").count(), 2);
    let script = "sqlite3 app.db \"CREATE TABLE users(id INTEGER PRIMARY KEY, email); INSERT INTO users VALUES (1, 'a@example.org')\"
        souverain export sqlite:app.db; souverain subject requests add access a@example.org --received 2020-01-31";
    shell(&sandbox, script).succeeded();
    assert_found_and_fixed(&sandbox, "subjects-map", &["app.db"]);
    assert_found_and_fixed(&sandbox, "subjects-requests", &["31 January 2020"]);
}

#[test]
fn counts_the_share_that_an_export_left_out() {
    let sandbox = Sandbox::new();
    shell(&sandbox, "mkdir data; touch data/a data/b; printf 'a\\nb\\ngone\\n' > list; souverain export data --files-from list").incomplete();
    let found = evidence(Findings::of(&sandbox).one("portability-completeness", "fail"));
    assert!(
        found.contains(": 3. Missing or incomplete: 1, or 25 %"),
        "{found}"
    );
    fs::write(sandbox.home().join("audit.toml"), "left-out-percent = 25").expect("writes");
    Findings::of(&sandbox).one("portability-completeness", "pass");
}

#[test]
fn identity_stays_unless_its_copy_decrypts_everything() {
    let (sandbox, _) = exported();
    let _ = sandbox
        .run(&["audit", "backup", "home/identity.txt"])
        .failed(2, "is no backup");
    let _ = shell(
        &sandbox,
        "ln home/identity.txt link; souverain audit backup link",
    )
    .failed(2, "is no backup");
    // The copy has only the newer key.
    let script = "mkdir offline; age-keygen -o offline/identity.txt; cat offline/identity.txt >> home/identity.txt
        age-keygen -y offline/identity.txt > home/recipients.txt";
    shell(&sandbox, script).succeeded();
    let findings = Findings::of(&sandbox);
    let command = findings.one("keys-identity", "fail")["fix"][0]
        .as_str()
        .expect("text");
    let _ = shell(
        &sandbox,
        &command.replace("OFFLINE_COPY", "offline/identity.txt"),
    )
    .failed(3, "lacks a key");
    assert!(sandbox.home().join("identity.txt").exists());
}

#[test]
fn finds_keys_under_other_names_and_inside_other_files() {
    let (sandbox, _) = exported();
    let script = "mkdir home/old; mv home/log-recovery-1.key home/old/spare; mv home/identity.txt home/old/key
        (printf 'caf\\351: '; grep AGE- home/old/key) > notes.txt; age-keygen -o unrelated.txt";
    shell(&sandbox, script).succeeded();
    assert_found_and_fixed(&sandbox, "keys-recovery", &["old/spare"]);
    assert_found_and_fixed(&sandbox, "keys-identity", &["old/key", "notes.txt"]);
    assert!(sandbox.path("unrelated.txt").exists());
}

#[test]
fn finds_the_readers_and_the_real_place_of_a_car_file() {
    let (sandbox, _) = exported();
    let other = shell(&sandbox, "age-keygen | age-keygen -y")
        .succeeded()
        .stdout
        .trim()
        .to_owned();
    let script = format!(
        "mkdir -p disks/us; ln -s disks/us link; souverain export data --to {other} --car disks/us/1.car"
    );
    shell(&sandbox, &script).succeeded();
    declare(&sandbox, "./disks", "FR", "FR");
    let place = format!(
        "[[place]]\nname = 'us'\nholders = ['{}']\noperator = 'Big'\ncountry = 'US'\ncontrolled-from = 'US'\n",
        sandbox.path("link").display()
    );
    let file = sandbox.home().join("places.toml");
    fs::write(&file, fs::read_to_string(&file).expect("reads") + &place).expect("writes");
    assert_eq!(
        Findings::of(&sandbox).one("places-holders", "fail")["subject"],
        "us"
    );
    assert_found_and_fixed(&sandbox, "keys-recipients", &[&other, "1.car"]);
}

#[test]
fn failed_drill_stays_until_the_same_data_passes() {
    let (sandbox, older) = exported();
    let newer = export(&sandbox, "later");
    let other = shell(&sandbox, "echo x > tiny; souverain export tiny")
        .succeeded()
        .stdout;
    let _ = sandbox
        .run(&["drill", &newer, "--check", "false"])
        .failed(1, "check");
    sandbox.ok(&["drill", other.trim()]);
    sandbox.ok(&["drill", &older]);
    assert_found_and_fixed(&sandbox, "fresh-drill", &[&newer, "Failed phases: check"]);
    // The drill still counts when its snapshot is forgotten.
    export(&sandbox, "even later");
    sandbox.ok(&["forget", &older, &newer, "--yes"]);
    Findings::of(&sandbox).one("fresh-drill", "pass");
}

#[test]
fn drill_disproves_a_statement_of_deletion() {
    let (sandbox, root) = exported();
    let script = format!("mkdir usb; souverain car export {root} usb/1.car; souverain audit deleted ./usb --by Keller
        cp home/identity.txt key; souverain drill {root} -i key --block home --from usb/1.car");
    shell(&sandbox, &script).succeeded();
    assert!(evidence(Findings::of(&sandbox).one("places-holders", "fail")).contains("1.car"));
}

#[test]
fn plan_works_without_the_identity_and_its_failure_is_found() {
    let sandbox = Sandbox::new();
    shell(
        &sandbox,
        "mkdir data usb; echo a > data/a; souverain plan add nightly data --car usb/copy.car",
    )
    .succeeded();
    assert_found_and_fixed(&sandbox, "keys-identity", &["identity.txt"]);
    sandbox.ok(&["run", "nightly"]);
    shell(
        &sandbox,
        "mv usb gone; ! souverain run nightly; mv gone usb",
    )
    .succeeded();
    assert_found_and_fixed(&sandbox, "fresh-export", &["nightly"]);
}
