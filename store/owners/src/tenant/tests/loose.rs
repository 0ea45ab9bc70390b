//! Drafts for schemas without foreign keys. Each text begins with its owner.

use snapshot::progress::Progress;

use super::{outcome, sample::Sample};
use crate::{
    map::Map,
    subset::{ForeignRows, Request},
    tenant::draft,
};

/// Organisations 2 and 4 share their table with persons. Person 3 is a member of both, and repository 3 is her own.
const FORGE: &str = "
    CREATE TABLE user (id INTEGER PRIMARY KEY, name TEXT, passwd TEXT, login_type INT, type INT, location TEXT);
    INSERT INTO user VALUES (1, 'admin', 'other', 0, 0, 'other'), (2, 'own', '', 0, 1, 'own town'), (3, 'Ann', 'other', 1, 0, 'other'),
        (4, 'other', '', 0, 1, 'other'), (5, 'other', 'other', 1, 0, 'other');
    ALTER TABLE user ADD lower_name TEXT; UPDATE user SET lower_name = lower(name);
    CREATE TABLE org_user (id INTEGER PRIMARY KEY, uid INT, org_id INT, deleted_at TEXT);
    INSERT INTO org_user VALUES (1, 3, 2, NULL), (2, 3, 4, NULL), (3, 5, 4, NULL);
    CREATE TABLE access_token (id INTEGER PRIMARY KEY, uid INT, name TEXT, trusted_client INT DEFAULT 1);
    INSERT INTO access_token VALUES (1, 1, 'other', 1), (2, 3, 'other', 1), (3, 5, 'other', 1);
    CREATE TABLE repository (id INTEGER PRIMARY KEY, owner_id INT, name TEXT);
    INSERT INTO repository VALUES (1, 4, 'other'), (2, 2, 'own repository'), (3, 3, 'other');
    CREATE TABLE issue (id INTEGER PRIMARY KEY, milestone_id INT, repo_id INT, title TEXT);
    INSERT INTO issue VALUES (1, 0, 2, 'own issue'), (2, 1, 1, 'other'), (3, 0, 3, 'other');
    CREATE TABLE milestone (id INTEGER PRIMARY KEY, repo_id INT, title TEXT);
    INSERT INTO milestone VALUES (1, 1, 'other'), (2, 2, 'own milestone');
    CREATE TABLE comment (id INTEGER PRIMARY KEY, label_id INT, issue_id INT, body TEXT);
    INSERT INTO comment VALUES (1, 0, 1, 'own comment'), (2, 3, 2, 'other'), (3, 0, 3, 'other');
    CREATE TABLE label (id INTEGER PRIMARY KEY, repo_id INT, org_id INT, name TEXT);
    INSERT INTO label VALUES (1, 0, 2, 'own label'), (2, 2, 0, 'own tag'), (3, 1, 0, 'other'), (4, 3, 0, 'other'), (5, 0, 0, 'other');
    CREATE TABLE branch (repo_id INT); INSERT INTO branch VALUES (1), (2), (3);
    CREATE TABLE release (repo_id INT); INSERT INTO release VALUES (1), (2);
    CREATE TABLE repo_unit (repo_id INT); INSERT INTO repo_unit VALUES (1), (2), (3);
    CREATE TABLE star (uid INT, repo_id INT, note TEXT); INSERT INTO star VALUES (3, 2, 'other')";

const REPOSITORIES: &str = "
    CREATE TABLE orgs (id INTEGER PRIMARY KEY); INSERT INTO orgs VALUES (1), (2);
    CREATE TABLE repository (id INTEGER PRIMARY KEY, org_id INT); INSERT INTO repository VALUES (1, 1), (2, 2), (3, 2);
    CREATE TABLE issue (repo_id INT, title TEXT); INSERT INTO issue VALUES (1, 'own issue'), (2, 'other'), (3, 'other')";

