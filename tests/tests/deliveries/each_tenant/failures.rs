//! A tenant that fails or is skipped stops no other.

use std::fs;

use souverain_tests::{child, program::CommandOutput, skip};

use super::{EACH, Service, TENANTS, assert_names_no_other};

#[test]
fn rows_of_another_tenant_fail_one_tenant_and_stay_out_of_its_log() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    sandbox.sqlite(
        "saas.sqlite",
        "UPDATE users SET boss = 'cora-user' WHERE tenant_id = 1",
    );
    service.sandbox.write("bare.toml", "shared = []");
    service.plan(&["--map", "bare.toml"]);
    let ran = service
        .run(&[])
        .ended(1, &["failed", "delivered", "delivered"]);
    ran.assert_says("cannot deliver to 1 of 3 tenants: acme");
    assert!(ran.tenants["acme"]["error"].to_string().contains("users"));
    let log = service.log("acme");
    assert!(log.contains("the operator knows the cause"), "{log}");
    assert_names_no_other(&log, "acme");
    assert_eq!(
        ["promise", "deliver"].map(|action| service.entries("acme", action)),
        [1, 0]
    );
    sandbox.run(&["status"]).exited(1, "acme");
    let printed = sandbox.run(&["run", "nightly", "--only", "acme"]).stdout;
    assert!(
        printed.contains("\n  ") && !printed.contains("\\u{"),
        "{printed}"
    );

    sandbox.ok(&["plan", "set", "nightly", "export.foreign-rows=unlink"]);
    service.run(&[]).delivered_to_all();
    assert_names_no_other(&service.content("tenants/acme"), "acme");
}

#[test]
fn quota_and_damaged_home_stop_no_other_tenant() {
    let service = Service::new();
    store::quota::set(&service.sandbox.path("tenants/acme"), Some(1000)).expect("sets");
    service.sandbox.write("tenants/bolt/node.key", "damaged");
    service.plan(&[]);
    let ran = service
        .run(&[])
        .ended(1, &["failed", "failed", "delivered"]);
    ran.assert_says("cannot deliver to 2 of 3 tenants: acme, bolt");
    assert!(ran.tenants["acme"]["error"].to_string().contains("quota"));
    assert!(service.content("tenants/cora").contains("cora-user"));

    let sandbox = &service.sandbox;
    store::quota::set(&sandbox.path("tenants/acme"), None).expect("sets");
    sandbox.ok(&["run", "nightly", "--only", "acme"]);
    let status = sandbox.run(&["status"]).exited(1, "bolt");
    let line = status.stdout.lines().next().expect("the line of the plan");
    assert!(line.contains("bolt") && !line.contains("acme"), "{line}");
}

#[test]
fn tenants_without_a_key_and_suspended_ones_are_counted() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    let tenant =
        |args: &[&str]| sandbox.ok(&[&["tenant"], args, &["--tenants", "tenants"]].concat());
    tenant(&["add", "dora", "--id", "4"]);
    // A tenant without an id has no rows in this database.
    tenant(&["add", "emil", "--to", &service.recipient]);
    sandbox.write("tenants/bolt/tenant.toml", "suspended = true");
    service.plan(&[]);
    let printed = sandbox.ok(&["run", "nightly"]);
    for line in [
        "bolt  skipped: it is suspended",
        "dora  skipped: it has no key yet",
        "delivered to 2 of 4 tenants, 1 without a key, 1 suspended",
    ] {
        assert!(printed.lines().any(|found| found == line), "{printed}");
    }
    assert_eq!(service.snapshots("bolt"), 0);
}

#[test]
fn two_homes_with_one_id_get_nothing() {
    let service = Service::new();
    let state = service.sandbox.read("tenants/acme/delivery/account.json");
    service
        .sandbox
        .write("tenants/bolt/delivery/account.json", state);
    service.plan(&[]);
    let ran = service
        .run(&[])
        .ended(1, &["failed", "failed", "delivered"]);
    ran.assert_says("the tenant bolt has the same id");
}

