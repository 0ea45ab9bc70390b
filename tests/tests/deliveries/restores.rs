//! Tests restoring a server from a backup, and subscribers that falsely claim a longer log.

use std::{fs, sync::Arc, time::Duration};

use delivery::{
    Account, DeliveryError,
    client::Client,
    format::wire::{Answer, Ask, Offer, Refusal},
    subscription,
};
use protocol::log::entry::Action;
use snapshot::home::Home;
use souverain_tests::{
    federation::copy,
    program::{CommandOutput, Sandbox, of_type},
};
use tlog::{Event, OwnLog};

use super::service::{Service, notes, run, sync};

const SESSION: [u8; 16] = *b"\x01\x9b\x7c\x5e\x9d\x08\x7c\xc3\x98\xc4\xdc\x0c\x0c\x07\x39\x8f";
const ACME: &str = "tenants/acme";
const ALL: [&str; 2] = ["home", "tenants"];

impl Service {
    fn without_files() -> Self {
        let service = Self::start();
        service.operator.write("uploads/1/scan.bin", "small");
        service
    }

    /// Returns a stopped server that has delivered once to acme, which has no node, and to a holder.
    fn with_vault() -> Self {
        let mut service = Self::without_files();
        service.server = None;
        for line in [
            "--home node init",
            "tenant add acme --id 1 --to node/recipients.txt",
            "copy add vault ./vault",
            "plan remove nightly --yes",
            "plan add nightly sqlite:app.db --each-tenant tenants.id --copy-to vault --keep-last 2",
            "run nightly",
        ] {
            run(&service.operator, line).succeeded();
        }
        service.back_up(&[]);
        service.server = None;
        service
    }

    fn back_up(&mut self, nodes: &[&Sandbox]) {
        self.server = None;
        fs::create_dir(self.operator.path("backup")).expect("creates");
        for name in ALL {
            copy(
                &self.operator.path(name),
                &self.operator.path("backup").join(name),
            );
        }
        self.restart_for(nodes);
    }

    /// Leaves the server stopped.
    fn go_back(&mut self, folders: &[&str]) {
        self.server = None;
        for name in folders {
            let path = self.operator.path(name);
            fs::remove_dir_all(&path).expect("removes");
            copy(&self.operator.path("backup").join(name), &path);
        }
    }

    /// Makes the home of acme look like one on a disk that was reset to a snapshot.
    fn hide_copy(&self) {
        fs::remove_file(self.operator.path(ACME).join("log/own/created")).expect("removes");
    }

    fn restart_for(&mut self, nodes: &[&Sandbox]) {
        self.restart();
        for node in nodes {
            self.redirect(node);
        }
    }

    fn confirm(&self, options: &str) -> CommandOutput {
        run(&self.operator, &format!("tenant confirm-restore {options}"))
    }

    fn further_node(&self) -> (Sandbox, String) {
        let node = Sandbox::empty();
        let fingerprint = self.subscribe(&node, "acme");
        self.operator
            .ok(&["tenant", "confirm", "acme", &fingerprint]);
        (node, fingerprint)
    }

    fn checkpoint(&self) -> String {
        self.operator.read("tenants/acme/log/own/checkpoint")
    }

    fn encrypts_to(&self, node: &Sandbox) -> bool {
        let keys = node.read("home/recipients.txt");
        let key = keys.lines().find(|line| line.starts_with("age1"));
        (self.operator.read("tenants/acme/recipients.txt")).contains(key.expect("a key"))
    }

    fn assert_delivers(&self, nodes: &[&Sandbox]) {
        self.add_note("auger");
        self.deliver();
        for node in nodes {
            sync(node);
            assert!(notes(node, "latest").ends_with("auger"));
            assert_eq!(node.ok(&["log", "fork"]), "");
        }
        run(&self.operator, "status").succeeded();
    }
}

