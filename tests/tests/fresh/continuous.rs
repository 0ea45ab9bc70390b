//! Tests the settings of plans with `every`, and `run --continuous`.

use std::{
    fs,
    io::{BufRead, BufReader, Lines},
    process::{Child, ChildStdout},
};

use serde_json::Value;
use souverain_tests::{
    child,
    federation::wait_until,
    postgres::PostgresServer,
    program::{CommandOutput, Sandbox, of_type, tree},
};

const DATABASE: &str = "
    PRAGMA journal_mode = WAL;
    CREATE TABLE tenants (id INTEGER PRIMARY KEY);
    CREATE TABLE notes (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, text TEXT);
    INSERT INTO tenants VALUES (1), (2);
    INSERT INTO notes VALUES (1, 1, 'anvil'), (2, 2, 'barrel');";
const ADD: &str = "plan add live sqlite:app.db --each-tenant tenants.id --tenants tenants";

fn run(home: &Sandbox, line: &str) -> CommandOutput {
    home.run(&Vec::from_iter(line.split(' ')))
}

fn operator() -> Sandbox {
    let home = Sandbox::new();
    home.sqlite("app.db", DATABASE);
    fs::create_dir(home.path("tenants")).expect("creates");
    for tenant in ["acme --id 1", "birch --id 2"] {
        run(
            &home,
            &format!("tenant add {tenant} --tenants tenants --to home/recipients.txt"),
        )
        .succeeded();
    }
    home
}

fn change_acme(home: &Sandbox) {
    home.sqlite(
        "app.db",
        "PRAGMA busy_timeout = 60000; UPDATE notes SET text = text || '!' WHERE id = 1",
    );
}

/// Continuous run. Dropping it kills the process.
struct Running {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
    printed: Vec<Value>,
}

impl Running {
    fn start(home: &Sandbox) -> Self {
        let mut child = home.spawn(&["run", "live", "--continuous", "--json"]);
        let lines = BufReader::new(child.stdout.take().expect("is piped")).lines();
        Self {
            child,
            lines,
            printed: Vec::new(),
        }
    }

    /// Reads up to the next object of a type that has this value.
    fn until(&mut self, kind: &str, member: &str, value: impl Into<Value>) {
        let value = value.into();
        wait_until(&format!("{kind} has {value}"), || {
            let line = self.lines.next().expect("it runs").expect("reads");
            let object: Value = serde_json::from_str(&line).expect("is JSON");
            let is_found = object["type"] == kind && object[member] == value;
            self.printed.push(object);
            is_found.then_some(())
        });
    }

    fn until_idle(&mut self) {
        self.until("tenant_deliveries", "current", 2);
        self.until("run", "ok", true);
    }

    fn signal(&self) {
        let sent = child::command("kill")
            .arg(self.child.id().to_string())
            .status();
        assert!(sent.expect("runs").success());
    }