#[test]
fn tenants_get_the_promise_although_the_database_is_gone() {
    let service = Service::new();
    service.plan(&[]);
    fs::remove_file(service.sandbox.path("saas.sqlite")).expect("removes");
    service.run(&[]).ended(1, &[]);
    for name in TENANTS {
        assert_eq!(service.entries(name, "promise"), 1, "{name}");
    }
}

#[test]
fn failing_holder_of_a_tenant_fails_no_run() {
    let service = Service::new();
    service.as_tenant(
        "acme",
        &["copy", "add", "own", "./disk", "--exports", "all"],
    );
    service.plan(&["--keep-last", "1"]);
    service.run(&[]).delivered_to_all();
    fs::remove_dir_all(service.sandbox.path("disk")).expect("removes");
    let ran = service.run(&[]).delivered_to_all();
    ran.assert_says("tenant acme: cannot copy");
    assert_eq!(service.snapshots("acme"), 1);
}

/// Runs a round in which the first tenant gets a snapshot, but no delivery.
fn run_without_delivering(service: &Service) {
    // A delivery takes this lock after its export.
    let lock = service.sandbox.path("tenants/acme/delivery/account.lock");
    fs::remove_file(&lock).expect("removes");
    fs::create_dir(&lock).expect("creates");
    service
        .run(&[])
        .ended(1, &["failed", "delivered", "delivered"]);
    fs::remove_dir(&lock).expect("removes");
}

#[test]
fn snapshot_without_a_delivery_takes_no_place_of_rules_given_by_hand() {
    let service = Service::new();
    service.plan(&[]);
    service.run(&[]).delivered_to_all();
    service.run(&[]).delivered_to_all();
    run_without_delivering(&service);
    service.as_tenant("acme", &["forget", "--keep-last", "2", "--yes"]);
    assert_eq!(service.snapshots("acme"), 3);
    // The newest delivery stays beside the newer snapshot.
    let decisions = service.as_tenant("acme", &["forget", "--keep-last", "1", "--yes"]);
    assert!(
        decisions.contains("last 1 of the deliveries"),
        "{decisions}"
    );
    assert_eq!(service.snapshots("acme"), 2);
    service.run(&[]).delivered_to_all();
    service.as_tenant("acme", &["forget", "--keep-last", "1", "--yes"]);
    assert_eq!(service.snapshots("acme"), 1);
}

#[test]
fn rules_given_by_hand_keep_the_newest_delivery_of_each_plan() {
    let service = Service::new();
    service.plan(&[]);
    let add = ["plan", "add", "weekly", "sqlite:saas.sqlite"];
    let tenants = ["--tenants", "tenants"];
    service.sandbox.ok(&[&add[..], &tenants, &EACH].concat());
    for plan in ["weekly", "weekly", "nightly"] {
        service.sandbox.ok(&["run", plan]);
    }
    let decisions = service.as_tenant("acme", &["forget", "--keep-last", "1", "--yes"]);
    assert!(decisions.contains("of the plan weekly"), "{decisions}");
    assert_eq!(service.snapshots("acme"), 2);
    service.as_tenant("acme", &["forget", "--keep-last", "1", "--all", "--yes"]);
    assert_eq!(service.snapshots("acme"), 1);
}

/// Returns the CIDs in the home of the first tenant, oldest first.
fn cids(service: &Service) -> Vec<String> {
    let listed = ["--home", "tenants/acme", "list", "--json"];
    let listed = service.sandbox.objects(&listed).into_iter();
    listed
        .map(|one| one["cid"].as_str().expect("has a CID").to_owned())
        .collect()
}

