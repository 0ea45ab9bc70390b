//! Tenants keep the program and the reader of a release, while their operator upgrades, and the reverse.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use serde_json::{Value, json};
use souverain_tests::{
    child, loopback, npm,
    program::{CommandOutput, Sandbox, pipe, program},
    running::RunningAgent,
    web::curl,
};

use super::repository;

const COMMIT: &str = "1f65b96e";
const SERVE: &str = "serve --tenants tenants --listen 127.0.0.1:0 --p2p /ip4/127.0.0.1/tcp/0";

/// Today's server with the database and the map of `tests/homes/service`, and the old program.
struct Service {
    server: RunningAgent,
    files: Sandbox,
    old_build: PathBuf,
    authorization: String,
}

#[test]
#[ignore = "long: builds the program of 1f65b96e"]
fn old_program_and_old_reader_in_chromium_open_new_deliveries_and_erasures() {
    open_deliveries_and_erasures(&Service::start());
}

#[test]
#[ignore = "long: builds the program of 1f65b96e"]
fn old_program_and_old_reader_in_chromium_open_frequent_deliveries() {
    let service = Service::start();
    service.today("plan set nightly every=1h");
    open_deliveries_and_erasures(&service);
    // These deliveries use parts of earlier segments, and the last round delivers nothing.
    for text in ["adze", "awl", "auger", "auger"] {
        let change = format!("UPDATE notes SET text = '{text}' WHERE id = 7");
        service.files.sqlite("app.sqlite", &change);
        service.deliver();
        assert_eq!(service.notes("acme", "latest"), ["anvil", text]);
    }
}

fn open_deliveries_and_erasures(service: &Service) {
    service.subscribe("acme", 1, service.server.tcp());
    service.subscribe("birch", 2, &service.server.url(""));
    service.deliver();
    assert_eq!(
        service.notes("acme", "latest"),
        ["anvil", "bellows", "easel"]
    );
    assert_eq!(service.notes("birch", "latest"), ["jug"]);

    service.today("subject erase bob@acme.test --tenant tenants.id=1 --yes");
    service.today("subject erase eve@acme.test --all-tenants --yes");
    let more = "INSERT INTO notes VALUES (7, 1, NULL, 'axe'), (8, 4, NULL, 'jar')";
    service.files.sqlite("app.sqlite", more);
    service.deliver();
    assert_eq!(service.notes("acme", "latest"), ["anvil", "axe"]);
    assert_eq!(service.notes("birch", "latest"), ["jug", "jar"]);
    assert_eq!(service.notes("acme", "latest~1"), ["anvil"]);
    service.old("--home acme import latest~1 --into restored");
    let users = service
        .files
        .sqlite("restored/app.sqlite", "SELECT email FROM users");
    assert_eq!(users, "ann@acme.test\nnobody@acme.test\n");
    assert_eq!(
        service.files.read("restored/uploads/1/contract.txt"),
        "signed\n"
    );

    service.open_first_delivery_in_old_reader();
}

#[test]
#[ignore = "long: builds the program of 1f65b96e"]
fn new_subscriber_gets_deliveries_and_changes_its_key_at_an_old_server() {
    let build = old_build();
    let operator = Sandbox::empty();
    let old =
        |line: &str| CommandOutput::run(&mut old_command(&build, &operator, line)).succeeded();
    operator.sqlite(
        "app.sqlite",
        "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1), (2);
        CREATE TABLE notes (tenant_id INT REFERENCES tenants, text TEXT);
        INSERT INTO notes VALUES (1, 'of acme'), (2, 'of birch')",
    );
    old("init");
    old("plan add nightly sqlite:app.sqlite --each-tenant tenants.id");
    let server = RunningAgent::run(&mut old_command(&build, &operator, SERVE));
    for (name, id, address) in [("acme", 1, server.tcp()), ("birch", 2, &server.url(""))] {
        let tenant = Sandbox::empty();
        let subscribe = || {
            let ticket = old(&format!(
                "tenant invite {name} --id {id} --address {address}"
            ));
            tenant.write("ticket", ticket.stdout);
            tenant.ok(&["subscribe", "ticket"]);
        };
        let night = || {
            old("run nightly");
            for line in ["sync", "verify latest", "status", "log deliveries"] {
                tenant.ok(&words(line));
            }
            let rows = tenant.objects(&words("dump latest notes --format jsonl"));
            assert_eq!(
                rows,
                [json!({ "rowid": id, "tenant_id": id, "text": format!("of {name}") })]
            );
        };
        subscribe();
        tenant
            .run_at("+30d", &["status"])
            .failed(1, "souverain sync");
        night();

        let new = Sandbox::new();
        for file in ["home/recipients.txt", "home/identity.txt"] {
            tenant.write(file, new.read(file));
        }
        tenant
            .run(&["sync"])
            .exited(0, "the server runs an earlier version");
        tenant.run(&["status"]).failed(1, "a new ticket");
        subscribe();
        night();
        let periods = old(&format!("--home tenants/{name} log deliveries"));
        assert_eq!(periods.stdout.matches("delivered and confirmed").count(), 2);
    }
}

