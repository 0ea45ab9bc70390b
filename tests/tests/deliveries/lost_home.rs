//! A tenant replaces its lost home, and shows its old key.

use std::fs;

use souverain_tests::program::Sandbox;

use super::service::{Service, notes, run, sync};

#[test]
fn new_home_with_the_old_identity_gets_the_earlier_deliveries() {
    let (service, new) = (Service::start(), Sandbox::empty());
    let lost = service.acme();
    service.deliver();
    new.write("old.key", lost.read("home/identity.txt"));
    let invite = run(&service.operator, "tenant invite acme").succeeded();
    new.write("ticket", invite.stdout);
    run(&new, "subscribe ticket --identity old.key").succeeded();
    assert_eq!(sync(&new).len(), 1);
    assert_eq!(notes(&new, "latest"), "anvil axe");
    run(&service.operator, "tenant invite twin --id 1.0").failed(1, "belongs to the tenant acme");
}

#[test]
fn unusable_identity_makes_no_home_and_spends_no_ticket() {
    let (service, new) = (Service::start(), Sandbox::empty());
    let key = service.acme().read("home/identity.txt");
    service.deliver();
    new.write("old.key", &key);
    new.write("rich.key", format!("{{\\rtf1\\ansi\n{key}}}"));
    new.write("mail.key", format!("Hello,\n{key}"));
    fs::create_dir(new.path("folder")).expect("creates");
    let invite = run(&service.operator, "tenant invite acme").succeeded();
    new.write("ticket", invite.stdout);
    let unusable = [
        ("typo.key", "does not exist"),
        ("rich.key", "rich text"),
        ("mail.key", "must begin with `#`"),
        ("folder", "cannot read"),
    ];
    for (file, cause) in unusable {
        run(&new, &format!("subscribe ticket -i {file}")).exited(1, cause);
        assert!(!new.home().exists(), "{file}");
    }
    run(&new, "subscribe ticket -i old.key").succeeded();
    for (file, cause) in unusable {
        run(&new, &format!("subscribe --into live -i {file}")).exited(1, cause);
    }
    assert_eq!(sync(&new).len(), 1);
    assert_eq!(notes(&new, "latest"), "anvil axe");
    assert!(!new.path("live").exists());

    assert!(!run(&new, "status").succeeded().stderr.contains("identity"));
    new.write("home/identity.txt", new.read("rich.key"));
    run(&new, "status").exited(0, "opens no delivery");
}

#[test]
fn home_with_its_own_key_gets_the_earlier_deliveries_once_it_shows_the_old_one() {
    let (service, new, other) = (Service::start(), Sandbox::empty(), Sandbox::new());
    new.write("old.key", service.acme().read("home/identity.txt"));
    new.write("other.key", other.read("home/identity.txt"));
    service.deliver();
    service.add_note("awl");
    service.deliver();
    let invite = run(&service.operator, "tenant invite acme").succeeded();
    new.write("ticket", invite.stdout);
    run(&new, "subscribe ticket").exited(0, "with this ticket and `--identity FILE`");
    run(&new, "subscribe ticket -i other.key").exited(0, "does not have that key");
    run(&new, "subscribe ticket -i old.key").exited(0, "keep the key of `--identity`");
    let synced = run(&new, "sync").succeeded();
    assert!(!synced.stderr.contains("does not open"), "{synced:?}");
    assert_eq!(new.snapshot_cids().len(), 2);
    assert_eq!(service.periods(), ["confirmed"; 2]);
    run(&new, "status").succeeded();
    let dumped = run(&new, "dump latest notes --format csv -i old.key").succeeded();
    assert!(dumped.stdout.contains("awl"));

    service.add_note("adze");
    service.deliver();
    assert_eq!(sync(&new).len(), 1);
    assert_eq!(new.snapshot_cids().len(), 3);
    assert_eq!(notes(&new, "latest"), "anvil axe awl adze");
    run(&new, "verify --all -i old.key").succeeded();
    run(&new, "status").succeeded();
}

#[test]
fn old_key_beside_the_own_one_gets_the_earlier_deliveries() {
    let (service, new) = (Service::start(), Sandbox::new());
    let both = [
        new.read("home/identity.txt"),
        service.acme().read("home/identity.txt"),
    ];
    new.write("home/identity.txt", both.join("\n"));
    service.deliver();
    service.subscribe(&new, "acme");
    assert_eq!(sync(&new).len(), 1);
    assert_eq!(notes(&new, "latest"), "anvil axe");
}

#[test]
fn key_that_is_found_after_the_confirmation_gets_the_earlier_deliveries_once() {
    for line in ["subscribe -i", "subscribe ticket -i"] {
        let (service, new, other) = (Service::start(), Sandbox::empty(), Sandbox::new());
        new.write("old.key", service.acme().read("home/identity.txt"));
        new.write("other.key", other.read("home/identity.txt"));
        for note in ["awl", "adze"] {
            service.add_note(note);
            service.deliver();
        }
        new.write(
            "ticket",
            run(&service.operator, "tenant invite acme")
                .succeeded()
                .stdout,
        );
        let asked = run(&new, "subscribe ticket").succeeded().stdout;
        let fingerprint = asked.split_whitespace().last().expect("a fingerprint");
        run(
            &service.operator,
            &format!("tenant confirm acme {fingerprint}"),
        )
        .succeeded();
        service.add_note("bit");
        service.deliver();
        assert_eq!(sync(&new).len(), 1);

        run(&new, &format!("{line} other.key")).exited(0, "opens no earlier delivery");
        assert!(sync(&new).is_empty());
        run(&new, &format!("{line} old.key")).exited(0, "gets the earlier deliveries");
        let arrived = sync(&new);
        assert_eq!(arrived.len(), 2);
        assert_eq!(notes(&new, "latest"), "anvil axe awl adze bit");
        let first = arrived[0]["cid"].as_str().expect("a CID");
        let dumped = run(&new, &format!("dump {first} notes --format csv -i old.key")).succeeded();
        assert!(dumped.stdout.contains("awl") && !dumped.stdout.contains("adze"));
        run(&new, "status").succeeded();

        run(&new, &format!("forget {first} --yes")).succeeded();
        run(&new, &format!("{line} old.key")).succeeded();
        assert!(sync(&new).is_empty());
        assert_eq!(new.snapshot_cids().len(), 2);
    }
}

#[test]
fn daily_rules_keep_each_night_that_the_home_cannot_open() {
    let (service, lost, new) = (Service::start(), Sandbox::new(), Sandbox::new());
    let keyless = Sandbox::empty();
    keyless.write("recipients", lost.read("home/recipients.txt"));
    run(&keyless, "init --recipient-only --to recipients").succeeded();
    service.subscribe(&keyless, "acme --id 1");
    for day in ["+1d", "+2d", "+3d", "+4d"] {
        service.add_note(day);
        service
            .operator
            .run_at(day, &["run", "nightly"])
            .succeeded();
    }
    new.write("old.key", lost.read("home/identity.txt"));
    let invite = service
        .operator
        .run_at("+4d", &["tenant", "invite", "acme"]);
    new.write("ticket", invite.succeeded().stdout);
    run(&new, "subscribe ticket -i old.key").succeeded();
    for home in [keyless, new] {
        run(&home, "subscribe --keep-daily 7").succeeded();
        home.run_at("+4d", &["sync"]).succeeded();
        assert_eq!(home.snapshot_cids().len(), 4);
    }
}
