//! Exports of one tenant.

mod doubts;
mod draft;
mod indexes;
mod keys;
mod leaks;
mod others;
mod owners;
mod periods;
mod shares;

use std::fs;

use souverain_tests::{
    child,
    program::{CommandOutput, Sandbox, tree},
};

use super::{SERVER, Service, new_database, run};

const EXPORT: &str = "export DB --tenant tenant_id=2 --map map.toml";

/// Tables, each with the condition for the rows of tenant 2.
const TABLES: [(&str, &str); 10] = [
    ("countries", "code = 'DE'"),
    ("migrations", "true"),
    ("tenants", "id = 2"),
    ("users", "tenant_id = 2"),
    ("orders", "tenant_id = 2"),
    ("invoices", "order_id % 3 = 1"),
    ("messages", "id % 3 = 1"),
    ("files", "id % 3 = 1"),
    ("events", "id % 3 = 1"),
    (
        "pg_largeobject",
        "loid IN (SELECT scan FROM invoices WHERE order_id % 3 = 1)",
    ),
];

fn assert_has_only_tenant_2(service: &Service, url: &str) {
    let select = |(table, condition)| format!("SELECT t::text FROM {table} t WHERE {condition}");
    let [own, all] = [TABLES, TABLES.map(|(table, _)| (table, "true"))]
        .map(|tables| tables.map(select).join(" UNION ALL ") + " ORDER BY 1");
    assert_eq!(SERVER.psql(url, &all), service.sql(&own));
    let constraints = "SELECT count(*) FROM pg_constraint WHERE convalidated";
    assert_eq!(SERVER.psql(url, constraints), service.sql(constraints));
}

#[test]
fn tenant_gets_its_rows_and_files_from_a_database_and_from_a_snapshot() {
    let service = Service::new();
    for file in [
        "1/a.txt",
        "2/deep/b.txt",
        "22/c.txt",
        "blobs/1.txt",
        "blobs/2.txt",
        "blobs/4.txt",
    ] {
        service.sandbox.write(&format!("uploads/{file}"), file);
    }
    service.sql("INSERT INTO files VALUES (7, 1, '1'), (10, 1, '2/../1/a.txt')");
    service.ok("export DB uploads --tag all");
    for (source, target) in [("DB", "live"), ("--from all", "stored")] {
        let made = service.run(&format!(
            "{} --files uploads/{{tenant_id}}/** --files uploads/{{files.path}}",
            EXPORT.replace("DB", source)
        ));
        made.assert_stderr_has("not files in uploads: 2");
        service.ok(&format!("verify {}", made.stdout));
        service.ok(&format!(
            "import {} --source uploads --into {target}",
            made.stdout
        ));
        let paths: Vec<_> = tree(&service.sandbox.path(target))
            .into_keys()
            .map(|path| path.display().to_string())
            .collect();
        assert_eq!(
            paths.join(" "),
            "2 2/deep 2/deep/b.txt blobs blobs/1.txt blobs/4.txt"
        );
        assert_has_only_tenant_2(&service, &service.restore(made));
    }
}

#[test]
fn snapshot_of_a_tenant_restores_with_recover_sh_and_as_plain_files() {
    let service = Service::new();
    let cid = service.ok(&EXPORT.replace("tenant_id", "tenants.id"));
    assert_eq!(
        service.ok(&format!("dump {cid} countries --format jsonl")),
        r#"{"code":"DE"}"#
    );
    assert_eq!(
        service
            .ok(&format!("dump {cid} users --format csv"))
            .lines()
            .count(),
        11
    );
    service.ok(&format!("get {cid} folder"));
    let target = new_database();
    let script = format!(
        "sh recover.sh ../home/identity.txt ../out && psql -X -v ON_ERROR_STOP=1 -d {target} -f ../out/*.sql"
    );
    let recovered = child::command("sh")
        .args(["-c", &script])
        .current_dir(service.sandbox.path("folder"))
        .output();
    CommandOutput::of(recovered.expect("runs")).succeeded();
    assert_has_only_tenant_2(&service, &target);
}

