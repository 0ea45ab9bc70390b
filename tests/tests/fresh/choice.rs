//! A round delivers to exactly the tenants whose rows, files, keys or map have changed.

use std::{
    fs::{self, File},
    io::{BufRead, BufReader},
    process::{Child, Stdio},
};

use serde_json::Value;
use souverain_tests::{
    federation::wait_until,
    postgres::PostgresServer,
    program::{CommandOutput, Sandbox, of_type, tree},
};

pub(super) const ALL: &str = "acme bolt cora";
const DATABASE: &str = "
    PRAGMA journal_mode = WAL;
    CREATE TABLE tenants (id INTEGER PRIMARY KEY);
    CREATE TABLE notes (id INTEGER PRIMARY KEY, tenant_id INT REFERENCES tenants, body TEXT, file TEXT);
    CREATE TABLE versions (version INT);
    INSERT INTO versions VALUES (7);
    INSERT INTO tenants VALUES (1), (2), (3);
    INSERT INTO notes SELECT id, id, 'first', NULL FROM tenants;";
/// Makes the database large enough for lookups by indexes.
pub(super) const LARGE: &str = "
    CREATE TABLE remarks (id INTEGER PRIMARY KEY, note_id INT NOT NULL REFERENCES notes);
    CREATE INDEX by_note ON remarks (note_id);
    CREATE INDEX by_tenant ON notes (tenant_id);
    CREATE TABLE padding AS SELECT zeroblob(9000000);
    DROP TABLE padding;";
const ORPHAN: &str = "INSERT INTO remarks VALUES (1, 99)";
pub(super) const STAMPS: &str = "home/plans/live.stamps";

pub(super) struct Service(pub(super) Sandbox);

impl Service {
    pub(super) fn new() -> Self {
        let service = Self(Sandbox::new());
        service.sql(DATABASE);
        service.0.write("map.toml", "shared = ['versions']\n");
        fs::create_dir(service.0.path("tenants")).expect("creates");
        for (id, name) in (1..).zip(ALL.split(' ')) {
            service.ok(&format!(
                "tenant add {name} --id {id} --tenants tenants --to home/recipients.txt"
            ));
        }
        service
    }

    /// Adds the plan, and makes its first round.
    pub(super) fn begin(&self, more: &str) {
        self.ok(&format!(
            "plan add live sqlite:app.db --each-tenant tenants.id --tenants tenants --map map.toml --every 1s {more}"
        ));
        assert_eq!(self.round(0), ALL);
    }

    pub(super) fn ok(&self, line: &str) -> String {
        self.0.ok(&Vec::from_iter(line.split_whitespace()))
    }

    pub(super) fn sql(&self, sql: &str) {
        self.0
            .sqlite("app.db", &format!("PRAGMA busy_timeout = 60000; {sql}"));
    }

    #[track_caller]
    pub(super) fn round(&self, code: i32) -> String {
        delivered(&self.0.run(&["run", "live", "--json"]), code)
    }

    pub(super) fn is_told_of_orphans(&self, tenant: &str) -> bool {
        let line = format!("--home tenants/{tenant} show latest --json -i home/identity.txt");
        self.ok(&line).contains("rows without a tenant")
    }

    pub(super) fn assert_status(&self, code: i32) {
        let status = self.0.run(&["status"]);
        assert_eq!(
            status.code,
            Some(code),
            "{}{}",
            status.stdout,
            status.stderr
        );
    }
}

struct Continuous(Child);

