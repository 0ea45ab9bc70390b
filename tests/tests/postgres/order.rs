//! Restores follow the order and use the rights of `pg_restore`.

use std::fs;

use protocol::manifest::{Engine, StreamKind};
use souverain_tests::{
    forge::{Forger, manifest},
    program::Sandbox,
};

use crate::postgres::{SERVER, exported, import_latest, same::assert_same, url_of};

#[test]
fn merge_follows_foreign_keys_and_advances_sequences() {
    let schema = "CREATE TABLE writer (id serial PRIMARY KEY) PARTITION BY RANGE (id);
        CREATE TABLE writer_all PARTITION OF writer DEFAULT;
        CREATE TABLE book (id int PRIMARY KEY, writer int REFERENCES writer); CREATE TABLE a_page (book int REFERENCES book);
        CREATE TABLE parent (a int); CREATE TABLE child () INHERITS (parent);";
    let rows = "INSERT INTO writer DEFAULT VALUES; INSERT INTO book VALUES (1, 1); INSERT INTO a_page VALUES (1);
        INSERT INTO parent VALUES (1); INSERT INTO child VALUES (2); SELECT lo_from_bytea(7, 'seven')";
    let (sandbox, source, target) = exported("merged", &format!("{schema} {rows}"));
    SERVER.psql(&target, schema);
    import_latest(&sandbox, &target, &["--merge"]).succeeded();
    assert_same(&source, &target);
    SERVER.psql(
        &target,
        "TRUNCATE writer, parent CASCADE; SELECT setval('writer_id_seq', 50)",
    );
    let again = import_latest(&sandbox, &target, &["--merge"]).succeeded();
    again.assert_stderr_has("already has large objects");
    assert_eq!(
        SERVER.psql(&target, "SELECT nextval('writer_id_seq')"),
        "51\n"
    );
}

#[test]
fn views_are_refreshed_by_their_owners_and_event_triggers_come_last() {
    let (sandbox, source, target) = exported(
        "refreshed",
        "CREATE ROLE reporter; CREATE TABLE notes (reader text); INSERT INTO notes VALUES ('reporter'), ('board');
         ALTER TABLE notes ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON notes USING (reader = current_user);
         GRANT SELECT ON notes TO reporter; GRANT CREATE ON SCHEMA public TO reporter;
         SET ROLE reporter; CREATE MATERIALIZED VIEW mine AS TABLE notes; GRANT SELECT ON mine TO PUBLIC; RESET ROLE;
         CREATE TABLE fired (tag text);
         CREATE FUNCTION note() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.fired VALUES (tg_tag); END';
         CREATE EVENT TRIGGER note ON ddl_command_end EXECUTE FUNCTION note(); COMMENT ON EVENT TRIGGER note IS 'x'",
    );
    import_latest(&sandbox, &target, &["--grants"]).succeeded();
    assert_eq!(
        SERVER.psql(&target, "TABLE mine; TABLE fired"),
        "reporter\n"
    );
    assert_same(&source, &target);

    SERVER.psql(&source, "ALTER ROLE reporter RENAME TO renamed_reporter");
    let orphaned =
        import_latest(&sandbox, &target, &["--grants", "--replace", "--yes"]).succeeded();
    orphaned.assert_stderr_has("public.mine cannot be refreshed");
    assert_eq!(
        SERVER.psql(&target, "SELECT ispopulated FROM pg_matviews"),
        "f\n"
    );
}

#[test]
fn reports_the_roles_that_it_creates() {
    let (sandbox, source, target) = exported(
        "created_role",
        "CREATE ROLE portal; CREATE TABLE t (a int); CREATE POLICY p ON t TO portal USING (true)",
    );
    SERVER.psql(&source, "DROP POLICY p ON t; DROP ROLE portal");
    let first = import_latest(&sandbox, &target, &[]).succeeded();
    first.assert_stderr_has("created role portal");
    let second = import_latest(&sandbox, &target, &["--replace", "--yes"]).succeeded();
    assert!(!second.stderr.contains("created role"), "{second:#?}");
}

