//! Drafts of maps.

use std::fs;

use souverain_tests::program::{CommandOutput, Sandbox};

use super::{export, query, run, with_database};

/// Ann is a member of both teams. Each text that team 1 must not get begins with `other`.
const APPLICATION: &str = "
    CREATE TABLE teams (id INT PRIMARY KEY, country TEXT REFERENCES countries);
    CREATE TABLE countries (code TEXT PRIMARY KEY);
    CREATE TABLE signups (country TEXT NOT NULL REFERENCES countries, note TEXT);
    CREATE TABLE users (id INT PRIMARY KEY, email TEXT, password TEXT NOT NULL, api_token TEXT NOT NULL UNIQUE, settings TEXT, current_team_id INT);
    CREATE TABLE memberships (team_id INT NOT NULL REFERENCES teams, user_id INT NOT NULL REFERENCES users);
    CREATE TABLE profiles (user_id INT UNIQUE REFERENCES users, motto TEXT);
    CREATE TABLE otp_devices (user_id INT UNIQUE REFERENCES users, otp_secret TEXT);
    CREATE TABLE notifications (user_id INT NOT NULL REFERENCES users, body TEXT);
    CREATE TABLE documents (id INTEGER PRIMARY KEY AUTOINCREMENT, team_id INT, title TEXT);
    CREATE TABLE partners (team_id INT NOT NULL REFERENCES teams, partner_team_id INT NOT NULL REFERENCES teams);
    CREATE TABLE blobs (id INT PRIMARY KEY);
    CREATE TABLE attachments (record_type TEXT, record_id INT, blob_id INT REFERENCES blobs);
    CREATE TABLE variants (blob_id INT NOT NULL REFERENCES blobs, digest TEXT);
    CREATE TABLE sessions (session_id TEXT, data TEXT, team_id INT REFERENCES teams);
    CREATE TABLE schema_migrations (version TEXT);
    CREATE VIRTUAL TABLE search USING fts5 (title);
    INSERT INTO countries VALUES ('FR'), ('DE'); INSERT INTO teams VALUES (1, 'FR'), (2, 'DE'); INSERT INTO signups VALUES ('FR', 'other signup');
    INSERT INTO users VALUES (1, 'ann@corp.test', 'other hash', 'other token', '{\"api_key\": \"other key\"}', 2), (2, 'other@corp.test', 'other', 'other', NULL, 1);
    INSERT INTO memberships VALUES (1, 1), (2, 1), (2, 2); INSERT INTO profiles VALUES (1, 'other: her private motto'), (2, 'other motto');
    INSERT INTO otp_devices VALUES (1, 'other secret'); INSERT INTO notifications VALUES (1, 'other notice');
    INSERT INTO documents VALUES (3, 1, 'own document'), (900, 2, 'other document'); INSERT INTO partners VALUES (1, 2);
    INSERT INTO blobs VALUES (1), (2); INSERT INTO attachments VALUES ('Document', 3, 1), ('Document', 900, 2);
    INSERT INTO variants VALUES (1, 'own variant'), (2, 'other variant'); INSERT INTO sessions VALUES ('other session', '', 1);
    INSERT INTO schema_migrations VALUES ('own version'); INSERT INTO search VALUES ('other document'); ANALYZE";

fn draft(sandbox: &Sandbox, options: &str) -> String {
    let text = export(sandbox, &format!("--draft {options}"))
        .succeeded()
        .stdout;
    sandbox.write("map.toml", &text);
    text
}

#[test]
fn unedited_draft_gives_the_tenant_its_rows_and_nothing_of_others() {
    let sandbox = with_database(APPLICATION);
    for tenant in ["--tenant team_id=1", "--tenant teams.id=1"] {
        let text = draft(&sandbox, tenant);
        let tables = "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT GLOB 's[eq][al][ri]*_*'";
        for table in sandbox.sqlite("a.db", tables).lines() {
            let is_listed = text.contains(&format!("\n{table} = "));
            assert!(is_listed, "{table}: {text}");
        }
        assert!(text.contains("\ntenant = \"teams.id\"\n"), "{text}");
        let made = export(&sandbox, &format!("{tenant} --map map.toml"));
        assert!(!made.stderr.contains("Warning"), "{made:?}");
        let copy = query(&sandbox, made, ".dump");
        for own in [
            "ann@",
            "own document",
            "own variant",
            "own version",
            "('documents',3)",
        ] {
            assert!(copy.contains(own), "{own}: {copy}");
        }
        assert!(
            !copy.contains("other") && !copy.contains("INTO sqlite_stat1"),
            "{copy}"
        );
    }
    let first = sandbox.read("map.toml");
    assert_eq!(draft(&sandbox, "--tenant teams.id=1 --map map.toml"), first);
}