fn ask(node: &Sandbox, ask: Ask) -> Result<Answer, DeliveryError> {
    let home = Home::open(&node.path("home")).expect("a home");
    let subscription = &subscription::list(home.path()).expect("reads")[0];
    Client::new(&home, subscription, Arc::default())?.ask(ask)
}

#[test]
fn nodes_return_the_entries_with_their_revocations_and_subscriptions() {
    let mut service = Service::without_files();
    let acme = service.acme();
    let (stolen, revoked) = service.further_node();
    service.back_up(&[&acme, &stolen]);
    service.deliver();
    sync(&stolen);
    service.operator.ok(&["tenant", "revoke", "acme", &revoked]);
    let (later, _) = service.further_node();
    // More than fit into one request.
    let home = Home::open(&service.operator.path(ACME)).expect("a home");
    let log = OwnLog::new(&home, SESSION);
    (log.record(tlog::now_ms(), &vec![Event::success(Action::READ); 300])).expect("records");
    sync(&acme);
    sync(&later);
    let newest = service.checkpoint();

    service.go_back(&ALL);
    run(&service.operator, "status").failed(1, "confirm-restore");
    assert_ne!(run(&service.operator, "run nightly").code, Some(0));
    service.restart_for(&[&acme, &stolen, &later]);
    // This copy ends before the revocation.
    sync(&stolen);
    service.confirm("--yes").failed(1, "continues by itself");
    sync(&acme);
    sync(&later);
    assert_eq!(service.checkpoint(), newest);
    assert!(!service.encrypts_to(&stolen));
    run(&stolen, "sync").failed(1, "does not know");

    // The first confirmation has not listed the later node.
    service.confirm("acme").failed(1, "not confirmed");
    let objects = service.confirm("--yes --json").succeeded().objects();
    let listed = &of_type(&objects, "restored_home")[0];
    assert_eq!(listed["revoked"][0], revoked);
    assert_eq!(listed["subscribers"].as_array().map(Vec::len), Some(2));
    service.assert_delivers(&[&acme, &later]);
}

#[test]
fn restored_server_sends_no_delivery_until_the_confirmation() {
    let mut service = Service::without_files();
    let acme = service.acme();
    let (stolen, revoked) = service.further_node();
    service.deliver();
    service.back_up(&[&acme, &stolen]);
    service.operator.ok(&["tenant", "revoke", "acme", &revoked]);

    service.go_back(&ALL);
    service.restart_for(&[&acme, &stolen]);
    for node in [&stolen, &acme] {
        run(node, "sync").failed(1, "was restored");
        assert!(node.snapshot_cids().is_empty());
    }
    service
        .confirm(&format!("--revoke {revoked} --yes"))
        .succeeded();
    assert_eq!(sync(&acme).len(), 1);
    run(&stolen, "sync").failed(1, "does not know");
}

#[test]
fn dry_run_names_a_mirror_that_cannot_be_read() {
    let mut service = Service::with_vault();
    service.go_back(&ALL);
    let [vault, away] = ["vault", "away"].map(|name| service.operator.path(name));
    let waits = || {
        service
            .confirm("--dry-run")
            .succeeded()
            .stdout
            .contains("the mirror at vault")
    };
    fs::rename(&vault, &away).expect("moves");
    assert!(waits());
    fs::rename(&away, &vault).expect("moves");
    assert!(!waits());
    service.confirm("--yes").succeeded();
}

#[test]
fn roster_takes_no_later_subscriber_for_revoked_because_the_backup_lacks_it() {
    let mut service = Service::without_files();
    let acme = service.acme();
    service.back_up(&[&acme]);
    let (later, _) = service.further_node();
    sync(&later);
    sync(&acme);
    service.go_back(&[ACME]);
    service.restart_for(&[&acme]);
    sync(&acme);
    run(&service.operator, "status").failed(1, "confirm-restore");
    service.redirect(&later);
    sync(&later);
    service.confirm("--yes").succeeded();
    service.assert_delivers(&[&acme, &later]);
}

