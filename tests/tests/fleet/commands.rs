//! The operator's commands with `--state`, and the moves out of a state and into one.

use std::fs;

use serde_json::{Value, json};
use souverain_tests::{
    federation::wait_until,
    fleet::{Fleet, SECRET, STATE_PASSWORD, call},
    program::pipe,
};

const APPLICATION: &str = "CREATE TABLE tenants (id INTEGER PRIMARY KEY, name TEXT);
    INSERT INTO tenants VALUES (1, 'acme'), (2, 'birch'), (3, 'cedar')";
const MAP: &str = "/:state/server/files/nightly/map.toml";
const MOVE_IN: &str = "--home disk/server home move --to-state";

/// Adds a plan and its tenants. Only the state then has the map.
fn add_plan(fleet: &Fleet) {
    fleet.sandbox.sqlite("app.sqlite", APPLICATION);
    let map = fleet.ok("export sqlite:app.sqlite --each-tenant tenants.id --draft");
    fleet.sandbox.write("map.toml", map);
    fleet.ok("plan add nightly sqlite:app.sqlite --each-tenant tenants.id --map map.toml");
    fs::remove_file(fleet.sandbox.path("map.toml")).expect("removes");
    fleet.ok("tenant add --from-plan nightly");
}

fn subscribe(fleet: &Fleet, home: &str, ticket: &str) {
    pipe(
        &mut fleet.sandbox.command(&["--home", home, "subscribe", "-"]),
        ticket.as_bytes(),
    );
}

