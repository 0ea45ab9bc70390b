use std::{collections::BTreeSet, fs};

use souverain_tests::{
    child,
    program::{Sandbox, tree},
};

use super::{RULES, SERVER, Service, run};

/// Facts that masking must not change: each kind of reference, and the distances between the dates of a person.
const RELATIONS: &str = "WITH ages AS (SELECT o.id, user_id, (placed AT TIME ZONE 'UTC')::date - born AS days FROM orders o JOIN users u ON u.id = user_id)
    SELECT m.id, days FROM messages m JOIN ages a ON about_id = CASE about_type WHEN 'User' THEN user_id ELSE a.id END
    UNION ALL SELECT f.id, days FROM files f JOIN ages USING (user_id)
    UNION ALL SELECT 0, days FROM events JOIN ages ON ages.id = (payload->'orders'->>1)::int
    UNION ALL SELECT 0, count(*) FROM paying ORDER BY 1, 2";

fn assert_has_no_person(url: &str) {
    let dumped = SERVER.tool("pg_dump").arg(url).output().expect("runs");
    assert!(dumped.status.success(), "{dumped:?}");
    let dump = String::from_utf8(dumped.stdout).expect("UTF-8");
    assert!(dump.contains("@example.org"), "{dump}");
    for original in ["corp.test", "Realname", "12 34 56", "Acme", "370400"] {
        assert!(!dump.contains(original), "{original}: {dump}");
    }
}

#[test]
fn copy_keeps_all_relations_and_shares_no_block_or_key_with_the_original() {
    let service = Service::new();
    service.ok("export DB --tag all");
    let copies = ["DB --tag live", "all --tag stored"]
        .map(|source| service.restore(service.anonymize(RULES, source)));
    let users = "SELECT * FROM users ORDER BY id";
    assert_eq!(
        SERVER.psql(&copies[0], users),
        SERVER.psql(&copies[1], users)
    );
    for copy in &copies {
        assert_has_no_person(copy);
        assert_eq!(SERVER.psql(copy, RELATIONS), service.sql(RELATIONS));
        let next = "SELECT nextval('users_id_seq') > (SELECT max(id) FROM users), nextval('orders_id_seq') > (SELECT max(id) FROM orders), enum_first(NULL::plan), body FROM messages LIMIT 1";
        assert_eq!(
            SERVER.psql(copy, next),
            "t|t|label_1|Hello\t***,\nwrite to ***\n"
        );
    }
    let mut seen = BTreeSet::new();
    for tag in ["all", "live", "stored"] {
        service.ok(&format!("get {tag} {tag}.d"));
        let folder = service.sandbox.path(&format!("{tag}.d"));
        let script = "age -d -i ../home/identity.txt capsule.age | tee key | grep ^AGE; age -d -i key manifest.age | zstd -d | grep -o '\"key\":\"[0-9a-f]*'";
        let keys = child::command("sh")
            .args(["-c", script])
            .current_dir(&folder)
            .output()
            .expect("runs")
            .stdout;
        let keys: Vec<String> = String::from_utf8_lossy(&keys)
            .lines()
            .map(str::to_owned)
            .collect();
        assert_eq!(keys.len(), 2);
        assert!(
            tree(&folder.join("s"))
                .into_values()
                .chain(keys)
                .all(|item| item == "directory" || seen.insert(item))
        );
    }
}

#[test]
fn draft_masks_the_service_and_a_new_column_stops_the_next_run() {
    let service = Service::new();
    let rules = service.ok("anonymize DB --draft --map map.toml");
    let made = service.anonymize(&rules, "DB");
    assert!(
        !made.stderr.contains("Warning") && !rules.contains("corp.test"),
        "{rules}{made:?}"
    );
    assert_has_no_person(&service.restore(made));
    service.sql("ALTER TABLE users ADD nickname text");
    service
        .anonymize(&rules, "DB")
        .failed(2, "users.nickname has no rule");
}

