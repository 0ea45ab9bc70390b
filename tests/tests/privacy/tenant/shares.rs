//! Shares of some tenants, as a round finds them by indexes, and the digests of their content.

use std::sync::atomic::Ordering;

use ::owners::{
    map::Map,
    subset::Request,
    tenant::{Division, EachTenant, TenantSource},
};
use snapshot::progress::Progress;
use tables::database::Database;

use super::{Sandbox, with_database};

const IDS: [&str; 4] = ["1", "2", "3", "4"];

/// Each kind of owner. `jobs` makes the database large enough for lookups, and the schema names tenant 2.
const SQL: &str = r#"
    CREATE TABLE orgs (id INTEGER PRIMARY KEY, api_token TEXT NOT NULL UNIQUE);
    CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT, pin INT NOT NULL UNIQUE, reset_token TEXT NOT NULL, settings TEXT);
    CREATE TABLE members (id INTEGER PRIMARY KEY, org_id INT NOT NULL REFERENCES orgs, user_id INT NOT NULL REFERENCES users);
    CREATE TABLE roles (id INTEGER PRIMARY KEY, org_id INT REFERENCES orgs);
    CREATE TABLE places (id INTEGER PRIMARY KEY);
    CREATE TABLE projects (id INTEGER PRIMARY KEY, org_id INT REFERENCES orgs, place_id INT REFERENCES places, body TEXT);
    CREATE TABLE tasks (id INTEGER PRIMARY KEY, project_id INT REFERENCES projects, parent_id INT REFERENCES tasks,
        user_id INT REFERENCES users, role_id INT NOT NULL REFERENCES roles);
    CREATE TABLE deals (id INTEGER PRIMARY KEY, seller INT REFERENCES projects, buyer INT REFERENCES projects);
    CREATE TABLE notes (id INTEGER PRIMARY KEY, about_id INT, about_type TEXT);
    CREATE TABLE plans (id INTEGER PRIMARY KEY);
    CREATE INDEX of_second ON projects (place_id) WHERE org_id = 2;
    INSERT INTO orgs VALUES (1, 'a'), (2, 'b'), (3, 'c'), (4, 'd'), (5, 'e'), (9, 'f');
    INSERT INTO users SELECT id, 'Ann', id, 'secret', '{"theme": 1, "password": "x"}' FROM orgs;
    INSERT INTO members SELECT id, id, id FROM orgs UNION ALL SELECT 6, 2, 1;
    INSERT INTO roles SELECT id, id FROM orgs UNION ALL SELECT 6, NULL;
    INSERT INTO places SELECT id FROM orgs;
    INSERT INTO projects SELECT id, id, id, '' FROM orgs;
    INSERT INTO tasks SELECT id, id, NULL, id, id FROM orgs;
    INSERT INTO deals SELECT id, id, id FROM orgs;
    INSERT INTO notes SELECT id, id, iif(id % 2, 'Task', 'Project') FROM orgs;
    CREATE TABLE jobs AS SELECT zeroblob(9000000) AS body"#;

const MAP: &str = r#"
tenant = "orgs.id"
withhold = ["orgs.api_token"]
secret = ["users.pin"]
[owners]
orgs = { column = "id" }
users = { owner = "person", members = "members.user_id", columns = ["name", "reset_token", "settings"] }
members = { column = "org_id" }
roles = { column = "org_id", missing = "built-in" }
places = { part-of = "projects.place_id" }
projects = { column = "org_id" }
tasks = { via = ["project_id", "parent_id"] }
deals = { via = ["seller", "buyer"], joint = true }
notes = { via = "about_id" }
plans = "everybody"
jobs = "operator"
[links]
"notes.about_id" = { type = "about_type", types = { Task = "tasks.id", Project = "projects.id" } }"#;

pub(super) struct Application {
    pub(super) url: String,
    pub(super) each: &'static str,
    pub(super) map: &'static str,
}

impl Application {
    /// Asserts that the tenants at some positions get the same by indexes as from all rows.
    pub(super) fn assert_indexes_agree(&self, wanted: &[usize]) {
        let progress = Progress::default();
        let whole = self.divide(None, &progress);
        let mut part = self.divide(Some(wanted), &progress);
        assert!(whole.is_whole() && !part.is_whole());
        part.assume_ownerless(&whole.ownerless_tables());
        for &position in wanted {
            let [expected, found] = [&whole, &part].map(|division| {
                let mut source = division.select(position, &progress).expect("selects");
                let digest = source.content_digest(&[0; 32]).expect("reads");
                (
                    source.tables(),
                    source.omissions().to_vec(),
                    source.warnings(),
                    digest,
                )
            });
            assert_eq!(found, expected, "tenant {}", IDS[position]);
        }
    }

    fn in_sqlite(sandbox: &Sandbox) -> Self {
        Self {
            url: format!("sqlite:{}", sandbox.path("a.db").display()),
            each: "orgs.id",
            map: MAP,
        }
    }

    fn open(&self) -> (Box<dyn Database>, Request, EachTenant) {
        let request = Request {
            map: Map::parse(self.map, "map.toml".as_ref()).expect("parses"),
            ..Request::default()
        };
        let database = connectors::open_database(self.url.as_ref()).expect("opens");
        (database, request, self.each.parse().expect("parses"))
    }

