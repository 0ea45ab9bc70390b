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
