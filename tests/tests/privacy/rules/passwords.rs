use souverain_tests::{program::Sandbox, python};

use super::{SERVER, service};
use crate::privacy::run;

const PASSWORD: &str = "pässword of the copy";
const RULE: &str = "rule = 'password', file = 'password.txt'";

#[test]
fn real_libraries_accept_the_new_password_in_each_format() {
    let packages = python::install(&[
        "passlib==1.9.6",
        "django==5.2.20",
        "werkzeug==3.1.9",
        "bcrypt==5.1.0",
        "argon2-cffi==25.1.0",
    ]);
    let sandbox = Sandbox::new();
    let python = |step| {
        python::run(
            &packages,
            &sandbox.path(""),
            include_str!("passwords.py"),
            &[step],
        )
    };
    assert_eq!(python("fill"), "");
    sandbox.write("rules/password.txt", format!("\u{feff}{PASSWORD}\r\n"));
    sandbox.write(
        "rules/rules.toml",
        format!("tables.users.password = {{ {RULE} }}"),
    );
    run(
        &sandbox,
        "anonymize sqlite:a.db --rules rules/rules.toml --tag a",
    )
    .succeeded();
    run(&sandbox, "import a --into sqlite:b.db").succeeded();
    assert_eq!(python("verify"), "24\n");
}

#[test]
fn locked_accounts_stay_locked_and_nothing_shows_the_password() {
    let service = service(&format!(
        "CREATE EXTENSION pgcrypto; CREATE TABLE t (id int, hash varchar(60), bytes bytea, unset text, same text);
        INSERT INTO t SELECT id, old, convert_to(old, 'UTF8'), NULL, md5('{PASSWORD}') FROM (SELECT id,
            CASE id WHEN 4 THEN NULL WHEN 5 THEN '' WHEN 6 THEN '!' || md5('old') ELSE crypt('old', gen_salt('bf', 4)) END AS old
            FROM generate_series(1, 6) id) given"
    ));
    let rules = format!(
        "comments = 'drop'\n[tables.t]\nid = 'keep'\nhash = {{ {RULE}, unless = {{ id = 3 }} }}\nbytes = {{ {RULE}, unless = 'id = 3' }}
        unset = {{ {RULE}, format = 'sha1', when = {{ id = 1 }} }}\nsame = {{ {RULE} }}"
    );
    service
        .anonymize(&rules, "DB")
        .failed(2, "password.txt is not a file");
    for (content, message) in [
        ("\n", "has no password"),
        ("one\ntwo", "more than one line"),
    ] {
        service.sandbox.write("password.txt", content);
        service.anonymize(&rules, "DB").failed(2, message);
    }
    let report = |name: &str| service.sandbox.read(name);
    service.sandbox.write("password.txt", "another");
    service
        .anonymize(&rules, "DB --report other.json")
        .succeeded();
    service.sandbox.write("password.txt", PASSWORD);
    let made = service.anonymize(&rules, "DB --report report.json");
    assert!(!format!("{made:?}{}", report("report.json")).contains(PASSWORD));
    let [other, own] = ["other.json", "report.json"].map(|name| {
        serde_json::from_str::<serde_json::Value>(&report(name)).expect("JSON")["rules"].clone()
    });
    assert!(own.is_string() && own == other);
    let query = format!(
        "SELECT CASE WHEN length(hash) < 60 THEN hash WHEN hash = crypt('{PASSWORD}', hash) THEN 'new' WHEN hash = crypt('old', hash) THEN 'old' ELSE 'null' END,
            convert_from(bytes, 'UTF8') = hash, unset = encode(digest('{PASSWORD}', 'sha1'), 'hex') FROM t ORDER BY id;
        SELECT count(DISTINCT hash) FROM t WHERE id < 3"
    );
    let found = SERVER.psql(&service.restore(made), &query);
    assert_eq!(found, "new|t|t\nnew|t|\nold|t|\nnull||\n|t|\n!|t|\n1\n");
    service.sql("UPDATE t SET hash = 'swordfish' WHERE id = 2");
    let refused = service
        .anonymize(&rules, "DB")
        .failed(1, "not a password hash in a known format");
    assert!(!refused.stderr.contains("swordfish") && !refused.stderr.contains(PASSWORD));
}
