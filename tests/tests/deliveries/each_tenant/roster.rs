//! The server remembers its tenants when homes, accounts or the roster itself are lost.

use std::fs;

use souverain_tests::{
    disk::SmallDisk,
    program::{CommandOutput, Sandbox},
};

use super::Service;

const ROSTER: &str = "home/delivery/roster.sqlite";

fn after_first_round() -> Service {
    let service = Service::new();
    service.plan(&[]);
    service.run(&[]).delivered_to_all();
    service
}

fn rename(service: &Service, from: &str, to: &str) {
    fs::rename(service.sandbox.path(from), service.sandbox.path(to)).expect("renames");
}

fn remove(service: &Service, file: &str) {
    fs::remove_file(service.sandbox.path(file)).expect("removes");
}

fn unmount(service: &Service) {
    rename(service, "tenants", "disk");
    fs::create_dir(service.sandbox.path("tenants")).expect("creates");
}

/// Returns the cause, or else the state, of each tenant in `tenant list`.
fn listed(service: &Service) -> Vec<String> {
    let tenants = service.sandbox.objects(&["tenant", "list", "--json"]);
    let states = tenants.iter().filter_map(|tenant| {
        let status = &tenant["delivery"];
        status["cause"].as_str().or(status["state"].as_str())
    });
    states.map(str::to_owned).collect()
}

#[test]
fn tenants_without_homes_fail_by_name_until_they_are_back_or_removed() {
    let service = after_first_round();
    let sandbox = &service.sandbox;
    unmount(&service);
    sandbox.run(&["status"]).failed(1, "acme, bolt, cora");
    service.run(&[]).ended(1, &["failed"; 3]);
    (sandbox.run(&["tenant", "add", "acme", "--id", "1"])).failed(1, "mount its disk");
    (sandbox.run(&["tenant", "add", "dune", "--id", "4"])).failed(1, "mount their disk");
    sandbox.ok(&["tenant", "remove", "cora", "--dry-run"]);
    assert_eq!(listed(&service), ["home_gone"; 3]);

    rename(&service, "disk/cora", "lost");
    rename(&service, "disk", "tenants");
    assert_eq!(listed(&service), ["delivered", "delivered", "home_gone"]);
    for name in ["bolt", "cora"] {
        sandbox.ok(&["tenant", "remove", name, "--yes"]);
    }
    service.run(&[]).ended(0, &["delivered"]);
    sandbox.ok(&["status"]);
}

#[test]
fn lost_accounts_come_back_from_the_roster() {
    let service = after_first_round();
    let sandbox = &service.sandbox;
    let files = ["acme", "bolt"].map(|name| format!("tenants/{name}/delivery/account.json"));
    let accounts = || files.each_ref().map(|file| sandbox.read(file));
    let before = accounts();
    remove(&service, &files[0]);
    sandbox.write(&files[1], "{");
    let ran = service
        .run(&[])
        .ended(1, &["failed", "failed", "delivered"]);
    ran.assert_says("`souverain tenant set acme --id=1 ");
    assert_eq!(
        listed(&service),
        ["account_gone", "account_damaged", "delivered"]
    );
    (sandbox.run(&["tenant", "set", "acme", "--id=9"])).failed(1, "it had the id 1");
    sandbox.ok(&["tenant", "set", "acme", "--id=1"]);
    sandbox.ok(&["tenant", "set", "bolt", "--id=2"]);
    assert_eq!(accounts(), before);
    service.run(&[]).delivered_to_all();
}

#[test]
fn server_gets_its_roster_by_itself() {
    let service = after_first_round();
    let sandbox = &service.sandbox;
    // The first start after an upgrade finds no disk.
    remove(&service, ROSTER);
    remove(&service, "home/delivery/roster.created");
    unmount(&service);
    sandbox.run(&["status"]).failed(1, "are gone");
    service.run(&[]).ended(1, &[]).assert_says("are gone");
    rename(&service, "disk", "tenants");
    assert_eq!(listed(&service), ["delivered"; 3]);
    assert_eq!(sandbox.run(&["tenant", "list"]).succeeded().stderr, "");

    let sound = fs::read(sandbox.path(ROSTER)).expect("reads");
    for start in [0, 8192] {
        let mut damaged = sound.clone();
        damaged[start..].fill(0xa5);
        sandbox.write(ROSTER, damaged);
        let said = sandbox.run(&["tenant", "list"]).exited(0, "was rebuilt");
        assert!(!said.stderr.contains("WARN"), "{said:#?}");
        assert_eq!(listed(&service), ["delivered"; 3]);
    }
}

