//! Schemas, conditions, defaults and secrets that do not follow the usual patterns.

use super::{
    super::{export, query, with_database},
    SERVER, assert_tells_nothing, service,
};

#[test]
fn foreign_key_to_the_tenants_outranks_the_look_of_a_schema() {
    let service = service(
        "CREATE TABLE accounts (id int PRIMARY KEY, slug text); INSERT INTO accounts VALUES (1, 'own'), (2, 'rival');
        CREATE SCHEMA own; CREATE SCHEMA rival; CREATE SCHEMA audit;
        CREATE TABLE own.posts (id int); CREATE TABLE rival.posts (id int);
        CREATE TABLE audit.posts (account_id int REFERENCES accounts, v text); INSERT INTO audit.posts VALUES (1, 'mine'), (2, 'rival')",
    );
    let made = service.run("export DB --tenant-schema own").succeeded();
    assert_tells_nothing(&service, &made);
    assert_eq!(
        SERVER.psql(&service.restore(made), "SELECT v FROM audit.posts"),
        "mine\n"
    );
    service.sql("ALTER TABLE own.posts ADD account_id int REFERENCES accounts");
    let made = service
        .run("export DB --tenant-schema own --dry-run")
        .succeeded();
    made.assert_stderr_has("another tenant: audit.posts");
}

#[test]
fn schemas_that_the_tenant_does_not_need_are_left_out() {
    let service = service(
        "CREATE SCHEMA own; CREATE SCHEMA rival; CREATE SCHEMA third; CREATE SCHEMA kinds; CREATE SCHEMA tools; CREATE SCHEMA ext;
        CREATE EXTENSION citext SCHEMA ext; CREATE TYPE kinds.stage AS ENUM ('new'); CREATE TABLE kinds.old (id int);
        CREATE FUNCTION tools.one() RETURNS int LANGUAGE sql AS 'SELECT 1';
        CREATE TABLE own.posts (stage kinds.stage); INSERT INTO own.posts VALUES ('new');
        CREATE TABLE own.schema_migrations (version text PRIMARY KEY); CREATE TABLE rival.articles (id serial);
        CREATE TABLE rival.schema_migrations (version text PRIMARY KEY); INSERT INTO rival.schema_migrations VALUES ('7777')",
    );
    service.sandbox.write(
        "map.toml",
        service.ok("export DB --tenant-schema own --draft"),
    );
    let made = service
        .run("export DB --tenant-schema own --map map.toml")
        .succeeded();
    assert!(
        made.stderr.contains("keeps one: rival, third")
            && made.stderr.contains("tenants: kinds, tools"),
        "{made:?}"
    );
    assert_tells_nothing(&service, &made);
    let rows = "SELECT stage, tools.one(), 'a'::ext.citext FROM own.posts";
    assert_eq!(SERVER.psql(&service.restore(made), rows), "new|1|a\n");
}

#[test]
fn objects_for_the_keys_of_others_are_left_out_or_named() {
    let service = service(
        "CREATE TABLE tenants (id int PRIMARY KEY); INSERT INTO tenants VALUES (1), (2), (3);
        CREATE TABLE a (tenant_id int REFERENCES tenants) PARTITION BY LIST ((tenant_id::text));
        CREATE TABLE a_own PARTITION OF a FOR VALUES IN ('1'); CREATE TABLE a_rival PARTITION OF a FOR VALUES IN ('2');
        CREATE TABLE b (tenant_id bigint); CREATE TABLE b_rival (CHECK (tenant_id IN (2, 3))) INHERITS (b);
        CREATE TABLE b_both (CHECK (tenant_id IN (1, 3))) INHERITS (b);
        CREATE TABLE c (tenant_id int REFERENCES tenants) PARTITION BY LIST ((tenant_id % 2)); CREATE TABLE c_even PARTITION OF c FOR VALUES IN (0);
        CREATE TABLE docs (tenant_id int REFERENCES tenants, v text); CREATE INDEX rival_third ON docs (v) WHERE tenant_id IN (2, 3);
        CREATE VIEW report_rival AS SELECT * FROM docs WHERE tenant_id = 2; CREATE VIEW rest AS SELECT * FROM docs WHERE NOT (tenant_id = 2)",
    );
    let made = service
        .run("export DB --tenant tenant_id=1 --map bare.toml")
        .succeeded();
    assert!(
        made.stderr.contains("b_both_tenant_id_check, view rest")
            && made.stderr.contains("tenants: c_even"),
        "{made:?}"
    );
    assert_tells_nothing(&service, &made);
    let rows = "INSERT INTO a VALUES (1); INSERT INTO b_both VALUES (1); SELECT count(*) FROM pg_views WHERE viewname = 'rest'";
    assert!(SERVER.psql(&service.restore(made), rows).ends_with("0\n"));
}

