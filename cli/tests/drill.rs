//! `souverain drill` with files, SQLite and plain tables. PostgreSQL, peers and the server are in the end-to-end tests.

use std::{fs, io::Read, os::unix::fs::PermissionsExt, process::Stdio};

use operations::drill::{Phase, Restriction};
use serde_json::{Value, json};
use snapshot::home::Home;
use souverain_tests::child;

use crate::souverain::{CommandOutput, Sandbox, damage_block_of, write_tree};

const SHOP: &str = "CREATE TABLE orders (id INTEGER PRIMARY KEY, item TEXT);
    CREATE TABLE notes (text); CREATE INDEX by_item ON orders (item);
    INSERT INTO orders VALUES (1, 'tea'), (2, 'milk'), (3, 'rice'); INSERT INTO notes VALUES ('hello')";

fn sql(sandbox: &Sandbox, sql: &str) {
    let database = rusqlite::Connection::open(sandbox.path("shop.db")).expect("opens");
    database.execute_batch(sql).expect("runs");
}

/// Returns a home with a snapshot of `files` and `shop.db`, and its CID. `key.txt` is a copy of the identity.
pub(crate) fn exported(options: &[&str]) -> (Sandbox, String) {
    let sandbox = Sandbox::new();
    write_tree(&sandbox.path("files"));
    sql(&sandbox, SHOP);
    fs::create_dir(sandbox.path("tmp")).expect("creates");
    fs::copy(sandbox.path("home/identity.txt"), sandbox.path("key.txt")).expect("copies");
    let root = sandbox.ok(&[&["export", "files", "sqlite:shop.db"], options].concat());
    (sandbox, root)
}

/// Runs a drill, which must leave no file behind.
pub(crate) fn drill(sandbox: &Sandbox, args: &[&str]) -> CommandOutput {
    let output = sandbox.run(&[&["drill", "--json", "--scratch", "tmp"], args].concat());
    assert_eq!(fs::read_dir(sandbox.path("tmp")).expect("reads").count(), 0);
    output
}

pub(crate) fn result(output: &CommandOutput) -> Value {
    let found = output
        .objects()
        .into_iter()
        .find(|object| object["type"] == "drill");
    found.unwrap_or_else(|| panic!("{output:#?}"))
}

/// Asserts the exit code of a failed drill, and returns the phases that failed.
pub(crate) fn failure(output: &CommandOutput, code: i32, text: &str) -> Vec<Value> {
    assert_eq!(output.code, Some(code), "{output:#?}");
    assert!(
        format!("{}{}", output.stdout, output.stderr).contains(text),
        "{output:#?}"
    );
    let result = result(output);
    assert_eq!(result["passed"], false);
    let phases = result["phases"].as_array().expect("a list").iter();
    phases
        .filter(|one| one["ok"] == false)
        .map(|one| one["phase"].clone())
        .collect()
}

pub(crate) fn last_entry(sandbox: &Sandbox) -> Value {
    let entries = sandbox.objects(&["log", "show", "--json"]);
    entries
        .into_iter()
        .rfind(|entry| entry["action"] == "drill")
        .expect("an entry")
}

#[test]
fn restores_twice_names_differences_and_logs_a_signed_statement() {
    let (sandbox, root) = exported(&[]);
    sql(
        &sandbox,
        "UPDATE orders SET item = 'x' WHERE id = 1; DELETE FROM orders WHERE id = 2;
        INSERT INTO orders VALUES (4, 'salt'); INSERT INTO notes VALUES ('canary-4711')",
    );
    sandbox.write("files/one.txt", "uno\n");
    let checks = [
        "--check-sql",
        "SELECT count(*) = 3 FROM orders",
        "--check",
        "grep -q one files/one.txt",
    ];
    let output = drill(
        &sandbox,
        &[&["latest", "-i", "key.txt"], &checks[..]].concat(),
    )
    .succeeded();
    let differences = output
        .objects()
        .into_iter()
        .filter(|one| one["type"] == "drill_difference");
    let differences: Vec<_> = differences
        .map(|one| json!([one["stream"], one["change"], one["name"]]))
        .collect();
    let expected = json!([
        ["files", "changed", "one.txt"],
        ["notes", "only_live", "rowid=2, text=canary-4711"],
        ["orders", "changed", "id=1"],
        ["orders", "only_snapshot", "id=2"],
        ["orders", "only_live", "id=4"]
    ]);
    assert_eq!(json!(differences), expected);

    let result = result(&output);
    let digest = result["digest"].as_str().expect("a CID");
    let entry = last_entry(&sandbox);
    assert_eq!(
        (&entry["outcome"], &entry["subject"]),
        (&json!("ok"), &json!([root, digest]))
    );
    let (home, cid) = (
        Home::open(&sandbox.home()).expect("opens"),
        digest.parse().expect("a CID"),
    );
    let stored = tlog::statement::stored::stored(&home, &cid)
        .expect("is valid")
        .expect("exists");
    assert!(stored.passed() && stored.age_opened_capsule && stored.is_only_from_home());
    assert!(
        stored.completeness.is_complete()
            && stored.from_home.is_empty()
            && stored.connections.is_empty()
    );
    assert_eq!(
        (stored.completeness.objects, stored.fits_30_days()),
        (7, Some(true))
    );
    assert_eq!(stored.checks, [true, true]);
    for source in &stored.sources {
        assert_eq!(
            (
                source.restored,
                source.restored.map(|counts| counts.similar)
            ),
            (source.recovered, Some(0))
        );
    }

    let file = format!("home/drills/{digest}.txt");
    assert!(
        sandbox
            .ok(&["verify", &file])
            .contains("no copy outside the home was tested")
    );
    let text = sandbox.read(&file);
    assert!(!text.contains("canary") && !text.contains("one.txt"));
    sandbox.write(&file, text.replace("\"objects\": 7", "\"objects\": 8"));
    sandbox
        .run(&["verify", &file])
        .exited(3, "cannot verify the statement");
    assert!(tlog::statement::stored::stored(&home, &cid).is_err());
}