#[test]
#[ignore = "long: builds the program of 1f65b96e"]
fn erasure_names_the_tenants_with_a_delivery_from_a_downgrade() {
    let build = old_build();
    let files = Sandbox::new();
    files.sqlite(
        "app.sqlite",
        "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1), (2), (3), (4), (5), (6);
        CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, email TEXT);
        INSERT INTO users SELECT id, id, id || '@example.org' FROM tenants",
    );
    files.write("home/serve.toml", "tenants = '../tenants'");
    let today = |line: &str| files.run(&words(line)).succeeded();
    for id in 1..=6 {
        today(&format!(
            "tenant add t{id} --id {id} --to home/recipients.txt"
        ));
    }
    let deliver = "export sqlite:app.sqlite --each-tenant tenants.id";
    let erase = || today("subject erase gone@example.org --yes").stderr;
    let map = format!(
        "database = 'sqlite:{}'\nnot-personal = ['tenants']\npersonal.users.identifiers = ['email']",
        files.path("app.sqlite").display()
    );
    files.write("home/subjects/app.toml", map);
    today(deliver);
    assert!(!erase().contains("earlier release"));

    let line = format!("--home home {deliver}");
    CommandOutput::run(&mut old_command(&build, &files, &line)).succeeded();
    assert!(
        today("subject erase gone@example.org --dry-run")
            .stderr
            .contains("6 tenants: t1,")
    );
    for _ in 0..3 {
        let warnings = erase();
        assert!(
            warnings.contains("6 tenants: t1, t2, t3, t4, t5 and 1 more;"),
            "{warnings}"
        );
        today(deliver);
    }
}

impl Service {
    fn start() -> Self {
        let homes = repository().join("tests/homes");
        let read = |name| std::fs::read_to_string(homes.join("service").join(name)).expect(name);
        let files = Sandbox::new();
        let database = files.path("app.sqlite");
        pipe(
            child::command("sqlite3").arg(&database),
            read("app.sql").as_bytes(),
        );
        let map = format!(
            "database = 'sqlite:{}'\n{}",
            database.display(),
            read("map.toml")
        );
        files.write("home/subjects/app.toml", map);
        files.write("uploads/1/contract.txt", "signed\n");
        files.ok(&words(
            "plan add nightly sqlite:app.sqlite --each-tenant tenants.id --files uploads/{id}/**",
        ));
        files.ok(&words("plan set nightly accept-warnings=source-differs"));
        let token = files.ok(&words("token create --scope admin"));
        // The logs then have entries with addresses, which the old program does not know.
        let announced = loopback::closed_multiaddr();
        let serve = [words(SERVE), vec!["--announce", &announced]].concat();
        Self {
            server: RunningAgent::run(&mut files.command(&serve)),
            files,
            old_build: old_build(),
            authorization: format!("Authorization: Bearer {token}"),
        }
    }

    fn today(&self, line: &str) -> String {
        self.files.ok(&words(line))
    }

    fn old(&self, line: &str) -> CommandOutput {
        CommandOutput::run(&mut old_command(&self.old_build, &self.files, line)).succeeded()
    }

    fn subscribe(&self, tenant: &str, id: u32, address: &str) {
        let ticket = self.today(&format!(
            "tenant invite {tenant} --id {id} --address {address}"
        ));
        self.files.write("ticket", ticket);
        self.old(&format!("--home {tenant} subscribe ticket"));
    }

    fn deliver(&self) {
        self.today("run nightly");
        for tenant in ["acme", "birch"] {
            for command in ["sync", "verify --all", "status", "log deliveries"] {
                self.old(&format!("--home {tenant} {command}"));
            }
        }
    }

    fn notes(&self, tenant: &str, snapshot: &str) -> Vec<Value> {
        let rows = self.old(&format!(
            "--home {tenant} dump {snapshot} notes --format jsonl"
        ));
        rows.objects()
            .iter()
            .map(|row| row["text"].clone())
            .collect()
    }

    /// Gives the reader the files of today's API, so that the old program has written none of them.
    fn open_first_delivery_in_old_reader(&self) {
        let listed = self.old("--home acme list --json").objects();
        let car = format!(
            "snapshots/{}/car",
            listed[0]["cid"].as_str().expect("a CID")
        );
        for (route, file) in [
            (car.as_str(), "first.car"),
            ("erasures", "erasures.txt"),
            ("log/bundle", "log.car"),
            ("log", "log.json"),
        ] {
            let url = self.server.url(&format!("/api/v1/tenants/acme/{route}"));
            let answer = curl(&url, &["-H", &self.authorization]);
            assert_eq!(answer.status, 200, "{route}");
            self.files.write(file, answer.body);
        }
        self.files
            .write("log-key.txt", self.today("--home tenants/acme log vkey"));
        let mut node = child::command("node");
        node.args(["--test", "--test-reporter=tap", "old-reader.js"])
            .env("SOUVERAIN", program())
            .env("OLD_BUILD", &self.old_build)
            .env("DOWNLOADS", self.files.path(""))
            .current_dir(npm::install("console"));
        let output = CommandOutput::run(&mut node).succeeded().stdout;
        assert!(output.contains("# pass 2"), "{output}");
    }
}

fn old_build() -> PathBuf {
    let script = repository().join("tests/homes/build");
    let built = CommandOutput::run(child::command(script).arg(COMMIT));
    built.succeeded().stdout.trim_end().into()
}

fn old_command(build: &Path, files: &Sandbox, line: &str) -> Command {
    let mut command = child::command(build.join("souverain"));
    command.env_clear().env("HOME", files.path(""));
    command.current_dir(files.path("")).args(words(line));
    command
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}
