//! Requests of data subjects: the map, access, portability and erasure, in PostgreSQL and SQLite.

mod access;
mod completion;
mod doubts;
mod erase;
mod files;
mod map;
mod plain_files;
mod records;
mod restore;
mod spellings;
mod tenants;

use std::{fs, path::PathBuf};

use souverain_tests::program::{CommandOutput, Sandbox};

use super::{new_database, run};
use crate::postgres::SERVER;

const TABLES: [&str; 13] = [
    "companies",
    "addresses",
    "users",
    "products",
    "orders",
    "order_items",
    "invoices",
    "posts",
    "comments",
    "messages",
    "newsletter",
    "visits",
    "settings",
];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Engine {
    Postgres,
    Sqlite,
}

/// A home, and a database with the tables of `shop.sql` and a completed map.
struct Shop {
    sandbox: Sandbox,
    engine: Engine,
    url: String,
    map: PathBuf,
}

impl Shop {
    fn new(engine: Engine) -> Self {
        Self::in_home(engine, Sandbox::new())
    }

    /// Returns a database with other tables, and the proposed map.
    fn with(engine: Engine, sql: &str) -> Self {
        Self::empty(engine, Sandbox::new()).filled(sql)
    }

    fn with_map(engine: Engine, sql: &str, map: &str) -> Self {
        let shop = Self::with(engine, sql);
        shop.write_map(map);
        shop
    }

    fn empty(engine: Engine, sandbox: Sandbox) -> Self {
        let mut shop = Self {
            sandbox,
            engine,
            url: String::new(),
            map: PathBuf::new(),
        };
        fs::create_dir(shop.sandbox.path("tmp")).expect("creates");
        shop.url = shop.new_target("shop");
        shop
    }

    fn filled(mut self, sql: &str) -> Self {
        self.sql(sql);
        self.map = self.ok("subject map DB").into();
        self
    }

    fn in_home(engine: Engine, sandbox: Sandbox) -> Self {
        let mut shop = Self::empty(engine, sandbox);
        shop.sql(include_str!("shop.sql"));
        shop.map = shop
            .ok("subject map DB --not-personal settings --not-personal products")
            .into();
        shop.add_rule(
            "invoices",
            "erase = \"keep\"\nground = \"tax law\"\nyears = 10\nsince = \"issued\"",
        );
        shop
    }

    fn add_rule(&self, table: &str, lines: &str) {
        let (map, heading) = (self.map_text(), format!("[personal.{table}]\n"));
        assert!(map.contains(&heading), "{map}");
        fs::write(
            &self.map,
            map.replace(&heading, &format!("{heading}{lines}\n")),
        )
        .expect("writes");
    }

    fn write_map(&self, rules: &str) {
        fs::write(&self.map, format!("database = {:?}\n{rules}", self.url)).expect("writes");
    }

    /// Exports a person, and returns `data.json`.
    fn export(&self, arguments: &str) -> String {
        let directory = self
            .sandbox
            .path(&self.ok(&format!("subject export {arguments}")));
        let data = fs::read_to_string(directory.join("data.json")).expect("reads");
        fs::remove_dir_all(directory).expect("removes");
        data
    }

    fn open_requests(&self) -> Vec<u64> {
        let requests = self.run("subject requests --json").succeeded().objects();
        let open = requests
            .iter()
            .filter(|request| request["closed"].is_null());
        open.filter_map(|request| request["id"].as_u64()).collect()
    }

    fn map_text(&self) -> String {
        fs::read_to_string(&self.map).expect("reads")
    }

    /// Returns the URL of an empty database of the same engine.
    fn new_target(&self, name: &str) -> String {
        match self.engine {
            Engine::Postgres => new_database(),
            Engine::Sqlite => format!(
                "sqlite:{}",
                self.sandbox.path(&format!("{name}.sqlite")).display()
            ),
        }
    }

    fn sql(&self, sql: &str) -> String {
        self.sql_in(&self.url, sql)
    }

    fn sql_in(&self, url: &str, sql: &str) -> String {
        match url.strip_prefix("sqlite:") {
            // The program would take a leading comment for an option.
            Some(file) => self.sandbox.sqlite(file, &format!(" {sql}")),
            None => SERVER.psql(url, sql),
        }
    }

    /// Returns all rows of a database, each after the name of its table.
    fn rows_in(&self, url: &str) -> Vec<String> {
        let queries = TABLES.map(|table| format!("SELECT '{table}', * FROM {table};"));
        let mut rows: Vec<String> = self
            .sql_in(url, &queries.concat())
            .lines()
            .map(str::to_owned)
            .collect();
        rows.sort();
        rows
    }

    fn rows(&self) -> Vec<String> {
        self.rows_in(&self.url)
    }

    /// Runs a command whose arguments have no spaces. `DB` stands for the database.
    fn run(&self, command: &str) -> CommandOutput {
        let words = command
            .split_whitespace()
            .map(|word| if word == "DB" { &self.url } else { word });
        let mut command = self.sandbox.command(&words.collect::<Vec<_>>());
        CommandOutput::of(
            command
                .env("TMPDIR", self.sandbox.path("tmp"))
                .output()
                .expect("runs"),
        )
    }

    fn ok(&self, command: &str) -> String {
        self.run(command)
            .complete_unless(&["request-stays-open"])
            .stdout
            .trim_end()
            .to_owned()
    }
}

