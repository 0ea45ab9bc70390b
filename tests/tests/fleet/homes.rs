//! Homes in a cache: forgotten visits, outages, and a restored database.

use std::{fs, process::Stdio};

use souverain_tests::{
    child,
    fleet::{Fleet, Server},
    ports,
    program::{CommandOutput, program},
    skip,
};

const TOUR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fleet/visits.sh");
/// Records only the calls that take a path, and fail.
const STRACE: &str = "-f -Z -qq --seccomp-bpf -e signal=none -e trace=%file -o trace";

/// A home without a visit is a link to itself. Many functions hide that error, and would take the home for a blank one.
#[test]
#[ignore = "long: runs about 100 commands and requests under strace"]
fn no_command_or_request_uses_a_home_without_a_visit() {
    let fleet = Fleet::stopped(1);
    let programs = program().with_file_name("");
    let path = format!("{}:{}", programs.display(), fleet.variables["PATH"]);
    let trace = |script: &str| {
        CommandOutput::run(
            child::command("strace")
                .args(STRACE.split(' '))
                .args(["bash", "-c", script])
                .env_clear()
                .envs(&fleet.variables)
                .env("PATH", &path)
                .env("HOME", fleet.sandbox.path(""))
                .env("HOLDER", "s3://fleet/holders")
                .env(
                    "PORTS",
                    format!("{} {}", ports::reserve(), ports::reserve()),
                )
                .current_dir(fleet.sandbox.path(""))
                .stdin(Stdio::null()),
        )
    };
    let trial = trace("ln -s evicted evicted; test ! -e evicted/version; rm evicted");
    if trial.stderr.contains("not permitted") {
        return skip::not_permitted("trace a process");
    }
    assert!(fleet.sandbox.read("trace").contains("ELOOP"));

    trace(&fs::read_to_string(TOUR).unwrap()).succeeded();
    let calls = fleet.sandbox.read("trace");
    let forgotten = Vec::from_iter(calls.lines().filter(|call| call.contains("ELOOP")));
    assert!(forgotten.is_empty(), "{}", forgotten.join("\n"));
}

#[test]
#[ignore = "long: starts PostgreSQL, SeaweedFS and two servers"]
fn restored_database_signs_nothing_until_the_nodes_have_returned_its_entries() {
    let mut fleet = with_subscriber();
    let backup = fleet.dump_state();
    deliver(&fleet, "lost");
    sync(&fleet, "lost");
    let heads = |fleet: &Fleet| {
        [
            "--home /:state/tenants/acme log checkpoint",
            "log checkpoint --all-tenants",
        ]
        .map(|line| fleet.ok(line))
    };
    let latest = heads(&fleet);

    fleet.servers.iter_mut().for_each(Server::stop);
    fleet.restore_state(&backup);
    fleet.start_all();
    fleet
        .run("run nightly")
        .assert_stderr_has("confirm-restore");
    fleet.run("status").assert_stderr_has("confirm-restore");
    let _ = fleet.run_in("acme", "sync");
    assert_eq!(heads(&fleet), latest);

    fleet.ok("tenant confirm-restore --yes");
    deliver(&fleet, "restored");
    sync(&fleet, "restored");
    fleet.run_in("acme", "status").succeeded();
    fleet.ok("status");
}

#[test]
#[ignore = "long: waits until a node gives up"]
fn outage_of_the_database_only_makes_a_node_try_again() {
    let mut fleet = with_subscriber();
    deliver(&fleet, "second");
    fleet.postgres.crash();
    fleet.run_in("acme", "sync").assert_stderr_has("busy");
    fleet.postgres.restart();
    fleet.start_all();
    sync(&fleet, "second");
    fleet.run_in("acme", "status").succeeded();
    fleet.ok("status");
}

/// Returns two servers, after a first delivery to the node `acme`.
fn with_subscriber() -> Fleet {
    let fleet = Fleet::running(2);
    fleet.sandbox.sqlite(
        "app.sqlite",
        "CREATE TABLE tenants (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO tenants VALUES (1, 'acme');
        CREATE TABLE notes (id INTEGER PRIMARY KEY, tenant_id INTEGER REFERENCES tenants, text TEXT)",
    );
    fleet.ok("plan add nightly sqlite:app.sqlite --each-tenant tenants.id");
    fleet.ok("tenant add --from-plan nightly");
    let ticket = fleet.ok("tenant invite acme");
    fleet.sandbox.write("ticket", ticket);
    fleet.run_in("acme", "subscribe ticket").succeeded();
    deliver(&fleet, "first");
    sync(&fleet, "first");
    fleet
}

fn deliver(fleet: &Fleet, note: &str) {
    let insert = format!("INSERT INTO notes VALUES (NULL, 1, '{note}')");
    fleet.sandbox.sqlite("app.sqlite", &insert);
    fleet.ok("run nightly");
}

fn sync(fleet: &Fleet, note: &str) {
    fleet.run_in("acme", "sync").succeeded();
    let notes = fleet.run_in("acme", "dump latest notes").succeeded().stdout;
    assert!(notes.contains(note), "{notes}");
}
