//! Maps with `[owners]`: what leaves, what a migration changes, and what returns.

use souverain_tests::program::{CommandOutput, Sandbox};

use super::{answer, export, query, run, with_database};
use crate::engines::Engine;

/// Each text that tenant 1 must not get begins with `other`. Bob is a member of both tenants.
const LEDGER: &str = "
    CREATE TABLE relays (id INT PRIMARY KEY, config VARCHAR(40) NOT NULL); INSERT INTO relays VALUES (1, 'other relay');
    CREATE TABLE orgs (id INT PRIMARY KEY, fraud_score VARCHAR(40), relay_id INT NOT NULL, FOREIGN KEY (relay_id) REFERENCES relays (id));
    INSERT INTO orgs VALUES (1, 'other score', 1), (2, 'other score', 1);
    CREATE TABLE users (id INT PRIMARY KEY, name VARCHAR(40), motto VARCHAR(40) NOT NULL UNIQUE, born DATE NOT NULL, api_token VARCHAR(40) NOT NULL);
    INSERT INTO users VALUES (1, 'ann', 'motto of ann', '1984-05-06', 'other 1'), (2, 'bob', 'other motto', '1984-05-06', 'other 2'), (3, 'other', 'other', '1984-05-06', 'other 3');
    CREATE TABLE members (org_id INT, user_id INT, PRIMARY KEY (org_id, user_id)); INSERT INTO members VALUES (1, 1), (1, 2), (2, 2), (2, 3);
    CREATE TABLE checks (user_id INT PRIMARY KEY, passport VARCHAR(40)); INSERT INTO checks VALUES (1, 'other passport');
    CREATE TABLE roles (id INT PRIMARY KEY, org_id INT, name VARCHAR(40)); INSERT INTO roles VALUES (1, NULL, 'built in'), (2, 1, 'own'), (3, 2, 'other');
    CREATE TABLE sites (id CHAR(36) PRIMARY KEY, org_id INT, user_id INT, name VARCHAR(40));
    INSERT INTO sites VALUES ('3f2b8c1e-7a54-4d09-9b1c-52e6a0d4f871', 1, NULL, 'own'), ('c94d07aa-12e3-4f6b-8d20-7b3e9f5c1a46', NULL, 1, 'other site');
    CREATE TABLE shares (entity CHAR(36) NOT NULL, name VARCHAR(40)); INSERT INTO shares SELECT id, name FROM sites;
    CREATE TABLE payments (id INT PRIMARY KEY, name VARCHAR(40)); INSERT INTO payments VALUES (1, 'own'), (2, 'other');
    CREATE TABLE trades (id INT PRIMARY KEY, name VARCHAR(40)); INSERT INTO trades VALUES (1, 'other'), (2, 'own');
    CREATE TABLE entries (id INT PRIMARY KEY, org_id INT NOT NULL, entryable_type VARCHAR(40), entryable_id INT, approved_role_id INT);
    INSERT INTO entries VALUES (1, 1, 'Payment', 1, 2), (2, 2, 'Payment', 2, 3), (3, 2, 'Trade', 1, 3), (4, 1, 'Trade', 2, 2);";

const MAPPED: &str = "--tenant orgs.id=1 --map map.toml";

fn drafted() -> Sandbox {
    let sandbox = with_database(LEDGER);
    sandbox.write("map.toml", export(&sandbox, "--draft").succeeded().stdout);
    sandbox
}

fn import(sandbox: &Sandbox, snapshot: &CommandOutput, mode: &str) -> CommandOutput {
    run(
        sandbox,
        &format!(
            "import {} --into sqlite:a.db {MAPPED} {mode}",
            snapshot.stdout.trim()
        ),
    )
}