    fn divide(&self, wanted: Option<&[usize]>, progress: &Progress) -> Division<'static> {
        let (database, request, each) = self.open();
        let ids = IDS.map(str::to_owned);
        match wanted {
            Some(wanted) => Division::read_some(
                database,
                request,
                &each,
                &ids,
                wanted,
                &owners::tenant::BrokenKeys::default(),
                progress,
            ),
            None => Division::read(database, request, &each, &ids, progress),
        }
        .expect("divides")
    }

    fn digests(&self) -> [[u8; 32]; 4] {
        let progress = Progress::default();
        let division = self.divide(None, &progress);
        std::array::from_fn(|position| {
            let mut source = division.select(position, &progress).expect("selects");
            source.content_digest(&[0; 32]).expect("reads")
        })
    }
}

#[test]
fn indexes_give_the_same_shares_while_rows_move_between_tenants() {
    let sandbox = with_database(SQL);
    let application = Application::in_sqlite(&sandbox);
    let columns = [
        ("members", "org_id"),
        ("members", "user_id"),
        ("roles", "org_id"),
        ("projects", "org_id"),
        ("projects", "place_id"),
        ("tasks", "project_id"),
        ("tasks", "parent_id"),
        ("tasks", "user_id"),
        ("tasks", "role_id"),
        ("deals", "buyer"),
        ("notes", "about_id"),
    ];
    // The lengths of these cycles have no common divisor. No row has the key 7.
    let values = ["3", "NULL", "1", "7", "5", "2", "4"];
    for step in 0..44 {
        let (table, column) = columns[step % columns.len()];
        let value = values[step % values.len()];
        let id = step % 5 + 1;
        sandbox.sqlite("a.db", &format!("PRAGMA foreign_keys = OFF; UPDATE OR IGNORE {table} SET {column} = {value} WHERE id = {id}"));
        application.assert_indexes_agree(&[step % 4, step % 3]);
    }
}

#[test]
fn rows_of_other_tenants_are_not_read() {
    let sandbox = with_database(SQL);
    sandbox.sqlite(
        "a.db",
        "UPDATE projects SET body = hex(zeroblob(50000)) WHERE id = 4",
    );
    let application = Application::in_sqlite(&sandbox);
    for (wanted, is_large) in [(&[][..], false), (&[0, 1, 2][..], false), (&[3][..], true)] {
        let progress = Progress::default();
        application.divide(Some(wanted), &progress);
        assert_eq!(
            progress.bytes_read.load(Ordering::Relaxed) > 100_000,
            is_large
        );
    }
}

#[test]
fn tenant_that_the_schema_names_does_not_share_its_schema_with_others() {
    let sandbox = with_database(SQL);
    let application = Application::in_sqlite(&sandbox);
    let progress = Progress::default();
    for order in [[0, 1, 2], [1, 0, 2]] {
        let division = application.divide(None, &progress);
        for position in order {
            let (database, request, each) = application.open();
            let alone =
                TenantSource::select(database, each.request(request, IDS[position]), &progress);
            let mut divided = division.select(position, &progress).expect("selects");
            assert_eq!(
                divided.cautions().concat().contains("of_second"),
                position != 1
            );
            assert_eq!(
                divided.content_digest(&[0; 32]).expect("reads"),
                alone
                    .expect("selects")
                    .content_digest(&[0; 32])
                    .expect("reads")
            );
        }
    }
}

#[test]
fn digest_changes_only_with_the_data_that_a_tenant_gets() {
    let sandbox = with_database(SQL);
    let application = Application::in_sqlite(&sandbox);
    let mut before = application.digests();
    for (sql, expected) in [
        ("UPDATE orgs SET api_token = api_token || 'new'", ""),
        (
            "UPDATE users SET pin = 77, reset_token = 'new', settings = replace(settings, 'x', 'y') WHERE id = 1",
            "",
        ),
        ("INSERT INTO projects (id) VALUES (20)", ""),
        (
            "UPDATE users SET settings = replace(settings, '1', '2') WHERE id = 1",
            "12",
        ),
        ("UPDATE users SET reset_token = 'new' WHERE id = 2", "2"),
        ("UPDATE projects SET body = NULL WHERE id = 3", "3"),
        ("DELETE FROM notes WHERE id = 4", "4"),
        ("UPDATE deals SET buyer = 4 WHERE id = 3", "34"),
        ("INSERT INTO plans VALUES (1)", "1234"),
        ("CREATE INDEX by_name ON users (name)", "1234"),
    ] {
        sandbox.sqlite("a.db", sql);
        let after = application.digests();
        let changed = (0..IDS.len()).filter(|&at| before[at] != after[at]);
        assert_eq!(
            String::from_iter(changed.map(|at| IDS[at])),
            expected,
            "{sql}"
        );
        before = after;
    }
}

#[test]
fn digest_ignores_the_order_of_rows_but_not_their_number() {
    let service = super::Service::new();
    service.sql("CREATE TABLE tags (tenant_id int REFERENCES tenants, name text); INSERT INTO tags VALUES (2, 'a'), (2, 'b')");
    let digest = || {
        let request = Request {
            map: Map::parse(&service.sandbox.read("map.toml"), "map.toml".as_ref())
                .expect("parses"),
            tenant: "tenant_id=2".parse().ok(),
            ..Request::default()
        };
        let database = connectors::open_database(service.url.as_ref()).expect("opens");
        let source = TenantSource::select(database, request, &Progress::default());
        source
            .expect("selects")
            .content_digest(&[0; 32])
            .expect("reads")
    };
    let before = digest();
    service.sql("UPDATE tags SET name = name WHERE name = 'a'; SELECT nextval(oid) FROM pg_class WHERE relkind = 'S'");
    assert_eq!(digest(), before);
    service.sql("INSERT INTO tags VALUES (2, 'a'), (2, 'a')");
    assert_ne!(digest(), before);
}