#[test]
fn roster_stops_each_way_to_sign_and_keeps_revocations() {
    let mut service = Service::without_files();
    let acme = service.acme();
    let (stolen, revoked) = service.further_node();
    service.deliver();
    service.back_up(&[]);
    service.operator.ok(&["tenant", "revoke", "acme", &revoked]);
    for line in [
        "run nightly",
        "tenant invite acme",
        "tenant suspend acme",
        "--home tenants/acme export uploads/1",
        "--home tenants/acme log key rotate",
    ] {
        service.go_back(&[ACME]);
        service.hide_copy();
        let before = service.checkpoint();
        let refused = run(&service.operator, line);
        assert_ne!(refused.code, Some(0), "{line}");
        assert!(refused.stderr.contains("confirm-restore"), "{refused:#?}");
        assert_eq!(service.checkpoint(), before, "{line}");
    }
    let listed = service.confirm("--dry-run").succeeded().stdout;
    assert!(listed.contains(&format!("stays revoked: {revoked}")));
    assert!(service.encrypts_to(&stolen));
    service.confirm("--yes").failed(1, "continues by itself");
    service.restart_for(&[&acme]);
    sync(&acme);
    service.assert_delivers(&[&acme]);
    assert!(!service.encrypts_to(&stolen));
}

#[test]
fn bundle_returns_the_entries_and_the_operator_repeats_a_lost_revocation() {
    let mut service = Service::without_files();
    let acme = service.acme();
    let (stolen, revoked) = service.further_node();
    service.back_up(&[&acme]);
    service.deliver();
    sync(&acme);
    let bundle = service.operator.path("acme.car").display().to_string();
    acme.ok(&["log", "bundle", "--origin", "acme", &bundle]);
    let newest = service.checkpoint();
    service.go_back(&ALL);
    service.hide_copy();
    service.restart_for(&[&acme]);
    // The node only claims a longer log.
    let size: u64 = newest
        .lines()
        .nth(1)
        .expect("a size")
        .parse()
        .expect("a number");
    ask(
        &acme,
        Ask::Log {
            from: size - 1,
            waits: false,
        },
    )
    .expect("an answer");
    service.confirm("--yes").failed(1, "--bundle");

    service.operator.ok(&["log", "bundle", "other.car"]);
    service
        .confirm("--bundle other.car")
        .failed(1, "not of the log of a tenant");
    service.confirm("--bundle acme.car --dry-run").succeeded();
    assert_ne!(service.checkpoint(), newest);
    service
        .confirm(&format!("--bundle acme.car --revoke {revoked} --yes"))
        .succeeded();
    service.assert_delivers(&[&acme]);
    assert!(!service.encrypts_to(&stolen));
}

#[test]
fn later_delivery_at_the_holder_of_the_plan_stops_a_reset_server_once() {
    let mut service = Service::without_files();
    let acme = service.acme();
    for line in [
        "copy add vault ./vault",
        "plan remove nightly --yes",
        "plan add nightly sqlite:app.db --each-tenant tenants.id --copy-to vault",
        "run nightly",
    ] {
        run(&service.operator, line).succeeded();
    }
    service.back_up(&[]);
    service.deliver();
    for line in [
        "tenant invite acme",
        "tenant suspend acme",
        "--home tenants/acme export uploads/1",
        "--home tenants/acme log key rotate",
    ] {
        service.go_back(&ALL);
        service.hide_copy();
        let before = service.checkpoint();
        let refused = run(&service.operator, line);
        assert!(refused.stderr.contains("confirm-restore"), "{refused:#?}");
        assert_eq!(service.checkpoint(), before, "{line}");
    }
    service.go_back(&ALL);
    service.hide_copy();
    let before = service.checkpoint();
    run(&service.operator, "run nightly").failed(1, "a holder has a later delivery");
    assert_eq!(service.checkpoint(), before);
    run(&service.operator, "status").failed(1, "confirm-restore");
    // No node has the lost delivery, so it stays unknown.
    service.confirm("--force --yes").succeeded();
    service.restart_for(&[&acme]);
    service.deliver();
    service.assert_delivers(&[&acme]);
}