#[test]
fn fails_for_a_wrong_key_a_failed_check_a_broken_tool_and_damage() {
    let (sandbox, root) = exported(&[]);
    sandbox.ok(&["init", "--home", "other"]);
    // The identity of the home would open the snapshot.
    assert_eq!(
        failure(
            &drill(&sandbox, &["latest", "-i", "other/identity.txt"]),
            1,
            "capsule"
        ),
        ["decrypt"]
    );
    let entry = last_entry(&sandbox);
    assert_eq!(
        (&entry["outcome"], &entry["subject"][0]),
        (&json!("failed"), &json!(root))
    );
    assert!(entry["subject"][1].is_string());

    let checks = [
        "latest",
        "--check-sql",
        "shop=SELECT count(*) = 9 FROM orders",
        "--check",
        "true",
    ];
    let output = drill(
        &sandbox,
        &[
            &checks[..],
            &["--check", "tail -f /dev/null", "--check-timeout", "1s"],
        ]
        .concat(),
    );
    assert_eq!(failure(&output, 1, "it returned false"), ["check"]);
    assert_eq!(result(&output)["checks"], json!([false, true, false]));
    assert_eq!(result(&output)["from_home"], json!(["identity"]));

    // This `sqlite3` reports success, but loses a row.
    let path = std::env::var("PATH").expect("is set");
    let tool = sandbox.path("bin/sqlite3");
    fs::create_dir(sandbox.path("bin")).expect("creates");
    fs::write(
        &tool,
        format!("#!/bin/sh\nPATH='{path}'\ngrep -v milk | sqlite3 \"$@\""),
    )
    .expect("writes");
    fs::set_permissions(&tool, fs::Permissions::from_mode(0o755)).expect("sets");
    let mut command = sandbox.command(&["drill", "latest", "--json", "--scratch", "tmp"]);
    command.env("PATH", format!("{}:{path}", sandbox.path("bin").display()));
    let output = CommandOutput::of(command.output().expect("runs"));
    assert_eq!(failure(&output, 3, "shop/orders"), ["compare-recovered"]);
    assert_eq!(result(&output)["recover_sh_worked"], false);

    damage_block_of(&sandbox, &root, &[]);
    assert_eq!(
        failure(&drill(&sandbox, &["latest"]), 3, "does not match"),
        ["fetch"]
    );
}

#[test]
fn blocks_providers_and_counts_the_price_of_the_others() {
    let (sandbox, root) = exported(&[]);
    let mut places = String::new();
    for (name, operator, price) in [("cloud", "Big Cloud", 0.09), ("vault", "We", 1000.0)] {
        fs::create_dir(sandbox.path(name)).expect("creates");
        sandbox.ok(&["car", "export", &root, &format!("{name}/copy.car")]);
        places += &format!(
            "[[place]]\nname = '{name}'\nholders = [{:?}]\noperator = '{operator}'\ncountry = 'FR'\n\
             controlled-from = 'FR'\nprice-per-gb = {price:?}\ncurrency = 'EUR'\n",
            sandbox.path(name)
        );
    }
    sandbox.write("home/places.toml", places);
    let args = [
        "latest",
        "-i",
        "key.txt",
        "--block",
        "home",
        "--block",
        "Big Cloud",
    ];
    let result = result(&drill(&sandbox, &args).succeeded());
    let [holder] = &result["holders"].as_array().expect("a list")[..] else {
        panic!("{result}");
    };
    let cost = holder["bytes"].as_f64().expect("a number") / 1e6;
    assert!(cost > 3.0);
    assert_eq!(
        (&holder["place"], &holder["cost"]),
        (&json!("vault"), &json!(format!("{cost:.4}")))
    );
    assert_eq!(result["blocked"], json!(["home", "Big Cloud"]));

    let all = [&args[..], &["--block", "vault", "--from", "vault/copy.car"]].concat();
    assert_eq!(
        failure(&drill(&sandbox, &all), 1, "no holder is left"),
        ["fetch"]
    );
    sandbox
        .run(&["drill", "latest", "--block", "Big Clod"])
        .exited(2, "cannot block");
    sandbox
        .run(&["drill", "latest", "--block", "home"])
        .exited(2, "no key");
}