    fn assert_ends_well(mut self) {
        let status = wait_until("the run ends", || self.child.try_wait().expect("waits"));
        assert_eq!(status.code(), Some(0));
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn plan_refuses_what_does_not_fit_its_interval() {
    let home = operator();
    for (options, cause) in [
        ("--every 5", "with a unit"),
        ("--every 0s", "less than one second"),
        ("--every 1.5s", "whole seconds"),
        ("--every 1d", "use `schedule`"),
        ("--every 1min --max-age 90s", "between 2m and 26h"),
        ("--every 1min --changes slot", "needs PostgreSQL"),
        ("--max-age 6m", "write `6mo`"),
    ] {
        run(&home, &format!("{ADD} {options}")).exited(2, cause);
    }
    run(&home, "plan add files app.db --every 1min").exited(2, "needs `each-tenant`");
    run(&home, &format!("{ADD} --every 1min")).exited(0, "at most 5m behind");
    run(&home, "plan set live schedule=@daily").exited(2, "both");
    run(&home, "run live --continuous --accept-smaller").failed(2, "single run");
    run(&home, "plan timer live --cron --at 03:15").failed(2, "leave out `--at`");
    for (option, start) in [("--cron", "* * * * * flock -n "), ("--dry-run", "*:*:00")] {
        let text = home.ok(&["plan", "timer", "live", option]);
        assert!(
            text.contains(start) && text.contains("--continuous"),
            "{text}"
        );
    }
    run(&home, "plan set live --unset every").succeeded();
    run(&home, "run live --continuous").failed(2, "no `every`");
}

/// Takes several seconds, because rounds are at least one second apart.
#[test]
fn run_outlasts_failures_and_takes_turns_with_other_commands() {
    let home = operator();
    run(&home, &format!("{ADD} --every 1s")).succeeded();
    let mut running = Running::start(&home);
    running.until_idle();
    run(&home, "run live --continuous --no-wait").failed(1, "another continuous run");
    let log = home.read("home/log/own/checkpoint");
    change_acme(&home);
    running.until("tenant_delivery", "tenant", "acme");
    running.until_idle();
    assert_eq!(home.read("home/log/own/checkpoint"), log);
    run(&home, "run live --only birch").succeeded();

    let plans = home.read("home/plans.toml");
    let replace = |text: &str| {
        home.write("next.toml", text);
        fs::rename(home.path("next.toml"), home.path("home/plans.toml")).expect("renames");
    };
    replace(&plans.replace("app.db", "gone.db"));
    for _ in 0..3 {
        running.until("run", "ok", false);
    }
    let warnings = of_type(&running.printed, "warning");
    let failures = warnings.iter().filter(|one| one["code"] == "round-failed");
    assert_eq!(failures.count(), 1, "{warnings:?}");
    assert_eq!(home.run(&["status"]).code, Some(1));
    replace("[live");
    running.until("warning", "code", "round-failed");
    replace(&plans);
    running.until_idle();
    home.ok(&["status"]);
    run(&home, "plan remove live --yes").succeeded();
    running.assert_ends_well();
    assert!(!home.path("home/plans/live.stamps").exists());
}

#[test]
fn signal_in_a_round_is_no_failure_and_dropping_the_interval_ends_its_promise() {
    let home = operator();
    run(&home, &format!("{ADD} --every 1min")).succeeded();
    home.ok(&["run", "live"]);
    home.ok(&[
        "plan",
        "set",
        "live",
        "before=touch began; sleep 600",
        "after=touch ended",
    ]);
    let running = Running::start(&home);
    wait_until("the round begins", || {
        home.path("began").exists().then_some(())
    });
    running.signal();
    running.assert_ends_well();
    assert!(home.path("ended").exists());
    home.ok(&["status"]);
    assert_eq!(home.run_at("+1h", &["status"]).code, Some(1));
    run(&home, "plan set live --unset every").succeeded();
    home.run_at("+1h", &["status"]).succeeded();
}

#[test]
fn only_the_mirrors_of_changed_tenants_are_written() {
    let home = operator();
    home.ok(&["copy", "add", "disk", "./disk"]);
    run(&home, &format!("{ADD} --every 1s --copy-to disk")).succeeded();
    home.ok(&["run", "live"]);
    let mut heads = tree(&home.path("disk"));
    heads.retain(|path, _| path.ends_with("mirror/head"));
    let read = || {
        Vec::from_iter(
            heads
                .keys()
                .map(|path| fs::read(home.path("disk").join(path)).expect("reads")),
        )
    };
    let before = read();
    assert_eq!(before.len(), 2);
    home.ok(&["run", "live"]);
    assert_eq!(read(), before);

    let complete = home.read("home/plans/live.mirrored");
    change_acme(&home);
    let running = Running::start(&home);
    wait_until("the mirror follows", || {
        (home.read("home/plans/live.mirrored") != complete).then_some(())
    });
    drop(running);
    assert_eq!(
        read().iter().filter(|head| before.contains(head)).count(),
        1
    );
    home.ok(&["drill", "--server"]);
}

#[test]
fn delivery_that_ends_after_a_signal_is_printed() {
    let home = operator();
    run(&home, &format!("{ADD} --every 1min")).succeeded();
    home.ok(&["run", "live"]);
    change_acme(&home);
    let lock = fs::File::open(home.path("tenants/acme/delivery/account.lock")).expect("opens");
    lock.lock().expect("locks");
    // The contents of a delivery come right before its entry, which needs the lock.
    let contents = || {
        fs::read_dir(home.path("tenants/acme/delivery/files"))
            .expect("lists")
            .count()
    };
    let before = contents();
    let mut running = Running::start(&home);
    wait_until("the delivery waits", || (contents() > before).then_some(()));
    running.signal();
    drop(lock);
    running.until("tenant_delivery", "outcome", "delivered");
    running.assert_ends_well();
    home.ok(&["status"]);
}

#[test]
#[ignore = "waits for a minute"]
fn round_behind_a_lock_ends_by_its_time_limit_or_a_signal() {
    let server = PostgresServer::start();
    let url = server.create_database("app");
    server.psql(&url, &DATABASE.replace("PRAGMA journal_mode = WAL;", ""));
    let home = operator();
    run(
        &home,
        &format!(
            "{} --every 1s --max-age 60s",
            ADD.replace("sqlite:app.db", &url)
        ),
    )
    .succeeded();
    let mut running = Running::start(&home);
    running.until_idle();
    let mut migration = server.connect(&url);
    migration.batch_execute("BEGIN; LOCK notes").expect("locks");
    assert!(
        running
            .lines
            .any(|line| line.expect("reads").contains("took longer than 1m"))
    );
    assert_eq!(home.run(&["status"]).code, Some(1));
    migration.batch_execute("COMMIT").expect("commits");
    running.until_idle();
    home.ok(&["status"]);
    migration.batch_execute("BEGIN; LOCK notes").expect("locks");
    let until_waiting = |count: &str| {
        wait_until("the lock has its queue", || {
            (server
                .psql(&url, "SELECT count(*) FROM pg_locks WHERE NOT granted")
                .trim()
                == count)
                .then_some(())
        });
    };
    until_waiting("1");
    running.signal();
    running.assert_ends_well();
    until_waiting("0");
}