#[test]
fn roster_keeps_a_departure_that_the_restored_home_lacks() {
    let mut service = Service::without_files();
    let _acme = service.acme();
    service.deliver();
    service.back_up(&[]);
    let leave = "tenant leave acme --without-receipt";
    run(&service.operator, leave).succeeded();
    service.go_back(&[ACME]);
    let listed = service.confirm("--force --yes").succeeded().stdout;
    assert!(listed.contains("has left after the backup"), "{listed}");
    assert!(!listed.contains("delivers again"), "{listed}");
    let objects = run(&service.operator, "run nightly --json")
        .succeeded()
        .objects();
    assert_eq!(of_type(&objects, "tenant_delivery")[0]["outcome"], "left");
    run(&service.operator, leave).succeeded();
}

#[test]
fn restored_roster_gives_no_tenant_the_next_row_with_its_id() {
    let mut service = Service::without_files();
    let _acme = service.acme();
    service.deliver();
    service.back_up(&[]);
    service.operator.sqlite(
        "app.db",
        "DELETE FROM notes; DELETE FROM tenants WHERE id = 1",
    );
    run(&service.operator, "run nightly").failed(1, "deliveries are stopped");
    service
        .operator
        .sqlite("app.db", "INSERT INTO tenants VALUES (1)");
    service.go_back(&["home"]);
    run(&service.operator, "status").failed(1, "tenant leave acme");
    run(&service.operator, "run nightly").failed(1, "deliveries are stopped");
    run(&service.operator, "tenant resume acme --accept-row").succeeded();
    run(&service.operator, "status").succeeded();
}

#[test]
fn false_claim_pauses_only_its_tenant_and_only_once() {
    let service = Service::without_files();
    let acme = service.acme();
    let birch = Sandbox::empty();
    service.subscribe(&birch, "birch --id 2");
    let (stolen, revoked) = service.further_node();
    service.operator.ok(&["tenant", "revoke", "acme", &revoked]);
    let claim = Ask::Log {
        from: u64::MAX,
        waits: false,
    };
    let forged = Ask::Restore(Offer {
        checkpoint: service
            .checkpoint()
            .replacen('\n', "\n9", 1)
            .into_bytes()
            .into(),
        first: u64::MAX,
        entries: vec![vec![0].into()],
        recipients: Vec::new(),
    });
    for request in [&claim, &forged] {
        let refused = ask(&stolen, request.clone());
        assert!(matches!(
            refused,
            Err(DeliveryError::Refused(Refusal::Unknown))
        ));
    }
    ask(&acme, forged).expect("an answer");
    assert_eq!(service.confirm("--dry-run").succeeded().stdout, "");

    ask(&acme, claim.clone()).expect("an answer");
    assert_ne!(run(&service.operator, "run nightly").code, Some(0));
    assert_eq!((sync(&acme).len(), sync(&birch).len()), (0, 1));
    run(&service.operator, "status").failed(1, "confirm-restore acme --force`");
    service.confirm("acme --force --yes").succeeded();
    ask(&acme, claim).expect("an answer");
    service.assert_delivers(&[&acme]);
}

#[test]
fn copy_of_a_lost_delivery_goes_after_the_earlier_ones() {
    let mut service = Service::without_files();
    let acme = service.acme();
    for line in [
        "copy add vault ./vault",
        "plan remove nightly --yes",
        "plan add nightly sqlite:app.db --each-tenant tenants.id --copy-to vault --keep-last 2",
        "run nightly",
    ] {
        run(&service.operator, line).succeeded();
    }
    service.back_up(&[&acme]);
    service.deliver();
    sync(&acme);
    service.go_back(&ALL);
    service.restart_for(&[&acme]);
    sync(&acme);
    service.confirm("--yes").succeeded();
    let home = Home::open(&service.operator.path(ACME)).expect("a home");
    let records = service
        .operator
        .path(&format!("vault/{}/snapshots", home.peer_id()));
    for count in [3, 3, 2] {
        service.deliver();
        assert_eq!(fs::read_dir(&records).expect("lists").count(), count);
    }
    run(&service.operator, "copy test vault").succeeded();
}