#[test]
fn selections_stay_referentially_closed() {
    let service = Service::new();
    service.ok("export DB --tag all");
    let counts = "SELECT (SELECT count(*) FROM users), (SELECT count(*) FROM orders), (SELECT count(*) FROM invoices)";
    for (arguments, expected) in [
        ("DB --tenant tenant_id=2", "10|30|3\n"),
        // The managers of user 7, and the owners of all tenants, come without their orders.
        ("DB --where users=id=7", "5|3|1\n"),
        ("all --where users=email~'^person7@'", "5|3|1\n"),
        (
            "all --tenant tenant_id=2 --where orders=total<6",
            "10|2|2\n",
        ),
    ] {
        assert_eq!(
            SERVER.psql(
                &service.restore(service.anonymize(RULES, arguments)),
                counts
            ),
            expected,
            "{arguments}"
        );
    }
}

#[test]
fn refuses_rules_that_do_not_fit() {
    let service = Service::new();
    service.ok("export DB --tag all");
    service.sandbox.write("status.csv", "sent;sent;*\n");
    for (old, new, code, message) in [
        ("phone =", "fone = 'keep'", 2, "no column \"fone\""),
        (
            "phone =",
            "phone = 'keep'\nphone = 'null'",
            2,
            "phone appears twice",
        ),
        (
            "phone =",
            "phone = 'keep'\nPhone = 'null'",
            2,
            "has two rules",
        ),
        (
            "phone =",
            "phone = 'hash'",
            2,
            "32 characters, but the column takes 20",
        ),
        (
            "phone =",
            "phone = { rule = 'hash', length = 9 }",
            2,
            "violates the CHECK constraint users_phone_check",
        ),
        (
            "email =",
            "email = 'hash'",
            2,
            "violates the CHECK constraint address_check",
        ),
        (
            "email =",
            "email = { rule = 'replace', value = 'a@b' }",
            2,
            "unique key",
        ),
        ("full_name =", "full_name = 'null'", 2, "refuses NULL"),
        ("full_name =", "full_name = 'drop'", 2, "generated column"),
        ("born =", "born = 'hash'", 2, "does not fit the type date"),
        (
            "countries.",
            "countries.code = 'shuffle'",
            2,
            "deterministic and unique",
        ),
        (
            "status =",
            "status = 'keep'\nuser_id = 'keep'",
            2,
            "holds the same key",
        ),
        ("comments", "", 2, "the comments"),
        ("large-objects", "", 2, "the large objects"),
        ("defaults", "", 2, "the default of tenants.plan"),
        ("enums", "", 2, "the labels of the type plan"),
        (
            "total =",
            "total = { rule = 'noise', amount = 900 }",
            1,
            "violates the CHECK constraint orders_total_check",
        ),
        (
            "status =",
            "status = { rule = 'generalize', hierarchy = 'status.csv', level = 1 }",
            1,
            "no line for the value",
        ),
        (
            "phone =",
            "phone = { rule = 'json', other = 'keep' }",
            1,
            "not valid JSON",
        ),
        (
            "settings =",
            "settings = { rule = 'json', paths.'$.theme' = 'keep' }",
            1,
            "$.backup[*] has no rule",
        ),
        (
            "phone =",
            "phone = { rule = 'command', run = ['sed', 's/$/ and more/'] }",
            1,
            "26 characters, but the column takes 20",
        ),
        (
            "phone =",
            "phone = { rule = 'command', run = ['sed', '1d'] }",
            1,
            "read 30 lines, and wrote 29",
        ),
        (
            "email =",
            "email = { rule = 'command', run = ['sed', 's/.*/a@b/'], unique = true }",
            1,
            "not as `unique`",
        ),
    ] {
        let rules: Vec<&str> = RULES
            .lines()
            .map(|line| if line.starts_with(old) { new } else { line })
            .collect();
        let failed = service
            .anonymize(&rules.join("\n"), "all")
            .failed(code, message);
        assert!(
            !failed.stderr.contains("corp.test") && !failed.stderr.contains("+33"),
            "{failed:?}"
        );
    }
    assert_eq!(service.sandbox.snapshot_cids().len(), 1);
    let kept = service
        .anonymize(
            &RULES.replace("phone = \"permute\"", "phone = 'keep'"),
            "all",
        )
        .succeeded();
    kept.assert_stderr_has("Warning: the rules keep users.phone");
    let unchecked = format!(
        "drop-constraints = ['users_phone_check']\n{}",
        RULES.replace("phone = \"permute\"", "phone = 'drop'")
    );
    service.restore(service.anonymize(&unchecked, "all"));
}