#[test]
fn draft_withholds_all_of_others_and_two_answers_complete_the_copy_in_each_engine() {
    for engine in Engine::ALL {
        let sandbox = Sandbox::new();
        let prefix = if engine == Engine::Sqlite {
            "sqlite:"
        } else {
            ""
        };
        let url = format!("{prefix}{}", engine.create(&sandbox, LEDGER).url);
        let copy = || {
            let made = run(&sandbox, &format!("export {url} {MAPPED}")).succeeded();
            assert!(!made.stderr.contains("Warning"), "{made:?}");
            let copy = engine.create(&sandbox, "");
            sandbox.ok(&[
                "import",
                made.stdout.trim(),
                "--into",
                &format!("{prefix}{}", copy.url),
            ]);
            let dump = copy.dump();
            assert!(!dump.contains("other") && dump.contains("bob"), "{dump}");
            for table in ["roles", "sites", "shares", "payments", "trades"] {
                assert_eq!(
                    copy.query(&format!("SELECT name FROM {table} WHERE name = 'own'"))
                        .trim(),
                    "own",
                    "{table}"
                );
            }
            ["built in", "motto of ann", "1984"].map(|text| dump.matches(text).count())
        };
        sandbox.write("map.toml", sandbox.ok(&["export", &url, "--draft"]));
        assert_eq!(copy(), [0; 3]);
        answer(&sandbox, "roles");
        answer(&sandbox, "users");
        assert_eq!(copy(), [1; 3]);
    }
}

