//! Lost and revoked rounds take no witnessed time away, and hide no tenant.

use std::fs;

use delivery::rounds::RoundLog;
use snapshot::{clock::now_ms, keys::Identities};
use souverain_tests::program::Sandbox;

use super::{
    node::{authorise, followed},
    offline, ok, operator, run,
    witnessed::{cosign, witnessed},
};

fn rounds(operator: &Sandbox) -> RoundLog {
    RoundLog::open(&operator.home())
        .expect("opens")
        .expect("exists")
}

/// Leaves the server with only the entry of a round, as a restore does. Returns the lost file.
fn lose(operator: &Sandbox, seq: u64) -> Vec<u8> {
    let log = rounds(operator);
    let bytes = fs::read(log.changes_file(seq)).expect("reads");
    fs::remove_file(log.changes_file(seq)).expect("removes");
    fs::remove_dir_all(operator.path("tenants/.rounds")).expect("removes");
    log.forget_cache().expect("removes");
    bytes
}

fn enrol(operator: &Sandbox, name: &str, id: u8) {
    operator.sqlite("app.db", &format!("INSERT INTO tenants VALUES ({id})"));
    ok(
        operator,
        &format!(
            "tenant add {name} --id {id} --tenants tenants --to {}",
            Identities::ephemeral().1
        ),
    );
}

#[test]
fn skipped_night_stays_witnessed_wherever_its_leaves_are() {
    let operator = operator();
    let night = |hours_ago: u64| {
        operator
            .run_at(&format!("-{hours_ago}h"), &["run", "nightly"])
            .succeeded();
        cosign(
            &operator,
            rounds(&operator).path(),
            now_ms() - hours_ago * 3_600_000,
        );
    };
    night(48);
    night(24);
    let (server, auditor) = followed(&operator);
    authorise(&operator, "add", &auditor);
    ok(&auditor, "sync");
    drop(server);
    let file = lose(&operator, 2);
    night(0);
    ok(&operator, "log bundle all.car --all-tenants");
    let line = "deliveries all.car --policy policy --json";
    assert_eq!(
        witnessed(offline(
            &operator,
            &format!("{line} --accept-lost-rounds 2")
        ))[..3],
        [true, false, true]
    );
    let in_home = format!("--home {} log {line}", auditor.home().display());
    assert_eq!(witnessed(run(&operator, &in_home)), [true; 6]);

    let log = rounds(&operator);
    fs::write(log.changes_file(2), file).expect("writes");
    log.forget_cache().expect("removes");
    assert_eq!(log.leaves().expect("reads").seq, 3);
    ok(&operator, "log bundle whole.car --all-tenants");
    assert_eq!(
        witnessed(offline(
            &operator,
            "deliveries whole.car --policy policy --json"
        )),
        [true; 6]
    );
}

#[test]
fn audit_is_incomplete_only_if_a_lost_or_revoked_round_had_a_further_tenant() {
    let operator = operator();
    ok(&operator, "run nightly");
    enrol(&operator, "cedar", 3);
    ok(&operator, "run nightly");
    lose(&operator, 2);
    enrol(&operator, "dell", 4);
    ok(&operator, "run nightly");
    ok(&operator, "log bundle honest.car --all-tenants");
    offline(&operator, "deliveries honest.car --accept-lost-rounds 2")
        .exited(0, "round 2 are lost");

    let file = lose(&operator, 3);
    ok(&operator, "tenant remove dell --yes --tenants tenants");
    ok(&operator, "log bundle all.car --all-tenants");
    let text = "incomplete: round 3 may have had a tenant";
    offline(&operator, "verify all.car --accept-lost-rounds 3").exited(1, text);
    offline(&operator, "deliveries all.car --html all.html").exited(1, text);
    assert!(operator.read("all.html").contains("<h1>INCOMPLETE"));
    fs::write(rounds(&operator).changes_file(3), file).expect("writes");
    run(&operator, "log deliveries --all-tenants").exited(1, "round 3 had the tenant");
    ok(&operator, "log key recover --from 3 --all-tenants");
    ok(&operator, "run nightly");
    run(&operator, "log deliveries --all-tenants").exited(1, text);
}

#[test]
fn promise_holds_after_a_recovery_has_revoked_its_entry() {
    let operator = operator();
    ok(&operator, "run nightly");
    ok(&operator, "--home tenants/acme log key recover --from 1");
    ok(&operator, "run nightly");
    for leaf in rounds(&operator).leaves().expect("reads").by_label.values() {
        assert_eq!(leaf.summary.max_age_s(), Some(26 * 3600));
    }
}

#[test]
fn server_fails_its_checks_until_a_round_has_skipped_damaged_leaves() {
    let operator = operator();
    ok(&operator, "run nightly");
    ok(&operator, "run nightly");
    for (seq, commands) in [
        (1, ["verify --all", "status"]),
        (3, ["status", "verify --all"]),
    ] {
        let file = rounds(&operator).changes_file(seq);
        fs::write(&file, "rot").expect("writes");
        ok(&operator, "verify --all");
        fs::write(&file, "rot").expect("writes");
        fs::remove_dir_all(operator.path("tenants/.rounds")).expect("removes");
        for command in commands {
            run(&operator, command).exited(1, &format!("round {seq} are lost"));
        }
        ok(&operator, "run nightly");
        for command in commands {
            ok(&operator, command);
        }
    }
}
