//! Within one engine, each value comes back, also after `jq` has reformatted the file.

use std::path::Path;

use souverain_tests::{
    program::{Random, Sandbox},
    python,
};

use super::{database, dump, export, import, jq, rows};
use crate::postgres::{SERVER, same::assert_same};

const SCHEMA: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/export.schema.json");
const VALIDATE: &str = "import json, sys, jsonschema
schema = json.load(open(sys.argv[1]))
jsonschema.Draft202012Validator.check_schema(schema)
print(*(jsonschema.Draft202012Validator(schema).is_valid(json.load(open(file))) for file in sys.argv[2:]))";

/// Exports a source, and returns the names of the file and of its reformatted copies.
fn exported(sandbox: &Sandbox, source: &str, name: &str) -> [String; 3] {
    let files = ["", ".pretty", ".ascii"].map(|kind| format!("{name}{kind}.json"));
    export(sandbox, source, &files[0]);
    sandbox.write(&files[1], jq(sandbox, &["."], &files[0]));
    sandbox.write(&files[2], jq(sandbox, &["-ca", "."], &files[0]));
    files
}

/// Returns `True` or `False` for each file.
fn validated(sandbox: &Sandbox, files: &[&str]) -> String {
    let (packages, arguments) = (python::install(&["jsonschema==4.26.0"]), [&[SCHEMA], files]);
    let verdicts = python::run(&packages, &sandbox.path(""), VALIDATE, &arguments.concat());
    verdicts.trim_end().to_owned()
}

/// Takes some seconds: the schema has every kind of object.
#[test]
fn postgres_keeps_every_feature() {
    let (sandbox, source) = (Sandbox::new(), SERVER.create_database("document_torture"));
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/postgres/torture.sql");
    SERVER.load(&source, Path::new(script));
    let [file, pretty, _] = exported(&sandbox, &source, "torture");
    for (number, file) in [&file, &pretty].into_iter().enumerate() {
        let target = SERVER.create_database(&format!("document_torture_{number}"));
        import(&sandbox, file, &target).succeeded();
        assert_same(&source, &target);
    }
    sandbox.write("bad.json", jq(&sandbox, &[".tables[0].rows = [1]"], &file));
    assert_eq!(validated(&sandbox, &[&file, "bad.json"]), "True False");
}

