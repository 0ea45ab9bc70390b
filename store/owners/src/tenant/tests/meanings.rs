//! Lines that say what the values of a schema mean. Each test compares all ways to select.

use protocol::manifest::OmissionKind;
use snapshot::progress::Progress;

use super::{outcome, owners::values, sample::Sample};
use crate::{
    subset::{ForeignRows, Request},
    tenant::{Division, TenantSource},
};

/// Organisations 1 and 2, with Ann in the first, Bob in both, and Cy in none.
const FORGE: &str = "
    CREATE TABLE user (id INTEGER PRIMARY KEY, type INT NOT NULL, name TEXT, phone TEXT);
    INSERT INTO user VALUES (1, 1, 'acme', 'p1'), (2, 1, 'birch', 'p2'), (3, 0, 'ann', 'p3'), (4, 0, 'bob', 'p4'), (5, 0, 'cy', 'p5');
    CREATE TABLE member (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL, uid INT NOT NULL, ended TEXT);
    INSERT INTO member VALUES (1, 1, 3, NULL), (2, 1, 4, NULL), (3, 2, 4, 'May');
    CREATE TABLE email (id INTEGER PRIMARY KEY, uid INT NOT NULL);
    INSERT INTO email SELECT id, id FROM user;
    CREATE TABLE repo (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL, fork_id INT);
    INSERT INTO repo VALUES (1, 1, 3), (2, 2, NULL), (3, 3, NULL), (5, 5, NULL);
    CREATE TABLE issue (id INTEGER PRIMARY KEY, repo_id INT NOT NULL, poster INT REFERENCES user);
    INSERT INTO issue VALUES (1, 1, 5), (2, 2, 3), (3, 3, 3), (4, 1, 2)";

const TENANTS: &str = "
    CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1), (2);
    CREATE TABLE projects (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants);
    INSERT INTO projects VALUES (11, 1), (12, 2);";

fn forge(keys: &str) -> Sample {
    let map = format!(
        "tenant = 'user.id'
        [owners]
        user = {{ column = 'id', when = {{ type = 1 }}, columns = ['name']{keys} }}
        member = {{ column = 'tenant_id' }}
        email = {{ via = 'uid' }}
        repo = {{ column = 'tenant_id' }}
        issue = {{ via = 'repo_id' }}
        [links]
        'member.uid' = 'user.id'
        'email.uid' = 'user.id'
        'repo.fork_id' = 'repo.id'
        'issue.repo_id' = 'repo.id'"
    );
    Sample::new(FORGE.to_owned(), map)
}

fn with_tenants(sql: &str, lines: &str) -> Sample {
    let map = format!(
        "tenant = 'tenants.id'\n[owners]\ntenants = {{ column = 'id' }}\nprojects = {{ column = 'tenant_id' }}\n{lines}"
    );
    Sample::new(format!("{TENANTS} {sql}"), map)
}

fn round(sample: &Sample) -> Division<'_> {
    let mut request = Request {
        reads_all: true,
        ..sample.request(None, ForeignRows::Unspecified)
    };
    request.map.is_lenient = true;
    let each = "tenant_id".parse().unwrap();
    let ids = ["1", "2", "3"].map(str::to_owned);
    Division::read(sample.open(), request, &each, &ids, &Progress::default()).unwrap()
}

/// Returns the values that tenant 1 gets in some columns, after checking that all ways select the same rows.
fn delivered<const N: usize>(sample: &Sample, columns: [&str; N]) -> [String; N] {
    let request = sample.request(Some("1"), ForeignRows::Unspecified);
    let whole = outcome(sample.select(&request, u64::MAX));
    let division = round(sample);
    let part = sample.divide_some(&["1", "2"], &[0], ForeignRows::Unspecified);
    let part = part.unwrap();
    assert_eq!(outcome(sample.select(&request, 0)), whole);
    assert_eq!(outcome(division.select(0, &Progress::default())), whole);
    assert_eq!(outcome(part.select(0, &Progress::default())), whole);

    let mut source = sample.select(&request, u64::MAX).unwrap();
    columns.map(|name| listed(&mut source, name))
}

