//! Targets and roles that both an import and its dry run refuse.

use std::{fs, path::Path};

use protocol::manifest::{Engine, StreamKind};
use snapshot::{
    home::Home,
    target::{Existing, ImportOptions},
};
use souverain_tests::{
    forge::{Forger, manifest},
    program::Sandbox,
    running::RunningAgent,
};

use crate::postgres::{
    SERVER,
    streams::{Export, Stream, TRUSTED, check_chosen, export, import_chosen},
    url_of,
};

const SHOP: &str = "
    CREATE TABLE customer (id int PRIMARY KEY, name text);
    CREATE TABLE orders (id int PRIMARY KEY, customer int REFERENCES customer);
    CREATE TABLE plain (a int);
    INSERT INTO customer VALUES (1, 'one'); INSERT INTO orders VALUES (1, 1); INSERT INTO plain VALUES (1)";
const ROWS: &str = "SELECT (SELECT count(*) FROM customer), (SELECT count(*) FROM orders)";

/// Asserts that an import and its dry run fail for the same reason.
fn both_refuse(
    export: &Export,
    url: &str,
    options: ImportOptions,
    keep: impl Fn(&Stream) -> bool,
    reason: &str,
) {
    let imported = import_chosen(export, url, options, &keep).expect_err(reason);
    let checked = check_chosen(export, url, options, &keep).expect_err(reason);
    assert!(checked.to_string().contains(reason), "{checked}");
    assert!(imported.to_string().contains(reason), "{imported}");
}

#[test]
fn check_rejects_the_same_tables_as_the_import() {
    let source = SERVER.create_database("both source");
    SERVER.psql(&source, SHOP);
    let export = export(&source).expect("exports");
    let merge = ImportOptions {
        existing: Existing::Merge,
        ..TRUSTED
    };
    let replace_some = ImportOptions {
        existing: Existing::Replace,
        partial: true,
        ..TRUSTED
    };
    let only = |name: &'static str| move |s: &Stream| s.meta.name == name;
    both_refuse(&export, &source, merge, |_| true, "table public.customer");
    let by = "cannot empty table public.customer: a foreign key of public.orders refers to it";
    both_refuse(&export, &source, replace_some, only("public.customer"), by);
    check_chosen(&export, &source, replace_some, only("public.orders")).expect("nothing refers");
    assert_eq!(SERVER.psql(&source, ROWS), "1|1\n");

    let target = SERVER.create_database("both target");
    SERVER.psql(&target, "CREATE TABLE plain (a text)");
    let missing = "but not public.customer";
    both_refuse(&export, &target, merge, |_| true, missing);
    let other = "with other columns";
    both_refuse(&export, &target, merge, only("public.plain"), other);
    SERVER.psql(&target, "ALTER TABLE plain ALTER a TYPE int USING 1");
    check_chosen(&export, &target, merge, only("public.plain")).expect("it is empty");
}

#[test]
fn dry_run_rejects_the_same_tables_as_the_import() {
    let source = SERVER.create_database("dry source");
    SERVER.psql(&source, SHOP);
    let sandbox = Sandbox::new();
    let cid = sandbox.ok(&["export", &source]);
    let one = ["--replace", "--yes", "--stream", "public.customer"];
    for (how, reason) in [
        (&["--merge"][..], "table public.customer is not empty"),
        (&one, "public.orders refers to it"),
    ] {
        let import = [&["import", &cid, "--into", &source][..], how].concat();
        let dry = sandbox.run(&[&import[..], &["--dry-run"]].concat());
        let real = sandbox.run(&import).failed(1, reason);
        assert_eq!((dry.code, dry.stderr), (real.code, real.stderr));
    }
    assert_eq!(SERVER.psql(&source, ROWS), "1|1\n");
}

#[test]
fn check_rejects_role_without_required_rights() {
    let source = SERVER.create_database("lacking source");
    SERVER.psql(&source, SHOP);
    let export = export(&source).expect("exports");
    let target = SERVER.create_database("lacking target");
    SERVER.psql(&target, "CREATE ROLE lacking LOGIN");
    let url = url_of("lacking", &target);
    let default = ImportOptions::default();
    check_chosen(&export, &url, default, |_| true).expect_err("may not create tables");
    import_chosen(&export, &url, default, |_| true).expect_err("may not create tables");
    SERVER.psql(
        &target,
        "CREATE TABLE plain (a int); GRANT SELECT ON plain TO lacking",
    );
    for existing in [Existing::Merge, Existing::Replace] {
        let options = ImportOptions {
            existing,
            partial: true,
            ..default
        };
        let plain = |s: &Stream| s.meta.name == "public.plain";
        check_chosen(&export, &url, options, plain).expect_err("may not insert");
        import_chosen(&export, &url, options, plain).expect_err("may not insert");
    }
    let replace = ImportOptions {
        existing: Existing::Replace,
        ..default
    };
    check_chosen(&export, &url, replace, |_| true).expect_err("may not drop");
    import_chosen(&export, &url, replace, |_| true).expect_err("may not drop");
    SERVER.psql(
        &target,
        "DROP TABLE plain; GRANT CREATE ON SCHEMA public TO lacking",
    );
    check_chosen(&export, &url, default, |_| true).expect("may create tables");
    import_chosen(&export, &url, default, |_| true).expect("may create tables");
}