/// Takes a few seconds: PostGIS has 8,500 rows and 1,400 objects.
#[test]
fn the_owner_restores_beside_the_extensions_of_an_administrator() {
    let extensions = "CREATE EXTENSION postgis; CREATE EXTENSION postgis_topology;";
    let (sandbox, source, target) = exported(
        "managed",
        &format!(
            "CREATE ROLE managed LOGIN; ALTER DATABASE managed_from OWNER TO managed; ALTER DATABASE managed_to OWNER TO managed;
             {extensions} SET ROLE managed; CREATE TABLE places (id serial, at geometry); INSERT INTO places (at) VALUES ('POINT(1 2)')"
        ),
    );
    SERVER.psql(&target, extensions);
    let as_owner = url_of("managed", &target);
    for options in [&["--grants"][..], &["--replace", "--yes"], &["--merge"]] {
        if options == ["--merge"] {
            SERVER.psql(&target, "TRUNCATE places");
        }
        let ran = import_latest(&sandbox, &as_owner, options).succeeded();
        assert!(!ran.stderr.contains("left out"), "{ran:#?}");
        assert_eq!(
            SERVER.psql(&target, "SELECT id, ST_AsText(at) FROM places"),
            "1|POINT(1 2)\n"
        );
    }

    // The name of `layer` comes before that of the table that it refers to.
    SERVER.psql(
        &source,
        "INSERT INTO spatial_ref_sys (srid) VALUES (990001); INSERT INTO topology.topology VALUES (1, 'a', 0, 0, false);
         INSERT INTO topology.layer VALUES (1, 1, 'public', 'places', 'at', 1, 0, NULL)",
    );
    sandbox.ok(&["export", &source]);
    import_latest(&sandbox, &as_owner, &["--replace", "--yes"]).failed(1, "public.spatial_ref_sys");
    SERVER.psql(
        &target,
        "GRANT ALL ON spatial_ref_sys, topology.topology, topology.layer TO managed",
    );
    for _ in 0..2 {
        import_latest(&sandbox, &as_owner, &["--replace", "--yes"]).succeeded();
    }
    let counts = "SELECT count(*) FROM spatial_ref_sys, topology.layer WHERE srid = 990001";
    assert_eq!(SERVER.psql(&target, counts), "1\n");
}

#[test]
fn warns_if_default_privileges_open_the_tables() {
    let (sandbox, _, target) = exported("defaults", "CREATE TABLE secret (a int)");
    SERVER.psql(
        &target,
        "ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO PUBLIC",
    );
    let ran = import_latest(&sandbox, &target, &["--grants"]).succeeded();
    ran.assert_stderr_has("open restored objects to PUBLIC");
}

#[test]
fn grants_need_not_exist() {
    let (sandbox, _, target) = exported("no_grants", "CREATE EXTENSION citext");
    import_latest(&sandbox, &target, &["--grants"]).succeeded();
    assert_eq!(SERVER.psql(&target, "SELECT 'a'::citext = 'A'"), "t\n");
}

#[test]
fn key_words_can_be_names_in_functions() {
    let (sandbox, _, target) = exported(
        "key_words",
        "CREATE TABLE shifts (\"begin\" int, \"end\" int, atomic int); INSERT INTO shifts VALUES (7, 1, 1);
         CREATE FUNCTION begin(begin int) RETURNS int LANGUAGE sql RETURN begin;
         CREATE FUNCTION first_start() RETURNS int LANGUAGE sql BEGIN ATOMIC SELECT begin(begin) * \"end\" AS atomic FROM shifts; END",
    );
    import_latest(&sandbox, &target, &[]).succeeded();
    assert_eq!(SERVER.psql(&target, "SELECT first_start()"), "7\n");
}

#[test]
fn verify_refuses_a_schema_that_an_import_cannot_read() {
    let sandbox = Sandbox::new();
    let reader = fs::read_to_string(sandbox.home().join("recipients.txt")).expect("reads");
    let mut forger = Forger::new(&reader);
    let sql = forger.segment(b"CREATE FUNCTION f() RETURNS int BEGIN ATOMIC SELECT 1;\n");
    let streams = vec![forger.stream(StreamKind::Before, "before", &[sql])];
    forger.write(
        &manifest(Engine::POSTGRES, streams).encode(),
        &sandbox.path("cut.car"),
    );
    let ran = sandbox.run(&["verify", "cut.car"]);
    assert_eq!(ran.code, Some(3));
    assert!(
        format!("{ran:?}").contains("its last statement is incomplete"),
        "{ran:#?}"
    );
}
