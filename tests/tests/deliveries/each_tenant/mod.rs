//! Tests `--each-tenant`, with which one plan delivers to all hosted tenants.

mod failures;
mod files;
mod mending;
mod overview;
mod resumption;
mod roster;
mod rows;
mod schemas;
mod shards;
mod uploads;

use std::{collections::BTreeMap, fs};

use serde_json::Value;
use souverain_tests::program::{CommandOutput, Sandbox, noise, of_type, tree};

/// Names of the tenants, whose ids are 1, 2 and 3. Each value of a tenant contains its name.
const TENANTS: [&str; 3] = ["acme", "bolt", "cora"];
const DATABASE: &str = "
    CREATE TABLE tenants (id INTEGER PRIMARY KEY, name TEXT);
    CREATE TABLE users (id TEXT PRIMARY KEY, tenant_id INT REFERENCES tenants, boss TEXT REFERENCES users);
    CREATE TABLE notes (id INTEGER PRIMARY KEY, user_id TEXT REFERENCES users, body TEXT);
    CREATE TABLE versions (version INT);
    INSERT INTO versions VALUES (7);
    INSERT INTO tenants VALUES (1, 'acme'), (2, 'bolt'), (3, 'cora');
    INSERT INTO users SELECT name || '-user', id, NULL FROM tenants;
    WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 400)
    INSERT INTO notes (user_id, body) SELECT id, id || hex(randomblob(100)) FROM n, users;";
const EACH: [&str; 4] = ["--each-tenant", "tenants.id", "--shared", "versions"];

/// Home of a server, with the homes of its tenants in `tenants/`. One key opens all deliveries.
struct Service {
    sandbox: Sandbox,
    recipient: String,
}

/// Output of a run.
struct Ran {
    output: CommandOutput,
    tenants: BTreeMap<String, Value>,
}

impl Service {
    fn without_tenants() -> Self {
        let sandbox = Sandbox::new();
        sandbox.ok(&["--home", "reader", "init"]);
        let recipients = sandbox.read("reader/recipients.txt");
        let recipient = recipients.lines().find(|line| line.starts_with("age1"));
        let recipient = recipient.expect("has a recipient").to_owned();
        fs::create_dir(sandbox.path("tenants")).expect("creates");
        Self { sandbox, recipient }
    }

    fn new() -> Self {
        let service = Self::without_tenants();
        service.sandbox.sqlite("saas.sqlite", DATABASE);
        for (id, name) in (1..).zip(TENANTS) {
            service.add(name, &format!("{id}"));
        }
        service
    }

    fn add(&self, name: &str, id: &str) {
        let add = ["tenant", "add", name, "--id", id, "--tenants", "tenants"];
        self.sandbox
            .ok(&[&add[..], &["--to", &self.recipient]].concat());
    }

    /// Adds the plan `nightly`.
    fn plan(&self, more: &[&str]) {
        let add = [
            "plan",
            "add",
            "nightly",
            "sqlite:saas.sqlite",
            "--tenants",
            "tenants",
        ];
        self.sandbox.ok(&[&add[..], &EACH, more].concat());
    }

    fn run(&self, more: &[&str]) -> Ran {
        Ran::of(
            self.sandbox
                .run(&[&["run", "nightly", "--json"], more].concat()),
        )
    }

    /// Runs a command in the home of a tenant.
    fn as_tenant(&self, name: &str, args: &[&str]) -> String {
        let home = format!("tenants/{name}");
        self.sandbox.ok(&[&["--home", &home], args].concat())
    }

    fn snapshots(&self, name: &str) -> usize {
        self.as_tenant(name, &["list", "--json"]).lines().count()
    }

    /// Returns the log of a tenant with its details, one entry in each line.
    fn log(&self, name: &str) -> String {
        self.as_tenant(
            name,
            &[
                "log",
                "show",
                "--json",
                "--details",
                "-i",
                "reader/identity.txt",
            ],
        )
    }

    fn entries(&self, name: &str, action: &str) -> usize {
        let is_action =
            |line: &&str| serde_json::from_str::<Value>(line).expect("is JSON")["action"] == action;
        self.log(name).lines().filter(is_action).count()
    }