/// Returns the unedited draft, and the rows that it gives to a tenant.
fn deliver(sql: &str, tenant: &str) -> (String, String) {
    let mut sample = Sample::new(sql.to_owned(), String::new());
    let progress = Progress::default();
    let drafted = draft(sample.open(), Request::default(), None, &[], &progress).unwrap();
    assert_eq!(drafted.cautions, [""; 0], "{}", drafted.text);

    sample.map = drafted.text;
    let mut request = sample.request(None, ForeignRows::Refuse);
    request.tenant = Some(tenant.parse().unwrap());
    let (tables, _) = outcome(sample.select(&request, u64::MAX)).unwrap();
    let rows: String = tables.into_iter().flatten().map(|row| row.0).collect();
    assert!(!rows.contains("other"), "{rows}\n{}", sample.map);
    (sample.map, rows)
}

#[test]
fn organisation_among_persons_gets_its_rows_and_none_of_theirs() {
    let (map, rows) = deliver(FORGE, "user.id=2");

    for own in [
        "town",
        "repository",
        "issue",
        "milestone",
        "comment",
        "label",
        "tag",
    ] {
        assert!(rows.contains(&format!("own {own}")), "{own}: {rows}\n{map}");
    }
    assert!(rows.contains("Ann") && rows.contains("ann"), "{rows}");
    assert!(map.contains("when = { type = 1 }"), "{map}");
    assert!(!map.contains("access_token.trusted_client"), "{map}");
    assert!(
        map.contains("members-when = { deleted_at = \"NULL\" }"),
        "{map}"
    );
}

#[test]
fn values_choose_among_the_tables_that_a_name_abbreviates() {
    let reports = "CREATE TABLE reports (id INTEGER PRIMARY KEY, org_id INT); INSERT INTO reports VALUES (1, 2)";
    let (map, rows) = deliver(&format!("{REPOSITORIES}; {reports}"), "orgs.id=1");

    assert!(rows.contains("own issue"), "{map}");
}

#[test]
fn abbreviation_that_fits_two_tables_is_a_question() {
    let reports = "CREATE TABLE reports (id INTEGER PRIMARY KEY, org_id INT); INSERT INTO reports VALUES (1, 2), (2, 1), (3, 1)";
    let (map, rows) = deliver(&format!("{REPOSITORIES}; {reports}"), "orgs.id=1");

    assert!(!rows.contains("own issue"), "{map}");
    assert!(map.contains("issue: repo_id can refer to "), "{map}");
}

#[test]
fn abbreviation_with_a_few_small_numbers_is_a_question() {
    let more = "INSERT INTO repository VALUES (4, 1), (5, 1), (6, 1), (7, 1)";
    let (map, _) = deliver(&format!("{REPOSITORIES}; {more}"), "orgs.id=1");

    assert!(
        map.contains("issue: repo_id can refer to repository."),
        "{map}"
    );
}

#[test]
fn list_of_tenants_is_a_question() {
    let flags =
        "CREATE TABLE flags (org_ids JSON, note TEXT); INSERT INTO flags VALUES ('[1]', 'other')";
    let (map, _) = deliver(&format!("{REPOSITORIES}; {flags}"), "orgs.id=1");

    assert!(
        map.contains("#       flags = { column = \"org_ids\" }"),
        "{map}"
    );
}

#[test]
fn secret_that_the_application_has_copied_from_a_template_stays_behind() {
    let hooks = "CREATE TABLE hook (id INTEGER PRIMARY KEY, org_id INT NOT NULL, secret TEXT); INSERT INTO hook VALUES (1, 1, 'other'), (2, 2, 'other');
        CREATE TABLE hook_task (hook_id INT NOT NULL REFERENCES hook, request TEXT); INSERT INTO hook_task VALUES (1, 'other');
        CREATE TABLE relay (org_id INT, url TEXT, secret TEXT); INSERT INTO relay VALUES (NULL, 'other', 'other'), (1, 'other', 'other too'), (2, '', '');
        CREATE TABLE mirror (org_id INT NOT NULL, secret TEXT); INSERT INTO mirror VALUES (1, 'own secret'), (2, 'other')";
    let (map, rows) = deliver(&format!("{REPOSITORIES}; {hooks}"), "orgs.id=1");

    assert!(rows.contains("own secret"), "{map}");
}

#[test]
fn map_with_too_many_lines_is_refused() {
    let lines = (0..=50_000).map(|number| format!("t{number} = 'operator'\n"));
    let text = format!("[owners]\n{}", String::from_iter(lines));
    let error = Map::parse(&text, "map.toml".as_ref()).unwrap_err();

    assert!(error.to_string().contains("more than 50000"), "{error}");
}
