use souverain_tests::program::Sandbox;

use super::{on_copy, service};
use crate::privacy::run;

const USERS: &str = "CREATE TABLE users (id int PRIMARY KEY, login text UNIQUE, is_staff boolean, token text, note text);
    CREATE UNIQUE INDEX by_token ON users (token) WHERE token <> '';
    INSERT INTO users VALUES (1, 'administrator', true, '', 'ask the administrator'), (2, 'marlowe', false, '', ''),
        (3, 'quimby', NULL, 'opensesame', 'x'), (4, 'vexmoor', false, 'swordfish', NULL);
    CREATE TABLE settings (key text, value text, owner int REFERENCES users (id));
    INSERT INTO settings VALUES ('api_key', 'sk_live_abcdef', 1), ('theme', 'midnight', 2), ('sender', 'desk', 3), (NULL, 'other', 4)";
const RULES: &str = r#"[tables.users]
id = "permute"
login = { rule = "hash", unless = { is_staff = true } }
is_staff = "keep"
token = { rule = "hash", when = "is_staff = 'f' OR login LIKE 'q%'" }
note = { rule = "replace", value = "-", keep-empty = true, unless = { id = 1 } }
[tables.settings]
key = "keep"
value = { rule = "null", when = { key = ["api_key", "smtp_password"] }, otherwise = { rule = "command", run = ["tr", "a-z", "A-Z"], identifier = false, when = "key = 'sender'" } }
owner = { rule = "null", when = { key = "theme" } }
"#;
const QUERY: &str = "SELECT key, value, CASE WHEN length(login) = 32 THEN 'hash' ELSE login END, length(token), note
    FROM settings LEFT JOIN users ON id = owner ORDER BY value NULLS FIRST, key NULLS LAST";
const EXPECTED: &str = "api_key||administrator|0|ask the administrator\n||||\nsender|DESK|hash|32|-\ntheme|midnight|||\n";

#[test]
fn conditions_select_the_same_rows_in_both_engines() {
    assert_eq!(on_copy(&service(USERS), RULES, QUERY), EXPECTED);
    let sandbox = Sandbox::new();
    sandbox.sqlite("a.db", USERS);
    sandbox.write("rules.toml", RULES);
    let made = run(&sandbox, "anonymize sqlite:a.db --rules rules.toml --tag a").succeeded();
    let unmatched: Vec<&str> = made.stderr.matches("no row has ").collect();
    let misspelt = "no row has \"smtp_password\" in settings.key";
    assert!(
        unmatched.len() == 1 && made.stderr.contains(misspelt),
        "{}",
        made.stderr
    );
    run(&sandbox, "import a --into sqlite:b.db").succeeded();
    assert_eq!(sandbox.sqlite("b.db", QUERY), EXPECTED);
}

#[test]
fn refuses_conditions_that_would_leak_or_break_the_copy() {
    let service = service(USERS);
    service.ok("export DB --tag all");
    for (line, code, message) in [
        (
            "id = { rule = 'permute', when = 'id > 1' }",
            2,
            "all its rows need the same rule",
        ),
        (
            "owner = { rule = 'hash', when = 'owner > 1' }",
            2,
            "holds the same key",
        ),
        (
            "note = { rule = 'null', when = \"login = 'quimby\" }",
            2,
            "a quote or a comment has no end",
        ),
        (
            "note = { rule = 'null', when = \"login < 'M'\" }",
            1,
            "only the server knows the order",
        ),
        (
            "note = { rule = 'drop', when = 'id > 1' }",
            2,
            "only on all rows",
        ),
        (
            "note = { rule = 'null', when = { is_staff = 'no' } }",
            2,
            "does not fit its type",
        ),
        (
            "note = { rule = 'null', when = { name = 1 } }",
            2,
            "no column \"name\"",
        ),
        ("note = { rule = 'null', when = {} }", 2, "`when` must be"),
        (
            "note = { rule = 'null', otherwise = 'keep' }",
            2,
            "needs `when`",
        ),
        (
            "note = { rule = 'null', unless = 'id IN (SELECT 1)' }",
            2,
            "contains a query",
        ),
        (
            "login = { rule = 'partial', when = 'id > 1' }",
            2,
            "unique key",
        ),
        (
            "login = { rule = 'replace', value = 'quimby', when = { id = 2 } }",
            1,
            "unique key (login)",
        ),
        (
            "token = { rule = 'replace', value = 'a', when = 'id < 3' }",
            1,
            "unique key by_token",
        ),
        // The note of the spared row names a masked login.
        ("login = 'hash'", 3, "users.note: 1 of users.login"),
    ] {
        let start = &line[..line.find('=').expect("a key") + 1];
        let lines = RULES
            .lines()
            .map(|old| if old.starts_with(start) { line } else { old });
        let rules = lines.collect::<Vec<_>>().join("\n");
        service.anonymize(&rules, "all").failed(code, message);
    }
}

#[test]
fn finds_a_duplicate_in_another_batch() {
    let service = service(
        "CREATE TABLE t (a text UNIQUE); INSERT INTO t SELECT lpad(g::text, 900, 'a') FROM generate_series(1, 1000) g UNION ALL SELECT 'last'",
    );
    let rules = "tables.t.a = { rule = 'replace', value = 'last', when = \"a LIKE '%a1'\" }";
    service.anonymize(rules, "DB").failed(1, "unique key (a)");
}
