//! The root over all tenants, as a subscriber checks it.

use std::fs;

use delivery::rounds::{RoundLog, reading};
use souverain_tests::{
    child,
    program::{CommandOutput, Sandbox},
};
use tlog::{hosted, now_ms};

use super::{
    liar::{Lie, sign_round},
    service::{Service, notes, run},
};

/// Returns a service with small deliveries, and a node that has the first.
fn after_first_night() -> (Service, Sandbox) {
    let service = Service::start();
    service.operator.write("uploads/1/scan.bin", "small");
    let acme = service.acme();
    service.deliver();
    assert_eq!(checked_round(&acme), Some(1));
    (service, acme)
}

fn checked_round(node: &Sandbox) -> Option<u64> {
    let synced = run(node, "sync").succeeded();
    assert!(!synced.stderr.contains("Warning"), "{synced:?}");
    delivery::subscription::list(&node.home()).expect("reads")[0]
        .standing
        .round
}

fn shell(service: &Service, script: &str) -> String {
    let mut command = child::command("sh");
    command
        .args(["-ec", script])
        .current_dir(service.operator.path(""));
    CommandOutput::run(&mut command).succeeded().stdout
}

#[test]
fn false_leaf_fails_only_its_tenant_and_stops_no_data() {
    let (service, acme) = after_first_night();
    let birch = Sandbox::empty();
    service.subscribe(&birch, "birch --id 2");
    service.add_note("adze");
    service.deliver();
    sign_round(&service.operator.home(), "acme", now_ms(), Lie::Invented);
    run(&acme, "sync").exited(3, "round 3 has other entries");
    run(&acme, "status").exited(1, "round 3 has other entries");
    assert_eq!(notes(&acme, "latest"), "anvil axe adze");
    assert_eq!(checked_round(&birch), Some(3));
}

#[test]
fn dropped_stale_or_removed_leaf_fails_until_a_true_round() {
    let (service, acme) = after_first_night();
    for (lies, fault) in [
        (&[Lie::Dropped][..], "does not match"),
        (&[Lie::Stale, Lie::Stale], "outdated"),
        (&[Lie::Stale, Lie::Removed], "removed"),
    ] {
        checked_round(&acme);
        for lie in lies {
            sign_round(&service.operator.home(), "acme", now_ms(), *lie);
        }
        run(&acme, "sync").exited(3, fault);
        service.deliver();
        checked_round(&acme);
        acme.ok(&["status"]);
    }
    sign_round(
        &service.operator.home(),
        "acme",
        now_ms() - 86_400_000,
        Lie::Stale,
    );
    run(&acme, "sync").exited(0, "backdated");
}

#[test]
fn log_has_one_entry_for_each_run_and_survives_an_old_copy_of_itself() {
    let (service, acme) = after_first_night();
    shell(
        &service,
        "cp -a home/delivery/rounds old; mv app.db away.db",
    );
    assert_eq!(run(&service.operator, "run nightly").code, Some(1));
    assert_eq!(checked_round(&acme), Some(2));
    shell(
        &service,
        "rm -r home/delivery/rounds; mv old home/delivery/rounds; mv away.db app.db",
    );
    service.operator.ok(&["export", "uploads"]);
    service.operator.ok(&["run", "nightly", "--dry-run"]);
    service.deliver();
    assert_eq!(checked_round(&acme), Some(3));
    service.operator.ok(&["plan", "remove", "nightly", "--yes"]);
    let log = RoundLog::open(&service.operator.home())
        .expect("opens")
        .expect("exists");
    let rounds = reading::rounds(&log.reader().expect("opens"), 0).expect("reads");
    let stated = Vec::from_iter(
        rounds
            .iter()
            .map(|one| (one.seq, one.base, one.max_age_s / 3600)),
    );
    assert_eq!(stated, [(1, 0, 26), (2, 1, 26), (3, 2, 26), (4, 3, 0)]);
}

