//! A tenant replaces its lost home, and shows its old key.

use std::{fs, io::Write, iter, os::unix::fs::PermissionsExt};

use souverain_tests::{
    federation::wait_until,
    program::{CommandOutput, Sandbox, feed},
    running::RunningAgent,
};

use super::service::{Service, notes, run, sync};

const PASSPHRASE: &str = "correct horse battery";

#[test]
fn new_home_with_the_old_identity_gets_the_earlier_deliveries() {
    let service = Service::start();
    let new = Sandbox::empty();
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
    let service = Service::start();
    let new = Sandbox::empty();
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
    let service = Service::start();
    let new = Sandbox::empty();
    let other = Sandbox::new();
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
    let service = Service::start();
    let new = Sandbox::new();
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
        let service = Service::start();
        let new = Sandbox::empty();
        let other = Sandbox::new();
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
    let service = Service::start();
    let lost = Sandbox::new();
    let new = Sandbox::new();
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

/// Delivers twice to a home that is then lost. Returns a new home with a key of its own and the file `old.key`, and its pending fingerprint.
fn replace(service: &Service) -> (Sandbox, String) {
    let new = Sandbox::empty();
    new.write("old.key", service.acme().read("home/identity.txt"));
    for note in ["awl", "adze"] {
        service.add_note(note);
        service.deliver();
    }
    let fingerprint = service.subscribe(&new, "acme");
    (new, fingerprint)
}

fn confirm(service: &Service, fingerprint: &str) {
    run(
        &service.operator,
        &format!("tenant confirm acme {fingerprint}"),
    )
    .succeeded();
}

/// Lets the plan copy to a directory, and returns that.
fn add_mirror(service: &Service) -> String {
    let vault = service.operator.path("vault").display().to_string();
    run(&service.operator, &format!("copy add vault {vault}")).succeeded();
    run(&service.operator, "plan remove nightly --yes").succeeded();
    let plan = "plan add nightly sqlite:app.db --each-tenant tenants.id --copy-to vault";
    run(&service.operator, plan).succeeded();
    vault
}

#[test]
fn key_for_a_live_copy_gets_the_earlier_deliveries_even_if_it_comes_before_the_confirmation() {
    for is_confirmed in [true, false] {
        let mut service = Service::start();
        let (new, fingerprint) = replace(&service);
        if is_confirmed {
            confirm(&service, &fingerprint);
            assert!(sync(&new).is_empty());
        }
        service.server = None;
        let changed = run(&new, "subscribe -i old.key --into sqlite:live.db").succeeded();
        assert_eq!(changed.stderr.contains("not confirmed"), !is_confirmed);
        service.restart();
        service.redirect(&new);
        if !is_confirmed {
            assert_ne!(run(&new, "sync").code, Some(0));
            confirm(&service, &fingerprint);
        }
        run(&new, "sync").exited(0, "old.key opens earlier deliveries");
        assert_eq!(new.snapshot_cids().len(), 2);
        assert!(
            new.sqlite("live.db", "SELECT text FROM notes")
                .contains("adze")
        );
        assert!(!run(&new, "sync").succeeded().stderr.contains("old.key"));
    }
}

#[test]
fn key_gets_the_earlier_deliveries_at_a_mirror_when_the_server_is_gone() {
    let mut service = Service::start();
    let vault = add_mirror(&service);
    let (new, fingerprint) = replace(&service);
    confirm(&service, &fingerprint);
    service.add_note("bit");
    service.deliver();
    assert_eq!(sync(&new).len(), 1);
    service.server = None;

    let serverless = Sandbox::empty();
    serverless.write("new.key", new.read("home/identity.txt"));
    serverless.write("old.key", new.read("old.key"));
    serverless.write("other.key", Sandbox::new().read("home/identity.txt"));
    run(&serverless, &format!("subscribe --from {vault} -i new.key")).succeeded();
    run(&serverless, "subscribe -i other.key").succeeded();
    run(&serverless, "sync").exited(0, "other.key opens no earlier delivery");
    assert!(
        !run(&serverless, "sync")
            .succeeded()
            .stderr
            .contains("other.key")
    );
    assert_eq!(serverless.snapshot_cids().len(), 1);

    run(&serverless, "subscribe -i old.key").succeeded();
    run(&new, &format!("subscribe --from {vault}")).succeeded();
    run(&new, "subscribe -i old.key").exited(1, "also at the mirrors");
    for home in [new, serverless] {
        assert_eq!(sync(&home).len(), 2);
        assert_eq!(home.snapshot_cids().len(), 3);
        assert_eq!(notes(&home, "latest"), "anvil axe awl adze bit");
        run(&home, "verify --all").succeeded();
    }
}

#[test]
fn key_that_no_sync_can_read_is_named_and_holds_up_no_delivery() {
    let service = Service::start();
    let (new, fingerprint) = replace(&service);
    confirm(&service, &fingerprint);
    let key = new.read("old.key");
    let mut piped = new.command(&["subscribe", "-i", "/dev/stdin", "--into", "live"]);
    CommandOutput::of(feed(&mut piped, key.as_bytes())).exited(0, "only once");

    run(&new, "subscribe -i old.key --into live").succeeded();
    fs::remove_file(new.path("old.key")).expect("deletes");
    service.add_note("bit");
    service.deliver();
    run(&new, "sync").exited(0, "old.key on the earlier deliveries");
    assert_eq!(new.snapshot_cids().len(), 1);
    assert!(!run(&new, "sync").succeeded().stderr.contains("old.key"));

    new.write("old.key", key);
    run(&new, "subscribe -i old.key").succeeded();
    assert_eq!(sync(&new).len(), 2);
}

#[test]
fn key_is_tried_on_each_delivery_that_the_server_has() {
    let service = Service::start();
    let first = service.acme();
    let second = Sandbox::new();
    let new = Sandbox::empty();
    new.write("old.key", first.read("home/identity.txt"));
    service.deliver();
    first.write("home/recipients.txt", second.read("home/recipients.txt"));
    run(&first, "sync").succeeded();
    for number in 0..65 {
        service.add_note(&number.to_string());
        service.deliver();
    }
    confirm(&service, &service.subscribe(&new, "acme"));
    run(&new, "subscribe -i old.key").exited(0, "gets the earlier deliveries");
}

#[test]
fn foreign_identity_in_the_home_is_named_until_the_right_one_is_there_or_none() {
    let service = Service::start();
    let acme = service.acme();
    let right = acme.read("home/identity.txt");
    let foreign = Sandbox::new().read("home/identity.txt");
    let warns = || {
        ["sync", "status"].map(|line| {
            let printed = run(&acme, line).succeeded().stderr;
            printed.contains("has another key than recipients.txt")
        })
    };
    service.deliver();
    acme.write("home/identity.txt", &foreign);
    assert_eq!(warns(), [true; 2]);
    assert_eq!(acme.snapshot_cids().len(), 1);
    acme.write("home/identity.txt", format!("{foreign}{right}"));
    assert_eq!(warns(), [false; 2]);
    acme.write("home/identity.txt", foreign);
    fs::rename(acme.path("home/identity.txt"), acme.path("away")).expect("renames");
    assert_eq!(warns(), [false; 2]);
    fs::rename(acme.path("away"), acme.path("home/identity.txt")).expect("renames");
    acme.write("right.key", right);
    run(&acme, "subscribe --into live -i right.key").succeeded();
    assert_eq!(warns(), [false; 2]);
}

/// Encrypts `old.key` with [`PASSPHRASE`].
fn lock_key(home: &Sandbox) {
    let encryptor = age::Encryptor::with_recipients(iter::once(&weak_scrypt() as _));
    let mut file = encryptor
        .expect("one recipient")
        .wrap_output(Vec::new())
        .expect("begins");
    file.write_all(home.read("old.key").as_bytes())
        .expect("writes");
    home.write("old.key", file.finish().expect("ends"));
}

fn weak_scrypt() -> age::scrypt::Recipient {
    let mut recipient = age::scrypt::Recipient::new(PASSPHRASE.into());
    recipient.set_work_factor(4);
    recipient
}

fn with_passphrase(home: &Sandbox, line: &str) -> CommandOutput {
    let mut command = home.command(&Vec::from_iter(line.split(' ')));
    CommandOutput::run(command.env("SOUVERAIN_PASSPHRASE", PASSPHRASE)).succeeded()
}

#[test]
fn old_key_with_a_passphrase_holds_up_no_mirror_and_no_live_copy() {
    let mut service = Service::start();
    let vault = add_mirror(&service);
    let (new, fingerprint) = replace(&service);
    confirm(&service, &fingerprint);
    lock_key(&new);
    service.add_note("bit");
    service.deliver();
    sync(&new);
    with_passphrase(
        &new,
        &format!("subscribe -i old.key --from {vault} --into sqlite:live.db"),
    );
    service.add_note("brace");
    service.deliver();
    service.server = None;

    run(&new, "sync").exited(0, "SOUVERAIN_PASSPHRASE");
    assert_eq!(new.snapshot_cids().len(), 2);
    assert!(
        new.sqlite("live.db", "SELECT text FROM notes")
            .contains("brace")
    );
    let synced = with_passphrase(&new, "sync");
    assert!(!synced.stderr.contains("half of"), "{synced:?}");
    assert_eq!(new.snapshot_cids().len(), 4);
    run(&new, &format!("subscribe --from {vault}")).succeeded();
    assert!(!run(&new, "sync").succeeded().stderr.contains("old.key"));
}

#[test]
fn only_key_with_a_passphrase_is_asked_for() {
    let service = Service::start();
    let vault = add_mirror(&service);
    let new = Sandbox::empty();
    new.write("old.key", service.acme().read("home/identity.txt"));
    lock_key(&new);
    service.deliver();
    let line = format!("subscribe --from {vault} -i old.key --into sqlite:live.db");
    with_passphrase(&new, &line).exited(0, "has not taken");
    run(&new, "sync").exited(1, "without its passphrase");
    with_passphrase(&new, "sync");
    assert!(
        new.sqlite("live.db", "SELECT text FROM notes")
            .contains("anvil")
    );
    assert!(!run(&new, "status").succeeded().stderr.contains("Warning"));
    fs::remove_file(new.path("old.key")).expect("deletes");
    run(&new, "status").exited(0, "has the key of the newest one");
}

#[test]
fn delivery_that_came_without_a_key_is_not_smaller_than_earlier_ones() {
    let service = Service::start();
    let (new, fingerprint) = replace(&service);
    confirm(&service, &fingerprint);
    fs::rename(new.path("home/identity.txt"), new.path("own.key")).expect("renames");
    service.deliver();
    assert_eq!(sync(&new).len(), 1);
    fs::rename(new.path("old.key"), new.path("home/identity.txt")).expect("renames");
    fs::set_permissions(
        new.path("home/identity.txt"),
        fs::Permissions::from_mode(0o600),
    )
    .expect("sets");
    run(&new, "subscribe -i home/identity.txt").succeeded();
    let synced = run(&new, "sync").succeeded();
    assert!(!synced.stderr.contains("half of"), "{synced:?}");
    assert_eq!(new.snapshot_cids().len(), 3);
}

#[test]
fn pending_home_whose_server_is_gone_is_led_to_the_mirror() {
    let mut service = Service::start();
    let vault = add_mirror(&service);
    let (new, _) = replace(&service);
    run(&new, "subscribe -i old.key").exited(1, "needs no confirmation");
    service.server = None;
    let line = format!("subscribe -i old.key --from {vault}");
    let added = run(&new, &line).exited(0, "subscribe --cancel");
    assert!(added.stdout.starts_with("asked to subscribe"), "{added:?}");
    run(&new, "sync").exited(1, "subscribe --cancel");
    run(&new, "subscribe --cancel").succeeded();
    run(&new, &line).succeeded();
    assert_eq!(sync(&new).len(), 2);
}

#[test]
fn running_agent_gets_the_earlier_deliveries_without_a_new_one() {
    let service = Service::start();
    let (new, fingerprint) = replace(&service);
    confirm(&service, &fingerprint);
    service.deliver();
    let _agent = RunningAgent::start(&new, &[]);
    let holds = |count| (new.snapshot_cids().len() == count).then_some(());
    wait_until("the new delivery arrives", || holds(1));
    run(&new, "subscribe -i old.key").succeeded();
    wait_until("the earlier deliveries arrive", || holds(3));
}
