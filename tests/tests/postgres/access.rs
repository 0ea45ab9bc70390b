//! Owners, privileges and settings: everything that an export omits is reported, and nothing becomes more accessible.

use snapshot::target::ImportOptions;
use souverain_tests::program::Sandbox;

use crate::postgres::{
    SERVER,
    streams::{TRUSTED, export, import},
};

const GUARDED: &str = "
    CREATE ROLE access_owner; CREATE ROLE access_reader;
    CREATE SCHEMA private;
    CREATE TABLE private.notes (id int, body text);
    CREATE VIEW seen AS SELECT 1 AS one;
    CREATE DOMAIN closed_domain AS int; CREATE TYPE closed_enum AS ENUM ('a');
    CREATE FUNCTION \"Secret\"(int, text) RETURNS int LANGUAGE sql AS 'SELECT 1';
    CREATE PROCEDURE closed_procedure(a int) LANGUAGE sql AS '';
    CREATE AGGREGATE closed_count(*) (sfunc = int8inc, stype = int8, initcond = '0');
    CREATE FUNCTION open() RETURNS int LANGUAGE sql AS 'SELECT 2';
    REVOKE ALL ON FUNCTION \"Secret\"(int, text) FROM PUBLIC;
    REVOKE ALL ON PROCEDURE closed_procedure FROM PUBLIC;
    REVOKE ALL ON FUNCTION closed_count() FROM PUBLIC;
    REVOKE ALL ON TYPE closed_domain, closed_enum FROM PUBLIC;
    REVOKE EXECUTE ON FUNCTION pg_catalog.pg_sleep(double precision) FROM PUBLIC;
    GRANT EXECUTE ON FUNCTION \"Secret\"(int, text) TO access_reader;
    GRANT SELECT ON seen TO access_reader; GRANT UPDATE (body) ON private.notes TO access_reader;
    ALTER TABLE private.notes OWNER TO access_owner;
    SELECT lo_create(4711); GRANT SELECT ON LARGE OBJECT 4711 TO access_reader;
    ALTER DEFAULT PRIVILEGES IN SCHEMA private GRANT SELECT ON TABLES TO access_reader;
    ALTER DATABASE access SET work_mem = '7MB';
    ALTER ROLE access_reader IN DATABASE access SET statement_timeout = 5;
    REVOKE CONNECT ON DATABASE access FROM PUBLIC;
    COMMENT ON DATABASE access IS 'guarded'";

#[test]
fn warns_of_unsupported_database_features() {
    let url = SERVER.create_database("access");
    SERVER.psql(&url, GUARDED);
    let exported = export(&url).expect("exports");
    let warnings = &exported.meta.warnings;
    let whole = warnings.join("\n");
    for named in [
        "only `import --grants` restores the owners of objects (1 belong to access_owner)",
        "restores the privileges (GRANT, REVOKE) on 9 objects",
        "privileges on the database itself were left out: all roles can connect",
        "view public.seen",
        "table column private.notes.body",
        "large object 4711",
        "restores REVOKE … FROM PUBLIC; otherwise, all roles have the default privileges on: \
         function pg_catalog.pg_sleep(double precision)\n",
        "ALTER DEFAULT PRIVILEGES FOR ROLE postgres IN SCHEMA private",
        "ALTER DATABASE … SET work_mem, ALTER ROLE access_reader IN DATABASE … SET statement_timeout",
        "the comment on the database was left out",
    ] {
        assert!(whole.contains(named), "{named}: {whole}");
    }
    assert!(
        !whole.contains("7MB") && !whole.contains("open()"),
        "{whole}"
    );

    let target = SERVER.create_database("access target");
    import(&exported, &target, TRUSTED).expect("imports");
    let loaded = SERVER.create_database("access loaded");
    let script = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(script.path(), exported.script()).expect("written");
    SERVER.load(&loaded, script.path());
    let may = "SELECT string_agg(proname, ' ' ORDER BY proname) FROM pg_proc
               WHERE pronamespace = 'public'::regnamespace AND has_function_privilege('access_reader', oid, 'EXECUTE')";
    let types = "SELECT has_type_privilege('access_reader', 'closed_domain', 'USAGE')
                 OR has_type_privilege('access_reader', 'closed_enum', 'USAGE')";
    for url in [&target, &loaded] {
        assert_eq!(SERVER.psql(url, may), "open\n");
        assert_eq!(SERVER.psql(url, types), "f\n");
    }
}