#[test]
fn newest_delivery_of_a_plan_is_forgotten_only_with_all_and_then_missed() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    service.plan(&[]);
    let add = ["plan", "add", "weekly", "sqlite:saas.sqlite"];
    sandbox.ok(&[&add[..], &["--tenants", "tenants"], &EACH].concat());
    for plan in ["weekly", "weekly", "nightly"] {
        sandbox.ok(&["run", plan]);
    }
    let cids = cids(&service);
    let forget = |cid: &str, more: &[&str]| {
        sandbox.run(&[&["--home", "tenants/acme", "forget", cid, "--yes"], more].concat())
    };
    forget(&cids[1], &[]).exited(1, "newest of the deliveries of the plan weekly");
    forget(&cids[0], &[]).succeeded();
    sandbox.ok(&["status"]);

    sandbox.ok(&["--home", "tenants/acme", "car", "export", &cids[1], "w.car"]);
    forget(&cids[1], &["--all"]).exited(0, "`status` fails until");
    assert_eq!(sandbox.run(&["status"]).code, Some(1));
    sandbox.ok(&["--home", "tenants/acme", "car", "import", "w.car"]);
    sandbox.ok(&["status"]);

    forget(&cids[1], &["--all"]).succeeded();
    let is_missed = || {
        let status = sandbox.run(&["status"]);
        status
            .exited(1, "acme: the newest delivery of the plan weekly")
            .assert_stderr_has("souverain run weekly --only acme");
    };
    is_missed();
    // Neither the other plan nor a new roster hides the loss.
    sandbox.ok(&["run", "nightly"]);
    is_missed();
    fs::remove_file(sandbox.home().join("delivery/roster.sqlite")).expect("removes");
    is_missed();
    sandbox.ok(&["run", "weekly", "--only", "acme"]);
    sandbox.ok(&["status"]);
}

#[test]
fn kill_at_any_write_of_forget_leaves_no_green_status_without_the_delivery() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    service.plan(&[]);
    sandbox.ok(&["run", "nightly"]);
    let cid = cids(&service).remove(0);
    service.as_tenant("acme", &["car", "export", &cid, "saved.car"]);
    let forget = sandbox.command(&["--home", "tenants/acme", "forget", &cid, "--all", "--yes"]);
    let (mut losses, mut unlogged) = (0, 0);
    for call in ["fsync", "fdatasync"] {
        for count in 1.. {
            let before = service.entries("acme", "forget");
            let mut strace = child::command("strace");
            strace
                .args(["-f", "-qq", "-o", "trace", "-e"])
                .arg(format!("inject={call}:signal=KILL:when={count}"))
                .arg(forget.get_program())
                .args(forget.get_args())
                .envs((forget.get_envs()).filter_map(|(name, value)| Some((name, value?))))
                .current_dir(sandbox.path(""));
            let ended = CommandOutput::run(&mut strace);
            if ended.stderr.contains("not permitted") {
                return skip::not_permitted("trace a process");
            }
            let is_lost = cids(&service).is_empty();
            if is_lost {
                losses += 1;
                unlogged += usize::from(service.entries("acme", "forget") == before);
                let status = sandbox.run(&["status"]);
                status.exited(1, "acme: the newest delivery of the plan nightly");
            }
            service.as_tenant("acme", &["car", "import", "saved.car"]);
            assert_eq!(
                service.entries("acme", "forget"),
                before + usize::from(is_lost)
            );
            sandbox.ok(&["status"]);
            if ended.code == Some(0) {
                break;
            }
            assert_eq!(ended.signal, Some(9), "{ended:?}");
        }
    }
    assert!(0 < unlogged && unlogged < losses, "{unlogged} of {losses}");
}

#[test]
fn rules_of_a_plan_keep_the_newest_delivery_of_another_plan_with_its_tag() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    service.plan(&["--keep-last", "1"]);
    let add = [
        "plan",
        "add",
        "weekly",
        "sqlite:saas.sqlite",
        "--tag",
        "nightly",
    ];
    sandbox.ok(&[&add[..], &["--tenants", "tenants"], &EACH].concat());
    sandbox.ok(&["run", "weekly"]);
    let weekly = cids(&service).remove(0);
    sandbox.ok(&["run", "nightly"]);
    sandbox.ok(&["run", "nightly"]);
    let kept = cids(&service);
    assert!(kept.len() == 2 && kept[0] == weekly, "{kept:?}");
    sandbox.ok(&["status"]);
}

