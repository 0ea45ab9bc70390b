//! Recoveries and reports when the records of a holder are incomplete, damaged or cannot be written.

use std::fs;

use holders::{copies::CopyError, holding::PeerError, pull::Scope};
use snapshot::progress::Progress;
use souverain_tests::{federation::wait_until, program::Sandbox};
use store::Store;

use super::{Friend, cid, copy, entries, export, invite, run_later};

#[test]
fn recipient_of_one_snapshot_recovers_only_that_one() {
    let [owner, former, tenant] = [(); 3].map(|()| Sandbox::new());
    let recipients = |of: &Sandbox| of.home().join("recipients.txt");
    let current = fs::read(recipients(&owner)).expect("reads");
    fs::copy(recipients(&former), recipients(&owner)).expect("copies");
    let old = export(&owner, 1, 1000);
    fs::write(recipients(&owner), current).expect("writes");
    let to = recipients(&tenant);
    let shared = owner.ok(&["export", "data", "--to", to.to_str().expect("UTF-8")]);
    let lyon = Friend::of(&owner, "lyon", "1GiB");
    owner.ok(&["copy", &old, &shared, "--to", "lyon"]);
    lyon.assert_recovers(&former, &[&old]);
    lyon.assert_recovers(&tenant, &[&shared]);

    let (recovery, progress) = (lyon.recovery(&tenant).expect("opens"), Progress::default());
    let log = recovery.log(&recovery.owners[0], 0, &progress);
    assert!(log.expect("answers").is_none());
    let store = Store::open(&tenant.home(), "test").expect("opens");
    let other = recovery.fetch(&cid(&old), &Scope::Whole, &store, &progress);
    other.expect_err("is refused");
    lyon.home.ok(&["peer", "drop", "owner", &shared, "--yes"]);
    lyon.recovery(&tenant).expect_err("has left with its copy");
}

#[test]
fn recovery_needs_no_entry_in_the_log_of_the_holder() {
    let owner = Sandbox::new();
    let lyon = Friend::of(&owner, "lyon", "1GiB");
    let root = export(&owner, 1, 1000);
    copy(&owner, &root, "lyon");
    let lock = lyon.home.home().join("log/own/lock");
    fs::remove_file(&lock).expect("removes");
    fs::create_dir(&lock).expect("creates");
    lyon.assert_recovers(&owner, &[&root]);
    fs::remove_dir(&lock).expect("removes");
    assert_eq!(entries(&lyon.home, "recover").len(), 0);

    for _ in 0..34 {
        // Strangers share a limit of requests per second.
        wait_until("the proof is accepted", || lyon.recovery(&owner).ok());
    }
    assert_eq!(entries(&lyon.home, "recover").len(), 31);
}

#[test]
fn log_continues_in_a_home_with_a_bare_relative_name() {
    let owner = Sandbox::new();
    let lyon = Friend::of(&owner, "lyon", "1GiB");
    copy(&owner, &export(&owner, 1, 1000), "lyon");
    let args = format!(
        "--home new recover --from {} -i home/identity.txt --new-home --recovery-key home/log-recovery-1.key",
        lyon.agent.tcp()
    );
    owner.ok(&Vec::from_iter(args.split(' ')));
}

#[test]
fn damaged_store_is_reported_and_healed() {
    let [owner, other] = [(); 2].map(|()| Sandbox::new());
    let mut lyon = Friend::of(&owner, "lyon", "1GiB");
    lyon.home.ok(&[
        "peer",
        "add",
        &invite(&other),
        "--name",
        "zoe",
        "--hold",
        "1GiB",
    ]);
    let root = export(&owner, 1, 1000);
    copy(&owner, &root, "lyon");
    let store = lyon.account().store_directory();
    for loses_index in [false, true] {
        match loses_index {
            true => fs::remove_dir_all(store.join("index")).expect("removes"),
            false => fs::remove_file(store.join("packs/00000000.car")).expect("removes"),
        }
        lyon = lyon.restart(0);
        let status = lyon
            .home
            .run(&["status"])
            .failed(3, "held for owner is damaged");
        assert!(status.stdout.contains("for zoe: 0 snapshots"));
        assert!(lyon.home.ok(&["peer", "list"]).contains("DAMAGED"));
        if loses_index {
            lyon.home.ok(&["peer", "drop", "owner", "--yes"]);
        }
        owner
            .run(&["copy", "test"])
            .failed(3, "they are complete again");
        lyon.home.ok(&["status"]);
        lyon.assert_recovers(&owner, &[&root]);
    }
}

#[test]
fn lost_terms_and_ledgers_are_reported_on_both_sides() {
    let owner = Sandbox::new();
    let lyon = Friend::of(&owner, "lyon", "1GiB");
    copy(&owner, &export(&owner, 1, 1000), "lyon");
    let store = lyon.account().store_directory();
    for name in ["terms.json", "ledger.json"] {
        let path = store.with_file_name(name);
        let content = fs::read(&path).expect("reads");
        let assert_reported = || {
            let status = lyon.home.run(&["status"]).failed(1, name);
            assert!(status.stdout.contains("DAMAGED"));
            let error = lyon.recovery(&owner).expect_err("is damaged");
            assert!(matches!(error, CopyError::Peer(PeerError::DamagedRecords)));
        };
        fs::remove_file(&path).expect("removes");
        assert_reported();
        fs::write(&path, &content[..10]).expect("writes");
        assert_reported();
        fs::write(&path, content).expect("writes");
    }
}

#[test]
fn early_forgetting_releases_nothing_and_warns_the_holder() {
    let owner = Sandbox::new();
    let lyon = Friend::of(&owner, "lyon", "1GiB");
    let root = export(&owner, 1, 1000);
    copy(&owner, &root, "lyon");
    let has_warning = || lyon.home.ok(&["status"]).contains("has forgotten all");
    assert!(!has_warning());
    run_later(60, &owner, &["forget", &root, "--all", "--yes", "--prune"]).succeeded();
    run_later(120, &owner, &["prune"]).succeeded();
    assert_eq!(entries(&owner, "copy.release").len(), 1);
    let status = run_later(120, &owner, &["status"]);
    assert!(!status.stdout.contains("released"), "{status:#?}");
    wait_until("the holder warns", || has_warning().then_some(()));
}
