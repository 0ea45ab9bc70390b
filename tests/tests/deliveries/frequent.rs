//! Subscribers of a plan with `every`: the order of arrival, the rules, and the live copy.

use std::{fs, sync::LazyLock};

use protocol::log::entry::Action;
use serde_json::Value;
use souverain_tests::{
    federation::wait_until,
    program::{CommandOutput, Sandbox, of_type, program},
    running::RunningAgent,
};

use super::service::{Service, notes, run, sync};
use crate::engines::Engine;

const WISHES: &str =
    "CREATE TABLE wishes (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants)";

static START_MS: LazyLock<u64> = LazyLock::new(tlog::now_ms);

/// Returns a service whose server is stopped, and a subscriber that has one nightly delivery.
fn start(sql: &str) -> (Service, Sandbox) {
    let mut service = Service::start();
    service.operator.write("uploads/1/scan.bin", "small");
    service.migrate(sql);
    let acme = service.acme();
    service.deliver();
    sync(&acme);
    pause(&mut service);
    (service, acme)
}

/// Gives the plan `every`, and stops the server, which would make rounds of its own.
fn pause(service: &mut Service) {
    service.server = None;
    run(&service.operator, "plan set nightly every=1h").succeeded();
}

fn resume(service: &mut Service, tenant: &Sandbox) {
    run(&service.operator, "plan set nightly --unset every").succeeded();
    service.restart();
    service.redirect(tenant);
}

/// Adds a note in a round, and returns the delivery. `time` begins with the number of days from today.
fn round(service: &Service, time: &str) -> String {
    service.add_note(time);
    let (days, hour) = time.split_once(' ').expect("two parts");
    let later_ms = days.parse::<u64>().expect("a number") * 86_400_000;
    let day = delivery::periods::time(*START_MS + later_ms).strftime("%F");
    let clock = format!("@{day} {hour}:00");
    let mut command = service.operator.command_at(&clock, &["run", "nightly"]);
    let output = command.env("TZ", "UTC").output().expect("runs");
    assert!(output.status.success(), "{output:?}");
    hosted(service).pop().expect("a delivery")
}

fn hosted(service: &Service) -> Vec<String> {
    let listed = service
        .operator
        .objects(&["--home", "tenants/acme", "list", "--json"]);
    cids(&of_type(&listed, "snapshot"))
}

fn cids(objects: &[Value]) -> Vec<String> {
    Vec::from_iter(
        objects
            .iter()
            .map(|one| one["cid"].as_str().expect("text").to_owned()),
    )
}

fn subscription(tenant: &Sandbox) -> delivery::subscription::Subscription {
    delivery::subscription::list(&tenant.home())
        .expect("reads")
        .remove(0)
}

#[test]
fn newest_comes_first_unless_rows_were_lost_on_the_way() {
    let (mut service, acme) = start("SELECT 1");
    let made = ["01 10:00", "01 10:01", "01 10:02"].map(|time| round(&service, time));
    resume(&mut service, &acme);
    assert_eq!(cids(&sync(&acme)), [&*made[2], &*made[0], &*made[1]]);
    assert!(notes(&acme, "latest").ends_with("10:02"));
    assert_eq!(
        subscription(&acme).arrivals.last().map(|one| &one.root),
        Some(&made[2])
    );

    pause(&mut service);
    let good = round(&service, "01 10:03");
    service.operator.sqlite("app.db", "DELETE FROM notes");
    let smaller = round(&service, "01 10:04");
    resume(&mut service, &acme);
    run(&acme, "subscribe --keep-last 1").succeeded();
    let arrived = of_type(&run(&acme, "sync --json").objects(), "delivery");
    assert_eq!(cids(&arrived), [&*good, &*smaller]);
    assert!(acme.snapshot_cids().contains(&good));
}

