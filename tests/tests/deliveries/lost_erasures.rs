//! Recovers a server from a state that is older than an erasure.

use std::fs;

use souverain_tests::program::Sandbox;

use super::{
    lost_server::RECOVER,
    service::{Service, run},
};

/// `before_last_run` gets the home of the operator after the erasure.
fn recovered(before_last_run: impl FnOnce(&Sandbox)) -> Service {
    let mut service = Service::copying_to("./vault");
    service.server = None;
    service.migrate("CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id REFERENCES tenants, email TEXT); INSERT INTO users VALUES (1, 1, 'a@example.org'), (2, 1, 'b@example.org'), (3, 1, 'c@example.org')");
    service.ok("tenant add acme --id 1 --to home/recipients.txt");
    service.ok("subject map sqlite:app.db");
    service.deliver();
    let old = service.parts();
    service.ok("--home early subscribe --from ./vault -i key.txt");
    service.ok("--home early sync");
    service.ok("subject erase a@example.org --yes --tenant tenants.id=1");
    before_last_run(&service.operator);
    service.deliver();
    service.ok("--home reader subscribe --from ./vault -i key.txt");
    service.ok("--home reader sync");
    for part in service
        .parts()
        .keys()
        .filter(|part| !old.contains_key(*part))
    {
        fs::remove_file(part).expect("deletes");
    }
    service.lose_disk("old");
    service.ok(&format!("{RECOVER} ./vault"));
    service.ok("tenant confirm-restore --yes");
    service
}

#[test]
fn mirror_returns_its_erasures() {
    let service = recovered(|_| ());
    service.ok("subject erase b@example.org --yes --tenant tenants.id=1");
    service.deliver();
    service.ok("status");
    service.ok("--home late subscribe --from ./vault -i key.txt");
    let synced = service.ok("--home late sync");
    assert!(
        format!("{synced:?}").contains("which restores apply: 2"),
        "{synced:?}"
    );
}

#[test]
fn mirror_returns_its_entries_and_lost_erasures_are_reported() {
    // The mirror then returns no list, as with one that is too long.
    let mut service = recovered(|operator| {
        fs::remove_file(operator.path("tenants/acme/subjects/erasures.txt")).expect("deletes")
    });
    run(&service.operator, "status").exited(1, "lacks erasures of acme");
    run(&service.operator, "run nightly").assert_stderr_has("lacks erasures of acme");
    let repeated = "tenant confirm-restore acme --erasures-repeated";
    run(&service.operator, repeated).exited(1, "no erasure since");
    service.ok("subject erase b@example.org --yes --tenant tenants.id=1");
    run(&service.operator, "run nightly").exited(1, "lacks erasures of acme");
    // The list with only the later erasure reaches no new node.
    service.ok("--home late subscribe --from ./vault -i key.txt");
    run(&service.operator, "--home late sync").exited(1, "the newest erasures");
    run(&service.operator, "--home early sync").exited(1, "the newest erasures");
    run(
        &service.operator,
        "--home early dump latest users -i key.txt",
    )
    .assert_stderr_has("have not arrived");
    run(
        &service.operator,
        "--home tenants/acme dump latest users -i key.txt",
    )
    .assert_stderr_has("has lost erasures");
    service.restart();
    let node = Sandbox::empty();
    let fingerprint = service.subscribe(&node, "acme");
    service.ok(&format!("tenant confirm acme {fingerprint}"));
    run(&node, "sync").exited(1, "cannot get the erasures");
    service.server = None;
    // Either the operator's word or the lost list ends the alarm.
    let mark = "tenants/acme/delivery/lacked-erasures";
    let lost = service.operator.read(mark);
    service.ok(repeated);
    service.deliver();
    service.operator.write(mark, lost);
    for line in [
        "--home reader subject erasures list.txt",
        "--home tenants/acme subject erasures --add list.txt",
        "run nightly",
        "status",
        "--home reader sync",
        "--home late sync",
    ] {
        service.ok(line);
    }
    assert_eq!(service.ok("--home reader log fork").stdout, "");
}

#[test]
fn erasure_before_the_confirmation_is_offered_with_it() {
    let mut service = Service::copying_to("./vault");
    service.server = None;
    service.migrate("CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id REFERENCES tenants, email TEXT); INSERT INTO users VALUES (1, 1, 'a@example.org')");
    service.ok("tenant add acme --id 1 --to home/recipients.txt");
    service.ok("subject map sqlite:app.db");
    service.deliver();
    service.lose_disk("old");
    service.ok(&format!("{RECOVER} ./vault"));
    let erased = service.ok("subject erase a@example.org --yes");
    erased.assert_stderr_has("has ended their pause: acme");
    assert!(!erased.stderr.contains("cannot pass"), "{erased:?}");
    service.ok("tenant confirm-restore --yes");
    let log = service.ok("--home tenants/acme log show").stdout;
    assert!(log.contains("deliver.erasures"), "{log}");
}
