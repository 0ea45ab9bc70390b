//! Columns and entries of maps that could give a tenant the wrong rows.

use souverain_tests::program::Sandbox;

use super::{answer, export, query, with_database};

const ACCOUNTS: &str = "
    CREATE TABLE accounts (id INT PRIMARY KEY); INSERT INTO accounts VALUES (1), (2);
    CREATE TABLE users (id INT PRIMARY KEY, account_id INT REFERENCES accounts); INSERT INTO users VALUES (1, 1), (2, 2);";
const FIRST: &str = "--tenant account_id=1";
const BARE: &str = "--tenant account_id=1 --map bare.toml";
const MAPPED: &str = "--tenant account_id=1 --map map.toml";

fn draft(sandbox: &Sandbox, tenant: &str) -> String {
    let made = export(sandbox, &format!("{tenant} --draft")).succeeded();
    sandbox.write("map.toml", &made.stdout);
    made.stdout
}

#[test]
fn tenant_column_that_can_mean_a_table_with_a_longer_name_stops_the_export() {
    for table in ["ledger_entries", "bookings"] {
        let sandbox = with_database(&format!(
            "{ACCOUNTS}
            CREATE TABLE ledger_accounts (id INT PRIMARY KEY, account_id INT REFERENCES accounts);
            INSERT INTO ledger_accounts VALUES (1, 2), (2, 1), (3, 1);
            CREATE TABLE notes (account_id INT); INSERT INTO notes VALUES (1), (2);
            CREATE TABLE {table} (account_id INT, memo TEXT); INSERT INTO {table} VALUES (1, 'other'), (2, 'a'), (3, 'b')"
        ));
        export(&sandbox, BARE).failed(2, "it can refer to accounts.id or ledger_accounts.id");
        for tenant in [FIRST, "--tenant accounts.id=1"] {
            let text = draft(&sandbox, tenant);
            assert!(
                text.contains(&format!("{table}: account_id can refer to")),
                "{text}"
            );
            assert_eq!(
                query(
                    &sandbox,
                    export(&sandbox, MAPPED),
                    &format!("SELECT memo FROM {table}")
                ),
                ""
            );
        }
        let map = format!("[[reference]]\nfrom = '{table}.account_id'\nto = 'ledger_accounts.id'");
        sandbox.write("map.toml", &map);
        let rows = format!("SELECT memo FROM {table}; SELECT * FROM notes");
        assert_eq!(query(&sandbox, export(&sandbox, MAPPED), &rows), "a b 1");
    }
}

#[test]
fn foreign_key_that_remembers_a_choice_needs_a_decision() {
    for (column, parent) in [("defaultTeamId", "teams"), ("last_board_id", "boards")] {
        let sandbox = with_database(&format!(
            "CREATE TABLE teams (id INT PRIMARY KEY); INSERT INTO teams VALUES (1), (2);
            CREATE TABLE boards (id INT PRIMARY KEY, team_id INT REFERENCES teams); INSERT INTO boards VALUES (1, 1);
            CREATE TABLE users (id INT PRIMARY KEY, {column} INT REFERENCES {parent}); INSERT INTO users VALUES (1, 1), (2, 1);
            CREATE TABLE members (team_id INT REFERENCES teams, user_id INT REFERENCES users); INSERT INTO members VALUES (1, 1), (2, 2);
            CREATE TABLE cards (id INT PRIMARY KEY, board_id INT REFERENCES boards, current_text_id INT REFERENCES texts);
            CREATE TABLE texts (id INT PRIMARY KEY, card_id INT REFERENCES cards)"
        ));
        let refused = export(&sandbox, "--tenant team_id=1 --map bare.toml");
        assert!(refused.stderr.contains("--draft") && !refused.stderr.contains("cards"));
        refused.failed(2, &format!("cannot tell if users.{column} -> {parent}"));
        let users = || {
            let made = export(&sandbox, "--tenant team_id=1 --map map.toml");
            query(&sandbox, made, "SELECT id FROM users")
        };
        draft(&sandbox, "--tenant team_id=1");
        assert_eq!(users(), "1");
        let map = format!("[[reference]]\nfrom = 'users.{column}'\nto = '{parent}.id'");
        sandbox.write("map.toml", &map);
        assert_eq!(users(), "1 2");
    }
}