fn listed(source: &mut TenantSource<'_>, name: &str) -> String {
    let (table, column) = name.split_once('.').unwrap();
    let found: Vec<String> = values(source, table, column).into_iter().collect();
    found.join(" ")
}

fn warnings(sample: &Sample) -> String {
    let all = round(sample).warnings();
    all.iter().map(ToString::to_string).collect()
}

#[test]
fn other_rows_in_the_table_of_tenants_are_persons() {
    let columns = ["user.name", "user.phone", "email.id", "repo.id", "issue.id"];
    for (keys, expected) in [
        ("", ["acme ann bob cy", "p1", "1", "1", "1 4"]),
        (
            ", members = 'member.uid'",
            ["acme ann bob cy", "p1 p3", "1 3", "1", "1 4"],
        ),
        (
            ", members = 'member.uid', members-when = { ended = 'NULL' }",
            ["acme ann bob cy", "p1 p3 p4", "1 3 4", "1", "1 4"],
        ),
        (
            ", members = 'member.uid', members-when = { id = [2, 3], ended = 'NULL' }",
            ["acme ann bob cy", "p1 p4", "1 4", "1", "1 4"],
        ),
    ] {
        let sample = forge(keys);
        assert_eq!(delivered(&sample, columns), expected, "{keys}");
        assert_eq!(warnings(&sample), "", "{keys}");
    }
}

#[test]
fn person_is_no_tenant_and_her_rows_are_personal() {
    let sample = forge(", members = 'member.uid'");
    let division = round(&sample);
    let request = sample.request(Some("3"), ForeignRows::Unspecified);
    for source in [
        division.select(2, &Progress::default()),
        sample.select(&request, 0),
    ] {
        assert!(outcome(source).unwrap_err().contains("no row has"));
    }

    let counts = division.owner_counts().iter();
    let personal: Vec<_> = counts
        .filter_map(|one| Some((&*one.table, *one.rows.get("personal")?)))
        .collect();
    assert_eq!(
        personal,
        [("email", 1), ("issue", 1), ("repo", 2), ("user", 1)]
    );
    assert!(division.strays().is_empty());
}

#[test]
fn each_tenant_in_json_gets_the_row() {
    let sample = with_tenants(
        r#"CREATE TABLE docs (id INTEGER PRIMARY KEY, meta TEXT);
        INSERT INTO docs VALUES (1, '{"for": 1}'), (2, '{"for": [2, "1"]}'), (3, '{"for": [2], "by": 1}'), (4, '{"for": {"x": 1}}');
        CREATE TABLE pages (id INTEGER PRIMARY KEY, doc INT REFERENCES docs); INSERT INTO pages SELECT id, id FROM docs"#,
        "docs = { column = 'meta', path = '$.for', missing = 'operator' }\npages = { via = 'doc' }",
    );
    assert_eq!(delivered(&sample, ["docs.id", "pages.id"]), ["1 2", "1 2"]);
}

#[test]
fn malformed_json_stops_no_round() {
    let sample = with_tenants(
        "CREATE TABLE docs (id INTEGER PRIMARY KEY, meta TEXT); INSERT INTO docs VALUES (1, '[1]'), (2, '[1')",
        "docs = { column = 'meta', path = '$' }",
    );
    let division = round(&sample);
    let mut source = division.select(0, &Progress::default()).unwrap();
    assert_eq!(listed(&mut source, "docs.id"), "1");
    assert!(warnings(&sample).contains("rows of docs that are left out"));
}

#[test]
fn generated_key_out_of_json_can_decide_on_the_owner() {
    let sql = r#"CREATE TABLE events (id INTEGER PRIMARY KEY, payload TEXT,
            project_id INT AS (json_extract(payload, '$.project')) REFERENCES projects, org INT AS (payload ->> 'org'));
        INSERT INTO events VALUES (1, '{"project": 11, "org": 2}'), (2, '{"project": 12, "org": 1}')"#;
    for (line, expected) in [("via = 'project_id'", "1"), ("column = 'org'", "2")] {
        let sample = with_tenants(sql, &format!("events = {{ {line} }}"));
        assert_eq!(delivered(&sample, ["events.id"]), [expected]);
    }
}