#[test]
fn sequences_in_sums_and_domains_continue() {
    let service = service(
        "CREATE TABLE tenants (id int PRIMARY KEY); INSERT INTO tenants VALUES (1), (2);
        CREATE SEQUENCE yearly MAXVALUE 9999; CREATE SEQUENCE typed; CREATE SEQUENCE scaled; CREATE DOMAIN ticket AS bigint DEFAULT nextval('typed');
        CREATE TABLE t (tenant_id int REFERENCES tenants, a bigint DEFAULT 20240000 + nextval('yearly'), b ticket, c int DEFAULT 10 * nextval('scaled'));
        INSERT INTO t (tenant_id) VALUES (1), (1), (2)",
    );
    let made = service.run("export DB --tenant tenant_id=1").succeeded();
    made.assert_stderr_has("after the import: scaled\n");
    let next = SERVER.psql(
        &service.restore(made),
        "INSERT INTO t (tenant_id) VALUES (1) RETURNING a, b",
    );
    assert!(next.starts_with("20240003|3\n"), "{next}");
}

#[test]
fn secrets_under_a_check_are_replaced_or_stop_the_export() {
    let sql = |check: &str| {
        format!(
            "CREATE TABLE tenants (id int PRIMARY KEY); INSERT INTO tenants VALUES (1), (2);
            CREATE TABLE users (id int PRIMARY KEY, password_hash text NOT NULL CHECK ({check}), otp_secret text, otp_on bool,
                api_token text NOT NULL CHECK (api_token LIKE 'sk-%' AND length(api_token) = 12), CHECK (NOT otp_on OR otp_secret IS NOT NULL));
            INSERT INTO users VALUES (1, 'rival hash', 'rival', true, 'sk-rival 123'), (2, 'third hash', 'third', false, 'sk-third 123');
            CREATE TABLE members (tenant_id int REFERENCES tenants, user_id int REFERENCES users); INSERT INTO members VALUES (1, 1), (2, 1), (1, 2), (2, 2)"
        )
    };
    let service = service(&sql("length(password_hash) >= 8"));
    let draft = service.ok("export DB --tenant tenant_id=1 --draft");
    service.sandbox.write("map.toml", &draft);
    let made = service
        .run("export DB --tenant tenant_id=1 --map map.toml")
        .succeeded();
    assert_tells_nothing(&service, &made);
    let rows = "SELECT length(otp_secret), length(api_token) FROM users ORDER BY id";
    assert_eq!(SERVER.psql(&service.restore(made), rows), "|12\n|12\n");
    let draft = "tenant = 'tenants.id'
        secret = ['users.password_hash', 'users.otp_secret', 'users.api_token']
        [owners]
        tenants.column = 'id'
        members.column = 'tenant_id'
        users = { owner = 'person', columns = ['password_hash', 'otp_secret', 'otp_on', 'api_token'] }"
        .to_owned();
    service.sandbox.write("map.toml", &draft);
    let made = service
        .run("export DB --tenant tenant_id=1 --map map.toml")
        .succeeded();
    assert_tells_nothing(&service, &made);
    assert_eq!(SERVER.psql(&service.restore(made), rows), "32|12\n|12\n");

    let [short, fixed] = ["length(password_hash) = 10", "password_hash LIKE '% hash'"]
        .map(|check| with_database(&sql(check)));
    let [made, refused] = [&short, &fixed].map(|sandbox| {
        sandbox.write("map.toml", &draft);
        export(sandbox, "--tenant tenant_id=1 --map map.toml")
    });
    assert_eq!(
        query(
            &short,
            made,
            "SELECT count(*) FROM users WHERE password_hash NOT LIKE '%hash'"
        ),
        "2"
    );
    refused.failed(2, "cannot blank users.password_hash");
}
