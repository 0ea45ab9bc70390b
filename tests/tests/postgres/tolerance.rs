//! No derived object keeps the rows from being restored, and nothing that is left out opens a table.

use crate::postgres::{SERVER, exported, import_latest, url_of};

#[test]
fn a_failed_refresh_or_comment_is_a_warning() {
    let (sandbox, _, target) = exported(
        "unrefreshed",
        "CREATE ROLE unrefreshed LOGIN; CREATE TABLE sales AS SELECT 5 AS amount; COMMENT ON SCHEMA public IS 'mine';
         CREATE FUNCTION sum_sales() RETURNS bigint LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT sum(amount) FROM sales); END';
         CREATE MATERIALIZED VIEW total AS SELECT sum_sales(); CREATE MATERIALIZED VIEW z AS TABLE sales",
    );
    SERVER.psql(&target, "GRANT CREATE ON SCHEMA public TO unrefreshed");
    let ran = import_latest(&sandbox, &url_of("unrefreshed", &target), &[]).succeeded();
    for warning in [
        "view public.total cannot be refreshed",
        "`COMMENT ON SCHEMA public` was left out",
    ] {
        assert!(ran.stderr.contains(warning), "{ran:#?}");
    }
    assert_eq!(SERVER.psql(&target, "TABLE sales; TABLE z"), "5\n5\n");
}

#[test]
fn keep_going_restores_the_rest_and_opens_no_table() {
    let (sandbox, _, target) = exported(
        "going",
        "CREATE ROLE going LOGIN; CREATE ROLE going_reader; CREATE ROLE going_viewer; ALTER DATABASE going_to OWNER TO going;
         CREATE EXTENSION pg_buffercache; CREATE EXTENSION pg_freespacemap; SET ROLE postgres;
         CREATE TABLE needs_extension (a pg_buffercache); INSERT INTO needs_extension VALUES (NULL);
         CREATE TABLE notes (a int PRIMARY KEY); INSERT INTO notes VALUES (1), (2); ALTER TABLE notes OWNER TO going;
         ALTER TABLE notes ENABLE ROW LEVEL SECURITY; CREATE POLICY everybody ON notes USING (true);
         CREATE POLICY narrow ON notes AS RESTRICTIVE USING (a = 1 OR pg_freespace('pg_class', 0) < 0);
         CREATE VIEW seen AS TABLE notes; ALTER VIEW seen OWNER TO going_viewer;
         GRANT SELECT ON notes, seen TO going_reader, going_viewer;
         CREATE FUNCTION is_source() RETURNS bool LANGUAGE sql AS 'SELECT current_database() = ''going_from''';
         CREATE TABLE checked (a int CHECK (is_source())); INSERT INTO checked VALUES (1)",
    );
    let as_owner = url_of("going", &target);
    let refused = import_latest(&sandbox, &as_owner, &[])
        .failed(1, "CREATE EXTENSION IF NOT EXISTS pg_buffercache");
    refused.assert_stderr_has("--keep-going");
    let both = import_latest(&sandbox, &as_owner, &["--keep-going", "--replace"]);
    assert_eq!(both.code, Some(2), "{both:#?}");
    assert_eq!(
        SERVER.psql(&target, "SELECT to_regclass('notes') IS NULL"),
        "t\n"
    );

    let ran =
        import_latest(&sandbox, &as_owner, &["--keep-going", "--grants"]).failed(3, "left out");
    for part in [
        "CREATE TABLE public.needs_extension",
        "all rows of table public.needs_extension (1)",
        "all rows of table public.checked (1)",
        "CREATE POLICY narrow ON public.notes",
        "GRANT SELECT ON TABLE public.seen TO going_reader",
    ] {
        assert!(
            ran.stderr.contains(&format!("left out: {part}")),
            "{part}: {ran:#?}"
        );
    }
    assert_eq!(SERVER.psql(&target, "SELECT count(*) FROM notes"), "2\n");
    let as_reader =
        "SET ROLE going_reader; SELECT count(*), has_table_privilege('seen', 'SELECT') FROM notes";
    assert_eq!(SERVER.psql(&target, as_reader), "0|f\n");
}