#[test]
fn key_that_is_found_late_gets_the_frequent_deliveries_that_the_history_had_dropped() {
    let (mut service, lost) = start("SELECT 1");
    let made = ["01 10:00", "01 10:01", "01 10:02", "01 10:03"].map(|time| round(&service, time));
    resume(&mut service, &lost);
    let new = Sandbox::empty();
    new.write("old.key", lost.read("home/identity.txt"));
    let fingerprint = service.subscribe(&new, "acme");
    run(
        &service.operator,
        &format!("tenant confirm acme {fingerprint}"),
    )
    .succeeded();
    run(&new, "subscribe --keep-last 9").succeeded();
    pause(&mut service);
    let later = round(&service, "01 10:04");
    resume(&mut service, &new);
    assert_eq!(cids(&sync(&new)), [&*later]);
    let known = subscription(&new).history(&new.home()).expect("reads");
    assert!(
        known
            .deliveries
            .iter()
            .all(|one| one.root.to_string() != made[1])
    );

    run(&new, "subscribe -i old.key").succeeded();
    sync(&new);
    let held = new.snapshot_cids();
    assert!(made.iter().all(|cid| held.contains(cid)), "{held:?}");
    assert!(notes(&new, "latest").ends_with("10:04"));
}

#[test]
#[ignore = "long: the simulator checks this rule"]
fn rules_spare_rows_that_came_and_went_while_the_node_was_away() {
    let (mut service, acme) = start(WISHES);
    run(&acme, "subscribe --keep-last 1").succeeded();
    let wish = "INSERT INTO wishes (tenant_id) VALUES (1)";
    // The first loss is routine. The second one follows another that the tenant has not accepted.
    for (hour, gain, loss) in [
        (10, wish, "DELETE FROM wishes"),
        (
            11,
            &format!("{wish}; DELETE FROM notes"),
            "DROP TABLE wishes",
        ),
    ] {
        service.operator.sqlite("app.db", gain);
        let last = round(&service, &format!("01 {hour}:00"));
        service.operator.sqlite("app.db", loss);
        round(&service, &format!("01 {hour}:01"));
        resume(&mut service, &acme);
        sync(&acme);
        pause(&mut service);
        assert!(acme.snapshot_cids().contains(&last), "{loss}");
        let series = &subscription(&acme).arrivals.0["nightly"];
        let mut spared = series.verdict.spared.iter();
        assert!(spared.any(|one| series.arrival(one.seq).is_some_and(|one| one.root == last)));
    }
}

/// Slow, because the default rules begin after 30 rounds.
#[test]
#[ignore = "long: the simulator checks this rule"]
fn default_rules_keep_a_lost_table_for_a_node_that_is_away() {
    let (mut service, acme) = start(WISHES);
    service
        .operator
        .sqlite("app.db", "INSERT INTO wishes (tenant_id) VALUES (1)");
    let [replaced, last] = ["01 10:00", "01 10:01"].map(|time| round(&service, time));
    service.operator.sqlite("app.db", "DROP TABLE wishes");
    for minute in 2..33 {
        round(&service, &format!("01 10:{minute:02}"));
    }
    round(&service, "02 10:00");
    resume(&mut service, &acme);
    sync(&acme);
    let held = acme.snapshot_cids();
    assert!(held.contains(&last) && !held.contains(&replaced));
}

#[test]
#[ignore = "long: makes many rounds"]
fn default_rules_keep_the_first_and_latest_losses_of_a_table_that_fills_again() {
    let (mut service, acme) = start("SELECT 1");
    run(&acme, "subscribe --keep-last 1").succeeded();
    let mut minutes = (0..).map(|minute| format!("01 {}:{:02}", 10 + minute / 60, minute % 60));
    let mut after = |sql: &str| {
        service.operator.sqlite("app.db", sql);
        round(&service, &minutes.next().expect("is endless"))
    };
    let fill = "INSERT INTO notes (tenant_id, text) SELECT 1, hex(randomblob(4)) FROM generate_series(1, 60)";
    let losses = [(); 10].map(|()| [fill, "DELETE FROM notes"].map(&mut after));
    after(fill);
    // The rules apply twice.
    for _ in 0..75 {
        after("SELECT 1");
    }
    let kept = hosted(&service);
    for (number, pair) in losses.iter().enumerate() {
        let stays = !matches!(number, 1 | 2);
        assert_eq!(pair.each_ref().map(|one| kept.contains(one)), [stays; 2]);
    }
    resume(&mut service, &acme);
    acme.run_at("+2d", &["sync"])
        .exited(4, "the table notes has shrunk");
    assert!(acme.snapshot_cids().contains(&losses[0][0]));
}

