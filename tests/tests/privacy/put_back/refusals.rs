use souverain_tests::program::Sandbox;

use super::{Shop, TENANT, run};

#[test]
fn keys_and_unique_values_of_other_tenants_are_not_taken() {
    for shop in Shop::both() {
        let snapshot = shop.export("");
        shop.sql("UPDATE users SET email = 'x' WHERE id = 1; UPDATE users SET email = 'ann@one.test' WHERE id = 2");
        shop.assert_refuses(&snapshot, "", "users id=2 has the email of users id=1");
        shop.sql("UPDATE users SET email = 'y' WHERE id = 2; UPDATE notes SET tenant_id = 2, user_id = 2 WHERE id = 3");
        shop.assert_refuses(
            &snapshot,
            "--dry-run",
            "notes id=3 now belongs to another tenant",
        );
        shop.assert_refuses(&snapshot, "", "notes id=3 now belongs to another tenant");
    }
}

#[test]
fn value_that_another_tenant_has_in_an_index_on_an_expression_is_not_taken() {
    for shop in Shop::both() {
        let snapshot = shop.export("");
        shop.sql(
            "CREATE UNIQUE INDEX folded ON users (lower(email));
             UPDATE users SET email = 'x' WHERE id = 1; UPDATE users SET email = 'ANN@one.test' WHERE id = 2",
        );
        shop.assert_refuses(
            &snapshot,
            "",
            "another row has a value of the tenant in this index",
        );
    }
}

#[test]
fn cascade_to_another_tenant_and_missing_shared_row_are_refused() {
    for shop in Shop::both() {
        let snapshot = shop.export("");
        shop.sql("INSERT INTO users (id, tenant_id, email) VALUES (5, 1, 'new'); UPDATE notes SET user_id = 5 WHERE id = 2");
        for options in ["", "--without-triggers"] {
            shop.assert_refuses(&snapshot, options, "notes id=2 refers to users id=5");
        }
        shop.sql("UPDATE notes SET user_id = 2 WHERE id = 2; UPDATE tenants SET country = 'DE'; DELETE FROM countries WHERE code = 'FR'");
        for options in ["", "--without-triggers"] {
            shop.assert_refuses(
                &snapshot,
                options,
                "tenants id=1 has no parent in tenants.country -> countries",
            );
        }
    }
}

#[test]
fn triggers_that_reach_others_are_refused_and_can_be_skipped() {
    let cases = [
        ("UPDATE totals SET notes = notes + 1", "a row of totals"),
        (
            "UPDATE notes SET body = 'reached' WHERE id = 2",
            "notes id=2",
        ),
        ("DELETE FROM tags WHERE note_id = 2", "rows of tags"),
        (
            "UPDATE tickets SET user_id = 1 WHERE id = 2",
            "rows of tickets",
        ),
    ];
    for shop in Shop::both() {
        let (snapshot, wanted) = (shop.export(""), shop.rows());
        for (number, (statement, text)) in cases.into_iter().enumerate() {
            shop.sql("DELETE FROM notes WHERE id = 3");
            shop.trigger(&format!("reach{number}"), "INSERT ON notes", statement);
            shop.assert_refuses(&snapshot, "", &format!("not the tenant's alone:\n  {text}"));
            shop.put_back(&snapshot, "--without-triggers").succeeded();
            assert_eq!(shop.rows(), wanted);
            let table = if shop.is_sqlite() { "" } else { "ON notes" };
            shop.sql(&format!("DROP TRIGGER reach{number} {table}"));
        }
    }
}

#[test]
fn row_of_two_tenants_stays_as_it_is() {
    for shop in Shop::both() {
        shop.sql("CREATE TABLE mails (id integer PRIMARY KEY, sender integer REFERENCES users, reader integer REFERENCES users, body text);
            INSERT INTO mails VALUES (1, 1, 2, 'old'), (3, 1, 3, 'old')");
        let snapshot = shop.export("");
        shop.sql("UPDATE mails SET body = 'new'");
        let import = shop.put_back(&snapshot, "").incomplete();
        import.assert_stderr_has("stay as they are: 1 in mails");
        assert_eq!(shop.sql("SELECT body FROM mails ORDER BY id"), "new\nold");
        shop.undo(&import);
        assert_eq!(shop.sql("SELECT body FROM mails ORDER BY id"), "new\nnew");
    }
}

#[test]
fn different_schema_is_refused_with_its_column() {
    for shop in Shop::both() {
        let snapshot = shop.export("");
        shop.sql("ALTER TABLE notes RENAME body TO content; ALTER TABLE tickets DROP title; ALTER TABLE tickets ADD title integer");
        shop.assert_refuses(&snapshot, "", "the database has no column notes.body");
        shop.assert_refuses(&snapshot, "", "tickets.title has the type ");
    }
}

#[test]
fn snapshots_that_do_not_show_the_tenant_are_refused() {
    let shop = Shop::sqlite();
    let whole = shop.export("");
    let absent = shop.run(&format!(
        "import {whole} --into DB --tenant tenants.id=7 --shared totals --put-back"
    ));
    absent.failed(1, "the snapshot has no row of this tenant");

    shop.sql("UPDATE notes SET user_id = 1 WHERE id = 2");
    let of_other =
        shop.export("--tenant tenants.id=2 --shared totals --map bare.toml --foreign-rows include");
    shop.assert_refuses(&of_other, "", "the snapshot is that of tenant tenants.id=2");

    let rules = shop.run("anonymize DB --draft").succeeded().stdout;
    shop.sandbox.write("rules.toml", rules);
    let masked = shop
        .run("anonymize DB --rules rules.toml")
        .succeeded()
        .stdout;
    shop.assert_refuses(masked.trim_end(), "", "masked copy");
}

#[test]
fn snapshot_of_another_home_needs_trust() {
    let shop = Shop::sqlite();
    let (stranger, wanted) = (Sandbox::new(), shop.rows());
    let (file, car) = (
        shop.sandbox.path("shop.sqlite"),
        shop.sandbox.path("other.car"),
    );
    run(
        &stranger,
        &format!("export sqlite:{} --car {}", file.display(), car.display()),
    )
    .succeeded();
    shop.sql("DELETE FROM notes WHERE id = 1");
    let key = format!("-i {}", stranger.home().join("identity.txt").display());
    shop.assert_refuses("other.car", &key, "--trust-snapshot");
    shop.put_back("other.car", &format!("{key} --trust-snapshot"))
        .succeeded();
    assert_eq!(shop.rows(), wanted);
}

#[test]
fn options_that_do_not_fit_are_wrong_usage() {
    let sandbox = Sandbox::new();
    for (options, named) in [
        ("--put-back".to_owned(), "--tenant"),
        (TENANT.to_owned(), "--put-back"),
        (format!("{TENANT} --put-back --replace"), "--replace"),
        (format!("{TENANT} --put-back --new-ids"), "--new-ids"),
        (
            format!("{TENANT} --put-back --skip-damaged"),
            "--skip-damaged",
        ),
        (format!("{TENANT} --put-back --stream users"), "--stream"),
        (
            "--tenant-schema one --new-ids".to_owned(),
            "--tenant-schema",
        ),
    ] {
        run(
            &sandbox,
            &format!("import latest --into sqlite:none.sqlite {options}"),
        )
        .exited(2, named);
    }
}
