//! NAT, forks, full disks and kills between the server and a tenant's node.

use std::{fs, thread, time::Duration};

use souverain_tests::{
    disk::SmallDisk,
    federation::{copy, wait_for_exit, wait_until},
    part,
    program::{CommandOutput, Random, Sandbox, of_type},
    running::RunningAgent,
    skip,
    wire::{Link, Port, Wire},
};

use super::service::{Service, notes, run, sync};

fn shell(port: Port, script: &str) -> CommandOutput {
    let script = format!("PATH=$PATH:/usr/sbin:/sbin\n{script}");
    CommandOutput::run(port.command("sh").args(["-ec", &script]))
}

#[test]
fn node_behind_a_nat_gets_its_deliveries() {
    let Some(wire) = Wire::start(1, &[Link::default(); 3]) else {
        return;
    };
    let [outside, router, inside] = [0, 1, 2].map(|number| wire.port(number));
    let nat = "iptables -t nat -A POSTROUTING -s 192.168.7.0/24 ! -d 192.168.7.0/24 -j MASQUERADE --random";
    shell(router, "iptables --version").succeeded();
    if shell(router, nat).code != Some(0) {
        return skip::not_permitted("translate addresses");
    }
    // The two networks share the switch, but the server has no route to the private one.
    let forward = "ip address add 192.168.7.1/24 dev wire0
        ip neigh add 192.168.7.2 lladdr 02:00:00:00:4d:03 dev wire0
        cd /proc/sys/net/ipv4; echo 1 > ip_forward; echo 0 | tee conf/*/send_redirects";
    shell(router, forward).succeeded();
    let hide = "ip address flush dev wire0; ip address add 192.168.7.2/24 dev wire0
        ip neigh add 192.168.7.1 lladdr 02:00:00:00:4d:02 dev wire0; ip route add default via 192.168.7.1";
    shell(inside, hide).succeeded();
    assert_ne!(shell(outside, "ip route get 192.168.7.2").code, Some(0));

    let ip = outside.address.to_string();
    let service = Service::start_in(Sandbox::empty().at(outside), &ip);
    let acme = Sandbox::empty().at(inside);
    service.subscribe(&acme, "acme --id 1");
    let _agent = RunningAgent::start(&acme, &[]);
    service.deliver();
    wait_until("the receipt", || {
        (service.periods() == ["confirmed"]).then_some(())
    });
    assert_eq!(notes(&acme, "latest"), "anvil axe");
    let seen = shell(outside, "ss -Htn state established").stdout;
    assert!(seen.contains(&format!("{}:", router.address)), "{seen}");
}

#[test]
fn rolled_back_log_stops_deliveries_and_only_a_fork_is_an_accusation() {
    let mut service = Service::start();
    let acme = service.acme();
    let [home, earlier] = ["tenants/acme", "earlier"].map(|name| service.operator.path(name));
    service.deliver();
    sync(&acme);
    service.server = None;
    copy(&home, &earlier);
    service.restart();
    service.redirect(&acme);
    service.add_note("awl");
    service.deliver();
    service.deliver();
    sync(&acme);

    service.server = None;
    fs::remove_dir_all(&home).expect("removes");
    fs::rename(&earlier, &home).expect("renames");
    assert_ne!(run(&service.operator, "run nightly").code, Some(0));
    run(&acme, "status").succeeded();
    assert_eq!(run(&acme, "log fork").stdout, "");

    // The operator does not wait for the entries that the node has.
    run(&service.operator, "tenant confirm-restore --force --yes").succeeded();
    service.add_note("forged");
    service.deliver();
    service.restart();
    // This command can already see the fork.
    let _ = acme.run(&["subscribe", "--address", service.server().tcp()]);
    run(&acme, "sync").failed(3, "fork");
    run(&acme, "status").failed(1, "the operator's log for acme is forked");
    assert_ne!(run(&acme, "log fork").stdout, "");
    run(&service.operator, "status").failed(1, "another history");
    assert_eq!(acme.snapshot_cids().len(), 3);
    assert_eq!(notes(&acme, "latest"), "anvil axe awl");
}

#[test]
fn delivery_that_does_not_fit_gets_no_receipt_and_arrives_later() {
    let (service, acme) = (Service::start(), Sandbox::empty());
    fs::create_dir(acme.path("disk")).expect("creates");
    let Some(disk) = SmallDisk::mount(&acme.path("disk"), 2) else {
        return;
    };
    let on_disk = |args: &[&str]| {
        let command = acme.command(&[&["--home", "disk/home"], args].concat());
        CommandOutput::run(&mut disk.on(&command))
    };
    let invite = run(&service.operator, "tenant invite acme --id 1");
    acme.write("ticket", invite.succeeded().stdout);
    on_disk(&["subscribe", "ticket"]).succeeded();
    service.deliver();
    on_disk(&["sync"]).failed(1, "space");
    assert_eq!(service.periods(), ["unconfirmed"]);
    disk.grow(64);
    assert_eq!(on_disk(&["list", "--quiet"]).succeeded().stdout, "");
    on_disk(&["sync"]).succeeded();
    on_disk(&["verify", "latest"]).succeeded();
    assert_eq!(service.periods(), ["confirmed"]);
}

#[test]
fn kills_lose_nothing_and_deliver_nothing_twice() {
    let nights: usize = part::size(3, 20);
    let (mut service, mut random) = (Service::start(), Random::printed("deliveries"));
    let acme = service.acme();
    for night in 0..nights {
        service.add_note(&format!("night{night}"));
        service.deliver();
        for kill in 0..5 {
            let mut node = acme.spawn(&["sync"]);
            thread::sleep(Duration::from_millis(random.below(200)));
            if kill == night % 5 {
                service.restart();
                let _ = wait_for_exit(node);
                service.redirect(&acme);
            } else {
                node.kill().expect("kills");
                node.wait().expect("ends");
            }
        }
    }
    sync(&acme);
    assert_eq!(acme.snapshot_cids().len(), nights);
    assert_eq!(notes(&acme, "latest").split(' ').count(), 2 + nights);
    acme.ok(&["verify", "--all"]);
    assert_eq!(service.periods(), vec!["confirmed"; nights]);
    for (home, line, action) in [
        (&acme, "log", "receive"),
        (&service.operator, "--home tenants/acme log", "deliver"),
        (
            &service.operator,
            "--home tenants/acme log",
            "deliver.receipt",
        ),
    ] {
        run(home, &format!("{line} verify")).succeeded();
        let shown = run(home, &format!("{line} show --json")).objects();
        let entries = of_type(&shown, "entry").into_iter();
        let count = entries.filter(|one| one["action"] == action && one["outcome"] == "ok");
        assert_eq!(count.count(), nights, "{action}");
    }
}

#[test]
fn lost_account_or_home_needs_no_new_ticket() {
    let service = Service::start();
    let operator = &service.operator;
    let acme = service.acme();
    let revoked = Sandbox::empty();
    let fingerprint = service.subscribe(&revoked, "birch --id 2");
    operator.ok(&["tenant", "revoke", "birch", &fingerprint]);
    for (lost, node, hint) in [
        (
            "tenants/acme/delivery/account.json",
            &acme,
            "try again later",
        ),
        ("tenants/acme", &acme, "try again later"),
        ("tenants/birch", &revoked, "a new ticket"),
    ] {
        fs::rename(operator.path(lost), operator.path("away")).expect("renames");
        run(node, "sync").failed(1, hint);
        fs::rename(operator.path("away"), operator.path(lost)).expect("renames");
    }
    acme.ok(&["sync"]);
}