    /// Restores the newest snapshot of a home, and returns its database as SQL, and the list of its files.
    fn content(&self, home: &str) -> String {
        fs::create_dir(self.sandbox.path("out")).expect("creates");
        let import = [
            "--home",
            home,
            "import",
            "latest",
            "--into",
            "out/saas.sqlite",
        ];
        // Several sources make this path a directory.
        self.sandbox
            .run(&[&import[..], &["-i", "reader/identity.txt"]].concat())
            .complete_unless(&["incomplete-snapshot"]);
        let mut content = String::new();
        for (path, hash) in tree(&self.sandbox.path("out")) {
            content += &match path.ends_with("saas.sqlite") && hash != "directory" {
                true => self
                    .sandbox
                    .sqlite(&format!("out/{}", path.display()), ".dump"),
                false => format!("\n{} {hash}\n", path.display()),
            };
        }
        fs::remove_dir_all(self.sandbox.path("out")).expect("removes");
        content
    }
}

impl Ran {
    fn of(output: CommandOutput) -> Self {
        let name = |tenant: &Value| tenant["tenant"].as_str().expect("has a name").to_owned();
        let tenants = of_type(&output.objects(), "tenant_delivery").into_iter();
        let tenants = tenants.map(|tenant| (name(&tenant), tenant)).collect();
        Self { output, tenants }
    }

    /// Asserts the exit code, and the outcomes in the order of the names.
    #[track_caller]
    fn ended(self, code: i32, outcomes: &[&str]) -> Self {
        let found = self
            .tenants
            .values()
            .map(|tenant| tenant["outcome"].as_str().unwrap_or_default());
        let (found, output) = (found.collect::<Vec<_>>(), &self.output);
        assert_eq!(
            (output.code, &found[..]),
            (Some(code), outcomes),
            "{}{}",
            output.stdout,
            output.stderr
        );
        self
    }

    /// Asserts that a warning or the error contains a text.
    #[track_caller]
    fn assert_says(&self, text: &str) {
        let objects = self.output.objects();
        let said = [of_type(&objects, "warning"), of_type(&objects, "error")].concat();
        assert!(
            said.iter().any(|one| one.to_string().contains(text)),
            "{said:?}"
        );
    }

    #[track_caller]
    fn delivered_to_all(self) -> Self {
        self.ended(0, &["delivered"; 3])
    }
}

#[track_caller]
fn assert_names_no_other(text: &str, own: &str) {
    // The hyphen keeps random CIDs and keys from matching.
    for other in TENANTS.into_iter().filter(|name| *name != own) {
        assert!(
            !text.contains(&format!("{other}-")),
            "{own} sees {other}: {text}"
        );
    }
}

#[test]
fn each_delivery_equals_the_export_of_its_tenant() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    // The third tenant has no files.
    sandbox.write("uploads/1/acme-logo", "a");
    sandbox.write("uploads/2/bolt-logo", "b");
    service.plan(&["--files", "uploads/{id}/**"]);
    service.run(&[]).delivered_to_all();
    assert!(sandbox.snapshot_cids().is_empty());
    let pattern = sandbox.path("uploads/{id}/**").display().to_string();
    for (id, name) in (1..).zip(TENANTS) {
        let delivered = service.content(&format!("tenants/{name}"));
        let tenant = format!("tenants.id={id}");
        let export = [
            "--home",
            "reader",
            "export",
            "sqlite:saas.sqlite",
            "--tenant",
            &tenant,
        ];
        sandbox.ok(&[&export[..], &["--shared", "versions", "--files", &pattern]].concat());
        assert_eq!(delivered, service.content("reader"));
        assert!(delivered.contains(&format!("{name}-user")));
        assert_eq!(delivered.contains("-logo"), name != "cora");
        assert_names_no_other(&(delivered + &service.log(name)), name);
    }
}

