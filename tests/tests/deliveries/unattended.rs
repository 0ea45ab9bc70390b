//! A tenant's node follows promises, addresses and everyday changes by itself.

use souverain_tests::{
    program::{Sandbox, of_type},
    running::RunningAgent,
};

use super::service::{Service, notes, run, sync};

#[test]
fn node_takes_its_ticket_from_a_mail_and_knows_the_promise_but_no_revoked_node() {
    let service = Service::start();
    let operator = |line: &str| run(&service.operator, line).succeeded().stdout;
    let stolen = service.subscribe(&Sandbox::empty(), "acme --id 1");
    operator(&format!("tenant revoke acme {stolen}"));
    let [of_acme, of_birch] =
        ["acme", "birch --id 2"].map(|name| operator(&format!("tenant invite {name}")));
    let [acme, birch] = [Sandbox::empty(), Sandbox::empty()];
    acme.write("both", format!("{of_acme}{of_birch}"));
    run(&acme, "subscribe both").failed(2, "several tickets");
    for (home, ticket) in [(&acme, of_acme), (&birch, of_birch)] {
        let (start, end) = ticket.split_at(70);
        let body = format!("\r\n> {start}=\r\n{end}{}", "Regards\r\n".repeat(3000));
        home.write(
            "mail.eml",
            [b"\xcf\xf0\xe8\xe2\xe5\xf2", body.as_bytes()].concat(),
        );
        run(home, "subscribe mail.eml").succeeded();
    }
    assert!(birch.ok(&["status"]).contains("next one due by"));
    birch.run_at("+27h", &["status"]).failed(1, "was due at");
    assert!(!run(&acme, "sync").succeeded().stderr.contains(&stolen));

    let guest = service.subscribe(&Sandbox::empty(), "acme");
    operator(&format!("tenant confirm acme {guest}"));
    operator(&format!("tenant revoke acme {guest}"));
    run(&acme, "sync").exited(0, &format!("{guest}; it was revoked"));
}

#[test]
fn node_without_a_promise_must_keep_asking() {
    let service = Service::start();
    run(&service.operator, "plan remove nightly --yes").succeeded();
    let acme = service.acme();
    assert!(acme.ok(&["status"]).contains("no promise"));
    acme.run_at("+30d", &["status"])
        .failed(1, "has not synced since");
    for command in ["sync", "status"] {
        acme.run_at("+30d", &[command]).succeeded();
    }
}

#[test]
fn node_follows_a_move_and_survives_a_wrong_announcement() {
    let mut service = Service::start();
    let new = service.server().url("");
    service.restart();
    let old = service.server().url("");
    let acme = Sandbox::empty();
    service.subscribe(&acme, &format!("acme --id 1 --address {old}"));
    let wrong = format!("{new}/typo");
    for (listener, announced) in [(&old, &new), (&new, &new), (&new, &wrong), (&new, &wrong)] {
        service.server = None;
        let listener = listener.trim_start_matches("http://");
        let serve = ["serve", "--listen", listener, "--announce", announced];
        service.server = Some(RunningAgent::run(&mut service.operator.command(&serve)));
        sync(&acme);
    }
    let log = run(&service.operator, "--home tenants/acme log show --json").objects();
    let entries = of_type(&log, "entry").into_iter();
    assert_eq!(entries.filter(|one| one["action"] == "announce").count(), 2);
}

#[test]
fn deliveries_have_the_order_of_the_log_when_the_clock_goes_back() {
    let service = Service::start();
    let acme = service.acme();
    run(&acme, "subscribe --keep-last 1").succeeded();
    for (time, note) in [("+2h", "awl"), ("+1h", "adze"), ("+25h", "auger")] {
        service.add_note(note);
        service
            .operator
            .run_at(time, &["run", "nightly"])
            .succeeded();
        acme.run_at(time, &["sync"]).succeeded();
        assert!(notes(&acme, "latest").ends_with(note));
    }
    assert_eq!(acme.snapshot_cids().len(), 1);
}

#[test]
fn emptied_cart_and_dropped_empty_table_do_not_stop_the_rules() {
    let service = Service::start();
    let acme = service.acme();
    run(&acme, "subscribe --keep-last 1").succeeded();
    let night = |sql: &str| {
        service.operator.sqlite("app.db", sql);
        service.deliver();
        let synced = run(&acme, "sync").succeeded();
        assert!(!synced.stderr.contains("Warning"), "{synced:?}");
        acme.snapshot_cids()
    };
    // The cart is most of the database.
    let fill = "INSERT INTO carts VALUES (1, randomblob(5000))";
    service.migrate(
        "CREATE TABLE carts (tenant_id INT REFERENCES tenants, items BLOB);
        CREATE TABLE unused (tenant_id INT REFERENCES tenants)",
    );
    let full = night(fill);
    night("DELETE FROM carts");
    let kept = night("DROP TABLE unused");
    assert!(kept.len() == 2 && kept.contains(&full[0]), "{kept:?}");
    assert_eq!(night(fill).len(), 1);
}

#[test]
fn node_tries_its_next_address_if_the_home_has_left_a_server() {
    let [old, new] = [Service::start(), Service::start()];
    let [first, second] = [&old, &new].map(|service| service.server().url(""));
    let acme = Sandbox::empty();
    old.subscribe(
        &acme,
        &format!("acme --id 1 --address {first} --address {second}"),
    );
    old.deliver();
    let away = old.operator.path("away");
    std::fs::rename(old.operator.path("tenants/acme"), &away).expect("moves");
    run(&acme, "sync").failed(1, "the server failed");
    std::fs::rename(away, new.operator.path("tenants/acme")).expect("moves");
    assert_eq!(sync(&acme).len(), 1);
}
