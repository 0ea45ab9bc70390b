//! Rows that the tenant refers to, but that belong to no tenant.

use super::Shop;

const TABLES: &str = "CREATE TABLE places (id integer PRIMARY KEY, street text, phone text);
    CREATE TABLE clients (id integer PRIMARY KEY, tenant_id integer NOT NULL REFERENCES tenants, place_id integer REFERENCES places);
    INSERT INTO places VALUES (1, 'First St', '111'), (2, 'Second St', '222'), (3, 'Third St', '333');
    INSERT INTO clients VALUES (1, 1, 1), (2, 2, 2), (3, 1, 3)";
const HINT: &str = "say so with `part-of` or `members` in the map";

#[test]
fn changed_and_deleted_parents_are_named_and_return_as_parts_of_the_tenant() {
    for shop in Shop::both() {
        shop.sql(TABLES);
        let (snapshot, select) = (shop.export(""), "SELECT phone FROM places ORDER BY id");
        shop.sql("UPDATE places SET phone = 'new' WHERE id < 3");
        let import = shop.put_back(&snapshot, "").incomplete();
        import.assert_stderr_has("stay as they are: 1 in places;");
        import.assert_stderr_has(HINT);
        assert_eq!(
            shop.put_back(&snapshot, "--shared places")
                .succeeded()
                .stderr,
            ""
        );
        assert_eq!(shop.sql(select), "new\nnew\n333");

        shop.sql("DELETE FROM clients WHERE id = 3; DELETE FROM places WHERE id = 3");
        shop.assert_refuses(&snapshot, "", HINT);
        let parts = "[[reference]]\nfrom = 'places.id'\nto = 'clients.place_id'\njoint = true";
        shop.sandbox.write("map.toml", parts);
        shop.put_back(&snapshot, "--map map.toml").succeeded();
        assert_eq!(shop.sql(select), "111\nnew\n333");
    }
}

#[test]
fn returning_row_does_not_refer_to_a_stranger_who_got_the_key_of_its_parent() {
    let shop = Shop::sqlite();
    shop.sql(TABLES);
    let snapshot = shop.export("");
    shop.sql(
        "DELETE FROM clients WHERE id = 3; DELETE FROM places WHERE id = 3;
         INSERT INTO places (street, phone) VALUES ('Other St', '444'); INSERT INTO clients VALUES (4, 2, 3)",
    );
    shop.assert_refuses(
        &snapshot,
        "",
        "clients id=3 refers to places id=3, which now describes another person",
    );
    shop.sql("UPDATE places SET phone = '333' WHERE id = 3");
    let import = shop.put_back(&snapshot, "").incomplete();
    import.assert_stderr_has("stay as they are: 1 in places;");
}

#[test]
fn returning_row_does_not_get_the_file_of_another_tenant() {
    let shop = Shop::sqlite();
    shop.sql(
        "CREATE TABLE blobs (id integer PRIMARY KEY, checksum text, size integer, service text);
         CREATE TABLE uploads (id integer PRIMARY KEY, tenant_id integer NOT NULL REFERENCES tenants, blob_id integer REFERENCES blobs);
         INSERT INTO blobs VALUES (1, 'a1', 10, 'disk'); INSERT INTO uploads VALUES (5, 1, 1)",
    );
    let snapshot = shop.export("");
    shop.sql(
        "DELETE FROM uploads; DELETE FROM blobs;
         INSERT INTO blobs VALUES (NULL, 'b2', 20, 'disk'); INSERT INTO uploads VALUES (6, 2, 1)",
    );
    shop.assert_refuses(&snapshot, "", "uploads id=5 refers to blobs id=1");
    shop.put_back(&snapshot, "--shared blobs").succeeded();
    assert_eq!(shop.sql("SELECT id FROM uploads ORDER BY id"), "5\n6");
}

#[test]
fn second_unique_key_tells_if_a_parent_is_the_same() {
    let shop = Shop::sqlite();
    shop.sql(
        "CREATE TABLE blobs (id integer PRIMARY KEY, code text UNIQUE, size integer, kind text, service text, zone text);
         CREATE TABLE uploads (id integer PRIMARY KEY, tenant_id integer NOT NULL REFERENCES tenants, blob_id integer REFERENCES blobs);
         INSERT INTO blobs VALUES (1, 'a1', 10, 'pdf', 'disk', 'eu'); INSERT INTO uploads VALUES (5, 1, 1)",
    );
    let snapshot = shop.export("");
    shop.sql("DELETE FROM uploads; UPDATE blobs SET code = 'b2', size = 20");
    shop.assert_refuses(&snapshot, "", "uploads id=5 refers to blobs id=1");
    shop.sql("UPDATE blobs SET code = 'a1', kind = 'png', service = 's3', zone = 'us'");
    let import = shop.put_back(&snapshot, "").incomplete();
    import.assert_stderr_has("stay as they are: 1 in blobs;");
}