#[test]
fn tenant_is_told_once_of_another_log_of_rounds() {
    let (service, acme) = after_first_night();
    fs::remove_dir_all(RoundLog::path_in(&service.operator.home())).expect("deletes");
    service.deliver();
    run(&acme, "sync").exited(0, "another log of rounds");
    assert_eq!(checked_round(&acme), Some(1));
    let audit = run(&service.operator, "log deliveries --all-tenants").succeeded();
    assert!(
        audit.stdout.contains("replaces an earlier one"),
        "{audit:?}"
    );
}

#[test]
fn night_adds_no_file_to_the_log_of_a_hosted_home() {
    let (service, _acme) = after_first_night();
    let before = shell(&service, "find tenants/acme/log | sort");
    service.deliver();
    assert_eq!(shell(&service, "find tenants/acme/log | sort"), before);
}

#[test]
fn new_log_has_tenants_that_are_stopped_or_gone_and_a_departure_at_once() {
    let (mut service, _acme) = after_first_night();
    service
        .operator
        .sqlite("app.db", "INSERT INTO tenants VALUES (3)");
    service.operator.write("uploads/3/plan.txt", "of cedar");
    for invitation in ["birch --id 2", "cedar --id 3"] {
        service.subscribe(&Sandbox::empty(), invitation);
    }
    service.server = None;
    shell(
        &service,
        "rm -r home/delivery/rounds tenants/cedar; mv tenants/acme old; cp -a old tenants/acme",
    );
    assert_eq!(run(&service.operator, "run nightly").code, Some(1));
    run(&service.operator, "tenant leave birch --without-receipt").succeeded();
    let log = RoundLog::open(&service.operator.home())
        .expect("opens")
        .expect("exists");
    let leaves = log.leaves().expect("reads").by_label;
    let mut stated = Vec::from_iter(
        leaves
            .iter()
            .map(|(label, leaf)| format!("{} {:?}", log.names()[label], leaf.outcome)),
    );
    stated.sort();
    assert_eq!(stated, ["acme Stopped", "birch Left", "cedar Stopped"]);
}

#[test]
fn restore_excuses_deliveries_without_a_round_until_the_server_signs_one() {
    let (service, acme) = after_first_night();
    let operator = &service.operator;
    service.subscribe(&Sandbox::empty(), "birch --id 2");
    let rounds = RoundLog::path_in(&operator.home());
    for home in [&rounds, &operator.path("tenants/birch")] {
        hosted::pause(home).expect("pauses");
    }
    let warning = "says that it was restored";
    for time in ["+0h", "+72h"] {
        run(operator, "run nightly").exited(1, "the log of rounds waits");
        acme.run_at(time, &["sync"]).exited(0, warning);
        run(&acme, "status").exited(0, warning);
    }
    fs::remove_file(hosted::pause_file(&rounds)).expect("removes");
    sign_round(&operator.home(), "acme", now_ms(), Lie::Stale);
    hosted::pause(&rounds).expect("pauses");
    acme.run_at("+73h", &["sync"])
        .exited(3, "are in no round")
        .assert_stderr_has("have arrived, but");
}

#[test]
fn delivery_to_one_tenant_counts_in_the_audit_without_a_full_run() {
    let (service, _acme) = after_first_night();
    let operator = &service.operator;
    operator
        .run_at("+20h", &["run", "nightly", "--only", "acme"])
        .succeeded();
    let audit = operator
        .run_at(
            "+30h",
            &["log", "deliveries", "--all-tenants", "--until", "now"],
        )
        .succeeded();
    assert!(audit.stdout.ends_with("0 late, 0 missing\n"), "{audit:?}");
}

#[test]
fn revoked_round_no_longer_counts_and_accuses_nobody() {
    let (service, acme) = after_first_night();
    service.deliver();
    assert_eq!(checked_round(&acme), Some(2));
    run(&service.operator, "log key recover --from 2 --all-tenants").succeeded();
    assert_eq!(checked_round(&acme), Some(1));
}