#[test]
fn changes_during_the_run_do_not_reach_the_copy() {
    let service = Service::new();
    let changes = "-c 'SET lock_timeout = 100' -c 'ALTER TABLE users ADD secret text' -c 'CREATE TABLE later AS SELECT email FROM users' -c 'DELETE FROM messages'";
    service.sandbox.write(
        "change.sh",
        format!("psql -X {} {changes} >&2; tr a-z b-za", service.url),
    );
    let made = service.anonymize(
        &RULES.replace(r#""tr", "a-z", "b-za""#, "'sh', 'change.sh'"),
        "DB",
    );
    assert!(
        made.stderr.contains("lock timeout") && made.stderr.contains("DELETE 30"),
        "{made:?}"
    );
    assert_eq!(
        SERVER.psql(
            &service.restore(made),
            "SELECT count(*), to_regclass('later') FROM messages"
        ),
        "30|\n"
    );
}

#[test]
fn pseudonyms_depend_on_the_domain_but_not_on_the_engine() {
    let (sandbox, url) = (Sandbox::new(), super::new_database());
    let sql = "CREATE TABLE t (id int PRIMARY KEY, email text); INSERT INTO t VALUES (123456, 'ann@corp.test')";
    SERVER.psql(&url, sql);
    sandbox.sqlite("t.db", &sql.replace("int", "INTEGER"));
    sandbox.write("t.csv", "id,email\n123456,ann@corp.test\n");
    sandbox.write(
        "rules.toml",
        "tables.t = { id = 'permute', email = { rule = 'fake', kind = 'email' } }",
    );
    let ok = |command: &str| run(&sandbox, command).succeeded().stdout;
    let rows = |arguments: &str| {
        ok(&format!(
            "dump {} t --format csv",
            ok(&format!("anonymize --rules rules.toml {arguments}"))
        ))
    };
    let first = rows(&url);
    ok("anonymize csv:t.csv --rules rules.toml --domain dry --dry-run");
    ok("pseudonyms destroy default --dry-run");
    run(&sandbox, "pseudonyms destroy default").failed(1, "--yes");
    assert_eq!([&rows("sqlite:t.db"), &rows("csv:t.csv")], [&first; 2]);
    let mut different = BTreeSet::from([
        first,
        rows("csv:t.csv --domain b"),
        rows("csv:t.csv --ephemeral"),
        rows("csv:t.csv --ephemeral"),
    ]);
    ok("pseudonyms destroy default --yes");
    assert_eq!(ok("pseudonyms list"), "b\n");
    different.insert(rows("csv:t.csv"));
    assert_eq!(different.len(), 5);
    let log = ok("log show --details --json");
    let hash = blake3::hash(&fs::read(sandbox.path("rules.toml")).expect("reads")).to_string();
    for text in [
        "\"erase\"",
        "\"anonymize\"",
        &hash,
        "\"default\"",
        "\"t 1\"",
        "found none of 1 identifiers",
    ] {
        assert!(log.contains(text), "{text}: {log}");
    }
}

#[test]
fn sqlite_copy_loses_suppressed_rows_dropped_columns_and_its_full_text_index() {
    let sandbox = Sandbox::new();
    sandbox.sqlite("a.db", "CREATE TABLE people (login TEXT COLLATE NOCASE PRIMARY KEY, -- such as Annabel
            age INT, boss TEXT REFERENCES people, pin TEXT DEFAULT 'x', note TEXT) STRICT;
        CREATE INDEX notes ON people (note);
        CREATE TABLE visits (id INTEGER PRIMARY KEY AUTOINCREMENT, who TEXT NOT NULL REFERENCES people);
        CREATE VIRTUAL TABLE search USING fts5 (login);
        CREATE TRIGGER indexing AFTER INSERT ON people BEGIN INSERT INTO search VALUES (new.login); END;
        INSERT INTO people (login, age, boss) VALUES ('Annabel', 31, 'oldest'), ('b', 32, 'ANNABEL'), ('c', 41, NULL), ('d', 42, NULL), ('oldest', 99, NULL);
        INSERT INTO visits (who) SELECT upper(login) FROM people; ANALYZE");
    sandbox.write(
        "age.csv",
        "31;30s;*\n32;30s;*\n41;40s;*\n42;40s;*\n99;90s;*\n",
    );
    sandbox.write("rules.toml", "comments = 'drop'\ndefaults.'people.pin' = 'drop'\ntables.visits.id = 'keep'
        tables.people = { login = 'hash', age = { rule = 'generalize', hierarchy = 'age.csv' }, pin = 'drop', note = 'drop' }
        anonymity.people = { quasi-identifiers = ['age'], k = 2, suppression = 0.2 }");
    let command = "anonymize sqlite:a.db --rules rules.toml";
    run(&sandbox, command).failed(2, "virtual table search");
    let made = run(&sandbox, &format!("{command} --exclude-table search")).succeeded();
    sandbox.ok(&["import", made.stdout.trim(), "--into", "b.db"]);
    let checks = "PRAGMA foreign_key_check; PRAGMA integrity_check; SELECT age, count(*), count(boss) FROM people JOIN visits ON login = who GROUP BY 1";
    assert_eq!(sandbox.sqlite("b.db", checks), "ok\n30s|2|1\n40s|2|0\n");
    let dump = sandbox.sqlite("b.db", ".dump").to_lowercase();
    assert!(
        ["annabel", "search", "note"]
            .iter()
            .all(|word| !dump.contains(word)),
        "{dump}"
    );
}

#[test]
fn refuses_rules_that_would_break_computed_values() {
    let service = Service {
        sandbox: Sandbox::new(),
        url: super::new_database(),
    };
    service.sandbox.write("map.toml", "");
    service.sql("CREATE EXTENSION citext;
        CREATE TABLE t (a text, b text, c text, d int, e text, f numeric(3, 1), g citext CHECK (g LIKE '%@%'), h json, i text CHECK (i LIKE '+33%'),
            number int GENERATED ALWAYS AS (a::int) STORED, short varchar(8) GENERATED ALWAYS AS (lower(b)) STORED);
        CREATE INDEX by_c ON t ((c::int)); CREATE UNIQUE INDEX by_d ON t ((d / 2));
        CREATE MATERIALIZED VIEW v AS SELECT e FROM t; CREATE UNIQUE INDEX by_e ON v (e);
        INSERT INTO t VALUES (1, 1, 1, 1, 1, 1, 'a@b', json_build_object('ann@corp.test', 1), '+331')");
    let rules = "[tables.t]\na = 'hash'\nb = 'hash'\nc = 'hash'\nd = 'permute'\ne = 'partial'\nf = { rule = 'replace', value = 0.01 }
        g = { rule = 'fake', kind = 'email' }\nh = { rule = 'json', other = 'null' }\ni = { rule = 'permute', first = 3 }";
    service
        .anonymize(rules, "DB")
        .failed(2, "the rules have 6 problems");
    let rules = format!(
        "drop-constraints = ['t.number', 't.short', 'by_c', 'by_d', 'by_e']\n{}",
        rules.replace("0.01", "0.1")
    );
    service.anonymize(&rules, "DB").failed(3, "t.h: 1 of t.h");
    let made = service.anonymize(&rules.replace("'null'", "'keep'"), "DB");
    made.assert_stderr_has("e-mail addresses that stay in t.h: 1");
    service.restore(made);
}

#[test]
fn error_of_a_condition_shows_no_value() {
    let refused = Service::new()
        .anonymize(RULES, "DB --where users=email::int>0")
        .failed(1, "SQLSTATE 22P02");
    assert!(!refused.stderr.contains(".test"), "{refused:?}");
}

#[test]
fn killed_run_lists_no_snapshot_and_gets_a_log_entry() {
    let sandbox = Sandbox::new();
    sandbox.sqlite("a.db", "CREATE TABLE t (a); INSERT INTO t VALUES ('value')");
    sandbox.write(
        "rules.toml",
        "tables.t.a = { rule = 'command', run = ['sh', '-c', 'kill -9 $PPID'] }",
    );
    let mut killed = sandbox.command(&["anonymize", "sqlite:a.db", "--rules", "rules.toml"]);
    assert_eq!(killed.status().expect("starts").code(), None);
    assert!(sandbox.snapshot_cids().is_empty());
    sandbox.ok(&["export", "sqlite:a.db"]);
    let log = sandbox.ok(&["log", "show"]);
    assert!(
        log.lines()
            .any(|line| line.contains("anonymize") && line.contains("failed")),
        "{log}"
    );
}