#[test]
fn rebuilt_roster_has_a_stop_until_the_operator_decides() {
    let service = after_first_round();
    let sandbox = &service.sandbox;
    let rename_row = |from: u8, to: u8| {
        let sql =
            format!("PRAGMA foreign_keys = OFF; UPDATE tenants SET id = {to} WHERE id = {from}");
        sandbox.sqlite("saas.sqlite", &sql);
    };
    rename_row(2, 9);
    service.run(&[]).assert_says("deliveries are stopped");
    rename_row(9, 2);
    remove(&service, ROSTER);
    assert_eq!(listed(&service), ["delivered", "row", "delivered"]);
    sandbox.run(&["status"]).failed(1, "tenant resume bolt");
    sandbox.ok(&["tenant", "resume", "bolt", "--accept-row"]);
    remove(&service, ROSTER);
    assert_eq!(listed(&service), ["delivered"; 3]);
}

#[test]
fn removed_tenant_whose_home_comes_back_returns_only_by_name() {
    let service = after_first_round();
    let sandbox = &service.sandbox;
    for name in ["bolt", "cora"] {
        let home = format!("tenants/{name}");
        rename(&service, &home, "backup");
        sandbox.ok(&["tenant", "remove", name, "--yes"]);
        rename(&service, "backup", &home);
    }
    sandbox.run(&["status"]).failed(1, "tenant remove bolt");
    (sandbox.run(&["tenant", "confirm-restore", "--force", "--yes"])).exited(1, "was removed");
    service
        .run(&[])
        .ended(1, &["delivered", "failed", "failed"]);
    sandbox.ok(&["tenant", "remove", "bolt", "--yes"]);
    sandbox.ok(&["tenant", "confirm-restore", "cora", "--force", "--yes"]);
    service.run(&[]).ended(0, &["delivered"; 2]);
}

#[test]
fn status_names_lost_settings_and_damaged_ones_end_no_suspension() {
    let service = after_first_round();
    let sandbox = &service.sandbox;
    sandbox.ok(&["tenant", "suspend", "bolt"]);
    remove(&service, "tenants/acme/tenant.toml");
    sandbox.write("tenants/bolt/tenant.toml", "[[");
    let status = sandbox.run(&["status"]).exited(0, "is missing for acme");
    status.exited(0, "cannot be read for bolt");
    service
        .run(&[])
        .ended(0, &["delivered", "suspended", "delivered"]);
    sandbox.ok(&["tenant", "set", "acme"]);
    sandbox.write("tenants/bolt/tenant.toml", "suspend = true");
    sandbox
        .run(&["status"])
        .exited(0, "cannot be read for bolt");
    sandbox.write("tenants/bolt/tenant.toml", "");
    assert!(!sandbox.run(&["status"]).stderr.contains("tenant.toml"));
}

#[test]
fn tenants_are_listed_on_a_full_disk() {
    let sandbox = Sandbox::empty();
    fs::create_dir(sandbox.path("disk")).expect("creates");
    let Some(disk) = SmallDisk::mount(&sandbox.path("disk"), 128) else {
        return;
    };
    let run = |line: &str| {
        let line = format!("--home disk/home tenant {line} --tenants disk/tenants");
        let command = sandbox.command(&Vec::from_iter(line.split(' ')));
        CommandOutput::run(&mut disk.on(&command))
            .succeeded()
            .stdout
    };
    run("add acme --id 1");
    let before = run("list");
    assert!(before.contains("acme"), "{before}");
    let _filler = disk.fill();
    assert_eq!(run("list"), before);
}