#[test]
fn postgres_values_are_natural_unless_a_double_would_change_them() {
    let cases = [
        ("bigint", "9007199254740991", "9007199254740991"),
        ("bigint", "-9007199254740993", r#""-9007199254740993""#),
        ("numeric(10,2)", "1.5", "1.50"),
        ("numeric(10,2)", "0", "0.00"),
        ("numeric", "0.000001", "0.000001"),
        ("numeric", "1.50", r#""1.50""#),
        (
            "numeric",
            "0.12345678901234567890",
            r#""0.12345678901234567890""#,
        ),
        ("numeric", "NaN", r#""NaN""#),
        ("float8", "0.30000000000000004", "0.30000000000000004"),
        ("float8", "1e15", "1e+15"),
        ("float8", "5e-324", "5e-324"),
        ("float8", "-0", "-0"),
        ("float8", "-Infinity", r#""-Infinity""#),
        ("real", "1234567", "1.234567e+06"),
        ("boolean", "f", "false"),
        ("text", "", r#""""#),
        ("text", "\\N\t\"é\n\u{b}", r#""\\N\t\"é\n\u000b""#),
        ("bytea", "\\x00ff", r#""\\x00ff""#),
        ("int[]", "{1,NULL}", r#""{1,NULL}""#),
        (
            "timestamptz",
            "2024-02-29 03:04:05.6+01",
            r#""2024-02-29T02:04:05.6+00:00""#,
        ),
        ("timestamp", "0044-03-15 BC", r#""0044-03-15 00:00:00 BC""#),
        (
            "jsonb",
            r#"{"b":[1,"é\n",null],"a":{}}"#,
            r#"{"a": {}, "b": [1, "é\n", null]}"#,
        ),
        ("jsonb", r#""text""#, r#""text""#),
        ("jsonb", "null", r#"{"$json":"null"}"#),
        ("jsonb", "[1.0]", r#"{"$json":"[1.0]"}"#),
        (
            "jsonb",
            "12345678901234567890",
            r#"{"$json":"12345678901234567890"}"#,
        ),
        (
            "jsonb",
            r#"{"$json":"1"}"#,
            r#"{"$json":"{\"$json\": \"1\"}"}"#,
        ),
        ("json", r#"{"b":1,"a":true}"#, r#"{"b":1,"a":true}"#),
        (
            "json",
            r#"{"a":1,"a":2}"#,
            r#"{"$json":"{\"a\":1,\"a\":2}"}"#,
        ),
        ("json", "[\n1]", r#"{"$json":"[\n1]"}"#),
        ("json", r#""\ud800""#, r#"{"$json":"\"\\ud800\""}"#),
    ];
    let table = |(number, (kind, value, _))| {
        format!(
            "CREATE TABLE t{number} (v {kind}); INSERT INTO t{number} VALUES ($${value}$$), (NULL);"
        )
    };
    let source = database(
        "values",
        &cases.into_iter().enumerate().map(table).collect::<String>(),
    );
    let sandbox = Sandbox::new();
    let files = exported(&sandbox, &source, "values");
    let text = sandbox.read(&files[0]);
    for (number, (kind, value, json)) in cases.into_iter().enumerate() {
        let (_, rest) = text
            .split_once(&format!("\"public.t{number}\""))
            .expect("a table");
        let found: Vec<_> = rest.lines().skip(3).take(2).collect();
        assert_eq!(
            found,
            [&format!("{{\"v\":{json}}},"), "{\"v\":null}"],
            "{kind} {value}"
        );
    }
    let target = database("values_back", "");
    import(&sandbox, &files[2], &target).succeeded();
    assert_same(&source, &target);
}

#[test]
fn random_numbers_survive_jq() {
    let mut random = Random::seeded("doubles", 1);
    let mut row = |_| {
        let double = f64::from_bits(random.below(0x7ff0 << 48));
        let short = random.below(1 << 53) as f64 / 10f64.powi(random.below(24) as i32);
        format!("({double:e}, {short:e}, {short:e}, {short:.4})")
    };
    let sql = format!(
        "CREATE TABLE t (a double precision, b double precision, c real, d numeric(24,4)); INSERT INTO t VALUES {}",
        (0..1000).map(&mut row).collect::<Vec<_>>().join(",")
    );
    let (sandbox, source) = (Sandbox::new(), database("numbers", &sql));
    let [_, pretty, _] = exported(&sandbox, &source, "server");
    let target = database("numbers_back", "");
    import(&sandbox, &pretty, &target).succeeded();
    assert_same(&source, &target);
    sandbox.sqlite("a.db", &sql);
    let [_, pretty, _] = exported(&sandbox, "sqlite:a.db", "file");
    import(&sandbox, &pretty, "sqlite:b.db").succeeded();
    assert_eq!(dump(&sandbox, "a.db"), dump(&sandbox, "b.db"));
}

#[test]
fn postgres_keeps_bytes_without_a_character() {
    let sandbox = Sandbox::new();
    for (encoding, hex, json) in [
        ("WIN1252", "e981", r#"{"a":{"$copy":"é\\x81"}}"#),
        ("SQL_ASCII", "e90a", r#"{"a":{"$bytes":"e90a"}}"#),
    ] {
        let options = format!("TEMPLATE template0 ENCODING '{encoding}' LOCALE 'C'");
        let [source, target] = ["from", "to"].map(|side| {
            let url = SERVER.create_database_with(&format!("document_{encoding}_{side}"), &options);
            format!("{url}?client_encoding={encoding}")
        });
        let text = format!("convert_from('\\x{hex}', getdatabaseencoding())");
        let name = format!(
            "DO $$BEGIN EXECUTE format('CREATE TABLE %I AS SELECT 1 AS %1$I', {text}); END$$"
        );
        SERVER.psql(&source, &format!("CREATE TABLE t AS SELECT {text} AS a"));
        export(&sandbox, &source, encoding);
        assert_eq!(rows(&sandbox, encoding, "public.t").trim_end(), json);
        SERVER.psql(&source, &name);
        let [_, pretty, _] = exported(&sandbox, &source, encoding);
        import(&sandbox, &pretty, &target).succeeded();
        let bytes = "SELECT encode(textsend(a), 'hex') FROM t UNION ALL
            SELECT encode(textsend(relname), 'hex') FROM pg_class WHERE relnamespace = 2200 AND relname <> 't'";
        assert_eq!(SERVER.psql(&target, bytes), format!("{hex}\n{hex}\n"));
    }
}

#[test]
fn sqlite_keeps_every_feature_and_storage_class() {
    let values = "0|-9223372036854775808|9007199254740993|0.0|-0.0|1.0|0.1+0.2|1e15|1e22|1e23|9223372036854775807.0|\
        1.7976931348623157e308|4.9e-324|1e-300|9e999|-9e999|''|'1'|'1.0'|'it''s \"a\" \\n'|char(13,10,0,127)|\
        char(128512,65279,65535)|CAST(X'FF00FE' AS TEXT)|CAST(X'00D8' AS TEXT)|X''|X'0D0A00FF27'|NULL";
    let insert = |value| {
        format!(
            "INSERT INTO every_affinity VALUES({});",
            [value; 9].join(",")
        )
    };
    let inserts: String = values.split('|').map(insert).collect();
    let schema = include_str!("../../../store/connectors/tests/sqlite/torture.sql");
    let sandbox = Sandbox::new();
    for encoding in ["UTF-8", "UTF-16be"] {
        let source = format!("{encoding}.db");
        sandbox.sqlite(
            &source,
            &format!("PRAGMA encoding='{encoding}'; {schema}{inserts}"),
        );
        let old = sandbox.ok(&["export", &format!("sqlite:{source}")]);
        sandbox.ok(&[
            "import",
            &old,
            "--into",
            &format!("sqlite:restored-{source}"),
        ]);
        for file in exported(&sandbox, &format!("sqlite:{source}"), encoding) {
            import(&sandbox, &file, &format!("sqlite:{file}.db")).succeeded();
            let bytes = |file: &str| std::fs::read(sandbox.path(file)).expect("reads");
            assert!(
                bytes(&format!("{file}.db")) == bytes(&format!("restored-{source}")),
                "{file}"
            );
        }
        assert_eq!(
            dump(&sandbox, &source),
            dump(&sandbox, &format!("{encoding}.pretty.json.db"))
        );
    }
    let untyped = jq(
        &sandbox,
        &[
            "-c",
            ".tables[] | select(.name == \"every_affinity\") | [.rows[0,2,5,6,14,17,22,25].none]",
        ],
        "UTF-8.json",
    );
    assert_eq!(
        untyped.trim_end(),
        r#"[0,{"$integer":"9007199254740993"},{"$real":"1.0"},0.30000000000000004,{"$real":"Infinity"},"1",{"$bytes":"ff00fe"},{"$blob":"0d0a00ff27"}]"#
    );
    assert_eq!(
        validated(&sandbox, &["UTF-8.json", "UTF-16be.json"]),
        "True True"
    );
}

#[test]
fn rows_can_be_longer_than_all_buffers() {
    let sandbox = Sandbox::new();
    sandbox.sqlite(
        "a.db",
        "CREATE TABLE t (a, b); INSERT INTO t VALUES (1, 2), (replace(hex(zeroblob(1500000)), '0', 'é'), zeroblob(3000000)), (3, 4)",
    );
    export(&sandbox, "sqlite:a.db", "a.json");
    import(&sandbox, "a.json", "sqlite:b.db").succeeded();
    let compared = "ATTACH 'b.db' AS b; SELECT count(*) FROM (SELECT * FROM main.t INTERSECT SELECT * FROM b.t)";
    let compared = compared.replace("b.db", &sandbox.path("b.db").to_string_lossy());
    assert_eq!(sandbox.sqlite("a.db", &compared).trim_end(), "3");
}

#[test]
fn plain_tables_come_back_as_they_were() {
    let sandbox = Sandbox::new();
    for (source, text) in [
        (
            "csv:people.csv",
            "id,name,note\n007,\"\",\n2,\"a \"\"b\"\",\nc\",😀\n",
        ),
        (
            "jsonl:events.jsonl",
            "{\"$id\": 1.50, \"tags\": [1, null]}\n{\"name\":\"\\u00e9\\n\"}\n",
        ),
        ("json:none.json", "[\n]\n"),
    ] {
        let (format, file) = source.split_once(':').expect("a prefix");
        sandbox.write(file, text);
        let [exact, pretty, _] = exported(&sandbox, source, format);
        import(&sandbox, &exact, &format!("{format}-exact")).succeeded();
        assert_eq!(sandbox.read(&format!("{format}-exact/{file}")), text);
        import(&sandbox, &pretty, format).succeeded();
    }
    assert_eq!(
        jq(&sandbox, &["-c", "."], "jsonl/events.jsonl"),
        jq(&sandbox, &["-c", "."], "events.jsonl")
    );
    assert_eq!(
        validated(&sandbox, &["csv.json", "jsonl.json", "json.json"]),
        "True True True"
    );
    sandbox.write("long.jsonl", "{\"id\":1}\n{\"id\":12345678901234567891}\n");
    export(&sandbox, "jsonl:long.jsonl", "long.json");
    let rounded = sandbox
        .read("long.json")
        .replace("12345678901234567891", "12345678901234567000");
    sandbox.write("rounded.json", rounded);
    let _ = import(&sandbox, "rounded.json", "rounded").failed(3, "changed after the export");
}
