//! Restores that check their result: `drill`, `migrate`, and `load.sh` with the stock clients.

use std::fs;

use serde_json::json;
use souverain_tests::{
    child,
    loopback::SocketTrap,
    mysql::Flavor,
    program::{CommandOutput, Sandbox, of_type},
    running::RunningAgent,
};

use super::{Database, Engine};

const ORDERS: &str = "CREATE TABLE orders (id {id}, item text, price float);
    INSERT INTO orders (item, price) VALUES ('thé', 0.1234567), ('milk', NULL);
    CREATE VIEW items AS SELECT item FROM orders;";
/// The stock clients must keep the comment and the carriage return, and the event must not run in a drill.
const CODE: &str = "
DELIMITER //
CREATE TRIGGER t BEFORE INSERT ON orders FOR EACH ROW BEGIN -- upper case\r
    SET NEW.item = UPPER(NEW.item); END//
CREATE EVENT e ON SCHEDULE EVERY 1 SECOND DO DELETE FROM orders//";

fn orders(engine: Engine, sandbox: &Sandbox) -> Database {
    engine.create(
        sandbox,
        &[ORDERS, engine.flavor().map_or("", |_| CODE)].concat(),
    )
}

/// Takes more than five seconds, because the drill creates a server of each kind.
#[test]
fn drill_restores_mysql_and_mariadb_in_servers_of_its_own() {
    let sandbox = Sandbox::new();
    let live = Engine::MYSQL.map(|engine| orders(engine, &sandbox));
    sandbox.ok(&["export", &live[0].url, &live[1].url]);
    let mut drill = sandbox.command(&["drill", "latest", "--json", "-i", "home/identity.txt"]);
    for Database { name, url, engine } in &live {
        let query = format!(
            "{name}=SELECT count(*) = 2 AND (VERSION() LIKE '%MariaDB%') = {} AND @@skip_networking AND @@event_scheduler <> 'ON'
             AND LOAD_FILE(@@pid_file) IS NULL FROM items WHERE item IN ('thé', 'milk')",
            *engine == Engine::Mariadb
        );
        drill.args(["--against", &format!("{name}={url}"), "--check-sql", &query]);
    }
    drill.args([
        "--check",
        "mysql -e 'DROP VIEW items' && mariadb -e 'DROP TABLE orders'",
    ]);
    live[1].execute("UPDATE orders SET item = 'rice' WHERE id = 2");

    // The settings of the user must lead no program of the drill to another server.
    let (socket, scratch) = (sandbox.path("trap"), sandbox.path("tmp"));
    let trap = SocketTrap::at(&socket);
    sandbox.write(
        ".my.cnf",
        format!("[client]\nsocket={}\n[mysqld]\nunknown\n", socket.display()),
    );
    fs::create_dir(&scratch).expect("creates");
    drill.envs([("MYSQL_UNIX_PORT", &socket), ("TMPDIR", &scratch)]);
    let output = CommandOutput::run(drill.env("PATH", Flavor::Mysql.search_path()));
    trap.assert_unused();

    let objects = output.succeeded().objects();
    let result = &of_type(&objects, "drill")[0];
    assert_eq!(result["checks"], json!([true, true, true]));
    assert_eq!(result["percent_complete"], 100.0);
    let differences = of_type(&objects, "drill_difference");
    let named = differences
        .iter()
        .map(|one| json!([one["stream"], one["change"], one["name"]]));
    assert_eq!(
        Vec::from_iter(named),
        [json!(["orders", "changed", "id=2"])]
    );
    assert_eq!(fs::read_dir(&scratch).expect("reads").count(), 0);
    assert_eq!(live[0].query("SELECT count(*) FROM items"), "2");
}

#[test]
fn load_sh_fills_only_an_empty_database_and_keeps_definers_if_it_may() {
    for engine in Engine::MYSQL {
        let sandbox = Sandbox::new();
        let source = orders(engine, &sandbox);
        sandbox.ok(&["get", &sandbox.ok(&["export", &source.url]), "folder"]);
        let server = source.mysql().server;
        let shell = |script: &str| {
            let mut shell = child::command("sh");
            shell.args(["-c", script]).current_dir(sandbox.path(""));
            CommandOutput::run(shell.envs([
                ("HOME", sandbox.path("")),
                ("MYSQL", server.flavor().client_program()),
            ]))
        };
        let printed = shell("sh folder/recover.sh home/identity.txt out").succeeded();
        let load = |database: &str, user: &str| {
            let target = format!(
                "{database} --no-defaults -u{user} -S{}",
                server.socket().display()
            );
            shell(&printed.stdout.replace("DATABASE", &target))
        };
        let [copy, limited] = [server.database(), server.database()];
        load(&copy.name, "root").succeeded();
        load(&copy.name, "root").exited(1, "is not empty");
        assert_eq!(copy.dump(), source.dump());
        drop(limited.url_with_rights("ALL"));
        load(&limited.name, &limited.name).exited(0, "may not set definers");
        // The account has the name of its database.
        assert_eq!(
            limited
                .dump()
                .replace("`DATABASE`@`%`", "`root`@`localhost`"),
            source.dump()
        );
    }
}

#[test]
fn migration_reads_the_same_rows_back() {
    let (old, new) = (Sandbox::new(), Sandbox::new());
    let roots = Engine::ALL.map(|engine| {
        let root = old.ok(&["export", &engine.create(&old, ORDERS).with_prefix()]);
        old.ok(&["share", &root, "--with", "public"]);
        root
    });
    let agent = RunningAgent::start(&old, &[]);
    new.write("key", old.read("home/identity.txt"));
    let across = [
        (Engine::Mysql, Engine::Mariadb),
        (Engine::Mariadb, Engine::Mysql),
    ];
    for (from, to) in Engine::ALL
        .map(|engine| (engine, engine))
        .into_iter()
        .chain(across)
    {
        let (root, target) = (&roots[from as usize], to.create(&new, ""));
        let mut url = target.with_prefix();
        if to == Engine::Mariadb {
            url += "&replace-collation=utf8mb4_0900_ai_ci:utf8mb4_general_ci";
        }
        let command = format!(
            "migrate {root} --peer {} -i key --into {url} --trust-snapshot --json",
            agent.tcp()
        );
        let objects = new.objects(&Vec::from_iter(command.split(' ')));
        // The two servers spell a schema differently. Different rows would give the exit code 3.
        assert_eq!(of_type(&objects, "migrated")[0]["same"], from == to);
        assert_eq!(target.query("SELECT * FROM items ORDER BY 1"), "milk\nthé");
    }
}