#[test]
fn other_generated_key_stops_nothing() {
    let sample = with_tenants(
        "CREATE TABLE events (id INTEGER PRIMARY KEY, tenant_id INT, project_id INT AS (id + 10) REFERENCES projects);
        INSERT INTO events VALUES (1, 1), (2, 2)",
        "events = { column = 'tenant_id' }",
    );
    assert_eq!(delivered(&sample, ["events.id"]), ["1"]);
}

#[test]
fn ended_membership_counts_for_no_tenant() {
    let sample = with_tenants(
        "CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT, phone TEXT);
        INSERT INTO users VALUES (1, 'ann', 'left'), (2, 'bob', 'came');
        CREATE TABLE members (tenant_id INT REFERENCES tenants, user_id INT REFERENCES users, active BOOLEAN);
        INSERT INTO members VALUES (1, 1, 0), (2, 2, 0), (1, 2, 1)",
        "members = { column = 'tenant_id' }
        users = { owner = 'person', columns = ['email'], members = 'members.user_id', members-when = { active = true } }",
    );
    assert_eq!(
        delivered(&sample, ["users.email", "users.phone"]),
        ["ann bob", "came"]
    );
}

#[test]
fn line_that_matches_no_row_is_an_open_decision() {
    let sql = "CREATE TABLE docs (id INTEGER PRIMARY KEY, size INT, gone INT, meta TEXT);
        INSERT INTO docs VALUES (1, 70, 9, '{\"a\": 1}'), (2, 80, 9, '{\"a\": 2}')";
    for (line, is_open) in [
        ("column = 'size'", true),
        ("column = 'meta', path = '$.b'", true),
        ("column = 'meta', path = '$.a'", false),
        ("column = 'size', missing = 'orphaned'", false),
        ("column = 'gone'", false),
    ] {
        let said = warnings(&with_tenants(sql, &format!("docs = {{ {line} }}")));
        assert_eq!(said.contains("has the key of no tenant"), is_open, "{line}");
    }

    let sample = forge(", members = 'member.uid', members-when = { ended = 'null' }");
    assert!(warnings(&sample).contains("no row of member has the values of `members-when`"));
}

#[test]
fn table_without_a_placeholder_waits_with_the_tables_that_need_it() {
    let mut sample = with_tenants(
        "CREATE TABLE cards (id INTEGER PRIMARY KEY, tenant_id INT, code INT NOT NULL CHECK (code % 97 = 41 + id * id));
        INSERT INTO cards VALUES (2, 1, 142);
        CREATE TABLE charges (id INTEGER PRIMARY KEY, card INT NOT NULL REFERENCES cards); INSERT INTO charges VALUES (1, 2);
        CREATE TABLE notes (id INTEGER PRIMARY KEY, tenant_id INT, card INT REFERENCES cards); INSERT INTO notes VALUES (1, 1, 2)",
        "cards = { column = 'tenant_id' }\ncharges = { via = 'card' }\nnotes = { column = 'tenant_id' }",
    );
    sample.map.insert_str(0, "withhold = ['cards.code']\n");
    let division = round(&sample);
    let mut source = division.select(0, &Progress::default()).unwrap();
    let columns = [
        "cards.id",
        "charges.id",
        "notes.id",
        "notes.card",
        "projects.id",
    ];
    assert_eq!(
        columns.map(|name| listed(&mut source, name)),
        ["", "", "1", "", "11"]
    );

    let omissions = source.omissions().iter();
    let waiting: Vec<_> = omissions
        .filter(|one| one.kind == OmissionKind::Undecided)
        .map(|one| &*one.name)
        .collect();
    assert_eq!(waiting, ["cards", "charges"]);
    assert!(source.warnings()[0].contains("cannot withhold cards.code"));
}
