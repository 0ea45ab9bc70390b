use super::{super::Service, SERVER, Shop, undo};

#[test]
fn cycles_partitions_identities_and_keys_in_json_return_and_no_sequence_goes_down() {
    let service = Service::new();
    let tables = [
        "tenants", "users", "orders", "invoices", "messages", "files", "events_0", "events_1",
    ];
    let select = tables.map(|table| format!("SELECT '{table}' || t::text FROM {table} t"));
    let rows = || service.sql(&(select.join(" UNION ALL ") + " ORDER BY 1"));
    let (snapshot, wanted) = (service.ok("export DB"), rows());
    service.sql(
        "SELECT setval('users_id_seq', 500), setval('orders_id_seq', 3);
         DELETE FROM events WHERE id % 3 = 1; DELETE FROM messages WHERE id % 3 = 1; DELETE FROM files WHERE id % 3 = 1;
         WITH i AS (DELETE FROM invoices WHERE order_id % 3 = 1), o AS (DELETE FROM orders WHERE tenant_id = 2),
            u AS (DELETE FROM users WHERE tenant_id = 2) DELETE FROM tenants WHERE id = 2",
    );
    let deleted = rows();
    let import =
        format!("import {snapshot} --into DB --tenant tenant_id=2 --map map.toml --put-back");
    let import = service.run(&import).incomplete();
    import
        .assert_stderr_has("large objects that these columns name stay as they are: invoices.scan");
    assert_eq!(rows(), wanted);
    assert_eq!(
        service
            .sql("SELECT nextval('users_id_seq'), nextval('orders_id_seq')")
            .trim(),
        "501|89"
    );
    undo(&service.sandbox, &import);
    assert_eq!(rows(), deleted);
}

#[test]
fn role_that_cannot_skip_triggers_must_accept_their_values() {
    let mut shop = Shop::postgres();
    shop.sql(
        "CREATE ROLE put_back_app LOGIN; GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO put_back_app;
         CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.changed = 'now'; RETURN NEW; END $$;
         CREATE TRIGGER stamp BEFORE UPDATE ON notes FOR EACH ROW EXECUTE FUNCTION stamp()",
    );
    let snapshot = shop.export("");
    shop.sql("UPDATE notes SET body = 'wrong' WHERE id = 3");
    let name = shop.sql("SELECT current_database()");
    shop.url = format!("postgres://put_back_app@127.0.0.1:{}/{name}", SERVER.port());
    shop.assert_refuses(&snapshot, "", "differ from the snapshot:\n  notes.changed");
    shop.assert_refuses(
        &snapshot,
        "--without-triggers",
        "may not switch triggers off",
    );
    let import = shop
        .put_back(&snapshot, "--keep-trigger-values")
        .succeeded();
    import.assert_stderr_has("values of their triggers: notes.changed");
    assert_eq!(
        shop.sql("SELECT body, changed FROM notes WHERE id = 3"),
        "|now"
    );
}

#[test]
fn database_in_another_encoding_gets_its_characters() {
    let options = "TEMPLATE template0 ENCODING 'LATIN1' LOCALE 'C'";
    let shop = Shop::at(SERVER.create_database_with("put_back_latin", options));
    shop.sql("UPDATE notes SET body = chr(233) WHERE id = 1");
    let snapshot = shop.export("");
    shop.sql("DELETE FROM notes WHERE id = 1");
    shop.put_back(&snapshot, "").succeeded();
    assert_eq!(
        shop.sql("SELECT ascii(body), length(body) FROM notes WHERE id = 1"),
        "233|1"
    );
}

#[test]
fn triggers_that_empty_a_table_or_delete_a_large_object_are_refused() {
    let shop = Shop::postgres();
    shop.sql("SELECT lo_from_bytea(77, 'scan')");
    let snapshot = shop.export("");
    shop.sql("DELETE FROM notes WHERE id = 3");
    for (statement, table) in [
        ("TRUNCATE totals", "public.totals"),
        ("PERFORM lo_unlink(77)", "pg_largeobject"),
    ] {
        shop.trigger("reach", "INSERT ON notes", statement);
        shop.assert_refuses(&snapshot, "", &format!("not the tenant's alone: {table}"));
        shop.sql("DROP FUNCTION reach CASCADE");
    }
    assert_eq!(shop.sql("SELECT length(lo_get(77))"), "4");
}

#[test]
fn dry_run_names_the_columns_that_no_longer_take_a_value() {
    let shop = Shop::postgres();
    shop.sql("CREATE TYPE state AS ENUM ('open', 'done'); ALTER TABLE tickets ADD state state DEFAULT 'open'");
    let snapshot = shop.export("");
    shop.sql(
        "ALTER TYPE state RENAME VALUE 'open' TO 'new';
         UPDATE tags SET label = '' WHERE label IS NULL; ALTER TABLE tags ALTER label SET NOT NULL",
    );
    for text in [
        "tickets.state now lacks the label of tickets id=1",
        "tags.label now refuses the NULL of a row of tags",
    ] {
        shop.assert_refuses(&snapshot, "--dry-run", text);
    }
}

#[test]
fn cascade_of_swapped_rows_does_not_lose_the_values_of_a_newer_column() {
    let shop = Shop::postgres();
    let snapshot = shop.export("");
    shop.sql(
        "ALTER TABLE notes ADD colour text; UPDATE notes SET colour = 'red';
         UPDATE users SET email = 'x' WHERE id = 1; UPDATE users SET email = 'ann@one.test' WHERE id = 3;
         UPDATE users SET email = 'cy@one.test' WHERE id = 1",
    );
    shop.assert_refuses(&snapshot, "", "newer than the snapshot:\n  notes id=");
    shop.put_back(&snapshot, "--without-triggers").incomplete();
    let rows = "SELECT email, colour FROM users u JOIN notes ON user_id = u.id WHERE u.tenant_id = 1 ORDER BY u.id";
    assert_eq!(shop.sql(rows), "ann@one.test|red\ncy@one.test|red");
}