#[test]
fn tables_without_a_path_and_rows_of_other_tenants_stop_the_export() {
    let service = Service::new();
    service.sandbox.write("bare.toml", "shared = []");
    service
        .run("export DB --tenant tenant_id=2 --map bare.toml")
        .failed(2, "the map gives the table files no owner");
    service
        .run(&EXPORT.replace("=2", "=9"))
        .failed(2, "no row has the value");
    service
        .run(&EXPORT.replace("tenant_id", "id"))
        .failed(2, "another meaning");
    assert!(
        service
            .ok(&format!("{EXPORT} --dry-run"))
            .contains(" 3   9  invoices    child: invoices.order_id -> orders\n")
    );
    service.sql("UPDATE users SET manager_id = 2 WHERE id = 1");
    service
        .run(EXPORT)
        .failed(1, "users id=1 refers to users id=2 of another tenant");
    assert!(service.sandbox.snapshot_cids().is_empty());
    let [unlinked, included] = ["unlink", "include"]
        .map(|action| service.restore(service.run(&format!("{EXPORT} --foreign-rows {action}"))));
    assert_eq!(
        SERVER.psql(&included, "SELECT id FROM users WHERE tenant_id <> 2"),
        "2\n"
    );
    service.sql("UPDATE users SET manager_id = NULL WHERE id = 1");
    assert_has_only_tenant_2(&service, &unlinked);
}

#[test]
fn plan_declares_references_and_retention_keeps_tenants_apart() {
    let service = Service::new();
    service.ok("plan add two DB --tenant tenant_id=2 --shared migrations --exclude-table events* --exclude-table messages");
    let plans = service.sandbox.read("home/plans.toml");
    service.sandbox.write(
        "home/plans.toml",
        format!("{plans}\n[[two.reference]]\nfrom = 'files.user_id'\nto = 'users.id'\n"),
    );
    for command in [
        "export DB",
        "run two",
        &EXPORT.replace("=2", "=3"),
        "forget --keep-last 1 --yes",
    ] {
        service.ok(command);
    }
    assert_eq!(service.sandbox.snapshot_cids().len(), 3);
    assert_eq!(
        service.ok("dump two files --format jsonl").lines().count(),
        2
    );
}

#[test]
fn part_of_a_snapshot_of_others_is_not_trusted() {
    let service = Service::new();
    service.ok("export DB --car all.car");
    service.ok("--home other init");
    let cid = service.ok(&EXPORT.replace("DB", "--home other --from all.car -i home/identity.txt"));
    service
        .run(&format!(
            "--home other import {cid} --into {}",
            new_database()
        ))
        .failed(1, "--trust-snapshot");
}

