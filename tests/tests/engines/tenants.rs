//! Exports of one tenant, and deliveries to all.

use std::fs;

use souverain_tests::program::Sandbox;

use super::{Database, Engine};

const SAAS: &str = "
    CREATE TABLE tenants (id {id}, name varchar(40));
    CREATE TABLE users (id {id}, tenant_id integer NOT NULL, name text, FOREIGN KEY (tenant_id) REFERENCES tenants (id));
    CREATE TABLE notes (user_id integer, body text, FOREIGN KEY (user_id) REFERENCES users (id));
    INSERT INTO tenants (name) VALUES ('acme'), ('globex');
    INSERT INTO users (tenant_id, name) VALUES (1, 'ann'), (2, 'globex-bob'), (2, 'globex-eve');
    INSERT INTO notes VALUES (2, 'globex-note'), (1, 'it''s ours');";

pub(super) fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

impl Database {
    /// Returns the argument that names the database as a source with tables.
    pub(crate) fn with_prefix(&self) -> String {
        match self.engine {
            Engine::Sqlite => format!("sqlite:{}", self.url),
            _ => self.url.clone(),
        }
    }
}

/// Runs a command that makes a snapshot, and restores that snapshot to a new database.
#[track_caller]
pub(super) fn copy_by(sandbox: &Sandbox, engine: Engine, command: &str) -> Database {
    restore(sandbox, engine, &sandbox.ok(&words(command)))
}

#[track_caller]
pub(super) fn restore(sandbox: &Sandbox, engine: Engine, snapshot: &str) -> Database {
    let copy = engine.create(sandbox, "");
    sandbox.ok(&words(&format!(
        "import {} --into {}",
        snapshot.trim(),
        copy.url
    )));
    copy
}

#[track_caller]
pub(super) fn assert_lacks(text: &str, secrets: &[&str]) {
    for secret in secrets {
        assert!(!text.contains(secret), "{secret} is in {text}");
    }
}

/// Adds tenants whose deliveries the identity of the sandbox opens.
pub(super) fn host(sandbox: &Sandbox, tenants: &[[&str; 2]]) {
    fs::create_dir(sandbox.path("tenants")).expect("creates");
    for [name, id] in tenants {
        sandbox.ok(&words(&format!(
            "tenant add {name} --id {id} --tenants tenants --to home/recipients.txt"
        )));
    }
}

pub(super) fn delivery(name: &str) -> String {
    format!("latest --home tenants/{name} -i home/identity.txt")
}

#[test]
fn tenant_gets_its_rows_and_no_count_of_others() {
    for engine in Engine::ALL {
        let sandbox = Sandbox::new();
        let source = engine.create(&sandbox, SAAS).with_prefix();
        let copy = copy_by(
            &sandbox,
            engine,
            &format!("export {source} --tenant tenants.id=1"),
        );
        assert_lacks(&copy.dump(), &["globex"]);
        host(&sandbox, &[["acme", "1"]]);
        sandbox.ok(&words(&format!(
            "export {source} --each-tenant tenants.id --tenants tenants"
        )));
        assert_eq!(
            restore(&sandbox, engine, &delivery("acme")).dump(),
            copy.dump()
        );
        let next = "INSERT INTO users (tenant_id) VALUES (1); SELECT max(id) FROM users; SELECT body FROM notes";
        assert_eq!(copy.query(next), "2\nit's ours");
    }
}

#[test]
fn reuse_between_two_runs_stops_a_tenant_and_a_migration_does_not() {
    for engine in [Engine::Sqlite, Engine::Postgres, Engine::Mariadb] {
        let sandbox = Sandbox::new();
        let database = engine.create(&sandbox, SAAS);
        host(&sandbox, &[["acme", "1"]]);
        let source = database.with_prefix();
        sandbox.ok(&words(&format!(
            "plan add nightly {source} --each-tenant tenants.id --tenants tenants"
        )));
        let run_after = |sql: &str| {
            database.execute(sql);
            sandbox.run(&["run", "nightly"])
        };
        sandbox.ok(&["run", "nightly"]);
        run_after("ALTER TABLE tenants ADD created_at timestamp DEFAULT '2020-01-02 03:04:05'")
            .exited(1, "created_at is new");
        sandbox.ok(&words("plan accept nightly --yes"));
        run_after(match engine {
            Engine::Sqlite => "UPDATE tenants SET created_at = strftime('%s', created_at)",
            Engine::Postgres => "SET timezone = 'Asia/Kolkata'; ALTER TABLE tenants ALTER created_at TYPE timestamptz",
            _ => "ALTER TABLE tenants MODIFY created_at datetime(6)",
        }).succeeded();
        run_after("UPDATE tenants SET created_at = '2021-01-01 00:00:00'").exited(1, "another row");
        sandbox.ok(&words("tenant resume --all --accept-row --tenants tenants"));
        sandbox.ok(&["run", "nightly"]);
    }
}

