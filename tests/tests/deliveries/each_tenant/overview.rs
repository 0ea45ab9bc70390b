//! Commands in the home of the server cover all tenants.

use std::fs;

use serde_json::Value;
use souverain_tests::{
    child,
    program::{CommandOutput, of_type},
};

use super::Service;

fn run(service: &Service, line: &str) -> CommandOutput {
    service.sandbox.run(&Vec::from_iter(line.split(' ')))
}

fn shell(service: &Service, script: &str) {
    let mut command = child::command("sh");
    CommandOutput::run(
        command
            .args(["-ec", script])
            .current_dir(service.sandbox.path("")),
    )
    .succeeded();
}

/// Returns a server that has delivered once, with copies in `disk/`.
fn with_copies() -> Service {
    let service = Service::new();
    run(&service, "copy add vault ./disk").succeeded();
    service.plan(&["--copy-to", "vault"]);
    service.run(&[]).delivered_to_all();
    service
}

fn findings(service: &Service) -> Vec<Value> {
    of_type(&run(service, "audit --json").objects(), "finding")
}

fn worst<'a>(findings: &'a [Value], check: &str) -> &'a Value {
    findings
        .iter()
        .rfind(|one| one["check"] == check)
        .expect("has a finding")
}

#[test]
fn failed_tenant_shows_until_it_is_mended_and_its_missed_nights_stay() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    service.plan(&[]);
    let quota = |bytes| store::quota::set(&sandbox.path("tenants/bolt"), bytes).expect("sets");
    quota(Some(1000));
    service
        .run(&[])
        .ended(1, &["delivered", "failed", "delivered"]);
    service.run(&["--only", "acme"]).ended(0, &["delivered"]);
    let status = run(&service, "status nightly").exited(1, "bolt").stdout;
    assert!(
        status.contains("3 tenants: 1 FAILED, 2 delivered"),
        "{status}"
    );
    quota(None);
    service.run(&["--only", "bolt"]).ended(0, &["delivered"]);
    run(&service, "status").succeeded();

    sandbox
        .run_at(
            "+24h",
            &["run", "nightly", "--only", "acme", "--only", "bolt"],
        )
        .succeeded();
    let judged = sandbox
        .run_at(
            "+48h",
            &["log", "deliveries", "--json", "--html", "all.html"],
        )
        .exited(1, "")
        .objects();
    assert_eq!(judged[0]["tenant"], "cora");
    assert_eq!(judged[1]["state"], "missing");
    let total = "3 tenants: 0 confirmed, 6 without a receipt, 0 late, 1 missing";
    assert!(sandbox.read("all.html").contains(total), "{judged:?}");
    let one = run(&service, "log deliveries --origin acme --json").objects();
    assert_eq!(of_type(&one, "period").len(), 3);
}

#[test]
fn checks_find_lost_copies_damage_and_lost_homes() {
    let service = &with_copies();
    assert!(
        run(service, "stats")
            .succeeded()
            .stdout
            .contains("3 tenants  3 snapshots")
    );
    shell(service, "find disk -name '*.car' -delete");
    run(service, "copy test --all").exited(3, "3 tenants (acme, bolt, cora)");
    run(service, "copy remove vault").succeeded();
    run(service, "plan check")
        .succeeded()
        .assert_stderr_has("there is no holder vault");
    run(service, "copy add vault ./moved").succeeded();
    shell(
        service,
        "cp home/plans.toml good && echo '[' >> home/plans.toml",
    );
    run(service, "copy test").exited(1, "cannot tell whether copies are missing");
    shell(service, "cp good home/plans.toml");
    assert!(
        run(service, "copy test")
            .succeeded()
            .stdout
            .contains("3 of 3 copies")
    );

    let packs = fs::read_dir(service.sandbox.path("tenants/bolt/packs")).expect("reads");
    let packs = packs.map(|file| file.expect("reads").path());
    let largest = packs.max_by_key(|path| path.metadata().expect("exists").len());
    souverain_tests::packs::damage_largest_block(&largest.expect("has a pack"));
    run(service, "verify --all").exited(3, "1 tenant (bolt)");
    run(service, "status").exited(1, "bolt");
    run(service, "verify --all --repair").succeeded();
    run(service, "status").succeeded();
    assert_eq!(
        worst(&findings(service), "fresh-verification")["status"],
        "pass"
    );

    shell(service, "mv tenants unmounted; mkdir tenants");
    for line in [
        "status",
        "stats",
        "verify --all",
        "copy test",
        "log deliveries",
        "audit",
    ] {
        let output = run(service, line).exited(1, "");
        assert!((output.stdout + &output.stderr).contains("cora"), "{line}");
    }
    assert_eq!(
        worst(&findings(service), "keys-recipients")["status"],
        "not-checked"
    );
    shell(service, "rmdir tenants; mv unmounted tenants");
    run(service, "status").succeeded();
}

#[test]
fn audit_examines_each_home_and_its_fixes_need_no_key_of_a_tenant() {
    let service = &with_copies();
    run(
        service,
        "audit place home --operator Lumen --country FR --controlled-from FR",
    )
    .succeeded();
    run(
        service,
        "audit place vault --operator Cloud --country US --controlled-from US",
    )
    .succeeded();
    shell(
        service,
        "cp reader/identity.txt tenants/cora/note; mkdir OFFLINE_DIRECTORY",
    );
    let found = findings(service);
    for (check, status, text) in [
        ("places-holders", "fail", "3 tenants of 3"),
        ("keys-identity", "fail", "cora/note"),
        ("portability-completeness", "pass", "3 tenants of 3"),
        ("fresh-drill", "not-checked", "its own key"),
        ("portability-exit-time", "not-checked", "its own key"),
    ] {
        let finding = worst(&found, check);
        assert!(
            finding["status"] == status && finding.to_string().contains(text),
            "{finding}"
        );
    }
    assert!(!format!("{found:?}").contains("-i IDENTITY"));

    for fix in worst(&found, "keys-recovery")["fix"]
        .as_array()
        .expect("is a list")
    {
        shell(service, fix.as_str().expect("is a command"));
    }
    run(service, "audit deleted ./disk --by Keller").succeeded();
    let found = findings(service);
    assert_eq!(worst(&found, "keys-recovery")["status"], "pass");
    assert_eq!(worst(&found, "places-holders")["status"], "stated");
}
