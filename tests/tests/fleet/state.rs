//! Files, leases, generations and connections of the shared state.

use std::thread;

use souverain_tests::{federation::wait_until, fleet::Fleet, postgres::Authority};

const EPOCH: &str = "SELECT epoch FROM souverain.state";

#[track_caller]
fn assert_refuses(fleet: &Fleet, line: &str, cause: &str) {
    let output = fleet.command(line).output().expect("starts");
    let message = String::from_utf8_lossy(&output.stderr);
    assert!(
        !output.status.success() && message.contains(cause),
        "{message}"
    );
}

#[test]
#[ignore = "long: starts a fleet"]
fn files_of_any_size_come_back_and_no_row_can_be_replaced() {
    let fleet = Fleet::stopped(1);
    fleet.ok("init");
    let mut random = fastrand::Rng::with_seed(1);
    for size in [5_000_000, 1, 7936, 30_000, 20_000] {
        fleet.sql("DROP TABLE IF EXISTS old; CREATE TABLE old AS TABLE souverain.chunks");
        let text: String = (0..size).map(|_| random.alphanumeric()).collect();
        fleet.sandbox.write("list", &text);
        fleet.ok("home file files/list --from list");
        assert!(fleet.ok("home file files/list") == text, "{size}");
    }
    fleet.sql("UPDATE souverain.chunks c SET content = old.content FROM old WHERE (c.name, c.number, 1) = (old.name, old.number, old.number)");
    assert_refuses(&fleet, "status", "changed without the secret");
    fleet.sql("DELETE FROM souverain.files WHERE name = 'files/list'");
    assert_refuses(&fleet, "status", "changed without the secret");
}

#[test]
#[ignore = "long: starts a fleet"]
fn lost_commit_is_noticed_although_a_later_one_exists() {
    let fleet = Fleet::stopped(1);
    fleet.ok("init");
    let lost = fleet.sql("SELECT revision FROM souverain.state");
    fleet.ok("tenant add acme --id 1");
    assert_eq!(fleet.sql(EPOCH), "0");
    fleet.sql(&format!(
        "DELETE FROM souverain.commits WHERE revision = {lost}"
    ));
    for _ in 0..2 {
        fleet.ok("tenant list");
        assert_eq!(fleet.sql(EPOCH), "1");
    }
    fleet.sql("ALTER TABLE souverain.leases DROP CONSTRAINT leases_session_fkey");
    assert_refuses(&fleet, "tenant list", "its restore has not ended");
}

#[test]
#[ignore = "long: starts a fleet"]
fn server_keeps_its_session_over_a_restart_but_not_without_its_leases() {
    let fleet = Fleet::running(1);
    let session = fleet.session(fleet.leader());
    fleet.postgres.crash();
    fleet.postgres.restart();
    let confirmed = "SELECT id FROM souverain.sessions WHERE instance = pg_postmaster_start_time()";
    assert_eq!(fleet.session(fleet.server_of(confirmed)), session);
    fleet.sql("DELETE FROM souverain.leases");
    wait_until("a new session", || {
        fleet.session(0).filter(|new| Some(*new) != session)
    });
    assert!(fleet.servers[0].log().contains("has lost a lease"));
    assert_eq!(fleet.sql(EPOCH), "0");
}

#[test]
#[ignore = "long: starts a fleet"]
fn work_for_a_removed_tenant_never_reaches_the_next_one_with_its_name() {
    let fleet = Fleet::stopped(1);
    let files = &fleet.sandbox;
    fleet.ok("init");
    files.write("key", fleet.ok("home file recipients.txt"));
    files.write("data/a", "of the first tenant");
    fleet.ok("tenant add acme --to key");
    let hook = format!(
        "cd '{}'; : >began; until [ -e go ]; do /bin/sleep 0.1; done",
        files.path("").display()
    );
    let mut add = fleet.command("--home /:state/tenants/acme plan add p data --before");
    assert!(add.arg(hook).output().unwrap().status.success());
    let mut run = fleet.command("--home /:state/tenants/acme run p");
    let run = thread::spawn(move || run.output().unwrap());
    wait_until("the hook", || files.path("began").exists().then_some(()));
    fleet.ok("tenant remove acme --yes");
    fleet.ok("tenant add acme --to key");
    let version = "SELECT version FROM souverain.homes WHERE path = 'tenants/acme'";
    let before = fleet.sql(version);
    files.write("go", "");
    assert!(!run.join().unwrap().status.success());
    assert_eq!(fleet.sql(version), before);
}

#[test]
#[ignore = "long: starts a fleet"]
fn state_over_tls_needs_a_trusted_certificate_for_its_host() {
    let mut fleet = Fleet::stopped(1);
    let authority = Authority::new("ca");
    fleet.postgres.write_file(
        "pg_hba.conf",
        "local all all trust\nhostssl all all 127.0.0.1/32 trust\n",
    );
    let url = format!(
        "{}?sslmode=verify-full&sslrootcert={}",
        fleet.variables["STATE_URL"],
        fleet.sandbox.path("ca.crt").display()
    );
    fleet.set("STATE_URL", &url);
    fleet.sandbox.write("ca.crt", authority.pem());
    for wrong in [
        authority.issue("db", &["db.test"]),
        Authority::new("other").issue("db", &["127.0.0.1"]),
    ] {
        fleet.postgres.serve_tls(&wrong, &authority);
        assert_refuses(&fleet, "init", "certificate");
    }

    fleet
        .postgres
        .serve_tls(&authority.issue("db", &["127.0.0.1"]), &authority);
    let mut serve = fleet.command(&format!("serve --listen {}", fleet.servers[0].port));
    fleet.servers[0].spawn(&mut serve);
    fleet.servers[0].wait_until_ready();
    // The file is larger than the buffers of a connection.
    let text = "line\n".repeat(1 << 20);
    fleet.sandbox.write("list", &text);
    fleet.ok("home file files/list --from list");
    assert!(fleet.ok("home file files/list") == text.trim_end());
}