#[test]
fn partitions_views_definers_and_sequences_of_mysql_name_no_other_tenant() {
    const OBJECTS: &str = "
        CREATE TABLE events (tenant_id int) PARTITION BY LIST (tenant_id) (PARTITION acme VALUES IN (1, 7654), PARTITION globex VALUES IN (2));
        CREATE TABLE days (tenant_id int, day date) PARTITION BY RANGE (year(day)) (PARTITION early VALUES LESS THAN (2030));
        INSERT INTO events VALUES (1), (2);
        CREATE VIEW globex_report AS SELECT 1 AS one;
        CREATE VIEW initech AS SELECT id FROM users WHERE tenant_id IN (3, 4);
        CREATE VIEW second AS SELECT * FROM events PARTITION (globex);
        CREATE VIEW of_second AS SELECT * FROM second;
        CREATE VIEW names AS SELECT name FROM users;
        CREATE EVENT purge_initech ON SCHEDULE EVERY 1 DAY DISABLE DO DELETE FROM users WHERE tenant_id = 3;
        CREATE DEFINER = 'operator'@'inner.host' TRIGGER shout BEFORE INSERT ON notes FOR EACH ROW SET NEW.body = upper(NEW.body);";
    const SEQUENCE: &str = "
        CREATE SEQUENCE numbers START WITH 500;
        CREATE TABLE bills (number int DEFAULT nextval(numbers), tenant_id int);
        INSERT INTO bills (tenant_id) VALUES (1), (2), (2);";
    for engine in Engine::MYSQL {
        let sandbox = Sandbox::new();
        let sequence = if engine == Engine::Mariadb {
            SEQUENCE
        } else {
            ""
        };
        let source = engine.create(&sandbox, &[SAAS, OBJECTS, sequence].concat());
        let copy = copy_by(
            &sandbox,
            engine,
            &format!("export {} --tenant tenant_id=1", source.url),
        );
        let dump = copy.dump();
        assert_lacks(&dump, &["globex", "initech", "7654", "inner.host"]);
        assert!(dump.contains("early") && dump.contains("shout"), "{dump}");
        assert_eq!(copy.query("SELECT * FROM names, events"), "ann|1");
        if !sequence.is_empty() {
            assert_eq!(copy.query("SELECT nextval(numbers)"), "501");
        }
    }
}

#[test]
fn keys_are_equal_as_in_their_collation() {
    const SPELLINGS: &str =
        "('mäßig'), ('MÄßIG'), ('maßig'), ('massig'), ('masig'), ('mäßig '), ('mäßíg')";
    for (engine, own) in Engine::MYSQL
        .into_iter()
        .zip(["utf8mb4_0900_ai_ci", "utf8mb4_uca1400_nopad_as_ci"])
    {
        let sandbox = Sandbox::new();
        let collations = [
            own,
            "utf8mb4_general_ci",
            "utf8mb4_unicode_ci",
            "utf8mb4_bin",
            "latin1_swedish_ci",
        ];
        for collation in collations {
            let source = engine.create(&sandbox, &format!("CREATE TABLE t (site varchar(9) COLLATE {collation}); INSERT INTO t VALUES {SPELLINGS}"));
            let copy = copy_by(
                &sandbox,
                engine,
                &format!("export {} --tenant site=mäßig", source.url),
            );
            let expected = source.query("SELECT * FROM t WHERE site = 'mäßig'");
            assert_eq!(copy.query("SELECT * FROM t"), expected, "{collation}");
        }
    }
}

#[test]
fn each_tenant_gets_its_own_database_with_its_erasures() {
    for engine in Engine::MYSQL {
        let sandbox = Sandbox::new();
        let [acme, bolt] = ["acme", "bolt"].map(|name| engine.create(&sandbox, &format!(
            "CREATE TABLE users (id {{id}}, email text); INSERT INTO users VALUES (1, 'kim@home.test'), (2, 'lou@{name}.test')")));
        let id = |database: &Database| database.name.replace("engines", "");
        host(
            &sandbox,
            &[
                ["absent", "none"],
                ["acme", &id(&acme)],
                ["bolt", &id(&bolt)],
                ["odd", "a?b"],
            ],
        );
        for database in [&acme, &bolt] {
            sandbox.ok(&["subject", "map", &database.url]);
        }
        let pattern = acme.url.replace(&acme.name, "engines{id}");
        sandbox.ok(&words(&format!(
            "plan add nightly {pattern} --each-tenant schema --tenants tenants"
        )));
        sandbox
            .run(&["run", "nightly"])
            .exited(1, "2 of 4 tenants: absent, odd");
        let erase = format!(
            "subject erase kim@home.test --yes --tenant-schema {}",
            acme.name
        );
        sandbox
            .run_with(&[("SOUVERAIN_TENANTS", "tenants")], &words(&erase))
            .succeeded();
        for (name, live, expected) in [
            ("acme", &acme, "lou@acme.test"),
            ("bolt", &bolt, "kim@home.test\nlou@bolt.test"),
        ] {
            assert_eq!(live.query("SELECT email FROM users"), expected);
            assert_eq!(
                restore(&sandbox, engine, &delivery(name)).dump(),
                live.dump()
            );
        }
        sandbox
            .run(&["export", &acme.url, "--tenant-schema", &bolt.name])
            .failed(2, "but that of the tenant is");
        for verb in ["DROP", "CREATE"] {
            acme.execute(&format!("{verb} DATABASE {}", bolt.name));
            sandbox
                .run(&words("run nightly --only acme --only bolt"))
                .exited(1, "has vanished");
        }
    }
}