#[test]
fn second_night_reuses_data_and_applies_the_rules_in_each_home() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    sandbox.write("uploads/1/video", noise(1, 4 << 20));
    sandbox.sqlite(
        "saas.sqlite",
        "INSERT INTO notes (user_id, body)
        SELECT 'bolt-user', hex(randomblob(100)) FROM notes a, notes b LIMIT 30000",
    );
    sandbox.ok(&["copy", "add", "disk", "./disk"]);
    service.plan(&[
        "--files",
        "uploads/{id}/**",
        "--keep-last",
        "1",
        "--copy-to",
        "disk",
    ]);
    let written = |ran: &Ran, name: &str| {
        ran.tenants[name]["bytes_written"]
            .as_u64()
            .expect("is a number")
    };
    let first = service.run(&[]).delivered_to_all();
    // A tenant may delete most of its data.
    sandbox.sqlite(
        "saas.sqlite",
        "DELETE FROM notes WHERE user_id = 'cora-user'",
    );
    let second = service.run(&[]).delivered_to_all();
    second.assert_says("tenant cora: ");
    // The end of each stream, less than 320 KiB, can be written again.
    for name in ["acme", "bolt"] {
        assert!(written(&second, name) * 5 < written(&first, name), "{name}");
    }
    for name in TENANTS {
        // The delivery before the loss stays.
        assert_eq!(
            service.snapshots(name),
            1 + usize::from(name == "cora"),
            "{name}"
        );
        let entries = ["promise", "deliver"].map(|action| service.entries(name, action));
        assert_eq!(entries, [1, 2], "{name}");
    }
    // One folder for the server, and one for each tenant.
    assert_eq!(
        fs::read_dir(sandbox.path("disk")).expect("lists").count(),
        4
    );
}

#[test]
fn status_follows_the_last_run_for_all_tenants() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    service.plan(&[]);
    service.run(&["--only", "bolt"]).ended(0, &["delivered"]);
    sandbox
        .run(&["status"])
        .exited(1, "the last delivery of nightly is too old");
    sandbox
        .run(&["run", "nightly", "--only", "dora"])
        .failed(2, "dora");
    service.run(&[]).delivered_to_all();
    assert!(sandbox.ok(&["status"]).starts_with("nightly  delivered "));
    sandbox.run_at("+27h", &["status"]).exited(1, "too old");
    assert!(
        sandbox
            .read("home/plans/nightly.tables")
            .contains("\"notes\"")
    );
    assert!(
        !service
            .as_tenant("acme", &["status"])
            .contains("never verified")
    );
    sandbox.ok(&["plan", "check"]);
    sandbox.ok(&["plan", "remove", "nightly", "--yes"]);
    assert!(!sandbox.path("home/plans/nightly.tables").exists());
    // The second entry ends the promise.
    assert_eq!(service.entries("acme", "promise"), 2);
}

#[test]
fn snapshot_is_a_source() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    sandbox.write("uploads/1/acme-logo", "a");
    sandbox.write("uploads/2/bolt-logo", "b");
    sandbox.ok(&["export", "sqlite:saas.sqlite", "uploads", "--tag", "backup"]);
    sandbox.sqlite("saas.sqlite", "UPDATE notes SET body = 'later'");
    let from = [&["--from", "backup", "--tenants", "tenants"][..], &EACH].concat();
    let export = [&["export", "--json", "--files", "{id}/**"], &from[..]].concat();
    Ran::of(sandbox.run(&export)).delivered_to_all();
    let content = service.content("tenants/bolt");
    assert!(content.contains("bolt-user") && content.contains("bolt-logo"));
    assert!(!content.contains("later"));
    assert_names_no_other(&content, "bolt");
    sandbox.ok(&[&["plan", "add", "nightly"], &from[..]].concat());
    service.run(&[]).delivered_to_all();
}

#[test]
fn dry_run_and_draft_change_no_home() {
    let service = Service::new();
    service.plan(&["--keep-last", "1"]);
    let ran = service.run(&["--dry-run"]).ended(0, &["would_deliver"; 3]);
    assert_eq!(ran.tenants["acme"]["rows"], 403);
    let draft = [
        "export",
        "sqlite:saas.sqlite",
        "--tenants",
        "tenants",
        "--draft",
    ];
    let map = service.sandbox.ok(&[&draft[..], &EACH].concat());
    assert!(map.contains("tenant = \"tenants.id\""), "{map}");
    assert_eq!(
        (
            service.snapshots("acme"),
            service.entries("acme", "promise")
        ),
        (0, 0)
    );
}