#[test]
fn odd_columns_and_paths_bring_in_no_other_tenant() {
    let sandbox = Sandbox::new();
    sandbox.sqlite("a.db", "CREATE TABLE tenants (id TEXT COLLATE NOCASE PRIMARY KEY); INSERT INTO tenants VALUES ('a'), ('b');
        CREATE TABLE f (id INTEGER PRIMARY KEY, tenant TEXT REFERENCES tenants, path); INSERT INTO f VALUES (1, 'A', 'own'), (2, 'a', 'w/b/a');
        CREATE TABLE g (tenant TEXT CHECK (tenant COLLATE NOCASE <> 'x'), f REFERENCES f); INSERT INTO g VALUES ('A', 1)");
    ["w/a/own", "w/b/a"]
        .iter()
        .for_each(|file| sandbox.write(file, ""));
    sandbox.write("bare.toml", "shared = []");
    let all = sandbox.ok(&["export", "sqlite:a.db", "w"]);
    for source in ["sqlite:a.db", &format!("--from {all}")] {
        let made = run(&sandbox, &format!("export {source} --tenant tenant=a --map bare.toml --files w/{{tenant}}/{{f.path}} --files w/*/{{tenant}}/**")).incomplete();
        let listed = sandbox.ok(&["ls", made.stdout.trim()]);
        assert!(
            listed.contains("a/own") && !listed.contains("b/a"),
            "{listed}{made:?}"
        );
        // The key of the tenants ignores case.
        assert!(
            sandbox
                .ok(&["dump", made.stdout.trim(), "g"])
                .contains("'A'")
        );
    }
    run(
        &sandbox,
        "export sqlite:a.db --tenant tenants.id=a --map bare.toml",
    )
    .failed(2, "cannot tell if g.tenant names the tenant");
    sandbox.sqlite("a.db", "CREATE TABLE h (f REFERENCES f, tenant AS ('b'))");
    run(
        &sandbox,
        "export sqlite:a.db --tenant tenant=a --map bare.toml",
    )
    .failed(2, "the column is generated");
}

#[test]
fn refuses_keys_that_differ_only_in_their_type() {
    let sandbox = Sandbox::new();
    sandbox.sqlite(
        "a.db",
        "CREATE TABLE p (id PRIMARY KEY, tenant INT); INSERT INTO p VALUES (7, 1), ('7', 2);
        CREATE TABLE c (p REFERENCES p); INSERT INTO c VALUES ('7')",
    );
    run(&sandbox, "export sqlite:a.db --tenant tenant=1")
        .failed(2, "cannot tell the keys of two parents apart");
}

#[test]
fn no_pattern_selects_the_file_with_the_rows_of_all_tenants() {
    let sandbox = Sandbox::new();
    sandbox.write("app/var/logo", "");
    sandbox.sqlite(
        "app/var/a.db",
        "CREATE TABLE t (id INTEGER PRIMARY KEY, tenant INT); INSERT INTO t VALUES (1, 1), (2, 2)",
    );
    for pattern in ["app/**", "app/*/**", "app/var/**", "app/var/*", "app/var"] {
        let export =
            format!("export sqlite:app/var/a.db --tenant tenant=1 --shared-files {pattern}");
        let made = run(&sandbox, &export).succeeded();
        let listed = sandbox.ok(&["ls", made.stdout.trim()]);
        assert!(
            listed.contains("logo") && !listed.contains("a.db"),
            "{pattern}: {listed}"
        );
    }
}

/// Returns a home, the database `a.db` with these tables, and `bare.toml`: a map without owners, which an export translates.
fn with_database(sql: &str) -> Sandbox {
    let sandbox = Sandbox::new();
    sandbox.write("bare.toml", "shared = []");
    sandbox.sqlite("a.db", sql);
    sandbox
}

fn export(sandbox: &Sandbox, options: &str) -> CommandOutput {
    run(sandbox, &format!("export sqlite:a.db {options}"))
}

/// Replaces the line of a table in `map.toml` with the one that a question of the draft offers.
fn answer(sandbox: &Sandbox, table: &str) {
    let text = sandbox.read("map.toml");
    let start = format!("{table} = ");
    let offered = text
        .lines()
        .filter_map(|line| line.strip_prefix('#'))
        .find(|line| line.trim().starts_with(&start));
    let line = text.lines().find(|line| line.starts_with(&start));
    sandbox.write(
        "map.toml",
        text.replace(line.expect(&text), offered.expect(&text).trim()),
    );
}

/// Restores the result of an export, and queries it.
fn query(sandbox: &Sandbox, made: CommandOutput, sql: &str) -> String {
    let cid = made
        .complete_unless(&["unowned-rows"])
        .stdout
        .trim()
        .to_owned();
    sandbox.ok(&["import", &cid, "--into", &format!("sqlite:{cid}.db")]);
    let rows = sandbox.sqlite(&format!("{cid}.db"), sql);
    fs::remove_file(sandbox.path(&format!("{cid}.db"))).expect("removes");
    rows.trim_end().replace('\n', " ")
}