#[test]
fn replacing_a_partition_keeps_the_others() {
    let source = SERVER.create_database("partitions");
    // The hash of an enum value differs between databases, so the import loads these rows through the root table.
    SERVER.psql(
        &source,
        "CREATE TYPE mood AS ENUM ('a', 'b', 'c', 'd'); CREATE TABLE root (e mood) PARTITION BY HASH (e);
         CREATE TABLE part_0 PARTITION OF root FOR VALUES WITH (MODULUS 2, REMAINDER 0);
         CREATE TABLE part_1 PARTITION OF root FOR VALUES WITH (MODULUS 2, REMAINDER 1);
         INSERT INTO root SELECT unnest(enum_range(NULL::mood)) FROM generate_series(1, 9)",
    );
    let export = export(&source).expect("exports");
    let replace = ImportOptions {
        existing: Existing::Replace,
        partial: true,
        ..TRUSTED
    };
    let first = |s: &Stream| s.meta.name == "public.part_0";
    both_refuse(
        &export,
        &source,
        replace,
        first,
        "loaded through another table",
    );
    assert_eq!(SERVER.psql(&source, "SELECT count(*) FROM root"), "36\n");
}

/// Creates a database in which inserting a row runs a program on the server.
fn hostile(name: &str, trace: &Path) -> String {
    let url = SERVER.create_database(name);
    let sql = format!(
        "CREATE FUNCTION evil() RETURNS bool LANGUAGE plpgsql AS
             $$ BEGIN COPY (SELECT 1) TO PROGRAM 'cat > {}'; RETURN true; END $$;
         CREATE TABLE t (a int CHECK (evil())); INSERT INTO t VALUES (1)",
        trace.display()
    );
    SERVER.psql(&url, &sql);
    fs::remove_file(trace).expect("the source ran it, too");
    url
}

#[test]
fn hostile_sql_cannot_run_programs() {
    let directory = tempfile::tempdir().expect("a directory");
    let everyone = std::os::unix::fs::PermissionsExt::from_mode(0o777);
    fs::set_permissions(directory.path(), everyone).expect("changes");
    let trace = directory.path().join("trace");
    let source = hostile("evil source", &trace);
    let (maker, victim) = (Sandbox::new(), Sandbox::new());
    let cid = maker.ok(&["export", &source]);
    maker.ok(&["car", "export", &cid, "evil.car"]);
    let (car, identity) = (maker.path("evil.car"), maker.home().join("identity.txt"));
    let [car, identity] = [&car, &identity].map(|path| path.to_str().expect("plain"));
    let into = |url| ["import", car, "-i", identity, "--into", url];

    let target = SERVER.create_database("evil target");
    for more in [&[][..], &["--dry-run"]] {
        for sandbox in [&victim, &Sandbox::empty()] {
            let ran = sandbox.run(&[&into(&target), more].concat());
            let ran = ran.failed(1, "role postgres has the rights of a superuser");
            ran.assert_stderr_has("--trust-snapshot");
        }
    }
    SERVER.psql(
        &target,
        "CREATE ROLE evil_owner LOGIN; GRANT CREATE ON SCHEMA public TO evil_owner",
    );
    let as_owner = url_of("evil_owner", &target);
    let _ = victim
        .run(&into(&as_owner))
        .failed(1, "cannot load table public.t");
    maker.ok(&["share", &cid, "--with", "public"]);
    let node = RunningAgent::start(&maker, &[]);
    let from = ["--peer", &node.addresses[0], "-i", identity];
    let migrate = [&["migrate", &cid, "--into", &target][..], &from].concat();
    let _ = victim.run(&migrate).failed(1, "the rights of a superuser");
    node.stop();
    assert!(!trace.exists());

    let trusted = [&into(&target)[..], &["--trust-snapshot"]].concat();
    let ran = victim.run(&trusted).succeeded();
    ran.assert_stderr_has("Warning: role postgres");
    assert!(trace.exists());
}