#[test]
fn needs_no_home_and_compares_plain_tables() {
    let (sandbox, _) = exported(&[]);
    sandbox.write("a.csv", "id,name\n1,\"A, B\"\n2,\n3,\"\"\n");
    sandbox.write("b.jsonl", "{\"a\": 1}\n{\"b\":[2.50],\"a\":null}\n");
    sandbox.write("c.json", "[{\"a\":\"\\u00e9\"},{}]");
    let sources = ["csv:a.csv", "jsonl:b.jsonl", "json:c.json", "files/one.txt"];
    let root = sandbox.ok(&[&["export", "--mode", "erasable"], &sources[..]].concat());
    let own = result(&drill(&sandbox, &["latest", "-i", "key.txt"]).succeeded());
    assert_eq!(own["from_home"], json!(["capsule"]));
    assert!(own["full_bytes"].as_u64() > Some(3 << 20) && own["bytes"].as_u64() < Some(1 << 20));
    for source in own["sources"].as_array().expect("a list") {
        assert_eq!(
            source["live"],
            json!({ "changed": 0, "only_snapshot": 0, "only_live": 0 }),
            "{source}"
        );
    }
    sandbox.ok(&["get", &root, "folder", "--capsule", "capsule.age"]);
    fs::remove_dir_all(sandbox.home()).expect("removes");
    let args = [&root, "-i", "key.txt", "--from", "folder"];
    assert_eq!(
        failure(&drill(&sandbox, &args), 1, "--capsule"),
        ["decrypt"]
    );
    let more = ["--capsule", "capsule.age", "--statement", "statement.txt"];
    let _ = drill(&sandbox, &[&args[..], &more].concat()).succeeded();
    assert!(
        sandbox
            .ok(&["verify", "statement.txt"])
            .contains("drill passed")
    );
    assert!(!sandbox.home().exists());
}

#[test]
fn hands_recover_sh_the_keys_that_a_passphrase_protects() {
    let (sandbox, _) = exported(&[]);
    sandbox.write("words", "correct horse battery staple");
    sandbox.ok(&[
        "export",
        "files/one.txt",
        "--passphrase",
        "--passphrase-file",
        "words",
    ]);
    let result = result(&drill(&sandbox, &["latest", "--passphrase-file", "words"]).succeeded());
    assert_eq!(result["age_opened_capsule"], false);
}

#[test]
fn checks_have_no_network_and_nothing_outlives_a_kill() {
    let (sandbox, _) = exported(&[]);
    let pipe = sandbox.path("pipe");
    assert!(
        child::command("mkfifo")
            .arg(&pipe)
            .status()
            .expect("runs")
            .success()
    );
    let check = format!("exec >{pipe:?}; readlink /proc/self/ns/net; tail -f /dev/null");
    let mut command = sandbox.command(&["drill", "latest", "--scratch", "tmp", "--check", &check]);
    let mut child = command.stdout(Stdio::null()).spawn().expect("starts");
    let (mut pipe, mut namespace) = (fs::File::open(pipe).expect("opens"), vec![0]);
    pipe.read_exact(&mut namespace).expect("reads");
    child.kill().and_then(|()| child.wait()).expect("kills");
    // The pipe ends when the check and its children have ended.
    pipe.read_to_end(&mut namespace).expect("reads");
    assert_eq!(fs::read_dir(sandbox.path("tmp")).expect("reads").count(), 1);

    let result = result(&drill(&sandbox, &["latest"]).succeeded());
    let restriction: Restriction =
        serde_json::from_value(result["restriction"].clone()).expect("is known");
    let own = format!(
        "{}\n",
        fs::read_link("/proc/self/ns/net").expect("reads").display()
    );
    assert_eq!(
        namespace == own.as_bytes(),
        restriction == Restriction::Program
    );
}

#[test]
fn plans_drill_when_it_is_due_and_keep_old_snapshots_after_a_failure() {
    let (sandbox, _) = exported(&[]);
    sandbox.ok(&[
        "plan",
        "add",
        "nightly",
        "sqlite:shop.db",
        "--keep-last",
        "1",
        "--drill-every",
        "30d",
    ]);
    let run = || sandbox.run(&["run", "nightly", "--json"]);
    assert_eq!(
        result(&run().succeeded())["sources"][0]["live"]["changed"],
        0
    );
    let objects = run().succeeded().objects();
    assert!(
        objects
            .iter()
            .any(|object| object["type"] == "drill_not_due")
    );

    let plans = sandbox.path("home/plans.toml");
    let text = fs::read_to_string(&plans).expect("reads");
    fs::write(plans, text.replace("every = \"30d\"", "check = 'false'")).expect("writes");
    assert_eq!(failure(&run(), 1, "the check"), [Phase::Check.name()]);
    assert_eq!(sandbox.ok(&["list"]).lines().count(), 3);
}
