//! The sum of a tenant changes with its export, and stays while only others write.

mod engines;
pub(super) mod random;

use owners::{
    map::Map,
    subset::{ForeignRows, Request},
    tenant::{Division, changes::Sums},
};
use snapshot::progress::Progress;
use tables::database::Database;

pub(super) const IDS: [&str; 3] = ["1", "2", "3"];

/// Organisations 1 to 3 in one table with Ann, Bob and Cy. Bob is a member of two.
pub(super) const FORGE: &str = "CREATE TABLE orgs (id int PRIMARY KEY, type int NOT NULL, phone text);
    INSERT INTO orgs VALUES (1, 1, ''), (2, 1, ''), (3, 1, ''), (4, 0, ''), (5, 0, ''), (6, 0, '');
    CREATE TABLE members (id int PRIMARY KEY, org_id int NOT NULL, uid int NOT NULL REFERENCES orgs, ended text);
    INSERT INTO members VALUES (1, 1, 4, NULL), (2, 1, 5, NULL), (3, 2, 5, NULL);
    CREATE TABLE emails (id int PRIMARY KEY, uid int NOT NULL REFERENCES orgs);
    CREATE TABLE repos (id int PRIMARY KEY, owner_id int NOT NULL); INSERT INTO repos VALUES (1, 1);
    CREATE TABLE docs (id int PRIMARY KEY, readers json); INSERT INTO docs VALUES (1, '[1]');";
pub(super) const FORGE_MAP: &str = "tenant = 'orgs.id'\n[owners]
    orgs = { column = 'id', when = { type = 1 }, members = 'members.uid', members-when = { ended = 'NULL' } }
    members = { column = 'org_id' }
    emails = { via = 'uid' }
    repos = { column = 'owner_id' }
    docs = { column = 'readers', path = '$' }";
/// Changes of [`FORGE`], each with the tenants that it concerns.
pub(super) const FORGE_CHANGES: &[(&str, &str)] = &[
    ("UPDATE orgs SET phone = 'new' WHERE id = 4", "1"),
    ("UPDATE orgs SET phone = 'new' WHERE id = 6", ""),
    ("INSERT INTO emails VALUES (1, 4)", "1"),
    ("INSERT INTO repos VALUES (2, 4)", ""),
    ("UPDATE repos SET owner_id = 3 WHERE id = 2", "3"),
    ("UPDATE members SET ended = 'May' WHERE id = 3", "1 2"),
    ("INSERT INTO members VALUES (4, 3, 6, NULL)", "3"),
    ("INSERT INTO emails VALUES (2, 6)", "3"),
    ("UPDATE orgs SET type = 1 WHERE id = 6", "3"),
    ("UPDATE docs SET readers = '[2]'", "1 2"),
];

/// Database, with a way to change it.
struct Application<'a> {
    url: String,
    execute: Box<dyn FnMut(&str) + 'a>,
}

impl Application<'_> {
    fn sqlite() -> Self {
        let file = tempfile::NamedTempFile::new().expect("succeeds");
        Self {
            url: format!("sqlite:{}", file.path().display()),
            execute: Box::new(move |sql| {
                let sql = format!("PRAGMA foreign_keys = OFF; PRAGMA synchronous = OFF; {sql}");
                rusqlite::Connection::open(file.path())
                    .expect("opens")
                    .execute_batch(&sql)
                    .expect("runs");
            }),
        }
    }

    fn execute(&mut self, sql: &str) {
        (self.execute)(sql);
    }

    fn open(&self) -> Box<dyn Database> {
        connectors::open_database(self.url.as_ref()).expect("opens")
    }

    fn sums(&self, map: &str, each: &str, ids: &[&str]) -> Vec<u128> {
        self.next_sums(&Sums::default(), map, each, ids).values
    }

    /// Also checks that a full pass, which knows no earlier sums, finds the same, and the same rows as a pass without versions.
    fn next_sums(&self, last: &Sums, map: &str, each: &str, ids: &[&str]) -> Sums {
        let ids = Vec::from_iter(ids.iter().map(|&id| id.to_owned()));
        let request = request(map, ForeignRows::Unspecified);
        let each = each.parse().expect("parses");
        let progress = &Progress::default();
        let mut database = self.open();
        let sums = last
            .next(&mut *database, &request, &each, &ids, progress)
            .expect("succeeds");
        let content = |division: Division<'_>| {
            division
                .select(0, progress)
                .and_then(|mut source| source.content_digest(&[0; 32]))
                .ok()
        };
        let plain = content(
            Division::read(
                Box::new(&mut *database),
                request.clone(),
                &each,
                &ids,
                progress,
            )
            .expect("succeeds"),
        );
        let (of_pass, division) =
            Sums::with_division(database, &request, &each, &ids, progress).expect("succeeds");
        assert_eq!(sums.values, of_pass.values);
        assert_eq!(content(division), plain);
        sums
    }

    /// Runs each change, and compares the tenants whose sums differ with the expected ones.
    fn check(&mut self, map: &str, each: &str, ids: &[&str], changes: &[(&str, &str)]) {
        let mut before = self.next_sums(&Sums::default(), map, each, ids);
        let mut found = Vec::new();
        for &(sql, expected) in changes {
            self.execute(sql);
            let after = self.next_sums(&before, map, each, ids);
            let changed = (0..ids.len()).filter(|&at| before.values[at] != after.values[at]);
            let changed = Vec::from_iter(changed.map(|at| ids[at])).join(" ");
            if changed != expected {
                found.push(format!("{sql}: [{changed}] instead of [{expected}]"));
            }
            before = after;
        }
        assert!(found.is_empty(), "{found:#?}");
    }
}

