//! Loss and wrong results.

use super::App;

const ORDERS: &str = "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1), (2);
    CREATE TABLE orders (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, net INT, total INT AS (net + 234));
    INSERT INTO orders VALUES (1, 1, 1000), (2, 2, 5), (3, 1, 6);";

#[test]
fn no_part_replaces_the_whole() {
    let app = App::new(ORDERS);
    let whole = app.ok("export sqlite:app.db");
    app.sql("DELETE FROM orders WHERE id = 1");
    app.ok(&format!(
        "import {whole} --into sqlite:app.db --tenant tenants.id=1 --put-back"
    ));
    app.ok("import latest --into sqlite:app.db --replace --yes");
    app.ok("export sqlite:app.db --tenant tenants.id=1");
    app.run("import latest --into sqlite:app.db --replace --yes")
        .exited(1, "--allow-loss app");
    assert_eq!(app.sql("SELECT count(*) FROM orders"), "3");

    for selection in [
        "--tenant tenants.id=1",
        "--tenant tenant_id=1",
        "--exclude-table orders",
    ] {
        app.ok(&format!("export sqlite:app.db {selection}"));
        std::fs::copy(app.0.path("app.db"), app.0.path("moved.db")).expect("copies");
        let replace = "import latest --into sqlite:moved.db --replace --yes";
        app.run(replace).exited(1, "--allow-loss app");
        assert_eq!(app.query("moved.db", "SELECT count(*) FROM orders"), "3");
        app.ok(&format!("{replace} --allow-loss app"));
        // An earlier restore of the part has no rest.
        app.ok(replace);
    }

    app.ok(&format!(
        "import {whole} --stream orders --into part --format csv"
    ));
    app.run("import --input part --into sqlite:app.db --replace --yes")
        .exited(1, "--allow-loss app");
    app.ok("export sqlite:app.db --tenant tenant_id=1");
    app.ok(&format!("import {whole} --into whole/"));
    app.query(
        "whole/app.sqlite",
        "ALTER TABLE orders RENAME tenant_id TO org_id",
    );
    app.run("import latest --into whole/ --replace --yes")
        .exited(1, "--allow-loss app");

    app.ok(&format!("import {whole} --into all --format csv"));
    app.ok("export sqlite:whole/app.sqlite");
    app.ok("export sqlite:app.db --tenant tenant_id=1");
    for folder in ["all", "whole"] {
        app.run(&format!(
            "import latest --into {folder} --format csv --replace --yes"
        ))
        .exited(1, "--allow-loss app");
    }

    app.0.write("data/notes.txt", "good");
    app.0.write("data/wedding.mp4", "the only copy");
    app.ok("export data --exclude *.mp4");
    app.run("import latest --into data --replace --yes")
        .exited(1, "--allow-loss data");
    assert_eq!(app.files("data"), ["notes.txt", "wedding.mp4"]);
    app.ok("import latest --into data --replace --yes --allow-loss data");
    assert_eq!(app.files("data"), ["notes.txt"]);
}

#[test]
fn copy_of_a_tenant_follows_a_deleted_file() {
    let app = App::new(ORDERS);
    for path in ["up/1/a", "up/1/b", "up/2/c"] {
        app.0.write(path, path);
    }
    let refresh = || {
        app.ok("export sqlite:app.db --tenant tenants.id=1 --files up/{id}/**");
        app.ok("import latest --into copy --replace --yes");
    };
    refresh();
    std::fs::remove_file(app.0.path("up/1/b")).expect("removes");
    refresh();
    assert_eq!(app.files("copy/up"), ["1/a"]);

    app.run("import latest --source up --into up --replace --yes")
        .exited(1, "--allow-loss up");
}

#[test]
fn rules_keep_the_last_snapshot_with_an_emptied_table() {
    let app = App::new(
        "CREATE TABLE invoices AS SELECT value FROM generate_series(1, 100); CREATE TABLE events AS SELECT value FROM generate_series(1, 2000)",
    );
    app.ok("plan add nightly sqlite:app.db --keep-last 1");
    app.ok("run nightly");
    let full = app.0.snapshot_cids().remove(0);
    app.sql("DELETE FROM invoices");
    for _ in 0..2 {
        app.ok("run nightly");
    }
    assert!(app.0.snapshot_cids().contains(&full));
    app.ok("run nightly --accept-smaller");
    assert!(!app.0.snapshot_cids().contains(&full));
}

#[test]
fn a_first_row_of_data_is_no_header() {
    let app = App::new(ORDERS);
    app.0
        .write("pay.csv", "1,ann@corp.test,12.50\n2,bob@corp.test,7.00\n");
    app.run("export csv:pay.csv").failed(1, "--no-header");
    app.ok("export csv:pay.csv --no-header");
    app.ok("import latest --into sqlite:back.db");
    assert_eq!(app.query("back.db", "SELECT count(*) FROM pay"), "2");
}

#[test]
fn masking_covers_undecided_rows_and_sensitive_columns() {
    let app = App::new(
        "CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT, is_staff BOOLEAN, diagnosis TEXT);
        INSERT INTO users SELECT value, 'user' || value || '@corp.test', iif(value = 1, 1, NULL), iif(value % 4, 'flu', 'HIV') FROM generate_series(1, 40)",
    );
    app.0
        .write("draft.toml", app.ok("anonymize sqlite:app.db --draft"));
    app.ok("anonymize sqlite:app.db --rules draft.toml");
    assert!(!app.ok("dump latest users").contains("HIV"));

    let rules = "[tables.users]\nid = 'keep'\nis_staff = 'keep'\ndiagnosis = 'keep'\nemail = { rule = 'fake', kind = 'email', when = 'is_staff = false' }";
    app.0.write("rules.toml", rules);
    app.ok("anonymize sqlite:app.db --rules rules.toml");
    assert_eq!(app.ok("dump latest users").matches("@corp.test").count(), 1);
}

#[test]
fn plain_files_have_generated_columns() {
    let app = App::new(ORDERS);
    app.ok("export sqlite:app.db");
    app.ok("import latest --into plain --format csv");
    let text = app.0.read("plain/orders.csv");
    assert_eq!(
        Vec::from_iter(text.lines().take(2)),
        ["id,tenant_id,net,total", "1,1,1000,1234"]
    );
}

#[test]
fn a_pruned_snapshot_does_not_come_back_from_the_packs() {
    let app = App::new(ORDERS);
    app.0
        .write("data/big", souverain_tests::program::noise(1, 4 << 20));
    app.0.write("data/letter.txt", "diagnosis");
    let old = app.ok("export data");
    std::fs::remove_file(app.0.path("data/letter.txt")).expect("removes");
    app.ok("export data --purge-deleted now");
    app.ok(&format!("forget {old} --prune --yes"));
    app.stranger("thief");
    for pack in std::fs::read_dir(app.0.home().join("packs")).expect("lists") {
        let _ = app.run(&format!(
            "--home thief car import {}",
            pack.expect("lists").path().display()
        ));
    }
    let key = app.0.home().join("identity.txt");
    let read = app.run(&format!(
        "--home thief dump {old} letter.txt -i {}",
        key.display()
    ));
    assert_eq!(read.stdout, "");
}