#[test]
fn waiting_node_checks_a_round_without_a_delivery() {
    let (mut service, acme) = start("SELECT 1");
    service.deliver();
    service.restart();
    service.redirect(&acme);
    let _agent = RunningAgent::start(&acme, &[]);
    wait_until("the delivery", || {
        (acme.snapshot_cids().len() > 1).then_some(())
    });
    for _ in 0..3 {
        let before = subscription(&acme).standing.round;
        service.deliver();
        wait_until("the round", || {
            (subscription(&acme).standing.round > before).then_some(())
        });
    }
}

#[test]
fn live_copy_reads_only_the_changed_parts_of_a_large_table() {
    let (mut service, acme) = start(
        "WITH RECURSIVE s(n) AS (SELECT 10 UNION ALL SELECT n + 1 FROM s WHERE n < 6000)
         INSERT INTO notes SELECT n, 1, hex(randomblob(200)) FROM s",
    );
    round(&service, "01 10:00");
    resume(&mut service, &acme);
    run(&acme, "subscribe --into sqlite:live.db").succeeded();
    sync(&acme);

    pause(&mut service);
    let change =
        "UPDATE notes SET text = 'new' WHERE id % 700 = 1; DELETE FROM notes WHERE id % 900 = 2";
    service.operator.sqlite("app.db", change);
    round(&service, "01 10:01");
    resume(&mut service, &acme);
    let synced = acme
        .run_with(
            &[(
                "SOUVERAIN_LOG",
                "souverain_connectors=debug,connectors=debug",
            )],
            &["sync"],
        )
        .succeeded();
    synced.assert_stderr_has("compared only the changed extents");
    let query = "SELECT * FROM notes WHERE tenant_id = 1 ORDER BY id";
    assert_eq!(
        acme.sqlite("live.db", query),
        service.operator.sqlite("app.db", query)
    );
}