#[test]
fn draft_gives_a_comment_to_the_tenant_of_its_subject_and_not_of_its_author() {
    for key in ["commentable_id", "project_id"] {
        let sandbox = with_database(&format!(
            "{ACCOUNTS}
            CREATE TABLE projects (id INT PRIMARY KEY, account_id INT REFERENCES accounts); INSERT INTO projects VALUES (1, 1), (2, 2);
            CREATE TABLE comments (author_id INT REFERENCES users, commentable_type TEXT, {key} INT, body TEXT);
            INSERT INTO comments VALUES (1, 'Project', 1, 'own'), (NULL, 'Project', 1, 'guest'), (1, 'Project', 2, 'other')"
        ));
        let text = draft(&sandbox, FIRST);
        assert!(
            text.contains("comments: author_id leads to users of another tenant"),
            "{text}"
        );
        let made = export(&sandbox, MAPPED);
        assert_eq!(
            query(&sandbox, made, "SELECT body FROM comments"),
            "own guest"
        );
    }
}

#[test]
fn one_answer_gives_a_tenant_a_granted_parent_with_all_its_details() {
    let sandbox = with_database(&format!(
        "{ACCOUNTS}
        CREATE TABLE websites (id INT PRIMARY KEY); INSERT INTO websites VALUES (1), (2);
        CREATE TABLE grants (account_id INT REFERENCES accounts, website_id INT); INSERT INTO grants VALUES (1, 1), (2, 2);
        CREATE TABLE click_data (website_id INT NOT NULL, click_id INT NOT NULL); INSERT INTO click_data VALUES (1, 100), (2, 200);
        CREATE TABLE clicks (id INT PRIMARY KEY, website_id INT NOT NULL, visit_id INT NOT NULL); INSERT INTO clicks VALUES (100, 1, 10), (200, 2, 20);
        CREATE TABLE visits (id INT PRIMARY KEY, website_id INT NOT NULL); INSERT INTO visits VALUES (10, 1), (20, 2)"
    ));
    draft(&sandbox, FIRST);
    let rows = || {
        let all = "SELECT id FROM visits; SELECT id FROM clicks; SELECT click_id FROM click_data";
        query(&sandbox, export(&sandbox, MAPPED), all)
    };
    assert_eq!(rows(), "");
    answer(&sandbox, "websites");
    assert_eq!(rows(), "10 100 100");
    sandbox.sqlite("a.db", "INSERT INTO clicks VALUES (101, 1, 20)");
    assert_eq!(rows(), "10 100 101 100");
}

#[test]
fn map_that_contradicts_the_tenant_column_fails_with_its_line() {
    let sandbox = with_database(&format!(
        "{ACCOUNTS} CREATE TABLE notes (account_id INT REFERENCES accounts)"
    ));
    for (entry, problem) in [
        (
            "tenant = 'users.id'",
            "the map says that users.id names the tenants",
        ),
        (
            "not-tenant = ['notes.account_id']",
            "`not-tenant` contradicts the foreign key",
        ),
    ] {
        sandbox.write("map.toml", format!("shared = []\n{entry}"));
        for option in ["", " --draft"] {
            export(&sandbox, &format!("{MAPPED}{option}"))
                .failed(2, &format!("map.toml: line 2: {problem}"));
        }
    }
    assert!(sandbox.snapshot_cids().is_empty());
    for name in ["accounts.id", "account_id", "users.account_id"] {
        sandbox.write("map.toml", format!("tenant = '{name}'"));
        let made = export(&sandbox, MAPPED);
        assert_eq!(query(&sandbox, made, "SELECT id FROM users"), "1");
    }
}

#[test]
fn undeclared_polymorphic_pair_stops_the_export_only_if_it_leads_to_another_tenant() {
    let sandbox = with_database(&format!(
        "{ACCOUNTS}
        CREATE TABLE projects (id INT PRIMARY KEY, account_id INT REFERENCES accounts); INSERT INTO projects VALUES (1, 1), (2, 2);
        CREATE TABLE comments (author_id INT REFERENCES users, topic_type TEXT, topic_id INT);
        INSERT INTO comments VALUES (1, 'Project', 1), (2, 'Project', 2), (2, 'Project', 1)"
    ));
    let rows = "SELECT count(*) FROM comments";
    assert_eq!(query(&sandbox, export(&sandbox, BARE), rows), "1");
    export(&sandbox, "--tenant account_id=2 --map bare.toml")
        .failed(1, "refers to projects id=1 of another tenant");
}