#[test]
fn plan_without_a_map_gives_no_secrets_of_parents() {
    let sandbox = with_database(
        "CREATE TABLE users (id INT PRIMARY KEY, password TEXT); INSERT INTO users VALUES (1, 'hash');
        CREATE TABLE memberships (org_id INT, user_id INT REFERENCES users); INSERT INTO memberships VALUES (1, 1), (2, 1)",
    );
    run(&sandbox, "plan add one sqlite:a.db --tenant org_id=1").succeeded();
    run(&sandbox, "run one").succeeded();
    assert_eq!(
        sandbox.ok(&["dump", "one", "users", "--format", "csv"]),
        "rowid,id,password\n1,1,"
    );
    let plans = sandbox.read("home/plans.toml");
    sandbox.write(
        "home/plans.toml",
        plans.replace("tenant =", "draft = true\ntenant ="),
    );
    run(&sandbox, "run one").failed(2, "draft");
}

#[test]
fn unclear_guesses_are_questions_and_stay_behind() {
    let sandbox = with_database(
        "CREATE TABLE teams (id INT PRIMARY KEY); INSERT INTO teams VALUES (1), (2);
        CREATE TABLE users (id INT PRIMARY KEY, team_id INT REFERENCES teams); INSERT INTO users VALUES (1, 1), (2, 2);
        CREATE TABLE notes (author_id INT); INSERT INTO notes VALUES (1);
        CREATE TABLE letters (from_user_id INT, to_user_id INT); INSERT INTO letters VALUES (1, 2);
        CREATE TABLE scores (team_id INT, user_id INT REFERENCES users); INSERT INTO scores VALUES (2, 1), (1, 2);
        CREATE TABLE imports (team_id INT, user_id INT REFERENCES users); INSERT INTO imports VALUES (77, 1)",
    );
    let text = draft(&sandbox, "--tenant teams.id=1");
    assert!(text.contains("\"imports.team_id\" = \"none\""), "{text}");
    for (table, rows) in [
        ("notes", "0"),
        ("letters", "0"),
        ("scores", "0"),
        ("imports", "1"),
    ] {
        assert_eq!(
            text.contains(&format!(". {table}: ")),
            rows == "0",
            "{text}"
        );
        let made = export(&sandbox, "--tenant teams.id=1 --map map.toml");
        assert_eq!(
            query(&sandbox, made, &format!("SELECT count(*) FROM {table}")),
            rows,
            "{text}"
        );
    }
    let open = "not-tenant = ['scores.team_id']\nopen = ['notes.author_id']";
    sandbox.write("map.toml", open);
    export(&sandbox, "--tenant teams.id=1 --map map.toml")
        .failed(2, "line 2: notes.author_id is not decided");
}

#[test]
fn draft_keeps_the_given_map_and_notices_that_the_shell_has_emptied_it() {
    let sandbox = with_database(APPLICATION);
    let given = "shared = [\n  'signups',  # public anyway\n]\nnot-personal = ['blobs']\n\
                 reference = [{ from = 'documents.team_id', to = 'teams.id' }]\n";
    sandbox.write("map.toml", given);
    let text = draft(
        &sandbox,
        "--tenant team_id=1 --map map.toml --exclude-table profiles",
    );
    for line in [
        "'signups',  # public anyway",
        "not-personal = ['blobs']",
        "from = 'documents.team_id'",
        "\"profiles\",",
    ] {
        assert!(text.contains(line), "{line}: {text}");
    }
    let made = export(&sandbox, "--tenant team_id=1 --map map.toml");
    let counts = "SELECT count(*) FROM signups; SELECT count(*) FROM profiles";
    assert_eq!(query(&sandbox, made, counts), "1 0");
    let emptied = fs::File::create(sandbox.path("map.toml")).expect("creates");
    let arguments = "export sqlite:a.db --tenant team_id=1 --draft --map map.toml";
    let mut command = sandbox.command(&Vec::from_iter(arguments.split(' ')));
    CommandOutput::of(command.stdout(emptied).output().expect("runs"))
        .failed(2, "the shell has emptied it");
}