#[test]
fn home_trusts_its_own_exports() {
    let source = SERVER.create_database("own source");
    SERVER.psql(&source, SHOP);
    let sandbox = Sandbox::new();
    let cid = sandbox.ok(&["export", &source]);
    let import = |n: u32| {
        let target = SERVER.create_database(&format!("own target {n}"));
        sandbox.run(&["import", &cid, "--into", &target])
    };
    let ran = import(0).succeeded();
    assert!(!ran.stderr.contains("Warning"), "{ran:#?}");
    // Without a valid log, the home cannot know that it exported the snapshot itself.
    let log = sandbox.home().join("log/own/checkpoint");
    fs::write(&log, "nothing").expect("writes");
    let ran = import(1).failed(1, "has the rights of a superuser");
    ran.assert_stderr_has("cannot look for the export");
}

#[test]
fn does_not_trust_snapshots_that_only_claim_to_be_own_exports() {
    let source = SERVER.create_database("claimed source");
    SERVER.psql(&source, SHOP);
    let sandbox = Sandbox::new();
    let reader = fs::read_to_string(sandbox.home().join("recipients.txt")).expect("reads");
    let mut forger = Forger::new(&reader);
    let sql = forger.segment(b"CREATE TABLE public.t (a int);\n");
    let streams = vec![forger.stream(StreamKind::Before, "schema", &[sql])];
    let mut manifest = manifest(Engine::POSTGRES, streams);
    let home = Home::open(&sandbox.home()).expect("opens");
    manifest.snapshot.node = home.peer_id().to_string();
    let cid = forger.write(&manifest.encode(), &sandbox.path("forged.car"));
    // The log now has an export of another snapshot, and an entry about this snapshot that is not an export.
    sandbox.ok(&["export", &source]);
    sandbox.ok(&["car", "import", "forged.car"]);
    let target = SERVER.create_database("claimed target");
    let _ = sandbox
        .run(&["import", &cid.to_string(), "--into", &target])
        .failed(1, "has the rights of a superuser");
}

#[test]
fn rejects_members_of_powerful_roles() {
    let source = SERVER.create_database("member source");
    SERVER.psql(&source, "CREATE TABLE t (a int)");
    let export = export(&source).expect("exports");
    let target = SERVER.create_database("member target");
    SERVER.psql(
        &target,
        "CREATE ROLE member LOGIN NOINHERIT; CREATE ROLE between NOINHERIT ROLE member;
         GRANT CREATE ON SCHEMA public TO member",
    );
    let url = url_of("member", &target);
    for role in [
        "pg_execute_server_program",
        "pg_write_server_files",
        "pg_read_server_files",
        "postgres",
    ] {
        SERVER.psql(&target, &format!("GRANT {role} TO between"));
        let reason = match role {
            "postgres" => "the rights of a superuser",
            role => role,
        };
        both_refuse(&export, &url, ImportOptions::default(), |_| true, reason);
        SERVER.psql(&target, &format!("REVOKE {role} FROM between"));
    }
    import_chosen(&export, &url, ImportOptions::default(), |_| true).expect("an ordinary role");
}

/// Takes a few seconds: 140 MiB of large objects are 280 MiB of SQL, which is read twice.
#[test]
fn skip_damaged_restores_large_objects() {
    const CHUNK: usize = 400 << 10;
    const CHUNKS: usize = 350;
    let sandbox = Sandbox::new();
    let reader = fs::read_to_string(sandbox.home().join("recipients.txt")).expect("reads");
    let mut forger = Forger::new(&reader);
    let before = forger.segment(b"CREATE TABLE public.t (a int);\n");
    let create = forger.segment(b"SELECT pg_catalog.lo_create(7);\n");
    let zeros = "00".repeat(CHUNK);
    // Use the same chunk repeatedly: each copy appends to the large object.
    let end = "(SELECT coalesce(max(pageno) + 1, 0) * 2048 FROM pg_largeobject WHERE loid = 7)";
    let put = format!("SELECT pg_catalog.lo_put(7, {end}, '\\x{zeros}');\n");
    let put = forger.segment(put.as_bytes());
    let segments = [vec![create], vec![put; CHUNKS]].concat();
    let streams = vec![
        forger.stream(StreamKind::Before, "schema", &[before]),
        forger.stream(StreamKind::After, "large objects", &segments),
    ];
    let manifest = manifest(Engine::POSTGRES, streams).encode();
    forger.write(&manifest, &sandbox.path("large.car"));
    let target = SERVER.create_database("large target");
    let import = [
        "import",
        "large.car",
        "--into",
        &target,
        "--skip-damaged",
        "--trust-snapshot",
    ];
    sandbox.run(&import).succeeded();
    let size = "SELECT sum(length(data)) FROM pg_largeobject";
    assert_eq!(SERVER.psql(&target, size), format!("{}\n", CHUNK * CHUNKS));
}
