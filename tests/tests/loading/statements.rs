//! The statement of a migration reports each difference, and no other.

use souverain_tests::program::{CommandOutput, Sandbox};

use crate::engines::{Database, Engine};

const SCHEMA: &str = "CREATE TABLE tenants (id {id});
    CREATE TABLE docs (id {id}, tenant_id int NOT NULL, price numeric(6, 2) NOT NULL, code char(4) NOT NULL,
        kind varchar(9) CHECK (kind IN ('a', 'b')), size int CHECK (size BETWEEN 0 AND 9 AND size <> 7), FOREIGN KEY (tenant_id) REFERENCES tenants (id));
    CREATE VIEW prices AS SELECT price FROM docs;
    INSERT INTO tenants VALUES (1), (2); INSERT INTO docs (tenant_id, price, code) VALUES (1, 1.5, 'x'), (2, 2, 'y')";

fn migrate(home: &Sandbox, target: &Database, more: &[&str]) -> CommandOutput {
    home.run(
        &[
            &[
                "migrate",
                "latest",
                "--json",
                "--into",
                &target.with_prefix(),
            ],
            more,
        ]
        .concat(),
    )
}

#[track_caller]
fn assert_same(migrated: CommandOutput) -> String {
    let stdout = migrated.succeeded().stdout;
    assert!(stdout.contains("\"same\":true"), "{stdout}");
    stdout
}

#[test]
fn edited_sql_and_placeholders_are_no_difference_but_a_changed_schema_or_value_is() {
    let home = Sandbox::new();
    home.write("map.toml", "withhold = ['docs.price', 'docs.code']");
    for engine in [Engine::Sqlite, Engine::Mysql, Engine::Postgres] {
        let source = engine.create(&home, SCHEMA).with_prefix();
        home.ok(&[
            "export",
            &source,
            "--tenant",
            "tenants.id=1",
            "--map",
            "map.toml",
        ]);
        assert_same(migrate(&home, &engine.create(&home, ""), &[]));
    }
    // The target changes what it gets. An empty database can have no trigger, but these count as parts of the server.
    let target = Engine::Postgres.create(
        &home,
        "CREATE FUNCTION pg_catalog.meddle() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
            IF EXISTS (SELECT FROM pg_event_trigger_ddl_commands() WHERE object_identity LIKE '%docs') AND EXISTS (SELECT FROM pg_constraint WHERE contype = 'f') THEN
                UPDATE public.docs SET price = 0.01; COMMENT ON VIEW public.prices IS 'new';
            END IF; END $$;
        CREATE EVENT TRIGGER meddle ON ddl_command_end EXECUTE FUNCTION pg_catalog.meddle(); ALTER EXTENSION plpgsql ADD EVENT TRIGGER meddle",
    );
    let output = home
        .run(&["migrate", "latest", "--into", &target.url])
        .exited(3, "the first is public.docs");
    output.assert_stderr_has("see COMMENT ON VIEW");
}

#[test]
fn loads_and_casts_are_compared_by_their_values() {
    let home = Sandbox::new();
    let source = Engine::Sqlite.create(
        &home,
        "CREATE TABLE jobs (id {id}, done int, began int); INSERT INTO jobs VALUES (1, 1, 86400)",
    );
    home.ok(&["export", &source.with_prefix()]);
    let cast = "--cast=jobs.began=unix-s";
    assert_same(migrate(&home, &Engine::Postgres.create(&home, ""), &[cast]));
    for engine in [Engine::Sqlite, Engine::Mysql, Engine::Postgres] {
        let target = engine.create(
            &home,
            "CREATE TABLE jobs (extra int DEFAULT 7, began timestamp NULL, done boolean, id {id})",
        );
        assert!(assert_same(migrate(&home, &target, &[cast, "--merge"])).contains("converted"));
        assert_same(migrate(&home, &target, &[cast, "--data-only", "--yes"]));
        assert_eq!(target.query("SELECT id, extra FROM jobs WHERE done"), "1|7");
    }
}
