//! No rule of others deletes the last complete delivery of a tenant.

use super::service::{Service, run, sync};

#[test]
fn rules_of_a_subscription_spare_the_deliveries_of_another_with_its_name() {
    let [first, second] = [Service::start(), Service::start()];
    let acme = first.acme();
    first.deliver();
    first.deliver();
    sync(&acme);
    let of_first = acme.snapshot_cids();
    let name = second.subscribe(&acme, "acme --id 1");
    run(&acme, &format!("subscribe --name {name} --keep-last 1")).succeeded();
    second.deliver();
    second.deliver();
    sync(&acme);
    let kept = acme.snapshot_cids();
    assert!(
        kept.len() == 3 && of_first.iter().all(|cid| kept.contains(cid)),
        "{kept:?}"
    );
}

#[test]
fn renamed_table_raises_no_alarm_and_holds_up_no_rule() {
    let service = Service::start();
    let acme = service.acme();
    run(&acme, "subscribe --keep-last 1").succeeded();
    service.deliver();
    sync(&acme);

    let operator = &service.operator;
    operator.sqlite("app.db", "ALTER TABLE notes RENAME TO memos");
    run(operator, "plan accept nightly --yes").succeeded();
    for _ in 0..2 {
        service.deliver();
        sync(&acme);
    }

    run(&acme, "status").succeeded();
    assert!(run(&acme, "dump latest memos").stdout.contains("axe"));
    assert_eq!(acme.snapshot_cids().len(), 2);
}

#[test]
fn holder_of_a_tenant_keeps_the_delivery_before_each_loss_until_the_data_is_back() {
    let service = Service::start();
    let _acme = service.acme();
    let operator = &service.operator;
    let own = operator.path("own");
    std::fs::create_dir(&own).expect("creates");
    let add = format!(
        "--home tenants/acme copy add own {} --exports all",
        own.display()
    );
    run(operator, &add).succeeded();
    run(operator, "plan set nightly forget.keep-last=1").succeeded();
    let night = || {
        service.deliver();
        let listed = operator.objects(&["--home", "tenants/acme", "list", "--json"]);
        Vec::from_iter(listed.iter().map(|one| one["cid"].to_string()))
    };
    operator.write("uploads/1/scan.bin", [7; 30_000]);
    night();
    operator.sqlite("app.db", "DELETE FROM notes WHERE text = 'axe'");
    let before_losses = night();
    operator.write("uploads/1/scan.bin", "emptied");
    night();
    let kept = night();
    assert!(
        kept.len() == 3 && before_losses.iter().all(|cid| kept.contains(cid)),
        "{kept:?}"
    );

    service.add_note("axe");
    operator.write("uploads/1/scan.bin", [8; 30_000]);
    assert_eq!(night().len(), 1);
}

#[test]
fn failing_holder_keeps_its_complete_delivery_and_the_server_only_the_last_one() {
    let service = Service::start();
    let acme = service.acme();
    let operator = &service.operator;
    let [own, away] = ["own", "away"].map(|name| operator.path(name));
    run(
        operator,
        "--home tenants/acme copy add own ./own --exports all",
    )
    .succeeded();
    run(operator, "plan set nightly forget.keep-last=1").succeeded();
    let nights = |count| {
        (0..count).for_each(|_| service.deliver());
        let listed = operator.objects(&["--home", "tenants/acme", "list", "--json"]);
        Vec::from_iter(
            listed
                .iter()
                .map(|one| one["cid"].as_str().expect("text").to_owned()),
        )
    };
    operator.write("uploads/1/scan.bin", [7; 30_000]);
    let mut complete = nights(1);
    std::fs::rename(&own, &away).expect("renames");
    complete.extend(nights(2));
    assert_eq!(complete.len(), 2);

    std::fs::rename(&away, &own).expect("renames");
    operator.write("uploads/1/scan.bin", "emptied");
    assert_eq!(nights(2).len(), 2);
    let is_held = |cid: &String| {
        let verified = run(&acme, &format!("verify {cid} --from {}", own.display()));
        verified.code == Some(0)
    };
    assert!(complete.iter().any(is_held));
}

#[test]
fn node_takes_up_a_delivery_that_it_has_stored_without_opening_it() {
    let service = Service::start();
    let acme = service.acme();
    service.deliver();
    sync(&acme);
    // A program that cannot read the manifest leaves this state.
    let home = acme.path("home");
    for mut subscription in delivery::subscription::list(&home).expect("reads") {
        subscription.arrivals.0.clear();
        subscription.save(&home).expect("writes");
    }

    assert_eq!(sync(&acme).len(), 1);
    assert!(sync(&acme).is_empty());
}