#[test]
fn backup_over_the_homes_stops_them_and_the_confirmation_clears_its_leftovers() {
    let mut service = Service::with_vault();
    service.deliver();
    service.go_back(&["home"]);
    let operator = &service.operator;
    copy(&operator.path("backup/tenants"), &operator.path(""));
    run(operator, "status").failed(1, "confirm-restore");
    let home = Home::open(&operator.path(ACME)).expect("a home");
    // Earlier releases wrote no mirror that could return entries.
    fs::remove_dir_all(operator.path(&format!("vault/{}/mirror", home.peer_id())))
        .expect("deletes");
    service.confirm("--yes").succeeded();
    let records = operator.path(&format!("vault/{}/snapshots", home.peer_id()));
    // Nobody has returned the entry of the second delivery, so no rule may delete its copy.
    for _ in 0..3 {
        service.deliver();
        assert_eq!(fs::read_dir(&records).expect("lists").count(), 3);
    }
    run(operator, "copy test vault").succeeded();
}

#[test]
fn holder_keeps_a_removal_that_the_restored_roster_lacks() {
    let mut service = Service::with_vault();
    run(&service.operator, "tenant remove acme --yes").succeeded();
    service.go_back(&ALL);
    service.hide_copy();
    run(&service.operator, "run nightly").failed(1, "was removed");
    service.go_back(&ALL);
    service.confirm("--yes").failed(1, "was removed");
    service.confirm("acme --force --yes").succeeded();
    service.deliver();
}

#[test]
fn later_subscriber_shows_a_begun_departure_or_its_other_history() {
    let mut service = Service::without_files();
    run(&service.operator, "tenant add acme --id 1").succeeded();
    service.back_up(&[]);
    let acme = service.acme();
    let home = Home::open(&service.operator.path(ACME)).expect("a home");
    let account = Account::new(&home, SESSION);
    account
        .begin_leaving(Duration::from_secs(60))
        .expect("begins");
    run(&acme, "sync");
    service.go_back(&ALL);
    service.restart_for(&[]);
    let redirect = |service: &Service| {
        run(
            &acme,
            &format!("subscribe --address {}", service.server().tcp()),
        );
        run(&acme, "sync");
    };
    redirect(&service);
    let listed = service.confirm("--dry-run").succeeded().stdout;
    assert!(listed.contains("tenant leave"), "{listed}");

    service.go_back(&ALL);
    service.confirm("--yes").succeeded();
    service.restart_for(&[]);
    redirect(&service);
    run(&service.operator, "status").failed(1, "continues with the history of this home");
}

#[test]
fn force_after_a_fork_returns_no_key_that_the_other_history_has_revoked() {
    let mut service = Service::without_files();
    let _first = service.acme();
    let (stolen, revoked) = service.further_node();
    service.back_up(&[]);
    service.operator.ok(&["tenant", "revoke", "acme", &revoked]);
    let (later, _) = service.further_node();
    sync(&later);
    service.go_back(&ALL);
    service.confirm("--force --yes").exited(0, "--revoke");
    service.restart_for(&[]);
    let address = service.server().tcp();
    run(&later, &format!("subscribe --address {address}"));
    run(&later, "sync");
    run(&service.operator, "status").failed(1, "revokes its subscribers");
    assert!(service.encrypts_to(&stolen));

    service.confirm("acme --force --yes").succeeded();
    let fresh = Sandbox::empty();
    service.subscribe(&fresh, "acme");
    service.assert_delivers(&[&fresh]);
    assert!(!service.encrypts_to(&stolen));
}