#[test]
fn fully_supported_database_causes_no_warnings() {
    let url = SERVER.create_database("access plain");
    SERVER.psql(
        &url,
        "CREATE TABLE t (a serial PRIMARY KEY); CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT 1';
         CREATE EXTENSION hstore; CREATE SCHEMA other; SELECT lo_create(1);
         GRANT SELECT ON t TO postgres; REVOKE SELECT ON t FROM PUBLIC",
    );
    let exported = export(&url).expect("exports");
    assert_eq!(exported.meta.warnings, Vec::<String>::new());
    let target = SERVER.create_database("access plain target");
    let replace = ImportOptions {
        existing: snapshot::target::Existing::Replace,
        ..TRUSTED
    };
    SERVER.psql(&target, "CREATE TABLE before ()");
    import(&exported, &target, replace).expect("imports");
    let again = export(&target).expect("exports again");
    assert_eq!(again.meta.warnings, Vec::<String>::new());
}

const PRIVILEGES: &str = "
    SELECT relname::text, relowner::regrole, relacl::text FROM pg_class WHERE relname IN ('notes', 'seen')
    UNION ALL SELECT attname, NULL, attacl::text FROM pg_attribute WHERE attname = 'body'
    UNION ALL SELECT proname, proowner, proacl::text FROM pg_proc WHERE proname IN ('Secret', 'pg_sleep')
    UNION ALL SELECT oid::text, lomowner, lomacl::text FROM pg_largeobject_metadata
    UNION ALL SELECT 'default', defaclrole, defaclacl::text FROM pg_default_acl ORDER BY 1";

#[test]
fn restores_owners_and_privileges_of_roles_that_exist() {
    let source = SERVER.create_database("grants");
    SERVER.psql(&source, &GUARDED.replace("access", "grants"));
    SERVER.psql(&source, "CREATE ROLE \"grants; gone\"; GRANT SELECT ON seen TO \"grants; gone\";
        SELECT lo_create(n) FROM generate_series(1, 5) n; ALTER LARGE OBJECT 3 OWNER TO grants_owner");
    let sandbox = Sandbox::new();
    sandbox.ok(&["export", &source]);
    SERVER.psql(
        &source,
        "DROP OWNED BY \"grants; gone\"; DROP ROLE \"grants; gone\"",
    );
    let target = SERVER.create_database("grants target");
    let import =
        |more: &[&str]| sandbox.run(&[&["import", "latest", "--into", &target], more].concat());
    import(&[]).succeeded();
    assert!(!SERVER.psql(&target, PRIVILEGES).contains("grants_"));
    import(&["--grants", "--merge"]).failed(1, "existing tables");
    let imported = import(&["--grants", "--replace", "--yes"]).succeeded();
    imported.assert_stderr_has(
        "role \"grants; gone\" does not exist; not restored: GRANT SELECT ON TABLE public.seen",
    );
    assert_eq!(
        SERVER.psql(&target, PRIVILEGES),
        SERVER.psql(&source, PRIVILEGES)
    );
    sandbox
        .run(&["import", "latest", "--into", "folder", "--grants"])
        .failed(2, "no owners");
}

#[test]
fn refuses_two_urls_of_one_database_as_targets() {
    let [one, two, target] =
        ["twice_a", "twice_b", "twice_target"].map(|name| SERVER.create_database(name));
    for source in [&one, &two] {
        SERVER.psql(source, "CREATE TABLE t ()");
    }
    let sandbox = Sandbox::new();
    sandbox.ok(&["export", &one, &two]);
    let alias = target.replace("postgres://", "postgresql://");
    let (a, b) = (
        format!("--into=twice_a={target}"),
        format!("--into=twice_b={alias}"),
    );
    sandbox
        .run(&["import", "latest", &a, &b])
        .failed(1, "cannot restore two sources");
}

#[test]
fn plan_and_migration_accept_privileges_and_large_objects() {
    let [source, target] = ["planned", "planned_target"].map(|name| SERVER.create_database(name));
    SERVER.psql(
        &source,
        "CREATE ROLE planned; CREATE TABLE t (a int); ALTER TABLE t OWNER TO planned;
        GRANT SELECT ON t TO PUBLIC; REVOKE ALL ON SCHEMA public FROM PUBLIC; SELECT lo_create(77);
        CREATE TABLE filled AS SELECT 1 AS a",
    );
    let sandbox = Sandbox::new();
    sandbox.ok(&["plan", "add", "p", &source]);
    sandbox.ok(&["run", "p"]);
    sandbox.ok(&[
        "migrate",
        "latest",
        "--into",
        &target,
        "--grants",
        "--statement",
        "signed",
    ]);
    assert!(
        sandbox
            .ok(&["verify", "signed"])
            .ends_with("all equal the snapshot")
    );
    sandbox.ok(&[
        "import", "latest", "--into", &target, "--stream", "t", "--merge",
    ]);
}
