//! Each command compares a bundle or a proof with the logs in its home.

use std::{fs, path::Path};

use delivery::rounds::{Replica, RoundLog};
use protocol::log::entry::Action;
use snapshot::{clock::now_ms, home::Home};
use souverain_tests::program::{Sandbox, of_type};
use tlog::{Event, OwnLog};

use super::{
    ok, operator, run,
    script::{SESSION, Script},
};

/// Calls `work`, and then puts the log of a home back to its earlier state.
fn undone(home: &Path, work: impl FnOnce()) {
    let paths = fs::read_dir(tlog::paths::own_dir(home))
        .expect("lists")
        .map(|file| file.expect("lists").path());
    let files = Vec::from_iter(paths.filter_map(|path| Some((fs::read(&path).ok()?, path))));
    work();
    for (bytes, path) in files {
        fs::write(path, bytes).expect("writes");
    }
}

fn grow(home: &Path, action: &Action, count: usize) {
    let events = vec![Event::success(action.clone()); count];
    OwnLog::new(&Home::open(home).expect("opens"), SESSION)
        .resume(now_ms(), &events)
        .expect("signs");
}

/// Asserts that each command finds the fork by itself, and stores its proof.
#[track_caller]
fn assert_forked(sandbox: &Sandbox, home: &Path, lines: &[&str]) {
    for line in lines {
        run(sandbox, line).failed(3, "is forked");
        let stored = tlog::stored_forks(home).expect("reads");
        assert!(stored[0].accuses_log, "{line}");
        fs::remove_file(&stored[0].path).expect("removes");
    }
}

#[test]
fn other_history_of_a_hosted_log_is_a_fork_and_an_older_bundle_is_none() {
    let operator = operator();
    operator.run_at("-3d", &["run", "nightly"]).succeeded();
    let home = operator.path("tenants/acme");
    let log = |line: &str| ok(&operator, &format!("--home tenants/acme log {line}"));
    let bundle = ["--home", "tenants/acme", "log", "bundle", "old.car"];
    operator.run_at("-71h", &bundle).succeeded();
    undone(&home, || {
        grow(&home, &Action::SHARE, 2);
        log("bundle other.car");
        log("bundle start.car --to 1");
        log("prove 1 -o proof");
    });
    // The home has fewer entries than the bundle, then as many, and then more.
    grow(&home, &Action::EXPORT, 1);
    assert_forked(
        &operator,
        &home,
        &[
            "log deliveries other.car",
            "log show other.car",
            "verify other.car",
        ],
    );
    run(&operator, "log verify start.car").exited(0, "does not show that it continues");
    for _ in 0..2 {
        grow(&home, &Action::EXPORT, 1);
        assert_forked(
            &operator,
            &home,
            &[
                "log verify start.car",
                "--home tenants/acme log verify proof",
                "--home tenants/acme log show proof",
            ],
        );
    }
    run(&operator, "log verify old.car").exited(0, "is older");
    for (home, missing, code) in [("tenants/acme", 0, 4), ("nowhere", 2, 1)] {
        let objects = run(
            &operator,
            &format!("--home {home} log deliveries old.car --until now --json"),
        )
        .exited(code, "")
        .objects();
        assert_eq!(of_type(&objects, "deliveries")[0]["missing"], missing);
    }
}

#[test]
fn other_history_of_the_rounds_is_a_fork_at_a_follower() {
    let mut script = Script::new();
    let home = RoundLog::path_in(&script.sandbox.home());
    ok(&script.sandbox, "log bundle old.car --all-tenants");
    undone(&home, || {
        script.night(24).night(48);
        ok(&script.sandbox, "log bundle other.car --all-tenants");
    });
    grow(&home, &Action::ROUND, 1);
    let sandbox = &script.sandbox;
    assert_forked(sandbox, &home, &["log verify other.car"]);

    ok(sandbox, "--home auditor init");
    let log = RoundLog::open(&sandbox.home())
        .expect("opens")
        .expect("exists");
    let replica = Replica::in_home(&sandbox.path("auditor"), log.origin()).expect("opens");
    replica.exchange(|part| log.answer(&part)).expect("copies");
    let older =
        run(sandbox, "--home auditor log deliveries old.car --until now").exited(4, "is older");
    assert!(older.stdout.contains(" 0 missing"));
    for file in ["other.car", "old.car"] {
        run(sandbox, &format!("--home auditor log deliveries {file}")).failed(3, "is forked");
    }
    assert!(replica.fork().expect("reads").is_some());
}