#[test]
fn copy_with_other_recipients_does_not_replace_the_newest_delivery() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    service.plan(&[]);
    service.run(&[]).delivered_to_all();
    let delivered = &cids(&service)[0];
    let other = sandbox.read("home/recipients.txt");
    let other = other
        .lines()
        .find(|line| line.starts_with("age1"))
        .expect("has one");
    let add = [
        "--home",
        "tenants/acme",
        "recipients",
        "add",
        delivered,
        other,
    ];
    sandbox.ok(&[&add[..], &["-i", "reader/identity.txt"]].concat());
    let forget = ["--home", "tenants/acme", "forget", delivered, "--yes"];
    sandbox.run(&forget).exited(1, "of the plan nightly");
    sandbox.ok(&["status"]);
}

#[test]
fn snapshot_without_a_delivery_does_not_hide_the_newest_delivery() {
    let service = Service::new();
    service.plan(&[]);
    service.run(&[]).delivered_to_all();
    run_without_delivering(&service);
    let delivered = &cids(&service)[0];
    let forget = ["--home", "tenants/acme", "forget", delivered, "--yes"];
    (service.sandbox.run(&forget)).exited(1, "of the plan nightly");
    assert_eq!(service.snapshots("acme"), 2);
}

#[test]
fn snapshot_without_a_delivery_takes_no_place_of_the_rules() {
    let service = Service::new();
    service.plan(&["--keep-last", "2"]);
    service.run(&[]).delivered_to_all();
    run_without_delivering(&service);
    assert_eq!(service.snapshots("acme"), 2);
    service.run(&[]).delivered_to_all();
    assert_eq!(TENANTS.map(|name| service.snapshots(name)), [3, 2, 2]);
    service.run(&[]).delivered_to_all();
    assert_eq!(TENANTS.map(|name| service.snapshots(name)), [2, 2, 2]);
}

#[test]
fn warning_keeps_the_old_snapshots_of_its_tenant_only() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    sandbox.sqlite(
        "saas.sqlite",
        "ALTER TABLE users ADD photo TEXT; UPDATE users SET photo = id",
    );
    for name in TENANTS {
        sandbox.write(&format!("photos/{name}-user"), name);
    }
    service.plan(&["--files", "photos/{users.photo}", "--keep-last", "1"]);
    service.run(&[]).delivered_to_all();
    sandbox.sqlite(
        "saas.sqlite",
        "INSERT INTO users VALUES ('bolt-new', 2, NULL, 'missing')",
    );
    let ran = service.run(&[]).ended(1, &["delivered"; 3]);
    ran.assert_says("tenant bolt: paths in rows");
    assert_eq!(TENANTS.map(|name| service.snapshots(name)), [1, 2, 1]);
}

#[test]
fn pattern_without_any_file_warns_once() {
    let service = Service::new();
    service.sandbox.write("uploads/9/logo", "x");
    service.plan(&["--files", "uploads/{id}/**"]);
    let ran = service.run(&[]).ended(1, &["delivered"; 3]);
    assert_eq!(
        ran.output.stdout.matches("pattern matches a file").count(),
        1
    );
}

#[test]
fn server_without_tenants_has_a_good_run() {
    let service = Service::without_tenants();
    service.sandbox.sqlite("saas.sqlite", super::DATABASE);
    service.plan(&[]);
    service
        .sandbox
        .run(&["run", "nightly"])
        .exited(0, "no tenant has an id");
    service.sandbox.ok(&["status"]);
}

#[test]
fn refuses_options_for_a_single_snapshot() {
    let sandbox = Service::without_tenants().sandbox;
    for (options, text) in [
        (&["--car", "x.car"][..], "'--car'"),
        (&["--to", "reader/recipients.txt"], "'--to'"),
        (&["--passphrase"], "'--passphrase'"),
        (&["--mode", "erasable"], "'--mode erasable'"),
        (&["--tenant", "tenants.id=1"], "'--tenant'"),
    ] {
        let export = [&["export", "sqlite:saas.sqlite"][..], &EACH, options].concat();
        sandbox.run(&export).exited(2, text);
    }
    sandbox.ok(&["plan", "add", "files", "reader"]);
    sandbox
        .run(&["run", "files", "--only", "acme"])
        .failed(2, "has no `each-tenant`");
}
