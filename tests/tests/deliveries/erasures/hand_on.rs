//! A tenant gives a delivery to another key.

use souverain_tests::program::Sandbox;

use super::{ALICE, Service, dump};

#[test]
fn copy_for_another_key_lacks_erased_persons_and_opens_nothing_else() {
    let service = Service::shop();
    service.erase(&["--all-tenants"]);
    let node = service.node(0);
    let original = node.snapshot_cids().remove(0);
    let successor = Sandbox::new();
    let key = successor
        .home()
        .join("recipients.txt")
        .display()
        .to_string();
    let copy = node.ok(&["recipients", "add", "latest", &key]);
    node.run(&["recipients", "add", &copy, &key])
        .exited(0, "keys of its own");
    let car = successor.path("copy.car").display().to_string();
    node.ok(&["car", "export", &copy, &car]);
    successor.ok(&["car", "import", &car]);
    successor.ok(&["verify", &copy]);
    successor.ok(&["import", &copy, "--into", "restored.sqlite"]);
    let users = dump(&successor, "users", &["--ignore-erasures"]).stdout;
    assert_eq!(users, "id,email,last_name\n8,bob@example.org,Baker\n");

    successor.ok(&[
        "car",
        "import",
        &node.path("delivery.car").display().to_string(),
    ]);
    assert_ne!(successor.run(&["dump", &original, "users"]).code, Some(0));
    assert!(
        node.ok(&["dump", &original, "users", "--ignore-erasures"])
            .contains(ALICE)
    );
}
