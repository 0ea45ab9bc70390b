//! CSV, JSON Lines and JSON as sources, and as formats of restored tables.

use souverain_tests::child;

use crate::souverain::Sandbox;

const CSV: &str = "id,name,note\n007,\"\",\n2,\"a \"\"b\"\",\nc\",😀\n";
const JSONL: &str =
    "{\"id\":12345678901234567890.10,\"tags\":[1, null]}\n{\"id\":1e400,\"name\":\"é\\n\"}\n";
const JSON: &str = "[\n{\"a\":1},\n{\"a\":null,\"b\":{\"c\":true}}\n]\n";

fn sandbox() -> Sandbox {
    let sandbox = Sandbox::new();
    for (file, text) in [
        ("people.csv", CSV),
        ("events.jsonl", JSONL),
        ("items.json", JSON),
    ] {
        sandbox.write(file, text);
    }
    sandbox
}

#[test]
fn restores_equal_files() {
    let sandbox = sandbox();
    let sources = ["csv:people.csv", "jsonl:events.jsonl", "json:items.json"];
    let cid = sandbox.ok(&[&["export"][..], &sources].concat());
    let shown = sandbox.ok(&["show", &cid]);
    for line in [
        "source people: CSV",
        "people: table, 2 rows",
        "source events: JSON Lines",
        "source items: JSON",
    ] {
        assert!(shown.contains(line), "{shown}");
    }
    let ran = sandbox.run(&["import", &cid, "--into", "out"]).succeeded();
    ran.assert_stderr_has("the tables in out are not encrypted");
    assert_eq!(sandbox.read("out/people/people.csv"), CSV);
    assert_eq!(sandbox.read("out/events/events.jsonl"), JSONL);
    assert_eq!(sandbox.read("out/items/items.json"), JSON);
    let details = sandbox.ok(&["log", "show", "--details"]);
    assert!(details.contains("format: "), "{details}");
}

#[test]
fn converts_between_formats() {
    let sandbox = sandbox();
    let cid = sandbox.ok(&["export", "csv:people.csv", "json:items.json"]);
    let convert = |source: &str, format: &str| {
        let into = format!("{source}-{format}");
        sandbox.ok(&[
            "import", &cid, "--source", source, "--into", &into, "--format", format,
        ]);
        sandbox.read(&format!("{into}/{source}.{format}"))
    };
    assert_eq!(
        convert("people", "jsonl"),
        "{\"id\":\"007\",\"name\":\"\",\"note\":null}\n{\"id\":\"2\",\"name\":\"a \\\"b\\\",\\nc\",\"note\":\"😀\"}\n"
    );
    let dumped = |args: &[&str]| sandbox.run(args).succeeded().stdout;
    let people = ["dump", &cid, "people/people", "--format", "csv"];
    assert_eq!(dumped(&people), CSV);
    let items = [
        "import", &cid, "--into", "-", "--stream", "items", "--format", "json",
    ];
    assert_eq!(dumped(&items), JSON);
    assert_eq!(convert("items", "csv"), "a,b\n1,\n,\"{\"\"c\"\":true}\"\n");
}

#[test]
fn writes_a_sqlite_database_as_files() {
    let sandbox = sandbox();
    let sql = "PRAGMA encoding='UTF-16'; CREATE TABLE t(id INTEGER PRIMARY KEY, v);
        INSERT INTO t(v) VALUES (NULL), (''), (1.5), (9e999), (x'00ff'), ('a' || char(10) || 'é'), (-9223372036854775808);";
    let made = child::command("sqlite3")
        .arg(sandbox.path("t.sqlite"))
        .arg(sql)
        .status();
    assert!(made.expect("runs").success());
    let cid = sandbox.ok(&["export", "sqlite:t.sqlite"]);
    sandbox.ok(&["import", &cid, "--into", "out", "--format", "csv"]);
    assert_eq!(
        sandbox.read("out/t.csv"),
        "id,v\n1,\n2,\"\"\n3,1.5\n4,Infinity\n5,\\x00ff\n6,\"a\né\"\n7,-9223372036854775808\n"
    );
    assert!(sandbox.read("out/schema.sql").contains("CREATE TABLE t("));
    let again = sandbox.run(&["import", &cid, "--into", "out", "--format", "jsonl"]);
    let _ = again.exited(1, "is not empty");
    sandbox.ok(&[
        "import", &cid, "--into", "out", "--format", "jsonl", "--merge",
    ]);
    assert!(
        sandbox
            .read("out/t.jsonl")
            .ends_with("{\"id\":7,\"v\":-9223372036854775808}\n")
    );
    sandbox.ok(&[
        "import",
        &cid,
        "--into",
        "out",
        "--format",
        "json",
        "--replace",
        "--yes",
    ]);
    assert!(!sandbox.path("out/t.csv").exists());
}

#[test]
fn names_the_place_of_malformed_input() {
    let sandbox = sandbox();
    let deep = format!("[{{\"a\":{}{}}}]", "[".repeat(1000), "]".repeat(1000));
    for (source, content, error) in [
        (
            "csv:x",
            "a,b\n1\n",
            "cannot read x: line 2, column 2: the row has 1 of 2 values",
        ),
        (
            "csv:x",
            "a\n\"1\n",
            "line 2, column 1: this quote is never closed",
        ),
        (
            "csv:x",
            "a,a\n",
            "line 1, column 1: two columns have the name \"a\"",
        ),
        (
            "csv:x",
            "",
            "line 1, column 1: the file has no first line with names",
        ),
        (
            "jsonl:x",
            "{\"a\":1}\n{\"a\":1,\"a\":2}\n",
            "line 2, column 12: the name \"a\" appears twice",
        ),
        (
            "json:x",
            &deep,
            "line 1, column 106: it has more than 100 levels",
        ),
    ] {
        sandbox.write("x", content);
        let _ = sandbox.run(&["export", source]).exited(1, error);
    }
    assert_eq!(sandbox.ok(&["list"]), "");
}

#[test]
fn plain_formats_need_a_directory_and_tables() {
    let sandbox = sandbox();
    let csv = sandbox.ok(&["export", "csv:people.csv"]);
    let files = sandbox.ok(&["export", "people.csv"]);
    for (cid, into, error) in [
        (&csv, "sqlite:x", "cannot write csv files"),
        (&files, "out", "cannot write csv files"),
    ] {
        let import = ["import", cid, "--into", into, "--format", "csv"];
        let _ = sandbox.run(&import).exited(1, error);
    }
    let _ = sandbox
        .run(&["import", &files, "--into", "sqlite:x"])
        .exited(1, "to sqlite:x");
    let _ = sandbox
        .run(&["import", &csv, "--into", "csv:x"])
        .exited(1, "only a directory can take plain files");
}