pub(super) fn request(map: &str, foreign_rows: ForeignRows) -> Request {
    let mut map = Map::parse(map, "map.toml".as_ref()).expect("parses");
    map.is_lenient = true;
    Request {
        map,
        foreign_rows,
        ..Request::default()
    }
}

#[test]
fn values_in_the_conditions_of_a_map_change_the_sums() {
    let mut application = Application::sqlite();
    application.execute(FORGE);
    application.check(FORGE_MAP, "orgs.id", &IDS, FORGE_CHANGES);
}

#[test]
fn only_the_tenants_that_get_a_change_have_new_sums() {
    let mut application = Application::sqlite();
    application.execute(
        "CREATE TABLE orgs (id INTEGER PRIMARY KEY, hits INT); INSERT INTO orgs VALUES (1, 0), (2, 0), (3, 0);
         CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT, seen TEXT, logins INT NOT NULL CHECK (logins >= 0));
         INSERT INTO users VALUES (1, 'Ann', NULL, 0), (2, 'Bob', NULL, 0), (9, 'Support', NULL, 0);
         CREATE TABLE members (id INTEGER PRIMARY KEY, org_id INT REFERENCES orgs, user_id INT REFERENCES users, visits INT);
         INSERT INTO members VALUES (1, 1, 1, 0), (2, 2, 2, 0), (3, 1, 9, 0), (4, 2, 9, 0), (5, 3, 9, 0);
         CREATE TABLE boards (id INTEGER PRIMARY KEY AUTOINCREMENT, org_id INT REFERENCES orgs, author INT REFERENCES users, title TEXT);
         INSERT INTO boards VALUES (1, 1, 1, ''), (2, 2, 2, ''), (3, NULL, 1, '');
         CREATE TABLE cards (id INTEGER PRIMARY KEY, board_id INT REFERENCES boards); INSERT INTO cards VALUES (1, 1), (2, 2);
         CREATE TABLE countries (name TEXT); CREATE TABLE jobs (org_id INT REFERENCES orgs)",
    );
    let map = "tenant = 'orgs.id'\n[owners]
        orgs = { column = 'id' }
        users = { owner = 'person', columns = ['name'], members = 'members.user_id' }
        members = { column = 'org_id' }
        boards = { column = 'org_id', missing = 'built-in' }
        cards = { via = 'board_id' }
        countries = 'everybody'
        jobs = 'operator'";
    let changes = [
        ("INSERT INTO jobs VALUES (1)", ""),
        ("INSERT INTO orgs VALUES (4, 0)", ""),
        ("UPDATE users SET seen = 'now', logins = 1 WHERE id = 9", ""),
        (
            "UPDATE users SET seen = 'now', logins = 1 WHERE id = 1",
            "1",
        ),
        ("UPDATE users SET name = 'Help' WHERE id = 9", "1 2 3"),
        ("UPDATE members SET visits = 1 WHERE id = 4", "2"),
        ("UPDATE orgs SET hits = 1 WHERE id = 3", "3"),
        ("INSERT INTO members VALUES (6, 4, 2, 0)", "2"),
        ("INSERT INTO boards (org_id) VALUES (3)", "3"),
        ("UPDATE boards SET org_id = 3 WHERE id = 1", "1 3"),
        ("DELETE FROM cards WHERE id = 1", "3"),
        ("UPDATE boards SET title = 'Welcome' WHERE id = 3", "1 2 3"),
        ("INSERT INTO countries VALUES ('Peru'), ('Peru')", "1 2 3"),
        ("ALTER TABLE cards ADD due TEXT", "1 2 3"),
    ];
    application.check(map, "orgs.id", &IDS, &changes);
    assert_eq!(
        application.sums(map, "orgs.id", &["2"])[0],
        application.sums(map, "orgs.id", &IDS)[1]
    );
}

#[test]
fn sums_are_reused_only_for_the_same_rows_tenants_and_map() {
    let mut application = Application::sqlite();
    application.execute(
        "CREATE TABLE orgs (id INTEGER PRIMARY KEY); INSERT INTO orgs VALUES (1), (2), (3);
         CREATE TABLE notes (org_id INT REFERENCES orgs, body TEXT)",
    );
    let mut marked = application.next_sums(&Sums::default(), "", "orgs.id", &IDS);
    marked.values.fill(0);
    let is_reused = |application: &Application<'_>, map: &str, ids: [&str; 3]| {
        let request = request(map, ForeignRows::Unspecified);
        let each = "orgs.id".parse().expect("parses");
        let next = marked.next(
            &mut *application.open(),
            &request,
            &each,
            &ids.map(str::to_owned),
            &Progress::default(),
        );
        next.expect("succeeds").values == marked.values
    };
    assert!(is_reused(&application, "", IDS));
    assert!(!is_reused(&application, "", ["2", "1", "3"]));
    assert!(!is_reused(&application, "secret = ['notes.body']", IDS));
    application.execute("INSERT INTO notes VALUES (1, '')");
    assert!(!is_reused(&application, "", IDS));
}
