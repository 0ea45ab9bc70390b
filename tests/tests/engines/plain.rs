//! Plain files and the JSON file of MySQL and MariaDB.

use souverain_tests::program::Sandbox;

use super::Engine;

const SQL: &str = concat!(
    include_str!("../mysql/values.sql"),
    include_str!("sql/plain_mysql.sql")
);

/// Slow, because it loads each server five times.
#[test]
fn each_value_comes_back_from_each_format() {
    for engine in Engine::MYSQL {
        let sandbox = Sandbox::new();
        let source = engine.create(&sandbox, SQL);
        sandbox.ok(&["export", &source.url]);
        sandbox.ok(&[
            "export",
            &source.url,
            "--format",
            "json",
            "--output",
            "file.json",
        ]);
        for format in ["csv", "jsonl", "parquet", "xlsx"] {
            sandbox.ok(&["import", "latest", "--into", format, "--format", format]);
        }
        let row = r#"{"id":1,"t":"\\x8790","e":"","doc":null,"needed":null,"at":"2024-02-29T03:04:05.600","instant":"2023-12-31T18:30:00.000000+00:00","noon":"12:00:00.00","price":1.50,"wide":1.5000,"sling_96":1,"sling_386":"0000-00-00 00:00:00"}"#;
        assert_eq!(
            sandbox.read("jsonl/confusable.jsonl").lines().next(),
            Some(row)
        );
        assert!(
            sandbox
                .read("file.json")
                .contains(r#""u":"18446744073709551615""#)
        );
        // A dump rounds each `FLOAT`.
        let floats = "SELECT f + 0e0, g FROM numbers ORDER BY id; SELECT hex(t), e + 0 FROM confusable ORDER BY id";
        let expected = (source.dump(), source.query(floats));
        for input in ["file.json", "csv", "jsonl", "parquet"] {
            let target = engine.create(&sandbox, "");
            sandbox.ok(&["import", "--input", input, "--into", &target.url]);
            assert_eq!((target.dump(), target.query(floats)), expected, "{input}");
        }
    }
}

#[test]
fn an_edited_value_must_be_a_constant_that_fits() {
    let sandbox = Sandbox::new();
    let source =
        Engine::Mariadb.create(&sandbox, "CREATE TABLE t (n int); INSERT INTO t VALUES (7)");
    let target = Engine::Mariadb.create(&sandbox, "");
    sandbox.ok(&[
        "export",
        &source.url,
        "--format",
        "json",
        "--output",
        "file.json",
    ]);
    let import = |value: &str| {
        sandbox.write(
            "edited.json",
            sandbox
                .read("file.json")
                .replace(r#"{"n":7}"#, &format!(r#"{{"n":{value}}}"#)),
        );
        sandbox.run(&[
            "import",
            "--input",
            "edited.json",
            "--into",
            &target.url,
            "--accept-edits",
            "--trust-snapshot",
        ])
    };
    for (value, expected) in [
        ("7.5", "an integer"),
        (r#""x""#, "a number"),
        (r#"{"$sql":"1+1"}"#, "one constant"),
    ] {
        import(value).assert_stderr_has(&format!("must be {expected}"));
    }
    import("8e1").succeeded();
    assert_eq!(target.query("SELECT n FROM t"), "80");
}