impl Drop for Continuous {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Asserts the exit code, and returns the names of the tenants that have got a delivery.
#[track_caller]
pub(super) fn delivered(output: &CommandOutput, code: i32) -> String {
    assert_eq!(
        output.code,
        Some(code),
        "{}{}",
        output.stdout,
        output.stderr
    );
    let tenants = of_type(&output.objects(), "tenant_delivery");
    let mut names = Vec::from_iter(tenants.iter().filter_map(delivered_name));
    names.sort_unstable();
    names.join(" ")
}

fn delivered_name(object: &Value) -> Option<String> {
    let name = object["tenant"].as_str()?;
    (object["outcome"] == "delivered").then(|| name.to_owned())
}

#[test]
fn rows_keys_and_the_map_choose_the_tenants() {
    let service = Service::new();
    service.begin("");
    let home = tree(&service.0.path("tenants/acme"));
    assert_eq!(service.round(0), "");
    assert_eq!(tree(&service.0.path("tenants/acme")), home);
    for (sql, expected) in [
        ("UPDATE notes SET body = 'second' WHERE id = 2", "bolt"),
        ("UPDATE notes SET tenant_id = 3 WHERE id = 1", "acme cora"),
        ("UPDATE versions SET version = 8", ALL),
    ] {
        service.sql(sql);
        assert_eq!(service.round(0), expected, "{sql}");
    }
    service.ok("--home other init");
    service.0.write(
        "tenants/cora/recipients.txt",
        service.0.read("other/recipients.txt"),
    );
    assert_eq!(service.round(0), "cora");
    service.0.write(
        "map.toml",
        "# A comment changes nothing.\nshared = ['versions']\n",
    );
    assert_eq!(service.round(0), "");
    service.0.write("map.toml", "exclude = ['versions']\n");
    assert_eq!(service.round(0), ALL);
    service.assert_status(0);
}

#[test]
fn outdated_stamp_does_not_make_a_later_delivery_current() {
    let service = Service::new();
    service.begin("");
    let stamps = service.0.read(STAMPS);
    service.sql("UPDATE notes SET body = 'second' WHERE id = 2");
    assert_eq!(service.round(0), "bolt");
    service.0.write(STAMPS, stamps + "\n{\"tenant\":[\"bo");
    service.sql("UPDATE notes SET body = 'first' WHERE id = 2");
    assert_eq!(service.round(0), "bolt");
    assert_eq!(service.round(0), "");
}

#[test]
fn changed_file_chooses_only_its_tenant() {
    let service = Service::new();
    let sandbox = &service.0;
    for file in ["up/own/1/a", "up/named/b", "up/logos/3-old.png"] {
        sandbox.write(file, "1");
    }
    service.sql("UPDATE notes SET file = 'b' WHERE id = 2");
    service
        .begin("--files up/own/{id}/** --files up/named/{notes.file} --files up/logos/{id}-*.png");
    for (file, expected) in [
        ("up/own/1/a", "acme"),
        ("up/named/b", "bolt"),
        ("up/own/3/first/upload", "cora"),
        ("up/logos/2-new.png", "bolt"),
        ("up/named/of-nobody", ""),
    ] {
        sandbox.write(file, "2");
        // A file that has only just changed is delivered twice.
        wait_until("the file has aged", || {
            let time = sandbox
                .path(file)
                .metadata()
                .and_then(|found| found.modified());
            time.expect("has a time")
                .elapsed()
                .ok()
                .filter(|age| age.as_millis() > 30)
        });
        assert_eq!(service.round(0), expected, "{file}");
    }
    fs::remove_file(sandbox.path("up/named/b")).expect("removes");
    assert_eq!(service.round(1), "bolt");
    assert_eq!(service.round(1), "");
    service.assert_status(1);
    sandbox.write("up/named/b", "3");
    assert_eq!(service.round(0), "bolt");
    service.assert_status(0);
}

#[test]
fn failed_copy_is_repeated_without_a_new_delivery() {
    let service = Service::new();
    let rename = |from, to| fs::rename(service.0.path(from), service.0.path(to)).expect("renames");
    service.ok("copy add disk ./disk");
    service.begin("--copy-to disk");
    rename("disk", "away");
    service.0.write("disk", "");
    service.sql("UPDATE notes SET body = 'second' WHERE id = 2");
    service.round(1);
    // The failure of a whole round must not end that of the copy.
    rename("app.db", "gone.db");
    service.round(1);
    rename("gone.db", "app.db");
    service.round(1);
    rename("disk", "file");
    rename("away", "disk");
    assert_eq!(service.round(0), "");
    assert_eq!(
        service
            .ok("--home tenants/bolt list --json")
            .lines()
            .count(),
        2
    );
    service.assert_status(0);
}

#[test]
fn daily_pass_delivers_to_all_and_reports_a_missed_change() {
    let service = Service::new();
    service.begin("");
    let stamps = service.0.read(STAMPS);
    let line = stamps
        .lines()
        .rfind(|line| line.contains("\"bolt\""))
        .expect("has a stamp");
    let content = line
        .split(',')
        .find(|part| part.starts_with("\"content\""))
        .expect("has a digest");
    service
        .0
        .write(STAMPS, stamps.replace(content, "\"content\":1"));
    let run = |time| service.0.run_at(time, &["run", "live", "--json"]);
    assert_eq!(delivered(&run("+23h"), 0), "");
    let pass = run("+24h");
    assert_eq!(delivered(&pass, 1), ALL);
    let mut warnings = of_type(&pass.objects(), "warning");
    warnings.retain(|one| one["code"] == "change-missed");
    assert!(
        matches!(&warnings[..], [one] if one.to_string().contains("bolt")),
        "{warnings:?}"
    );
    assert_eq!(delivered(&run("+25h"), 0), "");
    assert_eq!(service.0.run_at("+25h", &["status"]).code, Some(1));
}

/// Takes over five seconds, for which a round waits for a slow tenant.
#[test]
fn slow_tenant_does_not_hold_up_the_next_rounds() {
    let service = Service::new();
    service.begin("");
    let lock = File::open(service.0.path("tenants/acme/delivery/account.lock")).expect("opens");
    lock.lock().expect("locks");
    service.sql("UPDATE notes SET body = 'second' WHERE id < 3");
    let mut command = service
        .0
        .command(&["run", "live", "--continuous", "--json"]);
    let mut run = Continuous(command.stdout(Stdio::piped()).spawn().expect("starts"));
    let lines = BufReader::new(run.0.stdout.take().expect("is piped")).lines();
    let mut names =
        lines.filter_map(|line| delivered_name(&serde_json::from_str(&line.ok()?).ok()?));
    assert_eq!(names.next().as_deref(), Some("bolt"));
    service.sql("UPDATE notes SET body = 'third' WHERE id < 3");
    assert_eq!(names.next().as_deref(), Some("bolt"));
    drop(lock);
    assert_eq!(Vec::from_iter(names.by_ref().take(2)), ["acme"; 2]);
    drop(run);
    service.ok("--home tenants/acme import latest --into copy.db -i home/identity.txt");
    assert_eq!(
        service.0.sqlite("copy.db", "SELECT body FROM notes").trim(),
        "third"
    );
}

#[test]
fn delivery_to_one_tenant_of_a_nightly_plan_sees_orphans() {
    let service = Service::new();
    service.sql(&[LARGE, ORPHAN].concat());
    service.ok(
        "plan add night sqlite:app.db --each-tenant tenants.id --tenants tenants --map map.toml",
    );
    let run = service.0.run(&["run", "night", "--only", "acme", "--json"]);
    assert_eq!(delivered(&run, 1), "acme");
    assert!(service.is_told_of_orphans("acme"));
}

#[test]
fn last_delivery_sees_orphans_and_later_ones_remember_them() {
    let service = Service::new();
    service.sql(LARGE);
    service.begin("");
    service.sql(ORPHAN);
    let leave = "tenant leave acme --tenants tenants --without-receipt";
    let left = service.0.run(&Vec::from_iter(leave.split(' ')));
    assert!(service.is_told_of_orphans("acme"), "{}", left.stderr);
    let run = service.0.run(&["run", "live", "--only", "bolt", "--json"]);
    assert_eq!(delivered(&run, 1), "bolt");
    assert!(service.is_told_of_orphans("bolt"));
    service.assert_status(1);
}

#[test]
fn erasure_renews_the_deliveries_that_can_hold_deleted_rows() {
    let service = Service::new();
    service.sql(
        "CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id INT REFERENCES tenants, email TEXT);
         INSERT INTO users VALUES (1, 1, 'alice@example.org'), (2, 1, 'bob@example.org')",
    );
    service.ok("subject map sqlite:app.db --not-personal notes");
    service.begin("");
    service.sql("UPDATE users SET tenant_id = 2 WHERE id = 1");
    assert_eq!(service.round(0), "acme bolt");
    service
        .0
        .incomplete(&["subject", "erase", "alice@example.org", "--yes"]);
    assert_eq!(service.round(0), "acme bolt");
    assert_eq!(service.round(0), "");
}

#[test]
fn sequence_in_the_schema_of_a_tenant_chooses_it() {
    let server = PostgresServer::start();
    let url = server.create_database("app");
    for id in 1..=3 {
        let sql =
            format!(r#"CREATE SCHEMA "{id}" CREATE TABLE notes (id int) CREATE SEQUENCE invoices"#);
        server.psql(&url, &sql);
    }
    let service = Service::new();
    service.ok(&format!(
        "plan add live {url} --each-tenant schema --tenants tenants --every 1s"
    ));
    assert_eq!(service.round(0), ALL);
    // The first call changes only `is_called`.
    for _ in 0..2 {
        server.psql(&url, r#"SELECT nextval('"2".invoices')"#);
        assert_eq!(service.round(0), "bolt");
    }
}

#[test]
fn rules_keep_the_delivery_of_the_last_clean_pass() {
    let service = Service::new();
    service.sql(&format!("{LARGE} INSERT INTO remarks VALUES (1, 1)"));
    service.begin("--keep-last 1");
    let list = || service.ok("--home tenants/acme list --json");
    let first: Value = serde_json::from_str(&list()).expect("is one object");
    let complete = first["cid"].as_str().expect("has a CID");
    service.sql("UPDATE remarks SET note_id = 99");
    assert_eq!(service.round(1), "acme");
    assert!(list().contains(complete));
    service.sql("UPDATE remarks SET note_id = 1");
    service.0.run_at("+24h", &["run", "live"]).succeeded();
    assert!(!list().contains(complete));
}
