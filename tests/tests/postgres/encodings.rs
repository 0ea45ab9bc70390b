//! Every byte comes back, whatever the encoding and the settings of the server.

use souverain_tests::program::Sandbox;

use crate::postgres::{SERVER, exported, import_latest};

const BYTES: &str = "SELECT encode(textsend(a), 'hex') FROM t ORDER BY 1";

fn create(name: &str, encoding: &str) -> String {
    let options = format!("TEMPLATE template0 ENCODING '{encoding}' LOCALE 'C'");
    // With its own encoding, a session converts nothing.
    format!(
        "{}?client_encoding={encoding}",
        SERVER.create_database_with(name, &options)
    )
}

/// Returns SQL for a text with these bytes.
fn text(hex: &str) -> String {
    format!("convert_from('\\x{hex}', getdatabaseencoding())")
}

/// Takes a few seconds: each encoding needs two databases.
#[test]
fn rows_keep_their_bytes() {
    let sandbox = Sandbox::new();
    for (encoding, hex) in [
        ("LATIN1", "e9a4ff"),
        ("WIN1252", "c3815c7880"),
        // The same character twice, and one that Unicode lacks.
        ("EUC_JP", "a4a2adf0a2e2f5a1"),
        ("EUC_JIS_2004", "a4aba1aca4f7"),
        ("SQL_ASCII", "e9c3a9"),
        ("MULE_INTERNAL", "81e9"),
    ] {
        let [source, target] =
            ["from", "to"].map(|side| create(&format!("{encoding}_{side}"), encoding));
        SERVER.psql(
            &source,
            &format!("CREATE TABLE t AS SELECT {} AS a", text(hex)),
        );
        sandbox.ok(&["export", &source]);
        sandbox.ok(&["migrate", "latest", "--into", &target]);
        assert_eq!(
            SERVER.psql(&target, BYTES),
            format!("{hex}\n"),
            "{encoding}"
        );
        SERVER.psql(&target, "TRUNCATE t");
        import_latest(&sandbox, &target, &["--merge"]).succeeded();
        assert_eq!(
            SERVER.psql(&target, BYTES),
            format!("{hex}\n"),
            "{encoding}"
        );
    }
}

#[test]
fn names_and_comments_keep_their_bytes() {
    for encoding in ["WIN1252", "SQL_ASCII"] {
        let [source, target] =
            ["from", "to"].map(|side| create(&format!("named_{encoding}_{side}"), encoding));
        let name = text("e981");
        SERVER.psql(&source, &format!(
            "DO $$ BEGIN EXECUTE format('CREATE TABLE %1$I AS SELECT %1$L::text AS %1$I; COMMENT ON TABLE %1$I IS %1$L;
                CREATE VIEW t AS SELECT %1$I || obj_description(%2$L::regclass) AS a FROM %1$I', {name}, quote_ident({name})); END $$"
        ));
        let sandbox = Sandbox::new();
        sandbox.ok(&["export", &source]);
        sandbox.ok(&["verify", "latest"]);
        import_latest(&sandbox, &target, &[]).succeeded();
        assert_eq!(SERVER.psql(&target, BYTES), "e981e981\n", "{encoding}");
    }
}

#[test]
fn text_is_converted_if_that_loses_nothing() {
    let (source, sandbox) = (create("converted", "WIN1252"), Sandbox::new());
    let utf8 = source.replace("=WIN1252", "=UTF8");
    SERVER.psql(
        &utf8,
        "CREATE TABLE t (a text, \"é\" text); INSERT INTO t VALUES ('€ é', 'x')",
    );
    sandbox.ok(&["export", &source]);
    assert_eq!(
        sandbox.ok(&["dump", "latest", "t", "--format", "csv"]),
        "a,é\n€ é,x"
    );
    let unicode = SERVER.create_database("converted_unicode");
    import_latest(&sandbox, &unicode, &[]).succeeded();
    assert_eq!(SERVER.psql(&unicode, "TABLE t"), "€ é|x\n");
    let latin = create("converted_latin", "LATIN1");
    import_latest(&sandbox, &latin, &[]).failed(1, "--encoding=WIN1252");

    SERVER.psql(&source, &format!("UPDATE t SET a = {}", text("81")));
    sandbox.ok(&["export", &source]);
    import_latest(&sandbox, &latin, &[])
        .failed(1, "has the encoding WIN1252, and the target LATIN1");
    assert_eq!(
        SERVER.psql(&latin, "SELECT to_regclass('t') IS NULL"),
        "t\n"
    );
    sandbox.ok(&["drill", "latest"]);
}

#[test]
fn settings_of_both_databases_change_no_value() {
    let settings = |database: &str, style: &str| {
        format!(
            "ALTER DATABASE {database} SET DateStyle = '{style}'; ALTER DATABASE {database} SET TimeZone = 'Asia/Tokyo';
             ALTER DATABASE {database} SET IntervalStyle = sql_standard; ALTER DATABASE {database} SET extra_float_digits = -9;
             ALTER DATABASE {database} SET standard_conforming_strings = off; ALTER DATABASE {database} SET array_nulls = off;
             ALTER DATABASE {database} SET client_encoding = LATIN1;"
        )
    };
    let sql = format!(
        "SET TimeZone = 'Asia/Tokyo';
         CREATE TABLE t (at timestamptz, day date DEFAULT '2020-01-02' CHECK (day = at::date), span interval, f float8, a text[], m money);
         INSERT INTO t VALUES ('2020-01-02 01:00', DEFAULT, '-1 day +2 hours', 0.1::float8 + 0.2, ARRAY[NULL, '\\€'], 12.34);
         CREATE MATERIALIZED VIEW days AS SELECT at::date AS local FROM t; {} {}",
        settings("settings_from", "SQL, DMY"),
        settings("settings_to", "German")
    );
    let (sandbox, _, target) = exported("settings", &sql);
    import_latest(&sandbox, &target, &[]).succeeded();
    let same =
        "SELECT day = '2020-01-02' AND local = day AND span = '-22 hours' AND f = 0.1::float8 + 0.2
        AND a[1] IS NULL AND a[2] = chr(92) || chr(8364) AND m = 12.34::money FROM t, days";
    assert_eq!(SERVER.psql(&target, same), "t\n");
}