#[test]
fn live_copy_in_postgres_takes_old_rows_from_the_target_only_if_their_hash_fits() {
    let mut service = Service::start();
    let source = Engine::Postgres.create(&service.operator,
        r"CREATE TABLE tenants (id int PRIMARY KEY);
          CREATE TABLE notes (id text, tenant_id int REFERENCES tenants, r int, text text, due date, PRIMARY KEY (tenant_id, id));
          INSERT INTO tenants VALUES (1);
          INSERT INTO notes SELECT n || E'''\\', 1, n, repeat(md5(n::text) || E'\t', 15) FROM generate_series(1000, 7000) n");
    run(&service.operator, "plan remove nightly --yes").succeeded();
    service.operator.ok(&[
        "plan",
        "add",
        "nightly",
        &source.url,
        "--each-tenant",
        "tenants.id",
    ]);
    let acme = service.acme();
    let target = Engine::Postgres.create(&acme, "");
    acme.ok(&["subscribe", "--into", &target.url]);
    pause(&mut service);
    service.deliver();
    service.restart();
    service.redirect(&acme);
    sync(&acme);
    for (change, edit, is_guessed) in [
        (
            "UPDATE notes SET due = '2020-01-01' WHERE r % 2000 = 1",
            "SELECT 1",
            true,
        ),
        (
            "UPDATE notes SET id = 'other' WHERE r = 3000",
            "SELECT 1",
            false,
        ),
        (
            "UPDATE notes SET text = '' WHERE r = 5000",
            "UPDATE notes SET r = 9999 WHERE r = 5000",
            false,
        ),
    ] {
        source.execute(change);
        target.execute(edit);
        service.deliver();
        acme.run_with(
            &[(
                "SOUVERAIN_LOG",
                "souverain_connectors=debug,connectors=debug",
            )],
            &["sync"],
        )
        .exited(0, &format!("is_guessed={is_guessed}"));
        let query = "SELECT md5(string_agg(n::text, '' ORDER BY r)) FROM notes n";
        assert_eq!(target.query(query), source.query(query));
    }
}

/// Slow, because the default rules begin after 30 rounds.
#[test]
#[ignore = "long: makes many rounds"]
fn default_rules_keep_each_day_and_spare_earlier_subscriptions() {
    let (mut service, acme) = start("SELECT 1");
    let nightly = acme.snapshot_cids().remove(0);
    let [earlier, weekly] = [(); 2].map(|()| {
        let copy = Sandbox::empty();
        let mut command = souverain_tests::child::command("cp");
        assert!(
            command
                .arg("-aT")
                .args([acme.home(), copy.home()])
                .status()
                .expect("runs")
                .success()
        );
        copy
    });
    let mut state = subscription(&earlier);
    state.thins = false;
    state.save(&earlier.home()).expect("saves");
    run(&weekly, "subscribe --keep-last 7").succeeded();
    let serve = |service: &mut Service| {
        resume(service, &acme);
        for node in [&acme, &earlier, &weekly] {
            service.redirect(node);
            node.run_at("+4d", &["sync"]).succeeded();
        }
        pause(service);
    };

    let times = ["01 10:00", "01 10:01", "01 10:02", "02 09:00", "02 09:01"];
    let old = times.map(|time| round(&service, time));
    serve(&mut service);
    let mut kept = vec![nightly, old[2].clone(), old[4].clone()];
    round(&service, "02 10:00");
    kept.extend((1..30).map(|minute| round(&service, &format!("02 10:{minute:02}"))));
    kept.push(round(&service, "03 08:00"));
    serve(&mut service);

    assert_eq!(hosted(&service), kept);
    assert_eq!(acme.snapshot_cids(), kept);
    assert_eq!(earlier.snapshot_cids()[1..6], old);
    assert_eq!(
        weekly.snapshot_cids(),
        [&kept[..2], &kept[kept.len() - 7..]].concat()
    );
    for home in [acme.home(), service.operator.path("tenants/acme")] {
        let files = fs::read_dir(home.join("delivery/files")).expect("reads");
        assert_eq!(files.count(), kept.len());
    }

    // The history also has the first delivery of each day. Without its cache, it has all.
    let known = || {
        subscription(&acme)
            .history(&acme.home())
            .expect("reads")
            .deliveries
            .len()
    };
    assert_eq!(known(), kept.len() + 2);
    for cache in fs::read_dir(acme.home().join("cache/history")).expect("reads") {
        fs::write(cache.expect("reads").path(), [7; 99]).expect("writes");
    }
    assert_eq!(known(), kept.len() + 4);
}

/// Slow, because both sides read the long log once.
#[test]
#[ignore = "long: signs 20,000 entries"]
fn sync_reads_only_the_end_of_a_long_log() {
    let (mut service, acme) = start("SELECT 1");
    let bytes_read = |service: &mut Service, time| {
        round(service, time);
        resume(service, &acme);
        let script = r#""$0" --home "$1" sync >&2 && sed -n 's/rchar: //p' /proc/$$/io"#;
        let mut shell = souverain_tests::child::command("sh");
        let output = CommandOutput::run(shell.args(["-c", script]).args([program(), acme.home()]));
        pause(service);
        output
            .succeeded()
            .stdout
            .trim()
            .parse::<u64>()
            .expect("a number")
    };
    let short = bytes_read(&mut service, "01 10:00");
    let waiting = round(&service, "01 10:00");

    // Entries of deliveries that the server has thinned.
    let home = snapshot::home::Home::open(&service.operator.path("tenants/acme")).expect("opens");
    let last = tlog::pick_newest(&home, &Action::DELIVER, |entry| {
        Some((entry.subject.clone(), entry.time_ms))
    });
    let (mut subject, time_ms) = last.expect("reads").expect("a delivery");
    subject[..2].fill(tlog::statement::stored::digest(b"thinned"));
    for _ in 0..80 {
        let events = Vec::from_iter((0..256).map(|_| tlog::Event {
            subject: subject.clone(),
            ..tlog::Event::success(Action::DELIVER)
        }));
        let session = subscription(&acme)
            .history(&acme.home())
            .expect("reads")
            .deliveries[0]
            .session;
        tlog::OwnLog::new(&home, session)
            .record(time_ms, &events)
            .expect("appends");
    }
    bytes_read(&mut service, "01 10:01");
    let long = bytes_read(&mut service, "01 10:02");
    souverain_tests::program::note(format!("sync has read {short} and {long} bytes"));
    assert!(long < 2 * short, "{long} bytes after {short}");

    assert!(acme.snapshot_cids().contains(&waiting));
    fs::remove_dir_all(acme.home().join("cache/history")).expect("removes");
    let known = subscription(&acme)
        .history(&acme.home())
        .expect("reads")
        .deliveries;
    assert!(known.len() < 5000);
    assert!(known.iter().any(|one| one.root.to_string() == waiting));
}
