//! A recovered server whose state is outdated, with nodes and holders that do not answer.

use std::fs;

use souverain_tests::{kubo::Kubo, program::Sandbox};

use super::{
    lost_server::RECOVER,
    service::{Service, run, sync},
};

/// Recovers a server from the state that it had before `work`.
fn lose(service: &mut Service, work: impl FnOnce(&Service)) {
    let old = service.parts();
    work(service);
    service.server = None;
    for part in service.parts().keys().filter(|one| !old.contains_key(*one)) {
        fs::remove_file(part).expect("deletes");
    }
    // Only the size stays, so the rounds must come from the mirrors and the nodes.
    let folder = old.keys().find_map(|part| part.ancestors().nth(2));
    let announced = folder.expect("a part").join("rounds.txt");
    let text = fs::read_to_string(&announced).expect("reads");
    fs::write(announced, text.lines().next().expect("a line")).expect("writes");
    service.lose_disk("old");
    service.ok(&format!("{RECOVER} ./vault"));
}

fn delete_mirrors_in_vault(service: &Service) {
    for folder in fs::read_dir(service.operator.path("vault"))
        .expect("lists")
        .flatten()
    {
        let _ = fs::remove_dir_all(folder.path().join("mirror"));
    }
}

/// Returns a recovered server, a node that has missed the last run, and one that has it but stays silent.
fn with_silent_node() -> (Service, Sandbox, Sandbox) {
    let mut service = Service::copying_to("./vault");
    let acme = service.acme();
    let silent = Sandbox::empty();
    service.subscribe(&silent, "birch --id 2");
    service.deliver();
    lose(&mut service, |service| {
        service.deliver();
        sync(&silent);
    });
    service.restart();
    service.redirect(&acme);
    (service, acme, silent)
}

fn assert_rejoins(service: &Service, node: &Sandbox) {
    service.redirect(node);
    sync(node);
    assert_eq!(service.ok("run nightly -q").stderr, "");
    assert_eq!(run(node, "sync -q").succeeded().stderr, "");
    assert_eq!(node.ok(&["log", "fork"]), "");
}

#[test]
fn rounds_go_on_without_a_silent_node_and_a_lost_delivery_only_warns() {
    let (service, acme, silent) = with_silent_node();
    let operator = &service.operator;
    run(operator, "tenant confirm-restore --yes").exited(1, "continues by itself");
    assert!(
        run(operator, "status")
            .stdout
            .contains("half of the tenants")
    );
    for _ in 0..2 {
        run(&acme, "sync").exited(0, "has lost the delivery");
    }
    let checkpoint = || operator.read("home/delivery/rounds/log/own/checkpoint");
    for _ in 0..2 {
        let before = checkpoint();
        run(operator, "run nightly").exited(1, "birch");
        assert_ne!(checkpoint(), before);
    }
    assert_eq!(run(&acme, "sync -q").succeeded().stderr, "");
    assert_rejoins(&service, &silent);
}

#[test]
fn rounds_wait_for_one_that_only_the_silent_node_has() {
    let (service, acme, silent) = with_silent_node();
    delete_mirrors_in_vault(&service);
    run(&acme, "sync").failed(1, "try again later");
    run(&service.operator, "tenant confirm-restore --yes").exited(1, "continues by itself");
    sync(&acme);
    run(&service.operator, "run nightly").exited(1, "waits for each node");
    assert_rejoins(&service, &silent);
}

/// Loses a run that only one holder shows. `set_online` starts or stops that holder.
fn assert_waits_for(holder: &str, set_online: impl Fn(&Service, bool)) {
    let mut service = Service::copying_to("./vault");
    service.server = None;
    service.ok("tenant add acme --id 1 --to home/recipients.txt");
    service.ok(&format!(
        "--home tenants/acme copy add second {holder} --exports all"
    ));
    service.deliver();
    lose(&mut service, |service| {
        service.deliver();
        service.ok(&format!(
            "--home reader subscribe --from {holder} -i key.txt"
        ));
        service.ok("--home reader sync");
    });
    delete_mirrors_in_vault(&service);
    set_online(&service, false);
    run(&service.operator, "tenant confirm-restore --yes").exited(1, "confirm again");
    run(&service.operator, "run nightly").exited(1, "the mirror at second cannot be read");
    set_online(&service, true);
    service.ok("tenant confirm-restore --yes");
    service.deliver();
    service.ok("--home reader sync");
    assert_eq!(service.ok("--home reader log fork").stdout, "");
}

#[test]
fn unmounted_mirror_is_awaited() {
    assert_waits_for("./second", |service, is_online| {
        if is_online {
            service.rename("away", "second");
        } else {
            service.rename("second", "away");
        }
    });
}

#[test]
#[ignore = "long: starts Kubo, and waits for its silence"]
fn kubo_is_awaited_and_returns_its_entries() {
    let kubo = Kubo::start();
    assert_waits_for(&format!("kubo:{}", kubo.api()), |_, is_online| {
        kubo.signal(if is_online { "-CONT" } else { "-STOP" });
    });
}

#[test]
fn run_reads_each_changed_home_once_and_none_without_a_holder() {
    let mut service = Service::start();
    service.server = None;
    service.operator.write("uploads/1/scan.bin", "small");
    for tenant in ["acme --id 1", "birch --id 2"] {
        service.ok(&format!("tenant add {tenant} --to home/recipients.txt"));
    }
    let reads = |args: &[&str]| {
        let output = service
            .operator
            .run_with(&[("SOUVERAIN_LOG", "debug")], args)
            .succeeded();
        ["acme", "birch"].map(|name| {
            output
                .stderr
                .lines()
                .filter(|line| line.contains("a home for the state") && line.contains(name))
                .count()
        })
    };
    assert_eq!(reads(&["run", "nightly"]), [0, 0]);
    assert!(!service.operator.path("home/delivery/state").exists());
    service.ok("copy add vault ./vault");
    service.ok("plan set nightly copy.to=vault");
    assert_eq!(reads(&["run", "nightly"]), [1, 1]);
    assert_eq!(reads(&["run", "nightly", "--only", "acme"]), [1, 0]);
}

#[test]
fn old_server_signs_for_no_tenant_before_the_first_run_of_its_successor() {
    let mut service = Service::copying_to("./vault");
    service.server = None;
    service.ok("tenant add acme --id 1 --to home/recipients.txt");
    service.ok("--home new recover --from ./vault -i key.txt --new-home --tenants homes");
    let checkpoint = || service.operator.read("tenants/acme/log/own/checkpoint");
    let before = checkpoint();
    run(&service.operator, "--home tenants/acme export uploads/1")
        .assert_stderr_has("confirm-restore");
    assert_eq!(checkpoint(), before);
}