#[test]
fn dry_run_counts_by_owner_and_warns_only_of_unexplained_rows() {
    let sandbox = drafted();
    sandbox.sqlite("a.db", "INSERT INTO shares VALUES ('gone', 'other')");
    let made = export(&sandbox, &format!("{MAPPED} --dry-run --json")).incomplete();
    let printed = made.stdout + &made.stderr;
    for counts in [
        r#"{"personal":1,"tenant":1,"unexplained":1}"#,
        r#"{"operator":1,"other-tenants":1,"tenant":1}"#,
        r#"{"personal":1}"#,
    ] {
        assert!(printed.contains(counts), "{printed}");
    }
    assert_eq!(printed.matches(r#""unowned-rows""#).count(), 1, "{printed}");
}

#[test]
fn put_back_returns_parts_and_leaves_withheld_columns() {
    let sandbox = drafted();
    answer(&sandbox, "users");
    // Only the whole snapshot has the changed values of a member of several tenants, which stay.
    for (snapshot, option, code) in [
        (export(&sandbox, MAPPED), "", 0),
        (export(&sandbox, "--tag all"), " --accept-row", 4),
    ] {
        sandbox.sqlite(
            "a.db",
            "UPDATE orgs SET fraud_score = 'new'; UPDATE users SET api_token = 'new'",
        );
        let wanted = sandbox.sqlite(
            "a.db",
            "SELECT * FROM orgs, users, trades, entries ORDER BY 1, 4, 9, 11",
        );
        sandbox.sqlite("a.db", "DELETE FROM entries WHERE org_id = 1; DELETE FROM trades WHERE id = 2; DELETE FROM members WHERE org_id = 1; UPDATE users SET motto = 'x' WHERE id = 1");
        import(&sandbox, &snapshot, &format!("--put-back{option}"))
            .exited(code, "stay as they are");
        assert_eq!(
            sandbox.sqlite(
                "a.db",
                "SELECT * FROM orgs, users, trades, entries ORDER BY 1, 4, 9, 11"
            ),
            wanted
        );
    }
}

#[test]
fn new_ids_follow_the_links_and_stop_at_an_undecided_key() {
    let sandbox = drafted();
    sandbox.sqlite("a.db", "ALTER TABLE entries ADD source_id INT DEFAULT 1");
    let all = export(&sandbox, "--tag all");
    import(&sandbox, &all, "--new-ids").failed(1, "entries.source_id");
    sandbox.write(
        "map.toml",
        (sandbox.read("map.toml")).replace("[links]", "[links]\n'entries.source_id' = 'none'"),
    );
    import(&sandbox, &all, "--new-ids").succeeded();
    let moved = "SELECT r.org_id, t.id, t.name FROM entries e, roles r, trades t
        WHERE e.org_id = 3 AND r.id = approved_role_id AND entryable_type = 'Trade' AND t.id = entryable_id";
    assert_eq!(sandbox.sqlite("a.db", moved).trim(), "3|3|own");
}

#[test]
fn link_to_another_tenant_is_treated_as_its_line_says() {
    let sandbox = with_database(
        "CREATE TABLE orgs (id INT PRIMARY KEY, name TEXT); INSERT INTO orgs VALUES (1, 'a'), (2, 'b');
        CREATE TABLE deals (id INT PRIMARY KEY, org_id INT, partner INT REFERENCES orgs); INSERT INTO deals VALUES (7, 1, 2)",
    );
    let with = |foreign: &str| {
        let lines = "tenant = 'orgs.id'\nowners = { orgs.column = 'id', deals.column = 'org_id' }";
        sandbox.write(
            "map.toml",
            format!("{lines}\nlinks.'deals.partner'.foreign = '{foreign}'"),
        );
        export(&sandbox, MAPPED)
    };
    for (foreign, rows) in [
        ("unlink", "1|a 7|1|"),
        ("key", "1|a 2| 7|1|2"),
        ("include", "1|a 2|b 7|1|2"),
        ("omit", "1|a"),
    ] {
        let made = with(foreign);
        import(&sandbox, &made, "--put-back").complete_unless(&["put-back-incomplete"]);
        let all = "SELECT * FROM orgs; SELECT * FROM deals";
        assert_eq!(sandbox.sqlite("a.db", all).trim(), "1|a\n2|b\n7|1|2");
        assert_eq!(query(&sandbox, made, all), rows);
    }
    with("refuse").failed(1, "deals id=7 refers to orgs id=2");
}

#[test]
fn migration_stops_no_round_and_discloses_nothing_under_a_new_name() {
    let old_form = "exclude = ['notes']\nwithhold = ['orgs.score']";
    for map in [
        old_form,
        "tenant = 'orgs.id'\nwithhold = ['orgs.score']\nowners = { orgs.column = 'id', notes = 'operator' }",
    ] {
        let sandbox = with_database(
            "CREATE TABLE orgs (id INT PRIMARY KEY, name TEXT, score TEXT); INSERT INTO orgs VALUES (1, 'a', 'other');
            CREATE TABLE notes (org_id INT NOT NULL REFERENCES orgs, body TEXT); INSERT INTO notes VALUES (1, 'other')",
        );
        sandbox.write("map.toml", map);
        std::fs::create_dir(sandbox.path("tenants")).expect("creates");
        let identity = sandbox.read("home/identity.txt");
        let key = identity
            .split_whitespace()
            .find(|word| word.starts_with("age1"))
            .expect("a key");
        run(
            &sandbox,
            &format!("tenant add a --tenants tenants --id 1 --to {key}"),
        )
        .succeeded();
        run(
            &sandbox,
            "plan add p sqlite:a.db --each-tenant orgs.id --tenants tenants --map map.toml",
        )
        .succeeded();
        if map != old_form {
            sandbox.write("map.toml", "");
            run(&sandbox, "run p").failed(1, "is empty");
            sandbox.write("map.toml", map);
        }
        let steps = [
            (
                "ALTER TABLE notes RENAME TO memos; ALTER TABLE orgs RENAME score TO grade;",
                1,
            ),
            ("", 1),
            ("DROP TABLE memos; ALTER TABLE orgs DROP grade;", 0),
        ];
        run(&sandbox, "run p").succeeded();
        sandbox.write(
            "map.toml",
            if map == old_form {
                "# The map"
            } else {
                "tenant = 'orgs.id'"
            },
        );
        let cause = if map == old_form {
            "notes no owner"
        } else {
            "is empty"
        };
        run(&sandbox, "run p").exited(1, cause);
        for wrong in ["teams.score", "notes.score"] {
            sandbox.write("map.toml", map.replace("orgs.score", wrong));
            // The stored translation still withholds the column.
            assert_eq!(run(&sandbox, "run p").code, Some((map != old_form).into()));
            let stale = run(
                &sandbox,
                "--home tenants/a dump latest orgs -i home/identity.txt",
            )
            .succeeded();
            assert!(!stale.stdout.contains("other"), "{stale:?}");
        }
        sandbox.write("map.toml", map);
        for (night, (migration, code)) in steps.into_iter().enumerate() {
            sandbox.sqlite(
                "a.db",
                &format!("{migration} UPDATE orgs SET name = 'night {night}'"),
            );
            let ran = run(&sandbox, "run p");
            assert_eq!(ran.code, Some(code), "{ran:?}");
            run(
                &sandbox,
                &format!(
                    "--home tenants/a import latest -i home/identity.txt --into sqlite:{night}.db"
                ),
            )
            .succeeded();
            let copy = sandbox.sqlite(&format!("{night}.db"), ".dump");
            assert!(
                copy.contains(&format!("night {night}")) && !copy.contains("other"),
                "{copy}"
            );
        }
    }
}

#[test]
fn single_export_stops_at_a_new_type_or_a_wrong_line() {
    let sandbox = drafted();
    let map = sandbox.read("map.toml");
    for (line, problem) in [
        ("{ colum = 'org_id' }", "unknown field `colum`"),
        (
            "{ column = 'user_id' }",
            "members.user_id refers to users.id, and not to the key",
        ),
        ("'tenant'", "expected \"everybody\""),
    ] {
        sandbox.write(
            "map.toml",
            map.replace(
                "\nmembers = { column = \"org_id\" }",
                &format!("\nmembers = {line}"),
            ),
        );
        export(&sandbox, MAPPED).failed(2, problem);
    }
    sandbox.write("map.toml", map);
    sandbox.sqlite("a.db", "INSERT INTO entries VALUES (5, 1, 'Loan', 1, 2)");
    export(&sandbox, MAPPED).failed(2, "has no table for the type Loan");
    export(&sandbox, "--tenant entryable_id=1").failed(2, "names rows of several tables");
}

#[test]
fn padded_tenant_column_moves_and_masked_keys_keep_their_references() {
    let sandbox = Sandbox::new();
    let database = Engine::Postgres.create(
        &sandbox,
        "CREATE TABLE orgs (id varchar(20) PRIMARY KEY); INSERT INTO orgs VALUES ('north');
        CREATE TABLE sessions (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), org_id char(20) REFERENCES orgs, origin uuid);
        INSERT INTO sessions (org_id) VALUES ('north'), ('north'); INSERT INTO sessions (org_id, origin) SELECT org_id, id FROM sessions",
    );
    let ok = |line: &str| {
        run(&sandbox, &line.replace("DB", &database.url))
            .succeeded()
            .stdout
    };
    let linked = "SELECT count(*) FROM sessions a JOIN sessions b ON a.origin = b.id AND a.org_id = b.org_id";
    sandbox.write("map.toml", ok("export DB --draft"));
    ok("export DB");
    ok("import latest --into DB --tenant orgs.id=north --map map.toml --new-ids");
    assert_eq!(database.query(linked).trim(), "4");
    sandbox.write("rules.toml", ok("anonymize DB --draft"));
    let copy = Engine::Postgres.create(&sandbox, "");
    ok(&format!(
        "import {} --into {}",
        ok("anonymize DB --rules rules.toml").trim(),
        copy.url
    ));
    assert_eq!(copy.query(linked).trim(), "4");
}

#[test]
fn put_back_of_a_delivery_ends_a_new_membership_and_keeps_the_person() {
    let sandbox = drafted();
    answer(&sandbox, "users");
    let made = export(&sandbox, MAPPED);
    sandbox.sqlite("a.db", "INSERT INTO users VALUES (4, 'dan', 'd', '1990-01-01', 't'); INSERT INTO members VALUES (1, 4)");
    import(&sandbox, &made, "--put-back --delete-older-rows").incomplete();
    assert_eq!(
        sandbox
            .sqlite("a.db", "SELECT max(id), max(user_id) FROM users, members")
            .trim(),
        "4|3"
    );
}

#[test]
fn draft_copes_with_tenant_zero_slugs_histories_checks_and_a_renamed_table() {
    let sandbox = with_database(
        "CREATE TABLE orgs (id INT PRIMARY KEY, slug TEXT UNIQUE, api_token TEXT); INSERT INTO orgs VALUES (1, 'a', 'other'), (2, 'b', 'other');
        CREATE TABLE stages (id INT PRIMARY KEY, org_id INT NOT NULL, name TEXT); INSERT INTO stages VALUES (1, 0, 'open'), (2, 2, 'other');
        CREATE TABLE users (id INT PRIMARY KEY, age INT NOT NULL CHECK (age >= 18), zip TEXT NOT NULL CHECK (zip GLOB '[0-9][0-9]-*'));
        INSERT INTO users VALUES (1, 30, '75-other');
        CREATE TABLE pages (org_slug TEXT NOT NULL, stage_id INT REFERENCES stages, user_id INT); INSERT INTO pages VALUES ('a', 1, 1), ('b', 1, 1);
        CREATE TABLE versions (item_type TEXT, item_id INT, object TEXT); INSERT INTO versions VALUES ('Org', 1, 'api_token: other');
        CREATE TABLE signups (referred_by_org_id INT REFERENCES orgs, note TEXT); INSERT INTO signups VALUES (1, 'other');
        CREATE TABLE fraud_notes (org_id INT NOT NULL, note TEXT); INSERT INTO fraud_notes VALUES (1, 'other')");
    sandbox.write("map.toml", export(&sandbox, "--draft").succeeded().stdout);
    answer(&sandbox, "stages");
    sandbox.sqlite("a.db", "ALTER TABLE fraud_notes RENAME TO assessments");
    sandbox.write(
        "map.toml",
        export(&sandbox, "--draft --map map.toml")
            .succeeded()
            .stdout,
    );
    let copy = query(&sandbox, export(&sandbox, MAPPED), ".dump");
    assert!(
        !copy.contains("other") && copy.contains("'open'") && copy.contains("('a',1,1)"),
        "{copy}"
    );
    let map = sandbox.read("map.toml");
    for (old, new, problem) in [
        (
            "{ via = \"org_slug\"",
            "{ via = 'stage_id' }\n'stages' = { part-of = 'pages.stage_id'",
            "lead only to each other",
        ),
        (
            "\"orgs.api_token\"",
            "'api_token'",
            "not the name of a column",
        ),
        (
            "Org = \"orgs.id\"",
            "Org = 'gone.id'",
            "no table for the type Org",
        ),
    ] {
        let lines = Vec::from_iter(
            map.lines()
                .filter(|line| !(new.contains("stages") && line.starts_with("stages"))),
        );
        sandbox.write("map.toml", lines.join("\n").replace(old, new));
        export(&sandbox, MAPPED).failed(2, problem);
    }
}

#[test]
fn member_of_two_tenants_moves_with_one_whether_the_target_knows_her_or_not() {
    for kept in [0, 2] {
        let sandbox = drafted();
        answer(&sandbox, "users");
        let all = export(&sandbox, "--tag all");
        sandbox.sqlite("a.db", &format!("DELETE FROM members; DELETE FROM checks; DELETE FROM sites; DELETE FROM shares; DELETE FROM users WHERE id <> {kept}"));
        import(&sandbox, &all, "--new-ids").succeeded();
        let members =
            "SELECT name FROM members JOIN users ON id = user_id WHERE org_id = 3 ORDER BY 1";
        assert_eq!(sandbox.sqlite("a.db", members).trim(), "ann\nbob");
    }
}

#[test]
fn draft_finds_numbers_whose_rows_agree_on_the_tenant_and_keys_within_a_tenant() {
    let sandbox = with_database(
        "CREATE TABLE orgs (id INT PRIMARY KEY); INSERT INTO orgs VALUES (1), (2);
        CREATE TABLE rooms (id INT PRIMARY KEY, org_id INT); INSERT INTO rooms VALUES (11, 1), (12, 2), (13, 1), (14, 2), (15, 2), (16, 1);
        CREATE TABLE desks (id INT PRIMARY KEY, org_id INT); INSERT INTO desks SELECT id, 3 - org_id FROM rooms;
        CREATE TABLE slots (org_id INT, id INT, PRIMARY KEY (org_id, id)); INSERT INTO slots VALUES (1, 1), (2, 1);
        CREATE TABLE talks (org_id INT, venue INT, slot_id INT, level_id INT); INSERT INTO talks SELECT org_id, id, 1, 11 FROM rooms");
    let text = export(&sandbox, "--draft")
        .succeeded()
        .stdout
        .replace('"', "");
    for line in [
        "talks.venue = rooms.id",
        "talks.org_id+slot_id = slots.org_id+id",
        "talks.level_id = none",
    ] {
        assert!(text.contains(line), "{text}");
    }
}

#[test]
fn draft_keeps_accusations_and_delivers_reports_with_figures() {
    let sandbox = with_database(
        "CREATE TABLE orgs (id INT PRIMARY KEY); INSERT INTO orgs VALUES (1), (2);
        CREATE TABLE packages (id INT PRIMARY KEY, org_id INT NOT NULL REFERENCES orgs); INSERT INTO packages VALUES (1, 1);
        CREATE TABLE package_reports (package_id INT NOT NULL REFERENCES packages, state TEXT); INSERT INTO package_reports VALUES (1, 'other');
        CREATE TABLE suspensions (org_id INT NOT NULL REFERENCES orgs, body TEXT); INSERT INTO suspensions VALUES (1, 'other');
        CREATE TABLE reports (org_id INT NOT NULL REFERENCES orgs, name TEXT); INSERT INTO reports VALUES (1, 'turnover')");
    sandbox.write("map.toml", export(&sandbox, "--draft").succeeded().stdout);
    let copy = query(&sandbox, export(&sandbox, MAPPED), ".dump");
    assert!(
        !copy.contains("other") && copy.contains("turnover"),
        "{copy}"
    );
}