fn use_empty_state(fleet: &mut Fleet, name: &str) {
    fleet.postgres.create_database_with(name, "OWNER souverain");
    let (server, _) = fleet.variables["STATE_URL"]
        .rsplit_once('/')
        .expect("a database");
    let url = format!("{server}/{name}");
    fleet.set("STATE_URL", &url);
    fleet.set("SOUVERAIN_BLOCKS", &format!("s3://fleet/{name}"));
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS"]
fn settings_live_in_the_state_and_hooks_get_no_secret() {
    let fleet = Fleet::stopped(1);
    fleet.ok("init");
    add_plan(&fleet);
    let plans = fleet.ok("home file plans.toml");
    assert!(plans.contains(MAP), "{plans}");
    fleet
        .sandbox
        .write("edited", plans.replace("max-age", "max-aeg"));
    fleet
        .run("home file plans.toml --from edited")
        .exited(2, "unknown key");
    fleet.sandbox.write(
        "edited",
        plans.replace("max-age", "before = 'env'\nmax-age"),
    );
    fleet.ok("home file plans.toml --from edited");
    let printed = fleet.run("run nightly").succeeded().stderr;
    assert!(
        printed.contains("PATH=") && !printed.contains(SECRET) && !printed.contains(STATE_PASSWORD),
        "{printed}"
    );
    fleet.sandbox.write("bad", "jobz = 3");
    for name in [MAP, "subjects/app.toml", "audit.toml", "places.toml"] {
        fleet
            .run(&format!("home file {name} --from bad"))
            .exited(2, "jobz");
    }
    for (line, text) in [
        ("--state STATE_URL status", "env:NAME"),
        ("plan add own env:STATE_URL", "the state database"),
        ("copy add disk ./disk", "needs a local home"),
        ("plan set nightly agent=true", "needs a local home"),
        ("home file node.key", "cannot print"),
        ("--home /:state/tenants/.. list", "a local directory"),
    ] {
        fleet.run(line).exited(2, text);
    }
    fleet
        .run("export env:STATE_URL")
        .exited(1, "the state database");
    fleet.ok("home file identity.txt --remove --yes");
    assert!(!fleet.ok("home file").contains("identity.txt"));
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS, and waits for the session of a killed move"]
fn subscribers_go_on_after_moves_and_only_one_place_opens() {
    let mut fleet = Fleet::running(1);
    add_plan(&fleet);
    subscribe(&fleet, "acme", &fleet.ok("tenant invite acme"));
    let ticket = fleet.ok("tenant invite birch");
    let token = fleet.ok("token create --scope admin");
    fleet.ok("run nightly");
    fleet.run_in("acme", "sync").succeeded();
    fleet.ok("tenant remove cedar --yes");
    fleet
        .run("home move --from-state disk")
        .exited(1, "while servers use");
    fleet.servers[0].stop();
    fleet.ok("home move --from-state disk");
    fleet.run("status").exited(1, "has moved out");
    fleet
        .run("home move --from-state other")
        .exited(1, "already moved");

    let dry_run = format!("{MOVE_IN} --dry-run");
    fleet.run(&dry_run).exited(1, "has or had a server");
    let used = fleet.variables["SOUVERAIN_BLOCKS"].clone();
    use_empty_state(&mut fleet, "application");
    fleet
        .postgres
        .psql(&fleet.postgres.url("application"), "CREATE TABLE users ()");
    fleet.run(&dry_run).exited(1, "public.users");
    use_empty_state(&mut fleet, "second");
    for (blocks, text) in [
        (&*used, "has the blocks of a state"),
        ("s3://missing/x", "cannot use the bucket"),
    ] {
        fleet
            .run(&format!("{dry_run} --blocks {blocks}"))
            .exited(1, text);
    }
    fleet.ok(&dry_run);
    fleet.run("status").exited(1, "no state yet");
    let packs = fleet.sandbox.path("disk/tenants/acme/packs");
    fs::rename(&packs, fleet.sandbox.path("packs")).expect("renames");
    fleet
        .run(MOVE_IN)
        .assert_stderr_has("still works in its old place");
    fleet.run("status").exited(1, "has not ended");
    fs::rename(fleet.sandbox.path("packs"), &packs).expect("renames");
    fleet.run_in("disk/server", "run nightly").succeeded();

    let mut killed = fleet.command(MOVE_IN).spawn().expect("starts");
    let closed = fleet.sandbox.path("disk/server/version.moved");
    wait_until("the closed home", || closed.exists().then_some(()));
    killed.kill().expect("kills");
    killed.wait().expect("ends");
    fleet.ok(MOVE_IN);
    for home in ["disk/server", "disk/tenants/acme"] {
        fleet.run_in(home, "list").exited(1, "has moved");
    }
    fleet.ok("run nightly");
    use_empty_state(&mut fleet, "third");
    fleet.run(&dry_run).exited(1, "already moved");
    fleet.run(MOVE_IN).exited(1, "already moved");

    // The servers of the harness know only the first name.
    for sql in [
        "DROP DATABASE state",
        "ALTER DATABASE second RENAME TO state",
    ] {
        fleet.postgres.psql(&fleet.postgres.url("postgres"), sql);
    }
    fleet.set("SOUVERAIN_BLOCKS", "s3://fleet/second");
    fleet.start(0);
    subscribe(&fleet, "birch", &ticket);
    let fetched = fleet.run_in("acme", "sync").succeeded().stdout;
    assert_eq!(fetched.lines().count(), 2, "{fetched}");
    assert_eq!(
        call("GET", &fleet.url("/api/v1/tenants"), &token, &Value::Null).0,
        200
    );
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS"]
fn a_restored_server_stays_paused_after_a_move() {
    let mut fleet = Fleet::running(1);
    add_plan(&fleet);
    subscribe(&fleet, "acme", &fleet.ok("tenant invite acme"));
    fleet.servers[0].stop();
    let backup = fleet.dump_state();
    fleet.ok("run nightly");
    fleet.restore_state(&backup);
    for line in [
        "status",
        "tenant confirm-restore --dry-run",
        "tenant confirm-restore",
    ] {
        let printed = fleet.run(line).stderr;
        assert!(
            !printed.contains("token revoke ID") && printed.contains("subject erasures --add FILE"),
            "{line}: {printed}"
        );
    }
    fleet.ok("home move --from-state disk");
    fleet
        .run_in("disk/server", "status")
        .exited(1, "confirm-restore");
    use_empty_state(&mut fleet, "second");
    fleet.ok(MOVE_IN);
    fleet.run("run nightly").exited(1, "confirm-restore");
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS"]
fn hints_after_a_migration_work_in_later_commands() {
    let fleet = Fleet::running(1);
    add_plan(&fleet);
    subscribe(&fleet, "acme", &fleet.ok("tenant invite acme"));
    fleet.ok("run nightly");
    fleet.sandbox.sqlite(
        "app.sqlite",
        "CREATE TABLE notes (text TEXT); INSERT INTO notes VALUES ('a')",
    );
    for line in ["run nightly", "status"] {
        let output = fleet.run(line);
        let printed = output.stdout + &output.stderr;
        assert!(
            printed.contains("plan accept nightly") && !printed.contains("souverain-cache-"),
            "{line}: {printed}"
        );
    }
    let draft = fleet.ok(&format!("export sqlite:app.sqlite --draft --map {MAP}"));
    assert!(draft.contains("notes"), "{draft}");
    let map = fleet.ok(&format!("home file {MAP}"));
    fleet
        .sandbox
        .write("new", format!("exclude = ['notes']\n{map}"));
    fleet.ok(&format!("home file {MAP} --from new"));
    fleet.ok(&format!(
        "plan check --database sqlite:app.sqlite --map {MAP}"
    ));
    fleet.ok("run nightly");

    fleet
        .sandbox
        .sqlite("app.sqlite", "ALTER TABLE tenants ADD motto TEXT");
    fleet.run("run nightly").exited(1, "tenants.motto");
    fleet.ok("plan accept nightly --yes");
    assert!(fleet.ok(&format!("home file {MAP}")).contains("motto"));
    fleet.ok("run nightly");

    // The state also keeps a map that a plan has drafted.
    fleet.ok("plan add second sqlite:app.sqlite --each-tenant tenants.id");
    fleet
        .sandbox
        .sqlite("app.sqlite", "ALTER TABLE tenants ADD city TEXT");
    fleet.run("run second").exited(1, "tenants.city");
    fleet.ok("plan accept second --yes");
    fleet.ok("run second");
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS"]
fn no_holder_overlaps_the_blocks() {
    let fleet = Fleet::running(1);
    let blocks = &fleet.variables["SOUVERAIN_BLOCKS"];
    let token = fleet.ok("token create --scope admin");
    let url = fleet.url("/api/v1/tenants/default/holders/near");
    for address in [blocks, &format!("{blocks}/objects/"), "s3://fleet"] {
        fleet
            .run(&format!("copy add near {address}"))
            .exited(2, "overlaps");
        let holder = json!({ "address": address, "endpoint": fleet.variables["AWS_ENDPOINT_URL"] });
        let (_, answer) = call("PUT", &url, &token, &holder);
        assert!(answer.to_string().contains("overlaps"), "{answer}");
    }
    fleet.ok(&format!("copy add near {blocks}-2"));
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS"]
fn a_purge_deletes_one_removed_home() {
    let fleet = Fleet::running(1);
    add_plan(&fleet);
    subscribe(&fleet, "acme", &fleet.ok("tenant invite acme"));
    fleet.ok("run nightly");
    let id = fleet.sql("SELECT id FROM souverain.homes WHERE path = 'tenants/acme'");
    let files = || {
        fleet.sql(&format!(
            "SELECT count(*) FROM souverain.files WHERE home = {id}"
        ))
    };
    let purge = "tenant remove acme --purge --yes";
    fleet.run(purge).exited(1, "no removed tenant");
    let removed = fleet.ok("tenant remove acme --yes");
    let (_, home) = removed.rsplit_once('/').expect("a path");
    fleet.run("tenant list").assert_stderr_has(home);
    fleet
        .run("tenant remove acme --purge")
        .exited(1, "not confirmed");
    assert!(fleet.ok(&format!("{purge} --dry-run")).contains(home));
    fleet.ok("tenant add acme --with-identity");
    fleet.ok("tenant remove acme --yes");
    fleet.ok("tenant add acme --with-identity");
    fleet.run(purge).exited(2, home);
    assert_ne!(files(), "0");
    fleet.ok(&format!("tenant remove {home} --purge --yes"));
    assert_eq!(files(), "0");
    fleet.ok(purge);
    fleet.run(purge).exited(1, "no removed tenant");
    fleet.ok("--home /:state/tenants/acme log verify");
    fleet.ok("run nightly");
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS"]
fn the_purge_of_the_last_tenant_is_no_lost_disk() {
    let mut fleet = Fleet::running(1);
    add_plan(&fleet);
    subscribe(&fleet, "acme", &fleet.ok("tenant invite acme"));
    fleet.ok("run nightly");
    fleet.servers[0].stop();
    for name in ["acme", "birch", "cedar"] {
        fleet.ok(&format!("tenant remove {name} --yes"));
        fleet.ok(&format!("tenant remove {name} --purge --yes"));
    }
    fleet.ok("verify --all");
    fleet.ok("home move --from-state disk");
    fleet.run_in("disk/server", "verify --all").succeeded();
    use_empty_state(&mut fleet, "second");
    fleet.ok(MOVE_IN);
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS"]
fn move_refuses_to_leave_anything_behind() {
    let fleet = Fleet::stopped(1);
    let files = &fleet.sandbox;
    let local = |line: &str| fleet.run_in("disk/server", line).succeeded();
    let refuses = |cause: &str| fleet.run(MOVE_IN).exited(1, cause);
    let rename = |from: &str, to: &str| fs::rename(files.path(from), files.path(to)).unwrap();
    let service = |sql: &str| files.sqlite("disk/server/serve/state.sqlite", sql);
    files.sqlite("app.sqlite", APPLICATION);
    fs::create_dir_all(files.path("disk/shard")).unwrap();
    local("init");
    files.write("disk/server/serve.toml", "tenants = '../tenants'");
    local("tenant add acme --id 1 --to disk/server/recipients.txt");
    let plan = "plan add p sqlite:app.sqlite --each-tenant tenants.id";

    local(&format!("{plan} --tenants disk/shard"));
    refuses("the server has tenants in");
    files.write("disk/server/plans.toml", "");

    service(r#"INSERT INTO stores VALUES ('{"tenant": "oak"}')"#);
    refuses("the home of the tenant oak is gone");
    local("tenant add oak --to disk/server/recipients.txt");
    local("tenant remove oak --yes");

    service(r#"INSERT INTO jobs VALUES ('{"id": "j", "state": "running"}')"#);
    refuses("the end of the job j");
    service("DELETE FROM jobs");

    std::os::unix::fs::symlink("unmounted", files.path("disk/server/audit.toml")).unwrap();
    refuses("audit.toml leads nowhere");
    rename("disk/server/audit.toml", "link");

    local(plan);
    local("run p");
    rename("disk/tenants", "unmounted");
    rename("disk/server/delivery/roster.sqlite", "roster");
    refuses("mount its disk");
    rename("unmounted", "disk/tenants");

    files.write("disk/server/index.html", "notes");
    fleet
        .run(MOVE_IN)
        .succeeded()
        .assert_stderr_has("index.html stays on this disk");
    assert!(fleet.ok("tenant list").contains("acme"));
}