#[test]
fn node_returns_the_stop_for_a_row_whose_reuse_cannot_be_seen() {
    let mut service = Service::without_files();
    let acme = service.acme();
    service.deliver();
    service.back_up(&[&acme]);
    let gone = "DELETE FROM notes WHERE tenant_id = 1; DELETE FROM tenants WHERE id = 1";
    service.operator.sqlite("app.db", gone);
    run(&service.operator, "run nightly").exited(1, "has vanished");
    sync(&acme);
    service
        .operator
        .sqlite("app.db", "INSERT INTO tenants VALUES (1)");
    service.add_note("of the successor");

    service.go_back(&ALL);
    service.restart_for(&[&acme]);
    run(&acme, "sync");
    service.confirm("--yes").succeeded();
    run(&service.operator, "status").exited(1, "has vanished");
    run(&service.operator, "run nightly").exited(1, "has vanished");
    sync(&acme);
    assert_eq!(notes(&acme, "latest"), "anvil axe");
    run(&service.operator, "tenant resume acme --accept-row").succeeded();
    service.assert_delivers(&[&acme]);
}

#[test]
fn new_name_stops_a_tenant_only_after_a_restore() {
    for runs_before_the_confirmation in [false, true] {
        let mut service = Service::without_files();
        let sql = |service: &Service, sql: &str| service.operator.sqlite("app.db", sql);
        service.migrate(
            "ALTER TABLE tenants ADD firma TEXT DEFAULT 'Acme'; ALTER TABLE tenants ADD plan_name TEXT DEFAULT 'free'",
        );
        let acme = service.acme();
        let birch = Sandbox::empty();
        service.subscribe(&birch, "birch --id 2");
        service.deliver();
        service.back_up(&[&acme, &birch]);
        sql(
            &service,
            "DELETE FROM notes WHERE tenant_id = 1; DELETE FROM tenants WHERE id = 1",
        );
        run(&service.operator, "run nightly").exited(1, "has vanished");
        sql(&service, "INSERT INTO tenants VALUES (1, 'Next', 'free')");
        service.add_note("of the successor");

        service.go_back(&ALL);
        service.restart_for(&[&acme, &birch]);
        for node in [&acme, &birch] {
            run(node, "sync");
        }
        service.confirm("birch --yes").succeeded();
        if runs_before_the_confirmation {
            assert_ne!(run(&service.operator, "run nightly").code, Some(0));
        }
        service.confirm("--yes").succeeded();
        run(&service.operator, "run nightly").exited(1, "or address than before the restore");
        sync(&acme);
        assert_eq!(notes(&acme, "latest"), "anvil axe");
        run(&service.operator, "tenant resume acme --accept-row").succeeded();
        sql(&service, "UPDATE tenants SET plan_name = 'pro'");
        service.deliver();
        sql(
            &service,
            "UPDATE tenants SET firma = 'Renamed' WHERE id = 1",
        );
        service.assert_delivers(&[&acme]);
        // The runs so far can have read a database from the same backup.
        sql(&service, "UPDATE tenants SET firma = 'Later' WHERE id = 2");
        run(&service.operator, "run nightly --only birch").exited(1, "before the restore");
    }
}

#[test]
fn hint_ends_the_subscription_to_a_tenant_that_the_backup_lacks() {
    let mut service = Service::without_files();
    service.back_up(&[]);
    let acme = Sandbox::empty();
    let old = service.subscribe(&acme, "acme --id 1");
    service.go_back(&ALL);
    service.restart();
    service.redirect(&acme);
    service.subscribe(&acme, "acme --id 1");
    run(&acme, "sync").exited(1, "subscribe --cancel --name FINGERPRINT");
    run(&acme, &format!("subscribe --cancel --name {old}")).succeeded();
    service.assert_delivers(&[&acme]);
}