#[test]
fn binary_key_of_a_tenant_can_be_written_as_a_uuid() {
    let (sandbox, engine) = (Sandbox::new(), Engine::Mysql);
    let id = "0A0B0C0D-0000-4000-8000-00000000000F";
    let source = engine.create(&sandbox, &format!("CREATE TABLE t (site binary(16), n int); INSERT INTO t VALUES (uuid_to_bin('{id}'), 1), ('other', 2)"));
    let copy = copy_by(
        &sandbox,
        engine,
        &format!("export {} --tenant site={id}", source.url),
    );
    assert_eq!(copy.query("SELECT n FROM t"), "1");
}

#[test]
fn rows_and_erasures_reach_a_tenant_under_each_spelling_of_its_key() {
    let (sandbox, engine) = (Sandbox::new(), Engine::Mariadb);
    let live = engine.create(
        &sandbox,
        "ALTER DATABASE COLLATE utf8mb4_unicode_520_ci; CREATE TABLE tenants (id varchar(9) PRIMARY KEY);
         CREATE TABLE users (id int PRIMARY KEY, tenant_id varchar(9), email text, FOREIGN KEY (tenant_id) REFERENCES tenants (id));
         INSERT INTO tenants VALUES ('Lodz'); INSERT INTO users VALUES (1, 'Lodz', 'kim@home.test'), (2, 'Łódź', 'lou@home.test')",
    );
    host(&sandbox, &[["acme", "Lodz"]]);
    sandbox.ok(&words(&format!(
        "export {} --each-tenant tenants.id --tenants tenants",
        live.url
    )));
    sandbox.ok(&["subject", "map", &live.url]);
    let erase = words("subject erase kim@home.test --yes --tenant tenants.id=lodz");
    sandbox
        .run_with(&[("SOUVERAIN_TENANTS", "tenants")], &erase)
        .succeeded();
    let copy = restore(&sandbox, engine, &delivery("acme"));
    assert_eq!(copy.query("SELECT email FROM users"), "lou@home.test");
}

#[test]
fn view_with_any_key_of_a_tenant_stays_behind() {
    for engine in Engine::ALL {
        let sandbox = Sandbox::new();
        let database = engine.create(&sandbox, "CREATE TABLE tenants (id {id}, slug varchar(9) NOT NULL); INSERT INTO tenants VALUES (1, 'acme'), (2, 'bolt');
            CREATE TABLE orders (id {id}, tenant_id integer, FOREIGN KEY (tenant_id) REFERENCES tenants (id));
            CREATE VIEW by_id AS SELECT id FROM orders WHERE tenant_id <> 2;
            CREATE VIEW by_slug AS SELECT id FROM tenants WHERE slug <> 'bolt';
            CREATE VIEW of_all AS SELECT id FROM tenants WHERE slug <> '';");
        let part = if engine == Engine::Mariadb {
            "slug"
        } else {
            "(lower(slug))"
        };
        database.execute(&format!("CREATE UNIQUE INDEX slugs ON tenants ({part})"));
        let prefix = if engine == Engine::Sqlite {
            "sqlite:"
        } else {
            ""
        };
        let source = format!("{prefix}{}", database.url);
        for tenant in ["tenants.id=1", "tenants.slug=acme"] {
            let warnings = sandbox
                .run(&["export", &source, "--tenant", tenant])
                .succeeded()
                .stderr;
            assert!(
                warnings.contains("stays behind: view by_id, view by_slug")
                    && !warnings.contains("of_all"),
                "{warnings}"
            );
        }
    }
}

#[test]
fn copy_restores_without_the_code_that_stays_behind() {
    for engine in Engine::ALL {
        let sandbox = Sandbox::new();
        let source = engine.create(&sandbox, "CREATE TABLE orders (id {id}, tenant_id integer NOT NULL DEFAULT 2, total integer,
                price integer GENERATED ALWAYS AS (CASE WHEN tenant_id = 2 THEN 618 ELSE total END) STORED, CHECK (tenant_id <> 2 OR total > 618));
            INSERT INTO orders (tenant_id, total) VALUES (1, 5), (2, 700);
            CREATE VIEW hooks AS SELECT 'https://op:letmein@hooks.test' AS url;
            CREATE VIEW all_hooks AS SELECT url FROM hooks;
            CREATE VIEW totals AS SELECT total FROM orders;");
        let export = format!("export {} --tenant tenant_id=1", source.with_prefix());
        let copy = copy_by(&sandbox, engine, &export);
        assert_eq!(copy.query("SELECT total FROM totals"), "5");
        assert_lacks(&copy.dump(), &["letmein", "hooks", "618"]);
    }
}
