//! Tenants keep the program and the reader of a release, while their operator upgrades.

use std::path::PathBuf;

use serde_json::Value;
use souverain_tests::{
    child, npm,
    program::{CommandOutput, Sandbox, pipe, program},
    running::RunningAgent,
    web::curl,
};

use super::repository;

const COMMIT: &str = "1f65b96e";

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
    let service = Service::start();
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

impl Service {
    fn start() -> Self {
        let homes = repository().join("tests/homes");
        let built = CommandOutput::run(child::command(homes.join("build")).arg(COMMIT));
        let old_build = built.succeeded().stdout.trim_end().into();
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
        let serve =
            words("serve --tenants tenants --listen 127.0.0.1:0 --p2p /ip4/127.0.0.1/tcp/0");
        Self {
            server: RunningAgent::run(&mut files.command(&serve)),
            files,
            old_build,
            authorization: format!("Authorization: Bearer {token}"),
        }
    }

    fn today(&self, line: &str) -> String {
        self.files.ok(&words(line))
    }

    fn old(&self, line: &str) -> CommandOutput {
        let mut command = child::command(self.old_build.join("souverain"));
        command.env_clear().env("HOME", self.files.path(""));
        CommandOutput::run(command.current_dir(self.files.path("")).args(words(line))).succeeded()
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

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}