fn has_canary(bytes: impl AsRef<[u8]>) -> bool {
    bytes
        .as_ref()
        .windows(6)
        .any(|window| window.eq_ignore_ascii_case(b"canary"))
}

#[test]
fn map_gets_new_tables_and_keeps_manual_edits() {
    let shop = Shop::new(Engine::Sqlite);
    shop.add_rule("users", "# checked by hand\npurpose = \"accounts\"");
    let before = shop.map_text();
    assert_eq!(shop.run("subject map DB").succeeded().stderr, "");
    assert_eq!(shop.map_text(), before);
    shop.sql(
        "CREATE TABLE reviews (user_id integer REFERENCES users, body text); CREATE TABLE jobs (state text); \
         CREATE TABLE calls (caller integer, note text); CREATE TABLE guests (handle text)",
    );
    let warned = shop
        .run("subject erase users.id=9 --dry-run")
        .incomplete()
        .stderr;
    assert!(
        warned.contains("does not classify them: calls, guests, jobs, reviews"),
        "{warned}"
    );
    let warned = shop.run("subject map DB").succeeded().stderr;
    assert!(
        warned.contains("not classified: calls, guests, jobs;"),
        "{warned}"
    );
    assert!(shop.map_text().starts_with(&before));
    let decided = shop.run("subject map DB --not-personal jobs --reference calls.caller=users.id --identifier guests.handle");
    assert!(!decided.succeeded().stderr.contains("Warning"));
    for part in [
        "# checked by hand",
        "via = [\"caller\"]",
        "identifiers = [\"handle\"]",
        "\"jobs\"",
    ] {
        assert!(shop.map_text().contains(part), "{part}");
    }
    shop.run("subject map DB --not-personal users")
        .failed(1, "already classifies");
    shop.add_rule("posts", "erase = \"keep\"");
    shop.run("subject erase users.id=9 --yes")
        .failed(2, "a legal ground and an end date");
}

#[test]
fn map_has_no_password() {
    let shop = Shop::new(Engine::Postgres);
    fs::remove_file(&shop.map).expect("removes");
    shop.ok(&format!(
        "subject map {}?sslmode=disable&password=hunter2",
        shop.url.replace("postgres@", "postgres:hunter2@")
    ));
    assert!(
        shop.map_text()
            .contains(&format!("database = \"{}?sslmode=disable\"", shop.url)),
        "{}",
        shop.map_text()
    );
}

#[test]
fn export_of_a_tenant_uses_the_same_map() {
    let sandbox = Sandbox::new();
    let sql = "CREATE TABLE users (id integer PRIMARY KEY, email text); CREATE TABLE visits (user_id integer); \
               INSERT INTO users VALUES (1, 'a'), (2, 'b'); INSERT INTO visits VALUES (1), (2), (2)";
    sandbox.sqlite("shop.sqlite", sql);
    let export = "export sqlite:shop.sqlite --tenant users.id=2 --dry-run";
    let map = run(&sandbox, "subject map sqlite:shop.sqlite")
        .succeeded()
        .stdout;
    for (command, origin) in [
        (export.to_owned(), "drafted"),
        (format!("{export} --map {map}"), "translated"),
    ] {
        let counted = run(&sandbox, &command).succeeded();
        counted.assert_stderr_has(&format!("using a {origin} map"));
        let counts = counted.stdout;
        assert!(
            counts.contains("its column user_id names the tenant"),
            "{counts}"
        );
    }
}

#[test]
fn requests_have_due_dates_and_answers_close_them() {
    let shop = Shop::new(Engine::Sqlite);
    let added = shop.ok("subject requests add erasure canary@example.org --received 2020-01-31");
    assert_eq!(
        added,
        "1  erasure      received 2020-01-31  due 2020-02-29  OVERDUE"
    );
    shop.run("subject requests extend 1")
        .failed(1, "its first month has ended");
    let added = shop.ok("subject requests add access canary@example.org");
    assert!(shop.ok("subject requests extend 2") > added);
    shop.ok("subject requests add erasure other@example.org");
    shop.run("subject requests add access x --received 2999-01-01")
        .failed(2, "in the future");
    assert!(has_canary(shop.ok("subject requests")));
    shop.sql("CREATE TABLE jobs (state text)");
    let incomplete = shop
        .run("subject erase canary@example.org --yes")
        .incomplete();
    incomplete.assert_stderr_has("request 1 stays open");
    assert!(shop.ok("subject requests").contains("OVERDUE"));
    shop.ok("subject map DB --not-personal jobs");
    shop.ok("subject erase CANARY@example.org --yes");
    shop.ok("subject requests close 2 --reason withdrawn");
    assert!(shop.ok("subject requests").contains("withdrawn"));
    let file =
        fs::read_to_string(shop.sandbox.home().join("subjects/requests.json")).expect("reads");
    assert!(!(file + &shop.ok("log show --details --json")).contains("withdrawn"));
    shop.run("subject requests close 2")
        .failed(1, "no open request 2");
    let listed = shop.run("subject requests --json").succeeded();
    let is_open: Vec<bool> = listed
        .objects()
        .iter()
        .map(|request| request["closed"].is_null())
        .collect();
    assert_eq!(is_open, [false, false, true]);
    assert!(!has_canary(listed.stdout));
}
