//! A tenant replaces the keys of a subscribed home.

use souverain_tests::{federation::copy, program::Sandbox};

use super::service::{Service, run, sync};

const RECIPIENTS: &str = "home/recipients.txt";
const IDENTITY: &str = "home/identity.txt";

/// Gives a home the key of another one. It keeps its old identity.
fn take_key(home: &Sandbox, of: &Sandbox) {
    home.write(RECIPIENTS, of.read(RECIPIENTS));
    home.write(IDENTITY, home.read(IDENTITY) + &of.read(IDENTITY));
}

fn recipients(service: &Service) -> String {
    service.operator.read("tenants/acme/recipients.txt")
}

/// Adds acme with a key that the operator names.
fn add_tenant(service: &Service, key: &Sandbox) {
    service.operator.write("key", key.read(RECIPIENTS));
    run(&service.operator, "tenant add acme --id 1 --to key").succeeded();
}

#[test]
fn old_key_consents_and_opens_nothing_new_even_if_a_copy_of_the_home_has_it() {
    let service = Service::start();
    let acme = service.acme();
    let [twin, new] = [Sandbox::empty(), Sandbox::empty()];
    run(&new, "init --post-quantum").succeeded();
    run(&acme, "subscribe --keep-last 1").succeeded();
    copy(&acme.home(), &twin.home());
    service.deliver();
    take_key(&acme, &new);
    run(&acme, "status").exited(0, "does not have the new recipients yet");
    assert_eq!(sync(&acme).len(), 1);
    service.deliver();
    assert_eq!(sync(&acme).len(), 1);
    assert!(!run(&acme, "status").succeeded().stderr.contains("Warning"));

    run(&twin, "sync").exited(0, "a copy of this home has already confirmed");
    run(&twin, "status").failed(1, "a copy of this home has changed the recipients");
    assert_eq!(recipients(&service), new.read(RECIPIENTS));
    let newest = format!("dump {} notes", acme.snapshot_cids()[0]);
    assert_ne!(run(&twin, &newest).code, Some(0));
    take_key(&twin, &new);
    for line in ["sync", "status", &newest] {
        run(&twin, line).succeeded();
    }
}

#[test]
fn node_without_a_known_key_needs_the_consent_of_somebody_else() {
    let service = Service::start();
    let [acme, second, third] = [(); 3].map(|()| Sandbox::new());
    add_tenant(&service, &acme);
    service.subscribe(&acme, "acme");
    std::fs::remove_file(acme.path(IDENTITY)).expect("removes");
    let first = acme.read(RECIPIENTS);
    let ask = |key: &Sandbox| {
        acme.write(RECIPIENTS, key.read(RECIPIENTS));
        run(&acme, "sync").exited(0, "not confirmed yet");
        let hint = run(&acme, "status").exited(1, "old recipients").stderr;
        hint.split_once("tenant confirm acme ")
            .expect("a command")
            .1[..19]
            .to_owned()
    };
    let confirm = |asked: &str| run(&service.operator, &format!("tenant confirm acme {asked}"));

    let asked = ask(&second);
    run(&acme, &format!("subscribe --confirm {asked}")).failed(1, "its own");
    acme.write(RECIPIENTS, &first);
    sync(&acme);
    confirm(&asked).failed(1, "no request");
    assert_eq!(recipients(&service), first);

    confirm(&ask(&second)).succeeded();
    assert_eq!(recipients(&service), second.read(RECIPIENTS));
    sync(&acme);
    run(&acme, "status").succeeded();

    ask(&third);
    acme.write("offline.key", second.read(IDENTITY));
    run(&acme, "subscribe --identity offline.key").succeeded();
    assert_eq!(recipients(&service), third.read(RECIPIENTS));
}

#[test]
fn key_that_the_operator_named_goes_when_its_holder_asks_and_no_node_has_it() {
    let service = Service::start();
    let [acme, laptop, new] = [(); 3].map(|()| Sandbox::new());
    add_tenant(&service, &acme);
    take_key(&laptop, &acme);
    service.subscribe(&acme, "acme");
    let of_laptop = service.subscribe(&laptop, "acme");
    take_key(&acme, &new);
    for command in ["sync", "status"] {
        run(&acme, command).exited(0, "still opens new deliveries");
    }
    run(&laptop, "sync").exited(0, "another node has changed its keys");
    run(
        &service.operator,
        &format!("tenant revoke acme {of_laptop}"),
    )
    .succeeded();
    let both = acme.read(IDENTITY);
    acme.write(IDENTITY, new.read(IDENTITY));
    run(&acme, "sync").exited(0, "still opens new deliveries");
    acme.write(IDENTITY, both);
    assert!(!run(&acme, "sync").succeeded().stderr.contains("Warning"));
    assert_eq!(recipients(&service), new.read(RECIPIENTS));
}
